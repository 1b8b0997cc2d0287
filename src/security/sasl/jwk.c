/* jwk.c - normalizes JSON Web Keys. Identity providers write numbers with leading zeros too many or
 * too few, and in either base64 alphabet. Kafka accepts all of these. */
#include "security/sasl/oauth.h"

#define RSA_MIN_BYTES 256u

/* Without leading zeros. Null: missing or malformed. */
static struct view number_of(struct arena *arena, json_object *key, const char *name)
{
    struct view text = config_trim(jwt_string(key, name));
    while (text.size > 0 && text.data[text.size - 1] == '=')
        text.size--;
    uint8_t *digits = text.size > 0 ? arena_get(arena, text.size) : NULL;
    if (digits == NULL) return VIEW_NULL;
    for (uint32_t i = 0; i < text.size; i++)
        digits[i] = text.data[i] == '+' ? '-' : text.data[i] == '/' ? '_' : text.data[i];
    struct view number = view_unbase64url(arena, view_of(digits, text.size));
    while (number.size > 0 && number.data[0] == 0)
        number = view_of(number.data + 1, number.size - 1);
    return number;
}

/* In base64url, with exactly `size` bytes. NULL: it does not fit. */
static const char *coordinate(struct arena *arena, struct view number, uint32_t size)
{
    uint8_t *bytes = number.size > 0 && number.size <= size ? arena_get(arena, size) : NULL;
    if (bytes == NULL) return NULL;
    memcpy(bytes + size - number.size, number.data, number.size);
    return view_string(view_base64url(arena, view_of(bytes, size)));
}

static struct view ec_key(struct arena *arena, json_object *key)
{
    struct view curve = jwt_string(key, "crv");
    uint32_t size = view_is(curve, "P-256")   ? 32
                    : view_is(curve, "P-384") ? 48
                    : view_is(curve, "P-521") ? 66
                                              : 0;
    const char *x = coordinate(arena, number_of(arena, key, "x"), size);
    const char *y = coordinate(arena, number_of(arena, key, "y"), size);
    if (x == NULL || y == NULL) return VIEW_NULL;
    return view_format(arena, "{\"kty\":\"EC\",\"crv\":\"%.*s\",\"x\":\"%s\",\"y\":\"%s\"}",
                       VIEW_ARG(curve), x, y);
}

static struct view rsa_key(struct arena *arena, json_object *key)
{
    struct view modulus = number_of(arena, key, "n"), exponent = number_of(arena, key, "e");
    bool strong =
        modulus.size > RSA_MIN_BYTES || (modulus.size == RSA_MIN_BYTES && modulus.data[0] >= 0x80);
    if (!strong || exponent.size == 0) return VIEW_NULL;
    return view_format(arena, "{\"kty\":\"RSA\",\"n\":\"%s\",\"e\":\"%s\"}",
                       view_string(view_base64url(arena, modulus)),
                       view_string(view_base64url(arena, exponent)));
}

struct view jwk_public_part(struct arena *arena, json_object *key)
{
    static const char *const private[] = {"d", "p", "q", "dp", "dq", "qi"};
    for (size_t i = 0; i < ARRAY_SIZE(private); i++)
        if (jwt_string(key, private[i]).size > 0 && number_of(arena, key, private[i]).null)
            return VIEW_NULL;
    if (view_is(jwt_string(key, "kty"), "EC")) return ec_key(arena, key);
    return view_is(jwt_string(key, "kty"), "RSA") ? rsa_key(arena, key) : VIEW_NULL;
}
