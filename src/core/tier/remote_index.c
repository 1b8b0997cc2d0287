/* remote_index.c - see remote_index.h. */
#include "core/tier/remote_index.h"

#include "base/bytes.h"

struct remote_entry {
    struct remote_segment segment; /* Owns the bytes of its custom metadata. */
    struct map_node by_id;
    int64_t highest_end; /* The largest offset_end of this entry and those before it. */
    uint32_t finish_order;
    uint32_t finish_hash; /* That of the index when this copy had finished. */
    bool condemned;
    bool read_failed;
    enum remote_objects objects;
    enum remote_records records;
    struct remote_epoch epochs[];
};

static size_t entry_bytes(uint32_t epoch_count)
{
    return sizeof(struct remote_entry) + epoch_count * sizeof(struct remote_epoch);
}

static const struct remote_entry *entry_of(const struct remote_segment *segment)
{
    return (const struct remote_entry *)segment;
}

static struct remote_entry *entry_find(const struct remote_index *index, struct uuid id)
{
    struct map_node *node = map_find(&index->by_id, view_of(id.bytes, sizeof(id.bytes)));
    return node == NULL ? NULL : container_of(node, struct remote_entry, by_id);
}

static void entry_free_custom(struct mem *mem, struct remote_entry *entry)
{
    struct view custom = entry->segment.custom_metadata;
    if (custom.size > 0) mem_put(mem, (void *)(uintptr_t)custom.data, custom.size);
}

static bool entry_set_custom(struct mem *mem, struct remote_entry *entry, struct view custom)
{
    if (view_equal(entry->segment.custom_metadata, custom)) return true;
    uint8_t *copy = custom.size > 0 ? mem_take(mem, custom.size) : NULL;
    if (custom.size > 0 && copy == NULL) return false;
    if (copy != NULL) memcpy(copy, custom.data, custom.size);
    entry_free_custom(mem, entry);
    entry->segment.custom_metadata = custom;
    entry->segment.custom_metadata.data = copy;
    return true;
}

static void entry_free(struct mem *mem, struct remote_entry *entry)
{
    entry_free_custom(mem, entry);
    mem_put(mem, entry, entry_bytes(entry->segment.epoch_count));
}

void remote_index_init(struct remote_index *index, struct mem *mem, uint64_t seed)
{
    *index = (struct remote_index){0};
    map_init(&index->by_id, mem, seed);
}

void remote_index_free(struct remote_index *index)
{
    struct mem *mem = index->by_id.mem;
    for (uint32_t i = 0; i < remote_index_count(index); i++)
        entry_free(mem, index->slots[index->first + i]);
    mem_put(mem, (void *)index->slots, index->capacity * sizeof(void *));
    uint64_t seed = index->by_id.seed;
    map_free(&index->by_id);
    remote_index_init(index, mem, seed);
}

const struct remote_segment *remote_index_at(const struct remote_index *index, uint32_t position)
{
    assert(position < remote_index_count(index));
    return &index->slots[index->first + position]->segment;
}

const struct remote_segment *remote_index_get(const struct remote_index *index, struct uuid id)
{
    const struct remote_entry *entry = entry_find(index, id);
    return entry == NULL ? NULL : &entry->segment;
}

/* The position of the first segment that starts above `offset`. */
static uint32_t position_above(const struct remote_index *index, int64_t offset)
{
    uint32_t low = 0;
    uint32_t high = remote_index_count(index);
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (remote_index_at(index, middle)->offset_first <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* ---- changes --------------------------------------------------------------------------------- */

static bool reserve_slot(struct remote_index *index)
{
    uint32_t count = remote_index_count(index);
    if (index->first + count < index->capacity) return true;
    uint32_t capacity = count + count / 2 + 4;
    void *slots = mem_take(index->by_id.mem, capacity * sizeof(void *));
    if (slots == NULL) return false;
    if (count > 0) memcpy(slots, (void *)(index->slots + index->first), count * sizeof(void *));
    mem_put(index->by_id.mem, (void *)index->slots, index->capacity * sizeof(void *));
    index->slots = (struct remote_entry **)slots;
    index->capacity = capacity;
    index->first = 0;
    return true;
}

/* After an entry was inserted or removed at `position`. */
static void update_highest_ends(struct remote_index *index, uint32_t position)
{
    for (; position < remote_index_count(index); position++) {
        struct remote_entry **slot = index->slots + index->first + position;
        int64_t end = MAX(slot[0]->segment.offset_end, position > 0 ? slot[-1]->highest_end : 0);
        if (slot[0]->highest_end == end) return;
        slot[0]->highest_end = end;
    }
}

static bool add(struct remote_index *index, const struct remote_segment *segment)
{
    struct mem *mem = index->by_id.mem;
    assert(segment->epoch_count > 0 && segment->offset_end > segment->offset_first);
    if (!reserve_slot(index)) return false;
    struct remote_entry *entry = mem_get(mem, entry_bytes(segment->epoch_count));
    if (entry == NULL) return false;
    memcpy(entry->epochs, segment->epochs, segment->epoch_count * sizeof(*entry->epochs));
    entry->segment = *segment;
    entry->segment.epochs = entry->epochs;
    entry->segment.custom_metadata = VIEW_NULL;
    entry->by_id.key = view_of(entry->segment.id.bytes, sizeof(entry->segment.id.bytes));
    uint32_t position = position_above(index, segment->offset_first);
    uint32_t later = remote_index_count(index) - position;
    if (!entry_set_custom(mem, entry, segment->custom_metadata) ||
        !map_insert(&index->by_id, &entry->by_id)) {
        entry_free(mem, entry);
        return false;
    }
    struct remote_entry **slot = index->slots + index->first + position;
    memmove((void *)(slot + 1), (void *)slot, later * sizeof(void *));
    *slot = entry;
    update_highest_ends(index, position);
    return true;
}

/* Closes the gap from the nearer end: retention removes the oldest segments. */
static void drop(struct remote_index *index, struct remote_entry *entry)
{
    struct remote_entry **slots = index->slots + index->first;
    uint32_t position = position_above(index, entry->segment.offset_first - 1);
    while (slots[position] != entry)
        position++;
    uint32_t later = remote_index_count(index) - position - 1;
    if (position < later) {
        memmove((void *)(slots + 1), (void *)slots, position * sizeof(void *));
        index->first++;
    } else {
        memmove((void *)(slots + position), (void *)(slots + position + 1), later * sizeof(void *));
    }
    map_remove(&index->by_id, &entry->by_id);
    entry_free(index->by_id.mem, entry);
    update_highest_ends(index, position);
    if (remote_index_count(index) == 0) remote_index_free(index);
}

bool remote_index_apply(struct remote_index *index, const struct remote_segment *segment)
{
    struct remote_entry *entry = entry_find(index, segment->id);
    if (entry == NULL) return segment->state != REMOTE_COPY_STARTED || add(index, segment);
    uint8_t before = entry->segment.state;
    if (segment->state == REMOTE_DELETE_FINISHED) {
        if (before == REMOTE_DELETE_STARTED) drop(index, entry);
        return true;
    }
    if (segment->state < before) return true;
    if (!entry_set_custom(index->by_id.mem, entry, segment->custom_metadata)) return false;
    if (segment->state == before) return true;
    entry->segment.state = segment->state;
    if (segment->state == REMOTE_COPY_FINISHED) {
        entry->objects = REMOTE_OBJECTS_UNCHECKED;
        entry->finish_order = ++index->finish_count;
        index->finish_hash = 31 * index->finish_hash + load_be32(segment->id.bytes);
        entry->finish_hash = index->finish_hash;
        index->finished_bytes += entry->segment.size_bytes;
        index->finished_segments++;
    } else if (before == REMOTE_COPY_FINISHED) {
        index->finished_bytes -= entry->segment.size_bytes;
        index->finished_segments--;
    }
    return true;
}

void remote_index_condemn(struct remote_index *index, struct uuid id)
{
    struct remote_entry *entry = entry_find(index, id);
    if (entry != NULL) entry->condemned = index->has_condemned = true;
}

void remote_index_acquit_all(struct remote_index *index)
{
    for (uint32_t i = 0; index->has_condemned && i < remote_index_count(index); i++)
        index->slots[index->first + i]->condemned = false;
    index->has_condemned = false;
}

static void set_objects(struct remote_index *index,
                        struct remote_entry *entry,
                        enum remote_objects objects)
{
    if (entry->objects == REMOTE_OBJECTS_GONE && objects != REMOTE_OBJECTS_GONE &&
        !remote_verdict_knows_records(remote_index_evidence(&entry->segment))) {
        int64_t first = remote_index_take_returned(index);
        index->returned_first = MIN(first, entry->segment.offset_first);
        index->has_returned = true;
    }
    entry->objects = (uint8_t)objects;
}

int64_t remote_index_take_returned(struct remote_index *index)
{
    int64_t first = index->has_returned ? index->returned_first : INT64_MAX;
    index->has_returned = false;
    return first;
}

void remote_index_set_objects(struct remote_index *index,
                              struct uuid id,
                              enum remote_objects objects)
{
    struct remote_entry *entry = entry_find(index, id);
    if (entry != NULL) set_objects(index, entry, objects);
}

void remote_index_set_records(struct remote_index *index,
                              struct uuid id,
                              enum remote_records records)
{
    struct remote_entry *entry = entry_find(index, id);
    if (entry != NULL) entry->records = (uint8_t)records;
}

void remote_index_forget_objects(struct remote_index *index)
{
    for (uint32_t i = 0; i < remote_index_count(index); i++)
        set_objects(index, index->slots[index->first + i], REMOTE_OBJECTS_UNCHECKED);
}

/* ---- lookups --------------------------------------------------------------------------------- */

struct remote_evidence remote_index_evidence(const struct remote_segment *segment)
{
    return (struct remote_evidence){.origin = segment->origin,
                                    .objects = entry_of(segment)->objects,
                                    .records = entry_of(segment)->records,
                                    .unfinished = !remote_index_was_finished(segment)};
}

uint32_t remote_index_first_reaching(const struct remote_index *index, int64_t offset)
{
    uint32_t low = 0;
    uint32_t high = remote_index_count(index);
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (entry_of(remote_index_at(index, middle))->highest_end <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool remote_index_was_finished(const struct remote_segment *segment)
{
    return entry_of(segment)->finish_order != 0;
}

bool remote_index_condemned(const struct remote_segment *segment)
{
    return entry_of(segment)->condemned;
}

bool remote_index_readable(const struct remote_segment *segment)
{
    return segment->state == REMOTE_COPY_FINISHED && !remote_index_condemned(segment);
}

int64_t remote_index_usable_end(const struct remote_segment *segment,
                                const struct remote_lineage *lineage)
{
    int64_t known = lineage->epoch_count > 0 ? lineage->epochs[0].start : lineage->log_end;
    int64_t common_end = remote_segment_common_end(segment, lineage);
    return MAX(common_end, MIN(segment->offset_end, known));
}

/* The next readable segment below `*position` that contains `offset`, or NULL. */
static const struct remote_segment *containing(const struct remote_index *index,
                                               int64_t offset,
                                               uint32_t *position)
{
    while (*position > 0) {
        const struct remote_segment *segment = remote_index_at(index, --*position);
        if (entry_of(segment)->highest_end <= offset) break;
        if (segment->offset_end > offset && remote_index_readable(segment)) return segment;
    }
    return NULL;
}

static bool finished_later(const struct remote_segment *a, const struct remote_segment *b)
{
    return b == NULL || entry_of(a)->finish_order > entry_of(b)->finish_order;
}

const struct remote_segment *remote_index_last_finished(const struct remote_index *index)
{
    const struct remote_segment *last = NULL;
    for (uint32_t i = 0; i < remote_index_count(index); i++) {
        const struct remote_segment *segment = remote_index_at(index, i);
        if (segment->state == REMOTE_COPY_FINISHED && finished_later(segment, last)) last = segment;
    }
    return last;
}

uint64_t remote_index_version(const struct remote_index *index)
{
    return (uint64_t)index->finish_count << 32 | index->finish_hash;
}

int64_t remote_index_first_changed(const struct remote_index *index, uint64_t version)
{
    uint32_t order = (uint32_t)(version >> 32);
    int64_t first = INT64_MAX;
    bool known = version == remote_index_version(index);
    for (uint32_t i = 0; i < remote_index_count(index); i++) {
        const struct remote_entry *entry = entry_of(remote_index_at(index, i));
        known |= entry->finish_order == order && entry->finish_hash == (uint32_t)version;
        if (entry->finish_order > order) first = MIN(first, entry->segment.offset_first);
    }
    return known ? first : 0;
}

/* A broken copy, or one from before a restore, is older than the copy that replaces it. Its records
 * can still come later in the topic, if an operator has written them again. */
bool remote_index_prefers(const struct remote_segment *a, const struct remote_segment *b)
{
    if (b == NULL) return true;
    uint32_t rank = remote_verdict_read_rank(remote_index_evidence(a));
    uint32_t other = remote_verdict_read_rank(remote_index_evidence(b));
    if (rank != other) return rank > other;
    return a->upload_s != b->upload_s ? a->upload_s > b->upload_s : finished_later(a, b);
}

/* `above` is position_above(offset). */
static const struct remote_segment *find(const struct remote_index *index,
                                         const struct remote_lineage *lineage,
                                         int64_t offset,
                                         uint32_t above,
                                         int64_t *end)
{
    const struct remote_segment *best = NULL;
    const struct remote_segment *segment;
    *end = offset;
    for (uint32_t position = above; (segment = containing(index, offset, &position)) != NULL;) {
        int64_t usable = remote_index_usable_end(segment, lineage);
        if (usable <= offset || !remote_index_prefers(segment, best)) continue;
        best = segment;
        *end = usable;
    }
    for (; best == NULL && above < remote_index_count(index); above++) {
        segment = remote_index_at(index, above);
        if (!remote_index_readable(segment)) continue;
        *end = remote_index_usable_end(segment, lineage);
        if (*end > segment->offset_first) best = segment;
    }
    return best;
}

const struct remote_segment *remote_index_find(const struct remote_index *index,
                                               const struct remote_lineage *lineage,
                                               int64_t offset,
                                               int64_t *end)
{
    return find(index, lineage, offset, position_above(index, offset), end);
}

/* Equal offsets and leader epochs prove nothing; see remote_verdict.h. */
static bool may_substitute(const struct remote_segment *copy,
                           const struct remote_segment *preferred)
{
    enum remote_verdict verdict = remote_verdict_of(remote_index_evidence(copy));
    if (entry_of(copy)->read_failed || verdict == REMOTE_VERDICT_BROKEN) return false;
    return verdict == REMOTE_VERDICT_SAME ||
           (copy->content_crc != 0 && copy->content_crc == preferred->content_crc &&
            copy->offset_first == preferred->offset_first &&
            copy->offset_end == preferred->offset_end);
}

const struct remote_segment *remote_index_substitute(const struct remote_index *index,
                                                     const struct remote_lineage *lineage,
                                                     const struct remote_segment *preferred,
                                                     int64_t offset,
                                                     int64_t *end)
{
    if (preferred == NULL || !entry_of(preferred)->read_failed) return preferred;
    uint32_t position = position_above(index, offset);
    for (const struct remote_segment *copy;
         (copy = containing(index, offset, &position)) != NULL;) {
        int64_t usable = remote_index_usable_end(copy, lineage);
        if (usable <= offset || !may_substitute(copy, preferred)) continue;
        *end = MIN(*end, usable);
        return copy;
    }
    return preferred;
}

bool remote_index_fail_over(struct remote_index *index,
                            const struct remote_lineage *lineage,
                            struct uuid id,
                            int64_t offset)
{
    int64_t end = 0;
    struct remote_entry *failed = entry_find(index, id);
    assert(failed != NULL);
    bool is_news = !failed->read_failed;
    failed->read_failed = true;
    const struct remote_segment *preferred = remote_index_find(index, lineage, offset, &end);
    if (is_news && remote_index_substitute(index, lineage, preferred, offset, &end) != preferred)
        return true;
    uint32_t position = position_above(index, offset);
    while (containing(index, offset, &position) != NULL)
        index->slots[index->first + position]->read_failed = false;
    return false;
}

const struct remote_segment *remote_index_next(const struct remote_index *index,
                                               const struct remote_lineage *lineage,
                                               struct remote_cursor *cursor)
{
    if (cursor->position == 0) cursor->position = position_above(index, cursor->offset);
    while (cursor->position < remote_index_count(index) &&
           remote_index_at(index, cursor->position)->offset_first <= cursor->offset)
        cursor->position++;
    return find(index, lineage, cursor->offset, cursor->position, &cursor->offset);
}

const struct remote_segment *remote_index_find_epoch(const struct remote_index *index,
                                                     int32_t epoch,
                                                     int64_t offset)
{
    uint32_t position = position_above(index, offset);
    const struct remote_segment *best = NULL;
    for (const struct remote_segment *segment;
         (segment = containing(index, offset, &position)) != NULL;)
        if ((epoch == REMOTE_ANY_EPOCH || remote_segment_epoch_at(segment, offset) == epoch) &&
            finished_later(segment, best))
            best = segment;
    return best;
}

const struct remote_segment *remote_index_find_ending(const struct remote_index *index,
                                                      int32_t epoch,
                                                      int64_t offset)
{
    uint32_t position = position_above(index, offset);
    const struct remote_segment *best = NULL;
    for (const struct remote_segment *segment;
         (segment = containing(index, offset, &position)) != NULL;)
        if (segment->offset_end - 1 == offset &&
            remote_segment_epoch_at(segment, offset) == epoch && finished_later(segment, best))
            best = segment;
    return best;
}

int64_t remote_index_covered_end(const struct remote_index *index,
                                 const struct remote_lineage *lineage,
                                 int64_t offset,
                                 enum remote_use use)
{
    for (int64_t covered = offset, end = offset;; offset = end) {
        uint32_t position = position_above(index, offset);
        for (const struct remote_segment *segment;
             (segment = containing(index, offset, &position)) != NULL;) {
            if (!remote_index_permits(segment, use)) continue;
            int64_t common_end = remote_segment_common_end(segment, lineage);
            end = MAX(end, common_end);
            if (common_end == segment->offset_end) covered = MAX(covered, common_end);
        }
        if (end == offset) return covered;
    }
}

int64_t remote_index_first_missing(const struct remote_index *index, int64_t offset)
{
    for (uint32_t i = remote_index_first_reaching(index, offset); i < remote_index_count(index);
         i++) {
        const struct remote_segment *segment = remote_index_at(index, i);
        if (segment->offset_first > offset) break;
        if (remote_index_readable(segment)) offset = MAX(offset, segment->offset_end);
    }
    return offset;
}
