/* membership.c - see membership.h. */
#include "admin/tasks/membership.h"

#include "gen/remove_raft_voter_request.h"
#include "gen/remove_raft_voter_response.h"
#include "gen/unregister_broker_request.h"
#include "gen/unregister_broker_response.h"
#include "gen/unregister_controller_request.h"
#include "gen/unregister_controller_response.h"

#define RETRY_MS 200

const quorum_replica *membership_find(const quorum_replica *items, int32_t count, int32_t id)
{
    const quorum_replica *found = NULL;
    for (int32_t i = 0; i < count; i++)
        if (items[i].replica_id == id &&
            (found == NULL || items[i].last_fetch_timestamp > found->last_fetch_timestamp))
            found = &items[i];
    return found;
}

/* A removal applies before it is committed, and only the remaining voters can undo it. So wait
 * until a majority of them has fetched since `quorum` was described. */
static bool await_remaining_voters(struct talk *talk, const quorum_description *quorum, int32_t id)
{
    int64_t deadline_ms = talk_now_ms(talk) + talk->timeout_ms;
    int64_t since_ms = 0; /* The leader reports its own clock. */
    for (int32_t i = 0; i < quorum->current_voters.count; i++)
        since_ms = MAX(since_ms, quorum->current_voters.items[i].last_caught_up_timestamp);
    for (; quorum != NULL; quorum = cluster_state_quorum(talk)) {
        int32_t remaining = quorum->current_voters.count - 1, running = 0;
        for (int32_t i = 0; i < quorum->current_voters.count; i++) {
            const quorum_replica *voter = &quorum->current_voters.items[i];
            if (voter->replica_id == id) continue;
            running +=
                voter->replica_id == quorum->leader_id || voter->last_fetch_timestamp > since_ms;
        }
        /* The leader itself refuses to remove the last voter. */
        if (remaining == 0 || running > remaining / 2) return true;
        if (talk_now_ms(talk) >= deadline_ms) {
            talk_report(
                talk, TALK_ERROR,
                "without node %d the quorum would have no majority (running: %d of %d voters); see `dohle cluster quorum`, and start or remove the stopped voters first",
                id, running, remaining);
            return false;
        }
        talk_pause(talk, RETRY_MS);
    }
    return false;
}

bool membership_can_spare(struct talk *talk,
                          const quorum_description *quorum,
                          const quorum_replica *voter)
{
    if (!uuid_is_zero(voter->replica_directory_id))
        return await_remaining_voters(talk, quorum, voter->replica_id);
    talk_report(
        talk, TALK_ERROR,
        "the quorum is static, so its voters cannot change; to replace a disk, see `dohle help log-directory-unformatted`. With all voters running, `dohle cluster features kraft.version=1` makes it dynamic for good");
    return false;
}

static const void *send_request(struct talk *talk, const struct wire_message *type, const void *in)
{
    return talk_ask(talk, TALK_ANY, &(struct talk_question){type, in, INT16_MAX, NULL});
}

struct membership_answer membership_remove_voter(struct talk *talk, const quorum_replica *voter)
{
    struct remove_raft_voter_request in = {.cluster_id = talk->metadata->cluster_id,
                                           .voter_id = voter->replica_id,
                                           .voter_directory_id = voter->replica_directory_id};
    const struct remove_raft_voter_response *out =
        send_request(talk, &wire_remove_raft_voter_request, &in);
    if (out == NULL) return (struct membership_answer){0};
    return (struct membership_answer){true, out->error_code, out->error_message};
}

struct membership_answer membership_unregister_controller(struct talk *talk, int32_t id)
{
    struct unregister_controller_request in = {.controller_id = id};
    for (int64_t deadline_ms = talk_now_ms(talk) + talk->timeout_ms;; talk_pause(talk, RETRY_MS)) {
        const struct unregister_controller_response *out =
            send_request(talk, &wire_unregister_controller_request, &in);
        if (out == NULL) return (struct membership_answer){0};
        /* A leader that has removed itself refuses this until another one is elected. */
        bool electing = out->error_code == KAFKA_INVALID_REQUEST;
        if (!electing || talk_now_ms(talk) >= deadline_ms)
            return (struct membership_answer){true, out->error_code, out->error_message};
    }
}

struct membership_answer membership_unregister_broker(struct talk *talk, int32_t id)
{
    struct unregister_broker_request in = {.broker_id = id};
    const struct unregister_broker_response *out =
        send_request(talk, &wire_unregister_broker_request, &in);
    if (out == NULL) return (struct membership_answer){0};
    return (struct membership_answer){true, out->error_code, out->error_message};
}
