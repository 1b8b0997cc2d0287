/* consumer_protocol.c - any bytes as a classic consumer's subscription and as its assignment.
 *
 * Checked beside the sanitizers: the classic coordinator, the conversion of groups and the commands
 * read the same topics and partitions, an assignment survives a round trip, and the memory is
 * proportional to the input. */
#include "core/group_conversion/consumer_protocol.h"

#include <stdlib.h>

#include "core/classic_group/classic_internal.h"
#include "core/metadata/image.h"
#include "fuzz.h"
#include "gen/topic_record.h"
#include "sys/memory.h"

/* The coordinator has a struct of the same name. */
#define group_member described_member
#include "admin/tasks/group.h"
#undef group_member

#define MEMORY_PER_BYTE   64
#define MEMORY_BASE_BYTES 65536
#define EPOCH             7

static const char *const topics[] = {"a", "b", "orders"};
static struct mem image_mem;
static struct image *image;

static void set_up(void)
{
    memory_init(&image_mem, 0);
    image = image_new(&image_mem, 1);
    assert(image != NULL);
    for (uint32_t i = 0; i < ARRAY_SIZE(topics); i++) {
        struct topic_record topic = {.name = view_of_string(topics[i]),
                                     .topic_id.bytes = {(uint8_t)(9 - i)}};
        struct step_record record = {
            .value = {.message = &wire_topic_record, .value = &topic}
        };
        assert(image_apply(image, &record, i, i) == IMAGE_OK);
    }
}

/* What a classic group with one member tells OffsetDelete and the expiry of offsets. */
static bool coordinator_subscribes(struct view metadata, struct view topic)
{
    static struct groups groups;
    struct classic_group group = {
        .base = {.type = &classic_group_type,
                 .groups = &groups,
                 .protocol_type = VIEW("consumer"),
                 .members.count = 1},
        .protocol = VIEW("range")
    };
    struct classic_member member = {
        .base.group = &group.base,
        .protocols = malloc(sizeof(struct classic_protocols) + sizeof(classic_protocol))};
    assert(member.protocols != NULL);
    member.protocols->count = 1;
    member.protocols->items[0] = (classic_protocol){.name = group.protocol, .metadata = metadata};
    list_init(&group.base.member_list);
    list_append(&group.base.member_list, &member.base.link);
    bool subscribes = classic_subscribed(&group.base, topic);
    free(member.protocols);
    return subscribes;
}

static void check_sorted(const struct partition_set *set)
{
    for (uint32_t i = 1; i < set->count; i++)
        assert(partition_compare(&set->items[i - 1], &set->items[i]) < 0);
}

static void try_subscription(struct arena *arena, struct view bytes)
{
    struct consumer_subscription subscription;
    enum consumer_protocol_result result =
        consumer_protocol_subscription(arena, image, bytes, &subscription);
    assert(result == CONSUMER_PROTOCOL_OK || result == CONSUMER_PROTOCOL_E_FAULT);
    for (uint32_t i = 1; i < subscription.topic_count; i++)
        assert(view_compare(subscription.topics[i - 1], subscription.topics[i]) < 0);
    check_sorted(&subscription.owned);
    for (size_t t = 0; t < ARRAY_SIZE(topics); t++) {
        bool is_listed = false;
        for (uint32_t i = 0; i < subscription.topic_count; i++)
            is_listed = is_listed || view_is(subscription.topics[i], topics[t]);
        assert(coordinator_subscribes(bytes, view_of_string(topics[t])) == is_listed ||
               result != CONSUMER_PROTOCOL_OK);
    }
}

static void add_partition(void *context, struct view name, int32_t partition)
{
    struct partition_set *set = context;
    const struct image_topic *topic = image_topic(image, name);
    if (topic != NULL && partition >= 0 && (uint32_t)partition < IMAGE_PARTITIONS_MAX)
        set->items[set->count++] = (struct partition_item){topic->id, partition, EPOCH};
}

static void try_assignment(struct talk *talk, struct view bytes)
{
    struct arena *arena = &talk->arena;
    struct partition_set assigned;
    struct partition_set shown;
    struct partition_set again;
    assert(partition_set_room(&shown, arena, bytes.size / sizeof(int32_t)));
    group_each_partition(talk, &(struct described_member){.assignment = bytes}, add_partition,
                         &shown);
    partition_set_sort(&shown);
    enum consumer_protocol_result result =
        consumer_protocol_assignment(arena, image, bytes, EPOCH, &assigned);
    assert(result != CONSUMER_PROTOCOL_E_MEMORY);
    if (result != CONSUMER_PROTOCOL_OK) return;
    check_sorted(&assigned);
    assert(partition_set_same(&assigned, &shown));
    struct view written = consumer_protocol_assigned(arena, image, &assigned, bytes);
    assert(consumer_protocol_assignment(arena, image, written, EPOCH, &again) ==
           CONSUMER_PROTOCOL_OK);
    assert(partition_set_same(&assigned, &again));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct talk talk;
    struct mem mem;
    if (image == NULL) set_up();
    memory_init(&mem, 0);
    arena_init(&talk.arena, &mem, 0);
    try_subscription(&talk.arena, view_of(data, (uint32_t)size));
    try_assignment(&talk, view_of(data, (uint32_t)size));
    assert(mem_used(&mem) <= MEMORY_BASE_BYTES + size * MEMORY_PER_BYTE);
    arena_free(&talk.arena);
    return 0;
}
