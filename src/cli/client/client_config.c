/* client_config.c - see client_config.h. */
#include "cli/client/client_config.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>

#include "security/providers.h"
#include "text/nearest.h"

#define CONFIG_FILE_BYTES (1024u * 1024u)

/* Java properties that have no meaning for these commands, as fnmatch patterns. */
/* clang-format off */
static const char *const ignored[] = {
    "*.serializer", "*.deserializer", "auto.include.jmx.reporter", "basic.auth.*", "buffer.memory",
    "bearer.auth.*", "client.dns.lookup", "default.api.timeout.ms", "enable.metrics.push", "exclude.internal.topics",
    "group.protocol", "group.remote.assignor", "interceptor.classes", "max.block.ms",
    "max.poll.records", "metadata.max.idle.ms", "metadata.recovery.*", "metric.reporters",
    "metrics.*", "partitioner.adaptive.*", "partitioner.availability.*", "receive.buffer.bytes",
    "retry.backoff.max.ms", "sasl.login.refresh.*", "schema.registry.*", "send.buffer.bytes",
    "socket.connection.setup.timeout.max.ms", "partitioner.rack.aware",
    "ssl.client.auth", "sasl.kerberos.ticket.renew.*", "config.providers",
    "compression.*.level", /* client.c applies that of the codec in use. */
    "application.id", "auto.register.schemas", "specific.avro.*", "use.latest.version", "*.serde",
    "*.subject.name.strategy", "spring.*", "share.*",
    "ssl.secure.random.implementation", "sasl.kerberos.min.time.before.relogin",
    "ssl.ca.certificate.stores",
};

/* Java properties that librdkafka lacks, with the value that asks for nothing. */
static const char *const neutral[][2] = {
    {"partitioner.class", "org.apache.kafka.clients.producer.internals.DefaultPartitioner"},
    {"partitioner.ignore.keys", "false"},
    {"*.class", ""},
};

/* Properties that client_security.c applies or refuses. librdkafka never gets them. */
static const char *const credentials[] = {
    "security.protocol", "enable.sasl.oauthbearer.unsecure.jwt", "enable.ssl.certificate.verification",
    "sasl.jaas.config", "sasl.login.*", "sasl.mechanism", "sasl.mechanisms", "sasl.username", "sasl.password",
    "sasl.client.callback.handler.class", "sasl.kerberos.keytab", "sasl.kerberos.principal",
    "sasl.kerberos.service.name", "sasl.oauthbearer.*", "ssl.cipher.suites", "ssl.keystore.key",
    "ssl.keystore.type", "ssl.keystore.location", "ssl.keystore.password", "ssl.keystore.certificate.chain",
    "ssl.truststore.type", "ssl.truststore.location", "ssl.truststore.password",
    "ssl.truststore.certificates", "ssl.ca.location", "ssl.ca.pem", "ssl.certificate.location",
    "ssl.certificate.pem", "ssl.crl.location", "ssl.endpoint.identification.algorithm", "ssl.key.location",
    "ssl.key.password", "ssl.key.pem", "ssl.enabled.protocols", "ssl.protocol", "ssl.*manager.algorithm",
    "security.providers", "ssl.provider", "ssl.providers", "ssl.curves.list", "ssl.sigalgs.list",
    "ssl.engine.factory.class", "ssl.engine.id", "ssl.engine.location",
};

/* librdkafka's other properties. They tune `produce` and `consume`, where the library checks them. */
static const char *const tuning[] = {
    "acks", "allow.auto.create.topics", "api.version.*", "auto.commit.*", "auto.offset.reset",
    "batch.num.messages", "batch.size", "broker.address.*", "broker.version.fallback", "builtin.features",
    "check.crcs", "client.id", "client.rack", "client.software.*", "compression.codec", "compression.level",
    "compression.type", "connections.max.idle.ms", "consume.callback.max.messages",
    "coordinator.query.interval.ms", "debug", "delivery.report.only.error", "delivery.timeout.ms",
    "enable.auto.commit", "enable.auto.offset.store", "enable.gapless.guarantee", "enable.idempotence",
    "enable.partition.eof", "enable.random.seed", "enabled_events", "fetch.*.ms", "fetch.*.bytes", "group.id",
    "group.instance.id", "group.protocol.type", "heartbeat.interval.ms", "internal.termination.signal",
    "isolation.level", "linger.ms", "log.connection.close", "log.queue", "log.thread.name", "log_level",
    "max.in.flight", "max.in.flight.requests.per.connection", "max.partition.fetch.bytes",
    "max.poll.interval.ms", "message.*max.bytes", "message.send.max.retries", "message.timeout.ms",
    "metadata.*.ms", "offset.store.*", "partition.assignment.strategy", "partitioner",
    "plugin.library.paths", "produce.offset.report", "queue.buffering.*", "queued.*", "queuing.strategy",
    "receive.message.max.bytes", "reconnect.backoff.*", "request.required.acks", "request.timeout.ms",
    "retries", "retry.backoff.ms", "session.timeout.ms", "socket.*.ms", "socket.*.buffer.bytes",
    "socket.keepalive.enable", "socket.max.fails", "socket.nagle.disable", "statistics.interval.ms",
    "sticky.partitioning.linger.ms", "topic.*", "transaction.timeout.ms", "transactional.id",
};

/* Java's name, librdkafka's name. */
static const char *const renamed[][2] = {
    {"fetch.max.wait.ms", "fetch.wait.max.ms"},
    {"max.request.size", "message.max.bytes"},
};

/* Name, Java's value, librdkafka's value. */
static const char *const revalued[][3] = {
    {"auto.offset.reset", "none", "error"},
    {"batch.size", "0", "1"},
    {"connections.max.idle.ms", "-1", "0"},
};
/* clang-format on */

struct config_reader {
    struct cli *cli;
    struct arena *arena;
    struct client_config *config;
    struct properties *target;
    const char *source; /* For messages. */
};

/* A trimmed, NUL-terminated copy; NULL: out of memory. */
static char *copy_trimmed(struct arena *arena, struct view text)
{
    while (text.size > 0 && isspace(text.data[0]))
        text = view_of(text.data + 1, text.size - 1);
    while (text.size > 0 && isspace(text.data[text.size - 1]))
        text.size--;
    char *copy = arena_get(arena, text.size + 1u);
    if (copy != NULL && text.size > 0) memcpy(copy, text.data, text.size);
    return copy;
}

static enum cli_exit invalid(struct config_reader *r, const char *name, const char *problem)
{
    return (enum cli_exit)cli_fail(r->cli, CLI_USAGE, "%s: %s: %s", r->source, name, problem);
}

static void add(struct config_reader *r, const char *name, const char *value)
{
    assert(r->target->count < r->target->room);
    r->target->items[r->target->count++] =
        (struct property){.name = view_of_string(name), .value = view_of_string(value)};
}

static bool matches_any(const char *const *patterns, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (fnmatch(patterns[i], name, 0) == 0) return true;
    return false;
}
#define MATCHES(patterns, name) matches_any(patterns, ARRAY_SIZE(patterns), name)

static bool is_ignored(const char *name, const char *value)
{
    if (MATCHES(ignored, name)) return true;
    for (size_t i = 0; i < ARRAY_SIZE(neutral); i++)
        if (fnmatch(neutral[i][0], name, 0) == 0 && strcmp(neutral[i][1], value) == 0) return true;
    return false;
}

static void remember(struct properties *given, const char *name, const char *value)
{
    if (strcmp(name, "sasl.mechanisms") == 0) name = "sasl.mechanism";
    const struct property *found = properties_find(given, view_of_string(name));
    uint32_t at = found != NULL ? (uint32_t)(found - given->items) : given->count++;
    assert(at < given->room);
    given->items[at] =
        (struct property){.name = view_of_string(name), .value = view_of_string(value)};
}

/* Adds the property under librdkafka's name, if the library is to get it. */
static enum cli_exit translate(struct config_reader *r, const char *name, const char *value)
{
    if (strcmp(name, "bootstrap.servers") == 0 || strcmp(name, "metadata.broker.list") == 0) {
        r->config->bootstrap = value;
        return CLI_OK;
    }
    /* Ignoring this typo would send the command to another cluster. */
    if (nearest_distance(view_of_string(name), VIEW("bootstrap.servers")) <= 3)
        return invalid(r, name, "unknown property; did you mean bootstrap.servers?");
    if (providers_setting(view_of_string(name)) || MATCHES(credentials, name)) return CLI_OK;
    if (strcmp(name, "sasl.kerberos.kinit.cmd") == 0) { /* The keytab gives new tickets. */
        cli_warn(r->cli, "%s: %s is not supported and has no effect", r->source, name);
        return CLI_OK;
    }
    if (is_ignored(name, value)) return CLI_OK;
    for (size_t i = 0; i < ARRAY_SIZE(renamed); i++)
        if (strcmp(name, renamed[i][0]) == 0) name = renamed[i][1];
    const char *translated = value;
    for (size_t i = 0; i < ARRAY_SIZE(revalued); i++)
        if (strcmp(name, revalued[i][0]) == 0 && fnmatch(revalued[i][1], translated, 0) == 0)
            translated = revalued[i][2];
    add(r, name, translated);
    return CLI_OK;
}

static enum cli_exit translate_all(struct config_reader *r, const struct properties *all)
{
    enum cli_exit code = CLI_OK;
    struct properties *given = &r->config->given;
    if (given->items == NULL) {
        given->room = all->count + (uint32_t)r->cli->given_count + 1;
        given->items = arena_get(r->arena, given->room * sizeof(struct property));
    }
    r->target->room = all->count + 1;
    r->target->items = arena_get(r->arena, r->target->room * sizeof(struct property));
    for (uint32_t i = 0; i < all->count && code == CLI_OK; i++) {
        char *name = copy_trimmed(r->arena, all->items[i].name);
        char *value = copy_trimmed(r->arena, all->items[i].value);
        if (r->target->items == NULL || given->items == NULL || name == NULL || value == NULL)
            return (enum cli_exit)cli_fail(r->cli, CLI_FAILED, "out of memory");
        remember(given, name, value);
        code = translate(r, name, value);
    }
    return code;
}

/* librdkafka's own credentials come from kcat-style files, where a backslash is literal. */
static void escape_credentials(struct out *out, struct view text)
{
    static const char *const names[] = {"sasl.username", "sasl.password", "ssl.key.password"};
    /* Java has the last of these names too. */
    bool java = text.size > 0 && memmem(text.data, text.size, "ssl.keystore.", 13) != NULL;
    bool literal = false, line_start = true;
    for (uint32_t at = 0; at < text.size; at++) {
        uint8_t c = text.data[at];
        for (size_t i = 0; line_start && !literal && i < ARRAY_SIZE(names) - java; i++)
            literal = text.size - at > strlen(names[i]) &&
                      memcmp(text.data + at, names[i], strlen(names[i])) == 0;
        out_repeat(out, (char)c, literal && c == '\\' ? 2 : 1);
        line_start = c == '\n' || c == '\r' || (line_start && isspace(c));
        literal = literal && !line_start;
    }
}

/* As cli_read_text(). A command may read its settings several times, but a pipe such as <(...) has
 * them only the first time. */
static struct view read_text(struct config_reader *r)
{
    static char *pipe_path, *pipe_text;
    struct stat status;
    if (pipe_path != NULL && strcmp(pipe_path, r->source) == 0) return view_of_string(pipe_text);
    bool is_pipe = stat(r->source, &status) == 0 && S_ISFIFO(status.st_mode);
    struct view text = cli_read_text(r->cli, r->source, CONFIG_FILE_BYTES, r->arena);
    if (!is_pipe || text.size == 0 || pipe_text != NULL) return text;
    pipe_text = strndup((const char *)text.data, text.size);
    if (pipe_text != NULL) pipe_path = strdup(r->source);
    return text;
}

static enum cli_exit read_file(struct config_reader *r)
{
    struct properties all = {0};
    struct out escaped;
    uint32_t line = 0;
    struct view text = read_text(r);
    if (text.null) return CLI_FAILED;
    out_init(&escaped, r->cli->mem);
    escape_credentials(&escaped, text);
    enum properties_result result =
        escaped.failed ? PROPERTIES_E_NO_MEMORY
                       : properties_parse(&all, out_so_far(&escaped), r->arena, &line);
    out_free(&escaped);
    if (result == PROPERTIES_OK) {
        const struct property *failed = NULL;
        const char *error = providers_resolve(&all, r->arena, &failed);
        return error != NULL ? invalid(r, (const char *)failed->name.data, error)
                             : translate_all(r, &all);
    }
    return (enum cli_exit)cli_fail(r->cli, CLI_USAGE, "%s:%u: %s", r->source, line,
                                   result == PROPERTIES_E_ESCAPE
                                       ? "invalid \\u escape; write a backslash as \\\\"
                                       : "too many properties");
}

enum cli_exit client_config_read_properties(struct cli *cli,
                                            struct arena *arena,
                                            struct client_config *out)
{
    struct config_reader r = {cli, arena, out, &out->file, cli_value(cli, "client-config")};
    struct property *items = cli_list(cli, cli->given_count, sizeof(*items));
    struct properties given = {.items = items, .room = (uint32_t)cli->given_count};
    const char *text = getenv("DOHLE_BOOTSTRAP");
    const char *file = getenv("DOHLE_CLIENT_CONFIG");
    bool named = text != NULL && *text != '\0';
    bool implied = r.source == NULL && file != NULL && *file != '\0' && !cli_has(cli, "bootstrap");

    if (implied) r.source = file;
    *out = (struct client_config){0};
    enum cli_exit code = r.source == NULL ? CLI_OK : read_file(&r);
    if (code != CLI_OK) return code;
    /* The file's credentials are for its own cluster, not for one that is named elsewhere. */
    if (implied && named && (out->bootstrap == NULL || strcmp(out->bootstrap, text) != 0))
        *out = (struct client_config){0};
    out->ignores_default = r.source == NULL && file != NULL && *file != '\0';
    if (out->bootstrap == NULL) out->bootstrap = named ? text : "localhost:9092";
    r.target = &out->overrides;
    r.source = "--set";
    for (int at = 0; (text = cli_next(cli, "set", &at)) != NULL;) {
        const char *equals = strchr(text, '=');
        if (equals == NULL) return invalid(&r, text, "expected NAME=VALUE");
        items[given.count++] = (struct property){.name = view_of(text, (uint32_t)(equals - text)),
                                                 .value = view_of_string(equals + 1)};
    }
    return translate_all(&r, &given);
}

/* Rewrites the forms that Kafka's clients accept: an empty host is localhost, and only the address
 * counts in NAME://HOST:PORT/PATH. A port alone, which would resolve as an IP address, is on
 * localhost too. NULL: out of memory. */
static const char *normalize_bootstrap(struct arena *arena, const char *list)
{
    struct out out;
    out_init(&out, arena->mem);
    for (const char *at = list; *at != '\0';) {
        size_t size = strcspn(at, ", ");
        const char *end = at + size, *scheme = memmem(at, size, "://", 3);
        const char *host = scheme != NULL ? scheme + 3 : at;
        const char *path = scheme != NULL ? memchr(host, '/', (size_t)(end - host)) : NULL;
        int host_size = (int)((path != NULL ? path : end) - host);
        bool port_only = host[0] == ':' && host_size > 1 &&
                         strspn(host + 1, "0123456789") == (size_t)host_size - 1;
        const char *implied = port_only ? "localhost" : "";
        if (host_size > 0 && host_size <= 5 && host[0] != '0' &&
            strspn(host, "0123456789") == (size_t)host_size)
            implied = "localhost:";
        int separators = (int)strspn(end, ", ");
        out_format(&out, "%s%.*s%.*s", implied, host_size, host, separators, end);
        at = end + separators;
    }
    const char *result = out.failed ? NULL : copy_trimmed(arena, out_so_far(&out));
    out_free(&out);
    return result;
}

enum cli_exit client_config_read(struct cli *cli, struct arena *arena, struct client_config *out)
{
    enum cli_exit code = client_config_read_properties(cli, arena, out);
    if (cli_has(cli, "bootstrap")) out->bootstrap = cli_value(cli, "bootstrap");
    if (code != CLI_OK) return code;
    const char *servers = normalize_bootstrap(arena, out->bootstrap);
    if (servers == NULL) return (enum cli_exit)cli_fail(cli, CLI_FAILED, "out of memory");
    out->bootstrap = servers;
    /* -b "$UNSET" must not fall back to some other cluster. */
    if (*out->bootstrap == '\0')
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "the list of bootstrap servers is empty");
    return CLI_OK;
}

enum cli_exit client_config_check(struct cli *cli, const struct client_config *config, bool strict)
{
    static bool warned; /* A long-running command reads its settings for each connection. */
    const struct properties *lists[] = {&config->file, &config->overrides};
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        for (uint32_t j = 0; j < lists[i]->count; j++) {
            const char *name = (const char *)lists[i]->items[j].name.data;
            if (MATCHES(tuning, name)) continue;
            if (strict && lists[i] == &config->overrides)
                return (enum cli_exit)cli_fail(cli, CLI_USAGE,
                                               "setting %s: No such configuration property: \"%s\"",
                                               name, name);
            if (!warned) cli_warn(cli, "the client property %s is unknown and has no effect", name);
        }
    warned = true;
    return CLI_OK;
}
