/* audit_trail.c - see audit_trail.h and audit_writer.h. */
#include "base/sort.h"
#include "broker/audit/audit_repeats.h"
#include "broker/audit/audit_writer.h"
#include "broker/security/auth.h"
#include "core/metadata/copies.h"
#include "text/out.h"
#include "text/view_text.h"

#define DETAIL_BYTES   560u /* Room for two values and a name. */
#define RESPONSE_BYTES 512u /* More than the top-level struct of any audited response. */

/* ---- results --------------------------------------------------------------------------------- */

static void free_results(struct audit_writer *w)
{
    if (w->results != NULL) mem_put(w->node->mem, w->results, w->result_room * sizeof(*w->results));
}

void audit_result(struct audit_writer *w, struct view name, int32_t number, int16_t error)
{
    audit_result_with_value(w, (struct audit_result){name, number, error, -1});
}

void audit_result_with_value(struct audit_writer *w, struct audit_result result)
{
    if (w->result_count == w->result_room) {
        uint32_t room = MAX(2 * w->result_room, 8u);
        struct audit_result *larger = mem_get(w->node->mem, room * sizeof(*larger));
        if (larger == NULL) return;
        if (w->results != NULL) memcpy(larger, w->results, w->result_count * sizeof(*larger));
        free_results(w);
        w->results = larger;
        w->result_room = room;
    }
    w->results[w->result_count++] = result;
}

static int compare_items(const struct audit_result *a, const struct audit_result *b)
{
    if (a->number != b->number) return a->number < b->number ? -1 : 1;
    return view_compare(a->name, b->name);
}

/* If an item has two results, a failure must not hide the change. */
static int compare_results(const void *first, const void *second)
{
    const struct audit_result *a = first, *b = second;
    int order = compare_items(a, b);
    return order != 0 ? order : (a->error != KAFKA_NONE) - (b->error != KAFKA_NONE);
}

/* Most responses keep the order of the request, and are never sorted. */
static const struct audit_result *find_result(struct audit_writer *w,
                                              struct view name,
                                              int32_t number)
{
    const struct audit_result wanted = {.name = name, .number = number};
    if (!w->sorted && w->next_result < w->result_count &&
        compare_items(&w->results[w->next_result], &wanted) == 0)
        return &w->results[w->next_result++];
    if (w->result_count == 0) return NULL;
    if (!w->sorted) sort_items(w->results, w->result_count, sizeof(wanted), compare_results);
    w->sorted = true;
    uint32_t low = 0, high = w->result_count - 1;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (compare_items(&w->results[middle], &wanted) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return compare_items(&w->results[low], &wanted) == 0 ? &w->results[low] : NULL;
}

int16_t audit_outcome(struct audit_writer *w, struct view name, int32_t number)
{
    if (w->error != KAFKA_NONE) return w->error;
    const struct audit_result *result = find_result(w, name, number);
    if (result == NULL) return AUDIT_UNKNOWN;
    return result->error;
}

int64_t audit_value(struct audit_writer *w, struct view name, int32_t number)
{
    const struct audit_result *result = find_result(w, name, number);
    return result != NULL ? result->value : -1;
}

/* ---- lines ----------------------------------------------------------------------------------- */

void audit_end(struct audit_writer *w)
{
    if (w->line.size_bytes > 0) say(&w->log, SAY_INFO, SAY_IN_AUDIT, "%s", w->line.text);
    audit_line_truncate(&w->line, 0);
    w->head_bytes = 0;
    w->topic = NULL;
}

static void put_request(struct audit_writer *w)
{
    audit_line_origin(&w->line, w->event->principal);
    if (w->event->via != NULL) audit_line_format(&w->line, " via=%s", w->event->via->host);
    audit_line_format(&w->line, " request=%s", w->event->api->name);
}

static const char *outcome_name(int16_t outcome)
{
    if (outcome == AUDIT_UNKNOWN) return "UNKNOWN";
    return outcome == KAFKA_NONE ? "OK" : kafka_error_name(outcome);
}

bool audit_begin(struct audit_writer *w, int16_t outcome)
{
    audit_end(w);
    if (w->event->response == NULL) outcome = AUDIT_UNKNOWN;
    if (w->counter == NULL || w->outcome != outcome) {
        bool may_have_changed = outcome == KAFKA_NONE || outcome == KAFKA_REQUEST_TIMED_OUT ||
                                w->event->response == NULL;
        put_request(w);
        audit_line_format(&w->line, " outcome=%s", outcome_name(outcome));
        w->outcome = outcome;
        w->counter = may_have_changed
                         ? NULL
                         : audit_repeats_counter(w->node, AUDIT_REPEAT_FAILURE, &w->line);
    }
    if (w->counter != NULL) {
        ++*w->counter;
        audit_line_truncate(&w->line, 0);
        return false;
    }
    audit_line_field(&w->line, "client", w->event->client_id);
    audit_line_format(&w->line, "%s", w->context.text);
    return true;
}

static bool is_full(const struct audit_writer *w)
{
    return w->line.size_bytes + DETAIL_BYTES > AUDIT_LINE_BYTES;
}

void audit_detail(struct audit_writer *w)
{
    if (w->head_bytes == 0) {
        w->head_bytes = w->line.size_bytes;
    } else if (is_full(w)) {
        say(&w->log, SAY_INFO, SAY_IN_AUDIT, "%s", w->line.text);
        audit_line_truncate(&w->line, w->head_bytes);
    }
}

void audit_note_mirror(struct audit_writer *w)
{
    w->from_mirror = w->event->client != NULL &&
                     auth_probe(w->event->client, AUTH_ALTER, AUTH_CLUSTER, AUTH_CLUSTER_NAME);
}

/* The key has neither group nor topic, so that the number of lines does not grow with theirs. */
static bool count_mirrored(struct audit_writer *w, struct view topic, int16_t outcome)
{
    if (!w->from_mirror || image_topic(w->node->image, topic) == NULL ||
        copies_state(w->node->image, topic) != COPIES_MIRRORING)
        return false;
    audit_end(w);
    put_request(w);
    audit_line_format(&w->line, " outcome=%s", outcome_name(outcome));
    audit_line_field(&w->line, "client", w->event->client_id);
    audit_line_format(&w->line, " mirror=true");
    uint64_t *counter = audit_repeats_counter(w->node, AUDIT_REPEAT_MIRROR, &w->line);
    audit_line_truncate(&w->line, 0);
    if (counter != NULL) ++*counter;
    return counter != NULL;
}

bool audit_partition(struct audit_writer *w, struct view topic, int32_t partition, const char *list)
{
    int16_t outcome = audit_outcome(w, topic, partition);
    if (count_mirrored(w, topic, outcome)) return false;
    if (w->topic != NULL && w->topic == topic.data && w->outcome == outcome && !is_full(w)) {
        audit_line_format(&w->line, ",%d", partition);
        return true;
    }
    if (!audit_begin(w, outcome)) return false;
    w->topic = topic.data;
    audit_line_field(&w->line, "topic", topic);
    audit_line_format(&w->line, " %s=%d", list, partition);
    return true;
}

bool audit_count_commit(struct audit_writer *w, struct view group)
{
    assert(w->line.size_bytes == 0);
    if (w->from_mirror) return false;
    put_request(w);
    audit_line_field(&w->line, "client", w->event->client_id);
    audit_line_field(&w->line, "group", group);
    uint64_t *counter = audit_repeats_counter(w->node, AUDIT_REPEAT_COMMIT, &w->line);
    audit_line_truncate(&w->line, 0);
    if (counter != NULL) ++*counter;
    return counter != NULL;
}

struct view audit_topic_name(const struct audit_writer *w, const struct uuid *id)
{
    const struct image_topic *topic = image_topic_by_id(w->node->image, *id);
    return topic != NULL ? topic->name : view_of(id, sizeof(*id));
}

void audit_id(struct audit_writer *w, const char *name, struct uuid id)
{
    struct out text;
    if (uuid_is_zero(id)) return;
    out_init(&text, w->node->mem);
    out_uuid(&text, id);
    audit_line_field(&w->line, name, out_so_far(&text));
    out_free(&text);
}

/* ---- requests -------------------------------------------------------------------------------- */

void audit_log(struct node *node, const struct audit_event *event)
{
    static const uint64_t empty_response[RESPONSE_BYTES / sizeof(uint64_t)];
    assert(event->api->response->size_bytes <= RESPONSE_BYTES);
    /* That API may have just silenced the logger. */
    if (!say_on(node->say, SAY_INFO, SAY_IN_AUDIT) &&
        event->api->key != API_INCREMENTAL_ALTER_CONFIGS)
        return;
    struct audit_writer w = {.node = node, .event = event, .log = *node->say};
    node->process->apis[event->api->key].audit(
        &w, event->request, event->response != NULL ? event->response : empty_response);
    audit_end(&w);
    free_results(&w);
}

/* It has the client id of Dohle's or Kafka's coordinator, and a broker's permission. */
static bool is_from_coordinator(const struct request *request)
{
    struct view id = request->client_id;
    bool named = view_is(id, "dohle-coordinator") ||
                 (view_skip(&id, "broker-") && view_contains(id, "-txn-marker-sender"));
    return named && auth_probe(request, AUTH_CLUSTER_ACTION, AUTH_CLUSTER, AUTH_CLUSTER_NAME);
}

/* True: the request was only counted. Coordinators send one for each transaction, which is too many
 * to log, but a super user can pass for a coordinator. */
static bool count_markers(struct node *node, const struct request *request)
{
    if (request->api->key != API_WRITE_TXN_MARKERS || !say_on(node->say, SAY_INFO, SAY_IN_AUDIT) ||
        !is_from_coordinator(request))
        return false;
    struct audit_line key = {0};
    audit_line_origin(&key, &request->principal);
    audit_line_format(&key, " request=%s", request->api->name);
    uint64_t *counter = audit_repeats_counter(node, AUDIT_REPEAT_MARKER, &key);
    if (counter != NULL) ++*counter;
    return counter != NULL;
}

void audit_respond(struct shard *shard, struct request *request, const void *response)
{
    /* After a failed allocation, the response may be incomplete. */
    struct audit_event event = {&request->principal,
                                request->client_id,
                                request->api,
                                request->message,
                                .response = request->arena.failed ? NULL : response,
                                .client = request};
    if (request->message != NULL && !count_markers(node_of(shard), request))
        audit_log(node_of(shard), &event);
}
