/* peer_table.c - see peer_table.h. */
#include "net/client/peer_table.h"

#include <errno.h>

#define RECORDS_MAX 1024U

struct entry {
    struct list link;
    uint16_t port;
    char host[IO_HOST_BYTES];
    struct io_lookup *lookup; /* Number record.started, or NULL if that has ended. */
    struct peer_record record;
};

static struct peer_table *lock(struct shard *shard)
{
    struct peer_table *table = shard->peers[0]->peer_table;
    pthread_mutex_lock(&table->lock);
    return table;
}

static void drop_oldest(struct shard *shard, struct peer_table *table)
{
    assert(table->count > 0);
    struct entry *entry = container_of(list_pop(&table->records), struct entry, link);
    table->count--;
    (void)io_resolve_free(shard->io, entry->lookup);
    mem_put(shard->mem, entry, sizeof(*entry));
}

void peer_table_init(struct shard *shard)
{
    pthread_mutex_init(&shard->peer_table->lock, NULL);
    list_init(&shard->peer_table->records);
}

void peer_table_free(struct shard *shard)
{
    while (shard->peer_table->count > 0)
        drop_oldest(shard, shard->peer_table);
    pthread_mutex_destroy(&shard->peer_table->lock);
}

static void end_lookup(struct peer_record *record, int error)
{
    assert(record->resolved <= record->ended && record->ended < record->started);
    record->ended = record->started;
    record->error = error;
    if (error == 0) record->resolved = record->started;
}

static void poll_lookup(struct io *io, struct entry *entry)
{
    struct io_addresses found;
    if (entry->lookup == NULL) return;
    int result = io_resolve_result(io, entry->lookup, &found);
    if (result == -EINPROGRESS) return;
    if (result == 0) entry->record.addresses = found;
    entry->lookup = io_resolve_free(io, entry->lookup);
    end_lookup(&entry->record, result);
}

static void start_lookup(struct io *io, struct peer_table *table, struct entry *entry)
{
    entry->record.started = ++table->lookups;
    entry->record.started_ms = io_now_ms(io);
    int result = io_resolve(io, entry->host, &entry->lookup);
    if (result != 0) end_lookup(&entry->record, result);
    poll_lookup(io, entry); /* A numeric address is ready at once. */
}

/* Finds or creates the entry. NULL: no memory, or the name is too long to be a host's. */
static struct entry *entry_of(struct shard *shard,
                              struct peer_table *table,
                              const struct net_endpoint *endpoint)
{
    if (endpoint->host.size == 0 || endpoint->host.size >= IO_HOST_BYTES) return NULL;
    list_foreach (link, &table->records) {
        struct entry *entry = container_of(link, struct entry, link);
        if (entry->port != endpoint->port || !view_is(endpoint->host, entry->host)) continue;
        list_remove(link);
        list_append(&table->records, link);
        return entry;
    }
    struct entry *entry = mem_get(shard->mem, sizeof(*entry));
    if (entry == NULL) return NULL;
    if (table->count == RECORDS_MAX) drop_oldest(shard, table);
    entry->port = endpoint->port;
    memcpy(entry->host, endpoint->host.data, endpoint->host.size);
    list_init(&entry->link);
    list_append(&table->records, &entry->link);
    table->count++;
    return entry;
}

struct peer_record peer_table_refresh(struct shard *shard,
                                      const struct net_endpoint *endpoint,
                                      int64_t max_age_ms)
{
    struct peer_record copy = {.error = -ENOMEM};
    struct peer_table *table = lock(shard);
    struct entry *entry = entry_of(shard, table, endpoint);
    if (entry != NULL) {
        poll_lookup(shard->io, entry);
        /* Another shard may have read the clock later. */
        int64_t age_ms = MAX(io_now_ms(shard->io) - entry->record.started_ms, 0);
        if (entry->lookup == NULL && (entry->record.started == 0 || age_ms >= max_age_ms))
            start_lookup(shard->io, table, entry);
        copy = entry->record;
    }
    pthread_mutex_unlock(&table->lock);
    return copy;
}

void peer_table_set_working(struct shard *shard,
                            const struct net_endpoint *endpoint,
                            const struct io_address *address)
{
    struct peer_table *table = lock(shard);
    struct entry *entry = entry_of(shard, table, endpoint);
    if (entry != NULL) entry->record.working = *address;
    pthread_mutex_unlock(&table->lock);
}
