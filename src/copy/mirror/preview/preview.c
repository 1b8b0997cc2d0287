/* preview.c - the topics and groups of preview.h. */
#include "copy/mirror/preview/preview.h"

#include <stdarg.h>

#include "admin/message.h"
#include "admin/zookeeper_mode.h"
#include "copy/cluster/capabilities.h"
#include "copy/cluster/capture.h"
#include "copy/cluster/hidden_topics.h"
#include "copy/mirror/preview/preview_parts.h"
#include "copy/mirror/probe.h"
#include "copy/mirror/standby/takeover.h"
#include "copy/restore/restore.h"
#include "text/view_text.h"

void preview_add(struct preview *preview, const char *format, ...)
{
    struct arena *arena = &preview->mirror->arena;
    char text[MESSAGE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    message_format(text, format, arguments);
    va_end(arguments);
    *BACKUP_ADD(arena, preview->lines) = view_string(backup_copy(arena, view_of_string(text)));
}

/* ---- topics ---------------------------------------------------------------------------------- */

static void add_configs(struct preview *preview, const struct backup_topic *topic)
{
    backup_foreach (config, topic->configs)
        if (!restore_config_applies(config))
            preview_add(
                preview, "topic %.*s: %.*s=%.*s %s", VIEW_ARG(topic->name), VIEW_ARG(config->name),
                VIEW_ARG(config->value),
                view_is(config->name, "message.timestamp.difference.max.ms")
                    ? "becomes message.timestamp.before.max.ms and message.timestamp.after.max.ms"
                    : "is left out");
}

/* From Kafka 3.0 on, a broker may ignore the config, but the old messages stay in the log. */
static void add_format(void *context, struct backup_topic *topic, const topic_configs *configs)
{
    struct view format = brokers_config(configs, VIEW("message.format.version"));
    struct view rest = format;
    if (view_skip(&rest, "0.8") || view_skip(&rest, "0.9") || view_skip(&rest, "0.10"))
        preview_add(
            context,
            "topic %.*s: messages of format %.*s are stored uncompressed, so they may need more disk space",
            VIEW_ARG(topic->name), VIEW_ARG(format));
}

static enum copy_result add_topics(struct preview *preview)
{
    struct mirror *mirror = preview->mirror;
    backup_foreach (topic, mirror->topics) {
        if (topic->state != MIRROR_NEW && topic->state != MIRROR_FOLLOWING) continue;
        add_configs(preview, topic->source);
        enum copy_result result = mirror_validate_topic(mirror, topic);
        if (result == COPY_RETRY) return result;
        if (result == COPY_OK) continue;
        preview_add(preview, "topic %.*s: this cluster refuses %s", VIEW_ARG(topic->name),
                    topic->local == NULL ? "to create it" : "its configs");
        preview->has_obstacle = true;
    }
    preview_replicas(preview);
    return mirror_of_source(
        mirror, brokers_describe(&mirror->from, -1, &mirror->source, add_format, preview));
}

/* ---- consumers and transactions -------------------------------------------------------------- */

/* No request shows the offsets in ZooKeeper. Their consumers read topics without visible readers.
 */
static void add_unread(struct preview *preview, const struct offset_rows *rows)
{
    struct mirror *mirror = preview->mirror;
    const struct backup_state *source = &mirror->source;
    bool *is_read = backup_get(&mirror->arena, source->topics.count * sizeof(*is_read));
    preview_add(
        preview,
        "consumers: offsets in ZooKeeper are not visible, and are not copied; to list their groups, run `zookeeper-shell.sh %.*s ls /consumers`",
        VIEW_ARG(preview->zookeeper.size > 0 ? preview->zookeeper : VIEW("HOST:PORT")));
    backup_foreach (group, source->groups)
        backup_foreach (offset, group->offsets)
            is_read[backup_find_topic(source, offset->topic) - source->topics.items] = true;
    backup_foreach (row, *rows) {
        ptrdiff_t index = backup_find_topic(source, row->topic) - source->topics.items;
        if (is_read[index] || row->end <= 0) continue;
        is_read[index] = true;
        preview_add(
            preview,
            "topic %.*s: no copied group has offsets for it, so its consumers may keep theirs in ZooKeeper",
            VIEW_ARG(row->topic));
    }
}

/* Only a fetch shows that this user may read a topic. Beyond the end of the log, it gets no
 * records. */
static void check_reading(struct preview *preview, const struct offset_rows *rows)
{
    probe_list probes = {0};
    backup_foreach (row, *rows)
        if (row->partition == 0)
            *BACKUP_ADD(&preview->mirror->arena, probes) = (struct probe){
                PROBE_WANTED, row->topic, .offset = INT64_MAX, .may_be_deleted = true};
    preview->has_obstacle |= probe_all(&preview->mirror->from, &probes) == COPY_FAILED;
}

static enum copy_result add_readers_and_writers(struct preview *preview)
{
    struct mirror *mirror = preview->mirror;
    struct backup_state readable = {0};
    enum copy_result result = capture_group_offsets(&mirror->from, &mirror->arena, &mirror->source);
    if (result != COPY_OK) return result;
    backup_foreach (topic, mirror->source.topics)
        if (topic->problem == NULL) *BACKUP_ADD(&mirror->arena, readable.topics) = *topic;
    struct offset_rows rows = brokers_rows(&mirror->from, &readable);
    brokers_list_offsets(&mirror->from, &rows, OFFSETS_END);
    brokers_list_offsets(&mirror->from, &rows, OFFSETS_STABLE);
    result = brokers_check_rows(&mirror->from, &rows);
    if (result != COPY_OK) return result;
    backup_foreach (row, rows)
        if (row->stable < row->end)
            preview_add(
                preview,
                "topic %.*s: partition %d has an open transaction from offset %lld on, which must end before a promotion",
                VIEW_ARG(row->topic), row->partition, (long long)row->stable);
    check_reading(preview, &rows);
    if (zookeeper_mode(&mirror->from.talk) && !selection_skips(mirror->job, "groups"))
        add_unread(preview, &rows);
    return COPY_OK;
}

static enum copy_result add_hidden(struct preview *preview)
{
    struct mirror *mirror = preview->mirror;
    struct hidden hidden = {0};
    enum copy_result result = coverage_may_be_restricted(&mirror->from.talk)
                                  ? hidden_find(&mirror->from, HIDDEN_FROM_MIRROR, &hidden)
                                  : COPY_OK;
    if (hidden.topics) preview_add(preview, "topics: some may not be visible to this user");
    if (hidden.groups) preview_add(preview, "groups: some may not be visible to this user");
    preview->has_obstacle |= hidden.topics || hidden.groups;
    return mirror_of_source(mirror, result);
}

static enum copy_result find_all(void *context)
{
    struct preview *preview = context;
    struct mirror *mirror = preview->mirror;
    *preview = (struct preview){.mirror = mirror};
    enum copy_result result = mirror_survey(mirror);
    if (result == COPY_OK) result = takeover_check_mirror(mirror);
    if (result == COPY_OK) result = mirror_find_empty(mirror);
    if (result == COPY_OK) result = preview_access(preview);
    if (result == COPY_OK) result = mirror_find_denied(mirror);
    if (result == COPY_OK) result = preview_broker_configs(preview);
    if (result == COPY_OK) result = add_hidden(preview);
    if (result == COPY_OK) result = mirror_of_source(mirror, add_readers_and_writers(preview));
    return result == COPY_OK ? add_topics(preview) : result;
}

int preview_run(struct mirror *mirror)
{
    struct preview preview = {.mirror = mirror};
    struct copy_job *job = mirror->job;
    mirror->operation = MIRROR_DRY_RUN;
    mirror->to.only_validates = true;
    if (!brokers_retry(&mirror->to, find_all, &preview)) return JOB_FAILED;
    copy_print(job, "selected in the source: topics %u, groups %u", mirror->source.topics.count,
               mirror->source.groups.count);
    backup_foreach (line, preview.lines)
        copy_print(job, "%s", *line);
    copy_print(job, "not copied: " SELECTION_NEVER_COPIED);
    capabilities_print_not_visible(&mirror->from, COPY_OUTPUT);
    copy_print(job, "dry run: nothing was changed");
    if (mirror_count_problems(mirror) > 0) {
        mirror_print_problems(mirror);
        preview.has_obstacle = true;
    }
    const char *unmatched = selection_unmatched_topic(job, &mirror->source);
    if (unmatched != NULL)
        return copy_fail(job, "--topic %s matches no topic that can be copied", unmatched);
    return preview.has_obstacle ? copy_fail(job, "the mirror would not be complete") : JOB_OK;
}
