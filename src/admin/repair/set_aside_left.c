/* set_aside_left.c - see set_aside_left.h. */
#include "admin/repair/set_aside_left.h"

#include "admin/repair/listing.h"
#include "client/bytes_text.h"
#include "text/view_text.h"

/* A broker that is frozen must not delay a deletion for long. */
#define SURVEY_MS 10000

struct search {
    struct talk *talk;
    const struct view *topics;
    uint32_t count;
    int32_t broker;
};

static void warn_of_entry(void *context, const struct survey_set_aside *reported)
{
    const struct search *search = context;
    struct survey_set_aside entry = repair_parse_set_aside(reported);
    char size[CLIENT_NUMBER_BYTES];
    for (const struct view *topic = search->topics; topic < search->topics + search->count;
         topic++) {
        if (!repair_may_be_of_topic(&entry, *topic)) continue;
        struct arena *arena = &search->talk->arena;
        /* Only --name selects a directory whose name was shortened. */
        struct view selection = view_equal(entry.topic, *topic)
                                    ? *topic
                                    : view_format(arena, "--name %.*s", VIEW_ARG(entry.name));
        talk_report(
            search->talk, TALK_WARNING,
            "deleting topic \"%.*s\" does not delete its set-aside records in %.*s/%.*s on broker %d (%s)",
            VIEW_ARG(*topic), VIEW_ARG(entry.directory), VIEW_ARG(entry.name), search->broker,
            client_bytes_text(entry.size_bytes, size));
        talk_report(search->talk, TALK_HINT,
                    "to delete them too, run `dohle repair %.*s --delete-set-aside`",
                    VIEW_ARG(selection));
        return;
    }
}

void set_aside_left_warn(struct talk *talk, const struct view *topics, uint32_t count)
{
    struct survey survey;
    if (count == 0 || !talk_is_dohle(talk)) return;
    int64_t deadline_ms = talk->deadline_ms;
    talk->deadline_ms = talk_now_ms(talk) + MIN(talk_left_ms(talk), (int64_t)SURVEY_MS);
    bool is_taken = survey_take(talk, &survey);
    talk->deadline_ms = deadline_ms;
    for (int32_t i = 0; is_taken && i < survey.broker_count; i++) {
        const struct survey_broker *broker = &survey.brokers[i];
        struct search search = {talk, topics, count, broker->id};
        if (broker->report != NULL)
            survey_each_set_aside(broker->report, warn_of_entry, &search);
        else if (!broker->reached)
            talk_report(
                talk, TALK_WARNING,
                "broker %d does not respond, and may keep set-aside records; `dohle repair` lists them",
                broker->id);
    }
}
