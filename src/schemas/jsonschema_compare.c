/* jsonschema_compare.c - compares JSON Schemas by structure: types, limits and combinations. */
#include "schemas/jsonschema.h"

/* A reason's code says what happens from the writer to the reader, in either direction. */
#define UPPER(kind, name, code) {name, code "_ADDED", code "_DECREASED", JSONSCHEMA_##kind, 1}
#define LOWER(kind, name, code) {name, code "_ADDED", code "_INCREASED", JSONSCHEMA_##kind, -1}

static const struct limit {
    const char *name, *added, *narrowed;
    enum jsonschema_kind kind;
    int wider; /* The sign of a change that allows more. */
} limits[] = {
    UPPER(STRING, "maxLength", "MAX_LENGTH"),
    LOWER(STRING, "minLength", "MIN_LENGTH"),
    UPPER(NUMBER, "maximum", "MAXIMUM"),
    LOWER(NUMBER, "minimum", "MINIMUM"),
    UPPER(NUMBER, "exclusiveMaximum", "EXCLUSIVE_MAXIMUM"),
    LOWER(NUMBER, "exclusiveMinimum", "EXCLUSIVE_MINIMUM"),
    UPPER(ARRAY, "maxItems", "MAX_ITEMS"),
    LOWER(ARRAY, "minItems", "MIN_ITEMS"),
    UPPER(ARRAY, "uniqueItems", "UNIQUE_ITEMS"),
    UPPER(ARRAY, "maxContains", "MAX_CONTAINS"),
    LOWER(ARRAY, "minContains", "MIN_CONTAINS"),
    UPPER(OBJECT, "maxProperties", "MAX_PROPERTIES"),
    LOWER(OBJECT, "minProperties", "MIN_PROPERTIES"),
};

const struct jsonschema_node *jsonschema_resolve(const struct jsonschema_node *node)
{
    static const struct jsonschema_node anything = {.kind = JSONSCHEMA_ANYTHING};
    if (node == NULL) return &anything;
    return node->kind == JSONSCHEMA_REF ? node->target : node;
}

static bool refuse_stricter(struct comparison *c, const char *code, const char *keyword)
{
    return comparison_refuse(c, code,
                             "\"%s\" in the %s schema refuses values that the %s one allows; %s",
                             keyword, c->reader, c->writer,
                             comparison_either(c, "leave it as it was, or loosen it",
                                               "leave it as it was, or tighten it"));
}

static bool compare_limit(struct comparison *c,
                          const struct limit *limit,
                          const struct jsonschema_node *reader,
                          const struct jsonschema_node *writer)
{
    const struct value *reads = jsonschema_keyword(reader, limit->name);
    if (reads == NULL || reads->kind == VALUE_FALSE) return true;
    const struct value *writes = jsonschema_keyword(writer, limit->name);
    if (!value_is(writes, reads->kind)) return refuse_stricter(c, limit->added, limit->name);
    if (reads->kind == VALUE_TRUE) return true;
    work_spend(c->work, (reads->size_bytes + writes->size_bytes) / 32);
    return value_order(reads, writes) * limit->wider >= 0 ||
           refuse_stricter(c, limit->narrowed, limit->name);
}

bool jsonschema_compare_limits(struct comparison *c,
                               const struct jsonschema_node *reader,
                               const struct jsonschema_node *writer)
{
    bool ok = true;
    work_spend(c->work, 4);
    for (size_t i = 0; i < ARRAY_SIZE(limits); i++)
        if (limits[i].kind == reader->kind) ok &= compare_limit(c, &limits[i], reader, writer);
    return ok;
}

static bool compare_strings(struct comparison *c,
                            const struct jsonschema_node *reader,
                            const struct jsonschema_node *writer)
{
    bool ok = jsonschema_compare_limits(c, reader, writer);
    const struct value *reads = jsonschema_keyword(reader, "pattern"),
                       *writes = jsonschema_keyword(writer, "pattern");
    if (reads == NULL) return ok;
    if (writes == NULL) return refuse_stricter(c, "PATTERN_ADDED", "pattern");
    work_spend(c->work, reads->size_bytes / 256);
    if (view_equal(reads->text, writes->text)) return ok;
    return comparison_refuse(
        c, "PATTERN_CHANGED",
        "\"pattern\" has changed, and patterns are compared as text; leave it as it was");
}

static bool is_multiple(const struct value *value, const struct value *factor)
{
    struct json_number number = value_number(value), divisor = value_number(factor);
    return value_order(value, factor) == 0 || json_number_is_multiple(&number, &divisor) > 0;
}

static bool compare_numbers(struct comparison *c,
                            const struct jsonschema_node *reader,
                            const struct jsonschema_node *writer)
{
    bool ok = jsonschema_compare_limits(c, reader, writer);
    const struct value *reads = jsonschema_keyword(reader, "multipleOf"),
                       *writes = jsonschema_keyword(writer, "multipleOf");
    if (reader->integer && !writer->integer)
        ok = comparison_refuse(
            c, "TYPE_NARROWED",
            "the %s schema allows only integers, and the %s one any number; keep the type",
            c->reader, c->writer);
    if (reads == NULL) return ok;
    if (writes == NULL) return refuse_stricter(c, "MULTIPLE_OF_ADDED", "multipleOf");
    work_spend(c->work, 20 + (reads->size_bytes + writes->size_bytes) / 4);
    if (is_multiple(writes, reads)) return ok;
    return refuse_stricter(
        c, is_multiple(reads, writes) ? "MULTIPLE_OF_EXPANDED" : "MULTIPLE_OF_CHANGED",
        "multipleOf");
}

/* The first of `some` that `all` lacks, or NULL. Both are sorted. */
static const struct value *first_missing(struct work *work,
                                         struct work_list some,
                                         struct work_list all)
{
    uint32_t at = 0;
    work_foreach (struct value, item, some) {
        int order = -1;
        for (; at < all.count; at++) {
            work_spend(work,
                       1 + MIN(item->size_bytes, ((struct value *)all.items[at])->size_bytes) / 16);
            order = value_order(all.items[at], item);
            if (order >= 0) break;
        }
        if (order != 0) return item;
    }
    return NULL;
}

static bool compare_enums(struct comparison *c,
                          const struct jsonschema_node *reader,
                          const struct jsonschema_node *writer)
{
    const struct value *missing = first_missing(c->work, writer->parts, reader->parts);
    if (missing == NULL || !comparison_wants_more(c)) return missing == NULL;
    bool narrowed = first_missing(c->work, reader->parts, writer->parts) == NULL;
    struct view text = missing->kind == VALUE_STRING ? missing->text : VIEW("");
    return comparison_refuse(c, narrowed ? "ENUM_ARRAY_NARROWED" : "ENUM_ARRAY_CHANGED",
                             "the %s schema's enum lacks value %u%s%.*s%s of the %s one; %s",
                             c->reader, missing->index + 1, text.size > 0 ? " ('" : "", SHOW(text),
                             text.size > 0 ? "')" : "", c->writer,
                             comparison_either(c, "keep all values", "add no values"));
}

static bool compare_constants(struct comparison *c,
                              const struct jsonschema_node *reader,
                              const struct jsonschema_node *writer)
{
    const struct value *reads = jsonschema_keyword(reader, "const"),
                       *writes = jsonschema_keyword(writer, "const");
    work_spend(c->work, MIN(reads->size_bytes, writes->size_bytes) / 16);
    return value_order(reads, writes) == 0 ||
           comparison_refuse(c, "ENUM_ARRAY_CHANGED", "\"const\" has changed; keep its value");
}

static const struct jsonschema_node *inner(const struct jsonschema_node *node, const char *keyword)
{
    return jsonschema_of(jsonschema_keyword(node, keyword));
}

/* Confluent does not compare conditions. */
static bool compare_conditions(struct comparison *c,
                               const struct jsonschema_node *reader,
                               const struct jsonschema_node *writer)
{
    const struct jsonschema_node *reads = inner(reader, "if"), *writes = inner(writer, "if");
    if (reads == NULL) return true;
    /* Values that newly take a branch would have to satisfy it. */
    bool same_then =
        inner(reader, "then") == NULL || comparison_try(c, jsonschema_compare_nodes, writes, reads);
    bool same_else =
        inner(reader, "else") == NULL || comparison_try(c, jsonschema_compare_nodes, reads, writes);
    if (writes == NULL || !same_then || !same_else)
        return comparison_refuse(
            c, "CONDITION_CHANGED",
            "\"if\" has changed, so other values must satisfy \"then\" or \"else\"; leave it as it was");
    bool ok = comparison_at(c, VIEW("then"), jsonschema_compare_nodes, inner(reader, "then"),
                            inner(writer, "then"));
    return comparison_at(c, VIEW("else"), jsonschema_compare_nodes, inner(reader, "else"),
                         inner(writer, "else")) &&
           ok;
}

/* A maximum matching between the branches of two combinations, by augmenting paths. */
struct matching {
    struct work_list readers, writers;
    uint32_t *partner; /* For each reader: its writer's index plus one, or 0. */
    uint32_t *visited; /* For each reader: the last round that saw it. */
    uint32_t round;
    uint32_t next; /* The reader after the last match; branches mostly keep their order. */
};

static bool augment(struct comparison *c, struct matching *m, uint32_t writer)
{
    uint32_t count = m->readers.count, start = m->next;
    bool found = false;
    work_enter(c->work);
    /* The first pass takes a free reader, the second displaces a partner. */
    for (uint32_t i = 0; i < 2 * count && !found; i++) {
        uint32_t reader = (start + i) % count;
        work_spend(c->work, 1);
        if ((m->partner[reader] != 0) != (i >= count) || m->visited[reader] == m->round) continue;
        if (!comparison_try(c, jsonschema_compare_nodes, m->readers.items[reader],
                            m->writers.items[writer]))
            continue;
        m->visited[reader] = m->round;
        found = m->partner[reader] == 0 || augment(c, m, m->partner[reader] - 1);
        if (!found) continue;
        m->partner[reader] = writer + 1;
        m->next = reader + 1;
    }
    work_leave(c->work);
    return found;
}

static bool is_combination(const struct jsonschema_node *node)
{
    return node->kind >= JSONSCHEMA_ALL_OF && node->kind <= JSONSCHEMA_ONE_OF;
}

/* Reports the reasons of the unmatched branch of the same kind, which is the likely edit. */
static void explain_branch(struct comparison *c, const struct matching *m, uint32_t writer)
{
    const struct jsonschema_node *writes = jsonschema_resolve(m->writers.items[writer]);
    for (uint32_t i = 0; i < m->readers.count && comparison_wants_more(c); i++) {
        const struct jsonschema_node *reads = jsonschema_resolve(m->readers.items[i]);
        if (m->partner[i] != 0 || reads->kind != writes->kind) continue;
        (void)jsonschema_compare_nodes(c, reads, writes);
        return;
    }
}

static bool match_branches(struct comparison *c,
                           const struct jsonschema_node *reader,
                           const struct jsonschema_node *writer)
{
    struct matching m = {.readers = reader->parts, .writers = writer->parts};
    m.partner = work_get(c->work, sizeof(uint32_t) * 2 * m.readers.count);
    m.visited = m.partner + m.readers.count;
    uint32_t spare = m.writers.count - MIN(m.writers.count, m.readers.count), unmatched = 0,
             first = 0;
    for (uint32_t i = 0; i < m.writers.count; i++) {
        m.round++;
        if (augment(c, &m, i)) continue;
        if (unmatched++ == 0) first = i;
        if (unmatched > spare && !comparison_wants_more(c)) return false;
    }
    if (unmatched <= spare) return true;
    comparison_refuse(
        c, "COMBINED_TYPE_SUBSCHEMAS_CHANGED",
        "the %s schema's %s (part %u) has no compatible counterpart in the %s one; undo the change to that part",
        c->writer, jsonschema_kind_name(jsonschema_resolve(m.writers.items[first])), first + 1,
        c->reader);
    explain_branch(c, &m, first);
    return false;
}

static bool compare_combinations(struct comparison *c,
                                 const struct jsonschema_node *reader,
                                 const struct jsonschema_node *writer)
{
    uint32_t reads = reader->parts.count, writes = writer->parts.count;
    bool widened = reader->kind == JSONSCHEMA_ANY_OF ||
                   (writes == 1 && (reads == 1 || reader->kind == JSONSCHEMA_ONE_OF)) ||
                   (reads == 1 && writer->kind == JSONSCHEMA_ALL_OF);
    if (reader->kind != writer->kind && !widened)
        return comparison_refuse(c, "COMBINED_TYPE_CHANGED",
                                 "the %s schema has %s where the %s one has %s; keep the keyword",
                                 c->reader, jsonschema_kind_name(reader), c->writer,
                                 jsonschema_kind_name(writer));
    bool ok = true;
    if (reads > writes && reader->kind == JSONSCHEMA_ALL_OF)
        ok = comparison_refuse(c, "PRODUCT_TYPE_EXTENDED",
                               "the %s schema sets more conditions than the %s one; %s", c->reader,
                               c->writer, comparison_either(c, "add none", "remove none"));
    if (reads < writes && writer->kind != JSONSCHEMA_ALL_OF)
        ok = comparison_refuse(
            c, "SUM_TYPE_NARROWED", "the %s schema has fewer alternatives than the %s one; %s",
            c->reader, c->writer, comparison_either(c, "keep them all", "add none"));
    return (ok || comparison_wants_more(c)) && match_branches(c, reader, writer) && ok;
}

/* One side is a combination, and the other is to match one of its branches. */
static bool fits_one_branch(struct comparison *c,
                            const struct jsonschema_node *reader,
                            const struct jsonschema_node *writer)
{
    bool in_reader = is_combination(reader);
    const struct jsonschema_node *combination = in_reader ? reader : writer;
    if (combination->parts.count != 1 && (combination->kind == JSONSCHEMA_ALL_OF) == in_reader)
        return false;
    work_foreach (struct jsonschema_node, part, combination->parts) {
        if (comparison_try(c, jsonschema_compare_nodes, in_reader ? part : reader,
                           in_reader ? writer : part))
            return true;
    }
    return false;
}

static bool compare_kinds(struct comparison *c, const void *reader_node, const void *writer_node)
{
    const struct jsonschema_node *reader = reader_node, *writer = writer_node;
    if (is_combination(reader) && is_combination(writer))
        return compare_combinations(c, reader, writer);
    if ((is_combination(reader) || is_combination(writer)) && fits_one_branch(c, reader, writer))
        return true;
    if (reader->kind != writer->kind)
        return comparison_refuse(
            c, "TYPE_CHANGED",
            "the %s schema has %s where the %s one has %s; keep the type and its constraints%s",
            c->reader, jsonschema_kind_name(reader), c->writer, jsonschema_kind_name(writer),
            comparison_either(c, ", or offer the old and the new in an anyOf", ""));
    switch (reader->kind) {
    case JSONSCHEMA_STRING: return compare_strings(c, reader, writer);
    case JSONSCHEMA_NUMBER: return compare_numbers(c, reader, writer);
    case JSONSCHEMA_ARRAY: return jsonschema_compare_arrays(c, reader, writer);
    case JSONSCHEMA_OBJECT: return jsonschema_compare_objects(c, reader, writer);
    case JSONSCHEMA_ENUM: return compare_enums(c, reader, writer);
    case JSONSCHEMA_CONST: return compare_constants(c, reader, writer);
    case JSONSCHEMA_CONDITION: return compare_conditions(c, reader, writer);
    case JSONSCHEMA_NOT:
        return comparison_try(c, jsonschema_compare_nodes, inner(writer, "not"),
                              inner(reader, "not")) ||
               refuse_stricter(c, "NOT_TYPE_EXTENDED", "not");
    case JSONSCHEMA_OPAQUE:
        work_spend(c->work, reader->uri.size / 256);
        return view_equal(reader->uri, writer->uri) ||
               comparison_refuse(c, "TYPE_CHANGED",
                                 "the $ref '%.*s' cannot be compared with '%.*s'; keep it",
                                 SHOW(reader->uri), SHOW(writer->uri));
    default: return true;
    }
}

bool jsonschema_compare_nodes(struct comparison *c,
                              const void *reader_node,
                              const void *writer_node)
{
    const struct jsonschema_node *reader = jsonschema_resolve(reader_node),
                                 *writer = jsonschema_resolve(writer_node);
    work_spend(c->work, 2);
    if (reader->kind == JSONSCHEMA_ANYTHING || writer->kind == JSONSCHEMA_NOTHING) return true;
    bool flat = reader->kind <= JSONSCHEMA_NUMBER || reader->kind == JSONSCHEMA_CONST ||
                reader->kind != writer->kind;
    if (flat && !is_combination(reader) && !is_combination(writer))
        return compare_kinds(c, reader, writer);
    return comparison_pair(c, compare_kinds, reader, writer);
}

bool jsonschema_compare(struct comparison *c, const void *reader, const void *writer)
{
    return comparison_at(c, VIEW("#"), jsonschema_compare_nodes, reader, writer);
}
