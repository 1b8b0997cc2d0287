/* tier_check.c - `dohle tier check`: compares the store with a running cluster's remote metadata.
 *
 * The metadata is read before and after the store. A segment must be intact only if it is finished
 * both times. An object is judged by the second reading: since a copy is recorded before it starts,
 * no upload in progress can look like an orphan. */
#include "cli/tier/check_compare.h"
#include "cli/tier/check_coverage.h"
#include "text/json_writer.h"
#include "text/view_text.h"
#include "tier/marker.h"

enum finding { MISSING, DAMAGED, ORPHANED, UNKNOWN, FINDINGS };

static const char *const finding_names[] = {"missing", "damaged", "orphaned", "unknown"};

/* An object that was not expected when it was listed. */
struct extra {
    struct extra *next;
    uint64_t size_bytes;
    enum finding kind; /* FINDINGS: it is in use. */
    const char *reason;
    bool has_batches;
    char key[];
};

struct check {
    struct cli *cli;
    struct session session;
    struct catalog catalog;
    struct check_coverage coverage;
    const char *topic; /* NULL: all. */
    bool json;
    struct json_writer writer; /* With `json`. */
    struct extra *extras, **last_extra;
    uint64_t segments, objects, object_bytes, deleted;
    uint64_t absent_segments; /* Those of `segments` without any object. */
    uint64_t counts[FINDINGS];
    /* The intact segments of the partition that was judged last. */
    const struct catalog_partition *judged;
    const struct remote_segment **copies;
    uint32_t copy_count;
    /* The object that was compared last, and the result. */
    char compared_key[IO_OBJECT_KEY_BYTES];
    int64_t compared_needed;
};

static bool is_chosen(const struct check *c, struct view topic)
{
    return c->topic == NULL || view_is(topic, c->topic);
}

/* ---- reading --------------------------------------------------------------------------------- */

static enum cli_exit read_catalog(struct check *c)
{
    struct talk talk;
    enum cli_exit code = talk_open(c->cli, &talk);
    if (code == CLI_OK && !catalog_read(&c->catalog, &talk)) code = CLI_FAILED;
    if (code == CLI_OK && c->topic != NULL) {
        const struct catalog_partition *p = c->catalog.first;
        while (p != NULL && !is_chosen(c, p->name.topic))
            p = p->next;
        if (p == NULL && talk_topic(&talk, c->topic) == NULL) code = CLI_FAILED;
    }
    talk_close(&talk);
    return code;
}

static enum cli_exit read_coverage(struct check *c)
{
    struct talk talk;
    enum cli_exit code = talk_open(c->cli, &talk);
    if (code == CLI_OK && !check_coverage_read(&c->coverage, &c->catalog, &talk, c->topic))
        code = CLI_FAILED;
    talk_close(&talk);
    return code;
}

/* Also parses the key of an unfinished upload to a directory, and sets `*temporary` for it. */
static bool parse_key(const struct check *c,
                      const char *key,
                      char room[IO_OBJECT_KEY_BYTES],
                      struct tier_parsed_key *out,
                      bool *temporary)
{
    (void)snprintf(room, IO_OBJECT_KEY_BYTES, "%s", key);
    char *suffix = strrchr(room, '.');
    *temporary = suffix != NULL &&
                 strncmp(suffix, IO_OBJECT_UPLOAD_SUFFIX, strlen(IO_OBJECT_UPLOAD_SUFFIX)) == 0;
    if (*temporary) *suffix = '\0';
    return tier_format_parse_key(c->session.store.format, room, out);
}

static bool is_key_of(const struct check *c,
                      const struct catalog_segment *s,
                      enum tier_object object,
                      const char *key)
{
    char own[IO_OBJECT_KEY_BYTES];
    tier_format_key(c->session.store.format, &s->partition->name, &s->segment, object, own);
    return strcmp(own, key) == 0;
}

static bool note_object(void *context, const struct io_object_entry *entry)
{
    struct check *c = context;
    struct tier_parsed_key parsed;
    char room[IO_OBJECT_KEY_BYTES];
    bool temporary, valid = parse_key(c, entry->key, room, &parsed, &temporary);
    if (c->topic != NULL && !(valid && is_chosen(c, parsed.partition.topic))) return true;
    if (tier_marker_is_key(c->session.store.format, entry->key)) return true;
    c->objects++;
    c->object_bytes += entry->size_bytes;
    struct catalog_segment *s = valid ? catalog_segment(&c->catalog, parsed.segment_id) : NULL;
    if (s != NULL && s->expected && is_key_of(c, s, parsed.object, entry->key)) {
        s->found |= 1u << parsed.object;
        return true;
    }
    size_t key_size = strlen(entry->key) + 1;
    struct extra *extra = arena_get(&c->session.arena, sizeof(*extra) + key_size);
    if (extra == NULL) {
        (void)cli_fail(c->cli, CLI_FAILED, "out of memory");
        return false;
    }
    extra->size_bytes = entry->size_bytes;
    memcpy(extra->key, entry->key, key_size);
    *c->last_extra = extra;
    c->last_extra = &extra->next;
    return true;
}

/* A bit for each object that the segment needs and the listing lacks. */
static uint32_t missing_objects(const struct check *c, const struct catalog_segment *s)
{
    uint32_t needed = 0;
    for (uint32_t object = 0; object < TIER_OBJECT_COUNT; object++)
        if (tier_format_has(c->session.store.format, object) &&
            object != TIER_OBJECT_FIRST_INDEX + TIER_INDEX_TXN)
            needed |= 1u << object;
    return needed & ~s->found;
}

static enum tier_result read_segment(struct session *session, struct tier_ref ref)
{
    enum tier_result result = TIER_OK;
    for (uint32_t index = 0; index < TIER_INDEX_COUNT && result == TIER_OK; index++) {
        struct tier_bytes bytes;
        result = session_index(session, ref, index, &bytes);
        if (result == TIER_OK) buf_release(bytes.buf);
    }
    for (int64_t offset = ref.segment->offset_first;
         result == TIER_OK && offset < ref.segment->offset_end;) {
        struct tier_batches batches;
        result = session_read(session, ref, offset, &batches);
        if (result != TIER_OK || batches.data.buf == NULL) break;
        buf_release(batches.data.buf);
        offset = batches.offset_next;
    }
    return result;
}

/* Verifies the partition's segments that have offsets from `first` to `end`. */
static enum cli_exit verify_segments(struct check *c,
                                     const struct catalog_partition *p,
                                     int64_t first,
                                     int64_t end)
{
    struct session *session = &c->session;
    for (struct catalog_segment *s = p->first; s != NULL; s = s->next) {
        if (!s->expected || s->verified || missing_objects(c, s) != 0 ||
            s->segment.offset_end <= first || s->segment.offset_first >= end)
            continue;
        enum tier_result result = read_segment(session, (struct tier_ref){&p->name, &s->segment});
        s->verified = true;
        if (result == TIER_OK) continue;
        const char *error = tier_cache_error(session->cache);
        if (result != TIER_E_DAMAGED && result != TIER_E_MISSING)
            return (enum cli_exit)cli_fail(c->cli, CLI_FAILED, "could not check a segment: %s",
                                           error);
        s->damage = view_string(view_format(&session->arena, "%s", error));
        if (session->arena.failed)
            return (enum cli_exit)cli_fail(c->cli, CLI_FAILED, "out of memory");
    }
    return CLI_OK;
}

/* --quick downloads only the segments on which a deletion could rely. */
static enum cli_exit verify_copies_of_extras(struct check *c)
{
    enum cli_exit code = CLI_OK;
    for (const struct extra *extra = c->extras; extra != NULL && code == CLI_OK;
         extra = extra->next) {
        struct tier_parsed_key parsed;
        char room[IO_OBJECT_KEY_BYTES];
        bool temporary;
        const struct catalog_segment *s = parse_key(c, extra->key, room, &parsed, &temporary)
                                              ? catalog_segment(&c->catalog, parsed.segment_id)
                                              : NULL;
        if (s != NULL && (s->deleted_before || s->expected))
            code = verify_segments(c, s->partition, s->segment.offset_first, s->segment.offset_end);
    }
    return code;
}

/* ---- orphans --------------------------------------------------------------------------------- */

static bool is_intact(const struct check *c, const struct catalog_segment *s)
{
    return s->expected && s->segment.state == REMOTE_COPY_FINISHED && s->damage == NULL &&
           missing_objects(c, s) == 0;
}

static struct remote_orphan_query query_for(struct check *c,
                                            const struct catalog_partition *partition,
                                            const struct remote_segment *segment,
                                            enum remote_orphan_kind kind)
{
    if (c->judged != partition) {
        size_t count = 1;
        for (const struct catalog_segment *s = partition->first; s != NULL; s = s->next)
            count++;
        c->judged = partition;
        c->copies = arena_get(&c->session.arena, count * sizeof(void *));
        c->copy_count = 0;
        for (const struct catalog_segment *s = partition->first; s != NULL; s = s->next)
            if (c->copies != NULL && is_intact(c, s)) c->copies[c->copy_count++] = &s->segment;
    }
    return (struct remote_orphan_query){segment, kind, partition->log_start, c->copies,
                                        .copy_count = c->copy_count};
}

/* A segment's indexes and manifest follow its batches. */
static int64_t needed_of_unrecorded(struct check *c,
                                    const struct catalog_partition *partition,
                                    const struct tier_parsed_key *parsed,
                                    const struct extra *extra)
{
    struct remote_segment segment = {.id = parsed->segment_id,
                                     .offset_first = parsed->offset_first,
                                     .custom_metadata = VIEW_NULL};
    struct remote_orphan_query query = query_for(c, partition, &segment, REMOTE_ORPHAN_UNRECORDED);
    char key[IO_OBJECT_KEY_BYTES];
    tier_format_key(c->session.store.format, &parsed->partition, &segment, TIER_OBJECT_LOG, key);
    if (extra->has_batches) (void)snprintf(key, sizeof(key), "%s", extra->key);
    if (strcmp(key, c->compared_key) != 0)
        c->compared_needed = check_compare_segment(&c->session, &partition->name, key, &query);
    memcpy(c->compared_key, key, sizeof(key));
    return c->compared_needed;
}

static void conclude(struct check *c, struct extra *extra, const char *origin, int64_t needed)
{
    extra->kind = needed == REMOTE_ORPHAN_NONE ? ORPHANED : UNKNOWN;
    extra->reason = extra->kind == ORPHANED
                        ? origin
                        : view_string(view_format(
                              &c->session.arena,
                              "%s, but it may be the only copy of records from offset %lld on",
                              origin, (long long)needed));
}

/* What the metadata cannot account for may belong to another cluster, or be the only copy after
 * metadata was lost. */
static void judge(struct check *c, struct extra *extra)
{
    struct tier_parsed_key parsed;
    char room[IO_OBJECT_KEY_BYTES];
    bool temporary;
    extra->kind = UNKNOWN;
    extra->reason = "it is not part of a segment";
    if (!parse_key(c, extra->key, room, &parsed, &temporary)) return;
    extra->has_batches = parsed.object == TIER_OBJECT_LOG;
    const struct catalog_partition *partition = catalog_partition(&c->catalog, &parsed.partition);
    const struct catalog_segment *s = catalog_segment(&c->catalog, parsed.segment_id);
    if (partition == NULL) {
        extra->reason = "this cluster has no remote metadata for its partition";
    } else if (s == NULL && cli_has(c->cli, "quick")) {
        extra->reason =
            "its segment was never recorded, and --quick cannot tell whether it is needed";
    } else if (s == NULL) {
        conclude(c, extra, "its segment was never recorded",
                 needed_of_unrecorded(c, partition, &parsed, extra));
        if (extra->kind == ORPHANED)
            extra->reason = "its segment was never recorded, and others have the same records";
    } else if (!is_key_of(c, s, parsed.object, room)) {
        extra->reason = "its segment is recorded with another key";
    } else if (s->deleted_before) {
        struct remote_orphan_query query =
            query_for(c, partition, &s->segment, REMOTE_ORPHAN_DELETED);
        /* The log start offset follows a wrong deletion too. */
        if (!s->deletion_stamped && !partition->fence.topic_deleted) query.log_start = 0;
        conclude(c, extra, "its segment was deleted", remote_orphan_needed_offset(&query));
    } else if (temporary && s->expected && s->segment.state == REMOTE_COPY_FINISHED) {
        conclude(c, extra, "its upload was interrupted",
                 is_intact(c, s) ? REMOTE_ORPHAN_NONE : s->segment.offset_first);
    } else {
        extra->kind = FINDINGS;
    }
}

static enum cli_exit delete_orphans(struct check *c)
{
    struct session *session = &c->session;
    bool versioned = false;
    if (c->counts[ORPHANED] == 0 || !cli_has(c->cli, "delete-orphans")) return CLI_OK;
    if (!c->json && cli_flush(c->cli) != CLI_OK) return CLI_FAILED;
    enum cli_exit code = cli_confirm(c->cli, "Delete the orphaned objects?");
    /* The batches go last, since a repeated run judges the other objects by them. */
    for (int batches = 0; batches <= 1 && code == CLI_OK; batches++) {
        for (const struct extra *extra = c->extras; extra != NULL; extra = extra->next) {
            if (extra->kind != ORPHANED || extra->has_batches != batches) continue;
            io_object_delete(session->store.objects, &session->op, extra->key);
            if (session_wait(session, 0) < 0)
                return (enum cli_exit)cli_fail(c->cli, CLI_FAILED, "could not delete an orphan: %s",
                                               session->op.error);
            versioned = versioned || session->op.version_kept;
            c->deleted++;
        }
    }
    if (versioned)
        cli_warn(
            c->cli,
            "the bucket is versioned, so it keeps the deleted objects until a lifecycle rule expires noncurrent versions");
    return code;
}

/* ---- findings -------------------------------------------------------------------------------- */

static void report(struct check *c, enum finding kind, const char *subject, const char *detail)
{
    struct out *out = &c->cli->out;
    c->counts[kind]++;
    if (c->json) {
        JSON_ELEMENT(&c->writer, JSON_TEXT("kind", finding_names[kind]), JSON_TEXT("key", subject),
                     JSON_TEXT("detail", detail));
        return;
    }
    out_format(out, "%-9s ", finding_names[kind]);
    out_escaped(out, view_of_string(subject));
    out_text(out, ": ");
    out_escaped(out, view_of_string(detail));
    out_char(out, '\n');
}

static void report_segment(struct check *c, const struct catalog_segment *s)
{
    const struct remote_partition *name = &s->partition->name;
    char key[IO_OBJECT_KEY_BYTES], detail[TIER_ERROR_BYTES + 400];
    (void)snprintf(detail, sizeof(detail), "offsets %lld to %lld of %.*s-%d%s%s",
                   (long long)s->segment.offset_first, (long long)s->segment.offset_end - 1,
                   (int)MIN(name->topic.size, 249u), (const char *)name->topic.data,
                   name->partition, s->damage == NULL ? "" : ": ",
                   s->damage == NULL ? "" : s->damage);
    c->segments++;
    if (s->found == 0) c->absent_segments++;
    enum tier_object damaged = TIER_OBJECT_LOG;
    for (uint32_t object = 0; object < TIER_OBJECT_COUNT; object++) {
        if (!tier_format_has(c->session.store.format, object)) continue;
        tier_format_key(c->session.store.format, name, &s->segment, object, key);
        if ((missing_objects(c, s) >> object & 1) != 0) report(c, MISSING, key, detail);
        if (s->damage != NULL && strstr(s->damage, key) != NULL) damaged = object;
    }
    tier_format_key(c->session.store.format, name, &s->segment, damaged, key);
    if (s->damage != NULL) report(c, DAMAGED, key, detail);
}

static void report_gap(struct check *c, const struct check_gap *gap)
{
    char name[300], detail[160];
    (void)snprintf(name, sizeof(name), "%.*s-%d", VIEW_ARG(gap->topic), gap->partition);
    (void)snprintf(detail, sizeof(detail),
                   "offsets %lld to %lld cannot be read: " REMOTE_METADATA_TOPIC
                   " has no segment for them",
                   (long long)gap->offset_first, (long long)gap->offset_end - 1);
    report(c, MISSING, name, detail);
}

static void print_summary(struct check *c)
{
    struct out *out = &c->cli->out;
    const char *const names[] = {"segments", "objects",  "bytes",   "missing",
                                 "damaged",  "orphaned", "unknown", "deleted"};
    const uint64_t values[] = {c->segments,        c->objects,         c->object_bytes,
                               c->counts[MISSING], c->counts[DAMAGED], c->counts[ORPHANED],
                               c->counts[UNKNOWN], c->deleted};
    if (c->json) JSON_PUT(&c->writer, JSON_END);
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (c->json)
            JSON_PUT(&c->writer, JSON_UINT(names[i], values[i]));
        else
            out_format(out, "%s%s: %llu", i > 0 ? ", " : "", names[i],
                       (unsigned long long)values[i]);
    }
    json_writer_end_line(&c->writer);
}

static enum cli_exit report_all(struct check *c)
{
    for (struct extra *extra = c->extras; extra != NULL; extra = extra->next)
        judge(c, extra);
    if (c->session.arena.failed)
        return (enum cli_exit)cli_fail(c->cli, CLI_FAILED, "out of memory");
    c->writer = (struct json_writer){.out = &c->cli->out};
    if (c->json) JSON_PUT(&c->writer, JSON_OBJECT(NULL), JSON_ARRAY("findings"));
    for (const struct check_gap *gap = c->coverage.gaps; gap != NULL; gap = gap->next)
        report_gap(c, gap);
    for (const struct catalog_partition *p = c->catalog.first; p != NULL; p = p->next)
        for (const struct catalog_segment *s = p->first; s != NULL; s = s->next)
            if (s->expected && s->segment.state == REMOTE_COPY_FINISHED) report_segment(c, s);
    for (const struct extra *extra = c->extras; extra != NULL; extra = extra->next)
        if (extra->kind != FINDINGS) report(c, extra->kind, extra->key, extra->reason);
    if (c->catalog.invalid_records > 0)
        cli_warn(c->cli, "skipped %llu invalid records of " REMOTE_METADATA_TOPIC,
                 (unsigned long long)c->catalog.invalid_records);
    if (c->segments > 0 && c->absent_segments == c->segments && cli_flush(c->cli) == CLI_OK)
        cli_warn(
            c->cli,
            "the store has none of these segments; before you give up any offsets, check that its volume is mounted and that the bucket and prefix are right");
    enum cli_exit code = delete_orphans(c);
    print_summary(c);
    if (c->catalog.position_count == 0 && c->objects > 0 && cli_flush(c->cli) == CLI_OK)
        return (enum cli_exit)cli_fail(
            c->cli, CLI_FAILED,
            "nothing was checked, because this cluster has no topic " REMOTE_METADATA_TOPIC
            "; give -b with a broker of the cluster that uses the store");
    bool clean = c->counts[MISSING] + c->counts[DAMAGED] == 0 &&
                 c->counts[ORPHANED] == c->deleted && !c->coverage.incomplete;
    return code == CLI_OK && !clean ? CLI_FAILED : code;
}

static enum cli_exit check_all(struct check *c)
{
    enum cli_exit code = read_catalog(c);
    if (code != CLI_OK) return code;
    for (struct catalog_partition *p = c->catalog.first; p != NULL; p = p->next) {
        for (struct catalog_segment *s = p->first; s != NULL; s = s->next) {
            s->expected = s->segment.state == REMOTE_COPY_FINISHED && is_chosen(c, p->name.topic);
            s->deleted_before = s->segment.state == REMOTE_DELETE_FINISHED;
        }
    }
    if (!session_list(&c->session, c->topic == NULL ? "" : c->topic, note_object, c))
        return CLI_FAILED;
    bool quick = cli_has(c->cli, "quick");
    for (struct catalog_partition *p = c->catalog.first; p != NULL && !quick && code == CLI_OK;
         p = p->next)
        code = verify_segments(c, p, 0, INT64_MAX);
    if (quick && cli_has(c->cli, "delete-orphans")) code = verify_copies_of_extras(c);
    if (code == CLI_OK) code = read_coverage(c);
    return code == CLI_OK ? report_all(c) : code;
}

static int run(struct cli *cli)
{
    struct check c = {.cli = cli,
                      .topic = cli->word_count > 0 ? cli->words[0] : NULL,
                      .json = cli_has(cli, "json"),
                      .last_extra = &c.extras};
    enum cli_exit code = session_open_patient(cli, &c.session);
    catalog_init(&c.catalog, &c.session.arena);
    if (code == CLI_OK) code = check_all(&c);
    catalog_free(&c.catalog);
    session_close(&c.session);
    return (int)code;
}

static const struct cli_option options[] = {
    SESSION_OPTIONS,
    CLI_FLAG("quick", 0, "Only compare the keys; download nothing, except to justify a deletion."),
    CLI_FLAG("delete-orphans", 0, "Delete the orphaned objects."),
    CLI_FLAG("yes", 'y', "Do not ask before deleting."),
    SESSION_RETRY_OPTION,
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_tier_check;
const struct cli_command command_tier_check = {
    .name = "tier check",
    .summary = "list missing, damaged and orphaned objects of tiered storage",
    .arguments = "[TOPIC] --config FILE|--tier URL [--quick] [--delete-orphans [--yes]]",
    .about =
        "Compares the store with the topic __remote_log_metadata of a running cluster, and "
        "downloads and verifies every segment. An object is an orphan only if each of its offsets was deleted or has a verified copy. Other objects that the cluster's metadata cannot "
        "account for are listed as unknown, and are never deleted.\n\n"
        "The exit code is 1 if an object is missing or damaged, if offsets have no segment, if a tiered partition is offline, if an orphan remains, or if the store has objects and the cluster has no remote metadata.",
    .options = options,
    .words_max = 1,
    .run = run,
    .examples = "dohle tier check events --config server.properties",
};
