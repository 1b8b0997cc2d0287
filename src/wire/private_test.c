/* private_test.c - the private tagged fields have the bytes of the releases, and readers accept the
 * same shorter and longer values. Never change an expectation here: it is a released format. */
#include <stdarg.h>
#include <stdlib.h>

#include <setjmp.h>

#include <cmocka.h>

#include "gen/tags/activity.h"
#include "gen/tags/client_close.h"
#include "gen/tags/client_list.h"
#include "gen/tags/console_session.h"
#include "gen/tags/disk_report.h"
#include "gen/tags/expected_offset.h"
#include "gen/tags/failover_report.h"
#include "gen/tags/fetch_ahead.h"
#include "gen/tags/fetch_unsent.h"
#include "gen/tags/formation_member.h"
#include "gen/tags/from_config_tool.h"
#include "gen/tags/group_timeline.h"
#include "gen/tags/handover_offer.h"
#include "gen/tags/heal_fetch.h"
#include "gen/tags/heal_set_aside.h"
#include "gen/tags/imported_credential.h"
#include "gen/tags/least_epoch.h"
#include "gen/tags/log_growth.h"
#include "gen/tags/log_position.h"
#include "gen/tags/login_groups.h"
#include "gen/tags/mirrored.h"
#include "gen/tags/node_version.h"
#include "gen/tags/peer_evidence.h"
#include "gen/tags/probe.h"
#include "gen/tags/problem_list.h"
#include "gen/tags/produce_condition.h"
#include "gen/tags/record_times.h"
#include "gen/tags/remote_report.h"
#include "gen/tags/repair.h"
#include "gen/tags/replica_limit.h"
#include "gen/tags/restore_position.h"
#include "gen/tags/set_aside_entry.h"
#include "gen/tags/share_continuation.h"
#include "gen/tags/source_epoch.h"
#include "gen/tags/stored_defaults.h"
#include "gen/tags/stored_metadata.h"
#include "gen/tags/stored_stamp.h"
#include "gen/tags/throttled_consumers.h"
#include "gen/tags/unreached_peers.h"
#include "gen/tags/wall_clock.h"
#include "wire/private_table.h"

enum { HEAD_BYTES = 3, ROOM_BYTES = 128, EXTRA_BYTES = 9 };

static bool is_checked[UINT8_MAX]; /* By index in wire_private_layouts. */

static struct view unhex(const char *hex, uint8_t out[ROOM_BYTES])
{
    uint32_t size = 0;
    for (; *hex != '\0'; hex += 2) {
        hex += *hex == ' ';
        out[size++] = (uint8_t)strtoul((char[]){hex[0], hex[1], '\0'}, NULL, 16);
    }
    return view_of(out, size);
}

/* `sizes` is like "17 18 34+". */
static bool has_size(const char *sizes, uint32_t size)
{
    for (char *end; *sizes != '\0'; sizes = end) {
        unsigned long listed = strtoul(sizes, &end, 10);
        if (listed == size || *end == '+') return size >= listed;
    }
    return false;
}

static bool read_any(const struct wire_private *layout, struct view bytes, void *out)
{
    struct reader in = reader_of(bytes);
    return layout->tag == 0 ? wire_private_next(layout, &in, out)
                            : wire_private_read(layout, bytes, out);
}

static void check(const struct wire_private *layout,
                  const void *value,
                  const char *hex,
                  const char *valid_sizes)
{
    static const uint8_t nothing;
    uint8_t bytes[ROOM_BYTES] = {0}, written[ROOM_BYTES];
    struct wire_private_decoded read;
    struct view golden = unhex(hex, bytes);
    const char *name = &wire_private_texts[layout->name];
    if (!view_equal(
            wire_private_write(layout, value == NULL ? &nothing : value, written, ROOM_BYTES),
            golden))
        fail_msg("%s is written differently", name);
    if (!read_any(layout, golden, read.value) ||
        !view_equal(wire_private_write(layout, read.value, written, ROOM_BYTES), golden))
        fail_msg("%s is read differently", name);

    uint32_t head = layout->tag == 0 ? 0 : HEAD_BYTES;
    for (uint32_t size = 0; head + size <= golden.size + EXTRA_BYTES; size++) {
        if (head > 0) bytes[head - 1] = (uint8_t)size;
        if (read_any(layout, view_of(bytes, head + size), NULL) != has_size(valid_sizes, size))
            fail_msg("%s with %u bytes", name, size);
    }
    size_t index = 0;
    while (wire_private_layouts[index] != layout)
        index++;
    is_checked[index] = true;
}

static void small_values_have_the_released_bytes(void **state)
{
    check(&wire_private_disk_report_request, NULL, "904e00", "0+");
    check(&wire_private_log_position_request, NULL, "914e00", "0+");
    check(&wire_private_remote_report_request, NULL, "934e00", "0+");
    check(&wire_private_wall_clock_request, NULL, "974e00", "0+");
    check(&wire_private_probe, NULL, "e64e00", "0+");
    check(&wire_private_stored_metadata, &(int64_t){1}, "e74e08 0000000000000001", "8+");
    check(&wire_private_heal_fetch, NULL, "a64e00", "0+");
    check(&wire_private_fetch_unsent, NULL, "a84e00", "0+");
    check(&wire_private_problem_list_request, NULL, "ae4e00", "0+");
    check(&wire_private_unopened_log, NULL, "ae4e00", "0");
    check(&wire_private_log_growth_request, NULL, "fe4e00", "0+");
    check(&wire_private_log_growth_list, &(int64_t){258}, "fe4e08 0000000000000102", "8+");
    check(&wire_private_log_growth, &(int64_t){-2}, "fe4e08 fffffffffffffffe", "8+");
    check(&wire_private_node_version_request, NULL, "ff4e00", "0+");
    check(&wire_private_node_version, &VIEW("ab"), "ff4e04 00026162", "4+");
    check(&wire_private_disk_report, &VIEW("ab"), "904e02 6162", "0+");
    check(&wire_private_group_timeline_request, &VIEW("ab"), "924e02 6162", "0+");
    check(&wire_private_group_timeline, &VIEW("ab"), "924e02 6162", "0+");
    check(&wire_private_record_times_request, &VIEW("ab"), "924f02 6162", "0+");
    check(&wire_private_record_times, &VIEW("ab"), "924f02 6162", "0+");
    check(&wire_private_record_offset_item, &(struct record_offset){258}, "0000000000000102", "8+");
    check(&wire_private_record_time_item, &(struct record_time){-2}, "fffffffffffffffe", "8+");
    check(&wire_private_throttled_consumers_request, NULL, "934f00", "0+");
    check(&wire_private_throttled_consumers, &VIEW("ab"), "934f02 6162", "0+");
    check(&wire_private_throttled_consumer_item, &(struct throttled_consumer){VIEW("a"), VIEW("b")},
          "0161 0162", "4+");
    check(&wire_private_activity_request, &VIEW("ab"), "964e02 6162", "0+");
    check(&wire_private_activity_entries, &VIEW("ab"), "964e02 6162", "0+");
    check(&wire_private_designated_leader, &(int32_t){258}, "914e04 00000102", "4+");
    check(&wire_private_least_epoch, &(int32_t){258}, "954e04 00000102", "4+");
    check(&wire_private_source_epoch, &(int32_t){258}, "dc4e04 00000102", "4+");
    check(&wire_private_source_epoch_at_creation, &(int32_t){258}, "dc4e04 00000102", "4+");
    check(&wire_private_mirrored_commit, NULL, "dd4e00", "0+");
    check(&wire_private_mirrored_share_offsets, NULL, "dd4e00", "0+");
    check(&wire_private_mirrored_deletion, NULL, "dd4e00", "0+");
    check(&wire_private_login_groups, &VIEW("a\0"), "e14e02 6100", "0+");
    check(&wire_private_expected_offset, &(int64_t){258}, "de4e08 0000000000000102", "8+");
    check(&wire_private_from_config_tool, NULL, "df4e00", "0+");
    check(&wire_private_console_session_request,
          &(struct console_session_request){
              .action = 2, .owner = 3, .revision = 4, .ciphertext = VIEW("a")},
          "e54e22 02 00000000000000000000000000000000 0000000000000003 0000000000000004 61", "33+");
    check(
        &wire_private_console_session,
        &(struct console_session){
            .owner = 3, .revision = 4, .expiry_ms = 5, .ciphertext = VIEW("a")},
        "e54e29 00000000000000000000000000000000 0000000000000003 0000000000000004 0000000000000005 61",
        "40+");
    check(&wire_private_formation_member, &(int32_t){258}, "994e04 00000102", "4+");
    check(&wire_private_fetch_ahead, &(uint32_t){UINT32_MAX}, "a94e04 ffffffff", "4+");
    check(&wire_private_wall_clock, &(int64_t){258}, "974e08 0000000000000102", "8+");
    check(&wire_private_replica_limit, &(int64_t){258}, "9c4e08 0000000000000102", "8+");
    check(&wire_private_set_aside_entry, &(int64_t){258}, "a54e08 0000000000000102", "8+");
    check(&wire_private_repair_list_request, &(bool){true}, "a44e01 01", "1+");
    check(&wire_private_repair_list, &(bool){true}, "a44e01 01", "1+");
    check(&wire_private_assignment_condition, &(bool){true}, "a44e01 01", "1+");
    check(&wire_private_repair_action, &(uint8_t){4}, "a44e01 04", "1+");
    check(&wire_private_leader_check, &(uint8_t){1}, "a44e01 01", "1+");
}

static void replication_values_have_the_released_bytes(void **state)
{
    check(&wire_private_log_position,
          &(struct log_position){.last_epoch = -1,
                                 .end = 2,
                                 .high_watermark = 3,
                                 .takes_tail_orders = true,
                                 .unsynced_offsets = 1},
          "914e1d ffffffff 0000000000000002 0000000000000003 01 0000000000000001", "20 21 29+");
    check(&wire_private_replica_report,
          &(struct replica_report){.condition = 1,
                                   .last_epoch = 2,
                                   .start = 3,
                                   .end = 4,
                                   .hole_start = 5,
                                   .hole_end = 6,
                                   .known_start = 7,
                                   .known_end = 8,
                                   .local_start = 9,
                                   .eligible = 10,
                                   .scrub_left_bytes = 11,
                                   .healed_ranges = 12,
                                   .has_unaccepted_loss = true,
                                   .is_unidentified = true},
          "a44e53 01 00000002 0000000000000003 0000000000000004 0000000000000005 "
          "0000000000000006 0000000000000007 0000000000000008 0000000000000009 "
          "000000000000000a 000000000000000b 0000000c 01 01",
          "81+");
    check(
        &wire_private_heal_peer,
        &(struct heal_peer){
            .damage_end = -1, .has_damage = true, .sparse_end = 2, .cleaned_end = 3, .wall_ms = 4},
        "a64e22 ffffffffffffffff 01 0000000000000002 00 0000000000000003 "
        "0000000000000004",
        "17 18 26 34+");
    check(&wire_private_heal_wanted,
          &(struct heal_wanted){
              .topic_id = {{1, [15] = 2}}, .partition = 3, .epoch = -1, .offset = 5},
          "a74e20 01000000000000000000000000000002 00000003 ffffffff 0000000000000005", "32+");
    check(&wire_private_heal_found, &(struct heal_found){1, VIEW("ab")},
          "a74e0a 0000000000000001 6162", "8+");
    check(&wire_private_unreached_peers, &(struct unreached_peers){1, VIEW("ab")},
          "ab4e0a 0000000000000001 6162", "8+");
    check(&wire_private_unreached_peer_item, &(struct unreached_peer){.id = 1, .state = 3},
          "00000001 03", "5+");
    check(&wire_private_peer_evidence, &(struct peer_evidence){1, VIEW("ab")},
          "b34e0a 0000000000000001 6162", "8+");
    check(&wire_private_observed_peer_item, &(struct observed_peer){1, 3}, "00000001 03", "5+");
    check(&wire_private_handover_offer, &(int32_t){2}, "b54e04 00000002", "4+");
    check(&wire_private_failover_report,
          &(struct failover_report){
              .min_insync = 2, .silent_id = -1, .silent_ms = 3, .exited_epoch = 4},
          "ac4e14 00000002 ffffffff 00000003 0000000000000004", "12 20+");
    check(&wire_private_produce_condition,
          &(struct produce_condition){.end_offset = 1, .leader_epoch = 2},
          "be4e0c 0000000000000001 00000002", "12");
    check(&wire_private_share_continuation,
          &(struct share_continuation){.start_offset = 1, .delivery_complete_count = 2},
          "c24e0c 0000000000000001 00000002", "12+");
    check(&wire_private_restore_position, &(struct restore_position){.base_offset = 1, .id_crc = 2},
          "db4e0c 0000000000000001 00000002", "12");
}

static void reports_have_the_released_bytes(void **state)
{
    check(&wire_private_disk_report_item,
          &(struct disk_report){.id = {{1, [15] = 2}},
                                .condition = 3,
                                .symptom = 2,
                                .has_replicas = true,
                                .at_limit = true,
                                .untested = true,
                                .latency_ms = 7,
                                .path = VIEW("/")},
          "01000000000000000000000000000002 03 02 15 00000007 00012f", "26+");
    check(&wire_private_disk_report_item,
          &(struct disk_report){.has_metadata = true, .at_limit = true},
          "00000000000000000000000000000000 0000 06 00000000 0000", "25+");
    check(&wire_private_disk_report_item, &(struct disk_report){.probing = true, .untested = true},
          "00000000000000000000000000000000 0000 18 00000000 0000", "25+");
    check(&wire_private_timeline_member_item, &(struct timeline_member){VIEW("a")}, "000161", "3+");
    check(&wire_private_remote_report,
          &(struct remote_report){.remote_bytes = 1,
                                  .lag_bytes = 2,
                                  .failing = true,
                                  .copy_problem = VIEW("a"),
                                  .delete_problem = VIEW("b")},
          "934e17 0000000000000001 0000000000000002 02 000161 000162", "23+");
    check(&wire_private_activity_entry_item, &(struct activity_entry){3, VIEW("a")}, "03 000161",
          "4+");
    check(&wire_private_activity_values_item,
          &(struct activity_values){
              .serial = 300,
              .number = 2,
              .counters = {1, 2, 3, 4, 5, 6, 7},
              .name = VIEW("a"),
              .client_id = VIEW("b")
    },
          "ac02 02 07 01020304050607 0161 0162 00", "16+");
    check(&wire_private_problem_list, &(struct problem_list){1, VIEW("abcd")},
          "ae4e08 00000001 61626364", "4+");
    check(&wire_private_listed_controller_item, &(struct listed_controller){1}, "00000001", "4+");
    check(&wire_private_problem_entry,
          &(struct problem_entry){.severity = 1, .name = VIEW("a"), .detail = VIEW("b")},
          "ae4e07 01 000161 000162", "7+");
}

static void connection_values_have_the_released_bytes(void **state)
{
    check(&wire_private_client_list_request,
          &(struct client_list_request){true, VIEW("a"), VIEW("b")}, "ef4e07 01 000161 000162",
          "7+");
    check(&wire_private_client_list, &VIEW("ab"), "ef4e02 6162", "0+");
    check(&wire_private_client_entry_item,
          &(struct client_entry){.logged_in = true,
                                 .of_node = true,
                                 .port = 300,
                                 .age_seconds = 2,
                                 .idle_seconds = 1,
                                 .last_api = -1,
                                 .address = VIEW("a"),
                                 .client_id = VIEW("b"),
                                 .user = VIEW("c")},
          "09 d804 04 02 ffff 0161 00 00 0162 00 00 000163", "18+");
    check(&wire_private_client_close_request,
          &(struct client_close_request){false, true, VIEW("a"), VIEW("b")},
          "f04e08 00 01 000161 000162", "8+");
    check(&wire_private_clients_closed, &(struct clients_closed){258, 3},
          "f04e08 00000102 00000003", "8+");
}

static void stored_values_have_the_released_bytes(void **state)
{
    check(&wire_private_stored_stamp,
          &(struct stored_stamp){.flags = 3,
                                 .leader_epoch = 1,
                                 .metadata_offset = 300,
                                 .retention_ms = -1,
                                 .retention_bytes = -2,
                                 .has_crc = true,
                                 .content_crc = 9},
          "944e0a 03 02 d804 01 03 00000009", "6+");
    check(&wire_private_stored_stamp,
          &(struct stored_stamp){.flags = 1,
                                 .leader_epoch = -1,
                                 .retention_ms = INT64_MAX,
                                 .retention_bytes = INT64_MIN},
          "944e17 01 01 00 feffffffffffffffff01 ffffffffffffffffff01", "23+");
    check(&wire_private_imported_credential, &(struct imported_credential){4096, VIEW("ab")},
          "e84e06 00001000 6162", "4+");
    check(&wire_private_stored_defaults,
          &(struct stored_defaults){.retention_ms = 1, .retention_bytes = -1},
          "9a4e10 0000000000000001 ffffffffffffffff", "16+");
}

static void every_layout_has_golden_bytes(void **state)
{
    small_values_have_the_released_bytes(state);
    replication_values_have_the_released_bytes(state);
    reports_have_the_released_bytes(state);
    stored_values_have_the_released_bytes(state);
    for (size_t i = 0; i <= wire_private_places[wire_private_place_count - 1].layout; i++)
        if (!is_checked[i])
            fail_msg("%s has none", &wire_private_texts[wire_private_layouts[i]->name]);
}

static void an_invalid_value_leaves_the_output_unchanged(void **state)
{
    uint8_t bytes[ROOM_BYTES];
    int32_t epoch = 7;
    assert_false(least_epoch_read(unhex("954e03 000000", bytes), &epoch));
    assert_false(least_epoch_read(least_epoch_write(-1, bytes), &epoch));
    assert_int_equal(epoch, 7);
    assert_false(replica_limit_present(replica_limit_write(-1, bytes)));
    assert_false(
        heal_wanted_present(heal_wanted_write(&(struct heal_wanted){.offset = -1}, bytes)));
}

static void values_of_a_later_release_are_bounded(void **state)
{
    uint8_t bytes[ROOM_BYTES];
    struct disk_report disk = {.condition = 200, .symptom = 4, .latency_ms = -5};
    struct reader in = reader_of(disk_report_put(&disk, bytes, sizeof(bytes)));
    assert_true(disk_report_next(&in, &disk));
    assert_true(disk.condition == 3 && disk.symptom == 3 && disk.latency_ms == -1);

    struct activity_values values;
    in = reader_of(unhex("00 00 09 010203040506070809 0161 00 00", bytes));
    assert_true(activity_values_next(&in, &values));
    assert_true(values.counters[6] == 7 && view_is(values.name, "a"));
}

static void a_shorter_value_says_what_it_lacks(void **state)
{
    uint8_t bytes[ROOM_BYTES];
    struct stored_stamp stamp;
    assert_true(stored_stamp_read(unhex("944e08 0100000000 ffffff", bytes), &stamp) &&
                !stamp.has_crc && stamp.content_crc == 0);
    assert_true(view_equal(PROBLEM_LIST_REQUEST, unhex("ae4e00", bytes)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(small_values_have_the_released_bytes),
        cmocka_unit_test(replication_values_have_the_released_bytes),
        cmocka_unit_test(reports_have_the_released_bytes),
        cmocka_unit_test(connection_values_have_the_released_bytes),
        cmocka_unit_test(stored_values_have_the_released_bytes),
        cmocka_unit_test(every_layout_has_golden_bytes),
        cmocka_unit_test(an_invalid_value_leaves_the_output_unchanged),
        cmocka_unit_test(values_of_a_later_release_are_bounded),
        cmocka_unit_test(a_shorter_value_says_what_it_lacks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
