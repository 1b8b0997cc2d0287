/* takeover.c - see takeover.h. */
#include "registry/takeover.h"

#include <errno.h>
#include <stdio.h>

#include "broker/raft/metadata_log.h"
#include "broker/registry/record_json.h"
#include "registry/entry.h"
#include "registry/settings.h"
#include "text/view_text.h"

#define OLDER_VERSION_CURE "delete that version, or choose a level that is not transitive"

struct takeover {
    const struct node *node;
    char partition[METADATA_PATH_BYTES]; /* Its directory. */
    struct registry_image image;
    struct json_tokener *tokener;
    struct arena scratch;
    int read_result; /* Of the last segment. */
};

/* As a running registry does, this skips what is no registry record. False: out of memory. */
static bool apply_record(void *context,
                         const struct batch_header *batch,
                         int64_t offset,
                         bool control,
                         struct view key,
                         struct view value)
{
    struct takeover *t = context;
    struct registry_record record;
    if (control) return true;
    arena_reset(&t->scratch);
    enum record_json_result decoded =
        record_json_decode(t->tokener, key, value, &t->scratch, &record);
    if (decoded != RECORD_JSON_OK) return decoded != RECORD_JSON_NO_MEMORY;
    return registry_image_apply(&t->image, &record) != REGISTRY_NO_MEMORY;
}

static bool read_segment(void *context, const char *name)
{
    struct takeover *t = context;
    if (strspn(name, "0123456789") != 20 || strcmp(name + 20, ".log") != 0) return true;
    t->read_result = metadata_file_read(t->node->io, t->partition, name,
                                        &(struct metadata_reader){apply_record, t});
    return t->read_result == 0;
}

static void report(const struct takeover *t,
                   struct view subject,
                   const char *reason,
                   const char *cure)
{
    char name[512];
    say(t->node->say, SAY_WARN, SAY_IN_NODE,
        "Dohle's schema registry would refuse a new version of the subject \"%s\": %s; %s",
        say_bytes(subject, name, sizeof(name)), reason, cure);
}

/* The caller frees the result. NULL: it has reported the subject. */
static struct schemas_schema *parse_version(const struct takeover *t,
                                            const struct registry_version *version,
                                            enum schemas_origin origin,
                                            const char *cure)
{
    struct registry_entry entry = registry_entry_of(version);
    struct registry_problem problem;
    char reason[SCHEMAS_MESSAGE_BYTES + 40];
    char message[SCHEMAS_MESSAGE_BYTES];
    struct schemas_schema *schema =
        registry_entry_parse_offline(&t->image, &entry, origin, &problem);
    if (problem.status == SCHEMAS_OK) return schema;
    (void)snprintf(reason, sizeof(reason), "version %d is invalid (%s)", entry.version,
                   say_bytes(view_of_string(problem.error.message), message, sizeof(message)));
    report(t, entry.subject, reason, cure);
    return NULL;
}

/* False: it has reported the subject. */
static bool check_change(const struct takeover *t,
                         const struct registry_version *old,
                         struct schemas_change change,
                         struct view level)
{
    struct schemas_reasons reasons;
    char reason[SCHEMAS_MESSAGE_BYTES + 80];
    char message[SCHEMAS_MESSAGE_BYTES];
    enum schemas_status status = SCHEMAS_OK;
    change.direction = SCHEMAS_BACKWARD;
    if (!view_contains(level, "FORWARD")) status = schemas_check(&change, &reasons);
    change.direction = SCHEMAS_FORWARD;
    if (status == SCHEMAS_OK && !view_contains(level, "BACKWARD"))
        status = schemas_check(&change, &reasons);
    if (status == SCHEMAS_OK) return true;
    (void)snprintf(reason, sizeof(reason), "version %d is not compatible with the latest (%s)",
                   old->number,
                   say_bytes(view_of_string(reasons.items[0].message), message, sizeof(message)));
    report(t, old->subject->by_name.key, reason, OLDER_VERSION_CURE);
    return false;
}

/* For a transitive level. With compatibility groups, it only parses the versions. */
static void check_older_versions(const struct takeover *t,
                                 const struct registry_version *latest,
                                 const struct schemas_schema *schema,
                                 const struct registry_settings *config,
                                 struct view level)
{
    bool has_groups = !registry_config_value(config, VIEW("compatibilityGroup")).null;
    bool lenient =
        view_is(registry_config_value(config, VIEW("compatibilityPolicy")), "\"LENIENT\"");
    struct schemas_change change = {.new_schema = schema,
                                    .policy = lenient ? SCHEMAS_LENIENT : SCHEMAS_STRICT};
    bool passes = true;
    for (const struct registry_version *at = latest->older; passes && at != NULL; at = at->older) {
        if (at->deleted) continue;
        struct schemas_schema *old = parse_version(t, at, SCHEMAS_EXISTING, OLDER_VERSION_CURE);
        change.old_schema = old;
        passes = old != NULL && (has_groups || check_change(t, at, change, level));
        schemas_free(old);
    }
}

/* The next version is taken to be like the latest, so that one must pass as a new schema. The older
 * ones that the level compares it with must be readable and compatible. */
static void check_subject(const struct takeover *t, const struct registry_subject *subject)
{
    struct view name = subject->by_name.key;
    const struct registry_version *latest = registry_find_version(subject, REGISTRY_LATEST);
    const struct registry_settings *config = registry_config_in_scope(&t->image, name);
    const char *unsupported = registry_unsupported_setting(config);
    struct view level = registry_config_value(config, VIEW(REGISTRY_LEVEL));
    if (level.null)
        level = broker_setting(t->node, VIEW("dohle.registry.schema.compatibility.level"));
    bool validates = !view_is(registry_config_value(config, VIEW("validateNewSchemas")), "false");
    if (latest == NULL) return;
    if (unsupported != NULL) {
        report(t, name, "its config has a rule set",
               "set defaultRuleSet and overrideRuleSet to null");
    } else if (registry_mode_in_scope(&t->image, name) == REGISTRY_FORWARD) {
        report(t, name, "its mode is FORWARD", "set another with `dohle schema mode`");
    } else {
        struct schemas_schema *schema =
            parse_version(t, latest, validates ? SCHEMAS_NEW : SCHEMAS_EXISTING,
                          "register a corrected version in the old registry first");
        if (schema != NULL && view_contains(level, "TRANSITIVE"))
            check_older_versions(t, latest, schema, config, level);
        schemas_free(schema);
    }
}

void registry_takeover_check(const struct node *node, const char *log_directory)
{
    struct takeover t = {.node = node, .tokener = json_tokener_new()};
    struct view topic = broker_setting(node, VIEW("dohle.registry.topic"));
    (void)snprintf(t.partition, sizeof(t.partition), "%s/%.*s-0", log_directory, VIEW_ARG(topic));
    registry_image_init(&t.image, node->mem, io_random(node->io, IO_RANDOM_HASH));
    arena_init(&t.scratch, node->mem, 0);
    int result =
        t.tokener == NULL ? -ENOMEM : io_disk_list(node->io, t.partition, read_segment, &t);
    if (result == -ENOENT || result == -ENOTDIR) result = 0; /* It has no replica. */
    if (result == 0) result = t.read_result == -ECANCELED ? -ENOMEM : t.read_result;
    if (result != 0)
        say(node->say, SAY_WARN, SAY_IN_NODE,
            "could not read all of %s, so later schemas were not checked: %s; run the check again",
            t.partition, say_errno(result));
    map_foreach (entry, &t.image.subjects)
        check_subject(&t, container_of(entry, struct registry_subject, by_name));
    arena_free(&t.scratch);
    registry_image_free(&t.image);
    if (t.tokener != NULL) json_tokener_free(t.tokener);
}
