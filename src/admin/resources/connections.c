/* connections.c - see connections.h. */
#include "admin/resources/connections.h"

#include "admin/tasks/cluster_state.h"
#include "base/sort.h"
#include "gen/describe_cluster_request.h"

/* One request to each broker. */
struct round {
    const char *verb;       /* "list" */
    const char *permission; /* On the cluster. */
    struct talk_call *calls;
    int32_t count;
    bool complete;
};

/* A fenced broker can have connections too. False: no broker was asked, which is reported. */
static bool ask_all(struct talk *talk, struct view tags, struct round *round)
{
    const struct describe_cluster_response *cluster = cluster_state_brokers(talk);
    struct describe_cluster_request *request = talk_new(talk, &wire_describe_cluster_request);
    if (cluster == NULL || request == NULL) return false;
    if (tags.null) {
        talk_report(talk, TALK_ERROR, "out of memory");
        return false;
    }
    request->tags = tags;
    round->count = MAX(cluster->brokers.count, 0);
    round->calls = talk_get(talk, (size_t)round->count * sizeof(*round->calls));
    if (round->calls == NULL) return false;
    for (int32_t i = 0; i < round->count; i++) {
        const struct describe_cluster_response_describe_cluster_broker *broker =
            &cluster->brokers.items[i];
        if (!talk_has_broker(talk, broker->broker_id))
            talk_learn_broker(talk, broker->broker_id, broker->host, broker->port);
        round->calls[i].to = TALK_BROKER(broker->broker_id);
        round->calls[i].question =
            (struct talk_question){&wire_describe_cluster_request, request, 0, NULL};
        talk_start(talk, &round->calls[i]);
    }
    for (int32_t i = 0; i < round->count; i++)
        (void)talk_finish(talk, &round->calls[i]);
    round->complete = true;
    return true;
}

static struct view tags_of(const struct talk_call *call)
{
    const struct describe_cluster_response *response = call->response;
    return response != NULL ? response->tags : VIEW_EMPTY;
}

/* Reports why each broker without `result` in its response has not done its part. */
static void report_failures(struct talk *talk,
                            struct round *round,
                            bool (*result)(struct view tags))
{
    bool denied = false;
    bool unsupported = false;
    for (const struct talk_call *call = round->calls; call < round->calls + round->count; call++) {
        if (result(tags_of(call))) continue;
        const char *why = call->response == NULL ? call->problem : kafka_error_name(call->error);
        if (call->error == KAFKA_NONE || call->failure == DIAL_LACKING) {
            why = "it runs Apache Kafka, or Dohle 0.7.0 or older";
            unsupported = true;
        }
        denied |= call->error == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
        round->complete = false;
        talk_report(talk, TALK_ERROR, "could not %s the connections of broker %d: %s", round->verb,
                    call->to.number, why);
    }
    if (denied)
        talk_report(talk, TALK_HINT,
                    "a super user can allow it with `dohle acl add User:NAME %s cluster`",
                    round->permission);
    if (unsupported)
        talk_report(
            talk, TALK_HINT,
            "on that broker's machine, `ss -tn` lists connections, and `ss -K dst ADDRESS` closes them");
}

static int compare_rows(const void *left, const void *right)
{
    const struct connections_row *a = left;
    const struct connections_row *b = right;
    int order = view_compare(a->entry.user, b->entry.user);
    if (order == 0) order = view_compare(a->entry.address, b->entry.address);
    if (order == 0) order = view_compare(a->entry.client_id, b->entry.client_id);
    if (order == 0) order = (a->broker > b->broker) - (a->broker < b->broker);
    if (order == 0) order = (a->entry.port > b->entry.port) - (a->entry.port < b->entry.port);
    return order != 0 ? order : view_compare(a->entry.listener, b->entry.listener);
}

/* Returns their number. `rows` may be NULL. */
static size_t read_rows(const struct round *round, struct connections_row *rows)
{
    size_t count = 0;
    for (const struct talk_call *call = round->calls; call < round->calls + round->count; call++) {
        struct connections_row row = {.broker = call->to.number};
        struct reader list;
        if (!client_list_find(tags_of(call), &list)) continue;
        for (; client_entry_next(&list, &row.entry); count++)
            if (rows != NULL) rows[count] = row;
    }
    return count;
}

bool connections_list(struct talk *talk,
                      const struct client_list_request *selection,
                      struct connections_list *out)
{
    struct round round = {.verb = "list", .permission = "describe"};
    *out = (struct connections_list){0};
    if (!ask_all(talk, client_list_request_encode(&talk->arena, selection), &round)) return false;
    report_failures(talk, &round, client_list_present);
    size_t count = read_rows(&round, NULL);
    out->rows = talk_get(talk, count * sizeof(*out->rows));
    if (out->rows == NULL) return false;
    (void)read_rows(&round, out->rows);
    sort_items(out->rows, count, sizeof(*out->rows), compare_rows);
    /* Two shards list a connection that moves from one to the other meanwhile. */
    for (size_t i = 0; i < count; i++)
        if (out->count == 0 || compare_rows(&out->rows[out->count - 1], &out->rows[i]) != 0)
            out->rows[out->count++] = out->rows[i];
    return round.complete;
}

bool connections_close(struct talk *talk,
                       const struct client_close_request *order,
                       struct clients_closed *out)
{
    struct round round = {.verb = "close", .permission = "alter"};
    *out = (struct clients_closed){0};
    if (!ask_all(talk, client_close_request_encode(&talk->arena, order), &round)) return false;
    report_failures(talk, &round, clients_closed_present);
    for (int32_t i = 0; i < round.count; i++) {
        struct clients_closed part = {0};
        (void)clients_closed_read(tags_of(&round.calls[i]), &part);
        out->closed += part.closed;
        out->kept += part.kept;
    }
    return round.complete;
}

const char *connections_last_request(const struct client_entry *entry)
{
    const struct wire_api *api = entry->last_api >= 0 ? wire_api(entry->last_api) : NULL;
    return api != NULL ? api->name : NULL;
}

static struct view null_if_empty(struct view text)
{
    return text.size > 0 ? text : VIEW_NULL;
}

void connections_put_json(struct json_writer *writer, const struct connections_row *row)
{
    const struct client_entry *entry = &row->entry;
    JSON_ELEMENT(writer, JSON_INT("broker", row->broker), JSON_STRING("listener", entry->listener),
                 JSON_NULLABLE("user", entry->logged_in ? entry->user : VIEW_NULL),
                 JSON_STRING("address", entry->address), JSON_INT("port", entry->port),
                 JSON_NULLABLE("clientId", null_if_empty(entry->client_id)),
                 JSON_NULLABLE("software", null_if_empty(entry->software)),
                 JSON_NULLABLE("version", null_if_empty(entry->version)),
                 JSON_NULLABLE("mechanism", null_if_empty(entry->mechanism)),
                 JSON_INT("ageSeconds", entry->age_seconds),
                 JSON_INT("idleSeconds", entry->idle_seconds),
                 JSON_TEXT("lastRequest", connections_last_request(entry)),
                 JSON_BOOL("oldPassword", entry->old_password),
                 JSON_BOOL("delegationToken", entry->has_token), JSON_BOOL("node", entry->of_node));
}
