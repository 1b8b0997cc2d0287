/* tls_session.c - one TLS connection, over the caller's buffers. See tls.h. */
#include "security/tls/tls_private.h"

#include <stdio.h>

#include "sys/say.h"

/* Bounds one tls_read() to about a millisecond if the peer sends tiny records or key updates. */
#define TLS_READ_BUDGET     1024
#define TLS_KEY_UPDATE_COST 64

struct tls_session {
    SSL *ssl;
    struct tls_context *context;
    struct tls_buffers *buffers; /* During a call. */
    bool failed;
    struct tls_error error;
};

/* ---- the BIO --------------------------------------------------------------------------------- */

static int buffers_read(BIO *bio, char *out, size_t size, size_t *done)
{
    struct tls_buffers *buffers = ((struct tls_session *)BIO_get_data(bio))->buffers;
    BIO_clear_retry_flags(bio);
    *done = MIN(size, buffers->in_bytes);
    if (*done == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    memcpy(out, buffers->in, *done);
    buffers->in += *done;
    buffers->in_bytes -= *done;
    return 1;
}

static int buffers_write(BIO *bio, const char *bytes, size_t size, size_t *done)
{
    struct tls_buffers *buffers = ((struct tls_session *)BIO_get_data(bio))->buffers;
    BIO_clear_retry_flags(bio);
    *done = MIN(size, buffers->out_capacity - buffers->out_bytes);
    if (*done == 0) {
        BIO_set_retry_write(bio);
        return 0;
    }
    memcpy(buffers->out + buffers->out_bytes, bytes, *done);
    buffers->out_bytes += *done;
    return 1;
}

static long buffers_control(BIO *bio, int command, long number, void *pointer)
{
    return command == BIO_CTRL_FLUSH;
}

BIO_METHOD *tls_buffers_method_new(void)
{
    BIO_METHOD *method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "tls_buffers");
    if (method == NULL) return NULL;
    BIO_meth_set_read_ex(method, buffers_read);
    BIO_meth_set_write_ex(method, buffers_write);
    BIO_meth_set_ctrl(method, buffers_control);
    return method;
}

/* ---- errors ---------------------------------------------------------------------------------- */

static void list_host_names(const X509 *certificate, char *out, size_t size)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    BIO *text = BIO_new(BIO_s_mem());
    for (int i = 0; text != NULL && i < sk_GENERAL_NAME_num(names) && i < 8; i++) {
        if (i > 0) BIO_puts(text, ", ");
        GENERAL_NAME_print(text, sk_GENERAL_NAME_value(names, i));
    }
    char *bytes = NULL;
    long length = text == NULL ? 0 : BIO_get_mem_data(text, &bytes);
    (void)say_bytes(length > 0 ? view_of(bytes, (uint32_t)length) : VIEW("no alternative names"),
                    out, size);
    BIO_free(text);
    GENERAL_NAMES_free(names);
}

static enum tls_problem explain_certificate(const X509 *certificate,
                                            int code,
                                            struct tls_error *error)
{
    struct tls_certificate about;
    char names[200];
    tls_describe(certificate, &about);
    switch (code) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
        tls_fail(error, "the certificate %s expired on %s", about.subject, about.expires);
        return TLS_PROBLEM_EXPIRED;
    case X509_V_ERR_CERT_NOT_YET_VALID:
        tls_fail(error, "the certificate %s is not valid yet", about.subject);
        return TLS_PROBLEM_EXPIRED;
    case X509_V_ERR_CERT_REVOKED:
        tls_fail(error, "the certificate %s (serial %s) is revoked", about.subject, about.serial);
        return TLS_PROBLEM_OTHER;
    case X509_V_ERR_UNABLE_TO_GET_CRL:
    case X509_V_ERR_CRL_HAS_EXPIRED:
        tls_fail(error, "there is no current revocation list of %s, the issuer of %s", about.issuer,
                 about.subject);
        return TLS_PROBLEM_OTHER;
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        list_host_names(certificate, names, sizeof(names));
        tls_fail(error, "the host name does not match the certificate %s (%s)", about.subject,
                 names);
        return TLS_PROBLEM_HOST_NAME;
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
        tls_fail(error, "unknown CA: the issuer %s is not in the truststore", about.issuer);
        return TLS_PROBLEM_UNKNOWN_CA;
    default:
        tls_fail(error, "the certificate %s is invalid: %s", about.subject,
                 X509_verify_cert_error_string(code));
        return TLS_PROBLEM_OTHER;
    }
}

/* Records the reason here: the rejected certificate is not available afterwards. */
static int note_verification(int ok, X509_STORE_CTX *store)
{
    const SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls_session *session = BIO_get_data(SSL_get_rbio(ssl));
    const X509 *certificate = X509_STORE_CTX_get_current_cert(store);
    ok = tls_verify_decide(store, ok);
    if (!ok && certificate != NULL && SSL_get_verify_mode(ssl) != SSL_VERIFY_NONE)
        session->error.problem =
            explain_certificate(certificate, X509_STORE_CTX_get_error(store), &session->error);
    return ok;
}

static enum tls_problem explain_openssl(struct tls_error *error)
{
    switch (ERR_GET_REASON(ERR_peek_error())) {
    case SSL_R_WRONG_VERSION_NUMBER:
    case SSL_R_HTTP_REQUEST:
    case SSL_R_PACKET_LENGTH_TOO_LONG:
        tls_fail(error, "the peer does not use TLS; check security.protocol");
        return TLS_PROBLEM_NOT_TLS;
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
        tls_fail(error, "the server requires a client certificate");
        return TLS_PROBLEM_CLIENT_CERTIFICATE;
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
        tls_fail(error, "the peer rejected our certificate (%s)", tls_openssl_reason());
        return TLS_PROBLEM_CLIENT_CERTIFICATE;
    default: tls_fail(error, "%s", tls_openssl_reason()); return TLS_PROBLEM_OTHER;
    }
}

static enum tls_result fail(struct tls_session *session)
{
    if (session->error.text[0] == '\0') session->error.problem = explain_openssl(&session->error);
    session->failed = true;
    ERR_clear_error();
    return TLS_FAILED;
}

/* Of an OpenSSL call that did not succeed. */
static enum tls_result result_of(struct tls_session *session, int returned)
{
    switch (SSL_get_error(session->ssl, returned)) {
    case SSL_ERROR_WANT_READ: return session->buffers->in_bytes == 0 ? TLS_NEEDS_INPUT : TLS_AGAIN;
    case SSL_ERROR_WANT_WRITE: return TLS_AGAIN;
    case SSL_ERROR_ZERO_RETURN: return TLS_CLOSED;
    default: return fail(session);
    }
}

const struct tls_error *tls_session_error(const struct tls_session *session)
{
    return &session->error;
}

/* ---- lifetime -------------------------------------------------------------------------------- */

static bool set_host(struct tls_session *session, const char *host)
{
    char name[256];
    size_t size = OPENSSL_strlcpy(name, host, sizeof(name));
    if (size == 0) return true;
    /* To OpenSSL a leading dot means any subdomain. */
    if (size >= sizeof(name) || name[0] == '.') return false;
    if (name[size - 1] == '.') name[size - 1] = '\0';
    ASN1_OCTET_STRING *address = a2i_IPADDRESS(name);
    bool numeric = address != NULL;
    ASN1_OCTET_STRING_free(address);
    if (!numeric && !SSL_set_tlsext_host_name(session->ssl, name)) return false;
    if (!session->context->verify_host) return true;
    X509_VERIFY_PARAM *verify = SSL_get0_param(session->ssl);
    return numeric ? X509_VERIFY_PARAM_set1_ip_asc(verify, name)
                   : X509_VERIFY_PARAM_set1_host(verify, name, 0);
}

struct tls_session *tls_session_new(struct tls_context *context, const char *host)
{
    struct tls_session *session = OPENSSL_zalloc(sizeof(*session));
    if (session == NULL) return NULL;
    session->context = tls_context_hold(context);
    session->ssl = SSL_new(context->ssl);
    BIO *bio = session->ssl == NULL ? NULL : BIO_new(context->buffers_method);
    if (bio == NULL) return tls_session_free(session);
    BIO_set_data(bio, session);
    BIO_set_init(bio, 1);
    SSL_set_bio(session->ssl, bio, bio);
    SSL_set_verify(session->ssl,
                   host == NULL ? context->server_verify_mode : context->client_verify_mode,
                   note_verification);
    if (host == NULL) {
        SSL_set_accept_state(session->ssl);
        return session;
    }
    SSL_set_connect_state(session->ssl);
    return set_host(session, host) ? session : tls_session_free(session);
}

void tls_session_require_peer(struct tls_session *session, bool required)
{
    SSL_set_verify(session->ssl,
                   required ? SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT : SSL_VERIFY_NONE,
                   note_verification);
}

struct tls_session *tls_session_free(struct tls_session *session)
{
    if (session == NULL) return NULL;
    SSL_free(session->ssl);
    tls_context_release(session->context);
    OPENSSL_free(session);
    return NULL;
}

/* ---- data ------------------------------------------------------------------------------------ */

/* SSL_get_error() needs an empty error queue, and other code on the thread uses OpenSSL too. */
static bool enter(struct tls_session *session, struct tls_buffers *buffers)
{
    session->buffers = buffers;
    if (ERR_peek_error() != 0) ERR_clear_error();
    return !session->failed;
}

enum tls_result tls_handshake(struct tls_session *session, struct tls_buffers *buffers)
{
    if (!enter(session, buffers)) return TLS_FAILED;
    int returned = SSL_do_handshake(session->ssl);
    enum tls_result result = returned == 1 ? TLS_OK : result_of(session, returned);
    if (result != TLS_CLOSED) return result;
    tls_fail(&session->error, "the peer cancelled the handshake");
    return fail(session);
}

enum tls_result tls_read(struct tls_session *session,
                         struct tls_buffers *buffers,
                         uint8_t *out,
                         size_t size,
                         size_t *at)
{
    if (!enter(session, buffers)) return TLS_FAILED;
    size_t out_bytes = buffers->out_bytes;
    for (int cost = 0; *at < size; cost++) {
        if (buffers->in_bytes == 0 && !tls_has_plaintext(session)) return TLS_NEEDS_INPUT;
        if (cost >= TLS_READ_BUDGET) return TLS_AGAIN;
        size_t got = 0;
        enum tls_result result =
            SSL_read_ex(session->ssl, out + *at, size - *at, &got) ? TLS_OK : result_of(session, 0);
        if (result == TLS_FAILED) return result;
        /* OpenSSL declines with a warning alert and goes on; Kafka closes the connection. */
        if (buffers->out_bytes != out_bytes && SSL_version(session->ssl) < TLS1_3_VERSION) {
            tls_fail(&session->error, "renegotiation is not supported");
            return fail(session);
        }
        if (result == TLS_OK)
            *at += got;
        else if (result == TLS_AGAIN)
            cost += TLS_KEY_UPDATE_COST;
        else
            return result;
    }
    return TLS_OK;
}

bool tls_has_plaintext(const struct tls_session *session)
{
    return SSL_pending(session->ssl) > 0;
}

bool tls_write(struct tls_session *session, struct tls_buffers *buffers, struct view bytes)
{
    assert(bytes.size > 0 && bytes.size <= TLS_RECORD_BYTES);
    size_t written;
    if (!enter(session, buffers)) return false;
    if (!SSL_write_ex(session->ssl, bytes.data, bytes.size, &written)) (void)fail(session);
    return !session->failed;
}

void tls_shutdown(struct tls_session *session, struct tls_buffers *buffers)
{
    if (enter(session, buffers) && SSL_is_init_finished(session->ssl))
        (void)SSL_shutdown(session->ssl);
    ERR_clear_error();
}

/* ---- the peer -------------------------------------------------------------------------------- */

const SSL *tls_session_ssl(const struct tls_session *session)
{
    return session->ssl;
}

bool tls_session_principal(struct tls_session *session, char out[TLS_NAME_BYTES])
{
    const X509 *peer = SSL_get0_peer_certificate(session->ssl);
    char name[TLS_NAME_BYTES];
    if (peer == NULL) {
        (void)snprintf(out, TLS_NAME_BYTES, "ANONYMOUS");
        return true;
    }
    if (tls_name_format(X509_get_subject_name(peer), name) &&
        tls_rules_apply(session->context->rules, name, out))
        return true;
    struct tls_certificate about;
    tls_describe(peer, &about);
    session->failed = true;
    return tls_fail(&session->error, "no rule of ssl.principal.mapping.rules applies to %s",
                    about.subject);
}

bool tls_session_peer(const struct tls_session *session, struct tls_certificate *out)
{
    const X509 *peer = SSL_get0_peer_certificate(session->ssl);
    if (peer != NULL) tls_describe(peer, out);
    return peer != NULL;
}

const char *tls_session_version(const struct tls_session *session)
{
    return SSL_get_version(session->ssl);
}
