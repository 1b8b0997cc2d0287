/* repair.c - see repair.h. */
#include "broker/replica/repair.h"

#include "broker/replica/directory.h"
#include "broker/replica/replica_inside.h"
#include "broker/shard/rpc.h"
#include "gen/offset_for_leader_epoch_request.h"
#include "gen/offset_for_leader_epoch_response.h"
#include "log/log_damage.h"
#include "log/log_missing_head.h"
#include "log/log_remote.h"
#include "log/log_repair.h"
#include "log/log_unaccepted.h"

#define LEADER_CHECKS_MAX    64U /* In flight, of one shard. */
#define CHECK_VERSION        4
#define DEBUGGING_REPLICA_ID (-2)

static const struct image_topic *topic_of(const struct replica *replica)
{
    return image_topic_by_id(replica->node->image, replica->topic_id);
}

static bool has_other_leader(const struct replica *replica, const struct image_partition *state)
{
    return state->leader != IMAGE_NO_LEADER && state->leader != replica->node->options.node_id;
}

static struct logs_replica name_of(const struct replica *replica)
{
    return (struct logs_replica){.topic = topic_of(replica)->name,
                                 .partition = replica->partition,
                                 .topic_id = replica->topic_id};
}

struct replica_copy repair_copy_of(struct replica *replica)
{
    struct node *node = replica->node;
    struct replica_copy copy = {.broker = node->options.node_id,
                                .condition = directory_condition(replica),
                                .last_epoch = -1};
    struct log_survey survey = {.last_epoch = -1};
    if (copy.condition == COPY_FAILED) return copy;
    if (replica->log == NULL) {
        struct logs_replica name = name_of(replica);
        copy.condition = logs_can_put_back(node->logs, &name) ? COPY_SET_ASIDE : COPY_MISSING;
        survey = logs_survey_missing(node->logs, name.topic, name.partition);
    } else if (log_failure(replica->log) == LOG_E_DAMAGED ||
               (replica_is_opened(replica) && log_is_ready(replica->log))) {
        survey = log_survey(replica->log);
    } else {
        struct log_dir_info directory;
        logs_dir_info(node->logs, log_directory(replica->log), &directory);
        copy.condition = directory.error == 0 ? COPY_OPENING : COPY_FAILED;
    }
    copy.is_unidentified = replica_is_unidentified(replica);
    copy.last_epoch = survey.last_epoch;
    copy.start = survey.start;
    copy.local_start = survey.local_start;
    copy.end = survey.end;
    copy.known_start = survey.known_start;
    copy.known_end = survey.known_end;
    copy.hole_start = survey.hole_start;
    copy.hole_end = survey.hole_end;
    return copy;
}

void repair_follow(struct replica *replica, const struct image_partition *state)
{
    struct repair *repair = &replica->repair;
    if (state->leader != replica->node->options.node_id) repair->hands_over = false;
    if (has_other_leader(replica, state) ||
        (state->leader != IMAGE_NO_LEADER && state->leader_epoch > repair->leader_epoch))
        repair->accepted = false;
}

bool repair_needs_new_epoch(const struct replica *replica)
{
    if (!replica->repair.accepted) return false;
    const struct image_partition *state = replica_metadata(replica);
    return state != NULL && state->leader == replica->node->options.node_id;
}

bool repair_hand_over(struct replica *replica)
{
    assert(replica_leads(replica));
    if (replica->repair.hands_over || !directory_is_supported(replica->node)) return false;
    replica->repair.hands_over = true;
    replica->had_files = true; /* It stays trusted while the metadata names no real directory. */
    replica_review_soon(replica);
    return true;
}

/* ---- asking the leader ----------------------------------------------------------------------- */

struct leader_check {
    struct rpc_call call;
    struct node *node;
    struct replica_key key;
    struct offset_for_leader_epoch_request request;
    struct offset_for_leader_epoch_request_offset_for_leader_topic topic;
    struct offset_for_leader_epoch_request_offset_for_leader_partition partition;
    uint8_t name[TOPIC_NAME_MAX];
    uint8_t tags[LEADER_CHECK_TAGS_BYTES];
};

bool repair_leader_serves(const struct replica *replica)
{
    if (!replica->repair.answered) return false;
    const struct image_partition *state = replica_metadata(replica);
    return state != NULL && state->leader_epoch == replica->repair.leader_epoch;
}

bool repair_leader_has_records(const struct replica *replica)
{
    if (replica->log == NULL || !repair_leader_serves(replica)) return false;
    struct log_survey survey = log_survey(replica->log);
    return replica->in_sync_epoch >= replica_metadata(replica)->unclean_epoch_max &&
           replica->repair.leader_end >= MAX(survey.end, survey.known_end);
}

/* Apache Kafka does not say whether its log has a gap. */
static int64_t complete_end(struct view tags)
{
    struct replica_copy copy = {0};
    uint64_t eligible = 0;
    if (!repair_copy_read(tags, &copy, &eligible) || copy.known_start < copy.start) return -1;
    return copy.hole_end > 0 ? copy.hole_start : copy.end;
}

/* A leader that has just begun a scrub always has bytes left. */
static enum leader_scrub scrub_of(struct view tags, bool is_first_response)
{
    struct replica_copy copy = {0};
    uint64_t eligible = 0;
    if (repair_copy_read(tags, &copy, &eligible) && copy.scrub_left_bytes > 0)
        return LEADER_SCRUB_RUNNING;
    if (is_first_response) return LEADER_SCRUB_UNSUPPORTED;
    return complete_end(tags) >= 0 && copy.hole_end <= 0 ? LEADER_SCRUB_PASSED
                                                         : LEADER_SCRUB_FAILED;
}

static void take_answer(struct replica *replica, const struct leader_check *check, struct view tags)
{
    uint8_t scrub;
    bool began_scrub = leader_check_read(check->partition.tags, &scrub) && scrub > 0;
    if (began_scrub || replacement_leader_scrub(replica) == LEADER_SCRUB_RUNNING)
        replacement_note_leader_scrub(replica, check->partition.current_leader_epoch,
                                      scrub_of(tags, began_scrub));
    replica->repair.answered = true;
    replica->repair.leader_epoch = check->partition.current_leader_epoch;
    replica->repair.leader_end = complete_end(tags);
    replica_review_soon(replica);
    io_wake(replica->node->io);
}

static void check_done(struct rpc_call *call, enum kafka_error error, const void *response)
{
    struct leader_check *check = container_of(call, struct leader_check, call);
    struct node *node = check->node;
    const struct offset_for_leader_epoch_response *in = response;
    struct replica *replica = replica_find(node, check->key.topic_id, check->key.partition);
    node->replicas->leader_checks--;
    if (replica != NULL) replica->repair.asking = false;
    if (replica != NULL && !replica->repair.accepted && error == KAFKA_NONE &&
        in->topics.count == 1 && in->topics.items->partitions.count == 1 &&
        in->topics.items->partitions.items->error_code == KAFKA_NONE)
        take_answer(replica, check, in->topics.items->partitions.items->tags);
    mem_put(node->mem, check, sizeof(*check));
}

void repair_ask_leader(struct replica *replica, const struct image_partition *state)
{
    static const struct rpc_type type = {.api_key = API_OFFSET_FOR_LEADER_EPOCH,
                                         .version_min = CHECK_VERSION,
                                         .version_max = CHECK_VERSION};
    struct node *node = replica->node;
    if (replica->repair.asking || node->replicas->leader_checks == LEADER_CHECKS_MAX) return;
    struct leader_check *check = mem_get(node->mem, sizeof(*check));
    if (check == NULL) return;
    struct view name = topic_of(replica)->name;
    memcpy(check->name, name.data, name.size);
    check->call = (struct rpc_call){.type = &type, .request = &check->request, .done = check_done};
    check->node = node;
    check->key = replica->key;
    check->partition.partition = replica->partition;
    check->partition.tags =
        leader_check_write(replacement_leader_scrub(replica) == LEADER_SCRUB_WANTED, check->tags);
    check->partition.current_leader_epoch = check->partition.leader_epoch = state->leader_epoch;
    check->topic = (struct offset_for_leader_epoch_request_offset_for_leader_topic){
        .topic = view_of(check->name, name.size), .partitions = {&check->partition, 1}
    };
    check->request = (struct offset_for_leader_epoch_request){
        .replica_id = DEBUGGING_REPLICA_ID, .topics = {&check->topic, 1}
    };
    replica->repair.asking = rpc_send(node, (struct rpc_target){state->leader, 0}, &check->call);
    node->replicas->leader_checks += replica->repair.asking;
    if (!replica->repair.asking) mem_put(node->mem, check, sizeof(*check));
}

/* ---- actions --------------------------------------------------------------------------------- */

static int16_t error_of(int log_result)
{
    if (log_result == LOG_NOT_FOUND) return KAFKA_LOG_DIR_NOT_FOUND;
    return log_result == LOG_E_BUSY || log_result == LOG_E_MEMORY ? KAFKA_REPLICA_NOT_AVAILABLE
                                                                  : KAFKA_KAFKA_STORAGE_ERROR;
}

static void mark_accepted(struct replica *replica)
{
    replica->repair =
        (struct repair){.accepted = true, .leader_epoch = replica_metadata(replica)->leader_epoch};
    replica_suspend(replica);
    replica_review_soon(replica);
}

/* `*replica` is NULL afterwards if it has been freed. A directory that is put back is no loss, but
 * its replica needs a new leader epoch all the same. */
static int16_t accept_loss(struct replica **replica, const struct replica_copy *copy)
{
    struct node *node = (*replica)->node;
    struct logs_replica name = name_of(*replica);
    int result = LOG_OK;
    if (copy->condition == COPY_SET_ASIDE) result = logs_put_back(node->logs, &name);
    if (copy->condition == COPY_DAMAGED) result = log_accept_damage((*replica)->log);
    if (result != LOG_OK) return error_of(result);
    int64_t next_offset = MAX(copy->end, copy->known_end);
    if (copy->condition != COPY_SET_ASIDE)
        say(node->say, SAY_WARN, SAY_IN_BROKER,
            "partition %.*s-%d: a loss of records was accepted, so this replica may lead with the "
            "%lld offsets that it has; new records get the offsets from %lld on",
            (int)name.topic.size, (const char *)name.topic.data, name.partition,
            (long long)(copy->end - copy->start), (long long)next_offset);
    struct replica *now = *replica;
    if (copy->condition != COPY_PARTIAL) {
        now = replica_recreate(*replica, NULL);
        *replica = NULL;
    }
    if (now == NULL) return KAFKA_REPLICA_NOT_AVAILABLE;
    if (now->log != NULL && next_offset > copy->end) log_unaccepted_skip_to(now->log, next_offset);
    mark_accepted(now);
    return KAFKA_NONE;
}

void repair_reopen(struct replica *replica)
{
    (void)replica_recreate(replica, NULL);
}

static bool is_incomplete_leader(const struct replica *replica)
{
    return (replica->replacement.causes & CAUSE_INCOMPLETE_LEADER) != 0;
}

int16_t repair_refetch(struct replica *replica, enum replacement_cause cause)
{
    const struct image_partition *state = replica_metadata(replica);
    if (directory_is_in_doubt(replica) && has_other_leader(replica, state))
        return KAFKA_NONE; /* It is being fetched again already. */
    int32_t id = replica->node->options.node_id;
    if (!directory_is_supported(replica->node)) return KAFKA_UNSUPPORTED_VERSION;
    if (state->leader == IMAGE_NO_LEADER ||
        state->counts[IMAGE_ISR] <= image_ids_have(image_list(state, IMAGE_ISR), id))
        return KAFKA_NOT_ENOUGH_REPLICAS;
    if (replica->status != REPLICA_DAMAGED) replacement_request(replica, cause);
    return KAFKA_NONE;
}

int16_t repair_act(struct replica *replica, enum repair_action action)
{
    const struct image_partition *state = replica_metadata(replica);
    assert(action != REPAIR_ACTION_DELETE);
    if (state == NULL) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (action == REPAIR_ACTION_ACKNOWLEDGE) {
        if (replica->log != NULL) log_unaccepted_clear(replica->log);
        return KAFKA_NONE;
    }
    if (action == REPAIR_ACTION_SCRUB) {
        if (replica->log != NULL) log_scrub(replica->log);
        return KAFKA_NONE;
    }
    if (!replicas_registered(replica->node)) return KAFKA_REPLICA_NOT_AVAILABLE;
    (void)replica_open(replica);
    struct replica_copy copy = repair_copy_of(replica);
    if (copy.condition == COPY_FAILED) return KAFKA_KAFKA_STORAGE_ERROR;
    if (copy.condition == COPY_OPENING) return KAFKA_REPLICA_NOT_AVAILABLE;
    if (action == REPAIR_ACTION_ACCEPT_LOSS && copy.condition == COPY_INTACT && copy.hole_end > 0) {
        log_accept_ranges(replica->log);
        return KAFKA_NONE;
    }
    if (action == REPAIR_ACTION_REFETCH) return repair_refetch(replica, CAUSE_OPERATOR);
    if (has_other_leader(replica, state)) return KAFKA_ELECTION_NOT_NEEDED;
    if (copy.condition == COPY_INTACT || is_incomplete_leader(replica)) return KAFKA_NONE;
    if (action == REPAIR_ACTION_PUT_BACK && copy.condition != COPY_SET_ASIDE)
        return KAFKA_LOG_DIR_NOT_FOUND;
    return accept_loss(&replica, &copy);
}

/* ---- without an operator --------------------------------------------------------------------- */

bool repair_awaits_disk(const struct replica *replica)
{
    return !replica->replicated && replica->log != NULL && !replica->repair.accepted &&
           log_is_unreadable(replica->log);
}

/* The controller elects an intact replica at once, if there is one. One that is starting gets some
 * time, and a replica that has records goes before an empty one. A read error gets time to pass. */
static int64_t patience_ms(const struct replica *replica, const struct replica_copy *copy)
{
    int64_t session_ms = broker_setting_number(replica->node, "broker.session.timeout.ms");
    if (!replica->replicated) return repair_awaits_disk(replica) ? session_ms : 0;
    return copy->end > copy->start ? session_ms / 2 : session_ms;
}

/* A leader that has crashed cannot tell missing segments from those that retention had just
 * deleted. Its followers' log start offsets show whether it has less than they do. */
static void compare_head(struct replica *replica)
{
    struct node *node = replica->node;
    int64_t start = log_start(replica->log);
    bool all_agree = true;
    const struct partition_member *member = NULL;
    for (uint32_t i = 0; (member = partition_member(replica->state, i)) != NULL; i++) {
        if (member->id == node->options.node_id) continue;
        all_agree &= member->in_isr && member->log_start >= start;
        if (!member->in_isr || member->log_start < 0 || member->log_start >= start ||
            is_incomplete_leader(replica) ||
            repair_refetch(replica, CAUSE_INCOMPLETE_LEADER) != KAFKA_NONE)
            continue;
        struct view name = topic_of(replica)->name;
        say(node->say, SAY_WARN, SAY_IN_BROKER,
            "partition %.*s-%d lacks offsets %lld to %lld, which broker %d has; this replica "
            "resigns and is fetched again",
            (int)name.size, (const char *)name.data, replica->partition,
            (long long)member->log_start, (long long)start - 1, member->id);
    }
    if (all_agree) log_accept_head(replica->log);
}

/* Some losses are accepted only by an operator, whatever the topic's config says. */
static bool may_accept_automatically(const struct replica *replica, const struct replica_copy *copy)
{
    if (copy->condition >= COPY_OPENING) return false;
    /* No checkpoint lists it, so its whole log directory is missing. That may be a disk that is not
     * mounted, on which Apache Kafka would not start. */
    if (!replica->replicated && copy->condition == COPY_MISSING && copy->known_end == 0)
        return false;
    /* The records in remote storage would be deleted. */
    return replica->log == NULL || !log_is_tiered(replica->log) || copy->known_start >= copy->start;
}

/* No other broker leads. `offline_ms` is the former value of that field. */
static enum repair_review review_unclean_election(struct replica *replica, int64_t offline_ms)
{
    struct node *node = replica->node;
    replica->repair.offline_ms = -1;
    struct view name = topic_of(replica)->name;
    if (!view_is(topic_setting(node, name, VIEW("unclean.leader.election.enable")), "true"))
        return REPAIR_REVIEW_DONE;
    replica->repair.offline_ms = offline_ms > 0 ? offline_ms : MAX(io_now_ms(node->io), 1);
    struct replica_copy copy = repair_copy_of(replica);
    if (!may_accept_automatically(replica, &copy)) return REPAIR_REVIEW_DONE;
    if (io_now_ms(node->io) < replica->repair.offline_ms + patience_ms(replica, &copy))
        return REPAIR_REVIEW_AGAIN;
    int16_t error = accept_loss(&replica, &copy);
    if (replica == NULL || error == KAFKA_NONE) return REPAIR_REVIEW_REPLACED;
    return error == KAFKA_REPLICA_NOT_AVAILABLE ? REPAIR_REVIEW_AGAIN : REPAIR_REVIEW_DONE;
}

enum repair_review repair_review(struct replica *replica)
{
    const struct image_partition *state = replica_metadata(replica);
    int64_t offline_ms = replica->repair.offline_ms;
    replica->repair.offline_ms = 0;
    if (state == NULL) return REPAIR_REVIEW_DONE;
    if (replica_leads(replica) && log_is_ready(replica->log) && log_may_lack_head(replica->log))
        compare_head(replica);
    bool awaits_disk = repair_awaits_disk(replica);
    if (awaits_disk && log_retry_unreadable(replica->log) == LOG_OK) {
        repair_reopen(replica);
        return REPAIR_REVIEW_REPLACED;
    }
    enum repair_review idle = awaits_disk ? REPAIR_REVIEW_AGAIN : REPAIR_REVIEW_DONE;
    enum copy_condition condition = directory_condition(replica);
    if (condition != COPY_DAMAGED && condition != COPY_PARTIAL) return idle;
    if (replica->replicated && state->leader != IMAGE_NO_LEADER)
        return REPAIR_REVIEW_DONE; /* It resigns, or is replaced. */
    enum repair_review review = review_unclean_election(replica, offline_ms);
    return review == REPAIR_REVIEW_DONE ? idle : review;
}
