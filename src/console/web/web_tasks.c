/* web_tasks.c - the `task` call: health, lag and previews, by the code that the commands use.
 * README.md lists the tasks. */
#include <stdlib.h>
#include <unistd.h>

#include "admin/moves/moves_status.h"
#include "admin/repair/set_aside_left.h"
#include "admin/repair/summary.h"
#include "admin/resources/connections.h"
#include "admin/tasks/activity.h"
#include "admin/tasks/cluster_health.h"
#include "admin/tasks/cluster_versions.h"
#include "admin/tasks/group.h"
#include "admin/tasks/group_offsets.h"
#include "admin/tasks/mirror_checkpoints.h"
#include "admin/tasks/replication.h"
#include "admin/tasks/retention_loss.h"
#include "admin/tasks/topic_guard.h"
#include "base/copy_ranges.h"
#include "broker/settings/settings.h"
#include "console/web/web_task.h"
#include "gen/list_partition_reassignments_response.h"
#include "sys/clock.h"
#include "sys/descriptors.h"
#include "sys/platform/platform.h"
#include "text/json_writer.h"

#define TIMEOUT_MS       15000
#define LOAD_INTERVAL_MS 1000
#define RUNNING_MAX                                                                                \
    (DESCRIPTORS_CONSOLE_CALLS_MAX / 2) /* Slow tasks leave room for other calls.                  \
                                         */

/* ---- input ----------------------------------------------------------------------------------- */

/* A group id or topic as a C string; "" if it is missing. NULL: invalid, which is printed. */
static const char *name_of(struct task *task, struct json_object *object, const char *key)
{
    struct view name = web_text(object, key);
    if (name.size == 0) return "";
    if (name.size <= INT16_MAX && memchr(name.data, 0, name.size) == NULL)
        return (const char *)name.data;
    talk_report(&task->talk, TALK_ERROR, "the %s is too long, or contains NUL", key);
    return NULL;
}

static int64_t number_of(struct json_object *object, const char *key, int64_t otherwise)
{
    struct json_object *value = json_object_object_get(object, key);
    return json_object_is_type(value, json_type_int) ? json_object_get_int64(value) : otherwise;
}

static bool flag_of(struct json_object *object, const char *key)
{
    return json_object_get_boolean(json_object_object_get(object, key));
}

/* ---- health ---------------------------------------------------------------------------------- */

static bool health(struct task *task)
{
    struct health *checked = talk_get(&task->talk, sizeof(*checked));
    if (checked == NULL) return false;
    task->talk.deadline_ms = clock_now_ms() + TIMEOUT_MS;
    int32_t without = web_number(task->call->input, "without");
    if (without >= 0)
        (void)cluster_health_check_without(&task->talk, without, checked);
    else
        (void)cluster_health_check(&task->talk, web_number(task->call->input, "broker"), checked);
    if (flag_of(task->call->input, "writes"))
        JSON_PUT(&task->result, JSON_OBJECT(NULL),
                 JSON_BOOL("writesBlocked",
                           checked->stalled + checked->unavailable + checked->under_min_isr > 0),
                 JSON_RAW("health", VIEW_EMPTY));
    cluster_health_put_json(task->result.out, checked);
    return true;
}

static bool brokers(struct task *task)
{
    struct cluster_versions versions;
    if (!cluster_versions_load(&task->talk, &versions)) return false;
    cluster_versions_put_json(&task->result, &versions);
    return true;
}

static bool problems(struct task *task)
{
    const struct web_call *call = task->call;
    struct summary_request request = {.topic = web_text(call->input, "topic"),
                                      .denied = flag_of(call->input, "denied"),
                                      .secured = call->route.sasl || call->route.tls};
    return summary_put_json(&task->talk, request, &task->result);
}

static bool moves(struct task *task)
{
    struct moves_status status;
    if (!moves_status_read(&task->talk, &status)) return false;
    JSON_PUT(&task->result, JSON_OBJECT(NULL));
    moves_status_put_json(&task->result, &status);
    return true;
}

static struct view registry_topic(const struct task *task)
{
    return settings_value(task->call->web->settings, "dohle.registry.topic");
}

static bool topics(struct task *task)
{
    static const char *const states[] = {[REPLICATION_IN_SYNC] = "In sync",
                                         [REPLICATION_UNDER_REPLICATED] = "Under-replicated",
                                         [REPLICATION_OFFLINE] = "Offline"};
    const struct metadata_response *metadata = task->talk.metadata;
    struct view only = web_text(task->call->input, "topic");
    struct replication replication = {.talk = &task->talk,
                                      .listed = flag_of(task->call->input, "denied")};
    struct json_writer *w = &task->result;
    JSON_PUT(w, JSON_OBJECT(NULL), JSON_STRING("clusterId", metadata->cluster_id),
             JSON_ARRAY("topics"));
    for (int32_t t = 0; t < metadata->topics.count; t++) {
        const topic_metadata *topic = &metadata->topics.items[t];
        if (!only.null && !view_equal(only, topic->name)) continue;
        bool is_copy =
            topic->partitions.count > 0 &&
            !copy_range_is_writable(copy_range_of(topic->partitions.items->leader_epoch));
        bool internal =
            topic->is_internal || topic_guard_loss(topic->name, registry_topic(task)) != NULL;
        JSON_PUT(w, JSON_OBJECT(NULL), JSON_STRING("name", topic->name),
                 JSON_BOOL("isInternal", internal), JSON_IF(is_copy, JSON_BOOL("isCopy", true)),
                 JSON_ARRAY("partitions"));
        for (int32_t i = 0; i < topic->partitions.count; i++) {
            const partition_metadata *p = &topic->partitions.items[i];
            JSON_ELEMENT(w, JSON_STRING("topic", topic->name),
                         JSON_INT("partitionIndex", p->partition_index),
                         JSON_INT("leaderId", p->leader_id),
                         JSON_INTS("replicaNodes", p->replica_nodes.items, p->replica_nodes.count),
                         JSON_INTS("isrNodes", p->isr_nodes.items, p->isr_nodes.count),
                         JSON_TEXT("state", states[replication_state(&replication, topic, p)]));
        }
        JSON_PUT(w, JSON_END, JSON_END);
    }
    JSON_PUT(w, JSON_END,
             JSON_BOOL("denied", replication.reassignments != NULL &&
                                     replication.reassignments->error_code ==
                                         KAFKA_CLUSTER_AUTHORIZATION_FAILED));
    return true;
}

static configs_change change_of(struct json_object *input)
{
    return (configs_change){.name = web_text(input, "config"),
                            .value = web_text(input, "value"),
                            .config_operation =
                                flag_of(input, "unset") ? CONFIGS_DELETE : CONFIGS_SET};
}

/* The topics that lose records if the input's topic, broker or cluster gets a new config. */
static bool plan_config(struct task *task)
{
    struct json_object *input = task->call->input;
    configs_change change = change_of(input);
    struct retention_loss one = {web_text(input, "topic"), &change, .change_count = 1};
    struct retention_losses losses = {.items = &one, .count = 1};
    if (one.topic.size > 0 ? !retention_loss_of_topics(&task->talk, &one, 1)
                           : !retention_loss_of_defaults(&task->talk, web_number(input, "broker"),
                                                         &change, 1, &losses))
        return false;
    JSON_PUT(&task->result, JSON_ARRAY(NULL));
    for (uint32_t i = 0; i < losses.count; i++)
        if (losses.items[i].records != 0)
            JSON_ELEMENT(&task->result, JSON_STRING("topic", losses.items[i].topic),
                         JSON_STRING("loss", losses.items[i].text));
    return true;
}

/* What is lost with the input's topic or, if it names a config, by that change. */
static bool topic_loss(struct task *task)
{
    struct view topic = web_text(task->call->input, "topic");
    configs_change change = change_of(task->call->input);
    if (flag_of(task->call->input, "deletesTopic")) set_aside_left_warn(&task->talk, &topic, 1);
    const char *loss = change.name.size == 0
                           ? topic_guard_loss(topic, registry_topic(task))
                           : topic_guard_config_loss(topic, registry_topic(task), &change);
    JSON_PUT(&task->result, JSON_OBJECT(NULL), JSON_TEXT("loss", loss != NULL ? loss : ""));
    return true;
}

/* ---- offsets --------------------------------------------------------------------------------- */

/* `ages_ms` may be NULL. */
static void put_rows(struct json_writer *w,
                     const char *key,
                     const struct offset_rows *rows,
                     const int64_t *ages_ms)
{
    JSON_PUT(w, JSON_ARRAY(key));
    for (uint32_t i = 0; i < rows->count; i++) {
        const struct offset_row *row = &rows->items[i];
        JSON_ELEMENT(w, JSON_STRING("topic", row->topic),
                     JSON_INT("partitionIndex", row->partition), JSON_INT("leaderId", row->leader),
                     JSON_INT("errorCode", row->error), JSON_INT("committed", row->committed),
                     JSON_INT("start", row->start), JSON_INT("end", row->end),
                     JSON_INT("target", row->target), JSON_INT("lag", row->lag),
                     JSON_INT("expired", group_expired(row)),
                     JSON_INT("ageMs", ages_ms == NULL ? -1 : ages_ms[i]));
    }
    JSON_PUT(w, JSON_END);
}

static void put_assigned(void *w, struct view topic, int32_t partition)
{
    JSON_ELEMENT(w, JSON_STRING("topic", topic), JSON_INT("partitionIndex", partition));
}

/* A mirror's checkpoints say nothing about how many records it lacks. */
static void put_group(struct task *task, const struct group_description *group, bool with_members)
{
    struct json_writer *w = &task->result;
    struct group_lag lag = group_total_lag(&group->offsets);
    struct group_age oldest = group_oldest(group);
    JSON_PUT(w, JSON_OBJECT(NULL), JSON_INT("coordinator", group->coordinator),
             JSON_IF(group->state.size > 0, JSON_STRING("groupState", group->state)),
             JSON_ARRAY("members"));
    for (uint32_t i = 0; with_members && i < group->count; i++) {
        const struct group_member *member = &group->members[i];
        JSON_PUT(w, JSON_OBJECT(NULL), JSON_STRING("id", member->id),
                 JSON_NULLABLE("instance", member->instance),
                 JSON_STRING("client", member->client_id), JSON_STRING("host", member->host),
                 JSON_BOOL("throttled", member->throttled), JSON_ARRAY("assigned"));
        group_each_partition(&task->talk, member, put_assigned, w);
        JSON_PUT(w, JSON_END, JSON_END);
    }
    JSON_PUT(w, JSON_END);
    put_rows(w, "positions", &group->offsets, group->ages_ms);
    if (group->owners != NULL) /* Else the offsets could not be fetched. */
        JSON_PUT(w, JSON_OBJECT("lag"),
                 JSON_INT_OR_NULL("records", view_is(group->id, MIRROR_GROUP) ? -1 : lag.records),
                 JSON_UINT("unknown", lag.unknown), JSON_UINT("uncommitted", lag.uncommitted),
                 JSON_INT("waiting", lag.waiting), JSON_BOOL("neverCommitted", lag.never_committed),
                 JSON_INT("expired", lag.expired), JSON_INT_OR_NULL("ageMs", oldest.age_ms),
                 JSON_UINT("unknownAges", oldest.unknown), JSON_END);
    JSON_PUT(w, JSON_END);
}

static bool is_topic(const void *only, struct view topic)
{
    return view_equal(*(const struct view *)only, topic);
}

static bool groups(struct task *task)
{
    struct json_object *list = json_object_object_get(task->call->input, "groups");
    size_t count = json_object_is_type(list, json_type_array) ? json_object_array_length(list) : 0;
    struct view only = web_text(task->call->input, "topic");
    struct group_description *all = talk_get(&task->talk, count * sizeof(*all));
    if (all == NULL) return false;
    for (size_t i = 0; i < count; i++) {
        struct json_object *entry = json_object_array_get_idx(list, i);
        const char *id = name_of(task, entry, "groupId");
        if (id == NULL) return false;
        all[i] = (struct group_description){.id = view_of_string(id),
                                            .type = web_text(entry, "type"),
                                            .coordinator = web_number(entry, "coordinator")};
    }
    bool complete = group_load_many(&task->talk, all, count, false);
    for (size_t i = 0; i < count && !only.null; i++)
        group_keep_topics(&all[i], is_topic, &only);
    if (!group_load_ages(&task->talk, all, count, GROUP_BRIEF_AGES)) return false;
    if (complete && count == 1) group_load_throttling(&task->talk, all);
    JSON_PUT(&task->result, JSON_ARRAY(NULL));
    for (size_t i = 0; i < count; i++) {
        (void)offsets_report(&task->talk, &all[i].offsets);
        put_group(task, &all[i], flag_of(json_object_array_get_idx(list, i), "describe"));
    }
    return true;
}

/* Sorted rows for the input's "TOPIC" or "TOPIC:0,1"; none if it is empty. */
static bool select_rows(struct task *task, struct offset_rows *rows)
{
    const char *text = name_of(task, task->call->input, "selection");
    if (text == NULL ||
        (*text != '\0' && offsets_add_selection(&task->talk, rows, text) != TALK_OK))
        return false;
    offsets_sort(rows);
    return true;
}

static bool plan_reset(struct task *task)
{
    static const char *const kinds[] = {[GROUP_RESET_EARLIEST] = "Earliest",
                                        [GROUP_RESET_LATEST] = "Latest",
                                        [GROUP_RESET_OFFSET] = "Offset",
                                        [GROUP_RESET_TIME] = "Time",
                                        [GROUP_RESET_SHIFT] = "Shift"};
    struct json_object *input = task->call->input;
    struct group_reset reset = {GROUP_RESET_CURRENT, number_of(input, "number", 0)};
    struct group_offsets group;
    struct offset_rows rows = {0};
    const char *id = name_of(task, input, "groupId");
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        if (view_is(web_text(input, "to"), kinds[i])) reset.kind = (enum group_reset_kind)i;
    if (id == NULL || !select_rows(task, &rows) || !group_offsets_open(&task->talk, id, &group))
        return false;
    if (rows.count == 0) rows = group.committed;
    if (!group_offsets_plan(&task->talk, &group, reset, &rows)) return false;
    put_rows(&task->result, NULL, &rows, NULL);
    return true;
}

static bool plan_deletion(struct task *task)
{
    struct json_object *input = task->call->input;
    struct offsets_deletion deletion = {number_of(input, "offset", -1), number_of(input, "ms", -1)};
    struct offset_rows rows = {0};
    if (!select_rows(task, &rows) ||
        (rows.count > 0 && !topic_guard_may_delete_records(&task->talk, rows.items->topic)) ||
        !offsets_plan_deletion(&task->talk, &rows, deletion))
        return false;
    put_rows(&task->result, NULL, &rows, NULL);
    return true;
}

/* ---- load ------------------------------------------------------------------------------------ */

/* The groups of an earlier result, which the page sends back with its `groupsMs`. */
static bool compare_lag(struct task *task, struct activity_groups *now)
{
    struct json_object *list = json_object_object_get(task->call->input, "baseline");
    size_t count = json_object_is_type(list, json_type_array) ? json_object_array_length(list) : 0;
    int64_t then_ms = number_of(task->call->input, "baselineMs", 0);
    struct activity_groups before = {.items = talk_get(&task->talk, count * sizeof(*before.items))};
    if (before.items == NULL) return false;
    before.time_ms = MAX(then_ms, 0);
    for (size_t i = 0; i < count; i++) {
        struct json_object *entry = json_object_array_get_idx(list, i);
        before.items[before.count++] = (struct activity_group){.group = web_text(entry, "group"),
                                                               .lag = number_of(entry, "lag", -1)};
    }
    activity_groups_sort(&before);
    activity_groups_compare(&before, now);
    return true;
}

static uint32_t limit_of(const struct task *task, const char *list)
{
    int64_t limit = number_of(task->call->input, list, 0);
    return (uint32_t)MIN(MAX(limit, 0), (int64_t)UINT32_MAX);
}

static bool load(struct task *task)
{
    struct json_object *input = task->call->input;
    struct activity activity;
    struct activity_limits limits = {limit_of(task, "topics"), limit_of(task, "partitions"),
                                     limit_of(task, "clients"), limit_of(task, "groups"),
                                     web_text(input, "topic")};
    unsigned parts = (limits.groups > 0 ? ACTIVITY_WITH_GROUPS : 0U) |
                     (flag_of(input, "sizes") ? ACTIVITY_WITH_SIZES : 0U);
    if (!activity_measure(&task->talk, LOAD_INTERVAL_MS, parts, &activity) ||
        !compare_lag(task, &activity.groups))
        return false;
    activity_sort(&activity, activity_order_named(web_text(input, "order")));
    JSON_PUT(&task->result, JSON_OBJECT(NULL), JSON_INT("groupsMs", activity.groups.time_ms));
    activity_put_json(&task->result, &activity, &limits);
    return true;
}

static bool connections(struct task *task)
{
    struct connections_list found;
    if (!connections_list(&task->talk, &(struct client_list_request){0}, &found) &&
        found.count == 0)
        return false;
    size_t count = MIN(found.count, (size_t)limit_of(task, "limit"));
    JSON_PUT(&task->result, JSON_OBJECT(NULL), JSON_UINT("total", found.count),
             JSON_ARRAY("connections"));
    for (size_t i = 0; i < count; i++)
        connections_put_json(&task->result, &found.rows[i]);
    return true;
}

/* ---- running a task -------------------------------------------------------------------------- */

/* A call has descriptors reserved for one connection only. A high number shows that few are left,
 * and storage needs those. */
static bool can_spare_descriptor(struct web_call *call)
{
    int fd = platform_socket(AF_UNIX, SOCK_STREAM, PLATFORM_NONBLOCKING);
    if (fd >= 0) close(fd);
    return (fd >= 0 && (uint32_t)fd < descriptors_limit() / 8 * 7) ||
           console_fail(call->http, 503, "this node is short of file descriptors");
}

static const char *locate(struct talk *talk, int32_t id, struct talk_endpoint *out)
{
    struct task *task = container_of(talk, struct task, talk);
    struct web_call *call = task->call;
    if (!web_route(call, id) || !web_secure(call) || (id >= 0 && !can_spare_descriptor(call))) {
        (void)snprintf(task->problem, sizeof(task->problem), "%.*s",
                       (int)MAX(call->out->size_bytes, 1U) - 1, call->out->text);
        return task->problem;
    }
    out->host = call->route.address;
    out->security = &call->security;
    memcpy(out->server_name, call->route.name, sizeof(out->server_name));
    return NULL;
}

/* A node that stops shuts the watched socket down, and so each of them in turn. */
static void wait_watched(void *http, struct pollfd *sockets, uint32_t count, int64_t until_ms)
{
    console_watch(http, count > 0 ? sockets[0].fd : -1);
    client_transport_system.wait(NULL, sockets, count, until_ms);
    console_watch(http, -1);
}

static bool load_metadata(struct task *task)
{
    struct talk_call call = {0};
    if (talk_try_metadata_call(&task->talk, &call)) return true;
    talk_report(&task->talk, TALK_ERROR, "%s", call.problem);
    if (call.failure == DIAL_SASL_FAILED) task->call->http->status = web_refusal_status(task->call);
    /* This tells a listener that requires a client certificate from other TLS failures. */
    if (call.failure == DIAL_TLS_FAILED && !web_connect(task->call))
        talk_report(&task->talk, TALK_ERROR, "%.*s", (int)MAX(task->call->out->size_bytes, 1U) - 1,
                    task->call->out->text);
    return false;
}

static void keep_message(struct talk *talk, enum talk_message kind, const char *text)
{
    static const char *const prefixes[] = {[TALK_ERROR] = "dohle console",
                                           [TALK_HINT] = "hint",
                                           [TALK_WARNING] = "warning",
                                           [TALK_DEBUG] = "debug"};
    (void)fprintf(container_of(talk, struct task, talk)->errors, "%s: %s\n", prefixes[kind], text);
}

static bool run(struct web_call *call, bool (*body)(struct task *task))
{
    struct client_transport transport = client_transport_system;
    struct console_request *http = call->http;
    const char *type = http->type;
    char *errors = NULL;
    size_t errors_bytes = 0;
    struct out result = {.mem = &http->mem};
    struct task task = {
        .call = call, .result.out = &result, .errors = open_memstream(&errors, &errors_bytes)};
    if (task.errors == NULL) return console_fail(http, 500, "out of memory");
    talk_init(&task.talk, &http->mem, keep_message, TIMEOUT_MS);
    transport.context = http;
    transport.wait = wait_watched;
    task.talk.transport = &transport;
    task.talk.locate = locate;
    bool opened = load_metadata(&task);
    bool done = opened && body(&task);
    json_writer_end(&task.result);
    talk_close(&task.talk);
    bool complete = fclose(task.errors) == 0 && !result.failed;
    if (!complete) {
        console_fail(http, 500, "the response is too large");
    } else if (!done) {
        console_fail(http, opened || http->status == 200 ? 502 : http->status, "%s", errors);
    } else { /* A broker that could not be reached has left an error response. */
        http->status = 200;
        http->type = type;
        out_reset(call->out);
        JSON_LINE(call->out, JSON_RAW("result", out_so_far(&result)), JSON_TEXT("errors", errors));
    }
    free(errors);
    out_free(&result);
    return complete && done;
}

bool web_task(struct web_call *call)
{
    static const struct {
        const char *name;
        bool (*body)(struct task *task);
    } tasks[] = {
        {"health",         health                 },
        {"brokers",        brokers                },
        {"problems",       problems               },
        {"moves",          moves                  },
        {"topics",         topics                 },
        {"topic-loss",     topic_loss             },
        {"load",           load                   },
        {"connections",    connections            },
        {"search",         web_task_search        },
        {"groups",         groups                 },
        {"plan-config",    plan_config            },
        {"plan-reset",     plan_reset             },
        {"plan-deletion",  plan_deletion          },
        {"read-configs",   web_task_read_configs  },
        {"read-quota",     web_task_read_quota    },
        {"read-time",      web_task_read_time     },
        {"acl-loss",       web_task_acl_loss      },
        {"login",          web_task_login         },
        {"topic-access",   web_task_topic_access  },
        {"users",          web_task_users         },
        {"remove-user",    web_task_remove_user   },
        {"add-acls",       web_task_add_acls      },
        {"add-partitions", web_task_add_partitions},
        {"set-password",   web_task_set_password  }
    };
    for (size_t i = 0; i < ARRAY_SIZE(tasks); i++) {
        if (!view_is(web_text(call->input, "name"), tasks[i].name)) continue;
        /* Many pages check for problems in the background, which must leave room for their lists.
         */
        int limit = (int)RUNNING_MAX - (tasks[i].body == problems ? 2 : 0);
        bool done = ++call->web->task_count <= limit
                        ? run(call, tasks[i].body)
                        : console_fail(call->http, 429, "too many tasks at once; try again");
        call->web->task_count--;
        return done;
    }
    return console_fail(call->http, 400, "no such task");
}
