/* apply.c - `dohle apply`. */
#include "cli/declare/options.h"
#include "declare/plan.h"
#include "text/view_text.h"

#define EXIT_DRIFT 3

static const char *const actions[DECLARE_ACTIONS] = {"create", "alter", "unset", "delete", "keep"};
static const char *const kinds[DECLARE_KINDS] = {"topic", "schema", "records",
                                                 "user",  "quota",  "acl"};

static void print_json(struct out *out, const struct declare_change *change)
{
    struct json_writer w = {.out = out};
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_TEXT("action", actions[change->action]),
             JSON_TEXT("kind", kinds[change->kind]), JSON_STRING("name", change->name),
             JSON_IF(change->reason != NULL, JSON_TEXT("reason", change->reason)));
    if (change->retention != NULL && change->retention->records != 0)
        JSON_PUT(&w, JSON_STRING("loss", change->retention->text),
                 JSON_INT_OR_NULL("lostRecords", change->retention->records));
    JSON_PUT(&w, JSON_ARRAY("properties"));
    for (uint32_t i = 0; i < change->properties.count; i++) {
        const struct declare_property *property = &change->properties.items[i];
        JSON_ELEMENT(&w, JSON_STRING("name", property->name), JSON_NULLABLE("from", property->from),
                     JSON_NULLABLE("to", property->to));
    }
    json_writer_end_line(&w);
}

static void print_text(struct out *out, const struct declare_change *change)
{
    out_format(out, "%-6s %s ", actions[change->action], kinds[change->kind]);
    out_escaped(out, change->name);
    for (uint32_t i = 0; i < change->properties.count; i++) {
        const struct declare_property *property = &change->properties.items[i];
        out_text(out, i == 0 ? ": " : ", ");
        out_escaped(out, property->name);
        out_char(out, '=');
        if (!property->from.null) out_escaped(out, property->from);
        if (!property->from.null && !property->to.null) out_text(out, " -> ");
        if (!property->to.null) out_escaped(out, property->to);
    }
    if (change->reason != NULL) out_format(out, " (%s)", change->reason);
    out_char(out, '\n');
    if (change->retention != NULL)
        out_format(out, "       %s%.*s\n", change->retention->records != 0 ? "warning: " : "",
                   VIEW_ARG(change->retention->text));
}

static bool executes(const struct cli *cli)
{
    return !cli_has(cli, "dry-run") && !cli_has(cli, "check");
}

static int execute(struct cli *cli, struct declare_plan *plan)
{
    int code = cli_flush(cli);
    if (code == CLI_OK && plan->loss_count > 0)
        code = cli_confirm(cli, "Make these changes, and lose the records?");
    else if (code == CLI_OK && plan->counts[DECLARE_DELETE] + plan->counts[DECLARE_UNSET] > 0)
        code = cli_confirm(cli, "Delete and unset as shown?");
    if (code != CLI_OK || declare_execute(plan) == DECLARE_OK) return code;
    cli_hint(cli, "a part of the plan may have been applied; run the command again for the rest");
    cli_hint(cli,
             "to apply the later changes first, leave out the kind that fails with --skip KIND");
    return CLI_FAILED;
}

static int show_and_execute(struct cli *cli, struct declare_plan *plan)
{
    bool json = cli_has(cli, "json");
    if (declare_make_plan(plan) != DECLARE_OK)
        return cli_fail(cli, CLI_FAILED, "nothing was changed");
    uint32_t count = declare_change_count(plan);
    for (uint32_t i = 0; i < plan->changes.count; i++)
        (json ? print_json : print_text)(&cli->out, &plan->changes.items[i]);
    int code = executes(cli) ? execute(cli, plan) : CLI_OK;
    if (code != CLI_OK) return code;
    if (json)
        JSON_LINE(&cli->out, JSON_INT("changes", count), JSON_BOOL("executed", executes(cli)));
    else if (count == 0)
        out_text(&cli->out, "nothing to change\n");
    else
        out_format(&cli->out, "%s %u change%s\n", executes(cli) ? "applied" : "would apply", count,
                   count == 1 ? "" : "s");
    return count > 0 && cli_has(cli, "check") ? EXIT_DRIFT : CLI_OK;
}

/* Only for the warning about records whose subject is not declared. NULL: none is needed or found.
 */
static struct serde *find_optional_registry(struct talk *talk,
                                            const struct declaration *declaration)
{
    if (declare_option_has(talk->cli, "skip", "schemas")) return NULL;
    for (uint32_t i = 0; i < declaration->topics.count; i++)
        if (declaration->topics.items[i].records.count > 0)
            return schema_registry_is_named(talk)
                       ? schema_registry_open(talk)
                       : schema_registry_find(talk, REGISTRY_ASK_ONE).serde;
    return NULL;
}

static int apply(struct talk *talk, void *context)
{
    struct declare_plan *plan = context;
    int code = CLI_OK;
    plan->talk = talk;
    if (plan->declaration->schemas.count > 0 && !declare_option_has(talk->cli, "skip", "schemas")) {
        code = declare_option_registry(talk, &plan->options.registry);
        if (code == CLI_OK && plan->options.registry == NULL) {
            code = cli_fail(
                talk->cli, CLI_FAILED,
                "found no schema registry; give --schema-registry URL, or add --skip schemas");
            cli_hint(talk->cli, SCHEMA_REGISTRY_START_HINT);
        }
    } else {
        plan->options.registry = find_optional_registry(talk, plan->declaration);
    }
    if (code == CLI_OK) code = show_and_execute(talk->cli, plan);
    serde_free(plan->options.registry);
    return code;
}

static int load(struct cli *cli,
                const struct declare_options *wanted,
                struct declaration *declaration)
{
    bool loaded = true;
    for (int i = 0; loaded && i < cli->word_count; i++)
        loaded = declare_load(declaration, cli->words[i]);
    if (!loaded || !declaration_complete(declaration))
        return cli_fail(cli, CLI_FAILED, "%s", declaration->error);
    if (wanted->delete_user_acls && declaration->principals.count == 0)
        return cli_fail(
            cli, CLI_USAGE,
            "--delete-extra user-acls works only for declared users; add \"users\" or a KafkaUser to a file, or use `dohle acl remove`");
    if ((wanted->delete_topics || wanted->delete_acls || wanted->unset_configs) &&
        declaration->prefixes.count == 0)
        return cli_fail(
            cli, CLI_USAGE,
            "--delete-extra works only within a prefix; add a line such as \"prefix: shop.\" to a file");
    if (!cli_has(cli, "delete-extra") || declare_check_nothing_skipped(declaration)) return CLI_OK;
    (void)cli_fail(cli, CLI_FAILED, "%s", declaration->error);
    cli_hint(
        cli,
        "nothing was changed, because --delete-extra could delete what this was meant to declare; correct or remove it, or give `dohle apply` only the other files");
    return CLI_FAILED;
}

static int run(struct cli *cli)
{
    struct declaration declaration;
    struct declare_plan plan = {.declaration = &declaration};
    long long replicas_max = 0;
    int code = cli_integer(cli, "max-replicas", (struct cli_range){1, INT16_MAX}, &replicas_max);
    plan.options = (struct declare_options){
        .mode = DECLARE_UPDATE,
        .replicas_max = (int32_t)replicas_max,
        .skipped = declare_option_skipped(cli),
        .delete_topics = declare_option_has(cli, "delete-extra", "topics"),
        .delete_acls = declare_option_has(cli, "delete-extra", "acls"),
        .unset_configs = declare_option_has(cli, "delete-extra", "configs"),
        .delete_user_acls = declare_option_has(cli, "delete-extra", "user-acls"),
        .allows_empty = cli_has(cli, "allow-empty"),
        .purpose = executes(cli) ? DECLARE_TO_EXECUTE : DECLARE_TO_SHOW,
        .set_passwords = cli_has(cli, "set-passwords"),
    };
    declaration_init(&declaration, cli->mem);
    if (code == CLI_OK) code = load(cli, &plan.options, &declaration);
    if (code == CLI_OK) code = talk_run(cli, apply, &plan);
    declaration_free(&declaration);
    return code;
}

static const struct cli_option options[] = {
    CLI_FLAG("dry-run", 0, "Only show the plan."),
    CLI_FLAG("check", 0, "Only show the plan, and exit with 3 if it has changes."),
    CLI_CHOICE(
        "delete-extra",
        0,
        "KIND",
        "topics|configs|acls|user-acls",
        "Delete what the files lack, within their prefix or of their users; may be repeated."),
    CLI_FLAG("allow-empty",
             0,
             "Delete although the files declare nothing of that kind for a prefix or a user."),
    CLI_FLAG("yes", 'y', "Do not ask before deleting."),
    CLI_CHOICE("skip",
               0,
               "KIND",
               "topics|records|schemas|users|acls|quotas",
               "Leave these out; may be repeated."),
    CLI_OPTION("max-replicas",
               0,
               "N",
               "Lower the declared replicas and min.insync.replicas to N, for a small cluster."),
    CLI_FLAG("set-passwords", 0, "Also set the passwords of users that exist."),
    SCHEMA_REGISTRY_OPTION,
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_apply;
const struct cli_command command_apply = {
    .name = "apply",
    .summary = "create and change topics, users and more as a file declares",
    .arguments = "FILE... [--dry-run] [-b HOST:PORT]",
    .about =
        "Reads topics with their configs and first records, schemas, users, ACLs and quotas from YAML or JSON. Then it shows how the cluster differs, and makes those changes. It also reads Strimzi's KafkaTopic and KafkaUser. FILE may be a folder, or - for standard input.\n\n"
        "It never recreates a topic, and deletes no resource without --delete-extra. If a new retention or cleanup policy would delete stored records, it says how many and asks first; a script needs --yes.",
    .options = options,
    .words_min = 1,
    .words_max = CLI_WORDS_MAX,
    .run = run,
    .examples = "echo 'topics: {orders: {partitions: 6}}' | dohle apply -\n"
                "# Fail if the cluster differs from the file.\n"
                "dohle apply kafka.yaml --check",
};
