/* audit_repeats.c - see audit_repeats.h. An idle shard has neither a table nor a timer. */
#include "broker/audit/audit_repeats.h"

#include "base/map.h"
#include "broker/audit/audit_trail.h"

#define WINDOW_MS 60000
#define SLOTS     1024u
#define PROBES    8u

static const uint32_t lines_max[] = {
    [AUDIT_REPEAT_FAILURE] = 100,
    [AUDIT_REPEAT_COMMIT] = 10,
    [AUDIT_REPEAT_MARKER] = 0,
    [AUDIT_REPEAT_MIRROR] = 0,
};

struct repeat {
    uint64_t unlogged_count;
    uint32_t logged_count;
    uint32_t size_bytes; /* Of this struct with its key. */
    enum audit_repeat_kind kind;
    char key[];
};

struct audit_repeats {
    struct shard_timer timer;
    struct repeat *slots[SLOTS];
};

/* Frees the table unless commits are still being counted. */
static void end_window(struct node *node)
{
    struct audit_repeats *table = node->audit_repeats;
    uint32_t kept_count = 0;
    for (uint32_t i = 0; i < SLOTS; i++) {
        struct repeat *repeat = table->slots[i];
        if (repeat == NULL) continue;
        if (repeat->unlogged_count > 0)
            say(node->say, SAY_INFO, SAY_IN_AUDIT, "%s repeated=%llu", repeat->key,
                (unsigned long long)repeat->unlogged_count);
        if (repeat->unlogged_count > 0 && repeat->kind == AUDIT_REPEAT_COMMIT) {
            repeat->unlogged_count = 0;
            kept_count++;
        } else {
            mem_put(node->mem, repeat, repeat->size_bytes);
            table->slots[i] = NULL;
        }
    }
    if (kept_count > 0) return;
    shard_timer_cancel(&table->timer);
    mem_put(node->mem, table, sizeof(*table));
    node->audit_repeats = NULL;
}

static void window_over(struct shard *shard, struct shard_timer *timer)
{
    end_window(node_of(shard));
    if (node_of(shard)->audit_repeats != NULL)
        shard_timer_set(shard, timer, io_now_ms(shard->io) + WINDOW_MS);
}

void audit_close(struct node *node)
{
    while (node->audit_repeats != NULL)
        end_window(node);
}

static struct audit_repeats *table_of(struct node *node)
{
    if (node->audit_repeats != NULL || node->process->state >= PROCESS_SYNCING)
        return node->audit_repeats;
    struct audit_repeats *table = node->audit_repeats = mem_get(node->mem, sizeof(*table));
    if (table == NULL) return NULL;
    shard_timer_init(&table->timer, window_over);
    shard_timer_set(node->shard, &table->timer, io_now_ms(node->io) + WINDOW_MS);
    return table;
}

/* The key's slot, else a free one, else NULL. */
static struct repeat **slot_of(struct audit_repeats *table, const struct audit_line *key)
{
    uint64_t hash = map_hash(0, view_of(key->text, key->size_bytes));
    struct repeat **vacant = NULL;
    for (uint32_t i = 0; i < PROBES; i++) {
        struct repeat **slot = &table->slots[(hash + i) % SLOTS];
        if (*slot != NULL && strcmp((*slot)->key, key->text) == 0) return slot;
        if (*slot == NULL && vacant == NULL) vacant = slot;
    }
    return vacant;
}

uint64_t *audit_repeats_counter(struct node *node,
                                enum audit_repeat_kind kind,
                                const struct audit_line *key)
{
    struct audit_repeats *table = table_of(node);
    struct repeat **slot = table != NULL ? slot_of(table, key) : NULL;
    if (slot == NULL) return NULL;
    if (*slot == NULL) {
        uint32_t size_bytes = (uint32_t)sizeof(struct repeat) + key->size_bytes + 1;
        *slot = mem_get(node->mem, size_bytes);
        if (*slot == NULL) return NULL;
        (*slot)->size_bytes = size_bytes;
        (*slot)->kind = kind;
        memcpy((*slot)->key, key->text, key->size_bytes);
    }
    if ((*slot)->logged_count == lines_max[kind]) return &(*slot)->unlogged_count;
    (*slot)->logged_count++;
    return NULL;
}
