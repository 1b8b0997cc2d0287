/* tls_revocation.c - certificate revocation lists from one file, PEM or DER.
 *
 * Each handshake that verifies a certificate looks at the file and loads it again if it has
 * changed, so a revocation applies to the next connection. tls_recheck.h is for the open ones. A
 * file that cannot be loaded leaves the previous lists in use until they expire. */
#include "security/tls/tls_private.h"

#include <ctype.h>
#include <errno.h>
#include <pthread.h>
#include <sys/stat.h>

#include "sys/platform/platform.h"
#include "sys/say.h"
#include "text/text_file.h"

#define TLS_CRL_BYTES_MAX (64L * 1024 * 1024)

struct tls_revocation {
    char *path;
    const struct say *say;

    pthread_mutex_t lock; /* For the rest. */
    STACK_OF(X509_CRL) * lists;
    struct stat parsed; /* Of the file when it was last parsed. */
    uint32_t loads;
    bool warned;
};

/* Advances `at` and the file to the next byte that is not white space. False: there is none. */
static bool skip_space(BIO *file, long *at)
{
    uint8_t byte = 0;
    for (; BIO_read(file, &byte, 1) == 1; ++*at)
        if (!isspace(byte)) return BIO_seek(file, *at) == 0;
    return false;
}

/* Each list has its own format. Returns NULL or the problem. */
static const char *parse_lists(BIO *file, STACK_OF(X509_CRL) * lists)
{
    for (long at = 0; skip_space(file, &at); at = BIO_tell(file)) {
        uint8_t start[2] = {0};
        /* The tag is also the digit 0, but a length of 128 bytes or more is no text. */
        bool der = BIO_read(file, start, 2) == 2 &&
                   start[0] == (V_ASN1_SEQUENCE | V_ASN1_CONSTRUCTED) && start[1] >= 0x80;
        if (at == 0 && text_file_is_utf16(view_of(start, 2))) return TEXT_FILE_PROBLEM;
        (void)BIO_seek(file, at);
        X509_CRL *list =
            der ? d2i_X509_CRL_bio(file, NULL) : PEM_read_bio_X509_CRL(file, NULL, NULL, "");
        if (list == NULL && !der && ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE)
            break;
        if (list == NULL) return "a revocation list is truncated or malformed";
        if (!sk_X509_CRL_push(lists, list)) {
            X509_CRL_free(list);
            return "not enough memory";
        }
        if (X509_CRL_get_ext_by_NID(list, NID_delta_crl, -1) >= 0)
            return "delta revocation lists are not supported; use complete ones";
    }
    return sk_X509_CRL_num(lists) > 0 ? NULL : "there is no revocation list in PEM or DER format";
}

static bool same_file(const struct stat *a, const struct stat *b)
{
    struct timespec a_changed = platform_changed_time(a), b_changed = platform_changed_time(b);
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_size == b->st_size &&
           a_changed.tv_sec == b_changed.tv_sec && a_changed.tv_nsec == b_changed.tv_nsec;
}

static void log_loaded(const struct tls_revocation *revocation)
{
    const ASN1_TIME *first = NULL;
    int count = sk_X509_CRL_num(revocation->lists);
    for (int i = 0; i < count; i++) {
        const ASN1_TIME *end = X509_CRL_get0_nextUpdate(sk_X509_CRL_value(revocation->lists, i));
        if (end != NULL && (first == NULL || ASN1_TIME_compare(end, first) < 0)) first = end;
    }
    struct tm time;
    char date[24] = "";
    if (first != NULL && ASN1_TIME_to_tm(first, &time) == 1)
        (void)strftime(date, sizeof(date), "%Y-%m-%d %H:%M:%S UTC", &time);
    if (first != NULL && X509_cmp_current_time(first) < 0)
        say(revocation->say, SAY_WARN, SAY_IN_NET,
            "loaded the revocation lists in %s: %d; one expired on %s, and without a current list all certificates of its CA are rejected",
            revocation->path, count, date);
    else
        say(revocation->say, SAY_INFO, SAY_IN_NET, "loaded the revocation lists in %s: %d%s%s",
            revocation->path, count, first != NULL ? "; the first expires on " : "", date);
}

/* NULL or the problem. */
static const char *load_if_changed(struct tls_revocation *revocation)
{
    struct stat status;
    if (stat(revocation->path, &status) != 0) return say_errno(-errno);
    if (same_file(&status, &revocation->parsed)) return NULL;
    if (!S_ISREG(status.st_mode)) return "not a regular file";
    if (status.st_size > TLS_CRL_BYTES_MAX) return "the file is larger than 64 MiB";
    BIO *file = BIO_new_file(revocation->path, "rbe");
    if (file == NULL) return say_errno(-errno);
    STACK_OF(X509_CRL) *lists = sk_X509_CRL_new_null();
    const char *problem = lists == NULL ? "not enough memory" : parse_lists(file, lists);
    BIO_free(file);
    revocation->parsed = status;
    sk_X509_CRL_pop_free(problem == NULL ? revocation->lists : lists, X509_CRL_free);
    if (problem != NULL) return problem;
    revocation->lists = lists;
    revocation->loads++;
    revocation->warned = false;
    if (revocation->say != NULL) log_loaded(revocation);
    return NULL;
}

struct tls_revocation *tls_revocation_new(const struct tls_settings *settings,
                                          struct tls_error *error)
{
    struct view location = settings->values[TLS_CRL_LOCATION];
    struct tls_revocation *revocation = OPENSSL_zalloc(sizeof(*revocation));
    const char *problem = "not enough memory";
    if (revocation != NULL) {
        revocation->lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
        revocation->path = OPENSSL_strndup((const char *)location.data, location.size);
        if (revocation->path != NULL) problem = load_if_changed(revocation);
        revocation->say = settings->say;
    }
    if (problem == NULL) return revocation;
    tls_store_fail(settings, TLS_CRL_LOCATION, problem, error);
    tls_revocation_free(revocation);
    return NULL;
}

void tls_revocation_free(struct tls_revocation *revocation)
{
    if (revocation == NULL) return;
    sk_X509_CRL_pop_free(revocation->lists, X509_CRL_free);
    OPENSSL_free(revocation->path);
    OPENSSL_free(revocation);
}

/* OpenSSL chooses among lists by name and date, which fails if two CAs have one name. */
static void keep_signed(STACK_OF(X509_CRL) * lists, const X509 *issuer)
{
    for (int i = sk_X509_CRL_num(lists) - 1; i >= 0; i--)
        if (X509_CRL_verify(sk_X509_CRL_value(lists, i), X509_get0_pubkey(issuer)) != 1)
            X509_CRL_free(sk_X509_CRL_delete(lists, i));
}

/* With the lock. */
static void reload(struct tls_revocation *revocation)
{
    const char *problem = load_if_changed(revocation);
    if (problem != NULL && !revocation->warned && revocation->say != NULL)
        say(revocation->say, SAY_WARN, SAY_IN_NET,
            "%s: %s: %s; the previous revocation lists stay in use",
            tls_setting_name(TLS_CRL_LOCATION), revocation->path, problem);
    revocation->warned |= problem != NULL;
}

uint32_t tls_revocation_refresh(struct tls_revocation *revocation)
{
    (void)ERR_set_mark();
    (void)pthread_mutex_lock(&revocation->lock);
    reload(revocation);
    uint32_t loads = revocation->loads;
    (void)pthread_mutex_unlock(&revocation->lock);
    (void)ERR_pop_to_mark();
    return loads;
}

bool tls_revocation_names(struct tls_revocation *revocation, X509 *certificate, const X509 *issuer)
{
    bool revoked = false;
    (void)ERR_set_mark();
    (void)pthread_mutex_lock(&revocation->lock);
    for (int i = 0; i < sk_X509_CRL_num(revocation->lists) && !revoked; i++) {
        X509_CRL *list = sk_X509_CRL_value(revocation->lists, i);
        X509_REVOKED *entry = NULL;
        revoked = X509_CRL_get0_by_cert(list, &entry, certificate) == 1 &&
                  X509_CRL_verify(list, X509_get0_pubkey(issuer)) == 1;
    }
    (void)pthread_mutex_unlock(&revocation->lock);
    (void)ERR_pop_to_mark();
    return revoked;
}

STACK_OF(X509_CRL) * tls_revocation_lists(struct tls_revocation *revocation, const X509 *issuer)
{
    STACK_OF(X509_CRL) *found = sk_X509_CRL_new_null();
    if (found == NULL) return NULL;
    (void)ERR_set_mark();
    (void)pthread_mutex_lock(&revocation->lock);
    reload(revocation);
    for (int i = 0; i < sk_X509_CRL_num(revocation->lists); i++) {
        X509_CRL *list = sk_X509_CRL_value(revocation->lists, i);
        if (X509_NAME_cmp(X509_CRL_get_issuer(list), X509_get_subject_name(issuer)) == 0 &&
            sk_X509_CRL_push(found, list))
            (void)X509_CRL_up_ref(list);
    }
    (void)pthread_mutex_unlock(&revocation->lock);
    keep_signed(found, issuer);
    (void)ERR_pop_to_mark();
    return found;
}
