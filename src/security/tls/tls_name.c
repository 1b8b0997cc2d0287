/* tls_name.c - certificates as text. ACLs name principals in Java's spelling of RFC 2253, which
 * differs from OpenSSL's in keywords, escaping and the order within a multi-valued RDN. */
#include "security/tls/tls_private.h"

#include <stdio.h>
#include <time.h>

#include "sys/say.h"

struct name_text {
    char *out;
    size_t size;
    bool failed;
};

static void put(struct name_text *text, const char *more)
{
    size_t size = strlen(more);
    text->failed |= text->size + size >= TLS_NAME_BYTES;
    if (text->failed) return;
    memcpy(text->out + text->size, more, size + 1);
    text->size += size;
}

static const char *keyword_of(int nid)
{
    switch (nid) {
    case NID_commonName: return "CN";
    case NID_localityName: return "L";
    case NID_stateOrProvinceName: return "ST";
    case NID_organizationName: return "O";
    case NID_organizationalUnitName: return "OU";
    case NID_countryName: return "C";
    case NID_streetAddress: return "STREET";
    case NID_domainComponent: return "DC";
    case NID_userId: return "UID";
    default: return NULL;
    }
}

static void put_hex(struct name_text *text, const ASN1_STRING *value)
{
    uint8_t *der = NULL;
    int size = i2d_ASN1_PRINTABLE(value, &der);
    text->failed |= size <= 0;
    put(text, "#");
    for (int i = 0; i < size && !text->failed; i++) {
        char digits[3];
        (void)snprintf(digits, sizeof(digits), "%02x", der[i]);
        put(text, digits);
    }
    OPENSSL_free(der);
}

static void put_escaped(struct name_text *text, const ASN1_STRING *value)
{
    uint8_t *utf8 = NULL;
    int size = ASN1_STRING_to_UTF8(&utf8, value), start = 0, end = size;
    text->failed |= size < 0;
    while (start < end && (utf8[start] == ' ' || utf8[start] == '\r'))
        start++;
    while (end > start && (utf8[end - 1] == ' ' || utf8[end - 1] == '\r'))
        end--;
    for (int i = 0; i < size; i++) {
        char one[2] = {(char)utf8[i], '\0'};
        /* strchr also finds the NUL byte. */
        if (i < start || i >= end || strchr(",=+<>#;\"\\", one[0]) != NULL) put(text, "\\");
        put(text, one[0] == '\0' ? "00" : one);
    }
    OPENSSL_free(utf8);
}

static void put_attribute(struct name_text *text, const X509_NAME_ENTRY *entry)
{
    const unsigned long strings = B_ASN1_PRINTABLESTRING | B_ASN1_T61STRING | B_ASN1_IA5STRING |
                                  B_ASN1_BMPSTRING | B_ASN1_UTF8STRING;
    const ASN1_OBJECT *type = X509_NAME_ENTRY_get_object(entry);
    const ASN1_STRING *value = X509_NAME_ENTRY_get_data(entry);
    const char *keyword = keyword_of(OBJ_obj2nid(type));
    char oid[256] = "";
    int size = OBJ_obj2txt(oid, sizeof(oid), type, 1);
    text->failed |= size <= 0 || size >= (int)sizeof(oid);
    put(text, keyword != NULL ? keyword : oid);
    put(text, "=");
    if (keyword != NULL && (ASN1_tag2bit(ASN1_STRING_type(value)) & strings) != 0)
        put_escaped(text, value);
    else
        put_hex(text, value);
}

static int rdn_of(const X509_NAME *name, int index)
{
    return X509_NAME_ENTRY_set(X509_NAME_get_entry(name, index));
}

bool tls_name_format(const X509_NAME *name, char out[TLS_NAME_BYTES])
{
    struct name_text text = {.out = out};
    out[0] = '\0';
    for (int end = X509_NAME_entry_count(name); end > 0 && !text.failed;) {
        int start = end - 1;
        while (start > 0 && rdn_of(name, start - 1) == rdn_of(name, start))
            start--;
        for (int i = start; i < end; i++) {
            if (text.size > 0) put(&text, i == start ? "," : "+");
            put_attribute(&text, X509_NAME_get_entry(name, i));
        }
        end = start;
    }
    return !text.failed;
}

static void describe_name(const X509_NAME *name, char *out, size_t size)
{
    char text[TLS_NAME_BYTES];
    (void)say_bytes(view_of_string(tls_name_format(name, text) ? text : "(invalid name)"), out,
                    size);
}

void tls_describe(const X509 *certificate, struct tls_certificate *out)
{
    *out = (struct tls_certificate){0};
    describe_name(X509_get_subject_name(certificate), out->subject, sizeof(out->subject));
    describe_name(X509_get_issuer_name(certificate), out->issuer, sizeof(out->issuer));
    const ASN1_INTEGER *serial = X509_get0_serialNumber(certificate);
    for (size_t i = 0; i < (size_t)ASN1_STRING_length(serial) && 2 * i + 2 < sizeof(out->serial);
         i++)
        (void)snprintf(out->serial + 2 * i, 3, "%02X", ASN1_STRING_get0_data(serial)[i]);
    struct tm end;
    if (!ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end)) return;
    (void)strftime(out->expires, sizeof(out->expires), "%Y-%m-%d %H:%M:%S UTC", &end);
    out->expires_wall_ms = (int64_t)timegm(&end) * 1000;
}
