/* plan_schemas.c - registers schemas, and sets their subjects' compatibility levels. See steps.h.
 */
#include "core/config.h"
#include "declare/steps.h"
#include "serde/schema.h"

#define LATEST (-1)

typedef DECLARE_LIST(struct schemas_source) source_list;

static int32_t *version_of(const struct declare_plan *plan, const struct declare_schema *schema)
{
    return &plan->versions[schema - plan->declaration->schemas.items];
}

static const char *path_of(struct declare_plan *plan,
                           const char *before,
                           struct view subject,
                           const char *rest)
{
    return serde_registry_path(plan->arena, before, view_string(subject), rest);
}

/* As the plan's `versions`. */
static int32_t referenced_version(const struct declare_plan *plan,
                                  const struct declare_reference *reference)
{
    const struct declare_schema *declared =
        declaration_find_schema(plan->declaration, reference->subject);
    if (reference->version != DECLARE_DEFAULT) return reference->version;
    return declared != NULL ? *version_of(plan, declared) : LATEST;
}

/* ---- schemas that are not registered yet ----------------------------------------------------- */

static struct serde_schema *download(struct declare_plan *plan,
                                     struct declare_place place,
                                     struct view subject,
                                     int32_t version)
{
    struct serde_error error = {0};
    struct serde_schema *schema =
        serde_schema_by_subject(plan->options.registry, view_string(subject), version, &error);
    if (schema == NULL)
        declare_stop(plan, error.unavailable ? DECLARE_UNAVAILABLE : DECLARE_REFUSED, place,
                     "subject \"%s\": %s", view_string(subject), error.text);
    return schema;
}

static bool has_source(const source_list *sources, struct view name)
{
    declare_foreach (source, *sources)
        if (view_equal(source->name, name)) return true;
    return false;
}

static void add_source(struct declare_plan *plan,
                       source_list *sources,
                       struct view name,
                       struct view text)
{
    if (!has_source(sources, name))
        *DECLARE_ADD(plan->arena, *sources) = (struct schemas_source){
            declare_copy(plan->arena, name), declare_copy(plan->arena, text)};
}

static void collect_references(struct declare_plan *plan,
                               const struct declare_schema *schema,
                               source_list *sources)
{
    declare_foreach (reference, schema->references) {
        int32_t version = referenced_version(plan, reference);
        if (sources->count > SCHEMAS_REFERENCES_MAX || !declare_is_ok(plan)) return;
        if (has_source(sources, reference->name)) continue;
        if (version == 0) {
            const struct declare_schema *declared =
                declaration_find_schema(plan->declaration, reference->subject);
            collect_references(plan, declared, sources);
            add_source(plan, sources, reference->name, declared->text);
            continue;
        }
        struct serde_schema *stored = download(plan, schema->place, reference->subject, version);
        if (stored == NULL) {
            if (plan->result == DECLARE_REFUSED && reference->version != DECLARE_DEFAULT &&
                declaration_find_schema(plan->declaration, reference->subject) != NULL)
                declare_hint(
                    plan,
                    "to refer to the declared schema of \"%s\", remove the reference's \"version\"",
                    view_string(reference->subject));
            return;
        }
        for (uint32_t i = 0; i < stored->reference_count; i++)
            add_source(plan, sources, stored->references[i].name, stored->references[i].text);
        add_source(plan, sources, reference->name, stored->text);
        serde_schema_release(stored);
    }
}

static bool build_input(struct declare_plan *plan,
                        const struct declare_schema *schema,
                        struct schemas_input *out)
{
    source_list sources = {0};
    collect_references(plan, schema, &sources);
    *out =
        (struct schemas_input){.origin = SCHEMAS_NEW, schema->text, sources.items, sources.count};
    return schemas_type_from_name(view_of_string(schema->type), &out->type) && declare_is_ok(plan);
}

static void check_syntax(struct declare_plan *plan, const struct declare_schema *schema)
{
    struct schemas_input input;
    struct schemas_schema *parsed = NULL;
    struct schemas_error error;
    if (build_input(plan, schema, &input) &&
        schemas_parse(plan->talk->mem, &input, &parsed, &error) != SCHEMAS_OK)
        declare_stop(plan, DECLARE_REFUSED, schema->place, "the %s schema of \"%s\" is invalid: %s",
                     schema->type, view_string(schema->subject), error.message);
    schemas_free(parsed);
}

struct serde_schema *declare_open_schema(struct declare_plan *plan,
                                         const struct declare_schema *schema)
{
    struct schemas_input input;
    struct serde_error error = {0};
    if (*version_of(plan, schema) != 0)
        return download(plan, schema->place, schema->subject, *version_of(plan, schema));
    if (!build_input(plan, schema, &input)) return NULL;
    struct serde_schema *parsed = serde_schema_from_input(plan->options.registry, &input, &error);
    if (parsed == NULL)
        declare_stop(plan, DECLARE_REFUSED, schema->place, "subject \"%s\": %s",
                     view_string(schema->subject), error.text);
    return parsed;
}

/* ---- requests -------------------------------------------------------------------------------- */

/* 0: there is no such subject. */
static int32_t latest_version(struct declare_plan *plan, struct view subject)
{
    struct serde_request request = {.path =
                                        path_of(plan, "/subjects/", subject, "/versions/latest")};
    return json_tree_int(declare_call_registry(plan, subject, request).json, "version");
}

/* Null: a reference is not registered. */
static struct view build_body(struct declare_plan *plan, const struct declare_schema *schema)
{
    struct out text;
    struct json_writer w = {.out = &text};
    bool is_complete = true;
    out_init(&text, plan->talk->mem);
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_TEXT("schemaType", schema->type),
             JSON_STRING("schema", schema->text), JSON_ARRAY("references"));
    declare_foreach (reference, schema->references) {
        int32_t version = referenced_version(plan, reference);
        if (version == LATEST) version = latest_version(plan, reference->subject);
        is_complete &= version > 0;
        JSON_ELEMENT(&w, JSON_STRING("name", reference->name),
                     JSON_STRING("subject", reference->subject), JSON_INT("version", version));
    }
    json_writer_end(&w);
    struct view body = declare_take(plan->arena, &text);
    return is_complete ? body : VIEW_NULL;
}

static struct serde_response post(struct declare_plan *plan,
                                  const struct declare_schema *schema,
                                  const char *before,
                                  const char *rest,
                                  struct view body)
{
    return declare_call_registry(
        plan, schema->subject,
        (struct serde_request){"POST", path_of(plan, before, schema->subject, rest), body});
}

/* 0: the subject has no such version. */
static int32_t look_up(struct declare_plan *plan,
                       const struct declare_schema *schema,
                       struct view body)
{
    if (body.null) return 0;
    int32_t version = json_tree_int(post(plan, schema, "/subjects/", "", body).json, "version");
    return MAX(version, 0);
}

static void check_compatibility(struct declare_plan *plan,
                                const struct declare_schema *schema,
                                struct view body)
{
    const struct json_node *verdict =
        post(plan, schema, "/compatibility/subjects/", "/versions?verbose=true", body).json;
    if (!json_tree_spells(json_tree_get(verdict, "is_compatible"), "false")) return;
    const struct json_node *reason =
        json_tree_first(json_tree_get(verdict, "messages"), JSON_TREE_ARRAY);
    declare_stop(
        plan, DECLARE_REFUSED, schema->place,
        "the schema is not compatible with the subject \"%s\": %s", view_string(schema->subject),
        json_tree_is(reason, JSON_TREE_STRING) ? reason->text : "the registry gives no reason");
    declare_hint(
        plan,
        "change the schema or declare another \"compatibility\"; `dohle schema check` lists all reasons");
}

/* ---- the step -------------------------------------------------------------------------------- */

/* Registering a schema again does not make it the latest, which producers and `latest` references
 * use. Records may need the later versions, so only the user deletes them. */
static void refuse_earlier(struct declare_plan *plan,
                           const struct declare_schema *schema,
                           int32_t declared)
{
    const char *subject = view_string(schema->subject);
    struct serde_request request = {.path =
                                        path_of(plan, "/subjects/", schema->subject, "/versions")};
    const struct json_node *versions = declare_call_registry(plan, schema->subject, request).json;
    declare_stop(plan, DECLARE_REFUSED, schema->place,
                 "this schema is version %d of subject \"%s\", which has a later version", declared,
                 subject);
    declare_hint(plan, "declare the latest schema, or delete each later version:");
    JSON_TREE_ELEMENTS (item, versions) {
        int64_t number = 0;
        if (json_tree_is(item, JSON_TREE_NUMBER) &&
            config_parse_int64(view_of(item->text, item->size), &number) && number > declared)
            declare_hint(plan, "run `dohle schema delete %s %lld`", subject, (long long)number);
    }
}

static void plan_schema(struct declare_plan *plan, const struct declare_schema *schema)
{
    int32_t *version = version_of(plan, schema);
    int32_t latest = latest_version(plan, schema->subject);
    struct view body = latest > 0 ? build_body(plan, schema) : VIEW_NULL;
    *version = look_up(plan, schema, body);
    if (latest > 0 && !declare_updates(plan)) {
        if (*version == 0) declare_note_difference(plan, schema->place);
        if (*version == 0) *version = LATEST;
        return;
    }
    struct view level = schema->compatibility == NULL
                            ? VIEW_NULL
                            : view_of_string(declare_fetch_compatibility(plan, schema->subject));
    bool has_level = view_is(level, schema->compatibility);
    if (*version == 0) check_syntax(plan, schema);
    if (*version == 0 && has_level && !body.null) check_compatibility(plan, schema, body);
    if (*version != 0 && *version < latest) refuse_earlier(plan, schema, *version);
    if (*version != 0 && has_level) return;
    declare_add_change(plan, DECLARE_SCHEMAS, latest > 0 ? DECLARE_ALTER : DECLARE_CREATE,
                       schema->subject)
        ->item = schema;
    if (*version == 0)
        declare_add_property(plan, VIEW("version"),
                             latest > 0 ? declare_number(plan, latest) : VIEW_NULL, VIEW("new"));
    if (!has_level)
        declare_add_property(plan, VIEW("compatibility"), level,
                             view_of_string(schema->compatibility));
}

void declare_plan_schemas(struct declare_plan *plan)
{
    declare_foreach (schema, plan->declaration->schemas) {
        if (plan->options.registry == NULL)
            declare_stop(
                plan, DECLARE_REFUSED, schema->place,
                "schemas need a schema registry; `dohle start --registry` turns on the built-in one");
        if (!declare_is_ok(plan)) return;
        plan_schema(plan, schema);
    }
}

static struct serde_response set_level(struct declare_plan *plan,
                                       const struct declare_schema *schema)
{
    struct out body;
    out_init(&body, plan->talk->mem);
    JSON_LINE(&body, JSON_TEXT("compatibility", schema->compatibility));
    struct serde_request request = {"PUT", path_of(plan, "/config/", schema->subject, ""),
                                    declare_take(plan->arena, &body)};
    return declare_call_registry(plan, schema->subject, request);
}

/* The level comes first: it decides on the schema, and a start leaves an existing subject alone. */
static void execute_schema(struct declare_plan *plan, const struct declare_schema *schema)
{
    int32_t *version = version_of(plan, schema);
    struct serde_response response = {0};
    if (schema->compatibility != NULL) response = set_level(plan, schema);
    if (response.problem == NULL && *version == 0) {
        struct view body = build_body(plan, schema);
        if (!body.null) response = post(plan, schema, "/subjects/", "/versions", body);
        *version = json_tree_int(response.json, "version");
        /* Older registries return only the id. */
        if (*version <= 0) *version = look_up(plan, schema, body);
    }
    if (declare_is_ok(plan) && (response.problem != NULL || *version == 0))
        declare_fail_registry(plan, schema->subject, &response);
}

void declare_execute_schemas(struct declare_plan *plan)
{
    declare_foreach (change, plan->changes)
        if (change->kind == DECLARE_SCHEMAS && change->action != DECLARE_KEEP)
            execute_schema(plan, change->item);
}
