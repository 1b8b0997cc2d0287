/* controller.c - see controller.h.
 *
 * Calls are decided one after the other as they come. The records of a step are applied to the
 * controller's own image and appended to the metadata log as one batch; when the batch is durable
 * the quorum's high watermark passes it, it is applied to the broker's image, and the call is
 * answered. What the log does not take for lack of space or memory is refused, what there is no
 * memory to apply is tried again (controller_append.c). A failed directory
 * ends the control part: what the log holds is then not known, and a restart reads it. */
#include "broker/controller/controller.h"

#include <errno.h>

#include "broker/audit/audit_effects.h"
#include "broker/controller/controller_inside.h"
#include "broker/controller/controller_steps.h"
#include "broker/controller/controller_tokens.h"
#include "broker/controller/probes.h"
#include "broker/quota/quotas.h"
#include "broker/security/auth.h"
#include "broker/security/scram_keys.h"
#include "core/raft/quorum_answer.h"
#include "core/raft/quorum_client.h"
#include "gen/add_raft_voter_response.h"
#include "gen/broker_heartbeat_request.h"
#include "gen/broker_registration_request.h"
#include "gen/create_topics_request.h"
#include "gen/create_topics_response.h"
#include "gen/no_op_record.h"
#include "gen/remove_raft_voter_response.h"

#define BUSY_MS 5 /* Until a call is decided again that the log had no room for at the moment. */

#define FULL_CHECK_MS 100 /* Between checks whether a full disk has space again. */

/* No further call is decided in an iteration after so many records; a call counts as several. */
#define SLICE_WORK          1000u
#define CALL_WORK           8u
#define PARTITIONS_PER_WORK 16U

/* The part of a session that counts as a pause of the controller, and that brokers get after it. */
#define PAUSE_FRACTION 4

static void call_end(struct controller *c, struct controller_call *call, int16_t error)
{
    audit_effects_log(c->node, &call->effects, error);
    call->done(call, error);
}

/* A response never precedes the records that it depends on in this node's own image. */
static void complete_calls(struct controller *c)
{
    bool serving = !controller_stopped(c) && cluster_active(c->cluster);
    while (!list_empty(&c->waits)) {
        struct controller_call *call = container_of(c->waits.next, struct controller_call, link);
        if (serving && call->wait_offset > c->node->image_offset) return;
        list_remove(&call->link);
        call_end(c, call, serving ? KAFKA_NONE : KAFKA_NOT_CONTROLLER);
    }
}

/* ---- calls ----------------------------------------------------------------------------------- */

static void call_wait(struct controller *c, struct controller_call *call)
{
    call->wait_offset = controller_log_end(c);
    list_append(&c->waits, &call->link);
    if (call->applies) request_applied(call->client);
}

static bool call_allows(void *context, int8_t operation, int8_t type, struct view name)
{
    const struct controller_call *call = context;
    return auth_allows(call->client, (enum auth_operation)operation, (enum auth_resource)type,
                       name);
}

/* The step's records were not taken. False: they may be in a moment, the call waits for it. */
static bool call_refused(struct controller *c, struct controller_call *call, int result)
{
    if (result == LOG_E_BUSY) return false;
    int16_t error = controller_refused_error(result);
    audit_effects_log(c->node, &call->effects, error); /* Earlier steps may not be committed. */
    if (controller_refuse_items(c, call, error)) {
        if (call->client != NULL) request_error(call->client, error);
        error = KAFKA_NONE;
    }
    call_end(c, call, error);
    return true;
}

/* A broker validates the creation of a topic to learn that it does not exist. A deposed controller
 * cannot tell that, so the response must wait for a record that only the leader can commit. */
static bool needs_confirmed_leader(struct controller *c, const struct controller_call *call)
{
    if (call->api_key != API_CREATE_TOPICS || call->forwarded) return false;
    const struct create_topics_request *in = call->in;
    const struct create_topics_response *out = call->out;
    return in->validate_only && out->topics.count == 1 &&
           out->topics.items->error_code == KAFKA_NONE && !raft_sole_voter(controller_raft(c));
}

static enum step_result call_step(struct controller *c,
                                  struct step *step,
                                  struct controller_call *call)
{
    controller_step_start(c, step, call->arena);
    step->caller.version = call->version;
    step->caller.connection_id = call->client != NULL ? call->client->connection_id : 0;
    step->caller.forwarded = call->forwarded;
    step->caller.allows = call->client != NULL ? call_allows : NULL;
    step->caller.allows_context = call;
    step->caller.charge = call->client != NULL ? quotas_mutate : NULL;
    step->caller.charge_context = call->client;
    step->caller.judge = call->client != NULL ? c->validators.one : NULL;
    step->caller.judge_all = call->client != NULL ? c->validators.all : NULL;
    step->caller.judge_context = call;
    enum step_result result = controller_step(c, step, call);
    if (result != STEP_DONE || !needs_confirmed_leader(c, call)) return result;
    return step_add(step, &wire_no_op_record, 0) != NULL ? STEP_DONE : STEP_E_MEMORY;
}

static int call_append(struct controller *c,
                       struct controller_call *call,
                       struct step *step,
                       int how)
{
    const struct audit_effect *earlier = call->effects;
    if (call->client != NULL)
        audit_effects_add_step(&call->effects, call->client, cluster_image(c->cluster), step);
    int result = controller_commit_step(c, step, how);
    if (result != LOG_OK && !controller_stopped(c))
        audit_effects_drop(c->node, &call->effects, earlier);
    return result;
}

/* The first group or transaction needs its internal topic, also if another node asks for it. */
static bool call_may_use_reserve(const struct controller *c, const struct controller_call *call)
{
    if (call->use_reserve || node_api(c->node, call->api_key)->use_reserve) return true;
    if (call->api_key != API_CREATE_TOPICS) return false;
    const struct create_topics_request *in = call->in;
    for (int32_t i = 0; i < in->topics.count; i++)
        if (!topic_is_internal(in->topics.items[i].name)) return false;
    return true;
}

/* False: it cannot be decided now, and is the first of the next turn. */
static bool call_decide(struct controller *c, struct controller_call *call)
{
    struct step step;
    enum step_result result = STEP_MORE;
    int how = call_may_use_reserve(c, call) ? APPEND_LAST_ROOM : 0;
    int taken = LOG_OK;
    if (call->client != NULL) request_work(call->client);
    while (result == STEP_MORE && taken == LOG_OK && c->unapplied == NULL) {
        result = call_step(c, &step, call);
        if (result != STEP_E_MEMORY) taken = call_append(c, call, &step, how);
    }
    if (call->client != NULL) request_rest(call->client);
    if (controller_stopped(c))
        call_end(c, call, KAFKA_NOT_CONTROLLER);
    else if (result == STEP_E_MEMORY)
        call_end(c, call, KAFKA_UNKNOWN_SERVER_ERROR);
    else if (taken != LOG_OK)
        return call_refused(c, call, taken);
    else if (result == STEP_MORE) /* Its first records are to be applied before the others. */
        return false;
    else
        call_wait(c, call);
    return true;
}

/* ---- calls that the quorum decides, on a standby too ----------------------------------------- */

static bool changes_voters(const struct controller_call *call)
{
    return call->api_key == API_ADD_RAFT_VOTER || call->api_key == API_REMOVE_RAFT_VOTER;
}

static bool is_quorum_call(const struct controller_call *call)
{
    return changes_voters(call) || call->api_key == API_UPDATE_RAFT_VOTER ||
           call->api_key == API_DESCRIBE_QUORUM;
}

static void complete_voter_change(struct controller *c)
{
    struct controller_call *call = c->voter_change;
    int16_t error;
    struct view message;
    if (call == NULL) return;
    bool ended = quorum_change_result(raft_quorum(controller_raft(c)), &error, &message);
    if (!ended && !controller_stopped(c)) return;
    if (ended && call->api_key == API_ADD_RAFT_VOTER)
        *(struct add_raft_voter_response *)call->out =
            (struct add_raft_voter_response){.error_code = error, .error_message = message};
    else if (ended)
        *(struct remove_raft_voter_response *)call->out =
            (struct remove_raft_voter_response){.error_code = error, .error_message = message};
    c->voter_change = NULL;
    call_end(c, call, ended ? KAFKA_NONE : KAFKA_NOT_CONTROLLER);
}

static void decide_quorum_call(struct controller *c, struct controller_call *call)
{
    struct quorum *quorum = raft_quorum(controller_raft(c));
    struct step step;
    int16_t error;
    struct view message;
    process_wake_metadata(c->node->process);
    if (call->forwarded && !quorum_leads(quorum))
        call_end(c, call, KAFKA_NOT_CONTROLLER);
    else if (call_step(c, &step, call) != STEP_DONE)
        call_end(c, call, KAFKA_UNKNOWN_SERVER_ERROR);
    else if (changes_voters(call) && c->voter_change == NULL &&
             !quorum_change_result(quorum, &error, &message))
        c->voter_change = call;
    else
        call_end(c, call, KAFKA_NONE);
}

/* ---- the queue ------------------------------------------------------------------------------- */

/* What this process asks could have come from another one: its version carries all that it says
 * (decisions/0003). What clients ask was decoded, and is not asserted. */
static void controller_check_own(const struct controller_call *call)
{
    const struct wire_form *form = wire_form(wire_api(call->api_key)->request, call->version);
    assert(form != NULL);
    assert(wire_unsupported(form, call->in) == NULL);
}

static void note_origin(struct controller *c, const struct controller_call *call)
{
    const struct broker_registration_request *in = call->in;
    if (probes_have_reached(c, in->broker_id, call->client->peer.host) &&
        controller_step_allowed(c, call))
        suspicion_same_host(c->cluster, in->broker_id, in->incarnation_id);
}

void controller_submit_local(struct node *node, struct controller_call *call)
{
    struct controller *c = controller_of(node);
    if (call->client == NULL && !call->forwarded) controller_check_own(call);
    if (call->api_key == API_BROKER_HEARTBEAT && controller_step_allowed(c, call)) {
        /* It counts from when it came, however long it waits here. */
        const struct broker_heartbeat_request *beat = call->in;
        cluster_contact(c->cluster, beat->broker_id, beat->broker_epoch, call->arrived_ms);
        if (call->client != NULL)
            cluster_contact_connection(c->cluster, beat->broker_id, beat->broker_epoch,
                                       call->client->connection_id);
    }
    if (call->api_key == API_BROKER_REGISTRATION && call->client != NULL) note_origin(c, call);
    list_append(&c->queue, &call->link);
    process_wake_metadata(node->process);
    io_wake(node->io);
}

/* A NoOpRecord changes nothing, and twice a second it would use up what a full disk has left. */
static bool wastes_reserve(const struct controller *c, const struct step *step)
{
    return step->record_count == 1 && step->records[0].value.message == &wire_no_op_record &&
           logs_dir_full(c->node->logs, c->node->options.metadata_dir);
}

/* A pause is noticed as an iteration that comes late. The grace period is not extended, so a
 * controller that is always late still fences. */
static void check_pause(struct controller *c)
{
    struct controller_pause *pause = &c->pause;
    int64_t now_ms = io_now_ms(c->node->io), grace_ms = c->session_ms / PAUSE_FRACTION;
    if (pause->began_ms != INT64_MAX) {
        if (now_ms >= pause->until_ms) pause->began_ms = INT64_MAX;
    } else if (pause->due_ms < now_ms - grace_ms) {
        pause->began_ms = pause->due_ms;
        pause->until_ms = now_ms + grace_ms;
    }
    uint32_t own = c->node->options.controller_only ? 0 : 1;
    bool has_peers = image_count(cluster_image(c->cluster), IMAGE_BROKER) > own;
    pause->due_ms = has_peers ? now_ms + MAX(grace_ms / 2, 1) : INT64_MAX;
}

/* The periodic work that is due, a slice at a time: calls are decided between two fencings. */
static void controller_tick(struct controller *c)
{
    uint32_t work = 0;
    int64_t now_ms = io_now_ms(c->node->io);
    enum step_result result = STEP_MORE;
    if (c->unapplied != NULL || c->again_ms > now_ms) return;
    while (!controller_stopped(c) && result == STEP_MORE && cluster_active(c->cluster) &&
           cluster_deadline(c->cluster) <= now_ms && work < SLICE_WORK) {
        struct step step;
        controller_step_start(c, &step, &c->arena);
        result = cluster_tick(c->cluster, &step);
        work += CALL_WORK + step.record_count;
        if (step.record_count > 0) /* Finding them may have taken a pass over all partitions. */
            work += image_count(cluster_image(c->cluster), IMAGE_PARTITION) / PARTITIONS_PER_WORK;
        if (wastes_reserve(c, &step)) continue;
        if (controller_commit_step(c, &step, APPEND_LAST_ROOM) != LOG_OK || c->unapplied != NULL)
            return;
    }
}

/* Decide the queued calls in order, a slice at a time. Returns when to continue. */
static int64_t controller_decide(struct controller *c)
{
    uint32_t work = 0;
    complete_voter_change(c);
    while (!list_empty(&c->queue) && (c->unapplied == NULL || controller_stopped(c))) {
        if (work >= SLICE_WORK) return 0;
        struct controller_call *call =
            container_of(list_pop(&c->queue), struct controller_call, link);
        if (!controller_stopped(c) && is_quorum_call(call)) {
            decide_quorum_call(c, call);
            work += CALL_WORK;
            continue;
        }
        if (controller_stopped(c) || !cluster_active(c->cluster)) {
            call_end(c, call, KAFKA_NOT_CONTROLLER);
            continue;
        }
        int64_t end = controller_log_end(c);
        if (!call_decide(c, call)) {
            list_prepend(&c->queue, &call->link);
            return io_now_ms(c->node->io) + BUSY_MS;
        }
        work += CALL_WORK + (uint32_t)(controller_log_end(c) - end);
    }
    return INT64_MAX;
}

int64_t controller_turn(struct node *node)
{
    struct controller *c = controller_of(node);
    bool active = controller_active(node);
    if (active) {
        arena_reset(&c->arena);
        cluster_commit(c->cluster, node->image_offset);
        cluster_set_kraft_version(c->cluster,
                                  quorum_kraft_version(raft_quorum(controller_raft(c))));
        if (c->unapplied != NULL) controller_retry_unapplied(c);
        controller_refused_turn(c);
        check_pause(c);
        controller_tick(c);
    }
    int64_t next_ms = controller_decide(c);
    if (!list_empty(&c->waits)) complete_calls(c);
    next_ms = sooner_ms(next_ms, probes_turn(c));
    if (!active) return next_ms;
    if (c->unapplied != NULL) return sooner_ms(c->behind.at_ms, c->pause.due_ms);
    next_ms = sooner_ms(next_ms, c->pause.due_ms);
    if (c->refused > 0 && c->refused_for == LOG_E_FULL)
        next_ms = sooner_ms(next_ms, io_now_ms(node->io) + FULL_CHECK_MS);
    next_ms = sooner_ms(next_ms, controller_tokens_turn(c));
    int64_t tick_ms = cluster_deadline(c->cluster);
    return sooner_ms(next_ms, MAX(tick_ms, c->again_ms));
}

void controller_set_own_broker(struct node *node, struct uuid incarnation)
{
    if (controller_of(node) != NULL)
        cluster_set_own_broker(controller_of(node)->cluster, incarnation);
}

int32_t controller_leader(const struct node *node)
{
    return quorum_leader(raft_quorum(node->process->raft));
}

bool controller_active(const struct node *node)
{
    const struct controller *c = controller_of(node);
    return !controller_stopped(c) && cluster_active(c->cluster);
}

const char *controller_not_ready(const struct node *node)
{
    const struct controller *c = controller_of(node);
    if (!controller_active(node) && controller_leader(node) == node->options.node_id)
        return "the controller is not active yet";
    if (c->unapplied != NULL)
        return "the controller does not have enough memory to apply metadata; retrying";
    return controller_self_waits(c) ? "the controller is not registered yet" : NULL;
}

/* ---- opening --------------------------------------------------------------------------------- */

static void on_elected(struct raft_listener *listener, const struct cluster_bootstrap *bootstrap)
{
    struct controller *c = container_of(listener, struct controller, listener);
    struct step step;
    if (image_metadata_version(listener->image) == 0 && !cluster_bootstrap_ok(bootstrap)) {
        raft_fail(controller_raft(c), "it has no metadata.version and no bootstrap checkpoint");
        return;
    }
    c->pause = (struct controller_pause){.due_ms = INT64_MAX, .began_ms = INT64_MAX};
    controller_step_start(c, &step, &c->arena);
    int result = LOG_E_MEMORY;
    if (cluster_activate(c->cluster, &step, bootstrap) == STEP_DONE)
        result = controller_commit_step(c, &step, APPEND_LAST_ROOM);
    if (c->unapplied != NULL) result = LOG_E_MEMORY;
    struct quorum_heard previous = quorum_previous_leader(raft_quorum(controller_raft(c)));
    suspicion_silent_since(c->cluster, previous.id, previous.at_ms, step.now_ms);
    if (result != LOG_OK)
        raft_fail(controller_raft(c), raft_error_text(result));
    else if (c->self == NULL)
        controller_self_register(c);
}

static void on_resigned(struct raft_listener *listener, int64_t offset)
{
    struct controller *c = container_of(listener, struct controller, listener);
    controller_forget_unapplied(c);
    cluster_resign(c->cluster, offset);
    complete_calls(c);
}

/* NoOp records tell other nodes that the leader is alive. Alone, a node writes them only if its
 * file asks for them: an idle disk stays idle (decision 4). */
static int64_t controller_idle_ms(const struct node *node)
{
    struct view name = VIEW("metadata.max.idle.interval.ms");
    struct view given = node->options.setting(node->options.setting_context, name);
    return given.null ? 0 : broker_setting_number(node, "metadata.max.idle.interval.ms");
}

static struct view upgrade_kraft(void *context, bool validate_only)
{
    return raft_upgrade(controller_raft(context), validate_only);
}

static int32_t voter_id(void *context, uint32_t index)
{
    uint32_t count = 0;
    const struct quorum_voter *voters =
        quorum_voters(raft_quorum(controller_raft(context)), &count);
    return index < count ? voters[index].id : -1;
}

static struct cluster *controller_cluster(struct controller *c)
{
    struct node *node = c->node;
    struct cluster_options options = {
        .node_id = node->options.node_id,
        .cluster_id = node_cluster_id(node),
        .session_timeout_ms = c->session_ms,
        .idle_interval_ms = controller_idle_ms(node),
        .imbalance_interval_ms =
            broker_setting_number(node, "leader.imbalance.check.interval.seconds") * 1000,
        .unclean_interval_ms = broker_setting_number(node, "unclean.leader.election.interval.ms"),
        .own_broker_id = node->options.controller_only ? -1 : node->options.node_id,
        .seed = io_random(node->io, IO_RANDOM_HASH),
        .static_config = node->options.setting,
        .static_context = node->options.setting_context,
        .scram_keys = scram_keys,
        .upgrade_kraft = upgrade_kraft,
        .voter_id = voter_id,
        .quorum_context = c,
    };
    return cluster_new(node->mem, &options);
}

int controller_open(struct node *node,
                    struct controller_validators validators,
                    struct raft_listener **listener)
{
    struct controller *c = mem_get(node->mem, sizeof(*c));
    if (c == NULL) return -ENOMEM;
    c->node = node;
    c->validators = validators;
    c->session_ms = broker_setting_number(node, "broker.session.timeout.ms");
    c->pause = (struct controller_pause){.due_ms = INT64_MAX, .began_ms = INT64_MAX};
    node->process->controller = c;
    list_init(&c->queue);
    list_init(&c->waits);
    arena_init(&c->arena, node->mem, 0);
    c->cluster = controller_cluster(c);
    if (c->cluster == NULL) return -ENOMEM;
    c->listener = (struct raft_listener){
        .image = cluster_image(c->cluster), .elected = on_elected, .resigned = on_resigned};
    *listener = &c->listener;
    probes_open(c);
    return 0;
}

void controller_stop(struct node *node)
{
    struct controller *c = controller_of(node);
    assert(controller_stopped(c));
    probes_close(c);
    complete_calls(c);
    (void)controller_decide(c);
}

void controller_close(struct node *node)
{
    struct controller *c = controller_of(node);
    if (c == NULL) return;
    assert(list_empty(&c->waits));
    assert(list_empty(&c->queue));
    controller_forget_unapplied(c);
    probes_close(c);
    controller_tokens_free(c);
    cluster_free(c->cluster);
    controller_self_free(c);
    arena_free(&c->arena);
    node->process->controller = mem_put(node->mem, c, sizeof(*c));
}
