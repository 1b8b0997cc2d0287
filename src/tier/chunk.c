/* chunk.c - see chunk.h. */
#include "tier/chunk.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#define ZSTD_STATIC_LINKING_ONLY /* Contexts with our memory. */
#include <zstd.h>

#include "record/compress_mem.h"

#define NONCE_BYTES 12
#define TAG_BYTES   16

void tier_chunk_codec_free(struct tier_chunk_codec *codec)
{
    (void)ZSTD_freeCCtx(codec->compressor);
    (void)ZSTD_freeDCtx(codec->decompressor);
    codec->compressor = codec->decompressor = NULL;
}

bool tier_chunk_new_secret(struct tier_secret *out)
{
    return RAND_priv_bytes(out->key, sizeof(out->key)) == 1 &&
           RAND_bytes(out->aad, sizeof(out->aad)) == 1;
}

uint32_t tier_chunk_bound(const struct tier_chunk_codec *codec, uint32_t size_bytes)
{
    size_t size = codec->compressed ? ZSTD_compressBound(size_bytes) : size_bytes;
    return (uint32_t)size + (codec->secret != NULL ? TIER_ENCRYPTION_BYTES : 0);
}

/* Encrypt or decrypt `in` into `out`, which may be the same. `tag` is written or verified. */
static enum tier_result gcm(const struct tier_secret *secret,
                            bool encrypt,
                            const uint8_t *nonce,
                            struct view in,
                            uint8_t *out,
                            uint8_t *tag)
{
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    int size = 0;
    bool ready =
        context != NULL &&
        EVP_CipherInit_ex(context, EVP_aes_256_gcm(), NULL, secret->key, nonce, encrypt) == 1 &&
        EVP_CipherUpdate(context, NULL, &size, secret->aad, sizeof(secret->aad)) == 1 &&
        EVP_CipherUpdate(context, out, &size, in.data, (int)in.size) == 1 &&
        (encrypt || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) == 1);
    bool ok = ready && EVP_CipherFinal_ex(context, out + size, &size) == 1 &&
              (!encrypt || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) == 1);
    EVP_CIPHER_CTX_free(context);
    if (ok) return TIER_OK;
    ERR_clear_error();
    return ready ? TIER_E_DAMAGED : TIER_E_MEMORY;
}

static ZSTD_customMem codec_memory(const struct tier_chunk_codec *codec)
{
    return (ZSTD_customMem){compress_mem_get, compress_mem_put, codec->mem};
}

/* Returns the size, or 0. */
static uint32_t chunk_compress(struct tier_chunk_codec *codec, struct view in, uint8_t *out)
{
    if (codec->compressor == NULL)
        codec->compressor = ZSTD_createCCtx_advanced(codec_memory(codec));
    if (codec->compressor == NULL) return 0;
    (void)ZSTD_CCtx_setParameter(codec->compressor, ZSTD_c_checksumFlag, 1);
    size_t size =
        ZSTD_compress2(codec->compressor, out, ZSTD_compressBound(in.size), in.data, in.size);
    return ZSTD_isError(size) ? 0 : (uint32_t)size;
}

uint32_t tier_chunk_encode(struct tier_chunk_codec *codec, struct view in, uint8_t *out)
{
    assert(in.size > 0);
    uint8_t *body = codec->secret != NULL ? out + NONCE_BYTES : out;
    if (codec->compressed) in = view_of(body, chunk_compress(codec, in, body));
    if (in.size == 0) return 0;
    if (codec->secret == NULL) {
        if (!codec->compressed) memcpy(out, in.data, in.size);
        return in.size;
    }
    if (RAND_bytes(out, NONCE_BYTES) != 1) return 0;
    enum tier_result result = gcm(codec->secret, true, out, in, body, body + in.size);
    return result == TIER_OK ? in.size + TIER_ENCRYPTION_BYTES : 0;
}

enum tier_result tier_chunk_decode(struct tier_chunk_codec *codec,
                                   uint8_t *stored,
                                   uint32_t stored_bytes,
                                   uint8_t *out,
                                   uint32_t size_bytes,
                                   const char **why)
{
    uint32_t extra = codec->secret != NULL ? TIER_ENCRYPTION_BYTES : 0;
    *why = "its size differs from the manifest";
    if (stored_bytes <= extra || (!codec->compressed && stored_bytes - extra != size_bytes))
        return TIER_E_DAMAGED;
    struct view in = view_of(stored, stored_bytes);
    if (codec->secret != NULL) {
        uint8_t *body = stored + NONCE_BYTES;
        in = view_of(body, stored_bytes - extra);
        *why = "it fails authentication with the segment's key";
        enum tier_result result =
            gcm(codec->secret, false, stored, in, codec->compressed ? body : out, body + in.size);
        if (result != TIER_OK || !codec->compressed) return result;
    }
    if (!codec->compressed) {
        memcpy(out, in.data, in.size);
        return TIER_OK;
    }
    if (codec->decompressor == NULL)
        codec->decompressor = ZSTD_createDCtx_advanced(codec_memory(codec));
    if (codec->decompressor == NULL) return TIER_E_MEMORY;
    *why = "it is not a zstd frame of the size that the manifest states";
    size_t size = ZSTD_decompressDCtx(codec->decompressor, out, size_bytes, in.data, in.size);
    return size == size_bytes ? TIER_OK : TIER_E_DAMAGED;
}

int64_t tier_chunk_content_bytes(struct view frame)
{
    unsigned long long size = ZSTD_getFrameContentSize(frame.data, frame.size);
    return size > INT32_MAX ? -1 : (int64_t)size;
}
