/* share_state_codec.c - between struct share_state and the partitions of the five state APIs. The
 * structs around a partition have one layout in all of them; WriteShareGroupState's stand for it.
 */
#include "broker/share/share_inside.h"
#include "gen/delete_share_group_state_request.h"
#include "gen/delete_share_group_state_response.h"
#include "gen/initialize_share_group_state_request.h"
#include "gen/initialize_share_group_state_response.h"
#include "gen/read_share_group_state_request.h"
#include "gen/read_share_group_state_response.h"
#include "gen/read_share_group_state_summary_request.h"
#include "gen/read_share_group_state_summary_response.h"
#include "gen/write_share_group_state_response.h"

struct field {
    uint8_t item_at, state_at, bytes;
};

struct layout {
    size_t item_bytes;
    struct field fields[8]; /* Unused ones have no bytes. */
};

typedef struct initialize_share_group_state_request_partition_data initialize_in;
typedef struct initialize_share_group_state_response_partition_result initialize_out;
typedef struct read_share_group_state_request_partition_data read_in;
typedef struct read_share_group_state_response_partition_result read_out;
typedef struct write_share_group_state_request_partition_data write_in;
typedef struct write_share_group_state_response_partition_result write_out;
typedef struct delete_share_group_state_request_partition_data delete_in;
typedef struct delete_share_group_state_response_partition_result delete_out;
typedef struct read_share_group_state_summary_request_partition_data summary_in;
typedef struct read_share_group_state_summary_response_partition_result summary_out;

/* clang-format off */
#define SAME_SIZE(a, b) _Static_assert(sizeof(struct a) == sizeof(struct b), "one layout")
#define SAME_FRAME(api, topic) \
    SAME_SIZE(api##_request, write_share_group_state_request); \
    SAME_SIZE(api##_response, write_share_group_state_response); \
    SAME_SIZE(api##_request_##topic##_data, write_share_group_state_request_write_state_data); \
    SAME_SIZE(api##_response_##topic##_result, write_share_group_state_response_write_state_result)
SAME_FRAME(initialize_share_group_state, initialize_state);
SAME_FRAME(read_share_group_state, read_state);
SAME_FRAME(delete_share_group_state, delete_state);
SAME_FRAME(read_share_group_state_summary, read_state_summary);
SAME_SIZE(read_share_group_state_response_state_batch, share_snapshot_value_state_batch);
SAME_SIZE(write_share_group_state_request_state_batch, share_snapshot_value_state_batch);

#define FIELD(type, name) \
    {offsetof(type, name), offsetof(struct share_state, name), sizeof(((type *)NULL)->name)}
#define INDEX(type) {offsetof(type, partition), offsetof(struct share_state, key.partition), 4}
#define RESULT(type) INDEX(type), FIELD(type, error_code), FIELD(type, error_message)
#define START(type) FIELD(type, state_epoch), FIELD(type, start_offset)
#define SUMMARY(type) START(type), FIELD(type, leader_epoch), FIELD(type, delivery_complete_count)

static const struct layout layouts[][2] = {
    [SHARE_INITIALIZE] = {
        {sizeof(initialize_in), {INDEX(initialize_in), START(initialize_in)}},
        {sizeof(initialize_out), {RESULT(initialize_out)}}},
    [SHARE_READ] = {
        {sizeof(read_in), {INDEX(read_in), FIELD(read_in, leader_epoch)}},
        {sizeof(read_out), {RESULT(read_out), START(read_out), FIELD(read_out, state_batches)}}},
    [SHARE_WRITE] = {
        {sizeof(write_in), {INDEX(write_in), SUMMARY(write_in), FIELD(write_in, state_batches)}},
        {sizeof(write_out), {RESULT(write_out)}}},
    [SHARE_DELETE] = {
        {sizeof(delete_in), {INDEX(delete_in)}},
        {sizeof(delete_out), {RESULT(delete_out)}}},
    [SHARE_SUMMARY] = {
        {sizeof(summary_in), {INDEX(summary_in), FIELD(summary_in, leader_epoch)}},
        {sizeof(summary_out), {RESULT(summary_out), SUMMARY(summary_out)}}},
};
/* clang-format on */

size_t share_codec_bytes(enum share_operation operation, enum share_side side)
{
    return layouts[operation][side].item_bytes;
}

void share_codec_load(enum share_operation operation,
                      enum share_side side,
                      const void *item,
                      struct share_state *out)
{
    for (const struct field *f = layouts[operation][side].fields; f->bytes > 0; f++)
        memcpy((uint8_t *)out + f->state_at, (const uint8_t *)item + f->item_at, f->bytes);
}

void share_codec_store(enum share_operation operation,
                       enum share_side side,
                       const struct share_state *in,
                       void *item)
{
    memset(item, 0, share_codec_bytes(operation, side));
    for (const struct field *f = layouts[operation][side].fields; f->bytes > 0; f++)
        memcpy((uint8_t *)item + f->item_at, (const uint8_t *)in + f->state_at, f->bytes);
}

struct view share_codec_store_tags(const struct share_request *in,
                                   uint8_t out[SHARE_CONTINUATION_TAGS_BYTES])
{
    if (!in->continues) return VIEW_EMPTY;
    struct share_continuation confirmed = {in->confirmed.start_offset,
                                           in->confirmed.delivery_complete_count};
    return share_continuation_write(&confirmed, out);
}

void share_codec_load_tags(struct view tags, struct share_request *out)
{
    struct share_continuation confirmed;
    if (!share_continuation_read(tags, &confirmed)) return;
    out->confirmed.start_offset = confirmed.start_offset;
    out->confirmed.delivery_complete_count = confirmed.delivery_complete_count;
    out->continues = true;
}
