/* schema_delete.c - `dohle schema delete`. */
#include "cli/schema/schema.h"

/* Narrows `versions` to one. "latest" becomes a number, so that a version that is registered during
 * the confirmation is not deleted in its place. */
static bool select_version(struct schema_session *session,
                           int32_t version,
                           struct schema_versions *versions)
{
    struct schema_versions live = *versions;
    if (version == SCHEMA_LATEST && cli_has(session->cli, "permanent") &&
        !schema_get_versions(session, false, &live))
        return false;
    if (version == SCHEMA_LATEST) version = live.items[live.count - 1];
    for (int32_t i = 0; i < versions->count; i++) {
        if (versions->items[i] != version) continue;
        *versions = (struct schema_versions){&versions->items[i], 1};
        return true;
    }
    cli_fail(session->cli, CLI_FAILED, "the subject \"%s\" has no version %d", session->subject,
             version);
    return false;
}

static void print_versions(struct schema_session *session,
                           struct schema_versions versions,
                           bool executed)
{
    struct cli *cli = session->cli;
    bool permanent = cli_has(cli, "permanent");
    if (cli_has(cli, "json")) {
        JSON_LINE(&cli->out, JSON_TEXT("subject", session->subject),
                  JSON_INTS("versions", versions.items, versions.count),
                  JSON_BOOL("permanent", permanent), JSON_BOOL("executed", executed));
        return;
    }
    out_text(&cli->out, executed ? "deleted " : "would delete ");
    out_literal(&cli->out, view_of_string(session->subject));
    out_text(&cli->out, versions.count == 1 ? " version" : " versions");
    for (int32_t i = 0; i < versions.count; i++)
        out_format(&cli->out, "%s %d", i > 0 ? "," : "", versions.items[i]);
    out_text(&cli->out, permanent ? " permanently\n" : "\n");
}

/* Version 0 is the whole subject. */
static struct serde_response send_delete(struct schema_session *session,
                                         int32_t version,
                                         const char *query)
{
    const char *path = version == 0
                           ? schema_path(session, "/subjects/", "%s", query)
                           : schema_path(session, "/subjects/", "/versions/%d%s", version, query);
    return schema_call(session, (struct serde_request){.method = "DELETE", .path = path});
}

/* A registry deletes permanently only what was soft-deleted before. */
static int execute(struct schema_session *session, int32_t version, struct schema_versions versions)
{
    struct serde_response response = send_delete(session, version, "");
    bool soft_deleted = response.problem == NULL;
    if (cli_has(session->cli, "permanent") &&
        (soft_deleted || response.error_code == SCHEMA_E_SUBJECT_DELETED ||
         response.error_code == SCHEMA_E_VERSION_DELETED))
        response = send_delete(session, version, "?permanent=true");
    if (response.problem != NULL) {
        schema_fail(session, response);
        if (soft_deleted) cli_hint(session->cli, "it was deleted, but perhaps not permanently");
        return CLI_FAILED;
    }
    /* The subject may have changed since it was listed. */
    if (json_tree_first(response.json, JSON_TREE_ARRAY) != NULL) {
        versions = (struct schema_versions){
            arena_get(session->arena, response.json->size * sizeof(int32_t)), 0};
        if (versions.items == NULL) return cli_fail(session->cli, CLI_FAILED, "out of memory");
        JSON_TREE_ELEMENTS (deleted, response.json)
            versions.items[versions.count++] = schema_number(deleted);
    }
    print_versions(session, versions, true);
    return CLI_OK;
}

static int delete_versions(struct schema_session *session, void *context)
{
    struct cli *cli = session->cli;
    int32_t version = *(int32_t *)context;
    bool permanent = cli_has(cli, "permanent");
    struct schema_versions versions;
    if (!schema_get_versions(session, permanent, &versions) ||
        (version != 0 && !select_version(session, version, &versions)))
        return CLI_FAILED;
    if (cli_has(cli, "dry-run") || !cli_has(cli, "yes")) print_versions(session, versions, false);
    if (cli_has(cli, "dry-run")) return CLI_OK;
    enum cli_exit code = cli_confirm(
        cli, permanent ? "Records with these schemas may become unreadable. Delete them for good?"
                       : "Delete?");
    return code != CLI_OK ? (int)code
                          : execute(session, version == 0 ? 0 : versions.items[0], versions);
}

static int run(struct cli *cli)
{
    int32_t version = 0;
    if (cli->word_count > 1 && !schema_parse_version(cli, cli->words[1], &version))
        return CLI_USAGE;
    return schema_run(cli, delete_versions, &version);
}

static const struct cli_option options[] = {
    CLI_FLAG("permanent", 0, "Also remove the schemas, so that their ids are no longer found."),
    CLI_FLAG("dry-run", 'n', "Print what would be deleted."),
    CLI_FLAG("yes", 'y', "Do not ask for confirmation."),
    SCHEMA_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_schema_delete;
const struct cli_command command_schema_delete = {
    .name = "schema delete",
    .destructive = true,
    .summary = "delete a subject or one of its versions",
    .arguments = "SUBJECT [VERSION] [--permanent] [--dry-run] [--yes]",
    .about = "Without --permanent, consumers still find a deleted schema by its id.",
    .options = options,
    .words_min = 1,
    .words_max = 2,
    .run = run,
    .examples = "# Delete version 1, and keep the others.\n"
                "dohle schema delete orders-value 1",
};
