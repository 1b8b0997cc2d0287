/* register.c - the requests with a schema in their body: register, look up, test compatibility. */
#include "core/join.h"
#include "registry/candidate.h"
#include "registry/metadata.h"

static bool is_blank(struct view text)
{
    uint32_t i = 0;
    while (i < text.size && text.data[i] <= ' ')
        i++;
    return i == text.size;
}

/* Parses the candidate and replaces its text with the stored form. If only the rules for new
 * schemas reject it, it is parsed all the same, and `problem` tells. */
static bool parse(struct registry_call *call,
                  struct registry_candidate *candidate,
                  enum schemas_origin origin,
                  struct registry_problem *problem)
{
    struct registry_entry *entry = &candidate->entry;
    struct registry_problem second;
    if (!registry_entry_parse(call, entry, origin, &candidate->schema, problem) ||
        (problem->status == SCHEMAS_INVALID && origin == SCHEMAS_NEW &&
         !registry_entry_parse(call, entry, SCHEMAS_EXISTING, &candidate->schema, &second)))
        return false;
    return candidate->schema == NULL ||
           registry_entry_print(call, candidate->schema,
                                candidate->normalize ? SCHEMAS_NORMALIZED : SCHEMAS_STORED, entry);
}

static enum schemas_origin origin_of(const struct registry_candidate *candidate)
{
    return candidate->config.validate && candidate->entry.id < 0 ? SCHEMAS_NEW : SCHEMAS_EXISTING;
}

/* Runs `handler` with the request's candidate. */
static bool with_candidate(struct registry_call *call,
                           bool (*handler)(struct registry_call *, struct registry_candidate *))
{
    struct registry_candidate candidate = {0};
    bool done = registry_candidate_read(call, &candidate) && handler(call, &candidate);
    schemas_free(candidate.schema);
    return done;
}

/* Sets `found`, whose version is 0 if the subject lacks the candidate. Sets `problem` if it has
 * parsed the candidate. */
typedef bool version_search(struct registry_call *call,
                            struct registry_candidate *candidate,
                            struct registry_entry *found,
                            struct registry_problem *problem);

/* A version may have been stored with options that its subject no longer inherits. Its serializers
 * still send the same text, and must get the same id. */
static bool find_version(struct registry_call *call,
                         struct registry_candidate *candidate,
                         version_search *search,
                         struct registry_entry *found,
                         struct registry_problem *problem)
{
    if (!search(call, candidate, found, problem)) return false;
    if (found->version > 0 || candidate->options != OPTIONS_HIDING || candidate->next_version == 1)
        return true;
    struct registry_candidate merged = {.options = OPTIONS_MERGED};
    struct registry_problem ignored = {0};
    bool done = registry_candidate_read(call, &merged) && search(call, &merged, found, &ignored);
    schemas_free(merged.schema);
    return done;
}

/* ---- POST /subjects/S ------------------------------------------------------------------------ */

static bool search_for_lookup(struct registry_call *call,
                              struct registry_candidate *candidate,
                              struct registry_entry *found,
                              struct registry_problem *problem)
{
    struct registry_search search = {MATCH_TEXT, .deleted = registry_flag(call, "deleted")};
    candidate->entry.id = -1;
    if (!registry_match(call, candidate, search, found)) return false;
    if (found->version > 0) return true;
    search.match = candidate->normalize ? MATCH_NORMALIZED : MATCH_PARSED;
    return parse(call, candidate, SCHEMAS_EXISTING, problem) &&
           (candidate->schema == NULL || registry_match(call, candidate, search, found));
}

static bool look_up(struct registry_call *call, struct registry_candidate *candidate)
{
    bool deleted = registry_flag(call, "deleted");
    struct registry_entry found;
    struct registry_problem problem = {0};
    if (!find_version(call, candidate, search_for_lookup, &found, &problem)) return false;
    if (found.version == 0) {
        bool exists = candidate->latest.version > 0 || (deleted && candidate->next_version > 1);
        if ((exists && problem.status == SCHEMAS_TOO_LARGE) ||
            (problem.status == SCHEMAS_INVALID && !is_blank(candidate->entry.content.text)))
            return registry_fail_problem(call, &problem);
        return registry_lock(call) && registry_fail_missing(call, 0, deleted);
    }
    bool same_text = view_equal(found.content.text, candidate->entry.content.text);
    if (!registry_entry_format(call, &found)) return false;
    registry_entry_put(call, &found, same_text ? FIELDS_ALL & ~FIELD_STATE : FIELDS_ALL);
    return true;
}

bool registry_look_up(struct registry_call *call)
{
    if (!registry_authorize_version(call, call->subject, 0) || !registry_lock(call)) return false;
    const struct registry_subject *subject = registry_find_in_contexts(call, call->subject);
    if (subject != NULL) call->subject = arena_copy(&call->scratch, subject->by_name.key);
    registry_unlock(call);
    return !call->scratch.failed && with_candidate(call, look_up);
}

/* ---- POST /compatibility/subjects/S/versions[/V] --------------------------------------------- */

/* Gives the candidate what it inherits from the config and the latest version, except the version
 * property. True: it has that. */
static bool inherit(struct registry_call *call, struct registry_candidate *candidate)
{
    struct arena *arena = &call->scratch;
    struct registry_content *content = &candidate->entry.content;
    const struct registry_config *config = &candidate->config;
    struct view metadata =
        candidate->has_metadata ? content->metadata : candidate->latest.content.metadata;
    metadata = registry_metadata_merge(arena, config->default_metadata, metadata);
    metadata = registry_metadata_merge(arena, metadata, config->override_metadata);
    content->metadata =
        registry_metadata_set(arena, metadata, REGISTRY_VERSION_PROPERTY, VIEW_NULL);
    content->rule_set = candidate->latest.content.rule_set;
    return content->metadata.size != metadata.size;
}

static bool find_tested_version(struct registry_call *call, int32_t *version)
{
    if (call->argument.null) return true;
    if (!registry_version_argument(call, version) || !registry_lock(call)) return false;
    const struct registry_version *found =
        registry_find_version(registry_find_subject(call->image, call->subject), *version);
    if (*version != REGISTRY_LATEST && (found == NULL || found->deleted))
        return registry_fail(call, REGISTRY_E_NO_VERSION, "Version %d not found.", *version);
    *version = found == NULL ? 0 : found->number;
    registry_unlock(call);
    return true;
}

static bool test_compatibility(struct registry_call *call, struct registry_candidate *candidate)
{
    bool verbose = registry_flag(call, "verbose");
    struct registry_messages messages = {0};
    struct registry_problem problem;
    int32_t version = 0;
    if (!find_tested_version(call, &version) ||
        !parse(call, candidate, origin_of(candidate), &problem))
        return false;
    (void)inherit(call, candidate);
    if (problem.status == SCHEMAS_INVALID && verbose)
        messages.items[messages.count++] =
            JOIN(&call->scratch, VIEW("Invalid schema: "), view_of_string(problem.error.message));
    else if (problem.status != SCHEMAS_OK)
        return registry_fail_problem(call, &problem);
    else if (!registry_check(call, candidate, version, &messages))
        return false;
    JSON_PUT(&call->json, JSON_OBJECT(NULL), JSON_BOOL("is_compatible", messages.count == 0),
             JSON_IF(verbose, JSON_ARRAY("messages")));
    for (uint32_t i = 0; verbose && i < messages.count; i++)
        JSON_PUT(&call->json, JSON_STRING(NULL, messages.items[i]));
    return true;
}

bool registry_test_compatibility(struct registry_call *call)
{
    return registry_authorize(call, RIGHT_READ, call->subject) &&
           with_candidate(call, test_compatibility);
}

/* ---- POST /subjects/S/versions --------------------------------------------------------------- */

/* With the metadata as it was given, and then as it is inherited. */
static bool find_registered(struct registry_call *call,
                            struct registry_candidate *candidate,
                            enum registry_match match,
                            struct registry_entry *out)
{
    struct registry_candidate inherited = *candidate;
    const struct registry_config *config = &candidate->config;
    struct registry_search search = {match, .version = candidate->entry.version};
    bool importing = candidate->mode == REGISTRY_IMPORT;
    if (search.version == REGISTRY_LATEST) search.version = MAX(candidate->latest.version, 1);
    out->version = 0;
    if ((importing || (config->default_metadata.null && config->override_metadata.null)) &&
        !registry_match(call, candidate, search, out))
        return false;
    if (out->version > 0 || importing) return true;
    (void)inherit(call, &inherited);
    return (inherited.entry.content.metadata.size == 0 &&
            candidate->entry.content.metadata.size == 0 && config->default_metadata.null &&
            config->override_metadata.null) ||
           registry_match(call, &inherited, search, out);
}

static bool is_permitted(struct registry_call *call, const struct registry_candidate *candidate)
{
    const struct registry_reference *deleted = candidate->deleted_reference;
    bool with_id = candidate->entry.id >= 0;
    struct view refusal = registry_mode_refusal(candidate->mode, with_id);
    if (!refusal.null)
        return registry_fail(call, REGISTRY_E_NOT_PERMITTED, "Subject '%.*s%.*s",
                             VIEW_ARG(call->subject), VIEW_ARG(refusal));
    if (with_id) return registry_authorize(call, RIGHT_CONFIGURE, VIEW(""));
    if (candidate->config.unsupported != NULL)
        return registry_fail(
            call, REGISTRY_E_NOT_PERMITTED,
            "Dohle does not support the setting %s; set it to null with PUT /config",
            candidate->config.unsupported);
    return deleted == NULL ||
           registry_fail(call, REGISTRY_E_INVALID_SCHEMA,
                         "Invalid schema: the referenced version %d of subject '%.*s' is deleted",
                         deleted->version, VIEW_ARG(deleted->subject));
}

/* The parser looks only at the first reference of each name. */
static bool references_exist(struct registry_call *call, const struct registry_candidate *candidate)
{
    const struct registry_content *content = &candidate->entry.content;
    for (uint32_t i = 0; i < content->reference_count; i++)
        if (candidate->reference_ids[i] < 0)
            return registry_fail(
                call, REGISTRY_E_INVALID_SCHEMA,
                "Invalid schema: the referenced version %d of subject '%.*s' does not exist",
                content->references[i].version, VIEW_ARG(content->references[i].subject));
    return true;
}

static bool is_compatible(struct registry_call *call, const struct registry_candidate *candidate)
{
    struct registry_messages messages;
    struct view details = VIEW("");
    if (!registry_check(call, candidate, 0, &messages)) return false;
    for (uint32_t i = 0; i < messages.count; i++)
        details = JOIN(&call->scratch, details, i > 0 ? VIEW(", ") : VIEW(""), messages.items[i]);
    return messages.count == 0 ||
           registry_fail(call, REGISTRY_E_INCOMPATIBLE,
                         "Schema being registered is incompatible with an earlier schema for "
                         "subject \"%.*s\", details: [%.*s]",
                         VIEW_ARG(call->subject), VIEW_ARG(details));
}

static bool add_version(struct registry_call *call, struct registry_candidate *candidate)
{
    struct registry_entry *entry = &candidate->entry;
    struct registry_decision decision;
    if (entry->id < 0 && (inherit(call, candidate) || entry->version != 0))
        entry->content.metadata = registry_metadata_set(
            &call->scratch, entry->content.metadata, REGISTRY_VERSION_PROPERTY,
            join_number(&call->scratch, candidate->next_version));
    if (entry->id < 0 && !is_compatible(call, candidate)) return false;
    if (!record_json_set_guid(&entry->content, &call->scratch)) return registry_fail_memory(call);
    struct registry_command command = {.verb = REGISTRY_REGISTER,
                                       .subject = call->subject,
                                       .version = MAX(entry->version, 0),
                                       .content = entry->content,
                                       .id = entry->id,
                                       .stamp = candidate->stamp,
                                       .reference_ids = candidate->reference_ids};
    if (!registry_execute(call, &command, &decision)) return false;
    entry->id = decision.id;
    entry->version = decision.version;
    return true;
}

/* A request without a text changes only the metadata. */
static bool complete_text(struct registry_call *call, struct registry_candidate *candidate)
{
    struct registry_content *content = &candidate->entry.content;
    const struct registry_content *latest = &candidate->latest.content;
    if (!is_blank(content->text)) return true;
    if (candidate->latest.version == 0 || candidate->mode == REGISTRY_IMPORT)
        return registry_fail(
            call, REGISTRY_E_INVALID_SCHEMA, "Invalid schema: %s",
            content->text.null
                ? "the request has no member \"schema\"; send {\"schema\": \"TEXT\"}, with the schema as a JSON string"
                : "it is empty");
    content->type = latest->type;
    content->text = latest->text;
    content->references = latest->references;
    content->reference_count = latest->reference_count;
    return registry_candidate_resolve(call, candidate);
}

static bool search_for_registration(struct registry_call *call,
                                    struct registry_candidate *candidate,
                                    struct registry_entry *found,
                                    struct registry_problem *problem)
{
    if (!complete_text(call, candidate) || !find_registered(call, candidate, MATCH_TEXT, found))
        return false;
    if (found->version > 0) return true;
    return parse(call, candidate, origin_of(candidate), problem) &&
           (candidate->schema == NULL || find_registered(call, candidate, MATCH_PARSED, found));
}

/* `found->version` is 0 if the subject lacks the candidate, which is then parsed and valid. */
static bool find_known(struct registry_call *call,
                       struct registry_candidate *candidate,
                       struct registry_entry *found)
{
    struct registry_problem problem = {0};
    if (!find_version(call, candidate, search_for_registration, found, &problem)) return false;
    return found->version > 0 || problem.status == SCHEMAS_OK ||
           registry_fail_problem(call, &problem);
}

static bool put_registered(struct registry_call *call, struct registry_entry *entry)
{
    if (!registry_entry_format(call, entry)) return false;
    registry_entry_put(call, entry, FIELD_ID | FIELD_VERSION);
    return true;
}

/* Leaves the response empty if the schema is new. */
static bool answer_if_known(struct registry_call *call, struct registry_candidate *candidate)
{
    struct registry_entry found;
    return find_known(call, candidate, &found) &&
           (found.version == 0 || put_registered(call, &found));
}

static bool register_candidate(struct registry_call *call, struct registry_candidate *candidate)
{
    struct registry_entry found;
    if (!find_known(call, candidate, &found)) return false;
    if (found.version > 0) return put_registered(call, &found);
    return references_exist(call, candidate) && is_permitted(call, candidate) &&
           add_version(call, candidate) && put_registered(call, &candidate->entry);
}

/* Registrations under one subject take turns, or each would make the others' checks stale. A known
 * schema needs no turn, because the write that has it may be waiting for a replica or a disk. */
bool registry_register(struct registry_call *call)
{
    struct platform_semaphore *turn =
        &call->server->subject_locks[map_hash(0, call->subject) % REGISTRY_SUBJECT_LOCKS];
    if (!registry_authorize(call, RIGHT_REGISTER, call->subject)) return false;
    bool must_wait = call->stale || !platform_semaphore_wait(turn, 0);
    if (must_wait) {
        if (!with_candidate(call, answer_if_known)) return false;
        if (call->response.size_bytes > 0) return true;
        if (call->stale) return registry_again(call);
        registry_release_slot(call);
        if (!platform_semaphore_wait(turn, call->deadline_ms))
            return registry_fail(call, REGISTRY_E_TIMEOUT, "The subject is busy; try again");
    }
    bool done = (!must_wait || registry_sync(call)) && with_candidate(call, register_candidate);
    platform_semaphore_post(turn);
    return done;
}
