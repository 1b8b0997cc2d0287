/* listing_brokers.c - the findings about set-aside records and scrubs. See listing.h. */
#include <limits.h>
#include <stdio.h>

#include "admin/repair/listing.h"
#include "client/bytes_text.h"
#include "log/format/names.h"

struct survey_set_aside repair_parse_set_aside(const struct survey_set_aside *reported)
{
    struct survey_set_aside entry = *reported;
    struct dir_name_text name;
    (void)snprintf(name.text, sizeof(name.text), "%.*s", (int)entry.name.size,
                   (const char *)entry.name.data);
    struct dir_name parsed = names_parse(name.text);
    entry.topic = view_of(entry.name.data, parsed.kind == NAMES_STRAY ? parsed.topic.size : 0);
    entry.partition = parsed.partition;
    return entry;
}

bool repair_may_be_of_topic(const struct survey_set_aside *entry, struct view topic)
{
    if (entry->name.size >= NAME_MAX) topic.size = MIN(topic.size, entry->topic.size);
    return entry->topic.size > 0 && view_equal(entry->topic, topic);
}

bool repair_selects(const struct repair_run *run, const struct survey_set_aside *entry)
{
    if (run->name != NULL && !view_is(entry->name, run->name)) return false;
    if (run->topic.null) return true;
    /* A name that was shortened may be another topic's too, so only --name selects it. */
    return view_equal(entry->topic, run->topic) &&
           (run->partition < 0 || run->partition == entry->partition);
}

void repair_list_deletion(struct repair_run *run,
                          int32_t broker,
                          const struct survey_set_aside *entry)
{
    char only[32] = "", arguments[400];
    if (broker >= 0) (void)snprintf(only, sizeof(only), " --broker %d", broker);
    (void)snprintf(arguments, sizeof(arguments), "repair --delete-set-aside --name %.*s%s",
                   (int)entry->name.size, (const char *)entry->name.data, only);
    findings_choice(run, arguments, "Delete them for good:");
}

void repair_list_set_aside(struct repair_run *run,
                           int32_t broker,
                           const struct survey_set_aside *entry)
{
    char size[CLIENT_NUMBER_BYTES], on[32] = "", from[48] = "";
    int name_size = (int)entry->name.size, directory_size = (int)entry->directory.size;
    const char *name = (const char *)entry->name.data;
    const char *directory = (const char *)entry->directory.data;
    (void)client_bytes_text(entry->size_bytes, size);
    if (broker >= 0) (void)snprintf(on, sizeof(on), " on broker %d", broker);
    if (entry->offset_first >= 0)
        (void)snprintf(from, sizeof(from), ", from offset %lld on", (long long)entry->offset_first);
    findings_about(run, entry->topic, entry->partition);
    findings_name(run, PROBLEM_RECORDS_SET_ASIDE);
    if (entry->topic.size > 0)
        findings_note(run, "%.*s-%d has records set aside%s: %s%s", (int)entry->topic.size,
                      (const char *)entry->topic.data, entry->partition, on, size, from);
    else
        findings_note(run, "A journal was set aside%s: %s", on, size);
    findings_fact(run, "%.*s/%.*s is not in use, and may hold the only copy of some records.",
                  directory_size, directory, name_size, name);
    if (entry->topic.size > 0 && entry->offset_first < 0)
        findings_fact(run, "It has no whole batch, so it cannot be read as a log.");
    else if (entry->topic.size > 0)
        findings_choice(run, NULL,
                        "Read them on that machine: dohle log dump --value 0 %.*s/%.*s/*.log",
                        directory_size, directory, name_size, name);
    if (broker >= 0 && entry->topic.size > 0 && entry->offset_first >= 0)
        findings_choice(
            run, NULL,
            "If the partition is offline and needs them, stop the broker, and run `dohle repair --node-config FILE` on its machine.");
    else if (broker >= 0 && entry->topic.size == 0)
        findings_choice(
            run, NULL,
            "If a partition is offline and you have its missing files, stop the broker and put them back. Then run `dohle repair --node-config FILE` on its machine.");
    repair_list_deletion(run, broker, entry);
}

struct set_aside_walk {
    const struct repair_run *run;
    int32_t broker;
    repair_set_aside_visitor *each;
    void *context;
};

static void visit_set_aside(void *context, const struct survey_set_aside *reported)
{
    const struct set_aside_walk *walk = context;
    struct survey_set_aside entry = repair_parse_set_aside(reported);
    if (repair_selects(walk->run, &entry)) walk->each(walk->context, walk->broker, &entry);
}

void repair_each_set_aside(struct repair_run *run,
                           const struct survey *survey,
                           repair_set_aside_visitor *each,
                           void *context)
{
    for (int32_t i = 0; i < survey->broker_count; i++) {
        const struct survey_broker *broker = &survey->brokers[i];
        struct set_aside_walk walk = {run, broker->id, each, context};
        if (run->broker >= 0 && broker->id != run->broker) continue;
        if (broker->report != NULL)
            survey_each_set_aside(broker->report, visit_set_aside, &walk);
        else if (broker->reached)
            findings_note(
                run,
                "Broker %d is Apache Kafka, so its damaged logs and set-aside records are not covered.",
                broker->id);
        else
            findings_silent_broker(run, broker->id,
                                   talk_broker_problem(survey->talk, broker->id)
                                       ?: "the request failed");
    }
}

/* ---- scrubs ---------------------------------------------------------------------------------- */

bool repair_selects_partition(const struct repair_run *run, struct view topic, int32_t partition)
{
    return (run->topic.null || view_equal(run->topic, topic)) &&
           (run->partition < 0 || run->partition == partition);
}

static void count_copy(void *context,
                       struct view topic,
                       int32_t partition,
                       const struct replica_copy *copy)
{
    struct repair_backlog *backlog = context;
    if (!repair_selects_partition(backlog->run, topic, partition)) return;
    backlog->healed_ranges += copy->healed_ranges;
    backlog->replicas += copy->scrub_left_bytes > 0;
    backlog->bytes += copy->scrub_left_bytes;
}

struct repair_backlog repair_backlog_of(const struct repair_run *run,
                                        const struct survey_broker *broker)
{
    struct repair_backlog backlog = {.run = run};
    if (broker->report != NULL && (run->broker < 0 || run->broker == broker->id))
        survey_each_copy(broker->report, count_copy, &backlog);
    return backlog;
}

void repair_list_scrubs(struct repair_run *run, const struct survey *survey)
{
    for (int32_t i = 0; i < survey->broker_count; i++) {
        char size[CLIENT_NUMBER_BYTES];
        struct repair_backlog backlog = repair_backlog_of(run, &survey->brokers[i]);
        if (backlog.bytes <= backlog.replicas) continue; /* It only heals, which is listed. */
        findings_note(run, "Broker %d is scrubbing %llu %s, and has %s left to read.",
                      survey->brokers[i].id, (unsigned long long)backlog.replicas,
                      backlog.replicas == 1 ? "replica" : "replicas",
                      client_bytes_text(backlog.bytes, size));
    }
}
