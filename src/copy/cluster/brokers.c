/* brokers.c - see brokers.h. */
#include "copy/cluster/brokers.h"

#include <stdarg.h>
#include <stdio.h>

#include "copy/cluster/capabilities.h"
#include "core/restore.h"
#include "gen/describe_configs_request.h"
#include "gen/incremental_alter_configs_request.h"
#include "gen/incremental_alter_configs_response.h"
#include "gen/tags/source_epoch.h"

#define RESOURCE_BROKER 4
#define CONFIG_SET      0
#define CONFIG_DELETE   1
#define OPERATIONS_MAX  5000U /* Kafka's controller writes at most 10,000 records for a request. */
#define PAUSE_MIN_MS    50
#define PAUSE_MAX_MS    2000
#define WARN_AFTER_MS   10000
#define FRAME_BYTES_MAX (512U << 20) /* A Fetch response has at least one batch of any size. */

struct brokers_request {
    struct brokers_request *next;
    struct brokers *brokers;
    struct talk_call call;
    struct arena response;
};

/* An error of the admin client is printed only if the last attempt has it too. */
static void keep_error(struct talk *talk, enum talk_message kind, const char *text)
{
    struct brokers *brokers = container_of(talk, struct brokers, talk);
    if (kind == TALK_ERROR)
        (void)brokers_later(brokers, "%s", text);
    else if (kind != TALK_HINT)
        brokers->print(talk, kind, text);
}

int brokers_open(struct copy_job *job, enum brokers_role role, struct brokers *out)
{
    *out = (struct brokers){.role = role, .job = job, .retry_ms = job->options.retry_ms};
    frame_memory_init(job->mem, &out->frames);
    arena_init(&out->response, &out->frames.mem, 0);
    int code = job->connect(job, role, &out->talk);
    out->print = out->talk.report;
    out->talk.report = keep_error;
    out->talk.frame_max = FRAME_BYTES_MAX;
    return code == JOB_OK && role == BROKERS_SOURCE ? capabilities_check_source(out) : code;
}

void brokers_close(struct brokers *brokers)
{
    if (brokers->job == NULL) return;
    while (brokers->requests != NULL)
        brokers_cancel(&(struct brokers_call){brokers->requests});
    talk_close(&brokers->talk);
    arena_free(&brokers->response);
    frame_memory_free(&brokers->frames);
}

bool brokers_renew(struct brokers *brokers)
{
    bool loaded = talk_renew(&brokers->talk);
    if (brokers->talk.last_round.mem != NULL) arena_free(&brokers->talk.last_round);
    return loaded;
}

bool brokers_retry(struct brokers *brokers, enum copy_result (*step)(void *context), void *context)
{
    int64_t since_ms = -1; /* The first failure without progress after it. */
    bool warned = false;
    for (int64_t pause_ms = PAUSE_MIN_MS;; pause_ms = MIN(2 * pause_ms, PAUSE_MAX_MS)) {
        brokers->progressed = false;
        int64_t began_ms = copy_now_ms(brokers->job);
        enum copy_result result = brokers_renew(brokers) ? step(context) : COPY_RETRY;
        if (result != COPY_RETRY) return result == COPY_OK;
        /* Healthy partitions make progress beside one that keeps failing, but only briefly. */
        if (since_ms < 0 ||
            (brokers->progressed && copy_now_ms(brokers->job) - began_ms > brokers->retry_ms / 2))
            since_ms = copy_now_ms(brokers->job);
        if (copy_now_ms(brokers->job) - since_ms >= brokers->retry_ms) break;
        if (!warned && copy_now_ms(brokers->job) - since_ms >= WARN_AFTER_MS) {
            warned = true;
            copy_warn(brokers->job, "%s; trying again for up to %lld s (--retry-for)",
                      brokers->problem, (long long)brokers->retry_ms / 1000);
        }
        if (!copy_sleep(brokers->job, pause_ms)) return false;
    }
    (void)copy_fail(brokers->job, "%s", brokers->problem);
    return false;
}

int16_t brokers_ask_at(struct brokers *brokers,
                       struct talk_destination to,
                       struct talk_question question,
                       const void **response)
{
    struct talk *talk = &brokers->talk;
    struct talk_call call = {.to = to,
                             .question = question,
                             .arena = &brokers->response,
                             .fail_fast = true,
                             .timeout_ms = to.target == TALK_TO_ANY ? talk->timeout_ms
                                                                    : talk->timeout_ms / 2};
    arena_reset(&brokers->response);
    *response = talk_try_call(talk, &call);
    if (*response == NULL) (void)brokers_later(brokers, "%s", call.problem);
    return call.error;
}

const void *brokers_ask(struct brokers *brokers,
                        int32_t broker,
                        const struct wire_message *request,
                        const void *body,
                        int16_t version_max)
{
    const void *response;
    (void)brokers_ask_at(brokers, broker < 0 ? TALK_ANY : TALK_BROKER(broker),
                         (struct talk_question){request, body, version_max, NULL}, &response);
    return response;
}

struct brokers_call brokers_send(struct brokers *brokers,
                                 int32_t broker,
                                 const struct wire_message *request,
                                 const void *body,
                                 int16_t version_max)
{
    /* On a new connection, this request would overtake one that has failed. */
    for (const struct brokers_request *at = brokers->requests; at != NULL; at = at->next)
        if (at->call.to.number == broker && at->call.state > TALK_RESPONDED)
            return (struct brokers_call){NULL};
    struct brokers_request *sent = mem_get(brokers->talk.mem, sizeof(*sent));
    if (sent == NULL) backup_out_of_memory();
    *sent = (struct brokers_request){.next = brokers->requests, .brokers = brokers};
    brokers->requests = sent;
    arena_init(&sent->response, &brokers->frames.mem, 0);
    sent->call = (struct talk_call){.to = TALK_BROKER(broker),
                                    .arena = &sent->response,
                                    .timeout_ms = brokers->talk.timeout_ms / 2,
                                    .attempts_max = 1};
    sent->call.question = (struct talk_question){request, body, version_max, NULL};
    talk_start(&brokers->talk, &sent->call);
    talk_flush(&brokers->talk, &sent->call);
    return (struct brokers_call){sent};
}

const void *brokers_receive(struct brokers *brokers, struct brokers_call *call)
{
    struct brokers_request *sent = call->request;
    if (sent == NULL) return NULL;
    arena_free(&brokers->response);
    const void *response = talk_finish(&brokers->talk, &sent->call);
    if (response == NULL) (void)brokers_later(brokers, "%s", sent->call.problem);
    brokers->response = sent->response;
    arena_init(&sent->response, &brokers->frames.mem, 0);
    brokers_cancel(call);
    return response;
}

void brokers_cancel(struct brokers_call *call)
{
    struct brokers_request *sent = call->request;
    if (sent == NULL) return;
    struct brokers_request **at = &sent->brokers->requests;
    while (*at != sent)
        at = &(*at)->next;
    *at = sent->next;
    talk_cancel(&sent->brokers->talk, &sent->call);
    arena_free(&sent->response);
    call->request = mem_put(sent->brokers->talk.mem, sent, sizeof(*sent));
}

enum copy_result brokers_later(struct brokers *brokers, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(brokers->problem, sizeof(brokers->problem), format, arguments);
    va_end(arguments);
    return COPY_RETRY;
}

static void hint_at_acl(struct copy_job *job, int16_t error)
{
    const char *acl;
    switch (error) {
    case KAFKA_TOPIC_AUTHORIZATION_FAILED: acl = "all topic:TOPIC"; break;
    case KAFKA_GROUP_AUTHORIZATION_FAILED: acl = "read group:GROUP"; break;
    case KAFKA_CLUSTER_AUTHORIZATION_FAILED: acl = "alter,alter-configs cluster"; break;
    default: return;
    }
    copy_hint(
        job,
        "copied ACLs also apply to this command; log in to the destination as a super user, or run `dohle acl add User:NAME %s` there",
        acl);
}

enum copy_result brokers_check(struct brokers *brokers,
                               int16_t error,
                               struct view message,
                               const char *format,
                               ...)
{
    char what[600];
    va_list arguments;
    if (error == KAFKA_NONE) return COPY_OK;
    va_start(arguments, format);
    (void)vsnprintf(what, sizeof(what), format, arguments);
    va_end(arguments);
    const struct kafka_error_row *row =
        &kafka_errors[error > 0 && error + 1U < kafka_error_count ? error + 1 : 0];
    if (message.size == 0) message = view_of_string(row->message);
    (void)brokers_later(brokers, "could not %s: %.*s (%s)", what, VIEW_ARG(message),
                        kafka_error_name(error));
    /* The next attempt lists the offsets and topics again. */
    if (row->retriable || error == KAFKA_OFFSET_OUT_OF_RANGE || error == KAFKA_TOPIC_ALREADY_EXISTS)
        return COPY_RETRY;
    (void)copy_fail(brokers->job, "%s", brokers->problem);
    if (brokers->role == BROKERS_DESTINATION) hint_at_acl(brokers->job, error);
    return COPY_FAILED;
}

enum copy_result brokers_check_rows(struct brokers *brokers, const struct offset_rows *rows)
{
    backup_foreach (row, *rows)
        if (row->error != KAFKA_NONE)
            return brokers_check(brokers, row->error, VIEW_NULL, "use partition %.*s-%d",
                                 VIEW_ARG(row->topic), row->partition);
    return COPY_OK;
}

static struct view name_of(const struct brokers *brokers, const struct backup_topic *topic)
{
    return brokers->role == BROKERS_SOURCE ? topic->name : topic->target;
}

struct offset_rows brokers_rows(struct brokers *brokers, const struct backup_state *state)
{
    struct offset_rows rows = {0};
    backup_foreach (topic, state->topics)
        rows.capacity += topic->partitions.count;
    BACKUP_ARRAY(&brokers->talk.arena, rows.items, rows.capacity);
    backup_foreach (topic, state->topics)
        for (uint32_t i = 0; i < topic->partitions.count; i++)
            if (offsets_add(&brokers->talk, &rows, name_of(brokers, topic), (int32_t)i) == NULL)
                backup_out_of_memory();
    offsets_sort(&rows);
    return rows;
}

void brokers_list_offsets(struct brokers *brokers,
                          struct offset_rows *rows,
                          enum offsets_field field)
{
    struct talk *talk = &brokers->talk;
    const struct metadata_response *metadata = talk->metadata;
    struct arena lasting = talk->arena;
    talk->budget_ms = talk->timeout_ms;
    arena_init(&talk->arena, lasting.mem, 0);
    if (!offsets_list(talk, rows, field)) backup_out_of_memory();
    bool reloaded = talk->metadata != metadata; /* After a leader change. */
    arena_free(&talk->arena);
    talk->arena = lasting;
    talk->metadata = metadata;
    if (reloaded && !talk_try_metadata(talk)) (void)brokers_later(brokers, "%s", talk->problem);
}

static enum copy_result find_configs(struct brokers *brokers,
                                     const struct describe_configs_response *response,
                                     struct view topic,
                                     const topic_configs **out)
{
    backup_foreach (result, response->results) {
        if (!view_equal(result->resource_name, topic)) continue;
        *out = result;
        if (brokers->skips_denied && result->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED)
            return COPY_OK;
        return brokers_check(brokers, result->error_code, result->error_message,
                             "describe the configs of topic \"%.*s\"", VIEW_ARG(topic));
    }
    return brokers_later(brokers, "the broker sent no configs for topic \"%.*s\"", VIEW_ARG(topic));
}

enum copy_result brokers_describe(struct brokers *brokers,
                                  int32_t broker,
                                  struct backup_state *state,
                                  brokers_visitor *each,
                                  void *context)
{
    for (uint32_t next = 0; next < state->topics.count;) {
        struct describe_configs_request_describe_configs_resource resources[BROKERS_TOPICS_MAX];
        struct backup_topic *topics[BROKERS_TOPICS_MAX];
        int32_t count = 0;
        for (; next < state->topics.count && count < BROKERS_TOPICS_MAX; next++) {
            topics[count] = &state->topics.items[next];
            resources[count] = (struct describe_configs_request_describe_configs_resource){
                BROKERS_RESOURCE_TOPIC, name_of(brokers, topics[count]),
                .configuration_keys.count = -1};
            if (talk_find_topic(&brokers->talk, name_of(brokers, topics[count])) != NULL) count++;
        }
        if (count == 0) break;
        struct describe_configs_request request = {.resources.items = resources,
                                                   .resources.count = count};
        const struct describe_configs_response *response =
            brokers_ask(brokers, broker, &wire_describe_configs_request, &request, 4);
        if (response == NULL) return COPY_RETRY;
        for (int32_t i = 0; i < count; i++) {
            const topic_configs *configs = NULL;
            enum copy_result result =
                find_configs(brokers, response, name_of(brokers, topics[i]), &configs);
            if (result != COPY_OK) return result;
            if (configs->error_code != KAFKA_NONE)
                topics[i]->problem =
                    "this user may not describe its configs in the source; change its ACLs there, or use --exclude-topic";
            each(context, topics[i], configs);
        }
    }
    return COPY_OK;
}

enum copy_result brokers_describe_broker(struct brokers *brokers, const topic_configs **out)
{
    int32_t id = brokers->talk.metadata->brokers.items->node_id;
    struct describe_configs_request_describe_configs_resource resource = {
        RESOURCE_BROKER, view_format(&brokers->talk.arena, "%d", id),
        .configuration_keys.count = -1};
    struct describe_configs_request request = {.resources.items = &resource, .resources.count = 1};
    const struct describe_configs_response *response =
        brokers_ask(brokers, id, &wire_describe_configs_request, &request, 4);
    if (response == NULL || response->results.count != 1) return COPY_RETRY;
    *out = response->results.items->error_code == KAFKA_NONE ? response->results.items : NULL;
    return COPY_OK;
}

struct view brokers_config(const topic_configs *configs, struct view name)
{
    backup_foreach (config, configs->configs)
        if (view_equal(config->name, name)) return config->value;
    return VIEW_NULL;
}

/* Gives the resource its own entry for RESTORE_CONFIG. */
static void add_source_epoch(struct arena *arena,
                             const struct backup_topic *topic,
                             struct incremental_alter_configs_request_alter_configs_resource *out)
{
    if (out->configs.count != 1 || !view_is(out->configs.items->name, RESTORE_CONFIG)) return;
    struct incremental_alter_configs_request_alterable_config config = *out->configs.items;
    config.tags =
        source_epoch_write(topic->source_epoch, backup_get(arena, SOURCE_EPOCH_TAGS_BYTES));
    BACKUP_ARRAY(arena, out->configs.items, 1);
    *out->configs.items = config;
}

enum copy_result brokers_alter(struct brokers *brokers,
                               const struct backup_topic *topics,
                               uint32_t count,
                               const backup_pairs *changes)
{
    struct incremental_alter_configs_request request = {.resources.count = (int32_t)count,
                                                        .validate_only = brokers->only_validates};
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = BROKERS_RESOURCE_TOPIC};
    BACKUP_ARRAY(&brokers->talk.arena, request.resources.items, count);
    BACKUP_ARRAY(&brokers->talk.arena, resource.configs.items, changes->count);
    backup_foreach (change, *changes)
        resource.configs.items[resource.configs.count++] =
            (struct incremental_alter_configs_request_alterable_config){
                change->name, change->value.null ? CONFIG_DELETE : CONFIG_SET,
                .value = change->value};
    for (uint32_t i = 0; i < count; i++) {
        resource.resource_name = topics[i].target;
        request.resources.items[i] = resource;
        add_source_epoch(&brokers->talk.arena, &topics[i], &request.resources.items[i]);
    }
    const struct incremental_alter_configs_response *response =
        brokers_ask(brokers, -1, &wire_incremental_alter_configs_request, &request, 1);
    if (response == NULL) return COPY_RETRY;
    backup_foreach (in, response->responses)
        if (in->error_code != KAFKA_NONE)
            return brokers_check(brokers, in->error_code, in->error_message,
                                 "change the configs of topic \"%.*s\"",
                                 VIEW_ARG(in->resource_name));
    return COPY_OK;
}

static void take_restore_id(void *out, struct backup_topic *topic, const topic_configs *configs)
{
    *(struct view *)out = brokers_config(configs, VIEW(RESTORE_CONFIG));
}

enum copy_result brokers_read_restore_id(struct brokers *brokers,
                                         struct backup_topic *topic,
                                         struct view *out)
{
    struct backup_state one = {.topics.items = topic, .topics.count = 1};
    *out = VIEW_NULL;
    enum copy_result result = brokers_describe(brokers, -1, &one, take_restore_id, out);
    if (result == COPY_OK && !out->null) *out = backup_copy(&brokers->talk.arena, *out);
    return result;
}

static enum copy_result wait_for_restore_id(struct brokers *brokers,
                                            int32_t broker,
                                            struct backup_topic *topic,
                                            struct view id)
{
    struct backup_state one = {.topics.items = topic, .topics.count = 1};
    for (int64_t pause_ms = 1; pause_ms < PAUSE_MAX_MS; pause_ms *= 2) {
        struct view found = VIEW_NULL;
        enum copy_result result = brokers_describe(brokers, broker, &one, take_restore_id, &found);
        if (result != COPY_OK || (id.null ? found.size == 0 : view_equal(found, id))) return result;
        if (!copy_sleep(brokers->job, pause_ms)) return COPY_FAILED;
    }
    return brokers_later(brokers, "broker %d has not yet seen the new configs of topic \"%.*s\"",
                         broker, VIEW_ARG(topic->target));
}

enum copy_result brokers_set_restore_id(struct brokers *brokers,
                                        const struct backup_state *state,
                                        struct view id)
{
    struct backup_pair change = {VIEW(RESTORE_CONFIG), id};
    uint32_t count = state->topics.count;
    enum copy_result result = COPY_OK;
    for (uint32_t at = 0; at < count && result == COPY_OK; at += OPERATIONS_MAX)
        result = brokers_alter(brokers, &state->topics.items[at], MIN(count - at, OPERATIONS_MAX),
                               &(backup_pairs){&change, 1, 1});
    backup_foreach (broker, brokers->talk.metadata->brokers)
        if (result == COPY_OK && count > 0)
            result =
                wait_for_restore_id(brokers, broker->node_id, &state->topics.items[count - 1], id);
    return result;
}
