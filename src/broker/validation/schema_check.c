/* schema_check.c - see schema_check.h. */
#include "broker/validation/schema_check.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/utf8_repair.h"
#include "broker/validation/lookup.h"
#include "record/batch.h"
#include "schemas/data.h"
#include "sys/say.h"

#define UNITS_PER_STEP 25U /* From the budget of record/compress.h to that of schemas/data.h. */
/* A compressed record is decompressed as a whole. max.message.bytes can raise this. */
#define RECORD_BODY_BYTES_MAX ((16U << 20) - 16)
/* The reasons in a response may be this much larger than the batch. */
#define REASON_BYTES_EXTRA 2048U
#define REASON_BYTES       700
#define NAME_BYTES         300

enum verdict {
    PASSED,
    FAILED,       /* See the reason. */
    FAILED_FINAL, /* Likewise, and later records would take the same effort to fail. */
    UNDECIDED,
    NO_MEMORY, /* Or no budget. */
};

struct run {
    struct schema_check *check;
    struct compress_work work;
    struct schemas_budget budget;
    struct lookups lookups;
    struct schemas_checker *checker;
    struct schema_check_error **last_error;
    size_t reason_bytes;
    char reason[REASON_BYTES];
};

/* A key or a value. */
struct field {
    enum rules_side side;
    struct view bytes;
    struct view source; /* See rules_id_source(). */
    bool in_header;
    struct view id;
};

static const char *side_name(const struct field *field)
{
    return field->side == RULES_KEY ? "key" : "value";
}

static struct view after(struct view bytes, uint32_t size)
{
    return view_of(bytes.data + size, bytes.size - size);
}

/* The reason starts with the id, as in "the value's schema id 5". */
static PRINTF(3, 4) enum verdict
    fail(struct run *run, const struct field *field, const char *format, ...)
{
    char id[SCHEMAS_GUID_BYTES];
    struct uuid guid;
    va_list arguments;
    if (field->id.size == RULES_NUMBER_BYTES) {
        (void)snprintf(id, sizeof(id), "%d", (int32_t)load_be32(field->id.data + 1));
    } else {
        memcpy(guid.bytes, field->id.data + 1, sizeof(guid.bytes));
        schemas_guid_format(guid, id);
    }
    int size = snprintf(run->reason, REASON_BYTES, "the %s's schema id %s ", side_name(field), id);
    va_start(arguments, format);
    (void)vsnprintf(run->reason + size, REASON_BYTES - (size_t)size, format, arguments);
    va_end(arguments);
    return FAILED;
}

/* Under a strategy with record names, the id can be that of any schema. Its names are then shown
 * only if everybody may read the registry. */
static bool may_show_names(const struct run *run, const struct field *field)
{
    return !run->check->has_acls || run->check->rules.strategies[field->side] == RULES_TOPIC_NAME;
}

static enum verdict judge_lookup(struct run *run,
                                 const struct field *field,
                                 const struct lookup *lookup)
{
    char subject[NAME_BYTES];
    char problem[SCHEMAS_MESSAGE_BYTES];
    bool shown = may_show_names(run, field);
    if (lookup == NULL || lookup->status == LOOKUP_NO_MEMORY) return NO_MEMORY;
    if (lookup->status == LOOKUP_FOUND) return PASSED;
    if (lookup->status == LOOKUP_LOADING || !run->check->synced) return UNDECIDED;
    if (lookup->status == LOOKUP_UNUSABLE) {
        say_bytes(view_of_string(run->lookups.problem.error.message), problem, sizeof(problem));
        fail(run, field, "is that of a schema that the broker cannot parse%s%s", shown ? ": " : "",
             shown ? problem : "");
        return FAILED_FINAL;
    }
    if (lookup->subject.null || !shown)
        return fail(run, field, "is not registered under the subject of its record name");
    return fail(run, field, "is not registered under the subject '%s'",
                say_bytes(lookup->subject, subject, sizeof(subject)));
}

static enum verdict judge_data(struct run *run,
                               const struct field *field,
                               enum schemas_status status,
                               const char *what,
                               const struct schemas_error *error)
{
    if (status == SCHEMAS_OK) return PASSED;
    if (status == SCHEMAS_NO_MEMORY) return NO_MEMORY;
    if (run->budget.interrupted) return NO_MEMORY;
    if (!may_show_names(run, field)) return fail(run, field, "%s", what);
    return fail(run, field, "%s: %s", what, error->message);
}

/* For the event loop. `size` is that of the id and of the indexes that have decided its subject. */
static void remember(struct run *run,
                     const struct field *field,
                     struct lookup *lookup,
                     uint32_t size)
{
    struct schema_check *check = run->check;
    if (lookup->remembered || check->accepted == NULL ||
        check->accepted_count == SCHEMA_CHECK_ACCEPTED_MAX || size > ACCEPTED_PREFIX_BYTES)
        return;
    lookup->remembered = true;
    check->registry_sequence = MIN(check->registry_sequence, lookup->registry_sequence);
    struct accepted_prefix *prefix = &check->accepted[check->accepted_count++];
    *prefix = (struct accepted_prefix){.side = (uint8_t)field->side, .size_bytes = (uint8_t)size};
    memcpy(prefix->bytes, field->source.data, size);
}

/* The checks that need the parsed schema. */
static enum verdict check_data(struct run *run,
                               const struct field *field,
                               const struct schemas_data *data)
{
    struct schemas_error error;
    enum verdict verdict = PASSED;
    if (run->check->rules.strategies[field->side] != RULES_TOPIC_NAME) {
        struct lookup_query query = {.side = field->side, .id = field->id};
        enum schemas_status status =
            schemas_record_name(run->checker, data, &query.record_name, &error);
        verdict = judge_data(run, field, status, "gives no record name for the subject", &error);
        if (verdict != PASSED) return verdict;
        struct lookup *lookup = lookups_ask(&run->lookups, &query);
        verdict = judge_lookup(run, field, lookup);
        if (verdict == PASSED) remember(run, field, lookup, field->id.size + data->indexes.size);
    }
    if (verdict != PASSED || !run->check->rules.payload) return verdict;
    return judge_data(run, field, schemas_check_data(run->checker, data, &error),
                      "does not match the payload", &error);
}

/* The indexes of a nested message can mean several types (schemas/data/proto_indexes.h). Any may
 * fit. */
static enum verdict check_protobuf(struct run *run,
                                   const struct field *field,
                                   struct schemas_data *data)
{
    char first_reason[REASON_BYTES];
    struct view rest = after(field->source, field->id.size);
    data->indexes = view_of(rest.data, schemas_index_bytes(rest));
    if (data->indexes.size == 0)
        return fail(run, field, "is not followed by Protobuf message indexes");
    if (!field->in_header) data->payload = after(rest, data->indexes.size);
    enum verdict verdict = check_data(run, field, data);
    bool nested = data->indexes.size > 2;
    if (!nested || (verdict != FAILED && verdict != UNDECIDED)) return verdict;
    memcpy(first_reason, run->reason, REASON_BYTES);
    for (uint32_t count = schemas_candidate_count(data); ++data->candidate < count;) {
        enum verdict other = check_data(run, field, data);
        if (other != FAILED && other != UNDECIDED) return other;
        if (other == UNDECIDED) verdict = UNDECIDED;
    }
    memcpy(run->reason, first_reason, REASON_BYTES);
    return verdict;
}

static enum verdict check_field(struct run *run, const struct record *record, enum rules_side side)
{
    struct field field = {.side = side, .bytes = side == RULES_KEY ? record->key : record->value};
    if (run->check->rules.strategies[side] == RULES_OFF || field.bytes.null) return PASSED;
    field.source = rules_id_source(record, side, &field.in_header);
    field.id = view_of(field.source.data, rules_id_bytes(field.source));
    if (field.id.size == 0) {
        (void)snprintf(run->reason, REASON_BYTES,
                       field.in_header
                           ? "the header __%s_schema_id holds no schema id"
                           : "the %s has no schema id; use a schema registry serializer",
                       side_name(&field));
        return FAILED;
    }
    struct lookup *lookup =
        lookups_ask(&run->lookups, &(struct lookup_query){side, field.id, VIEW_NULL});
    enum verdict verdict = judge_lookup(run, &field, lookup);
    if (verdict != PASSED) return verdict;
    if (lookup->schema == NULL) {
        remember(run, &field, lookup, field.id.size);
        return PASSED;
    }
    struct schemas_data data = {.schema = lookup->schema,
                                .payload = field.in_header ? field.bytes
                                                           : after(field.bytes, field.id.size)};
    if (schemas_type_of(data.schema) == SCHEMAS_PROTOBUF) return check_protobuf(run, &field, &data);
    return check_data(run, &field, &data);
}

/* False: the response has room for no more. */
static bool add_error(struct run *run, int32_t index)
{
    struct schema_check *check = run->check;
    struct schema_check_error *error = arena_get(&check->results, sizeof(*error));
    if (error == NULL) return false;
    error->index = index;
    struct view reason = utf8_repair(&check->results, view_of_string(run->reason), REASON_BYTES);
    error->reason = arena_copy(&check->results, reason);
    *run->last_error = error;
    run->last_error = &error->next;
    run->reason_bytes += error->reason.size;
    return ++check->error_count < SCHEMA_CHECK_ERRORS_MAX &&
           run->reason_bytes < REASON_BYTES_EXTRA + (size_t)check->received_bytes;
}

/* Returns the verdict on the last record that it has looked at. */
static enum verdict check_records(struct run *run, struct record_iter *iter)
{
    struct record record;
    int32_t index = 0;
    for (; record_next(iter, &record); index++) {
        if (atomic_load_explicit(run->check->cancelled, memory_order_relaxed)) return UNDECIDED;
        if (!compress_work_spend(&run->work, 4 * rules_record_units(&record))) return NO_MEMORY;
        enum verdict verdict = check_field(run, &record, RULES_KEY);
        if (verdict == PASSED) verdict = check_field(run, &record, RULES_VALUE);
        if (verdict == UNDECIDED || verdict == NO_MEMORY) return verdict;
        if (verdict != PASSED && (!add_error(run, index) || verdict == FAILED_FINAL))
            return verdict;
    }
    if (iter->fault != RECORD_BODY_LIMIT) return PASSED;
    (void)snprintf(run->reason, REASON_BYTES,
                   "the record has more than %u bytes after decompression, which is too large for "
                   "schema validation; raise max.message.bytes",
                   iter->body_bytes_max);
    (void)add_error(run, index);
    return FAILED_FINAL;
}

static enum schema_check_outcome check_batch(struct run *run)
{
    struct schema_check *check = run->check;
    struct batch_header header;
    struct record_iter iter;
    check->fault = batch_header_load(check->batch, &header);
    assert(check->fault == RECORD_OK);
    record_iter_begin(&iter, &run->work, &header, check->batch);
    if (batch_codec(&header) != CODEC_NONE)
        iter.body_bytes_max = MAX(RECORD_BODY_BYTES_MAX, check->message_bytes_max);
    enum verdict last = check_records(run, &iter);
    check->fault = record_iter_end(&iter);
    if (atomic_load(check->cancelled)) return SCHEMA_CHECK_CANCELLED;
    if (run->work.over_budget || run->budget.interrupted) return SCHEMA_CHECK_OVER_BUDGET;
    if (last == NO_MEMORY || check->fault == RECORD_MEMORY || check->results.failed)
        return SCHEMA_CHECK_NO_MEMORY;
    if (last == UNDECIDED) return SCHEMA_CHECK_UNDECIDED;
    if (last == PASSED && check->fault != RECORD_OK) return SCHEMA_CHECK_MALFORMED;
    return check->error_count > 0 ? SCHEMA_CHECK_INVALID : SCHEMA_CHECK_VALID;
}

static void reset_results(struct schema_check *check)
{
    arena_reset(&check->results);
    check->errors = NULL;
    check->error_count = 0;
    check->accepted_count = 0;
    check->registry_sequence = UINT64_MAX;
    check->accepted = NULL;
    if (check->rules.payload) return; /* The event loop validates no such batch. */
    check->accepted =
        arena_take(&check->results, SCHEMA_CHECK_ACCEPTED_MAX * sizeof(*check->accepted));
}

enum schema_check_outcome schema_check_run(struct schema_check *check)
{
    struct parsed_cache *cache = check->cache;
    struct run run = {.check = check, .last_error = &check->errors};
    run.budget = (struct schemas_budget){.steps = check->budget / UNITS_PER_STEP,
                                         .cancelled = check->cancelled};
    reset_results(check);
    compress_work_init(&run.work, check->mem);
    compress_work_budget(&run.work, check->budget);
    run.lookups = (struct lookups){.store = check->store,
                                   .cache = cache,
                                   .work = &run.work,
                                   .rules = check->rules,
                                   .topic = check->topic,
                                   .context = check->context};
    lookups_init(&run.lookups, check->hash_seed);
    run.checker = parsed_take_checker(cache, check->topic_id, &run.budget);
    enum schema_check_outcome outcome =
        run.checker != NULL ? check_batch(&run) : SCHEMA_CHECK_NO_MEMORY;
    parsed_release_checker(cache, check->topic_id, run.checker);
    lookups_free(&run.lookups);
    compress_work_free(&run.work);
    if (outcome == SCHEMA_CHECK_NO_MEMORY) parsed_drop_idle(cache);
    return outcome;
}
