/* work.c - see work.h. */
#include "schemas/work.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/map.h"
#include "base/utf8.h"
#include "schemas/data.h"

enum { BYTES_PER_STEP = 8, TABLE_FREE_LEVELS = 16 };

enum schemas_status work_run(struct work *work, void (*run)(struct work *, void *), void *context)
{
    work->status = SCHEMAS_OK;
    work->error->message[0] = '\0';
    if (setjmp(work->exit) == 0) run(work, context);
    return work->status;
}

void work_sanitize(char *message)
{
    uint8_t *text = (uint8_t *)message;
    uint32_t size = (uint32_t)strlen(message);
    for (uint32_t i = 0; i < size;) {
        uint32_t bytes = utf8_size(text + i, size - i);
        bool control = text[i] < 0x20 || text[i] == 0x7f ||
                       (bytes == 2 && text[i] == 0xc2 && text[i + 1] < 0xa0);
        if (bytes == 0 || control)
            text[i++] = '?';
        else
            i += bytes;
    }
}

static PRINTF(2, 0) void describe(struct work *work, const char *format, va_list arguments)
{
    char *message = work->error->message;
    int size = 0;
    if (work->reference.size > 0)
        size =
            snprintf(message, SCHEMAS_MESSAGE_BYTES, "reference '%.*s': ", SHOW(work->reference));
    (void)vsnprintf(message + size, SCHEMAS_MESSAGE_BYTES - (size_t)size, format, arguments);
    work_sanitize(message);
}

static NORETURN void stop(struct work *work, enum schemas_status status)
{
    work->status = status;
    longjmp(work->exit, 1);
}

void work_invalid(struct work *work, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    describe(work, format, arguments);
    va_end(arguments);
    stop(work, SCHEMAS_INVALID);
}

void work_too_large(struct work *work, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    describe(work, format, arguments);
    va_end(arguments);
    stop(work, SCHEMAS_TOO_LARGE);
}

void work_no_memory(struct work *work)
{
    (void)snprintf(work->error->message, SCHEMAS_MESSAGE_BYTES, "out of memory; try again later");
    stop(work, SCHEMAS_NO_MEMORY);
}

void work_charge(struct work *work, uint64_t steps)
{
    struct schemas_budget *budget = work->budget;
    if (budget == NULL) return;
    if (steps > budget->steps || atomic_load_explicit(budget->cancelled, memory_order_relaxed)) {
        budget->interrupted = true;
        work_too_large(work, "the check was interrupted");
    }
    budget->steps -= steps;
}

void work_spend(struct work *work, uint64_t steps)
{
    uint64_t limit = work->steps_max != 0 ? work->steps_max : SCHEMAS_STEPS_MAX;
    work_charge(work, steps);
    work->steps += steps;
    if (work->steps > limit)
        work_too_large(work,
                       "the schema is too complex: the work exceeds the limit of %" PRIu64
                       " steps; "
                       "use fewer or smaller unions, patterns and types",
                       limit);
}

void work_enter(struct work *work)
{
    work_spend(work, 1);
    if (++work->depth > SCHEMAS_WALK_DEPTH_MAX)
        work_too_large(
            work,
            "types or defaults contain each other more than %d levels deep; flatten the schema",
            SCHEMAS_WALK_DEPTH_MAX);
}

void work_leave(struct work *work)
{
    assert(work->depth > 0);
    work->depth--;
}

size_t work_memory_limit(const struct work *work)
{
    return work->memory_max_bytes != 0 ? work->memory_max_bytes : SCHEMAS_MEMORY_BYTES_MAX;
}

void work_check_memory(struct work *work, size_t size_bytes)
{
    if (work->arena->used_bytes + size_bytes > work_memory_limit(work))
        work_too_large(work,
                       "the schema is too complex: it needs more than %u MiB of memory; split it",
                       SCHEMAS_MEMORY_BYTES_MAX >> 20);
}

void *work_get(struct work *work, size_t size_bytes)
{
    work_check_memory(work, size_bytes);
    void *block = arena_get(work->arena, MAX(size_bytes, 1));
    if (block == NULL) work_no_memory(work);
    return block;
}

struct view work_join(struct work *work, struct view a, const char *between, struct view b)
{
    struct view parts[] = {a, view_of_string(between), b};
    uint8_t *text = work_get(work, (size_t)a.size + parts[1].size + b.size + 1);
    uint32_t size = 0;
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        if (parts[i].size > 0) memcpy(text + size, parts[i].data, parts[i].size);
        size += parts[i].size;
    }
    return view_of(text, size);
}

struct view work_copy(struct work *work, struct view text)
{
    return work_join(work, text, "", VIEW(""));
}

struct view work_qualify(struct work *work, struct view scope, struct view name)
{
    return work_join(work, scope, scope.size > 0 ? "." : "", name);
}

void work_put(struct work *work, struct view text)
{
    work_spend(work, text.size / BYTES_PER_STEP);
    if (text.size > 0) out_view(work->out, text);
    if (work->out->failed) work_no_memory(work);
}

void work_put_text(struct work *work, const char *text)
{
    work_put(work, view_of_string(text));
}

void work_put_integer(struct work *work, int64_t number)
{
    char text[24];
    (void)snprintf(text, sizeof(text), "%" PRId64, number);
    work_put_text(work, text);
}

void work_push(struct work *work, struct work_list *list, void *item)
{
    if (list->count == list->room) {
        list->room = MAX(2 * list->room, 2);
        void **items = work_get(work, list->room * sizeof(void *));
        if (list->count > 0) memcpy(items, list->items, list->count * sizeof(void *));
        list->items = items;
    }
    list->items[list->count++] = item;
}

/* Merge sort, since base/sort.h is not stable. */
struct work_list work_sorted(struct work *work, struct work_list list, work_order *order)
{
    uint32_t count = list.count;
    if (count < 2) return (struct work_list){list.items, count, count};
    void **from = work_get(work, sizeof(void *) * 2 * count), **to = from + count;
    memcpy(from, list.items, count * sizeof(void *));
    for (uint32_t width = 1; width < count; width *= 2) {
        work_spend(work, count / 4);
        for (uint32_t start = 0; start < count; start += 2 * width) {
            uint32_t middle = MIN(start + width, count), end = MIN(middle + width, count);
            for (uint32_t i = start, left = start, right = middle; i < end; i++) {
                bool first = left < middle && (right == end || order(from[left], from[right]) <= 0);
                to[i] = from[first ? left++ : right++];
            }
        }
        void **done = to;
        to = from;
        from = done;
    }
    return (struct work_list){from, count, count};
}

struct work_table {
    struct work_table *children[4];
    struct view key;
    uint64_t hash;
    void *value;
};

static bool table_holds(struct work *work,
                        const struct work_table *node,
                        struct view key,
                        uint64_t hash,
                        uint32_t level)
{
    if (level > TABLE_FREE_LEVELS) work_spend(work, 1 + key.size / BYTES_PER_STEP);
    return node->hash == hash && view_equal(node->key, key);
}

void **work_slot(struct work *work, struct work_table **table, struct view key)
{
    uint64_t hash = map_hash(0, key);
    work_spend(work, 2 + key.size / (4 * BYTES_PER_STEP));
    for (uint32_t level = 0; *table != NULL; level++) {
        if (table_holds(work, *table, key, hash, level)) return &(*table)->value;
        table = &(*table)->children[hash >> (2 * level % 64) & 3];
    }
    *table = WORK_NEW(work, struct work_table);
    (*table)->key = key;
    (*table)->hash = hash;
    return &(*table)->value;
}

void *work_find(struct work *work, const struct work_table *table, struct view key)
{
    uint64_t hash = map_hash(0, key);
    work_spend(work, 2 + key.size / (4 * BYTES_PER_STEP));
    for (uint32_t level = 0; table != NULL; level++) {
        if (table_holds(work, table, key, hash, level)) return table->value;
        table = table->children[hash >> (2 * level % 64) & 3];
    }
    return NULL;
}

/* In UTF-16, U+E000 to U+FFFF follow the characters of four bytes. */
static int rank(uint8_t byte)
{
    return byte == 0xee || byte == 0xef ? byte + 0x10 : byte;
}

int work_text_order(struct view a, struct view b)
{
    for (uint32_t i = 0; i < MIN(a.size, b.size); i++)
        if (a.data[i] != b.data[i]) return rank(a.data[i]) - rank(b.data[i]);
    return (a.size > b.size) - (a.size < b.size);
}

bool work_is_identifier(struct view name)
{
    for (uint32_t i = 0; i < name.size; i++)
        if (!work_is_letter(name.data[i]) && (i == 0 || !work_is_digit(name.data[i]))) return false;
    return name.size > 0;
}

bool work_is_among(struct view name, const char *words)
{
    while (*words != '\0') {
        uint32_t size = (uint32_t)strcspn(words, " ");
        if (view_equal(name, view_of(words, size))) return true;
        words += size + (words[size] == ' ');
    }
    return false;
}
