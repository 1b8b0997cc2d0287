/* s3_text.c - see s3_text.h. */
#include "io/posix/object/s3_text.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "io/posix/object/s3_library.h"
#include "sys/date_text.h"
#include "text/percent.h"

#define XML_DEPTH_MAX  16u
#define XML_TEXT_BYTES 16384u /* Session tokens are the longest values. */

static char nothing[1];

char *s3_format(struct arena *arena, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    size_t size = (size_t)vsnprintf(NULL, 0, format, list) + 1;
    va_end(list);
    char *text = arena_take(arena, size);
    if (text == NULL) return nothing;
    va_start(list, format);
    (void)vsnprintf(text, size, format, list);
    va_end(list);
    return text;
}

const char *s3_url_encode(struct arena *arena, const char *text, const char *keep)
{
    keep = s3_format(arena, "-._~%s", keep);
    return (const char *)percent_encode(arena, view_of_string(text), keep).data;
}

void s3_url_decode(char *text)
{
    for (char *plus = text; (plus = strchr(plus, '+')) != NULL;)
        *plus = ' ';
    text[percent_decode_to(text, view_of_string(text)).size] = '\0';
}

int64_t s3_parse_time(const char *text)
{
    struct tm time = {0}, zone = {0};
    const char *rest = date_text_read(text, "%Y-%m-%dT%H:%M:%S", &time);
    if (rest == NULL) return 0;
    int64_t fraction_ms = 0;
    if (*rest == '.')
        for (int64_t unit = 100; isdigit((uint8_t)*++rest); unit /= 10)
            fraction_ms += (*rest - '0') * unit;
    if (*rest != '\0' && date_text_read(rest, "%z", &zone) == NULL) return 0;
    return ((int64_t)timegm(&time) - zone.tm_gmtoff) * 1000 + fraction_ms;
}

const char *s3_environment(struct arena *arena, const char *name)
{
    const char *value = getenv(name);
    if (value == NULL) return NULL;
    value = s3_trim(s3_format(arena, "%s", value));
    return value[0] == '\0' && !arena->failed ? NULL : value;
}

struct domains {
    const char *region_prefix, *plain, *dual_stack;
};

static const struct domains *domains_of(const char *region)
{
    static const struct domains all[] = {
        {"cn-",      "amazonaws.com.cn", "api.amazonwebservices.com.cn"},
        {"eusc-",    "amazonaws.eu",     "api.amazonwebservices.eu"    },
        {"us-iso-",  "c2s.ic.gov",       "api.aws.ic.gov"              },
        {"us-isob-", "sc2s.sgov.gov",    "api.aws.scloud"              },
        {"eu-isoe-", "cloud.adc-e.uk",   "api.cloud-aws.adc-e.uk"      },
        {"us-isof-", "csp.hci.ic.gov",   "api.aws.hci.ic.gov"          },
        {"",         "amazonaws.com",    "api.aws"                     },
    };
    const struct domains *at = all;
    while (strncmp(region, at->region_prefix, strlen(at->region_prefix)) != 0)
        at++;
    return at;
}

const char *s3_amazon_domain(const char *region)
{
    return domains_of(region)->plain;
}

const char *s3_amazon_dual_stack_domain(const char *region)
{
    return domains_of(region)->dual_stack;
}

char *s3_trim(char *text)
{
    size_t size = strlen(text);
    while (size > 0 && isspace((uint8_t)text[size - 1]))
        text[--size] = '\0';
    return text + strspn(text, " \t\r\n");
}

const char *s3_default_ca_file(struct arena *arena)
{
    return s3_environment(arena, "AWS_CA_BUNDLE");
}

/* ---- XML ------------------------------------------------------------------------------------- */

struct parsing {
    XML_Parser parser;
    struct arena *arena;
    struct s3_element *open[XML_DEPTH_MAX];
    struct s3_element **next[XML_DEPTH_MAX + 1]; /* Where the next element of each depth goes. */
    uint32_t depth;
    bool failed;
    size_t text_size;
    char text[XML_TEXT_BYTES];
};

static void stop(struct parsing *p)
{
    p->failed = true;
    (void)s3_library()->XML_StopParser(p->parser, XML_FALSE);
}

static void on_start(void *context, const char *name, const char **attributes)
{
    struct parsing *p = context;
    struct s3_element *element = arena_get(p->arena, sizeof(*element));
    if (element == NULL || p->depth == XML_DEPTH_MAX || p->failed) {
        stop(p);
        return;
    }
    const char *separator = strrchr(name, ' ');
    element->name = s3_format(p->arena, "%s", separator == NULL ? name : separator + 1);
    *p->next[p->depth] = element;
    p->next[p->depth] = &element->next;
    p->open[p->depth++] = element;
    p->next[p->depth] = &element->child;
    p->text_size = 0;
}

static void on_text(void *context, const char *text, int size)
{
    struct parsing *p = context;
    if ((size_t)size > sizeof(p->text) - p->text_size) {
        stop(p);
        return;
    }
    memcpy(p->text + p->text_size, text, (size_t)size);
    p->text_size += (size_t)size;
}

static void on_end(void *context, const char *name)
{
    struct parsing *p = context;
    if (p->failed) return;
    struct s3_element *element = p->open[--p->depth];
    element->text =
        s3_format(p->arena, "%.*s", element->child == NULL ? (int)p->text_size : 0, p->text);
    p->text_size = 0;
}

static void on_doctype(void *context,
                       const char *name,
                       const char *system_id,
                       const char *public_id,
                       int has_subset)
{
    stop(context);
}

struct s3_element *s3_xml_parse(struct arena *arena, struct view document)
{
    const struct functions *lib = s3_library();
    struct s3_element *root = NULL;
    struct parsing p = {
        .parser = lib->XML_ParserCreateNS(NULL, ' '), .arena = arena, .next = {&root}};
    if (p.parser == NULL) return NULL;
    /* While it completes an upload, S3 keeps the connection alive with white space. */
    while (document.size > 0 && isspace(document.data[0]))
        document = view_of(document.data + 1, document.size - 1);
    lib->XML_SetUserData(p.parser, &p);
    lib->XML_SetElementHandler(p.parser, on_start, on_end);
    lib->XML_SetCharacterDataHandler(p.parser, on_text);
    lib->XML_SetStartDoctypeDeclHandler(p.parser, on_doctype);
    enum XML_Status status =
        lib->XML_Parse(p.parser, (const char *)document.data, (int)document.size, 1);
    lib->XML_ParserFree(p.parser);
    return status == XML_STATUS_OK && !p.failed && !arena->failed ? root : NULL;
}

struct s3_element *s3_xml_child(const struct s3_element *parent, const char *name)
{
    struct s3_element *child = parent == NULL ? NULL : parent->child;
    while (child != NULL && strcmp(child->name, name) != 0)
        child = child->next;
    return child;
}

const char *s3_xml_text(const struct s3_element *parent, const char *name)
{
    const struct s3_element *child = s3_xml_child(parent, name);
    return child == NULL ? "" : child->text;
}

char *s3_xml_escape(struct arena *arena, const char *text)
{
    char *escaped = arena_get(arena, 5 * strlen(text) + 1), *at = escaped;
    if (escaped == NULL) return nothing;
    for (; *text != '\0'; text++) {
        if (strchr("&<>", *text) == NULL)
            *at++ = *text;
        else
            at += snprintf(at, 6, "&#%d;", *text);
    }
    return escaped;
}
