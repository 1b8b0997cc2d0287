/* replacement.c - see replacement.h. */
#include "broker/replica/replacement.h"

#include <stdio.h>

#include "broker/broker.h"
#include "broker/disks.h"
#include "broker/replica/directory.h"
#include "broker/replica/moves.h"
#include "broker/replica/replica_inside.h"
#include "gen/problems.h"
#include "log/log_damage.h"
#include "log/replica/copy_room.h"
#include "log/replica/strays.h"

#define REVIEW_SOON_MS 100
#define REVIEW_MS      1000
#define BACKOFF_MS     1000
#define LOG_AFTER_MS   5000
#define MIB            (UINT64_C(1) << 20)

/* Times are monotonic. */
struct replacement_progress {
    struct replica *replica;
    struct list link; /* In replicas.replacing. */
    enum replacement_wait logged_wait;
    enum leader_scrub leader_scrub;
    int32_t leader_scrub_epoch;
    int32_t repeated_epoch;  /* The partition epoch in which it last repeated its resignation. */
    uint64_t copy_bytes;     /* The size of the previous log, which this one is to reach. */
    uint64_t reserved_bytes; /* See log/replica/copy_room.h. */
    int64_t wait_since_ms;
    int64_t review_ms;  /* When it looks at its facts again. */
    int64_t backoff_ms; /* It does not resign before then. */
    enum { BACKOFF_FOR_TURN, BACKOFF_AFTER_REFUSAL } backoff;
};

static void progress_attach(struct replica *replica, struct replacement_progress *progress)
{
    assert(replica->replacement.progress == NULL);
    replica->replacement.progress = progress;
    progress->replica = replica;
    list_append(&replica->node->replicas->replacing, &progress->link);
}

static struct replacement_progress *progress_detach(struct replica *replica)
{
    struct replacement_progress *progress = replica->replacement.progress;
    replica->replacement.progress = NULL;
    list_remove(&progress->link);
    return progress;
}

static void progress_free(struct node *node, struct replacement_progress *progress)
{
    copy_room_reserve(node->logs, &progress->reserved_bytes, 0);
    mem_put(node->mem, progress, sizeof(*progress));
}

static struct view topic_of(const struct replica *replica)
{
    return image_topic_by_id(replica->node->image, replica->topic_id)->name;
}

/* ---- causes ---------------------------------------------------------------------------------- */

void replacement_request(struct replica *replica, enum replacement_cause cause)
{
    replica->replacement.causes |= (uint8_t)cause;
    replica->replacement.can_be_in_sync |= cause == CAUSE_HEALING;
    replica_review_soon(replica);
    io_wake(replica->node->io);
}

void replacement_cancel(struct replica *replica, uint32_t causes)
{
    if ((replica->replacement.causes & causes) == 0) return;
    replica->replacement.causes &= (uint8_t)~causes;
    if (replica->log != NULL) log_nudge(replica->log);
    replica_review_soon(replica);
}

void replacement_follow(struct replica *replica, const struct image_partition *state)
{
    if (!replica->replicated) replacement_cancel(replica, UINT32_MAX);
    if (state->leader == IMAGE_NO_LEADER) /* It may be the last copy. */
        replacement_cancel(replica, CAUSE_INCOMPLETE_LEADER);
    if (state->leader_epoch > partition_leader_epoch(replica->state))
        replacement_cancel(replica, CAUSES_OF_FOLLOWER);
}

static void update_causes(struct replica *replica)
{
    struct replacement *replacement = &replica->replacement;
    int failure = replica->log == NULL ? replica->log_error : log_failure(replica->log);
    if (failure == LOG_E_DAMAGED && replica->replicated)
        replacement->causes |= CAUSE_LOG_OFFLINE;
    else if (failure != LOG_OK)
        replacement_cancel(replica, UINT32_MAX);
    else if (log_is_ready(replica->log) && log_damaged_range(replica->log, 0) == NULL)
        replacement_cancel(replica, CAUSE_HEALING);
    if (replacement->causes != 0 && replica_is_candidate(replica)) {
        replacement->can_be_in_sync = true;
        replacement_cancel(replica, CAUSES_OF_FOLLOWER);
    }
    if (replacement->causes == 0) replacement->can_be_in_sync = false;
}

/* ---- room ------------------------------------------------------------------------------------ */

static bool is_disk_hung(const struct replica *replica)
{
    return replica->log != NULL &&
           disks_report(replica->node, log_directory(replica->log)).symptom == DISK_HUNG;
}

static void reserve(struct replica *replica, uint64_t bytes)
{
    copy_room_reserve(replica->node->logs, &replica->replacement.progress->reserved_bytes, bytes);
}

/* For indexes, for what the leader has not compacted yet, and for the other logs. */
static uint64_t margin_bytes(uint64_t bytes)
{
    return bytes / 8 + MIN(bytes, MIB);
}

static uint64_t uncopied_bytes(const struct replica *replica)
{
    uint64_t bytes = replica->replacement.progress->copy_bytes;
    return bytes - MIN(bytes, log_size_bytes(replica->log));
}

/* For a second copy of a log that is still in place. */
static enum replacement_wait reserve_copy(struct replica *replica, uint64_t bytes, uint64_t spare)
{
    if (is_disk_hung(replica)) return AWAITS_LOG;
    reserve(replica, bytes);
    if (!copy_room_on_disk(replica->log, spare)) return AWAITS_DISK_SPACE;
    return copy_room_below_limit(replica->node->logs, bytes) ? AWAITS_NOTHING : AWAITS_DISK_LIMIT;
}

/* Without its old files, a copy takes only the room that the replica had before. */
static enum replacement_wait reserve_rest(struct replica *replica)
{
    uint64_t bytes = uncopied_bytes(replica);
    reserve(replica, bytes);
    bool fits = bytes == 0 || is_disk_hung(replica) || copy_room_on_disk(replica->log, 0) ||
                !log_has_replaced_copy(replica->log);
    return fits ? AWAITS_NOTHING : AWAITS_DISK_SPACE;
}

/* A log that cannot replicate is set aside first, and its copy waits instead. That takes no room,
 * and lets the other replicas heal from its files. */
static enum replacement_wait reserve_room(struct replica *replica, bool is_partial)
{
    uint32_t causes = replica->replacement.causes;
    if (causes == 0) return is_partial ? reserve_rest(replica) : AWAITS_NOTHING;
    if (causes & ~(uint32_t)CAUSES_DEFERRABLE) return AWAITS_NOTHING;
    if (!log_is_ready(replica->log))
        return replacement_has_begun(replica) ? AWAITS_NOTHING : AWAITS_LOG;
    uint64_t bytes = log_size_bytes(replica->log);
    return reserve_copy(replica, bytes, margin_bytes(bytes));
}

static bool may_be_partial_copy(struct replica *replica)
{
    if (replica->replacement.measured) return false;
    enum copy_condition condition = directory_condition(replica);
    replica->replacement.measured = condition == COPY_INTACT;
    return condition == COPY_PARTIAL;
}

/* After a restart, only the old files show how large the copy will be. */
static bool is_partial_copy(struct replica *replica)
{
    struct replacement *replacement = &replica->replacement;
    if (replacement->measured && replacement->progress->copy_bytes == 0) return false;
    enum copy_condition condition = directory_condition(replica);
    if (condition == COPY_INTACT) {
        replacement->progress->copy_bytes = 0;
        replacement->measured = true;
    } else if (condition == COPY_PARTIAL && !replacement->measured && !is_disk_hung(replica)) {
        replacement->progress->copy_bytes = log_replaced_copy_bytes(replica->log);
        replacement->measured = true;
    }
    return replacement->progress->copy_bytes > 0 &&
           (condition == COPY_PARTIAL || condition == COPY_OPENING);
}

/* ---- queries --------------------------------------------------------------------------------- */

bool replacement_has_begun(const struct replica *replica)
{
    enum replacement_state state = replica->replacement.state;
    return state == REPLACEMENT_RESIGNING || state == REPLACEMENT_MARKING_LOST;
}

bool replacement_is_conditional(const struct replica *replica)
{
    return replacement_has_begun(replica) && !(replica->replacement.causes & CAUSES_OF_DAMAGE);
}

bool replacement_is_blocked(const struct replica *replica)
{
    enum replacement_wait wait = replica->replacement.wait;
    return wait == AWAITS_ISR || wait == AWAITS_DISK_SPACE || wait == AWAITS_DISK_LIMIT;
}

/* Until the controller has recorded a resignation, acknowledgements wait for this follower.
 * Afterwards, a fetch could put it into the ISR again. */
bool replacement_pauses_fetching(const struct replica *replica)
{
    const struct replacement *replacement = &replica->replacement;
    if (replacement->causes & (CAUSES_OF_FOLLOWER | CAUSES_OF_DAMAGE)) return true;
    if (replacement->state == REPLACEMENT_COPYING) return replacement_is_blocked(replica);
    return replacement_has_begun(replica) && replica_metadata(replica) != NULL &&
           directory_mark(replica) != MARK_NONE;
}

/* ---- messages -------------------------------------------------------------------------------- */

#define WAITS "the replica waits to be fetched again, because "

static void describe_isr(struct replica *replica, const char *topic, struct replacement_text *out)
{
    int others = replica_metadata(replica)->counts[IMAGE_REPLICAS] - 1;
    int needed = replica_min_insync(replica);
    if (others >= needed)
        (void)snprintf(out->text, sizeof(out->text),
                       WAITS "too few other replicas are in sync; start or repair them, and run "
                             "`dohle cluster health --wait 300`");
    else
        (void)snprintf(
            out->text, sizeof(out->text),
            WAITS "min.insync.replicas=%d needs every replica; add a replica, or lower that config "
                  "until the copy is complete with `dohle topic alter %s --config "
                  "min.insync.replicas=%d`",
            needed, topic, others);
}

static void describe_room(struct replica *replica, const char *topic, struct replacement_text *out)
{
    bool is_copying = replica->replacement.state == REPLACEMENT_COPYING;
    bool is_limit = replica->replacement.wait == AWAITS_DISK_LIMIT;
    uint64_t bytes = is_copying ? uncopied_bytes(replica) : log_size_bytes(replica->log);
    if (!is_copying && !is_limit) bytes += margin_bytes(bytes);
    (void)snprintf(
        out->text, sizeof(out->text),
        WAITS "%s has no room for %llu MiB besides the other copies under way; %s, or free space "
              "with `dohle topic delete TOPIC` or `dohle repair %s --delete-set-aside`",
        is_limit ? "dohle.disk.max.bytes" : "its log directory",
        (unsigned long long)((bytes + MIB - 1) / MIB),
        is_limit ? "raise that limit" : "enlarge the disk", is_copying ? topic : "TOPIC");
}

struct replacement_text replacement_describe(struct replica *replica)
{
    static const char *const reasons[] = {
        [AWAITS_LEADER] = "no other broker has responded as its leader",
        [AWAITS_BACKOFF] = "another replica may be leaving the ISR",
        [AWAITS_PEERS] = "another in-sync replica has not responded with a working disk",
        [AWAITS_CONTROLLER] = "the controller has not confirmed that it cannot be elected",
        [AWAITS_LOG] = "its log or its disk is busy",
    };
    enum replacement_wait wait = replica->replacement.wait;
    struct replacement_text out;
    char name[TOPIC_NAME_MAX + 8];
    const char *topic = say_bytes(topic_of(replica), name, sizeof(name));
    assert(wait != AWAITS_NOTHING);
    if (wait == AWAITS_ISR)
        describe_isr(replica, topic, &out);
    else if (replacement_is_blocked(replica))
        describe_room(replica, topic, &out);
    else if (wait == AWAITS_LEADER && replacement_leader_scrub(replica) == LEADER_SCRUB_RUNNING)
        (void)snprintf(
            out.text, sizeof(out.text),
            WAITS
            "the old files must be deleted to make room, so the leader first scrubs its log; to speed that up, run `dohle cluster set dohle.scrub.max.bytes.per.second=104857600`");
    else
        (void)snprintf(out.text, sizeof(out.text),
                       WAITS "%s; if that lasts, run `dohle cluster health`", reasons[wait]);
    return out;
}

static void log_wait(struct replica *replica)
{
    struct replacement *replacement = &replica->replacement;
    if (replacement->wait == AWAITS_NOTHING ||
        replacement->wait == replacement->progress->logged_wait)
        return;
    /* A partition without a leader has its own message. */
    bool lasts =
        io_now_ms(replica->node->io) >= replacement->progress->wait_since_ms + LOG_AFTER_MS &&
        replica_metadata(replica)->leader != IMAGE_NO_LEADER;
    if (!lasts && !replacement_is_blocked(replica)) return;
    replacement->progress->logged_wait = replacement->wait;
    struct view topic = topic_of(replica);
    say(replica->node->say, SAY_WARN, SAY_IN_BROKER, "partition %.*s-%d: %s" SEE_REPLICA_DAMAGED,
        (int)topic.size, (const char *)topic.data, replica->partition,
        replacement_describe(replica).text);
}

/* ---- emptying -------------------------------------------------------------------------------- */

enum leader_scrub replacement_leader_scrub(const struct replica *replica)
{
    const struct replacement_progress *progress = replica->replacement.progress;
    const struct image_partition *state = replica_metadata(replica);
    bool applies =
        progress != NULL && state != NULL && progress->leader_scrub_epoch == state->leader_epoch;
    return applies ? progress->leader_scrub : LEADER_SCRUB_NONE;
}

void replacement_note_leader_scrub(struct replica *replica,
                                   int32_t leader_epoch,
                                   enum leader_scrub scrub)
{
    struct replacement_progress *progress = replica->replacement.progress;
    if (progress != NULL && progress->leader_scrub_epoch == leader_epoch)
        progress->leader_scrub = scrub;
}

bool replacement_verify_leader(struct replica *replica, const struct image_partition *state)
{
    struct replacement_progress *progress = replica->replacement.progress;
    if (replica->replacement.state != REPLACEMENT_COPYING || state->leader == IMAGE_NO_LEADER ||
        state->leader == replica->node->options.node_id)
        return false;
    if (replacement_leader_scrub(replica) == LEADER_SCRUB_NONE) {
        progress->leader_scrub = LEADER_SCRUB_WANTED;
        progress->leader_scrub_epoch = state->leader_epoch;
    }
    if (progress->leader_scrub <= LEADER_SCRUB_RUNNING) repair_ask_leader(replica, state);
    return progress->leader_scrub == LEADER_SCRUB_PASSED;
}

/* A deferrable replacement has reserved its room. dohle.disk.max.bytes has none for an outdated
 * log. */
static bool lacks_room_for_old_files(struct replica *replica)
{
    uint32_t causes = replica->replacement.causes;
    if (replica->log == NULL || (causes & CAUSES_DEFERRABLE) || is_disk_hung(replica)) return false;
    uint64_t bytes = log_measure_bytes(replica->log);
    return bytes > 0 && (reserve_copy(replica, bytes, bytes) != AWAITS_NOTHING ||
                         (causes == CAUSE_OUTDATED && copy_room_has_limit(replica->node->logs)));
}

/* No log is emptied without a response from the leader, so each response is reviewed. */
static enum replacement_disposal review_disposal(struct replica *replica)
{
    struct replacement_progress *progress = replica->replacement.progress;
    if (replica->replacement.causes == 0 || !repair_leader_serves(replica)) return DISPOSAL_KEEP;
    struct disposal_facts facts = {
        .causes = replica->replacement.causes,
        .scrub = replacement_leader_scrub(replica),
        .lacks_room = lacks_room_for_old_files(replica),
        .leader_has_records =
            (replica->replacement.causes & CAUSE_LOG_OFFLINE) && repair_leader_has_records(replica),
        .is_abandoned_copy = replica->awaited_room_bytes > 0,
    };
    enum replacement_disposal disposal = replacement_plan_disposal(&facts);
    if (disposal != DISPOSAL_AWAIT_SCRUB) return disposal;
    reserve(replica, 0);
    progress->leader_scrub = facts.scrub == LEADER_SCRUB_NONE ? LEADER_SCRUB_WANTED : facts.scrub;
    progress->leader_scrub_epoch = replica->repair.leader_epoch;
    replica->repair.answered = false;
    return disposal;
}

static enum log_removal_reason removal_reason(const struct replica *replica,
                                              enum replacement_disposal disposal)
{
    assert(disposal != DISPOSAL_AWAIT_SCRUB);
    if (disposal == DISPOSAL_DELETE) return LOG_REMOVAL_FETCHED_AGAIN;
    if (disposal == DISPOSAL_KEEP_UNTIL_COPIED) return LOG_REMOVAL_OUTDATED;
    return replica->replacement.causes & CAUSE_DIVERGED ? LOG_REMOVAL_DIVERGED
                                                        : LOG_REMOVAL_DAMAGED;
}

static void empty_log(struct replica *replica, enum replacement_disposal disposal)
{
    struct node *node = replica->node;
    assert(!replica_leads(replica));
    if (replica->replacement.causes & ~(uint32_t)CAUSES_OF_FOLLOWER) {
        struct view topic = topic_of(replica);
        say(node->say, SAY_WARN, SAY_IN_BROKER,
            "partition %.*s-%d is fetched again from its leader", (int)topic.size,
            (const char *)topic.data, replica->partition);
        node->replicas->repair_count++;
    }
    uint64_t bytes = replica->log == NULL ? 0 : log_measure_bytes(replica->log);
    enum log_removal_reason reason = removal_reason(replica, disposal);
    if (replica->log != NULL) moves_remember_target(node, replica->log);
    uint64_t awaited_room_bytes = replica->awaited_room_bytes;
    /* A copy that was removed to make room is not about to be made again. */
    bytes = awaited_room_bytes > 0 ? 0 : MAX(bytes, replica->replacement.progress->copy_bytes);
    /* The room stays reserved, so that no other shard takes it in between. */
    struct replacement_progress *progress = progress_detach(replica);
    *progress = (struct replacement_progress){.copy_bytes = bytes,
                                              .reserved_bytes = progress->reserved_bytes};
    replica = replica_recreate(replica, &reason);
    if (replica == NULL) {
        progress_free(node, progress);
        return;
    }
    replica->awaited_room_bytes = awaited_room_bytes;
    progress_attach(replica, progress);
    replica->replacement.measured = true;
    replica->replacement.state = REPLACEMENT_COPYING;
}

/* ---- reviews --------------------------------------------------------------------------------- */

static enum replacement_leader classify_leader(const struct replica *replica,
                                               const struct image_partition *state)
{
    if (state->leader == IMAGE_NO_LEADER) return LEADER_IS_MISSING;
    if (state->leader == replica->node->options.node_id) return LEADER_IS_SELF;
    return repair_leader_serves(replica) ? LEADER_IS_SERVING : LEADER_IS_UNCONFIRMED;
}

/* This asks the other brokers, so the result is pending at first. Earlier responses do not count.
 * All must respond: any of them may be elected, or be left alone if the others resign too. */
static enum replacement_peers ask_peers(struct replica *replica,
                                        const struct image_partition *state)
{
    struct node *node = replica->node;
    struct image_ids replicas = image_list(state, IMAGE_REPLICAS);
    enum replacement_peers peers = PEERS_READY;
    enum replacement_wait wait = replica->replacement.wait;
    if (wait != AWAITS_PEERS && wait != AWAITS_LEADER)
        peer_disks_forget(&node->replicas->aside.peers);
    for (uint32_t i = 0; i < replicas.count; i++) {
        int32_t id = replicas.items[i];
        if (id == node->options.node_id || !image_ids_have(image_list(state, IMAGE_ISR), id))
            continue;
        struct step_aside_peer peer =
            peer_disks_get(node, &node->replicas->aside.peers, id, image_directory(state, i));
        if (peer.knowledge == PEER_DISK_UNREACHABLE || peer.report.symptom >= DISK_FULL)
            peers = PEERS_UNFIT;
        else if (!peer.fresh && peers == PEERS_READY)
            peers = PEERS_PENDING;
    }
    return peers;
}

/* Turns protect the ISR, which a follower that cannot continue its log reaches only by a new copy.
 */
static bool backs_off(const struct replica *replica)
{
    const struct replacement_progress *progress = replica->replacement.progress;
    if (progress->backoff == BACKOFF_FOR_TURN && (replica->replacement.causes & CAUSES_OF_FOLLOWER))
        return false;
    return io_now_ms(replica->node->io) < progress->backoff_ms;
}

static struct replacement_facts facts_of(struct replica *replica,
                                         const struct image_partition *state)
{
    const struct replacement *replacement = &replica->replacement;
    const struct node *node = replica->node;
    int32_t id = node->options.node_id;
    bool is_usable = replica->log != NULL && log_failure(replica->log) == LOG_OK;
    struct replacement_facts facts = {
        .state = replacement->state,
        .causes = replacement->causes,
        .mark = directory_mark(replica),
        .leader = classify_leader(replica, state),
        .in_isr = image_ids_have(image_list(state, IMAGE_ISR), id),
        .in_elr = image_ids_have(image_list(state, IMAGE_ELR), id),
        .isr_needs_it =
            is_usable && replacement->can_be_in_sync &&
            !replacement_plan_can_spare(node->image, state, id, replica_min_insync(replica)),
        .backs_off = backs_off(replica),
        .log_busy = (is_usable && !log_is_ready(replica->log)) || is_disk_hung(replica),
        .is_partial = is_partial_copy(replica),
    };
    facts.room = reserve_room(replica, facts.is_partial);
    bool is_ready =
        is_usable && !facts.isr_needs_it && facts.room == AWAITS_NOTHING && !facts.backs_off;
    bool can_wait = replacement->can_be_in_sync && !(facts.causes & ~(uint32_t)CAUSES_DEFERRABLE);
    /* The peers are asked before it resigns, and again before its log is given up. */
    bool has_resigned =
        facts.state == REPLACEMENT_RESIGNING && !facts.in_isr && facts.mark != MARK_NONE;
    if (is_ready && can_wait && (has_resigned || !replacement_has_begun(replica)))
        facts.peers = ask_peers(replica, state);
    return facts;
}

/* An older controller lets several replicas resign together. They all return, and then try again in
 * the order of the assignment. */
static void back_off(struct replica *replica, const struct image_partition *state)
{
    struct image_ids replicas = image_list(state, IMAGE_REPLICAS);
    int64_t position = 0;
    while (position < replicas.count && replicas.items[position] != replica->node->options.node_id)
        position++;
    replica->replacement.progress->backoff = BACKOFF_FOR_TURN;
    replica->replacement.progress->backoff_ms =
        io_now_ms(replica->node->io) + position * BACKOFF_MS;
}

void replacement_refused(struct replica *replica)
{
    struct replacement_progress *progress = replica->replacement.progress;
    if (progress != NULL) {
        progress->backoff = BACKOFF_AFTER_REFUSAL;
        progress->backoff_ms = io_now_ms(replica->node->io) + BACKOFF_MS;
    }
    replica_review_soon(replica);
}

static void enter(struct replica *replica, struct replacement_plan plan)
{
    struct replacement *replacement = &replica->replacement;
    if (plan.state == REPLACEMENT_RESIGNING && !replacement_has_begun(replica))
        replacement->was_intact = directory_condition(replica) == COPY_INTACT;
    if (replica->log != NULL &&
        (plan.state != replacement->state || plan.wait != replacement->wait))
        log_nudge(replica->log);
    if (plan.wait != replacement->wait)
        replacement->progress->wait_since_ms = io_now_ms(replica->node->io);
    replacement->state = plan.state;
    replacement->wait = plan.wait;
    /* The leader's response counts only if it follows all other waits. */
    if (plan.state == REPLACEMENT_WAITING || plan.state == REPLACEMENT_RESIGNING)
        replica->repair.answered = false;
}

/* A fetch that was under way has put it into the ISR again. */
static void resign_again(struct replica *replica, const struct image_partition *state)
{
    if (replica->replacement.progress->repeated_epoch == state->partition_epoch) return;
    replica->replacement.progress->repeated_epoch = state->partition_epoch;
    replica->assignment.repeat = true;
}

static void schedule(struct replica *replica, int64_t delay_ms)
{
    struct replicas *replicas = replica->node->replicas;
    struct replacement *replacement = &replica->replacement;
    replacement->progress->review_ms = io_now_ms(replica->node->io) + delay_ms;
    replicas->replacing_ms = MIN(replicas->replacing_ms, replacement->progress->review_ms);
}

enum repair_review replacement_review(struct replica *replica)
{
    struct replacement *replacement = &replica->replacement;
    const struct image_partition *state = replica_metadata(replica);
    if (state == NULL) return REPAIR_REVIEW_DONE;
    update_causes(replica);
    if (replacement->progress == NULL) {
        if (replacement->causes == 0 && !may_be_partial_copy(replica)) return REPAIR_REVIEW_DONE;
        struct replacement_progress *progress = mem_get(replica->node->mem, sizeof(*progress));
        if (progress == NULL) return REPAIR_REVIEW_AGAIN;
        progress_attach(replica, progress);
    }
    if (replacement->wait == AWAITS_ISR) back_off(replica, state);
    enum replacement_disposal disposal = review_disposal(replica);
    struct replacement_facts facts = facts_of(replica, state);
    do {
        facts.state = replacement->state;
        facts.leader = classify_leader(replica, state);
        enter(replica, replacement_plan_of(&facts));
    } while (replacement->state != facts.state && replacement->state != REPLACEMENT_EMPTYING);
    if (replacement->state == REPLACEMENT_EMPTYING) {
        empty_log(replica, disposal);
        return REPAIR_REVIEW_REPLACED;
    }
    log_wait(replica);
    if (replacement->state == REPLACEMENT_NONE) {
        replacement->measured &= replacement->progress->copy_bytes == 0;
        replacement_end(replica);
        return REPAIR_REVIEW_DONE;
    }
    if (replacement->state == REPLACEMENT_WAITING || replacement_is_blocked(replica))
        reserve(replica, 0);
    if (replacement->state != REPLACEMENT_WAITING && facts.in_isr && facts.mark != MARK_NONE &&
        facts.leader >= LEADER_IS_UNCONFIRMED)
        resign_again(replica, state);
    if (disposal == DISPOSAL_AWAIT_SCRUB) { /* The longer it takes, the less often it asks. */
        int64_t waited_ms = io_now_ms(replica->node->io) - replacement->progress->wait_since_ms;
        schedule(replica, MIN(REVIEW_SOON_MS + waited_ms / 4, REVIEW_MS));
        return REPAIR_REVIEW_DONE;
    }
    bool asks = replacement->wait == AWAITS_LEADER && facts.leader == LEADER_IS_UNCONFIRMED;
    if (asks) repair_ask_leader(replica, state);
    bool is_brief =
        asks || replacement->wait == AWAITS_BACKOFF || replacement->wait == AWAITS_PEERS;
    schedule(replica, is_brief ? REVIEW_SOON_MS : REVIEW_MS);
    return REPAIR_REVIEW_DONE;
}

int64_t replacement_turn(struct node *node)
{
    struct replicas *replicas = node->replicas;
    int64_t now_ms = io_now_ms(node->io);
    if (now_ms < replicas->replacing_ms) return replicas->replacing_ms;
    int64_t next_ms = INT64_MAX;
    list_foreach (link, &replicas->replacing) {
        struct replica *replica = container_of(link, struct replacement_progress, link)->replica;
        if (replica->replacement.progress->review_ms <= now_ms)
            replica_review_soon(replica);
        else
            next_ms = MIN(next_ms, replica->replacement.progress->review_ms);
    }
    replicas->replacing_ms = MAX(next_ms, now_ms + REVIEW_SOON_MS);
    return 0;
}

void replacement_end(struct replica *replica)
{
    if (replica->replacement.progress != NULL)
        progress_free(replica->node, progress_detach(replica));
}
