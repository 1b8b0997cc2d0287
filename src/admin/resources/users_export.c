/* users_export.c - see users_export.h. */
#include "admin/resources/users_export.h"

#include <stdlib.h>

#include "security/sasl/inside.h"

#define NAMED_USER     " for user-principal '"
#define END_OF_NAME    "' are "
#define SALT_MAX_BYTES 1024U
#define INCOMPLETE     "the credential is incomplete or damaged; its line may have been wrapped"

/* Where `part` begins for the last time, or -1. */
static int64_t last_index(struct view text, struct view part)
{
    int64_t at = (int64_t)text.size - part.size;
    while (at >= 0 && memcmp(text.data + at, part.data, part.size) != 0)
        at--;
    return MAX(at, -1);
}

static struct view text_from(struct view text, int64_t at)
{
    return view_of(text.data + at, text.size - (uint32_t)at);
}

static struct view take_base64(struct arena *arena, struct view *rest, const char *key)
{
    return view_skip(rest, key) ? view_unbase64(arena, view_until(rest, ',')) : VIEW_NULL;
}

static const char *take_credential(struct arena *arena,
                                   struct view *rest,
                                   struct user_scram_credential_record *out)
{
    uint32_t key_bytes = out->mechanism == SASL_SCRAM_SHA_256 ? 32 : 64;
    int64_t iterations = 0;
    if (view_skip(rest, "iterations="))
        return "the credential has no keys; run kafka-configs.sh with --zookeeper, not with --bootstrap-server";
    out->salt = take_base64(arena, rest, "salt=");
    out->stored_key = take_base64(arena, rest, "stored_key=");
    out->server_key = take_base64(arena, rest, "server_key=");
    if (out->salt.size == 0 || out->salt.size > SALT_MAX_BYTES ||
        out->stored_key.size != key_bytes || out->server_key.size != key_bytes ||
        !view_skip(rest, "iterations=") ||
        !config_parse_int64(view_until(rest, ','), &iterations) || iterations < 0 ||
        iterations > INT32_MAX)
        return INCOMPLETE;
    out->iterations = (int32_t)iterations;
    return NULL;
}

static const char *read_configs(struct arena *arena,
                                struct view name,
                                struct view rest,
                                struct users_export *out)
{
    while (rest.size > 0) {
        struct view key = view_until(&rest, '=');
        enum sasl_mechanism mechanism = sasl_mechanism_of(key);
        if (mechanism != SASL_SCRAM_SHA_256 && mechanism != SASL_SCRAM_SHA_512) {
            if (rest.null || view_contains(key, "SCRAM") || view_contains(key, "_key"))
                return INCOMPLETE;
            (void)view_until(&rest, ',');
            continue;
        }
        struct user_scram_credential_record credential = {.name = view_copy(arena, name),
                                                          .mechanism = (int8_t)mechanism};
        const char *error = take_credential(arena, &rest, &credential);
        if (error != NULL) return error;
        out->credentials[out->count++] = credential;
    }
    return NULL;
}

/* A name may contain anything, but the configs after it have no quote. */
static const char *read_line(struct arena *arena, struct view line, struct users_export *out)
{
    const uint8_t *start = memmem(line.data, line.size, NAMED_USER, strlen(NAMED_USER));
    if (start == NULL)
        return view_contains(line, "stored_key=") || view_contains(line, "server_key=") ? INCOMPLETE
                                                                                        : NULL;
    line = text_from(line, start - line.data + (int64_t)strlen(NAMED_USER));
    int64_t end = last_index(line, VIEW(END_OF_NAME));
    if (end < 0) return view_contains(line, "_key=") ? INCOMPLETE : NULL;
    struct view name = view_of(line.data, (uint32_t)end);
    if (view_contains(name, NAMED_USER))
        return "the line has several users; give each its own line";
    return read_configs(arena, name, text_from(line, end + (int64_t)strlen(END_OF_NAME)), out);
}

static uint32_t occurrences(struct view text, const char *part)
{
    uint32_t count = 0;
    for (const uint8_t *at;
         text.size > 0 && (at = memmem(text.data, text.size, part, strlen(part))) != NULL; count++)
        text = text_from(text, at - text.data + 1);
    return count;
}

static int credential_order(const void *left, const void *right)
{
    const struct user_scram_credential_record *a = left, *b = right;
    int order = view_compare(a->name, b->name);
    return order != 0 ? order : a->mechanism - b->mechanism;
}

const char *users_export_parse(struct arena *arena, struct view text, struct users_export *out)
{
    *out = (struct users_export){.quota_count = occurrences(text, "_rate=") +
                                                occurrences(text, "request_percentage=")};
    out->credentials = arena_get(arena, ((size_t)occurrences(text, "stored_key=") + 1) *
                                            sizeof(*out->credentials));
    if (out->credentials == NULL) return "out of memory";
    for (uint32_t line = 1; text.size > 0; line++) {
        const char *error = read_line(arena, config_trim(view_until(&text, '\n')), out);
        if (arena->failed) return "out of memory";
        if (error == NULL) continue;
        out->line = line;
        return error;
    }
    if (out->count == 0)
        return "it has no SCRAM credentials; expected the output of `kafka-configs.sh --zookeeper HOST:2181 --describe --entity-type users`";
    qsort(out->credentials, out->count, sizeof(*out->credentials), credential_order);
    for (uint32_t i = 1; i < out->count; i++)
        if (credential_order(&out->credentials[i - 1], &out->credentials[i]) == 0)
            return "it has a user twice; write the tool's output to a new file";
    return NULL;
}
