/* findings.c - see findings.h. */
#include "admin/repair/findings.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#include "text/shell.h"
#include "text/view_text.h"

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

static void begin_finding(struct repair_run *run,
                          enum finding_kind kind,
                          const char *format,
                          const struct text *text)
{
    run->next.kind = kind;
    run->next.format = format;
    run->next.text = text->bytes;
    run->sink->begin(run, &run->next);
    run->next = (struct finding){0};
}

void findings_about(struct repair_run *run, struct view topic, int32_t partition)
{
    run->next.topic = topic;
    run->next.partition = partition;
}

void findings_about_node(struct repair_run *run, int32_t node)
{
    run->next.has_node = node >= 0;
    run->next.node = node;
}

void findings_name(struct repair_run *run, enum problem problem)
{
    run->next.name = view_of_string(problem_defs[problem].name);
    run->listed[problem] = true;
}

void findings_begin_named(struct repair_run *run, struct view name, enum problem_severity severity)
{
    enum problem problem = problem_find(name);
    const char *summary = problem < PROBLEM_COUNT
                              ? problem_defs[problem].summary
                              : "A broker reports a problem that only its later release explains.";
    run->next.name = name;
    if (problem < PROBLEM_COUNT) run->listed[problem] = true;
    (severity == SEVERITY_ERROR ? findings_problem : findings_note)(run, "%s", summary);
}

void findings_problem(struct repair_run *run, const char *format, ...)
{
    struct text text;
    FORMAT(text, format);
    run->problem_count++;
    begin_finding(run, FINDING_PROBLEM, format, &text);
}

void findings_note(struct repair_run *run, const char *format, ...)
{
    struct text text;
    FORMAT(text, format);
    run->note_count++;
    begin_finding(run, FINDING_NOTE, format, &text);
}

void findings_done(struct repair_run *run, const char *format, ...)
{
    struct text text;
    FORMAT(text, format);
    run->done_count++;
    begin_finding(run, FINDING_DONE, format, &text);
}

void findings_fact(struct repair_run *run, const char *format, ...)
{
    struct text text;
    FORMAT(text, format);
    run->sink->fact(run, text.bytes);
}

void findings_choice(struct repair_run *run, const char *arguments, const char *format, ...)
{
    struct text text, command;
    FORMAT(text, format);
    (void)snprintf(command.bytes, sizeof(command.bytes), "dohle %s%s", arguments ?: "", run->where);
    run->sink->choice(run, text.bytes, arguments == NULL ? NULL : command.bytes);
}

/* FILE becomes the node's, if this command was given it. A command without FILE is for the cluster.
 */
static struct text command_of(const struct repair_run *run, const char *pattern)
{
    static const char of_node[] = " --node-config FILE";
    const char *file = strstr(pattern, " FILE"), *option = strstr(pattern, of_node);
    const char *config = run->node_config;
    bool stopped = run->is_stopped;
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

/* Whether a shell and the option parser take it as it is. */
static bool is_plain_word(struct view word)
{
    for (uint32_t i = 0; i < word.size; i++)
        if (isalnum(word.data[i]) == 0 && word.data[i] != '.' && word.data[i] != '_' &&
            (i == 0 || word.data[i] != '-'))
            return false;
    return word.size > 0;
}

static struct text fill_in(const char *pattern, struct findings_place place)
{
    struct text text = {""};
    for (size_t used = 0; *pattern != '\0'; used += strlen(text.bytes + used)) {
        size_t size = MAX(strspn(pattern, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_"), (size_t)1);
        struct view word = view_of(pattern, (uint32_t)size);
        int32_t number = view_is(word, "ID") ? place.node : -1;
        if (view_is(word, "PARTITION") && is_plain_word(place.topic)) number = place.partition;
        if (view_is(word, "TOPIC") && is_plain_word(place.topic)) word = place.topic;
        if (number >= 0)
            (void)snprintf(text.bytes + used, sizeof(text.bytes) - used, "%d", number);
        else
            (void)snprintf(text.bytes + used, sizeof(text.bytes) - used, "%.*s", VIEW_ARG(word));
        pattern += size;
    }
    return text;
}

void findings_repair_at(struct repair_run *run, enum problem problem, struct findings_place place)
{
    if (problem >= PROBLEM_COUNT) return;
    const char *pattern = problem_defs[problem].command;
    struct text command = fill_in(pattern, place);
    size_t used = strlen(command.bytes);
    /* A topic's name may be any word that command_of() looks for. */
    if (strstr(pattern, "TOPIC") != NULL && is_plain_word(place.topic))
        (void)snprintf(command.bytes + used, sizeof(command.bytes) - used, "%s", run->where);
    else
        command = command_of(run, command.bytes);
    if (run->layout != FINDINGS_SEPARATE)
        findings_fact(run, "Records at risk: %s", problem_defs[problem].risk);
    run->sink->choice(run, fill_in(problem_defs[problem].repair, place).bytes, command.bytes);
}

void findings_repair(struct repair_run *run, enum problem problem)
{
    findings_repair_at(run, problem, (struct findings_place){VIEW_EMPTY, -1, -1});
}

void findings_silent_broker(struct repair_run *run, int32_t id, const char *reason)
{
    findings_name(run, PROBLEM_BROKER_DOWN);
    findings_about_node(run, id);
    findings_problem(run, "Broker %d does not respond: %s", id, reason);
    if (run->layout == FINDINGS_SEPARATE)
        findings_repair_at(run, PROBLEM_BROKER_DOWN, (struct findings_place){VIEW_EMPTY, -1, id});
}

#define VALUE_BYTES 4096u /* The longest path. */

void repair_add_option(char *command, size_t capacity, struct repair_option option)
{
    char word[SHELL_QUOTE_BYTES(VALUE_BYTES)];
    size_t used = strlen(command);
    if (option.value == NULL) return;
    struct view value = view_of(option.value, (uint32_t)strnlen(option.value, VALUE_BYTES));
    (void)snprintf(command + used, capacity - used, " --%s %s", option.name,
                   shell_quote(word, value));
}
