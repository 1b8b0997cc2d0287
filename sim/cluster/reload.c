/* reload.c - see reload.h. */
#include "sim/cluster/reload.h"

#include "log/check/reload_check.h"
#include "log/partition/loss/damage.h"
#include "log/partition/partition.h"
#include "sim/cluster/disks/bit_rot.h"
#include "sim/cluster/world.h"

static void note_changes(struct reload_state *state, const struct log *log)
{
    int64_t first_base = log->segments[0]->base;
    bool frequent = log->recovery.segments > 0;
    if (state->seen) {
        bool restarted = first_base > state->end || first_base < state->first_base;
        state->due |= log_directory(log) != state->directory || log->end < state->end ||
                      restarted || log->end - state->end > INT32_MAX;
        frequent = log->start != state->start || first_base != state->first_base ||
                   log->checkpoint.cleaner != state->cleaned;
    }
    if (frequent) {
        state->due |= (state->changes & (state->changes + 1)) == 0;
        state->changes++;
    }
    state->seen = true;
    state->directory = log_directory(log);
    state->start = log->start;
    state->end = log->end;
    state->first_base = first_base;
    state->cleaned = log->checkpoint.cleaner;
}

void reload_inspect(struct world *world,
                    const struct server *server,
                    const struct log *log,
                    struct reload_state *state)
{
    if (!world->features[FEATURE_RELOAD_CHECKS]) return;
    note_changes(state, log);
    if (!state->due || !reload_check_possible(log)) return;
    /* Invalid bytes that the log has listed stay in its files until they are healed. */
    if (log_loss_at(log, LOG_LOSS_CORRUPT) != NULL) return;
    state->due = false;
    if (bit_rot_affects(world, server)) return;
    world->counts[COUNT_LOGS_RELOADED]++;
    struct reload_difference difference;
    if (!reload_check_run(server->base.machine, log, &difference))
        history_violation(&world->history, "%.*s-%d on %s differs from its files: %s",
                          (int)log->topic.size, (const char *)log->topic.data, log->partition,
                          server->name, difference.text);
}
