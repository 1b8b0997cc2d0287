/* retention_policy.c - see retention_policy.h. */
#include "admin/tasks/retention_policy.h"

#include "admin/tasks/config_input.h"
#include "client/bytes_text.h"
#include "text/view_text.h"

struct view retention_policy_name(enum retention_key key)
{
    static const char *const names[RETENTION_KEYS] = {
        "cleanup.policy",        "retention.ms",          "retention.bytes",
        "min.compaction.lag.ms", "remote.storage.enable", "remote.log.delete.on.disable"};
    return view_of_string(names[key]);
}

static int64_t parse_cleanup(struct view text)
{
    int64_t bits = 0;
    struct view item;
    for (struct view rest = config_list(text); config_list_next(&rest, &item);) {
        if (!view_is(item, "compact") && !view_is(item, "delete")) return RETENTION_UNKNOWN;
        bits |= view_is(item, "compact") ? RETENTION_COMPACTS : RETENTION_DELETES;
    }
    return bits;
}

int64_t retention_policy_parse(enum retention_key key, struct view text)
{
    int64_t number = 0;
    bool flag = false;
    if (text.null) return RETENTION_UNKNOWN;
    if (key == RETENTION_CLEANUP) return parse_cleanup(text);
    if (key == RETENTION_MS || key == RETENTION_BYTES || key == RETENTION_LAG)
        return config_parse_int64(text, &number) ? MAX(number, RETENTION_UNLIMITED)
                                                 : RETENTION_UNKNOWN;
    return config_parse_bool(text, &flag) ? flag : RETENTION_UNKNOWN;
}

struct retention_policy retention_policy_of(struct view cleanup, struct view ms, struct view bytes)
{
    struct retention_policy policy = {0};
    policy.of[RETENTION_CLEANUP] = retention_policy_parse(RETENTION_CLEANUP, cleanup);
    policy.of[RETENTION_MS] = retention_policy_parse(RETENTION_MS, ms);
    policy.of[RETENTION_BYTES] = retention_policy_parse(RETENTION_BYTES, bytes);
    return policy;
}

static bool does(const struct retention_policy *policy, enum retention_cleanup cleanup)
{
    return policy->of[RETENTION_CLEANUP] > 0 && (policy->of[RETENTION_CLEANUP] & cleanup) != 0;
}

int64_t retention_policy_limit(const struct retention_policy *policy, enum retention_key key)
{
    return does(policy, RETENTION_DELETES) ? policy->of[key] : RETENTION_UNLIMITED;
}

static bool is_lower(int64_t limit, int64_t other)
{
    return limit >= 0 && (other < 0 || limit < other);
}

static bool becomes_unknown(int64_t before, int64_t after)
{
    return after == RETENTION_UNKNOWN && before != RETENTION_UNKNOWN;
}

bool retention_policy_add_cut(const struct retention_policy *before,
                              const struct retention_policy *after,
                              struct retention_cut *cut)
{
    bool has_lower_limit = false;
    bool may_take_any =
        (does(after, RETENTION_COMPACTS) && !does(before, RETENTION_COMPACTS)) ||
        becomes_unknown(before->of[RETENTION_CLEANUP], after->of[RETENTION_CLEANUP]);
    /* A broker refuses to switch tiering off without the second config. */
    bool drops_remote = before->of[RETENTION_REMOTE] == 1 && after->of[RETENTION_REMOTE] == 0 &&
                        after->of[RETENTION_REMOTE_DELETE] == 1;
    for (enum retention_key key = RETENTION_MS; key <= RETENTION_BYTES; key++) {
        int64_t old_limit = retention_policy_limit(before, key);
        int64_t new_limit = retention_policy_limit(after, key);
        int64_t *lowest = key == RETENTION_MS ? &cut->ms : &cut->bytes;
        may_take_any |= becomes_unknown(old_limit, new_limit);
        if (!is_lower(new_limit, old_limit)) continue;
        has_lower_limit = true;
        if (is_lower(new_limit, *lowest)) *lowest = new_limit;
    }
    int64_t lag_ms = after->of[RETENTION_LAG];
    if (does(after, RETENTION_COMPACTS) && is_lower(lag_ms, before->of[RETENTION_LAG])) {
        has_lower_limit = true;
        if (is_lower(lag_ms, cut->ms)) cut->ms = lag_ms;
    }
    cut->may_take_any |= may_take_any;
    cut->drops_remote |= drops_remote;
    return has_lower_limit || may_take_any || drops_remote;
}

int64_t retention_policy_excess(int64_t limit_bytes, int64_t size_bytes, int64_t records)
{
    if (limit_bytes < 0 || size_bytes <= limit_bytes || records <= 0) return 0;
    double kept = (double)records * (double)limit_bytes / (double)size_bytes;
    return records - MIN((int64_t)kept, records - 1);
}

struct view retention_policy_words(enum retention_key key, int64_t value, struct arena *arena)
{
    static const char *const cleanups[] = {"an empty list", "compact", "delete", "compact,delete"};
    char size[CLIENT_NUMBER_BYTES];
    if (value == RETENTION_UNKNOWN) return VIEW("an unknown value");
    if (value == RETENTION_UNLIMITED) return VIEW("unlimited");
    switch (key) {
    case RETENTION_CLEANUP: return view_of_string(cleanups[value]);
    case RETENTION_LAG:
    case RETENTION_MS: return config_input_duration_words(value, arena);
    case RETENTION_BYTES: return view_format(arena, "%s", client_bytes_text((uint64_t)value, size));
    default: return view_of_string(value == 1 ? "true" : "false");
    }
}

struct view retention_policy_describe(const struct retention_policy *before,
                                      const struct retention_policy *after,
                                      struct arena *arena)
{
    struct view text = VIEW("");
    for (enum retention_key key = 0; key <= RETENTION_REMOTE; key++) {
        /* A limit that a new cleanup policy brings into force. */
        bool begins = (key == RETENTION_MS || key == RETENTION_BYTES) &&
                      retention_policy_limit(before, key) != retention_policy_limit(after, key) &&
                      does(after, RETENTION_DELETES);
        if (before->of[key] == after->of[key] && !begins) continue;
        const char *name = view_string(retention_policy_name(key));
        struct view from = retention_policy_words(key, before->of[key], arena);
        struct view to = retention_policy_words(key, after->of[key], arena);
        struct view part = before->of[key] == after->of[key]
                               ? view_format(arena, "%s of %.*s applies", name, VIEW_ARG(to))
                               : view_format(arena, "%s changes from %.*s to %.*s", name,
                                             VIEW_ARG(from), VIEW_ARG(to));
        text = view_format(arena, "%.*s%s%.*s", VIEW_ARG(text), text.size > 0 ? ", and " : "",
                           VIEW_ARG(part));
    }
    return text;
}
