/* jwt_groups.c - reads a login's groups from its token.
 *
 * A missing name could be that of a group with a DENY ACL, so any doubt makes them all unknown. */
#include "core/acl/acl_groups.h"
#include "security/sasl/oauth.h"

/* A settings file keeps quotes and a trailing comment in the value. No token would have that claim,
 * so if it is optional, no group's DENY ACL would apply. */
static bool is_mistyped(struct view claim)
{
    static const char *const marks[] = {"\"", "'", "\u201c", "\u2018", ",", " #", "\t#"};
    for (size_t i = 0; claim.size > 0 && i < ARRAY_SIZE(marks); i++)
        if (memmem(claim.data, claim.size, marks[i], strlen(marks[i])) != NULL) return true;
    return false;
}

void jwt_groups_open(struct sasl_settings *settings, struct jwt_validator *out)
{
    const char *optional = "dohle.oauthbearer.groups.claim.optional";
    out->groups_claim = sasl_setting(settings, ACL_GROUPS_CONFIG);
    if (!config_parse_bool(sasl_setting(settings, optional), &out->groups_optional))
        (void)sasl_settings_fail(settings, "%s must be true or false", optional);
    if (out->groups_claim.size > 0 && strchr("$[", out->groups_claim.data[0]) != NULL)
        (void)sasl_settings_fail(
            settings, "%s is a JSON path; name the claim, as in groups or realm_access.roles",
            ACL_GROUPS_CONFIG);
    else if (is_mistyped(out->groups_claim))
        (void)sasl_settings_fail(settings, "%s must name one claim, without quotes or a comment",
                                 ACL_GROUPS_CONFIG);
}

bool sasl_profile_reads_groups(const struct sasl_profile *profile)
{
    return profile->oauth != NULL && profile->oauth->groups_claim.size > 0;
}

bool sasl_profile_has_optional_groups(const struct sasl_profile *profile)
{
    return sasl_profile_reads_groups(profile) && profile->oauth->groups_optional;
}

/* The longest member name that `path` begins with, up to a dot or its end. NULL: there is none. */
static const char *first_step(json_object *object, const char *path)
{
    const char *longest = NULL;
    struct json_object_iterator end = json_object_iter_end(object);
    for (struct json_object_iterator at = json_object_iter_begin(object);
         !json_object_iter_equal(&at, &end); json_object_iter_next(&at)) {
        const char *name = json_object_iter_peek_name(&at);
        size_t size = strlen(name);
        if (strncmp(path, name, size) == 0 && (path[size] == '.' || path[size] == '\0') &&
            (longest == NULL || size > strlen(longest)))
            longest = name;
    }
    return longest;
}

bool jwt_find_claim(json_object *object, const char *path, json_object **out)
{
    *out = NULL;
    while (json_object_is_type(object, json_type_object)) {
        const char *name = first_step(object, path);
        if (name == NULL) return false;
        object = json_object_object_get(object, name);
        path += strlen(name);
        if (*path++ == '\0') {
            *out = object;
            break;
        }
    }
    return true;
}

/* OpenID Connect's distributed claims, and Entra ID's other signs of too many groups. */
static bool is_held_elsewhere(json_object *claims, const char *claim)
{
    json_object *names = json_object_object_get(claims, "_claim_names");
    if (json_object_is_type(names, json_type_object) && first_step(names, claim) != NULL)
        return true;
    return strcmp(claim, "groups") == 0 &&
           (json_object_get_boolean(json_object_object_get(claims, "hasgroups")) ||
            json_object_object_get_ex(claims, "groups:src1", NULL));
}

static struct view name_of(json_object *value)
{
    return json_object_is_type(value, json_type_string)
               ? view_of_string(json_object_get_string(value))
               : VIEW_EMPTY;
}

static struct view groups_of(json_object *claim, struct arena *arena)
{
    if (!json_object_is_type(claim, json_type_array)) {
        struct view name = name_of(claim);
        if (name.size == 0 || strpbrk(view_string(name), ",;|[ \t\n") != NULL)
            return ACL_GROUPS_UNKNOWN; /* It could be a list. */
        return acl_groups_of(arena, &name, 1);
    }
    size_t count = json_object_array_length(claim);
    struct view *names =
        count <= ACL_GROUPS_BYTES_MAX / 2 ? arena_get(arena, (count + 1) * sizeof(*names)) : NULL;
    if (names == NULL) return ACL_GROUPS_UNKNOWN;
    for (size_t i = 0; i < count; i++)
        names[i] = name_of(json_object_array_get_idx(claim, i));
    return acl_groups_of(arena, names, (uint32_t)count);
}

struct view jwt_groups(const struct jwt_validator *validator,
                       const struct jwt *jwt,
                       struct arena *arena)
{
    const char *name = view_string(validator->groups_claim);
    json_object *claim = NULL;
    if (validator->groups_claim.size == 0) return ACL_GROUPS_UNREAD;
    if (jwt->has_duplicate || is_held_elsewhere(jwt->claims, name)) return ACL_GROUPS_UNKNOWN;
    if (jwt_find_claim(jwt->claims, name, &claim)) return groups_of(claim, arena);
    /* Entra ID can send groups in another claim, but reports too many under this name. */
    return validator->groups_optional && !is_held_elsewhere(jwt->claims, "groups")
               ? VIEW_EMPTY
               : ACL_GROUPS_UNKNOWN;
}
