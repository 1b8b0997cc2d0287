/* s3_sign.c - see s3_sign.h. */
#include "io/posix/object/s3_sign.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/hex.h"
#include "io/posix/object/s3_text.h"

#define SHA256_BYTES 32u
#define HEX_BYTES    (2 * SHA256_BYTES + 1)
#define MD5_BYTES    16

static bool sha256_hex(const void *bytes, size_t size, char hex[HEX_BYTES])
{
    uint8_t digest[SHA256_BYTES];
    if (!EVP_Digest(bytes, size, digest, NULL, EVP_sha256(), NULL)) return false;
    *hex_put(hex, digest, SHA256_BYTES) = '\0';
    return true;
}

static void add_header(struct s3_http_request *request, const char *header)
{
    assert(request->header_count < S3_HEADERS_MAX);
    request->headers[request->header_count++] = header;
}

/* By name. One name can be a prefix of another, and ':' sorts after '-'. */
static int compare_headers(const void *first, const void *second)
{
    const char *a = *(const char *const *)first;
    const char *b = *(const char *const *)second;
    return view_compare(view_of(a, (uint32_t)strcspn(a, ":")),
                        view_of(b, (uint32_t)strcspn(b, ":")));
}

/* The HMAC of each part, keyed by that of the part before. */
static bool hmac_chain(const char *first_key,
                       const char *const *parts,
                       size_t count,
                       char hex[HEX_BYTES])
{
    uint8_t key[SHA256_BYTES], next[SHA256_BYTES];
    for (size_t i = 0; i < count; i++) {
        if (HMAC(EVP_sha256(), i == 0 ? (const void *)first_key : key,
                 (int)(i == 0 ? strlen(first_key) : sizeof(key)), (const uint8_t *)parts[i],
                 strlen(parts[i]), next, NULL) == NULL)
            return false;
        memcpy(key, next, sizeof(key));
    }
    *hex_put(hex, key, SHA256_BYTES) = '\0';
    return true;
}

bool s3_sign(struct arena *arena, const struct s3_signing *signing, struct s3_http_request *request)
{
    const struct s3_credentials *credentials = signing->credentials;
    char stamp[32], payload[HEX_BYTES] = "UNSIGNED-PAYLOAD", digest[HEX_BYTES],
                    signature[HEX_BYTES];
    struct tm utc;
    (void)strftime(stamp, sizeof(stamp), "%Y%m%dT%H%M%SZ", gmtime_r(&(time_t){time(NULL)}, &utc));
    bool is_put = strcmp(request->method, "PUT") == 0;
    if (!(is_put && signing->tls) && !sha256_hex(request->body, request->body_size, payload))
        return false;
    if (is_put) {
        uint8_t md5[MD5_BYTES], base64[32];
        if (!EVP_Digest(request->body, request->body_size, md5, NULL, EVP_md5(), NULL))
            return false;
        (void)EVP_EncodeBlock(base64, md5, MD5_BYTES);
        add_header(request, s3_format(arena, "content-md5:%s", base64));
    }
    add_header(request, s3_format(arena, "host:%s", signing->host));
    add_header(request, s3_format(arena, "x-amz-content-sha256:%s", payload));
    add_header(request, s3_format(arena, "x-amz-date:%s", stamp));
    if (credentials->token[0] != '\0')
        add_header(request, s3_format(arena, "x-amz-security-token:%s", credentials->token));
    qsort(request->headers, request->header_count, sizeof(request->headers[0]), compare_headers);

    const char *lines = "", *names = "";
    for (uint32_t i = 0; i < request->header_count; i++) {
        const char *header = request->headers[i];
        lines = s3_format(arena, "%s%s\n", lines, header);
        names = s3_format(arena, "%s%s%.*s", names, i > 0 ? ";" : "", (int)strcspn(header, ":"),
                          header);
    }
    const char *canonical = s3_format(arena, "%s\n%s\n%s\n%s\n%s\n%s", request->method,
                                      signing->path, signing->query, lines, names, payload);
    if (!sha256_hex(canonical, strlen(canonical), digest)) return false;
    const char *date = s3_format(arena, "%.8s", stamp);
    const char *scope = s3_format(arena, "%s/%s/s3/aws4_request", date, signing->region);
    const char *parts[] = {date, signing->region, "s3", "aws4_request",
                           s3_format(arena, "AWS4-HMAC-SHA256\n%s\n%s\n%s", stamp, scope, digest)};
    if (!hmac_chain(s3_format(arena, "AWS4%s", credentials->secret), parts, ARRAY_SIZE(parts),
                    signature))
        return false;
    add_header(
        request,
        s3_format(
            arena,
            "Authorization: AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%s",
            credentials->id, scope, names, signature));
    return true;
}
