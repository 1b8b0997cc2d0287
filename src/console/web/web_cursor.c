/* web_cursor.c - see web_cursor.h. */
#include "console/web/web_cursor.h"

#include "admin/offsets.h"
#include "base/uuid.h"
#include "text/view_text.h"

#define LIST_MS 4000 /* For ListOffsets. It doubles with each failure. */
/* A record may be late: earlier than the end time, but behind a later one. So a search reads on to
 * the end of the partitions, if they have at most this many more offsets or the user asks for it.
 */
#define LATE_OFFSETS 1000000

enum origin { FROM_NEWEST, FROM_OLDEST, FROM_OFFSET, FROM_TIME };

struct opening {
    struct talk *talk;
    struct web_cursor *cursor;
    enum origin origin;
    int64_t at; /* An offset or a time. */
    bool follows, reads_late;
};

static struct web_position position_of(int32_t partition, bool added)
{
    return (struct web_position){
        .partition = partition, .added = added, .low_ms = INT64_MAX, .high_ms = INT64_MIN};
}

void web_cursor_fail(struct web_position *position, struct view problem, bool may_pass)
{
    position->problem = problem.size > 0 ? problem : VIEW("out of memory");
    position->failures = may_pass ? position->failures + 1 : WEB_CURSOR_ATTEMPTS;
}

bool web_cursor_has_more(const struct web_position *position, bool earlier)
{
    return position->failures < WEB_CURSOR_ATTEMPTS &&
           (!position->known ||
            (earlier ? position->low > position->start : position->high < position->end));
}

/* ---- JSON ------------------------------------------------------------------------------------ */

static bool read_position(struct json_object *object, struct web_position *out)
{
    *out = (struct web_position){.partition = web_number(object, "partition"),
                                 .known = web_flag(object, "known"),
                                 .added = web_flag(object, "added"),
                                 .blocked = web_flag(object, "blocked"),
                                 .start = web_integer(object, "start", -1),
                                 .low = web_integer(object, "low", -1),
                                 .high = web_integer(object, "high", -1),
                                 .end = web_integer(object, "end", -1),
                                 .stable = web_integer(object, "stable", 0),
                                 .rest = web_integer(object, "rest", 0),
                                 .low_ms = web_integer(object, "lowMs", INT64_MAX),
                                 .high_ms = web_integer(object, "highMs", INT64_MIN),
                                 .window = web_integer(object, "window", 0),
                                 .failures = web_integer(object, "failures", 0)};
    if (out->failures >= WEB_CURSOR_ATTEMPTS) out->problem = web_text(object, "problem");
    return out->start >= 0 && out->start <= out->low && out->low <= out->high &&
           out->high <= out->end && out->window >= 0 && out->failures >= 0;
}

static bool read_positions(struct web_cursor *cursor, struct json_object *list, int32_t partitions)
{
    if (!json_object_is_type(list, json_type_array)) return false;
    int32_t previous = -1;
    for (size_t i = 0; i < json_object_array_length(list); i++) {
        struct web_position position;
        if (!read_position(json_object_array_get_idx(list, i), &position) ||
            position.partition <= previous)
            return false;
        previous = position.partition;
        cursor->positions[cursor->count++] = position;
        if (cursor->count == (uint32_t)partitions) break;
    }
    return cursor->count > 0;
}

static void put_position(struct json_writer *writer, const struct web_position *p)
{
    JSON_ELEMENT(writer, JSON_INT("partition", p->partition), JSON_BOOL("known", p->known),
                 JSON_INT("start", p->start), JSON_INT("low", p->low), JSON_INT("high", p->high),
                 JSON_INT("end", p->end), JSON_INT("stable", p->stable),
                 JSON_IF(p->added, JSON_BOOL("added", true)),
                 JSON_IF(p->blocked, JSON_BOOL("blocked", true)),
                 JSON_IF(p->rest > 0, JSON_INT("rest", p->rest)),
                 JSON_IF(p->low_ms != INT64_MAX, JSON_INT("lowMs", p->low_ms)),
                 JSON_IF(p->high_ms != INT64_MIN, JSON_INT("highMs", p->high_ms)),
                 JSON_IF(p->window > 0, JSON_INT("window", p->window)),
                 JSON_IF(p->failures > 0, JSON_INT("failures", p->failures)),
                 JSON_IF(p->problem.size > 0, JSON_STRING("problem", p->problem)));
}

/* The offsets that are left in one direction, and the time up to which all have been searched. */
static void put_extent(const struct web_cursor *cursor, struct json_writer *writer, bool earlier)
{
    uint64_t left = 0;
    int64_t point_ms = earlier ? INT64_MIN : INT64_MAX;
    for (uint32_t i = 0; i < cursor->count; i++) {
        const struct web_position *p = &cursor->positions[i];
        if (!web_cursor_has_more(p, earlier)) continue;
        left += (uint64_t)(earlier ? p->low - p->start : p->end - p->high) + !p->known;
        point_ms = earlier ? MAX(point_ms, p->low_ms) : MIN(point_ms, p->high_ms);
    }
    bool has_point = left > 0 && point_ms != (earlier ? INT64_MAX : INT64_MIN);
    JSON_PUT(writer, JSON_OBJECT(earlier ? "earlier" : "later"), JSON_UINT("left", left),
             JSON_IF(has_point, JSON_INT("pointMs", point_ms)), JSON_END);
}

void web_cursor_put(const struct web_cursor *cursor, struct json_writer *writer)
{
    JSON_PUT(writer, JSON_OBJECT("cursor"), JSON_UUID("topicId", cursor->topic_id),
             JSON_BOOL("long", cursor->is_long), JSON_ARRAY("partitions"));
    for (uint32_t i = 0; i < cursor->count; i++)
        put_position(writer, &cursor->positions[i]);
    JSON_PUT(writer, JSON_END, JSON_END);
    put_extent(cursor, writer, true);
    put_extent(cursor, writer, false);
}

/* ---- offsets --------------------------------------------------------------------------------- */

static void set_end(const struct web_cursor *cursor,
                    struct web_position *position,
                    const struct offset_row *row)
{
    position->stable = MIN(row->stable, row->end);
    position->end = MAX(cursor->uncommitted ? row->end : position->stable, 0);
    position->blocked = position->end < row->end;
    position->high = MIN(position->high, position->end); /* The log may have been truncated. */
    position->low = MIN(position->low, position->high);
    position->start = MIN(position->start, position->low);
}

/* `row->target` is the offset of the start time, and `until` that of the end time. */
static void begin(const struct opening *opening,
                  struct web_position *position,
                  const struct offset_row *row,
                  int64_t until)
{
    int64_t late_max = LATE_OFFSETS / opening->cursor->count;
    if (until >= 0 && position->end - until > late_max && !opening->reads_late) {
        position->rest = position->end - until;
        position->end = until;
        position->blocked = false;
    }
    int64_t start = opening->origin == FROM_TIME && !position->added ? row->target : row->start;
    position->start = MIN(MAX(start, 0), position->end);
    position->low = position->start;
    if (opening->origin == FROM_NEWEST && !position->added) position->low = position->end;
    if (opening->origin == FROM_OFFSET && !position->added)
        position->low = MAX(position->start, MIN(opening->at, position->end));
    position->high = position->low;
    position->known = true;
}

/* The last stable offset comes after the end, so that it is lower only in an open transaction. */
static bool list_rows(const struct opening *opening,
                      struct offset_rows *rows,
                      bool begins,
                      int64_t *untils)
{
    struct talk *talk = opening->talk;
    if (begins && !offsets_list(talk, rows, OFFSETS_START)) return false;
    if (!offsets_list(talk, rows, OFFSETS_END) || !offsets_list(talk, rows, OFFSETS_STABLE))
        return false;
    if (begins && opening->cursor->until_ms > 0 &&
        !offsets_list_time(talk, rows, opening->cursor->until_ms))
        return false;
    for (uint32_t i = 0; i < rows->count; i++)
        untils[i] = rows->items[i].target;
    return !begins || opening->origin != FROM_TIME || offsets_list_time(talk, rows, opening->at);
}

static bool list_offsets(const struct opening *opening)
{
    struct talk *talk = opening->talk;
    struct web_cursor *cursor = opening->cursor;
    struct offset_rows rows = {0};
    int64_t failures = 0;
    bool begins = false;
    for (uint32_t i = 0; i < cursor->count; i++) {
        const struct web_position *position = &cursor->positions[i];
        if (position->failures >= WEB_CURSOR_ATTEMPTS || (position->known && !opening->follows))
            continue;
        if (offsets_add(talk, &rows, cursor->topic, position->partition) == NULL) return false;
        failures = MAX(failures, position->failures);
        begins |= !position->known;
    }
    if (rows.count == 0) return true;
    int64_t *untils = talk_get(talk, rows.count * sizeof(*untils));
    talk->deadline_ms = talk_now_ms(talk) + (LIST_MS << failures);
    if (untils == NULL || !list_rows(opening, &rows, begins, untils)) return false;
    talk->deadline_ms = 0;
    struct web_position *position = cursor->positions;
    for (uint32_t i = 0; i < rows.count; i++) {
        const struct offset_row *row = &rows.items[i];
        while (position->partition != row->partition)
            position++;
        if (row->error != KAFKA_NONE) {
            web_cursor_fail(position, view_of_string(talk_error_text(row->error)),
                            talk_is_retriable(row->error));
            continue;
        }
        set_end(cursor, position, row);
        if (!position->known) begin(opening, position, row, untils[i]);
    }
    return true;
}

/* ---- opening --------------------------------------------------------------------------------- */

static bool read_range(struct json_object *input, struct opening *opening)
{
    static const char *const origins[] = {[FROM_NEWEST] = "Newest",
                                          [FROM_OLDEST] = "Oldest",
                                          [FROM_OFFSET] = "Offset",
                                          [FROM_TIME] = "Time"};
    struct web_cursor *cursor = opening->cursor;
    size_t origin = 0;
    while (origin < ARRAY_SIZE(origins) && !view_is(web_text(input, "from"), origins[origin]))
        origin++;
    opening->origin = (enum origin)origin;
    opening->at = web_integer(input, "at", 0);
    opening->follows = web_flag(input, "follow");
    opening->reads_late = web_flag(input, "late");
    int64_t until_ms = web_integer(input, "untilMs", -1);
    cursor->from_ms = origin == FROM_TIME ? opening->at : 0;
    cursor->until_ms = until_ms < 0 ? 0 : MAX(until_ms, 1);
    cursor->uncommitted = view_is(web_text(input, "isolation"), "read_uncommitted");
    return origin < ARRAY_SIZE(origins) && opening->at >= 0;
}

static bool refuse(struct talk *talk, const char *problem)
{
    talk_report(talk, TALK_ERROR, "%s", problem);
    return false;
}

bool web_cursor_open(struct task *task, struct web_cursor *out)
{
    struct json_object *input = task->call->input;
    struct json_object *given = json_object_object_get(input, "cursor");
    struct opening opening = {.talk = &task->talk, .cursor = out};
    struct view name = web_text(input, "topic");
    struct uuid given_id;
    *out = (struct web_cursor){.is_long = web_flag(given, "long")};
    if (!read_range(input, &opening))
        return refuse(opening.talk, "read from Newest, Oldest, an Offset or a Time");
    const topic_metadata *topic = talk_find_topic(opening.talk, name);
    if (topic == NULL)
        return refuse(opening.talk, "the topic does not exist, or you may not describe it");
    int32_t partitions = topic->partitions.count;
    int32_t only = web_number(input, "partition");
    if (only >= partitions || partitions == 0)
        return refuse(opening.talk, "the topic has no such partition");
    out->topic = topic->name;
    out->topic_id = topic->topic_id;
    out->positions = talk_get(opening.talk, (size_t)partitions * sizeof(*out->positions));
    if (out->positions == NULL) return false;
    if (given != NULL && !uuid_from_base64(web_text(given, "topicId"), &given_id))
        return refuse(opening.talk, "the cursor is invalid");
    out->recreated = given != NULL && !uuid_equal(given_id, out->topic_id);
    if (given != NULL && !out->recreated &&
        !read_positions(out, json_object_object_get(given, "partitions"), partitions))
        return refuse(opening.talk, "the cursor is invalid");
    bool added = given != NULL && opening.follows;
    if (out->count == 0 && only >= 0) out->positions[out->count++] = position_of(only, added);
    int32_t next = out->count > 0 ? out->positions[out->count - 1].partition : -1;
    if (only < 0 && (out->count == 0 || opening.follows))
        while (next < partitions - 1)
            out->positions[out->count++] = position_of(++next, added);
    return list_offsets(&opening);
}
