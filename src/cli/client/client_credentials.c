/* client_credentials.c - hands librdkafka what it cannot read itself: Java's stores, JAAS entries
 * and OAuth tokens. */
#include "cli/client/client.h"

#include <errno.h>
#include <openssl/ssl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cli/load.h"
#include "security/sasl/sasl.h"
#include "security/tls/tls.h"
#include "sys/clock.h"

#define TOKEN_LEASE_MS       30000 /* The login caches the token and knows its real lifetime. */
#define TOKEN_EXTENSIONS_MAX 32u

/* ---- TLS ------------------------------------------------------------------------------------- */

/* A memory file keeps the key off the disk. librdkafka's PEM text properties take no chain. */
static enum cli_exit export_part(struct client *client,
                                 rd_kafka_conf_t *conf,
                                 enum tls_part part,
                                 const char *name)
{
    char path[32];
    int fd = memfd_create("dohle-tls", MFD_CLOEXEC);
    int result = fd < 0 ? -errno : tls_context_export(client->security.tls, part, fd);
    if (fd >= 0) client->exports[client->export_count++] = fd;
    if (result == -ENOENT) return CLI_OK;
    if (result != 0)
        return (enum cli_exit)cli_fail(client->cli, CLI_FAILED,
                                       "cannot pass the TLS stores to librdkafka: %s",
                                       strerror(-result));
    (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    return client_set(client, conf, name, path);
}

/* librdkafka can restrict only the suites of TLS 1.2, by OpenSSL's names. */
static enum cli_exit set_suites(struct client *client, rd_kafka_conf_t *conf, const char *suites)
{
    char names[4096], list[4096] = "", *rest = NULL;
    if (suites == NULL || suites[0] == '\0') return CLI_OK;
    if (strncmp(suites, "TLS_", 4) != 0)
        return client_set(client, conf, "ssl.cipher.suites", suites);
    (void)snprintf(names, sizeof(names), "%s", suites);
    for (char *name = strtok_r(names, ", ", &rest); name != NULL;
         name = strtok_r(NULL, ", ", &rest)) {
        size_t used = strlen(list);
        if (strstr(name, "_WITH_") != NULL)
            (void)snprintf(list + used, sizeof(list) - used, "%s:", OPENSSL_cipher_name(name));
    }
    return list[0] == '\0' ? CLI_OK : client_set(client, conf, "ssl.cipher.suites", list);
}

static enum cli_exit set_stores(struct client *client,
                                rd_kafka_conf_t *conf,
                                const struct client_config *config)
{
    bool java = false;
    for (int i = 0; i < TLS_RELOADABLE_COUNT; i++)
        java |= i != TLS_KEY_PASSWORD && client_config_get(config, tls_setting_name(i)) != NULL;
    enum cli_exit code = set_suites(client, conf, client_config_get(config, "ssl.cipher.suites"));
    if (code != CLI_OK || !java) return code;
    code = client_security_open_tls(client->cli, config, &client->arena, &client->security);
    if (code == CLI_OK) code = export_part(client, conf, TLS_PART_KEY, "ssl.key.location");
    if (code == CLI_OK)
        code = export_part(client, conf, TLS_PART_CHAIN, "ssl.certificate.location");
    if (code == CLI_OK && client_config_get(config, "ssl.ca.pem") == NULL)
        code = export_part(client, conf, TLS_PART_TRUST, "ssl.ca.location");
    return code;
}

/* ---- OAUTHBEARER ----------------------------------------------------------------------------- */

/* `message` is the client's first one of RFC 7628: fields NAME=VALUE, separated by 0x01. */
static bool set_token(struct client *client,
                      rd_kafka_t *handle,
                      char *message,
                      char *error,
                      size_t size)
{
    static const char bearer[] = "auth=Bearer ";
    const char *extensions[2 * TOKEN_EXTENSIONS_MAX], *token = "";
    size_t count = 0;
    (void)strsep(&message, "\x01");
    for (char *field; (field = strsep(&message, "\x01")) != NULL;) {
        if (strncmp(field, bearer, strlen(bearer)) == 0) {
            token = field + strlen(bearer);
        } else if (strchr(field, '=') != NULL && count < ARRAY_SIZE(extensions)) {
            extensions[count++] = strsep(&field, "=");
            extensions[count++] = field;
        }
    }
    int64_t until_ms = clock_us(CLOCK_REALTIME) / 1000 + TOKEN_LEASE_MS;
    return client->rd.oauthbearer_set_token(handle, token, until_ms, "dohle", extensions, count,
                                            error, size) == RD_KAFKA_RESP_ERR_NO_ERROR;
}

/* Runs on a thread of the library. */
static void refresh_token(rd_kafka_t *handle, const char *unused, void *opaque)
{
    struct client *client = opaque;
    struct sasl_exchange exchange = {.mechanism = SASL_OAUTHBEARER,
                                     .login = client->security.login,
                                     .thread = SASL_THREAD_BLOCKING,
                                     .wall_ms = clock_us(CLOCK_REALTIME) / 1000};
    char error[256] = "not enough memory", *message = NULL;
    arena_init(&exchange.arena, client->cli->mem, 0);
    if (sasl_step(&exchange, VIEW("")) == SASL_CONTINUE)
        message = arena_get(&exchange.arena, exchange.output.size + 1u);
    else if (exchange.reason != NULL)
        (void)say_bytes(view_of_string(exchange.reason), error, sizeof(error));
    if (message != NULL) memcpy(message, exchange.output.data, exchange.output.size);
    if (message == NULL || !set_token(client, handle, message, error, sizeof(error)))
        (void)client->rd.oauthbearer_set_token_failure(handle, error);
    sasl_exchange_free(&exchange);
}

/* These symbols need librdkafka 1.9, which other uses of the commands do not. */
static enum cli_exit set_oauth(struct client *client,
                               rd_kafka_conf_t *conf,
                               const struct client_config *config)
{
    static const char *const names[] = {"librdkafka.so.1", NULL};
    __typeof__(&rd_kafka_conf_enable_sasl_queue) enable_queue = NULL;
    const struct load_symbol symbols[] = {
        {"rd_kafka_conf_enable_sasl_queue",           &enable_queue               },
        {"rd_kafka_sasl_background_callbacks_enable", &client->start_token_refresh},
    };
    enum cli_exit code =
        load_library(client->cli, names, "librdkafka1", symbols, ARRAY_SIZE(symbols));
    if (code == CLI_OK)
        code = client_security_open_login(client->cli, config, &client->arena, &client->security);
    if (code != CLI_OK) return code;
    enable_queue(conf, 1);
    client->rd.conf_set_oauthbearer_token_refresh_cb(conf, refresh_token);
    return CLI_OK;
}

/* ---- JAAS ------------------------------------------------------------------------------------ */

/* librdkafka puts the keytab and the principal into a shell command for kinit. */
static bool is_shell_safe(const char *text)
{
    return text[strspn(text,
                       "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789@/._+-:")] ==
           '\0';
}

static enum cli_exit set_jaas_option(struct client *client,
                                     rd_kafka_conf_t *conf,
                                     const struct jaas_option *option)
{
    static const char *const names[][2] = {
        {"username",    "sasl.username"             },
        {"password",    "sasl.password"             },
        {"keyTab",      "sasl.kerberos.keytab"      },
        {"principal",   "sasl.kerberos.principal"   },
        {"serviceName", "sasl.kerberos.service.name"},
    };
    const char *value = (const char *)option->value.data;
    if (view_is(option->name, "tokenauth") && strcasecmp(value, "true") == 0)
        return (enum cli_exit)cli_fail(
            client->cli, CLI_USAGE,
            "sasl.jaas.config: this command uses librdkafka, which cannot log in with a delegation token");
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (!view_is(option->name, names[i][0])) continue;
        if (strstr(names[i][1], "kerberos") != NULL && !is_shell_safe(value))
            return (enum cli_exit)cli_fail(
                client->cli, CLI_USAGE,
                "sasl.jaas.config: %s has characters that librdkafka cannot pass to kinit; run kinit and remove the option",
                names[i][0]);
        return client_set(client, conf, names[i][1], value);
    }
    return CLI_OK;
}

static enum cli_exit set_jaas(struct client *client, rd_kafka_conf_t *conf, const char *entry)
{
    struct jaas jaas = jaas_parse_entry(&client->arena, view_of_string(entry));
    if (jaas.error != NULL)
        return (enum cli_exit)cli_fail(client->cli, CLI_USAGE, "sasl.jaas.config: %s", jaas.error);
    enum cli_exit code = CLI_OK;
    if (jaas.modules == JAAS_KERBEROS && jaas_option(&jaas, JAAS_KERBEROS, "keyTab").null)
        code = client_set(client, conf, "sasl.kerberos.min.time.before.relogin", "0");
    for (const struct jaas_option *option = jaas.options; option != NULL && code == CLI_OK;
         option = option->next)
        code = set_jaas_option(client, conf, option);
    return code;
}

enum cli_exit client_credentials_set(struct client *client,
                                     rd_kafka_conf_t *conf,
                                     const struct client_config *config)
{
    enum cli_exit code =
        client_security_uses_tls(config) ? set_stores(client, conf, config) : CLI_OK;
    if (code != CLI_OK || !client_security_uses_sasl(config)) return code;
    if (strcmp(client_security_mechanism(config), "OAUTHBEARER") == 0)
        return client_config_is(config, "enable.sasl.oauthbearer.unsecure.jwt", "true")
                   ? CLI_OK
                   : set_oauth(client, conf, config);
    const char *entry = client_config_get(config, "sasl.jaas.config");
    return entry == NULL ? CLI_OK : set_jaas(client, conf, entry);
}

void client_credentials_free(struct client *client)
{
    while (client->export_count > 0)
        close(client->exports[--client->export_count]);
    client_security_close(&client->security);
    client->start_token_refresh = NULL;
}
