/* quorum_records.c - control records: writing them, and the voter sets that they define. */
#include "core/raft/quorum_internal.h"
#include "gen/k_raft_version_record.h"
#include "gen/leader_change_message.h"
#include "gen/snapshot_footer_record.h"
#include "gen/snapshot_header_record.h"

static struct leader_change_message_voter *change_voters(struct step *step,
                                                         const struct voter_set *set)
{
    struct leader_change_message_voter *out = step_get(step, (set->count + 1) * sizeof(*out));
    for (uint32_t i = 0; out != NULL && i < set->count; i++) {
        wire_struct_defaults(&wire_leader_change_message_voter_shape, &out[i]);
        out[i].voter_id = set->voters[i].id;
        out[i].voter_directory_id = set->voters[i].directory;
    }
    return out;
}

static bool version_add(struct step *step, int16_t kraft_version)
{
    struct k_raft_version_record *record = step_get(step, sizeof(*record));
    if (record == NULL) return false;
    wire_defaults(&wire_k_raft_version_record, record);
    record->k_raft_version = kraft_version;
    return quorum_control_add(step, QUORUM_KRAFT_VERSION, &wire_k_raft_version_record, 0, record);
}

/* The leader's own entry as it is now, unless its address may be wrong. */
static const struct quorum_voter *own_entry(const struct quorum *q)
{
    return quorum_own_address_in_doubt(q) ? quorum_voters_find(quorum_set(q), quorum_self(q)->id)
                                          : quorum_self(q);
}

/* Does the log have the voter set, with that entry? */
static bool voters_are_current(const struct quorum *q)
{
    const struct quorum_voter *own = quorum_voters_find(quorum_set(q), quorum_self(q)->id);
    return quorum_set(q)->offset >= 0 && (own == NULL || quorum_voter_equal(own, own_entry(q)));
}

enum step_result quorum_begin_records(const struct quorum *quorum, struct step *step)
{
    const struct voter_set *set = quorum_set(quorum);
    struct leader_change_message *change = step_get(step, sizeof(*change));
    if (change == NULL) return STEP_E_MEMORY;
    wire_defaults(&wire_leader_change_message, change);
    change->version = 0; /* Also at kraft.version 1, as Apache Kafka 4.4 writes and reads it. */
    change->leader_id = quorum->leader_id;
    change->voters.items = change_voters(step, set);
    change->granting_voters.items = change_voters(step, set);
    if (change->voters.items == NULL || change->granting_voters.items == NULL) return STEP_E_MEMORY;
    change->voters.count = (int32_t)set->count;
    for (uint32_t i = 0; i < set->count; i++)
        if (quorum->granted & (1u << i))
            change->granting_voters.items[change->granting_voters.count++] =
                change->voters.items[i];
    if (!quorum_control_add(step, QUORUM_LEADER_CHANGE, &wire_leader_change_message, 0, change))
        return STEP_E_MEMORY;
    if (quorum->kraft_version == 0 || voters_are_current(quorum)) return STEP_DONE;
    struct quorum_voter *voters = step_get(step, (set->count + 1) * sizeof(*voters));
    if (voters == NULL) return STEP_E_MEMORY;
    for (uint32_t i = 0; i < set->count; i++)
        voters[i] =
            set->voters[i].id == quorum_self(quorum)->id ? *own_entry(quorum) : set->voters[i];
    return version_add(step, quorum->kraft_version) && quorum_voters_add(step, voters, set->count)
               ? STEP_DONE
               : STEP_E_MEMORY;
}

enum step_result quorum_change_records(const struct quorum *quorum, struct step *step)
{
    assert(quorum_change_due(quorum));
    const struct voter_set *set = quorum->change.voters;
    if (quorum->kraft_version == 0 && !version_add(step, 1)) return STEP_E_MEMORY;
    return quorum_voters_add(step, set->voters, set->count) ? STEP_DONE : STEP_E_MEMORY;
}

static enum step_result snapshot_head(struct step *step,
                                      int64_t last_contained_ms,
                                      int16_t kraft_version,
                                      const struct quorum_voter *voters,
                                      uint32_t count)
{
    struct snapshot_header_record *header = step_get(step, sizeof(*header));
    if (header == NULL) return STEP_E_MEMORY;
    wire_defaults(&wire_snapshot_header_record, header);
    header->last_contained_log_timestamp = last_contained_ms;
    if (!quorum_control_add(step, QUORUM_SNAPSHOT_HEADER, &wire_snapshot_header_record, 0, header))
        return STEP_E_MEMORY;
    if (kraft_version == 0) return STEP_DONE;
    return version_add(step, kraft_version) &&
                   (count == 0 || quorum_voters_add(step, voters, count))
               ? STEP_DONE
               : STEP_E_MEMORY;
}

enum step_result quorum_snapshot_head(const struct quorum *quorum,
                                      struct step *step,
                                      int64_t end,
                                      int64_t last_contained_ms)
{
    const struct voter_set *set = quorum_set(quorum);
    while (set->offset >= end)
        set = container_of(set->link.previous, struct voter_set, link);
    int16_t kraft_version = quorum->kraft_version_offset < end ? quorum->kraft_version : 0;
    return snapshot_head(step, last_contained_ms, kraft_version, set->voters, set->count);
}

enum step_result quorum_format_head(struct step *step,
                                    int64_t wall_ms,
                                    const struct quorum_voter *voters,
                                    uint32_t voter_count)
{
    return snapshot_head(step, wall_ms, voters != NULL ? 1 : 0, voters, voter_count);
}

enum step_result quorum_snapshot_foot(struct step *step)
{
    struct snapshot_footer_record *footer = step_get(step, sizeof(*footer));
    if (footer == NULL) return STEP_E_MEMORY;
    wire_defaults(&wire_snapshot_footer_record, footer);
    return quorum_control_add(step, QUORUM_SNAPSHOT_FOOTER, &wire_snapshot_footer_record, 0, footer)
               ? STEP_DONE
               : STEP_E_MEMORY;
}

static bool control_version(struct quorum *q, struct view value, int64_t offset)
{
    struct arena arena;
    struct k_raft_version_record record;
    struct reader in = reader_of(value);
    arena_init(&arena, q->mem, 0);
    bool good = wire_decode(&in, wire_form(&wire_k_raft_version_record, 0), &arena, &record);
    bool exhausted = arena.failed;
    arena_free(&arena);
    if (exhausted) return false;
    if (!good || record.k_raft_version > quorum_self(q)->kraft_max) {
        q->failure = "the cluster uses a kraft.version that this version of Dohle does not support";
        return false;
    }
    if (record.k_raft_version > q->kraft_version) {
        q->kraft_version = record.k_raft_version;
        q->kraft_version_offset = offset;
    }
    return true;
}

bool quorum_control(struct quorum *quorum, struct view key, struct view value, int64_t offset)
{
    if (key.null || key.size < 4 || value.null) {
        quorum->failure = "it has a corrupt control record";
        return false;
    }
    int16_t type = (int16_t)load_be16(key.data + 2);
    if (type == QUORUM_KRAFT_VERSION) return control_version(quorum, value, offset);
    if (type != QUORUM_KRAFT_VOTERS) return true;
    bool corrupt;
    struct voter_set *set = quorum_voters_decode(quorum->mem, value, offset, &corrupt);
    if (corrupt) quorum->failure = "it has a voter set that is corrupt, empty or larger than 32";
    if (set == NULL) return false;
    list_append(&quorum->sets, &set->link);
    return true;
}

void quorum_truncated(struct quorum *quorum, int64_t offset)
{
    if (quorum->kraft_version_offset >= offset) {
        quorum->kraft_version = 0;
        quorum->kraft_version_offset = -1;
    }
    for (;;) {
        struct voter_set *set = container_of(quorum->sets.previous, struct voter_set, link);
        if (set->offset < offset || set->offset < 0) return;
        list_remove(&set->link);
        quorum_voters_free(quorum->mem, set);
    }
}
