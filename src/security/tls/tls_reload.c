/* tls_reload.c - the checks before a listener's stores are replaced. See tls.h. */
#include "security/tls/tls_private.h"

#define TLS_TRIAL_STEPS_MAX 64

bool tls_context_is_current(const struct tls_context *context, const struct tls_settings *settings)
{
    uint8_t digest[TLS_DIGEST_BYTES];
    return tls_store_digest(settings, digest) &&
           memcmp(digest, context->digest, sizeof(digest)) == 0;
}

static bool keeps_alternative_names(const X509 *old, const X509 *next)
{
    GENERAL_NAMES *before = X509_get_ext_d2i(old, NID_subject_alt_name, NULL, NULL);
    GENERAL_NAMES *after = X509_get_ext_d2i(next, NID_subject_alt_name, NULL, NULL);
    bool found = true;
    for (int i = 0; found && i < sk_GENERAL_NAME_num(before); i++) {
        found = false;
        for (int k = 0; !found && k < sk_GENERAL_NAME_num(after); k++)
            found = GENERAL_NAME_cmp(sk_GENERAL_NAME_value(before, i),
                                     sk_GENERAL_NAME_value(after, k)) == 0;
    }
    GENERAL_NAMES_free(before);
    GENERAL_NAMES_free(after);
    return found;
}

bool tls_context_may_replace(const struct tls_context *old,
                             const struct tls_context *next,
                             struct tls_error *error)
{
    if (old->trust.trusted == NULL && next->trust.trusted != NULL)
        return tls_fail(
            error, "a truststore cannot be added to a listener that has none; restart the node");
    if (sk_X509_num(old->leaves) != sk_X509_num(next->leaves))
        return tls_fail(error,
                        "the number of keys in the keystore cannot change; restart the node");
    for (int i = 0; i < sk_X509_num(old->leaves); i++) {
        const X509 *before = sk_X509_value(old->leaves, i), *after = sk_X509_value(next->leaves, i);
        if (!old->allow_dn_changes && X509_subject_name_cmp(before, after) != 0)
            return tls_fail(
                error,
                "the new certificate has another distinguished name; see ssl.allow.dn.changes");
        if (!old->allow_san_changes && !keeps_alternative_names(before, after))
            return tls_fail(
                error,
                "the new certificate lacks a subject alternative name of the old one; see ssl.allow.san.changes");
    }
    return true;
}

bool tls_run_handshake(struct tls_session *client,
                       struct tls_session *server,
                       struct tls_error *error)
{
    struct tls_session *const sides[2] = {client, server};
    uint8_t bytes[2][TLS_RECORD_BYTES];
    bool done[2] = {false, false};
    size_t size = 0;
    for (int step = 0; step < TLS_TRIAL_STEPS_MAX; step++) {
        int side = step % 2;
        struct tls_buffers buffers = {bytes[!side], size, bytes[side], 0, sizeof(bytes[side])};
        enum tls_result result = tls_handshake(sides[side], &buffers);
        if (result == TLS_FAILED) {
            *error = *tls_session_error(sides[side]);
            return false;
        }
        size = buffers.out_bytes;
        done[side] = result == TLS_OK;
        if (done[0] && done[1]) return true;
    }
    return tls_fail(error, "the handshake does not complete");
}

bool tls_context_can_connect(struct tls_context *client,
                             struct tls_context *server,
                             struct tls_error *error)
{
    struct tls_session *sides[2] = {tls_session_new(client, ""), tls_session_new(server, NULL)};
    bool ok = sides[0] != NULL && sides[1] != NULL ? tls_run_handshake(sides[0], sides[1], error)
                                                   : tls_fail(error, "not enough memory");
    tls_session_free(sides[0]);
    tls_session_free(sides[1]);
    return ok;
}
