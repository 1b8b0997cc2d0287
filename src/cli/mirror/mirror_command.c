/* mirror_command.c - see mirror_command.h. */
#include "cli/mirror/mirror_command.h"

int mirror_command_run(struct cli *cli, int (*run)(struct cli *cli, struct mirror *mirror))
{
    struct copy_command command;
    struct mirror mirror;
    if (cli_has(cli, "from-config") && !cli_has(cli, "from"))
        return cli_fail(cli, CLI_USAGE, "--from-config needs --from");
    int code = copy_command_open(cli, &command);
    if (code == CLI_OK) {
        code = mirror_open(&command.job, &mirror);
        if (code == CLI_OK) code = run(cli, &mirror);
        mirror_close(&mirror);
    }
    copy_command_close(&command);
    return code;
}
