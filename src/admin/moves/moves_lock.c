/* moves_lock.c - see moves_lock.h. The values of an entry are the command, and
 * "PROCESS,LEASE_MS,HOST". */
#include "admin/moves/moves_lock.h"

#include <inttypes.h>
#include <stdio.h>

#include "admin/moves/reassignments.h"
#include "core/config.h"

#define KIND          "lock"
#define TOKEN_DIGITS  16
#define RENEW_MS      5000
#define LEASE_MS      15000 /* Plus the holder's timeout and its planned pause. */
#define FAILURES_MAX  3
#define CLAIM_POLL_MS 20
#define WAIT_POLL_MS  300 /* And up to as much again, so that two commands stop colliding. */

static const struct saved_configs in_cluster = {.supported = true};

bool moves_lock_holder(const struct saved_config *entry, struct moves_holder *out)
{
    if (!entry->stored || strcmp(entry->kind, KIND) != 0) return false;
    *out = (struct moves_holder){.command = entry->values[0].null ? VIEW("") : entry->values[0]};
    struct view rest = config_list(entry->values[1]), item;
    if (!config_list_next(&rest, &item) || !config_parse_int64(item, &out->process))
        out->process = 0;
    if (!config_list_next(&rest, &item) || !config_parse_int64(item, &out->lease_ms))
        out->lease_ms = LEASE_MS;
    if (!config_list_next(&rest, &out->host)) out->host = VIEW("");
    return true;
}

bool moves_lock_holder_is_gone(const struct talk *talk, const struct moves_holder *holder)
{
    struct client_process own;
    TRANSPORT(talk->transport, identify, &own);
    return holder->host.size > 0 && view_is(holder->host, own.host) &&
           TRANSPORT(talk->transport, has_exited, holder->process);
}

/* An entry of another command, or NULL. */
static struct saved_config *find_other(const struct saved_configs *saved,
                                       const struct moves_lock *lock,
                                       struct moves_holder *holder)
{
    struct saved_config *found = NULL;
    for (struct saved_config *entry = saved->first; entry != NULL; entry = entry->next)
        if (moves_lock_holder(entry, holder) &&
            strncmp(entry->name, lock->name, TOKEN_DIGITS) != 0 &&
            (found == NULL || strcmp(entry->name, found->name) < 0))
            found = entry;
    return found != NULL && moves_lock_holder(found, holder) ? found : NULL;
}

bool moves_lock_release(struct talk *talk, struct moves_lock *lock)
{
    struct saved_config entry = {
        .kind = KIND, .name = lock->name, .stored = lock->state != MOVES_LOCK_NONE};
    if (!saved_configs_store(talk, &in_cluster, &entry, false)) return false;
    lock->state = MOVES_LOCK_NONE;
    return true;
}

/* ---- acquiring ------------------------------------------------------------------------------- */

struct waiter {
    struct talk *talk;
    struct moves_lock *lock;
    const char *command;
    int64_t claimed_ms;
    char watched[32];         /* The holder's entry, */
    int64_t renewal, seen_ms; /* its last renewal, and when that was first seen. */
};

static bool claim(struct waiter *waiter)
{
    struct moves_lock *lock = waiter->lock;
    struct talk *talk = waiter->talk;
    struct client_process own;
    char holder[sizeof(own.host) + 48];
    TRANSPORT(talk->transport, identify, &own);
    (void)snprintf(lock->name, sizeof(lock->name), "%016" PRIx64 "-%" PRIu32, lock->token,
                   ++lock->attempt);
    (void)snprintf(holder, sizeof(holder), "%ld,%" PRId64 ",%s", (long)own.pid,
                   lock->pause_ms + LEASE_MS + waiter->talk->timeout_ms, own.host);
    struct saved_config entry = {.kind = KIND, .name = lock->name};
    entry.values[0] = view_of_string(waiter->command);
    entry.values[1] = view_of_string(holder);
    lock->state = MOVES_LOCK_CLAIMED;
    waiter->claimed_ms = 0; /* After a failure, the entry is not waited for. */
    if (!saved_configs_store(waiter->talk, &in_cluster, &entry, true)) return false;
    waiter->claimed_ms = lock->renewed_ms = talk_now_ms(talk);
    return true;
}

static bool watch(struct waiter *waiter,
                  struct saved_config *entry,
                  const struct moves_holder *holder)
{
    struct talk *talk = waiter->talk;
    if (moves_lock_holder_is_gone(talk, holder))
        return saved_configs_store(talk, &in_cluster, entry, false);
    bool is_new = strncmp(waiter->watched, entry->name, sizeof(waiter->watched) - 1) != 0;
    if (strncmp(waiter->watched, entry->name, TOKEN_DIGITS) != 0)
        talk_report(talk, TALK_WARNING,
                    "waiting for `dohle %.*s`, which runs as process %" PRId64
                    " on %.*s; `dohle cluster rebalance --cancel` stops it",
                    (int)holder->command.size, (const char *)holder->command.data, holder->process,
                    (int)holder->host.size, (const char *)holder->host.data);
    (void)snprintf(waiter->watched, sizeof(waiter->watched), "%s", entry->name);
    int64_t read_ms = talk_now_ms(talk);
    /* Nobody can renew while the controller does not respond. */
    if (is_new || entry->renewal != waiter->renewal || reassignments_list(talk) == NULL)
        waiter->seen_ms = talk_now_ms(talk);
    waiter->renewal = entry->renewal;
    return read_ms - waiter->seen_ms < holder->lease_ms ||
           saved_configs_store(talk, &in_cluster, entry, false);
}

/* False: an error was reported. */
static bool advance(struct waiter *waiter, const struct saved_configs *saved)
{
    struct talk *talk = waiter->talk;
    struct moves_lock *lock = waiter->lock;
    struct moves_holder holder;
    struct saved_config *other = find_other(saved, lock, &holder);
    if (other != NULL) return moves_lock_release(talk, lock) && watch(waiter, other, &holder);
    if (lock->state == MOVES_LOCK_NONE || waiter->claimed_ms == 0)
        return moves_lock_release(talk, lock) && claim(waiter);
    if (saved_configs_find(saved, KIND, lock->name) != NULL) {
        lock->state = MOVES_LOCK_HELD;
    } else if (talk_now_ms(talk) - waiter->claimed_ms >= talk->timeout_ms) {
        talk_report(
            talk, TALK_ERROR,
            "the broker's metadata lags behind the controller's; see `dohle cluster health`");
        return false;
    }
    return true;
}

bool moves_lock_acquire(struct talk *talk,
                        struct moves_lock *lock,
                        const char *command,
                        const volatile sig_atomic_t *interrupted)
{
    struct waiter waiter = {.talk = talk, .lock = lock, .command = command};
    assert(lock->state == MOVES_LOCK_NONE);
    if (!talk_random(talk, &lock->token, sizeof(lock->token))) {
        talk_report(talk, TALK_ERROR, "could not get random bytes");
        return false;
    }
    for (int failures = 0; !*interrupted;) {
        struct saved_configs saved = {0};
        bool advanced =
            talk_renew(talk) && saved_configs_load(talk, &saved) && advance(&waiter, &saved);
        saved_configs_free(&saved);
        if (lock->state == MOVES_LOCK_HELD) return talk_renew(talk);
        failures = advanced ? 0 : failures + 1;
        if (failures == FAILURES_MAX) return false;
        uint64_t jitter_ms = (lock->token >> (lock->attempt % 32)) % WAIT_POLL_MS;
        talk_pause(talk, advanced && lock->state == MOVES_LOCK_CLAIMED
                             ? CLAIM_POLL_MS
                             : (int64_t)(WAIT_POLL_MS + jitter_ms));
    }
    talk_report(talk, TALK_ERROR, "interrupted; nothing was moved");
    return false;
}

/* ---- holding --------------------------------------------------------------------------------- */

static void confirm_loss(struct talk *talk, struct moves_lock *lock)
{
    struct saved_configs saved;
    struct moves_holder holder;
    if (saved_configs_load(talk, &saved) && saved.supported &&
        saved_configs_find(&saved, KIND, lock->name) == NULL) {
        bool replaced =
            find_other(&saved, lock, &holder) != NULL || saved_configs_command(&saved) != NULL;
        lock->state = replaced ? MOVES_LOCK_REPLACED : MOVES_LOCK_REVOKED;
        talk_report(
            talk, TALK_ERROR,
            "another command has cancelled this one, or has taken over; see `dohle cluster rebalance --status`");
    }
    saved_configs_free(&saved);
}

bool moves_lock_keep(struct talk *talk, struct moves_lock *lock)
{
    if (lock->state != MOVES_LOCK_HELD) return lock->state == MOVES_LOCK_NONE;
    struct saved_config entry = {.kind = KIND, .name = lock->name};
    if (!saved_configs_peek(talk, TALK_ANY, &in_cluster, &entry)) return true;
    entry.renewal = talk_now_ms(talk);
    if (!entry.stored)
        confirm_loss(talk, lock);
    else if (entry.renewal - lock->renewed_ms >= RENEW_MS && saved_configs_renew(talk, &entry))
        lock->renewed_ms = entry.renewal;
    return lock->state == MOVES_LOCK_HELD;
}
