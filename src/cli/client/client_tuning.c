/* client_tuning.c - see client_tuning.h. */
#include "cli/client/client_tuning.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>

#include "core/config.h"
#include "text/view_text.h"

#define HOUR_MS             3600000
#define DAY_MS              86400000
#define DEFAULT_DELIVERY_MS 300000 /* The library's message.timeout.ms. */
#define ASSIGNORS           "org.apache.kafka.clients.consumer."
#define DEFAULT_ASSIGNORS   "range,roundrobin"

/* Java accepts each value from `java_min` on, and the library those from `min` to `max`. */
static const struct limit {
    const char *java_name;
    int64_t java_min, min, max;
    const char *own_name; /* The library's, if that differs. */
} limits[] = {
    {"auto.commit.interval.ms",               0,         0,                      DAY_MS,          NULL               },
    {"compression.lz4.level",                 1,         1,                      12,              "compression.level"},
    {"compression.zstd.level",                -131072,   -1,                     12,              "compression.level"},
    {"connections.max.idle.ms",               INT64_MIN, 0,                      INT32_MAX,       NULL               },
    {"fetch.max.bytes",                       0,         1000,                   INT32_MAX - 512, NULL               },
    {"fetch.max.wait.ms",                     0,         0,                      300000,          "fetch.wait.max.ms"},
    {"fetch.min.bytes",                       0,         1,                      100000000,       NULL               },
    {"heartbeat.interval.ms",                 0,         1,                      HOUR_MS,         NULL               },
    {"linger.ms",                             0,         0,                      900000,          NULL               },
    {"max.in.flight.requests.per.connection", 1,         1,                      1000000,         NULL               },
    {"max.partition.fetch.bytes",             0,         1,                      1000000000,      NULL               },
    {"max.poll.interval.ms",                  1,         1,                      DAY_MS,          NULL               },
    {"max.request.size",                      0,         1000,                   1000000000,      "message.max.bytes"},
    /* Java refreshes metadata of this age, but the library forgets it. */
    {"metadata.max.age.ms",                   0,         3 * CLIENT_METADATA_MS, DAY_MS,          NULL               },
    {"reconnect.backoff.max.ms",              0,         0,                      HOUR_MS,         NULL               },
    {"reconnect.backoff.ms",                  0,         0,                      HOUR_MS,         NULL               },
    {"request.timeout.ms",                    0,         1,                      900000,          NULL               },
    {"retry.backoff.ms",                      0,         1,                      300000,          NULL               },
    {"session.timeout.ms",                    1,         1,                      HOUR_MS,         NULL               },
    {"socket.connection.setup.timeout.ms",    0,         1000,                   INT32_MAX,       NULL               },
    {"transaction.timeout.ms",                0,         1000,                   INT32_MAX,       NULL               },
};

static const char *replace(struct client *client,
                           const char *name,
                           const char *value,
                           const char *instead)
{
    cli_warn(client->cli, "librdkafka does not support %s=%s, so %s is used", name, value, instead);
    return instead;
}

static const char *fit_number(struct client *client, const struct limit *limit, const char *value)
{
    int64_t number;
    if (!config_parse_int64(view_of_string(value), &number) || number < limit->java_min ||
        (number >= limit->min && number <= limit->max))
        return value;
    struct view nearest =
        view_format(&client->arena, "%" PRId64, number < limit->min ? limit->min : limit->max);
    return replace(client, limit->java_name, value, view_string(nearest));
}

/* As in Java, a list is cooperative only if it has no eager assignor. */
static const char *fit_assignors(struct client *client, const char *name, const char *value)
{
    struct view rest = config_list(view_of_string(value)), item, eager = VIEW_EMPTY;
    bool cooperative = false, lacking = false;
    if (strchr(value, '.') == NULL) return value; /* The library's own names. */
    while (config_list_next(&rest, &item)) {
        const char *own = view_is(item, ASSIGNORS "RangeAssignor")        ? "range"
                          : view_is(item, ASSIGNORS "RoundRobinAssignor") ? "roundrobin"
                                                                          : NULL;
        if (own != NULL)
            eager = view_format(&client->arena, "%.*s%s%s", VIEW_ARG(eager),
                                eager.size > 0 ? "," : "", own);
        else if (view_is(item, ASSIGNORS "CooperativeStickyAssignor"))
            cooperative = true;
        else
            lacking = true;
    }
    const char *fitted = eager.size > 0 ? view_string(eager)
                         : cooperative  ? "cooperative-sticky"
                                        : DEFAULT_ASSIGNORS;
    return lacking ? replace(client, name, value, fitted) : fitted;
}

/* Starting earlier skips no record. Without a group, the setting does not choose the start. */
static const char *fit_reset(struct client *client, const char *name, const char *value)
{
    struct view rest = view_of_string(value);
    if (!view_skip(&rest, "by_duration:")) return value;
    bool has_group = client->on_delivery == NULL && cli_has(client->cli, "group");
    return has_group ? replace(client, name, value, "earliest") : "earliest";
}

const char *client_tuning_adapt(struct client *client, const char *name, const char *value)
{
    if (strcmp(name, "partition.assignment.strategy") == 0)
        return fit_assignors(client, name, value);
    if (strcmp(name, "auto.offset.reset") == 0) return fit_reset(client, name, value);
    for (const struct limit *limit = limits; limit < limits + ARRAY_SIZE(limits); limit++)
        if (limit->own_name == NULL
                ? strcmp(name, limit->java_name) == 0
                : strcmp(name, limit->own_name) == 0 &&
                      client_config_is(&client->talk.config, limit->java_name, value))
            return fit_number(client, limit, value);
    return value;
}

/* ---- conflicts ------------------------------------------------------------------------------- */

static int64_t number_of(const struct client *client, const rd_kafka_conf_t *conf, const char *name)
{
    char text[CLIENT_SETTING_BYTES];
    return strtoll(client_conf_setting(client, conf, name, text), NULL, 10);
}

/* A default changes without a warning. */
static void change(struct client *client,
                   rd_kafka_conf_t *conf,
                   const char *name,
                   int64_t number,
                   const char *cause)
{
    char text[CLIENT_SETTING_BYTES], error[512];
    (void)snprintf(text, sizeof(text), "%" PRId64, number);
    /* After a failure, the library reports the conflict. */
    if (client->rd.conf_set(conf, name, text, error, sizeof(error)) == RD_KAFKA_CONF_OK &&
        client_config_get(&client->talk.config, name) != NULL)
        cli_warn(client->cli, "librdkafka does not support this %s with this %s, so %s is used",
                 name, cause, text);
}

static void raise_to(struct client *client,
                     rd_kafka_conf_t *conf,
                     const char *name,
                     const char *floor_name)
{
    int64_t least = number_of(client, conf, floor_name);
    if (number_of(client, conf, name) < least) change(client, conf, name, least, floor_name);
}

void client_tuning_reconcile(struct client *client, rd_kafka_type_t type, rd_kafka_conf_t *conf)
{
    const struct client_config *config = &client->talk.config;
    raise_to(client, conf, "reconnect.backoff.max.ms", "reconnect.backoff.ms");
    if (type == RD_KAFKA_PRODUCER) {
        int64_t linger_ms = number_of(client, conf, "linger.ms");
        if (linger_ms >= DEFAULT_DELIVERY_MS &&
            client_config_get(config, "delivery.timeout.ms") == NULL &&
            client_config_get(config, "message.timeout.ms") == NULL)
            change(client, conf, "message.timeout.ms", linger_ms + DEFAULT_DELIVERY_MS,
                   "linger.ms");
        return;
    }
    /* A shorter session could be below the broker's minimum. */
    raise_to(client, conf, "max.poll.interval.ms", "session.timeout.ms");
    /* The second one limits only what the client sends. */
    int64_t fetch_bytes = number_of(client, conf, "fetch.max.bytes");
    if (client_config_get(config, "fetch.max.bytes") != NULL &&
        fetch_bytes < number_of(client, conf, "message.max.bytes"))
        change(client, conf, "message.max.bytes", fetch_bytes, "fetch.max.bytes");
}

void client_tuning_warn_without_group(struct client *client, const char *name, const char *value)
{
    /* As fnmatch patterns of NAME=VALUE. */
    /* clang-format off */
    static const char *const quiet[] = {
        /* consume_reader_options() and the admin client apply these. */
        "auto.offset.reset=*", "check.crcs=*", "client.id=*", "client.rack=*", "debug=*", "fetch.max.bytes=*",
        "fetch.message.max.bytes=*", "fetch.min.bytes=*", "fetch.wait.max.ms=*", "isolation.level=*",
        "max.partition.fetch.bytes=*", "receive.message.max.bytes=*",
        /* These ask for what happens anyway. */
        "allow.auto.create.topics=false", "enable.auto.commit=false", "socket.keepalive.enable=true",
        "socket.nagle.disable=true",
        /* These are for `produce`, which may share the file. */
        "acks=*", "batch.*", "compression.*", "delivery.*", "enable.gapless.guarantee=*", "enable.idempotence=*",
        "linger.ms=*", "message.*", "partitioner=*", "queue.buffering.*", "queuing.strategy=*",
        "request.required.acks=*", "retries=*", "sticky.partitioning.linger.ms=*", "transaction*",
    };
    /* clang-format on */
    char setting[2 * CLIENT_SETTING_BYTES];
    (void)snprintf(setting, sizeof(setting), "%s=%s",
                   strncmp(name, "topic.", 6) == 0 ? name + 6 : name, value);
    for (size_t i = 0; i < ARRAY_SIZE(quiet); i++)
        if (fnmatch(quiet[i], setting, 0) == 0) return;
    /* kafka-console-consumer creates the topic itself. */
    if (client->tolerant && strcmp(name, "allow.auto.create.topics") == 0) return;
    cli_warn(client->cli, "the client property %s has no effect without --group", name);
}
