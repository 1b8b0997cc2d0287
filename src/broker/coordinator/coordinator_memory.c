/* coordinator_memory.c - keep the state that clients create from taking all of dohle.memory.max.
 *
 * A record is appended before it is applied. If it does not fit then, its partition is loaded
 * again, which needs still more memory. So growth is refused earlier, while there is room to serve
 * the existing groups, to delete others and to restart. */
#include "broker/coordinator/coordinator_inside.h"

struct mem *coordinator_mem(struct node *node)
{
    return &node->process->coordinator_memory.mem;
}

bool coordinator_may_grow(struct node *node, enum coordinator_growth growth)
{
    uint64_t eighth_bytes = node->mem->limit_bytes / 8;
    uint64_t eighths = growth == COORDINATOR_NEW_ID ? 6 : 7;
    /* A node that is full of partitions must still accept a few groups. */
    if (eighth_bytes == 0 || mem_used(coordinator_mem(node)) < eighth_bytes ||
        mem_used(node->mem) < eighths * eighth_bytes)
        return true;
    uint32_t dropped;
    char note[SAY_DROPPED_NOTE_BYTES];
    if (say_allowed(&node->coordinator->growth_refusals, io_now_ms(node->io), &dropped))
        say(node->say, SAY_WARN, SAY_IN_GROUP,
            "a new %s was refused, because memory is short and groups and transactions take %llu MiB; "
            "remove unused groups with `dohle group delete`, or raise dohle.memory.max%s",
            growth == COORDINATOR_NEW_ID ? "group or transactional id" : "group member",
            (unsigned long long)(mem_used(coordinator_mem(node)) >> 20),
            say_dropped_note(dropped, note));
    return false;
}
