/* fetches.c - see fetches.h. */
#include "broker/fetch/fetches.h"

#include "broker/fetch/fetch.h"
#include "broker/fetch/throttled.h"
#include "broker/fetch/time_cache.h"

struct fetches *fetches_new(struct node *node)
{
    struct fetches *fetches = mem_get(node->mem, sizeof(*fetches));
    if (fetches == NULL) return NULL;
    fetch_cache_init(&fetches->cache, node);
    list_init(&fetches->slices);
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
    assert(list_empty(&fetches->slices));
    fetch_cache_free(&fetches->cache);
    time_cache_free(node->mem, fetches->times);
    throttled_free(node->mem, fetches->throttled);
    mem_put(node->mem, fetches, sizeof(*fetches));
}

void fetches_stop(struct node *node)
{
    fetch_cache_close_all(node);
}

/* The partitions keep their waits, which still wake a fetch that is parked now. */
void fetches_reauthorize(struct node *node)
{
    list_foreach (at, &node->fetches->slices) {
        struct fetch_session_slice *slice = container_of(at, struct fetch_session_slice, link);
        list_foreach (link, &slice->idle)
            fetch_session_set_idle(container_of(link, struct fetch_partition, link), false);
        if (slice->part != NULL) slice->part->acls_changed = true;
        fetch_waker_notify(slice->session->waker, node, false);
    }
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
