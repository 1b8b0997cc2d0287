/* mirror_checkpoints.c - see mirror_checkpoints.h. */
#include "admin/tasks/mirror_checkpoints.h"

#include <stdlib.h>

#include "base/sort.h"
#include "base/uuid.h"
#include "core/config.h"
#include "gen/offset_fetch_request.h"
#include "text/view_text.h"

#define INTERVAL_MAX_MS 86400000

/* Releases up to 0.7.0 store only the values, in this order, and add 1000 to the differences in
 * place of CONDITION_DIFFERS. */
#define POSITIONS                                                                                  \
    "topic synced since end stop set epoch last-epoch copy-epoch mirror condition followed "       \
    "surveyed interval groups acls missing-count missing choice configs copies options"
#define DIFFERS_NUMBER 1000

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
    const struct mirror_topic_state *state = entry.state;
    const struct mirror_report *report = entry.report;
    char id[UUID_BASE64_BYTES + 1] = "";
    uuid_to_base64(entry.topic_id, id);
    struct view text =
        view_format(arena, "topic=%s synced=%lld since=%lld end=%lld stop=%u set=%lld", id,
                    (long long)at->synced_ms, (long long)at->since_ms, (long long)at->end, at->stop,
                    (long long)at->set);
    if (at->has_epochs)
        text = view_format(arena, "%.*s epoch=%lld last-epoch=%lld copy-epoch=%lld", VIEW_ARG(text),
                           (long long)at->leader_epoch, (long long)at->last_epoch,
                           (long long)at->copy_epoch);
    if (state == NULL) return text;
    text = view_format(
        arena,
        "%.*s mirror=%lld condition=%d differences=%u followed=%lld configs=%lld source=%.*s promoted=%lld whole=%d access=%.*s",
        VIEW_ARG(text), (long long)state->mirror_id, (int)state->condition, state->differences,
        (long long)state->followed_ms, (long long)state->configs_hash, VIEW_ARG(state->source),
        (long long)state->promoted_ms, state->promoted_with_all, VIEW_ARG(state->access));
    if (report == NULL) return text;
    return view_format(
        arena,
        "%.*s surveyed=%lld interval=%lld groups=%lld acls=%lld choice=%d copies=%lld missing-count=%lld missing=%.*s options=%.*s",
        VIEW_ARG(text), (long long)report->surveyed_ms, (long long)report->interval_ms,
        (long long)report->groups_ms, (long long)report->acls_ms, (int)report->choice,
        (long long)report->copy_count, (long long)report->missing_count, VIEW_ARG(report->missing),
        VIEW_ARG(report->options));
}

/* Empty if the text lacks it. */
static struct view field(struct view text, const char *name)
{
    struct view positions = VIEW(POSITIONS);
    struct view start = text;
    bool is_named = view_skip(&start, "topic=");
    while (text.size > 0 && !positions.null) {
        struct view value = view_until(&text, ' ');
        if (view_is(is_named ? view_until(&value, '=') : view_until(&positions, ' '), name))
            return value;
    }
    return VIEW_EMPTY;
}

/* 0 unless the text has such a number from `min` on. */
static int64_t number(struct view text, const char *name, int64_t min)
{
    int64_t value = 0;
    return config_parse_int64(field(text, name), &value) && value >= min ? value : 0;
}

static enum mirror_condition condition_of(int64_t stored)
{
    return stored >= 0 && stored < CONDITION_DIFFERS ? (enum mirror_condition)stored
                                                     : CONDITION_REFUSED;
}

static struct mirror_checkpoint parse_checkpoint(struct view text)
{
    struct mirror_checkpoint at = {number(text, "synced", 0),
                                   number(text, "since", 0),
                                   number(text, "end", 0),
                                   (uint32_t)MIN(number(text, "stop", 0), INT32_MAX),
                                   .set = number(text, "set", 0),
                                   .last_epoch = number(text, "last-epoch", -1),
                                   .copy_epoch = number(text, "copy-epoch", -1)};
    at.own_ms = at.synced_ms;
    at.has_epochs = config_parse_int64(field(text, "epoch"), &at.leader_epoch);
    return at;
}

static struct mirror_topic_state parse_state(struct view text)
{
    int64_t condition = number(text, "condition", 0);
    int64_t differences = condition == CONDITION_DIFFERS ? number(text, "differences", 0)
                                                         : condition - DIFFERS_NUMBER;
    if (differences < 0 || differences >= 1 << DIFFERENCE_COUNT) differences = 0;
    return (struct mirror_topic_state){number(text, "mirror", 0),
                                       differences > 0 ? CONDITION_DIFFERS
                                                       : condition_of(condition),
                                       number(text, "followed", 0),
                                       (uint32_t)differences,
                                       .configs_hash = number(text, "configs", 0),
                                       .source = field(text, "source"),
                                       .promoted_ms = number(text, "promoted", 0),
                                       .promoted_with_all = number(text, "whole", 0) != 0,
                                       .access = field(text, "access")};
}

/* Keeps the latest of each mirror. */
static void parse_report(struct view text, int64_t mirror_id, struct mirror_checkpoints *all)
{
    struct mirror_report *report = all->reports;
    int64_t choice = number(text, "choice", 0);
    while (report->mirror_id != 0 && report->mirror_id != mirror_id)
        report++;
    if (mirror_id == 0 || report->surveyed_ms >= number(text, "surveyed", 0)) return;
    all->report_count += report->mirror_id == 0;
    *report = (struct mirror_report){mirror_id,
                                     number(text, "surveyed", 0),
                                     MIN(number(text, "interval", 0), INTERVAL_MAX_MS),
                                     number(text, "groups", MIRROR_LEFT_OUT),
                                     number(text, "acls", MIRROR_LEFT_OUT),
                                     MIN(number(text, "missing-count", 0), INT32_MAX),
                                     field(text, "missing"),
                                     choice <= CHOICE_RETENTION ? (enum mirror_choice)choice
                                                                : CHOICE_UNKNOWN,
                                     number(text, "copies", 0),
                                     field(text, "options")};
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
                        struct arena *arena,
                        struct mirror_checkpoints *all)
{
    for (int32_t i = 0; i < in->partitions.count; i++) {
        uint32_t index = (uint32_t)in->partitions.items[i].partition_index;
        struct view text = in->partitions.items[i].metadata;
        struct uuid id;
        if (index >= topic->partition_count || !uuid_from_base64(field(text, "topic"), &id) ||
            !uuid_equal(id, topic->id))
            continue;
        topic->partitions[index] = parse_checkpoint(text);
        if (index > 0) continue;
        text = view_copy(arena, text);
        topic->state = parse_state(text);
        topic->has_report = number(text, "surveyed", 0) > 0;
        parse_report(text, topic->state.mirror_id, all);
    }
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
        parse_topic(&response->topics.items[i], topic, arena, out);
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
    int64_t stored = 0;
    if (missing->size == 0) return false;
    *name = view_until(missing, ',');
    if (!config_parse_int64(view_until(name, ':'), &stored)) return false;
    *condition = condition_of(stored);
    return name->size > 0 && view_in_range(*name, '-', 'z');
}
