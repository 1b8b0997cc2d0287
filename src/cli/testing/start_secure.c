/* start_secure.c - the certificates, the user and the settings of `dohle start --test --secure`. */
#include "cli/testing/start_secure.h"

#include <errno.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "security/sasl/crypto.h"
#include "security/sasl/scram_argument.h"
#include "text/json_writer.h"
#include "text/view_text.h"

#define USER       "test"
#define MECHANISM  "SCRAM-SHA-256"
#define DAY_S      (24L * 3600)
#define VALID_DAYS 365

#define TEXT(arena, ...) view_string(view_format(arena, __VA_ARGS__))

struct identity {
    EVP_PKEY *key;
    X509 *certificate;
};

static bool add_extensions(X509 *certificate, X509 *issuer)
{
    static const struct {
        int id;
        const char *authority, *server;
    } extensions[] = {
        {NID_basic_constraints,        "critical,CA:TRUE",     "critical,CA:FALSE"                },
        {NID_key_usage,                "critical,keyCertSign", "critical,digitalSignature"        },
        {NID_subject_key_identifier,   "hash",                 "hash"                             },
        {NID_authority_key_identifier, NULL,                   "keyid"                            },
        {NID_ext_key_usage,            NULL,                   "serverAuth,clientAuth"            },
        {NID_subject_alt_name,         NULL,                   "DNS:localhost,IP:127.0.0.1,IP:::1"},
    };
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    bool added = true;
    for (size_t i = 0; added && i < ARRAY_SIZE(extensions); i++) {
        const char *value = issuer == certificate ? extensions[i].authority : extensions[i].server;
        if (value == NULL) continue;
        X509_EXTENSION *extension = X509V3_EXT_nconf_nid(NULL, &context, extensions[i].id, value);
        added = extension != NULL && X509_add_ext(certificate, extension, -1) == 1;
        X509_EXTENSION_free(extension);
    }
    return added;
}

/* `issuer` is `out` for the CA. The caller frees `out` in either case. */
static bool issue(struct identity *out, const struct identity *issuer, const char *name)
{
    X509 *x = out->certificate = X509_new();
    out->key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    return x != NULL && out->key != NULL && X509_set_version(x, X509_VERSION_3) &&
           ASN1_INTEGER_set(X509_get_serialNumber(x), issuer == out ? 1 : 2) &&
           X509_gmtime_adj(X509_getm_notBefore(x), -DAY_S) &&
           X509_gmtime_adj(X509_getm_notAfter(x), VALID_DAYS * DAY_S) &&
           X509_NAME_add_entry_by_NID(X509_get_subject_name(x), NID_commonName, MBSTRING_ASC,
                                      (const uint8_t *)name, -1, -1, 0) &&
           X509_set_issuer_name(x, X509_get_subject_name(issuer->certificate)) &&
           X509_set_pubkey(x, out->key) && add_extensions(x, issuer->certificate) &&
           X509_sign(x, issuer->key, EVP_sha256()) > 0;
}

/* Of the certificate or, if that is NULL, of the key. A failure fails the arena. */
static const char *pem(struct arena *arena, const X509 *certificate, const EVP_PKEY *key)
{
    char text[2048];
    size_t size = 0;
    BIO *bio = BIO_new(BIO_s_mem());
    if (bio == NULL ||
        !(certificate != NULL ? PEM_write_bio_X509(bio, certificate)
                              : PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL)) ||
        !BIO_read_ex(bio, text, sizeof(text), &size))
        arena->failed = true;
    BIO_free(bio);
    return view_string(view_copy(arena, view_of(text, (uint32_t)size)));
}

static void make_settings(struct start_secure *secure, const struct identity *server)
{
    struct arena *arena = secure->arena;
    secure->jaas = TEXT(
        arena, "PlainLoginModule required username=" USER " password=\"%s\" user_" USER "=\"%s\";",
        secure->password, secure->password);
    const char *const set[START_SECURE_SETTINGS] = {
        "ssl.keystore.type=PEM",
        TEXT(arena, "ssl.keystore.key=%s", pem(arena, NULL, server->key)),
        TEXT(arena, "ssl.keystore.certificate.chain=%s", pem(arena, server->certificate, NULL)),
        "ssl.truststore.type=PEM",
        TEXT(arena, "ssl.truststore.certificates=%s", secure->ca),
        "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512,PLAIN",
        "sasl.mechanism.inter.broker.protocol=PLAIN",
        TEXT(arena, "listener.name.sasl_ssl.plain.sasl.jaas.config=%s", secure->jaas),
        TEXT(arena, "delegation.token.secret.key=%s",
             view_string(view_base64(arena, sasl_random(arena, 32)))),
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        TEXT(arena, "super.users=User:%s", USER),
    };
    memcpy(secure->set, set, sizeof(set));
}

static struct start_secure *with_password(struct arena *arena, const char *password)
{
    struct start_secure *secure = arena_get(arena, sizeof(*secure));
    if (secure == NULL) return NULL;
    secure->arena = arena;
    secure->password = password;
    secure->format = (struct node_format){
        .credentials = secure->credentials, .credential_count = 2, .new_cluster = true};
    for (int i = 0; i < 2; i++) {
        struct view argument = view_format(arena, "SCRAM-SHA-%d=[name=" USER ",password=%s]",
                                           256 << i, secure->password);
        if (scram_argument_parse(arena, argument, &secure->credentials[i]) != NULL) return NULL;
    }
    return secure;
}

struct start_secure *start_secure_adopt(struct arena *arena,
                                        const char *password,
                                        const char *const set[START_SECURE_SETTINGS])
{
    struct start_secure *secure = with_password(arena, password);
    if (secure != NULL) memcpy(secure->set, set, sizeof(secure->set));
    return secure;
}

struct start_secure *start_secure_new(struct arena *arena)
{
    struct start_secure *secure =
        with_password(arena, view_string(sasl_salt(arena, sasl_random(arena, SCRAM_SALT_BYTES))));
    if (secure == NULL) return NULL;
    struct identity authority = {0}, server = {0};
    bool issued =
        issue(&authority, &authority, "Dohle test CA") && issue(&server, &authority, "127.0.0.1");
    if (issued) {
        secure->ca = pem(arena, authority.certificate, NULL);
        make_settings(secure, &server);
    }
    X509_free(authority.certificate);
    X509_free(server.certificate);
    EVP_PKEY_free(authority.key);
    EVP_PKEY_free(server.key);
    return issued && !arena->failed ? secure : NULL;
}

static enum cli_exit write_file(struct cli *cli, struct view path, const char *text)
{
    FILE *file = fopen(view_string(path), "wxe");
    bool written = file != NULL && fputs(text, file) >= 0;
    if (file != NULL && fclose(file) == 0 && written) return CLI_OK;
    return (enum cli_exit)cli_fail(cli, CLI_FAILED, "could not write %s: %s", view_string(path),
                                   strerror(errno));
}

enum cli_exit start_secure_write(struct cli *cli,
                                 struct start_secure *secure,
                                 const char *directory,
                                 const char *bootstrap)
{
    secure->ca_path = view_format(secure->arena, "%s/ca.pem", directory);
    secure->config_path = view_format(secure->arena, "%s/client.properties", directory);
    const char *config =
        TEXT(secure->arena,
             "bootstrap.servers=%s\nsecurity.protocol=SASL_SSL\n"
             "ssl.truststore.type=PEM\nssl.truststore.location=%s\nsasl.mechanism=" MECHANISM "\n"
             "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "
             "username=\"" USER "\" password=\"%s\";\n",
             bootstrap, view_string(secure->ca_path), secure->password);
    if (secure->arena->failed) return (enum cli_exit)cli_fail(cli, CLI_FAILED, "out of memory");
    enum cli_exit code = write_file(cli, secure->ca_path, secure->ca);
    return code == CLI_OK ? write_file(cli, secure->config_path, config) : code;
}

enum cli_exit start_secure_client(struct cli *cli,
                                  const struct start_secure *secure,
                                  struct client_security *out)
{
    struct property items[] = {
        {.name = VIEW("security.protocol"), .value = VIEW("SASL_SSL")            },
        {.name = VIEW("ssl.ca.pem"),        .value = view_of_string(secure->ca)  },
        {.name = VIEW("sasl.mechanism"),    .value = VIEW("PLAIN")               },
        {.name = VIEW("sasl.jaas.config"),  .value = view_of_string(secure->jaas)},
    };
    struct client_config config = {.given.items = items, .given.count = ARRAY_SIZE(items)};
    return client_security_open(cli, &config, secure->arena, out);
}

void start_secure_put_ready(const struct start_secure *secure, struct json_writer *w)
{
    JSON_PUT(w, JSON_OBJECT("security"), JSON_TEXT("protocol", "SASL_SSL"),
             JSON_TEXT("mechanism", MECHANISM), JSON_TEXT("username", USER),
             JSON_TEXT("password", secure->password), JSON_STRING("ca", secure->ca_path),
             JSON_STRING("client_config", secure->config_path), JSON_END);
}
