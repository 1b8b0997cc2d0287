/* plan_file.c - see plan_file.h. */
#include "admin/moves/plan_file.h"

#include <json-c/json.h>

void plan_file_put(struct json_writer *w, const struct balance_plan *plan)
{
    JSON_PUT(w, JSON_INT("version", 1), JSON_ARRAY("partitions"));
    for (int32_t i = 0; i < plan->partition_count; i++) {
        const struct balance_partition *p = &plan->partitions[i];
        if (p->target != NULL)
            JSON_ELEMENT(w, JSON_STRING("topic", p->topic), JSON_INT("partition", p->index),
                         JSON_INTS("replicas", p->target, p->target_count),
                         JSON_INTS("original_replicas", p->current, p->current_count));
    }
    JSON_PUT(w, JSON_END);
}

/* -1: it is not a whole number from 0 to INT32_MAX. */
static int32_t number_of(struct json_object *value)
{
    int64_t number = json_object_is_type(value, json_type_int) ? json_object_get_int64(value) : -1;
    return number >= 0 && number <= INT32_MAX ? (int32_t)number : -1;
}

static size_t length_of(struct json_object *array)
{
    return json_object_is_type(array, json_type_array) ? json_object_array_length(array) : 0;
}

/* These return NULL, or what is wrong. */
static const char *check_directories(struct json_object *entry, size_t replicas)
{
    struct json_object *directories = json_object_object_get(entry, "log_dirs");
    if (directories != NULL && length_of(directories) != replicas)
        return "\"log_dirs\" must have one entry for each replica";
    for (size_t i = 0; i < length_of(directories); i++) {
        const char *text = json_object_get_string(json_object_array_get_idx(directories, i));
        if (text == NULL || strcmp(text, "any") != 0)
            return "only \"any\" is supported in \"log_dirs\"; use kafka-reassign-partitions.sh to choose a log directory";
    }
    return NULL;
}

static const char *read_original(struct layout *layout,
                                 struct json_object *entry,
                                 struct balance_partition *out)
{
    static const char invalid[] = "\"original_replicas\" must be an array of broker ids";
    struct json_object *replicas = json_object_object_get(entry, "original_replicas");
    size_t count = length_of(replicas);
    if (replicas == NULL) return NULL;
    if (count == 0 || count > INT16_MAX) return invalid;
    int32_t *ids = arena_get(&layout->arena, count * sizeof(*ids));
    if (ids == NULL) return "out of memory";
    for (size_t i = 0; i < count; i++) {
        ids[i] = number_of(json_object_array_get_idx(replicas, i));
        if (ids[i] < 0) return invalid;
    }
    out->original = ids;
    out->original_count = (int32_t)count;
    return NULL;
}

static const char *read_entry(struct layout *layout,
                              struct json_object *entry,
                              struct balance_partition *out)
{
    struct json_object *topic = json_object_object_get(entry, "topic");
    struct json_object *replicas = json_object_object_get(entry, "replicas");
    size_t count = length_of(replicas);
    if (!json_object_is_type(topic, json_type_string)) return "\"topic\" must be a string";
    out->topic =
        view_of(json_object_get_string(topic), (uint32_t)json_object_get_string_len(topic));
    out->index = number_of(json_object_object_get(entry, "partition"));
    if (out->index < 0) return "\"partition\" must be a whole number, without quotes";
    if (count == 0 || count > INT16_MAX) return "\"replicas\" must be an array of broker ids";
    int32_t *ids = arena_get(&layout->arena, count * sizeof(*ids));
    if (ids == NULL) return "out of memory";
    for (size_t i = 0; i < count; i++) {
        ids[i] = number_of(json_object_array_get_idx(replicas, i));
        if (ids[i] < 0) return "\"replicas\" must have whole numbers, without quotes";
        if (balance_contains(ids, (int32_t)i, ids[i])) return "\"replicas\" names a broker twice";
    }
    out->wanted = ids;
    out->target_count = (int32_t)count;
    const char *problem = check_directories(entry, count);
    return problem != NULL ? problem : read_original(layout, entry, out);
}

static int32_t read_plan(struct talk *talk,
                         struct layout *layout,
                         const char *path,
                         struct json_object *root)
{
    struct json_object *version = json_object_object_get(root, "version");
    struct json_object *entries = json_object_object_get(root, "partitions");
    int32_t missing = 0;
    if (version != NULL && number_of(version) != 1) {
        talk_report(talk, TALK_ERROR, "%s: \"version\" must be 1, without quotes or decimals",
                    path);
        return -1;
    }
    if (!json_object_is_type(entries, json_type_array)) {
        talk_report(talk, TALK_ERROR,
                    "%s: expected {\"version\":1,\"partitions\":[...]}, as --save writes it", path);
        return -1;
    }
    for (size_t i = 0; i < length_of(entries); i++) {
        struct balance_partition entry = {0};
        const char *problem = read_entry(layout, json_object_array_get_idx(entries, i), &entry);
        struct balance_partition *p =
            problem == NULL ? layout_partition(layout, entry.topic, entry.index) : NULL;
        if (p != NULL && p->wanted != NULL) problem = "the partition is listed twice";
        if (problem != NULL) {
            talk_report(talk, TALK_ERROR, "%s: entry %zu of \"partitions\": %s", path, i + 1,
                        problem);
            return -1;
        }
        if (p == NULL) {
            talk_report(talk, TALK_ERROR, "%s: partition %d of \"%.*s\" does not exist", path,
                        entry.index, (int)entry.topic.size, (const char *)entry.topic.data);
            missing++;
            continue;
        }
        p->wanted = entry.wanted;
        p->original = entry.original;
        p->original_count = entry.original_count;
        p->target_count = entry.target_count;
    }
    return missing;
}

int32_t plan_file_read(struct talk *talk, struct layout *layout, const char *path, struct view text)
{
    struct json_tokener *tokener = json_tokener_new();
    if (tokener == NULL) {
        talk_report(talk, TALK_ERROR, "out of memory");
        return -1;
    }
    json_tokener_set_flags(tokener, JSON_TOKENER_STRICT);
    struct json_object *root = json_tokener_parse_ex(
        tokener, text.size > 0 ? (const char *)text.data : "", (int)text.size);
    enum json_tokener_error error = json_tokener_get_error(tokener);
    size_t end = MIN(json_tokener_get_parse_end(tokener), text.size);
    int32_t missing = -1;
    if (error == json_tokener_success && end == text.size) {
        missing = read_plan(talk, layout, path, root);
    } else {
        size_t line = 1;
        for (size_t i = 0; i < end; i++)
            line += text.data[i] == '\n';
        talk_report(talk, TALK_ERROR,
                    "%s, line %zu: invalid JSON: %s; the file must hold one plan and nothing else",
                    path, line,
                    error == json_tokener_continue  ? "it ends too early"
                    : error == json_tokener_success ? "unexpected character"
                                                    : json_tokener_error_desc(error));
    }
    json_object_put(root);
    json_tokener_free(tokener);
    return missing;
}
