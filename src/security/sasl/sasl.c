/* sasl.c - builds profiles and logins, and passes each step to its mechanism. */
#include "security/sasl/inside.h"
#include "security/sasl/kerberos.h"
#include "security/sasl/oauth.h"
#include "sys/clock.h"
#include "text/out.h"

/* Unless sasl.server.max.receive.size is set. Active Directory's tickets stay below 48,000. */
#define TOKEN_MAX_BYTES (64u * 1024u)
#define USER_MAX_BYTES  4096u
#define ROUNDS_MAX      8u

static const struct {
    const char *name;
    sasl_stepper *server, *client;
} mechanisms[SASL_MECHANISMS] = {
    {"PLAIN",         plain_server_step,    plain_client_step   },
    {"SCRAM-SHA-256", scram_server_step,    scram_client_step   },
    {"SCRAM-SHA-512", scram_server_step,    scram_client_step   },
    {"OAUTHBEARER",   oauth_server_step,    oauth_client_step   },
    {"GSSAPI",        kerberos_server_step, kerberos_client_step},
};

const char *sasl_mechanism_name(enum sasl_mechanism mechanism)
{
    assert(mechanism < SASL_MECHANISMS);
    return mechanisms[mechanism].name;
}

enum sasl_mechanism sasl_mechanism_of(struct view name)
{
    enum sasl_mechanism mechanism = SASL_PLAIN;
    while (mechanism < SASL_MECHANISMS && !view_is(name, mechanisms[mechanism].name))
        mechanism++;
    return mechanism;
}

static bool select_mechanism(struct sasl_settings *settings, struct view name)
{
    enum sasl_mechanism mechanism = sasl_mechanism_of(name);
    if (mechanism != SASL_MECHANISMS) return sasl_settings_select(settings, mechanism);
    char shown[32];
    return sasl_settings_fail(settings,
                              "unsupported SASL mechanism \"%s\"; use PLAIN, SCRAM-SHA-256, "
                              "SCRAM-SHA-512, OAUTHBEARER or GSSAPI",
                              say_bytes(view_until(&name, '='), shown, sizeof(shown)));
}

/* Kafka may start with these faults, but then rejects every login with the mechanism. */
static void validate_as_kafka(struct sasl_settings *settings)
{
    static const char *const handlers[SASL_MECHANISMS] = {[SASL_PLAIN] = ".plain.",
                                                          [SASL_OAUTHBEARER] = ".oauthbearer.",
                                                          [SASL_GSSAPI] = ".authenticator."};
    const char *name = sasl_mechanism_name(settings->mechanism),
               *package = handlers[settings->mechanism];
    struct view handler =
        sasl_setting_for_mechanism(settings, "sasl.server.callback.handler.class");
    if (handler.size > 0 && (package == NULL || !view_contains(handler, package)))
        (void)sasl_settings_fail(
            settings,
            "sasl.server.callback.handler.class is for another mechanism, so Kafka rejects every %s login, and Dohle does not; remove the class or the mechanism",
            name);
    if (package == NULL && settings->jaas.modules != 0 &&
        (settings->jaas.modules & JAAS_SCRAM) == 0)
        (void)sasl_settings_fail(
            settings,
            "sasl.enabled.mechanisms has %s, which Kafka serves only once a JAAS entry has loaded ScramLoginModule, and Dohle always; add the module or remove the mechanism",
            name);
}

static void warn_of_oauth_over_plain(const struct sasl_settings *settings)
{
    for (const struct jaas_option *o = settings->jaas.options; o != NULL; o = o->next) {
        struct view name = o->name;
        if (o->module != JAAS_PLAIN || !view_skip(&name, "oauth.")) continue;
        say(settings->say, SAY_WARN, SAY_IN_CONFIG,
            "listener %s: the oauth.* options of PlainLoginModule have no effect; clients with a token must use OAUTHBEARER",
            settings->listener);
        return;
    }
}

static void enable(struct sasl_profile *profile, struct sasl_settings *settings)
{
    enum sasl_mechanism mechanism = settings->mechanism;
    if (profile->enabled[mechanism]) return;
    if (settings->as_kafka) validate_as_kafka(settings);
    profile->enabled[mechanism] = true;
    profile->names[profile->count++] = view_of_string(sasl_mechanism_name(mechanism));
    profile->max_reauth_ms[mechanism] = sasl_setting_number(settings, "connections.max.reauth.ms");
    if (mechanism == SASL_PLAIN && sasl_settings_require(settings, JAAS_PLAIN, "PlainLoginModule"))
        profile->plain = settings->jaas;
    if (mechanism == SASL_PLAIN) warn_of_oauth_over_plain(settings);
    if (mechanism == SASL_OAUTHBEARER) profile->oauth = jwt_validator_open(settings);
    if (mechanism == SASL_GSSAPI) profile->kerberos = kerberos_server_open(settings);
}

struct sasl_profile *sasl_profile_closed(struct arena *arena)
{
    struct sasl_profile *profile = arena_get(arena, sizeof(*profile));
    if (profile == NULL) return NULL;
    profile->secret = sasl_random(arena, 32);
    profile->token_max_bytes = TOKEN_MAX_BYTES;
    return profile;
}

struct view sasl_enabled_mechanisms(struct sasl_settings *settings)
{
    settings->mechanism = SASL_MECHANISMS;
    return sasl_setting(settings, "sasl.enabled.mechanisms");
}

struct sasl_profile *sasl_profile_open(struct sasl_settings *settings)
{
    struct sasl_profile *profile = sasl_profile_closed(settings->arena);
    if (!sasl_settings_valid(settings) || profile == NULL) return NULL;
    settings->mechanism = SASL_MECHANISMS;
    profile->failure_delay_ms =
        sasl_setting_number(settings, "connection.failed.authentication.delay.ms");
    if (!sasl_setting_given(settings, "sasl.server.max.receive.size").null)
        profile->token_max_bytes =
            (uint32_t)sasl_setting_number(settings, "sasl.server.max.receive.size");
    if (!sasl_setting_given(settings, "sasl.jaas.config").null)
        say(settings->say, SAY_WARN, SAY_IN_CONFIG,
            "listener %s: sasl.jaas.config is ignored without the prefix listener.name.NAME.MECHANISM.",
            settings->listener);
    struct view rest = config_list(sasl_enabled_mechanisms(settings)), name;
    uint32_t shadowed_line = 0;
    while (config_list_next(&rest, &name) && select_mechanism(settings, name)) {
        enable(profile, settings);
        shadowed_line = MAX(shadowed_line, settings->jaas.shadowed_line);
    }
    if (shadowed_line > 0)
        say(settings->say, SAY_WARN, SAY_IN_CONFIG, "listener %s: " JAAS_SHADOWED_FORMAT,
            settings->listener, shadowed_line);
    if (profile->count == 0) (void)sasl_settings_fail(settings, "sasl.enabled.mechanisms is empty");
    if (sasl_settings_valid(settings)) return profile;
    sasl_profile_close(profile);
    return NULL;
}

void sasl_profile_close(struct sasl_profile *profile)
{
    if (profile == NULL) return;
    if (profile->oauth != NULL) jwks_close(profile->oauth->keys);
    if (profile->kerberos != NULL) kerberos_rules_free(profile->kerberos->rules);
}

enum sasl_keys sasl_profile_prefetch(const struct sasl_profile *profile)
{
    struct jwks *keys = profile->oauth != NULL ? profile->oauth->keys : NULL;
    return keys == NULL ? SASL_KEYS_READY : jwks_prefetch(keys);
}

bool sasl_profile_lacks_keys(const struct sasl_profile *profile, char *reason, size_t size_bytes)
{
    struct jwks *keys = profile->oauth != NULL ? profile->oauth->keys : NULL;
    return keys != NULL && jwks_failure(keys, reason, size_bytes);
}

bool sasl_profile_start(const struct sasl_profile *profile)
{
    struct jwks *keys = profile->oauth != NULL ? profile->oauth->keys : NULL;
    return keys == NULL || jwks_start(keys);
}

/* In Java the first module of either kind supplies the credentials of both mechanisms. */
static void read_password(struct sasl_login *login, struct sasl_settings *settings)
{
    const struct jaas *jaas = &settings->jaas;
    login->username = jaas_option(jaas, JAAS_PLAIN | JAAS_SCRAM, "username");
    login->password = jaas_option(jaas, JAAS_PLAIN | JAAS_SCRAM, "password");
    login->delegation_token =
        view_is_ignoring_case(jaas_option(jaas, JAAS_PLAIN | JAAS_SCRAM, "tokenauth"), "true");
    if (settings->listener != NULL) return;
    struct view username = sasl_setting(settings, "sasl.username");
    struct view password = sasl_setting(settings, "sasl.password");
    if (!username.null) login->username = username;
    if (!password.null) login->password = password;
}

struct sasl_login *sasl_login_open(struct sasl_settings *settings, struct view mechanism)
{
    struct sasl_login *login = arena_get(settings->arena, sizeof(*login));
    if (!sasl_settings_valid(settings) || login == NULL) return NULL;
    if (!select_mechanism(settings, mechanism)) return NULL;
    login->mechanism = settings->mechanism;
    if (login->mechanism == SASL_OAUTHBEARER)
        login->oauth = oauth_login_open(settings);
    else if (login->mechanism == SASL_GSSAPI)
        login->kerberos = kerberos_client_open(settings);
    else
        read_password(login, settings);
    return sasl_settings_valid(settings) ? login : NULL;
}

bool sasl_login_start(const struct sasl_login *login, const struct say *log, int64_t wait_ms)
{
    return login->oauth == NULL || oauth_login_start(login->oauth, log, wait_ms);
}

void sasl_login_close(struct sasl_login *login)
{
    if (login != NULL && login->oauth != NULL) oauth_login_close(login->oauth);
}

bool sasl_gs2_header(struct view *rest, struct view *authzid)
{
    if (!view_skip(rest, "n,")) return false;
    *authzid = view_until(rest, ',');
    return !rest->null && (authzid->size == 0 || (view_skip(authzid, "a=") && authzid->size > 0));
}

static enum sasl_status client_step(struct sasl_exchange *exchange, struct view token)
{
    const struct sasl_login *login = exchange->login;
    assert(exchange->mechanism == login->mechanism);
    if (login->oauth == NULL && login->kerberos == NULL &&
        (login->username.size == 0 || login->password.size == 0))
        return sasl_fail(exchange, "no username and password are set; see sasl.jaas.config");
    return mechanisms[exchange->mechanism].client(exchange, token);
}

/* Sets `out` to the client's first message. Returns NULL, or the error. Both are in the arena. */
static const char *first_message(const struct sasl_login *login,
                                 struct arena *arena,
                                 int64_t wall_ms,
                                 struct view *out)
{
    struct sasl_exchange exchange = {.mechanism = login->mechanism,
                                     .login = login,
                                     .thread = SASL_THREAD_BLOCKING,
                                     .wall_ms = wall_ms};
    arena_init(&exchange.arena, arena->mem, 0);
    const char *error = sasl_step(&exchange, VIEW("")) == SASL_CONTINUE
                            ? NULL
                            : view_string(view_format(arena, "%s", exchange.reason));
    *out = view_copy(arena, exchange.output);
    sasl_exchange_free(&exchange);
    return error;
}

const char *sasl_login_check(const struct sasl_login *login, struct arena *arena, int64_t wall_ms)
{
    struct view message;
    return login->kerberos != NULL ? kerberos_client_check(login->kerberos, arena)
                                   : first_message(login, arena, wall_ms, &message);
}

const char *sasl_login_token(const struct sasl_login *login, struct arena *arena, struct view *out)
{
    assert(login->mechanism == SASL_OAUTHBEARER);
    struct view message;
    const char *error = first_message(login, arena, clock_wall_ms(), &message);
    if (error != NULL) return error;
    if (!view_skip(&message, "n,,\001auth=Bearer ")) return "out of memory";
    *out = view_until(&message, '\001');
    return view_in_range(*out, '!', '~') ? NULL : "the token has an invalid character";
}

static enum sasl_status server_step(struct sasl_exchange *exchange, struct view token)
{
    assert(exchange->profile->enabled[exchange->mechanism]);
    enum sasl_status status = mechanisms[exchange->mechanism].server(exchange, token);
    struct view user = exchange->user;
    if (status == SASL_COMPLETE &&
        (user.size > USER_MAX_BYTES || !view_in_range(user, 1, 0xff) || !out_is_utf8(user)))
        return sasl_fail(exchange, "the user name must be 1 to 4096 bytes of UTF-8 without NUL");
    return status;
}

enum sasl_status sasl_step(struct sasl_exchange *exchange, struct view token)
{
    exchange->output = VIEW_NULL;
    if (exchange->round == ROUNDS_MAX) return sasl_fail(exchange, "too many SASL tokens");
    if (token.size == 0) token = VIEW("");
    sasl_stepper *step = exchange->login != NULL ? client_step : server_step;
    enum sasl_status status = step(exchange, token);
    while (status == SASL_WAIT && exchange->thread == SASL_THREAD_BLOCKING) {
        (void)refresher_await(exchange->awaited, REFRESH_NEVER_MS);
        exchange->wall_ms = clock_wall_ms();
        status = step(exchange, token);
    }
    if (exchange->arena.failed) { /* A comparison may have seen an empty value. */
        exchange->reason = "out of memory";
        return SASL_RETRIABLE;
    }
    if (status != SASL_MOVE && status != SASL_WAIT) exchange->round++;
    return status;
}

void sasl_exchange_free(struct sasl_exchange *exchange)
{
    if (exchange->mechanism == SASL_GSSAPI && exchange->state != NULL) kerberos_end(exchange);
    exchange->state = NULL;
    arena_free(&exchange->arena);
}
