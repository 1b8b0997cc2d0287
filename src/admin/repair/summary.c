/* summary.c - see summary.h. */
#include "admin/repair/summary.h"

#include <stdio.h>

#include "admin/repair/listing.h"
#include "admin/tasks/readiness.h"
#include "admin/tasks/replication.h"
#include "gen/metadata_request.h"
#include "text/view_text.h"

#define EXAMPLES_MAX 10 /* Of one name and kind. */
#define LOOKUPS_MAX                                                                                \
    16 /* Of topics that are not in the metadata. The authorizer logs each denial. */

struct line {
    struct list link;
    bool is_choice;
    struct view text, command;
};

struct entry {
    struct list link;
    struct view topic;
    int32_t partition;
    int32_t node;     /* -1: it is not about one node. */
    struct view text; /* Empty: it is only counted. */
    struct list lines;
};

/* The findings of one name, or without a name those of one format. The arrays are by kind. */
struct total {
    struct list link;
    struct view name;
    const char *format;
    uint32_t counts[FINDING_DONE];
    struct list entries[FINDING_DONE];
};

struct summary {
    struct repair_run run;
    struct talk *talk;
    struct list totals;
    struct entry *example; /* Takes the facts and choices; NULL: they are dropped. */
    struct {
        struct view topic;
        bool allowed;
    } lookups[LOOKUPS_MAX];
    uint32_t lookup_count;
};

/* Among problems of one severity, these come first: lost records, and then causes before effects.
 */
static const enum problem urgent[] = {
    PROBLEM_RECORDS_LOST,        PROBLEM_QUORUM_DIVERGED,
    PROBLEM_QUORUM_NO_LEADER,    PROBLEM_LOG_DIRECTORY_OFFLINE,
    PROBLEM_DISK_HUNG,           PROBLEM_DISK_FULL,
    PROBLEM_BROKER_DOWN,         PROBLEM_PARTITION_OFFLINE,
    PROBLEM_REPLICA_DAMAGED,     PROBLEM_REPLICA_OFFLINE,
    PROBLEM_TRANSACTION_HANGING, PROBLEM_MIRROR_NOT_READY,
    PROBLEM_VOTER_OUT_OF_SYNC,   PROBLEM_PARTITION_UNDER_REPLICATED,
};

/* Set-aside records outlive their topic, and a mirror reports topics that it has not created. */
static bool may_name(struct summary *summary, struct view name)
{
    if (name.size == 0 || talk_find_topic(summary->talk, name) != NULL) return true;
    for (uint32_t i = 0; i < summary->lookup_count; i++)
        if (view_equal(summary->lookups[i].topic, name)) return summary->lookups[i].allowed;
    if (summary->lookup_count == LOOKUPS_MAX) return false;
    struct metadata_request_metadata_request_topic topic = {.name = name};
    struct metadata_request request = {.topics.items = &topic, .topics.count = 1};
    const struct metadata_response *response =
        talk_try(summary->talk, TALK_ANY,
                 &(struct talk_question){&wire_metadata_request, &request, 9, NULL});
    bool allowed = response != NULL && response->topics.count == 1 &&
                   response->topics.items->error_code != KAFKA_TOPIC_AUTHORIZATION_FAILED;
    summary->lookups[summary->lookup_count].topic = arena_copy(&summary->talk->arena, name);
    summary->lookups[summary->lookup_count++].allowed = allowed;
    return allowed;
}

/* ---- the sink; without memory, it leaves the arena's `failed` set -----------------------------
 */

static struct total *total_of(struct summary *summary, const struct finding *finding)
{
    list_foreach (link, &summary->totals) {
        struct total *total = container_of(link, struct total, link);
        if (finding->name.size > 0
                ? view_equal(total->name, finding->name)
                : total->name.size == 0 && strcmp(total->format, finding->format) == 0)
            return total;
    }
    struct total *total = arena_get(&summary->talk->arena, sizeof(*total));
    if (total == NULL) return NULL;
    total->name =
        finding->name.size > 0 ? arena_copy(&summary->talk->arena, finding->name) : VIEW_EMPTY;
    total->format = finding->format;
    list_init(&total->entries[FINDING_NOTE]);
    list_init(&total->entries[FINDING_PROBLEM]);
    list_init(&total->link);
    list_append(&summary->totals, &total->link);
    return total;
}

static void take_finding(struct repair_run *run, const struct finding *finding)
{
    struct summary *summary = container_of(run, struct summary, run);
    struct arena *arena = &summary->talk->arena;
    bool named = may_name(summary, finding->topic);
    summary->example = NULL;
    if (!named && !run->topic.null) return; /* Even a count would confirm the selected name. */
    struct total *total = total_of(summary, finding);
    struct entry *entry = arena_get(arena, sizeof(*entry));
    assert(finding->kind != FINDING_DONE);
    if (total == NULL || entry == NULL) return;
    const topic_metadata *topic =
        finding->topic.size > 0 ? talk_find_topic(summary->talk, finding->topic) : NULL;
    if (topic != NULL) entry->topic = topic->name;
    entry->partition = finding->partition;
    entry->node = finding->has_node ? finding->node : -1;
    list_init(&entry->lines);
    list_init(&entry->link);
    list_append(&total->entries[finding->kind], &entry->link);
    if (++total->counts[finding->kind] > EXAMPLES_MAX) return;
    entry->text = named ? arena_copy(arena, view_of_string(finding->text))
                        : VIEW("The topic does not exist here, or you may not describe it.");
    if (named) summary->example = entry;
}

static void add_line(struct repair_run *run, struct line borrowed)
{
    struct summary *summary = container_of(run, struct summary, run);
    struct arena *arena = &summary->talk->arena;
    struct line *line = summary->example == NULL ? NULL : arena_get(arena, sizeof(*line));
    if (line == NULL) return;
    line->is_choice = borrowed.is_choice;
    line->text = arena_copy(arena, borrowed.text);
    line->command = borrowed.command.size > 0 ? arena_copy(arena, borrowed.command) : VIEW_NULL;
    list_init(&line->link);
    list_append(&summary->example->lines, &line->link);
}

static void take_fact(struct repair_run *run, const char *text)
{
    add_line(run, (struct line){.text = view_of_string(text)});
}

static void take_choice(struct repair_run *run, const char *text, const char *command)
{
    add_line(run, (struct line){.is_choice = true,
                                .text = view_of_string(text),
                                .command = view_of_string(command)});
}

/* ---- the problems as JSON -------------------------------------------------------------------- */

static void put_example(struct json_writer *out, const struct entry *entry)
{
    JSON_PUT(out, JSON_OBJECT(NULL), JSON_STRING("text", entry->text), JSON_ARRAY("facts"));
    list_foreach (link, &entry->lines) {
        const struct line *line = container_of(link, struct line, link);
        if (!line->is_choice) JSON_PUT(out, JSON_STRING(NULL, line->text));
    }
    JSON_PUT(out, JSON_END, JSON_ARRAY("choices"));
    list_foreach (link, &entry->lines) {
        const struct line *line = container_of(link, struct line, link);
        if (line->is_choice)
            JSON_ELEMENT(out, JSON_STRING("text", line->text),
                         JSON_IF(!line->command.null, JSON_STRING("command", line->command)));
    }
    JSON_PUT(out, JSON_END, JSON_END);
}

static void put_total(struct json_writer *out, const struct total *total)
{
    enum problem problem = problem_find(total->name);
    JSON_PUT(out, JSON_OBJECT(NULL), JSON_STRING("name", total->name),
             JSON_TEXT("severity", total->counts[FINDING_PROBLEM] > 0 ? "error" : "note"),
             JSON_UINT("count", total->counts[FINDING_PROBLEM] + total->counts[FINDING_NOTE]));
    if (problem < PROBLEM_COUNT)
        JSON_PUT(out, JSON_TEXT("summary", problem_defs[problem].summary),
                 JSON_TEXT("risk", problem_defs[problem].risk));
    JSON_PUT(out, JSON_ARRAY("examples"));
    for (int kind = FINDING_PROBLEM; kind >= FINDING_NOTE; kind--)
        list_foreach (link, &total->entries[kind]) {
            const struct entry *entry = container_of(link, struct entry, link);
            if (entry->text.size > 0) put_example(out, entry);
        }
    JSON_PUT(out, JSON_END, JSON_ARRAY("nodes"));
    for (int kind = FINDING_PROBLEM; kind >= FINDING_NOTE; kind--)
        list_foreach (link, &total->entries[kind]) {
            const struct entry *entry = container_of(link, struct entry, link);
            if (entry->node >= 0) JSON_PUT(out, JSON_INT(NULL, entry->node));
        }
    JSON_PUT(out, JSON_END, JSON_ARRAY("affected"));
    for (int kind = FINDING_PROBLEM; kind >= FINDING_NOTE; kind--)
        list_foreach (link, &total->entries[kind]) {
            const struct entry *entry = container_of(link, struct entry, link);
            if (entry->topic.size > 0)
                JSON_PUT(out, JSON_ARRAY(NULL), JSON_STRING(NULL, entry->topic),
                         JSON_INT(NULL, entry->partition),
                         JSON_TEXT(NULL, kind == FINDING_PROBLEM ? "error" : "note"), JSON_END);
        }
    JSON_PUT(out, JSON_END, JSON_END);
}

#define RANKS (ARRAY_SIZE(urgent) + 2) /* Of one severity: those, other names, and no name. */

static size_t rank_of(const struct total *total)
{
    enum problem problem = problem_find(total->name);
    size_t rank = 0;
    while (rank < ARRAY_SIZE(urgent) && urgent[rank] != problem)
        rank++;
    return rank + (total->name.size == 0) + (total->counts[FINDING_PROBLEM] > 0 ? 0 : RANKS);
}

static void put_problems(struct json_writer *out, const struct summary *summary)
{
    JSON_PUT(out, JSON_ARRAY("problems"));
    for (size_t rank = 0; rank < 2 * RANKS; rank++)
        list_foreach (link, &summary->totals) {
            const struct total *total = container_of(link, struct total, link);
            if (rank_of(total) == rank) put_total(out, total);
        }
    JSON_PUT(out, JSON_END);
}

/* ---- mirror topics --------------------------------------------------------------------------- */

static void list_topic(struct repair_run *run,
                       enum problem problem,
                       struct view topic,
                       const char *text)
{
    findings_name(run, problem);
    findings_about(run, topic, -1);
    (problem_defs[problem].severity == SEVERITY_ERROR ? findings_problem : findings_note)(run, "%s",
                                                                                          text);
    findings_repair(run, problem);
}

static void list_restores(struct repair_run *run, const struct readiness *all)
{
    char text[PROBLEM_DETAIL_BYTES];
    for (const struct readiness_restore *at = all->restoring; at != NULL; at = at->next) {
        if (!repair_selects_partition(run, at->topic, -1)) continue;
        (void)snprintf(text, sizeof(text),
                       "the restore of topic \"%.*s\" with %.*s has not finished",
                       VIEW_ARG(at->topic), VIEW_ARG(at->options));
        list_topic(run, PROBLEM_RESTORE_UNFINISHED, at->topic, text);
    }
}

/* Lists a finding unless `part` is ready. */
static bool check_readiness(struct repair_run *run, const struct readiness *part, struct view topic)
{
    struct readiness_verdict verdict = readiness_decide(part, 0);
    if (verdict.is_ready) return true;
    char text[sizeof(verdict.reason) + 32];
    (void)snprintf(text, sizeof(text), "not ready for a failover: %s", verdict.reason);
    list_topic(run, PROBLEM_MIRROR_NOT_READY, topic, text);
    return false;
}

static void put_mirror(struct summary *summary,
                       const struct readiness *all,
                       struct readiness_topic *topic,
                       struct json_writer *out)
{
    struct readiness alone = {.wall_ms = all->wall_ms, .topics = topic, .count = 1};
    bool ready = check_readiness(&summary->run, &alone, topic->name);
    if (!may_name(summary, topic->name)) return;
    JSON_PUT(out, JSON_OBJECT(NULL), JSON_STRING("topic", topic->name),
             JSON_TEXT("state", readiness_state_name(topic->condition)), JSON_BOOL("ready", ready),
             JSON_BOOL("hasCopy", topic->has_copy),
             JSON_TEXT("process", readiness_process(all, topic)), JSON_OBJECT("ageMs"));
    for (enum readiness_part part = 0; part < READINESS_PARTS; part++)
        if (topic->copied_ms[part] != MIRROR_LEFT_OUT)
            JSON_PUT(out, JSON_INT_OR_NULL(readiness_part_name(part),
                                           readiness_lag_ms(all, topic->copied_ms[part])));
    JSON_PUT(out, JSON_END, JSON_END);
}

static void put_mirrors(struct summary *summary, struct json_writer *out)
{
    struct repair_run *run = &summary->run;
    struct readiness all;
    bool complete = readiness_read_or_add_gap(summary->talk, &run->coverage, &all);
    list_restores(run, &all);
    if (!complete) {
        JSON_PUT(out, JSON_NULL("mirrors"));
        return;
    }
    JSON_PUT(out, JSON_ARRAY("mirrors"));
    for (uint32_t i = 0; i < all.count; i++)
        if (repair_selects_partition(run, all.topics[i].name, -1))
            put_mirror(summary, &all, &all.topics[i], out);
    JSON_PUT(out, JSON_END);
    all.count = 0; /* This leaves what concerns no single topic. */
    if (run->topic.null) (void)check_readiness(run, &all, VIEW_EMPTY);
}

/* ---- the check ------------------------------------------------------------------------------- */

static void list_metadata_of(struct repair_run *run,
                             struct view topic,
                             const partition_metadata *state)
{
    int32_t in_sync = replication_in_sync(state);
    char arguments[300];
    if (state->leader_id >= 0 && in_sync >= state->replica_nodes.count) return;
    findings_about(run, topic, state->partition_index);
    findings_name(run, state->leader_id < 0 ? PROBLEM_PARTITION_OFFLINE
                                            : PROBLEM_PARTITION_UNDER_REPLICATED);
    if (state->leader_id < 0)
        findings_problem(run, "%.*s-%d is offline: it has no leader.", VIEW_ARG(topic),
                         state->partition_index);
    else
        findings_note(run, "%.*s-%d has %d of %d replicas in sync.", VIEW_ARG(topic),
                      state->partition_index, in_sync, state->replica_nodes.count);
    (void)snprintf(arguments, sizeof(arguments), "repair %.*s %d", VIEW_ARG(topic),
                   state->partition_index);
    findings_choice(run, arguments, "A user who may describe the cluster can find the cause:");
}

static void list_metadata(struct repair_run *run, const struct metadata_response *metadata)
{
    coverage_add_gap(
        &run->coverage,
        "lost records, disks, brokers and the quorum, because this user may not describe the cluster");
    for (int32_t t = 0; t < metadata->topics.count; t++) {
        const topic_metadata *topic = &metadata->topics.items[t];
        if (!repair_selects_partition(run, topic->name, -1)) continue;
        for (int32_t p = 0; p < topic->partitions.count; p++)
            list_metadata_of(run, topic->name, &topic->partitions.items[p]);
    }
}

/* The commands name the broker with the lowest id that responds, so that they stay the same. */
static void name_cluster(struct repair_run *run, struct talk *talk, bool secured)
{
    char address[300] = "ADDRESS";
    int32_t lowest = INT32_MAX;
    for (int32_t i = 0; i < talk->metadata->brokers.count; i++) {
        const struct metadata_response_metadata_response_broker *broker =
            &talk->metadata->brokers.items[i];
        if (broker->node_id > lowest || broker->host.size == 0 ||
            talk_broker_problem(talk, broker->node_id) != NULL)
            continue;
        lowest = broker->node_id;
        (void)snprintf(address, sizeof(address),
                       memchr(broker->host.data, ':', broker->host.size) != NULL ? "[%.*s]:%d"
                                                                                 : "%.*s:%d",
                       VIEW_ARG(broker->host), broker->port);
    }
    repair_add_option(run->where, sizeof(run->where), (struct repair_option){"bootstrap", address});
    if (secured)
        repair_add_option(run->where, sizeof(run->where),
                          (struct repair_option){"client-config", "FILE"});
}

static bool fail(struct talk *talk, const char *problem)
{
    talk_report(talk, TALK_ERROR, "%s", problem);
    return false;
}

bool summary_put_json(struct talk *talk, struct summary_request request, struct json_writer *out)
{
    struct findings_sink sink = {take_finding, take_fact, take_choice};
    struct summary summary = {.talk = talk};
    struct repair_run *run = &summary.run;
    struct survey survey = {0};
    *run = (struct repair_run){.sink = &sink,
                               .layout = FINDINGS_SEPARATE,
                               .topic = request.topic,
                               .partition = -1,
                               .broker = -1};
    list_init(&summary.totals);
    if (!request.denied && !repair_open_logs(run, talk)) return false;
    if (!request.denied && !survey_take(talk, &survey)) {
        if (!survey.denied) return fail(talk, talk->problem);
        request.denied = true;
    }
    name_cluster(run, talk, request.secured);
    JSON_PUT(out, JSON_OBJECT(NULL), JSON_BOOL("denied", request.denied));
    put_mirrors(&summary, out); /* Before the quorum, which may use up the time. */
    int mirror_gaps = run->coverage.count;
    if (request.denied) list_metadata(run, talk->metadata);
    if ((!request.denied && !repair_list(run, &survey)) || talk->arena.failed)
        return fail(talk, "out of memory");
    put_problems(out, &summary);
    coverage_put_json(&run->coverage, out);
    JSON_PUT(out,
             JSON_BOOL("replicasChecked",
                       run->coverage.count == mirror_gaps + run->coverage.has_hidden_topics),
             JSON_END);
    return true;
}
