/* script.h - what a script is, how it reads its arguments, and how it reaches the cluster.
 *
 * Memory: from the script's arena, until it ends. Without memory, the program exits.
 * An int result is an enum cli_exit, and its error has been printed. */
#pragma once

#include <stdarg.h>

#include "cli/client/talk_open.h"
#include "core/config.h"
#include "text/view_text.h"

enum script_kind {
    SCRIPT_ACTION, /* Exactly one must be given, if the script has any. */
    SCRIPT_FLAG,
    SCRIPT_VALUE,    /* Must not be repeated, except with `subcommands`, where the last counts. */
    SCRIPT_FIRST,    /* A value of which the first counts. */
    SCRIPT_VALUES,   /* May be repeated. */
    SCRIPT_OPTIONAL, /* Takes the next argument, unless that is an option. */
    SCRIPT_REFUSED
};

struct script_option {
    const char *names; /* Separated by commas. The code uses the first. */
    enum script_kind kind;
    const char *actions; /* Those that take it, separated by commas. NULL: all. */
    /* With the value appended, an argument for the `dohle` command. Of a refused option: what to do
     * instead. May be NULL. */
    const char *passed_as;
};

struct script;

struct script_command {
    const char *name;
    const char *class_name; /* For kafka-run-class, without its package. May be NULL. */
    const char *instead;    /* What `dohle help` calls the commands for this job. */
    const struct script_option *options; /* Ends with NULL names. */
    bool subcommands;                    /* An action is a word, not an option. */
    bool own_options_only;               /* It lacks --bootstrap-server and --command-config. */
    int words_max;                       /* After the action. */
    const char *error_prefix; /* Kafka's script prints errors on standard output, after this. */
    int (*run)(struct script *script);
};

extern const struct script_command script_acls, script_broker_api_versions, script_cluster,
    script_configs, script_console_consumer, script_console_producer, script_consumer_groups,
    script_cub, script_get_offsets, script_metadata_quorum, script_storage, script_topics;

struct script_given {
    const struct script_option *option;
    const char *name, *value; /* The option's first name; "" without a value. */
    const char *spelling;     /* The name that was given, in full. */
};

/* One run of a script. */
struct script {
    const struct script_command *command;
    struct cli *cli;
    struct out *out;
    struct arena arena;
    bool terminal;      /* Standard output is one. */
    const char *action; /* "" if the script has none. */
    struct script_given *given;
    int given_count;
    bool has_separator; /* Arguments follow a "--". */
    const char **words;
    int word_count;
    char **passed; /* The arguments for `target`. */
    int passed_count, passed_capacity;
    struct cli_command target; /* The `dohle` command in use, under the script's name. */
    struct talk talk;
    talk_reporter report; /* The talk's own. */
};

/* ---- arguments (script_options.c) ------------------------------------------------------------ */

MUST_USE int script_parse(struct script *script, int argc, char **argv);
void script_help(struct script *script);

/* As cli_value(), cli_has() and cli_next(). */
const char *script_value(const struct script *script, const char *name);
bool script_has(const struct script *script, const char *name);
const char *script_next(const struct script *script, const char *name, int *at);
int script_count(const struct script *script, const char *name);
bool script_does(const struct script *script, const char *action);

/* These print an error before they return false. `*out` stays if the option is absent. */
MUST_USE bool script_integer(struct script *script,
                             const char *name,
                             struct cli_range range,
                             int64_t *out);
MUST_USE bool script_requires(struct script *script, const char *name);
MUST_USE bool script_excludes(struct script *script, const char *one, const char *other);

/* Adds the properties of the file that option `file` names, and then each NAME=VALUE of option
 * `pairs`. Either name may be NULL. */
MUST_USE bool script_properties(struct script *script,
                                const char *file,
                                const char *pairs,
                                struct properties *out);

/* The value of a property, or `otherwise`; and the same for true or false. */
struct view script_property(const struct properties *all, const char *name, const char *otherwise);
bool script_property_is_true(const struct properties *all, const char *name, bool otherwise);

/* Warns about each property that is not in `known`, a list with commas. */
void script_warn_about_unknown(struct script *script,
                               const struct properties *all,
                               const char *known);

/* ---- commands and the cluster (script_connect.c) --------------------------------------------- */

#define SCRIPT_TIMEOUT_S 60 /* The Java client's default.api.timeout.ms. */

/* Appends an argument for the `dohle` command. */
PRINTF(2, 3) void script_pass(struct script *script, const char *format, ...);

/* Passes --timeout, rounded up to its range. */
void script_pass_timeout(struct script *script, int64_t timeout_ms);

/* Makes `cli` a run of this command with the passed arguments. NULL: one with TALK_OPTIONS. */
MUST_USE int script_become(struct script *script, const struct cli_command *command);

/* script_become(), and prepares `talk` without connecting. talk_close() is needed in any case. */
MUST_USE int script_configure(struct script *script, const struct cli_command *command);

/* The same, but connects, waiting for a broker that is starting, and calls `run`. */
MUST_USE int script_connect(struct script *script,
                            const struct cli_command *command,
                            int (*run)(struct script *script));

/* How to tell whether a broker has applied a change. */
struct script_check {
    struct talk_question question;
    bool (*is_applied)(const void *response, const void *change);
    const void *change;
    const char *broker; /* The id of the only broker to ask. NULL: all. */
};

/* Waits briefly until the brokers have applied a change. Kafka's scripts take so long to start that
 * their callers expect the next one to see it. Reports nothing, because the change is committed. */
void script_await(struct script *script, struct script_check check);

/* Prints the broker's message, or else the error's description. CLI_FAILED. */
int script_fail(struct script *script, int16_t error, struct view message);

struct script_topics {
    const topic_metadata **items; /* Sorted by name. */
    int32_t count;
};

/* The topics that match a regular expression. NULL matches all. */
MUST_USE bool script_match(struct script *script,
                           const char *regex,
                           bool internal,
                           struct script_topics *out);

/* The same for a --topic option, in which a comma separates alternatives. */
MUST_USE bool script_select(struct script *script,
                            const char *filter,
                            bool internal,
                            struct script_topics *out);

/* If an option names ZooKeeper, passes the address of the node that runs here instead
 * (script_zookeeper.c). */
MUST_USE int script_replace_zookeeper(struct script *script);

/* ---- text (script_text.c) -------------------------------------------------------------------- */

void *script_list(struct script *script, size_t count, size_t item_bytes);
#define SCRIPT_LIST(script, array, count)                                                          \
    ((array) = script_list(script, (size_t)(count), sizeof(*(array))))

PRINTF(2, 3) char *script_format(struct script *script, const char *format, ...);
PRINTF(2, 0) char *script_vformat(struct script *script, const char *format, va_list arguments);
char *script_string(struct script *script, struct view text);

/* Prints text that a client chose: as it is, but with control characters escaped in a terminal. */
void script_put(struct script *script, struct view text);

/* The same as a string, for a format. Null is "null", as in Java. */
const char *script_shown(struct script *script, struct view text);

/* Prints a number as Java does: 1024.0, 1.0E7. */
void script_put_double(struct script *script, double value);

/* A string's length, if that exceeds `least`. For the width of a column. */
int script_width(int least, const char *text);
