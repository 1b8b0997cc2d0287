/* damage.h - writes the log "t-0", damages its files and heals it. */
#pragma once

#include "log/format/names.h"
#include "log/log_heal.h"
#include "test/storage/rig/rig.h"

#define BATCH_BYTES 300U

static inline struct disk_path path_of(const struct rig *rig, int64_t base)
{
    return disk_join(disk_join(rig->dir, "t-0").text, names_segment_file(base, ".log").text);
}

static inline void flip_in(struct rig *rig, struct disk_path path, uint32_t at_bytes, uint8_t bits)
{
    struct io_file *file = NULL;
    uint8_t byte = 0;
    assert_int_equal(io_disk_open(rig->io, path.text, IO_OPEN_WRITE, &file), 0);
    assert_int_equal(io_disk_read(rig->io, file, &byte, 1, at_bytes), 1);
    byte ^= bits;
    assert_int_equal(io_disk_write(rig->io, file, &byte, 1, at_bytes), 1);
    io_disk_close(rig->io, file);
}

static inline void flip(struct rig *rig, int64_t base, uint32_t at_bytes, uint8_t bits)
{
    flip_in(rig, path_of(rig, base), at_bytes, bits);
}

static inline void forget_recovery_point(struct rig *rig)
{
    assert_int_equal(
        disk_unlink_if_there(rig->io, disk_join(rig->dir, "recovery-point-offset-checkpoint").text),
        0);
}

/* One batch of one record. */
static inline void append(struct rig *rig, struct log *log)
{
    (void)rig_append(rig, log, &(struct rig_batch){.count = 1, .value_bytes = BATCH_BYTES});
    rig_settle(rig);
    log_set_high_watermark(log, log_end_assigned(log));
}

static inline void append_as_follower(struct rig *rig, struct log *log, int64_t offset)
{
    struct buf *buf = rig_batch(rig, &(struct rig_batch){.count = 1, .value_bytes = BATCH_BYTES});
    batch_stamp(buf->data, offset, 0);
    struct log_append in = {.buf = buf, .size_bytes = buf->size_bytes, .origin = LOG_FOLLOWER};
    struct log_appended appended;
    assert_int_equal(log_append(log, &in, &appended), LOG_OK);
    buf_release(buf);
    rig_settle(rig);
    log_set_high_watermark(log, offset + 1);
}

static inline void roll(struct rig *rig, struct log *log)
{
    assert_int_equal(log_roll(log), LOG_OK);
    rig_settle(rig);
}

static inline void await_checks(struct rig *rig, struct log *log)
{
    for (int i = 0; i < 1000 && log_has_suspects(log); i++)
        rig_turn(rig);
    assert_false(log_has_suspects(log));
}

static inline void await_healing(struct rig *rig)
{
    for (int i = 0; i < 1000 && log_heal_status(rig->logs) == LOG_LATER; i++)
        rig_turn(rig);
    assert_int_equal(log_heal_status(rig->logs), LOG_OK);
}

static inline void begin_healing(struct rig *rig, struct log *log, const struct log_loss *range)
{
    assert_non_null(range);
    struct log_loss copy = *range;
    int result = LOG_LATER;
    for (int i = 0; i < 1000 && (result = log_heal_begin(log, &copy)) == LOG_LATER; i++)
        rig_turn(rig);
    assert_int_equal(result, LOG_OK);
}

static inline void heal(struct rig *rig, struct log *log, const struct log_loss *range)
{
    begin_healing(rig, log, range);
    log_heal_commit(rig->logs);
    await_healing(rig);
    log_heal_end(rig->logs);
    await_checks(rig, log);
}
