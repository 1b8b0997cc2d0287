/* explain_quorum.c - `/explain/quorum`: this node's view of the controller quorum. */
#include "broker/monitoring/explain.h"

#include "broker/raft/raft.h"
#include "gen/problems.h"
#include "log/format/meta_properties.h"
#include "text/json_writer.h"

#define EXPLAIN_ELSEWHERE 421 /* The console asks the next shard. */
#define CONTACTS_MAX      (2 * QUORUM_VOTERS_MAX)

struct explained {
    struct node *node;
    struct raft_status status;
    const struct quorum *quorum; /* Only if there are voters. */
    const struct quorum_voter *voters;
    struct raft_contact contacts[CONTACTS_MAX]; /* The failed ones. */
    uint32_t contact_count;
    int64_t now_ms;
    int32_t last_epoch; /* Of the log. */
    struct quorum_refusal refusal;
    char directory_id[23]; /* Of this node's metadata log directory. */
};

static const struct quorum_voter *voter_at(const struct explained *e,
                                           const struct raft_contact *contact)
{
    for (uint32_t i = 0; i < e->status.voter_count; i++)
        for (uint32_t k = 0; k < e->voters[i].endpoint_count; k++)
            if (e->voters[i].endpoints[k].port == contact->port &&
                view_equal(e->voters[i].endpoints[k].host, contact->host))
                return &e->voters[i];
    return NULL;
}

/* With a leader, only the leader keeps contacting the other voters. */
static bool still_fails(const struct explained *e, const struct raft_contact *contact)
{
    const struct quorum_voter *voter = voter_at(e, contact);
    if (contact->error == NULL || !e->status.has_leader) return contact->error != NULL;
    return voter != NULL && quorum_leads(e->quorum) &&
           quorum_voter_progress(e->quorum, voter).fetched_ms < contact->at_ms;
}

static int gather(struct shard *shard, struct view rest, struct out *out, struct explained *e)
{
    struct node *node = node_of(shard);
    if (node->index != 0) return EXPLAIN_ELSEWHERE;
    if (rest.size > 0) {
        out_text(out, "the path is /explain/quorum\n");
        return 404;
    }
    struct raft *raft = node->process->raft;
    *e = (struct explained){.node = node,
                            .status = raft_status(raft),
                            .quorum = raft_quorum(raft),
                            .now_ms = io_now_ms(node->io)};
    if (e->status.voter_count > 0) e->voters = quorum_voters(e->quorum, &e->status.voter_count);
    struct log_dir_info directory;
    struct raft_event storage;
    logs_dir_info(node->logs, node->options.metadata_dir, &directory);
    log_uuid_print(directory.directory_id, e->directory_id);
    bool joined = e->status.log_end >= 0;
    e->last_epoch = joined ? raft_event(raft, &storage)->log->last_epoch : -1;
    e->refusal = joined ? quorum_refusal(e->quorum) : (struct quorum_refusal){.leader_id = -1};
    uint32_t count = raft_contacts(raft, e->contacts, CONTACTS_MAX);
    for (uint32_t i = 0; i < count; i++)
        if (still_fails(e, &e->contacts[i])) e->contacts[e->contact_count++] = e->contacts[i];
    return 200;
}

/* Known only to the leader. */
static struct quorum_progress progress_of(const struct explained *e,
                                          const struct quorum_voter *voter)
{
    return quorum_leads(e->quorum) ? quorum_voter_progress(e->quorum, voter)
                                   : (struct quorum_progress){-1, -1};
}

static void text_voter(struct out *out, const struct explained *e, const struct quorum_voter *voter)
{
    struct quorum_progress progress = progress_of(e, voter);
    out_format(out, "  voter %d", voter->id);
    if (voter->endpoint_count > 0) {
        out_text(out, " at ");
        out_literal(out, voter->endpoints[0].host);
        out_format(out, " port %u", voter->endpoints[0].port);
    }
    char directory_id[23];
    log_uuid_print(voter->directory, directory_id);
    if (!uuid_is_zero(voter->directory)) out_format(out, ", directory %s", directory_id);
    if (voter->id == e->node->options.node_id)
        out_text(
            out,
            quorum_is_voter(e->quorum)
                ? ": this node"
                : ": an earlier directory of this node; remove that voter and add this node again");
    else if (progress.end >= 0)
        out_format(out, ": log end offset %lld, fetched %lld ms ago", (long long)progress.end,
                   (long long)(e->now_ms - progress.fetched_ms));
    else if (quorum_leads(e->quorum))
        out_text(out, ": has not fetched in this epoch");
    out_char(out, '\n');
}

/* Take the first line off `lines`. */
static struct view take_line(struct view *lines)
{
    const uint8_t *end = memchr(lines->data, '\n', lines->size);
    struct view line =
        view_of(lines->data, end == NULL ? lines->size : (uint32_t)(end - lines->data));
    *lines = end == NULL ? VIEW_EMPTY : view_of(end + 1, lines->size - line.size - 1);
    return line;
}

static void put_sick_directories(struct out *out, const struct node *node)
{
    for (struct view lines = raft_sick_directories(node->process->raft); lines.size > 0;) {
        out_text(out, "  ");
        out_escaped(out, take_line(&lines));
        out_char(out, '\n');
    }
}

int explain_quorum_text(struct shard *shard, struct view rest, struct out *out)
{
    struct explained e;
    int code = gather(shard, rest, out, &e);
    if (code != 200) return code;
    const struct raft_status *status = &e.status;
    out_format(out, "node %d: %s in epoch %d, kraft.version %d\n", e.node->options.node_id,
               status->role, status->epoch, e.node->kraft_version);
    if (status->has_leader)
        out_format(out, "  the leader is node %d, high watermark %lld\n", status->leader_id,
                   (long long)status->high_watermark);
    else if (status->voter_count > 0)
        out_format(out, "  no leader responds; an election needs %u of %u voters\n",
                   status->voter_count / 2 + 1, status->voter_count);
    else
        out_text(out, "  no leader responds, and the voters are not known yet\n");
    if (e.refusal.leader_id >= 0)
        out_format(
            out,
            "  refusing node %d, the leader of epoch %d: it lacks metadata that this node has committed" SEE_QUORUM_DIVERGED
            "\n",
            e.refusal.leader_id, e.refusal.epoch);
    out_format(out, "  log end offset %lld, applied up to %lld, last record in epoch %d\n",
               (long long)status->log_end, (long long)status->applied, e.last_epoch);
    out_format(out, "  cluster %s, directory %s\n", e.node->process->cluster_id, e.directory_id);
    put_sick_directories(out, e.node);
    for (uint32_t i = 0; i < status->voter_count; i++)
        text_voter(out, &e, &e.voters[i]);
    for (uint32_t i = 0; i < e.contact_count; i++) {
        const struct quorum_voter *voter = voter_at(&e, &e.contacts[i]);
        out_text(out, "  cannot reach ");
        if (voter != NULL) out_format(out, "voter %d at ", voter->id);
        out_literal(out, e.contacts[i].host);
        out_format(out, " port %u: ", e.contacts[i].port);
        out_literal(out, view_of_string(e.contacts[i].error));
        out_format(out, ", %lld ms ago\n", (long long)(e.now_ms - e.contacts[i].at_ms));
    }
    return status->has_leader ? 200 : 503;
}

static void json_voter(struct json_writer *w,
                       const struct explained *e,
                       const struct quorum_voter *voter)
{
    struct quorum_progress progress = progress_of(e, voter);
    JSON_PUT(w, JSON_OBJECT(NULL), JSON_INT("id", voter->id));
    if (!uuid_is_zero(voter->directory)) JSON_PUT(w, JSON_UUID("directoryId", voter->directory));
    if (voter->endpoint_count > 0)
        JSON_PUT(w, JSON_NULLABLE("host", voter->endpoints[0].host),
                 JSON_UINT("port", voter->endpoints[0].port));
    if (progress.end >= 0)
        JSON_PUT(w, JSON_INT("logEndOffset", progress.end),
                 JSON_INT("fetchedAgoMs", e->now_ms - progress.fetched_ms));
    JSON_PUT(w, JSON_END);
}

int explain_quorum_json(struct shard *shard, struct view rest, struct out *out)
{
    struct explained e;
    int code = gather(shard, rest, out, &e);
    if (code != 200) return code;
    const struct raft_status *status = &e.status;
    struct json_writer w = {.out = out};
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_INT("node", e.node->options.node_id),
             JSON_TEXT("role", status->role), JSON_INT("epoch", status->epoch),
             JSON_INT("kraftVersion", e.node->kraft_version),
             JSON_INT("leader", status->has_leader ? status->leader_id : -1),
             JSON_INT("highWatermark", status->high_watermark),
             JSON_INT("logEndOffset", status->log_end), JSON_INT("appliedOffset", status->applied),
             JSON_ARRAY("voters"));
    for (uint32_t i = 0; i < status->voter_count; i++)
        json_voter(&w, &e, &e.voters[i]);
    JSON_PUT(&w, JSON_END, JSON_ARRAY("unreachable"));
    for (uint32_t i = 0; i < e.contact_count; i++) {
        const struct quorum_voter *voter = voter_at(&e, &e.contacts[i]);
        JSON_ELEMENT(&w, JSON_INT("id", voter != NULL ? voter->id : -1),
                     JSON_NULLABLE("host", e.contacts[i].host),
                     JSON_UINT("port", e.contacts[i].port), JSON_TEXT("error", e.contacts[i].error),
                     JSON_INT("agoMs", e.now_ms - e.contacts[i].at_ms));
    }
    JSON_PUT(&w, JSON_END, JSON_ARRAY("sickDirectories"));
    for (struct view lines = raft_sick_directories(e.node->process->raft); lines.size > 0;)
        JSON_PUT(&w, JSON_STRING(NULL, take_line(&lines)));
    JSON_PUT(&w, JSON_END, JSON_INT("lastEpoch", e.last_epoch),
             JSON_INT("refusedLeader", e.refusal.leader_id),
             JSON_TEXT("directoryId", e.directory_id),
             JSON_TEXT("clusterId", e.node->process->cluster_id));
    json_writer_end_line(&w);
    return status->has_leader ? 200 : 503;
}
