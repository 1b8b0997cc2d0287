/* share_state.c - see share_state.h. */
#include "core/share/share_state.h"

#include "base/bytes.h"
#include "core/join.h"
#include "core/metadata/image.h"
#include "gen/share_snapshot_key.h"
#include "gen/share_update_key.h"
#include "gen/share_update_value.h"

#define RELEASED_AT_ONCE 16

_Static_assert(sizeof(struct share_snapshot_key) == sizeof(struct share_update_key), "one layout");
_Static_assert(sizeof(share_batch) == sizeof(struct share_update_value_state_batch), "one layout");

#define BATCHES(value)                                                                             \
    ((struct share_batches){(void *)(value)->state_batches.items, (value)->state_batches.count})

struct entry {
    struct map_node by_key; /* `key` and `group`. */
    struct list link;
    struct share_snapshot_value now; /* Owns its batches. */
    int64_t snapshot_offset;
    int32_t leader_epoch_max; /* Survives a new initialization. */
    int32_t update_count;
    bool used;   /* It had an update in this state epoch. */
    bool unread; /* This machine initialized it, and no leader has loaded it since. */
    struct share_key key;
    uint8_t group[];
};

static struct entry *first_of(const struct list *list)
{
    return list_empty(list) ? NULL : container_of(list->next, struct entry, link);
}

static struct view group_of(const struct entry *entry)
{
    return view_of(entry->group, entry->by_key.key.size - (uint32_t)sizeof(entry->key));
}

/* Check arena->failed. */
static struct entry *find(const struct share_states *all,
                          struct arena *arena,
                          struct view group,
                          struct share_key key)
{
    struct view bytes = JOIN(arena, view_of(&key, sizeof(key)), group);
    struct map_node *node = bytes.null ? NULL : map_find(&all->by_key, bytes);
    return node == NULL ? NULL : container_of(node, struct entry, by_key);
}

static struct entry *create(struct share_states *all, struct view group, struct share_key key)
{
    struct entry *entry = mem_get(all->mem, sizeof(*entry) + group.size);
    if (entry == NULL) return NULL;
    entry->key = key;
    if (group.size > 0) memcpy(entry->group, group.data, group.size);
    entry->by_key.key = view_of(&entry->key, (uint32_t)sizeof(key) + group.size);
    if (!map_insert(&all->by_key, &entry->by_key))
        return mem_put(all->mem, entry, sizeof(*entry) + group.size);
    entry->now.start_offset = -1;
    list_append(&all->by_snapshot, &entry->link);
    return entry;
}

static void free_batches(struct share_states *all, struct entry *entry)
{
    mem_put(all->mem, entry->now.state_batches.items,
            (size_t)entry->now.state_batches.count * sizeof(share_batch));
}

static void destroy(struct share_states *all, struct entry *entry)
{
    map_remove(&all->by_key, &entry->by_key);
    list_remove(&entry->link);
    free_batches(all, entry);
    mem_put(all->mem, entry, sizeof(*entry) + group_of(entry).size);
}

void share_states_init(struct share_states *all,
                       struct mem *mem,
                       const struct image *image,
                       int32_t updates_per_snapshot,
                       uint64_t seed)
{
    *all = (struct share_states){
        .mem = mem, .image = image, .updates_per_snapshot = updates_per_snapshot};
    map_init(&all->by_key, mem, seed);
    list_init(&all->by_snapshot);
    list_init(&all->deleted);
}

bool share_states_release(struct share_states *all)
{
    for (int i = 0; i < RELEASED_AT_ONCE && all->by_key.count > 0; i++)
        destroy(all, first_of(list_empty(&all->deleted) ? &all->by_snapshot : &all->deleted));
    if (all->by_key.count > 0) return false;
    map_free(&all->by_key);
    return true;
}

/* ---- applying records ------------------------------------------------------------------------ */

/* Set the entry to `next` with `added` merged in. */
static enum share_states_result store(struct share_states *all,
                                      struct arena *scratch,
                                      struct entry *entry,
                                      struct share_snapshot_value next,
                                      struct share_batches added)
{
    if (!share_batches_valid(added)) return SHARE_STATES_E_CORRUPT;
    struct share_batches merged =
        share_batches_merge(scratch, BATCHES(&next), added, next.start_offset);
    size_t bytes = (size_t)merged.count * sizeof(share_batch);
    if (scratch->failed) return SHARE_STATES_E_MEMORY;
    next.tags = VIEW_EMPTY;
    next.state_batches.count = merged.count;
    next.state_batches.items = NULL;
    if (bytes > 0) {
        next.state_batches.items = mem_take(all->mem, bytes);
        if (next.state_batches.items == NULL) return SHARE_STATES_E_MEMORY;
        memcpy(next.state_batches.items, merged.items, bytes);
    }
    free_batches(all, entry);
    entry->now = next;
    entry->leader_epoch_max = MAX(entry->leader_epoch_max, next.leader_epoch);
    return SHARE_STATES_OK;
}

static enum share_states_result apply(struct share_states *all,
                                      struct arena *scratch,
                                      const struct step_record *record,
                                      int64_t offset)
{
    const struct share_snapshot_key *id = record->key.value;
    struct share_key key = {id->topic_id, id->partition};
    struct entry *entry = find(all, scratch, id->group_id, key);
    if (scratch->failed) return SHARE_STATES_E_MEMORY;
    if (record->value.value == NULL) {
        if (entry != NULL) destroy(all, entry);
        all->changed_offset = offset;
        return SHARE_STATES_OK;
    }
    if (entry == NULL) { /* Also by an update whose snapshot was pruned; a later one follows. */
        entry = create(all, id->group_id, key);
        if (entry == NULL) return SHARE_STATES_E_MEMORY;
        entry->snapshot_offset = offset;
    }
    struct share_snapshot_value next = entry->now;
    if (record->key.message == &wire_share_update_key) {
        const struct share_update_value *update = record->value.value;
        if (update->leader_epoch != -1) next.leader_epoch = update->leader_epoch;
        if (update->start_offset != -1) next.start_offset = update->start_offset;
        next.delivery_complete_count = update->delivery_complete_count;
        entry->update_count++;
        entry->used = true;
        all->changed_offset = offset;
        return store(all, scratch, entry, next, BATCHES(update));
    }
    const struct share_snapshot_value *snapshot = record->value.value;
    if (snapshot->create_timestamp == snapshot->write_timestamp) all->changed_offset = offset;
    entry->used &= snapshot->state_epoch == entry->now.state_epoch;
    entry->update_count = 0;
    entry->snapshot_offset = offset;
    list_remove(&entry->link);
    list_append(&all->by_snapshot, &entry->link);
    next = *snapshot;
    next.state_batches.count = 0;
    return store(all, scratch, entry, next, BATCHES(snapshot));
}

enum share_states_result share_states_apply(struct share_states *all,
                                            const struct step *step,
                                            int64_t offset)
{
    assert(step->record_count <= 1);
    return step->record_count == 0 ? SHARE_STATES_OK
                                   : apply(all, step->arena, step->records, offset);
}

/* Both halves begin with an int16: the key's type, the value's version. */
static bool decode(struct arena *arena, struct view bytes, struct step_part *part)
{
    if (bytes.size < 2) return false;
    if (part->message->kind == WIRE_COORDINATOR_VALUE)
        part->version = (int16_t)load_be16(bytes.data);
    const struct wire_form *form = wire_form(part->message, part->version);
    struct reader in = reader_of(view_of(bytes.data + 2, bytes.size - 2));
    void *out = arena_take(arena, part->message->size_bytes);
    part->value = out;
    return form != NULL && out != NULL && wire_decode(&in, form, arena, out);
}

enum share_states_result share_states_load(struct share_states *all,
                                           struct arena *scratch,
                                           struct view key,
                                           struct view value,
                                           int64_t offset)
{
    uint16_t type = key.size < 2 ? 0 : load_be16(key.data);
    if (type > 1) return SHARE_STATES_OK; /* A later release's type. */
    struct step_record record = {
        .key.message = type == 0 ? &wire_share_snapshot_key : &wire_share_update_key,
        .value.message = type == 0 ? &wire_share_snapshot_value : &wire_share_update_value,
    };
    if (decode(scratch, key, &record.key) && (value.null || decode(scratch, value, &record.value)))
        return apply(all, scratch, &record, offset);
    return scratch->failed ? SHARE_STATES_E_MEMORY : SHARE_STATES_E_CORRUPT;
}

/* ---- deciding -------------------------------------------------------------------------------- */

/* Copies `value`; a NULL message is a tombstone. Without memory the arena has failed. */
static void add_record(struct step *step,
                       struct view group,
                       struct share_key key,
                       const struct wire_message *message,
                       const void *value)
{
    struct share_snapshot_key *id = step_get(step, sizeof(*id));
    struct step_part first = {.message = &wire_share_snapshot_key, .value = id};
    struct step_part second = {.message = message, .bytes = VIEW_NULL};
    if (message == &wire_share_update_value) first.message = &wire_share_update_key;
    if (message != NULL)
        second.value = arena_copy(step->arena, view_of(value, message->size_bytes)).data;
    if (id == NULL || step->arena->failed) return;
    *id = (struct share_snapshot_key){
        .group_id = group, .topic_id = key.topic_id, .partition = key.partition};
    (void)step_add_keyed(step, first, second);
}

static int32_t next_snapshot_epoch(const struct entry *entry)
{
    return entry == NULL ? 0 : (int32_t)((uint32_t)entry->now.snapshot_epoch + 1);
}

static void add_snapshot(struct step *step,
                         const struct entry *entry,
                         struct view group,
                         const struct share_state *state)
{
    struct share_snapshot_value value = {
        .snapshot_epoch = next_snapshot_epoch(entry),
        .state_epoch = state->state_epoch,
        .leader_epoch = state->leader_epoch,
        .start_offset = state->start_offset,
        .delivery_complete_count = state->delivery_complete_count,
        .create_timestamp = step->wall_ms,
        .write_timestamp = step->wall_ms,
        .state_batches.items = state->state_batches.items,
        .state_batches.count = state->state_batches.count,
    };
    add_record(step, group, state->key, &wire_share_snapshot_value, &value);
}

/* `next` has only the batches that change. */
static void add_update(const struct share_states *all,
                       struct step *step,
                       const struct entry *entry,
                       struct share_state next)
{
    bool snapshot = entry->update_count >= all->updates_per_snapshot;
    struct share_batches kept = snapshot ? BATCHES(&entry->now) : (struct share_batches){0};
    next.state_batches =
        share_batches_merge(step->arena, kept, next.state_batches, next.start_offset);
    if (snapshot) {
        add_snapshot(step, entry, group_of(entry), &next);
        return;
    }
    struct share_update_value value = {
        .snapshot_epoch = entry->now.snapshot_epoch,
        .leader_epoch = next.leader_epoch,
        .start_offset = next.start_offset,
        .delivery_complete_count = next.delivery_complete_count,
        .state_batches.items = (void *)next.state_batches.items,
        .state_batches.count = next.state_batches.count,
    };
    add_record(step, group_of(entry), entry->key, &wire_share_update_value, &value);
}

/* A snapshot that exceeds a record batch would stop the cleanup of the whole log. */
static bool grows_too_large(struct arena *arena,
                            const struct entry *entry,
                            const struct share_state *write)
{
    int32_t stored = entry->now.state_batches.count;
    if (stored + 2 * write->state_batches.count <= SHARE_BATCHES_MAX) return false;
    struct share_batches merged =
        share_batches_merge(arena, BATCHES(&entry->now), write->state_batches,
                            MAX(entry->now.start_offset, write->start_offset));
    return merged.count > MAX(stored, SHARE_BATCHES_MAX);
}

static const char *invalid_reason(struct arena *arena,
                                  const struct share_request *in,
                                  const struct entry *entry)
{
    const struct share_state *state = &in->state;
    bool write = in->operation == SHARE_WRITE;
    if (state->key.partition < 0) return "The partition index is negative.";
    if ((write || in->operation == SHARE_INITIALIZE) && state->state_epoch < 0)
        return "The state epoch is negative.";
    if (!write && in->operation != SHARE_READ) return NULL;
    if (state->leader_epoch < 0) return "The leader epoch is negative.";
    if (entry == NULL)
        return "The share partition is not initialized; a member must first subscribe to the topic.";
    if (state->state_batches.count > SHARE_BATCHES_MAX) return "There are too many state batches.";
    if (!share_batches_valid(state->state_batches)) return "A state batch is out of range.";
    return write && grows_too_large(arena, entry, state) ? "There are too many state batches."
                                                         : NULL;
}

static bool started_afresh(const struct entry *entry, const struct share_request *in)
{
    struct share_progress stored = {entry->now.start_offset, entry->now.delivery_complete_count};
    return in->continues && (entry->unread || share_progress_before(stored, in->confirmed));
}

static int16_t validate(const struct share_states *all,
                        const struct share_request *in,
                        const struct entry *entry)
{
    const struct image_topic *topic = image_topic_by_id(all->image, in->state.key.topic_id);
    bool write = in->operation == SHARE_WRITE;
    if (entry != NULL && (write || in->operation == SHARE_READ) &&
        in->state.leader_epoch < entry->leader_epoch_max)
        return KAFKA_FENCED_LEADER_EPOCH;
    if (entry != NULL && (write || in->operation == SHARE_INITIALIZE) &&
        in->state.state_epoch < entry->now.state_epoch)
        return KAFKA_FENCED_STATE_EPOCH;
    if (entry != NULL && started_afresh(entry, in)) return KAFKA_FENCED_STATE_EPOCH;
    if (topic == NULL || image_partition(topic, in->state.key.partition) == NULL)
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    return KAFKA_NONE;
}

static void decide_existing(const struct share_states *all,
                            struct step *step,
                            const struct share_request *request,
                            const struct entry *entry,
                            struct share_state *out)
{
    const struct share_state *in = &request->state;
    out->state_epoch = entry->now.state_epoch;
    out->leader_epoch = entry->now.leader_epoch;
    out->start_offset = entry->now.start_offset;
    out->delivery_complete_count = entry->now.delivery_complete_count;
    struct share_state next = *out;
    if (request->operation == SHARE_READ) {
        out->state_batches =
            share_batches_merge(step->arena, BATCHES(&entry->now), out->state_batches, -1);
        next.leader_epoch = in->leader_epoch; /* Fences the previous leader. */
        if (in->leader_epoch != out->leader_epoch) add_update(all, step, entry, next);
    } else if (request->operation == SHARE_WRITE) {
        if (in->start_offset > next.start_offset ||
            (in->start_offset == next.start_offset &&
             in->delivery_complete_count > next.delivery_complete_count)) {
            next.start_offset = in->start_offset;
            next.delivery_complete_count = in->delivery_complete_count;
        }
        next.state_batches = in->state_batches;
        add_update(all, step, entry, next);
    } else if (request->operation == SHARE_DELETE) {
        add_record(step, request->group, in->key, NULL, NULL);
    }
}

/* A delayed retry must not erase what a leader has written since (KAFKA-21516). An older group
 * coordinator resets without a new epoch, but members that have used the state have raised it. */
static bool is_late_duplicate(const struct entry *entry, const struct share_state *in)
{
    return entry != NULL && entry->used && in->state_epoch == entry->now.state_epoch;
}

struct share_state share_states_decide(struct share_states *all,
                                       struct step *step,
                                       const struct share_request *in)
{
    struct entry *entry = find(all, step->arena, in->group, in->state.key);
    struct share_state out = {.key = in->state.key,
                              .start_offset = -1,
                              .delivery_complete_count = -1,
                              .error_message =
                                  view_of_string(invalid_reason(step->arena, in, entry))};
    out.error_code =
        (int16_t)(out.error_message.null ? validate(all, in, entry) : KAFKA_INVALID_REQUEST);
    if (out.error_code == KAFKA_NONE && in->operation == SHARE_INITIALIZE &&
        !is_late_duplicate(entry, &in->state)) {
        out.state_epoch = in->state.state_epoch;
        out.start_offset = in->state.start_offset;
        out.delivery_complete_count = out.start_offset == -1 ? -1 : 0;
        add_snapshot(step, entry, in->group, &out);
    } else if (out.error_code == KAFKA_NONE && entry != NULL) {
        entry->unread &= in->operation != SHARE_READ;
        decide_existing(all, step, in, entry, &out);
    }
    if (step->arena->failed) out.error_code = KAFKA_COORDINATOR_NOT_AVAILABLE;
    return out;
}

void share_states_initialized(struct share_states *all,
                              struct arena *scratch,
                              const struct share_request *in)
{
    struct entry *entry = find(all, scratch, in->group, in->state.key);
    if (entry != NULL) entry->unread = true;
}

/* ---- cleanup --------------------------------------------------------------------------------- */

bool share_states_find_deleted(struct share_states *all,
                               bool (*was_deleted)(void *context, struct uuid topic_id),
                               void *context)
{
    list_foreach (link, &all->by_snapshot) {
        if (!was_deleted(context, container_of(link, struct entry, link)->key.topic_id)) continue;
        list_remove(link);
        list_append(&all->deleted, link);
    }
    return !list_empty(&all->deleted);
}

enum step_result share_states_clean(const struct share_states *all,
                                    struct step *step,
                                    int64_t cold_wall_ms)
{
    const struct entry *deleted = first_of(&all->deleted), *oldest = first_of(&all->by_snapshot);
    if (deleted != NULL) {
        add_record(step, group_of(deleted), deleted->key, NULL, NULL);
    } else if (oldest != NULL && oldest->snapshot_offset < all->changed_offset &&
               oldest->now.write_timestamp < cold_wall_ms) {
        struct share_snapshot_value value = oldest->now;
        value.snapshot_epoch = next_snapshot_epoch(oldest);
        value.write_timestamp = step->wall_ms;
        add_record(step, group_of(oldest), oldest->key, &wire_share_snapshot_value, &value);
    } else {
        return STEP_DONE;
    }
    return step->arena->failed ? STEP_E_MEMORY : STEP_MORE;
}

int64_t share_states_needed_from(const struct share_states *all, int64_t log_end)
{
    const struct entry *oldest = first_of(&all->by_snapshot);
    return oldest == NULL ? log_end : oldest->snapshot_offset;
}
