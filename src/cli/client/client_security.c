/* client_security.c - see client_security.h. */
#include "cli/client/client_security.h"

#include <strings.h>
#include <sys/stat.h>

#include "core/config.h"
#include "security/sasl/sasl.h"
#include "security/tls/tls.h"
#include "sys/file.h"

#define PEM_FILE_BYTES (4u * 1024u * 1024u)

bool client_security_uses_tls(const struct client_config *config)
{
    return client_config_is(config, "security.protocol", "SSL") ||
           client_config_is(config, "security.protocol", "SASL_SSL");
}

bool client_security_uses_sasl(const struct client_config *config)
{
    return client_config_is(config, "security.protocol", "SASL_PLAINTEXT") ||
           client_config_is(config, "security.protocol", "SASL_SSL");
}

const char *client_security_mechanism(const struct client_config *config)
{
    const char *name = client_config_get(config, "sasl.mechanism");
    return name != NULL ? name : "GSSAPI";
}

static struct view value_of(const struct client_config *config, const char *name)
{
    const char *value = client_config_get(config, name);
    return value == NULL ? VIEW_NULL : view_of_string(value);
}

/* librdkafka takes each PEM part as text or as a file. */
struct pem_part {
    const char *text, *file;
    enum tls_setting target, type, location, password;
};

static const struct pem_part pem_parts[] = {
    {"ssl.ca.pem",          "ssl.ca.location",          TLS_TRUSTSTORE_CERTIFICATES, TLS_TRUSTSTORE_TYPE,
     TLS_TRUSTSTORE_LOCATION,                                                                                                    TLS_TRUSTSTORE_PASSWORD},
    {"ssl.key.pem",         "ssl.key.location",         TLS_KEYSTORE_KEY,            TLS_KEYSTORE_TYPE,   TLS_KEYSTORE_LOCATION,
     TLS_KEYSTORE_PASSWORD                                                                                                                              },
    {"ssl.certificate.pem", "ssl.certificate.location", TLS_KEYSTORE_CHAIN,          TLS_KEYSTORE_TYPE,
     TLS_KEYSTORE_LOCATION,                                                                                                      TLS_KEYSTORE_PASSWORD  },
};

/* 0 or -errno. */
static int read_pem_part(const struct client_config *config,
                         const struct pem_part *part,
                         struct arena *arena,
                         struct tls_settings *out)
{
    const char *path = client_config_get(config, part->file);
    struct view text = value_of(config, part->text);
    struct stat status;
    bool ca = part->target == TLS_TRUSTSTORE_CERTIFICATES;
    if (text.size == 0) {
        if (path == NULL || path[0] == '\0' || (ca && strcmp(path, "probe") == 0)) return 0;
        bool directory = ca && stat(path, &status) == 0 && S_ISDIR(status.st_mode);
        int result = directory ? 0 : file_read_all(path, PEM_FILE_BYTES, arena, &text);
        if (result != 0) return result;
        if (directory) out->ca_directory = path;
        /* An empty file must be an error, not a way to the system's CAs. */
        if (!directory && text.size == 0) text = VIEW("\n");
    }
    out->values[part->target] = text;
    out->values[part->type] = VIEW("PEM");
    out->values[part->location] = out->values[part->password] = VIEW_NULL;
    return 0;
}

/* Reports the error under the name that the user wrote. */
static enum cli_exit report(struct cli *cli, const struct client_config *config, const char *error)
{
    for (size_t i = 0; i < ARRAY_SIZE(pem_parts); i++) {
        const char *name = tls_setting_name(pem_parts[i].target),
                   *path = client_config_get(config, pem_parts[i].file);
        if (path != NULL && strncmp(error, name, strlen(name)) == 0 && error[strlen(name)] == ':')
            return (enum cli_exit)cli_fail(cli, CLI_USAGE, "%s: %s%s", pem_parts[i].file, path,
                                           error + strlen(name));
    }
    return (enum cli_exit)cli_fail(cli, CLI_USAGE, "%s", error);
}

enum cli_exit client_security_open_tls(struct cli *cli,
                                       const struct client_config *config,
                                       struct arena *arena,
                                       struct client_security *out)
{
    struct tls_settings settings = {.client = true,
                                    .crl_file = client_config_get(config, "ssl.crl.location"),
                                    .trust_any_server = client_config_is(
                                        config, "enable.ssl.certificate.verification", "false")};
    struct view *values = settings.values;
    for (int i = 0; i < TLS_SETTING_COUNT; i++)
        values[i] = value_of(config, tls_setting_name(i));
    for (const struct pem_part *part = pem_parts; part < pem_parts + ARRAY_SIZE(pem_parts);
         part++) {
        int result = read_pem_part(config, part, arena, &settings);
        if (result != 0)
            return (enum cli_exit)cli_fail(cli, CLI_USAGE, "%s: %s: %s", part->file,
                                           client_config_get(config, part->file),
                                           strerror(-result));
        if (values[part->target].size > 0 && values[part->type].null)
            values[part->type] = VIEW("PEM");
    }
    if (view_is(values[TLS_ENDPOINT_IDENTIFICATION], "none"))
        values[TLS_ENDPOINT_IDENTIFICATION] = VIEW("");
    const char *suites = client_config_get(config, "ssl.cipher.suites");
    if (suites != NULL && suites[0] != '\0' && strncmp(suites, "TLS_", 4) != 0) {
        settings.openssl_ciphers = suites;
        values[TLS_CIPHER_SUITES] = VIEW_NULL;
    }
    struct tls_error error;
    if (cli->command != NULL && cli->command->is_kafka_script && settings.ca_directory == NULL &&
        !tls_settings_apply_java(&settings, arena, &error))
        return report(cli, config, error.text);
    out->tls = tls_context_new(&settings, &error);
    return out->tls != NULL ? CLI_OK : report(cli, config, error.text);
}

static struct view look_up(void *context, struct view name)
{
    const struct property *found = properties_find(context, name);
    return found == NULL ? VIEW_NULL : found->value;
}

enum cli_exit client_security_open_login(struct cli *cli,
                                         const struct client_config *config,
                                         struct arena *arena,
                                         struct client_security *out)
{
    struct properties given = config->given;
    struct sasl_settings settings = {.lookup = look_up, .context = &given, .arena = arena};
    out->login = sasl_login_open(&settings, view_of_string(client_security_mechanism(config)));
    if (settings.jaas.shadowed_line > 0)
        cli_warn(cli, JAAS_SHADOWED_FORMAT, settings.jaas.shadowed_line);
    return out->login != NULL ? CLI_OK
                              : (enum cli_exit)cli_fail(cli, CLI_USAGE, "%s", settings.error);
}

/* These replace or restrict the TLS and SASL code of Java or librdkafka, which does not run.
 * Connecting without them could accept a server or an algorithm that the user has ruled out. */
static enum cli_exit check_supported(struct cli *cli, const struct client_config *config)
{
    static const struct {
        const char *name, *built_in;
    } settings[] = {
        {"security.providers",         ""                               },
        {"ssl.curves.list",            ""                               },
        {"ssl.engine.factory.class",
         "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory" },
        {"ssl.engine.id",              ""                               },
        {"ssl.engine.location",        ""                               },
        {"ssl.keymanager.algorithm",   "PKIX,SunX509,NewSunX509"        },
        {"ssl.provider",               "SunJSSE"                        },
        {"ssl.providers",              "default"                        },
        {"ssl.sigalgs.list",           ""                               },
        {"ssl.trustmanager.algorithm", "PKIX,SunPKIX,SunX509,X509,X.509"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
        const char *name = settings[i].name;
        struct view value = value_of(config, name);
        bool applies = client_security_uses_tls(config) ||
                       (client_security_uses_sasl(config) && strncmp(name, "ssl.", 4) != 0);
        if (applies && value.size > 0 &&
            !config_list_has(view_of_string(settings[i].built_in), value))
            return (enum cli_exit)cli_fail(
                cli, CLI_USAGE,
                "the security setting %s is not supported; to connect without it, remove it or give it an empty value",
                name);
    }
    return CLI_OK;
}

enum cli_exit client_security_open(struct cli *cli,
                                   const struct client_config *config,
                                   struct arena *arena,
                                   struct client_security *out)
{
    bool tls = client_security_uses_tls(config), sasl = client_security_uses_sasl(config);
    if (!tls && !sasl && client_config_get(config, "security.protocol") != NULL &&
        !client_config_is(config, "security.protocol", "PLAINTEXT"))
        return (enum cli_exit)cli_fail(
            cli, CLI_USAGE, "security.protocol must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
    enum cli_exit code = check_supported(cli, config);
    if (code == CLI_OK && tls) code = client_security_open_tls(cli, config, arena, out);
    return code == CLI_OK && sasl ? client_security_open_login(cli, config, arena, out) : code;
}
