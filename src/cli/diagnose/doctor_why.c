/* doctor_why.c - causes and cures, by what failed and by what the addresses look like. */
#include "cli/diagnose/doctor.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <netinet/in.h>
#include <unistd.h>

#include "gen/errors.h"
#include "security/sasl/sasl.h"

/* ---- the diagnosis --------------------------------------------------------------------------- */

/* Begin one; NULL if there is one already (a failure replaces a warning). */
static struct doctor_diagnosis *begin(struct doctor *doctor, const char *hop, const char *kind)
{
    struct doctor_diagnosis *found = &doctor->diagnosis;
    if (found->cause != NULL && !doctor->warned) return NULL;
    *found = (struct doctor_diagnosis){.hop = hop, .kind = kind};
    doctor->warned = false;
    return found;
}

static void change(struct doctor_diagnosis *found, const char *text)
{
    assert(found->change_count < DOCTOR_CHANGES_MAX);
    found->changes[found->change_count++] = text;
}

/* The line that makes a broker advertise the address by which it was reached. */
static const char *advertise_target(struct doctor *doctor)
{
    return doctor_text(doctor,
                       "in the broker's configuration: advertised.listeners=PLAINTEXT://%s "
                       "(KAFKA_ADVERTISED_LISTENERS in a container); if the port is mapped, "
                       "use the host's port",
                       doctor->target_text);
}

/* ---- the target ------------------------------------------------------------------------------ */

/* Does anything listen on the port by the other family's loopback address? */
static bool other_loopback_answers(struct doctor *doctor, struct dial_address *out)
{
    struct dial_host other = {.port = doctor->target.port};
    struct dial_addresses addresses;
    bool six = doctor->target.name[0] != '\0' && strchr(doctor->target.name, ':') != NULL;
    (void)snprintf(other.name, sizeof(other.name), "%s", six ? "127.0.0.1" : "::1");
    if (dial_resolve(&other, &addresses) != 0) return false;
    *out = addresses.items[0];
    int fd = dial_connect(out, doctor->timeout_ms);
    if (fd >= 0) close(fd);
    return fd >= 0;
}

static void why_refused(struct doctor *doctor, const struct doctor_reach *reach)
{
    struct dial_address other;
    if (dial_is_loopback(&reach->address) && other_loopback_answers(doctor, &other)) {
        bool six = other.at.ss_family == AF_INET6;
        struct doctor_diagnosis *found = begin(doctor, "connect", six ? "ipv6-only" : "ipv4-only");
        if (found == NULL) return;
        found->cause = doctor_text(
            doctor, "Nothing listens on %s, but %s accepts: the broker listens on IPv%d only.",
            reach->address.text, other.text, six ? 6 : 4);
        change(found, doctor_text(doctor, "give clients the address that works: %s", other.text));
        change(found, doctor_text(doctor,
                                  "in the broker's configuration: listeners=PLAINTEXT://:%u, which "
                                  "binds IPv4 and IPv6",
                                  doctor->target.port));
        return;
    }
    struct doctor_diagnosis *found = begin(doctor, "connect", "closed-port");
    if (found == NULL) return;
    found->cause = doctor_text(doctor,
                               "Connection refused by %s: the broker is not running, or it "
                               "listens on another port or address.",
                               reach->address.text);
    change(found, "start the broker, or check its log for why it stopped");
    change(found, "compare the port with `listeners` in the broker's configuration");
    change(found, "if it runs in a container: publish the port (-p HOST:CONTAINER) and give "
                  "clients the host's port");
}

void doctor_why_target(struct doctor *doctor, const struct doctor_reach *reach)
{
    struct doctor_diagnosis *found;
    if (reach->error > 0) {
        found = begin(doctor, "resolve", "unknown-name");
        if (found == NULL) return;
        found->cause = doctor_text(doctor, "The host name %s cannot be resolved on this machine.",
                                   doctor->target.name);
        change(found, "check the name for a typo, or use the IP address");
        change(found, "if it is the name of a container: run the client in the same container "
                      "network, or use localhost and the published port");
        return;
    }
    if (reach->error == -ECONNREFUSED) {
        why_refused(doctor, reach);
        return;
    }
    found = begin(doctor, "connect", "unreachable");
    if (found == NULL) return;
    found->cause = doctor_text(
        doctor, "Could not connect to %s: %s. There is no route, or packets are dropped.",
        reach->address.text, strerror(-reach->error));
    change(found, "check whether a firewall or security group blocks the port");
    change(found, "if the address is that of a container or of another network: use one that is "
                  "routed from here");
}

/* ---- a connection that answers wrongly ------------------------------------------------------- */

static void why_tls(struct doctor *doctor, const char *hop)
{
    struct doctor_diagnosis *found = begin(doctor, hop, "tls");
    if (found == NULL) return;
    found->cause =
        doctor_text(doctor, "The listener requires TLS: it responds to a TLS handshake and "
                            "closes plaintext connections. A client without TLS is "
                            "disconnected.");
    change(found, "in the client's configuration: security.protocol=SSL (or SASL_SSL), with the "
                  "CA that signed the broker's certificate: ssl.truststore.location (Java), "
                  "ssl.ca.location (librdkafka)");
    change(found, "or use a PLAINTEXT listener of the broker, on another port");
}

struct security_advice {
    const char *kind, *fix;
};

static const struct security_advice tls_advice[] = {
    [TLS_PROBLEM_OTHER] =
        {"tls-handshake",
                             "see the broker's log; compare ssl.enabled.protocols and ssl.cipher.suites, and check whether ssl.client.auth requires a client certificate"           },
    [TLS_PROBLEM_NOT_TLS] =
        {"tls-unused",
                             "use the port of an SSL or SASL_SSL listener, or the listener's own security.protocol"                                                                 },
    [TLS_PROBLEM_EXPIRED] =
        {"tls-expired",
                             "put a renewed certificate in the broker's keystore; also check this machine's clock"                                                                  },
    [TLS_PROBLEM_HOST_NAME] =
        {"tls-host-name",
                             "use a name of the certificate in bootstrap.servers and advertised.listeners, or issue a certificate with this host as a subject alternative name"     },
    [TLS_PROBLEM_UNKNOWN_CA] =
        {"tls-unknown-ca",
                             "add the CA to ssl.truststore.location (Java) or ssl.ca.location (librdkafka); intermediate CAs belong in the broker's keystore"                       },
    [TLS_PROBLEM_CLIENT_CERTIFICATE] =
        {"tls-client-certificate",
                             "use a valid certificate from a CA that the broker trusts: ssl.keystore.location (Java), or ssl.certificate.location and ssl.key.location (librdkafka)"},
};

static struct security_advice security_advice_for(const struct dial *dial, enum dial_result result)
{
    switch (result) {
    case DIAL_TLS_FAILED: return tls_advice[dial->tls_problem];
    case DIAL_SASL_UNUSED:
        return (struct security_advice){
            "sasl-unused", "use the port of a SASL listener, or a security.protocol without SASL"};
    case DIAL_SASL_MECHANISM:
        return (struct security_advice){
            "sasl-mechanism",
            "set sasl.mechanism to one that is offered, or add it to the broker's sasl.enabled.mechanisms"};
    case DIAL_SASL_FAILED:
        if (dial->security->login->mechanism == SASL_OAUTHBEARER)
            return (struct security_advice){
                "sasl-credentials",
                "check the token endpoint, the client id and the client secret; if the broker rejected the token, its log says why"};
        return (struct security_advice){
            "sasl-credentials",
            "check the credentials in sasl.jaas.config (Java), or sasl.username and sasl.password (librdkafka); the broker's log has the details"};
    default: return (struct security_advice){0};
    }
}

/* False: the failure is not one of TLS or SASL. */
static bool why_security(struct doctor *doctor,
                         const char *hop,
                         const struct dial *dial,
                         enum dial_result result)
{
    struct security_advice advice = security_advice_for(dial, result);
    if (advice.kind == NULL) return false;
    struct doctor_diagnosis *found = begin(doctor, hop, advice.kind);
    if (found == NULL) return true;
    found->cause = doctor_text(doctor, "The server %s.", dial_result_text(dial, result));
    change(found, advice.fix);
    return true;
}

void doctor_why_answer(struct doctor *doctor,
                       const char *hop,
                       const struct dial *dial,
                       enum dial_result result)
{
    if (why_security(doctor, hop, dial, result)) return;
    enum dial_smell smell = dial_smell(dial, &doctor->reached, doctor->timeout_ms);
    if (smell == DIAL_SMELLS_TLS && doctor->security->tls == NULL) {
        why_tls(doctor, hop);
        return;
    }
    struct doctor_diagnosis *found =
        begin(doctor, hop, smell == DIAL_SMELLS_HTTP ? "http" : "answer");
    if (found == NULL) return;
    if (smell == DIAL_SMELLS_HTTP) {
        found->cause = "This is an HTTP server, not a Kafka broker.";
        change(found, "use the port of the Kafka listener, not of a web interface or REST proxy");
    } else if (result == DIAL_SILENT) {
        found->cause = "The connection is accepted, but the request times out: the broker "
                       "hangs or is still starting, or a proxy or port mapping accepts "
                       "connections with no broker behind it.";
        change(found, "check the broker's log, and try connecting from the broker's machine");
    } else if (doctor->security->tls != NULL) {
        found->cause = doctor_text(
            doctor,
            "The server %s, after the TLS handshake. It may have rejected the client certificate or its principal, or use another protocol.",
            dial_result_text(dial, result));
        change(
            found,
            "check the broker's log, and that one of its ssl.principal.mapping.rules matches the subject of the client certificate");
        change(found, "use the port of a client listener of the broker");
    } else {
        found->cause = doctor_text(doctor,
                                   "The server %s. It may be an inter-broker or controller "
                                   "listener, another protocol, or a port mapping whose server is "
                                   "down.",
                                   dial_result_text(dial, result));
        change(found, "use the port of a client listener of the broker");
    }
}

void doctor_why_sasl(struct doctor *doctor, const char *hop, const char *mechanisms)
{
    struct doctor_diagnosis *found = begin(doctor, hop, "sasl");
    if (found == NULL) return;
    found->cause = doctor_text(doctor,
                               "The listener requires SASL authentication; it offers %s. An "
                               "unauthenticated client is disconnected.",
                               mechanisms[0] == '\0' ? "no mechanism" : mechanisms);
    change(found,
           doctor_text(
               doctor,
               "in the client's configuration: security.protocol=%s, sasl.mechanism "
               "(one of these), and user and password (sasl.jaas.config in Java, sasl.username "
               "and sasl.password in librdkafka)",
               doctor->security->tls != NULL ? "SASL_SSL" : "SASL_PLAINTEXT"));
}

/* ---- the advertised address ------------------------------------------------------------------ */

/* One label without a dot, or the twelve hex digits of a container. */
static bool is_container_name(const char *name)
{
    return strchr(name, '.') == NULL && strchr(name, ':') == NULL && strcmp(name, "localhost") != 0;
}

static bool is_private(const struct dial_address *address)
{
    if (address->at.ss_family != AF_INET) return false;
    uint32_t a = ntohl(((const struct sockaddr_in *)&address->at)->sin_addr.s_addr);
    return a >> 24 == 10 || a >> 20 == (172u << 4 | 1u) || a >> 16 == (192u << 8 | 168u);
}

static void changes_for_containers(struct doctor *doctor, struct doctor_diagnosis *found)
{
    change(found, doctor_text(doctor,
                              "give the broker a listener for each side: "
                              "listeners=INSIDE://:9094,OUTSIDE://:9092, "
                              "advertised.listeners=INSIDE://CONTAINER:9094,OUTSIDE://%s, "
                              "listener.security.protocol.map=INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT",
                              doctor->target_text));
    change(found, "or run the client in the container's network");
}

static void why_unknown_name(struct doctor *doctor, const struct doctor_broker *broker)
{
    char at[DIAL_TEXT_BYTES];
    bool container = is_container_name(broker->host.name);
    dial_host_text(&broker->host, at);
    struct doctor_diagnosis *found = begin(doctor, doctor_text(doctor, "broker %d", broker->id),
                                           container ? "container-name" : "advertised-name");
    if (found == NULL) return;
    found->cause = doctor_text(
        doctor,
        "%s works, but broker %d advertises %s, and the host name %s cannot be resolved on "
        "this machine%s. Clients connect to the advertised listener after bootstrapping, so "
        "they hang or fail although the port is open.",
        doctor->target_text, broker->id, at, broker->host.name,
        container ? ": it looks like a container name, which resolves only inside the "
                    "container network"
                  : "");
    change(found, advertise_target(doctor));
    if (container) {
        changes_for_containers(doctor, found);
    } else {
        change(found, doctor_text(doctor, "or add the name to DNS or /etc/hosts"));
    }
}

static void why_refused_there(struct doctor *doctor,
                              const struct doctor_broker *broker,
                              const struct doctor_reach *reach)
{
    char at[DIAL_TEXT_BYTES];
    bool same_host = dial_same_host(&reach->address, &doctor->reached);
    bool other_port = broker->host.port != doctor->target.port;
    bool loopback = dial_is_loopback(&reach->address) && !dial_is_loopback(&doctor->reached);
    dial_host_text(&broker->host, at);
    struct doctor_diagnosis *found = begin(doctor, doctor_text(doctor, "broker %d", broker->id),
                                           loopback                  ? "advertised-localhost"
                                           : same_host && other_port ? "port-mapping"
                                                                     : "advertised-closed");
    if (found == NULL) return;
    if (loopback) {
        found->cause = doctor_text(
            doctor,
            "Broker %d advertises %s, a loopback address that remote clients cannot use; the "
            "broker is on %s.",
            broker->id, at, doctor->reached.text);
    } else if (same_host && other_port) {
        found->cause = doctor_text(
            doctor,
            "You connected to port %u, but broker %d advertises %s, where nothing listens. "
            "This is typical of a container port mapping (-p %u:%u) or port forwarding: the "
            "broker advertises its internal port.",
            doctor->target.port, broker->id, at, doctor->target.port, broker->host.port);
        change(found, doctor_text(doctor, "map the port to the same number: -p %u:%u, and use %u",
                                  broker->host.port, broker->host.port, broker->host.port));
    } else {
        found->cause = doctor_text(doctor,
                                   "Broker %d advertises %s, but the connection is refused: the "
                                   "broker is down, or advertised.listeners is wrong.",
                                   broker->id, at);
        change(found, "check that this broker is running");
    }
    change(found, advertise_target(doctor));
}

void doctor_why_advertised(struct doctor *doctor,
                           const struct doctor_broker *broker,
                           const struct doctor_reach *reach)
{
    char at[DIAL_TEXT_BYTES];
    if (reach->error > 0) {
        why_unknown_name(doctor, broker);
        return;
    }
    if (reach->error == -ECONNREFUSED) {
        why_refused_there(doctor, broker, reach);
        return;
    }
    dial_host_text(&broker->host, at);
    bool inside = is_private(&reach->address);
    bool six = reach->six_failed && !reach->four_failed;
    struct doctor_diagnosis *found = begin(doctor, doctor_text(doctor, "broker %d", broker->id),
                                           inside ? "container-address"
                                           : six  ? "ipv6-only"
                                                  : "advertised-unreachable");
    if (found == NULL) return;
    found->cause = doctor_text(
        doctor, "Broker %d advertises %s, which is unreachable: %s.%s%s", broker->id, at,
        strerror(-reach->error),
        inside ? " It is an address of a private network, perhaps that of containers on another "
                 "machine."
               : "",
        six ? " It has only IPv6 addresses; this machine may have no IPv6." : "");
    change(found, advertise_target(doctor));
    if (inside) changes_for_containers(doctor, found);
}

void doctor_why_one_family(struct doctor *doctor,
                           const char *hop,
                           const struct dial_host *host,
                           const struct doctor_reach *reach)
{
    char at[DIAL_TEXT_BYTES];
    bool six_only = reach->four_failed && !reach->six_failed;
    bool four_only = reach->six_failed && !reach->four_failed;
    if (doctor->diagnosis.cause != NULL) return;
    struct doctor_diagnosis *found = begin(doctor, hop,
                                           six_only    ? "ipv6-only"
                                           : four_only ? "ipv4-only"
                                                       : "some-addresses");
    if (found == NULL) return;
    doctor->warned = true;
    dial_host_text(host, at);
    found->cause =
        doctor_text(doctor,
                    "%s has several addresses and only some work (%s accepts; %s). A client "
                    "that tries only the first, or only IPv%d, fails; others are delayed.",
                    host->name, reach->address.text, reach->refused, six_only ? 4 : 6);
    change(found,
           doctor_text(doctor, "give clients the address that works: %s", reach->address.text));
    change(found, doctor_text(doctor,
                              "in the broker's configuration: listeners=PLAINTEXT://:%u, which "
                              "binds IPv4 and IPv6",
                              host->port));
}

void doctor_why_elsewhere(struct doctor *doctor,
                          const struct doctor_broker *broker,
                          struct view cluster_id)
{
    char at[DIAL_TEXT_BYTES];
    dial_host_text(&broker->host, at);
    struct doctor_diagnosis *found =
        begin(doctor, doctor_text(doctor, "broker %d", broker->id), "other-cluster");
    if (found == NULL) return;
    found->cause =
        doctor_text(doctor,
                    "Broker %d advertises %s, but the broker there has another cluster id "
                    "(%.*s instead of %.*s): clients would use the wrong cluster.",
                    broker->id, at, (int)cluster_id.size, (const char *)cluster_id.data,
                    (int)doctor->cluster_id.size, (const char *)doctor->cluster_id.data);
    change(found, advertise_target(doctor));
}

/* ---- an error of Kafka's --------------------------------------------------------------------- */

void doctor_why_error(struct doctor *doctor, const char *hop, int16_t code, struct view message)
{
    struct doctor_diagnosis *found = begin(doctor, hop, "error");
    if (found == NULL) return;
    bool known = code >= -1 && (uint32_t)(code + 1) < kafka_error_count;
    const struct kafka_error_row *row = &kafka_errors[known ? code + 1 : 0];
    found->cause =
        doctor_text(doctor, "The broker returned %s (%d): %s%s%.*s", row->name, code, row->message,
                    message.null || message.size == 0 ? "" : " Error message: ",
                    message.null ? 0 : (int)message.size, (const char *)message.data);
    if (code == KAFKA_NOT_ENOUGH_REPLICAS || code == KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND) {
        change(
            found,
            "start or repair the replicas that `dohle cluster health` names, and keep the others "
            "running; a lower min.insync.replicas risks acknowledged records");
    } else if (code == KAFKA_TOPIC_AUTHORIZATION_FAILED ||
               code == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
        change(found,
               "grant the principal access with kafka-acls, or use --topic with a topic that "
               "it may write to");
    } else {
        change(found, "check the broker's log at the time of this request");
    }
}
