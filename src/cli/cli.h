/* cli.h - what a command of the `dohle` program is, and how it reads its arguments.
 *
 * One file per command defines one `const struct cli_command command_x`; commands.c lists them.
 * Help, the screen of all commands and the shells' completions are made from these tables, so an
 * option exists only if it is documented.
 *
 * Exit codes: CLI_OK, CLI_FAILED (the input is bad or damaged, the work could not be done),
 * CLI_USAGE (the command line itself is wrong). */
#pragma once

#include "base/arena.h"
#include "text/out.h"

#include <stdio.h>

enum cli_exit { CLI_OK = 0, CLI_FAILED = 1, CLI_USAGE = 2 };

struct cli_option {
    const char *name;    /* "version" for --version */
    char letter;         /* 'v' for -v; 0: none. */
    const char *value;   /* What its value is called: "N", "FILE"; NULL: the option takes none. */
    const char *choices; /* "tree|rows|hex" if only these are allowed, else NULL. */
    const char *about;
};

/* The rows of a table of options: a flag, one with a value, one with a choice of values, the end.
 */
#define CLI_FLAG(name, letter, about)                                                              \
    {                                                                                              \
        name, letter, NULL, NULL, about                                                            \
    }
#define CLI_OPTION(name, letter, value, about)                                                     \
    {                                                                                              \
        name, letter, value, NULL, about                                                           \
    }
#define CLI_CHOICE(name, letter, value, choices, about)                                            \
    {                                                                                              \
        name, letter, value, choices, about                                                        \
    }
#define CLI_OPTIONS_END                                                                            \
    {                                                                                              \
        NULL, 0, NULL, NULL, NULL                                                                  \
    }

#define CLI_OPTIONS_MAX 32        /* In the table of one command. */
#define CLI_WORDS_MAX   INT32_MAX /* The `words_max` of a command that takes a list. */

struct cli;

struct cli_command {
    const char *name;      /* "start", "wire show" */
    const char *summary;   /* One line of the screen, no full stop. */
    const char *arguments; /* "MESSAGE [--version N]"; a line for each way to call it. */
    const char *about;     /* Paragraphs of `dohle help`, parted by an empty line; may be NULL. */
    const char *examples;  /* Lines of shell, with `# ` comments. test/cli/help runs them. */
    const struct cli_option *options; /* Ends with a NULL name; NULL: none. */
    int words_min, words_max;
    int (*run)(struct cli *cli); /* Returns an enum cli_exit. */
    bool destructive;            /* Never suggested for a mistyped command. */
    bool is_kafka_script;        /* It runs as one of Kafka's scripts, and follows their rules. */
    bool argparse_spellings;     /* Also -x=VALUE, -xy and shortened names, as Kafka's tool has. */
    bool takes_program;          /* Its first word and all that follows go to `cli->program`. */
};

/* One run of a command. */
struct cli {
    const struct cli_command *command;
    const char *values[CLI_OPTIONS_MAX]; /* By option; "" for one without a value; NULL: absent. */
    struct {
        int option; /* Index in the command's table. */
        const char *value;
    } * given; /* All of them, in their order. */
    int given_count;
    const char **words; /* The arguments that are not options, followed by NULL. */
    int word_count;
    char **program; /* A command line to execute, ended by NULL; NULL: none was given. */
    struct mem *mem;
    struct arena lists; /* Lasts as long as the command; the caller of cli_parse() frees it. */
    struct out out;     /* Written to standard output when the command returns. */
    FILE *errors;       /* Standard error. */
    bool color;         /* Standard output is a terminal that wants it. */
};

/* The value of an option that the command has; NULL if it was not given. */
const char *cli_value(const struct cli *cli, const char *name);
bool cli_has(const struct cli *cli, const char *name);

/* The values of an option that was given several times, in their order: the next one from `*at` on,
 * which begins as 0; NULL at the end. */
const char *cli_next(const struct cli *cli, const char *name, int *at);

/* A zeroed array that lasts as long as the command, for a list that the command line fills. Without
 * memory, the program exits. */
void *cli_list(struct cli *cli, int count, size_t item_bytes);
#define CLI_LIST(cli, array, count) ((array) = cli_list(cli, count, sizeof(*(array))))

/* A whole number given to an option.
 *   CLI_OK     *out is set; left alone if the option was not given.
 *   CLI_USAGE  it is no number or out of range; said on standard error. */
struct cli_range {
    long long min, max;
};
MUST_USE enum cli_exit cli_integer(struct cli *cli,
                                   const char *name,
                                   struct cli_range range,
                                   long long *out);

/* Read the command line after the command's name into `cli`, whose `command` and `errors` are set.
 * CLI_USAGE: wrong, and said on standard error with the nearest option that exists. */
MUST_USE enum cli_exit cli_parse(struct cli *cli, int argc, char **argv);

/* Say "dohle COMMAND: ..." on standard error; return `code`. */
int cli_fail(struct cli *cli, enum cli_exit code, const char *format, ...) PRINTF(3, 4);

/* Say "hint: ..." on standard error, after cli_fail. */
void cli_hint(struct cli *cli, const char *format, ...) PRINTF(2, 3);

/* Print "warning: ..." on standard error. */
void cli_warn(struct cli *cli, const char *format, ...) PRINTF(2, 3);

/* Which one of these options was given: *given is its name, or NULL. `names` ends with NULL.
 * CLI_USAGE: more than one was, and that was said. */
MUST_USE enum cli_exit cli_only_one(struct cli *cli, const char *const *names, const char **given);

/* For a command with a --yes flag: unless that was given, asks on the terminal. CLI_USAGE: there is
 * no terminal. CLI_FAILED: the answer was no. */
MUST_USE enum cli_exit cli_confirm(struct cli *cli, const char *question);

/* Say which word of the command line is missing, and how the command is called. Returns CLI_USAGE.
 */
int cli_missing(struct cli *cli);

/* Write what is in `cli->out` to standard output and empty it, for commands that print much.
 * CLI_FAILED: it could not be written, which is printed unless it is a SIGPIPE (stop.h). */
MUST_USE enum cli_exit cli_flush(struct cli *cli);

/* The whole of a file, "-" for standard input, at most `limit_bytes`, in the arena and followed by
 * NUL. The null view: it failed, which was printed; errno is EFBIG above the limit. */
MUST_USE struct view cli_read_file(struct cli *cli,
                                   const char *path,
                                   size_t limit_bytes,
                                   struct arena *arena);

/* As cli_read_file, by the rules of text/text_file.h. */
MUST_USE struct view cli_read_text(struct cli *cli,
                                   const char *path,
                                   size_t limit_bytes,
                                   struct arena *arena);

/* All commands, in the order of the man page and of each family's help. */
extern const struct cli_command *const cli_commands[];
extern const int cli_command_count;

/* Families of commands that share their first word: "wire". */
struct cli_family {
    const char *name;
    const char *summary;
};
extern const struct cli_family cli_families[];
extern const int cli_family_count;

/* The headings of `dohle help`. Each family, and each command without one, is under exactly one. */
struct cli_group {
    const char *heading;
    const char *names[8]; /* Of commands and families; the rest is NULL. */
};
extern const struct cli_group cli_groups[];
extern const int cli_group_count;

/* The one screen; the commands of one family; the page of one command. */
void cli_screen(struct out *out);
void cli_family_help(struct out *out, const struct cli_family *family);
void cli_command_help(struct out *out, const struct cli_command *command);
