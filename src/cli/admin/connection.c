/* connection.c - `dohle client list` and `close`. */
#include "admin/resources/connections.h"
#include "cli/client/talk_open.h"
#include "security/acl_network.h"
#include "text/table.h"
#include "text/view_text.h"

#define ALIGNED_MAX 40 /* A longer cell pushes the rest of its row to the right. */
#define FLUSH_BYTES (256U * 1024U)

static enum cli_exit read_selection(struct cli *cli, struct client_close_request *out)
{
    *out = (struct client_close_request){.old_password = cli_has(cli, "old-password"),
                                         .user = view_of_string(cli_value(cli, "user")),
                                         .address = view_of_string(cli_value(cli, "address"))};
    for (const char *const *name = (const char *const[]){"user", "address", NULL}; *name != NULL;
         name++) {
        int at = 0;
        (void)cli_next(cli, *name, &at);
        if (cli_next(cli, *name, &at) != NULL)
            return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--%s can be given only once", *name);
    }
    if (!out->user.null) (void)view_skip(&out->user, "User:");
    if (!out->user.null && (out->user.size == 0 || out->user.size > INT16_MAX))
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--user: expected a name such as alice");
    struct acl_network network = acl_network_parse(out->address);
    if (!out->address.null && network.family != ACL_IPV4 && network.family != ACL_IPV6)
        return (enum cli_exit)cli_fail(
            cli, CLI_USAGE,
            "--address: expected an IP address, or a CIDR block such as 10.1.2.0/24");
    return CLI_OK;
}

/* ---- list ------------------------------------------------------------------------------------ */

enum { BROKER, USER, ADDRESS, CLIENT_ID, SOFTWARE, AGE, IDLE, LAST_REQUEST, NOTE, COLUMNS };

struct cells {
    struct view texts[COLUMNS];
    char buffers[COLUMNS][TABLE_CELL_BYTES];
};

static struct view or_dash(struct view text)
{
    return text.size > 0 ? text : VIEW("-");
}

static struct view duration(char cell[TABLE_CELL_BYTES], long long seconds)
{
    if (seconds < 120) return table_format(cell, "%llds", seconds);
    if (seconds < 2LL * 3600) return table_format(cell, "%lldm", seconds / 60);
    if (seconds < 48LL * 3600) return table_format(cell, "%lldh", seconds / 3600);
    return table_format(cell, "%lldd", seconds / 86400);
}

static const char *note_of(const struct client_entry *entry)
{
    if (entry->old_password) return entry->of_node ? "node, old password" : "old password";
    if (entry->of_node) return "node";
    if (entry->has_token) return "delegation token";
    return entry->logged_in ? "" : "not logged in";
}

static void fill(const struct connections_row *row, struct cells *out)
{
    const struct client_entry *entry = &row->entry;
    bool is_ipv6 = view_contains(entry->address, ":");
    out->texts[BROKER] = table_format(out->buffers[BROKER], "%d", row->broker);
    out->texts[USER] = or_dash(entry->user);
    out->texts[ADDRESS] = table_format(out->buffers[ADDRESS], "%s%.*s%s:%d", is_ipv6 ? "[" : "",
                                       VIEW_ARG(entry->address), is_ipv6 ? "]" : "", entry->port);
    out->texts[CLIENT_ID] = or_dash(entry->client_id);
    out->texts[SOFTWARE] = entry->software.size == 0
                               ? VIEW("-")
                               : table_format(out->buffers[SOFTWARE], "%.*s %.*s",
                                              VIEW_ARG(entry->software), VIEW_ARG(entry->version));
    out->texts[AGE] = duration(out->buffers[AGE], entry->age_seconds);
    out->texts[IDLE] = duration(out->buffers[IDLE], entry->idle_seconds);
    out->texts[LAST_REQUEST] = or_dash(view_of_string(connections_last_request(entry)));
    out->texts[NOTE] = view_of_string(note_of(entry));
}

static void lay_out(const struct connections_list *list, struct table_column columns[COLUMNS])
{
    static const char *const headings[COLUMNS] = {"BROKER",    "USER",         "ADDRESS",
                                                  "CLIENT ID", "SOFTWARE",     "AGE",
                                                  "IDLE",      "LAST REQUEST", "NOTE"};
    size_t widths[COLUMNS] = {0};
    struct cells cells;
    for (size_t i = 0; i < list->count; i++) {
        fill(&list->rows[i], &cells);
        for (size_t c = 0; c < COLUMNS; c++)
            widths[c] = MAX(widths[c], out_width(cells.texts[c]));
    }
    for (size_t c = 0, position = 0; c < COLUMNS; c++) {
        columns[c] = (struct table_column)TABLE_LEFT(headings[c], position);
        position += MAX(MIN(widths[c], (size_t)ALIGNED_MAX), strlen(headings[c])) + 2;
    }
}

static int list(struct talk *talk, void *context)
{
    const struct client_close_request *given = context;
    struct client_list_request selection = {given->old_password, given->user, given->address};
    struct cli *cli = talk->cli;
    struct connections_list found;
    struct table_column columns[COLUMNS];
    struct cells cells;
    bool json = cli_has(cli, "json");
    bool complete = connections_list(talk, &selection, &found);
    if (!json && found.count == 0 && complete) (void)fputs("no connections\n", cli->errors);
    if (!json && found.count > 0) {
        lay_out(&found, columns);
        TABLE_HEADINGS(&cli->out, columns);
    }
    for (size_t i = 0; i < found.count; i++) {
        if (json) {
            connections_put_json(&(struct json_writer){.out = &cli->out}, &found.rows[i]);
        } else {
            fill(&found.rows[i], &cells);
            table_cells(&cli->out, columns, cells.texts, COLUMNS);
        }
        out_char(&cli->out, '\n');
        if (cli->out.size_bytes > FLUSH_BYTES && cli_flush(cli) != CLI_OK) return CLI_FAILED;
    }
    return complete ? CLI_OK : CLI_FAILED;
}

static int run_list(struct cli *cli)
{
    struct client_close_request given;
    return read_selection(cli, &given) == CLI_OK ? talk_run(cli, list, &given) : CLI_USAGE;
}

/* ---- close ----------------------------------------------------------------------------------- */

static int close_selected(struct talk *talk, void *context)
{
    const struct client_close_request *order = context;
    struct cli *cli = talk->cli;
    struct clients_closed counts;
    bool complete = connections_close(talk, order, &counts);
    if (cli_has(cli, "json"))
        JSON_LINE(&cli->out, JSON_UINT("closed", counts.closed), JSON_UINT("kept", counts.kept),
                  JSON_BOOL("complete", complete));
    else if (complete || counts.closed > 0)
        out_format(&cli->out, "closed %u connection%s\n", counts.closed,
                   counts.closed == 1 ? "" : "s");
    if (counts.kept > 0)
        cli_warn(cli,
                 "left %u connection%s of the nodes open; to close those too, add --include-nodes",
                 counts.kept, counts.kept == 1 ? "" : "s");
    if (complete && !order->user.null && counts.closed == 0 && counts.kept == 0)
        cli_warn(
            cli,
            "no connection of user \"%.*s\" matched; `dohle client list` shows who is connected",
            VIEW_ARG(order->user));
    return complete ? CLI_OK : CLI_FAILED;
}

static int run_close(struct cli *cli)
{
    struct client_close_request order;
    if (read_selection(cli, &order) != CLI_OK) return CLI_USAGE;
    if (order.user.null && order.address.null && !order.old_password)
        return cli_fail(cli, CLI_USAGE, "specify --user, --address or --old-password");
    order.include_nodes = cli_has(cli, "include-nodes");
    return talk_run(cli, close_selected, &order);
}

/* ---- the commands ---------------------------------------------------------------------------- */

/* clang-format off */
#define SELECTION_OPTIONS \
    CLI_OPTION("user", 0, "NAME", "Only this user's connections."), \
    CLI_OPTION("address", 0, "ADDRESS", "Only those from this IP address or CIDR block."), \
    CLI_FLAG("old-password", 0, "Only logins whose SCRAM password has been set again since.")
/* clang-format on */

static const struct cli_option list_options[] = {SELECTION_OPTIONS, TALK_OPTIONS, CLI_OPTIONS_END};

static const struct cli_option close_options[] = {
    SELECTION_OPTIONS,
    CLI_FLAG("include-nodes", 0, "Also close the connections between the nodes."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_client_list;
const struct cli_command command_client_list = {
    .name = "client list",
    .summary = "list the connections of all brokers",
    .arguments = "[--user NAME] [--address ADDRESS] [--old-password] [OPTIONS]",
    .about =
        "Shows each connection's user, address, client id, software, age and last request. A client with the note \"old password\" may fail at its next login.\n\n"
        "It needs Describe on the cluster. The exit code is 1 if a broker's connections are missing.",
    .options = list_options,
    .run = run_list,
    .examples = "dohle client list\n"
                "# Find the clients that logged in before their password was changed.\n"
                "dohle client list --old-password",
};

extern const struct cli_command command_client_close;
const struct cli_command command_client_close = {
    .name = "client close",
    .destructive = true,
    .summary = "close the connections of a user or an address",
    .arguments = "[--user NAME] [--address ADDRESS] [--old-password] [OPTIONS]",
    .about =
        "Closes the connections that `dohle client list` shows with the same options, except those of the nodes. A client connects again at once, so first change its password or remove its user.\n\n"
        "It needs Alter on the cluster, and each broker logs it in the audit trail. The exit code is 1 if a broker has not done its part.",
    .options = close_options,
    .run = run_close,
    .examples = "dohle client close --user alice",
};
