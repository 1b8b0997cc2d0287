/* scram_argument.c - turns the argument of --add-scram into a metadata record. */
#include "security/sasl/scram_argument.h"

#include "security/sasl/inside.h"

enum key { NAME, PASSWORD, ITERATIONS, SALT, SALTED_PASSWORD, KEYS };

static const char *read_values(struct view rest, struct view *values)
{
    static const char *const keys[KEYS] = {"name", "password", "iterations", "salt",
                                           "saltedpassword"};
    while (!rest.null) {
        struct view name = config_trim(view_until(&rest, '='));
        enum key key = NAME;
        while (key < KEYS && !view_is(name, keys[key]))
            key++;
        if (key == KEYS || rest.null || !values[key].null)
            return "expected name=, password=, iterations=, salt= or saltedpassword=, each at most once";
        bool quoted = view_skip(&rest, "\"");
        values[key] = view_until(&rest, quoted ? '"' : ',');
        if (quoted && !view_is(view_until(&rest, ','), ""))
            return "a quoted value must end with a quote";
    }
    return NULL;
}

static const char *derive(struct arena *arena,
                          const struct view *values,
                          struct user_scram_credential_record *out)
{
    enum sasl_mechanism mechanism = (enum sasl_mechanism)out->mechanism;
    out->salt = values[SALT].null ? sasl_salt(arena, sasl_random(arena, SCRAM_SALT_BYTES))
                                  : view_unbase64(arena, values[SALT]);
    if (out->salt.size == 0) return "salt must be base64";
    struct view salted = view_unbase64(arena, values[SALTED_PASSWORD]);
    if (values[SALTED_PASSWORD].null) {
        if (values[PASSWORD].size == 0) return "password or saltedpassword is required";
        salted =
            sasl_salted_password(arena, mechanism, values[PASSWORD], out->salt, out->iterations);
    } else if (values[SALT].null || !values[PASSWORD].null) {
        return "saltedpassword requires salt, and excludes password";
    }
    struct sasl_credential keys;
    (void)sasl_scram_keys(arena, mechanism, salted, &keys);
    out->stored_key = keys.stored_key;
    out->server_key = keys.server_key;
    return salted.size == keys.stored_key.size
               ? NULL
               : "saltedpassword must be base64 of as many bytes as the mechanism's hash";
}

const char *scram_argument_parse(struct arena *arena,
                                 struct view text,
                                 struct user_scram_credential_record *out)
{
    struct view values[KEYS] = {VIEW_NULL, VIEW_NULL, VIEW_NULL, VIEW_NULL, VIEW_NULL};
    enum sasl_mechanism mechanism = sasl_mechanism_of(config_trim(view_until(&text, '=')));
    text = config_trim(text);
    if ((mechanism != SASL_SCRAM_SHA_256 && mechanism != SASL_SCRAM_SHA_512) ||
        !view_skip(&text, "[") || text.size == 0 || text.data[text.size - 1] != ']')
        return "expected SCRAM-SHA-256=[name=NAME,password=PASSWORD], or the same with SCRAM-SHA-512";
    const char *error = read_values(view_of(text.data, text.size - 1), values);
    if (error != NULL) return error;
    int64_t iterations = SCRAM_ITERATIONS_MIN;
    if (!view_in_range(values[NAME], 1, 0x7f) || values[NAME].size > INT16_MAX)
        return "name is required and must be ASCII";
    if ((!values[ITERATIONS].null && !config_parse_int64(values[ITERATIONS], &iterations)) ||
        iterations < SCRAM_ITERATIONS_MIN || iterations > SCRAM_ITERATIONS_MAX)
        return "iterations must be from 4096 to 16384";
    *out = (struct user_scram_credential_record){.name = view_copy(arena, values[NAME]),
                                                 .mechanism = (int8_t)mechanism,
                                                 .iterations = (int32_t)iterations};
    error = derive(arena, values, out);
    return arena->failed ? "out of memory" : error;
}
