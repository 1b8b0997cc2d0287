/* start_declarations.c - see start_declarations.h. */
#include "cli/server/start_declarations.h"

#include <strings.h>
#include <sys/stat.h>

#include "broker/node/listener_security.h"
#include "broker/settings/settings.h"
#include "core/config.h"
#include "sys/file.h"
#include "text/view_text.h"

#define BLANKS " \t\r\n"

/* A test server takes commands on its standard input, and each node of a cluster reads the file. */
static bool is_usable_source(const struct cli *cli, const char *path)
{
    struct stat status;
    if (strcmp(path, "-") == 0 || strcmp(path, "/dev/stdin") == 0) return !cli_has(cli, "test");
    return !cli_has(cli, "nodes") || stat(path, &status) != 0 || !S_ISFIFO(status.st_mode);
}

/* A bare name has one partition, whatever num.partitions is. */
static bool add_topic(struct cli *cli, struct declaration *out, const char *text)
{
    size_t size = strlen(text) + sizeof(":1");
    char *whole = cli_list(cli, 1, size);
    (void)snprintf(whole, size, "%s%s", text, strchr(text, ':') == NULL ? ":1" : "");
    return declaration_add_topic(out, "--topic", view_of_string(whole));
}

/* Whether it is a name, which may be followed by a colon and a valid count. */
static bool is_well_formed(const char *text)
{
    const char *colon = strrchr(text, ':');
    int64_t count = 0;
    if (colon == NULL) return *text != '\0';
    return colon != text && config_parse_int64(view_of_string(colon + 1), &count) && count >= 1 &&
           count <= DECLARE_OPTION_PARTITIONS_MAX;
}

/* Scripts rely on the exit codes: an invalid or repeated name is a failure, not a usage error. */
static enum cli_exit read_topics(struct cli *cli, struct declaration *out)
{
    enum cli_exit failure = CLI_FAILED;
    bool valid = true;
    bool has_list = false;
    const char *text = NULL;
    for (int at = 0; (text = cli_next(cli, "topic", &at)) != NULL;) {
        if (valid) has_list = strchr(text, ',') != NULL;
        valid = valid && add_topic(cli, out, text);
        if (!valid && !is_well_formed(text)) failure = CLI_USAGE;
    }
    if (valid && declaration_complete(out)) return CLI_OK;
    (void)cli_fail(cli, failure, "%s", out->error);
    if (!valid && has_list) cli_hint(cli, "give --topic once for each topic");
    return failure;
}

static enum cli_exit read_required(struct cli *cli, struct declaration *out)
{
    bool valid = true;
    const char *text = NULL;
    declaration_init(out, cli->mem);
    for (int at = 0; valid && (text = cli_next(cli, "declare", &at)) != NULL;) {
        if (!is_usable_source(cli, text))
            return (enum cli_exit)cli_fail(
                cli, CLI_USAGE, "this test server cannot read --declare from a pipe; name a file");
        valid = declare_load(out, text);
    }
    if (!valid || !declaration_complete(out))
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "%s", out->error);
    return cli_has(cli, "topic") ? read_topics(cli, out) : CLI_OK;
}

/* Takes the next word off `*rest`. Empty at the end. */
static struct view next_word(const char **rest)
{
    const char *word = *rest + strspn(*rest, BLANKS);
    *rest = word + strcspn(word, BLANKS);
    return view_of(word, (uint32_t)(*rest - word));
}

static void read_optional(struct cli *cli, const struct say *log, struct start_declarations *out)
{
    const char *list = cli_value(cli, "optional-topics");
    int count = 0;
    for (const char *rest = list; list != NULL && next_word(&rest).size > 0;)
        count++;
    if (count > 0) out->optional = cli_list(cli, count, sizeof(*out->optional));
    for (int i = 0; i < count; i++) {
        struct declaration *next = &out->optional[out->optional_count];
        declaration_init(next, cli->mem);
        if (declaration_add_topic(next, "optional topics", next_word(&list)) &&
            declaration_complete(next)) {
            out->optional_count++;
            continue;
        }
        say(log, SAY_WARN, SAY_IN_START, "%s; starting without this topic", next->error);
        declaration_free(next);
    }
}

enum cli_exit start_declarations_read(struct cli *cli,
                                      const struct say *log,
                                      struct start_declarations *out)
{
    enum cli_exit code = read_required(cli, &out->required);
    if (code == CLI_OK) read_optional(cli, log, out);
    return code;
}

/* A test server without logins takes the file of production for its topics, and has no users to
 * tell apart. */
static bool must_refuse_acls(const struct cli *cli, const struct settings *settings)
{
    return (settings->secured || !cli_has(cli, "test")) &&
           settings_value(settings, "authorizer.class.name").size == 0 &&
           !settings_switch(settings, UNENFORCED_ALLOWED);
}

enum cli_exit start_declarations_check(struct cli *cli,
                                       const struct start_declarations *declarations,
                                       const struct settings *settings)
{
    const struct declaration *required = &declarations->required;
    if (required->schemas.count > 0 &&
        settings_value(settings, "dohle.registry.listener").size == 0)
        return (enum cli_exit)cli_fail(
            cli, CLI_USAGE,
            "the declared schemas need the schema registry; add --registry (in a test package, the option `registry`), or set dohle.registry.listener");
    if (required->acls.count == 0 || !must_refuse_acls(cli, settings)) return CLI_OK;
    return (enum cli_exit)cli_fail(
        cli, CLI_USAGE,
        "%s:%u: the declared ACLs would not be enforced; set " UNENFORCED_AUTHORIZER
        " and super.users" UNENFORCED_HINT,
        required->acls.items->place.source, required->acls.items->place.line);
}

void start_declarations_free(struct start_declarations *declarations)
{
    declaration_free(&declarations->required);
    for (uint32_t i = 0; i < declarations->optional_count; i++)
        declaration_free(&declarations->optional[i]);
}

bool start_declarations_are_empty(const struct start_declarations *declarations)
{
    return declaration_is_empty(&declarations->required) &&
           declarations->required.warnings.count == 0 && declarations->optional_count == 0;
}

bool start_declarations_have_topic(const struct start_declarations *declarations, struct view name)
{
    for (uint32_t i = 0; i < declarations->optional_count; i++)
        if (declaration_find_topic(&declarations->optional[i], name) != NULL) return true;
    return declaration_find_topic(&declarations->required, name) != NULL;
}

/* No setting has such a name. The file need not be valid, so this does not parse it. */
static bool has_section(struct cli *cli, const char *path)
{
    static const char *const keys[] = {"topics", "schemas",    "users", "acls",
                                       "quotas", "apiVersion", "kind"};
    struct arena arena;
    struct view rest = VIEW_NULL;
    bool found = false;
    arena_init(&arena, cli->mem, 0);
    if (file_read_text(path, DECLARE_TEXT_MAX_BYTES, &arena, &rest) != 0) rest = VIEW_NULL;
    while (!rest.null && !found) {
        struct view line = view_until(&rest, '\n');
        while (line.size > 0 && strchr(BLANKS "{\"", line.data[0]) != NULL)
            line = view_of(line.data + 1, line.size - 1);
        for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
            struct view after = line;
            found |=
                view_skip(&after, keys[i]) && (view_skip(&after, ":") || view_skip(&after, "\""));
        }
    }
    arena_free(&arena);
    return found;
}

enum cli_exit start_declarations_check_settings_file(struct cli *cli,
                                                     const struct say *log,
                                                     const char *path)
{
    struct stat status;
    if (path == NULL) return CLI_OK;
    const char *dot = strrchr(path, '.');
    bool is_yaml = dot != NULL && (strcasecmp(dot, ".yaml") == 0 || strcasecmp(dot, ".yml") == 0 ||
                                   strcasecmp(dot, ".json") == 0);
    if (is_yaml && has_section(cli, path))
        return (enum cli_exit)cli_fail(
            cli, CLI_FAILED,
            "%s declares resources, and is no server.properties file; use `dohle start --declare %s`",
            path, path);
    if (is_yaml || (stat(path, &status) == 0 && S_ISDIR(status.st_mode)))
        say(log, SAY_WARN, SAY_IN_START,
            "%s is read as a server.properties file; to create topics from it, use --declare %s",
            path, path);
    return CLI_OK;
}
