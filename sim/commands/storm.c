/* storm.c - see storm.h. */
#include "sim/commands/storm.h"

#include <errno.h>

#include "io/sim/sim_object.h"
#include "sim/cluster/faults.h"
#include "sim/commands/drill.h"

#define LONGEST_US   1500000U
#define ISOLATION_US 2000000
#define AFTERMATH_US 6000000 /* Longer than a pause, and than the delay of a late call. */

void storm_begin(struct drill *drill)
{
    struct storm *storm = &drill->storm;
    int64_t now_us = sim_now_us(drill->sim);
    storm->end_us = now_us + LONGEST_US - chance_below(&storm->chance, LONGEST_US * 3 / 4);
    storm->calm_us = INT64_MAX;
    DRILL_TRACE(drill, "phase: faults begin");
    for (uint32_t i = 0; i < DRILL_SITES; i++) {
        if (!site_is_on(&drill->sites[i]) || !drill->features[DRILL_NODE_FAULTS]) continue;
        drill->sites[i].world->storm = true;
        drill->sites[i].world->next_fault_us = now_us + chance_below(&storm->chance, 500000);
    }
}

bool storm_isolate_node(struct drill *drill)
{
    struct storm *storm = &drill->storm;
    uint32_t first = chance_below(&storm->chance, DRILL_SITES);
    for (uint32_t i = 0; i < DRILL_SITES; i++) {
        const struct site *site = &drill->sites[(first + i) % DRILL_SITES];
        if (!site_is_on(site) || world_is_single(site->world)) continue;
        storm_begin(drill);
        storm->end_us = sim_now_us(drill->sim) + ISOLATION_US;
        faults_isolate(site->world,
                       &site->world->servers[world_any_broker(site->world, &storm->chance) - 1],
                       storm->end_us);
        site->world->storm = true;
        site->world->next_fault_us = INT64_MAX;
        return true;
    }
    return false;
}

static void set_link(struct shell *shell, struct server *server, bool up)
{
    sim_link(shell->machine, server->base.machine, up);
    sim_link(server->base.machine, shell->machine, up);
}

void storm_end(struct drill *drill)
{
    if (drill->storm.end_us == 0) return;
    drill->storm.end_us = 0;
    drill->storm.calm_us = sim_now_us(drill->sim) + AFTERMATH_US;
    DRILL_TRACE(drill, "phase: faults end");
    sim_object_set_faults(drill->sim, NULL);
    for (uint32_t i = 0; i < DRILL_SITES && drill->sites[i].world != NULL; i++) {
        struct world *world = drill->sites[i].world;
        if (world->storm) faults_end(world);
        for (uint32_t node = 0; node < world->server_count; node++)
            for (uint32_t k = 0; k < DRILL_SHELLS; k++)
                set_link(&drill->shells[k], &world->servers[node], true);
    }
}

void storm_tick(struct drill *drill)
{
    struct storm *storm = &drill->storm;
    if (sim_now_us(drill->sim) >= storm->end_us) storm_end(drill);
    for (uint32_t i = 0; i < DRILL_SHELLS && storm->end_us != 0; i++) {
        struct shell *shell = &drill->shells[i];
        if (!shell_is_running(shell) || shell->waits_to_fault > 0) continue;
        uint32_t most = 16U << chance_below(&storm->chance, 4);
        shell->waits_to_fault = 1 + chance_below(&storm->chance, most);
    }
}

static void strike_store(struct drill *drill)
{
    static const struct {
        const char *name;
        struct sim_object_faults faults;
    } kinds[] = {
        {"fails",                     {.error = -EIO}                },
        {"hangs",                     {.hangs = true}                },
        {"is slow",                   {.delay = {50000, 300000}}     },
        {"fails at times",            {.fail_per_million = 200000}   },
        {"loses responses",           {.lost_per_million = 400000}   },
        {"applies failed calls late", {.late_per_million = 400000}   },
        {"returns flipped bits",      {.corrupt_per_million = 300000}},
    };
    uint32_t pick = chance_below(&drill->storm.chance, ARRAY_SIZE(kinds));
    sim_object_set_faults(drill->sim, &kinds[pick].faults);
    drill->counts[DRILL_STORE_FAULTS_INJECTED]++;
    DRILL_TRACE(drill, "fault: the object store %s", kinds[pick].name);
}

static void strike_command(struct shell *shell, struct world *world)
{
    struct drill *drill = shell->drill;
    struct chance *chance = &drill->storm.chance;
    const char *name = sim_node_name(shell->machine);
    uint32_t pick = chance_below(chance, 100);
    drill->counts[pick < 45 ? DRILL_INTERRUPTIONS : DRILL_DISTURBANCES]++;
    if (pick < 35) {
        shell_kill(shell);
    } else if (pick < 45) {
        shell_terminate(shell);
    } else if (pick < 60) {
        DRILL_TRACE(drill, "fault: %s pauses", name);
        sim_node_pause(shell->machine, chance_below(chance, LONGEST_US / 1000));
    } else if (pick < 67) {
        struct server *server = &world->servers[chance_below(chance, world->server_count)];
        DRILL_TRACE(drill, "fault: %s is cut off from %s", name, server->name);
        set_link(shell, server, false);
    } else if (pick < 72 ? sim_node_sever_stream(shell->machine)
                         : sim_node_reset_stream(shell->machine)) {
        DRILL_TRACE(drill, "fault: a connection of %s breaks", name);
    }
}

void storm_strike(struct shell *shell)
{
    struct drill *drill = shell->drill;
    struct chance *chance = &drill->storm.chance;
    if (drill->storm.end_us == 0) return;
    uint32_t index = chance_below(chance, DRILL_SITES);
    struct world *world = drill->sites[site_is_on(&drill->sites[index]) ? index : 1 - index].world;
    bool awaits_store = shell->fiber.awaited != shell->io;
    if (awaits_store && drill->features[DRILL_STORE_FAULTS] && chance_percent(chance, 60))
        strike_store(drill);
    else if (drill->features[DRILL_COMMAND_FAULTS] && chance_percent(chance, 60))
        strike_command(shell, world);
    else if (chance_percent(chance, 50) && drill->features[DRILL_NODE_FAULTS])
        world->next_fault_us = sim_now_us(drill->sim);
}
