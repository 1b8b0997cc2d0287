/* scrape_print.c - a finished scrape as Prometheus text, with bounded cardinality. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/monitoring/scrape_inside.h"

#include "text/out_integer.h"
#include "text/prometheus.h"

#define GROUPS_MAX        2000u
#define LAGS_MAX          5000u
#define GROUP_LABEL_BYTES 200u

static const struct {
    const char *name, *kind;
    bool labelled;
    const char *about;
} definitions[COLLECTED_COUNT] = {
#define COLLECTED(id, name, kind, labelled, about) {name, kind, labelled, about},
#include "gen/collected_metrics.inc"
#undef COLLECTED
};

/* Returns the metric's name. */
static const char *put_family(struct out *out, enum collected metric)
{
    const char *name = definitions[metric].name;
    prometheus_family(out, name, definitions[metric].kind, definitions[metric].about);
    return name;
}

/* `label` may be empty. */
static void put_histogram(struct out *out,
                          const char *name,
                          const char *label,
                          const struct histogram *histogram)
{
    char labels[96] = "";
    uint64_t count = 0;
    for (uint32_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
        count += histogram->counts[i];
        out_format(out, "%s_bucket{%s%sle=\"", name, label, label[0] == '\0' ? "" : ",");
        if (i + 1 < HISTOGRAM_BUCKETS)
            out_format(out, "%g", (double)histogram_bound_us(i) / 1e6);
        else
            out_text(out, "+Inf");
        out_format(out, "\"} %" PRIu64 "\n", count);
    }
    if (label[0] != '\0') (void)snprintf(labels, sizeof(labels), "{%s}", label);
    out_format(out, "%s_sum%s %.6f\n%s_count%s %" PRIu64 "\n", name, labels,
               (double)histogram->sum_us / 1e6, name, labels, count);
}

static void put_histograms(const struct scrape *scrape, struct out *out)
{
    const char *name = put_family(out, COLLECTED_REQUEST_DURATION_SECONDS);
    for (int key = 0; key < API_KEY_END; key++) {
        char label[80];
        if (scrape->requests[key] == NULL) continue;
        (void)snprintf(label, sizeof(label), "api=\"%s\"", wire_api((int16_t)key)->name);
        put_histogram(out, name, label, &scrape->requests[key]->all.phases[LATENCY_TOTAL]);
    }
    put_histogram(out, put_family(out, COLLECTED_LOG_SYNC_DURATION_SECONDS), "", &scrape->syncs);
}

static void put_phases(const struct scrape *scrape, struct out *out)
{
    static const char *const phases[LATENCY_TOTAL] = {
        [LATENCY_QUEUE] = "queue", [LATENCY_LOCAL] = "local", [LATENCY_REMOTE] = "remote"};
    const char *name = put_family(out, COLLECTED_REQUEST_PHASE_SECONDS);
    for (int key = 0; key < API_KEY_END; key++)
        for (int phase = 0; scrape->requests[key] != NULL && phase < LATENCY_TOTAL; phase++)
            out_format(out, "%s{api=\"%s\",phase=\"%s\"} %.3f\n", name,
                       wire_api((int16_t)key)->name, phases[phase],
                       (double)scrape->requests[key]->all.phases[phase].sum_us / 1e6);
}

static void put_event_loops(const struct scrape *scrape, struct out *out)
{
    const char *name = put_family(out, COLLECTED_EVENT_LOOP_IDLE_RATIO);
    for (uint32_t i = 0; i < scrape->shard_count; i++)
        out_format(out, "%s{shard=\"%u\"} %.4f\n", name, i, scrape->idle_ratios[i]);
    name = put_family(out, COLLECTED_EVENT_LOOP_BUSY_SECONDS);
    for (uint32_t i = 0; i < scrape->shard_count; i++)
        out_format(out, "%s{shard=\"%u\"} %.3f\n", name, i, (double)scrape->busy_ms[i] / 1e3);
}

static bool needs_no_escape(struct view value)
{
    for (uint32_t i = 0; i < value.size; i++) {
        uint8_t c = value.data[i];
        if (c < ' ' || c > '~' || c == '"' || c == '\\') return false;
    }
    return true;
}

/* Start a series. A value that is long, not UTF-8 or has control characters is shortened to ASCII
 * and gets a hash, so that it neither breaks the scrape nor merges with another. */
static void put_series(struct out *out,
                       const char *name,
                       const char *label,
                       struct view value,
                       uint32_t max_bytes)
{
    out_text(out, name);
    out_char(out, '{');
    out_text(out, label);
    out_text(out, "=\"");
    if (value.size <= max_bytes && needs_no_escape(value)) {
        out_view(out, value);
        out_char(out, '"');
        return;
    }
    bool exact = value.size <= max_bytes && out_is_utf8(value);
    for (uint32_t i = 0; exact && i < value.size; i++)
        exact = value.data[i] >= ' ';
    for (uint32_t i = 0; i < MIN(value.size, max_bytes); i++) {
        uint8_t c = value.data[i];
        if (c == '"' || c == '\\') out_char(out, '\\');
        out_char(out, (char)(exact || (c >= ' ' && c <= '~') ? c : '?'));
    }
    if (!exact) out_format(out, "~%016" PRIx64, map_hash(0, value));
    out_char(out, '"');
}

/* End a series that put_series() has started. */
static void put_count(struct out *out, uint64_t count)
{
    out_text(out, "} ");
    out_unsigned(out, count);
    out_char(out, '\n');
}

/* ---- selection ------------------------------------------------------------------------------- */

struct selector {
    bool (*eligible)(const void *entry);
    int (*compare)(const void *a, const void *b);
    uint32_t max;
};

/* The first eligible entries in the selector's order. `map` may be NULL. */
static struct scrape_selection select_entries(struct scrape *scrape,
                                              const struct map *map,
                                              struct selector selector)
{
    struct scrape_selection result = {0};
    if (map == NULL || map->count == 0) return result;
    result.entries = arena_take(&scrape->arena, map->count * sizeof(*result.entries));
    if (result.entries == NULL) return result;
    map_foreach (entry, map)
        if (selector.eligible(entry)) result.entries[result.count++] = entry;
    qsort(result.entries, result.count, sizeof(*result.entries), selector.compare);
    if (result.count > selector.max) {
        scrape_add(scrape, COLLECTED_LABEL_SETS_DROPPED, result.count - selector.max);
        result.count = selector.max;
    }
    return result;
}

static int by_key(const void *a, const void *b)
{
    const struct map_node *left = *(const void *const *)a, *right = *(const void *const *)b;
    return view_compare(left->key, right->key);
}

struct scrape_selection scrape_select(struct scrape *scrape,
                                      const struct map *map,
                                      bool (*eligible)(const void *entry),
                                      uint32_t max)
{
    return select_entries(scrape, map, (struct selector){eligible, by_key, max});
}

/* Sorting the lags then compares no group ids. */
static void rank_groups(struct scrape *scrape)
{
    if (scrape->lags.count + scrape->share_lags.count == 0) return;
    struct scrape_group **groups =
        arena_take(&scrape->arena, scrape->groups.count * sizeof(*groups));
    uint32_t count = 0;
    if (groups == NULL) return;
    map_foreach (entry, &scrape->groups)
        groups[count++] = container_of(entry, struct scrape_group, node);
    qsort(groups, count, sizeof(*groups), by_key);
    for (uint32_t i = 0; i < count; i++)
        groups[i]->rank = i;
}

static int by_lag(const void *a, const void *b)
{
    const struct scrape_lag *left = *(const void *const *)a, *right = *(const void *const *)b;
    if (left->records != right->records) return left->records > right->records ? -1 : 1;
    if (left->group != right->group) return left->group->rank < right->group->rank ? -1 : 1;
    return view_compare(left->topic->node.key, right->topic->node.key);
}

static int by_age(const void *a, const void *b)
{
    const struct scrape_lag *left = *(const void *const *)a, *right = *(const void *const *)b;
    if (left->age_ms != right->age_ms) return left->age_ms > right->age_ms ? -1 : 1;
    return by_lag(a, b);
}

static bool topic_is_local(const void *entry)
{
    const struct scrape_topic *topic = entry;
    return topic->replicas > 0 || topic->traffic_shards > 0;
}

static bool group_is_local(const void *entry)
{
    return ((const struct scrape_group *)entry)->state != NULL;
}

static bool lag_is_known(const void *entry)
{
    const struct scrape_lag *lag = entry;
    return lag->has_commit && !lag->unknown;
}

static bool age_is_known(const void *entry)
{
    return lag_is_known(entry) && !((const struct scrape_lag *)entry)->age_unknown;
}

static bool has_expired(const void *entry)
{
    return ((const struct scrape_lag *)entry)->expired > 0;
}

static bool has_uncommitted(const void *entry)
{
    return ((const struct scrape_lag *)entry)->uncommitted > 0;
}

/* ---- families -------------------------------------------------------------------------------- */

static void put_topics(struct scrape *scrape, const struct map *map, struct out *out)
{
    static const enum collected metrics[] = {COLLECTED_TOPIC_PRODUCED_BYTES,
                                             COLLECTED_TOPIC_PRODUCED_RECORDS,
                                             COLLECTED_TOPIC_CONSUMED_BYTES,
                                             COLLECTED_TOPIC_SIZE_BYTES,
                                             COLLECTED_TOPIC_UNDER_REPLICATED_PARTITIONS,
                                             COLLECTED_TOPIC_PARTITIONS_WITH_LATE_TRANSACTIONS,
                                             COLLECTED_TOPIC_REMOTE_SIZE_BYTES,
                                             COLLECTED_TOPIC_REMOTE_COPY_LAG_BYTES,
                                             COLLECTED_TOPIC_SCHEMA_REFUSALS};
    struct scrape_selection topics = scrape_select(scrape, map, topic_is_local, SCRAPE_TOPICS_MAX);
    for (size_t m = 0; m < ARRAY_SIZE(metrics); m++) {
        const char *name = put_family(out, metrics[m]);
        for (uint32_t i = 0; i < topics.count; i++) {
            const struct scrape_topic *topic = topics.entries[i];
            const uint64_t values[] = {
                topic->traffic.produced_bytes, topic->traffic.produced_records,
                topic->traffic.consumed_bytes, topic->size_bytes,
                topic->under_replicated,       topic->late_transactions,
                topic->remote_bytes,           topic->copy_lag_bytes,
                topic->traffic.schema_refusals};
            if (!topic->tiered && (metrics[m] == COLLECTED_TOPIC_REMOTE_SIZE_BYTES ||
                                   metrics[m] == COLLECTED_TOPIC_REMOTE_COPY_LAG_BYTES))
                continue;
            if (metrics[m] == COLLECTED_TOPIC_SIZE_BYTES && topic->size_unknown) continue;
            if (metrics[m] == COLLECTED_TOPIC_PARTITIONS_WITH_LATE_TRANSACTIONS && values[m] == 0)
                continue;
            if (metrics[m] == COLLECTED_TOPIC_SCHEMA_REFUSALS && values[m] == 0) continue;
            put_series(out, name, "topic", topic->node.key, TOPIC_NAME_MAX);
            put_count(out, values[m]);
        }
    }
}

static void put_members(struct scrape *scrape, const struct map *map, struct out *out)
{
    struct scrape_selection groups = scrape_select(scrape, map, group_is_local, GROUPS_MAX);
    const char *name = put_family(out, COLLECTED_GROUP_MEMBERS);
    for (uint32_t i = 0; i < groups.count; i++) {
        const struct scrape_group *group = groups.entries[i];
        put_series(out, name, "group", group->node.key, GROUP_LABEL_BYTES);
        put_count(out, group->members);
    }
}

static void put_lags(struct scrape *scrape,
                     const struct map *map,
                     enum collected metric,
                     struct out *out)
{
    struct selector selector = {lag_is_known, by_lag, LAGS_MAX};
    if (metric == COLLECTED_GROUP_LAG_SECONDS)
        selector = (struct selector){age_is_known, by_age, LAGS_MAX};
    if (metric == COLLECTED_GROUP_EXPIRED_RECORDS) selector.eligible = has_expired;
    if (metric == COLLECTED_GROUP_UNCOMMITTED_PARTITIONS) selector.eligible = has_uncommitted;
    struct scrape_selection lags = select_entries(scrape, map, selector);
    const char *name = put_family(out, metric);
    for (uint32_t i = 0; i < lags.count; i++) {
        const struct scrape_lag *lag = lags.entries[i];
        put_series(out, name, "group", lag->group->node.key, GROUP_LABEL_BYTES);
        out_text(out, ",topic=\"");
        out_view(out, lag->topic->node.key); /* A topic's name needs no escapes. */
        out_char(out, '"');
        if (metric == COLLECTED_GROUP_LAG_SECONDS)
            out_format(out, "} %" PRId64 ".%03d\n", lag->age_ms / 1000, (int)(lag->age_ms % 1000));
        else if (metric == COLLECTED_GROUP_UNCOMMITTED_PARTITIONS)
            put_count(out, lag->uncommitted);
        else
            put_count(out, (uint64_t)(metric == COLLECTED_GROUP_EXPIRED_RECORDS ? lag->expired
                                                                                : lag->records));
    }
}

static void put_spaces(const struct scrape *scrape, enum collected metric, struct out *out)
{
    const char *name = put_family(out, metric);
    for (uint32_t i = 0; i < scrape->disk_count; i++) {
        struct io_space space = scrape->spaces[i];
        if (space.total_bytes == 0) continue;
        put_series(out, name, "directory", scrape->disks[i].path, GROUP_LABEL_BYTES);
        out_format(out, "} %" PRIu64 "\n",
                   metric == COLLECTED_LOG_DIR_FREE_BYTES ? space.free_bytes : space.total_bytes);
    }
}

static void put_disks(const struct scrape *scrape, struct out *out)
{
    const char *name = put_family(out, COLLECTED_LOG_DIRECTORY_CONDITION);
    for (uint32_t i = 0; i < scrape->disk_count; i++) {
        for (enum disk_condition condition = DISK_SLOW; condition <= DISK_HUNG; condition++) {
            put_series(out, name, "directory", scrape->disks[i].path, GROUP_LABEL_BYTES);
            out_format(out, ",condition=\"%s\"} %d\n", disk_condition_name(condition),
                       scrape->disks[i].condition == condition);
        }
    }
}

static void put_problems(const struct scrape *scrape, struct out *out)
{
    const char *name = put_family(out, COLLECTED_PROBLEMS);
    for (enum problem problem = 0; problem < PROBLEM_COUNT; problem++)
        out_format(out, "%s{problem=\"%s\",kind=\"%s\"} %u\n", name, problem_defs[problem].name,
                   problem_defs[problem].severity == SEVERITY_ERROR ? "error" : "note",
                   scrape->problems[problem]);
}

static void put_removals(const struct scrape *scrape, struct out *out)
{
    const char *name = put_family(out, COLLECTED_LOG_REMOVALS);
    for (enum log_removal_reason reason = 0; reason < LOG_REMOVAL_REASONS; reason++) {
        put_series(out, name, "reason", view_of_string(log_removal_name(reason)),
                   GROUP_LABEL_BYTES);
        out_format(out, ",action=\"%s\"} %" PRIu64 "\n",
                   log_removal_keeps(reason) ? "kept" : "deleted", scrape->log_removals[reason]);
    }
    name = put_family(out, COLLECTED_REMOTE_REMOVALS);
    for (enum remote_reason reason = 0; reason < REMOTE_REASONS; reason++) {
        put_series(out, name, "reason", view_of_string(remote_reason_name(reason)),
                   GROUP_LABEL_BYTES);
        out_format(out, "} %" PRIu64 "\n", scrape->remote_removals[reason]);
    }
}

static void put_rounds(const struct scrape *scrape, struct out *out)
{
    const char *name = put_family(out, COLLECTED_BACKGROUND_ROUNDS);
    for (enum background_task task = 0; task < BACKGROUND_TASKS; task++)
        out_format(out, "%s{task=\"%s\"} %" PRIu64 "\n", name, rounds_task_name(task),
                   scrape->rounds[task].finished);
    name = put_family(out, COLLECTED_BACKGROUND_TASK_ACTIVE);
    for (enum background_task task = 0; task < BACKGROUND_TASKS; task++)
        out_format(out, "%s{task=\"%s\"} %d\n", name, rounds_task_name(task),
                   scrape->rounds[task].active);
}

void scrape_put_listeners(const struct scrape *scrape, const char *name, struct out *out)
{
    for (uint32_t i = 0; i < scrape->listener_count; i++) {
        put_series(out, name, "listener", scrape->listeners[i].name, NODE_NAME_BYTES);
        out_format(out, "} %u\n", scrape->listeners[i].connections);
    }
}

static void put_node(const struct scrape *scrape, struct out *out)
{
    scrape_put_listeners(scrape, put_family(out, COLLECTED_LISTENER_CONNECTIONS), out);
    const char *name = put_family(out, COLLECTED_GROUPS);
    map_foreach (entry, &scrape->states)
        out_format(out, "%s{%.*s} %u\n", name, (int)entry->key.size, (const char *)entry->key.data,
                   container_of(entry, struct scrape_state, node)->count);
    name = put_family(out, COLLECTED_QUORUM_STATE);
    if (scrape->quorum_role != NULL)
        out_format(out, "%s{state=\"%s\"} 1\n", name, scrape->quorum_role);
    name = put_family(out, COLLECTED_TLS_CERTIFICATE_EXPIRY_TIMESTAMP_SECONDS);
    for (uint32_t i = 0; i < scrape->certificate_count; i++) {
        const struct listener_certificate *entry = &scrape->certificates[i];
        put_series(out, name, "listener", view_of_string(entry->listener), NODE_NAME_BYTES);
        out_format(out, "} %" PRId64 "\n", entry->certificate.expires_wall_ms / 1000);
    }
    for (enum collected metric = 0; metric < COLLECTED_COUNT; metric++) {
        if (definitions[metric].labelled) continue;
        name = put_family(out, metric);
        out_format(out, "%s %.15g\n", name, scrape->values[metric]);
    }
}

bool scrape_print(struct scrape *scrape, bool restricted, struct out *out)
{
    assert(scrape->done);
    scrape_replicas_finish(scrape);
    scrape_groups_finish(scrape);
    put_histograms(scrape, out);
    put_phases(scrape, out);
    put_event_loops(scrape, out);
    put_topics(scrape, restricted ? NULL : &scrape->topics, out);
    put_members(scrape, restricted ? NULL : &scrape->groups, out);
    if (!restricted) rank_groups(scrape);
    const struct map *lags = restricted ? NULL : &scrape->lags;
    put_lags(scrape, lags, COLLECTED_GROUP_LAG, out);
    put_lags(scrape, lags, COLLECTED_GROUP_LAG_SECONDS, out);
    put_lags(scrape, lags, COLLECTED_GROUP_EXPIRED_RECORDS, out);
    put_lags(scrape, lags, COLLECTED_GROUP_UNCOMMITTED_PARTITIONS, out);
    put_lags(scrape, restricted ? NULL : &scrape->share_lags, COLLECTED_SHARE_GROUP_LAG, out);
    put_disks(scrape, out);
    put_spaces(scrape, COLLECTED_LOG_DIR_FREE_BYTES, out);
    put_spaces(scrape, COLLECTED_LOG_DIR_SIZE_BYTES, out);
    put_problems(scrape, out);
    put_removals(scrape, out);
    put_rounds(scrape, out);
    put_node(scrape, out); /* Last, because it reports what the others dropped. */
    return !scrape->arena.failed && !out->failed;
}
