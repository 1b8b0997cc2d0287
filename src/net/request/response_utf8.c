/* response_utf8.c - valid UTF-8 in the responses of the admin APIs.
 *
 * Names are stored as clients sent them, because checking every string of every request would slow
 * down the frequent ones. The admin APIs show these names to other clients, and many clients
 * reject a whole response for one invalid string. */
#include "net/request/response_utf8.h"

#include "base/utf8_repair.h"
#include "wire/form.h"

/* The keys of the admin APIs, and of OffsetFetch. In the responses of the other APIs, a client or
 * another node must find the very bytes that it sent. */
static const bool repaired_apis[] = {
    [9] = true,  /* OffsetFetch */
    [15] = true, /* DescribeGroups */
    [16] = true, /* ListGroups */
    [19] = true, /* CreateTopics */
    [20] = true, /* DeleteTopics */
    [21] = true, /* DeleteRecords */
    [29] = true, /* DescribeAcls */
    [30] = true, /* CreateAcls */
    [31] = true, /* DeleteAcls */
    [32] = true, /* DescribeConfigs */
    [33] = true, /* AlterConfigs */
    [34] = true, /* AlterReplicaLogDirs */
    [35] = true, /* DescribeLogDirs */
    [37] = true, /* CreatePartitions */
    [38] = true, /* CreateDelegationToken */
    [41] = true, /* DescribeDelegationToken */
    [42] = true, /* DeleteGroups */
    [43] = true, /* ElectLeaders */
    [44] = true, /* IncrementalAlterConfigs */
    [45] = true, /* AlterPartitionReassignments */
    [46] = true, /* ListPartitionReassignments */
    [47] = true, /* OffsetDelete */
    [48] = true, /* DescribeClientQuotas */
    [49] = true, /* AlterClientQuotas */
    [50] = true, /* DescribeUserScramCredentials */
    [51] = true, /* AlterUserScramCredentials */
    [55] = true, /* DescribeQuorum */
    [57] = true, /* UpdateFeatures */
    [60] = true, /* DescribeCluster */
    [61] = true, /* DescribeProducers */
    [65] = true, /* DescribeTransactions */
    [66] = true, /* ListTransactions */
    [69] = true, /* ConsumerGroupDescribe */
    [74] = true, /* ListConfigResources */
    [75] = true, /* DescribeTopicPartitions */
    [77] = true, /* ShareGroupDescribe */
    [89] = true, /* StreamsGroupDescribe */
    [90] = true, /* DescribeShareGroupOffsets */
    [91] = true, /* AlterShareGroupOffsets */
    [92] = true, /* DeleteShareGroupOffsets */
};

/* A struct or an array that is copied before its first change: handlers may share theirs. */
struct block {
    struct arena *arena;
    const uint8_t *original;
    size_t size_bytes;
    uint8_t *copy;
};

static void block_set(struct block *block, size_t offset, const void *value, size_t size_bytes)
{
    if (block->copy == NULL) {
        block->copy = arena_take(block->arena, block->size_bytes);
        if (block->copy == NULL) return; /* The arena has failed. */
        memcpy(block->copy, block->original, block->size_bytes);
    }
    memcpy(block->copy + offset, value, size_bytes);
}

static void repair_struct(struct block *block, size_t offset, const struct wire_form *form);

static void repair_string(struct block *block, size_t offset)
{
    const struct view *text = (const void *)(block->original + offset);
    if (text->null || text->size == 0) return;
    struct view repaired = utf8_repair(block->arena, *text, INT16_MAX);
    if (repaired.data != text->data) block_set(block, offset, &repaired, sizeof(repaired));
}

/* The slot at `offset` points to `count` structs of `form`, or to strings if that is NULL. */
static void repair_items(struct block *block,
                         size_t offset,
                         int32_t count,
                         const struct wire_form *form)
{
    struct block items = {.arena = block->arena};
    memcpy(&items.original, block->original + offset, sizeof(items.original));
    if (items.original == NULL || count <= 0) return;
    size_t item_bytes = form != NULL ? wire_form_shape(form)->size_bytes : sizeof(struct view);
    items.size_bytes = (size_t)count * item_bytes;
    for (size_t at = 0; at < items.size_bytes; at += item_bytes) {
        if (form != NULL)
            repair_struct(&items, at, form);
        else
            repair_string(&items, at);
    }
    if (items.copy != NULL) block_set(block, offset, &items.copy, sizeof(items.copy));
}

static int32_t array_count(const struct block *block, size_t offset)
{
    _Static_assert(offsetof(struct wire_array, items) == 0, "repair_items takes an array's slot");
    const struct wire_array *array = (const void *)(block->original + offset);
    return array->count;
}

static void repair_field(struct block *block, size_t struct_offset, const struct wire_op *op)
{
    size_t at = struct_offset + op->offset;
    switch (op->code) {
    case WIRE_OP_STRING: repair_string(block, at); break;
    case WIRE_OP_STRUCT: repair_struct(block, at, wire_op_form(op)); break;
    case WIRE_OP_STRUCT_OR_NULL: repair_items(block, at, 1, wire_op_form(op)); break;
    case WIRE_OP_ARRAY_STRUCT:
        repair_items(block, at, array_count(block, at), wire_op_form(op));
        break;
    case WIRE_OP_ARRAY_STRING:
        if (op->type == WIRE_STRING) repair_items(block, at, array_count(block, at), NULL);
        break;
    default: break;
    }
}

static void repair_struct(struct block *block, size_t offset, const struct wire_form *form)
{
    for (uint32_t i = form->absent_count; i < form->op_count; i++)
        repair_field(block, offset, &wire_form_ops(form)[i]);
    for (uint32_t i = 0; i < form->tagged_count; i++)
        repair_field(block, offset, &wire_form_tagged(form)[i].op);
}

const void *response_utf8_repair(struct request *request, const void *response)
{
    size_t key = (size_t)request->api->key;
    if (key >= sizeof(repaired_apis) || !repaired_apis[key]) return response;
    const struct wire_message *message = request->api->response;
    struct block block = {&request->arena, response, message->size_bytes, NULL};
    repair_struct(&block, 0, wire_form(message, request->version));
    if (request->arena.failed) return NULL;
    return block.copy != NULL ? block.copy : response;
}
