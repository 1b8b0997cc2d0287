/* registry_locate.c - see registry_locate.h. */
#include "cli/client/registry_locate.h"

#include "admin/tasks/configs.h"
#include "base/reader.h"
#include "core/config.h"
#include "gen/api_versions_request.h"
#include "gen/api_versions_response.h"
#include "gen/describe_configs_request.h"
#include "gen/fetch_request.h"
#include "gen/tags/wall_clock.h"
#include "sys/host_port.h"
#include "text/view_text.h"

enum setting { ADDRESS, SECURITY_LISTENER, PROTOCOL_MAP, SETTING_COUNT };

static const char *const setting_names[SETTING_COUNT] = {"dohle.registry.listener",
                                                         "dohle.registry.security.listener.name",
                                                         "listener.security.protocol.map"};

struct candidate {
    int32_t id;
    struct dial_host host; /* As it is advertised. */
    bool loopback;         /* It was reached at a loopback address. */
    bool local;            /* It was reached at an address of this machine. */
    struct view settings[SETTING_COUNT];
};

static struct registry_location failure(struct talk *talk,
                                        enum registry_state state,
                                        struct view problem)
{
    return (struct registry_location){state, .problem = talk->arena.failed ? "out of memory"
                                                                           : view_string(problem)};
}

/* ---- from a broker's settings to a URL ------------------------------------------------------- */

static struct view protocol_of(const struct candidate *broker)
{
    struct view name = broker->settings[SECURITY_LISTENER], item;
    const char *wanted = name.size > 0 ? view_string(name) : "";
    for (struct view rest = config_list(broker->settings[PROTOCOL_MAP]);
         config_list_next(&rest, &item);)
        if (view_is_ignoring_case(config_trim(view_until(&item, ':')), wanted))
            return config_trim(item);
    return name;
}

static bool resolves_to(const struct dial_host *host, const struct dial_address *address)
{
    struct dial_addresses found;
    if (dial_resolve(host, &found) != 0) return false;
    for (uint32_t i = 0; i < found.count; i++)
        if (dial_same_host(&found.items[i], address)) return true;
    return false;
}

static bool is_wildcard(const struct dial_address *address)
{
    return resolves_to(&(struct dial_host){.name = "0.0.0.0"}, address) ||
           resolves_to(&(struct dial_host){.name = "::"}, address);
}

/* Credentials and client certificates go only to a broker's host or to the one that the user
 * named. A remote broker's loopback address is not this machine's. False: no host qualifies. */
static bool choose_host(const struct talk *talk,
                        const struct candidate *broker,
                        const struct dial_address *bound,
                        struct registry_location *location,
                        struct dial_host *host)
{
    bool wildcard = is_wildcard(bound), here = broker->local && dial_is_loopback(bound);
    const struct dial_host *known = NULL;
    if (wildcard || resolves_to(&broker->host, bound))
        known = &broker->host;
    else if (here && resolves_to(&talk->boot_host, bound))
        known = &talk->boot_host;
    /* A certificate needs the name. Without TLS, a registry on loopback refuses most names. */
    bool by_name = known != NULL && (wildcard || location->https);
    if (by_name) memcpy(host->name, known->name, sizeof(host->name));
    location->loopback = wildcard ? broker->loopback : dial_is_loopback(bound);
    return known != NULL || (here && !location->https && !location->needs_login);
}

static struct registry_location locate_in(struct talk *talk, const struct candidate *broker)
{
    const char *address = view_string(broker->settings[ADDRESS]);
    struct view protocol = protocol_of(broker);
    bool sasl_ssl = view_is_ignoring_case(protocol, "SASL_SSL");
    struct registry_location location = {
        REGISTRY_FOUND, .https = sasl_ssl || view_is_ignoring_case(protocol, "SSL"),
        .needs_login = sasl_ssl || view_is_ignoring_case(protocol, "SASL_PLAINTEXT")};
    struct dial_address bound = {0};
    struct dial_host host;
    char text[DIAL_TEXT_BYTES];
    if (host_port_address(address, &bound.at, &bound.size) < 1 ||
        !dial_host_parse(address, &host) || !choose_host(talk, broker, &bound, &location, &host))
        return failure(
            talk, REGISTRY_UNUSABLE,
            view_format(
                &talk->arena,
                "the schema registry of broker %d listens on %s, which is not an address of its advertised host %s; give --schema-registry URL",
                broker->id, address, broker->host.name));
    dial_host_text(&host, text);
    /* The name comes from the broker, and must not bring other parts of a URL with it. */
    if (strpbrk(text, "/@?#\\, ") != NULL)
        return failure(talk, REGISTRY_UNUSABLE,
                       view_format(&talk->arena, "broker %d advertises the invalid host %s",
                                   broker->id, host.name));
    location.url =
        view_string(view_format(&talk->arena, "%s://%s", location.https ? "https" : "http", text));
    return talk->arena.failed ? failure(talk, REGISTRY_UNUSABLE, VIEW_EMPTY) : location;
}

/* ---- asking ---------------------------------------------------------------------------------- */

static bool may_be_dohle(const struct dial_range *apis)
{
    return apis[wire_fetch_request.api_key].max >= 18;
}

/* Kafka 4.0 removed Fetch v0 to v3, and v18 came later, so no Kafka offers both. */
static bool has_dohle_versions(const struct dial_range *apis)
{
    return may_be_dohle(apis) && apis[wire_fetch_request.api_key].min < 4;
}

/* With dohle.legacy.protocols=false, the versions are Kafka's. But only Dohle returns its time. */
static bool is_dohle(struct talk *talk, int32_t broker, const struct dial_range *apis)
{
    if (!may_be_dohle(apis)) return false;
    if (has_dohle_versions(apis)) return true;
    struct api_versions_request request;
    wire_defaults(&wire_api_versions_request, &request);
    request.client_software_name = VIEW("dohle");
    request.client_software_version = VIEW("1");
    request.tags = WALL_CLOCK_REQUEST;
    const struct api_versions_response *response =
        talk_try(talk, TALK_BROKER(broker),
                 &(struct talk_question){&wire_api_versions_request, &request, 3, NULL});
    return response != NULL && wall_clock_present(response->tags);
}

static void note_distance(int fd, struct candidate *broker)
{
    struct dial_address own = {.size = sizeof(own.at)}, peer = own;
    if (getsockname(fd, (struct sockaddr *)&own.at, &own.size) != 0 ||
        getpeername(fd, (struct sockaddr *)&peer.at, &peer.size) != 0)
        return;
    broker->loopback = dial_is_loopback(&peer);
    broker->local = broker->loopback || dial_same_host(&own, &peer);
}

/* Returns NULL, or the error. A broker leaves out the names that it does not know. */
static const char *read_settings(struct talk *talk, struct candidate *broker)
{
    struct view keys[SETTING_COUNT];
    for (int i = 0; i < SETTING_COUNT; i++)
        keys[i] = view_of_string(setting_names[i]);
    struct describe_configs_request_describe_configs_resource wanted = {
        .resource_type = CONFIGS_BROKER,
        .resource_name = view_format(&talk->arena, "%d", broker->id),
        .configuration_keys.items = keys,
        .configuration_keys.count = SETTING_COUNT};
    struct describe_configs_request request = {.resources.items = &wanted, .resources.count = 1};
    struct talk_question question = {&wire_describe_configs_request, &request, 4, NULL};
    const struct describe_configs_response *response =
        talk_try(talk, TALK_BROKER(broker->id), &question);
    if (response == NULL) return talk->problem;
    int16_t error = talk_error(&question, response);
    if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        return "that needs DescribeConfigs on the cluster";
    if (error != KAFKA_NONE) return kafka_error_name(error);
    for (int32_t i = 0; i < response->results.items->configs.count; i++) {
        const configs_entry *entry = &response->results.items->configs.items[i];
        for (int k = 0; k < SETTING_COUNT; k++)
            if (view_equal(entry->name, keys[k]))
                broker->settings[k] = view_copy(&talk->arena, entry->value);
    }
    return NULL;
}

static struct registry_location ask(struct talk *talk,
                                    const struct metadata_response_metadata_response_broker *row,
                                    enum registry_search search)
{
    struct candidate broker = {.id = row->node_id, .host.port = (uint16_t)row->port};
    struct registry_location location = {.state = REGISTRY_ABSENT};
    (void)snprintf(broker.host.name, sizeof(broker.host.name), "%.*s", VIEW_ARG(row->host));
    const struct dial *dial = talk_try_reach(talk, TALK_BROKER(broker.id));
    const char *problem = dial == NULL ? talk->problem : NULL;
    if (dial != NULL) note_distance(dial->fd, &broker);
    bool like_kafka = dial != NULL ? !is_dohle(talk, broker.id, dial->apis)
                                   : search == REGISTRY_ASK_ONE && !has_dohle_versions(talk->apis);
    /* Kafka would log a denied request that the user never asked for. */
    if (problem == NULL && (!like_kafka || search == REGISTRY_ASK_ALL))
        problem = read_settings(talk, &broker);
    if (problem != NULL && !like_kafka)
        location =
            failure(talk, REGISTRY_UNKNOWN,
                    view_format(&talk->arena,
                                "could not ask broker %d whether it has a schema registry: %s",
                                broker.id, problem));
    else if (broker.settings[ADDRESS].size > 0)
        location = locate_in(talk, &broker);
    return location;
}

/* The index of the broker whose address is most like that of the bootstrap server. */
static int32_t bootstrap_index(const struct talk *talk)
{
    int32_t best = 0, best_score = 0;
    for (int32_t i = 0; i < talk->metadata->brokers.count; i++) {
        const struct metadata_response_metadata_response_broker *row =
            &talk->metadata->brokers.items[i];
        int32_t score = row->port != talk->boot_host.port
                            ? 0
                            : 1 + view_is_ignoring_case(row->host, talk->boot_host.name);
        if (score <= best_score) continue;
        best = i;
        best_score = score;
    }
    return best;
}

struct registry_location registry_locate(struct talk *talk, enum registry_search search)
{
    struct registry_location best = {.state = REGISTRY_ABSENT};
    int32_t first = bootstrap_index(talk), count = talk->metadata->brokers.count;
    int32_t limit = search == REGISTRY_ASK_ONE ? MIN(count, 1) : count;
    if (search == REGISTRY_ASK_ONE && !may_be_dohle(talk->apis)) return best;
    int64_t budget_ms = talk->budget_ms;
    for (int32_t i = 0; i < limit && best.state != REGISTRY_FOUND; i++) {
        struct registry_location next =
            ask(talk, &talk->metadata->brokers.items[(first + i) % count], search);
        if (next.state > best.state) best = next;
    }
    if (search == REGISTRY_ASK_ONE) talk->budget_ms = budget_ms;
    return best;
}
