/* encryption.c - see encryption.h. */
#include "copy/archive/encryption.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include "base/reader.h"
#include "copy/backup_model.h"
#include "sys/file.h"
#include "tier/chunk.h"

#define MAGIC          0x44424531U /* "DBE1" */
#define HEADER_BYTES   8U
#define KEY_FILE_BYTES 65536
#define KEY_ID         VIEW("archive")

struct data_key {
    struct tier_secret secret;
    uint8_t wrapped[TIER_WRAPPED_KEY_MAX];
    uint32_t wrapped_bytes; /* 0: none. */
};

struct encryption {
    struct tier_keyring *keyring;
    struct data_key own, last_read;
};

const char *encryption_open(const char *path, struct arena *arena, struct encryption **out)
{
    struct encryption *encryption = *out = backup_get(arena, sizeof(**out));
    struct data_key *key = &encryption->own;
    struct view pem;
    int error = file_read_text(path, KEY_FILE_BYTES, arena, &pem);
    if (error != 0) return file_error(error);
    encryption->keyring = tier_keyring_new();
    if (encryption->keyring == NULL) backup_out_of_memory();
    const char *problem = tier_keyring_add(encryption->keyring, KEY_ID, pem, pem);
    if (problem != NULL) return problem;
    if (tier_chunk_new_secret(&key->secret))
        key->wrapped_bytes =
            tier_keyring_wrap(encryption->keyring, KEY_ID, key->secret.key, key->wrapped);
    return key->wrapped_bytes > 0 ? NULL : "could not create a data key";
}

void encryption_close(struct encryption *encryption)
{
    if (encryption == NULL) return;
    tier_keyring_free(encryption->keyring);
    OPENSSL_cleanse(encryption, sizeof(*encryption));
}

bool encryption_has_header(struct view object)
{
    return object.size >= HEADER_BYTES && load_be32(object.data) == MAGIC;
}

/* The name is authenticated, so that no object can take the place of another. */
static struct tier_chunk_codec codec_for(struct data_key *key, struct view name)
{
    if (EVP_Digest(name.data, name.size, key->secret.aad, NULL, EVP_sha256(), NULL) != 1)
        backup_out_of_memory();
    return (struct tier_chunk_codec){.secret = &key->secret};
}

struct view encryption_encrypt(struct encryption *encryption,
                               struct view name,
                               struct view content,
                               struct arena *arena)
{
    struct data_key *key = &encryption->own;
    struct tier_chunk_codec codec = codec_for(key, name);
    uint32_t at_bytes = HEADER_BYTES + key->wrapped_bytes;
    uint8_t *object = backup_get(arena, (size_t)at_bytes + tier_chunk_bound(&codec, content.size));
    store_be32(object, MAGIC);
    store_be32(object + sizeof(uint32_t), key->wrapped_bytes);
    memcpy(object + HEADER_BYTES, key->wrapped, key->wrapped_bytes);
    uint32_t size_bytes = tier_chunk_encode(&codec, content, object + at_bytes);
    return size_bytes == 0 ? VIEW_NULL : view_of(object, at_bytes + size_bytes);
}

/* Sets `last_read` to the object's data key. */
static bool read_key(struct encryption *encryption, struct view object)
{
    struct data_key *key = &encryption->last_read;
    uint8_t plain[TIER_DATA_KEY_BYTES];
    if (!encryption_has_header(object)) return false;
    uint32_t size_bytes = load_be32(object.data + sizeof(uint32_t));
    if (size_bytes == 0 || size_bytes > TIER_WRAPPED_KEY_MAX ||
        object.size <= HEADER_BYTES + size_bytes + TIER_ENCRYPTION_BYTES)
        return false;
    struct view wrapped = view_of(object.data + HEADER_BYTES, size_bytes);
    if (view_equal(wrapped, view_of(key->wrapped, key->wrapped_bytes))) return true;
    if (!tier_keyring_unwrap(encryption->keyring, KEY_ID, wrapped, plain)) return false;
    memcpy(key->secret.key, plain, sizeof(plain));
    OPENSSL_cleanse(plain, sizeof(plain));
    memcpy(key->wrapped, wrapped.data, size_bytes);
    key->wrapped_bytes = size_bytes;
    return true;
}

enum encryption_result encryption_decrypt(struct encryption *encryption,
                                          struct view name,
                                          struct arena *arena,
                                          uint8_t **bytes,
                                          uint32_t *size_bytes)
{
    struct data_key *key = &encryption->last_read;
    const char *why = NULL;
    if (!read_key(encryption, view_of(*bytes, *size_bytes)))
        return key->wrapped_bytes == 0 ? ENCRYPTION_WRONG_KEY : ENCRYPTION_DAMAGED;
    struct tier_chunk_codec codec = codec_for(key, name);
    uint8_t *stored = *bytes + HEADER_BYTES + key->wrapped_bytes;
    *size_bytes -= HEADER_BYTES + key->wrapped_bytes + TIER_ENCRYPTION_BYTES;
    *bytes = backup_get(arena, *size_bytes);
    enum tier_result result = tier_chunk_decode(&codec, stored, *size_bytes + TIER_ENCRYPTION_BYTES,
                                                *bytes, *size_bytes, &why);
    if (result == TIER_E_MEMORY) backup_out_of_memory();
    return result == TIER_OK ? ENCRYPTION_OK : ENCRYPTION_DAMAGED;
}
