/* restore_room.c - checks that a restore fits, by the same measure of room as a rebalance.
 *
 * The controller chooses the replicas. So before the topics exist, the check refuses only what no
 * placement can fit. It is repeated for each broker before the first record is written. */
#include "admin/moves/log_dirs.h"
#include "copy/restore/restore_inside.h"
#include "core/balance/balance_batch.h"
#include "core/config.h"

struct host {
    struct balance_broker broker;
    struct log_dirs_query *query;
    struct offset_rows sizes; /* Its replicas, with their bytes as `target`. */
    int64_t needed_bytes;
};
typedef BACKUP_LIST(struct host) host_list;

static void read_sizes(struct talk *talk, const log_dirs *response, struct offset_rows *out)
{
    backup_foreach (directory, response->results)
        backup_foreach (topic, directory->topics)
            backup_foreach (replica, topic->partitions) {
                if (replica->is_future_key) continue;
                struct offset_row *row =
                    offsets_add(talk, out, topic->name, replica->partition_index);
                if (row == NULL) backup_out_of_memory();
                row->target = replica->partition_size;
            }
    offsets_sort(out);
}

/* A broker that does not respond must not prevent a restore. The list is in the client's arena. */
static host_list read_hosts(struct restore *restore)
{
    struct talk *talk = &restore->brokers.talk;
    host_list hosts = {0};
    backup_foreach (broker, talk->metadata->brokers)
        BACKUP_ADD(&talk->arena, hosts)->broker =
            (struct balance_broker){broker->node_id, .room_bytes = BALANCE_NO_LIMIT};
    backup_foreach (host, hosts)
        host->query = log_dirs_start(talk, host->broker.id, NULL, -1);
    backup_foreach (host, hosts) {
        const log_dirs *response = log_dirs_finish(talk, host->query);
        if (response == NULL || response->error_code != KAFKA_NONE) {
            copy_warn(restore->job, "could not check the free space of broker %d: %s",
                      host->broker.id,
                      response == NULL ? talk->problem : kafka_error_name(response->error_code));
            continue;
        }
        log_dirs_read_room(response, &host->broker);
        read_sizes(talk, response, &host->sizes);
    }
    return hosts;
}

static int64_t stored_bytes(const struct host *host, const struct restore_partition *partition)
{
    const struct offset_row *row =
        offsets_row_of(&host->sizes, partition->topic->target, partition->index);
    return row != NULL ? row->target : 0;
}

static const partition_metadata *metadata_of(struct restore *restore,
                                             const struct restore_partition *partition)
{
    return talk_find_partition(&restore->brokers.talk, partition->topic->target, partition->index);
}

static bool has_replica(const struct host *host, const partition_metadata *metadata)
{
    return balance_contains(metadata->replica_nodes.items, metadata->replica_nodes.count,
                            host->broker.id);
}

static bool is_tiered(const struct backup_topic *topic)
{
    bool enabled = false;
    return config_parse_bool(backup_config(topic, "remote.storage.enable"), &enabled) && enabled;
}

static void hint_at_room(struct copy_job *job, const struct balance_broker *broker)
{
    if (broker->limited)
        copy_hint(
            job,
            "the disk limit of broker %d leaves room for %lld bytes; to raise it, restart the broker with `--set dohle.disk.max.bytes=BYTES`",
            broker->id, (long long)broker->room_bytes);
    else if (broker->room_bytes < BALANCE_NO_LIMIT)
        copy_hint(job, "the disks of broker %d leave room for %lld bytes", broker->id,
                  (long long)broker->room_bytes);
}

static bool fits_each(struct copy_job *job, const host_list *hosts)
{
    bool fits = true;
    backup_foreach (host, *hosts) {
        if (host->needed_bytes <= MAX(host->broker.room_bytes, 0)) continue;
        (void)copy_fail(job, "the restore does not fit: broker %d needs room for %lld more bytes",
                        host->broker.id, (long long)host->needed_bytes);
        hint_at_room(job, &host->broker);
        fits = false;
    }
    return fits;
}

/* The partitions that do not exist yet. */
struct demand {
    int64_t single_bytes, total_bytes; /* Of one replica of each, and of all replicas. */
    bool has_too_large;
};

static void add_demand(struct demand *demand,
                       const host_list *hosts,
                       const struct restore_partition *partition)
{
    int64_t replicas = MIN(partition->topic->replication_factor, (int64_t)hosts->count);
    demand->single_bytes += partition->size_bytes;
    demand->total_bytes += replicas * partition->size_bytes;
    backup_foreach (host, *hosts)
        replicas -= partition->size_bytes <= MAX(host->broker.room_bytes, 0);
    demand->has_too_large |= replicas > 0;
}

static bool fits_somehow(struct copy_job *job, const host_list *hosts, struct demand demand)
{
    int64_t room_bytes = 0;
    backup_foreach (host, *hosts) {
        int64_t left_bytes = MAX(host->broker.room_bytes - host->needed_bytes, 0);
        room_bytes += MIN(left_bytes, demand.single_bytes);
    }
    if (demand.total_bytes <= room_bytes && !demand.has_too_large) return true;
    (void)copy_fail(
        job,
        "the restore does not fit: the brokers have no room for its replicas, which take %lld bytes",
        (long long)demand.total_bytes);
    backup_foreach (host, *hosts)
        hint_at_room(job, &host->broker);
    return false;
}

/* What the replicas of the existing partitions still lack. */
static void add_remaining(struct restore *restore, host_list *hosts)
{
    for (struct restore_partition *p = NULL; (p = restore_next(restore, p)) != NULL;) {
        const partition_metadata *metadata = metadata_of(restore, p);
        if (metadata == NULL || is_tiered(p->topic)) continue;
        backup_foreach (host, *hosts)
            if (has_replica(host, metadata))
                host->needed_bytes += MAX(p->size_bytes - stored_bytes(host, p), 0);
    }
}

/* A full follower in the ISR holds back the high watermark. The leader's errors do not say so: a
 * write times out, and its repetition does not continue the log. */
void restore_explain_room(struct restore *restore)
{
    if (copy_is_stopping(restore->job) || !brokers_renew(&restore->brokers)) return;
    host_list hosts = read_hosts(restore);
    add_remaining(restore, &hosts);
    (void)fits_each(restore->job, &hosts);
}

enum copy_result restore_check_room(void *context)
{
    struct restore *restore = context;
    struct demand demand = {0};
    if (restore->choice.skips_room_check) return COPY_OK;
    host_list hosts = read_hosts(restore);
    for (struct restore_partition *p = NULL; (p = restore_next(restore, p)) != NULL;) {
        const partition_metadata *metadata = metadata_of(restore, p);
        if (is_tiered(p->topic)) continue;
        if (metadata == NULL && p->topic->exists)
            return brokers_later(&restore->brokers, "%.*s-%d is not in the metadata",
                                 VIEW_ARG(p->topic->target), p->index);
        if (metadata == NULL) add_demand(&demand, &hosts, p);
    }
    add_remaining(restore, &hosts);
    if (fits_each(restore->job, &hosts) && fits_somehow(restore->job, &hosts, demand))
        return COPY_OK;
    copy_hint(
        restore->job,
        "free some space, or restore less with --topic or --replication-factor; --no-space-check starts anyway");
    backup_foreach (topic, restore->state.topics) {
        if (!topic->exists) continue;
        copy_hint(
            restore->job,
            "to change the replicas of a topic that this restore has created, first run `dohle topic delete TOPIC`");
        break;
    }
    return COPY_FAILED;
}

/* A follower without room has left the ISR, and would not return to it. */
enum copy_result restore_check_followers(void *context)
{
    struct restore *restore = context;
    host_list hosts = {0};
    for (struct restore_partition *p = NULL; (p = restore_next(restore, p)) != NULL;) {
        const partition_metadata *metadata = metadata_of(restore, p);
        int64_t size_bytes = 0;
        if (metadata == NULL || metadata->replica_nodes.count < 2) continue;
        /* The sizes decide, because the metadata may lag. But compaction and tiering also make them
         * differ. */
        if ((backup_has_policy(p->topic, "compact") || is_tiered(p->topic)) &&
            metadata->isr_nodes.count == metadata->replica_nodes.count)
            continue;
        if (hosts.count == 0) hosts = read_hosts(restore);
        backup_foreach (host, hosts)
            size_bytes = MAX(size_bytes, stored_bytes(host, p));
        backup_foreach (host, hosts)
            if (host->broker.limited && has_replica(host, metadata))
                host->needed_bytes += size_bytes - stored_bytes(host, p);
    }
    return fits_each(restore->job, &hosts) ? COPY_OK : COPY_FAILED;
}
