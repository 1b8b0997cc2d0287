/* registry_decide.c - see registry_decide.h. */
#include "core/registry/registry_decide.h"

#include "core/join.h"
#include "core/registry/registry_budget.h"

/* A bulk delete ends its batch at the first version beyond either, to fit max.message.bytes. */
#define BATCH_RECORDS    256u
#define BATCH_NAME_BYTES (128u * 1024u)

struct deciding {
    const struct registry_image *image;
    const struct registry_command *command;
    const struct registry_subject *subject; /* May be NULL. */
    struct view context;
    struct arena *arena;
    struct registry_decision out;
    uint32_t record_capacity;
    size_t name_bytes;
    const struct registry_version *removed[BATCH_RECORDS]; /* Hard-deleted by this batch. */
    uint32_t removed_count;
};

/* ---- records --------------------------------------------------------------------------------- */

/* Returns false. */
static bool refuse(struct deciding *d, enum registry_error error, struct view message)
{
    d->out =
        (struct registry_decision){.verdict = REGISTRY_REFUSED, .error = error, .message = message};
    d->record_capacity = 0;
    return false;
}

static bool refuse_subject(struct deciding *d, enum registry_error error, struct view problem)
{
    return refuse(d, error, JOIN(d->arena, VIEW("Subject '"), d->command->subject, problem));
}

static bool refuse_version(struct deciding *d,
                           enum registry_error error,
                           int32_t number,
                           struct view problem)
{
    return refuse(d, error,
                  JOIN(d->arena, VIEW("Version "), join_number(d->arena, number),
                       VIEW(" of subject '"), d->command->subject, problem));
}

static void add(struct deciding *d, struct registry_record record)
{
    struct registry_decision *out = &d->out;
    if (out->record_count == d->record_capacity) {
        uint32_t capacity = MAX(2 * d->record_capacity, 4U);
        struct registry_record *records = arena_take(d->arena, capacity * sizeof(*records));
        if (records == NULL) return;
        if (out->record_count > 0)
            memcpy(records, out->records, out->record_count * sizeof(*records));
        out->records = records;
        d->record_capacity = capacity;
    }
    out->records[out->record_count++] = record;
    d->name_bytes += MAX(record.key.size, record.subject.size);
}

/* Compaction compares bytes, so every spelling of the key needs a tombstone of its own. */
static void add_tombstones(struct deciding *d,
                           struct registry_record record,
                           const struct registry_note *notes)
{
    record.tombstone = true;
    add(d, record);
    for (; notes != NULL; notes = notes->next) {
        record.key = view_of(notes->bytes, notes->size);
        if (notes->kind == REGISTRY_NOTE_KEY) add(d, record);
    }
}

static void add_version_tombstones(struct deciding *d, const struct registry_version *version)
{
    add_tombstones(d,
                   (struct registry_record){.kind = REGISTRY_SCHEMA,
                                            .subject = version->subject->by_name.key,
                                            .version = version->number},
                   version->notes);
}

static void add_retired_id(struct deciding *d, const struct registry_schema *schema)
{
    add(d, (struct registry_record){.kind = REGISTRY_RETIRED_ID,
                                    .subject = schema->context->by_name.key,
                                    .id = schema->id,
                                    .content.type = view_of_string(schema->type),
                                    .content.guid = schema->guid});
}

static bool is_removed(const struct deciding *d, const struct registry_version *version)
{
    for (uint32_t i = 0; i < d->removed_count; i++)
        if (d->removed[i] == version) return true;
    return false;
}

/* False: the batch is full, and the rest is left for the next one. */
static bool batch_has_room(struct deciding *d)
{
    if (d->out.record_count < BATCH_RECORDS && d->name_bytes < BATCH_NAME_BYTES)
        return !d->arena->failed;
    d->out.verdict = REGISTRY_MORE;
    return false;
}

/* False: see batch_has_room(). */
static bool hard_delete(struct deciding *d, const struct registry_version *version)
{
    if (!batch_has_room(d)) return false;
    add_version_tombstones(d, version);
    d->removed[d->removed_count++] = version;
    const struct registry_version *holder = version->schema->holders;
    while (holder != NULL && is_removed(d, holder))
        holder = holder->next_holder;
    if (holder == NULL) add_retired_id(d, version->schema);
    return true;
}

static void remove_settings(struct deciding *d, bool config, bool mode)
{
    const struct registry_settings *settings = d->subject->settings;
    struct registry_record record = {.kind = REGISTRY_MODE, .subject = d->command->subject};
    if (settings == NULL) return;
    if (mode && settings->mode != REGISTRY_MODE_UNSET)
        add_tombstones(d, record, settings->mode_keys);
    record.kind = REGISTRY_CONFIG;
    if (config && settings->members != NULL) add_tombstones(d, record, settings->config_keys);
}

/* Another registry, or the loss of the topic, may have removed the highest id without a record. */
static void keep_highest_id(struct deciding *d)
{
    const struct registry_context *context = registry_find_context(d->image, d->context);
    if (context == NULL || d->out.id >= context->highest_id) return;
    const struct registry_schema *schema =
        registry_find_id(d->image, d->context, context->highest_id);
    if (schema != NULL && schema->state == REGISTRY_ID_FORGETTABLE) add_retired_id(d, schema);
}

/* ---- modes ----------------------------------------------------------------------------------- */

struct view registry_mode_refusal(enum registry_mode mode, bool with_id)
{
    if (mode != REGISTRY_READWRITE && mode != REGISTRY_IMPORT)
        return VIEW("' is in read-only mode; change that with PUT /mode");
    if (mode == REGISTRY_READWRITE && with_id)
        return VIEW("' is not in import mode; omit \"id\", or set the mode to IMPORT");
    if (mode == REGISTRY_IMPORT && !with_id)
        return VIEW("' is in import mode; give an \"id\", or set the mode to READWRITE");
    return VIEW_NULL;
}

static bool is_writable(struct deciding *d)
{
    enum registry_mode mode = registry_mode_in_scope(d->image, d->command->subject);
    struct view refusal = registry_mode_refusal(mode, mode == REGISTRY_IMPORT);
    return refusal.null || refuse_subject(d, REGISTRY_E_NOT_PERMITTED, refusal);
}

/* ---- registering ----------------------------------------------------------------------------- */

static bool is_current(const struct deciding *d)
{
    const struct registry_command *command = d->command;
    struct registry_stamp stamp = registry_stamp_of(d->image, command->subject);
    if (stamp.shared != command->stamp.shared || stamp.subject != command->stamp.subject)
        return false;
    for (uint32_t i = 0; i < command->content.reference_count; i++) {
        const struct registry_reference *reference = &command->content.references[i];
        struct view name =
            registry_name_join(d->arena, registry_name_resolve(d->context, reference->subject));
        const struct registry_version *target =
            registry_find_version(registry_find_subject(d->image, name), reference->version);
        if (target == NULL || (target->deleted && command->id < 0) ||
            target->schema->id != command->reference_ids[i])
            return false;
    }
    return true;
}

static bool has_content(const struct deciding *d, const struct registry_schema *schema)
{
    if (!uuid_equal(schema->guid, d->command->content.guid)) return false;
    if (schema->state != REGISTRY_ID_USED) return view_is(d->command->content.type, schema->type);
    struct registry_content content = registry_schema_content(schema);
    return registry_content_equal(&content, &d->command->content);
}

static const struct registry_version *find_registered(const struct deciding *d)
{
    const struct registry_command *command = d->command;
    const struct registry_version *at = d->subject == NULL ? NULL : d->subject->newest;
    for (; at != NULL; at = at->older)
        if (!at->deleted && (command->id < 0 || command->id == at->schema->id) &&
            (command->version <= 0 || command->version == at->number) && has_content(d, at->schema))
            break;
    return at;
}

static bool choose_id(struct deciding *d)
{
    const struct registry_command *command = d->command;
    const struct registry_context *context = registry_find_context(d->image, d->context);
    const struct registry_schema *schema = NULL;
    d->out.id = command->id;
    if (command->id >= 0) {
        schema = registry_find_id(d->image, d->context, command->id);
        return schema == NULL || has_content(d, schema) ||
               refuse(d, REGISTRY_E_NOT_PERMITTED,
                      JOIN(d->arena, VIEW("The id "), join_number(d->arena, command->id),
                           VIEW(" was given to another schema; import into another context")));
    }
    while ((schema = registry_next_by_guid(d->image, command->content.guid, schema)) != NULL)
        if (schema->context == context && has_content(d, schema))
            d->out.id = MAX(d->out.id, schema->id);
    if (d->out.id >= 0) return true;
    int32_t highest = context == NULL ? 0 : context->highest_id;
    if (highest == INT32_MAX)
        return refuse(d, REGISTRY_E_NOT_PERMITTED,
                      VIEW("The context has used its last id; register in another context"));
    d->out.id = highest + 1;
    return true;
}

static bool choose_version(struct deciding *d)
{
    const struct registry_command *command = d->command;
    const struct registry_version *newest = d->subject == NULL ? NULL : d->subject->newest;
    int64_t next = newest == NULL ? 1 : (int64_t)newest->number + 1;
    if (command->version <= 0 && next > INT32_MAX)
        return refuse_subject(d, REGISTRY_E_NOT_PERMITTED, VIEW("' has used its last version"));
    d->out.version = command->version > 0 ? command->version : (int32_t)next;
    if (command->id < 0 && d->out.version != next)
        return refuse_version(d, REGISTRY_E_INVALID_SCHEMA, command->version,
                              VIEW("' is not the next one; omit \"version\""));
    const struct registry_version *present = registry_find_version(d->subject, d->out.version);
    return present == NULL || present->schema->id == d->out.id ||
           refuse_version(d, REGISTRY_E_NOT_PERMITTED, present->number,
                          VIEW("' has another schema; delete it permanently first"));
}

static void decide_register(struct deciding *d)
{
    const struct registry_command *command = d->command;
    const struct registry_version *registered = find_registered(d);
    if (registered != NULL) {
        d->out.id = registered->schema->id;
        d->out.version = registered->number;
        return;
    }
    if (!is_current(d)) {
        d->out.verdict = REGISTRY_STALE;
        return;
    }
    struct view refusal =
        registry_mode_refusal(registry_mode_in_scope(d->image, command->subject), command->id >= 0);
    if (!refusal.null) (void)refuse_subject(d, REGISTRY_E_NOT_PERMITTED, refusal);
    if (!refusal.null || !choose_id(d) || !choose_version(d)) return;
    const struct registry_context *context = registry_find_context(d->image, d->context);
    if (!view_equal(d->context, REGISTRY_DEFAULT_CONTEXT) && (context == NULL || !context->listed))
        add(d, (struct registry_record){.kind = REGISTRY_CONTEXT, .subject = d->context});
    const struct registry_version *at = d->subject == NULL ? NULL : d->subject->newest;
    for (; at != NULL; at = at->older)
        if (at->deleted && at->schema->id == d->out.id && at->number < d->out.version &&
            registry_next_referrer(d->image, command->subject, at->number, NULL) == NULL)
            add_version_tombstones(d, at);
    add(d, (struct registry_record){.kind = REGISTRY_SCHEMA,
                                    .subject = command->subject,
                                    .version = d->out.version,
                                    .id = d->out.id,
                                    .content = command->content});
}

/* ---- deleting -------------------------------------------------------------------------------- */

static bool in_scope(struct view scope, struct view subject)
{
    struct registry_name name = registry_name_split(scope);
    return name.local.size == 0 ? registry_name_has_prefix(subject, name)
                                : view_equal(scope, subject);
}

/* `number` is 0 for all versions. A referrer that the same command deletes does not count. */
static bool is_unreferenced(struct deciding *d, struct view subject, int32_t number, bool permanent)
{
    const struct registry_schema *schema = NULL;
    bool alone = d->command->verb == REGISTRY_REMOVE_VERSION;
    bool clearing = d->command->verb == REGISTRY_SET_MODE;
    while ((schema = registry_next_referrer(d->image, subject, number, schema)) != NULL)
        for (const struct registry_version *at = schema->holders; at != NULL;
             at = at->next_holder) {
            if (at->deleted && !permanent) continue;
            if (!alone && (at->deleted || !clearing) &&
                in_scope(d->command->subject, at->subject->by_name.key))
                continue;
            return refuse(d, REGISTRY_E_REFERENCED,
                          JOIN(d->arena, VIEW("Subject '"), subject,
                               VIEW("' is referenced by the schema with id "),
                               join_number(d->arena, schema->id),
                               at->deleted ? VIEW("; delete that one permanently first")
                                           : VIEW("; delete that one first")));
        }
    return true;
}

static bool subject_exists(struct deciding *d)
{
    return (d->subject != NULL && d->subject->newest != NULL) ||
           refuse_subject(d, REGISTRY_E_NO_SUBJECT, VIEW("' not found."));
}

static void soft_delete(struct deciding *d, const struct registry_version *version)
{
    struct registry_record record = {.kind = REGISTRY_SCHEMA,
                                     .subject = d->command->subject,
                                     .version = version->number,
                                     .id = version->schema->id,
                                     .content = registry_schema_content(version->schema),
                                     .deleted = true};
    for (const struct registry_note *note = version->notes; note != NULL; note = note->next)
        if (note->kind == REGISTRY_NOTE_EXTRA && record.extra.size == 0)
            record.extra = view_of(note->bytes, note->size);
    add(d, record);
}

static bool decide_remove_version(struct deciding *d)
{
    const struct registry_command *command = d->command;
    if (!subject_exists(d)) return false;
    const struct registry_version *version = registry_find_version(d->subject, command->version);
    if (version == NULL)
        return refuse_version(d, REGISTRY_E_NO_VERSION, command->version, VIEW("' not found."));
    if (version->deleted && !command->permanent)
        return refuse_version(d, REGISTRY_E_VERSION_DELETED, version->number,
                              VIEW("' was soft deleted. Set permanent=true to delete it for good"));
    if (!is_writable(d) ||
        !is_unreferenced(d, command->subject, version->number, command->permanent))
        return false;
    if (!version->deleted && command->permanent)
        return refuse_version(d, REGISTRY_E_VERSION_NOT_DELETED, version->number,
                              VIEW("' was not deleted first; delete it without permanent=true"));
    d->out.version = version->number;
    if (!command->permanent)
        soft_delete(d, version);
    else if (hard_delete(d, version) && version == d->subject->newest && version->older == NULL)
        remove_settings(d, true, true);
    return true;
}

static void list_versions(struct deciding *d, bool deleted)
{
    uint32_t count = 0;
    for (const struct registry_version *at = d->subject->newest; at != NULL; at = at->older)
        count += at->deleted == deleted;
    d->out.versions = arena_take(d->arena, count * sizeof(int32_t));
    if (d->out.versions == NULL) return;
    d->out.version_count = count;
    for (const struct registry_version *at = d->subject->newest; at != NULL; at = at->older)
        if (at->deleted == deleted) d->out.versions[--count] = at->number;
}

static bool decide_remove_subject(struct deciding *d)
{
    const struct registry_command *command = d->command;
    if (!subject_exists(d)) return false;
    bool live = registry_find_version(d->subject, REGISTRY_LATEST) != NULL;
    if (!live && !command->permanent)
        return refuse_subject(d, REGISTRY_E_SUBJECT_DELETED,
                              VIEW("' was soft deleted. Set permanent=true to delete it for good"));
    if (!is_writable(d) || !is_unreferenced(d, command->subject, 0, command->permanent))
        return false;
    if (live && command->permanent)
        return refuse_subject(d, REGISTRY_E_SUBJECT_NOT_DELETED,
                              VIEW("' was not deleted first; delete it without permanent=true"));
    list_versions(d, command->permanent);
    if (!command->permanent) {
        add(d, (struct registry_record){.kind = REGISTRY_DELETE_SUBJECT,
                                        .subject = command->subject,
                                        .version = d->subject->newest->number});
        return true;
    }
    for (uint32_t i = 0; i < d->out.version_count; i++)
        if (!hard_delete(d, registry_find_version(d->subject, d->out.versions[i]))) return true;
    remove_settings(d, true, true);
    return true;
}

/* The subjects in the command's scope: the first for NULL, else the next. */
static const struct registry_subject *next_in_scope(const struct deciding *d,
                                                    const struct registry_subject *previous)
{
    struct registry_name scope = registry_name_split(d->command->subject);
    if (scope.local.size > 0) return previous == NULL ? d->subject : NULL;
    const struct map *subjects = &d->image->subjects;
    struct map_node *node = map_next(subjects, previous == NULL ? NULL : &previous->by_name);
    while (node != NULL && !registry_name_has_prefix(node->key, scope))
        node = map_next(subjects, node);
    return node == NULL ? NULL : container_of(node, struct registry_subject, by_name);
}

static bool decide_remove_context(struct deciding *d)
{
    for (const struct registry_subject *at = NULL; (at = next_in_scope(d, at)) != NULL;)
        if (at->newest != NULL)
            return refuse(d, REGISTRY_E_CONTEXT_NOT_EMPTY,
                          VIEW("The context is not empty; delete its subjects permanently first"));
    const struct registry_context *context = registry_find_context(d->image, d->context);
    if (context != NULL && context->listed)
        add_tombstones(d, (struct registry_record){.kind = REGISTRY_CONTEXT, .subject = d->context},
                       NULL);
    return true;
}

/* ---- configs and modes ----------------------------------------------------------------------- */

static void report_members(struct deciding *d,
                           const struct registry_member *members,
                           uint32_t count)
{
    d->out.members = arena_take(d->arena, (count + 1) * sizeof(*members));
    for (uint32_t i = 0; d->out.members != NULL && i < count; i++)
        d->out.members[d->out.member_count++] = (struct registry_member){
            arena_copy(d->arena, members[i].name), arena_copy(d->arena, members[i].value)};
}

static void decide_set_config(struct deciding *d)
{
    const struct registry_command *command = d->command;
    const struct registry_settings *old = d->subject == NULL ? NULL : d->subject->settings;
    uint32_t old_count = old == NULL ? 0 : old->member_count;
    uint32_t count = 0;
    struct registry_member *merged =
        arena_take(d->arena, (old_count + command->member_count + 1) * sizeof(*merged));
    if (merged == NULL || !is_writable(d)) return;
    for (uint32_t i = 0; i < old_count; i++) {
        bool replaced = false;
        for (uint32_t k = 0; k < command->member_count; k++)
            replaced = replaced || view_equal(command->members[k].name, old->members[i].name);
        if (!replaced) merged[count++] = old->members[i];
    }
    for (uint32_t i = 0; i < command->member_count; i++)
        if (!command->members[i].value.null) merged[count++] = command->members[i];
    add(d, (struct registry_record){.kind = REGISTRY_CONFIG,
                                    .subject = command->subject,
                                    .members = merged,
                                    .member_count = count});
    report_members(d, merged, count);
}

static bool decide_remove_settings(struct deciding *d, bool config)
{
    const struct registry_settings *old = d->subject == NULL ? NULL : d->subject->settings;
    if (config && !is_writable(d)) return false;
    if (old == NULL || (config ? old->members == NULL : old->mode == REGISTRY_MODE_UNSET))
        return d->command->subject.size == 0 || d->command->recursive ||
               refuse_subject(d, REGISTRY_E_NO_SUBJECT, VIEW("' not found."));
    d->out.mode = old->mode;
    report_members(d, old->members, old->member_count);
    remove_settings(d, config, !config);
    return true;
}

/* The scope's own mode goes last, so that the last decision reports it. */
static void decide_remove_mode(struct deciding *d)
{
    const struct registry_subject *at = NULL;
    while (d->command->recursive && (at = next_in_scope(d, at)) != NULL) {
        if (at == d->subject || at->settings == NULL || at->settings->mode == REGISTRY_MODE_UNSET)
            continue;
        if (!batch_has_room(d)) return;
        add_tombstones(d,
                       (struct registry_record){.kind = REGISTRY_MODE, .subject = at->by_name.key},
                       at->settings->mode_keys);
    }
    (void)decide_remove_settings(d, false);
}

/* CLEAR_SUBJECT alone would leave the records of soft-deleted versions in the topic. */
static bool clear_for_import(struct deciding *d)
{
    const struct registry_subject *at = NULL;
    while ((at = next_in_scope(d, at)) != NULL) {
        if (registry_find_version(at, REGISTRY_LATEST) != NULL)
            return refuse(d, REGISTRY_E_NOT_PERMITTED,
                          VIEW("Cannot import since found existing subjects; set force=true"));
        if (at->newest != NULL && !is_unreferenced(d, at->by_name.key, 0, true)) return false;
    }
    while ((at = next_in_scope(d, at)) != NULL)
        for (const struct registry_version *old = at->newest; old != NULL; old = old->older)
            if (!hard_delete(d, old)) return false;
    add(d,
        (struct registry_record){.kind = REGISTRY_CLEAR_SUBJECT, .subject = d->command->subject});
    return true;
}

static void decide_set_mode(struct deciding *d)
{
    const struct registry_command *command = d->command;
    bool entering = command->mode == REGISTRY_IMPORT && !command->force &&
                    registry_mode_in_scope(d->image, command->subject) != REGISTRY_IMPORT;
    if (entering && !clear_for_import(d)) return;
    add(d, (struct registry_record){.kind = REGISTRY_MODE,
                                    .subject = command->subject,
                                    .mode = command->mode,
                                    .mode_yields = command->mode_yields});
}

struct registry_decision registry_decide(const struct registry_image *image,
                                         const struct registry_command *command,
                                         struct arena *arena)
{
    struct deciding d = {.image = image,
                         .command = command,
                         .subject = registry_find_subject(image, command->subject),
                         .context = registry_name_split(command->subject).context,
                         .arena = arena};
    switch (command->verb) {
    case REGISTRY_REGISTER: decide_register(&d); break;
    case REGISTRY_REMOVE_VERSION: (void)decide_remove_version(&d); break;
    case REGISTRY_REMOVE_SUBJECT: (void)decide_remove_subject(&d); break;
    case REGISTRY_SET_CONFIG: decide_set_config(&d); break;
    case REGISTRY_REMOVE_CONFIG: (void)decide_remove_settings(&d, true); break;
    case REGISTRY_SET_MODE: decide_set_mode(&d); break;
    case REGISTRY_REMOVE_MODE: decide_remove_mode(&d); break;
    case REGISTRY_REMOVE_CONTEXT: (void)decide_remove_context(&d); break;
    }
    struct view full = d.out.record_count > 0 ? registry_budget_refusal(image, command) : VIEW_NULL;
    if (!full.null) (void)refuse(&d, REGISTRY_E_NOT_PERMITTED, full);
    if (d.out.record_count > 0) keep_highest_id(&d);
    return d.out;
}
