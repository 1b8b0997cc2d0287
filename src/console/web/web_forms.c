/* web_forms.c - the tasks that read what a user has typed, with the parsers of the commands. They
 * change nothing. */
#include "admin/resources/names.h"
#include "admin/tasks/config_input.h"
#include "admin/tasks/configs.h"
#include "admin/timestamp.h"
#include "console/web/web_task.h"
#include "text/view_text.h"

#define CONFIGS_MAX 1000 /* In one call. */

static bool refuse(struct task *task, const char *problem)
{
    talk_report(&task->talk, TALK_ERROR, "%s", problem);
    return false;
}

static size_t length_of(struct json_object *list)
{
    return json_object_is_type(list, json_type_array) ? json_object_array_length(list) : 0;
}

/* "" if it is missing or contains NUL. */
static const char *text_of(struct json_object *object, const char *key)
{
    struct view text = web_text(object, key);
    return text.size > 0 && memchr(text.data, 0, text.size) == NULL ? view_string(text) : "";
}

bool web_task_read_configs(struct task *task)
{
    struct json_object *list = json_object_object_get(task->call->input, "configs");
    struct view kind = web_text(task->call->input, "kind");
    struct arena *arena = &task->talk.arena;
    enum config_scope scope = view_is(kind, "Broker") ? CONFIG_BROKER : CONFIG_TOPIC;
    if (view_is(kind, "Group")) scope = CONFIG_GROUP;
    if (length_of(list) > CONFIGS_MAX) return refuse(task, "a call takes at most 1000 configs");
    JSON_PUT(&task->result, JSON_ARRAY(NULL));
    for (size_t i = 0; i < length_of(list); i++) {
        struct view name = web_text(json_object_array_get_idx(list, i), "name");
        struct view typed = web_text(json_object_array_get_idx(list, i), "value");
        if (name.size == 0 || name.size > INT16_MAX || typed.null)
            return refuse(task, "a config needs a name and a value");
        JSON_ELEMENT(&task->result, JSON_STRING("name", name),
                     JSON_STRING("value", config_input_value(scope, name, typed, arena)),
                     JSON_NULLABLE("hint", config_input_hint(scope, name, typed, arena)));
    }
    return !arena->failed || refuse(task, "out of memory");
}

bool web_task_read_quota(struct task *task)
{
    struct json_object *list = json_object_object_get(task->call->input, "entity");
    struct quotas_entity entity = {0};
    struct view user = VIEW_NULL;
    double value;
    if (!quotas_parse_value(text_of(task->call->input, "value"), &value))
        return refuse(task, "the value must be a number, such as 1048576");
    if (length_of(list) > QUOTAS_TYPES_MAX) return refuse(task, "the entity has too many parts");
    for (; (size_t)entity.count < length_of(list); entity.count++) {
        struct json_object *part = json_object_array_get_idx(list, (size_t)entity.count);
        struct view name = web_text(part, "entityName");
        if (name.size > INT16_MAX) return refuse(task, "a name is too long");
        entity.parts[entity.count].entity_type = web_text(part, "entityType");
        entity.parts[entity.count].entity_name = name;
        if (view_is(web_text(part, "entityType"), "user")) user = name;
    }
    if (!names_warn_about_entity(&task->talk, &entity) && !user.null)
        names_warn_unknown_user(&task->talk, user);
    JSON_PUT(&task->result, JSON_RAW(NULL, VIEW_EMPTY));
    out_double(task->result.out, value);
    return true;
}

bool web_task_read_time(struct task *task)
{
    int64_t time_ms;
    bool lacks_zone;
    if (!timestamp_parse_elsewhere(text_of(task->call->input, "text"), talk_wall_ms(&task->talk),
                                   &time_ms, &lacks_zone))
        return refuse(task,
                      "Enter a time such as 2026-03-01 14:30, -7d, or milliseconds since 1970.");
    const char *mistake = timestamp_unit_mistake(time_ms);
    if (mistake != NULL && !web_flag(task->call->input, "anyYear")) {
        talk_report(&task->talk, TALK_ERROR, "timestamp %lld %s", (long long)time_ms, mistake);
        return false;
    }
    JSON_PUT(&task->result, JSON_OBJECT(NULL), JSON_INT("ms", time_ms),
             JSON_BOOL("lacksZone", lacks_zone));
    return true;
}
