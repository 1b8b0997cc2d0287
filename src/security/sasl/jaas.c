/* jaas.c - parses JAAS text. Tokens follow Java's StreamTokenizer. */
#include "security/sasl/jaas.h"

#include <ctype.h>
#include <string.h>

#include "text/out.h"
#include "text/text_file.h"
#include "text/view_text.h"

struct parser {
    struct arena *arena;
    struct view rest;
    bool file;
    struct jaas out;
    const struct jaas_option **module_start; /* Where the options of the current module go. */
    struct jaas_option *module_end;          /* Its first option in the text, or NULL. */
    uint32_t difference_line;
};

static void differ(struct parser *p, const char *difference)
{
    if (p->out.difference != NULL) return;
    p->out.difference = difference;
    p->difference_line = p->out.line;
}

static void fail(struct parser *p, const char *error)
{
    if (p->out.error == NULL) p->out.error = error;
    p->rest = VIEW("");
}

/* -1 at the end. */
static int peek(const struct parser *p)
{
    return p->rest.size > 0 ? p->rest.data[0] : -1;
}

static int take(struct parser *p)
{
    int c = peek(p);
    if (c >= 0) p->rest = view_of(p->rest.data + 1, p->rest.size - 1);
    if (c == '\n' || (c == '\r' && peek(p) != '\n')) p->out.line++;
    return c;
}

static bool ends_line(int c)
{
    return c < 0 || c == '\n' || c == '\r';
}

static bool skip_comment(struct parser *p)
{
    if (view_skip(&p->rest, "//")) {
        while (!ends_line(peek(p)))
            (void)take(p);
        return true;
    }
    if (!view_skip(&p->rest, "/*")) return false;
    while (p->out.error == NULL && !view_skip(&p->rest, "*/"))
        if (take(p) < 0) fail(p, "a comment is not closed");
    return true;
}

/* Skips white space and comments. False: nothing follows, or there was an error. */
static bool more(struct parser *p)
{
    do {
        while (peek(p) >= 0 && peek(p) <= ' ')
            (void)take(p);
    } while (skip_comment(p));
    return p->rest.size > 0;
}

static bool accept_sign(struct parser *p, const char *sign)
{
    return more(p) && view_skip(&p->rest, sign);
}

/* After a backslash. */
static uint8_t escaped(struct parser *p)
{
    static const char letters[] = "abfnrtv", values[] = "\a\b\f\n\r\t\v";
    int c = take(p);
    const char *letter = strchr(letters, c);
    if (letter != NULL) return (uint8_t)values[letter - letters];
    if (c < '0' || c > '7') return (uint8_t)c;
    int code = c - '0';
    for (int left = c <= '3' ? 2 : 1; left > 0 && peek(p) >= '0' && peek(p) <= '7'; left--)
        code = code * 8 + take(p) - '0';
    if (code == 0 || code > 0x7f) fail(p, "an octal escape must be from \\1 to \\177");
    return (uint8_t)code;
}

static struct view quoted(struct parser *p)
{
    int quote = take(p);
    uint32_t room = 0, size = 0;
    while (room < p->rest.size && p->rest.data[room] != quote)
        room += p->rest.data[room] == '\\' ? 2 : 1;
    uint8_t *out = arena_get(p->arena, (size_t)room + 1);
    if (out == NULL) {
        fail(p, "out of memory");
        return VIEW("");
    }
    while (peek(p) != quote && !ends_line(peek(p))) {
        int c = take(p);
        out[size++] = c == '\\' ? escaped(p) : (uint8_t)c;
    }
    if (peek(p) != quote) fail(p, "a quoted value is not closed");
    (void)take(p);
    return view_of(out, size);
}

static bool in_word(int c)
{
    return c > 0 && (isalnum(c) || c >= 0x80 || strchr(".-_$*", c) != NULL);
}

/* Java reads these as letters, so text pasted from a document would set another password. */
static void reject_typography(struct parser *p, struct view bare)
{
    static const char *const quotes[] = {"\u2018", "\u2019", "\u201c", "\u201d", "\u201e"};
    for (size_t i = 0; i < ARRAY_SIZE(quotes); i++)
        if (view_contains(bare, quotes[i])) fail(p, "typographic quotation mark; use \" instead");
    if (view_contains(bare, "\u00a0")) fail(p, "no-break space; use a plain space instead");
}

/* A bare word or quoted text. */
static struct view word(struct parser *p, const char *error)
{
    if (more(p) && (peek(p) == '"' || peek(p) == '\'')) return quoted(p);
    struct view text = view_of(p->rest.data, 0);
    for (; in_word(peek(p)); text.size++)
        (void)take(p);
    if (text.size == 0) fail(p, peek(p) == '#' ? "unexpected '#'; comments start with //" : error);
    reject_typography(p, text);
    return view_copy(p->arena, text);
}

const char *jaas_module_class(enum jaas_module module)
{
    static const char *const classes[] = {
        [JAAS_PLAIN] = "org.apache.kafka.common.security.plain.PlainLoginModule",
        [JAAS_SCRAM] = "org.apache.kafka.common.security.scram.ScramLoginModule",
        [JAAS_OAUTHBEARER] = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule",
        [JAAS_KERBEROS] = "com.sun.security.auth.module.Krb5LoginModule",
    };
    return classes[module];
}

static unsigned module_of(struct parser *p, struct view name)
{
    for (unsigned module = JAAS_PLAIN; module <= JAAS_KERBEROS; module *= 2) {
        const char *class = jaas_module_class(module);
        if (view_is(name, class) || view_is(name, strrchr(class, '.') + 1)) return module;
    }
    /* After a misplaced semicolon this word may be a password. */
    bool quotable = view_contains(name, "LoginModule") && view_in_range(name, '$', 'z');
    fail(p, view_string(view_format(p->arena,
                                    "unsupported login module %.120s; use PlainLoginModule, "
                                    "ScramLoginModule, OAuthBearerLoginModule or Krb5LoginModule",
                                    quotable ? view_string(name) : "[hidden]")));
    return 0;
}

static void parse_flag(struct parser *p)
{
    static const char *const flags[] = {"required", "requisite", "sufficient", "optional"};
    const char *error = "expected required, requisite, sufficient or optional after the module";
    struct view flag = word(p, error);
    for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
        if (view_is_ignoring_case(flag, flags[i])) return;
    fail(p, error);
}

/* `module` is 0 in a section that is skipped. */
/* Whether an earlier module decides this option, with another value. */
static bool is_shadowed(const struct parser *p, const struct jaas_option *option)
{
    unsigned passwords = JAAS_PLAIN | JAAS_SCRAM;
    bool login = view_is(option->name, "username") || view_is(option->name, "password");
    unsigned modules = login && (option->module & passwords) != 0 ? passwords : option->module;
    for (const struct jaas_option *earlier = p->out.options; earlier != *p->module_start;
         earlier = earlier->next)
        if ((earlier->module & modules) != 0 && view_equal(earlier->name, option->name))
            return !view_equal(earlier->value, option->value);
    return false;
}

static void parse_option(struct parser *p, unsigned module)
{
    struct view name = word(p, "expected an option or ';'");
    if (!accept_sign(p, "=")) fail(p, "expected '=' after an option name");
    struct view value = word(p, "expected a value; put it in double quotes");
    if (module == 0) return;
    if (p->file && view_contains(value, "${"))
        fail(p, "${...} is not expanded in JAAS files; use sasl.jaas.config and config.providers");
    struct jaas_option *option = arena_get(p->arena, sizeof(*option));
    if (option == NULL) return;
    if (!out_is_utf8(name) || !out_is_utf8(value))
        differ(p, "an option is not UTF-8, and Java replaces such bytes; save the file as UTF-8");
    *option = (struct jaas_option){*p->module_start, (enum jaas_module)module, name, value, false};
    if (p->out.shadowed_line == 0 && is_shadowed(p, option)) p->out.shadowed_line = p->out.line;
    *p->module_start = option;
    if (p->module_end == NULL) p->module_end = option;
}

static void parse_module(struct parser *p, bool wanted)
{
    struct view name =
        word(p, p->file ? "expected a login module or '}'" : "expected a login module");
    unsigned module = wanted ? module_of(p, name) : 0;
    p->out.modules |= module;
    p->module_start = p->module_end != NULL ? &p->module_end->next : &p->out.options;
    struct jaas_option *previous_end = p->module_end;
    p->module_end = NULL;
    parse_flag(p);
    while (p->out.error == NULL && !accept_sign(p, ";"))
        parse_option(p, module);
    if (p->module_end == NULL) p->module_end = previous_end;
}

static struct parser begin(struct arena *arena, struct view text, bool file)
{
    struct parser p = {.arena = arena, .rest = text, .file = file, .out.line = 1};
    p.rest = text_file_without_mark(text);
    if (!text_file_is_text(text)) fail(&p, TEXT_FILE_PROBLEM);
    return p;
}

static struct jaas finish(struct parser *p)
{
    if (p->arena->failed) p->out.error = "out of memory";
    if (p->out.error != NULL) return (struct jaas){.error = p->out.error, .line = p->out.line};
    p->out.line = p->difference_line;
    return p->out;
}

struct jaas jaas_parse_entry(struct arena *arena, struct view text)
{
    struct parser p = begin(arena, text, false);
    parse_module(&p, true);
    if (more(&p)) fail(&p, "text follows the ';'; exactly one login module is allowed");
    return finish(&p);
}

struct jaas jaas_parse_file(struct arena *arena, struct view text, struct view section)
{
    struct parser p = begin(arena, text, true);
    const uint8_t *after_mark = p.rest.size < text.size ? p.rest.data : NULL;
    while (more(&p)) {
        bool marked = p.rest.data == after_mark;
        bool wanted = view_equal(word(&p, "expected a section name"), section);
        if (wanted && marked)
            differ(
                &p,
                "the byte order mark hides this section from Java; remove the mark, or the section");
        if (wanted && p.out.modules != 0) fail(&p, "duplicate section");
        if (!accept_sign(&p, "{")) fail(&p, "expected '{' after the section name");
        while (p.out.error == NULL && !accept_sign(&p, "}"))
            parse_module(&p, wanted);
        if (!accept_sign(&p, ";")) fail(&p, "expected ';' after '}'");
    }
    return finish(&p);
}

struct view jaas_option(const struct jaas *jaas, unsigned modules, const char *name)
{
    for (const struct jaas_option *option = jaas->options; option != NULL; option = option->next)
        if ((option->module & modules) != 0 && view_is(option->name, name)) return option->value;
    return VIEW_NULL;
}
