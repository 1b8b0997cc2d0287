/* mistakes.c - see mistakes.h. Each mistake is a script, during which the world runs. */
#include "sim/cluster/operator/mistakes.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/replica/replica.h"
#include "core/tier/remote_record.h"
#include "gen/incremental_alter_configs_request.h"
#include "io/sim/sim_files.h"
#include "io/sim/sim_object.h"
#include "log/format/clean_shutdown.h"
#include "log/journal/journal_format.h"
#include "log/log_remote.h"
#include "sim/clients/actor.h"
#include "sim/cluster/faults.h"
#include "sim/cluster/operator/damage.h"
#include "sim/cluster/operator/operator_tools.h"
#include "sim/cluster/operator/provisioning.h"
#include "sim/cluster/operator/repairs.h"

#define CHANCE_STREAM 0x0be7
#define ATTEMPTS_US   3000000 /* An operator gives up on a change after so long. */
#define AFTERMATH_US  2000000 /* For the tasks of tiered storage. */
#define CONFIRM_US    5000000 /* It waits so long to be sure that a topic is unknown. */

static bool happens(struct world *world, uint32_t percent)
{
    return chance_percent(&world->mistakes.chance, percent);
}

static void pass_ms(struct world *world, uint32_t least, uint32_t most)
{
    world_pass(world, 1000LL * (least + chance_below(&world->mistakes.chance, most - least + 1)));
}

static bool goes_on(const struct world *world, int64_t began_us)
{
    return sim_now_us(world->sim) < began_us + ATTEMPTS_US && !history_violated(&world->history);
}

static const char *topic_name(const struct world *world, uint32_t index)
{
    return world->history.topics[mistakes_topic(index)].name;
}

static enum operator_stop any_stop(struct world *world)
{
    return (enum operator_stop)chance_below(&world->mistakes.chance, OPERATOR_STOPS);
}

/* Mostly the leader of the first topic. */
static struct server *choose_broker(struct world *world)
{
    const struct image_partition *state =
        operator_partition(operator_image(world), topic_name(world, 0));
    int32_t id = state != NULL && happens(world, 80) ? state->leader : IMAGE_NO_LEADER;
    if (id == IMAGE_NO_LEADER) id = world_any_broker(world, &world->mistakes.chance);
    return &world->servers[id - 1];
}

static void note(struct world *world, const struct server *server, const char *what)
{
    world_trace(world, "mistake: %s, %s", what, server->name);
    copies_before_change(world, server);
}

/* From the node's replication-offset-checkpoint files; 0 if they lack the topic. */
static int64_t stored_watermark(const struct world *world,
                                const struct server *server,
                                uint32_t topic)
{
    char line[32];
    size_t size = (size_t)snprintf(line, sizeof(line), "\n%s 0 ", topic_name(world, topic));
    int64_t watermark = 0;
    for (uint32_t i = 0; i < server->base.shape.log_dir_count; i++) {
        struct view file =
            sim_node_peek(server->base.machine,
                          disk_join(cluster_log_dirs[i], "replication-offset-checkpoint").text);
        const char *at = memmem(file.data, file.size, line, size);
        if (at != NULL && file.data[file.size - 1] == '\n')
            watermark = MAX(watermark, strtoll(at + size, NULL, 10));
    }
    return watermark;
}

/* The change has left the node as a crash at an earlier time could have. */
static void changed_without_trace(struct world *world, const struct server *server)
{
    for (uint32_t i = 0; i < MISTAKES_TOPICS; i++)
        if (world->mistakes.eligible[i] == 1U << server->id)
            copies_excuse_unnoticed(world, server, mistakes_log(i),
                                    stored_watermark(world, server, i));
    copies_changed_by_hand(world);
}

/* Stop the victim. Often the other brokers go down too, and return after it, so that it matters
 * what the victim knows about its own logs. */
static void begin_outage(struct world *world, struct server *victim, enum operator_stop how)
{
    enum {
        RUN,
        SHUT_DOWN,
        LOSE_POWER
    } others = happens(world, 40)   ? SHUT_DOWN
               : happens(world, 50) ? LOSE_POWER
                                    : RUN;
    for (uint32_t i = world->first_broker; i < world->server_count && others != RUN; i++) {
        struct server *server = &world->servers[i];
        if (server == victim || (others == SHUT_DOWN && server->base.shape.controller)) continue;
        operator_stop(world, server, others == SHUT_DOWN ? OPERATOR_SHUTDOWN : OPERATOR_POWER_CUT);
    }
    operator_stop(world, victim, how);
}

static void end_outage(struct world *world, struct server *victim)
{
    operator_start(world, victim);
    bool spares_one = world->features[FEATURE_MINORITY_DOWN] && world->controller_count >= 3;
    for (uint32_t i = 0; i < world->controller_count && !spares_one; i++)
        operator_start(world, &world->servers[i]);
    if (happens(world, 70)) pass_ms(world, 0, 1500);
    if (world->features[FEATURE_MINORITY_DOWN]) {
        const struct server *late = operator_any_broker(world, victim);
        for (uint32_t i = 0; i < world->server_count; i++)
            if (&world->servers[i] != late) operator_start(world, &world->servers[i]);
        pass_ms(world, 2000, 4000);
    }
    for (uint32_t i = 0; i < world->server_count; i++)
        operator_start(world, &world->servers[i]);
}

/* ---- backups --------------------------------------------------------------------------------- */

/* A snapshot of the running node, or a copy of the stopped one. */
static struct backup take_backup(struct world *world, struct server *server)
{
    struct backup backup = {0};
    bool stops = happens(world, 30);
    if (stops) operator_stop(world, server, OPERATOR_SHUTDOWN);
    world_trace(world, "operator: backs up %s", server->name);
    backup_add_log_dirs(&backup, server);
    if (stops) operator_start(world, server);
    return backup;
}

/* Frees the backup. */
static void restore(struct world *world,
                    struct server *server,
                    struct backup *backup,
                    enum operator_files which)
{
    note(world, server, which == OPERATOR_ALL ? "restore" : "restore of the visible files");
    operator_remove(server, which);
    backup_restore(backup, server, which);
    backup_free(backup);
    world->mistakes.metadata_destroyed |= server->base.shape.controller;
    changed_without_trace(world, server);
}

static void restore_later(struct world *world, struct server *server)
{
    struct backup backup = take_backup(world, server);
    world->mistakes.topic_count = MISTAKES_TOPICS;
    pass_ms(world, 200, 1500);
    begin_outage(world, server, any_stop(world));
    restore(world, server, &backup, OPERATOR_ALL);
    end_outage(world, server);
}

static void restore_node(struct world *world)
{
    restore_later(world, choose_broker(world));
}

static void restore_controller(struct world *world)
{
    restore_later(world, &world->servers[0]);
}

/* `rm -rf DIR/...; cp -a BACKUP/... DIR` with a pattern that leaves the hidden files in place.
 * Often it is meant to bring back a topic that was deleted. */
static void restore_under_journal(struct world *world)
{
    struct server *server = choose_broker(world);
    struct backup backup = take_backup(world, server);
    const struct image *image = operator_image(world);
    const struct image_topic *topic =
        image == NULL ? NULL : image_topic(image, view_of_string(topic_name(world, 0)));
    if (topic != NULL && happens(world, 70)) operator_delete_topic(world, topic);
    pass_ms(world, 200, 800);
    begin_outage(world, server, any_stop(world));
    restore(world, server, &backup, OPERATOR_VISIBLE);
    end_outage(world, server);
}

/* Replace the backup's replicas of the metadata topic by the node's present ones. */
static void restore_but_remote_metadata(struct world *world,
                                        struct server *server,
                                        struct backup *backup)
{
    struct backup present = {0};
    uint32_t kept = 0;
    backup_add_log_dirs(&present, server);
    for (uint32_t i = 0; i < backup->count; i++) {
        if (strstr(backup->entries[i].path, "/" REMOTE_METADATA_TOPIC "-") == NULL) {
            backup->entries[kept++] = backup->entries[i];
            continue;
        }
        free(backup->entries[i].path);
        free(backup->entries[i].bytes);
    }
    backup->count = kept;
    for (uint32_t i = 0; i < present.count; i++)
        if (present.entries[i].bytes == NULL &&
            strstr(present.entries[i].path, "/" REMOTE_METADATA_TOPIC "-") != NULL)
            backup_add(backup, server, present.entries[i].path);
    backup_free(&present);
    restore(world, server, backup, OPERATOR_ALL);
}

/* All nodes go back, and the store does not. */
static void restore_all(struct world *world, bool keeps_remote_metadata)
{
    struct backup backups[WORLD_SERVERS_MAX] = {0};
    for (uint32_t i = 0; i < world->server_count; i++) {
        /* Both histories then begin with a restart, and often use the same leader epochs. */
        if (keeps_remote_metadata) operator_stop(world, &world->servers[i], OPERATOR_KILL);
        backup_add_log_dirs(&backups[i], &world->servers[i]);
        if (keeps_remote_metadata) operator_start(world, &world->servers[i]);
    }
    if (keeps_remote_metadata) pass_ms(world, 3000, 4000);
    pass_ms(world, 500, 1200);
    for (uint32_t i = 0; i < world->server_count; i++)
        operator_stop(world, &world->servers[i], OPERATOR_KILL);
    for (uint32_t i = 0; i < world->server_count; i++)
        if (keeps_remote_metadata)
            restore_but_remote_metadata(world, &world->servers[i], &backups[i]);
        else
            restore(world, &world->servers[i], &backups[i], OPERATOR_ALL);
    for (uint32_t i = 0; i < world->server_count; i++)
        operator_start(world, &world->servers[i]);
}

/* The brokers then know copies of other records, at the offsets that they write next. */
static void restore_with_stale_copies(struct world *world)
{
    restore_all(world, true);
    pass_ms(world, 3000, 5000);
}

static void restore_and_delete_orphans(struct world *world)
{
    if (happens(world, 70)) restore_all(world, false);
    for (uint32_t runs = 0; runs < 4; runs++) {
        pass_ms(world, 200, 800);
        operator_delete_orphans(world);
    }
}

/* ---- volumes and folders --------------------------------------------------------------------- */

/* The last log directory, or all. A voter that has lost its metadata first tries to format itself,
 * and is then formatted by hand, which the manual forbids. */
static void wipe_volume(struct world *world)
{
    struct server *server = happens(world, 30) ? &world->servers[0] : choose_broker(world);
    begin_outage(world, server, any_stop(world));
    note(world, server, "wiped volume");
    uint32_t count = server->base.shape.log_dir_count;
    uint32_t first = count > 1 && happens(world, 40) ? count - 1 : 0;
    bool loses_vote = first == 0 && server->base.shape.controller;
    for (uint32_t i = first; i < count; i++) {
        (void)sim_files_remove(server->base.machine, cluster_log_dirs[i]);
        if (loses_vote) provisioning_form_cluster(world, server);
    }
    if (loses_vote) provisioning_format(world, server);
    world->mistakes.metadata_destroyed |= loses_vote;
    copies_changed_by_hand(world);
    end_outage(world, server);
}

static void copy_without_hidden_files(struct world *world)
{
    struct server *server = choose_broker(world);
    begin_outage(world, server, happens(world, 70) ? OPERATOR_POWER_CUT : any_stop(world));
    note(world, server, "copy without hidden files");
    operator_remove(server, OPERATOR_HIDDEN);
    changed_without_trace(world, server);
    end_outage(world, server);
}

/* Out of the log directories, or into another one. */
static void move_partition(struct world *world)
{
    struct server *server = choose_broker(world);
    struct sim_node *machine = server->base.machine;
    begin_outage(world, server, any_stop(world));
    note(world, server, "moved partition");
    struct mistakes_move *move = &world->mistakes.moves[world->mistakes.moved_count];
    const char *name = HISTORY_TOPIC_PREFIX "-0";
    uint32_t at = 0, count = server->base.shape.log_dir_count;
    while (at + 1 < count && !sim_files_exist(machine, disk_join(cluster_log_dirs[at], name).text))
        at++;
    const char *target =
        count > 1 && happens(world, 50) ? cluster_log_dirs[(at + 1) % count] : COPIES_MOVED_DIR;
    *move = (struct mistakes_move){server, disk_join(cluster_log_dirs[at], name),
                                   disk_join(target, name)};
    sim_files_put(machine, &(struct sim_entry){.path = target, .is_directory = true});
    world->mistakes.moved_count += sim_files_move(machine, move->from.text, move->to.text);
    changed_without_trace(world, server);
    end_outage(world, server);
}

static void damage_replica(struct world *world,
                           struct server *server,
                           uint32_t kinds,
                           bool crashes_again)
{
    note(world, server, "damaged replica");
    damage_partition(world, server, HISTORY_TOPIC_PREFIX "-0",
                     (enum damage)chance_below(&world->mistakes.chance, kinds), crashes_again);
    /* Another mistake can take the same records from a replica that does not notice it. */
    uint32_t planned = 0;
    for (uint32_t i = FEATURE_FIRST_MISTAKE; i < FEATURES; i++)
        planned += world->features[i];
    if (planned > 1) copies_allow_aside(world);
    changed_without_trace(world, server);
}

static void remove_segments(struct world *world)
{
    struct server *server = choose_broker(world);
    begin_outage(world, server, any_stop(world));
    bool restarts = happens(world, 40); /* It must remember the loss over another restart. */
    enum operator_stop how = any_stop(world);
    damage_replica(world, server, DAMAGE_DIRECTORY, restarts && how != OPERATOR_SHUTDOWN);
    if (restarts) {
        operator_start(world, server);
        pass_ms(world, 0, 1500);
        operator_stop(world, server, how);
    }
    end_outage(world, server);
}

/* Every replica loses something, so that only `dohle repair` can end the outage. */
static void lose_replicas(struct world *world)
{
    struct server *first = choose_broker(world);
    for (uint32_t i = world->server_count; i-- > world->first_broker;)
        operator_stop(world, &world->servers[i],
                      happens(world, 70) ? OPERATOR_SHUTDOWN : any_stop(world));
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        struct server *server = &world->servers[i];
        damage_replica(world, server, DAMAGE_KINDS, false);
        /* It may not notice the loss, and a damaged replica is not compared with it. */
        for (uint32_t k = 0; k < server->base.shape.log_dir_count; k++)
            if (!sim_files_exist(server->base.machine,
                                 disk_join(cluster_log_dirs[k], LOG_MARK_NAME).text))
                copies_allow_aside_taken(world, server);
    }
    end_outage(world, first);
}

/* ---- journals -------------------------------------------------------------------------------- */

/* Call `change` with the paths of each journal and its guard. */
static void each_journal(struct world *world,
                         struct server *server,
                         void (*change)(struct world *world,
                                        struct sim_node *machine,
                                        const char *journal,
                                        const char *guard))
{
    struct backup files = {0};
    backup_add_log_dirs(&files, server);
    for (uint32_t i = 0; i < files.count; i++) {
        struct disk_path journal;
        const char *guard = files.entries[i].path, *name = strstr(guard, "/.dohle-journal-");
        if (name == NULL || files.entries[i].bytes != NULL) continue;
        (void)snprintf(journal.text, sizeof(journal.text), "%.*s/.dohle-journal.%c",
                       (int)(name - guard), guard, name[strlen("/.dohle-journal-")]);
        change(world, server->base.machine, journal.text, guard);
    }
    backup_free(&files);
}

static void flip_bit(struct world *world,
                     struct sim_node *machine,
                     const char *journal,
                     const char *guard)
{
    (void)guard;
    uint32_t sector = copies_journal_sector(world, sim_node_peek(machine, journal));
    uint32_t bit = chance_below(&world->mistakes.chance, 8 * JOURNAL_SECTOR_BYTES);
    if (sector != 0) (void)sim_node_rot(machine, journal, 8ULL * sector + bit);
}

/* A clean-up removes the guard, or a Kafka that never serves creates a segment in it. */
static void break_guard(struct world *world,
                        struct sim_node *machine,
                        const char *journal,
                        const char *guard)
{
    (void)journal;
    struct disk_path segment = disk_join(guard, "00000000000000000000.log");
    if (happens(world, 40))
        (void)sim_files_remove(machine, guard);
    else
        sim_files_put(machine, &(struct sim_entry){.path = segment.text});
}

static void remove_files(struct world *world,
                         struct sim_node *machine,
                         const char *journal,
                         const char *guard)
{
    (void)sim_files_remove(machine, journal);
    if (happens(world, 80)) (void)sim_files_remove(machine, guard);
}

/* The operator does not wait for other leaders first, as the manual asks. */
static void accept_loss(struct world *world)
{
    struct server *server = choose_broker(world);
    begin_outage(world, server, OPERATOR_POWER_CUT);
    note(world, server, "accepted loss");
    if (happens(world, 85)) each_journal(world, server, flip_bit);
    copies_changed_by_hand(world);
    (void)operator_replay(world, server, false, true);
    end_outage(world, server);
}

static void force_replay(struct world *world)
{
    struct server *server = choose_broker(world);
    begin_outage(world, server, OPERATOR_POWER_CUT);
    note(world, server, "broken guard");
    each_journal(world, server, break_guard);
    copies_changed_by_hand(world);
    world->mistakes.forces_replay = true;
    if (happens(world, 30)) (void)operator_replay(world, server, true, false);
    end_outage(world, server);
}

static void remove_open_journal(struct world *world)
{
    struct server *server = choose_broker(world);
    note(world, server, "removed journal");
    each_journal(world, server, remove_files);
    changed_without_trace(world, server);
    pass_ms(world, 0, 1500);
    begin_outage(world, server, OPERATOR_POWER_CUT);
    end_outage(world, server);
}

/* ---- tiered storage -------------------------------------------------------------------------- */

static void copy_object(void *context, const char *key, struct view bytes)
{
    struct world *world = context;
    world_trace(world, "operator: copies %s from the mount point to the store", key);
    excuse(world, EXCUSE_MOUNT_POINT_ADOPTED);
    sim_object_write(world->sim, key, bytes);
}

/* While the real store is unused, the mount point may have become the cluster's store.
 * The operator then copies all objects, as the manual says. */
static void leave_store_unmounted(struct world *world)
{
    struct server *server = choose_broker(world);
    for (uint32_t starts = 0; starts < 2; starts++) {
        operator_stop(world, server, any_stop(world));
        note(world, server, starts == 0 ? "unmounted store" : "the store is mounted again");
        if (tiered_store_is_unused(world))
            sim_object_walk_mount_point(server->base.machine, copy_object, world);
        sim_object_mount(server->base.machine, starts == 1);
        operator_start(world, server);
        if (starts == 0) pass_ms(world, 1000, 2500);
    }
}

static bool is_tiering(const struct world *world, const struct image *image, const char *value)
{
    if (image == NULL) return false;
    const struct image_configs *configs =
        image_configs(image, IMAGE_RESOURCE_TOPIC, view_of_string(topic_name(world, 0)));
    return configs != NULL && view_is(image_config(configs, VIEW("remote.storage.enable")), value);
}

static void set_tiering(struct world *world, const struct server *except, const char *value)
{
    struct incremental_alter_configs_request_alterable_config configs[] = {
        {.name = VIEW("remote.storage.enable"),        .value = view_of_string(value)},
        {.name = VIEW("remote.log.delete.on.disable"), .value = VIEW("true")         },
    };
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = IMAGE_RESOURCE_TOPIC,
        .resource_name = view_of_string(topic_name(world, 0)),
        .configs = {configs, ARRAY_SIZE(configs)}
    };
    struct incremental_alter_configs_request request = {
        .resources = {&resource, 1}
    };
    world_trace(world, "mistake: remote.storage.enable=%s", value);
    int64_t began_us = sim_now_us(world->sim);
    while (goes_on(world, began_us) && !is_tiering(world, operator_image(world), value))
        operator_request(world, operator_any_broker(world, except), API_INCREMENTAL_ALTER_CONFIGS,
                         1, &request);
}

/* A metadata snapshot can hide that tiering was switched off on purpose. The log then asks for a
 * decision. */
static bool awaits_tiering_decision(const struct world *world)
{
    struct uuid id = world->history.topics[mistakes_topic(0)].id;
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        const struct replica *replica = operator_replica(&world->servers[i], id, 0);
        if (replica != NULL && replica->log != NULL && log_holds_remote(replica->log)) return true;
    }
    return false;
}

bool mistakes_restore_tiering(struct world *world)
{
    if (!(world->mistakes.metadata_destroyed || awaits_tiering_decision(world)) ||
        !is_tiering(world, operator_image(world), "false"))
        return false;
    set_tiering(world, NULL, "true");
    return excuse(world, EXCUSE_REMOTE_OFFSETS_GIVEN_UP);
}

static void link_controllers(struct world *world, struct server *server, bool up)
{
    for (uint32_t i = 0; i < world->controller_count; i++)
        if (server != &world->servers[i])
            sim_link(server->base.machine, world->servers[i].base.machine, up);
}

/* Mostly the leader stalls between the two changes, and wakes up without the second. */
static void switch_tiering(struct world *world)
{
    set_tiering(world, NULL, "false");
    /* Brokers give up remote offsets only after several fetch timeouts. */
    pass_ms(world, 0, happens(world, 50) ? 800 : 8000);
    struct server *stalled = happens(world, 70) ? choose_broker(world) : NULL;
    if (stalled == NULL) {
        set_tiering(world, NULL, "true");
        return;
    }
    uint32_t stall_ms = 1500 + chance_below(&world->mistakes.chance, 1000);
    int64_t wakes_us = sim_now_us(world->sim) + 1000LL * stall_ms;
    sim_node_pause(stalled->base.machine, stall_ms);
    link_controllers(world, stalled, false);
    pass_ms(world, 0, 300);
    set_tiering(world, stalled, "true");
    world_pass(world, wakes_us - sim_now_us(world->sim));
    pass_ms(world, 500, 1200);
    link_controllers(world, stalled, true);
}

/* ---- the seed -------------------------------------------------------------------------------- */

static uint32_t members(const struct image_partition *state, enum image_list list)
{
    struct image_ids ids = image_list(state, list);
    uint32_t nodes = 0;
    for (uint32_t i = 0; i < ids.count; i++)
        nodes |= 1U << ids.items[i];
    return nodes;
}

static void follow_partition(struct world *world,
                             uint32_t topic,
                             const struct image_partition *state)
{
    if (state == NULL) return;
    struct mistakes *mistakes = &world->mistakes;
    uint32_t *known = &world->copies.unassigned[mistakes_log(topic)];
    uint32_t unassigned = (~members(state, IMAGE_REPLICAS) | members(state, IMAGE_REMOVING)) & ~1U;
    uint32_t eligible = members(state, IMAGE_ISR) | members(state, IMAGE_ELR);
    bool went_back =
        mistakes->metadata_destroyed && state->partition_epoch <= mistakes->partition_epochs[topic];
    if (went_back && unassigned != *known) copies_allow_aside(world);
    if (went_back && eligible != 0 && eligible != mistakes->eligible[topic])
        copies_excuse_stale_replica(world, mistakes_log(topic));
    *known = unassigned;
    mistakes->partition_epochs[topic] = state->partition_epoch;
    if (eligible != 0) mistakes->eligible[topic] = eligible;
}

static void follow_watermarks(struct world *world, uint32_t topic)
{
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        const struct server *server = &world->servers[i];
        const struct replica *replica =
            operator_replica(server, world->history.topics[mistakes_topic(topic)].id, 0);
        int64_t *watermark = &world->copies.watermarks[server->id][mistakes_log(topic)];

        if (replica != NULL && replica->log != NULL && log_is_ready(replica->log))
            *watermark = MAX(*watermark, log_high_watermark(replica->log));
    }
}

/* Its start has set a journal aside, because an operator had removed segments that it continues. */
static bool has_skipped_writes(const struct server *server)
{
    for (uint32_t i = 0; i < CLUSTER_SAID_MAX; i++)
        if (strstr(server->base.said[i], "which is missing") != NULL) return true;
    return false;
}

void mistakes_tick(struct world *world)
{
    if (!world->features[FEATURE_MISTAKES]) return;
    for (uint32_t i = 0; i < world->server_count; i++) {
        const struct server *server = &world->servers[i];
        if (world->mistakes.starts[i] == server->base.starts) continue;
        memset(world->copies.watermarks[server->id], 0, sizeof(world->copies.watermarks[0]));
        if (world->mistakes.begun && has_skipped_writes(server)) copies_allow_unserved(world);
        world->mistakes.starts[i] = server->base.starts;
    }
    const struct image *image = operator_image(world);
    for (uint32_t i = 0; i < MISTAKES_TOPICS; i++) {
        follow_partition(world, i, operator_partition(image, topic_name(world, i)));
        follow_watermarks(world, i);
    }
    if (image != NULL && world->mistakes.metadata_destroyed) copies_follow_metadata(world, image);
    if (image != NULL && world->features[FEATURE_TIERING_OFF_AND_ON])
        world->mistakes.tiering_off = is_tiering(world, image, "false");
    if (world->mistakes.tiering_off) copies_give_up_remote(world, mistakes_log(0));
    remote_risks_tick(world);
}

void mistakes_configure(struct world *world)
{
    struct mistakes *mistakes = &world->mistakes;
    mistakes->chance = chance_of(world->seed, CHANCE_STREAM);
    mistakes->replication_factor =
        (int16_t)(1 + chance_below(&mistakes->chance, (uint32_t)world->replication_factor));
    mistakes->prefers_older_metadata = happens(world, 50);
    mistakes->topic_count = 1;
    remote_risks_configure(world);
    for (uint32_t i = 0; i < world->server_count; i++) {
        struct cluster *base = &world->servers[i].base;
        cluster_set(base, "log.segment.bytes", world->features[FEATURE_JOURNAL] ? 4096 : 2048);
        if (world->features[FEATURE_JOURNAL])
            cluster_set_text(base, "dohle.journal.enable", "true");
    }
}

void mistakes_add_clients(struct world *world)
{
    for (uint32_t i = 0; i < MISTAKES_TOPICS; i++) {
        struct history_topic *topic = &world->history.topics[mistakes_topic(i)];
        (void)snprintf(topic->name, sizeof(topic->name), HISTORY_TOPIC_PREFIX "%s",
                       i == 0 ? "" : "2");
        topic->partitions = 1;
        actor_writer_add(world, i);
    }
}

static bool has_records(struct world *world, bool required)
{
    if (required) history_violation(&world->history, "I23: the first topic takes no write");
    return world->mistakes.written_us[0] != 0;
}

void mistakes_run(struct world *world)
{
    static void (*const scripts[FEATURES])(struct world *world) = {
        [FEATURE_RESTORED_NODE] = restore_node,
        [FEATURE_RESTORED_CONTROLLER] = restore_controller,
        [FEATURE_RESTORE_UNDER_JOURNAL] = restore_under_journal,
        [FEATURE_WIPED_VOLUME] = wipe_volume,
        [FEATURE_LOST_META_PROPERTIES] = provisioning_lose_meta_properties,
        [FEATURE_LOST_METADATA_SEGMENTS] = provisioning_lose_metadata_segments,
        [FEATURE_ONLY_VOTER] = provisioning_make_only_voter,
        [FEATURE_COPY_WITHOUT_HIDDEN_FILES] = copy_without_hidden_files,
        [FEATURE_MOVED_PARTITION] = move_partition,
        [FEATURE_REMOVED_SEGMENTS] = remove_segments,
        [FEATURE_LOST_REPLICAS] = lose_replicas,
        [FEATURE_REMOVED_JOURNAL] = remove_open_journal,
        [FEATURE_FORCED_REPLAY] = force_replay,
        [FEATURE_ACCEPTED_LOSS] = accept_loss,
        [FEATURE_UNMOUNTED_STORE] = leave_store_unmounted,
        [FEATURE_TIERING_OFF_AND_ON] = switch_tiering,
        [FEATURE_DELETED_ORPHANS] = restore_and_delete_orphans,
        [FEATURE_STALE_COPIES] = restore_with_stale_copies,
    };
    world_await(world, "startup", has_records);
    world->next_fault_us = sim_now_us(world->sim);
    uint32_t first = chance_below(&world->mistakes.chance, FEATURE_MISTAKE_KINDS);
    for (uint32_t i = 0; i < FEATURE_MISTAKE_KINDS && !history_violated(&world->history); i++) {
        enum feature mistake = FEATURE_FIRST_MISTAKE + (first + i) % FEATURE_MISTAKE_KINDS;
        if (!world->features[mistake]) continue;
        pass_ms(world, 300, 1000);
        world->mistakes.begun = true;
        world->counts[COUNT_MISTAKES]++;
        scripts[mistake](world);
    }
    pass_ms(world, 0, 500);
    faults_end(world);
    repairs_await(world);
    if (world->mistakes.metadata_destroyed) excuse(world, EXCUSE_REUSED_EPOCH_UNCHECKED);
    if (world->features[FEATURE_TIERED_STORAGE])
        world_pass(world, AFTERMATH_US + (world->mistakes.metadata_destroyed ? CONFIRM_US : 0));
    if (world->features[FEATURE_DELETED_ORPHANS]) operator_delete_orphans(world);
}
