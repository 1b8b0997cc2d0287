/* catch_up.c - see catch_up.h. */
#include "core/replication/catch_up.h"

#define PAUSE_MIN_MS 4000 /* Room for long polls and syncs, however low the settings are. */

int64_t catch_up_pause_ms(struct catch_up_limits limits)
{
    int64_t pause_ms = MAX(limits.delete_retention_ms, limits.replica_lag_ms);
    return MIN(MAX(pause_ms, PAUSE_MIN_MS), INT64_MAX / 2);
}

void catch_up_received(struct catch_up *catch_up,
                       struct catch_up_limits limits,
                       int64_t request_ms,
                       int64_t now_ms)
{
    assert(request_ms <= now_ms);
    assert(!catch_up->continuous || catch_up->was_empty);
    if (catch_up->empty) {
        catch_up->was_empty = catch_up->continuous = true;
        catch_up->empty_ms = request_ms;
    } else if (now_ms - catch_up->request_ms > catch_up_pause_ms(limits) / 2) {
        catch_up->continuous = false;
    }
    catch_up->request_ms = request_ms;
}

int64_t catch_up_fetch_by_ms(const struct catch_up *catch_up, struct catch_up_limits limits)
{
    return catch_up->continuous ? catch_up->request_ms + catch_up_pause_ms(limits) / 4 : INT64_MAX;
}

bool catch_up_is_recent(const struct catch_up *catch_up,
                        struct catch_up_limits limits,
                        int64_t now_ms)
{
    return catch_up->continuous ||
           (catch_up->was_empty && catch_up_age_is_safe(limits, now_ms - catch_up->empty_ms));
}

bool catch_up_age_is_safe(struct catch_up_limits limits, int64_t age_ms)
{
    return age_ms >= 0 && age_ms < limits.delete_retention_ms / 2;
}
