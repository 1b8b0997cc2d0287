/* quorum.c - creation of the machine, its effects, and queries. */
#include "core/raft/quorum.h"

#include "core/raft/quorum_internal.h"

const struct uuid quorum_topic_id = {{[15] = 1}};

/* The first tick completes this, when the voters are known. */
static void restore(struct quorum *q,
                    const struct quorum_stored *stored,
                    const struct quorum_log *log)
{
    const struct quorum_voter *self = quorum_self(q);
    q->role = QUORUM_UNATTACHED;
    q->epoch = log->last_epoch;
    if (stored == NULL || stored->leader_epoch < log->last_epoch) return;
    q->epoch = stored->leader_epoch;
    q->leader_id = stored->leader_id;
    q->voted_id = stored->voted_id;
    q->voted_directory = stored->voted_directory;
    struct quorum_voter voted = {.id = q->voted_id, .directory = q->voted_directory};
    if (q->leader_id == self->id)
        q->role = QUORUM_RESIGNED;
    else if (q->leader_id < 0 && quorum_voter_matches(&voted, self->id, self->directory))
        q->role = QUORUM_CANDIDATE;
}

/* controller.quorum.voters may have newer addresses than the voter set of a dynamic quorum. */
static struct voter_set *copy_servers(struct mem *mem, const struct quorum_options *options)
{
    struct quorum_voter servers[QUORUM_VOTERS_MAX] = {};
    uint32_t count = 0;
    for (uint32_t i = 0; i < options->bootstrap_server_count; i++)
        servers[count++] = options->bootstrap_servers[i];
    for (uint32_t i = 0; i < options->voter_count && count < QUORUM_VOTERS_MAX; i++)
        servers[count++] = options->voters[i];
    return quorum_voters_copy(mem, servers, count, -1);
}

struct quorum *quorum_new(struct mem *mem,
                          const struct quorum_options *options,
                          const struct quorum_stored *stored,
                          const struct quorum_log *log)
{
    assert(options->self.endpoint_count > 0);
    assert(options->voter_count <= QUORUM_VOTERS_MAX);
    assert(options->bootstrap_server_count <= QUORUM_VOTERS_MAX);
    struct quorum *q = mem_get(mem, sizeof(*q));
    if (q == NULL) return NULL;
    *q = (struct quorum){
        .mem = mem,
        .config = options->config,
        .is_voter = options->is_voter,
        .standalone = options->standalone,
        .random = options->seed,
        .kraft_version = options->kraft_version,
        .kraft_version_offset = -1,
        .leader_id = -1,
        .voted_id = -1,
        .hand_over_ms = INT64_MAX,
        .led_epoch = -1,
        .high_watermark = -1,
        .send_ms = INT64_MAX,
        .bypass_ms = INT64_MAX,
        .discovery = (uint32_t)(options->seed % QUORUM_VOTERS_MAX),
        .epoch_start = -1,
        .refused.leader_id = -1,
        .other_quorum_id = -1,
    };
    q->config.retry_backoff_ms = MAX(q->config.retry_backoff_ms, 1);
    list_init(&q->sets);
    list_init(&q->replicas);
    uint8_t *cluster_id = mem_get(mem, options->cluster_id.size + 1);
    if (cluster_id != NULL && options->cluster_id.size > 0)
        memcpy(cluster_id, options->cluster_id.data, options->cluster_id.size);
    q->cluster_id = view_of(cluster_id, options->cluster_id.size);
    q->self = quorum_voters_copy(mem, &options->self, 1, -1);
    q->servers = copy_servers(mem, options);
    struct voter_set *set = quorum_voters_copy(mem, options->voters, options->voter_count, -1);
    if (set != NULL) list_append(&q->sets, &set->link);
    if (q->self == NULL || q->servers == NULL || set == NULL || cluster_id == NULL)
        return quorum_free(q);
    restore(q, stored, log);
    q->persisted_epoch = q->epoch;
    return q;
}

bool quorum_assume_sole_voter(struct quorum *quorum)
{
    assert(!quorum->started);
    struct voter_set *set = quorum_voters_copy(quorum->mem, quorum_self(quorum), 1, -1);
    if (set != NULL) list_append(&quorum->sets, &set->link);
    return set != NULL;
}

struct quorum *quorum_free(struct quorum *quorum)
{
    if (quorum == NULL) return NULL;
    list_foreach (link, &quorum->sets)
        quorum_voters_free(quorum->mem, container_of(link, struct voter_set, link));
    quorum_voters_free(quorum->mem, quorum->self);
    quorum_voters_free(quorum->mem, quorum->servers);
    quorum_voters_free(quorum->mem, quorum->reported);
    quorum_voters_free(quorum->mem, quorum->change.voters);
    quorum_replicas_expire(quorum, INT64_MAX);
    quorum_addresses_expire(quorum, INT64_MAX);
    if (quorum->cluster_id.data != NULL)
        mem_put(quorum->mem, (void *)(uintptr_t)quorum->cluster_id.data,
                quorum->cluster_id.size + 1);
    return mem_put(quorum->mem, quorum, sizeof(*quorum));
}

/* ---- effects --------------------------------------------------------------------------------- */

bool quorum_effect(struct quorum *quorum, struct quorum_effect *out)
{
    *out = (struct quorum_effect){.epoch = quorum->epoch};
    if (quorum->led_epoch >= 0 && !quorum_leads(quorum)) {
        out->kind = QUORUM_DROP;
        quorum->led_epoch = -1;
    } else if (quorum->dirty && !quorum->persisting) {
        out->kind = QUORUM_PERSIST;
        out->stored = (struct quorum_stored){quorum->leader_id, quorum->epoch, quorum->voted_id,
                                             quorum->voted_directory};
        quorum->dirty = false;
        quorum->persisting = true;
    } else if (quorum->role == QUORUM_LEADER && quorum->led_epoch < 0 &&
               quorum_is_persisted(quorum)) {
        out->kind = QUORUM_LEAD;
        quorum->led_epoch = quorum->epoch;
    } else if (quorum->committed > quorum->committed_reported) {
        out->kind = QUORUM_COMMIT;
        out->high_watermark = quorum->committed_reported = quorum->committed;
    }
    return out->kind != QUORUM_NOTHING;
}

void quorum_persisted(struct quorum *quorum)
{
    assert(quorum->persisting);
    quorum->persisting = false;
    if (!quorum->dirty) quorum->persisted_epoch = quorum->epoch;
}

bool quorum_is_persisted(const struct quorum *quorum)
{
    return !quorum->dirty && !quorum->persisting;
}

void quorum_committed(struct quorum *quorum, int64_t offset)
{
    quorum->committed = MAX(quorum->committed, offset);
}

int64_t quorum_deadline(const struct quorum *quorum)
{
    int64_t next_ms =
        sooner_ms(quorum->timeout_ms, sooner_ms(quorum->send_ms, quorum->hand_over_ms));
    return quorum->change.state == VOTERS_IDLE ? next_ms
                                               : sooner_ms(next_ms, quorum->change.deadline_ms);
}

/* ---- queries --------------------------------------------------------------------------------- */

bool quorum_is_voter(const struct quorum *q)
{
    const struct quorum_voter *self = quorum_self(q);
    return q->is_voter && quorum_voter_matches(quorum_voters_find(quorum_set(q), self->id),
                                               self->id, self->directory);
}

bool quorum_sole_voter(const struct quorum *q)
{
    return quorum_set(q)->count == 1 && quorum_is_voter(q);
}

bool quorum_has_leader(const struct quorum *quorum, int64_t now_ms)
{
    if (quorum_leads(quorum)) return quorum->high_watermark >= 0;
    return quorum->fetcher.has_fetched &&
           now_ms - quorum->fetcher.fetched_ms <= quorum->config.fetch_timeout_ms;
}

struct quorum_endpoint quorum_leader_address(const struct quorum *quorum)
{
    if (quorum_is_refused(quorum, quorum->epoch, quorum->leader_id))
        return (struct quorum_endpoint){0};
    return quorum->role == QUORUM_LEADER ? *quorum_own_endpoint(quorum) : quorum->leader;
}

const char *quorum_failure(const struct quorum *quorum)
{
    return quorum->failure;
}

bool quorum_resigned_for_disk(const struct quorum *quorum)
{
    return quorum->resigned_for_disk;
}

enum quorum_role quorum_role(const struct quorum *quorum)
{
    return quorum->role;
}

bool quorum_leads(const struct quorum *quorum)
{
    return quorum->role == QUORUM_LEADER && quorum->led_epoch == quorum->epoch;
}

int32_t quorum_voted_id(const struct quorum *quorum)
{
    return quorum_leads(quorum) ? quorum->leader_id : quorum->voted_id;
}

int32_t quorum_epoch(const struct quorum *quorum)
{
    return quorum->epoch;
}

int32_t quorum_leader(const struct quorum *quorum)
{
    if (quorum_is_refused(quorum, quorum->epoch, quorum->leader_id)) return -1;
    return quorum->role == QUORUM_RESIGNED ? -1 : quorum->leader_id;
}

int32_t quorum_followed(const struct quorum *quorum)
{
    return quorum->leader_id;
}

int32_t quorum_take_other_quorum(struct quorum *quorum)
{
    int32_t id = quorum->other_quorum_id;
    quorum->other_quorum_id = -1;
    return id;
}

int64_t quorum_epoch_start(const struct quorum *quorum)
{
    return quorum->epoch_start;
}

int64_t quorum_high_watermark(const struct quorum *quorum)
{
    return quorum->high_watermark;
}

int16_t quorum_kraft_version(const struct quorum *quorum)
{
    return quorum->kraft_version;
}

const struct quorum_voter *quorum_voters(const struct quorum *quorum, uint32_t *count)
{
    const struct voter_set *set = quorum_set(quorum);
    *count = set->count;
    return set->voters;
}
