/* repair_damage.c - the parts of `dohle repair` for scrubs and damaged ranges. */
#include <stdio.h>
#include <unistd.h>

#include "cli/client/progress.h"
#include "cli/repair/repair.h"

#define POLL_MIN_US 50000U
#define POLL_MAX_US 2000000U

void repair_list_healed(struct repair_run *run, const struct survey *survey)
{
    for (int32_t i = 0; i < survey->broker_count; i++) {
        uint64_t count = repair_backlog_of(run, &survey->brokers[i]).healed_ranges;
        if (count > 0)
            findings_done(run, "broker %d has healed %llu damaged %s; its log names the files",
                          survey->brokers[i].id, (unsigned long long)count,
                          count == 1 ? "range" : "ranges");
    }
}

static void show_progress(uint64_t left_bytes, uint64_t total_bytes)
{
    char size[CLIENT_NUMBER_BYTES];
    (void)fprintf(stderr, "\r\033[K%3.0f%%  %s left to scrub",
                  100.0 * (double)(total_bytes - left_bytes) / (double)total_bytes,
                  client_bytes_text(left_bytes, size));
}

/* A broker that restarts forgets the scrubs that it has not begun, and has nothing left to read. */
static void check_connection(struct repair_run *run,
                             const struct survey_broker *before,
                             const struct survey *now)
{
    if (before->report == NULL || (run->broker >= 0 && run->broker != before->id)) return;
    for (int32_t i = 0; i < now->broker_count; i++)
        if (now->brokers[i].id == before->id && now->brokers[i].connections == before->connections)
            return;
    coverage_add_gap(
        &run->coverage,
        "some records on broker %d, whose connection was lost during the scrub; run the command again",
        before->id);
    run->failed = true;
}

bool repair_await_brokers(struct repair_run *run, struct survey *survey)
{
    struct talk *talk = survey->talk;
    bool shows = run->choice == CHOICE_SCRUB && isatty(STDERR_FILENO) == 1;
    uint64_t total_bytes = 0;
    for (useconds_t pause_us = POLL_MIN_US;; pause_us = MIN(pause_us + pause_us / 4, POLL_MAX_US)) {
        struct survey before = *survey;
        if (!talk_renew(talk)) return false;
        if (!survey_take(talk, survey))
            return cli_fail(run->cli, CLI_FAILED, "%s", talk->problem) == CLI_OK;
        for (int32_t i = 0; run->choice == CHOICE_SCRUB && i < before.broker_count; i++)
            if (total_bytes == 0 || repair_backlog_of(run, &before.brokers[i]).bytes > 0)
                check_connection(run, &before.brokers[i], survey);
        uint64_t left_bytes = 0;
        for (int32_t i = 0; i < survey->broker_count; i++)
            left_bytes += repair_backlog_of(run, &survey->brokers[i]).bytes;
        if (left_bytes == 0) break;
        total_bytes = MAX(total_bytes, left_bytes);
        if (shows) show_progress(left_bytes, total_bytes);
        (void)usleep(pause_us);
    }
    if (shows && total_bytes > 0) (void)fputs("\r\033[K", stderr);
    return true;
}

/* False: it failed, which was reported. */
static bool scrub_topic(const struct repair_run *run,
                        const struct survey *survey,
                        const topic_metadata *topic,
                        int32_t broker)
{
    int32_t *indexes =
        talk_get(survey->talk, (size_t)MAX(topic->partitions.count, 1) * sizeof(*indexes));
    struct survey_target target = {.broker = broker, .topic = topic->name};
    int32_t count = 0;
    if (indexes == NULL) return cli_fail(run->cli, CLI_FAILED, "out of memory") == CLI_OK;
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const partition_metadata *state = &topic->partitions.items[i];
        struct image_ids replicas = {state->replica_nodes.items,
                                     (uint32_t)MAX(state->replica_nodes.count, 0)};
        if (repair_selects_partition(run, topic->name, state->partition_index) &&
            image_ids_have(replicas, broker))
            indexes[count++] = state->partition_index;
    }
    return count == 0 || survey_act_on_all(survey, REPAIR_ACTION_SCRUB, &target, indexes, count);
}

bool repair_scrub(struct repair_run *run, struct survey *survey)
{
    const struct metadata_response *metadata = survey->talk->metadata;
    for (int32_t i = 0; i < survey->broker_count; i++) {
        int32_t broker = survey->brokers[i].id;
        bool started = true;
        for (int32_t t = 0;
             t < metadata->topics.count && started && (run->broker < 0 || run->broker == broker);
             t++)
            started = scrub_topic(run, survey, &metadata->topics.items[t], broker);
        run->failed |= !started;
    }
    if (isatty(STDERR_FILENO) == 1)
        cli_hint(
            run->cli,
            "the scrub goes on if you interrupt this command; `dohle repair` then shows what is left");
    return repair_await_brokers(run, survey);
}
