/* work.h - one call into the library: its memory, its limits and its way out.
 *
 * Any function that takes a `struct work` may fail, which returns from work_run() at once. So
 * whatever needs freeing is in the arena, or belongs to the caller of work_run(). */
#pragma once

#include <setjmp.h>

#include "base/arena.h"
#include "schemas/schemas.h"

struct schemas_budget;

struct work {
    struct arena *arena;
    struct out *out; /* Where work_put() writes. */
    struct schemas_error *error;
    struct view reference; /* The reference being read, for errors. Empty: the schema itself. */
    enum schemas_origin origin;            /* Of the text being read. */
    bool relaxed;                          /* See schemas_parse_relaxed(). */
    const struct schemas_imports *imports; /* May be NULL. */
    enum schemas_status status;
    uint64_t steps;
    uint64_t steps_max;            /* 0: SCHEMAS_STEPS_MAX. */
    size_t memory_max_bytes;       /* Of the arena. 0: SCHEMAS_MEMORY_BYTES_MAX. */
    struct schemas_budget *budget; /* May be NULL. */
    uint32_t depth;
    jmp_buf exit;
};

/* The arguments of "%.*s" for a user's text. */
#define SHOW(text) (int)MIN((text).size, 100u), (text).size > 0 ? (const char *)(text).data : ""

enum schemas_status work_run(struct work *work, void (*run)(struct work *, void *), void *context);
NORETURN void work_invalid(struct work *work, const char *format, ...) PRINTF(2, 3);
NORETURN void work_too_large(struct work *work, const char *format, ...) PRINTF(2, 3);
NORETURN void work_no_memory(struct work *work);
/* Replaces control characters and invalid UTF-8 with '?'. */
void work_sanitize(char *message);

/* A step is some tens of nanoseconds. */
void work_spend(struct work *work, uint64_t steps);
/* Counts steps against the budget alone, and not against the limit. */
void work_charge(struct work *work, uint64_t steps);
/* Around each level of a recursion that the nesting of the text does not bound. */
void work_enter(struct work *work);
void work_leave(struct work *work);

/* In bytes, of the arena. */
size_t work_memory_limit(const struct work *work);
/* Fails if that much more would exceed the limit. */
void work_check_memory(struct work *work, size_t size_bytes);
/* Zeroed. */
void *work_get(struct work *work, size_t size_bytes) __attribute__((returns_nonnull));
#define WORK_NEW(work, type) ((type *)work_get((work), sizeof(type)))
/* A NUL follows the result of these three. work_qualify() omits the dot after an empty `scope`. */
struct view work_copy(struct work *work, struct view text);
struct view work_join(struct work *work, struct view a, const char *between, struct view b);
struct view work_qualify(struct work *work, struct view scope, struct view name);

void work_put(struct work *work, struct view text);
void work_put_text(struct work *work, const char *text);
void work_put_integer(struct work *work, int64_t number);

/* A growing array of pointers. Zero is empty. */
struct work_list {
    void **items;
    uint32_t count, room;
};

/* NOLINTBEGIN(bugprone-macro-parentheses): it declares variables of `type`. */
#define work_foreach(type, item, list)                                                             \
    for (type * item, **item##_at = (type **)(list).items;                                         \
         (list).count > 0 && item##_at < (type **)(list).items + (list).count &&                   \
         ((item) = *item##_at, true);                                                              \
         item##_at++)
/* NOLINTEND(bugprone-macro-parentheses) */

typedef int work_order(const void *a, const void *b);

void work_push(struct work *work, struct work_list *list, void *item);
/* A sorted copy. Equal items keep their order. */
struct work_list work_sorted(struct work *work, struct work_list list, work_order *order);

/* A hash trie, which unlike base/map.h needs neither freeing nor a secret seed: colliding keys
 * only use up steps. NULL is empty. */
struct work_table;

/* The place of the key's value, which is NULL at first. The key must outlive the table. */
void **work_slot(struct work *work, struct work_table **table, struct view key);
void *work_find(struct work *work, const struct work_table *table, struct view key);

/* The order of Java's strings, by UTF-16 code units. */
int work_text_order(struct view a, struct view b);

static inline struct view work_slice(struct view text, uint32_t from, uint32_t to)
{
    return from < to ? view_of(text.data + from, to - from) : VIEW("");
}

static inline bool work_starts(struct view text, struct view prefix)
{
    return text.size >= prefix.size && view_equal(work_slice(text, 0, prefix.size), prefix);
}

/* The index of the first `c`, or the size. */
static inline uint32_t work_first(struct view text, char c)
{
    uint32_t at = 0;
    while (at < text.size && text.data[at] != (uint8_t)c)
        at++;
    return at;
}

/* The index after the last `c`, or 0. */
static inline uint32_t work_after_last(struct view text, char c)
{
    uint32_t at = text.size;
    while (at > 0 && text.data[at - 1] != (uint8_t)c)
        at--;
    return at;
}

static inline bool work_is_digit(int c)
{
    return c >= '0' && c <= '9';
}

/* A letter of ASCII or an underscore. */
static inline bool work_is_letter(int c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
}

bool work_is_identifier(struct view name);
/* Is `name` one of `words`, which are separated by single spaces? */
bool work_is_among(struct view name, const char *words);
