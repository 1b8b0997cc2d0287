/* explain.c - `dohle explain ...`: ask a running node why something is as it is. */
#include "cli/client/ask.h"

#include <errno.h>
#include <stdio.h>

#include "text/percent.h"

/* Ask for `/explain/WHAT/WORD...`. */
static int ask_with(struct cli *cli, const char *what, const char *const *words, uint32_t count)
{
    char path[4 * ASK_PATH_BYTES]; /* With room to encode a word before its size is checked. */
    struct ask_target target;
    enum cli_exit code = ask_where(cli, &target);
    if (code != CLI_OK) return (int)code;
    size_t size = (size_t)snprintf(path, ASK_PATH_BYTES, "/explain/%s%s",
                                   cli_has(cli, "json") ? "" : "text/", what);
    for (uint32_t i = 0; i < count; i++) {
        struct view word = view_of(words[i], (uint32_t)strnlen(words[i], ASK_PATH_BYTES - 1));
        path[size++] = '/';
        size += percent_encode_to(path + size, word, "-._~");
        if (size >= ASK_PATH_BYTES) return cli_fail(cli, CLI_USAGE, "the ids are too long");
    }
    int status = ask_get(&target, path, &cli->out);
    if (status == -ETIMEDOUT) {
        (void)cli_fail(cli, CLI_FAILED, "the node at %s did not respond in %d s", target.text,
                       ASK_LIMIT_S);
        cli_hint(
            cli,
            "its process may be paused or blocked; `dohle explain broker ID` on the active controller shows its last heartbeats");
        return CLI_FAILED;
    }
    if (status < 0) {
        (void)cli_fail(cli, CLI_FAILED, "could not connect to a node at %s: %s", target.text,
                       strerror(-status));
        cli_hint(cli, "specify the first of a running node's log.dirs with --data, or its "
                      "dohle.http.listener with --http");
        return CLI_FAILED;
    }
    return status == 200 ? CLI_OK : CLI_FAILED;
}

static int ask(struct cli *cli, const char *what, uint32_t count)
{
    return ask_with(cli, what, cli->words, count);
}

static int run_member(struct cli *cli)
{
    return ask(cli, "member", 2);
}

static int run_partition(struct cli *cli)
{
    return ask(cli, "partition", 2);
}

static int run_broker(struct cli *cli)
{
    return ask(cli, "broker", 1);
}

static const struct cli_option options[] = {
    ASK_OPTIONS,
    CLI_FLAG("json", 0, "Print one line of JSON."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_explain_member;
const struct cli_command command_explain_member = {
    .name = "explain member",
    .summary = "show a group member's session, or why it was removed",
    .arguments = "GROUP MEMBER [--json] [--data DIR | --http ADDRESS:PORT]",
    .about =
        "Shows a member's last heartbeat and session expiry, why and when it was removed or "
        "fenced, and the group's recent events. The history starts when the coordinator loaded "
        "the group; for earlier times only the contents of __consumer_offsets are known.\n\n"
        "MEMBER is the member id, as shown by `dohle group describe` and Kafka's tools. The "
        "exit code is 1 if the group does not exist.",
    .options = options,
    .words_min = 2,
    .words_max = 2,
    .run = run_member,
    .examples = "# Run this on the machine of the group's coordinator.\n"
                "dohle explain member billing fT3kq0xNQ9eWm1ZcY7pLuA --data /var/lib/dohle",
};

extern const struct cli_command command_explain_partition;
const struct cli_command command_explain_partition = {
    .name = "explain partition",
    .summary = "show why a replica is out of sync or none leads",
    .arguments = "TOPIC N [--json] [--data DIR | --http ADDRESS:PORT]",
    .about = "Shows the state of a partition and of each replica, and the offsets of this node's "
             "copy. The leader also knows how far each follower is behind; a follower knows why "
             "its own fetches fail.\n\n"
             "The exit code is 1 if the partition does not exist.",
    .options = options,
    .words_min = 2,
    .words_max = 2,
    .run = run_partition,
    .examples = "dohle explain partition orders 0 --data /var/lib/dohle",
};

static int run_quorum(struct cli *cli)
{
    return ask(cli, "quorum", 0);
}

extern const struct cli_command command_explain_quorum;
const struct cli_command command_explain_quorum = {
    .name = "explain quorum",
    .summary = "show a node's view of the quorum, and whom it cannot reach",
    .arguments = "[--json] [--data DIR | --http ADDRESS:PORT]",
    .about = "Shows the node's role and epoch, the leader, the voters, and the error of each "
             "controller that it cannot reach. It works while the node waits for a quorum.\n\n"
             "The exit code is 1 if no leader responds to the node.",
    .options = options,
    .run = run_quorum,
    .examples = "dohle explain quorum --data /var/lib/dohle",
};

extern const struct cli_command command_explain_broker;
const struct cli_command command_explain_broker = {
    .name = "explain broker",
    .summary = "show a broker's session, or why it is fenced",
    .arguments = "ID [--json] [--data DIR | --http ADDRESS:PORT]",
    .about = "Shows the controller's view of a broker: its state with time and reason, what blocks "
             "unfencing or controlled shutdown, its epoch, log directories and partition "
             "leaderships, its last heartbeats and session expiry. The history starts when the "
             "controller became active; for earlier times only the metadata log is known.\n\n"
             "The exit code is 1 if the broker is not registered.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run_broker,
    .examples = "# Run this on the active controller's machine.\n"
                "dohle explain broker 1 --data /var/lib/dohle",
};

static void warn_about_group_name(struct cli *cli, const char *name)
{
    if (strncmp(name, "Group:", strlen("Group:")) == 0)
        cli_warn(cli, "--member-of takes the name as it is in the token, without Group:");
    /* An LDAP name, such as cn=staff,dc=example, has commas too. */
    if (strchr(name, ',') != NULL && strchr(name, '=') == NULL)
        cli_warn(cli, "a comma is part of the name; repeat --member-of for each group");
}

static int run_access(struct cli *cli)
{
    /* More words than these would not fit in the path. */
    const char *words[ASK_PATH_BYTES] = {cli->words[0], cli->words[1], cli->words[2]};
    uint32_t count = 3;
    words[count++] = cli_has(cli, "host") ? cli_value(cli, "host") : "127.0.0.1";
    if (cli_has(cli, "unknown-groups") && cli_has(cli, "member-of"))
        return cli_fail(cli, CLI_USAGE, "--unknown-groups cannot be used with --member-of");
    if (cli_has(cli, "unknown-groups")) words[count++] = "unknown-groups";
    if (cli_has(cli, "member-of")) words[count++] = "member-of";
    for (int at = 0;
         count < ARRAY_SIZE(words) && (words[count] = cli_next(cli, "member-of", &at)) != NULL;)
        warn_about_group_name(cli, words[count++]);
    return ask_with(cli, "access", words, count);
}

static const struct cli_option access_options[] = {
    CLI_OPTION("host", 0, "ADDRESS", "The client's IP address (default: 127.0.0.1)."),
    CLI_OPTION("member-of", 0, "NAME", "A group that the login's token lists. May be repeated."),
    CLI_FLAG("unknown-groups",
             0,
             "The login's groups are unknown, as with a token that lacks the groups claim."),
    ASK_OPTIONS,
    CLI_FLAG("json", 0, "Print one line of JSON."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_explain_access;
const struct cli_command command_explain_access = {
    .name = "explain access",
    .summary = "show why a principal is allowed or denied an operation",
    .arguments = "PRINCIPAL OPERATION RESOURCE [--data DIR] [OPTIONS]",
    .about =
        "Asks a node's authorizer, and names the deciding ACL or the one to add. Give one principal, one operation and one resource: User:alice write topic:orders.\n\n"
        "The exit code is 0 for either decision.",
    .options = access_options,
    .words_min = 3,
    .words_max = 3,
    .run = run_access,
    .examples = "dohle explain access User:alice write topic:orders --data /var/lib/dohle",
};
