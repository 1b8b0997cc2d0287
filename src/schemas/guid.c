/* guid.c - Confluent's GUID: the MD5 of a schema's text, references and metadata. */
#include <openssl/evp.h>

#include "base/bytes.h"
#include "base/hex.h"
#include "schemas/value.h"

struct hashing {
    const struct schemas_identity *identity;
    EVP_MD_CTX *digest;
};

static void add(struct work *work, const struct hashing *hashing, struct view bytes)
{
    if (!EVP_DigestUpdate(hashing->digest, bytes.data, bytes.size)) work_no_memory(work);
}

/* Confluent holds maps and sets sorted. */
static void add_value(struct work *work, const struct hashing *hashing, const struct value *value)
{
    if (value_is(value, VALUE_STRING)) {
        add(work, hashing, value->text);
    } else if (value_is(value, VALUE_OBJECT)) {
        work_foreach (struct value, member, value->sorted) {
            add(work, hashing, member->key);
            add_value(work, hashing, member);
        }
    } else if (value_is(value, VALUE_ARRAY)) {
        struct work_list set = work_sorted(work, value->items, value_order);
        for (uint32_t i = 0; i < set.count; i++)
            if (i == 0 || value_order(set.items[i - 1], set.items[i]) != 0)
                add_value(work, hashing, set.items[i]);
    }
}

static void run_guid(struct work *work, void *context)
{
    const struct hashing *hashing = context;
    const struct schemas_identity *identity = hashing->identity;
    add(work, hashing, identity->text);
    for (uint32_t i = 0; i < identity->reference_count; i++) {
        uint8_t version[4];
        store_be32(version, (uint32_t)identity->references[i].version);
        add(work, hashing, identity->references[i].name);
        add(work, hashing, identity->references[i].subject);
        add(work, hashing, view_of(version, sizeof(version)));
    }
    if (identity->metadata.size == 0) return;
    const struct value *metadata = value_parse(work, identity->metadata, VALUE_EXACT);
    if (metadata->kind == VALUE_NULL) return;
    if (metadata->kind != VALUE_OBJECT) work_invalid(work, "the metadata is not an object");
    add(work, hashing, VIEW("\x01"));
    add_value(work, hashing, value_get(metadata, "tags"));
    add_value(work, hashing, value_get(metadata, "properties"));
    add_value(work, hashing, value_get(metadata, "sensitive"));
}

bool schemas_guid(struct mem *mem, const struct schemas_identity *identity, struct uuid *out)
{
    struct schemas_error error;
    struct arena arena;
    arena_init(&arena, mem, 0);
    struct work work = {.arena = &arena, .error = &error};
    struct hashing hashing = {identity, EVP_MD_CTX_new()};
    bool done = hashing.digest != NULL && EVP_DigestInit_ex(hashing.digest, EVP_md5(), NULL) &&
                work_run(&work, run_guid, &hashing) == SCHEMAS_OK &&
                EVP_DigestFinal_ex(hashing.digest, out->bytes, NULL);
    EVP_MD_CTX_free(hashing.digest);
    arena_free(&arena);
    return done;
}

void schemas_guid_format(struct uuid guid, char out[SCHEMAS_GUID_BYTES])
{
    *hex_put_uuid(out, guid) = '\0';
}

bool schemas_guid_parse(struct view text, struct uuid *out)
{
    if (text.size != SCHEMAS_GUID_BYTES - 1) return false;
    const uint8_t *at = text.data;
    for (size_t i = 0; i < sizeof(out->bytes); i++, at += 2) {
        if (i >= 4 && i <= 10 && i % 2 == 0 && *at++ != '-') return false;
        int byte = hex_number(at, 2);
        if (byte < 0) return false;
        out->bytes[i] = (uint8_t)byte;
    }
    return true;
}
