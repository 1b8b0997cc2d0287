/* rows_share_streams.c - sessions and epochs in share groups and streams groups. Each case runs
 * with both heartbeats. */
#include "check/rows.h"
#include "check/run.h"

#include "gen/share_group_heartbeat_request.h"
#include "gen/share_group_heartbeat_response.h"
#include "gen/streams_group_heartbeat_request.h"
#include "gen/streams_group_heartbeat_response.h"

struct client {
    const char *id;
    int32_t epoch; /* Of the last successful response. */
    struct check_peer *peer;
};

typedef int16_t heartbeat(struct check_run *run, struct client *client, int32_t epoch);

static int16_t result(struct check_run *run, struct client *client, int16_t error, int32_t epoch)
{
    if (error == KAFKA_UNSUPPORTED_VERSION) run_skip(run, "this group type is not enabled");
    if (error == KAFKA_NONE) client->epoch = epoch;
    return error;
}

static int16_t share(struct check_run *run, struct client *client, int32_t epoch)
{
    const struct wire_message *message = &wire_share_group_heartbeat_request;
    struct view topic = view_of_string(run->name); /* Missing, so that no share state is created. */
    struct share_group_heartbeat_request *in = run_new(run, message);
    in->group_id = view_of_string(run->name);
    in->member_id = view_of_string(client->id);
    in->member_epoch = epoch;
    in->subscribed_topic_names.items = &topic;
    in->subscribed_topic_names.count = epoch == 0 ? 1 : -1;
    const struct share_group_heartbeat_response *out =
        run_call(run, client->peer, message, run_version(run, message, 1), in);
    return result(run, client, out->error_code, out->member_epoch);
}

static int16_t streams(struct check_run *run, struct client *client, int32_t epoch)
{
    const struct wire_message *message = &wire_streams_group_heartbeat_request;
    struct view topic = view_of_string(run->world->name);
    struct streams_group_heartbeat_request_subtopology sub = {
        .subtopology_id = VIEW("0"), .source_topics.items = &topic, .source_topics.count = 1};
    struct streams_group_heartbeat_request_topology topology = {.subtopologies.items = &sub,
                                                                .subtopologies.count = 1};
    struct streams_group_heartbeat_request *in = run_new(run, message);
    in->group_id = view_of_string(run->name);
    in->member_id = in->process_id = view_of_string(client->id);
    in->member_epoch = epoch;
    in->rebalance_timeout_ms = 60000;
    in->topology = epoch == 0 ? &topology : NULL;
    in->active_tasks.count = in->standby_tasks.count = in->warmup_tasks.count = 0;
    const struct streams_group_heartbeat_response *out =
        run_call(run, client->peer, message, run_version(run, message, 0), in);
    return result(run, client, out->error_code, out->member_epoch);
}

static void epochs(struct check_run *run, heartbeat *send)
{
    struct client a = {"a", 0, run_peer(run)}, b = {"b", 0, a.peer};
    run_expect(run, "unknown group", KAFKA_GROUP_ID_NOT_FOUND, send(run, &a, 1));
    run_need(run, "join", KAFKA_NONE, send(run, &a, 0));
    run_expect(run, "join after a lost response", KAFKA_NONE, send(run, &a, 0));
    run_expect(run, "unknown member", KAFKA_UNKNOWN_MEMBER_ID, send(run, &b, 1));
    run_expect(run, "a newer epoch", KAFKA_FENCED_MEMBER_EPOCH, send(run, &a, a.epoch + 1));
    run_expect(run, "epoch -3", KAFKA_INVALID_REQUEST, send(run, &a, -3));
    run_expect(run, "its epoch", KAFKA_NONE, send(run, &a, a.epoch));
    run_expect(run, "leave", KAFKA_NONE, send(run, &a, -1));
    run_expect_number(run, "epoch of the response", -1, a.epoch);
    run_expect(run, "heartbeat after leaving", KAFKA_UNKNOWN_MEMBER_ID, send(run, &a, 2));
}

static void session(struct check_run *run, heartbeat *send, const char *setting)
{
    struct client a = {"a", 0, run_peer(run)}, b = {"b", 0, run_peer(run)};
    run_need(run, "join", KAFKA_NONE, send(run, &a, 0));
    int64_t start_ms = peer_now_ms(), session_ms = run_setting(run, setting);
    run_need(run, "join of the other member", KAFKA_NONE, send(run, &b, 0));
    run_until(run, start_ms + session_ms * 9 / 10);
    run_expect(run, "the other member, within its session", KAFKA_NONE, send(run, &b, b.epoch));
    run_until(run, start_ms + session_ms * 11 / 10);
    run_expect(run, "after session expiry", KAFKA_UNKNOWN_MEMBER_ID, send(run, &a, a.epoch));
    run_expect(run, "the other member is still in the group", KAFKA_NONE, send(run, &b, b.epoch));
    run_expect(run, "leave", KAFKA_NONE, send(run, &b, -1));
}

static void share_epochs(struct check_run *run)
{
    epochs(run, share);
}

static void streams_epochs(struct check_run *run)
{
    epochs(run, streams);
}

static void share_session(struct check_run *run)
{
    session(run, share, "group.share.session.timeout.ms");
}

static void streams_session(struct check_run *run)
{
    session(run, streams, "group.streams.session.timeout.ms");
}

static const struct check_row rows[] = {
    CHECK_ROW("share epochs", "joining, leaving, unknown members and wrong epochs", share_epochs),
    CHECK_ROW("share session", "a member is removed at its session timeout", share_session),
    CHECK_ROW("streams epochs",
              "joining, leaving, unknown members and wrong epochs",
              streams_epochs),
    CHECK_ROW("streams session", "a member is removed at its session timeout", streams_session),
};

const struct check_table rows_share_streams = {
    "Share groups (ShareGroupHeartbeat) and streams groups (StreamsGroupHeartbeat)",
    rows,
    ARRAY_SIZE(rows),
};
