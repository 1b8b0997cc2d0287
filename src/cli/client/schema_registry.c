/* schema_registry.c - see schema_registry.h. */
#include "cli/client/schema_registry.h"

#include <strings.h>

#include "security/sasl/sasl.h"
#include "serde/registry.h"
#include "text/view_text.h"

#define DECODED_MAX_BYTES (256u << 20)
#define PREFIX            "schema.registry."
#define LOGIN_SOURCE      "basic.auth.credentials.source"
#define USER_INFO         "basic.auth.user.info"
#define TOKEN             "bearer.auth.token"

/* The properties of one registry. */
struct source {
    struct talk *talk;
    const char *url;
    enum { LOGIN_GIVEN, LOGIN_NONE, LOGIN_INHERITED } login;
    const char *user_info; /* With LOGIN_INHERITED; NULL if the login has tokens. */
};

static const char *given(const struct talk *talk, const char *name)
{
    char prefixed[128];
    (void)snprintf(prefixed, sizeof(prefixed), PREFIX "%s", name);
    const char *value = client_config_get(&talk->config, prefixed);
    /* Without the prefix, ssl.* is for the brokers. */
    if (value == NULL && strstr(name, ".auth.") != NULL)
        value = client_config_get(&talk->config, name);
    return value != NULL && *value != '\0' ? value : NULL;
}

static const char *property(void *context, const char *name)
{
    const struct source *source = context;
    if (strcmp(name, "url") == 0) return source->url;
    if (source->login == LOGIN_GIVEN || strstr(name, ".auth.") == NULL)
        return given(source->talk, name);
    return strcmp(name, USER_INFO) == 0 ? source->user_info : NULL;
}

static bool asks_to_inherit(const struct talk *talk)
{
    const char *value = given(talk, LOGIN_SOURCE);
    return value != NULL && strcasecmp(value, "SASL_INHERIT") == 0;
}

/* Returns NULL, or the error. */
static const char *inherit_login(struct source *source)
{
    const struct sasl_login *login = source->talk->security.login;
    source->login = LOGIN_INHERITED;
    if (login == NULL || login->mechanism == SASL_GSSAPI)
        return "the client has no SASL password or token; set " USER_INFO " or " TOKEN;
    struct view token;
    if (login->mechanism == SASL_OAUTHBEARER)
        return sasl_login_token(login, &source->talk->arena, &token);
    source->user_info = view_string(view_format(
        &source->talk->arena, "%.*s:%.*s", VIEW_ARG(login->username), VIEW_ARG(login->password)));
    return source->talk->arena.failed ? "out of memory" : NULL;
}

static struct serde *open_source(struct source *source, struct serde_error *error)
{
    struct serde_options options = {property, source, PREFIX, source->talk->timeout_ms,
                                    DECODED_MAX_BYTES};
    struct serde *serde = serde_new(&options, error);
    if (serde != NULL && source->login == LOGIN_INHERITED && source->user_info == NULL)
        serde_registry_use_tokens(serde, source->talk->security.login);
    return serde;
}

/* ---- a registry that the user names ---------------------------------------------------------- */

static const char *named_url(struct talk *talk)
{
    const char *url = cli_value(talk->cli, "schema-registry");
    return url != NULL ? url : given(talk, "url");
}

bool schema_registry_is_named(struct talk *talk)
{
    return named_url(talk) != NULL;
}

struct serde *schema_registry_open(struct talk *talk)
{
    struct serde_error error = {0};
    struct source source = {talk, named_url(talk), .login = LOGIN_GIVEN};
    const char *problem =
        source.url != NULL && asks_to_inherit(talk) ? inherit_login(&source) : NULL;
    struct serde *serde = problem == NULL ? open_source(&source, &error) : NULL;
    if (problem != NULL)
        (void)cli_fail(talk->cli, CLI_USAGE, LOGIN_SOURCE ": %s", problem);
    else if (serde == NULL)
        (void)cli_fail(talk->cli, CLI_USAGE, "%s", error.text);
    return serde;
}

/* ---- the built-in registry ------------------------------------------------------------------- */

/* Whether the brokers' connections hide the secret from the network, as TLS and SCRAM do. */
static bool brokers_hide_secret(const struct talk *talk)
{
    const struct sasl_login *login = talk->security.login;
    return login != NULL && (talk->security.tls != NULL || login->mechanism == SASL_SCRAM_SHA_256 ||
                             login->mechanism == SASL_SCRAM_SHA_512);
}

/* Returns NULL, or the error. */
static const char *choose_login(struct source *source, const struct registry_location *location)
{
    struct talk *talk = source->talk;
    source->login = location->needs_login ? LOGIN_GIVEN : LOGIN_NONE;
    if (!location->needs_login) return NULL;
    if (asks_to_inherit(talk)) return inherit_login(source);
    if (given(talk, USER_INFO) != NULL || given(talk, TOKEN) != NULL) return NULL;
    if (!location->https && !location->loopback && brokers_hide_secret(talk))
        return "it has no TLS, so the password or token would be sent in clear text; -X " LOGIN_SOURCE
               "=SASL_INHERIT allows that";
    return inherit_login(source);
}

/* Behind a container's port mapping or a tunnel, the port can belong to another registry. Returns
 * NULL, or the error. */
static const char *check_cluster(struct talk *talk, struct serde *serde)
{
    struct serde_response response = serde_registry_call(
        serde, &(struct serde_request){.path = "/v1/metadata/id"}, &talk->arena);
    if (response.problem != NULL) return response.problem;
    const struct json_node *clusters =
        json_tree_get(json_tree_get(response.json, "scope"), "clusters");
    const char *id = json_tree_text(clusters, "kafka-cluster");
    return id != NULL && view_equal(talk->metadata->cluster_id, view_of_string(id))
               ? NULL
               : "that address reaches another registry; give --schema-registry URL";
}

struct schema_registry_found schema_registry_find(struct talk *talk, enum registry_search search)
{
    struct serde_error error = {0};
    /* --schema-registry "$UNSET" must not fall back to some other registry. */
    if (schema_registry_is_named(talk))
        return (struct schema_registry_found){.state = REGISTRY_ABSENT};
    struct registry_location location = registry_locate(talk, search);
    if (location.state != REGISTRY_FOUND)
        return (struct schema_registry_found){location.state, NULL, location.problem};
    struct source source = {.talk = talk, .url = location.url};
    const char *problem = choose_login(&source, &location);
    struct serde *serde = problem == NULL ? open_source(&source, &error) : NULL;
    if (problem == NULL && serde == NULL) problem = error.text;
    if (problem == NULL &&
        !serde_registry_connect_as_broker(serde, talk->security.tls,
                                          client_config_get(&talk->config, "ssl.crl.location")))
        problem = "could not convert the TLS stores to PEM";
    if (problem == NULL) problem = check_cluster(talk, serde);
    if (problem == NULL) return (struct schema_registry_found){REGISTRY_FOUND, serde, NULL};
    serde_free(serde);
    struct view text =
        view_format(&talk->arena, "the cluster's schema registry at %s: %s", location.url, problem);
    return (struct schema_registry_found){REGISTRY_UNUSABLE, NULL,
                                          talk->arena.failed ? "out of memory" : view_string(text)};
}
