/* client.c - see client.h. */
#include "cli/client/client.h"
#include "cli/stop.h"

#include <errno.h>
#include <netdb.h>
#include <signal.h>
#include <stdlib.h>
#include <syslog.h>
#include <unistd.h>

#include "cli/client/client_tuning.h"
#include "cli/load.h"
#include "client/dial_peers.h"
#include "core/config.h"
#include "gen/errors.h"
#include "gen/init_producer_id_request.h"
#include "sys/clock.h"
#include "sys/host_port.h"
#include "sys/library.h"
#include "sys/platform/platform.h"

#define CHOOSE_ADDRESS_MS        1500 /* For the last address of a name. */
#define SHUTDOWN_LIMIT_S         3
#define FAILED_SHUTDOWN_LIMIT_S  1
#define PRODUCER_ID_WAIT_MAX_MS  30000
#define IDEMPOTENT_IN_FLIGHT_MAX 5
#define IN_FLIGHT_DEFAULT        "1000000" /* librdkafka's, without idempotence. */

/* ---- the library ----------------------------------------------------------------------------- */

static enum cli_exit load(struct client *client)
{
    static const char *const names[] = {"librdkafka.so.1", NULL};
    const struct library_symbol symbols[] = {
#define CLIENT_SYMBOL(name)                                                                        \
    {"rd_kafka_" #name, offsetof(struct client_library, name), LIBRARY_LINKED(rd_kafka_##name)},
        CLIENT_SYMBOLS(CLIENT_SYMBOL)
#undef CLIENT_SYMBOL
    };
    return load_library(client->cli, names, "librdkafka1", symbols, ARRAY_SIZE(symbols),
                        &client->rd);
}

/* Called on the library's threads: the last reason is read when they have nothing to say any more,
 * so a torn text is all that can happen; it always ends. */
static void keep_reason(struct client *client, const char *text)
{
    /* "... failed: Connection refused (after 0ms in state CONNECT)": what is behind is the
     * library's. */
    const char *after = strstr(text, " (after ");
    int size = after == NULL ? (int)strlen(text) : (int)(after - text);
    (void)snprintf(client->reason, sizeof(client->reason), "%.*s", size, text);
}

static void on_error(rd_kafka_t *handle, int error, const char *reason, void *opaque)
{
    (void)handle;
    struct client *client = opaque;
    if (error == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) return;
    keep_reason(client, reason);
}

static void on_log(const rd_kafka_t *handle, int level, const char *facility, const char *text)
{
    (void)handle;
    /* Errors also reach on_error. Debug lines exist only with -X debug=. */
    if (level == LOG_DEBUG) fprintf(stderr, "debug: %s: %s\n", facility, text);
}

static int on_connect(int fd,
                      const struct sockaddr *address,
                      int size,
                      const char *name,
                      void *opaque)
{
    struct client *client = opaque;
    const struct talk *talk = &client->talk;
    if (talk->security.tls != NULL || talk->security.login != NULL)
        return tunnels_connect(&client->tunnels, fd, address, (socklen_t)size, name);
    if (!client_config_is(&talk->config, "socket.keepalive.enable", "false"))
        platform_keep_alive(fd);
    return connect(fd, address, (socklen_t)size) == 0 || errno == EINPROGRESS ? 0 : errno;
}

/* ---- settings -------------------------------------------------------------------------------- */

static enum cli_exit client_set(struct client *client,
                                rd_kafka_conf_t *conf,
                                const char *name,
                                const char *value)
{
    char error[512];
    if (client->rd.conf_set(conf, name, value, error, sizeof(error)) == RD_KAFKA_CONF_OK)
        return CLI_OK;
    return (enum cli_exit)cli_fail(client->cli, CLI_USAGE, "setting %s: %s", name, error);
}

static enum cli_exit set_pairs(struct client *client,
                               rd_kafka_conf_t *conf,
                               const char *const *pairs)
{
    enum cli_exit code = CLI_OK;
    for (; code == CLI_OK && pairs != NULL && *pairs != NULL; pairs += 2)
        code = client_set(client, conf, pairs[0], pairs[1]);
    return code;
}

/* As in Kafka's tools, a file may have properties of other programs. But records must not end up
 * in other partitions than it asks for. */
static enum cli_exit set_properties(struct client *client,
                                    rd_kafka_conf_t *conf,
                                    const struct properties *list)
{
    enum cli_exit code = CLI_OK;
    for (uint32_t i = 0; code == CLI_OK && i < list->count; i++) {
        const char *name = (const char *)list->items[i].name.data;
        const char *value = (const char *)list->items[i].value.data;
        char error[512];
        if (client->own_partitioner && strncmp(name, "partitioner.", 12) == 0) continue;
        value = client_tuning_adapt(client, name, value);
        rd_kafka_conf_res_t result = client->rd.conf_set(conf, name, value, error, sizeof(error));
        bool needed = (list == &client->talk.config.overrides && !client->tolerant) ||
                      (client->on_delivery != NULL && strncmp(name, "partitioner.", 12) == 0);
        if (result == RD_KAFKA_CONF_UNKNOWN && !needed)
            cli_warn(client->cli, "the client property %s is unknown and has no effect", name);
        else if (result != RD_KAFKA_CONF_OK)
            code = (enum cli_exit)cli_fail(client->cli, CLI_USAGE, "setting %s: %s", name, error);
        else if (client->only_settings)
            client_tuning_warn_without_group(client, name, value);
    }
    return code;
}

const char *client_conf_setting(const struct client *client,
                                const rd_kafka_conf_t *conf,
                                const char *name,
                                char out[CLIENT_SETTING_BYTES])
{
    size_t size = CLIENT_SETTING_BYTES;
    if (client->rd.conf_get(conf, name, out, &size) != RD_KAFKA_CONF_OK) out[0] = '\0';
    return out;
}

const char *client_setting(const struct client *client,
                           const char *name,
                           char out[CLIENT_SETTING_BYTES])
{
    return client_conf_setting(client, client->rd.conf(client->handle), name, out);
}

int64_t client_number(const struct client *client, const char *name)
{
    char text[CLIENT_SETTING_BYTES];
    return strtoll(client_setting(client, name, text), NULL, 10);
}

/* Java has a level for each codec, librdkafka one for all. */
static enum cli_exit set_codec_level(struct client *client, rd_kafka_conf_t *conf)
{
    char codec[CLIENT_SETTING_BYTES], name[2 * CLIENT_SETTING_BYTES];
    (void)snprintf(name, sizeof(name), "compression.%s.level",
                   client_conf_setting(client, conf, "compression.codec", codec));
    const char *level = client_config_get(&client->talk.config, name);
    if (level == NULL || client_config_get(&client->talk.config, "compression.level") != NULL)
        return CLI_OK;
    return client_set(client, conf, "compression.level",
                      client_tuning_adapt(client, "compression.level", level));
}

static bool has_in_flight_limit(const struct client_config *config)
{
    return client_config_get(config, "max.in.flight.requests.per.connection") != NULL ||
           client_config_get(config, "max.in.flight") != NULL;
}

static bool settings_allow_idempotence(const struct client *client, const rd_kafka_conf_t *conf)
{
    static const char *const conflicts[] = {"enable.idempotence", "queuing.strategy",
                                            "queue.buffering.backpressure.threshold",
                                            "api.version.request"};
    const struct client_config *config = &client->talk.config;
    char text[CLIENT_SETTING_BYTES];
    for (size_t i = 0; i < ARRAY_SIZE(conflicts); i++)
        if (client_config_get(config, conflicts[i]) != NULL) return false;
    if (has_in_flight_limit(config) &&
        strtol(client_conf_setting(client, conf, "max.in.flight", text), NULL, 10) >
            IDEMPOTENT_IN_FLIGHT_MAX)
        return false;
    /* The effective values also cover the names with the prefix "topic.". */
    return strcmp(client_conf_setting(client, conf, "request.required.acks", text), "-1") == 0 &&
           strcmp(client_conf_setting(client, conf, "queuing.strategy", text), "lifo") != 0 &&
           strcmp(client_conf_setting(client, conf, "message.send.max.retries", text), "0") != 0;
}

/* The library sends nothing until it has a producer id. But a cluster that has no quorum, or denies
 * IdempotentWrite, can still take records without one. Returns the error code. */
static int16_t probe_producer_id(struct talk *talk)
{
    struct init_producer_id_request request;
    wire_defaults(&wire_init_producer_id_request, &request);
    request.transactional_id = VIEW_NULL;
    struct talk_call call = {.timeout_ms = MIN(talk->timeout_ms / 2, PRODUCER_ID_WAIT_MAX_MS),
                             .repeat = TALK_REPEAT_ALWAYS,
                             .retries_errors = true};
    call.question = (struct talk_question){&wire_init_producer_id_request, &request, 4, NULL};
    (void)talk_try_call(talk, &call);
    if (call.failure == DIAL_SILENT) return KAFKA_REQUEST_TIMED_OUT;
    return call.error;
}

/* Without idempotence a retry can duplicate or reorder records. */
static enum cli_exit set_idempotence(struct client *client, rd_kafka_conf_t *conf)
{
    int16_t error = KAFKA_NONE;
    if (client->idempotence == CLIENT_IDEMPOTENCE_OFF || !settings_allow_idempotence(client, conf))
        return CLI_OK;
    if (client->idempotence == CLIENT_IDEMPOTENCE_IF_AVAILABLE)
        error = probe_producer_id(&client->talk);
    if (error == KAFKA_NONE) return client_set(client, conf, "enable.idempotence", "true");
    cli_warn(
        client->cli,
        "the cluster gave no producer id (%s), so a retry can store a record twice; -X enable.idempotence=true fails instead",
        kafka_error_name(error));
    return CLI_OK;
}

/* A broker recognizes duplicates of the last five batches of each partition, and librdkafka keeps
 * within that. But with idempotence it also allows only five requests per connection, each for one
 * partition, so 1,000 partitions would take 200 round trips.
 *
 * No setting lifts that second limit. This interceptor does, although the library declares `conf`
 * constant: it runs after the settings are validated, and before any thread reads them. */
static rd_kafka_resp_err_t lift_in_flight_limit(rd_kafka_t *handle,
                                                const rd_kafka_conf_t *conf,
                                                void *opaque,
                                                char *error,
                                                size_t error_bytes)
{
    const struct client *client = opaque;
    if (!has_in_flight_limit(&client->talk.config))
        (void)client->rd.conf_set((rd_kafka_conf_t *)(uintptr_t)conf, "max.in.flight",
                                  IN_FLIGHT_DEFAULT, error, error_bytes);
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

/* Later sources override earlier ones. */
static enum cli_exit configure(struct client *client,
                               rd_kafka_conf_t *conf,
                               const char *const *settings)
{
    const struct client_config *config = &client->talk.config;
    enum cli_exit code = client_set(client, conf, "client.id",
                                    client->default_id != NULL ? client->default_id : "dohle");
    if (code == CLI_OK) code = set_pairs(client, conf, client->defaults);
    if (code == CLI_OK) code = set_properties(client, conf, &config->file);
    if (code == CLI_OK) code = set_pairs(client, conf, settings);
    if (code == CLI_OK) code = set_properties(client, conf, &config->overrides);
    return code == CLI_OK ? set_codec_level(client, conf) : code;
}

/* The library gets the one bootstrap server that has responded. */
static enum cli_exit connect_admin(struct client *client, rd_kafka_conf_t *conf)
{
    char address[DIAL_TEXT_BYTES];
    enum cli_exit code = talk_connect(&client->talk, true);
    if (code == CLI_OK) code = set_idempotence(client, conf);
    dial_host_text(&client->talk.boot_host, address);
    if (code != CLI_OK || client->only_settings) return code;
    return client_set(client, conf, "bootstrap.servers", address);
}

/* The library would try the addresses in a random order, each until its timeout. So a connection of
 * our own finds one that works. 0 with that address first, or a getaddrinfo() code. */
static int order_addresses(const struct talk *talk,
                           const struct dial_host *host,
                           struct dial_addresses *out)
{
    int code = dial_peers_resolve(host, out);
    if (code != 0 || out->count == 1) return code;
    int timeout_ms = CHOOSE_ADDRESS_MS + (int)(out->count - 1) * DIAL_NEXT_ADDRESS_MS;
    struct dial dial = {.fd = -1,
                        .mem = talk->mem,
                        .security = &talk->security,
                        .client_id = client_config_get(&talk->config, "client.id"),
                        .deadline_ms = clock_now_ms() + timeout_ms};
    if (dial_reach(&dial, host, timeout_ms) == NULL) dial_close(&dial);
    return dial_peers_resolve(host, out);
}

/* The signature is the library's. Without hints, it frees an earlier result. */
static int on_resolve(const char *host,
                      const char *port,
                      const struct addrinfo *hints,
                      struct addrinfo **found,
                      void *opaque)
{
    if (hints == NULL) {
        freeaddrinfo(*found);
        return 0;
    }
    const struct client *client = opaque;
    struct dial_addresses all;
    struct dial_host broker = {.port = (uint16_t)host_port_number(view_of_string(port))};
    (void)snprintf(broker.name, sizeof(broker.name), "%s", host != NULL ? host : "localhost");
    int code = order_addresses(&client->talk, &broker, &all);
    struct addrinfo numeric = *hints; /* It keeps broker.address.family. */
    numeric.ai_flags = AI_NUMERICHOST;
    for (uint32_t i = 0; i < all.count; i++) {
        char text[DIAL_TEXT_BYTES];
        code = getnameinfo((const struct sockaddr *)&all.items[i].at, all.items[i].size, text,
                           sizeof(text), NULL, 0, NI_NUMERICHOST);
        if (code == 0) code = getaddrinfo(text, port, &numeric, found);
        if (code == 0) break;
    }
    return code;
}

/* Versions of the library that lack the callback resolve names by themselves. */
static void set_resolver(rd_kafka_conf_t *conf)
{
    struct functions {
        LIBRARY_POINTER(rd_kafka_conf_set_resolve_cb)
    } library;
    static const struct library_symbol symbols[] = {LIBRARY_SYMBOL(rd_kafka_conf_set_resolve_cb)};
    if (library_load("librdkafka.so.1", symbols, ARRAY_SIZE(symbols), &library) == NULL)
        library.rd_kafka_conf_set_resolve_cb(conf, on_resolve);
}

/* The library refuses a list that mixes this assignor with eager ones. */
static bool is_cooperative(const struct client *client, const rd_kafka_conf_t *conf)
{
    char text[CLIENT_SETTING_BYTES];
    return strstr(client_conf_setting(client, conf, "partition.assignment.strategy", text),
                  "cooperative-sticky") != NULL;
}

bool client_starts_at_end(const struct client *client, const rd_kafka_conf_t *conf)
{
    char text[CLIENT_SETTING_BYTES];
    return config_list_has(
        VIEW("largest,latest,end"),
        view_of_string(client_conf_setting(client, conf, "auto.offset.reset", text)));
}

/* Without this callback, a cooperative member would close without a LeaveGroup request. */
static void on_rebalance(rd_kafka_t *handle,
                         rd_kafka_resp_err_t event,
                         rd_kafka_topic_partition_list_t *partitions,
                         void *opaque)
{
    struct client *client = opaque;
    bool assigns = event == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;
    rd_kafka_resp_err_t code;
    if (assigns && client->on_assignment != NULL) client->on_assignment(client, partitions);
    if (is_cooperative(client, client->rd.conf(handle))) {
        rd_kafka_error_t *error = assigns ? client->rd.incremental_assign(handle, partitions)
                                          : client->rd.incremental_unassign(handle, partitions);
        code = client->rd.error_code(error);
        if (error != NULL) client->rd.error_destroy(error);
    } else {
        code = client->rd.assign(handle, assigns ? partitions : NULL);
    }
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR)
        cli_warn(client->cli, "could not apply the group's assignment: %s",
                 client->rd.err2str(code));
}

void client_leave_group(struct client *client)
{
    /* A cooperative member without partitions leaves only if it unsubscribes first. */
    if (is_cooperative(client, client->rd.conf(client->handle)))
        (void)client->rd.unsubscribe(client->handle);
    (void)client->rd.consumer_close(client->handle);
}

enum cli_exit client_open(struct cli *cli,
                          rd_kafka_type_t type,
                          const char *const *settings,
                          struct client *out)
{
    char error[512];
    out->cli = cli;
    arena_init(&out->arena, cli->mem, 0);
    tunnels_init(&out->tunnels, &out->talk);
    enum cli_exit code = talk_configure(cli, &out->talk);
    if (code == CLI_OK) code = load(out);
    if (code != CLI_OK) return code;
    rd_kafka_conf_t *conf = out->rd.conf_new();
    code = configure(out, conf, settings);
    if (code == CLI_OK) client_tuning_reconcile(out, type, conf);
    if (code == CLI_OK) code = connect_admin(out, conf);
    if (code != CLI_OK) {
        out->rd.conf_destroy(conf);
        return code;
    }
    set_resolver(conf);
    out->rd.conf_set_opaque(conf, out);
    out->rd.conf_set_log_cb(conf, on_log);
    out->rd.conf_set_error_cb(conf, on_error);
    out->rd.conf_set_connect_cb(conf, on_connect);
    if (!client_starts_at_end(out, conf)) out->on_assignment = NULL;
    if (type == RD_KAFKA_CONSUMER && (out->on_assignment != NULL || is_cooperative(out, conf)))
        out->rd.conf_set_rebalance_cb(conf, on_rebalance);
    if (out->on_delivery != NULL) {
        out->rd.conf_set_dr_msg_cb(conf, out->on_delivery);
        (void)out->rd.conf_interceptor_add_on_new(conf, "dohle", lift_in_flight_limit, out);
        /* The command prints only errors in any case, but it counts the other reports. */
        (void)out->rd.conf_set(conf, "delivery.report.only.error", "false", error, sizeof(error));
    }
    out->handle = out->rd.new(type, conf, error, sizeof(error));
    if (out->handle != NULL) return CLI_OK;
    out->rd.conf_destroy(conf);
    return (enum cli_exit)cli_fail(cli, CLI_FAILED, "could not create the client: %s", error);
}

static volatile sig_atomic_t exit_code;

static void exit_now(int signal_number)
{
    (void)signal_number;
    cli_stop_raise();
    _exit(exit_code);
}

int client_limit_shutdown(struct client *client, int code)
{
    enum cli_exit flushed = cli_flush(client->cli);
    exit_code = code != CLI_OK ? code : (int)flushed;
    (void)fflush(NULL);
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = exit_now}, NULL);
    alarm(exit_code == CLI_OK || cli_stop_signal != 0 ? SHUTDOWN_LIMIT_S : FAILED_SHUTDOWN_LIMIT_S);
    return exit_code;
}

void client_close(struct client *client)
{
    if (client->handle != NULL) client->rd.destroy(client->handle);
    client->handle = NULL;
    tunnels_wait(&client->tunnels);
    alarm(0);
    talk_close(&client->talk);
    arena_free(&client->arena);
}

/* ---- what went wrong ------------------------------------------------------------------------- */

static bool is_unreachable(rd_kafka_resp_err_t error)
{
    return error == RD_KAFKA_RESP_ERR__TRANSPORT || error == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN ||
           error == RD_KAFKA_RESP_ERR__TIMED_OUT || error == RD_KAFKA_RESP_ERR__RESOLVE ||
           error == RD_KAFKA_RESP_ERR__TIMED_OUT_QUEUE;
}

const char *client_reason(struct client *client)
{
    static char text[sizeof(client->reason) + 2];
    (void)tunnels_problem(&client->tunnels, client->reason, sizeof(client->reason));
    (void)snprintf(text, sizeof(text), "%s%s", client->reason[0] == '\0' ? "" : ": ",
                   client->reason);
    return text;
}

int client_fail(struct client *client,
                const char *what,
                rd_kafka_resp_err_t error,
                const char *detail)
{
    const char *servers = client->talk.config.bootstrap;
    if (error == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT) {
        cli_fail(client->cli, CLI_FAILED, "%s: not acknowledged within message.timeout.ms%s", what,
                 client_reason(client));
        cli_hint(client->cli, "run `dohle doctor %s --write` to see the broker's error", servers);
        return CLI_FAILED;
    }
    if (is_unreachable(error)) {
        cli_fail(client->cli, CLI_FAILED, "%s: no response from %s in %d s%s", what, servers,
                 client->talk.timeout_ms / 1000, client_reason(client));
        cli_hint(
            client->cli,
            "run `dohle doctor %s` to diagnose the connection, with any -F or -X options of this command",
            servers);
        return CLI_FAILED;
    }
    int code = (int)error;
    if (code > 0 && (uint32_t)(code + 1) < kafka_error_count) {
        const struct kafka_error_row *row = &kafka_errors[code + 1];
        return cli_fail(client->cli, CLI_FAILED, "%s: %s (%s)", what,
                        detail != NULL && *detail != '\0' ? detail : row->message, row->name);
    }
    return cli_fail(client->cli, CLI_FAILED, "%s: %s", what,
                    detail != NULL && *detail != '\0' ? detail : client->rd.err2str(error));
}

struct talk_call client_call(struct client *client, struct arena *arena)
{
    int64_t socket_ms = client_number(client, "socket.timeout.ms");
    arena_reset(arena);
    client->talk.frame_max = (uint32_t)client_number(client, "receive.message.max.bytes");
    return (struct talk_call){.arena = arena,
                              .timeout_ms = MIN(socket_ms, client->talk.timeout_ms),
                              .retry_ms = client->talk.timeout_ms,
                              .backoff_ms = (int32_t)client_number(client, "retry.backoff.ms")};
}

rd_kafka_resp_err_t client_call_error(struct client *client, const struct talk_call *call)
{
    if (call->failure == DIAL_LACKING) return RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE;
    if (call->state == TALK_RESPONDED || call->error != KAFKA_NETWORK_EXCEPTION)
        return (rd_kafka_resp_err_t)call->error;
    (void)snprintf(client->reason, sizeof(client->reason), "%.500s", call->problem);
    return RD_KAFKA_RESP_ERR__TRANSPORT;
}
