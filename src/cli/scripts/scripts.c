/* scripts.c - the list of scripts. See scripts.h. */
#include "cli/scripts/scripts.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/scripts/script.h"
#include "cli/stop.h"
#include "cli/version.h"
#include "security/java_options.h"
#include "sys/platform/platform.h"

/* scripts_run() replaces it by the script of the class in its first argument. */
static const struct script_command run_class = {.name = "kafka-run-class"};

static const struct script_command *const commands[] = {
    &script_acls,
    &script_broker_api_versions,
    &script_cluster,
    &script_configs,
    &script_console_consumer,
    &script_console_producer,
    &script_consumer_groups,
    &script_cub,
    &script_get_offsets,
    &script_metadata_quorum,
    &run_class,
    &script_storage,
    &script_topics,
};

const struct script_command *scripts_find(const char *path)
{
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
    for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
        struct view rest = view_of_string(name);
        if (view_skip(&rest, commands[i]->name) && (rest.size == 0 || view_is(rest, ".sh")))
            return commands[i];
    }
    return NULL;
}

/* Kafka has moved its classes between packages below these two. */
static const struct script_command *find_class(const char *name)
{
    struct view rest = view_of_string(name);
    (void)view_skip(&rest, "org.apache.");
    if (!view_skip(&rest, "kafka.tools.") && !view_skip(&rest, "kafka.admin.")) return NULL;
    for (size_t i = 0; i < ARRAY_SIZE(commands); i++)
        if (commands[i]->class_name != NULL &&
            strcmp(commands[i]->class_name, strrchr(name, '.') + 1) == 0)
            return commands[i];
    return NULL;
}

static int refuse_class(struct cli *cli, const char *name)
{
    struct cli_command shown = {.name = run_class.name};
    bool asks = name != NULL && strcmp(name, "--help") == 0;
    cli->command = &shown;
    if (asks)
        out_format(&cli->out, "%s: runs the script of a class of Kafka, without Java.\n\n",
                   run_class.name);
    for (size_t i = 0; asks && i < ARRAY_SIZE(commands); i++)
        if (commands[i]->class_name != NULL)
            out_format(&cli->out, "  %-28s%s\n", commands[i]->name, commands[i]->class_name);
    if (!asks) {
        (void)cli_fail(cli, CLI_FAILED, "%s is not supported",
                       name != NULL ? name : "a call without a class");
        cli_hint(cli, "--help lists the classes that work without Java; to start a server, use "
                      "kafka-server-start or `dohle start`, and to read its files, `dohle log`");
    }
    int code = asks && cli_flush(cli) == CLI_OK ? CLI_OK : CLI_FAILED;
    cli->command = NULL;
    return code;
}

int scripts_run(const struct script_command *command, struct cli *cli, int argc, char **argv)
{
    if (command == &run_class) {
        command = argc > 0 ? find_class(argv[0]) : NULL;
        if (command == NULL) return refuse_class(cli, argv[0]);
        argc--, argv++;
    }
    struct script script = {.command = command,
                            .cli = cli,
                            .out = &cli->out,
                            .target.name = command->name,
                            .terminal = isatty(STDOUT_FILENO) == 1};
    cli->command = &script.target;
    arena_init(&script.arena, cli->mem, 0);
    java_options_export(&script.arena);
    int code = script_parse(&script, argc, argv);
    if (code == CLI_OK && script_has(&script, "help"))
        script_help(&script);
    else if (code == CLI_OK && script_has(&script, "version"))
        out_format(script.out, "%s (Dohle %s)\n", DOHLE_KAFKA_VERSION, DOHLE_VERSION);
    else if (code == CLI_OK)
        code = script_replace_zookeeper(&script) == CLI_OK ? command->run(&script) : CLI_FAILED;
    /* A JVM survives a closed pipe, and callers with `set -o pipefail` rely on that. */
    cli_stop_catch();
    if (cli_flush(cli) != CLI_OK && cli_stop_signal != SIGPIPE) code = CLI_FAILED;
    if (cli_stop_signal == SIGPIPE) cli_stop_signal = 0;
    arena_free(&script.arena);
    cli->command = NULL;
    return code == CLI_OK ? CLI_OK : CLI_FAILED;
}

int scripts_link(const char *directory)
{
    char own[PATH_MAX], program[PATH_MAX], path[PATH_MAX];
    if (!platform_own_program(own) || realpath(own, program) == NULL) return -errno;
    for (size_t i = 0; i < 2 * ARRAY_SIZE(commands); i++) {
        (void)snprintf(path, sizeof(path), "%s/%s%s", directory, commands[i / 2]->name,
                       i % 2 == 0 ? "" : ".sh");
        if (symlink(program, path) != 0) return -errno;
    }
    return 0;
}
