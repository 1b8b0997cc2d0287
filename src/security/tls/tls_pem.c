/* tls_pem.c - reads PEM. A value in a properties file has usually lost its line breaks, so each
 * block is wrapped again before OpenSSL parses it. */
#include "security/tls/tls_private.h"

#include <openssl/pem.h>

#include "text/text_file.h"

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

/* Java ignores the trust settings that follow the certificate in a TRUSTED CERTIFICATE block. */
static const char *read_certificate(BIO *text, STACK_OF(X509) * list)
{
    struct view none = VIEW_NULL;
    X509 *parsed = PEM_read_bio_X509_AUX(text, NULL, supply_password, &none);
    if (parsed != NULL) {
        X509_trust_clear(parsed);
        X509_reject_clear(parsed);
    }
    bool added = parsed != NULL && X509_add_cert(list, parsed, X509_ADD_FLAG_UP_REF);
    X509_free(parsed);
    return added ? NULL : "a PEM certificate is malformed";
}

static const char *read_key(BIO *text,
                            struct view label,
                            struct view password,
                            struct tls_store *out)
{
    if (!view_is(label, PEM_STRING_PKCS8))
        return tls_store_add_key(out,
                                 PEM_read_bio_PrivateKey(text, NULL, supply_password, &password));
    X509_SIG *encrypted = PEM_read_bio_PKCS8(text, NULL, supply_password, &password);
    const char *problem = encrypted == NULL ? "the PEM private key is malformed"
                                            : tls_store_add_encrypted_key(out, encrypted, password);
    X509_SIG_free(encrypted);
    return problem;
}

static bool is_certificate(struct view label)
{
    return view_is(label, PEM_STRING_X509) || view_is(label, PEM_STRING_X509_OLD) ||
           view_is(label, PEM_STRING_X509_TRUSTED);
}

static const char *read_block(const struct block *block,
                              const struct tls_passwords *passwords,
                              struct tls_store *out)
{
    struct view label = block->label, kind;
    bool certificate = is_certificate(label);
    if (!certificate && !(passwords->want_keys && split(&label, "PRIVATE KEY", &kind))) return NULL;
    if (!certificate && out->key_count > 0) return "there is more than one private key";
    BIO *text = BIO_new(BIO_s_secmem());
    if (text == NULL) return "not enough memory";
    write_block(text, block);
    const char *problem =
        certificate ? read_certificate(text, passwords->want_keys ? out->chains : out->trusted)
                    : read_key(text, block->label, passwords->key, out);
    BIO_free(text);
    return problem;
}

/* Kafka accepts any number of dashes around BEGIN and END. */
static struct view without(struct view text, uint8_t edge)
{
    while (text.size > 0 && text.data[0] == edge)
        text = view_of(text.data + 1, text.size - 1);
    while (text.size > 0 && text.data[text.size - 1] == edge)
        text.size--;
    return text;
}

static bool has_line_break(struct view text)
{
    return memchr(text.data, '\n', text.size) != NULL || memchr(text.data, '\r', text.size) != NULL;
}

/* Whether Kafka fails to find this certificate or the next block. `body` starts after the first
 * dash that follows the label, and `rest` after "END ". */
static bool has_joined_marker(struct view body, struct view rest)
{
    struct view between;
    body = without(body, '-');
    if (body.size > 0 && body.data[0] > ' ') return true;
    if (!split(&rest, "-", &between)) return true;
    rest = without(rest, '-');
    if (rest.size > 0 && rest.data[0] > ' ') return true;
    return split(&rest, "-BEGIN ", &between) && !has_line_break(between);
}

const char *tls_parse_pem(struct view bytes,
                          const struct tls_passwords *passwords,
                          struct tls_store *out)
{
    struct view skipped;
    const char *problem =
        text_file_is_utf16(bytes) ? TEXT_FILE_PROBLEM : "no PEM block found; check the store type";
    out->ordered = true;
    for (const uint8_t *previous = NULL; split(&bytes, "-BEGIN ", &skipped);) {
        struct block block;
        if (previous != NULL &&
            !has_line_break(view_of(previous, (uint32_t)(bytes.data - previous))))
            out->difference =
                "of several certificates on one line Kafka trusts only the last, and Dohle all; remove the others, or end each with \\n";
        previous = bytes.data;
        if (!split(&bytes, "-", &block.label) || !split(&bytes, "-END ", &block.body))
            return "a PEM block has no END line";
        block.label = without(block.label, ' ');
        if (out->difference == NULL && is_certificate(block.label) &&
            has_joined_marker(block.body, bytes))
            out->difference =
                "Kafka skips a certificate whose BEGIN or END marker runs into other text, and Dohle trusts it; remove it, or put each marker on its own line";
        block.body = without(block.body, '-');
        problem = read_block(&block, passwords, out);
        if (problem != NULL) break;
    }
    return problem;
}
