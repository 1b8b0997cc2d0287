/* tier_identity.c - see tier_identity.h.
 *
 *   get the marker -> missing: get the proposal -> found ---------------------------+-> put the
 *                       -> missing: read the metadata -> get a copy of each broker -+   marker */
#include "broker/tier/tier_identity.h"

#include <errno.h>
#include <stdio.h>

#include "broker/tier/tier_metadata.h"
#include "core/config.h"
#include "core/tier/remote_survey.h"
#include "gen/problems.h"
#include "tier/marker.h"

#define SAMPLES_PER_BROKER 3U /* One may be deleted meanwhile, or be lost. */
#define MARKER_BYTES       256U
#define SURVEY_PAUSE_MS    1000 /* At least, between refreshes that read all metadata. */

/* So large that it would delete nothing if TIER_PROPOSAL_CONFIG ever took effect. */
#define PROPOSAL_MIN (INT64_C(1) << 62)

#define ADVICE                                                                                     \
    "; mount the volume or correct the bucket and prefix, or accept this store with "              \
    "\"dohle tier adopt\"" SEE_TIER_STORE_FOREIGN

enum check_step {
    IDLE,
    STARTING,
    PUT_PROPOSAL,
    GET_MARKER,
    GET_PROPOSAL,
    READ_METADATA,
    GET_SAMPLE,
    PUT_MARKER
};

struct tier_identity {
    struct tier *tier;
    enum check_step step;
    enum tier_verdict verdict;
    bool marked;
    int64_t own_proposal;
    uint64_t started; /* Checks. */
    int64_t ended_ms;
    struct round_job round;
    struct list waits;
    struct shard_timer timer;
    struct io_object_op op;
    uint8_t bytes[MARKER_BYTES];
    uint8_t marker[MARKER_BYTES]; /* As last seen or written. */
    uint32_t marker_size;
    char key[IO_OBJECT_KEY_BYTES];
    char problem[TIER_FAILURE_BYTES]; /* Of the last check that had one. */
    char refusal[TIER_FAILURE_BYTES]; /* Of the last verdict TIER_STORE_FOREIGN. */

    /* From GET_PROPOSAL to the end of the check. */
    struct remote_survey survey;
    struct tier_metadata reader;
    const struct remote_sample *sample;
    uint32_t misses; /* Of the sample's broker. */
    bool denied;     /* The marker could not be read. */
};

static void start_soon(struct tier_identity *identity)
{
    if (identity->step != IDLE || identity->tier->stopped) return;
    identity->step = STARTING;
    rounds_begin_job(tier_rounds(identity->tier), &identity->round);
    shard_timer_set(identity->tier->node->shard, &identity->timer, tier_now_ms(identity->tier));
}

static void note_verdict(struct tier_identity *identity, enum tier_verdict verdict)
{
    struct tier *tier = identity->tier;
    if (verdict == TIER_STORE_FOREIGN)
        memcpy(identity->refusal, identity->problem, TIER_FAILURE_BYTES);
    if (verdict == TIER_STORE_UNKNOWN || verdict == identity->verdict) return;
    if (verdict == TIER_STORE_FOREIGN)
        say(tier->node->say, SAY_ERROR, SAY_IN_LOG,
            "copying has stopped, and local segments are kept: %s", identity->problem);
    else if (identity->verdict == TIER_STORE_FOREIGN && verdict == TIER_STORE_OURS)
        say(tier->node->say, SAY_INFO, SAY_IN_LOG, "the store of this cluster is back");
    identity->verdict = verdict;
    map_foreach (node, &tier->partitions)
        tier_partition_wake(container_of(node, struct tier_partition, by_key));
}

static void end_check(struct tier_identity *identity, enum tier_verdict verdict)
{
    bool usable = verdict == TIER_STORE_OURS || verdict == TIER_STORE_UNUSED;
    if (identity->step >= GET_PROPOSAL) remote_survey_free(&identity->survey);
    identity->step = IDLE;
    identity->ended_ms = tier_now_ms(identity->tier);
    note_verdict(identity, verdict);
    rounds_end_job(tier_rounds(identity->tier), &identity->round);
    while (!list_empty(&identity->waits)) {
        struct tier_identity_wait *wait =
            container_of(identity->waits.next, struct tier_identity_wait, link);
        if (wait->check > identity->started && !identity->tier->stopped) break;
        list_remove(&wait->link);
        wait->done(wait, verdict, usable ? NULL : identity->problem);
    }
    if (!list_empty(&identity->waits)) start_soon(identity);
}

static void fail_check(struct tier_identity *identity)
{
    (void)snprintf(identity->problem, sizeof(identity->problem), "object \"%.240s\": %s",
                   identity->key, identity->op.error);
    end_check(identity, identity->op.result == -ENODEV ? TIER_STORE_ABSENT : TIER_STORE_UNKNOWN);
}

static void use_marker_key(struct tier_identity *identity)
{
    tier_marker_key(identity->tier->store.format, node_cluster_id(identity->tier->node),
                    identity->key);
}

static void use_proposal_key(struct tier_identity *identity, int64_t number)
{
    tier_marker_proposal_key(identity->tier->store.format, node_cluster_id(identity->tier->node),
                             number, identity->key);
}

static void get(struct tier_identity *identity, enum check_step step)
{
    identity->step = step;
    io_object_get(identity->tier->store.objects, &identity->op, identity->key, 0, identity->bytes,
                  step == GET_MARKER ? MARKER_BYTES : 1);
}

static void put_marker(struct tier_identity *identity)
{
    identity->step = PUT_MARKER;
    use_marker_key(identity);
    io_object_put(identity->tier->store.objects, &identity->op, identity->key, TIER_MARKER_TEXT,
                  strlen(TIER_MARKER_TEXT));
}

/* ---- a store without the marker -------------------------------------------------------------- */

static void get_sample(struct tier_identity *identity, const struct remote_sample *sample)
{
    identity->sample = sample;
    tier_format_key(identity->tier->store.format, &sample->partition, &sample->segment,
                    TIER_OBJECT_LOG, identity->key);
    get(identity, GET_SAMPLE);
}

static void sample_found(struct tier_identity *identity)
{
    const struct remote_sample *next =
        remote_survey_next_broker(&identity->survey, identity->sample);
    identity->misses = 0;
    if (next != NULL)
        get_sample(identity, next);
    else
        put_marker(identity);
}

static void sample_missing(struct tier_identity *identity)
{
    const struct remote_sample *next = remote_survey_earlier(&identity->survey, identity->sample);
    if (next != NULL && ++identity->misses < SAMPLES_PER_BROKER) {
        get_sample(identity, next);
        return;
    }
    (void)snprintf(identity->problem, sizeof(identity->problem),
                   "the store does not hold this cluster's copies: it has neither the cluster's "
                   "marker nor \"%.300s\", which broker %d copied" ADVICE,
                   identity->key, identity->sample->broker_id);
    end_check(identity, TIER_STORE_FOREIGN);
}

static bool was_marked(const struct tier_identity *identity)
{
    struct view config =
        topic_setting(identity->tier->node, VIEW(REMOTE_METADATA_TOPIC), VIEW(TIER_MARKED_CONFIG));
    return identity->marked || identity->survey.store_marked || view_is(config, "true");
}

static void survey_ended(struct tier_identity *identity)
{
    const struct remote_sample *first = remote_survey_next_broker(&identity->survey, NULL);
    identity->misses = 0;
    if (first != NULL) {
        get_sample(identity, first);
    } else if (!was_marked(identity)) {
        end_check(identity, TIER_STORE_UNUSED);
    } else if (identity->denied) {
        fail_check(identity);
    } else {
        (void)snprintf(identity->problem, sizeof(identity->problem),
                       "the store is not the one that this cluster has used: it lacks the marker "
                       "\"%.300s\"" ADVICE,
                       identity->key);
        end_check(identity, TIER_STORE_FOREIGN);
    }
}

static void read_partition(struct tier_identity *identity, int32_t index);

static void partition_read(struct tier_metadata *reader)
{
    struct tier_identity *identity = container_of(reader, struct tier_identity, reader);
    remote_survey_prune(&identity->survey, SAMPLES_PER_BROKER);
    if (reader->index + 1 < identity->tier->metadata_count)
        read_partition(identity, reader->index + 1);
    else
        survey_ended(identity);
}

static void read_partition(struct tier_identity *identity, int32_t index)
{
    tier_metadata_init(&identity->reader, identity->tier, index);
    identity->reader.survey = &identity->survey;
    identity->reader.surveyed = partition_read;
    (void)tier_metadata_sync(&identity->reader);
}

static void start_survey(struct tier_identity *identity)
{
    identity->step = READ_METADATA;
    use_marker_key(identity); /* For the messages. */
    read_partition(identity, 0);
}

static void marker_missing(struct tier_identity *identity)
{
    struct tier *tier = identity->tier;
    int64_t accepted = tier_identity_accepted_proposal(tier);
    identity->denied = identity->op.result == -EACCES;
    remote_survey_init(&identity->survey, tier->node->mem, tier->partitions.seed);
    if (accepted == 0) {
        start_survey(identity);
        return;
    }
    use_proposal_key(identity, accepted);
    get(identity, GET_PROPOSAL);
}

/* ---- checks ---------------------------------------------------------------------------------- */

/* A marker that has gone or changed may be that of a replaced volume or bucket, which the operator
 * has adopted. What was found in the store before then proves nothing. */
static void note_marker(struct tier_identity *identity, struct view text)
{
    if (identity->marker_size > 0 &&
        !view_equal(text, view_of(identity->marker, identity->marker_size))) {
        map_foreach (node, &identity->tier->partitions) {
            struct tier_partition *p = container_of(node, struct tier_partition, by_key);
            remote_index_forget_objects(&p->index);
            tier_partition_wake(p);
        }
    }
    memcpy(identity->marker, text.data, text.size);
    identity->marker_size = text.size;
}

static void op_done(struct io_object_op *op)
{
    struct tier_identity *identity = container_of(op, struct tier_identity, op);
    enum check_step step = identity->step;
    /* Without s3:ListBucket, S3 denies access to an object that does not exist. */
    bool missing = op->result == -ENOENT || op->result == -EACCES;
    if (step == GET_MARKER && (op->result >= 0 || op->result == -ENOENT))
        note_marker(identity, view_of(identity->bytes, (uint32_t)MAX(op->result, 0)));
    else if (step == PUT_MARKER)
        note_marker(identity, VIEW(TIER_MARKER_TEXT));
    if (identity->tier->stopped) {
        end_check(identity, TIER_STORE_UNKNOWN);
    } else if (step == PUT_PROPOSAL) {
        if (op->result < 0) identity->own_proposal = 0;
        end_check(identity, TIER_STORE_UNKNOWN);
        tier_marking_ended(identity->tier);
    } else if (step == PUT_MARKER || (step == GET_MARKER && op->result >= 0)) {
        identity->marked |= op->result >= 0; /* Else the next check tries again. */
        end_check(identity, TIER_STORE_OURS);
    } else if (step == GET_MARKER && missing) {
        marker_missing(identity);
    } else if (step == GET_PROPOSAL && op->result >= 0) {
        put_marker(identity);
    } else if (step == GET_PROPOSAL && missing) {
        start_survey(identity);
    } else if (step == GET_SAMPLE && op->result >= 0) {
        sample_found(identity);
    } else if (step == GET_SAMPLE && op->result == -ENOENT) {
        sample_missing(identity);
    } else {
        fail_check(identity);
    }
}

static void timer_fired(struct shard *shard, struct shard_timer *timer)
{
    struct tier_identity *identity = container_of(timer, struct tier_identity, timer);
    identity->started++;
    use_marker_key(identity);
    get(identity, GET_MARKER);
}

void tier_identity_check(struct tier *tier, struct tier_identity_wait *wait)
{
    assert(!tier->stopped);
    wait->check = tier->identity->started + 1;
    list_append(&tier->identity->waits, &wait->link);
    start_soon(tier->identity);
}

void tier_identity_propose(struct tier *tier)
{
    struct tier_identity *identity = tier->identity;
    if (identity->step != IDLE || identity->verdict == TIER_STORE_FOREIGN) return;
    identity->step = PUT_PROPOSAL;
    identity->own_proposal =
        PROPOSAL_MIN + (int64_t)(io_random(tier->node->io, IO_RANDOM_IDS) >> 3U);
    use_proposal_key(identity, identity->own_proposal);
    io_object_put(tier->store.objects, &identity->op, identity->key, TIER_PROPOSAL_TEXT,
                  strlen(TIER_PROPOSAL_TEXT));
}

int64_t tier_identity_own_proposal(const struct tier *tier)
{
    return tier->identity->step == PUT_PROPOSAL ? 0 : tier->identity->own_proposal;
}

int64_t tier_identity_accepted_proposal(const struct tier *tier)
{
    struct view config =
        topic_setting(tier->node, VIEW(REMOTE_METADATA_TOPIC), VIEW(TIER_PROPOSAL_CONFIG));
    int64_t number = 0;
    return config_parse_int64(config, &number) && number >= PROPOSAL_MIN ? number : 0;
}

void tier_identity_refresh(struct tier *tier)
{
    struct tier_identity *identity = tier->identity;
    int64_t age_ms = tier_interval_ms(tier) / 2;
    if (identity->verdict != TIER_STORE_OURS) age_ms = MAX(age_ms, SURVEY_PAUSE_MS);
    if (identity->started == 0 || tier_now_ms(tier) - identity->ended_ms >= age_ms)
        start_soon(identity);
}

enum tier_verdict tier_identity_verdict(const struct tier *tier)
{
    return tier->identity->verdict;
}

bool tier_identity_marked(const struct tier *tier)
{
    return tier->identity->marked;
}

const char *tier_identity_problem(const struct tier *tier)
{
    const struct tier_identity *identity = tier->identity;
    if (identity->verdict == TIER_STORE_FOREIGN) return identity->refusal;
    return identity->step == READ_METADATA ? tier_metadata_problem(&identity->reader) : NULL;
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

bool tier_identity_open(struct tier *tier)
{
    struct tier_identity *identity = mem_get(tier->node->mem, sizeof(*identity));
    if (identity == NULL) return false;
    identity->tier = tier;
    identity->op.done = op_done;
    list_init(&identity->waits);
    shard_timer_init(&identity->timer, timer_fired);
    tier_metadata_init(&identity->reader, tier, 0);
    tier->identity = identity;
    return true;
}

void tier_identity_stop(struct tier *tier)
{
    struct tier_identity *identity = tier->identity;
    if (identity == NULL) return;
    shard_timer_cancel(&identity->timer);
    shard_timer_cancel(&identity->reader.timer);
    if (identity->op.in_flight)
        io_object_cancel(tier->store.objects, &identity->op);
    else
        end_check(identity, TIER_STORE_UNKNOWN);
}

bool tier_identity_idle(const struct tier *tier)
{
    return tier->identity == NULL || (tier->identity->step == IDLE && !tier->identity->reader.busy);
}

void tier_identity_close(struct tier *tier)
{
    tier->identity = mem_put(tier->node->mem, tier->identity, sizeof(*tier->identity));
}
