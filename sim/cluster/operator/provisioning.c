/* provisioning.c - see provisioning.h. */
#include "sim/cluster/operator/provisioning.h"

#include <stdio.h>

#include "broker/provision/empty_voters.h"
#include "broker/provision/metadata_replacement.h"
#include "broker/provision/provision_format.h"
#include "broker/provision/voter_rewrite.h"
#include "broker/raft/metadata_log.h"
#include "broker/raft/metadata_loss.h"
#include "broker/raft/raft.h"
#include "io/sim/sim_files.h"
#include "log/format/names.h"
#include "sim/cluster/faults.h"
#include "sim/cluster/operator/operator_tools.h"
#include "sim/cluster/operator/repairs.h"

#define METADATA_DIR "/data/" QUORUM_TOPIC "-0"
#define SETTLE_US    3000000 /* Pauses end, and requests on dead connections time out. */
#define FORMING_US   1500000 /* Longer than an empty voter listens. */
#define PATIENCE_US  20000000

static bool happens(struct world *world, uint32_t percent)
{
    return chance_percent(&world->mistakes.chance, percent);
}

static struct server *stop_any(struct world *world, uint32_t count)
{
    struct chance *chance = &world->mistakes.chance;
    struct server *server = &world->servers[chance_below(chance, count)];
    operator_stop(world, server, (enum operator_stop)chance_below(chance, OPERATOR_STOPS));
    return server;
}

/* The options of a command on the node. The caller frees their `io`. */
static struct node_options begin_command(struct world *world,
                                         struct server *server,
                                         const char *command)
{
    world_trace(world, "operator: %s on %s", command, server->name);
    sim_node_heal(server->base.machine);
    struct node_options options = cluster_node_options(&server->base);
    options.io = sim_node_start(server->base.machine);
    return options;
}

static bool has_meta_properties(const struct server *server, uint32_t directory)
{
    return sim_files_exist(server->base.machine,
                           disk_join(cluster_log_dirs[directory], "meta.properties").text);
}

/* ---- forming a cluster ----------------------------------------------------------------------- */

struct forming {
    struct empty_voters *waiting;
    struct io *io;
    enum empty_voters_result result;
};

static void turn_forming(void *context)
{
    struct forming *forming = context;
    if (forming->result == EMPTY_VOTERS_WAITING)
        forming->result = empty_voters_turn(forming->waiting);
    if (forming->result != EMPTY_VOTERS_WAITING) (void)io_turn(forming->io, INT64_MAX);
}

/* A node that has the cluster and that the empty voter must notice, or NULL. */
static const struct server *find_holder(const struct world *world,
                                        const struct server *empty,
                                        bool names_brokers)
{
    for (uint32_t i = 0; i < empty->base.shape.log_dir_count; i++)
        if (has_meta_properties(empty, i)) return empty;
    for (uint32_t i = 0; i < world->server_count; i++) {
        const struct server *other = &world->servers[i];
        if (other == empty || !has_meta_properties(other, 0)) continue;
        if (other->base.shape.controller || names_brokers) return other;
        if (operator_image_of(other) != NULL && other->rejoin_us == 0 && empty->rejoin_us == 0)
            return other;
    }
    return NULL;
}

void provisioning_form_cluster(struct world *world, struct server *server)
{
    char brokers[2 * WORLD_SERVERS_MAX + 1] = "";
    size_t size = 0;
    bool names_brokers = world->server_count > world->controller_count && happens(world, 30);
    for (uint32_t i = world->controller_count; i < world->server_count; i++)
        size += (size_t)snprintf(brokers + size, sizeof(brokers) - size, "%s%d",
                                 size > 0 ? "," : "", world->servers[i].id);
    bool storm = world->storm;
    faults_end(world);
    if (world->controller_count == 1 && !names_brokers) world_pass(world, SETTLE_US);
    const struct server *holder = find_holder(world, server, names_brokers);

    struct node_options options = begin_command(world, server, "start --form-cluster");
    struct forming forming = {
        .io = options.io,
        .waiting = empty_voters_new(&(struct empty_voters_request){
            .options = &options, .form_cluster = true, .brokers = names_brokers ? brokers : NULL})};
    assert(forming.waiting != NULL);
    world->mistakes.command = (struct mistakes_command){options.io, turn_forming, &forming};
    turn_forming(&forming);
    int64_t end_us = sim_now_us(world->sim) + FORMING_US;
    while (forming.result == EMPTY_VOTERS_WAITING && sim_now_us(world->sim) < end_us &&
           !history_violated(&world->history))
        world_tick(world);
    world->mistakes.command.io = NULL;
    empty_voters_free(forming.waiting);
    io_free(options.io);
    world->storm = storm;
    if (forming.result == EMPTY_VOTERS_ALL && holder != NULL)
        history_violation(&world->history, "%s forms a second cluster, while %s has the first",
                          server->name, holder->name);
}

/* ---- formatting ------------------------------------------------------------------------------ */

/* Sets `identity` to what the format has found. False: it has refused or failed. */
static bool try_format(struct world *world, struct server *server, struct lost_identity *identity)
{
    struct provision_format format = {.options = begin_command(world, server, "format"),
                                      .mode = FORMAT_MODE_JOIN,
                                      .ignore_formatted = true};
    bool done =
        provision_format_plan(&format) == FORMAT_ALLOWED && provision_format_run(&format) == 0;
    io_free(format.options.io);
    *identity = format.identity;
    return done;
}

void provisioning_format(struct world *world, struct server *server)
{
    struct lost_identity identity;
    if (!try_format(world, server, &identity))
        history_violation(&world->history, "format fails on %s: %s", server->name,
                          cluster_last_words(&server->base));
}

void provisioning_restore_meta(struct world *world, struct server *server)
{
    struct node_options options = begin_command(world, server, "repair --restore-meta");
    struct lost_identity identity;
    int result = lost_identity_diagnose(&options, &identity);
    if (result == LOST_IDENTITY_RESTORABLE) result = lost_identity_restore(&options, &identity);
    io_free(options.io);
    if (result != 0)
        history_violation(&world->history, "meta.properties cannot be restored on %s: %s",
                          server->name, lost_identity_text(result));
}

/* Starts the node, and returns whether it exits with an error before it has loaded its metadata. */
static bool refuses_to_start(struct world *world, struct server *server)
{
    int64_t end_us = sim_now_us(world->sim) + PATIENCE_US;
    operator_start(world, server);
    while (server->absent_us != INT64_MAX && operator_raft(server) == NULL &&
           sim_now_us(world->sim) < end_us && !history_violated(&world->history))
        world_tick(world);
    bool refused = server->absent_us == INT64_MAX;
    if (refused) operator_stop(world, server, OPERATOR_KILL);
    return refused;
}

static bool has_registered(const struct server *server)
{
    return server->base.shape.alone ? operator_raft(server) != NULL
                                    : operator_image_of(server) != NULL;
}

void provisioning_lose_meta_properties(struct world *world)
{
    struct server *server =
        &world->servers[chance_below(&world->mistakes.chance, world->server_count)];
    struct log_meta before[CLUSTER_LOG_DIRS_MAX] = {0};
    struct lost_identity identity;
    if (!has_registered(server)) return;
    operator_stop(world, server, happens(world, 50) ? OPERATOR_SHUTDOWN : OPERATOR_KILL);
    struct node_options options = begin_command(world, server, "rm meta.properties");
    for (uint32_t i = 0; i < options.log_dir_count; i++)
        if ((i + 1 == options.log_dir_count || happens(world, 60)) &&
            log_meta_read(options.io, cluster_log_dirs[i], &before[i]) == LOG_META_OK)
            (void)io_disk_unlink(options.io,
                                 disk_join(cluster_log_dirs[i], "meta.properties").text);
    io_free(options.io);

    if (!try_format(world, server, &identity))
        history_violation(&world->history, "meta.properties cannot be restored on %s",
                          server->name);
    for (uint32_t i = 0; i < options.log_dir_count; i++)
        if (identity.lost[i] && !uuid_is_zero(identity.directory_ids[i]) &&
            !uuid_equal(identity.directory_ids[i], before[i].directory_id))
            history_violation(&world->history, "%s of %s gets another directory's id",
                              cluster_log_dirs[i], server->name);
    operator_start(world, server);
}

struct cleanup {
    struct io *io;
    bool truncates; /* Instead of removing them. */
};

static bool clean_segment(void *context, const char *name)
{
    const struct cleanup *cleanup = context;
    struct disk_path path = disk_join(METADATA_DIR, name);
    int64_t base = 0;
    const char *suffix = names_parse_segment_file(name, &base);
    if (suffix == NULL || strcmp(suffix, ".log") != 0) return true;
    return (cleanup->truncates ? disk_write_synced(cleanup->io, path.text, VIEW_EMPTY)
                               : io_disk_unlink(cleanup->io, path.text)) == 0;
}

static bool has_leader(struct world *world, bool required)
{
    if (required) history_violation(&world->history, "I23: the other voters elect no leader");
    return operator_image(world) != NULL;
}

void provisioning_lose_metadata_segments(struct world *world)
{
    if (world->controller_count < 3 || world->mistakes.metadata_destroyed ||
        world->mistakes.voters_rewritten)
        return;
    if (world->counts[COUNT_MISTAKES] > 1) { /* The other voters must be able to elect a leader. */
        bool storm = world->storm;
        faults_end(world);
        repairs_await(world);
        world->storm = storm;
    }
    struct server *server = stop_any(world, world->controller_count);
    struct node_options options = begin_command(world, server, "a clean-up of *.log");
    struct metadata_checkpoint oldest;
    struct metadata_checkpoint newest = {0};
    (void)metadata_checkpoint_range(options.io, METADATA_DIR, &oldest, &newest);
    bool noticeable = metadata_loss_read_synced_end(options.io, METADATA_DIR) > newest.end;
    if (noticeable)
        (void)io_disk_list(options.io, METADATA_DIR, clean_segment,
                           &(struct cleanup){options.io, happens(world, 50)});
    io_free(options.io);

    if (noticeable) {
        bool storm = world->storm;
        faults_end(world);
        if (!refuses_to_start(world, server))
            history_violation(&world->history, "%s votes without its metadata", server->name);
        world_await(world, "a leader among the other voters", has_leader);
        provisioning_format(world, server);
        world->storm = storm;
    }
    operator_start(world, server);
}

/* ---- replacing the metadata log -------------------------------------------------------------- */

#define TRANSFER_DIR "/transfer"

static void transfer_entry(void *context, const struct sim_entry *entry)
{
    struct disk_path path = disk_join(TRANSFER_DIR, entry->path + strlen("/data/"));
    struct sim_entry copy = *entry;
    copy.path = path.text;
    if (strcmp(entry->path, "/data/meta.properties") == 0 ||
        strcmp(entry->path, METADATA_DIR) == 0 ||
        strncmp(entry->path, METADATA_DIR "/", strlen(METADATA_DIR "/")) == 0)
        sim_files_put(context, &copy);
}

void provisioning_replace_metadata(struct world *world,
                                   struct server *server,
                                   const struct server *source)
{
    struct sim_node *machine = server->base.machine;
    if (source != NULL) {
        sim_files_put(machine, &(struct sim_entry){.path = TRANSFER_DIR, .is_directory = true});
        sim_files_walk(source->base.machine, "/data", transfer_entry, machine);
    }
    struct node_options options = begin_command(world, server, "repair of the metadata log");
    struct metadata_replacement replacement = {.options = &options};
    enum metadata_replacement_result result =
        source == NULL ? metadata_replacement_set_aside(&replacement)
                       : metadata_replacement_copy(&replacement, TRANSFER_DIR);
    io_free(options.io);
    (void)sim_files_remove(machine, TRANSFER_DIR);
    if (result != REPLACEMENT_OK)
        history_violation(&world->history, "the metadata log of %s cannot be replaced: %d, %s",
                          server->name, (int)result, replacement.path.text);
}

/* ---- rewriting voters ------------------------------------------------------------------------ */

/* "1@HOST:PORT,..." becomes "HOST:PORT,...". */
static void use_bootstrap_servers(struct cluster *node)
{
    for (uint32_t i = 0; i < node->setting_count; i++) {
        if (!view_is(node->settings[i].name, "controller.quorum.voters")) continue;
        node->settings[i].name = VIEW("controller.quorum.bootstrap.servers");
        for (char *at = NULL; (at = strchr(node->settings[i].value, '@')) != NULL;)
            memmove(at - 1, at + 1, strlen(at));
    }
    node->shape.quorum = NODE_QUORUM_JOIN;
}

/* Returns the position of the log's end, which orders logs; -1 after a failure. */
static int64_t rewrite_voters(struct world *world, struct server *server, bool execute)
{
    struct node_options options = begin_command(world, server, "cluster rewrite-voters");
    struct voter_rewrite rewrite = {.options = &options, .listener = VIEW("CONTROLLER")};
    struct disk_path copy;
    bool done = voter_rewrite_open(&rewrite) == REWRITE_OK;
    if (done && execute)
        done = voter_rewrite_plan_sole(&rewrite) == REWRITE_OK && rewrite.changes &&
               voter_rewrite_copy(&rewrite, &copy) == 0 && voter_rewrite_execute(&rewrite) == 0;
    int64_t position = ((int64_t)rewrite.log.last_epoch << 32) + rewrite.log.end;
    voter_rewrite_close(&rewrite);
    io_free(options.io);
    return done ? position : -1;
}

/* The longest log has all committed metadata, so the cluster must lose nothing. Only the first
 * `count` nodes are compared. */
static void make_only_voter(struct world *world, uint32_t count)
{
    struct server *best = NULL;
    int64_t furthest = -1;
    for (uint32_t i = 0; i < world->server_count; i++) {
        operator_stop(world, &world->servers[i], OPERATOR_KILL);
        use_bootstrap_servers(&world->servers[i].base);
    }
    for (uint32_t i = 0; i < count; i++) {
        int64_t position = rewrite_voters(world, &world->servers[i], false);
        if (position <= furthest) continue;
        best = &world->servers[i];
        furthest = position;
    }
    if (best != NULL && !best->base.shape.controller) {
        provisioning_replace_metadata(world, &world->servers[0], best);
        best = &world->servers[0];
    }
    if (best == NULL || rewrite_voters(world, best, true) < 0)
        history_violation(&world->history, "cluster rewrite-voters fails");
    world->mistakes.voters_rewritten = true;
    for (uint32_t i = 0; i < world->server_count; i++)
        operator_start(world, &world->servers[i]);
}

void provisioning_make_only_voter(struct world *world)
{
    if (!world->mistakes.metadata_destroyed) make_only_voter(world, world->controller_count);
}

bool provisioning_recover_quorum(struct world *world)
{
    struct mistakes *mistakes = &world->mistakes;
    if (!mistakes->voters_rewritten || !mistakes->metadata_destroyed ||
        mistakes->quorum_recovered || operator_image(world) != NULL)
        return false;
    mistakes->quorum_recovered = true;
    make_only_voter(world, world->server_count);
    return excuse(world, EXCUSE_METADATA_REPAIRED);
}
