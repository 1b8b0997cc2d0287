/* batch_prepare.c - see batch_prepare.h. */
#include "record/batch_prepare.h"

#include "record/legacy.h"

/* Budget units (compress.h) apart from the codecs'. */
#define BYTES_PER_UNIT         4u /* CRC. */
#define RECORD_UNITS           8u
#define MESSAGE_SET_BYTE_UNITS 4u

/* Produce below version 3 may carry a message set; input too short to tell counts as one. */
static bool is_message_set(const struct batch_rules *rules, struct view records)
{
    if (rules->origin != BATCH_FROM_CLIENT || rules->produce_version >= 3) return false;
    return records.size <= BATCH_AT_MAGIC || records.data[BATCH_AT_MAGIC] < 2;
}

static void validate(struct compress_work *work,
                     const struct batch_rules *rules,
                     struct view records,
                     struct batch_verdict *verdict)
{
    struct arena scratch;
    arena_init(&scratch, work->mem, 0);
    (void)batch_validate(work, &scratch, rules, records, verdict);
    if (verdict->errors == NULL) return;
    size_t size = (size_t)verdict->error_count * sizeof(*verdict->errors);
    struct batch_record_error *errors = mem_take(work->mem, size);
    if (errors != NULL)
        memcpy(errors, verdict->errors, size);
    else
        verdict->error_count = 0;
    verdict->errors = errors;
    arena_free(&scratch);
}

/* Copy the sink's batch into a buffer of the exact size, and free the sink. */
static void take_rebuilt(struct sink *sink, struct batch_prepared *out)
{
    if (out->verdict.fault == RECORD_OK) {
        out->rebuilt = buf_new(sink->mem, sink->size_bytes);
        if (out->rebuilt != NULL)
            memcpy(out->rebuilt->data, sink->data, sink->size_bytes);
        else
            out->verdict.fault = RECORD_MEMORY;
    }
    sink_free(sink);
}

static void prepare_message_set(struct compress_work *work,
                                const struct batch_rules *rules,
                                struct view set,
                                struct batch_prepared *out)
{
    struct sink sink;
    if (!compress_work_spend(work, (uint64_t)set.size * MESSAGE_SET_BYTE_UNITS)) return;
    sink_init(&sink, work->mem, rules->message_bytes_max);
    out->empty = legacy_upgrade(work, rules, set, &sink, &out->verdict) == RECORD_NO_BATCH;
    take_rebuilt(&sink, out);
}

static void prepare_batch(struct compress_work *work,
                          const struct batch_rules *rules,
                          struct view records,
                          struct batch_prepared *out)
{
    struct batch_verdict *verdict = &out->verdict;
    struct sink sink;
    uint64_t count = records.size < BATCH_HEADER_BYTES
                         ? 0
                         : load_be32(records.data + BATCH_HEADER_BYTES - sizeof(int32_t));
    if (!compress_work_spend(work, records.size / BYTES_PER_UNIT + count * RECORD_UNITS)) return;
    validate(work, rules, records, verdict);
    if (verdict->fault != RECORD_OK || !verdict->rebuild) return;
    /* A worker would repeat whatever is compressed before the budget ends. */
    struct compress_options options = {.codec = verdict->codec, .level = verdict->level};
    if (!compress_work_affords(work, options, verdict->size_bytes)) return;
    sink_init(&sink, work->mem, rules->message_bytes_max);
    verdict->fault =
        batch_recompress(work, verdict, view_of(records.data, verdict->size_bytes), &sink);
    take_rebuilt(&sink, out);
}

void batch_prepare(struct compress_work *work,
                   const struct batch_rules *rules,
                   struct view records,
                   struct batch_prepared *out)
{
    out->verdict.errors = NULL;
    out->rebuilt = NULL;
    out->empty = false;
    if (is_message_set(rules, records))
        prepare_message_set(work, rules, records, out);
    else
        prepare_batch(work, rules, records, out);
    if (!work->over_budget) return;
    batch_prepared_free(work->mem, out);
    *out = (struct batch_prepared){.verdict.fault = RECORD_MEMORY};
}

void batch_prepared_free(struct mem *mem, struct batch_prepared *prepared)
{
    struct batch_verdict *verdict = &prepared->verdict;
    prepared->rebuilt = buf_release(prepared->rebuilt);
    if (verdict->errors == NULL) return;
    verdict->errors =
        mem_put(mem, verdict->errors, (size_t)verdict->error_count * sizeof(*verdict->errors));
}
