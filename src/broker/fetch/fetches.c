/* fetches.c - see fetches.h. */
#include "broker/fetch/fetches.h"

#include "broker/fetch/fetch.h"

struct fetches *fetches_new(struct node *node)
{
    struct fetches *fetches = mem_get(node->mem, sizeof(*fetches));
    if (fetches == NULL) return NULL;
    int64_t slots = broker_setting_number(node, "max.incremental.fetch.session.cache.slots");
    struct fetch_session_owners owners = {node->index, node->count, (uint32_t)slots,
                                          node->process->pooled_fetch_sessions};
    fetch_sessions_init(&fetches->sessions, node->mem, owners, io_random(node->io, IO_RANDOM_HASH));
    fetches->max_bytes.name = "fetch.max.bytes";
    fetches->rack_aware =
        view_is(broker_setting(node, VIEW("replica.selector.class")), FETCHES_RACK_SELECTOR);
    list_init(&fetches->due);
    return fetches;
}

void fetches_free(struct node *node, struct fetches *fetches)
{
    if (fetches == NULL) return;
    assert(list_empty(&fetches->due));
    fetch_sessions_free(&fetches->sessions);
    mem_put(node->mem, fetches, sizeof(*fetches));
}

void fetches_stop(struct node *node)
{
    map_foreach (entry, &node->fetches->sessions.by_id)
        fetch_session_activate_all(container_of(entry, struct fetch_session, node));
}

bool fetches_due(const struct node *node)
{
    return !list_empty(&node->fetches->due);
}

void fetches_resume(struct node *node)
{
    for (struct list *link; (link = list_pop(&node->fetches->due)) != NULL;)
        fetch_resume(container_of(link, struct fetch, due));
}
