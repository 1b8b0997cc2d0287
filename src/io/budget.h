/* budget.h - limits that belong to the node, however many shards it has.
 *
 * A `struct budget` counts something that shards hold, such as bytes of memory or running tasks.
 * Each shard draws on it through its own `struct budget_account`, so one busy shard can use all of
 * it. A `struct rate_limit` is the same for bytes per second.
 *
 * Nothing here blocks, reads a clock or calls back. A shard that has to wait is woken with
 * io_wake() and asks again in its next iteration, so the simulator stays deterministic.
 *
 * Thread: an account belongs to its shard. Any thread may use a budget or a rate limit. Both start
 * zeroed, and a budget must outlive its accounts. */
#pragma once

#include "base/limits.h"

struct io;

struct budget {
    _Atomic uint64_t used;     /* What the accounts have published. */
    _Atomic uint32_t holders;  /* Accounts that have published more than 0. */
    _Atomic uint64_t watchers; /* One bit for each shard to wake when `used` falls. */
    _Atomic uint64_t last_ticket;
    _Atomic uint64_t tickets[NET_SHARDS_MAX]; /* The order in budget_take(); 0: it does not wait. */
    struct io *shards[NET_SHARDS_MAX];
    uint32_t shard_count;
};

struct budget_account {
    struct budget *budget;
    uint32_t shard;
    uint64_t limit;     /* Of the whole node. The owner may change it. */
    uint64_t step;      /* `used` is published once it has changed by more than this. */
    uint64_t used;      /* By this shard. */
    uint64_t published; /* The part of budget->used that is this shard's. */
};

/* Open the account of shard number `shard`, before the shards run on threads of their own. */
struct budget_account budget_open(struct budget *budget,
                                  struct io *io,
                                  uint32_t shard,
                                  uint64_t limit);

/* For amounts that change with every request: publish them in steps, so that the shards do not
 * contend for the counter. budget_total() is then wrong by at most 1/64 of the limit. */
void budget_batch(struct budget_account *account, uint32_t shard_count);

void budget_publish(struct budget_account *account);

/* Set what this shard holds, whatever the limit is. */
static inline void budget_set(struct budget_account *account, uint64_t used)
{
    account->used = used;
    /* Unsigned arithmetic: true if the difference in either direction exceeds the step. */
    if (used - account->published + account->step > 2 * account->step) budget_publish(account);
}

static inline void budget_add(struct budget_account *account, uint64_t amount)
{
    budget_set(account, account->used + amount);
}

static inline void budget_release(struct budget_account *account, uint64_t amount)
{
    assert(account->used >= amount);
    budget_set(account, account->used - amount);
}

/* What the other shards hold. */
static inline uint64_t budget_others(const struct budget_account *account)
{
    return account->budget->used - account->published;
}

static inline uint64_t budget_total(const struct budget_account *account)
{
    return budget_others(account) + account->used;
}

/* Add `amount` if it fits and no other shard has waited longer. Otherwise this shard keeps its
 * place in the queue: call again in each iteration until it succeeds, or call budget_cancel(). Only
 * for accounts without budget_batch(). */
MUST_USE bool budget_take(struct budget_account *account, uint64_t amount);
void budget_cancel(struct budget_account *account);

/* Have this shard woken once, when the published total falls. Check the total again afterwards. */
void budget_watch(struct budget_account *account);
bool budget_is_watched(const struct budget_account *account); /* It has not fallen since. */

/* For caches: the limit divided among the shards that hold anything. When the total exceeds the
 * limit, the shards above this share evict. */
uint64_t budget_fair_share(const struct budget_account *account);

void budget_wake_others(const struct budget_account *account);

/* ---- rates ----------------------------------------------------------------------------------- */

struct rate_limit {
    _Atomic int64_t paid_us; /* When the bytes so far are paid for, on the monotonic clock. */
    _Atomic int64_t rate;    /* At which that was computed. */
};

struct rate_terms {
    int64_t bytes_per_second; /* > 0. INT64_MAX: no limit. */
    int64_t now_ms;           /* Monotonic. */
    int64_t credit_ms;        /* Unused time is saved up to this. */
    int64_t debt_max_ms;      /* This charge delays nothing for longer; 0: no such bound. */
};

/* How long until earlier bytes are paid for; 0: they are. A new rate forgives the debt, so raising
 * a limit that was too low takes effect at once. */
int64_t budget_rate_wait_ms(struct rate_limit *limit, struct rate_terms terms);

void budget_rate_charge(struct rate_limit *limit, struct rate_terms terms, uint64_t bytes);

/* Take back a charge for bytes that were not used. */
void budget_rate_refund(struct rate_limit *limit, struct rate_terms terms, uint64_t bytes);

/* Charge `bytes` and return 0 if earlier ones are paid for. Otherwise return how long to wait. Of
 * several shards that ask at the same moment, only one succeeds. */
MUST_USE int64_t budget_rate_take(struct rate_limit *limit,
                                  struct rate_terms terms,
                                  uint64_t bytes);
