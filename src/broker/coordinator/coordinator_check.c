/* coordinator_check.c - check a client's batch by loading it into an empty machine. */
#include <errno.h>

#include "broker/coordinator/coordinator_inside.h"
#include "broker/replica/replica.h"
#include "record/batch.h"

/* A record can cost as much as the state that earlier ones have built. */
#define RECORDS_PER_MACHINE 32

struct check {
    const struct coordinator_type *type;
    struct node *node;
    void *machine; /* May be NULL. */
    struct arena scratch;
    const char *problem; /* Set with -EBADMSG. */
};

static int refuse(struct check *check, const char *problem)
{
    check->problem = problem;
    return -EBADMSG;
}

static void drop_machine(struct check *check)
{
    while (check->machine != NULL)
        if (check->type->unload(check->machine)) check->machine = NULL;
}

static int load_records(struct check *check, struct record_iter *iter)
{
    struct record record;
    for (int32_t previous = -1; record_next(iter, &record); previous = record.offset_delta) {
        slice_spend(check->node->shard, 2 + record.bytes.size / 64);
        if (record.at + record.bytes.size > iter->body_bytes_max)
            return refuse(check, "its decompressed records exceed max.message.bytes");
        if (!batch_delta_follows(iter->header, previous, record.offset_delta))
            return refuse(check, "its records have wrong offset deltas");
        if (record.offset_delta % RECORDS_PER_MACHINE == 0) drop_machine(check);
        if (check->machine == NULL) check->machine = check->type->create(check->node, NULL);
        if (check->machine == NULL) return -ENOMEM;
        struct coordinator_record loaded = {
            .offset = record.offset, .producer_id = -1, .key = record.key, .value = record.value};
        arena_reset(&check->scratch);
        int result = check->type->load(check->machine, &check->scratch, &loaded);
        if (result == -EBADMSG) return refuse(check, "a record has an invalid key or value");
        if (result != 0) return result;
    }
    if (iter->fault == RECORD_OK) return 0;
    if (iter->fault == RECORD_MEMORY) return -ENOMEM;
    return refuse(check, iter->fault == RECORD_BODY_LIMIT
                             ? "a decompressed record exceeds max.message.bytes"
                             : record_fault_text(iter->fault));
}

int coordinator_check_batch(struct replica *replica, struct view batch, const char **problem)
{
    struct node *node = replica->node;
    const struct coordinator *c = coordinator_of_topic(node, log_topic(replica->log));
    struct batch_header header;
    enum record_fault fault = batch_header_load(batch, &header);
    assert(c != NULL && fault == RECORD_OK);
    if (header.attributes & BATCH_TRANSACTIONAL) {
        *problem = "it is transactional"; /* No marker would follow. */
        return -EBADMSG;
    }
    struct check check = {.type = c->type, .node = node};
    struct batch_rules rules;
    struct compress_work work;
    struct record_iter iter;
    log_batch_rules(replica->log, &(struct log_append){.origin = LOG_CLIENT}, &rules);
    arena_init(&check.scratch, node->mem, 0);
    compress_work_init(&work, node->mem);
    record_iter_begin(&iter, &work, &header, batch);
    iter.body_bytes_max = rules.message_bytes_max;
    int result = load_records(&check, &iter);
    (void)record_iter_end(&iter);
    compress_work_free(&work);
    arena_free(&check.scratch);
    drop_machine(&check);
    *problem = check.problem;
    return result;
}
