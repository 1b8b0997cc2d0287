/* user.c - `dohle user set`, `list` and `delete`: SCRAM credentials. */
#include <ctype.h>
#include <unistd.h>

#include "admin/resources/names.h"
#include "admin/resources/users.h"
#include "cli/admin/acl.h"
#include "cli/client/talk_open.h"
#include "security/sasl/crypto.h"
#include "text/json_writer.h"
#include "text/table.h"
#include "text/view_text.h"

static const enum sasl_mechanism mechanisms[] = {SASL_SCRAM_SHA_256, SASL_SCRAM_SHA_512};

static bool is_selected(const struct cli *cli, enum sasl_mechanism mechanism)
{
    const char *only = cli_value(cli, "mechanism");
    return only == NULL || sasl_mechanism_of(view_of_string(only)) == mechanism;
}

static int user_failed(struct talk *talk, struct view user, int16_t error)
{
    char name[256];
    return talk_fail(
        talk,
        view_string(view_format(&talk->arena, "user \"%s\"", say_bytes(user, name, sizeof(name)))),
        error);
}

static void print_change(struct cli *cli,
                         struct view user,
                         enum sasl_mechanism mechanism,
                         const char *verb)
{
    struct out *out = &cli->out;
    if (cli_has(cli, "json")) {
        JSON_LINE(out, JSON_STRING("user", user),
                  JSON_TEXT("mechanism", sasl_mechanism_name(mechanism)), JSON_TEXT("done", verb));
    } else {
        out_format(out, "%s the %s credential of ", verb, sasl_mechanism_name(mechanism));
        out_literal(out, user);
        out_char(out, '\n');
    }
}

/* ---- set ------------------------------------------------------------------------------------- */

/* Without the line ending and blank lines after it. Null: failed, printed. */
static struct view read_password(struct cli *cli, struct arena *arena)
{
    const char *path = cli_value(cli, "password-file");
    if (path == NULL && isatty(STDIN_FILENO)) {
        struct view typed = view_copy(arena, view_of_string(getpass("Password: ")));
        if (!typed.null && view_is(typed, getpass("Repeat it: "))) return typed;
        (void)cli_fail(cli, CLI_FAILED, "the passwords differ");
        return VIEW_NULL;
    }
    struct view password =
        cli_read_text(cli, path != NULL ? path : "-", USERS_PASSWORD_MAX_BYTES, arena);
    for (uint32_t at = password.size; at > 0 && isspace(password.data[at - 1]); at--)
        if (password.data[at - 1] == '\n' || password.data[at - 1] == '\r') password.size = at - 1;
    return password;
}

static int set_user(struct talk *talk, struct view user, int32_t iterations)
{
    struct cli *cli = talk->cli;
    struct arena *arena = &talk->arena;
    struct view password = read_password(cli, arena);
    if (password.null) return CLI_FAILED;
    const char *problem = users_password_problem(password);
    if (problem != NULL)
        return cli_fail(cli, CLI_FAILED, "%s, on standard input or in --password-file", problem);
    (void)names_warn_about_user(talk, user);
    users_warn_about_password(talk, password);
    for (size_t i = 0; i < ARRAY_SIZE(mechanisms); i++) {
        if (!is_selected(cli, mechanisms[i])) continue;
        struct users_credential credential = {user, password, mechanisms[i], iterations};
        int16_t error;
        if (!users_set(talk, &credential, &error)) return CLI_FAILED;
        if (error != KAFKA_NONE) return user_failed(talk, user, error);
        print_change(cli, user, mechanisms[i], "set");
    }
    return CLI_OK;
}

static int run_set(struct cli *cli)
{
    struct view user = view_of_string(cli->words[0]);
    long long iterations = SCRAM_ITERATIONS_MIN;
    if (cli_integer(cli, "iterations",
                    (struct cli_range){SCRAM_ITERATIONS_MIN, SCRAM_ITERATIONS_MAX},
                    &iterations) != CLI_OK)
        return CLI_USAGE;
    if (users_name_problem(user) != NULL)
        return cli_fail(cli, CLI_USAGE, "%s", users_name_problem(user));
    struct talk talk;
    int code = (int)talk_open(cli, &talk);
    if (code == CLI_OK) code = set_user(&talk, user, (int32_t)iterations);
    talk_close(&talk);
    return code;
}

/* ---- delete ---------------------------------------------------------------------------------- */

/* Deleting the command's own credential ends its access, so that comes last. */
static bool is_own(const struct talk *talk, struct view user)
{
    return talk->security.login != NULL && view_equal(talk->security.login->username, user);
}

static int delete_user(struct talk *talk, struct view user)
{
    bool found = false;
    bool reversed = is_own(talk, user) && talk->security.login->mechanism == mechanisms[0];
    for (size_t n = 0; n < ARRAY_SIZE(mechanisms); n++) {
        size_t i = reversed ? ARRAY_SIZE(mechanisms) - 1 - n : n;
        if (!is_selected(talk->cli, mechanisms[i])) continue;
        int16_t error;
        if (!users_delete(talk, user, mechanisms[i], &error)) return CLI_FAILED;
        if (error == KAFKA_RESOURCE_NOT_FOUND) continue;
        if (error != KAFKA_NONE) return user_failed(talk, user, error);
        print_change(talk->cli, user, mechanisms[i], "deleted");
        found = true;
    }
    return found ? CLI_OK : user_failed(talk, user, KAFKA_RESOURCE_NOT_FOUND);
}

/* Whether the command would delete the credential of its own login, and leave its user no other. */
static bool locks_caller_out(struct talk *talk)
{
    const struct cli *cli = talk->cli;
    const struct sasl_login *login = talk->security.login;
    bool is_named = false;
    for (int i = 0; i < cli->word_count; i++)
        is_named |= is_own(talk, view_of_string(cli->words[i]));
    if (!is_named || !is_selected(cli, login->mechanism) ||
        (login->mechanism != SASL_SCRAM_SHA_256 && login->mechanism != SASL_SCRAM_SHA_512))
        return false;
    if (!cli_has(cli, "mechanism")) return true;
    const struct describe_user_scram_credentials_response *response = users_describe(talk);
    for (int32_t i = 0; response != NULL && i < response->results.count; i++)
        if (is_own(talk, response->results.items[i].user))
            return response->results.items[i].credential_infos.count <= 1;
    return true;
}

/* A script is only warned, because this command does not require --yes. */
static int confirm_lockout(struct talk *talk)
{
    if (!locks_caller_out(talk)) return CLI_OK;
    cli_warn(
        talk->cli,
        "this deletes your own last SCRAM credential; to log in with SCRAM again, you need an administrator to run `dohle user set` for you");
    if (!isatty(STDIN_FILENO) || !isatty(STDERR_FILENO)) return CLI_OK;
    return (int)cli_confirm(talk->cli, "Delete it?");
}

static int purge(struct talk *talk, void *context)
{
    struct removal plan;
    (void)context;
    return removal_plan_user(talk, view_of_string(talk->cli->words[0]), cli_has(talk->cli, "force"),
                             &plan)
               ? acl_run_removal(talk, &plan)
               : CLI_FAILED;
}

static int run_delete(struct cli *cli)
{
    if (cli_has(cli, "purge"))
        return cli->word_count > 1 || cli_has(cli, "mechanism")
                   ? cli_fail(cli, CLI_USAGE, "--purge takes one user, and no --mechanism")
                   : talk_run(cli, purge, NULL);
    if (cli_has(cli, "dry-run") || cli_has(cli, "force"))
        return cli_fail(cli, CLI_USAGE, "--dry-run and --force need --purge");
    struct talk talk;
    int code = (int)talk_open(cli, &talk);
    if (code == CLI_OK) code = confirm_lockout(&talk);
    bool proceeds = code == CLI_OK;
    for (int own = 0; proceeds && own <= 1; own++)
        for (int i = 0; i < cli->word_count; i++) {
            struct view user = view_of_string(cli->words[i]);
            if (is_own(&talk, user) == own && delete_user(&talk, user) != CLI_OK) code = CLI_FAILED;
        }
    talk_close(&talk);
    return code;
}

/* ---- list ------------------------------------------------------------------------------------ */

static void print_user(struct cli *cli, const users_entry *user)
{
    static const struct table_column columns[] = {TABLE_LEFT("", 0), TABLE_LEFT("", 31)};
    struct out *out = &cli->out;
    for (int32_t i = 0; i < user->credential_infos.count; i++) {
        int8_t id = user->credential_infos.items[i].mechanism;
        int32_t iterations = user->credential_infos.items[i].iterations;
        const char *mechanism = id == SASL_SCRAM_SHA_256 || id == SASL_SCRAM_SHA_512
                                    ? sasl_mechanism_name((enum sasl_mechanism)id)
                                    : "UNKNOWN";
        if (cli_has(cli, "json"))
            JSON_LINE(out, JSON_STRING("user", user->user), JSON_TEXT("mechanism", mechanism),
                      JSON_INT("iterations", iterations));
        else
            TABLE_ROW(out, columns, user->user,
                      TABLE_CELL("%s  %d iterations", mechanism, iterations));
    }
}

static int list_users(struct talk *talk)
{
    const struct describe_user_scram_credentials_response *response = users_describe(talk);
    if (response == NULL) return CLI_FAILED;
    if (response->error_code != KAFKA_NONE)
        return talk_fail(talk, "DescribeUserScramCredentials", response->error_code);
    for (int32_t i = 0; i < response->results.count; i++)
        print_user(talk->cli, &response->results.items[i]);
    if (response->results.count == 0 && !cli_has(talk->cli, "json"))
        (void)fputs("no SCRAM users\n", talk->cli->errors);
    return CLI_OK;
}

static int run_list(struct cli *cli)
{
    struct talk talk;
    int code = (int)talk_open(cli, &talk);
    if (code == CLI_OK) code = list_users(&talk);
    talk_close(&talk);
    return code;
}

#define MECHANISM_OPTION                                                                           \
    CLI_CHOICE("mechanism", 'm', "NAME", "SCRAM-SHA-256|SCRAM-SHA-512",                            \
               "Only this mechanism (default: both).")

static const struct cli_option list_options[] = {TALK_OPTIONS, CLI_OPTIONS_END};
static const struct cli_option delete_options[] = {
    MECHANISM_OPTION,
    CLI_FLAG("purge", 0, "Also remove the user's ACLs and quotas, after a preview."),
    ACL_REMOVAL_OPTIONS,
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};
static const struct cli_option set_options[] = {
    CLI_OPTION("password-file", 0, "FILE", "Read the password from this file."),
    MECHANISM_OPTION,
    CLI_OPTION("iterations", 0, "N", "From 4096 (default) to 16384."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_user_set;
const struct cli_command command_user_set = {
    .name = "user set",
    .summary = "create a SCRAM user or change a password",
    .arguments = "NAME [--password-file FILE] [-b HOST:PORT] [--json]",
    .about =
        "Prompts for the password, or reads it from standard input. It is never an argument, because other users can see those.",
    .options = set_options,
    .words_min = 1,
    .words_max = 1,
    .run = run_set,
    .examples = "dohle user set alice --password-file password.txt",
};

extern const struct cli_command command_user_list;
const struct cli_command command_user_list = {
    .name = "user list",
    .summary = "list SCRAM users and their mechanisms",
    .arguments = "[-b HOST:PORT] [--json]",
    .options = list_options,
    .run = run_list,
    .examples = "dohle user list",
};

extern const struct cli_command command_user_delete;
const struct cli_command command_user_delete = {
    .name = "user delete",
    .destructive = true,
    .summary = "delete SCRAM credentials, or a user with its ACLs and quotas",
    .arguments =
        "NAME... [-b HOST:PORT] [--json]\nNAME --purge [--dry-run] [--yes] [--force] [OPTIONS]",
    .about =
        "Deletes the SCRAM credentials. Dohle also closes the connections that logged in with them, and removes the delegation tokens of a user who has no credential left. It warns before it deletes your own last credential, and on a terminal it asks for confirmation.\n\n"
        "The ACLs and quotas remain, unless you add --purge. That also works for a user who logs in another way, and needs Alter and AlterConfigs on the cluster. It keeps an ACL without which somebody would gain access. The exit code is 1 if an ALLOW ACL remains, or if nothing was removed.",
    .options = delete_options,
    .words_min = 1,
    .words_max = CLI_WORDS_MAX,
    .run = run_delete,
    .examples = "dohle user delete alice\n"
                "# Remove bob with all ACLs and quotas.\n"
                "dohle user delete bob --purge --yes",
};
