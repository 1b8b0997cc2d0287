/* moves_lock.h - lets one command move replicas at a time.
 *
 * The protocol has no compare-and-set. A command stores an entry of its own (saved_configs.h), and
 * waits until a broker lists it. That broker then also lists all earlier entries. The command holds
 * the lock if there is no other, and otherwise withdraws its entry.
 *
 * The holder renews its entry. Others remove one whose lease has expired, or whose process is not
 * on its host any more. Neither proves that the holder has ended, so it keeps checking for its
 * entry. */
#pragma once

#include <signal.h>

#include "admin/moves/saved_configs.h"

enum moves_lock_state {
    MOVES_LOCK_NONE,
    MOVES_LOCK_CLAIMED, /* The cluster may have its entry. */
    MOVES_LOCK_HELD,
    MOVES_LOCK_REVOKED,  /* Its entry was removed, and nobody else has anything to clean up. */
    MOVES_LOCK_REPLACED, /* Its entry was removed; the moves and throttles are another run's. */
};

struct moves_lock {
    /* Set by the caller; the rest starts zeroed. */
    int64_t pause_ms; /* The longest planned time without a call of moves_lock_keep(). */

    enum moves_lock_state state;
    char name[32]; /* Of its entry: the token and the attempt. */
    uint64_t token;
    uint32_t attempt;
    int64_t renewed_ms; /* talk_now_ms() */
};

/* Its views are of the entry. */
struct moves_holder {
    struct view command, host;
    int64_t process, lease_ms;
};

/* False: the entry is not a stored lock. */
bool moves_lock_holder(const struct saved_config *entry, struct moves_holder *out);

/* Whether it ran on a host of this name, and there is no such process here. */
bool moves_lock_holder_is_gone(const struct talk *talk, const struct moves_holder *holder);

/* Waits for the lock, and names its holder in a warning. Calls talk_renew(). False: an error or the
 * interruption was reported. moves_lock_release() must follow in either case. */
MUST_USE bool moves_lock_acquire(struct talk *talk,
                                 struct moves_lock *lock,
                                 const char *command,
                                 const volatile sig_atomic_t *interrupted);

/* Renews a held lock when that is due. False: it is lost, which is reported once. A cluster that
 * does not respond is no loss. */
MUST_USE bool moves_lock_keep(struct talk *talk, struct moves_lock *lock);

/* False: an error was reported, and the entry may stay until another command removes it. */
MUST_USE bool moves_lock_release(struct talk *talk, struct moves_lock *lock);
