/* bit_rot_test.c - damage that no CRC covers, or that loading meets first. */
#include <errno.h>

#include "log/format/checkpoint.h"
#include "log/format/names.h"
#include "log/format/partition_metadata.h"
#include "log/format/scan.h"
#include "log/log_heal.h"
#include "log/partition/partition_dir.h"
#include "log/partition/read.h"
#include "log/partition/segment_list.h"
#include "test/storage/rig/damage.h"

/* Whether a Fetch would send all that a read at offset 0 finds. */
static bool epochs_fit(struct rig *rig, struct log *log)
{
    uint8_t bytes[4 * BATCH_BYTES];
    struct log_range range;
    assert_int_equal(
        rig_read(rig, log, &(struct log_read){0, INT64_MAX, sizeof(bytes), true}, &range), LOG_OK);
    assert_int_equal(io_disk_read(rig->io, range.file, bytes, range.size_bytes, range.at_bytes),
                     range.size_bytes);
    bool fits = scan_fitting_bytes(view_of(bytes, range.size_bytes), &range) == range.size_bytes;
    range.suspect = !fits;
    log_range_release(&range);
    return fits;
}

static void a_wrong_epoch_of_the_only_batch_is_not_served_but_healed(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append(rig, log);
    roll(rig, log);
    assert_true(epochs_fit(rig, log));

    flip(rig, 0, BATCH_AT_MAGIC - 1, 0x40);
    assert_false(epochs_fit(rig, log));
    await_checks(rig, log);
    heal(rig, log, log_damaged_range(log, 0));
    assert_true(epochs_fit(rig, log));
}

static void a_new_segment_that_reads_back_wrong_does_not_replace_the_old_one(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append(rig, log);
    append(rig, log);
    roll(rig, log);
    flip(rig, 0, 2 * BATCH_BYTES, 0x01);
    log_suspect(log, 0);
    await_checks(rig, log);

    begin_healing(rig, log, log_damaged_range(log, 0));
    log_heal_put(rig->logs, &(struct log_patch){.start = 1, .end = 2});
    await_healing(rig);
    flip_in(rig, log_path(log, names_segment_file(0, ".log.tmp").text), BATCH_BYTES, 0x01);
    log_heal_commit(rig->logs);
    for (int i = 0; i < 1000 && log_heal_status(rig->logs) == LOG_LATER; i++)
        rig_turn(rig);
    assert_int_equal(log_heal_status(rig->logs), LOG_HEAL_E_BAD_COPY);
    log_heal_end(rig->logs);

    log_suspect(log, 0);
    await_checks(rig, log);
    assert_int_equal(log_damaged_range(log, 0)->start, 1);
}

static void an_epoch_that_differed_at_loading_is_served_after_a_check(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append(rig, log);
    roll(rig, log);
    append(rig, log);
    rig_stop(rig);
    flip(rig, 0, BATCH_AT_MAGIC - 1, 0x40);

    rig_start(rig);
    log = rig_log(rig);
    assert_false(epochs_fit(rig, log));
    await_checks(rig, log);
    assert_null(log_damaged_range(log, 0));
    assert_true(epochs_fit(rig, log));
}

static void recovery_drops_an_epoch_that_the_next_batch_contradicts(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append(rig, log);
    uint32_t second_bytes = log_active(log)->size_bytes;
    append(rig, log);
    append(rig, log);
    int32_t epoch = log_epoch_latest(log);
    struct disk_path index = log_path(log, names_segment_file(0, ".index").text);
    rig_stop(rig);
    flip(rig, 0, second_bytes + BATCH_AT_MAGIC - 1, 0x40);
    assert_int_equal(io_disk_unlink(rig->io, index.text), 0);

    rig_start(rig);
    log = rig_log(rig);
    assert_int_equal(log_recovered(log)->segments, 1);
    assert_int_equal(log_epoch_latest(log), epoch);
    assert_int_equal(log_epoch_at(log, 1), epoch);
}

static void one_batch_corrects_the_epochs_if_it_is_in_order(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append(rig, log);
    roll(rig, log);
    int32_t epoch = log_epoch_at(log, 0);
    rig_stop(rig);
    char text[32];
    (void)snprintf(text, sizeof(text), "0\n1\n%d 0\n", epoch + 2);
    assert_int_equal(disk_replace(rig->io, disk_join(rig->dir, "t-0").text, CHECKPOINT_EPOCHS,
                                  view_of_string(text)),
                     0);

    rig_start(rig);
    log = rig_log(rig);
    assert_int_equal(log_epoch_at(log, 0), epoch + 2);
    assert_false(epochs_fit(rig, log));
    await_checks(rig, log);
    assert_int_equal(log_epoch_at(log, 0), epoch);
}

static void recovery_refuses_a_base_offset_beyond_the_next_segment(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append(rig, log);
    roll(rig, log);
    append(rig, log);
    rig_crash(rig);
    flip(rig, 0, BATCH_AT_LENGTH - 2, 0x80);
    forget_recovery_point(rig);

    rig_start(rig);
    assert_true(log_end_assigned(rig_log(rig)) <= 2);
}

static void ignore(struct log_task *task)
{
    (void)task;
}

/* With a wrong producer state, consumers would read the open transaction. */
static void a_replica_does_not_replay_its_producers_past_corruption(void **state)
{
    struct rig *rig = *state;
    rig->config.index_interval_bytes = 1;
    struct log *log = rig_log(rig);
    log_set_has_copies(log, true);
    (void)rig_append(rig, log,
                     &(struct rig_batch){.count = 1, .producer_id = 7, .transactional = true});
    for (int i = 0; i < 4; i++)
        (void)rig_append(rig, log, &(struct rig_batch){.count = 1});
    rig_settle(rig);

    flip(rig, 0, BATCH_AT_ATTRIBUTES + 1, BATCH_TRANSACTIONAL);
    struct log_task task = {.done = ignore, .result = LOG_LATER};
    log_truncate(log, 4, &task);
    rig_settle(rig);
    assert_int_equal(log_open(log), LOG_E_DAMAGED);
}

static void corruption_after_a_truncation_is_no_torn_write(void **state)
{
    struct rig *rig = *state;
    rig->config.index_interval_bytes = 1;
    struct log *log = rig_log(rig);
    log_set_has_copies(log, true);
    append(rig, log);
    roll(rig, log);
    for (int i = 0; i < 5; i++)
        (void)rig_append(rig, log, &(struct rig_batch){.count = 1});
    rig_settle(rig);

    flip(rig, 1, BATCH_HEADER_BYTES, 1);
    /* The next load then recovers every segment. */
    assert_int_equal(
        io_disk_unlink(rig->io, log_path(log, names_segment_file(0, ".index").text).text), 0);
    struct log_task task = {.done = ignore, .result = LOG_LATER};
    log_truncate(log, 4, &task);
    rig_settle(rig);
    assert_int_equal(log_open(log), LOG_E_DAMAGED);
}

static void the_only_copy_stays_online_if_it_cannot_be_truncated(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    for (int i = 0; i < 5; i++)
        (void)rig_append(rig, log, &(struct rig_batch){.count = 1});
    rig_settle(rig);

    flip(rig, 0, BATCH_AT_MAGIC, 0x40);
    struct log_task task = {.done = ignore, .is_saved = true, .is_only_copy = true};
    log_truncate(log, 4, &task);
    rig_settle(rig);
    assert_int_equal(task.result, -EBADMSG);
    assert_int_equal(log_open(log), LOG_OK);

    flip(rig, 0, BATCH_AT_MAGIC, 0x40);
    log_truncate(log, 4, &task);
    rig_settle(rig);
    assert_int_equal(task.result, LOG_OK);
    assert_int_equal(log_end_assigned(log), 4);
}

/* Of producer 7. The marker is not written yet. */
static void append_aborted(struct rig *rig, struct log *log)
{
    (void)rig_append(rig, log,
                     &(struct rig_batch){.count = 1, .producer_id = 7, .transactional = true});
    rig_settle(rig);
    struct buf *marker = rig_marker_buf(rig, 7, 0, false);
    struct log_append in = {.buf = marker,
                            .size_bytes = marker->size_bytes,
                            .leader_epoch = log_epoch_latest(log),
                            .origin = LOG_COORDINATOR,
                            .produce_version = INT16_MAX};
    struct log_appended appended;
    assert_int_equal(log_append(log, &in, &appended), LOG_OK);
    buf_release(marker);
}

static void a_flipped_transaction_index_of_a_compacted_log_is_rebuilt(void **state)
{
    struct rig *rig = *state;
    rig->config.cleanup_compact = true;
    struct log *log = rig_log(rig);
    append_aborted(rig, log);
    roll(rig, log);
    struct disk_path path = log_path(log, names_segment_file(0, ".txnindex").text);
    rig_stop(rig);
    flip_in(rig, path, 9, 1); /* The producer ID. */

    rig_start(rig);
    struct log_aborted found[16];
    uint32_t count = 0;
    assert_int_equal(
        rig_aborted(rig, rig_log(rig), &(struct log_read){.offset_end = 2}, found, &count), LOG_OK);
    assert_int_equal(count, 1);
    assert_int_equal(found[0].producer_id, 7);
}

static void a_transaction_index_with_two_flipped_bits_and_no_snapshot_is_rebuilt(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append(rig, log);
    roll(rig, log);
    append_aborted(rig, log);
    roll(rig, log);
    struct disk_path index = log_path(log, names_segment_file(1, ".txnindex").text);
    struct disk_path snapshot = log_path(log, names_segment_file(1, ".snapshot").text);
    rig_stop(rig);
    flip_in(rig, index, 9, 3); /* The producer ID. */
    assert_int_equal(io_disk_unlink(rig->io, snapshot.text), 0);

    rig_start(rig);
    struct log_aborted found[16];
    uint32_t count = 0;
    assert_int_equal(
        rig_aborted(rig, rig_log(rig), &(struct log_read){.offset_end = 3}, found, &count), LOG_OK);
    assert_int_equal(count, 1);
    assert_int_equal(found[0].producer_id, 7);
}

static void a_check_keeps_an_abort_whose_marker_is_not_written_yet(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append_aborted(rig, log);
    log_txn_index_distrust(log_active(log));
    assert_int_equal(log_txn_index_verify(log, log_active(log)), LOG_LATER);
    rig_settle(rig);

    struct log_aborted found[16];
    uint32_t count = 0;
    assert_int_equal(rig_aborted(rig, log, &(struct log_read){.offset_end = 2}, found, &count),
                     LOG_OK);
    assert_int_equal(count, 1);
}

static void a_damaged_topic_id_is_still_told_from_another(void **state)
{
    struct rig *rig = *state;
    struct uuid own = io_random_uuid(rig->io);
    struct uuid other = io_random_uuid(rig->io);
    char text[PARTITION_METADATA_BYTES];
    uint32_t size = partition_metadata_print(own, text);
    text[size - 2] = '!';
    for (uint32_t bit = 0; bit < size * 8; bit++) {
        text[bit / 8] ^= (char)(1U << bit % 8);
        struct uuid guess = partition_metadata_guess(view_of(text, size));
        assert_true(partition_metadata_ids_similar(guess, own));
        assert_true(partition_metadata_ids_differ(guess, other));
        text[bit / 8] ^= (char)(1U << bit % 8);
    }
    memset(text, 0, sizeof(text));
    assert_true(uuid_is_zero(partition_metadata_guess(view_of(text, size))));
}

static void recovery_refuses_two_wrong_base_offsets_in_a_row(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append(rig, log);
    uint32_t second_bytes = log_active(log)->size_bytes;
    append(rig, log);
    append(rig, log);
    rig_crash(rig);
    flip(rig, 0, BATCH_AT_LENGTH - 1, 0x04);
    flip(rig, 0, second_bytes + BATCH_AT_LENGTH - 1, 0x80);
    forget_recovery_point(rig);

    rig_start(rig);
    assert_int_equal(log_end_assigned(rig_log(rig)), 0);
}

static void a_producer_continues_after_its_healed_batch(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    struct rig_batch batch = {.count = 1, .producer_id = 7};
    (void)rig_append(rig, log, &batch);
    uint32_t second_bytes = log_active(log)->size_bytes;
    batch.sequence++;
    (void)rig_append(rig, log, &batch);
    append(rig, log);
    rig_crash(rig);
    flip(rig, 0, second_bytes + BATCH_HEADER_BYTES, 1);
    assert_int_equal(
        disk_replace(rig->io, rig->dir, "recovery-point-offset-checkpoint", VIEW("0\n1\nt 0 3\n")),
        0);

    rig_start(rig);
    log = rig_log(rig);
    await_checks(rig, log);
    roll(rig, log);
    assert_non_null(log_damaged_range(log, 0));
    assert_int_equal(log_unreplayed_end(log), 2);
    begin_healing(rig, log, log_damaged_range(log, 0));
    struct buf *copy = rig_batch(rig, &batch);
    batch_stamp(copy->data, 1, log_epoch_latest(log));
    log_heal_put(rig->logs,
                 &(struct log_patch){1, 2, copy, view_of(copy->data, copy->size_bytes), 0});
    buf_release(copy);
    await_healing(rig);
    log_heal_commit(rig->logs);
    await_healing(rig);
    log_heal_end(rig->logs);
    await_checks(rig, log);

    batch.sequence++;
    (void)rig_append(rig, log, &batch);
    assert_int_equal(log_end_assigned(log), 4);
}

/* Crash, flip a bit of the first segment, and load the log as the metadata log. */
static struct log *recover_as_metadata(struct rig *rig, struct log *log, uint32_t at_bytes)
{
    struct logs_replica metadata = {.topic = VIEW("__cluster_metadata"),
                                    .topic_id = log->topic_id,
                                    .config = &rig->config,
                                    .on_disk = true};
    rig_crash(rig);
    flip(rig, 0, at_bytes, 0x40);
    forget_recovery_point(rig);
    assert_int_equal(io_disk_rename(rig->io, disk_join(rig->dir, "t-0").text,
                                    disk_join(rig->dir, "__cluster_metadata-0").text),
                     0);

    rig_start(rig);
    assert_int_equal(logs_replica(rig->logs, &metadata, &log), LOG_OK);
    for (int i = 0; i < 1000 && log_open(log) == LOG_LATER; i++)
        rig_turn(rig);
    return log;
}

static void recovery_does_not_cut_a_sealed_segment_of_the_metadata_log(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append(rig, log);
    roll(rig, log);
    append(rig, log);
    assert_int_equal(log_open(recover_as_metadata(rig, log, BATCH_HEADER_BYTES)), LOG_E_DAMAGED);
}

static void only_a_control_batch_begins_an_epoch_of_the_metadata_log(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    assert_int_equal(log_epoch_begin(log, 3), LOG_OK);
    append(rig, log);
    uint32_t second_bytes = log_active(log)->size_bytes;
    append(rig, log);
    log = recover_as_metadata(rig, log, second_bytes + BATCH_AT_MAGIC - 1);
    assert_int_equal(log_open(log), LOG_OK);
    assert_int_equal(log_epoch_latest(log), 3);
}

static void epochs_are_checked_in_a_range_that_begins_below_the_first(void **state)
{
    struct epoch_entry first = {.epoch = 2, .start = 1};
    struct log_range_epochs range =
        epochs_of_range(&(struct epochs){.entries = &first, .count = 1}, 0, 4);
    struct batch_header header = {.magic = 2, .base_offset = 3, .leader_epoch = 2};
    assert_true(scan_epoch_fits(&header, &range));
    header.leader_epoch = 6;
    assert_false(scan_epoch_fits(&header, &range));
}

static void ignore_read(struct set_aside_read *read)
{
    (void)read;
}

static bool has_set_aside(struct rig *rig, struct uuid topic_id, int32_t epoch, int64_t offset)
{
    struct set_aside_read read = {
        .topic_id = topic_id, .epoch = epoch, .offset = offset, .done = ignore_read};
    log_set_aside_read(rig->logs, &read);
    while (rig->logs->in_flight > 0)
        rig_turn(rig);
    bool found = read.batches.size_bytes > 0;
    sink_free(&read.batches);
    return found;
}

static void records_that_recovery_has_set_aside_can_heal_their_topic(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append(rig, log);
    append(rig, log);
    int32_t epoch = log_epoch_at(log, 1);
    rig_crash(rig);
    flip(rig, 0, BATCH_HEADER_BYTES, 1);
    forget_recovery_point(rig);

    rig_start(rig);
    log = rig_log(rig);
    assert_int_equal(log_end_assigned(log), 0);
    assert_true(has_set_aside(rig, log->topic_id, epoch, 1));
    assert_false(has_set_aside(rig, io_random_uuid(rig->io), epoch, 1));
}

static void set_aside_records_are_found_from_the_gap_before_them(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    struct uuid topic_id = log->topic_id;
    append_as_follower(rig, log, 3);
    rig_stop(rig);
    assert_int_equal(
        disk_rename(rig->io, disk_join(rig->dir, "t-0").text,
                    disk_join(rig->dir, "t-0.0123456789abcdef0123456789abcdef-stray").text),
        0);
    rig_start(rig);
    assert_true(has_set_aside(rig, topic_id, 0, 3));
    assert_true(has_set_aside(rig, topic_id, -1, 0));
    assert_false(has_set_aside(rig, topic_id, -1, 3));
    assert_false(has_set_aside(rig, topic_id, 1, 0));
}

/* A set-aside directory whose segment begins at offset 0 and has one batch. */
static void write_set_aside(struct rig *rig, const char *name, struct epoch_entry batch)
{
    char text[PARTITION_METADATA_BYTES];
    struct view metadata = view_of(text, partition_metadata_print(rig_log(rig)->topic_id, text));
    struct disk_path folder = disk_join(rig->dir, name);
    struct buf *buf = rig_batch(rig, &(struct rig_batch){.count = 1});
    batch_stamp(buf->data, batch.start, batch.epoch);
    (void)io_disk_mkdir(rig->io, folder.text);
    assert_int_equal(disk_replace(rig->io, folder.text, PARTITION_METADATA_NAME, metadata), 0);
    assert_int_equal(disk_replace(rig->io, folder.text, "00000000000000000000.log",
                                  view_of(buf->data, buf->size_bytes)),
                     0);
    buf_release(buf);
}

static void a_gap_before_a_later_epoch_does_not_hide_another_copy(void **state)
{
    struct rig *rig = *state;
    const char *names[] = {"t-0.0123456789abcdef0123456789abcdef-stray",
                           "t-0.1123456789abcdef0123456789abcdef-stray"};
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        write_set_aside(rig, names[i], (struct epoch_entry){.epoch = 1, .start = 3});
        write_set_aside(rig, names[1 - i], (struct epoch_entry){.epoch = 0, .start = 0});
        struct set_aside_read read = {.topic_id = rig_log(rig)->topic_id, .done = ignore_read};
        log_set_aside_read(rig->logs, &read);
        while (rig->logs->in_flight > 0)
            rig_turn(rig);
        assert_true(read.batches.size_bytes > 0);
        assert_int_equal(load_be64(read.batches.data + BATCH_AT_BASE_OFFSET), 0);
        sink_free(&read.batches);
    }
}

static void an_accepted_loss_keeps_the_start_of_an_epoch(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append(rig, log);
    uint32_t second_bytes = log_active(log)->size_bytes;
    assert_int_equal(log_epoch_begin(log, 3), LOG_OK);
    append(rig, log);
    append(rig, log);
    roll(rig, log);
    flip(rig, 0, BATCH_HEADER_BYTES, 1);
    flip(rig, 0, second_bytes + BATCH_HEADER_BYTES, 1);
    log_suspect(log, 0);
    await_checks(rig, log);
    log_accept_ranges(log);
    heal(rig, log, log_damaged_range(log, 0));

    assert_null(log_damaged_range(log, 0));
    assert_int_equal(log->segments[0]->size_bytes, 2 * BATCH_HEADER_BYTES + second_bytes);
    assert_true(epochs_fit(rig, log) && log_epoch_at(log, 1) == 3);
}

static void recovery_keeps_the_offsets_after_corruption_in_a_rolled_segment(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    for (int i = 0; i < 3; i++) {
        append(rig, log);
        roll(rig, log);
    }
    rig_crash(rig);
    flip(rig, 1, BATCH_HEADER_BYTES, 1);
    forget_recovery_point(rig);

    rig_start(rig);
    log = rig_log(rig);
    await_checks(rig, log);
    assert_int_equal(log_end_assigned(log), 3);
    assert_true(log_has_damage(log, 1, 2) && !log_has_damage(log, 2, 3));
}

static void recovery_prefers_a_copy_if_a_transaction_follows_corruption(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append(rig, log);
    roll(rig, log);
    struct rig_batch batch = {.count = 1, .producer_id = 7, .transactional = true};
    for (; batch.sequence < 2; batch.sequence++)
        (void)rig_append(rig, log, &batch);
    rig_settle(rig);
    roll(rig, log);
    append(rig, log);
    rig_crash(rig);
    flip(rig, 1, BATCH_HEADER_BYTES, 1);
    forget_recovery_point(rig);

    rig_start(rig);
    log = logs_find(rig->logs, VIEW("t"), 0);
    while (log_open(log) == LOG_LATER)
        rig_turn(rig);
    assert_int_equal(log_open(log), LOG_E_DAMAGED);
}

static void a_batch_that_was_set_aside_for_its_offset_heals_nothing(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append(rig, log);
    append(rig, log);
    int32_t epoch = log_epoch_at(log, 1);
    rig_crash(rig);
    flip(rig, 0, BATCH_AT_LENGTH - 1, 0x04);
    forget_recovery_point(rig);

    rig_start(rig);
    log = rig_log(rig);
    assert_true(has_set_aside(rig, log->topic_id, epoch, 1));
    assert_false(has_set_aside(rig, log->topic_id, epoch, 4));
}

/* With one entry. */
static void write_offset_index(struct rig *rig, int64_t base, uint32_t relative, uint32_t at_bytes)
{
    uint8_t entry[INDEX_OFFSET_BYTES];
    store_be32(entry, relative);
    store_be32(entry + sizeof(relative), at_bytes);
    assert_int_equal(disk_replace(rig->io, disk_join(rig->dir, "t-0").text,
                                  names_segment_file(base, ".index").text,
                                  view_of(entry, sizeof(entry))),
                     0);
}

static void an_index_entry_for_several_batches_is_no_damage(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    for (int i = 0; i < 8; i++) {
        if (i == 4) roll(rig, log);
        append(rig, log);
    }
    uint32_t batch_bytes = log_active(log)->size_bytes / 4;
    for (uint32_t wrong = 0; wrong < 2; wrong++) {
        rig_stop(rig);
        write_offset_index(rig, 0, 3, batch_bytes + wrong);
        write_offset_index(rig, 4, 3 + wrong, batch_bytes);
        rig_start(rig);
        log = rig_log(rig);
        assert_int_equal(log_recovered(log)->index_errors, wrong);
        log_suspect(log, 0);
        await_checks(rig, log);
        assert_int_equal(strstr(rig->said, "rebuilds the damaged indexes") != NULL, wrong);
    }
}

static void recovery_refuses_a_wrong_base_offset_before_a_wrong_length(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append(rig, log);
    uint32_t second_bytes = log_active(log)->size_bytes;
    append(rig, log);
    rig_crash(rig);
    flip(rig, 0, BATCH_AT_LENGTH - 1, 0x40);
    flip(rig, 0, second_bytes + BATCH_AT_LENGTH + 1, 0x20);
    forget_recovery_point(rig);

    rig_start(rig);
    assert_int_equal(log_end_assigned(rig_log(rig)), 0);
}

static void damage_does_not_hide_a_transaction_whose_marker_is_not_committed(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append(rig, log);
    uint32_t second_bytes = log_active(log)->size_bytes;
    (void)rig_append(rig, log,
                     &(struct rig_batch){.count = 1, .producer_id = 7, .transactional = true});
    rig_marker(rig, log, 7, 0, true);
    roll(rig, log);
    log_set_high_watermark(log, 2);
    assert_int_equal(log_last_stable(log), 1);
    rig_stop(rig);
    flip(rig, 0, second_bytes + BATCH_AT_ATTRIBUTES + 1, BATCH_TRANSACTIONAL);

    rig_start(rig);
    log = rig_log(rig);
    assert_in_range(log_last_stable(log), 0, 1);
    log_set_high_watermark(log, 3);
    assert_int_equal(log_last_stable(log), 3);
}

static void a_wrong_epoch_of_a_deleted_batch_is_healed_if_the_batch_reappears(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append(rig, log);
    uint32_t second_bytes = log_active(log)->size_bytes;
    for (int i = 0; i < 3; i++)
        append(rig, log);
    int32_t epoch = log_epoch_latest(log);
    assert_int_equal(log_delete_records(log, 3), LOG_OK);
    roll(rig, log);
    flip(rig, 0, second_bytes + BATCH_AT_LEADER_EPOCH + 1, 0x02);
    log_suspect(log, 3);
    await_checks(rig, log);
    assert_null(log_damaged_range(log, 0));
    rig_crash(rig);
    forget_recovery_point(rig);
    assert_int_equal(disk_unlink_if_there(rig->io, disk_join(rig->dir, CHECKPOINT_START).text), 0);

    rig_start(rig);
    log = rig_log(rig);
    assert_int_equal(log_start(log), 0);
    assert_int_equal(log_epoch_latest(log), epoch);
    assert_false(epochs_fit(rig, log));
    await_checks(rig, log);
    heal(rig, log, log_damaged_range(log, 0));
    assert_true(epochs_fit(rig, log));
}

static void a_rebuilt_index_does_not_confirm_a_flipped_base_offset(void **state)
{
    struct rig *rig = *state;
    rig->config.index_interval_bytes = 1;
    struct log *log = rig_log(rig);
    for (int i = 0; i < 16; i++)
        (void)rig_append(rig, log,
                         &(struct rig_batch){.count = 1, .timestamp_ms = i == 2 ? 2000 : 1000});
    rig_settle(rig);
    uint32_t batch_bytes = (uint32_t)log_size_bytes(log) / 16;
    roll(rig, log);
    rig_stop(rig);
    rig_start(rig);
    log = rig_log(rig);
    flip(rig, 0, 2 * batch_bytes + BATCH_AT_LENGTH - 1, 8);
    struct log_query query;
    assert_int_equal(rig_ask(rig, log, LOG_MAX_TIMESTAMP, &query), LOG_E_DAMAGED);
}

static int64_t cleaner_offset_after_flip(struct rig *rig, uint8_t bits)
{
    struct view text = VIEW("0\n1\nt 0 1\n");
    rig_stop(rig);
    assert_int_equal(disk_replace(rig->io, rig->dir, CHECKPOINT_CLEANER, text), 0);
    flip_in(rig, disk_join(rig->dir, CHECKPOINT_CLEANER), text.size - 2, bits);
    rig_start(rig);
    return rig_log(rig)->checkpoint.cleaner;
}

static void a_cleaner_checkpoint_with_two_flipped_bits_is_ignored(void **state)
{
    struct rig *rig = *state;
    for (int i = 0; i < 3; i++)
        append(rig, rig_log(rig));
    roll(rig, rig_log(rig));
    assert_int_equal(cleaner_offset_after_flip(rig, 0x00), 1);
    assert_int_equal(cleaner_offset_after_flip(rig, 0x02), 1);
    assert_int_equal(cleaner_offset_after_flip(rig, 0x03), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_wrong_epoch_of_the_only_batch_is_not_served_but_healed,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(an_epoch_that_differed_at_loading_is_served_after_a_check,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(recovery_drops_an_epoch_that_the_next_batch_contradicts,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(one_batch_corrects_the_epochs_if_it_is_in_order, rig_open,
                                        rig_close),
        cmocka_unit_test_setup_teardown(recovery_refuses_a_base_offset_beyond_the_next_segment,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_replica_does_not_replay_its_producers_past_corruption,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_check_keeps_an_abort_whose_marker_is_not_written_yet,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_damaged_topic_id_is_still_told_from_another, rig_open,
                                        rig_close),
        cmocka_unit_test_setup_teardown(recovery_refuses_two_wrong_base_offsets_in_a_row, rig_open,
                                        rig_close),
        cmocka_unit_test_setup_teardown(a_producer_continues_after_its_healed_batch, rig_open,
                                        rig_close),
        cmocka_unit_test_setup_teardown(recovery_does_not_cut_a_sealed_segment_of_the_metadata_log,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(only_a_control_batch_begins_an_epoch_of_the_metadata_log,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(corruption_after_a_truncation_is_no_torn_write, rig_open,
                                        rig_close),
        cmocka_unit_test_setup_teardown(the_only_copy_stays_online_if_it_cannot_be_truncated,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_flipped_transaction_index_of_a_compacted_log_is_rebuilt,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(records_that_recovery_has_set_aside_can_heal_their_topic,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(set_aside_records_are_found_from_the_gap_before_them,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_gap_before_a_later_epoch_does_not_hide_another_copy,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(an_accepted_loss_keeps_the_start_of_an_epoch, rig_open,
                                        rig_close),
        cmocka_unit_test_setup_teardown(
            recovery_keeps_the_offsets_after_corruption_in_a_rolled_segment, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_batch_that_was_set_aside_for_its_offset_heals_nothing,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(
            a_new_segment_that_reads_back_wrong_does_not_replace_the_old_one, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(recovery_prefers_a_copy_if_a_transaction_follows_corruption,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(an_index_entry_for_several_batches_is_no_damage, rig_open,
                                        rig_close),
        cmocka_unit_test(epochs_are_checked_in_a_range_that_begins_below_the_first),
        cmocka_unit_test_setup_teardown(recovery_refuses_a_wrong_base_offset_before_a_wrong_length,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(
            damage_does_not_hide_a_transaction_whose_marker_is_not_committed, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(
            a_transaction_index_with_two_flipped_bits_and_no_snapshot_is_rebuilt, rig_open,
            rig_close),
        cmocka_unit_test_setup_teardown(
            a_wrong_epoch_of_a_deleted_batch_is_healed_if_the_batch_reappears, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_rebuilt_index_does_not_confirm_a_flipped_base_offset,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_cleaner_checkpoint_with_two_flipped_bits_is_ignored,
                                        rig_open, rig_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
