/* fault.c - `dohle fault`: send one command to the control socket of `dohle start --test`. */
#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "cli/testing/control.h"
#include "sys/platform/platform.h"

#define REPLY_WAIT_S 130 /* Its own command and one before it may each wait for 60 s. */
#define SUCCESS      "{\"ok\":true"

/* The shell has already split the words, so every value is quoted. */
static void put_line(const struct cli *cli, struct out *line)
{
    for (int i = 0; i < cli->word_count; i++) {
        const char *word = cli->words[i];
        size_t plain = strspn(word, "abcdefghijklmnopqrstuvwxyz_-");
        if (i > 0) out_char(line, ' ');
        if (word[plain] == '=') {
            out_bytes(line, word, plain + 1);
            word += plain + 1;
        }
        if (i == 0 && strpbrk(word, "\r\n") == NULL)
            out_text(line, word);
        else
            out_quoted(line, view_of_string(word));
    }
    out_char(line, '\n');
}

/* Appends the reply to cli->out. 0 or an errno. */
static int exchange(struct cli *cli, const struct sockaddr_un *address, struct view line)
{
    const struct timeval limit = {REPLY_WAIT_S, 0};
    int fd = platform_socket(AF_UNIX, SOCK_STREAM, PLATFORM_BLOCKING);
    if (fd < 0) return errno;
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
    int error = connect(fd, (const struct sockaddr *)address, sizeof(*address)) == 0 ? 0 : errno;
    /* If sending fails, the reply may say why. */
    if (error == 0) (void)send(fd, line.data, line.size, MSG_NOSIGNAL);
    while (error == 0) {
        char bytes[16384];
        ssize_t got = PLATFORM_RETRY(recv(fd, bytes, sizeof(bytes), 0));
        if (got <= 0) {
            error = got == 0 ? ECONNRESET : errno == EAGAIN ? ETIMEDOUT : errno;
            break;
        }
        out_bytes(&cli->out, bytes, (size_t)got);
        if (bytes[got - 1] == '\n') break;
    }
    close(fd);
    return error;
}

static int run(struct cli *cli)
{
    const char *path =
        cli_has(cli, "control") ? cli_value(cli, "control") : getenv("DOHLE_CONTROL");
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (path == NULL || path[0] == '\0')
        return cli_fail(cli, CLI_USAGE,
                        "give --control PATH or set DOHLE_CONTROL to the \"control\" key of the "
                        "ready line of `dohle start --test`");
    if (strlen(path) >= sizeof(address.sun_path))
        return cli_fail(cli, CLI_USAGE, "the path of the control socket is too long");
    memcpy(address.sun_path, path, strlen(path));
    struct out line;
    out_init(&line, cli->mem);
    put_line(cli, &line);
    int error = line.failed ? ENOMEM : exchange(cli, &address, out_so_far(&line));
    out_free(&line);
    if (error != 0) {
        out_reset(&cli->out);
        cli_fail(cli, CLI_FAILED, "no reply from %s: %s", path, strerror(error));
        cli_hint(cli, "only a running `dohle start --test` of the same user has a control socket");
        return CLI_FAILED;
    }
    struct view reply = out_so_far(&cli->out);
    bool ok = reply.size > strlen(SUCCESS) && memcmp(reply.data, SUCCESS, strlen(SUCCESS)) == 0;
    return cli_flush(cli) == CLI_OK && ok ? CLI_OK : CLI_FAILED;
}

static const struct cli_option options[] = {
    CLI_OPTION("control",
               0,
               "PATH",
               "The control socket, from the ready line (default: DOHLE_CONTROL)."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_fault;
const struct cli_command command_fault = {
    .name = "fault",
    .summary = "make a test server fail on demand, or list its requests",
    .words_min = 1,
    .words_max = CLI_WORDS_MAX,
    .arguments = "[--control PATH] COMMAND [KEY=VALUE | VALUE]...",
    .about =
        "Sends one command to a server that was started with `dohle start --test`, and prints the "
        "reply as one line of JSON. The exit code is 1 if the command failed.\n\n"
        "Rules: add, rule, rules, remove, reset. Events: expire-member, rebalance, "
        "move-coordinator, expire-transaction, fence, unfence, fill-disk, free-disk, leader. Nodes: "
        "status, kill, stop, start, restart, pause, resume. Received requests: requests. "
        "docs/faults.md describes them all.",
    .options = options,
    .run = run,
    .examples = "# Carry out the next Produce request, but lose its response.\n"
                "dohle fault add api=Produce lose_response times=1\n"
                "# Fail a group's offset commits.\n"
                "dohle fault add api=OffsetCommit group=billing error=NOT_COORDINATOR\n"
                "# Delay one fetch in ten.\n"
                "dohle fault add api=Fetch topic=orders delay_ms=500 probability=0.1\n"
                "# Expire the sessions of a group's members.\n"
                "dohle fault expire-member group=billing\n"
                "# List the Produce requests that the server has received.\n"
                "dohle fault requests api=Produce\n"
                "# Kill node 2 of a test cluster.\n"
                "dohle fault kill 2",
};
