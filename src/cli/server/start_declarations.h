/* start_declarations.h - what --declare, --topic and --optional-topics ask a start to create. */
#pragma once

#include "cli/cli.h"
#include "declare/declaration.h"
#include "sys/say.h"

/* Zero is empty. Once it is read, any thread may use it. */
struct start_declarations {
    struct declaration required;
    struct declaration *optional; /* One for each topic, so that each can fail alone. */
    uint32_t optional_count;
};

/* Errors are printed, and invalid optional topics are logged. Free `out` in either case. */
MUST_USE enum cli_exit start_declarations_read(struct cli *cli,
                                               const struct say *log,
                                               struct start_declarations *out);
void start_declarations_free(struct start_declarations *declarations);

bool start_declarations_are_empty(const struct start_declarations *declarations);
bool start_declarations_have_topic(const struct start_declarations *declarations, struct view name);

/* Fails if the settings file, which may be NULL, was meant for --declare. Warns if only its name
 * suggests that. */
MUST_USE enum cli_exit start_declarations_check_settings_file(struct cli *cli,
                                                              const struct say *log,
                                                              const char *path);

struct settings;

/* Refuses the declarations that a node with these settings cannot honour. */
MUST_USE enum cli_exit start_declarations_check(struct cli *cli,
                                                const struct start_declarations *declarations,
                                                const struct settings *settings);
