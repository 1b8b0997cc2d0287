/* mirror_checkpoints.c - see mirror_checkpoints.h. */
#include "admin/tasks/mirror_checkpoints.h"

#include <stdlib.h>

#include "base/sort.h"
#include "base/uuid.h"
#include "core/config.h"
#include "gen/offset_fetch_request.h"
#include "text/view_text.h"

#define INTERVAL_MAX_MS 86400000
#define DIFFERS_NUMBER  1000
#define REPORT_WORDS    7 /* Before CONFIGS-HASH. */

struct talk_question mirror_checkpoints_request(void)
{
    static const struct offset_fetch_request request = {
        .group_id = {.data = (const uint8_t *)MIRROR_GROUP, .size = sizeof(MIRROR_GROUP) - 1},
        .topics.count = -1
    };
    return (struct talk_question){&wire_offset_fetch_request, &request, 7, NULL};
}

struct view mirror_checkpoints_format(struct arena *arena, struct mirror_entry entry)
{
    const struct mirror_checkpoint *at = entry.checkpoint;
    const struct mirror_report *report = entry.report;
    char id[UUID_BASE64_BYTES + 1] = "";
    uuid_to_base64(entry.topic_id, id);
    struct view epochs = VIEW("- - -");
    if (at->has_epochs)
        epochs = view_format(arena, "%lld %lld %lld", (long long)at->leader_epoch,
                             (long long)at->last_epoch, (long long)at->copy_epoch);
    struct view text =
        view_format(arena, "%s %lld %lld %lld %u %lld %.*s", id, (long long)at->synced_ms,
                    (long long)at->since_ms, (long long)at->end, at->stop, (long long)at->set,
                    VIEW_ARG(epochs));
    if (entry.state == NULL) return text;
    uint32_t condition = entry.state->condition;
    if (condition == CONDITION_DIFFERS) condition = DIFFERS_NUMBER + entry.state->differences;
    text =
        view_format(arena, "%.*s %lld %u %lld", VIEW_ARG(text), (long long)entry.state->mirror_id,
                    condition, (long long)entry.state->followed_ms);
    long long configs_hash = entry.state->configs_hash;
    if (report == NULL)
        return view_format(arena, "%.*s - - - - - - - %lld", VIEW_ARG(text), configs_hash);
    return view_format(arena, "%.*s %lld %lld %lld %lld %lld %.*s %d %lld %lld %.*s",
                       VIEW_ARG(text), (long long)report->surveyed_ms,
                       (long long)report->interval_ms, (long long)report->groups_ms,
                       (long long)report->acls_ms, (long long)report->missing_count,
                       VIEW_ARG(report->missing), (int)report->choice, configs_hash,
                       (long long)report->copy_count, VIEW_ARG(report->options));
}

/* Removes `count` words in any case. False: one is no number from `min` on. */
static bool parse_numbers(struct view *text, int64_t min, int64_t *out, size_t count)
{
    bool valid = true;
    for (size_t i = 0; i < count; i++)
        valid &= !text->null && config_parse_int64(view_until(text, ' '), &out[i]) && out[i] >= min;
    return valid;
}

static enum mirror_condition condition_of(int64_t number)
{
    return number >= 0 && number < CONDITION_DIFFERS ? (enum mirror_condition)number
                                                     : CONDITION_REFUSED;
}

static bool parse_checkpoint(struct view *text, struct uuid topic_id, struct mirror_checkpoint *out)
{
    int64_t words[5] = {0};
    struct uuid id;
    if (text->size == 0 || !uuid_from_base64(view_until(text, ' '), &id) ||
        !uuid_equal(id, topic_id) || !parse_numbers(text, 0, words, 5))
        return false;
    *out = (struct mirror_checkpoint){words[0], words[1],
                                      words[2], (uint32_t)MIN(words[3], INT32_MAX),
                                      words[4], .own_ms = words[0]};
    out->has_epochs = parse_numbers(text, -1, words, 3);
    if (!out->has_epochs) return true;
    out->leader_epoch = words[0];
    out->last_epoch = words[1];
    out->copy_epoch = words[2];
    return true;
}

static void parse_state(struct view text,
                        struct mirror_topic_state *state,
                        struct mirror_checkpoints *all)
{
    int64_t words[5] = {0};
    if (!parse_numbers(&text, 0, words, 3) || words[0] == 0) return;
    *state = (struct mirror_topic_state){words[0], condition_of(words[1]), .followed_ms = words[2]};
    if (words[1] > DIFFERS_NUMBER && words[1] < DIFFERS_NUMBER + (1 << DIFFERENCE_COUNT)) {
        state->condition = CONDITION_DIFFERS;
        state->differences = (uint32_t)(words[1] - DIFFERS_NUMBER);
    }
    struct view rest = text;
    for (int i = 0; i < REPORT_WORDS && !rest.null; i++)
        (void)view_until(&rest, ' ');
    if (parse_numbers(&rest, 0, words, 1)) state->configs_hash = words[0];
    if (!parse_numbers(&text, MIRROR_LEFT_OUT, words, 5)) return;
    struct mirror_report *report = all->reports;
    while (report->mirror_id != 0 && report->mirror_id != state->mirror_id)
        report++;
    if (report->surveyed_ms >= words[0]) return;
    all->report_count += report->mirror_id == 0;
    *report = (struct mirror_report){state->mirror_id,
                                     words[0],
                                     MIN(words[1], INTERVAL_MAX_MS),
                                     words[2],
                                     words[3],
                                     MIN(words[4], INT32_MAX),
                                     .missing = text.null ? VIEW_EMPTY : view_until(&text, ' ')};
    if (parse_numbers(&rest, 0, &report->copy_count, 1) && !rest.null)
        report->options = view_until(&rest, ' ');
    if (parse_numbers(&text, 0, words, 1) && words[0] <= CHOICE_RETENTION)
        report->choice = (enum mirror_choice)words[0];
}

/* Within a set, the latest comes first. */
static int compare_sets(const void *first, const void *second)
{
    const struct mirror_checkpoint *a = *(struct mirror_checkpoint *const *)first;
    const struct mirror_checkpoint *b = *(struct mirror_checkpoint *const *)second;
    if (a->set != b->set) return a->set < b->set ? -1 : 1;
    return (a->synced_ms < b->synced_ms) - (a->synced_ms > b->synced_ms);
}

static bool share_times(struct mirror_checkpoints *all, struct arena *arena)
{
    uint32_t count = 0;
    for (uint32_t t = 0; t < all->topic_count; t++)
        count += all->topics[t].partition_count;
    struct mirror_checkpoint **members =
        arena_get(arena, (count + 1) * sizeof(struct mirror_checkpoint *));
    if (members == NULL) return false;
    count = 0;
    for (uint32_t t = 0; t < all->topic_count; t++)
        for (uint32_t p = 0; p < all->topics[t].partition_count; p++)
            if (all->topics[t].partitions[p].set != 0)
                members[count++] = &all->topics[t].partitions[p];
    sort_items(members, count, sizeof(struct mirror_checkpoint *), compare_sets);
    for (uint32_t i = 0; i < count; i++) {
        if (i > 0 && members[i]->set == members[i - 1]->set)
            members[i]->synced_ms = members[i - 1]->synced_ms;
        members[i]->since_ms = MAX(members[i]->since_ms, members[i]->synced_ms);
    }
    return true;
}

static int compare_names(const void *a, const void *b)
{
    return view_compare(((const struct topic_checkpoints *)a)->name,
                        ((const struct topic_checkpoints *)b)->name);
}

static void parse_topic(const struct offset_fetch_response_offset_fetch_response_topic *in,
                        struct topic_checkpoints *topic,
                        struct mirror_checkpoints *all)
{
    struct view state = VIEW_NULL;
    for (int32_t i = 0; i < in->partitions.count; i++) {
        uint32_t index = (uint32_t)in->partitions.items[i].partition_index;
        struct view text = in->partitions.items[i].metadata;
        if (index < topic->partition_count &&
            parse_checkpoint(&text, topic->id, &topic->partitions[index]) && index == 0)
            state = text;
    }
    parse_state(state, &topic->state, all);
}

bool mirror_checkpoints_parse(const struct talk *talk,
                              const struct offset_fetch_response *response,
                              struct arena *arena,
                              struct mirror_checkpoints *out)
{
    size_t capacity = (size_t)MAX(response->topics.count, 0) + 1;
    *out = (struct mirror_checkpoints){.topics = arena_get(arena, capacity * sizeof(*out->topics))};
    out->reports = arena_get(arena, capacity * sizeof(*out->reports));
    if (out->topics == NULL || out->reports == NULL) return false;
    for (int32_t i = 0; i < response->topics.count; i++) {
        const topic_metadata *metadata = talk_find_topic(talk, response->topics.items[i].name);
        if (metadata == NULL || metadata->partitions.count <= 0) continue;
        struct topic_checkpoints *topic = &out->topics[out->topic_count++];
        *topic =
            (struct topic_checkpoints){arena_copy(arena, metadata->name), metadata->topic_id,
                                       .partition_count = (uint32_t)metadata->partitions.count};
        topic->partitions = arena_get(arena, topic->partition_count * sizeof(*topic->partitions));
        if (topic->partitions == NULL || arena->failed) return false;
        parse_topic(&response->topics.items[i], topic, out);
    }
    for (uint32_t i = 0; i < out->report_count; i++) {
        out->reports[i].missing = view_copy(arena, out->reports[i].missing);
        out->reports[i].options = view_copy(arena, out->reports[i].options);
    }
    sort_items(out->topics, out->topic_count, sizeof(*out->topics), compare_names);
    return share_times(out, arena) && !arena->failed;
}

struct topic_checkpoints mirror_checkpoints_of(const struct mirror_checkpoints *all,
                                               struct view topic,
                                               struct uuid id)
{
    const struct topic_checkpoints key = {.name = topic};
    const struct topic_checkpoints *found =
        all->topic_count == 0
            ? NULL
            : bsearch(&key, all->topics, all->topic_count, sizeof(key), compare_names);
    return found != NULL && uuid_equal(found->id, id) ? *found : (struct topic_checkpoints){0};
}

struct mirror_report mirror_checkpoints_report(const struct mirror_checkpoints *all,
                                               int64_t mirror_id)
{
    for (uint32_t i = 0; i < all->report_count; i++)
        if (all->reports[i].mirror_id == mirror_id) return all->reports[i];
    return (struct mirror_report){0};
}

bool mirror_checkpoints_next_missing(struct view *missing,
                                     struct view *name,
                                     enum mirror_condition *condition)
{
    int64_t number = 0;
    if (missing->size == 0) return false;
    *name = view_until(missing, ',');
    if (!config_parse_int64(view_until(name, ':'), &number)) return false;
    *condition = condition_of(number);
    return name->size > 0 && view_in_range(*name, '-', 'z');
}
