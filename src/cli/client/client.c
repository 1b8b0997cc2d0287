/* client.c - see client.h. */
#include "cli/client/client.h"
#include "sys/clock.h"

#include <inttypes.h>
#include <stdlib.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#include "cli/load.h"
#include "gen/errors.h"
#include "text/nearest.h"

#define CLIENT_TIMEOUT_S  10
#define LOGIN_CHECK_MS    500
#define PROGRESS_EVERY_MS 250
#define PROGRESS_FIRST_MS 500

/* ---- the library ----------------------------------------------------------------------------- */

static enum cli_exit load(struct client *client)
{
    static const char *const names[] = {"librdkafka.so.1", NULL};
    const struct load_symbol symbols[] = {
#define CLIENT_SYMBOL(name) {"rd_kafka_" #name, &client->rd.name},
        CLIENT_SYMBOLS(CLIENT_SYMBOL)
#undef CLIENT_SYMBOL
    };
    return load_library(client->cli, names, "librdkafka1", symbols, ARRAY_SIZE(symbols));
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
    client->login_failed = error == RD_KAFKA_RESP_ERR__AUTHENTICATION;
}

static void on_log(const rd_kafka_t *handle, int level, const char *facility, const char *text)
{
    (void)handle;
    /* Errors also reach on_error. Debug lines exist only with -X debug=. */
    if (level == LOG_DEBUG) fprintf(stderr, "debug: %s: %s\n", facility, text);
}

/* ---- settings -------------------------------------------------------------------------------- */

enum cli_exit client_set(struct client *client,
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

static enum cli_exit set_properties(struct client *client,
                                    rd_kafka_conf_t *conf,
                                    const struct properties *list)
{
    enum cli_exit code = CLI_OK;
    for (uint32_t i = 0; code == CLI_OK && i < list->count; i++)
        code = client_set(client, conf, (const char *)list->items[i].name.data,
                          (const char *)list->items[i].value.data);
    return code;
}

static const char *read_setting(const struct client *client,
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
    return read_setting(client, client->rd.conf(client->handle), name, out);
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
                   read_setting(client, conf, "compression.codec", codec));
    const char *level = client_config_get(&client->config, name);
    if (level == NULL || client_config_get(&client->config, "compression.level") != NULL)
        return CLI_OK;
    return client_set(client, conf, "compression.level", level);
}

/* Without idempotence a retry can duplicate or reorder records. */
static enum cli_exit set_idempotence(struct client *client, rd_kafka_conf_t *conf)
{
    static const char *const conflicts[] = {"enable.idempotence",
                                            "max.in.flight",
                                            "max.in.flight.requests.per.connection",
                                            "queuing.strategy",
                                            "queue.buffering.backpressure.threshold",
                                            "api.version.request"};
    char text[CLIENT_SETTING_BYTES];
    bool enable = client->prefer_idempotence &&
                  strcmp(read_setting(client, conf, "request.required.acks", text), "-1") == 0 &&
                  strcmp(read_setting(client, conf, "message.send.max.retries", text), "0") != 0;
    for (size_t i = 0; i < ARRAY_SIZE(conflicts); i++)
        enable = enable && client_config_get(&client->config, conflicts[i]) == NULL;
    return enable ? client_set(client, conf, "enable.idempotence", "true") : CLI_OK;
}

/* Later sources override earlier ones. */
static enum cli_exit configure(struct client *client,
                               rd_kafka_conf_t *conf,
                               const char *const *settings)
{
    struct client_config config;
    arena_init(&client->arena, client->cli->mem, 0);
    enum cli_exit code = client_config_read(client->cli, &client->arena, &config);
    client->uses_tls = code == CLI_OK && client_security_uses_tls(&config);
    client->uses_sasl = code == CLI_OK && client_security_uses_sasl(&config);
    if (code == CLI_OK) code = client_credentials_set(client, conf, &config);
    if (code == CLI_OK) code = client_set(client, conf, "client.id", "dohle");
    if (code == CLI_OK) code = set_pairs(client, conf, client->defaults);
    if (code == CLI_OK) code = set_properties(client, conf, &config.file);
    if (code == CLI_OK) code = set_pairs(client, conf, settings);
    if (code == CLI_OK) code = set_properties(client, conf, &config.overrides);
    if (code == CLI_OK) code = client_set(client, conf, "bootstrap.servers", config.bootstrap);
    (void)snprintf(client->bootstrap, sizeof(client->bootstrap), "%s", config.bootstrap);
    client->config = config;
    if (code == CLI_OK) code = set_codec_level(client, conf);
    return code == CLI_OK ? set_idempotence(client, conf) : code;
}

static enum cli_exit start_token_refresh(struct client *client)
{
    rd_kafka_error_t *error =
        client->start_token_refresh == NULL ? NULL : client->start_token_refresh(client->handle);
    if (error == NULL) return CLI_OK;
    (void)cli_fail(client->cli, CLI_FAILED, "cannot refresh OAuth tokens: %s",
                   client->rd.error_string(error));
    client->rd.error_destroy(error);
    return CLI_FAILED;
}

enum cli_exit client_open(struct cli *cli,
                          rd_kafka_type_t type,
                          const char *const *settings,
                          struct client *out)
{
    long long timeout_s = CLIENT_TIMEOUT_S;
    char error[512];

    out->cli = cli;
    out->handle = NULL;
    out->reason[0] = '\0';
    enum cli_exit code = cli_integer(cli, "timeout", (struct cli_range){1, 3600}, &timeout_s);
    if (code != CLI_OK) return code;
    out->timeout_ms = (int)timeout_s * 1000;
    code = load(out);
    if (code != CLI_OK) return code;
    rd_kafka_conf_t *conf = out->rd.conf_new();
    code = configure(out, conf, settings);
    if (code != CLI_OK) {
        out->rd.conf_destroy(conf);
        return code;
    }
    out->rd.conf_set_opaque(conf, out);
    out->rd.conf_set_log_cb(conf, on_log);
    out->rd.conf_set_error_cb(conf, on_error);
    if (out->on_delivery != NULL) {
        out->rd.conf_set_dr_msg_cb(conf, out->on_delivery);
        /* The command prints only errors in any case, but it counts the other reports. */
        (void)out->rd.conf_set(conf, "delivery.report.only.error", "false", error, sizeof(error));
    }
    out->handle = out->rd.new(type, conf, error, sizeof(error));
    if (out->handle != NULL) return start_token_refresh(out);
    out->rd.conf_destroy(conf);
    return (enum cli_exit)cli_fail(cli, CLI_FAILED, "could not create the client: %s", error);
}

void client_close(struct client *client)
{
    if (client->handle != NULL) client->rd.destroy(client->handle);
    client->handle = NULL;
    client_credentials_free(client);
    arena_free(&client->arena);
}

/* ---- what went wrong ------------------------------------------------------------------------- */

static bool is_unreachable(rd_kafka_resp_err_t error)
{
    return error == RD_KAFKA_RESP_ERR__TRANSPORT || error == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN ||
           error == RD_KAFKA_RESP_ERR__TIMED_OUT || error == RD_KAFKA_RESP_ERR__RESOLVE ||
           error == RD_KAFKA_RESP_ERR__TIMED_OUT_QUEUE || error == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT;
}

int client_fail(struct client *client,
                const char *what,
                rd_kafka_resp_err_t error,
                const char *detail)
{
    /* Callbacks that wait, for the reason; a consumer's records are not served by this. */
    (void)client->rd.poll(client->handle, 0);
    if (error == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT && client->reason[0] == '\0') {
        cli_fail(client->cli, CLI_FAILED, "%s: not acknowledged within message.timeout.ms", what);
        cli_hint(client->cli, "run `dohle doctor %s --write` to see the broker's error",
                 client->bootstrap);
        return CLI_FAILED;
    }
    if (is_unreachable(error) && client->login_failed)
        return cli_fail(client->cli, CLI_FAILED, "%s: %s", what, client->reason);
    if (is_unreachable(error)) {
        cli_fail(client->cli, CLI_FAILED, "%s: no response from %s in %d s%s%s", what,
                 client->bootstrap, client->timeout_ms / 1000,
                 client->reason[0] == '\0' ? "" : ": ", client->reason);
        cli_hint(client->cli, "run `dohle doctor %s` to diagnose the connection",
                 client->bootstrap);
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

const struct rd_kafka_metadata *client_metadata(struct client *client)
{
    const struct rd_kafka_metadata *metadata = NULL;
    rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR__TRANSPORT;
    /* librdkafka repeats a rejected login until the timeout, so wait for a connection in steps. */
    for (int left_ms = client->timeout_ms;
         left_ms > 0 && is_unreachable(error) && !client->login_failed;) {
        bool connecting = client->uses_sasl && error == RD_KAFKA_RESP_ERR__TRANSPORT;
        int wait_ms = connecting ? MIN(left_ms, LOGIN_CHECK_MS) : left_ms;
        error = client->rd.metadata(client->handle, 1, NULL, &metadata, wait_ms);
        if (error != RD_KAFKA_RESP_ERR_NO_ERROR) (void)client->rd.poll(client->handle, 0);
        left_ms -= wait_ms;
    }
    if (error == RD_KAFKA_RESP_ERR_NO_ERROR) return metadata;
    (void)client_fail(client, "could not fetch metadata", error, NULL);
    if (error == RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE)
        cli_hint(client->cli, "%s may be a controller listener; give a broker's address with -b",
                 client->bootstrap);
    return NULL;
}

int client_run(struct cli *cli,
               rd_kafka_type_t type,
               int (*use)(struct client *client, const struct rd_kafka_metadata *metadata))
{
    struct client client = {0};
    int code = (int)client_open(cli, type, NULL, &client);
    if (code == CLI_OK) {
        const struct rd_kafka_metadata *metadata = client_metadata(&client);
        code = metadata == NULL ? CLI_FAILED : use(&client, metadata);
        if (metadata != NULL) client.rd.metadata_destroy(metadata);
    }
    client_close(&client);
    return code;
}

const rd_kafka_metadata_topic_t *client_topic(struct client *client,
                                              const struct rd_kafka_metadata *metadata,
                                              const char *name)
{
    struct nearest nearest = nearest_to(view_of_string(name));
    for (int i = 0; i < metadata->topic_cnt; i++) {
        const rd_kafka_metadata_topic_t *topic = &metadata->topics[i];
        if (strcmp(topic->topic, name) == 0) return topic;
        nearest_offer(&nearest, topic->topic);
    }
    cli_fail(client->cli, CLI_FAILED, "topic \"%s\" does not exist%s", name,
             client->uses_tls || client->uses_sasl ? ", or this user may not describe it" : "");
    if (nearest.best != NULL) {
        cli_hint(client->cli, "did you mean \"%s\"?", nearest.best);
    } else {
        cli_hint(client->cli,
                 "list topics with `dohle topic list`, or create it with `dohle topic create %s`",
                 name);
    }
    return NULL;
}

/* ---- progress -------------------------------------------------------------------------------- */

const char *client_count_text(uint64_t number, char out[CLIENT_NUMBER_BYTES])
{
    char digits[24];
    int size = snprintf(digits, sizeof(digits), "%" PRIu64, number), at = 0;
    for (int i = 0; i < size; i++) {
        if (i > 0 && (size - i) % 3 == 0) out[at++] = ',';
        out[at++] = digits[i];
    }
    out[at] = '\0';
    return out;
}

const char *client_bytes_text(uint64_t bytes, char out[CLIENT_NUMBER_BYTES])
{
    static const char *const units[] = {"bytes", "KiB", "MiB", "GiB", "TiB"};
    double number = (double)bytes;
    size_t unit = 0;
    while (number >= 1024 && unit + 1 < ARRAY_SIZE(units)) {
        number /= 1024;
        unit++;
    }
    (void)snprintf(out, CLIENT_NUMBER_BYTES, unit == 0 ? "%.0f %s" : "%.1f %s", number,
                   bytes == 1 ? "byte" : units[unit]);
    return out;
}

void client_progress_begin(struct client_progress *progress)
{
    *progress = (struct client_progress){.part = -1};
    progress->on = isatty(STDERR_FILENO) == 1;
    progress->start_ms = clock_now_ms();
    progress->shown_ms = progress->start_ms + PROGRESS_FIRST_MS - PROGRESS_EVERY_MS;
}

void client_progress_tell(struct client_progress *progress)
{
    char records[CLIENT_NUMBER_BYTES], bytes[CLIENT_NUMBER_BYTES], rate[CLIENT_NUMBER_BYTES];
    char part[16] = "";
    if (!progress->on) return;
    int64_t now = clock_now_ms();
    if (now < progress->shown_ms + PROGRESS_EVERY_MS) return;
    progress->shown_ms = now;
    double seconds = (double)(now - progress->start_ms) / 1000;
    if (progress->part >= 0)
        (void)snprintf(part, sizeof(part), "%3.0f%%  ", 100 * MIN(progress->part, 1.0));
    fprintf(stderr, "\r\033[K%s%s records, %s, %s/s", part,
            client_count_text(progress->records, records),
            client_bytes_text(progress->bytes, bytes),
            client_bytes_text((uint64_t)((double)progress->bytes / seconds), rate));
    fflush(stderr);
}

void client_progress_end(struct client_progress *progress)
{
    if (progress->on && progress->shown_ms > progress->start_ms + PROGRESS_FIRST_MS - 1)
        fputs("\r\033[K", stderr);
}
