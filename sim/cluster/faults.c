/* faults.c - see faults.h. */
#include "sim/cluster/faults.h"

#include "sim/cluster/crash_evidence.h"
#include "sim/cluster/disks/bit_rot.h"
#include "sim/cluster/disks/sick_disk.h"
#include "sim/cluster/inspect.h"
#include "sim/cluster/servers.h"
#include "sim/cluster/single.h"

#define DISK_BYTES   (1U << 30)
#define LONGEST_MS   1500U /* Of a fault: longer than every session and lag timeout. */
#define LOSS_WAIT_US 2000000

static uint32_t longest_ms(const struct world *world)
{
    return world_is_single(world) ? 2 * LONGEST_MS : LONGEST_MS;
}

static int64_t later_us(struct world *world)
{
    return sim_now_us(world->sim) + 1 + chance_below(&world->faults, longest_ms(world) * 1000);
}

static void note(struct world *world, const struct server *server, enum count fault)
{
    world->counts[fault]++;
    world_trace(world, "fault: %s, %s", counts_name(fault), server->name);
}

static enum sim_crash power_cut_kind(struct world *world)
{
    if (world->unsynced && excuse(world, EXCUSE_UNSYNCED_DATA_SPARED)) return SIM_CRASH_KILL;
    /* The audit after a power cut meets the worst outcome. */
    if (!world->storm || chance_percent(&world->faults, 40)) return SIM_CRASH_WORST;
    enum sim_crash kind =
        SIM_CRASH_ALL + chance_below(&world->faults, SIM_CRASH_KINDS - SIM_CRASH_ALL);
    return kind == SIM_CRASH_CHOSEN ? SIM_CRASH_RANDOM : kind;
}

void faults_blackout(struct world *world)
{
    for (uint32_t i = 0; i < world->server_count; i++)
        servers_crash(world, &world->servers[i], power_cut_kind(world));
    note(world, &world->servers[0], world->unsynced ? FAULT_KILL : FAULT_BLACKOUT);
}

void faults_crash_point(struct world *world, struct server *server)
{
    note(world, server, FAULT_CRASH_POINT);
    servers_crash(world, server,
                  chance_percent(&world->faults, 30) ? SIM_CRASH_KILL : power_cut_kind(world));
}

/* A wiped voter comes back under a new directory id, so the others must remain a majority. */
static bool may_wipe(const struct world *world, const struct server *server)
{
    if (!server->base.shape.controller) return true;
    for (uint32_t i = 0; i < world->controller_count; i++)
        if (world->servers[i].wipes > 0) return false;
    return world->dynamic_quorum && !world->removes_voters && world->controller_count >= 3;
}

static void begin_loss(struct world *world, struct server *server, enum count fault)
{
    note(world, server, FAULT_KILL);
    servers_crash(world, server, SIM_CRASH_KILL);
    server->loss = fault;
    server->loss_us = sim_now_us(world->sim) + LOSS_WAIT_US;
}

static void complete_loss(struct world *world, struct server *server)
{
    server->loss_us = 0;
    if (server->loss == FAULT_POWER_CUT)
        servers_crash(world, server, SIM_CRASH_WORST);
    else if (server->loss == FAULT_WIPE && may_wipe(world, server))
        servers_wipe(server);
    else if (server->loss != FAULT_DAMAGE || !servers_damage(world, server))
        return;
    note(world, server, server->loss);
}

static void cut_link(struct server *from, struct server *to, int64_t until_us)
{
    if (from == to) return;
    sim_link(from->base.machine, to->base.machine, false);
    from->rejoin_us = MAX(from->rejoin_us, until_us);
}

/* Isolation cuts both directions to all nodes; otherwise one direction to one or more of them. */
static void cut_links(struct world *world, struct server *server, bool isolate)
{
    int64_t until_us = later_us(world);
    bool outgoing = chance_percent(&world->faults, 50);
    uint32_t peers = 1 + chance_below(&world->faults, (1U << (world->server_count - 1)) - 1);
    for (uint32_t i = 0; i + 1 < world->server_count; i++) {
        struct server *peer = &world->servers[((uint32_t)server->id + i) % world->server_count];
        if (!isolate && (peers & 1U << i) == 0) continue;
        if (isolate || outgoing) cut_link(server, peer, until_us);
        if (isolate || !outgoing) cut_link(peer, server, until_us);
    }
}

void faults_isolate(struct world *world, struct server *server, int64_t until_us)
{
    note(world, server, FAULT_ISOLATION);
    for (uint32_t i = 0; i < world->server_count; i++) {
        cut_link(server, &world->servers[i], until_us);
        cut_link(&world->servers[i], server, until_us);
    }
}

static void fail_disk(struct world *world, struct sim_node *machine)
{
    struct chance *chance = &world->faults;
    static const char *const under[] = {NULL, "/data/topic", ("/data/" KEYED_NAME),
                                        "/data/__cluster", "/data/__"};
    static const uint32_t calls[] = {
        SIM_CALL_READ, SIM_CALL_WRITE | SIM_CALL_TRUNCATE, SIM_CALL_SYNC | SIM_CALL_SYNC_DIR,
        SIM_CALL_RENAME | SIM_CALL_UNLINK | SIM_CALL_MKDIR | SIM_CALL_OPEN};
    struct sim_fault fault = {.calls = calls[chance_below(chance, ARRAY_SIZE(calls))]};
    fault.kind = chance_percent(chance, 50) ? SIM_FAULT_ERROR : SIM_FAULT_TORN;
    fault.under = under[chance_below(chance, ARRAY_SIZE(under))];
    fault.nth = 1 + chance_below(chance, chance_percent(chance, 70) ? 6 : 20);
    fault.for_good = chance_percent(chance, 50);
    if (world->bit_rot != NULL && fault.calls == SIM_CALL_READ && fault.for_good &&
        excuse(world, EXCUSE_LASTING_READ_ERROR_SPARED))
        fault.for_good = false;
    sim_node_fault(machine, &fault);
}

/* A directory without the metadata log fails for good, and the broker goes on with the others. */
static void fail_directory(struct world *world, struct server *server)
{
    struct sim_fault fault = {.kind = SIM_FAULT_ERROR, .for_good = true};
    fault.under = cluster_log_dirs[1 + chance_below(&world->faults, world->log_dir_count - 1)];
    fault.nth = 1 + chance_below(&world->faults, 20);
    sim_node_fault(server->base.machine, &fault);
}

static void impair(struct world *world, struct server *server, enum count fault)
{
    struct chance *chance = &world->faults;
    server->impaired = true;
    server->repair_us = later_us(world);
    world->history.troubles++;
    server->had_disk_error |= fault == FAULT_DISK_ERROR || fault == FAULT_DIRECTORY;
    if (fault == FAULT_DISK_ERROR) {
        server->needs_restart = true; /* A failed log directory stays offline. */
        fail_disk(world, server->base.machine);
    } else if (fault == FAULT_DIRECTORY) {
        server->needs_restart = true;
        fail_directory(world, server);
    } else if (fault == FAULT_DISK_FULL) {
        sim_node_space(server->base.machine,
                       chance_percent(chance, 60) ? 0 : 65536U << chance_below(chance, 2));
    } else {
        uint32_t nth = 1 + chance_below(chance, 200);
        sim_node_fail_memory(server->base.machine, nth, chance_percent(chance, 30));
    }
}

/* One long stall, or shorter ones for a while. */
static void slow_disk(struct world *world, struct server *server)
{
    static const uint32_t calls[] = {SIM_CALL_ANY, SIM_CALL_WRITE, SIM_CALL_SYNC};
    static const char *const under[] = {NULL, NULL, "/data/topic", ("/data/" KEYED_NAME), "/disk2"};
    struct sim_fault fault = {.kind = SIM_FAULT_STALL};
    fault.calls = calls[chance_below(&world->faults, ARRAY_SIZE(calls))];
    fault.under = under[chance_below(&world->faults, ARRAY_SIZE(under))];
    fault.for_good = chance_percent(&world->faults, 40);
    fault.stall_ms = chance_below(&world->faults, fault.for_good ? 200 : longest_ms(world));
    fault.nth = fault.for_good ? 1 : 1 + chance_below(&world->faults, 10);
    sim_node_fault(server->base.machine, &fault);
    if (fault.for_good) server->repair_us = later_us(world);
}

static void jump_wall_clock(struct world *world, struct server *server, int64_t by_ms)
{
    if (world_is_single(world))
        by_ms = (int64_t)chance_below(&world->faults, 2 * SINGLE_WALL_ERROR_MS) -
                SINGLE_WALL_ERROR_MS - server->wall_error_ms;
    server->wall_error_ms += by_ms;
    sim_node_wall_jump(server->base.machine, by_ms);
}

/* Faults that leave the process running. False: there was nothing to break. */
static bool disturb(struct world *world, struct server *server, enum count fault)
{
    struct sim_node *machine = server->base.machine;
    uint32_t duration_ms = chance_below(&world->faults, longest_ms(world));
    uint32_t pick = chance_below(&world->faults, 6);
    switch (fault) {
    case FAULT_ONE_WAY:
    case FAULT_ISOLATION: cut_links(world, server, fault == FAULT_ISOLATION); break;
    case FAULT_PAUSE: sim_node_pause(machine, duration_ms); break;
    case FAULT_SHARD_PAUSE:
        sim_shard_pause(server->base.ios[pick % server->base.shape.shards], duration_ms);
        break;
    case FAULT_WALL_JUMP: jump_wall_clock(world, server, ((int64_t)pick - 2) * duration_ms); break;
    case FAULT_RESET: return sim_node_reset_stream(machine);
    case FAULT_HALF_OPEN: return sim_node_sever_stream(machine);
    case FAULT_SLOW_DISK: slow_disk(world, server); break;
    case FAULT_SICK_DISK:
        sick_disk_stall(world, server);
        server->repair_us = later_us(world) + LONGEST_MS * 1000;
        break;
    default: impair(world, server, fault); break;
    }
    return true;
}

static void inject(struct world *world, struct server *server, enum count fault)
{
    if (fault == FAULT_WIPE || fault == FAULT_DAMAGE ||
        (fault == FAULT_POWER_CUT && world->unsynced)) {
        begin_loss(world, server, fault);
    } else if (fault == FAULT_KILL || fault == FAULT_POWER_CUT) {
        note(world, server, fault);
        servers_crash(world, server, fault == FAULT_KILL ? SIM_CRASH_KILL : power_cut_kind(world));
    } else if (fault == FAULT_LOST_INDEXES) {
        servers_crash(world, server, SIM_CRASH_KILL);
        note(world, server, servers_lose_indexes(world, server) ? fault : FAULT_KILL);
    } else if (fault == FAULT_RESTART) {
        note(world, server, fault);
        servers_stop(world, server);
    } else if (fault == FAULT_BLACKOUT) {
        if (chance_percent(&world->faults, 40)) faults_blackout(world);
    } else if (fault == FAULT_CRASH_POINT) {
        uint32_t nth = 1 + chance_below(&world->faults, 60);
        sim_node_fault(server->base.machine,
                       &(struct sim_fault){.kind = SIM_FAULT_CRASH, .nth = nth});
    } else if (fault >= FAULT_REFUSALS) {
        if (crash_evidence_inject(world, server, fault, later_us(world)))
            note(world, server, fault);
    } else if (disturb(world, server, fault)) {
        note(world, server, fault);
    }
}

/* Leaders are hit more often than other nodes. */
static struct server *choose_victim(struct world *world)
{
    uint32_t pick = chance_below(&world->faults, 2 * world->partition_count + 2);
    int32_t id = pick < world->partition_count ? world->partitions[pick].leader : 0;
    if (id <= 0 && world->controller_count > 1 && pick % 2 == 0) id = world->metadata.leader;
    if (id <= 0) id = 1 + (int32_t)chance_below(&world->faults, world->server_count);
    return &world->servers[id - 1];
}

/* A broker stays away for most of the run, while the others compact and delete what it has missed.
 */
static void begin_absence(struct world *world)
{
    const struct world_partition *keyed = keyed_partition(world, 0);
    bool leads = world->features[FEATURE_RETURNING_LEADER] && keyed != NULL && keyed->leader > 0;
    struct server *server = leads ? &world->servers[keyed->leader - 1] : choose_victim(world);
    if (server->base.node == NULL) return;
    if (server->base.shape.controller && world->controller_count == 1) return;
    world->absence_us = 0;
    note(world, server, FAULT_ABSENCE);
    server->absent_us = sim_now_us(world->sim) + 1500000 + chance_below(&world->faults, 2000000);
    if (leads) /* Producers still reach it, and leave records that no follower gets. */
        for (uint32_t i = 0; i < world->server_count; i++) {
            cut_link(server, &world->servers[i], server->absent_us);
            cut_link(&world->servers[i], server, server->absent_us);
        }
    else if (chance_percent(&world->faults, 50))
        servers_stop(world, server);
    else
        servers_crash(world, server, SIM_CRASH_KILL);
}

/* Until its disk is next repaired, a broker syncs the keyed topic more slowly than it compacts it.
 */
static void slow_keyed_syncs(struct world *world, struct server *server)
{
    struct sim_fault fault = {.kind = SIM_FAULT_STALL, .calls = SIM_CALL_SYNC, .for_good = true};
    fault.stall_ms = 200 + chance_below(&world->faults, 400);
    for (uint32_t i = 0; i < world->log_dir_count; i++) {
        struct disk_path under = disk_join(cluster_log_dirs[i], KEYED_NAME);
        fault.under = under.text;
        sim_node_fault(server->base.machine, &fault);
    }
    note(world, server, FAULT_SLOW_DISK);
}

void faults_begin(struct world *world)
{
    if (world->features[FEATURE_LONG_ABSENCE])
        world->absence_us = sim_now_us(world->sim) + 200000 + chance_below(&world->faults, 1000000);
    for (uint32_t i = world->first_broker; i < world->server_count; i++)
        if (world->features[FEATURE_SLOW_SYNCS] && chance_percent(&world->faults, 50))
            slow_keyed_syncs(world, &world->servers[i]);
}

static void repair(struct world *world, struct server *server)
{
    sim_node_heal(server->base.machine);
    sim_node_space(server->base.machine, DISK_BYTES);
    server->repair_us = 0;
    world_trace(world, "%s is repaired", server->name);
    if (server->needs_restart) excuse(world, EXCUSE_DISK_ERROR_RESTART);
    if (server->needs_restart && server->base.node != NULL && chance_percent(&world->faults, 30))
        servers_crash(world, server, SIM_CRASH_KILL);
    else if (server->needs_restart)
        servers_stop(world, server);
    server->needs_restart = false;
}

static bool is_due(const struct world *world, int64_t at_us)
{
    return at_us != 0 && (at_us <= sim_now_us(world->sim) || !world->storm);
}

static void tend(struct world *world, struct server *server)
{
    if (is_due(world, server->repair_us)) repair(world, server);
    if (is_due(world, server->rejoin_us)) {
        for (uint32_t i = 0; i < world->server_count; i++)
            sim_link(server->base.machine, world->servers[i].base.machine, true);
        server->rejoin_us = 0;
        world_trace(world, "%s reaches all nodes", server->name);
    }
    if (is_due(world, server->loss_us)) {
        excuse(world, server->loss == FAULT_POWER_CUT ? EXCUSE_UNSYNCED_DATA_SPARED
                                                      : EXCUSE_NEEDED_DISK_SPARED);
        server->loss_us = 0;
    }
    if (server->loss_us != 0 && inspect_dispensable(world, server) &&
        !bit_rot_needs_copies(world, server))
        complete_loss(world, server);
    if (server->base.io == NULL && server->loss_us == 0 && !world->closing &&
        server->start_us <= sim_now_us(world->sim))
        servers_start(world, server);
}

void faults_tick(struct world *world)
{
    int64_t now_us = sim_now_us(world->sim);
    for (uint32_t i = 0; i < world->server_count; i++)
        tend(world, &world->servers[i]);
    crash_evidence_tick(world);
    if (world->storm && is_due(world, world->absence_us)) begin_absence(world);
    if (!world->storm || now_us < world->next_fault_us) return;
    enum count fault = COUNT_FIRST_FAULT +
                       chance_below(&world->faults, world_faults_end(world) - COUNT_FIRST_FAULT);
    struct server *server = choose_victim(world);
    if (!world->enabled[fault] || server->base.node == NULL) return;
    world->next_fault_us = now_us + chance_below(&world->faults, world->fault_interval_ms * 2000);
    inject(world, server, fault);
}

void faults_end(struct world *world)
{
    world->storm = false;
    crash_evidence_end(world);
    for (uint32_t i = 0; i < world->server_count; i++)
        repair(world, &world->servers[i]);
}
