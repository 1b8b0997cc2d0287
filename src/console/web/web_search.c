/* web_search.c - the task `search`: one slice of a search, which the page calls again and again.
 *
 * A slice reads in rounds, each with one reader. Towards later records, a round reads each
 * partition to its end. Towards earlier ones, it reads a window of offsets before those that were
 * searched. */
#include <stdatomic.h>
#include <stdlib.h>

#include "console/web/web_cursor.h"
#include "console/web/web_matches.h"
#include "console/web/web_records.h"
#include "reader/topic_reader.h"
#include "sys/capacity.h"
#include "sys/clock.h"
#include "sys/platform/platform.h"
#include "text/view_text.h"

#define SLICE_MS       1000
#define MATCH_DELAY_MS 300   /* How long a match waits for others. */
#define WINDOW_MS      2000  /* A window that takes longer is read again, in smaller ones. */
#define SILENCE_MS     10000 /* How long a slice waits for its first records. */
#define WAIT_MS        100
#define PAUSE_MS       300 /* Between slices, after a failure or while other searches wait. */

#define SEARCHES_MAX      3 /* At once. */
#define LONG_SEARCHES_MAX 2 /* Leaves room for a page that only lists a few records. */
#define CORES_MAX         2 /* For all searches together; at most half of the node's. */
#define NICE_STEPS        5

/* A match cannot be interrupted. If RE2's cache of states overflows, an instruction costs up to 7
 * ns for each byte, so these keep a record of 1 MB near a second. A plain text has fewer states. */
#define REGEX_INSTRUCTIONS_MAX 200
#define TEXT_INSTRUCTIONS_MAX  500

#define LIMIT_MAX           10000
#define RESPONSE_BYTES      (8u << 20)
#define FETCH_BYTES         (1 << 20)
#define PARTITION_BYTES_MIN (32 << 10)

/* A partition in the current round. */
struct part {
    struct web_position *position;
    struct web_queue *queue;
    struct topic_reader_partition *reading; /* NULL: it is not in this round. */
    int64_t first;                          /* Where the round began to read. */
    struct list *mark;                      /* The end of the queue before this round. */
    bool has_failed;                        /* In this slice. */
};

struct search {
    struct task *task;
    struct web_cursor cursor;
    struct web_matches matches;
    struct web_schemas schemas;
    struct record_filter *filter; /* NULL: every record matches. */
    struct part *parts;           /* In the order of the cursor. */
    struct part **lagging;        /* Those that can be read, the one that is most behind first. */
    bool earlier, whole, only_committed;
    bool uncommitted_round;
    bool has_cutoff;
    int64_t cutoff_ms; /* The page has enough records up to this time. */

    int64_t started_ms, deadline_ms;
    bool has_moved; /* Some offsets have been searched. */
    bool out_of_memory;
    int64_t share_millicores;
    int64_t cpu_us; /* The thread's CPU time that has been charged. */
    bool is_in_debt;
    uint64_t bytes, deleted;
};

/* ---- the share of the CPU -------------------------------------------------------------------- */

/* How long all searches must rest, for the CPU time that they have used. */
static int64_t debt_ms(const struct web *web)
{
    return (web->search_paid_us - clock_now_us()) / 1000;
}

static void charge(struct search *search)
{
    struct web *web = search->task->call->web;
    int64_t cpu_us = clock_us(CLOCK_THREAD_CPUTIME_ID);
    int64_t used_us = cpu_us - search->cpu_us;
    /* Time without work counts for a moment only, so that the searches cannot save up. */
    int64_t earliest_us = clock_now_us() - used_us - (WAIT_MS * 1000L);
    int64_t cost_us = used_us * 1000 / search->share_millicores, paid_us = web->search_paid_us;
    search->cpu_us = cpu_us;
    while (!atomic_compare_exchange_weak(&web->search_paid_us, &paid_us,
                                         MAX(paid_us, earliest_us) + cost_us)) {
    }
}

/* A debt that outlasts the sleep ends the slice, so that no thread waits for a closed page. */
static void pace(struct search *search)
{
    charge(search);
    int64_t sleep_ms = debt_ms(search->task->call->web);
    search->is_in_debt = sleep_ms > SLICE_MS;
    if (sleep_ms > 0) (void)talk_sleep(&search->task->talk, MIN(sleep_ms, SLICE_MS));
}

/* ---- choosing what to read ------------------------------------------------------------------- */

static int64_t edge_ms(const struct search *search, const struct web_position *position)
{
    return search->earlier ? position->low_ms : position->high_ms;
}

static bool has_reached(const struct search *search, int64_t time_ms, int64_t cutoff_ms)
{
    return search->earlier ? time_ms <= cutoff_ms : time_ms >= cutoff_ms;
}

static bool is_wanted_by_page(const struct search *search, int64_t time_ms)
{
    return !search->has_cutoff || !has_reached(search, time_ms, search->cutoff_ms);
}

/* Whether records beyond this time could still be in the response. */
static bool is_wanted(const struct search *search, int64_t time_ms)
{
    const struct web_matches *matches = &search->matches;
    return is_wanted_by_page(search, time_ms) &&
           (!matches->has_dropped || !has_reached(search, time_ms, matches->cutoff_ms));
}

static int by_high_time(const void *one, const void *other)
{
    int64_t one_ms = (*(struct part *const *)one)->position->high_ms;
    int64_t other_ms = (*(struct part *const *)other)->position->high_ms;
    return (one_ms > other_ms) - (one_ms < other_ms);
}

static int by_low_time(const void *one, const void *other)
{
    int64_t one_ms = (*(struct part *const *)one)->position->low_ms;
    int64_t other_ms = (*(struct part *const *)other)->position->low_ms;
    return (one_ms < other_ms) - (one_ms > other_ms);
}

static uint32_t find_lagging(struct search *search)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < search->cursor.count; i++) {
        struct part *part = &search->parts[i];
        if (!part->has_failed && !part->queue->has_dropped &&
            web_cursor_has_more(part->position, search->earlier) &&
            is_wanted(search, edge_ms(search, part->position)))
            search->lagging[count++] = part;
    }
    qsort((void *)search->lagging, count, sizeof(*search->lagging),
          search->earlier ? by_low_time : by_high_time);
    return count;
}

/* Only read_committed tells which records were aborted, and it ends at the last stable offset. So
 * the offsets before and from that one are read in separate rounds. */
static bool is_unstable(const struct search *search, const struct web_position *position)
{
    return search->cursor.uncommitted && (search->earlier ? position->low > position->stable
                                                          : position->high >= position->stable);
}

static bool add_to_round(struct search *search, struct topic_reader *reader, struct part *part)
{
    struct web_position *position = part->position;
    bool unstable = search->uncommitted_round;
    int64_t end = position->end;
    part->first = position->high;
    part->mark = part->queue->matches.previous;
    if (search->earlier) {
        if (position->window == 0)
            position->window = (search->matches.limit / search->cursor.count) + 1;
        end = position->low;
        part->first = MAX(end - position->window, position->start);
        if (unstable) part->first = MAX(part->first, position->stable);
    } else if (search->cursor.uncommitted && !unstable) {
        end = MIN(end, position->stable);
    }
    part->reading =
        topic_reader_add(reader, search->cursor.topic, position->partition, part->first, end);
    return part->reading != NULL;
}

/* ---- events ---------------------------------------------------------------------------------- */

static int by_partition(const void *partition, const void *part)
{
    int32_t one = *(const int32_t *)partition;
    int32_t other = ((const struct part *)part)->position->partition;
    return (one > other) - (one < other);
}

static void take_match(struct search *search,
                       struct part *part,
                       const struct topic_reader_event *event)
{
    bool transactional =
        event->batch->magic >= 2 && (event->batch->attributes & BATCH_TRANSACTIONAL) != 0;
    enum web_match_kind kind = WEB_MATCH_COMMITTED;
    if (transactional && search->uncommitted_round) kind = WEB_MATCH_UNDECIDED;
    if (event->aborted) kind = WEB_MATCH_ABORTED;
    if (kind != WEB_MATCH_COMMITTED && search->only_committed) return;
    if (event->kind == READER_UNDECIDED) kind = WEB_MATCH_UNDECODABLE;
    /* A window is read from its far end, so each match goes before the window's former ones. */
    struct list *before = search->earlier ? part->mark->next : &part->queue->matches;
    if (!web_matches_add(&search->matches, before, event->record, event->position, kind))
        search->out_of_memory = true;
    if (kind != WEB_MATCH_UNDECODABLE && search->matches.keeps_bytes && !search->whole)
        search->deadline_ms = MIN(search->deadline_ms, clock_now_ms() + MATCH_DELAY_MS);
}

static void take_deletion(struct search *search, struct part *part, int64_t offset)
{
    struct web_position *position = part->position;
    int64_t next = MIN(part->reading->next, part->reading->end);
    search->deleted += (uint64_t)MAX(next - (search->earlier ? position->start : offset), 0);
    if (search->earlier) position->start = part->first = MAX(next, part->first);
}

static void take_failure(struct search *search,
                         struct part *part,
                         const struct topic_reader_event *event)
{
    struct web_position *position = part->position;
    int16_t error = part->reading->error;
    bool corrupt = error == KAFKA_CORRUPT_MESSAGE;
    if (corrupt && search->earlier && position->low - event->offset > 1) {
        position->window = (position->low - event->offset) / 2; /* For the records behind it. */
        return;
    }
    struct view problem = view_format(
        &search->task->talk.arena, "cannot be read at offset %lld: %s%s", (long long)event->offset,
        event->problem[0] != '\0' ? event->problem : talk_error_text(error),
        corrupt ? "; run \"dohle repair\"" : "");
    web_cursor_fail(position, problem,
                    !corrupt && (talk_is_retriable(error) || error == KAFKA_INCONSISTENT_TOPIC_ID));
    part->has_failed = true;
}

/* Whether the rest of the partition's round lies beyond a match that was dropped. */
static bool is_cut_off(const struct search *search, const struct part *part)
{
    return part->queue->has_dropped &&
           (!search->earlier || part->queue->dropped_offset >= part->reading->end);
}

static void stop_if_unwanted(const struct search *search, const struct part *part)
{
    struct topic_reader_partition *reading = part->reading;
    if (is_cut_off(search, part)) reading->done = true;
    if (!search->earlier && reading->time_ms >= 0 && !is_wanted(search, reading->time_ms))
        reading->done = true;
}

static void take_event(struct search *search, const struct topic_reader_event *event)
{
    struct part *part = bsearch(&event->partition->index, search->parts, search->cursor.count,
                                sizeof(*search->parts), by_partition);
    if (!is_cut_off(search, part)) {
        if (event->kind == READER_MATCH || event->kind == READER_UNDECIDED)
            take_match(search, part, event);
        if (event->kind == READER_DELETED) take_deletion(search, part, event->offset);
        if (event->kind == READER_FAILED) take_failure(search, part, event);
    }
    stop_if_unwanted(search, part);
}

/* ---- rounds ---------------------------------------------------------------------------------- */

static void end_forward(struct part *part)
{
    const struct topic_reader_partition *reading = part->reading;
    struct web_position *position = part->position;
    if (reading->next <= position->high) return;
    position->high = MIN(reading->next, reading->end);
    if (reading->time_ms >= 0 || position->high_ms == INT64_MIN)
        position->high_ms = reading->time_ms;
    if (!part->has_failed) position->failures = 0;
}

/* An unfinished window would leave a gap, so its matches go. */
static void end_window(struct search *search, struct part *part, int64_t growth)
{
    const struct topic_reader_partition *reading = part->reading;
    struct web_position *position = part->position;
    if (reading->next < reading->end) {
        for (struct web_match *match;
             (match = web_queue_last(part->queue)) != NULL && match->position < reading->end;)
            web_matches_remove(&search->matches, match);
        if (!reading->done && reading->next > part->first)
            position->window = MAX((reading->next - part->first) / 2, 1);
        return;
    }
    position->low = part->first;
    if (reading->first_time_ms >= 0) position->low_ms = reading->first_time_ms;
    position->window = MIN(position->window, INT64_MAX / growth) * growth;
    position->failures = 0;
}

static void end_round(struct search *search, const struct topic_reader *reader, int64_t took_ms)
{
    uint64_t bytes = topic_reader_progress(reader).bytes;
    int64_t growth = 1;
    if (took_ms < MATCH_DELAY_MS || bytes < FETCH_BYTES) growth = took_ms < WAIT_MS ? 4 : 2;
    search->bytes += bytes;
    for (uint32_t i = 0; i < search->cursor.count; i++) {
        struct part *part = &search->parts[i];
        if (part->reading == NULL) continue;
        bool silent = !search->has_moved && !part->reading->done;
        if (search->earlier)
            end_window(search, part, growth);
        else
            end_forward(part);
        part->reading = NULL;
        if (!silent) continue;
        const char *problem = topic_reader_problem(reader);
        if (problem[0] == '\0') problem = "its leader sends no records; a quota may throttle you";
        web_cursor_fail(part->position,
                        view_copy(&search->task->talk.arena, view_of_string(problem)), true);
        part->has_failed = true;
    }
}

static bool must_end(const struct search *search)
{
    return search->out_of_memory || *search->task->call->route.stopping;
}

/* A slice that has searched nothing would be repeated just as it is, so it waits longer. */
static void read_round(struct search *search, struct topic_reader *reader, uint32_t count)
{
    int64_t window_end_ms = INT64_MAX;
    while (!must_end(search)) {
        struct topic_reader_event event = topic_reader_next(reader, WAIT_MS);
        if (event.partition != NULL) take_event(search, &event);
        if (!search->has_moved) search->has_moved = topic_reader_progress(reader).offsets_done > 0;
        if (event.kind == READER_END) return;
        if (event.kind == READER_STEP) pace(search);
        if (search->is_in_debt && search->has_moved) return;
        for (uint32_t i = 0; event.partition == NULL && i < count; i++)
            if (search->lagging[i]->reading != NULL) stop_if_unwanted(search, search->lagging[i]);
        int64_t now_ms = clock_now_ms();
        if (search->has_moved) window_end_ms = MIN(window_end_ms, now_ms + WINDOW_MS);
        int64_t end_ms = search->earlier ? window_end_ms : search->deadline_ms;
        if (now_ms >= (search->has_moved ? end_ms : search->started_ms + SILENCE_MS)) return;
    }
}

static void run_round(struct search *search, uint32_t count)
{
    int64_t began_ms = clock_now_ms();
    search->uncommitted_round = is_unstable(search, search->lagging[0]->position);
    /* Without a filter, the first few records of each partition are enough. */
    int32_t partition_bytes = MAX(FETCH_BYTES / (int32_t)count, PARTITION_BYTES_MIN);
    struct topic_reader_options options = {
        .filter = search->filter,
        .from_ms = search->cursor.from_ms,
        .until_ms = search->cursor.until_ms,
        .uncommitted = search->uncommitted_round,
        .shows_aborted = search->cursor.uncommitted && !search->uncommitted_round,
        .by_time = !search->earlier,
        .fetch_bytes = FETCH_BYTES,
        .partition_bytes = search->filter == NULL ? partition_bytes : 0,
    };
    struct topic_reader *reader = topic_reader_new(&search->task->talk, &options);
    search->out_of_memory = reader == NULL;
    for (uint32_t i = 0; i < count && !search->out_of_memory; i++)
        if (is_unstable(search, search->lagging[i]->position) == search->uncommitted_round)
            search->out_of_memory = !add_to_round(search, reader, search->lagging[i]);
    if (reader == NULL) return;
    read_round(search, reader, count);
    end_round(search, reader, clock_now_ms() - began_ms);
    topic_reader_free(reader);
}

/* The reader would wait for a leader, and so hold back the other partitions' matches. */
static void skip_unavailable(struct search *search)
{
    for (uint32_t i = 0; i < search->cursor.count; i++) {
        struct part *part = &search->parts[i];
        part->has_failed = part->position->problem.size > 0;
        if (part->has_failed || !web_cursor_has_more(part->position, search->earlier)) continue;
        const partition_metadata *found = talk_find_partition(
            &search->task->talk, search->cursor.topic, part->position->partition);
        part->has_failed = found == NULL || found->leader_id < 0;
        if (part->has_failed) web_cursor_fail(part->position, VIEW("it has no leader"), true);
    }
}

/* ---- the response ---------------------------------------------------------------------------- */

static void put_matches(struct search *search, struct json_writer *writer)
{
    static const char *const transactions[] = {[WEB_MATCH_ABORTED] = "aborted",
                                               [WEB_MATCH_UNDECIDED] = "undecided"};
    struct web_matches *matches = &search->matches;
    uint32_t counts[WEB_MATCH_UNDECODABLE + 1] = {0};
    web_schemas_start_clock(&search->schemas);
    JSON_PUT(writer, JSON_ARRAY("records"));
    for (struct web_queue *queue; writer->out->size_bytes < RESPONSE_BYTES &&
                                  (queue = web_matches_nearest(matches)) != NULL;) {
        struct web_match *match = web_queue_first(queue);
        counts[match->kind]++;
        if (matches->keeps_bytes && match->kind != WEB_MATCH_UNDECODABLE)
            web_record_put(writer, search->whole ? NULL : &search->schemas,
                           search->cursor.positions[queue - matches->queues].partition,
                           &match->record, transactions[match->kind]);
        web_matches_remove(matches, match);
    }
    uint32_t uncommitted = counts[WEB_MATCH_ABORTED] + counts[WEB_MATCH_UNDECIDED];
    JSON_PUT(writer, JSON_END, JSON_UINT("matches", counts[WEB_MATCH_COMMITTED] + uncommitted),
             JSON_UINT("uncommitted", uncommitted),
             JSON_UINT("undecoded", counts[WEB_MATCH_UNDECODABLE]),
             JSON_TEXT("undecodedReason", search->schemas.first_problem.text));
}

/* The next call begins with the nearest match that this one has dropped. */
static void rewind_to_dropped(const struct search *search, const struct part *part)
{
    struct web_position *position = part->position;
    const struct web_queue *queue = part->queue;
    if (!queue->has_dropped || (search->earlier && queue->dropped_offset < position->low)) return;
    if (search->earlier) {
        position->low = queue->dropped_offset + 1;
        position->low_ms = queue->dropped_ms;
        position->start = MIN(position->start, position->low);
        position->window = 0;
    } else {
        position->high = queue->dropped_offset;
        position->high_ms = queue->dropped_ms;
    }
    position->failures = 0;
    position->problem = VIEW_EMPTY;
}

static void respond(struct search *search)
{
    struct json_writer *writer = &search->task->result;
    bool more = false;
    bool pauses = search->task->call->web->search_refused_ms >= search->started_ms;
    JSON_PUT(writer, JSON_OBJECT(NULL));
    put_matches(search, writer);
    web_matches_drop_all(&search->matches);
    web_schemas_put_texts(&search->schemas, writer);
    for (uint32_t i = 0; i < search->cursor.count; i++) {
        const struct web_position *position = search->parts[i].position;
        rewind_to_dropped(search, &search->parts[i]);
        if (!web_cursor_has_more(position, search->earlier)) continue;
        more |= is_wanted_by_page(search, edge_ms(search, position));
        pauses |= position->problem.size > 0;
    }
    search->cursor.is_long = more && clock_now_ms() >= search->deadline_ms;
    web_cursor_put(&search->cursor, writer);
    JSON_PUT(writer, JSON_BOOL("more", more), JSON_INT("pauseMs", more && pauses ? PAUSE_MS : 0),
             JSON_BOOL("recreated", search->cursor.recreated), JSON_UINT("bytes", search->bytes),
             JSON_UINT("deleted", search->deleted));
}

/* ---- a slice --------------------------------------------------------------------------------- */

static const char *check_size(const struct record_filter *filter, bool is_regex)
{
    uint32_t most = is_regex ? REGEX_INSTRUCTIONS_MAX : TEXT_INSTRUCTIONS_MAX;
    if (record_filter_instructions(filter) <= most) return NULL;
    return is_regex
               ? "the regular expression is too large for the console; use smaller repeat counts and character classes, or dohle consume --regex --grep"
               : "the text is too long for the console; search for a part of it, or use dohle consume --grep";
}

static bool open_filter(struct search *search)
{
    static const struct {
        const char *name, *label;
        enum record_filter_kind kind;
    } kinds[] = {
        {"contains", "Contains",   FILTER_TEXT  },
        {"key",      "Key",        FILTER_KEY   },
        {"header",   "Header",     FILTER_HEADER},
        {"field",    "JSON field", FILTER_FIELD },
    };
    struct web_call *call = search->task->call;
    struct record_filter_decoder decoder = {web_schemas_decode_for_filter, &search->schemas,
                                            .has_readable = true};
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        bool is_text = kinds[i].kind == FILTER_TEXT;
        struct record_filter_condition condition = {kinds[i].kind, .ignores_case = is_text,
                                                    .is_regex =
                                                        is_text && web_flag(call->input, "regex")};
        const char *problem = web_record_field(call, call->input, kinds[i].name, &condition.text);
        if (problem == NULL && condition.text.size == 0) continue;
        if (search->filter == NULL) search->filter = record_filter_new(&call->http->mem, &decoder);
        if (search->filter == NULL) problem = "out of memory";
        if (problem == NULL) problem = record_filter_add(search->filter, &condition);
        if (problem == NULL && is_text) problem = check_size(search->filter, condition.is_regex);
        if (problem == NULL) continue;
        talk_report(&search->task->talk, TALK_ERROR, "%s: %s", kinds[i].label, problem);
        return false;
    }
    return true;
}

static bool open_parts(struct search *search)
{
    struct talk *talk = &search->task->talk;
    struct json_object *input = search->task->call->input;
    uint32_t count = search->cursor.count;
    int64_t limit = web_integer(input, "limit", LIMIT_MAX);
    search->parts = talk_get(talk, count * sizeof(*search->parts));
    search->lagging = (struct part **)talk_get(talk, count * sizeof(*search->lagging));
    struct web_queue *queues = talk_get(talk, count * sizeof(*queues));
    if (search->parts == NULL || search->lagging == NULL || queues == NULL) return false;
    for (uint32_t i = 0; i < count; i++) {
        list_init(&queues[i].matches);
        search->parts[i] = (struct part){&search->cursor.positions[i], .queue = &queues[i]};
    }
    search->matches = (struct web_matches){talk->mem,
                                           queues,
                                           count,
                                           .earlier = search->earlier,
                                           .keeps_bytes = !web_flag(input, "count"),
                                           .limit = (uint32_t)MIN(MAX(limit, 1), LIMIT_MAX)};
    if (!search->matches.keeps_bytes) search->matches.limit = INT32_MAX;
    return true;
}

static bool read_slice(struct search *search)
{
    pace(search);
    if (!open_filter(search) || !web_cursor_open(search->task, &search->cursor) ||
        !open_parts(search))
        return false;
    search->started_ms = clock_now_ms();
    search->deadline_ms = search->started_ms + SLICE_MS;
    skip_unavailable(search);
    for (uint32_t count; !must_end(search) && (count = find_lagging(search)) > 0;) {
        run_round(search, count);
        if (search->is_in_debt || clock_now_ms() >= search->deadline_ms) break;
    }
    if (must_end(search)) {
        talk_report(&search->task->talk, TALK_ERROR, "%s",
                    search->out_of_memory
                        ? "the records need more memory than a search has; use dohle consume"
                        : "this node is shutting down; try again");
        return false;
    }
    respond(search);
    return true;
}

static bool run_slice(struct task *task)
{
    struct json_object *input = task->call->input;
    uint64_t cpus = capacity_available().cpus;
    struct search search = {.task = task,
                            .earlier = view_is(web_text(input, "direction"), "earlier"),
                            .whole = web_flag(input, "whole"),
                            .only_committed = web_flag(input, "onlyCommitted"),
                            .has_cutoff = json_object_object_get(input, "cutoffMs") != NULL,
                            .cutoff_ms = web_integer(input, "cutoffMs", 0),
                            .share_millicores = (int64_t)MIN(cpus, 2UL * CORES_MAX) * 500,
                            .cpu_us = clock_us(CLOCK_THREAD_CPUTIME_ID)};
    platform_thread_lower_priority(NICE_STEPS);
    web_schemas_begin(&search.schemas, task->call, web_text(input, "topic"));
    bool done = read_slice(&search);
    web_matches_drop_all(&search.matches);
    web_schemas_end(&search.schemas);
    record_filter_free(search.filter);
    charge(&search);
    return done;
}

/* A search that is turned away has no cursor in its response. The others then pause between their
 * slices, so that it gets its turn. */
bool web_task_search(struct task *task)
{
    struct web *web = task->call->web;
    int is_long = web_flag(json_object_object_get(task->call->input, "cursor"), "long");
    int running = ++web->search_count;
    int long_running = web->long_search_count += is_long;
    bool done = true;
    if (running <= SEARCHES_MAX && (!is_long || long_running <= LONG_SEARCHES_MAX) &&
        debt_ms(web) <= SLICE_MS) {
        done = run_slice(task);
    } else {
        web->search_refused_ms = clock_now_ms();
        JSON_ELEMENT(&task->result, JSON_INT("pauseMs", PAUSE_MS / 2));
    }
    web->long_search_count -= is_long;
    web->search_count--;
    return done;
}
