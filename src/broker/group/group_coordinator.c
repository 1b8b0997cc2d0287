/* group_coordinator.c - see group_coordinator.h. */
#include "broker/group/group_coordinator.h"

int group_coordinator_open(struct node *node)
{
    return coordinator_open(node);
}
