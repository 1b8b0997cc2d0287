/* tls_pem.c - reads PEM. A value in a properties file has usually lost its line breaks, so each
 * block is wrapped again before OpenSSL parses it. */
#include "security/tls/tls_private.h"

#include <openssl/pem.h>

struct block {
    struct view label;
    struct view body;
};

/* Splits `*rest` at `mark`. False: it has none. */
static bool split(struct view *rest, const char *mark, struct view *before)
{
    uint32_t size = (uint32_t)strlen(mark);
    const uint8_t *at = rest->size == 0 ? NULL : memmem(rest->data, rest->size, mark, size);
    if (at == NULL) return false;
    *before = view_of(rest->data, (uint32_t)(at - rest->data));
    *rest = view_of(at + size, rest->size - before->size - size);
    return true;
}

/* A failed write leaves text that does not parse. */
static void write_block(BIO *out, const struct block *block)
{
    struct view body = block->body;
    BIO_printf(out, "-----BEGIN %.*s-----", (int)block->label.size, block->label.data);
    if (memchr(body.data, ':', body.size) != NULL) { /* Header lines need their line breaks. */
        BIO_write(out, body.data, (int)body.size);
    } else {
        for (uint32_t i = 0, column = 0; i < body.size; i++) {
            if (body.data[i] <= ' ') continue;
            if (column++ % 64 == 0) BIO_puts(out, "\n");
            BIO_write(out, body.data + i, 1);
        }
        BIO_puts(out, "\n");
    }
    BIO_printf(out, "-----END %.*s-----\n", (int)block->label.size, block->label.data);
}

/* Without a callback OpenSSL would prompt on the terminal. */
static int supply_password(char *out, int size, int writing, void *context)
{
    const struct view *password = context;
    if (password->size == 0 || password->size > (uint32_t)size) return -1;
    memcpy(out, password->data, password->size);
    return (int)password->size;
}

static const char *read_block(const struct block *block,
                              const struct tls_passwords *passwords,
                              struct tls_store *out)
{
    struct view label = block->label, kind, password = passwords->key;
    bool certificate = view_is(label, "CERTIFICATE") || view_is(label, "X509 CERTIFICATE");
    if (!certificate && !(passwords->want_keys && split(&label, "PRIVATE KEY", &kind))) return NULL;
    if (!certificate && out->key_count > 0) return "there is more than one private key";
    BIO *text = BIO_new(BIO_s_secmem());
    if (text == NULL) return "not enough memory";
    write_block(text, block);
    const char *problem = NULL;
    if (certificate) {
        X509 *parsed = PEM_read_bio_X509(text, NULL, supply_password, &password);
        if (parsed == NULL || !X509_add_cert(passwords->want_keys ? out->chains : out->trusted,
                                             parsed, X509_ADD_FLAG_UP_REF))
            problem = "a PEM certificate is malformed";
        X509_free(parsed);
    } else {
        problem =
            tls_store_add_key(out, PEM_read_bio_PrivateKey(text, NULL, supply_password, &password));
    }
    BIO_free(text);
    return problem;
}

const char *tls_parse_pem(struct view bytes,
                          const struct tls_passwords *passwords,
                          struct tls_store *out)
{
    struct view skipped;
    const char *problem = "no PEM block found; check the store type";
    out->ordered = true;
    while (split(&bytes, "-----BEGIN ", &skipped)) {
        struct block block;
        if (!split(&bytes, "-----", &block.label) || !split(&bytes, "-----END ", &block.body))
            return "a PEM block has no END line";
        problem = read_block(&block, passwords, out);
        if (problem != NULL) break;
    }
    return problem;
}
