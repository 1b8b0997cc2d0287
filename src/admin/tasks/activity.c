/* activity.c - from two samples to rates. See activity.h. */
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#include "admin/tasks/activity_sample.h"
#include "base/sort.h"

struct comparison {
    struct talk *talk;
    const struct activity_sample *before, *after;
    struct activity *out;
    uint32_t *first_partitions;     /* By topic: its first entry in out->partitions. */
    struct activity_broker *broker; /* Whose reports are being compared. */
    bool *compared;                 /* By broker. */
    bool failed;
};

static struct activity_load unknown_load(void)
{
    struct activity_load load = {.size_bytes = -1};
    for (int i = 0; i < ACTIVITY_COUNTERS; i++)
        load.rates.per_s[i] = NAN;
    return load;
}

/* A sum is unknown only if all its parts are. Throttling is a share of the time, and the delays of
 * the parts overlap, so the longest counts. Release 0.7.0 reports a whole delay at its start. */
static void add_rates(struct activity_rates *into, const struct activity_rates *from)
{
    for (int i = 0; i < ACTIVITY_COUNTERS; i++) {
        double known = isnan(into->per_s[i]) ? 0 : into->per_s[i];
        double part = from->per_s[i];
        if (isnan(part)) continue;
        into->per_s[i] = i == ACTIVITY_THROTTLE_MS ? MAX(known, MIN(part, 1000.0)) : known + part;
    }
}

static void add_size(struct activity_load *into, const struct activity_load *from)
{
    if (from->size_bytes >= 0) into->size_bytes = MAX(into->size_bytes, 0) + from->size_bytes;
}

static int compare_topic_name(const void *name, const void *topic)
{
    return view_compare(*(const struct view *)name, ((const topic_metadata *)topic)->name);
}

/* The topic's place in the sample's metadata; -1: it has none, or no such partition. */
static ptrdiff_t find_topic(const struct activity_sample *sample, struct view name, uint64_t index)
{
    const struct metadata_response *metadata = sample->metadata;
    if (metadata->topics.count <= 0) return -1;
    const topic_metadata *topic =
        bsearch(&name, metadata->topics.items, (size_t)metadata->topics.count, sizeof(*topic),
                compare_topic_name);
    if (topic == NULL || index >= (uint64_t)MAX(topic->partitions.count, 0)) return -1;
    return topic - metadata->topics.items;
}

/* ---- brokers that send reports --------------------------------------------------------------- */

static void add_client(struct comparison *c,
                       const struct activity_row *row,
                       const struct activity_rates *rates)
{
    struct activity_users *out =
        row->kind == ACTIVITY_CLIENT ? &c->out->clients : &c->out->topic_clients;
    if (out->count == out->capacity) {
        uint32_t capacity = MAX(2 * out->capacity, 64U);
        struct activity_user *grown =
            c->failed ? NULL : talk_get(c->talk, capacity * sizeof(*grown));
        c->failed = grown == NULL;
        if (c->failed) return;
        if (out->count > 0) memcpy(grown, out->items, out->count * sizeof(*grown));
        out->items = grown;
        out->capacity = capacity;
    }
    out->items[out->count] = (struct activity_user){
        .load = unknown_load(),
        .user = row->texts[ACTIVITY_NAME],
        .client_id = row->texts[ACTIVITY_CLIENT_ID],
        .address = row->texts[ACTIVITY_ADDRESS],
    };
    add_rates(&out->items[out->count++].load.rates, rates);
}

static void add_row(void *context,
                    const struct activity_row *row,
                    const struct activity_rates *rates)
{
    struct comparison *c = context;
    if (row->kind == ACTIVITY_CLIENT || row->kind == ACTIVITY_TOPIC_CLIENT) {
        add_client(c, row, rates);
    } else if (row->kind == ACTIVITY_TOTAL) {
        add_rates(&c->broker->load.rates, rates);
        if (!(c->broker->busiest_shard_cpu >= rates->per_s[ACTIVITY_CPU_US]))
            c->broker->busiest_shard_cpu = rates->per_s[ACTIVITY_CPU_US];
    } else if (row->kind == ACTIVITY_PARTITION) {
        ptrdiff_t topic = find_topic(c->after, row->texts[ACTIVITY_NAME], row->number);
        if (topic < 0) return;
        struct activity_partition *p =
            &c->out->partitions[c->first_partitions[topic] + row->number];
        add_rates(&p->load.rates, rates);
        if (p->leader == c->broker->id || isnan(rates->per_s[ACTIVITY_BYTES_OUT])) return;
        p->follower_bytes_per_s += rates->per_s[ACTIVITY_BYTES_OUT];
        c->broker->follower_bytes_per_s += rates->per_s[ACTIVITY_BYTES_OUT];
    }
}

/* False: its rates are unknown. */
static bool compare_reports(struct comparison *c)
{
    int32_t id = c->broker->id;
    struct activity_reading before = activity_reading_of(c->before, id);
    struct activity_reading after = activity_reading_of(c->after, id);
    if (before.source != ACTIVITY_REPORT || after.source != ACTIVITY_REPORT) return false;
    struct arena scratch;
    arena_init(&scratch, c->talk->mem, 0);
    enum activity_comparison result = activity_rates_compare(
        (struct activity_reports){before.report, after.report}, &scratch, add_row, c);
    arena_free(&scratch);
    if (result == ACTIVITY_COMPARED) return true;
    talk_report(c->talk, TALK_ERROR, "the load of broker %d is missing: %s", id,
                result == ACTIVITY_RESTARTED   ? "it has restarted or paused its counting"
                : result == ACTIVITY_MALFORMED ? "its report is malformed"
                                               : "out of memory");
    c->out->complete = false;
    return false;
}

static int compare_clients(const void *a, const void *b)
{
    const struct activity_user *one = a;
    const struct activity_user *two = b;
    int order = view_compare(one->client_id, two->client_id);
    if (order == 0) order = view_compare(one->user, two->user);
    return order != 0 ? order : view_compare(one->address, two->address);
}

/* A client has a row from each shard of each broker that it is connected to. */
static void merge_clients(struct activity_users *out)
{
    uint32_t count = 0;
    sort_items(out->items, out->count, sizeof(*out->items), compare_clients);
    for (uint32_t i = 0; i < out->count; i++) {
        if (count > 0 && compare_clients(&out->items[count - 1], &out->items[i]) == 0)
            add_rates(&out->items[count - 1].load.rates, &out->items[i].load.rates);
        else
            out->items[count++] = out->items[i];
    }
    out->count = count;
}

/* ---- other brokers --------------------------------------------------------------------------- */

/* -1: unknown, or the partition had another leader. */
static int64_t size_in(const struct activity_sample *sample, const struct activity_partition *p)
{
    ptrdiff_t topic = find_topic(sample, p->topic, (uint64_t)p->partition);
    if (topic < 0 || sample->usages == NULL ||
        sample->usages[topic].topic->partitions.items[p->partition].leader_id != p->leader)
        return -1;
    return sample->usages[topic].sizes[p->partition].leader_bytes;
}

static int64_t end_in(const struct activity_sample *sample, const struct activity_partition *p)
{
    const struct offset_row *row = offsets_row_of(&sample->ends, p->topic, p->partition);
    return row == NULL ? -1 : row->end;
}

/* A log that has become shorter does not tell what was written to it. */
static double growth_per_s(int64_t before, int64_t after, int64_t elapsed_ms)
{
    if (before < 0 || after < before) return NAN;
    return (double)(after - before) * 1000 / (double)MAX(elapsed_ms, 1);
}

static void compare_logs(const struct comparison *c, struct activity_partition *p)
{
    double *per_s = p->load.rates.per_s;
    per_s[ACTIVITY_RECORDS_IN] = growth_per_s(end_in(c->before, p), end_in(c->after, p),
                                              c->after->ends_ms - c->before->ends_ms);
    per_s[ACTIVITY_BYTES_IN] = growth_per_s(size_in(c->before, p), size_in(c->after, p),
                                            c->after->sizes_ms - c->before->sizes_ms);
}

/* ---- the lists ------------------------------------------------------------------------------- */

static void add_down_brokers(const struct comparison *c, const partition_metadata *p)
{
    struct activity *out = c->out;
    for (int32_t i = 0; i < p->offline_replicas.count; i++) {
        int32_t id = p->offline_replicas.items[i];
        bool listed = false;
        for (int32_t j = 0; j < out->down_count; j++)
            listed |= out->down[j] == id;
        for (uint32_t j = 0; !listed && j < out->broker_count; j++)
            listed = out->brokers[j].id == id;
        if (!listed && out->down_count < ACTIVITY_DOWN_MAX) out->down[out->down_count++] = id;
    }
}

static bool begin_lists(struct comparison *c)
{
    const struct metadata_response *metadata = c->after->metadata;
    struct activity *out = c->out;
    size_t partitions = 0;
    out->broker_count = (uint32_t)MAX(metadata->brokers.count, 0);
    out->topic_count = (uint32_t)MAX(metadata->topics.count, 0);
    for (uint32_t t = 0; t < out->topic_count; t++)
        partitions += (size_t)MAX(metadata->topics.items[t].partitions.count, 0);
    out->brokers = talk_get(c->talk, out->broker_count * sizeof(*out->brokers));
    out->topics = talk_get(c->talk, out->topic_count * sizeof(*out->topics));
    out->partitions = talk_get(c->talk, partitions * sizeof(*out->partitions));
    c->first_partitions = talk_get(c->talk, out->topic_count * sizeof(*c->first_partitions));
    c->compared = talk_get(c->talk, out->broker_count * sizeof(*c->compared));
    if (out->brokers == NULL || out->topics == NULL || out->partitions == NULL ||
        c->first_partitions == NULL || c->compared == NULL)
        return false;
    for (uint32_t i = 0; i < out->broker_count; i++)
        out->brokers[i] =
            (struct activity_broker){unknown_load(), metadata->brokers.items[i].node_id,
                                     c->after->readings[i].source, NAN, 0};
    for (uint32_t t = 0; t < out->topic_count; t++) {
        const topic_metadata *topic = &metadata->topics.items[t];
        out->topics[t] = (struct activity_topic){unknown_load(), topic->name};
        c->first_partitions[t] = out->partition_count;
        for (int32_t i = 0; i < topic->partitions.count; i++)
            add_down_brokers(c, &topic->partitions.items[i]);
        for (int32_t i = 0; i < topic->partitions.count; i++)
            out->partitions[out->partition_count++] = (struct activity_partition){
                unknown_load(), topic->name, i, topic->partitions.items[i].leader_id, 0};
    }
    return true;
}

static void finish_partition(struct comparison *c, struct activity_partition *p)
{
    static const struct activity_rates idle;
    p->load.size_bytes = size_in(c->after, p);
    for (uint32_t i = 0; i < c->out->broker_count; i++) {
        struct activity_broker *leader = &c->out->brokers[i];
        if (leader->id != p->leader) continue;
        add_size(&leader->load, &p->load);
        if (c->compared[i]) add_rates(&p->load.rates, &idle);
        if (leader->source != ACTIVITY_LOGS) continue;
        struct activity_partition logs = *p;
        logs.load = unknown_load();
        compare_logs(c, &logs);
        add_rates(&p->load.rates, &logs.load.rates);
        add_rates(&leader->load.rates, &logs.load.rates);
    }
}

static void report_offline_partitions(const struct comparison *c)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < c->out->partition_count; i++)
        count += c->out->partitions[i].leader < 0;
    if (count == 0) return;
    talk_report(c->talk, TALK_ERROR, "the load of %" PRIu32 " offline partition%s is missing",
                count, count == 1 ? "" : "s");
    c->out->complete = false;
}

static int compare_group_id(const void *id, const void *group)
{
    return view_compare(*(const struct view *)id, ((const struct activity_group *)group)->group);
}

void activity_groups_compare(const struct activity_groups *before, struct activity_groups *after)
{
    int64_t elapsed_ms = after->time_ms - before->time_ms;
    for (uint32_t i = 0; i < after->count && before->count > 0 && elapsed_ms > 0; i++) {
        struct activity_group *now = &after->items[i];
        const struct activity_group *then =
            bsearch(&now->group, before->items, before->count, sizeof(*then), compare_group_id);
        if (then != NULL && then->lag >= 0 && now->lag >= 0)
            now->growth_per_s = (double)(now->lag - then->lag) * 1000 / (double)elapsed_ms;
    }
}

bool activity_compare(struct talk *talk,
                      const struct activity_sample *before,
                      const struct activity_sample *after,
                      struct activity *out)
{
    struct comparison c = {.talk = talk, .before = before, .after = after, .out = out};
    *out = (struct activity){.wall_ms = after->wall_ms,
                             .interval_ms = after->start_ms - before->start_ms,
                             .groups = after->groups,
                             .sees_cluster = after->sees_cluster,
                             .complete = before->complete && after->complete};
    size_t group_bytes = after->groups.count * sizeof(*after->groups.items);
    out->groups.items = talk_get(talk, group_bytes);
    if (out->groups.items == NULL || !begin_lists(&c)) return false;
    memcpy(out->groups.items, after->groups.items, group_bytes);
    activity_groups_compare(&before->groups, &out->groups);
    for (uint32_t i = 0; i < out->broker_count; i++) {
        c.broker = &out->brokers[i];
        c.compared[i] = compare_reports(&c);
    }
    merge_clients(&out->clients);
    merge_clients(&out->topic_clients);
    out->has_topic_clients = before->has_topic_clients && after->has_topic_clients;
    for (uint32_t t = 0; t < out->topic_count; t++) {
        uint32_t end = t + 1 < out->topic_count ? c.first_partitions[t + 1] : out->partition_count;
        bool sized = true;
        for (uint32_t i = c.first_partitions[t]; i < end; i++) {
            finish_partition(&c, &out->partitions[i]);
            add_rates(&out->topics[t].load.rates, &out->partitions[i].load.rates);
            add_size(&out->topics[t].load, &out->partitions[i].load);
            sized = sized && out->partitions[i].load.size_bytes >= 0;
        }
        if (!sized) out->topics[t].load.size_bytes = -1;
    }
    report_offline_partitions(&c);
    return !c.failed;
}

bool activity_measure(struct talk *talk, int64_t interval_ms, unsigned parts, struct activity *out)
{
    assert(interval_ms > 0 && interval_ms <= ACTIVITY_INTERVAL_MAX_MS);
    const struct activity_sample *before =
        activity_sample(talk, parts & ACTIVITY_WITH_GROUPS, VIEW_EMPTY);
    if (before == NULL) return false;
    (void)talk_sleep(talk, interval_ms);
    const struct activity_sample *after = activity_sample(talk, parts, VIEW_EMPTY);
    return after != NULL && activity_compare(talk, before, after, out);
}
