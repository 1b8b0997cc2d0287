/* metadata.c - see metadata.h. */
#include "registry/metadata.h"

#include "broker/registry/record_json.h"
#include "text/view_text.h"

/* NULL: the arena has failed. */
static struct json_object *parse(struct arena *arena, struct view metadata)
{
    struct view text = view_copy(arena, metadata.size > 0 ? metadata : VIEW("{}"));
    struct json_object *root = arena->failed ? NULL : json_tokener_parse(view_string(text));
    if (root == NULL) arena->failed = true;
    return root;
}

/* Frees `root`. What another registry has stored in a config may be malformed, and is dropped. */
static struct view print(struct arena *arena, struct json_object *root)
{
    struct view text = root == NULL ? VIEW_EMPTY : record_json_metadata(root, arena);
    json_object_put(root);
    return text.null ? VIEW_EMPTY : text;
}

struct view registry_metadata_get(struct arena *arena, struct view metadata, struct view name)
{
    if (metadata.size == 0) return VIEW_NULL;
    struct json_object *root = parse(arena, metadata);
    struct view value = record_json_string(json_object_object_get(root, "properties"),
                                           view_string(view_copy(arena, name)), arena);
    json_object_put(root);
    return value;
}

bool registry_metadata_has(struct arena *arena,
                           struct view metadata,
                           const struct registry_member *properties,
                           uint32_t count)
{
    struct json_object *root = parse(arena, metadata);
    struct json_object *stored = json_object_object_get(root, "properties");
    bool all = true;
    for (uint32_t i = 0; all && i < count; i++) {
        const char *name = view_string(view_copy(arena, properties[i].name));
        all = view_equal(record_json_string(stored, name, arena), properties[i].value);
    }
    json_object_put(root);
    return all;
}

/* Arrays are joined, objects merged member by member, and anything else is replaced. Metadata is
 * three levels deep, and json-c limits what a stored config may hold. */
static bool merge(struct json_object *into, struct json_object *from) // NOLINT(misc-no-recursion)
{
    if (json_object_is_type(from, json_type_array)) {
        for (size_t i = 0; i < json_object_array_length(from); i++)
            if (json_object_array_add(into, json_object_get(json_object_array_get_idx(from, i))) !=
                0)
                return false;
        return true;
    }
    json_object_object_foreach(from, name, value)
    {
        struct json_object *present = json_object_object_get(into, name);
        enum json_type type = json_object_get_type(value);
        bool nested = (type == json_type_object || type == json_type_array) &&
                      json_object_is_type(present, type);
        if (nested ? !merge(present, value)
                   : json_object_object_add(into, name, json_object_get(value)) != 0)
            return false;
    }
    return true;
}

struct view registry_metadata_merge(struct arena *arena, struct view base, struct view over)
{
    if (base.size == 0 && over.size == 0) return VIEW_EMPTY;
    struct json_object *into = parse(arena, base);
    struct json_object *from = parse(arena, over);
    if (json_object_is_type(into, json_type_object) &&
        json_object_is_type(from, json_type_object) && !merge(into, from))
        arena->failed = true;
    json_object_put(from);
    return print(arena, into);
}

struct view registry_metadata_set(struct arena *arena,
                                  struct view metadata,
                                  struct view name,
                                  struct view value)
{
    struct out out;
    struct json_writer writer = {.out = &out};
    if (metadata.size == 0 && value.null) return VIEW_EMPTY;
    out_init(&out, arena->mem);
    JSON_PUT(&writer, JSON_OBJECT(NULL), JSON_OBJECT("properties"), JSON_KEY(name),
             JSON_NULLABLE(NULL, value), JSON_END, JSON_END);
    arena->failed = arena->failed || out.failed;
    struct view merged = registry_metadata_merge(arena, metadata, out_so_far(&out));
    out_free(&out);
    return merged;
}
