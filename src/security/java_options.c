/* java_options.c - collects JVM options in the order in which Java applies them. */
#include "security/java_options.h"

#include <stdlib.h>
#include <string.h>

#include "sys/file.h"
#include "text/view_text.h"

#define ARGUMENT_FILE_MAX_BYTES (1024u * 1024u)

enum syntax {
    SYNTAX_SHELL, /* An unquoted shell variable: split at white space, and quotes are text. */
    SYNTAX_JVM,   /* Quotes group words. */
    SYNTAX_FILE,  /* Also comments, and escapes between quotes. */
};

struct collector {
    struct arena *arena;
    const struct java_option *options;
};

static void skip_blanks(struct view *rest, enum syntax syntax)
{
    while (rest->size > 0) {
        if (syntax == SYNTAX_FILE && rest->data[0] == '#')
            (void)view_until(rest, '\n');
        else if (rest->data[0] <= ' ')
            *rest = view_of(rest->data + 1, rest->size - 1);
        else
            return;
    }
}

/* Writes the next word to `out`, which has room for all of `*rest`. Null at the end. */
static struct view next_word(struct view *rest, enum syntax syntax, uint8_t *out)
{
    skip_blanks(rest, syntax);
    if (rest->size == 0) return VIEW_NULL;
    uint32_t at = 0, size = 0;
    for (uint8_t quote = 0; at < rest->size && (quote != 0 || rest->data[at] > ' '); at++) {
        uint8_t c = rest->data[at];
        if (quote == 0 ? syntax != SYNTAX_SHELL && (c == '"' || c == '\'') : c == quote)
            quote ^= c;
        else if (c == '\\' && quote != 0 && syntax == SYNTAX_FILE && at + 1 < rest->size)
            out[size++] = rest->data[++at];
        else
            out[size++] = c;
    }
    *rest = view_of(rest->data + at, rest->size - at);
    return view_of(out, size);
}

static void add_option(struct collector *collector, struct view word, const char *source)
{
    struct java_option *option = arena_get(collector->arena, sizeof(*option));
    if (option == NULL) return;
    *option = (struct java_option){collector->options, view_copy(collector->arena, word), source};
    collector->options = option;
}

static void add_argument(struct collector *collector, struct view word, const char *source)
{
    struct view path = view_copy(collector->arena, word), text;
    if (!(view_skip(&path, "@") || view_skip(&path, "-XX:VMOptionsFile=")) ||
        file_read_text(view_string(path), ARGUMENT_FILE_MAX_BYTES, collector->arena, &text) != 0) {
        add_option(collector, word, source);
        return;
    }
    uint8_t *room = arena_get(collector->arena, (size_t)text.size + 1);
    while (room != NULL && !(word = next_word(&text, SYNTAX_FILE, room)).null)
        add_option(collector, word, view_string(path));
}

static void add_words(struct collector *collector,
                      struct view text,
                      enum syntax syntax,
                      const char *source)
{
    uint8_t *room = text.size > 0 ? arena_get(collector->arena, text.size) : NULL;
    for (struct view word; room != NULL && !(word = next_word(&text, syntax, room)).null;)
        add_argument(collector, word, source);
}

const struct java_option *java_options_from_environment(struct arena *arena)
{
    static const char *const variables[] = {
        "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "KAFKA_HEAP_OPTS",  "KAFKA_JVM_PERFORMANCE_OPTS",
        "KAFKA_GC_LOG_OPTS", "KAFKA_JMX_OPTS",   "KAFKA_LOG4J_OPTS", "KAFKA_OPTS",
        "EXTRA_ARGS",        "_JAVA_OPTIONS",
    };
    struct collector collector = {.arena = arena};
    for (size_t i = 0; i < ARRAY_SIZE(variables); i++) {
        const char *name = variables[i], *text = getenv(name);
        if (text == NULL) continue;
        add_words(&collector, view_of_string(text),
                  strstr(name, "JAVA") != NULL ? SYNTAX_JVM : SYNTAX_SHELL, name);
    }
    return collector.options;
}

static void add_variable(struct collector *collector, struct view environment, const char *name)
{
    while (environment.size > 0) {
        struct view entry = view_until(&environment, '\0');
        if (view_skip(&entry, name) && view_skip(&entry, "="))
            add_words(collector, entry, SYNTAX_JVM, name);
    }
}

const struct java_option *java_options_from_process(struct arena *arena,
                                                    struct view command_line,
                                                    struct view environment)
{
    struct collector collector = {.arena = arena};
    add_variable(&collector, environment, "JAVA_TOOL_OPTIONS");
    add_variable(&collector, environment, "JDK_JAVA_OPTIONS");
    while (command_line.size > 0)
        add_argument(&collector, view_until(&command_line, '\0'), "its command line");
    add_variable(&collector, environment, "_JAVA_OPTIONS");
    return collector.options;
}

bool java_options_split(const struct java_option *option, struct view *name, struct view *value)
{
    *value = option->text;
    if (!view_skip(value, "-D")) return false;
    *name = view_until(value, '=');
    if (value->null) *value = VIEW("");
    return true;
}

const struct java_option *java_options_find(const struct java_option *options, struct view name)
{
    for (struct view found, value; options != NULL; options = options->next)
        if (java_options_split(options, &found, &value) && view_equal(found, name)) break;
    return options;
}

struct view java_options_property(struct arena *arena, const char *name)
{
    struct arena scratch;
    struct view found, value = VIEW_NULL;
    arena_init(&scratch, arena->mem, 0);
    const struct java_option *option =
        java_options_find(java_options_from_environment(&scratch), view_of_string(name));
    if (option != NULL && java_options_split(option, &found, &value))
        value = view_copy(arena, value);
    if (scratch.failed) arena->failed = true;
    arena_free(&scratch);
    return value;
}

void java_options_export(struct arena *arena)
{
    struct view path = java_options_property(arena, "java.security.krb5.conf");
    if (path.size > 0 && setenv("KRB5_CONFIG", view_string(path), 1) != 0) arena->failed = true;
}
