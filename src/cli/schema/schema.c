/* schema.c - the session of a `dohle schema` command, and its requests. See schema.h. */
#include "cli/schema/schema.h"

#include <stdarg.h>
#include <stdlib.h>

#include "core/config.h"

static enum cli_exit open_registry(struct talk *talk, struct serde **out)
{
    *out = schema_registry_open(talk);
    if (*out == NULL) return CLI_USAGE;
    if (serde_has_registry(*out)) return CLI_OK;
    serde_free(*out);
    *out = NULL;
    enum cli_exit code = talk_connect(talk, true);
    if (code != CLI_OK) return code;
    struct schema_registry_found found = schema_registry_find(talk, REGISTRY_ASK_ALL);
    *out = found.serde;
    if (found.serde != NULL) return CLI_OK;
    if (found.state == REGISTRY_UNUSABLE)
        return (enum cli_exit)cli_fail(talk->cli, CLI_FAILED, "%s", found.problem);
    cli_fail(talk->cli, CLI_FAILED, "found no schema registry at %s; give --schema-registry URL",
             talk->config.bootstrap);
    cli_hint(talk->cli, "%s",
             found.state == REGISTRY_UNKNOWN ? found.problem : SCHEMA_REGISTRY_START_HINT);
    return CLI_FAILED;
}

int schema_run(struct cli *cli,
               int (*run)(struct schema_session *session, void *context),
               void *context)
{
    struct talk talk;
    struct schema_session session = {
        .cli = cli, .arena = &talk.arena, .subject = cli->word_count > 0 ? cli->words[0] : NULL};
    if (session.subject != NULL && *session.subject == '\0')
        return cli_fail(cli, CLI_USAGE, "the subject is empty");
    int code = talk_configure(cli, &talk);
    if (code == CLI_OK) code = client_config_check(cli, &talk.config, true);
    if (code == CLI_OK) code = open_registry(&talk, &session.serde);
    if (code == CLI_OK) code = run(&session, context);
    serde_free(session.serde);
    talk_close(&talk);
    return code;
}

static int32_t positive(struct view text)
{
    int64_t number = 0;
    return config_parse_int64(text, &number) && number > 0 && number <= INT32_MAX ? (int32_t)number
                                                                                  : 0;
}

bool schema_parse_version(struct cli *cli, const char *text, int32_t *out)
{
    if (text == NULL) return true;
    *out = strcmp(text, "latest") == 0 ? SCHEMA_LATEST : positive(view_of_string(text));
    if (*out == 0)
        cli_fail(cli, CLI_USAGE, "a version is a positive number or \"latest\", not \"%s\"", text);
    return *out != 0;
}

int32_t schema_number(const struct json_node *node)
{
    return json_tree_is(node, JSON_TREE_NUMBER) ? positive(view_of(node->text, node->size)) : 0;
}

const char *schema_path(struct schema_session *session, const char *before, const char *format, ...)
{
    char rest[128];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(rest, sizeof(rest), format, arguments);
    va_end(arguments);
    return serde_registry_path(session->arena, before, session->subject, rest);
}

struct serde_response schema_call(struct schema_session *session, struct serde_request request)
{
    return serde_registry_call(session->serde, &request, session->arena);
}

int schema_fail(struct schema_session *session, struct serde_response response)
{
    struct cli *cli = session->cli;
    cli_fail(cli, CLI_FAILED, "schema registry: %s",
             response.problem != NULL ? response.problem : "unexpected response; check the URL");
    if (response.status == 401)
        cli_hint(cli, "check basic.auth.user.info or bearer.auth.token in -F or -X");
    if (response.error_code == SCHEMA_E_NO_SUBJECT)
        cli_hint(cli, "`dohle schema list --deleted` lists all subjects");
    return CLI_FAILED;
}

static int compare_numbers(const void *a, const void *b)
{
    return *(const int32_t *)a - *(const int32_t *)b; /* Neither is negative. */
}

bool schema_get_versions(struct schema_session *session, bool deleted, struct schema_versions *out)
{
    const char *path =
        schema_path(session, "/subjects/", "/versions%s", deleted ? "?deleted=true" : "");
    struct serde_response response = schema_call(session, (struct serde_request){.path = path});
    *out = (struct schema_versions){0};
    if (response.problem == NULL && json_tree_first(response.json, JSON_TREE_ARRAY) != NULL)
        out->items = arena_get(session->arena, response.json->size * sizeof(*out->items));
    if (out->items != NULL) {
        JSON_TREE_ELEMENTS (version, response.json)
            out->items[out->count++] = schema_number(version);
        qsort(out->items, (size_t)out->count, sizeof(*out->items), compare_numbers);
        if (out->items[0] > 0) return true;
    }
    schema_fail(session, response);
    return false;
}

bool schema_ask_live_versions(struct schema_session *session, struct serde_response *out)
{
    *out = schema_call(
        session, (struct serde_request){.path = schema_path(session, "/subjects/", "/versions")});
    return out->problem == NULL || out->error_code == SCHEMA_E_NO_SUBJECT;
}

bool schema_is_listed(const struct json_node *versions, int32_t version)
{
    JSON_TREE_ELEMENTS (listed, versions)
        if (schema_number(listed) == version) return true;
    return false;
}

const struct json_node *schema_get(struct schema_session *session, const char *path)
{
    struct serde_response response = schema_call(session, (struct serde_request){.path = path});
    if (response.problem == NULL && json_tree_text(response.json, "schema") != NULL)
        return response.json;
    schema_fail(session, response);
    return NULL;
}

const struct json_node *schema_get_version(struct schema_session *session,
                                           int32_t version,
                                           bool deleted)
{
    const char *query = deleted ? "?deleted=true" : "";
    return schema_get(session,
                      version == SCHEMA_LATEST
                          ? schema_path(session, "/subjects/", "/versions/latest%s", query)
                          : schema_path(session, "/subjects/", "/versions/%d%s", version, query));
}
