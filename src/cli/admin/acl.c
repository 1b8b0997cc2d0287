/* acl.c - `dohle acl add`, `list` and `remove`. */
#include "cli/admin/acl.h"

#include <stdlib.h>

#include "admin/resources/acls_check.h"
#include "admin/resources/quota_text.h"
#include "broker/security/authorizer.h"
#include "cli/client/talk_open.h"
#include "core/acl/acl.h"
#include "text/json_writer.h"
#include "text/table.h"

/* In quotes if a space at its start or end would not show. */
static struct view visible(char cell[TABLE_CELL_BYTES], struct view name)
{
    struct view type;
    struct view rest;
    (void)acl_split(name, &type, &rest);
    if (name.size + 3 > TABLE_CELL_BYTES ||
        (!acls_has_outer_space(name) && !acls_has_outer_space(rest)))
        return name;
    return table_format(cell, "\"%.*s\"", (int)name.size, (const char *)name.data);
}

/* `done`: "added", "would add", a removal_verb(), or NULL in a listing. */
static void print(struct cli *cli, const struct access_control_entry_record *acl, const char *done)
{
    struct out *out = &cli->out;
    const char *permission = acl_name(ACL_PERMISSIONS, acl->permission_type);
    const char *operation = acl_name(ACL_OPERATIONS, acl->operation);
    const char *type = acl_name(ACL_TYPES, acl->resource_type);
    if (cli_has(cli, "json")) {
        struct json_writer writer = {.out = out};
        JSON_PUT(&writer, JSON_OBJECT(NULL));
        acls_put_json(&writer, acl);
        JSON_PUT(&writer, JSON_IF(done != NULL, JSON_TEXT("done", done)));
        json_writer_end_line(&writer);
        return;
    }
    const struct table_column columns[] = {TABLE_LEFT("", 0), TABLE_LEFT("", 6),
                                           TABLE_LEFT("", done == NULL ? 31 : 0),
                                           TABLE_LEFT("", done == NULL ? 48 : 0)};
    char cell[TABLE_CELL_BYTES];
    if (done != NULL) out_format(out, "%s ", done);
    TABLE_CELLS(out, columns, view_of_string(permission), visible(cell, acl->principal),
                view_of_string(operation), TABLE_CELL("%s:", type));
    out_escaped(out, visible(cell, acl->resource_name));
    if (acl->pattern_type == ACL_PREFIXED) out_text(out, " (prefixed)");
    if (!view_is(acl->host, "*")) {
        out_text(out, " from ");
        out_escaped(out, acl->host);
    }
    out_char(out, '\n');
}

static int fail(struct talk *talk, const char *api, int16_t error, struct view message)
{
    char text[300];
    (void)talk_fail(talk, api, error);
    if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        cli_hint(
            talk->cli,
            "connect as a super user, or with DESCRIBE on the cluster to list ACLs and ALTER to change them");
    else if (message.size > 0)
        cli_hint(talk->cli, "%s", say_bytes(message, text, sizeof(text)));
    return CLI_FAILED;
}

static int invalid(struct cli *cli, const char *word, const char *expected)
{
    return cli_fail(cli, CLI_USAGE, "\"%s\": %s", word, expected);
}

/* ---- add and remove -------------------------------------------------------------------------- */

/* A set of operation codes; 0: invalid. */
static uint32_t parse_operations(struct view list)
{
    uint32_t set = 0;
    for (struct view name; authorizer_next_item(&list, ',', &name);) {
        int8_t code = acl_code(ACL_OPERATIONS, name);
        if (code <= ACL_ANY) return 0;
        set |= 1u << code;
    }
    return set;
}

/* One ACL for each operation on each resource. */
static int parse(struct cli *cli, struct acls *out)
{
    struct view type, name;
    struct access_control_entry_record acl = {
        .pattern_type = cli_has(cli, "prefixed") ? ACL_PREFIXED : ACL_LITERAL,
        .principal = view_of_string(cli->words[0]),
        .host = view_of_string(cli_has(cli, "host") ? cli_value(cli, "host") : "*"),
        .permission_type = cli_has(cli, "deny") ? ACL_DENY : ACL_ALLOW,
    };
    uint32_t operations = parse_operations(view_of_string(cli->words[1]));
    out->count = 0;
    CLI_LIST(cli, out->items, cli->word_count * __builtin_popcount(operations));
    if (!acl_split(acl.principal, &type, &name))
        return invalid(cli, cli->words[0], ACL_PRINCIPAL_SYNTAX);
    if (operations == 0)
        return invalid(cli, cli->words[1],
                       "expected operations such as read,write; see dohle help acl add");
    for (int i = 2; i < cli->word_count; i++) {
        if (!acl_parse_resource(view_of_string(cli->words[i]), &acl.resource_type,
                                &acl.resource_name))
            return invalid(cli, cli->words[i], ACL_RESOURCE_SYNTAX);
        for (acl.operation = ACL_ALL; acl.operation < (int8_t)ACL_OPERATION_END; acl.operation++)
            if (operations & 1u << acl.operation) out->items[out->count++] = acl;
    }
    return CLI_OK;
}

static int add(struct talk *talk, const struct acls *acls)
{
    acls_check(talk, acls, "use --prefixed");
    if (cli_has(talk->cli, "dry-run")) {
        for (int32_t i = 0; i < acls->count; i++)
            print(talk->cli, &acls->items[i], "would add");
        return CLI_OK;
    }
    const struct create_acls_response *response = acls_create(talk, acls);
    if (response == NULL) return CLI_FAILED;
    int code = CLI_OK;
    for (int32_t i = 0; i < acls->count; i++) {
        const struct create_acls_response_acl_creation_result *result = &response->results.items[i];
        if (result->error_code == KAFKA_NONE)
            print(talk->cli, &acls->items[i], "added");
        else if (code == CLI_OK)
            code = fail(talk, "CreateAcls", result->error_code, result->error_message);
    }
    return code;
}

static int report_removal(struct talk *talk,
                          const struct access_control_entry_record *acl,
                          const struct delete_acls_response_delete_acls_filter_result *result)
{
    if (result->error_code != KAFKA_NONE)
        return fail(talk, "DeleteAcls", result->error_code, result->error_message);
    if (result->matching_acls.count <= 0)
        return cli_fail(
            talk->cli, CLI_FAILED,
            "no such ACL for %s on %.*s; --deny, --prefixed and --host must match too (see dohle acl list)",
            acl_name(ACL_OPERATIONS, acl->operation), (int)acl->resource_name.size,
            (const char *)acl->resource_name.data);
    if (result->matching_acls.items[0].error_code != KAFKA_NONE)
        return fail(talk, "DeleteAcls", result->matching_acls.items[0].error_code, VIEW_NULL);
    print(talk->cli, acl, "removed");
    return CLI_OK;
}

static int remove_acls(struct talk *talk, const struct acls *acls)
{
    const struct delete_acls_response *response = acls_delete(talk, acls);
    if (response == NULL) return CLI_FAILED;
    int code = CLI_OK;
    for (int32_t i = 0; i < acls->count; i++)
        if (report_removal(talk, &acls->items[i], &response->filter_results.items[i]) != CLI_OK)
            code = CLI_FAILED;
    return code;
}

static int run_change(struct cli *cli, int (*change)(struct talk *talk, const struct acls *acls))
{
    struct talk talk;
    struct acls *acls = mem_get(cli->mem, sizeof(*acls));
    if (acls == NULL) return cli_fail(cli, CLI_FAILED, "out of memory");
    int code = parse(cli, acls);
    if (code == CLI_OK) {
        code = (int)talk_open(cli, &talk);
        if (code == CLI_OK) code = change(&talk, acls);
        talk_close(&talk);
    }
    mem_put(cli->mem, acls, sizeof(*acls));
    return code;
}

static int run_add(struct cli *cli)
{
    return run_change(cli, add);
}

/* ---- removing all that names a principal ----------------------------------------------------- */

static void print_item(struct cli *cli, struct view user, const struct removal_item *item)
{
    struct out *out = &cli->out;
    const char *verb = removal_verb(item->state);
    switch (item->kind) {
    case REMOVAL_ACL: print(cli, item->acl, verb); return;
    case REMOVAL_QUOTA:
        out_format(out, "%s the quotas of ", verb);
        quota_text_put(out, item->quota);
        return;
    case REMOVAL_CREDENTIAL:
        out_format(out, "%s the %s credential of ", verb, sasl_mechanism_name(item->mechanism));
        out_literal(out, user);
        break;
    case REMOVAL_TOKEN:
        out_format(out, "%s the delegation token ", verb);
        out_escaped(out, item->token->token_id);
        break;
    }
    out_char(out, '\n');
}

static void print_removal(struct cli *cli, const struct removal *plan)
{
    if (cli_has(cli, "json") && !plan->user.null) {
        removal_put_json(&(struct json_writer){.out = &cli->out}, plan);
        out_char(&cli->out, '\n');
        return;
    }
    for (size_t i = 0; i < plan->count; i++)
        print_item(cli, plan->user, &plan->items[i]);
}

int acl_run_removal(struct talk *talk, struct removal *plan)
{
    struct cli *cli = talk->cli;
    bool previews = cli_has(cli, "dry-run") || plan->planned_count == 0;
    if (previews || !cli_has(cli, "yes")) print_removal(cli, plan);
    if (!previews) {
        enum cli_exit confirmed = cli_confirm(cli, "Remove these?");
        if (confirmed != CLI_OK) return (int)confirmed;
        bool done = removal_execute(talk, plan);
        print_removal(cli, plan);
        if (!done) return cli_fail(cli, CLI_FAILED, "the lines with \"would remove\" are not done");
    }
    if (cli_has(cli, "dry-run") || (!plan->keeps_grants && plan->planned_count > 0)) return CLI_OK;
    return cli_fail(cli, CLI_FAILED, "%s; to remove the kept ACLs too, add --force",
                    plan->planned_count > 0 ? "an ALLOW ACL remains" : "nothing was removed");
}

static int remove_principal(struct talk *talk, void *context)
{
    struct removal plan;
    (void)context;
    return removal_plan_acls(talk, view_of_string(talk->cli->words[0]), cli_has(talk->cli, "force"),
                             &plan)
               ? acl_run_removal(talk, &plan)
               : CLI_FAILED;
}

static int run_remove(struct cli *cli)
{
    struct view type;
    struct view name;
    if (cli->word_count == 2)
        return cli_fail(cli, CLI_USAGE,
                        "add a resource such as topic:orders, or give only the principal");
    if (cli->word_count > 2)
        return cli_has(cli, "dry-run") || cli_has(cli, "force")
                   ? cli_fail(cli, CLI_USAGE, "--dry-run and --force need a principal alone")
                   : run_change(cli, remove_acls);
    if (cli_has(cli, "deny") || cli_has(cli, "prefixed") || cli_has(cli, "host"))
        return cli_fail(cli, CLI_USAGE,
                        "--deny, --prefixed and --host need operations and a resource");
    if (!acl_split(view_of_string(cli->words[0]), &type, &name))
        return invalid(cli, cli->words[0], ACL_PRINCIPAL_SYNTAX);
    return talk_run(cli, remove_principal, NULL);
}

/* ---- list ------------------------------------------------------------------------------------ */

static int by_resource(const void *left, const void *right)
{
    const struct describe_acls_response_describe_acls_resource *a = left, *b = right;
    int order = a->resource_type - b->resource_type;
    if (order == 0) order = view_compare(a->resource_name, b->resource_name);
    return order != 0 ? order : a->pattern_type - b->pattern_type;
}

static int by_principal(const void *left, const void *right)
{
    const struct describe_acls_response_acl_description *a = left, *b = right;
    int order = view_compare(a->principal, b->principal);
    if (order == 0) order = a->operation - b->operation;
    if (order == 0) order = a->permission_type - b->permission_type;
    return order != 0 ? order : view_compare(a->host, b->host);
}

static void print_resource(struct cli *cli,
                           const struct describe_acls_response_describe_acls_resource *resource)
{
    struct describe_acls_response_acl_description *items = resource->acls.items;
    if (resource->acls.count > 0)
        qsort(items, (size_t)resource->acls.count, sizeof(*items), by_principal);
    for (int32_t i = 0; i < resource->acls.count; i++) {
        struct access_control_entry_record acl = {
            .resource_type = resource->resource_type,
            .resource_name = resource->resource_name,
            .pattern_type = resource->pattern_type,
            .principal = items[i].principal,
            .host = items[i].host,
            .operation = items[i].operation,
            .permission_type = items[i].permission_type,
        };
        print(cli, &acl, NULL);
    }
}

static int list(struct talk *talk, const struct describe_acls_request *request)
{
    const struct describe_acls_response *response = acls_describe(talk, request);
    if (response == NULL) return CLI_FAILED;
    if (response->error_code != KAFKA_NONE)
        return fail(talk, "DescribeAcls", response->error_code, response->error_message);
    if (response->resources.count > 0)
        qsort(response->resources.items, (size_t)response->resources.count,
              sizeof(*response->resources.items), by_resource);
    else if (!cli_has(talk->cli, "json"))
        fputs("no ACLs\n", talk->cli->errors);
    for (int32_t i = 0; i < response->resources.count; i++)
        print_resource(talk->cli, &response->resources.items[i]);
    return CLI_OK;
}

static int run_list(struct cli *cli)
{
    struct talk talk;
    struct view type, name;
    struct describe_acls_request request = {
        .resource_type_filter = ACL_ANY,
        .resource_name_filter = VIEW_NULL,
        .pattern_type_filter = ACL_MATCH,
        .principal_filter = view_of_string(cli_value(cli, "principal")),
        .host_filter = VIEW_NULL,
        .operation = ACL_ANY,
        .permission_type = ACL_ANY,
    };
    if (!request.principal_filter.null && !acl_split(request.principal_filter, &type, &name))
        return invalid(cli, cli_value(cli, "principal"), ACL_PRINCIPAL_SYNTAX);
    if (cli->word_count > 0 &&
        !acl_parse_resource(view_of_string(cli->words[0]), &request.resource_type_filter,
                            &request.resource_name_filter))
        return invalid(cli, cli->words[0], ACL_RESOURCE_SYNTAX);
    int code = (int)talk_open(cli, &talk);
    if (code == CLI_OK) code = list(&talk, &request);
    talk_close(&talk);
    return code;
}

/* ---- the commands ---------------------------------------------------------------------------- */

#define CHANGE_ARGUMENTS "PRINCIPAL OPERATIONS RESOURCE... [OPTIONS]"

/* clang-format off */
#define CHANGE_OPTIONS \
    CLI_FLAG("deny", 0, "A DENY ACL, which overrides any ALLOW."), \
    CLI_FLAG("prefixed", 0, "Resource names are prefixes."), \
    CLI_OPTION("host", 0, "ADDRESS", "The client's IP address or CIDR block (default: any).")
/* clang-format on */

static const struct cli_option add_options[] = {
    CHANGE_OPTIONS,
    CLI_FLAG("dry-run", 'n', "Print the ACLs and the warnings, and add nothing."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

static const struct cli_option remove_options[] = {CHANGE_OPTIONS, ACL_REMOVAL_OPTIONS,
                                                   TALK_OPTIONS, CLI_OPTIONS_END};

static const struct cli_option list_options[] = {
    CLI_OPTION("principal", 0, "PRINCIPAL", "Only ACLs that name exactly this principal."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_acl_add;
const struct cli_command command_acl_add = {
    .name = "acl add",
    .summary = "allow or deny operations on resources",
    .arguments = CHANGE_ARGUMENTS,
    .about =
        "Adds an ACL for each operation on each resource. It warns if an ACL can match nobody, or stops other logins than it names.\n\n"
        "PRINCIPAL is User:NAME, User:* for everyone, or Group:NAME for the logins whose token lists that group. OPERATIONS is a comma-separated list of all, read, write, create, delete, alter, describe, cluster-action, describe-configs, alter-configs, idempotent-write, create-tokens, describe-tokens and two-phase-commit.\n\n"
        "RESOURCE is topic:NAME, group:NAME, transactional-id:NAME, delegation-token:ID, user:PRINCIPAL or cluster. The name * means every resource of its type.",
    .options = add_options,
    .words_min = 3,
    .words_max = CLI_WORDS_MAX,
    .run = run_add,
    .examples = "# Let alice consume a topic as a member of a group.\n"
                "dohle acl add User:alice read topic:orders group:billing\n"
                "# Let bob produce to every topic whose name begins with \"logs-\".\n"
                "dohle acl add User:bob write topic:logs- --prefixed",
};

extern const struct cli_command command_acl_list;
const struct cli_command command_acl_list = {
    .name = "acl list",
    .summary = "list ACLs",
    .arguments = "[RESOURCE] [--principal PRINCIPAL] [-b HOST:PORT] [--json]",
    .about =
        "With a resource such as topic:orders, lists the ACLs that apply to it, including prefixes and the wildcard.",
    .options = list_options,
    .words_max = 1,
    .run = run_list,
    .examples = "dohle acl list topic:orders",
};

extern const struct cli_command command_acl_remove;
const struct cli_command command_acl_remove = {
    .name = "acl remove",
    .destructive = true,
    .summary = "remove ACLs",
    .arguments = CHANGE_ARGUMENTS "\nPRINCIPAL [--dry-run] [--yes] [--force] [OPTIONS]",
    .about =
        "Removes exactly the ACLs that `dohle acl add` adds with the same arguments. The exit code is 1 if one does not exist.\n\n"
        "With a principal alone, it shows all ACLs of that principal, and asks before it removes them. It keeps an ACL without which somebody would gain access. The exit code is 1 if an ALLOW ACL remains, or if nothing was removed.",
    .options = remove_options,
    .words_min = 1,
    .words_max = CLI_WORDS_MAX,
    .run = run_remove,
    .examples = "dohle acl remove User:alice read topic:orders group:billing\n"
                "# Remove all of bob's ACLs.\n"
                "dohle acl remove User:bob --yes",
};
