/* match.c - finds a request's schema among a subject's versions; see candidate.h.
 *
 * A stored text is parsed once, for its fingerprints, which the image then keeps. */
#include "base/sort.h"
#include "registry/candidate.h"
#include "registry/metadata.h"

/* PRINT_FOREIGN is PRINT_UNORDERED if Confluent would not have stored the text so, else zero. All
 * are zero if the text does not parse. */
enum print { PRINT_STORED, PRINT_NORMALIZED, PRINT_UNORDERED, PRINT_FOREIGN };

struct version_summary {
    int32_t number, id;
    bool deleted, same_text;
    enum { REFERENCES_EQUAL, REFERENCES_REORDERED, REFERENCES_WRITTEN_OUT } references;
    bool foreign_key, has_prints;
    struct view metadata;
    struct uuid prints[REGISTRY_FINGERPRINTS];
};

struct summaries {
    struct version_summary *items; /* Newest first. */
    uint32_t count;
};

/* ---- summaries ------------------------------------------------------------------------------- */

static bool same_references(const struct registry_reference *a,
                            const struct registry_reference *b,
                            uint32_t count)
{
    uint32_t i = 0;
    while (i < count && registry_compare_references(&a[i], &b[i]) == 0)
        i++;
    return i == count;
}

static void copy_sorted(struct registry_reference *to, const struct registry_content *from)
{
    if (from->reference_count == 0) return;
    memcpy(to, from->references, from->reference_count * sizeof(*to));
    sort_items(to, from->reference_count, sizeof(*to), registry_compare_references);
}

/* False: they rule a match out. `sorted` has the given references, and room for as many again. */
static bool compare_references(const struct registry_content *given,
                               struct registry_reference *sorted,
                               const struct registry_content *stored,
                               struct version_summary *out)
{
    uint32_t count = given->reference_count;
    out->references = count == stored->reference_count ? REFERENCES_EQUAL : REFERENCES_WRITTEN_OUT;
    if (count != stored->reference_count) return count == 0 && view_is(given->type, "AVRO");
    if (same_references(given->references, stored->references, count)) return true;
    out->references = REFERENCES_REORDERED;
    copy_sorted(sorted + count, stored);
    return same_references(sorted, sorted + count, count);
}

static bool summarize(struct registry_call *call,
                      const struct registry_entry *given,
                      struct registry_search search,
                      struct summaries *out)
{
    const struct registry_subject *subject = registry_find_subject(call->image, given->subject);
    const struct registry_version *newest = subject == NULL ? NULL : subject->newest;
    uint32_t room = 1;
    for (const struct registry_version *at = newest; at != NULL; at = at->older)
        room++;
    *out = (struct summaries){arena_take(&call->scratch, room * sizeof(*out->items)), 0};
    struct registry_reference *sorted =
        arena_take(&call->scratch, (2 * given->content.reference_count + 1) * sizeof(*sorted));
    if (out->items == NULL || sorted == NULL) return registry_fail_memory(call);
    copy_sorted(sorted, &given->content);
    for (const struct registry_version *at = newest; at != NULL; at = at->older) {
        struct registry_content stored = registry_schema_content(at->schema);
        const struct uuid *prints = registry_schema_fingerprints(at->schema);
        struct version_summary summary = {.number = at->number,
                                          .id = at->schema->id,
                                          .deleted = at->deleted,
                                          .foreign_key = at->notes != NULL,
                                          .has_prints = prints != NULL};
        if ((at->deleted && !search.deleted) || (given->id >= 0 && given->id != summary.id) ||
            (search.version != 0 && search.version != at->number) ||
            !view_equal(stored.type, given->content.type) ||
            (search.match == MATCH_TEXT && !view_equal(stored.text, given->content.text)) ||
            !compare_references(&given->content, sorted, &stored, &summary))
            continue;
        summary.same_text =
            summary.references == REFERENCES_EQUAL && view_equal(stored.text, given->content.text);
        if (search.match == MATCH_TEXT && !summary.same_text) continue;
        if (prints != NULL) memcpy(summary.prints, prints, sizeof(summary.prints));
        summary.metadata = arena_copy(&call->scratch, stored.metadata);
        out->items[out->count++] = summary;
    }
    return true;
}

/* Leaves the image locked. NULL: the call has failed, or the version has changed. */
static const struct registry_version *lock_version(struct registry_call *call,
                                                   struct view subject,
                                                   const struct version_summary *summary)
{
    if (!registry_lock(call)) return NULL;
    const struct registry_version *version =
        registry_find_version(registry_find_subject(call->image, subject), summary->number);
    if (version != NULL && version->schema->id == summary->id &&
        version->deleted == summary->deleted)
        return version;
    (void)registry_again(call);
    return NULL;
}

/* ---- fingerprints ---------------------------------------------------------------------------- */

/* A form that is too large has none. */
static bool take_prints(struct registry_call *call,
                        const struct schemas_schema *schema,
                        struct uuid out[REGISTRY_FINGERPRINTS])
{
    static const enum schemas_form forms[] = {SCHEMAS_STORED, SCHEMAS_NORMALIZED,
                                              SCHEMAS_UNORDERED};
    struct schemas_error error;
    memset(out, 0, REGISTRY_FINGERPRINTS * sizeof(*out));
    for (size_t i = 0; schema != NULL && i < ARRAY_SIZE(forms); i++) {
        enum schemas_status status = schemas_fingerprint(schema, forms[i], &out[i], &error);
        if (status == SCHEMAS_NO_MEMORY) return registry_fail_memory(call);
        if (status != SCHEMAS_OK) out[i] = (struct uuid){{0}};
    }
    return true;
}

static bool is_printed_as_stored(struct registry_call *call,
                                 const struct schemas_schema *schema,
                                 struct view text)
{
    struct schemas_error error;
    struct out printed;
    out_init(&printed, &call->memory.mem);
    bool same = schemas_print(schema, SCHEMAS_STORED, &printed, &error) == SCHEMAS_OK &&
                view_equal(out_so_far(&printed), text);
    out_free(&printed);
    return same;
}

static bool parse_version(struct registry_call *call,
                          struct view subject,
                          struct version_summary *summary)
{
    const struct registry_version *version = lock_version(call, subject, summary);
    if (version == NULL) return false;
    struct registry_entry entry = registry_entry_of(version);
    struct schemas_schema *schema = NULL;
    struct registry_problem problem;
    struct arena arena;
    arena_init(&arena, &call->memory.mem, 0);
    bool going = registry_entry_copy(call, &arena, &entry);
    registry_unlock(call);
    going = going && registry_entry_parse(call, &entry, SCHEMAS_EXISTING, &schema, &problem) &&
            take_prints(call, schema, summary->prints);
    if (going && schema != NULL &&
        (summary->foreign_key || !is_printed_as_stored(call, schema, entry.content.text)))
        summary->prints[PRINT_FOREIGN] = summary->prints[PRINT_UNORDERED];
    /* A missing reference may still arrive. */
    bool final = schema != NULL || entry.content.reference_count == 0;
    schemas_free(schema);
    arena_free(&arena);
    version = going ? lock_version(call, subject, summary) : NULL;
    if (version == NULL) return false;
    if (final) registry_schema_store_fingerprints(call->image, version->schema, summary->prints);
    registry_unlock(call);
    return true;
}

static bool same_print(struct uuid a, struct uuid b)
{
    return !uuid_is_zero(a) && uuid_equal(a, b);
}

static bool is_equivalent(const struct registry_candidate *candidate,
                          const struct uuid given[REGISTRY_FINGERPRINTS],
                          const struct version_summary *stored,
                          enum registry_match match)
{
    if (stored->references == REFERENCES_WRITTEN_OUT)
        return same_print(given[PRINT_UNORDERED], stored->prints[PRINT_UNORDERED]);
    if (match == MATCH_NORMALIZED &&
        same_print(given[PRINT_NORMALIZED], stored->prints[PRINT_NORMALIZED]))
        return true;
    return stored->references == REFERENCES_EQUAL &&
           ((!candidate->normalize &&
             same_print(given[PRINT_STORED], stored->prints[PRINT_STORED])) ||
            same_print(given[PRINT_UNORDERED], stored->prints[PRINT_FOREIGN]));
}

/* ---- the search ------------------------------------------------------------------------------ */

static bool same_metadata(struct registry_call *call, struct view given, struct view stored)
{
    const struct view name = REGISTRY_VERSION_PROPERTY;
    if (stored.size == 0 || view_equal(given, stored)) return given.size == stored.size;
    if (memmem(stored.data, stored.size, name.data, name.size) == NULL) return false;
    stored = registry_metadata_set(&call->scratch, stored, name, VIEW_NULL);
    return given.size == stored.size && (given.size == 0 || view_equal(given, stored));
}

static bool take_match(struct registry_call *call,
                       struct view subject,
                       const struct version_summary *summary,
                       struct registry_entry *out)
{
    const struct registry_version *version = lock_version(call, subject, summary);
    if (version == NULL) return false;
    *out = registry_entry_of(version);
    if (!registry_entry_copy(call, &call->scratch, out)) return false;
    registry_unlock(call);
    return true;
}

bool registry_match(struct registry_call *call,
                    const struct registry_candidate *candidate,
                    struct registry_search search,
                    struct registry_entry *out)
{
    const struct registry_entry *given = &candidate->entry;
    struct uuid prints[REGISTRY_FINGERPRINTS];
    struct summaries versions;
    out->version = 0;
    if (!registry_lock(call) || !summarize(call, given, search, &versions)) return false;
    registry_unlock(call);
    bool parsed = search.match != MATCH_TEXT && versions.count > 0;
    if (!take_prints(call, parsed ? candidate->schema : NULL, prints)) return false;
    for (int pass = 0; pass < 4; pass++) { /* Live before deleted; in each, equal texts first. */
        for (struct version_summary *at = versions.items; at < versions.items + versions.count;
             at++) {
            if (at->deleted != (pass >= 2) || at->same_text != (pass % 2 == 0) ||
                !same_metadata(call, given->content.metadata, at->metadata))
                continue;
            if (!at->same_text && !at->has_prints && !parse_version(call, given->subject, at))
                return false;
            if (at->same_text || is_equivalent(candidate, prints, at, search.match))
                return take_match(call, given->subject, at, out);
        }
    }
    return true;
}
