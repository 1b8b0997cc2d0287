/* clients.c - see clients.h. Each shard walks its own connections in slices. */
#include "broker/activity/clients.h"

#include "broker/api_error.h"
#include "broker/private_operation.h"
#include "broker/security/sasl_node.h"
#include "broker/shard/spread.h"
#include "gen/describe_cluster_request.h"
#include "gen/describe_cluster_response.h"
#include "gen/tags/client_list.h"
#include "net/connection/connection_walk.h"
#include "security/acl_network.h"
#include "security/sasl/sasl.h"
#include "text/out.h"

#define USER_BYTES  1024U
#define ENTRY_BYTES (USER_BYTES + 6 * (1 + UINT8_MAX) + 32) /* Its texts and its numbers. */

#define VISIT_SLICE_UNITS 2
#define CLOSE_SLICE_UNITS 20 /* System calls. */

/* One shard's part of a request. */
struct visit {
    struct connection_walk walk;
    struct client_close_request order; /* A listing has only its selection. */
    struct acl_network network;
    struct arena scratch;
    struct out entries;
    struct clients_closed counts;
    bool closes;
    bool failed; /* Out of memory. */
};

static struct acl_network network_of(struct view address)
{
    return acl_network_parse(address.size > 0 ? address : VIEW("*"));
}

bool clients_is_valid_order(const struct client_close_request *order)
{
    struct acl_network network = network_of(order->address);
    return network.family != ACL_NO_HOST &&
           (network.family != ACL_ANY_HOST || order->user.size > 0 || order->old_password);
}

static bool has_old_password(struct request *request, const struct connection_facts *facts)
{
    struct visit *visit = request->parked;
    if (facts->sasl == NULL) return false;
    bool old = sasl_node_has_old_password(node_of(request->shard), facts->sasl, &visit->scratch);
    visit->failed |= visit->scratch.failed;
    arena_reset(&visit->scratch);
    return old && !visit->failed;
}

static bool is_selected(struct request *request, const struct connection_facts *facts)
{
    const struct visit *visit = request->parked;
    if (visit->order.user.size > 0 && !view_equal(visit->order.user, facts->user)) return false;
    if (visit->network.family != ACL_ANY_HOST) {
        struct acl_network address = acl_network_parse(view_of_string(facts->host));
        if (!acl_host_matches(&visit->network, &address)) return false;
    }
    return !visit->order.old_password || has_old_password(request, facts);
}

static void list_one(struct request *request, const struct connection_facts *facts)
{
    struct visit *visit = request->parked;
    const struct authentication *sasl = facts->sasl;
    uint8_t bytes[ENTRY_BYTES];
    struct client_entry entry = {
        .logged_in = !facts->user.null,
        .old_password = has_old_password(request, facts),
        .has_token = sasl != NULL && sasl->token_authenticated,
        .of_node = facts->of_node,
        .port = facts->port,
        .age_seconds = facts->age_s,
        .idle_seconds = facts->idle_s,
        .last_api = facts->last_api,
        .address = view_of_string(facts->host),
        .listener = view_of_string(facts->listener->name),
        .mechanism = view_of_string(
            sasl != NULL ? sasl_mechanism_name((enum sasl_mechanism)sasl->mechanism) : ""),
        .client_id = facts->client_id,
        .software = facts->software,
        .version = facts->version,
        .user = view_of(facts->user.data, MIN(facts->user.size, USER_BYTES)),
    };
    out_view(&visit->entries, client_entry_put(&entry, bytes, sizeof(bytes)));
}

static void close_one(struct request *request, const struct connection_facts *facts)
{
    struct visit *visit = request->parked;
    if (facts->ending || facts->id == request->connection_id) return;
    if (facts->of_node && !visit->order.include_nodes) {
        visit->counts.kept++;
        return;
    }
    visit->counts.closed++;
    connection_walk_disconnect(facts->connection);
    slice_spend(request->shard, CLOSE_SLICE_UNITS);
}

static void visit_free(struct visit *visit)
{
    connection_walk_end(&visit->walk);
    arena_free(&visit->scratch);
    out_free(&visit->entries);
}

static void respond(struct request *request)
{
    struct visit *visit = request->parked;
    struct describe_cluster_response *response = request_response(request);
    if (visit->closes) connection_walk_note_ended(request->shard, request->arrived_ms);
    if (response != NULL)
        response->tags = visit->closes
                             ? clients_closed_encode(&request->arena, &visit->counts)
                             : client_list_encode(&request->arena, out_so_far(&visit->entries));
    bool made =
        response != NULL && !response->tags.null && !visit->entries.failed && !visit->failed;
    visit_free(visit);
    request->gone = NULL;
    broker_answer(request, response, made);
}

static void visit_some(struct request *request)
{
    struct visit *visit = request->parked;
    struct connection_facts facts;
    while (connection_walk_next(request->shard, &visit->walk, &facts)) {
        if (is_selected(request, &facts)) (visit->closes ? close_one : list_one)(request, &facts);
        slice_spend(request->shard, VISIT_SLICE_UNITS);
        if (request_yield_if_due(request, visit_some)) return;
    }
    respond(request);
}

static void listing_gone(struct request *request)
{
    visit_free(request->parked);
    request_finish(request);
}

static void begin(struct request *request, const struct client_close_request *order, bool closes)
{
    struct shard *shard = request->shard;
    struct acl_network network = network_of(order->address);
    if (closes ? !clients_is_valid_order(order) : network.family == ACL_NO_HOST) {
        api_error_reply(request, KAFKA_INVALID_REQUEST);
        return;
    }
    struct visit *visit = broker_array(request, 1, sizeof(*visit));
    if (visit == NULL) {
        request_close(request, "not enough memory to visit the connections");
        return;
    }
    *visit = (struct visit){.order = *order, .network = network, .closes = closes};
    arena_init(&visit->scratch, shard->mem, 0);
    out_init(&visit->entries, shard->mem);
    connection_walk_begin(shard, &visit->walk);
    request->parked = visit;
    request->gone = closes ? NULL : listing_gone; /* What the audit trail has announced is done. */
    request_yield(request, visit_some);
}

void handle_client_list(struct shard *shard, struct request *request)
{
    const struct describe_cluster_request *in = request->message;
    struct client_list_request selection = {0};
    (void)client_list_request_read(in->tags, &selection);
    begin(request,
          &(struct client_close_request){.old_password = selection.old_password,
                                         .user = selection.user,
                                         .address = selection.address},
          false);
}

void handle_client_close(struct shard *shard, struct request *request)
{
    const struct describe_cluster_request *in = request->message;
    struct client_close_request order = {0};
    (void)client_close_request_read(in->tags, &order);
    begin(request, &order, true);
}

/* ---- merging the shards' responses, on any thread -------------------------------------------- */

void *clients_join_lists(struct spread *spread)
{
    return spread_join_entries(spread, client_list_read, client_list_encode);
}

void *clients_join_counts(struct spread *spread)
{
    struct request *request = spread_request(spread);
    struct clients_closed sum = {0};
    struct describe_cluster_response *response = request_response(request);
    if (response == NULL) return NULL;
    for (uint32_t i = 0; i < request->shard->count; i++) {
        struct clients_closed part;
        *response = *(const struct describe_cluster_response *)spread_response(spread, i);
        if (!clients_closed_read(response->tags, &part)) return response; /* An error. */
        sum.closed += part.closed;
        sum.kept += part.kept;
    }
    response->tags = clients_closed_encode(&request->arena, &sum);
    return request->arena.failed ? NULL : response;
}
