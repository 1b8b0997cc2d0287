/* problem.c - see problem.h. */
#include "core/problem.h"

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

bool problem_controllers_include(struct view tags, int32_t id)
{
    struct problem_list list;
    struct listed_controller controller;
    if (!problem_list_read(tags, &list)) return false;
    struct reader in = reader_of(list.controllers);
    for (uint32_t i = 0; i < list.controller_count && listed_controller_next(&in, &controller); i++)
        if (controller.id == id) return true;
    return false;
}

struct view problem_report_encode(struct arena *arena, const struct problem_report *report)
{
    struct problem_entry entry = {(uint8_t)report->severity, report->name, report->detail};
    entry.detail.size = MIN(entry.detail.size, PROBLEM_DETAIL_BYTES);
    return problem_entry_encode(arena, &entry);
}

bool problem_report_decode(struct view tags, struct problem_report *out)
{
    struct problem_entry entry;
    if (!problem_entry_read(tags, &entry)) return false;
    out->severity = (enum problem_severity)entry.severity;
    out->name = entry.name;
    out->detail = entry.detail;
    return true;
}
