/* last_writer.c - see last_writer.h. */
#include "log/shard/last_writer.h"

#include <string.h>

#include "io/file_checksum.h"
#include "log/format/bit_flip.h"
#include "log/format/checkpoint.h"
#include "log/format/meta_properties.h"
#include "log/format/missing_segments.h"
#include "log/format/names.h"
#include "log/format/sync_marker.h"
#include "record/crc.h"

#define META_NAME "meta.properties"

/* ---- the decision ---------------------------------------------------------------------------- */

static bool is_stamped(enum writer_stamp stamp)
{
    return stamp == STAMP_OUTDATED || stamp == STAMP_CURRENT;
}

/* In doubt, the files count as Dohle's, so that the evidence of a loss stays. */
enum last_writer last_writer_of(const struct writer_evidence *evidence)
{
    if (!evidence->has_logs && !is_stamped(evidence->meta) &&
        evidence->watermarks == STAMP_NO_FILE && evidence->sync_marker == STAMP_NO_FILE)
        return LAST_WRITER_NONE;
    if (evidence->shutdown == SHUTDOWN_CHANGED) return LAST_WRITER_OTHER_DOHLE;
    if (evidence->journal == WRITER_JOURNAL_STALE) return LAST_WRITER_OTHER_SERVER;
    bool keeps_stamps = is_stamped(evidence->meta) || is_stamped(evidence->sync_marker);
    if (keeps_stamps && evidence->watermarks == STAMP_ABSENT) {
        bool dohle_ran_last = evidence->shutdown == SHUTDOWN_OWN ||
                              evidence->journal == WRITER_JOURNAL_GUARDED ||
                              evidence->sync_marker == STAMP_ABSENT;
        if (dohle_ran_last) return LAST_WRITER_OTHER_DOHLE;
        return evidence->shutdown == SHUTDOWN_LATER ? LAST_WRITER_OTHER_SERVER
                                                    : LAST_WRITER_UNKNOWN;
    }
    /* A snapshot of a running node may have been restored beside the file of a later shutdown. */
    if (evidence->shutdown == SHUTDOWN_LATER)
        return evidence->sync_marker == STAMP_NO_FILE ? LAST_WRITER_OTHER_SERVER
                                                      : LAST_WRITER_OTHER_DOHLE;
    return evidence->watermarks == STAMP_OUTDATED ? LAST_WRITER_OTHER_DOHLE : LAST_WRITER_SELF;
}

/* ---- the evidence ---------------------------------------------------------------------------- */

/* A file that cannot be read shows nothing. 0, or -errno of a shortage. */
static int read_stamp(struct io *io, const char *folder, const char *name, enum writer_stamp *out)
{
    struct disk_path path = disk_join(folder, name);
    struct disk_bytes bytes;
    struct io_file *file = NULL;
    *out = STAMP_NO_FILE;
    int error = disk_read_whole(io, io_mem(io), path.text, CHECKPOINT_BYTES_MAX, &bytes);
    if (error < 0) return io_is_shortage(error) ? error : 0;
    uint32_t crc = bytes.size_bytes > 0 ? crc_32c(bytes.data, bytes.size_bytes) : 0;
    disk_free(io_mem(io), &bytes);
    error = io_disk_open(io, path.text, IO_OPEN_READ, &file);
    if (error < 0) return io_is_shortage(error) ? error : 0;
    uint32_t stored = 0;
    *out = STAMP_ABSENT;
    if (io_disk_checksum(io, file, &stored)) *out = stored == crc ? STAMP_CURRENT : STAMP_OUTDATED;
    io_disk_close(io, file);
    return 0;
}

int last_writer_inspect(struct io *io,
                        const char *path,
                        int64_t broker_epoch,
                        struct writer_evidence *evidence)
{
    int result = shutdown_checksum_verify(io, path, broker_epoch);
    if (result < 0) return result;
    evidence->shutdown = (enum shutdown_verdict)result;
    result = read_stamp(io, path, META_NAME, &evidence->meta);
    if (result == 0) result = read_stamp(io, path, SYNC_MARKER_NAME, &evidence->sync_marker);
    if (result == 0) result = read_stamp(io, path, CHECKPOINT_WATERMARK, &evidence->watermarks);
    if (result < 0) return result;
    struct io_stat stat;
    result = io_disk_stat(io, disk_join(path, CHECKPOINT_RECOVERY).text, &stat) == 0
                 ? 1
                 : log_dir_has_partitions(io, path);
    evidence->has_logs = result != 0;
    return MIN(result, 0);
}

/* ---- taking the directory over --------------------------------------------------------------- */

struct walk {
    struct io *io;
    const char *path;
    enum last_writer writer;
};

/* Kafka and release 0.4.0 change a transaction index in place. Kafka acknowledges a DeleteRecords
 * for missing segments without leaving a trace, so they must not be fetched again. That takes a
 * proof: without the file, the other replicas delete their copies of those segments. */
static bool visit_file(void *context, const char *name)
{
    const struct walk *walk = context;
    int64_t base = 0;
    const char *suffix = names_parse_segment_file(name, &base);
    if (suffix != NULL && strcmp(suffix, ".txnindex") == 0)
        bit_flip_renew(walk->io, disk_join(walk->path, name).text);
    if (walk->writer == LAST_WRITER_OTHER_SERVER && strcmp(name, MISSING_SEGMENTS_NAME) == 0)
        (void)missing_segments_write(walk->io, walk->path, (struct missing_segments){0});
    return true;
}

static bool visit_partition(void *context, const char *name)
{
    struct walk partition = *(const struct walk *)context;
    if (names_parse(name).kind != NAMES_PARTITION) return true;
    struct disk_path folder = disk_join(partition.path, name);
    partition.path = folder.text;
    (void)io_disk_list(partition.io, folder.text, visit_file, &partition);
    return true;
}

void last_writer_take_over(struct io *io, const char *path, const struct writer_evidence *evidence)
{
    struct walk walk = {io, path, last_writer_of(evidence)};
    if (walk.writer != LAST_WRITER_SELF && walk.writer != LAST_WRITER_NONE)
        (void)io_disk_list(io, path, visit_partition, &walk);
    /* First, because a stamp on only the other two files would show another server. */
    struct disk_path watermarks = disk_join(path, CHECKPOINT_WATERMARK);
    if (evidence->watermarks == STAMP_OUTDATED) bit_flip_renew(io, watermarks.text);
    bool stamped = evidence->watermarks != STAMP_ABSENT || bit_flip_stamp(io, watermarks.text);
    if (stamped && !is_stamped(evidence->meta))
        (void)bit_flip_stamp(io, disk_join(path, META_NAME).text);
    if (stamped && !is_stamped(evidence->sync_marker))
        (void)bit_flip_stamp(io, disk_join(path, SYNC_MARKER_NAME).text);
}
