/* problem.c - see problem.h. */
#include "core/problem.h"

#include "base/reader.h"
#include "core/join.h"
#include "core/tagged_field.h"

#define TAG 10030U

enum problem problem_find(struct view name)
{
    enum problem problem = 0;
    while (problem < PROBLEM_COUNT && !view_is(name, problem_defs[problem].name))
        problem++;
    return problem;
}

enum problem problem_named_in(struct view message, enum problem otherwise)
{
    for (enum problem problem = 0; problem < PROBLEM_COUNT; problem++) {
        struct view see = view_of_string(problem_defs[problem].see);
        for (uint32_t at = 0; at + see.size <= message.size; at++)
            if (message.data[at] == see.data[0] &&
                view_equal(view_of(message.data + at, see.size), see))
                return problem;
    }
    return otherwise;
}

struct problem_report problem_report_of(enum problem problem, const char *detail)
{
    assert(problem < PROBLEM_COUNT);
    return (struct problem_report){.name = view_of_string(problem_defs[problem].name),
                                   .severity = problem_defs[problem].severity,
                                   .topic = VIEW_EMPTY,
                                   .partition = -1,
                                   .detail = view_of_string(detail)};
}

bool problem_report_is_tagged(struct view tags)
{
    struct reader unused;
    return reader_find_tag(tags, TAG, &unused);
}

struct view problem_controllers_encode(struct arena *arena, const int32_t *ids, uint32_t count)
{
    uint32_t size = (count + 1) * (uint32_t)sizeof(*ids);
    uint8_t *value = arena_get(arena, size);
    if (value == NULL) return VIEW_NULL;
    store_be32(value, count);
    for (uint32_t i = 0; i < count; i++)
        store_be32(value + (i + 1) * sizeof(*ids), (uint32_t)ids[i]);
    return tagged_field_encode(arena, TAG, view_of(value, size));
}

bool problem_controllers_are_listed(struct view tags)
{
    struct reader in;
    return reader_find_tag(tags, TAG, &in) && reader_left(&in) > 0;
}

bool problem_controllers_include(struct view tags, int32_t id)
{
    struct reader in;
    if (!reader_find_tag(tags, TAG, &in)) return false;
    for (uint32_t left = reader_be32(&in); left > 0 && in.fault == READER_OK; left--)
        if ((int32_t)reader_be32(&in) == id) return in.fault == READER_OK;
    return false;
}

struct view problem_report_encode(struct arena *arena, const struct problem_report *report)
{
    uint8_t head[3] = {(uint8_t)report->severity}, length[2];
    struct view detail = report->detail;
    detail.size = MIN(detail.size, PROBLEM_DETAIL_BYTES);
    store_be16(head + 1, (uint16_t)report->name.size);
    store_be16(length, (uint16_t)detail.size);
    struct view value = JOIN(arena, view_of(head, sizeof(head)), report->name,
                             view_of(length, sizeof(length)), detail);
    return value.null ? VIEW_NULL : tagged_field_encode(arena, TAG, value);
}

static struct view read_text(struct reader *in)
{
    uint16_t size = reader_be16(in);
    const uint8_t *text = reader_take(in, size);
    return text == NULL ? VIEW_EMPTY : view_of(text, size);
}

bool problem_report_decode(struct view tags, struct problem_report *out)
{
    struct reader in;
    if (!reader_find_tag(tags, TAG, &in)) return false;
    out->severity = reader_u8(&in) == SEVERITY_NOTE ? SEVERITY_NOTE : SEVERITY_ERROR;
    out->name = read_text(&in);
    out->detail = read_text(&in);
    return in.fault == READER_OK;
}
