/* options.c - reading a command line by the command's own table. See cli.h. */
#include "admin/message.h"
#include "admin/tasks/config_input.h"
#include "cli/cli.h"
#include "cli/stop.h"
#include "cli/system.h"
#include "text/nearest.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/limits.h"
#include "sys/file.h"
#include "sys/platform/platform.h"
#include "text/text_file.h"

#define ABSENT_WORDS    8    /* A command may read so many words that were not given, as NULL. */
#define STOPPED_WAIT_MS 5000 /* After a signal: for the reader of standard output. */

static int option_count(const struct cli_command *command)
{
    int count = 0;
    while (command->options != NULL && command->options[count].name != NULL)
        count++;
    assert(count <= CLI_OPTIONS_MAX);
    return count;
}

/* Index of the option with this name or letter, or -1. */
static int option_find(const struct cli_command *command, struct view name, char letter)
{
    int count = option_count(command);
    for (int i = 0; i < count; i++) {
        const struct cli_option *option = &command->options[i];
        if (letter != 0 && option->letter == letter) return i;
        if (letter == 0 && view_is(name, option->name)) return i;
    }
    return -1;
}

const char *cli_value(const struct cli *cli, const char *name)
{
    int index = option_find(cli->command, view_of_string(name), 0);
    assert(index >= 0);
    return cli->values[index];
}

const char *cli_next(const struct cli *cli, const char *name, int *at)
{
    int index = option_find(cli->command, view_of_string(name), 0);
    assert(index >= 0);
    while (*at < cli->given_count) {
        int i = (*at)++;
        if (cli->given[i].option == index) return cli->given[i].value;
    }
    return NULL;
}

bool cli_has(const struct cli *cli, const char *name)
{
    return cli_value(cli, name) != NULL;
}

PRINTF(2, 0) static void print_line(struct cli *cli, const char *format, va_list arguments)
{
    char text[MESSAGE_BYTES];
    message_format(text, format, arguments);
    fprintf(cli->errors, "%s\n", text);
}

int cli_fail(struct cli *cli, enum cli_exit code, const char *format, ...)
{
    va_list arguments;
    fprintf(cli->errors, "dohle %s: ", cli->command->name);
    va_start(arguments, format);
    print_line(cli, format, arguments);
    va_end(arguments);
    return code;
}

void cli_hint(struct cli *cli, const char *format, ...)
{
    va_list arguments;
    fputs("hint: ", cli->errors);
    va_start(arguments, format);
    print_line(cli, format, arguments);
    va_end(arguments);
}

void cli_warn(struct cli *cli, const char *format, ...)
{
    va_list arguments;
    fputs("warning: ", cli->errors);
    va_start(arguments, format);
    print_line(cli, format, arguments);
    va_end(arguments);
}

enum cli_exit cli_integer(struct cli *cli, const char *name, struct cli_range range, long long *out)
{
    const char *text = cli_value(cli, name);
    char *end = NULL;

    if (text == NULL) return CLI_OK;
    errno = 0;
    long long number = strtoll(text, &end, 10);
    if (*text == '\0' || *end != '\0' || errno != 0) {
        int index = option_find(cli->command, view_of_string(name), 0);
        bool in_seconds = view_is(VIEW("SECONDS"), cli->command->options[index].value);
        int64_t duration_ms = 0;
        if (!in_seconds || !config_input_duration(view_of_string(text), &duration_ms) ||
            duration_ms % 1000 != 0)
            return (enum cli_exit)cli_fail(
                cli, CLI_USAGE, "--%s must be an integer%s, not \"%s\"", name,
                in_seconds ? " or a duration of whole seconds, such as 30s or 2m" : "", text);
        number = duration_ms / 1000;
    }
    if (number < range.min || number > range.max)
        return (enum cli_exit)cli_fail(cli, CLI_USAGE,
                                       "--%s takes a number from %lld to %lld, not %lld", name,
                                       range.min, range.max, number);
    *out = number;
    return CLI_OK;
}

enum cli_exit cli_only_one(struct cli *cli, const char *const *names, const char **given)
{
    *given = NULL;
    for (; *names != NULL; names++) {
        if (!cli_has(cli, *names)) continue;
        if (*given != NULL)
            return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--%s and --%s cannot be used together",
                                           *given, *names);
        *given = *names;
    }
    return CLI_OK;
}

enum cli_exit cli_confirm(struct cli *cli, const char *question)
{
    char answer[16] = "";
    if (cli_has(cli, "yes")) return CLI_OK;
    if (cli_flush(cli) != CLI_OK) return CLI_FAILED;
    if (isatty(STDIN_FILENO) != 1)
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "nothing was changed; add --yes to confirm");
    fprintf(cli->errors, "%s [y/N] ", question);
    if (fgets(answer, sizeof(answer), stdin) != NULL &&
        (strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0))
        return CLI_OK;
    return (enum cli_exit)cli_fail(cli, CLI_FAILED, "nothing was changed");
}

/* The words of a usage line that are neither in brackets nor options: "MESSAGE", "V1". The one at
 * `index`; the null view if there are not so many. */
static struct view usage_word(const char *text, int index)
{
    while (*text != '\0' && *text != '\n') {
        size_t size = strcspn(text, "[ \n");
        if (*text == '[') {
            size = strcspn(text, "]\n") + 1; /* Usage lines close what they open. */
        } else if (size > 0 && *text != '-' && index-- == 0) {
            return view_of(text, (uint32_t)size);
        }
        text += MAX(size, (size_t)1);
    }
    return VIEW_NULL;
}

int cli_missing(struct cli *cli)
{
    const char *line = cli->command->arguments;
    struct view word = usage_word(line, cli->word_count);

    assert(!word.null); /* A command that needs words names them. */
    cli_fail(cli, CLI_USAGE, "%.*s is missing", (int)word.size, (const char *)word.data);
    for (const char *before = "usage"; *line != '\0'; before = "or") {
        int size = (int)strcspn(line, "\n");
        cli_hint(cli, "%s: dohle %s %.*s", before, cli->command->name, size, line);
        line += size + (line[size] == '\n');
    }
    return CLI_USAGE;
}

/* What to do instead of an option of kcat or rpk that has no alias, or NULL. */
static const char *equivalent_of(const struct cli_command *command, const char *text)
{
    static const struct {
        const char *commands, *letters, *advice;
    } equivalents[] = {
        {"apply",                                          "f",  "leave it out, and give only the file's name"    },
        {"consume,produce",                                "q",  "leave it out; to hide messages, add 2>/dev/null"},
        {"consume,produce",                                "CP", "leave it out; the command's name sets the mode" },
        {"consume",                                        "KD", "for keys and delimiters, use --print '%k:%v\\n'"},
        {"consume,topic list,topic describe,topic delete", "r",
         "give a pattern such as 'orders-*' as the topic"                                                         },
    };
    if (strcmp(text, "--regex") == 0) text = "-r";
    for (size_t i = 0; i < ARRAY_SIZE(equivalents); i++)
        if (strchr(equivalents[i].letters, text[1]) != NULL &&
            config_list_has(view_of_string(equivalents[i].commands), view_of_string(command->name)))
            return equivalents[i].advice;
    return NULL;
}

static enum cli_exit unknown_option(struct cli *cli, const char *text, struct view name)
{
    struct nearest nearest = nearest_to(name);
    int count = option_count(cli->command);

    for (int i = 0; i < count; i++)
        nearest_offer(&nearest, cli->command->options[i].name);
    cli_fail(cli, CLI_USAGE, "unknown option %s", text);
    const char *equivalent = equivalent_of(cli->command, text);
    if (equivalent != NULL) {
        cli_hint(cli, "%s", equivalent);
    } else if (nearest.best != NULL) {
        cli_hint(cli, "did you mean --%s?", nearest.best);
    } else {
        cli_hint(cli, "`dohle help %s` lists its options", cli->command->name);
    }
    return CLI_USAGE;
}

static bool is_choice(const char *choices, const char *value)
{
    size_t size = strlen(value);
    for (const char *at = choices; at != NULL; at = strchr(at, '|')) {
        at += *at == '|';
        size_t choice = strcspn(at, "|");
        if (choice == size && memcmp(at, value, size) == 0) return true;
        if (at[choice] == '\0') return false;
    }
    return false;
}

/* The value of option `index`, `inline_value` or the next argument. */
static enum cli_exit take_value(struct cli *cli,
                                int index,
                                const char *inline_value,
                                char **next,
                                int *used)
{
    const struct cli_option *option = &cli->command->options[index];

    *used = 0;
    if (option->value == NULL) {
        if (inline_value != NULL)
            return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--%s takes no value", option->name);
        cli->values[index] = "";
        return CLI_OK;
    }
    const char *value = inline_value;
    if (value == NULL && *next != NULL) {
        value = *next;
        *used = 1;
    }
    if (value == NULL)
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--%s requires a value: %s", option->name,
                                       option->value);
    if (option->choices != NULL && !is_choice(option->choices, value))
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--%s must be one of %s, not \"%s\"",
                                       option->name, option->choices, value);
    cli->values[index] = value;
    cli->given[cli->given_count].option = index;
    cli->given[cli->given_count++].value = value;
    return CLI_OK;
}

/* Spellings from Kafka's tools and rpk, valid wherever the command has the option. */
static const struct {
    const char *alias, *name, *value;
} aliases[] = {
    {"bootstrap-server",  "bootstrap",          NULL       },
    {"bootstrap-servers", "bootstrap",          NULL       },
    {"broker-list",       "bootstrap",          NULL       },
    {"brokers",           "bootstrap",          NULL       },
    {"command-config",    "client-config",      NULL       },
    {"consumer.config",   "client-config",      NULL       },
    {"producer.config",   "client-config",      NULL       },
    {"command-property",  "set",                NULL       },
    {"consumer-property", "set",                NULL       },
    {"producer-property", "set",                NULL       },
    {"override",          "set",                NULL       },
    {"from-beginning",    "from",               "beginning"},
    {"offset",            "from",               NULL       },
    {"num",               "count",              NULL       },
    {"replicas",          "replication-factor", NULL       },
    {"max-messages",      "count",              NULL       },
};

/* Kafka's tools take --topic or --group where a command here has a first argument. */
static bool names_first_word(const struct cli_command *command, struct view name)
{
    const char *word = view_is(name, "topic") ? "TOPIC" : view_is(name, "group") ? "GROUP" : NULL;
    const char *usage = command->arguments;
    return word != NULL && usage != NULL &&
           strncmp(usage + (*usage == '['), word, strlen(word)) == 0;
}

static enum cli_exit take_first_word(struct cli *cli, char **argv, int *used)
{
    char *equals = strchr(argv[0], '='), *word = equals != NULL ? equals + 1 : argv[1];
    *used = equals == NULL;
    if (word == NULL || (equals == NULL && word[0] == '-'))
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "%s requires a value", argv[0]);
    if (cli->word_count >= cli->command->words_max)
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "unexpected argument \"%s\"", word);
    memmove(cli->words + 1, cli->words, (size_t)cli->word_count++ * sizeof(*cli->words));
    cli->words[0] = word;
    return CLI_OK;
}

/* The only option whose name starts with `prefix`, or -1. */
static int option_by_prefix(const struct cli_command *command, struct view prefix)
{
    int found = -1;
    for (int i = 0; i < option_count(command); i++) {
        if (strncmp(command->options[i].name, (const char *)prefix.data, prefix.size) != 0)
            continue;
        if (found >= 0) return -1;
        found = i;
    }
    return found;
}

/* An option with two dashes. */
static enum cli_exit take_long_option(struct cli *cli, char **argv, int *used)
{
    const char *text = argv[0];
    const char *equals = strchr(text, '=');
    size_t size = equals == NULL ? strlen(text + 2) : (size_t)(equals - text - 2);
    struct view name = view_of(text + 2, (uint32_t)size);
    int index = option_find(cli->command, name, 0);
    for (size_t i = 0; index < 0 && i < ARRAY_SIZE(aliases); i++) {
        if (!view_is(name, aliases[i].alias)) continue;
        index = option_find(cli->command, view_of_string(aliases[i].name), 0);
        if (index < 0 || aliases[i].value == NULL) break;
        if (equals != NULL)
            return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--%s takes no value", aliases[i].alias);
        return take_value(cli, index, aliases[i].value, argv + 1, used);
    }
    if (index < 0 && cli->command->argparse_spellings) index = option_by_prefix(cli->command, name);
    if (index < 0 && names_first_word(cli->command, name)) return take_first_word(cli, argv, used);
    if (index < 0) return unknown_option(cli, text, name);
    return take_value(cli, index, equals == NULL ? NULL : equals + 1, argv + 1, used);
}

/* Letters of flags, the last of which may take a value. */
static enum cli_exit take_letters(struct cli *cli, char **argv, int *used)
{
    for (const char *at = argv[0] + 1;; at++) {
        int index = option_find(cli->command, VIEW_NULL, *at);
        if (index < 0) return unknown_option(cli, argv[0], view_of_string(argv[0] + 1));
        if (cli->command->options[index].value != NULL || at[1] == '\0' || at[1] == '=')
            return take_value(cli, index, at[1] == '\0' ? NULL : at + 1 + (at[1] == '='), argv + 1,
                              used);
        cli->values[index] = "";
    }
}

/* The option that a letter of kcat or rpk means in `consume`, or -1. There, -f is --follow unless a
 * template comes next, which cannot be a topic's name. */
static int consume_alias(const struct cli_command *command, char **argv)
{
    const char *value = argv[0][2] != '\0' ? argv[0] + 2 : argv[1];
    if (strcmp(command->name, "consume") != 0) return -1;
    switch (argv[0][1]) {
    case 'c': return option_find(command, VIEW("count"), 0);
    case 'J': return option_find(command, VIEW("json"), 0);
    case 'G': return option_find(command, VIEW("group"), 0);
    case 'f':
        return value != NULL && *value != '-' && strchr(value, '%') != NULL
                   ? option_find(command, VIEW("print"), 0)
                   : -1;
    default: return -1;
    }
}

/* One argument that begins with a dash. */
static enum cli_exit take_option(struct cli *cli, char **argv, int *used)
{
    const char *text = argv[0];
    if (text[1] == '-') return take_long_option(cli, argv, used);
    if (cli->command->argparse_spellings) return take_letters(cli, argv, used);
    int index = consume_alias(cli->command, argv);
    if (index < 0) index = option_find(cli->command, VIEW_NULL, text[1]);
    if (index < 0 && strcmp(text, "-t") == 0 && names_first_word(cli->command, VIEW("topic")))
        return take_first_word(cli, argv, used);
    if (index < 0) return unknown_option(cli, text, view_of_string(text + 1));
    return take_value(cli, index, text[2] != '\0' ? text + 2 : NULL, argv + 1, used);
}

void *cli_list(struct cli *cli, int count, size_t item_bytes)
{
    assert(count >= 0);
    void *items = arena_get(&cli->lists, (size_t)MAX(count, 1) * item_bytes);
    if (items == NULL) exit(cli_fail(cli, CLI_FAILED, "out of memory"));
    return items;
}

enum cli_exit cli_parse(struct cli *cli, int argc, char **argv)
{
    const struct cli_command *command = cli->command;
    bool only_words = false;

    arena_init(&cli->lists, cli->mem, 0);
    CLI_LIST(cli, cli->given, argc);
    CLI_LIST(cli, cli->words, argc + ABSENT_WORDS);
    for (int i = 0; i < argc; i++) {
        if (!only_words && strcmp(argv[i], "--") == 0) {
            only_words = true;
        } else if (!only_words && argv[i][0] == '-' && argv[i][1] != '\0') {
            int used = 0;
            enum cli_exit code = take_option(cli, argv + i, &used);
            if (code != CLI_OK) return code;
            i += used;
        } else if (command->takes_program) {
            cli->program = argv + i;
            break;
        } else if (cli->word_count < command->words_max) {
            cli->words[cli->word_count++] = argv[i];
        } else {
            return (enum cli_exit)cli_fail(
                cli, CLI_USAGE, "unexpected argument \"%s\"%s", argv[i],
                command->words_max > 0 ? "; put an argument with spaces in quotes" : "");
        }
    }
    return cli->word_count < command->words_min ? (enum cli_exit)cli_missing(cli) : CLI_OK;
}

enum cli_exit cli_flush(struct cli *cli)
{
    const char *at = cli->out.text;
    size_t left = cli->out.size_bytes;

    if (cli->out.failed)
        return (enum cli_exit)cli_fail(cli, CLI_FAILED, "the output does not fit in memory");
    if (cli_system != NULL && left > 0) {
        cli_system->print(cli_system->context, view_of(at, (uint32_t)left));
        left = 0;
    }
    while (left > 0) {
        /* A reader that has stalled must not keep a signal from ending the command. */
        bool stopped = cli_stop_signal != 0;
        if (stopped &&
            platform_poll(&(struct pollfd){STDOUT_FILENO, POLLOUT, 0}, 1, STOPPED_WAIT_MS) == 0) {
            out_reset(&cli->out);
            return (enum cli_exit)cli_fail(cli, CLI_FAILED,
                                           "stopped before the last output was read");
        }
        ssize_t written = write(STDOUT_FILENO, at, stopped ? MIN(left, (size_t)PIPE_BUF) : left);
        if (written < 0 && errno == EINTR) continue;
        if (written < 0 && errno == EPIPE && cli_stop_signal != 0) return CLI_FAILED;
        if (written < 0)
            return (enum cli_exit)cli_fail(
                cli, CLI_FAILED, "could not write to standard output: %s", strerror(errno));
        at += written;
        left -= (size_t)written;
    }
    out_reset(&cli->out);
    return CLI_OK;
}

struct view cli_read_file(struct cli *cli,
                          const char *path,
                          size_t limit_bytes,
                          struct arena *arena)
{
    struct view bytes = VIEW_NULL;
    bool standard = strcmp(path, "-") == 0;
    int fd = standard ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        cli_fail(cli, CLI_FAILED, "could not open \"%s\": %s", path, strerror(errno));
        return VIEW_NULL;
    }
    limit_bytes = MIN(limit_bytes, TEXT_OUT_MAX);
    int error = -file_read_descriptor(fd, (uint32_t)limit_bytes, arena, &bytes);
    if (!standard) close(fd);
    if (error == EFBIG) {
        cli_fail(cli, CLI_FAILED, "\"%s\" has more than %zu bytes", path, limit_bytes);
    } else if (error != 0) {
        cli_fail(cli, CLI_FAILED, "could not read \"%s\": %s", path, strerror(error));
    }
    errno = error;
    return bytes;
}

struct view cli_read_text(struct cli *cli,
                          const char *path,
                          size_t limit_bytes,
                          struct arena *arena)
{
    struct view bytes = cli_read_file(cli, path, limit_bytes, arena);
    if (text_file_is_text(bytes)) return text_file_without_mark(bytes);
    cli_fail(cli, CLI_FAILED, "could not read \"%s\": " TEXT_FILE_PROBLEM, path);
    if (text_file_is_utf16(bytes)) cli_hint(cli, "convert it with `iconv -f UTF-16 -t UTF-8`");
    return VIEW_NULL;
}
