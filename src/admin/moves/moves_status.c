/* moves_status.c - see moves_status.h. */
#include "admin/moves/moves_status.h"

#include <stdio.h>

#include "admin/moves/moves_survey.h"
#include "admin/tasks/configs.h"
#include "gen/describe_configs_request.h"

struct reading {
    struct talk *talk;
    struct moves_setting **end;
};

static bool read_command(struct talk *talk, struct moves_status *out)
{
    struct saved_configs saved;
    struct moves_holder holder;
    bool loaded = saved_configs_load(talk, &saved);
    const struct saved_config *command = saved_configs_command(&saved);
    if (command != NULL) {
        out->activity = MOVES_INTERRUPTED;
        out->holder.command = command->values[0];
    }
    for (const struct saved_config *entry = saved.first; entry != NULL; entry = entry->next) {
        if (!moves_lock_holder(entry, &holder) || moves_lock_holder_is_gone(talk, &holder))
            continue;
        out->activity = MOVES_RUNNING;
        out->holder = holder;
    }
    out->holder.command = arena_copy(&talk->arena, out->holder.command);
    out->holder.host = arena_copy(&talk->arena, out->holder.host);
    saved_configs_free(&saved);
    return loaded;
}

static void add_setting(struct reading *reading,
                        const char *type,
                        struct view resource,
                        const configs_entry *entry)
{
    struct arena *arena = &reading->talk->arena;
    struct moves_setting *setting =
        entry->value.size > 0 ? arena_get(arena, sizeof(*setting)) : NULL;
    if (setting == NULL) return;
    *setting =
        (struct moves_setting){NULL, type, arena_copy(arena, resource), entry->name, entry->value};
    *reading->end = setting;
    reading->end = &setting->next;
}

static bool read_broker(struct reading *reading, const char *name)
{
    const struct configs_resource broker = {CONFIGS_BROKER, name};
    struct configs configs;
    if (!configs_describe(reading->talk, broker, &configs)) return false;
    for (size_t i = 0; i < configs.count; i++) {
        const configs_entry *entry = &configs.items[i];
        bool is_rate = view_is(entry->name, "leader.replication.throttled.rate") ||
                       view_is(entry->name, "follower.replication.throttled.rate");
        if (view_is(entry->name, "cordoned.log.dirs") ||
            (is_rate && configs_is_override(broker, entry)))
            add_setting(reading, "broker", view_of_string(name), entry);
    }
    return true;
}

static bool read_topics(struct reading *reading)
{
    struct talk *talk = reading->talk;
    struct view keys[] = {VIEW("leader.replication.throttled.replicas"),
                          VIEW("follower.replication.throttled.replicas")};
    struct describe_configs_request request = {.resources.count = talk->metadata->topics.count};
    if (request.resources.count <= 0) return true;
    request.resources.items =
        talk_get(talk, (size_t)request.resources.count * sizeof(*request.resources.items));
    if (request.resources.items == NULL) return false;
    for (int32_t i = 0; i < request.resources.count; i++)
        request.resources.items[i] = (struct describe_configs_request_describe_configs_resource){
            .resource_type = CONFIGS_TOPIC,
            .resource_name = talk->metadata->topics.items[i].name,
            .configuration_keys.items = keys,
            .configuration_keys.count = ARRAY_SIZE(keys)};
    const struct describe_configs_response *response = talk_ask(
        talk, TALK_ANY, &(struct talk_question){&wire_describe_configs_request, &request, 4, NULL});
    for (int32_t t = 0; response != NULL && t < response->results.count; t++)
        for (int32_t i = 0; i < response->results.items[t].configs.count; i++)
            add_setting(reading, "topic", response->results.items[t].resource_name,
                        &response->results.items[t].configs.items[i]);
    return response != NULL;
}

static bool read_settings(struct talk *talk, struct moves_status *out)
{
    struct reading reading = {talk, &out->settings};
    if (!read_broker(&reading, "")) return false;
    bool complete = true;
    for (int32_t i = 0; i < out->live.host_count; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "%d", out->live.hosts[i].id);
        complete &= read_broker(&reading, name);
    }
    return read_topics(&reading) && complete;
}

bool moves_status_read(struct talk *talk, struct moves_status *out)
{
    *out = (struct moves_status){.holder.command = VIEW_NULL, .holder.host = VIEW_NULL};
    const reassignments *list = reassignments_list(talk);
    if (list == NULL) talk_report(talk, TALK_ERROR, "%s", talk->problem);
    if (list == NULL || !moves_survey(talk, list, NULL, 0, &out->live)) return false;
    balance_batch_check(&out->live);
    out->complete = read_command(talk, out) && read_settings(talk, out);
    if (talk->arena.failed) talk_report(talk, TALK_ERROR, "out of memory");
    return !talk->arena.failed;
}

void moves_status_put_json(struct json_writer *w, const struct moves_status *status)
{
    static const char *const states[] = {
        [MOVES_IDLE] = "idle", [MOVES_RUNNING] = "running", [MOVES_INTERRUPTED] = "interrupted"};
    JSON_PUT(w, JSON_TEXT("state", states[status->activity]));
    if (status->activity != MOVES_IDLE) JSON_PUT(w, JSON_STRING("command", status->holder.command));
    if (status->activity == MOVES_RUNNING)
        JSON_PUT(w, JSON_STRING("host", status->holder.host),
                 JSON_INT("process", status->holder.process));
    JSON_PUT(w, JSON_ARRAY("moves"));
    for (int32_t i = 0; i < status->live.move_count; i++) {
        const struct balance_move *move = &status->live.moves[i];
        JSON_ELEMENT(w, JSON_STRING("topic", move->topic), JSON_INT("partition", move->index),
                     JSON_INTS("from", move->from.items, move->from.count),
                     JSON_INTS("to", move->to.items, move->to.count),
                     JSON_INT("bytesLeft", move->bytes < 0 ? -1 : move->missing_bytes));
    }
    JSON_PUT(w, JSON_END, JSON_ARRAY("configs"));
    for (const struct moves_setting *each = status->settings; each != NULL; each = each->next)
        JSON_ELEMENT(w, JSON_TEXT("type", each->type), JSON_STRING("resource", each->resource),
                     JSON_STRING("name", each->name), JSON_STRING("value", each->value));
    JSON_PUT(w, JSON_END);
}
