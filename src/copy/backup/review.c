/* review.c - see review.h. */
#include "copy/backup/review.h"

#include "copy/archive/chain.h"
#include "copy/backup/renewal.h"

#define READS_PER_MANIFEST 4 /* What reviews cost for each manifest that is written. */

/* What the manifests show of one partition. */
struct tally {
    struct backup_chain chain;
    int64_t offsets;
    int64_t visit;       /* The last one that has added a link. */
    double pinned_bytes; /* Its share of the unneeded bytes in its objects. */
    double worth_bytes;  /* Its share of what saving its small manifests is worth. */
};

struct review {
    struct chain chain;
    struct backup_state state; /* With the kept topics; it shares the partitions. */
    struct tally **tallies;    /* By topic and partition. */
    int64_t manifest_count, small_count;
    double pinned_bytes;
};

static struct tally *tally_of(const struct review *review, const struct backup_chunk *chunk)
{
    const struct backup_topic *topic = backup_find_topic(&review->state, chunk->topic);
    return &review->tallies[topic - review->state.topics.items][chunk->partition];
}

/* The chunk's bytes that the next restore point will need. */
static double needed_bytes(const struct review *review, const struct backup_chunk *chunk)
{
    const struct backup_partition *owner = backup_chunk_owner(&review->state, chunk);
    if (owner == NULL || owner->source.is_due) return 0;
    return (double)chunk->size * (double)(chunk->end - MAX(chunk->start, owner->start)) /
           (double)(chunk->end - chunk->start);
}

/* Returns the object's needed bytes. */
static double count_object(struct review *review, const struct backup_object *object)
{
    double needed = 0;
    backup_foreach (chunk, object->chunks)
        needed += needed_bytes(review, chunk);
    double unneeded = (double)object->size_bytes - needed;
    if (needed > 0) review->pinned_bytes += unneeded;
    backup_foreach (chunk, object->chunks) {
        const struct backup_partition *owner = backup_chunk_owner(&review->state, chunk);
        if (owner == NULL || chunk->start >= owner->end) continue;
        struct tally *tally = tally_of(review, chunk);
        if (tally->chain.links == 0 || chunk->start < tally->chain.start)
            tally->chain.start = chunk->start;
        tally->chain.links += tally->visit != review->manifest_count;
        tally->visit = review->manifest_count;
        tally->chain.size_bytes += chunk->size;
        tally->offsets += chunk->end - MAX(chunk->start, owner->start);
        if (needed > 0) tally->pinned_bytes += unneeded * needed_bytes(review, chunk) / needed;
    }
    return needed;
}

static void count_manifest(struct chain *chain, const struct backup_manifest *manifest)
{
    struct review *review = container_of(chain, struct review, chain);
    double needed = 0;
    review->manifest_count++;
    backup_foreach (object, manifest->objects)
        needed += count_object(review, object);
    if (needed <= 0 || needed >= RENEWAL_LINK_BYTES) return;
    review->small_count++;
    backup_foreach (object, manifest->objects)
        backup_foreach (chunk, object->chunks) {
            double share = needed_bytes(review, chunk) / needed;
            if (share > 0) tally_of(review, chunk)->worth_bytes += share * RENEWAL_LINK_BYTES;
        }
}

static void apply_tally(const struct review *review,
                        const struct tally *tally,
                        struct backup_partition *partition)
{
    if (partition->start == partition->end) return;
    partition->archive.is_damaged |= tally->offsets < partition->end - partition->start;
    partition->chain.start = tally->chain.start;
    partition->chain.links = tally->chain.links;
    renewal_correct_bytes(partition, tally->chain.size_bytes);
    double live = (double)renewal_live_bytes(partition);
    double cost = live;
    if (partition->source.size_bytes > 0) cost = MIN(live, (double)partition->source.size_bytes);
    if ((review->pinned_bytes > RENEWAL_SLACK_BYTES && live + tally->pinned_bytes > 2 * cost) ||
        (review->small_count >= RENEWAL_LINKS && tally->worth_bytes > cost))
        partition->source.is_due = true;
}

/* Of the partitions that the next restore point will have in their present generation. */
static struct backup_chain remaining_chains(const struct archive_destination *to)
{
    const struct backup_state *states[] = {to->state, to->kept};
    struct backup_chain sum = {0};
    for (size_t i = 0; i < ARRAY_SIZE(states); i++)
        backup_foreach (topic, states[i]->topics)
            backup_foreach (partition, topic->partitions) {
                if (partition->source.is_due || partition->start == partition->end) continue;
                sum.links += partition->chain.links;
                sum.size_bytes += renewal_live_bytes(partition);
            }
    return sum;
}

bool review_is_due(const struct archive_destination *to)
{
    int64_t live_bytes = remaining_chains(to).size_bytes;
    return to->sequence >= to->review_manifest ||
           to->held_bytes - live_bytes > live_bytes / 4 + RENEWAL_SLACK_BYTES;
}

static void schedule_next(struct archive_destination *to, int64_t manifest_count)
{
    backup_foreach (topic, to->kept->topics)
        backup_foreach (partition, topic->partitions)
            partition->source.is_due = false;
    renewal_restrict(to->state, to->sequence + 1);
    struct backup_chain remaining = remaining_chains(to);
    int64_t length = MIN(manifest_count, remaining.links);
    to->held_bytes = remaining.size_bytes;
    to->review_manifest = to->sequence + MAX(RENEWAL_LINKS - length, length / READS_PER_MANIFEST);
}

void review_chains(struct archive_destination *to)
{
    struct review review = {.state = *to->state};
    struct arena arena;
    archive_entries manifests;
    assert(to->chunk_count == 0);
    review.chain = (struct chain){to->archive, &review.state, to->sequence, count_manifest};
    arena_init(&arena, to->archive->job->mem, 0);
    backup_merge(&review.state, to->kept, &arena);
    review.tallies = backup_get(&arena, review.state.topics.count * sizeof(void *));
    for (uint32_t i = 0; i < review.state.topics.count; i++)
        BACKUP_ARRAY(&arena, review.tallies[i], review.state.topics.items[i].partitions.count);
    bool found = chain_find(&review.chain, &arena, &manifests);
    if (!found)
        copy_warn(to->archive->job, "the earlier manifests were not checked; a later backup does");
    for (uint32_t i = 0; found && i < review.state.topics.count; i++) {
        const struct tally *tally = review.tallies[i];
        backup_foreach (partition, review.state.topics.items[i].partitions)
            apply_tally(&review, tally++, partition);
    }
    schedule_next(to, review.manifest_count);
    arena_free(&arena);
}

static void mark_generation(const struct backup_state *state, int64_t generation)
{
    backup_foreach (topic, state->topics)
        backup_foreach (partition, topic->partitions)
            partition->archive.is_damaged |= partition->generation == generation;
}

void review_damage_marks(struct archive_destination *to)
{
    struct arena arena;
    struct archive_listing marks = {&arena, .directory = "damaged/"};
    arena_init(&arena, to->archive->job->mem, 0);
    if (!archive_store_list(&to->archive->store, &marks, 1))
        copy_warn(to->archive->job, "damage that `dohle backup verify` has found is not repaired");
    backup_foreach (mark, marks.objects) {
        mark_generation(to->state, archive_sequence(mark->name));
        mark_generation(to->kept, archive_sequence(mark->name));
    }
    arena_free(&arena);
}
