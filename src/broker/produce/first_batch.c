/* first_batch.c - see first_batch.h. */
#include "broker/produce/first_batch.h"

#include "broker/broker.h"
#include "broker/produce/produce.h"
#include "broker/replica/replica.h"
#include "gen/errors.h"
#include "gen/produce_request.h"
#include "log/partition/producers_query.h"
#include "record/batch.h"

#define ENTRIES_MAX 16384u /* About 1.5 MB. The oldest makes room. */

/* How long an entry counts. If this node did not lead, the retry may have gone to another, so the
 * entry only has to outlast the batches that were already on their way. */
#define LEADER_EXPIRY_MS 300000
#define OTHER_EXPIRY_MS  30000

struct entry_key {
    uint64_t topic; /* A seeded hash of its id or its name. */
    int64_t producer_id;
    int64_t partition;
};

struct entry {
    struct map_node node;
    struct list link;
    struct entry_key key;
    int64_t until_ms;
    int32_t sequence;     /* The lowest that was refused. */
    int32_t leader_epoch; /* In which this node refused it as the leader, or -1. */
    int16_t producer_epoch;
};

void first_batch_init(struct first_batches *all, struct node *node)
{
    *all = (struct first_batches){.lock = PTHREAD_MUTEX_INITIALIZER};
    map_init(&all->entries, node->mem, io_random(node->io, IO_RANDOM_HASH));
    list_init(&all->by_age);
}

static void entry_free(struct first_batches *all, struct entry *entry)
{
    map_remove(&all->entries, &entry->node);
    list_remove(&entry->link);
    mem_put(all->entries.mem, entry, sizeof(*entry));
}

void first_batch_free(struct first_batches *all)
{
    list_foreach (link, &all->by_age)
        entry_free(all, container_of(link, struct entry, link));
    map_free(&all->entries);
}

static struct first_batches *table_of(const struct node *node)
{
    return &node->process->peers[0]->produces->first_batches;
}

/* False: the batch has no sequence number, or the log checks it. `leader` may be NULL. */
static bool load_unchecked(const struct replica *leader,
                           struct view records,
                           struct batch_header *header)
{
    struct log_producer known;
    if (records.size < BATCH_HEADER_BYTES || batch_header_load(records, header) != RECORD_OK ||
        header->magic != 2 || header->producer_id < 0 || header->base_sequence < 0)
        return false;
    return leader == NULL || !log_producer_find(leader->log, header->producer_id, &known);
}

static struct entry_key key_of(const struct first_batches *all,
                               struct view topic,
                               int32_t partition,
                               const struct batch_header *header)
{
    return (struct entry_key){map_hash(all->entries.seed, topic), header->producer_id, partition};
}

/* NULL: none that counts. In a later leader epoch, another leader may have appended the retry. */
static struct entry *entry_find(struct first_batches *all,
                                const struct entry_key *key,
                                int32_t leader_epoch,
                                int64_t now_ms)
{
    struct map_node *node = map_find(&all->entries, view_of(key, sizeof(*key)));
    if (node == NULL) return NULL;
    struct entry *entry = container_of(node, struct entry, node);
    if (now_ms < entry->until_ms &&
        (entry->leader_epoch < 0 || entry->leader_epoch == leader_epoch))
        return entry;
    entry_free(all, entry);
    return NULL;
}

/* NULL: no memory. */
static struct entry *entry_new(struct first_batches *all,
                               const struct entry_key *key,
                               int64_t now_ms)
{
    for (uint32_t i = 0; i < 4 && !list_empty(&all->by_age); i++) {
        struct entry *oldest = container_of(all->by_age.next, struct entry, link);
        if (now_ms < oldest->until_ms && all->entries.count < ENTRIES_MAX) break;
        entry_free(all, oldest);
    }
    struct entry *entry = mem_get(all->entries.mem, sizeof(*entry));
    if (entry == NULL) return NULL;
    entry->key = *key;
    entry->node.key = view_of(&entry->key, sizeof(entry->key));
    entry->producer_epoch = INT16_MIN;
    if (!map_insert(&all->entries, &entry->node))
        return mem_put(all->entries.mem, entry, sizeof(*entry));
    list_append(&all->by_age, &entry->link);
    return entry;
}

/* Java's producer splits a batch that is too large, and sends the same sequence numbers again. */
static bool is_retried(int16_t error)
{
    return error == KAFKA_MESSAGE_TOO_LARGE || kafka_errors[error + 1].retriable;
}

bool first_batch_refused(struct node *node, const struct first_batch *batch, int16_t error)
{
    const struct replica *replica = batch->replica;
    const struct replica *leader = replica != NULL && replica_leads(replica) ? replica : NULL;
    struct batch_header header;
    if (!is_retried(error) || !load_unchecked(leader, batch->records, &header)) return true;
    struct first_batches *all = table_of(node);
    struct uuid id = replica != NULL ? replica->topic_id : batch->topic_id;
    struct entry_key key = key_of(all, uuid_is_zero(id) ? batch->topic : view_of(&id, sizeof(id)),
                                  replica != NULL ? replica->partition : batch->partition, &header);
    int32_t leader_epoch = leader != NULL ? partition_leader_epoch(leader->state) : -1;
    int64_t now_ms = io_now_ms(node->io);
    pthread_mutex_lock(&all->lock);
    struct entry *entry = entry_find(all, &key, leader_epoch, now_ms);
    if (entry == NULL) entry = entry_new(all, &key, now_ms);
    if (entry != NULL && (header.producer_epoch > entry->producer_epoch ||
                          (header.producer_epoch == entry->producer_epoch &&
                           header.base_sequence <= entry->sequence))) {
        entry->producer_epoch = header.producer_epoch;
        entry->sequence = header.base_sequence;
        entry->leader_epoch = leader_epoch;
        entry->until_ms = now_ms + (leader != NULL ? LEADER_EXPIRY_MS : OTHER_EXPIRY_MS);
        if (entry->until_ms > all->until_ms) all->until_ms = entry->until_ms;
    }
    pthread_mutex_unlock(&all->lock);
    return entry != NULL;
}

void first_batch_refused_all(struct node *node, const struct produce_request *in, int16_t error)
{
    for (int32_t t = 0; in->acks != 0 && t < in->topic_data.count; t++) {
        const struct produce_request_topic_produce_data *topic = &in->topic_data.items[t];
        struct first_batch batch = {.topic_id = topic->topic_id, .topic = topic->name};
        for (int32_t p = 0; p < topic->partition_data.count; p++) {
            batch.partition = topic->partition_data.items[p].index;
            batch.records = topic->partition_data.items[p].records;
            (void)first_batch_refused(node, &batch, error);
        }
    }
}

/* The entry ends with its retry. If that fails too, it is remembered again. */
bool first_batch_admit(struct replica *replica, struct view records)
{
    struct first_batches *all = table_of(replica->node);
    int64_t now_ms = io_now_ms(replica->node->io);
    struct batch_header header;
    if (LIKELY(now_ms >= all->until_ms) || !load_unchecked(replica, records, &header)) return true;
    const struct view topics[] = {view_of(&replica->topic_id, sizeof(replica->topic_id)),
                                  log_topic(replica->log)};
    bool admitted = true;
    pthread_mutex_lock(&all->lock);
    for (size_t i = 0; i < ARRAY_SIZE(topics); i++) {
        struct entry_key key = key_of(all, topics[i], replica->partition, &header);
        struct entry *entry = entry_find(all, &key, partition_leader_epoch(replica->state), now_ms);
        if (entry == NULL || entry->producer_epoch != header.producer_epoch) continue;
        if (header.base_sequence > entry->sequence)
            admitted = false;
        else
            entry_free(all, entry);
    }
    pthread_mutex_unlock(&all->lock);
    return admitted;
}
