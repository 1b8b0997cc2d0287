/* user_import.c - `dohle user import`: SCRAM credentials from a cluster in ZooKeeper mode. */
#include "admin/resources/users.h"
#include "admin/resources/users_export.h"
#include "cli/client/talk_open.h"
#include "security/sasl/crypto.h"
#include "text/json_writer.h"
#include "text/view_text.h"

#define FILE_MAX_BYTES  (64U << 20U)
#define NAMED_USERS_MAX 20U

static bool is_replaced(const struct cli *cli, struct view user)
{
    int at = 0;
    for (const char *name; (name = cli_next(cli, "replace", &at)) != NULL;)
        if (view_is(user, name)) return true;
    return false;
}

static const users_entry *find_user(const struct describe_user_scram_credentials_response *existing,
                                    struct view user)
{
    for (int32_t i = 0; i < existing->results.count; i++)
        if (view_equal(existing->results.items[i].user, user)) return &existing->results.items[i];
    return NULL;
}

static bool has_mechanism(const users_entry *user, int8_t mechanism)
{
    for (int32_t i = 0; user != NULL && i < user->credential_infos.count; i++)
        if (user->credential_infos.items[i].mechanism == mechanism) return true;
    return false;
}

/* A bit for each mechanism that the file has for the user. */
static uint32_t mechanisms_of(const struct users_export *export, struct view user)
{
    uint32_t bits = 0;
    for (uint32_t i = 0; i < export->count; i++)
        if (view_equal(export->credentials[i].name, user))
            bits |= 1U << (uint32_t)export->credentials[i].mechanism;
    return bits;
}

static void print_result(struct cli *cli,
                         const struct user_scram_credential_record *credential,
                         const char *verb)
{
    const char *mechanism = sasl_mechanism_name((enum sasl_mechanism)credential->mechanism);
    if (cli_has(cli, "json")) {
        JSON_LINE(&cli->out, JSON_STRING("user", credential->name),
                  JSON_TEXT("mechanism", mechanism), JSON_TEXT("done", verb));
        return;
    }
    out_format(&cli->out, "%s the %s credential of ", verb, mechanism);
    out_literal(&cli->out, credential->name);
    out_char(&cli->out, '\n');
}

/* A credential that no cluster would accept does not hold up the others. */
static bool is_acceptable(struct cli *cli, const struct user_scram_credential_record *credential)
{
    char name[256];
    const char *problem = users_name_problem(credential->name);
    if (credential->iterations < SCRAM_ITERATIONS_MIN ||
        credential->iterations > SCRAM_ITERATIONS_MAX)
        problem =
            "the iterations must be from 4096 to 16384; set the password with `dohle user set`";
    if (problem != NULL)
        (void)cli_fail(cli, CLI_FAILED, "user \"%s\" was not imported: %s",
                       say_bytes(credential->name, name, sizeof(name)), problem);
    return problem == NULL;
}

static void report_failure(struct talk *talk, struct view user, int16_t error)
{
    char name[256];
    (void)talk_fail(
        talk,
        view_string(view_format(&talk->arena, "user \"%s\"", say_bytes(user, name, sizeof(name)))),
        error);
}

static bool import_credential(struct talk *talk,
                              const struct user_scram_credential_record *credential)
{
    int16_t error;
    if (!users_import(talk, credential, &error)) return false;
    if (error == KAFKA_NONE) return true;
    report_failure(talk, credential->name, error);
    if (error == KAFKA_UNACCEPTABLE_CREDENTIAL)
        cli_hint(
            talk->cli,
            "importing needs a controller of Dohle 0.7 or later; otherwise set each password with `dohle user set`");
    return false;
}

/* A replaced user's old password must not stay valid with a mechanism that the file lacks. */
static bool delete_other_credentials(struct talk *talk,
                                     const struct users_export *export,
                                     const users_entry *user)
{
    uint32_t imported = mechanisms_of(export, user->user);
    for (int32_t i = 0; i < user->credential_infos.count; i++) {
        struct user_scram_credential_record old = {
            .name = user->user, .mechanism = user->credential_infos.items[i].mechanism};
        int16_t error;
        if ((old.mechanism != SASL_SCRAM_SHA_256 && old.mechanism != SASL_SCRAM_SHA_512) ||
            (imported & 1U << (uint32_t)old.mechanism) != 0)
            continue;
        if (!users_delete(talk, old.name, (enum sasl_mechanism)old.mechanism, &error)) return false;
        if (error != KAFKA_NONE && error != KAFKA_RESOURCE_NOT_FOUND) {
            report_failure(talk, old.name, error);
            return false;
        }
        print_result(talk->cli, &old, "deleted");
    }
    return true;
}

/* Before Kafka 2.7, nothing else can show that the source has deleted an imported user. */
static void warn_about_others(struct cli *cli,
                              const struct describe_user_scram_credentials_response *existing,
                              const struct users_export *export)
{
    char name[256];
    uint32_t count = 0;
    for (int32_t i = 0; i < existing->results.count; i++) {
        struct view user = existing->results.items[i].user;
        if (mechanisms_of(export, user) == 0 && ++count <= NAMED_USERS_MAX)
            cli_warn(
                cli,
                "user \"%s\" is not in the file, and can still log in; if Kafka has deleted it, run `dohle user delete NAME`",
                say_bytes(user, name, sizeof(name)));
    }
    if (count > NAMED_USERS_MAX)
        cli_warn(cli, "%u more users are not in the file; see `dohle user list`",
                 count - NAMED_USERS_MAX);
}

static int import_users(struct talk *talk, const struct users_export *export)
{
    struct cli *cli = talk->cli;
    const struct describe_user_scram_credentials_response *existing = users_describe(talk);
    if (existing == NULL) return CLI_FAILED;
    if (existing->error_code != KAFKA_NONE)
        return talk_fail(talk, "DescribeUserScramCredentials", existing->error_code);
    int code = CLI_OK;
    bool skipped = false;
    for (uint32_t i = 0; i < export->count; i++) {
        const struct user_scram_credential_record *credential = &export->credentials[i];
        const users_entry *user = find_user(existing, credential->name);
        bool replaces = user != NULL && is_replaced(cli, credential->name);
        if (!replaces && has_mechanism(user, credential->mechanism)) {
            print_result(cli, credential, "skipped");
            skipped = true;
        } else if (!is_acceptable(cli, credential)) {
            code = CLI_FAILED;
        } else if (import_credential(talk, credential)) {
            print_result(cli, credential, "imported");
            if (replaces && !delete_other_credentials(talk, export, user)) return CLI_FAILED;
        } else {
            return CLI_FAILED;
        }
    }
    if (skipped)
        cli_warn(
            cli,
            "the skipped credentials already exist, and keep their passwords; to use only the file's password for a user, add --replace NAME");
    warn_about_others(cli, existing, export);
    if (export->quota_count > 0)
        cli_warn(
            cli,
            "the file's quotas are not imported; `dohle mirror` copies those of Kafka 2.6 and later, and `dohle quota set` sets others");
    return code;
}

static int check_replaced(struct cli *cli, const struct users_export *export)
{
    int at = 0;
    for (const char *name; (name = cli_next(cli, "replace", &at)) != NULL;) {
        uint32_t i = 0;
        while (i < export->count && !view_is(export->credentials[i].name, name))
            i++;
        if (i == export->count)
            return cli_fail(cli, CLI_USAGE, "--replace: the file has no user \"%s\"", name);
    }
    return CLI_OK;
}

static int read_export(struct cli *cli, struct arena *arena, struct users_export *out)
{
    const char *path = cli->words[0];
    struct view text = cli_read_text(cli, path, FILE_MAX_BYTES, arena);
    if (text.null) return CLI_FAILED;
    const char *error = users_export_parse(arena, text, out);
    if (error == NULL) return check_replaced(cli, out);
    return out->line > 0 ? cli_fail(cli, CLI_FAILED, "%s:%u: %s", path, out->line, error)
                         : cli_fail(cli, CLI_FAILED, "%s: %s", path, error);
}

static int run_import(struct cli *cli)
{
    struct arena arena;
    struct users_export export = {0};
    arena_init(&arena, cli->mem, 0);
    int code = read_export(cli, &arena, &export);
    if (code == CLI_OK) {
        struct talk talk;
        code = (int)talk_open(cli, &talk);
        if (code == CLI_OK) code = import_users(&talk, &export);
        talk_close(&talk);
    }
    arena_free(&arena);
    return code;
}

static const struct cli_option options[] = {
    CLI_OPTION("replace", 0, "NAME", "Replace all credentials of this user; may be repeated."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_user_import;
const struct cli_command command_user_import = {
    .name = "user import",
    .summary = "import SCRAM users from a cluster in ZooKeeper mode",
    .arguments = "FILE [--replace NAME] [-b HOST:PORT] [--json]",
    .about =
        "FILE has the output of `kafka-configs.sh --zookeeper HOST:2181 --describe --entity-type users`, or is - for standard input. The users keep their passwords. A credential is skipped if its user already has one for that mechanism. Needs Alter on the cluster.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run_import,
    .examples = "dohle user import users.txt",
};
