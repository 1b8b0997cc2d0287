/* explain_broker.c - `/explain/broker/ID`: a broker's state as the controller knows it, and why.
 *
 * What is committed comes from the node's image, what no record carries (offsets, sessions, beats)
 * from the controller part. Its memory begins when the controller became active. */
#include "base/decimal.h"
#include "broker/broker.h"
#include "broker/controller/controller.h"
#include "broker/controller/probes.h"
#include "broker/monitoring/explain.h"
#include "text/json_writer.h"

struct told {
    int32_t id;
    const struct image_node *broker;
    struct cluster_broker_view view;
    int64_t ignored_until_ms; /* See struct suspicion_view. */
    const char *evidence;     /* Of a crash, or NULL. */
    struct image_load load;
    bool own; /* The broker part of this process. */
    int64_t now_ms, wall_ms;
};

/* A moment of the monotonic clock as wall time; -1 stays. */
static int64_t wall_of(const struct told *told, int64_t at_ms)
{
    return at_ms < 0 ? -1 : told->wall_ms - (told->now_ms - at_ms);
}

static bool parse_id(struct view rest, int32_t *out)
{
    *out = (int32_t)decimal_parse(rest, INT32_MAX);
    return rest.size <= 10 && *out >= 0;
}

static int look(struct shard *shard, struct view rest, struct out *out, struct told *told)
{
    struct node *node = node_of(shard);
    *told = (struct told){0};
    if (!parse_id(rest, &told->id)) {
        out_text(out, "invalid broker id; use /explain/broker/ID\n");
        return 400;
    }
    if (node->options.broker_only || !controller_active(node)) {
        out_text(out, "only the active controller tracks broker sessions; `dohle cluster quorum` "
                      "shows which node that is\n");
        return 400;
    }
    told->now_ms = io_now_ms(node->io);
    told->wall_ms = io_wall_ms(node->io);
    told->broker = image_broker(node->image, told->id);
    (void)controller_broker(node, told->id, &told->view);
    told->evidence = probes_evidence(node, told->id);
    told->ignored_until_ms =
        suspicion_view(controller_machine(node->process->controller), told->id).ignored_until_ms;
    told->own = told->id == node->options.node_id && !node->options.controller_only;
    told->load = image_load(node->image, told->id);
    return told->broker == NULL ? 404 : 200;
}

static const char *state_of(const struct told *told)
{
    switch (told->view.liveness) {
    case CLUSTER_UNREGISTERED: return "unregistered";
    case CLUSTER_FENCED: return "fenced";
    case CLUSTER_UNFENCED: return "unfenced";
    case CLUSTER_SHUTTING_DOWN: return "shutting down";
    }
    return "unknown";
}

/* What keeps it fenced or going, in words; NULL: nothing. */
static const char *missing_of(const struct told *told)
{
    const struct cluster_broker_view *view = &told->view;
    bool heard = view->beat_count > 0;
    const struct cluster_beat *last = heard ? &view->beats[view->beat_count - 1] : NULL;
    if (view->liveness == CLUSTER_SHUTTING_DOWN)
        return told->load.leader > 0 ? "it still leads partitions"
                                     : "the other brokers have not all read the changes yet";
    if (view->liveness != CLUSTER_FENCED) return NULL;
    if (!heard) return "it has sent no heartbeat to this controller";
    if (last->want_shut_down) return "it was told that it may stop";
    if (!last->caught_up) return "it has not read its own registration yet";
    if (last->want_fence) return "it asks to stay fenced: it is not ready to serve";
    return "it has not been heard since its session ended";
}

/* ---- text ------------------------------------------------------------------------------------ */

static void text_beat(struct out *out, const struct told *told, const struct cluster_beat *beat)
{
    out_text(out, "  ");
    explain_put_time(out, wall_of(told, beat->at_ms));
    out_format(out, "  at offset %lld%s%s; response: %s%s%s\n", (long long)beat->metadata_offset,
               beat->want_fence ? ", requests fencing" : "",
               beat->want_shut_down ? ", requests shutdown" : "",
               beat->caught_up ? "caught up, " : "not caught up, ",
               beat->fenced ? "fenced" : "unfenced",
               beat->should_shut_down ? ", shutdown approved" : "");
}

static bool takes_no_replicas(const struct image_node *broker)
{
    return broker->cordoned_known && broker->directory_count > 0 &&
           broker->cordoned_count >= broker->directory_count;
}

static void text_registration(struct out *out, const struct told *told)
{
    const struct image_node *broker = told->broker;
    out_format(out, "  epoch %lld, registered at offset %lld", (long long)broker->epoch,
               (long long)broker->register_offset);
    if (!broker->rack.null) {
        out_text(out, ", rack ");
        out_literal(out, broker->rack);
    }
    out_format(out, "; log directories: %u, cordoned: %u\n", broker->directory_count,
               broker->cordoned_known ? broker->cordoned_count : 0);
    out_format(out, "  leads %u partitions, in sync for %u, eligible to lead %u more\n",
               told->load.leader, told->load.isr, told->load.elr);
    if (takes_no_replicas(broker))
        out_text(out, "  excluded from replica placement: its log directories are cordoned\n");
    if (suspicion_proof(broker) == LIVENESS_EXIT)
        out_text(out, "  takes acks=1 or acks=0 writes, so only a crash ends its session early\n");
}

static void text_session(struct out *out, const struct told *told)
{
    const struct cluster_broker_view *view = &told->view;
    out_format(out, "  metadata offset %lld", (long long)view->metadata_offset);
    if (view->metadata_offset >= 0 && view->metadata_offset < told->broker->register_offset)
        out_format(out, ", %lld behind its registration",
                   (long long)(told->broker->register_offset - view->metadata_offset));
    if (view->session_end_ms < 0) {
        out_text(out, told->own ? "; no heartbeat session: it runs in the controller's process\n"
                                : "; no heartbeat session\n");
        return;
    }
    out_text(out, view->beat_count > 0 ? "; last heartbeat " : "; its session counts from ");
    explain_put_time(out, wall_of(told, view->contact_ms));
    out_text(out, told->evidence != NULL && told->broker->fenced ? ", its id is reserved until "
                                                                 : ", session expires ");
    explain_put_time(out, wall_of(told, view->session_end_ms));
    out_char(out, '\n');
}

int explain_broker_text(struct shard *shard, struct view rest, struct out *out)
{
    struct told told;
    int status = look(shard, rest, out, &told);
    if (status == 400) return status;
    out_format(out, "broker %d", told.id);
    if (status == 404) {
        out_text(out, ": no such broker is registered\n");
        return status;
    }
    out_format(out, " is %s", state_of(&told));
    if (told.view.since_ms > 0) {
        out_text(out, " since ");
        explain_put_time(out, wall_of(&told, told.view.since_ms));
    }
    bool fenced_early = told.evidence != NULL && told.view.reason == CLUSTER_REASON_SESSION;
    out_format(out, ": %s; %u partitions changed\n",
               fenced_early ? told.evidence : controller_reason(&told.view), told.view.moved);
    if (told.evidence != NULL && !fenced_early)
        out_format(out, "  evidence of a crash: %s\n", told.evidence);
    if (told.ignored_until_ms > told.now_ms) {
        out_text(
            out,
            "  it was wrongly taken for lost, so on the same evidence it is not fenced early until ");
        explain_put_time(out, wall_of(&told, told.ignored_until_ms));
        out_char(out, '\n');
    }
    const char *missing = missing_of(&told);
    if (missing != NULL) out_format(out, "  missing: %s\n", missing);
    text_registration(out, &told);
    text_session(out, &told);
    out_text(out, "recent heartbeats since this controller became active:\n");
    for (uint32_t i = 0; i < told.view.beat_count; i++)
        text_beat(out, &told, &told.view.beats[i]);
    return status;
}

/* ---- JSON ------------------------------------------------------------------------------------ */

/* Scripts compare these values, so they do not follow the wording of controller_reason(). */
static const char *const json_reasons[] = {
    [CLUSTER_REASON_NONE] = "for a reason of before this start",
    [CLUSTER_REASON_REGISTERED] = "a new incarnation registered",
    [CLUSTER_REASON_CAUGHT_UP] = "it has caught up",
    [CLUSTER_REASON_SESSION] = "nothing was heard of it for a session",
    [CLUSTER_REASON_WANTED_FENCE] = "it asked for it",
    [CLUSTER_REASON_SHUTDOWN] = "its shutdown was granted",
};

static void json_beat(struct json_writer *w,
                      const struct told *told,
                      const struct cluster_beat *beat)
{
    JSON_ELEMENT(w, JSON_INT("offset", beat->metadata_offset),
                 EXPLAIN_JSON_TIME("time", wall_of(told, beat->at_ms)),
                 JSON_BOOL("wantFence", beat->want_fence),
                 JSON_BOOL("wantShutDown", beat->want_shut_down),
                 JSON_BOOL("isCaughtUp", beat->caught_up), JSON_BOOL("isFenced", beat->fenced),
                 JSON_BOOL("shouldShutDown", beat->should_shut_down));
}

static void json_registration(struct json_writer *w, const struct told *told)
{
    const struct image_node *broker = told->broker;
    JSON_PUT(w, JSON_INT("epoch", broker->epoch),
             JSON_INT("registerOffset", broker->register_offset),
             JSON_UUID("incarnation", broker->incarnation), JSON_NULLABLE("rack", broker->rack),
             JSON_UINT("logDirs", broker->directory_count),
             JSON_UINT("cordonedLogDirs", broker->cordoned_known ? broker->cordoned_count : 0),
             JSON_UINT("leads", told->load.leader), JSON_UINT("inSync", told->load.isr),
             JSON_UINT("eligible", told->load.elr));
}

int explain_broker_json(struct shard *shard, struct view rest, struct out *out)
{
    struct told told;
    int status = look(shard, rest, out, &told);
    if (status == 400) return status;
    if (status == 404) {
        JSON_LINE(out, JSON_INT("broker", told.id), JSON_BOOL("registered", false));
        return status;
    }
    struct json_writer w = {.out = out};
    int64_t since_ms = wall_of(&told, told.view.since_ms > 0 ? told.view.since_ms : -1);
    int64_t end_ms = told.view.session_end_ms >= 0 ? wall_of(&told, told.view.session_end_ms) : -1;
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_INT("broker", told.id),
             JSON_BOOL("registered", status == 200), JSON_TEXT("state", state_of(&told)),
             EXPLAIN_JSON_TIME("since", since_ms),
             JSON_TEXT("reason", json_reasons[told.view.reason]),
             JSON_TEXT("crashEvidence", told.evidence), JSON_TEXT("missing", missing_of(&told)),
             JSON_UINT("partitionsChanged", told.view.moved),
             JSON_INT("metadataOffset", told.view.metadata_offset));
    json_registration(&w, &told);
    JSON_PUT(&w, EXPLAIN_JSON_TIME("lastContact", wall_of(&told, told.view.contact_ms)),
             EXPLAIN_JSON_TIME("sessionEnds", end_ms), JSON_ARRAY("heartbeats"));
    for (uint32_t i = 0; i < told.view.beat_count; i++)
        json_beat(&w, &told, &told.view.beats[i]);
    json_writer_end_line(&w);
    return status;
}
