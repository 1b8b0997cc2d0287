/* group_admin.c - looking at groups and deleting them: DescribeGroups, ConsumerGroupDescribe,
 * ListGroups, DeleteGroups.
 *
 * Each may touch many coordinator partitions. The response is built in slices, every part of it is
 * deferred by its partition, and the last part to be released sends it. */
#include "broker/broker.h"
#include "broker/coordinator/coordinator_listing.h"
#include "broker/group/group_coordinator.h"
#include "broker/group/group_share.h"
#include "broker/group/group_timeline.h"
#include "broker/group/hash_order.h"
#include "broker/group/streams_topics.h"
#include "broker/security/auth.h"
#include "core/consumer_group/consumer_group.h"
#include "core/names.h"
#include "core/share_group/share_group.h"
#include "gen/consumer_group_describe_request.h"
#include "gen/consumer_group_describe_response.h"
#include "gen/delete_groups_request.h"
#include "gen/delete_groups_response.h"
#include "gen/describe_groups_request.h"
#include "gen/describe_groups_response.h"
#include "gen/list_groups_request.h"
#include "gen/list_groups_response.h"
#include "gen/share_group_describe_request.h"
#include "gen/share_group_describe_response.h"
#include "gen/streams_group_describe_request.h"
#include "gen/streams_group_describe_response.h"
#include "net/subrequest.h"

/* An answer of several partitions. */
struct gather {
    struct request *request;
    void *response;
    uint32_t pending; /* Parts that are held, and one for who is still adding. */
    struct gather_part *parts;
    void *items; /* One for each part. */
    /* Work on part `at`, of `count`. False: call it again for the same part. */
    bool (*fill)(struct gather *gather, size_t at);
    size_t next, count;
    struct names seen; /* DeleteGroups: to skip duplicates. */
    bool resumes; /* DeleteGroups: part `next` has begun, so it goes on whatever the ACLs say. */
    const struct describer *describer;
    const struct view *group_ids; /* To describe. */
    bool include_operations;
};

struct gather_part {
    struct coordinator_hold hold;
    struct gather *gather;
    /* The part's answer fails. */
    void (*fail)(struct gather_part *part, enum kafka_error error);
    void *out;
};

static void gather_less(struct gather *gather)
{
    if (--gather->pending == 0) request_reply_owned(gather->request, gather->response);
}

static void gather_some(struct request *request)
{
    struct gather *gather = request->parked;
    bool describes = gather->describer != NULL || request->api->key == API_DESCRIBE_GROUPS;
    while (gather->next < gather->count) {
        if (request_yield_if_due(request, gather_some)) return;
        if (describes && !subrequest_limit_memory(request)) break; /* Closes the connection. */
        size_t bytes_before = request->arena.used_bytes;
        if (gather->fill(gather, gather->next)) gather->next++;
        slice_spend(request->shard, 1 + (request->arena.used_bytes - bytes_before) / 256);
    }
    if (request->api->key == API_DELETE_GROUPS) request_applied(request);
    gather_less(gather);
}

static void gather_run(struct gather *gather, bool (*fill)(struct gather *gather, size_t at))
{
    gather->fill = fill;
    gather->request->parked = gather;
    gather_some(gather->request);
}

static void gather_done(struct coordinator_hold *hold, enum kafka_error error)
{
    struct gather_part *part = container_of(hold, struct gather_part, hold);
    if (error != KAFKA_NONE) {
        request_error(part->gather->request, (int16_t)error);
        part->fail(part, error);
    }
    gather_less(part->gather);
}

static struct coordinator_hold *gather_defer(struct gather_part *part)
{
    part->gather->pending++;
    part->hold.done = gather_done;
    return &part->hold;
}

static void gather_hold(struct gather_part *part, struct coordinator_part *at)
{
    coordinator_hold(at, gather_defer(part));
}

/* Set up part number `at`, which is to fill `out`. */
static struct gather_part *gather_part(struct gather *gather,
                                       size_t at,
                                       void (*fail)(struct gather_part *part,
                                                    enum kafka_error error),
                                       void *out)
{
    gather->parts[at] = (struct gather_part){.gather = gather, .fail = fail, .out = out};
    return &gather->parts[at];
}

static struct gather *gather_new(struct request *request)
{
    struct gather *gather = broker_array(request, 1, sizeof(*gather));
    if (gather == NULL) return NULL;
    gather->request = request;
    gather->response = request_response(request);
    gather->pending = 1;
    return gather->response == NULL ? NULL : gather;
}

static void gather_no_memory(struct request *request)
{
    request_close(request, "out of memory for the response");
}

/* An answer with an item of `item_bytes` for each of `count` things that are asked for. NULL: the
 * request was closed for want of memory. */
static struct gather *gather_begin(struct request *request, size_t count, size_t item_bytes)
{
    struct gather *gather = gather_new(request);
    if (gather != NULL) {
        /* Not zeroed: the pages of a large response are first touched slice by slice. */
        gather->count = count;
        gather->items = arena_take(&request->arena, count * item_bytes);
        gather->parts = arena_take(&request->arena, count * sizeof(gather->parts[0]));
        if (count == 0 || (gather->items != NULL && gather->parts != NULL)) return gather;
    }
    gather_no_memory(request);
    return NULL;
}

/* ---- DescribeGroups -------------------------------------------------------------------------- */

static void describe_fail(struct gather_part *part, enum kafka_error error)
{
    struct describe_groups_response_described_group *out = part->out;
    struct view id = out->group_id;
    wire_struct_defaults(&wire_describe_groups_response_described_group_shape, out);
    out->group_id = id;
    out->error_code = (int16_t)error;
}

/* False: out of memory. */
static bool describe_group_or_timeline(struct request *request,
                                       const struct groups *groups,
                                       struct describe_groups_response_described_group *out)
{
    const struct describe_groups_request *in = request->message;
    struct reader members;
    if (!group_timeline_request_find(in->tags, &members))
        return classic_group_describe(groups, &request->arena, request->version, out);
    out->tags = group_timeline_describe(request, groups, out->group_id, members);
    return !out->tags.null;
}

static void describe_one(struct request *request, struct gather_part *item)
{
    const struct describe_groups_request *in = request->message;
    struct describe_groups_response_described_group *out = item->out;
    struct coordinator_part *part;
    enum kafka_error error = group_coordinator_find(node_of(request->shard), out->group_id, &part);
    if (!auth_allows(request, AUTH_DESCRIBE, AUTH_GROUP, out->group_id))
        error = KAFKA_GROUP_AUTHORIZATION_FAILED;
    if (error == KAFKA_NONE &&
        !describe_group_or_timeline(request, group_coordinator_groups(part), out))
        error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (error == KAFKA_NONE) {
        if (out->error_code != KAFKA_NONE)
            request_error(request, out->error_code);
        else if (in->include_authorized_operations)
            out->authorized_operations = auth_operations(request, AUTH_GROUP, out->group_id);
        gather_hold(item, part);
        return;
    }
    request_error(request, (int16_t)error);
    describe_fail(item, error);
}

static bool describe_fill(struct gather *gather, size_t at)
{
    const struct describe_groups_request *in = gather->request->message;
    struct describe_groups_response_described_group *items = gather->items;
    wire_struct_defaults(&wire_describe_groups_response_described_group_shape, &items[at]);
    items[at].group_id = in->groups.items[at];
    describe_one(gather->request, gather_part(gather, at, describe_fail, &items[at]));
    return true;
}

void handle_describe_groups(struct shard *shard, struct request *request)
{
    const struct describe_groups_request *in = request->message;
    size_t count = (size_t)MAX(in->groups.count, 0);
    (void)shard;
    struct gather *gather =
        gather_begin(request, count, sizeof(struct describe_groups_response_described_group));
    if (gather == NULL) return;
    struct describe_groups_response_described_group *items = gather->items;
    struct describe_groups_response *out = gather->response;
    out->groups.items = items;
    out->groups.count = (int32_t)count;
    gather_run(gather, describe_fill);
}

/* ---- ConsumerGroupDescribe, ShareGroupDescribe, StreamsGroupDescribe ------------------------- */

/* The entry for one group in the response of such an API. */
struct describer {
    enum kafka_error (*describe)(struct request *request, const struct groups *groups, void *entry);
    const struct wire_struct *shape;
    size_t size_bytes, id_at, error_at, message_at, operations_at;
};

#define ENTRY(type) struct type##_group_describe_response_described_group
#define DESCRIBER(type)                                                                            \
    {type##_describe,                                                                              \
     &wire_##type##_group_describe_response_described_group_shape,                                 \
     sizeof(ENTRY(type)),                                                                          \
     offsetof(ENTRY(type), group_id),                                                              \
     offsetof(ENTRY(type), error_code),                                                            \
     offsetof(ENTRY(type), error_message),                                                         \
     offsetof(ENTRY(type), authorized_operations)}

#define SORT_MEMBERS(request, group)                                                               \
    hash_order_sort(                                                                               \
        &(request)->arena,                                                                         \
        (struct hash_order_entries){(group)->members.items, (uint32_t)(group)->members.count,      \
                                    sizeof(*(group)->members.items),                               \
                                    offsetof(typeof(*(group)->members.items), member_id)},         \
        (uint32_t)(group)->members.count)

static void *entry_field(const struct gather_part *part, size_t at)
{
    return (uint8_t *)part->out + at;
}

/* Leave only the group id and the error in the entry. */
static void typed_reset(struct gather_part *part, enum kafka_error error)
{
    const struct gather *gather = part->gather;
    const struct describer *d = gather->describer;
    wire_struct_defaults(d->shape, part->out);
    *(struct view *)entry_field(part, d->id_at) = gather->group_ids[part - gather->parts];
    *(int16_t *)entry_field(part, d->error_at) = (int16_t)error;
    if (error == KAFKA_TOPIC_AUTHORIZATION_FAILED)
        *(struct view *)entry_field(part, d->message_at) =
            VIEW("The group has described topic(s) that the client is not authorized to describe.");
}

static bool typed_fill(struct gather *gather, size_t at)
{
    struct request *request = gather->request;
    const struct describer *d = gather->describer;
    struct view id = gather->group_ids[at];
    struct gather_part *item =
        gather_part(gather, at, typed_reset, (uint8_t *)gather->items + at * d->size_bytes);
    const int16_t *code = entry_field(item, d->error_at);
    struct coordinator_part *part;
    enum kafka_error error = group_coordinator_find(node_of(request->shard), id, &part);
    if (id.size == 0) error = KAFKA_INVALID_GROUP_ID;
    if (!auth_allows(request, AUTH_DESCRIBE, AUTH_GROUP, id))
        error = KAFKA_GROUP_AUTHORIZATION_FAILED;
    typed_reset(item, KAFKA_NONE);
    if (error == KAFKA_NONE)
        error = d->describe(request, group_coordinator_groups(part), item->out);
    if (error != KAFKA_NONE) typed_reset(item, error);
    if (*code != KAFKA_NONE)
        request_error(request, *code);
    else if (gather->include_operations)
        *(int32_t *)entry_field(item, d->operations_at) = auth_operations(request, AUTH_GROUP, id);
    if (error == KAFKA_NONE) gather_hold(item, part);
    return true;
}

static struct gather *typed_begin(struct request *request,
                                  const struct describer *describer,
                                  const struct view *ids,
                                  int32_t count)
{
    struct gather *gather = gather_begin(request, (size_t)MAX(count, 0), describer->size_bytes);
    if (gather == NULL) return NULL;
    gather->describer = describer;
    gather->group_ids = ids;
    return gather;
}

static bool consumer_topics_allowed(
    struct request *request,
    const struct consumer_group_describe_response_assignment *assignment)
{
    for (int32_t i = 0; i < assignment->topic_partitions.count; i++)
        if (!auth_allows(request, AUTH_DESCRIBE, AUTH_TOPIC,
                         assignment->topic_partitions.items[i].topic_name))
            return false;
    return true;
}

/* Whoever may not see one of its assigned topics sees nothing of the group. */
static bool consumer_allowed(struct request *request,
                             const struct consumer_group_describe_response_described_group *group)
{
    for (int32_t m = 0; m < group->members.count; m++) {
        const struct consumer_group_describe_response_member *member = &group->members.items[m];
        if (!consumer_topics_allowed(request, &member->assignment) ||
            !consumer_topics_allowed(request, &member->target_assignment))
            return false;
    }
    return true;
}

static enum kafka_error consumer_describe(struct request *request,
                                          const struct groups *groups,
                                          void *entry)
{
    struct consumer_group_describe_response_described_group *out = entry;
    if (!consumer_group_describe(groups, &request->arena, out))
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    SORT_MEMBERS(request, out);
    return consumer_allowed(request, entry) ? KAFKA_NONE : KAFKA_TOPIC_AUTHORIZATION_FAILED;
}

void handle_consumer_group_describe(struct shard *shard, struct request *request)
{
    static const struct describer describer = DESCRIBER(consumer);
    const struct consumer_group_describe_request *in = request->message;
    struct gather *gather =
        typed_begin(request, &describer, in->group_ids.items, in->group_ids.count);
    if (gather == NULL) return;
    struct consumer_group_describe_response *out = gather->response;
    out->groups.items = gather->items;
    out->groups.count = (int32_t)gather->count;
    gather->include_operations = in->include_authorized_operations;
    gather_run(gather, typed_fill);
}

static enum kafka_error share_describe(struct request *request,
                                       const struct groups *groups,
                                       void *entry)
{
    struct share_group_describe_response_described_group *out = entry;
    if (!share_group_describe(groups, &request->arena, out)) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    SORT_MEMBERS(request, out);
    for (int32_t m = 0; m < out->members.count; m++) {
        const struct share_group_describe_response_assignment *of =
            &out->members.items[m].assignment;
        for (int32_t i = 0; i < of->topic_partitions.count; i++)
            if (!auth_allows(request, AUTH_DESCRIBE, AUTH_TOPIC,
                             of->topic_partitions.items[i].topic_name))
                return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    }
    return KAFKA_NONE;
}

void handle_share_group_describe(struct shard *shard, struct request *request)
{
    static const struct describer describer = DESCRIBER(share);
    const struct share_group_describe_request *in = request->message;
    struct gather *gather =
        typed_begin(request, &describer, in->group_ids.items, in->group_ids.count);
    if (gather == NULL) return;
    struct share_group_describe_response *out = gather->response;
    out->groups.items = gather->items;
    out->groups.count = (int32_t)gather->count;
    gather->include_operations = in->include_authorized_operations;
    gather_run(gather, typed_fill);
}

#define TOPOLOGY_DESCRIPTION_NOT_STORED 1

static enum kafka_error streams_describe(struct request *request,
                                         const struct groups *groups,
                                         void *entry)
{
    const struct streams_group_describe_request *in = request->message;
    struct streams_group_describe_response_described_group *out = entry;
    if (!streams_group_describe(groups, &request->arena, out))
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (out->error_code != KAFKA_NONE) return KAFKA_NONE;
    SORT_MEMBERS(request, out);
    if (request->version >= 1) out->assignor_name = VIEW("sticky");
    if (in->include_topology_description)
        out->topology_description_status = TOPOLOGY_DESCRIPTION_NOT_STORED;
    return streams_topics_visible(request, out) ? KAFKA_NONE : KAFKA_TOPIC_AUTHORIZATION_FAILED;
}

void handle_streams_group_describe(struct shard *shard, struct request *request)
{
    static const struct describer describer = DESCRIBER(streams);
    const struct streams_group_describe_request *in = request->message;
    struct gather *gather =
        typed_begin(request, &describer, in->group_ids.items, in->group_ids.count);
    if (gather == NULL) return;
    struct streams_group_describe_response *out = gather->response;
    out->groups.items = gather->items;
    out->groups.count = (int32_t)gather->count;
    gather->include_operations = in->include_authorized_operations;
    gather_run(gather, typed_fill);
}

/* ---- ListGroups ------------------------------------------------------------------------------ */

/* All cursors are opened when the request arrives, so the groups counted then are the most that
 * can be listed. */
struct listed_partition {
    struct coordinator_part *part; /* NULL: not led by this shard. */
    uint64_t generation;
    struct groups_cursor cursor;
    uint32_t listed; /* Its entries, which are the last of the response so far. */
};

static uint8_t lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c + 32) : c;
}

static bool same_word(struct view a, struct view b)
{
    while (a.size > 0 && (a.data[0] == ' ' || a.data[0] == '\t')) {
        a.data++;
        a.size--;
    }
    while (a.size > 0 && (a.data[a.size - 1] == ' ' || a.data[a.size - 1] == '\t'))
        a.size--;
    if (a.size != b.size) return false;
    for (uint32_t i = 0; i < a.size; i++)
        if (lower(a.data[i]) != lower(b.data[i])) return false;
    return true;
}

static bool filter_passes(const struct view *items, int32_t count, struct view word)
{
    for (int32_t i = 0; i < count; i++)
        if (same_word(items[i], word) ||
            (view_is(word, "NotReady") && same_word(items[i], VIEW("not_ready"))))
            return true;
    return count <= 0;
}

static void list_one(struct gather *gather, const struct group_listed *listed)
{
    const struct list_groups_request *in = gather->request->message;
    struct list_groups_response *out = gather->response;
    struct arena *arena = &gather->request->arena;
    slice_spend(gather->request->shard, ((uint64_t)MAX(in->states_filter.count, 0) +
                                         (uint64_t)MAX(in->types_filter.count, 0)) /
                                            64);
    if (!filter_passes(in->states_filter.items, in->states_filter.count, listed->state) ||
        !filter_passes(in->types_filter.items, in->types_filter.count, listed->type))
        return;
    if (!auth_probe(gather->request, AUTH_DESCRIBE, AUTH_CLUSTER, VIEW("kafka-cluster")) &&
        !auth_probe(gather->request, AUTH_DESCRIBE, AUTH_GROUP, listed->id))
        return;
    struct list_groups_response_listed_group *item = &out->groups.items[out->groups.count++];
    wire_struct_defaults(&wire_list_groups_response_listed_group_shape, item);
    item->group_id = arena_copy(arena, listed->id);
    item->protocol_type = arena_copy(arena, listed->protocol_type);
    item->group_state = listed->state;
    item->group_type = listed->type;
}

/* How many places the answer needs, and whether it can be given. */
static enum kafka_error list_count(struct coordinator *coordinator, uint32_t *parts, size_t *groups)
{
    if (coordinator == NULL) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    for (*parts = 0;; (*parts)++) {
        struct coordinator_part *part = coordinator_at(coordinator, *parts);
        enum kafka_error error = coordinator_listing_status(coordinator, part);
        if (error == KAFKA_NONE) *groups += groups_count(group_coordinator_groups(part));
        if (error != KAFKA_NONE && error != KAFKA_NOT_COORDINATOR) return error;
        if (part == NULL) return KAFKA_NONE;
    }
}

static void list_fail(struct gather_part *part, enum kafka_error error)
{
    struct list_groups_response *out = part->out;
    if (error == KAFKA_NOT_COORDINATOR) return; /* Its groups are another node's now. */
    out->error_code = (int16_t)error;
    out->groups.count = 0;
}

static void list_sort(struct gather *gather, const struct listed_partition *from)
{
    struct list_groups_response *out = gather->response;
    if (from->listed == 0) return;
    struct hash_order_entries entries = {
        .items = out->groups.items + out->groups.count - from->listed,
        .count = from->listed,
        .item_bytes = sizeof(*out->groups.items),
        .key_at = offsetof(struct list_groups_response_listed_group, group_id),
    };
    hash_order_sort(&gather->request->arena, entries,
                    (uint32_t)groups_count(group_coordinator_groups(from->part)));
}

/* One group of partition `at`. */
static bool list_fill(struct gather *gather, size_t at)
{
    struct listed_partition *from = (struct listed_partition *)gather->items + at;
    struct list_groups_response *out = gather->response;
    struct group_listed listed;
    if (from->part == NULL) return true;
    if (out->error_code == KAFKA_NONE && coordinator_generation(from->part) != from->generation) {
        /* The list would silently lack groups: have the client retry. */
        out->error_code = KAFKA_COORDINATOR_NOT_AVAILABLE;
        out->groups.count = 0;
        request_error(gather->request, out->error_code);
    }
    if (out->error_code == KAFKA_NONE && groups_list(&from->cursor, &listed)) {
        int32_t before = out->groups.count;
        list_one(gather, &listed);
        from->listed += (uint32_t)(out->groups.count - before);
        slice_spend(gather->request->shard,
                    groups_work_take(group_coordinator_groups(from->part)) / 16);
        return false;
    }
    groups_cursor_close(&from->cursor);
    if (out->error_code != KAFKA_NONE) return true;
    list_sort(gather, from);
    gather_hold(gather_part(gather, at, list_fail, out), from->part);
    return true;
}

void handle_list_groups(struct shard *shard, struct request *request)
{
    struct coordinator *coordinator = group_coordinator(node_of(shard));
    uint32_t part_count = 0;
    size_t group_count = 0;
    enum kafka_error error = list_count(coordinator, &part_count, &group_count);
    if (error != KAFKA_NONE) {
        request_error(request, (int16_t)error);
        group_count = part_count = 0;
    }
    struct gather *gather = gather_begin(request, part_count, sizeof(struct listed_partition));
    if (gather == NULL) return;
    struct listed_partition *partitions = gather->items;
    struct list_groups_response *out = gather->response;
    out->error_code = (int16_t)error;
    out->groups.items = arena_take(&request->arena, group_count * sizeof(*out->groups.items));
    if (request->arena.failed) {
        gather_no_memory(request);
        return;
    }
    for (uint32_t i = 0; i < part_count; i++) {
        struct coordinator_part *part = coordinator_at(coordinator, i);
        partitions[i].part = coordinator_status(part) == KAFKA_NONE ? part : NULL;
        if (partitions[i].part == NULL) continue;
        partitions[i].generation = coordinator_generation(part);
        partitions[i].listed = 0;
        groups_cursor_open(group_coordinator_groups(part), &partitions[i].cursor);
    }
    gather_run(gather, list_fill);
}

/* ---- DeleteGroups ---------------------------------------------------------------------------- */

static void delete_fail(struct gather_part *part, enum kafka_error error)
{
    struct delete_groups_response_deletable_group_result *out = part->out;
    out->error_code = (int16_t)error;
}

static bool delete_step(struct request *request, struct gather_part *item, bool resumes);

static void share_state_deleted(struct group_share_change *change, enum kafka_error error)
{
    struct gather_part *item = change->context;
    if (error == KAFKA_NONE) error = (enum kafka_error)change->bulk.error;
    for (bool done = error != KAFKA_NONE, resumes = false; !done; resumes = true)
        done = delete_step(item->gather->request, item, resumes);
    gather_done(&item->hold, error);
}

/* One batch of tombstones. False: the group has more offsets than a batch holds. */
static bool delete_step(struct request *request, struct gather_part *item, bool resumes)
{
    struct delete_groups_response_deletable_group_result *out = item->out;
    struct coordinator_part *part;
    enum kafka_error error = group_coordinator_find(node_of(request->shard), out->group_id, &part);
    if (!resumes && !auth_allows(request, AUTH_DELETE, AUTH_GROUP, out->group_id))
        error = KAFKA_GROUP_AUTHORIZATION_FAILED;
    struct group_share_change *change =
        error == KAFKA_NONE ? group_share_deletion(part, out->group_id, &error) : NULL;
    if (change != NULL) {
        item->gather->pending++;
        request->exclusive = true; /* The group is deleted after its share state. */
        change->done = share_state_deleted;
        change->context = item;
        group_share_start(change, KAFKA_NONE);
        return true;
    }
    if (error == KAFKA_NONE) {
        struct step step;
        coordinator_step(part, &step, NULL);
        enum step_result result =
            group_delete(group_coordinator_groups(part), &step, out->group_id, &error);
        if (result == STEP_E_MEMORY) error = KAFKA_COORDINATOR_NOT_AVAILABLE;
        if (error == KAFKA_NONE) error = coordinator_commit(part, &step);
        if (error == KAFKA_NONE && result == STEP_MORE) return false;
    }
    out->error_code = (int16_t)error;
    if (error == KAFKA_NONE)
        gather_hold(item, part);
    else
        group_fail(part, gather_defer(item), error);
    return true;
}

static bool delete_fill(struct gather *gather, size_t at)
{
    const struct delete_groups_request *in = gather->request->message;
    struct delete_groups_response *out = gather->response;
    struct delete_groups_response_deletable_group_result *item =
        &out->results.items[out->results.count];
    struct view id = in->groups_names.items[at];
    if (names_place(&gather->seen, id) != NAMES_NONE) return true;
    wire_struct_defaults(&wire_delete_groups_response_deletable_group_result_shape, item);
    item->group_id = id;
    gather->resumes =
        !delete_step(gather->request, gather_part(gather, at, delete_fail, item), gather->resumes);
    if (gather->resumes) return false;
    (void)names_see(&gather->seen, id);
    out->results.count++;
    return true;
}

void handle_delete_groups(struct shard *shard, struct request *request)
{
    const struct delete_groups_request *in = request->message;
    size_t count = (size_t)MAX(in->groups_names.count, 0);
    struct gather *gather =
        gather_begin(request, count, sizeof(struct delete_groups_response_deletable_group_result));
    if (gather == NULL) return;
    if (!names_init(&gather->seen, &request->arena, (uint32_t)count,
                    io_random(node_of(shard)->io, IO_RANDOM_HASH))) {
        gather_no_memory(request);
        return;
    }
    struct delete_groups_response_deletable_group_result *items = gather->items;
    struct delete_groups_response *out = gather->response;
    out->results.items = items;
    gather_run(gather, delete_fill);
}
