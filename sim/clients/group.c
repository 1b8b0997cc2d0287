/* group.c - see group.h. */
#include "sim/clients/group.h"

#include "gen/consumer_protocol_assignment.h"

/* Kafka's rule: Java's hash of the group id, modulo the number of partitions. */
static const struct ledger *find_offsets_partition(const struct group *group)
{
    static const char prefix[] = "__consumer_offsets-";
    const struct world *world = group->world;
    const struct ledger *ledgers[WORLD_PARTITIONS_MAX];
    uint32_t count = 0;
    uint32_t hash = 0;
    for (uint32_t i = 0; i < world->partition_count; i++)
        if (strncmp(world->partitions[i].ledger.name, prefix, strlen(prefix)) == 0)
            ledgers[count++] = &world->partitions[i].ledger;
    for (const char *at = group->membership.name; *at != '\0'; at++)
        hash = hash * 31 + (uint8_t)*at;
    return count == 0 ? NULL : ledgers[(hash & INT32_MAX) % count];
}

bool group_check_coordinator(struct group *group, int32_t node_id)
{
    struct world *world = group->world;
    if (world_is_single(world)) return true;
    if (group->offsets == NULL) group->offsets = find_offsets_partition(group);
    if (group->offsets == NULL) return false;
    if (group->leader_epoch != group->offsets->leader_epoch) {
        group->leader_epoch = group->offsets->leader_epoch;
        world->history.restarts++;
        world->history.restart_us = sim_now_us(world->sim);
        world->counts[COUNT_GROUP_FAILOVERS]++;
    }
    return ledger_is_leader(group->offsets, node_id);
}

bool group_mark(struct group *group,
                bool logs[HISTORY_LOGS_MAX],
                struct view name,
                struct uuid id,
                const int32_t *partitions,
                int32_t count)
{
    struct history *history = &group->world->history;
    int32_t topic = history_find_topic(history, name, id);
    if (topic < 0 && name.size == 0) return false;
    for (int32_t i = 0; i < count; i++) {
        int32_t log = history_find_log(history, name, id, partitions[i]);
        if (log >= 0) logs[log] = true;
    }
    return true;
}

bool group_decode(const struct wire_message *message,
                  struct arena *arena,
                  struct view bytes,
                  void *out)
{
    struct reader in = reader_of(bytes);
    int16_t version = (int16_t)reader_be16(&in);
    return in.fault == READER_OK && version >= 0 && version <= message->version_max &&
           wire_decode(&in, wire_form(message, version), arena, out);
}

bool group_read_assignment(struct group *group,
                           struct arena *arena,
                           struct view bytes,
                           bool logs[HISTORY_LOGS_MAX])
{
    struct consumer_protocol_assignment assignment;
    if (!group_decode(&wire_consumer_protocol_assignment, arena, bytes, &assignment)) return false;
    for (int32_t i = 0; i < assignment.assigned_partitions.count; i++) {
        const struct consumer_protocol_assignment_topic_partition *topic =
            &assignment.assigned_partitions.items[i];
        (void)group_mark(group, logs, topic->topic, (struct uuid){0}, topic->partitions.items,
                         topic->partitions.count);
    }
    return true;
}
