/* lost_identity.c - see lost_identity.h. */
#include "broker/provision/lost_identity.h"

#include <errno.h>
#include <stdio.h>

#include "broker/provision/directory_data.h"
#include "broker/raft/acknowledged_file.h"
#include "broker/raft/stored_metadata.h"
#include "core/disk/step_aside.h"
#include "core/raft/quorum.h"
#include "core/replication/directory_choice.h"
#include "log/format/names.h"
#include "log/journal/journal_files.h"

#define CANDIDATES_MAX (2 * LOG_DIRS_MAX)

struct search {
    const struct node_options *options;
    struct lost_identity *found;
    struct stored_metadata stored;
    const struct image_node *broker; /* This node's registration, or NULL. */
    /* The ids that the metadata has for this broker, and that no directory has yet. */
    struct uuid candidates[CANDIDATES_MAX];
    uint32_t partition_counts[CANDIDATES_MAX]; /* In the directory that is being listed. */
    uint32_t candidate_count;
    const char *path; /* Of that directory. */
    bool has_partitions;
};

/* ---- the other directories ------------------------------------------------------------------- */

/* 0, LOST_IDENTITY_FOREIGN or -errno. */
static int read_directories(const struct node_options *options, struct lost_identity *found)
{
    bool foreign = false;
    if (options->cluster_id != NULL)
        (void)snprintf(found->cluster_id, sizeof(found->cluster_id), "%s", options->cluster_id);
    for (uint32_t i = 0; i < node_dir_count(options); i++) {
        struct log_meta meta;
        int result = directory_data_lacks_identity(options->io, options->log_dirs[i]);
        if (result < 0) return result;
        found->lost[i] = result == 1;
        found->lost_count += found->lost[i];
        if (log_meta_read(options->io, options->log_dirs[i], &meta) != LOG_META_OK) continue;
        found->directory_ids[i] = meta.directory_id;
        if (found->cluster_id[0] == '\0')
            memcpy(found->cluster_id, meta.cluster_id, sizeof(meta.cluster_id));
        foreign |=
            meta.node_id != options->node_id || strcmp(meta.cluster_id, found->cluster_id) != 0;
    }
    return foreign ? LOST_IDENTITY_FOREIGN : 0;
}

static bool is_available(const struct search *search, struct uuid id)
{
    for (uint32_t i = 0; i < node_dir_count(search->options); i++)
        if (uuid_equal(search->found->directory_ids[i], id)) return false;
    return !image_uuid_reserved(id) && !uuid_equal(id, directory_choice_resigned);
}

static bool lacks_id(const struct search *search, uint32_t index)
{
    return search->found->lost[index] && uuid_is_zero(search->found->directory_ids[index]);
}

static void offer_id(struct search *search, uint32_t index, struct uuid id)
{
    if (lacks_id(search, index) && is_available(search, id))
        search->found->directory_ids[index] = id;
}

/* ---- the sources of an id -------------------------------------------------------------------- */

static void ask_journals(struct search *search, uint32_t index)
{
    struct io *io = search->options->io;
    const char *path = search->options->log_dirs[index];
    struct journal_set journals;
    if (journal_set_list(io, path, &journals) != 0) return;
    for (uint32_t shard = 0; shard < JOURNAL_INDEXES_MAX; shard++) {
        struct journal_reader reader = {.io = io};
        if (!journal_set_has(&journals, shard) ||
            io_disk_open(io, journal_path(path, shard).text, IO_OPEN_READ, &reader.file) != 0)
            continue;
        if (journal_buffer_init(&reader.buffer, io_mem(io), JOURNAL_PAGE_SECTORS)) {
            if (journal_read_header(&reader) == 0)
                offer_id(search, index, reader.header.directory_id);
            journal_buffer_free(&reader.buffer, io_mem(io));
        }
        io_disk_close(io, reader.file);
    }
}

/* The index of the candidate that `id` stands for, which is added if necessary; or -1. */
static int find_candidate(struct search *search, struct uuid id)
{
    for (uint32_t i = 0; i < search->candidate_count; i++)
        if (uuid_equal(id, search->candidates[i]) || step_aside_is_from(id, search->candidates[i]))
            return (int)i;
    if (search->candidate_count == CANDIDATES_MAX || step_aside_condition(id) != DISK_HEALTHY ||
        !is_available(search, id))
        return -1;
    search->candidates[search->candidate_count] = id;
    return (int)search->candidate_count++;
}

static bool count_partition(void *context, const char *entry)
{
    struct search *search = context;
    struct dir_name name = names_parse(entry);
    struct io_stat stat;
    if (name.kind != NAMES_PARTITION ||
        (io_disk_stat(search->options->io, disk_join(search->path, entry).text, &stat) == 0 &&
         !stat.is_directory))
        return true;
    search->has_partitions = true;
    const struct image_topic *topic = image_topic(search->stored.image, name.topic);
    const struct image_partition *state =
        topic == NULL ? NULL : image_partition(topic, name.partition);
    if (state == NULL) return true;
    struct image_ids replicas = image_list(state, IMAGE_REPLICAS);
    for (uint32_t i = 0; i < replicas.count; i++) {
        if (replicas.items[i] != search->options->node_id) continue;
        int candidate = find_candidate(search, image_directory(state, i));
        if (candidate >= 0) search->partition_counts[candidate]++;
    }
    return true;
}

/* Partitions may have been moved by hand, so the id that most of them have wins. */
static int ask_partitions(struct search *search, uint32_t index)
{
    memset(search->partition_counts, 0, sizeof(search->partition_counts));
    search->path = search->options->log_dirs[index];
    if (strlen(search->path) + sizeof(struct dir_name_text) >= DISK_PATH_MAX) return -ENAMETOOLONG;
    int result = io_disk_list(search->options->io, search->path, count_partition, search);
    struct uuid best = {{0}};
    uint32_t most = 0;
    for (uint32_t i = 0; i < search->candidate_count; i++) {
        if (search->partition_counts[i] <= most || !is_available(search, search->candidates[i]))
            continue;
        best = search->candidates[i];
        most = search->partition_counts[i];
    }
    offer_id(search, index, best);
    return result;
}

/* Ids are random, so two that share half of their bytes are copies of the same one. */
static bool is_copy_of(struct uuid a, struct uuid b)
{
    uint32_t same = 0;
    for (uint32_t i = 0; i < sizeof(a.bytes); i++)
        same += a.bytes[i] == b.bytes[i];
    return same >= sizeof(a.bytes) / 2;
}

/* The leader may have made this node a voter in a record that the node has not stored. A node that
 * has run with a corrupt id in meta.properties has written that id to the file too. */
static void ask_acknowledged_file(struct search *search)
{
    const struct node_options *options = search->options;
    struct disk_path dir = disk_join(options->log_dirs[options->metadata_dir], QUORUM_TOPIC "-0");
    struct uuid voter = search->stored.voter_directory;
    struct acknowledged file;
    if (acknowledged_file_read(options->io, dir.text, &file) == 0 &&
        file.node_id == options->node_id)
        offer_id(search, options->metadata_dir,
                 !uuid_is_zero(voter) && is_copy_of(file.directory_id, voter) ? voter
                                                                              : file.directory_id);
}

/* After a disk was replaced, the voter set has the old id until the voter is added again. */
static void ask_voter_set(struct search *search)
{
    const struct node_options *options = search->options;
    struct uuid id = search->stored.voter_directory;
    bool holds_partitions = options->metadata_dir < options->log_dir_count;
    if (!holds_partitions || search->broker == NULL || search->broker->directory_count == 0 ||
        image_directory_online(search->stored.image, options->node_id, id))
        offer_id(search, options->metadata_dir, id);
}

static void ask_registration(struct search *search)
{
    uint32_t directory = 0;
    uint32_t directory_count = 0;
    uint32_t id_count = 0;
    struct uuid id = {{0}};
    for (uint32_t i = 0; i < search->options->log_dir_count; i++) {
        if (!lacks_id(search, i)) continue;
        directory = i;
        directory_count++;
    }
    for (uint32_t i = 0; search->broker != NULL && i < search->broker->directory_count; i++) {
        if (!is_available(search, search->broker->directories[i])) continue;
        id = search->broker->directories[i];
        id_count++;
    }
    if (directory_count == 1 && id_count == 1) offer_id(search, directory, id);
}

/* ---- entry points ---------------------------------------------------------------------------- */

static int find_ids(struct search *search)
{
    const struct node_options *options = search->options;
    const struct image *image = search->stored.image;
    bool has_metadata =
        stored_metadata_load(&search->stored, options->log_dirs[options->metadata_dir], true,
                             options->say) &&
        image_metadata_version(image) > 0;
    search->broker = has_metadata ? image_broker(image, options->node_id) : NULL;
    for (uint32_t i = 0; i < node_dir_count(options); i++)
        if (search->found->lost[i]) ask_journals(search, i);
    for (uint32_t i = 0; search->broker != NULL && i < search->broker->directory_count; i++)
        (void)find_candidate(search, search->broker->directories[i]);
    for (uint32_t i = 0; i < node_dir_count(options); i++) {
        int result = search->found->lost[i] ? ask_partitions(search, i) : 0;
        if (result != 0) return result;
    }
    if (search->has_partitions && search->broker == NULL)
        return has_metadata ? LOST_IDENTITY_UNKNOWN_NODE : LOST_IDENTITY_NO_METADATA;
    bool sole_voter =
        search->stored.voter_count == 1 && !uuid_is_zero(search->stored.voter_directory);
    if (!sole_voter) ask_acknowledged_file(search); /* A sole voter does not update it. */
    ask_voter_set(search);
    ask_registration(search);
    search->found->single_node =
        search->broker != NULL && image_count(image, IMAGE_BROKER) == 1 && sole_voter;
    return search->found->cluster_id[0] == '\0' ? LOST_IDENTITY_NEEDS_CLUSTER_ID
                                                : LOST_IDENTITY_RESTORABLE;
}

int lost_identity_diagnose(const struct node_options *options, struct lost_identity *out)
{
    *out = (struct lost_identity){0};
    int result = read_directories(options, out);
    if (result >= 0 && out->lost_count == 0) return LOST_IDENTITY_NONE;
    if (result != 0) return result;
    struct image *image = image_new(io_mem(options->io), io_random(options->io, IO_RANDOM_HASH));
    if (image == NULL) return -ENOMEM;
    struct search search = {
        .options = options,
        .found = out,
        .stored = {.io = options->io, .image = image, .node_id = options->node_id}
    };
    result = find_ids(&search);
    (void)image_free(image);
    return result;
}

const char *lost_identity_text(int result)
{
    switch (result) {
    case LOST_IDENTITY_NONE: return "no meta.properties is missing";
    case LOST_IDENTITY_RESTORABLE: return "it can be restored from the metadata log";
    case LOST_IDENTITY_NEEDS_CLUSTER_ID:
        return "no directory of this node has the cluster id; give it with --cluster-id";
    case LOST_IDENTITY_NO_METADATA:
        return "this node has no usable metadata log to restore it from; mount that log's disk, or restore the file from a backup. Only if other nodes have all of its data, replace the directory with an empty one";
    case LOST_IDENTITY_UNKNOWN_NODE:
        return "the metadata log has no broker with this node.id; set the node.id that the directory was used with";
    case LOST_IDENTITY_FOREIGN:
        return "another log directory has a different node id or cluster id; check node.id, log.dirs and --cluster-id";
    default: return say_errno(result);
    }
}

int lost_identity_restore(const struct node_options *options, const struct lost_identity *found)
{
    assert(found->cluster_id[0] != '\0');
    for (uint32_t i = 0; i < node_dir_count(options); i++) {
        if (!found->lost[i]) continue;
        struct log_meta meta = {
            .node_id = options->node_id, .directory_id = found->directory_ids[i], .version = 1};
        if (uuid_is_zero(meta.directory_id)) meta.directory_id = io_random_uuid(options->io);
        memcpy(meta.cluster_id, found->cluster_id, sizeof(meta.cluster_id));
        int result = log_meta_write(options->io, options->log_dirs[i], &meta);
        if (result != 0) return result;
    }
    return 0;
}
