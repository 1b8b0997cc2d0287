/* findings.c - the output of `dohle repair`; see repair.h. */
#include <ctype.h>
#include <stdarg.h>

#include "cli/repair/repair.h"

struct text {
    char bytes[4608];
};

#define FORMAT(text, format)                                                                       \
    do {                                                                                           \
        va_list list;                                                                              \
        va_start(list, format);                                                                    \
        (void)vsnprintf((text).bytes, sizeof((text).bytes), format, list);                         \
        va_end(list);                                                                              \
    } while (0)

static void put_line(struct repair_run *run, const char *indent, const char *text)
{
    out_text(&run->cli->out, indent);
    out_escaped(&run->cli->out, view_of_string(text));
    out_char(&run->cli->out, '\n');
}

void findings_begin(struct repair_run *run)
{
    run->is_json = cli_has(run->cli, "json");
    run->json.out = &run->cli->out;
    if (run->is_json) JSON_PUT(&run->json, JSON_OBJECT(NULL), JSON_ARRAY("findings"));
}

static void begin_choices(struct repair_run *run)
{
    if (run->is_json && !run->in_choices) JSON_PUT(&run->json, JSON_END, JSON_ARRAY("choices"));
    run->in_choices = true;
}

static void end_finding(struct repair_run *run)
{
    if (!run->in_finding) return;
    begin_choices(run);
    if (run->is_json)
        JSON_PUT(&run->json, JSON_END, JSON_END);
    else if (run->choice == CHOICE_LIST)
        out_char(&run->cli->out, '\n');
    run->in_finding = run->in_choices = false;
}

static void begin_finding(struct repair_run *run, const char *kind, const char *text)
{
    end_finding(run);
    run->in_finding = true;
    char name[100];
    struct text line;
    bool named = run->next_name.size > 0;
    (void)snprintf(name, sizeof(name), "%.*s", (int)run->next_name.size,
                   named ? (const char *)run->next_name.data : "");
    (void)snprintf(line.bytes, sizeof(line.bytes), "%.4400s [%s]", text, name);
    run->next_name = VIEW_EMPTY;
    run->any_named |= named;
    if (run->is_json)
        JSON_PUT(&run->json, JSON_OBJECT(NULL), JSON_TEXT("kind", kind), JSON_TEXT("text", text),
                 JSON_IF(named, JSON_TEXT("name", name)), JSON_ARRAY("facts"));
    else
        put_line(run, "", named ? line.bytes : text);
}

void findings_name(struct repair_run *run, enum problem problem)
{
    run->next_name = view_of_string(problem_defs[problem].name);
    run->listed[problem] = true;
}

void findings_begin_named(struct repair_run *run, struct view name, enum problem_severity severity)
{
    enum problem problem = problem_find(name);
    const char *summary = problem < PROBLEM_COUNT
                              ? problem_defs[problem].summary
                              : "A broker reports a problem that only its later release explains.";
    run->next_name = name;
    if (problem < PROBLEM_COUNT) run->listed[problem] = true;
    (severity == SEVERITY_ERROR ? findings_problem : findings_note)(run, "%s", summary);
}

void findings_problem(struct repair_run *run, const char *format, ...)
{
    struct text text;
    FORMAT(text, format);
    run->problem_count++;
    begin_finding(run, "problem", text.bytes);
}

void findings_note(struct repair_run *run, const char *format, ...)
{
    struct text text;
    FORMAT(text, format);
    run->note_count++;
    begin_finding(run, "note", text.bytes);
}

void findings_done(struct repair_run *run, const char *format, ...)
{
    struct text text;
    FORMAT(text, format);
    run->done_count++;
    begin_finding(run, "done", text.bytes);
}

void findings_fact(struct repair_run *run, const char *format, ...)
{
    struct text text;
    FORMAT(text, format);
    assert(run->in_finding && !run->in_choices);
    if (run->is_json)
        JSON_PUT(&run->json, JSON_TEXT(NULL, text.bytes));
    else
        put_line(run, "  ", text.bytes);
}

/* `command` may be NULL. */
static void put_choice(struct repair_run *run, const char *text, const char *command)
{
    assert(run->in_finding);
    begin_choices(run);
    if (run->is_json) {
        JSON_ELEMENT(&run->json, JSON_TEXT("text", text),
                     JSON_IF(command != NULL, JSON_TEXT("command", command ?: "")));
        return;
    }
    put_line(run, "  - ", text);
    if (command != NULL) put_line(run, "      ", command);
}

void findings_choice(struct repair_run *run, const char *arguments, const char *format, ...)
{
    struct text text, command;
    FORMAT(text, format);
    (void)snprintf(command.bytes, sizeof(command.bytes), "dohle %s%s", arguments ?: "", run->where);
    put_choice(run, text.bytes, arguments == NULL ? NULL : command.bytes);
}

/* FILE becomes the node's, if this command was given it. A command without FILE is for the cluster.
 */
static struct text command_of(const struct repair_run *run, const char *pattern)
{
    static const char of_node[] = " --node-config FILE";
    const char *file = strstr(pattern, " FILE"), *option = strstr(pattern, of_node);
    const char *config = cli_value(run->cli, "node-config");
    bool stopped = config != NULL || cli_has(run->cli, "data");
    struct text text;
    if (stopped && option != NULL)
        (void)snprintf(text.bytes, sizeof(text.bytes), "%.*s%s%s", (int)(option - pattern), pattern,
                       run->where, option + strlen(of_node));
    else if (config != NULL && file != NULL && strpbrk(config, " \t\n'\"\\$`&;|<>()*?[#~") == NULL)
        (void)snprintf(text.bytes, sizeof(text.bytes), "%.*s %s%s", (int)(file - pattern), pattern,
                       config, file + strlen(" FILE"));
    else
        (void)snprintf(text.bytes, sizeof(text.bytes), "%s%s", pattern,
                       stopped || file != NULL ? "" : run->where);
    return text;
}

void findings_repair(struct repair_run *run, enum problem problem)
{
    if (problem == PROBLEM_COUNT) return;
    findings_fact(run, "Records at risk: %s", problem_defs[problem].risk);
    put_choice(run, problem_defs[problem].repair,
               command_of(run, problem_defs[problem].command).bytes);
}

/* Whether a shell and the option parser take it as it is. */
static bool is_plain_word(struct view word)
{
    for (uint32_t i = 0; i < word.size; i++)
        if (isalnum(word.data[i]) == 0 && word.data[i] != '.' && word.data[i] != '_' &&
            (i == 0 || word.data[i] != '-'))
            return false;
    return word.size > 0;
}

void findings_repair_partition(struct repair_run *run,
                               enum problem problem,
                               struct view topic,
                               int32_t partition)
{
    static const char placeholders[] = "TOPIC PARTITION";
    const char *command = problem == PROBLEM_COUNT ? "" : problem_defs[problem].command;
    const char *at = strstr(command, placeholders);
    struct text filled;
    if (at == NULL || !is_plain_word(topic)) {
        findings_repair(run, problem);
        return;
    }
    (void)snprintf(filled.bytes, sizeof(filled.bytes), "%.*s%.*s %d%s%s", (int)(at - command),
                   command, (int)topic.size, (const char *)topic.data, partition,
                   at + strlen(placeholders), run->where);
    findings_fact(run, "Records at risk: %s", problem_defs[problem].risk);
    put_choice(run, problem_defs[problem].repair, filled.bytes);
}

int findings_end(struct repair_run *run)
{
    struct out *out = &run->cli->out;
    bool ok = !run->failed && run->problem_count == 0;
    end_finding(run);
    if (run->choice == CHOICE_LIST && !run->is_json) coverage_put_text(&run->coverage, out);
    if (run->is_json) {
        JSON_PUT(&run->json, JSON_END, JSON_BOOL("ok", ok));
        if (run->choice == CHOICE_LIST) coverage_put_json(&run->coverage, &run->json);
        json_writer_end_line(&run->json);
    } else if (run->choice == CHOICE_LIST && run->problem_count > 0) {
        out_format(out, "%d problem%s%s\n", run->problem_count, run->problem_count == 1 ? "" : "s",
                   run->done_count == 0 ? "; nothing was changed" : "");
    } else if (ok && run->done_count == 0 && (run->choice != CHOICE_LIST || run->note_count == 0)) {
        const char *all_clear = run->coverage.count == 0
                                    ? "nothing needs a repair\n"
                                    : "nothing needs a repair in what was checked\n";
        out_text(out, run->choice == CHOICE_LIST ? all_clear : "nothing to do\n");
    }
    if (run->any_named && run->choice == CHOICE_LIST && !run->is_json)
        cli_hint(run->cli, "for more about a name in brackets, run `dohle help NAME`");
    return ok ? CLI_OK : CLI_FAILED;
}
