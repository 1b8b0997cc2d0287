/* activity_list.c - the order of the lists of activity.h, and their JSON. */
#include <math.h>

#include "admin/tasks/activity.h"
#include "base/sort.h"

/* ---- order ----------------------------------------------------------------------------------- */

enum activity_order activity_order_named(struct view name)
{
    static const char *const orders[] = {
        [ACTIVITY_BY_BYTES] = "bytes",       [ACTIVITY_BY_RECORDS] = "records",
        [ACTIVITY_BY_REQUESTS] = "requests", [ACTIVITY_BY_CPU] = "cpu",
        [ACTIVITY_BY_THROTTLE] = "throttle", [ACTIVITY_BY_SIZE] = "size"};
    for (size_t i = 0; i < ARRAY_SIZE(orders); i++)
        if (view_is(name, orders[i])) return (enum activity_order)i;
    return ACTIVITY_BY_BYTES;
}

static double known(double rate)
{
    return isnan(rate) ? 0 : rate;
}

static double weight_of(const struct activity_load *load, enum activity_order order)
{
    const double *per_s = load->rates.per_s;
    switch (order) {
    case ACTIVITY_BY_BYTES:
        return known(per_s[ACTIVITY_BYTES_IN]) + known(per_s[ACTIVITY_BYTES_OUT]);
    case ACTIVITY_BY_RECORDS:
        return known(per_s[ACTIVITY_RECORDS_IN]) + known(per_s[ACTIVITY_RECORDS_OUT]);
    case ACTIVITY_BY_REQUESTS: return known(per_s[ACTIVITY_REQUESTS]);
    case ACTIVITY_BY_CPU: return known(per_s[ACTIVITY_CPU_US]);
    case ACTIVITY_BY_THROTTLE: return known(per_s[ACTIVITY_THROTTLE_MS]);
    case ACTIVITY_BY_SIZE: break;
    }
    return (double)load->size_bytes;
}

/* Ties are broken by the other orders, of which Apache Kafka reveals only some. */
static int compare_loads(const void *a, const void *b, const void *context)
{
    const enum activity_order orders[] = {*(const enum activity_order *)context, ACTIVITY_BY_BYTES,
                                          ACTIVITY_BY_RECORDS, ACTIVITY_BY_REQUESTS,
                                          ACTIVITY_BY_SIZE};
    for (size_t i = 0; i < ARRAY_SIZE(orders); i++) {
        double one = weight_of(a, orders[i]);
        double two = weight_of(b, orders[i]);
        if (one > two || one < two) return one > two ? -1 : 1;
    }
    return 0;
}

static int compare_brokers(const void *a, const void *b, const void *context)
{
    int order = compare_loads(a, b, context);
    int32_t one = ((const struct activity_broker *)a)->id;
    int32_t two = ((const struct activity_broker *)b)->id;
    return order != 0 ? order : (one > two) - (one < two);
}

static int compare_topics(const void *a, const void *b, const void *context)
{
    int order = compare_loads(a, b, context);
    return order != 0 ? order
                      : view_compare(((const struct activity_topic *)a)->topic,
                                     ((const struct activity_topic *)b)->topic);
}

static int compare_partitions(const void *a, const void *b, const void *context)
{
    const struct activity_partition *one = a;
    const struct activity_partition *two = b;
    int order = compare_loads(a, b, context);
    if (order == 0) order = view_compare(one->topic, two->topic);
    return order != 0 ? order : one->partition - two->partition;
}

static int compare_groups(const void *a, const void *b)
{
    const struct activity_group *one = a;
    const struct activity_group *two = b;
    double difference = MAX(two->lag_seconds, 0) - MAX(one->lag_seconds, 0);
    if (!(difference > 0 || difference < 0))
        difference = known(two->growth_per_s) - known(one->growth_per_s);
    if (difference > 0 || difference < 0) return difference > 0 ? 1 : -1;
    if (one->lag != two->lag) return one->lag > two->lag ? -1 : 1;
    return view_compare(one->group, two->group);
}

void activity_sort(struct activity *activity, enum activity_order order)
{
    struct activity *a = activity;
    sort_items_with(a->brokers, a->broker_count, sizeof(*a->brokers), compare_brokers, &order);
    sort_items_with(a->topics, a->topic_count, sizeof(*a->topics), compare_topics, &order);
    sort_items_with(a->partitions, a->partition_count, sizeof(*a->partitions), compare_partitions,
                    &order);
    sort_items_with(a->clients.items, a->clients.count, sizeof(*a->clients.items), compare_loads,
                    &order);
    sort_items_with(a->topic_clients.items, a->topic_clients.count, sizeof(*a->topic_clients.items),
                    compare_loads, &order);
    sort_items(a->groups.items, a->groups.count, sizeof(*a->groups.items), compare_groups);
}

/* ---- JSON ------------------------------------------------------------------------------------ */

static void put_rate(struct json_writer *w, const char *key, double rate)
{
    JSON_PUT(w, isnan(rate) ? JSON_NULL(key) : JSON_FIXED(key, rate, 2));
}

/* Ends the entry's object. */
static void put_rates(struct json_writer *w, const struct activity_load *load)
{
    static const char *const keys[ACTIVITY_COUNTERS] = {
        [ACTIVITY_BYTES_IN] = "bytesInPerSec",      [ACTIVITY_RECORDS_IN] = "recordsInPerSec",
        [ACTIVITY_BYTES_OUT] = "bytesOutPerSec",    [ACTIVITY_RECORDS_OUT] = "recordsOutPerSec",
        [ACTIVITY_REQUESTS] = "requestsPerSec",     [ACTIVITY_CPU_US] = "cpuPercent",
        [ACTIVITY_THROTTLE_MS] = "throttleMsPerSec"};
    for (int i = 0; i < ACTIVITY_COUNTERS; i++)
        put_rate(w, keys[i], load->rates.per_s[i] / (i == ACTIVITY_CPU_US ? 1e4 : 1));
    JSON_PUT(w, JSON_END);
}

static void put_topics(struct json_writer *w,
                       const struct activity *activity,
                       const struct activity_limits *limits)
{
    JSON_PUT(w, JSON_ARRAY("topics"));
    for (uint32_t i = 0, left = limits->topics; i < activity->topic_count && left > 0; i++) {
        const struct activity_topic *topic = &activity->topics[i];
        if (limits->topic.size > 0 && !view_equal(limits->topic, topic->topic)) continue;
        JSON_PUT(w, JSON_OBJECT(NULL), JSON_STRING("topic", topic->topic),
                 JSON_INT_OR_NULL("sizeBytes", topic->load.size_bytes));
        put_rates(w, &topic->load);
        left--;
    }
    JSON_PUT(w, JSON_END, JSON_ARRAY("partitions"));
    for (uint32_t i = 0, left = limits->partitions; i < activity->partition_count && left > 0;
         i++) {
        const struct activity_partition *p = &activity->partitions[i];
        if (limits->topic.size > 0 && !view_equal(limits->topic, p->topic)) continue;
        JSON_PUT(w, JSON_OBJECT(NULL), JSON_STRING("topic", p->topic),
                 JSON_INT("partition", p->partition), JSON_INT("leader", p->leader),
                 JSON_INT_OR_NULL("sizeBytes", p->load.size_bytes));
        put_rates(w, &p->load);
        left--;
    }
    JSON_PUT(w, JSON_END);
}

static void put_clients(struct json_writer *w,
                        const char *key,
                        const struct activity_users *clients,
                        uint32_t limit)
{
    JSON_PUT(w, JSON_ARRAY(key));
    for (uint32_t i = 0; i < MIN(clients->count, limit); i++) {
        const struct activity_user *client = &clients->items[i];
        JSON_PUT(w, JSON_OBJECT(NULL), JSON_STRING("user", client->user),
                 JSON_STRING("clientId", client->client_id),
                 JSON_STRING("address", client->address));
        put_rates(w, &client->load);
    }
    JSON_PUT(w, JSON_END);
}

void activity_put_json(struct json_writer *w,
                       const struct activity *activity,
                       const struct activity_limits *limits)
{
    static const char *const sources[] = {
        [ACTIVITY_NO_RESPONSE] = NULL, [ACTIVITY_LOGS] = "logs", [ACTIVITY_REPORT] = "requests"};
    JSON_PUT(w, JSON_INT("time", activity->wall_ms), JSON_INT("intervalMs", activity->interval_ms),
             JSON_BOOL("complete", activity->complete),
             JSON_BOOL("describesCluster", activity->sees_cluster), JSON_ARRAY("brokers"));
    for (uint32_t i = 0; i < activity->broker_count; i++) {
        const struct activity_broker *broker = &activity->brokers[i];
        JSON_PUT(w, JSON_OBJECT(NULL), JSON_INT("broker", broker->id),
                 JSON_TEXT("source", sources[broker->source]),
                 JSON_INT_OR_NULL("sizeBytes", broker->load.size_bytes));
        put_rate(w, "busiestShardPercent", broker->busiest_shard_cpu / 1e4);
        put_rates(w, &broker->load);
    }
    JSON_PUT(w, JSON_END, JSON_INTS("downBrokers", activity->down, activity->down_count));
    put_topics(w, activity, limits);
    put_clients(w, "clients", &activity->clients, limits->clients);
    if (activity->has_topic_clients)
        put_clients(w, "topicClients", &activity->topic_clients, limits->clients);
    JSON_PUT(w, JSON_ARRAY("groups"));
    for (uint32_t i = 0; i < MIN(activity->groups.count, limits->groups); i++) {
        const struct activity_group *group = &activity->groups.items[i];
        JSON_PUT(w, JSON_OBJECT(NULL), JSON_STRING("group", group->group),
                 JSON_INT_OR_NULL("lag", group->lag),
                 JSON_BOOL("behind", activity_is_behind(group)));
        put_rate(w, "lagSeconds", group->lag_seconds >= 0 ? group->lag_seconds : (double)NAN);
        put_rate(w, "lagGrowthPerSec", group->growth_per_s);
        JSON_PUT(w, JSON_END);
    }
    JSON_PUT(w, JSON_END);
}
