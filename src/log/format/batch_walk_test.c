/* batch_walk_test.c - damage costs the batches that it touches, and no wrong batch passes. */
#include "log/format/batch_walk.h"

#include "base/bytes.h"
#include "io/sim/sim_flaws.h"
#include "test/storage/rig/rig.h"

#define BATCHES      6U
#define RECORDS      3
#define BASE         100
#define BYTES_MAX    32768U
#define SECTOR_BYTES 512U

struct sample {
    struct rig *rig;
    struct io *io; /* Of the file. */
    struct io_file *file;
    bool sparse;
    bool active; /* No segment follows. */
    int64_t flushed_end;
    uint8_t bytes[BYTES_MAX];
    uint32_t at_bytes[BATCHES + 1];
};

static void sample_make(struct sample *sample, struct rig *rig, uint32_t value_bytes)
{
    *sample = (struct sample){.rig = rig, .io = rig->io, .flushed_end = BASE + BATCHES * RECORDS};
    for (uint32_t i = 0; i < BATCHES; i++) {
        struct buf *buf =
            rig_batch(rig, &(struct rig_batch){.count = RECORDS, .value_bytes = value_bytes + i});
        uint8_t *batch = sample->bytes + sample->at_bytes[i];
        sample->at_bytes[i + 1] = sample->at_bytes[i] + buf->size_bytes;
        assert_true(sample->at_bytes[i + 1] <= BYTES_MAX);
        memcpy(batch, buf->data, buf->size_bytes);
        store_be64(batch + BATCH_AT_BASE_OFFSET, BASE + (uint64_t)i * RECORDS);
        buf_release(buf);
    }

    assert_int_equal(io_disk_open(rig->io, disk_join(rig->dir, "segment").text,
                                  IO_OPEN_WRITE | IO_OPEN_CREATE, &sample->file),
                     0);
}

/* The set of the batches that the walk calls intact. Together with the damage, they must cover
 * every offset once. */
static uint32_t walk_file(const struct sample *sample)
{
    uint32_t size_bytes = sample->at_bytes[BATCHES];
    struct scan scan;
    scan_begin(&scan, sample->io, &sample->rig->mem, BYTES_MAX);
    scan.file = sample->file;
    struct batch_walk walk = {.scan = &scan,
                              .base = BASE,
                              .next = BASE,
                              .end = sample->active ? INT64_MAX : BASE + BATCHES * RECORDS,
                              .flushed_end = sample->flushed_end,
                              .sparse = sample->sparse,
                              .size_bytes = size_bytes};
    uint32_t intact = 0;
    int64_t next = BASE;
    for (enum batch_walk_step step; (step = batch_walk_next(&walk)) != BATCH_WALK_END;) {
        assert_int_not_equal(step, BATCH_WALK_FAILED);
        if (step == BATCH_WALK_SEARCH) continue;
        assert_int_equal(step == BATCH_WALK_BATCH ? scan.header.base_offset : walk.damage.start,
                         next);
        next = walk.next;
        if (step == BATCH_WALK_DAMAGE) continue;
        uint32_t index = (uint32_t)(scan.header.base_offset - BASE) / RECORDS;
        assert_int_equal(scan.at, sample->at_bytes[index + 1]);
        intact |= 1U << index;
    }
    assert_int_equal(next, BASE + BATCHES * RECORDS);
    scan_end(&scan);
    return intact;
}

static uint32_t intact_batches(const struct sample *sample, const uint8_t *bytes)
{
    uint32_t size_bytes = sample->at_bytes[BATCHES];
    assert_int_equal(io_disk_write(sample->io, sample->file, bytes, size_bytes, 0), size_bytes);
    return walk_file(sample);
}

#define ALL_BUT(set) (((1U << BATCHES) - 1) & ~(set))

static void a_flipped_bit_costs_its_batch(void **state)
{
    static struct sample sample;
    sample_make(&sample, *state, 5);
    for (uint32_t i = 0; i < BATCHES; i++) {
        for (uint32_t bit = sample.at_bytes[i] * 8; bit < sample.at_bytes[i + 1] * 8; bit++) {
            uint32_t within = bit / 8 - sample.at_bytes[i];
            bool is_epoch = within >= BATCH_AT_LENGTH + 4 &&
                            within < BATCH_AT_MAGIC; /* The caller's to check. */
            sample.bytes[bit / 8] ^= (uint8_t)(1U << bit % 8);
            uint32_t intact = intact_batches(&sample, sample.bytes);
            sample.bytes[bit / 8] ^= (uint8_t)(1U << bit % 8);
            if (intact != ALL_BUT(is_epoch ? 0 : 1U << i))
                fail_msg("bit %u of batch %u: %x", within * 8 + bit % 8, i, intact);
        }
    }
    io_disk_close(sample.rig->io, sample.file);
}

static void a_zeroed_sector_costs_the_batches_in_it(void **state)
{
    static struct sample sample;
    static uint8_t bytes[BYTES_MAX];
    sample_make(&sample, *state, 1000);
    for (uint32_t at = 0; at < sample.at_bytes[BATCHES]; at += SECTOR_BYTES) {
        memcpy(bytes, sample.bytes, sizeof(bytes));
        memset(bytes + at, 0, SECTOR_BYTES);
        uint32_t hit = 0;
        for (uint32_t i = 0; i < BATCHES; i++)
            if (memcmp(bytes + sample.at_bytes[i], sample.bytes + sample.at_bytes[i],
                       sample.at_bytes[i + 1] - sample.at_bytes[i]) != 0)
                hit |= 1U << i;
        assert_int_equal(intact_batches(&sample, bytes), ALL_BUT(hit));
    }
    io_disk_close(sample.rig->io, sample.file);
}

static void an_unreadable_sector_costs_the_batches_in_it(void **state)
{
    static struct sample sample;
    sample_make(&sample, *state, 1000);
    io_disk_close(sample.io, sample.file);
    struct sim_world *world = sim_world_new(1, NULL);
    struct sim_node *node = sim_node_new(world, "node");
    sample.io = sim_node_start(node);
    assert_int_equal(
        io_disk_open(sample.io, "/segment", IO_OPEN_WRITE | IO_OPEN_CREATE, &sample.file), 0);

    uint32_t size_bytes = sample.at_bytes[BATCHES];
    for (uint32_t at = 0; at < size_bytes; at += SIM_FLAW_SECTOR_BYTES) {
        /* The write also replaces the previous sector. */
        assert_int_equal(intact_batches(&sample, sample.bytes), ALL_BUT(0));
        assert_int_equal(io_disk_sync(sample.io, sample.file), 0);
        assert_true(sim_flaws_add(node, "/segment", sim_flaw_of_sector(at, size_bytes)));
        uint32_t hit = 0;
        for (uint32_t i = 0; i < BATCHES; i++)
            if (sample.at_bytes[i] < at + SIM_FLAW_SECTOR_BYTES && sample.at_bytes[i + 1] > at)
                hit |= 1U << i;
        assert_int_equal(walk_file(&sample), ALL_BUT(hit));
    }
    sim_world_free(world);
}

static void damage_does_not_hide_a_wrong_base_offset_before_it(void **state)
{
    static struct sample sample;
    sample_make(&sample, *state, 5);
    sample.bytes[BATCH_AT_LENGTH - 1] ^= 1;
    sample.bytes[sample.at_bytes[1] + BATCH_AT_MAGIC] ^= 0x40;
    assert_int_equal(intact_batches(&sample, sample.bytes), ALL_BUT(3U));

    struct log_range range = {.offset_first = BASE, .offset_next = BASE + BATCHES * RECORDS};
    assert_int_equal(scan_intact_bytes(view_of(sample.bytes, sample.at_bytes[BATCHES]), &range), 0);
    io_disk_close(sample.io, sample.file);
}

static void a_batch_between_two_damaged_ones_is_kept(void **state)
{
    static struct sample sample;
    sample_make(&sample, *state, 5);
    static const uint32_t places[] = {BATCH_AT_BASE_OFFSET, BATCH_AT_BASE_OFFSET + 1,
                                      BATCH_AT_LENGTH + 1, BATCH_AT_MAGIC, BATCH_HEADER_BYTES};
    const size_t count = ARRAY_SIZE(places);
    for (size_t i = 0; i < 2 * count * count; i++) {
        uint8_t *before = sample.bytes + places[i % count];
        uint8_t *after = sample.bytes + sample.at_bytes[2] + places[i / count % count];
        sample.sparse = i >= count * count;
        *before ^= 0x80;
        *after ^= 0x80;
        assert_int_equal(intact_batches(&sample, sample.bytes), ALL_BUT(5U));
        *before ^= 0x80;
        *after ^= 0x80;
    }
    io_disk_close(sample.io, sample.file);
}

static void no_two_damaged_headers_hide_the_batch_between_them(void **state)
{
    static struct sample sample;
    sample_make(&sample, *state, 5);
    for (uint32_t one = 0; one < BATCH_AT_BASE_TIMESTAMP * 8; one++) {
        sample.bytes[one / 8] ^= (uint8_t)(1U << one % 8);
        for (uint32_t other = 0; other < BATCH_AT_LEADER_EPOCH * 8; other++) {
            uint8_t *after = sample.bytes + sample.at_bytes[2] + other / 8;
            *after ^= (uint8_t)(1U << other % 8);
            uint32_t intact = intact_batches(&sample, sample.bytes);
            if (intact >> 1 != ALL_BUT(4U) >> 1) fail_msg("bits %u and %u: %x", one, other, intact);
            *after ^= (uint8_t)(1U << other % 8);
        }
        sample.bytes[one / 8] ^= (uint8_t)(1U << one % 8);
    }
    io_disk_close(sample.io, sample.file);
}

static void a_wrong_base_offset_does_not_confirm_another(void **state)
{
    static struct sample sample;
    sample_make(&sample, *state, 5);
    sample.bytes[BATCH_AT_LENGTH - 1] ^= 1;
    sample.bytes[sample.at_bytes[1] + BATCH_AT_LENGTH - 1] ^= 0x80;
    assert_int_equal(intact_batches(&sample, sample.bytes), ALL_BUT(3U));
    io_disk_close(sample.io, sample.file);

    sample_make(&sample, *state, 5); /* No third batch follows. */
    sample.bytes[sample.at_bytes[BATCHES - 2] + BATCH_AT_LENGTH - 1] ^= 2;
    sample.bytes[sample.at_bytes[BATCHES - 1]] ^= 0x10;
    assert_int_equal(intact_batches(&sample, sample.bytes), ALL_BUT(3U << (BATCHES - 2)));
    io_disk_close(sample.io, sample.file);
}

static void flip_base_offset(struct sample *sample, uint32_t batch, uint32_t bit)
{
    uint8_t *field = sample->bytes + sample->at_bytes[batch] + BATCH_AT_BASE_OFFSET;
    store_be64(field, load_be64(field) ^ (uint64_t)1 << bit);
}

static void no_pair_of_flipped_base_offsets_is_served(void **state)
{
    static struct sample sample;
    const uint32_t bits = 12;
    struct log_range range = {.offset_first = BASE, .offset_next = BASE + BATCHES * RECORDS};
    sample_make(&sample, *state, 5);
    struct view bytes = view_of(sample.bytes, sample.at_bytes[BATCHES]);
    for (uint32_t one = 0; one < BATCHES * bits; one++) {
        flip_base_offset(&sample, one / bits, one % bits);
        for (uint32_t other = one + 1; other < BATCHES * bits; other++) {
            flip_base_offset(&sample, other / bits, other % bits);
            assert_int_equal(scan_intact_bytes(bytes, &range), sample.at_bytes[one / bits]);
            uint32_t flipped = 1U << (one / bits) | 1U << (other / bits);
            assert_int_equal(intact_batches(&sample, sample.bytes) & flipped, 0);
            flip_base_offset(&sample, other / bits, other % bits);
        }
        flip_base_offset(&sample, one / bits, one % bits);
    }
    io_disk_close(sample.io, sample.file);
}

static void a_corrupt_batch_does_not_confirm_a_gap_around_the_recovery_point(void **state)
{
    static struct sample sample;
    sample_make(&sample, *state, 5);
    sample.active = true;
    flip_base_offset(&sample, 1, 13);
    flip_base_offset(&sample, 2, 15);
    sample.bytes[sample.at_bytes[2] + BATCH_AT_LENGTH + 3] ^= 4;
    assert_int_equal(intact_batches(&sample, sample.bytes), ALL_BUT(6U));
    sample.sparse = true;
    assert_int_equal(intact_batches(&sample, sample.bytes), ALL_BUT(6U));
    io_disk_close(sample.io, sample.file);
}

static void a_batch_after_the_damage_refutes_a_gap_above_the_recovery_point(void **state)
{
    static struct sample sample;
    sample_make(&sample, *state, 5);
    sample.active = true;
    sample.flushed_end = 0;
    flip_base_offset(&sample, 2, 15);
    for (uint32_t wrong_bits = 1; wrong_bits <= 2; wrong_bits++) {
        flip_base_offset(&sample, 1, 12 + wrong_bits);
        for (uint32_t bit = BATCH_AT_LENGTH * 8; bit < BATCH_HEADER_BYTES * 8; bit++) {
            if (bit / 8 >= BATCH_AT_LEADER_EPOCH && bit / 8 < BATCH_AT_MAGIC) continue;
            uint8_t *byte = sample.bytes + sample.at_bytes[2] + bit / 8;
            *byte ^= (uint8_t)(1U << bit % 8);
            sample.sparse = false;
            assert_int_equal(intact_batches(&sample, sample.bytes), ALL_BUT(6U));
            sample.sparse = true;
            assert_int_equal(intact_batches(&sample, sample.bytes), ALL_BUT(6U));
            *byte ^= (uint8_t)(1U << bit % 8);
        }
    }
    io_disk_close(sample.io, sample.file);
}

static void real_gaps_before_a_torn_write_are_no_damage(void **state)
{
    static struct sample sample;
    sample_make(&sample, *state, 5);
    for (uint32_t i = 0; i < BATCHES; i++)
        flip_base_offset(&sample, i, 10 + i);
    uint32_t whole_bytes = sample.at_bytes[BATCHES];
    assert_int_equal(io_disk_write(sample.io, sample.file, sample.bytes, whole_bytes, 0),
                     whole_bytes);
    struct scan scan;
    scan_begin(&scan, sample.io, &sample.rig->mem, BYTES_MAX);
    scan.file = sample.file;
    for (uint32_t size_bytes = 0; size_bytes <= whole_bytes; size_bytes++) {
        struct batch_walk walk = {
            .scan = &scan, .base = BASE, .next = BASE, .end = INT64_MAX, .size_bytes = size_bytes};
        for (uint32_t i = 0; i < BATCHES && sample.at_bytes[i + 1] <= size_bytes; i++) {
            assert_int_equal(batch_walk_next(&walk), BATCH_WALK_BATCH);
            assert_int_equal(scan.header.base_offset, load_be64(sample.bytes + sample.at_bytes[i]));
            assert_int_equal(scan.at, sample.at_bytes[i + 1]);
        }
    }
    scan_end(&scan);
    io_disk_close(sample.io, sample.file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_flipped_bit_costs_its_batch, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_zeroed_sector_costs_the_batches_in_it, rig_open,
                                        rig_close),
        cmocka_unit_test_setup_teardown(an_unreadable_sector_costs_the_batches_in_it, rig_open,
                                        rig_close),
        cmocka_unit_test_setup_teardown(damage_does_not_hide_a_wrong_base_offset_before_it,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_batch_between_two_damaged_ones_is_kept, rig_open,
                                        rig_close),
        cmocka_unit_test_setup_teardown(no_two_damaged_headers_hide_the_batch_between_them,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_wrong_base_offset_does_not_confirm_another, rig_open,
                                        rig_close),
        cmocka_unit_test_setup_teardown(no_pair_of_flipped_base_offsets_is_served, rig_open,
                                        rig_close),
        cmocka_unit_test_setup_teardown(
            a_corrupt_batch_does_not_confirm_a_gap_around_the_recovery_point, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(
            a_batch_after_the_damage_refutes_a_gap_above_the_recovery_point, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(real_gaps_before_a_torn_write_are_no_damage, rig_open,
                                        rig_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
