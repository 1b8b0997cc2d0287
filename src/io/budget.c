/* budget.c - see budget.h.
 *
 * No wake-up is lost: a waiter sets its bit and then reads the total, while a releaser lowers the
 * total and then reads the bits. All of these operations are sequentially consistent. */
#include "io/budget.h"

#include <stdatomic.h>

#include "io/io.h"

_Static_assert(NET_SHARDS_MAX <= 64, "budget.watchers has one bit per shard");

#define BATCH_ERROR_PARTS 64U
#define DEBT_MAX_US       1e15 /* About 30 years, which keeps the arithmetic in range. */

struct budget_account budget_open(struct budget *budget,
                                  struct io *io,
                                  uint32_t shard,
                                  uint64_t limit)
{
    assert(shard < NET_SHARDS_MAX);
    budget->shards[shard] = io;
    budget->shard_count = MAX(budget->shard_count, shard + 1);
    return (struct budget_account){.budget = budget, .shard = shard, .limit = limit};
}

void budget_batch(struct budget_account *account, uint32_t shard_count)
{
    account->step = account->limit / BATCH_ERROR_PARTS / shard_count;
}

static void wake(const struct budget_account *account, uint64_t shards)
{
    const struct budget *budget = account->budget;
    for (uint32_t i = 0; i < budget->shard_count; i++)
        if (shards >> i & 1 && i != account->shard && budget->shards[i] != NULL)
            io_wake(budget->shards[i]);
}

static void wake_watchers(const struct budget_account *account)
{
    if (account->budget->watchers != 0)
        wake(account, atomic_exchange(&account->budget->watchers, 0));
}

void budget_wake_others(const struct budget_account *account)
{
    wake(account, UINT64_MAX);
}

static void set_published(struct budget_account *account)
{
    if (account->published == 0 && account->used > 0) account->budget->holders++;
    if (account->published > 0 && account->used == 0) account->budget->holders--;
    account->published = account->used;
}

void budget_publish(struct budget_account *account)
{
    bool fell = account->used < account->published;
    account->budget->used += account->used - account->published;
    set_published(account);
    if (fell) wake_watchers(account);
}

void budget_watch(struct budget_account *account)
{
    account->budget->watchers |= UINT64_C(1) << account->shard;
}

bool budget_is_watched(const struct budget_account *account)
{
    return (account->budget->watchers >> account->shard & 1) != 0;
}

static bool is_first_in_queue(const struct budget_account *account)
{
    const struct budget *budget = account->budget;
    uint64_t own = budget->tickets[account->shard];
    for (uint32_t i = 0; i < budget->shard_count; i++) {
        uint64_t ticket = budget->tickets[i];
        if (ticket != 0 && (own == 0 || ticket < own)) return false;
    }
    return true;
}

static bool try_take(struct budget_account *account, uint64_t amount)
{
    if (!is_first_in_queue(account)) return false;
    uint64_t used = account->budget->used;
    do {
        if (used + amount > account->limit) return false;
    } while (!atomic_compare_exchange_weak(&account->budget->used, &used, used + amount));
    account->used += amount;
    set_published(account);
    budget_cancel(account);
    return true;
}

bool budget_take(struct budget_account *account, uint64_t amount)
{
    struct budget *budget = account->budget;
    assert(account->step == 0);
    if (try_take(account, amount)) return true;
    if (budget->tickets[account->shard] == 0)
        budget->tickets[account->shard] = ++budget->last_ticket;
    budget_watch(account);
    return try_take(account, amount);
}

void budget_cancel(struct budget_account *account)
{
    if (account->budget->tickets[account->shard] == 0) return;
    account->budget->tickets[account->shard] = 0;
    wake_watchers(account); /* The next in the queue may fit. */
}

uint64_t budget_fair_share(const struct budget_account *account)
{
    uint32_t holders = account->budget->holders;
    return account->limit / (holders + (account->published == 0));
}

/* ---- rates ----------------------------------------------------------------------------------- */

static int64_t paid_until_us(struct rate_limit *limit, struct rate_terms terms)
{
    assert(terms.bytes_per_second > 0);
    if (limit->rate != terms.bytes_per_second &&
        atomic_exchange(&limit->rate, terms.bytes_per_second) != terms.bytes_per_second)
        limit->paid_us = terms.now_ms * 1000;
    return limit->paid_us;
}

static int64_t cost_us(struct rate_terms terms, uint64_t bytes)
{
    return (int64_t)MIN((double)bytes * 1e6 / (double)terms.bytes_per_second, DEBT_MAX_US);
}

static int64_t after_charge_us(int64_t paid_us, struct rate_terms terms, uint64_t bytes)
{
    int64_t after_us =
        MAX(paid_us, (terms.now_ms - terms.credit_ms) * 1000) + cost_us(terms, bytes);
    if (terms.debt_max_ms == 0) return after_us;
    return MIN(after_us, MAX(paid_us, (terms.now_ms + terms.debt_max_ms) * 1000));
}

int64_t budget_rate_wait_ms(struct rate_limit *limit, struct rate_terms terms)
{
    int64_t wait_ms = paid_until_us(limit, terms) / 1000 - terms.now_ms;
    return terms.bytes_per_second == INT64_MAX ? 0 : MAX(wait_ms, 0);
}

void budget_rate_charge(struct rate_limit *limit, struct rate_terms terms, uint64_t bytes)
{
    int64_t paid_us = paid_until_us(limit, terms);
    if (terms.bytes_per_second == INT64_MAX) return;
    while (!atomic_compare_exchange_weak(&limit->paid_us, &paid_us,
                                         after_charge_us(paid_us, terms, bytes)))
        continue;
}

void budget_rate_refund(struct rate_limit *limit, struct rate_terms terms, uint64_t bytes)
{
    if (paid_until_us(limit, terms) > (terms.now_ms - terms.credit_ms) * 1000)
        limit->paid_us -= cost_us(terms, bytes);
}

int64_t budget_rate_take(struct rate_limit *limit, struct rate_terms terms, uint64_t bytes)
{
    int64_t paid_us = paid_until_us(limit, terms);
    if (terms.bytes_per_second == INT64_MAX) return 0;
    do {
        if (paid_us / 1000 > terms.now_ms) return paid_us / 1000 - terms.now_ms;
    } while (!atomic_compare_exchange_weak(&limit->paid_us, &paid_us,
                                           after_charge_us(paid_us, terms, bytes)));
    return 0;
}
