/* log_check_plan.c - prints the server's plan for a log (log/manager/preview.h). It decides
 * nothing. */
#include "cli/log/log_check.h"
#include "core/metadata/image.h"
#include "log/format/names.h"

#include <string.h>
#include <strings.h>

/* Whether the topic's own value of the config has this word, in any case. */
static bool config_has(const struct image_configs *configs, struct view name, const char *word)
{
    struct view value = configs == NULL ? VIEW_NULL : image_config(configs, name);
    for (size_t at = 0; at + strlen(word) <= value.size; at++)
        if (strncasecmp((const char *)value.data + at, word, strlen(word)) == 0) return true;
    return false;
}

void check_plan_prepare(struct check_partition *part,
                        struct check_directory *directory,
                        const char *name)
{
    struct log_preview *preview = &part->preview;
    struct dir_name parsed = names_parse(name);
    preview->folder = part->path;
    preview->name = directory->known ? name : "";
    if (!directory->known || parsed.kind != NAMES_PARTITION) return;
    const struct image *image = stored_isr_image(&directory->node.isr);
    const struct image_topic *topic = image == NULL ? NULL : image_topic(image, parsed.topic);
    const struct image_partition *state =
        topic == NULL ? NULL : image_partition(topic, parsed.partition);
    if (state == NULL) return;
    const struct image_configs *configs = image_configs(image, IMAGE_RESOURCE_TOPIC, parsed.topic);
    preview->replicated = state->counts[IMAGE_REPLICAS] > 1 ? LOG_FACT_YES : LOG_FACT_NO;
    if (config_has(configs, VIEW("cleanup.policy"), "compact")) preview->compacted = LOG_FACT_YES;
    if (config_has(configs, VIEW("remote.storage.enable"), "true"))
        preview->tiered = LOG_FACT_YES;
    else if (image_topic(image, VIEW("__remote_log_metadata")) == NULL)
        preview->tiered = LOG_FACT_NO; /* Otherwise it may have been tiered before. */
}

/* ---- problems -------------------------------------------------------------------------------- */

static const struct {
    const char *name, *text;
} places[] = {
    [LOG_LOSS_HOLE] = {"missing",         "are lost: a segment is missing or incomplete"     },
    [LOG_LOSS_CORRUPT] = {"corrupt",         "are corrupt or unreadable"                        },
    [LOG_LOSS_HEADER] = {"leader-epoch",    "have a wrong leader epoch"                        },
    [LOG_LOSS_HEAD] = {"head",            "are lost: the oldest segments are missing"        },
    [LOG_LOSS_TAIL] = {"tail",            "are lost: the log ends before them"               },
    [LOG_LOSS_CORRUPT_TAIL] = {"corrupt-tail",    "cannot be loaded"                                 },
    [LOG_LOSS_EPOCHS] = {"remote-epochs",
                       "cannot be found in tiered storage, and the partition will go offline"},
    [LOG_LOSS_SNAPSHOT] = {"remote-snapshot", "have lost their producer snapshot"                },
};

/* The server lists indexes without their records as an empty tail, wherever they are in the log. */
static bool stands_for_earlier_segments(const struct log_preview *preview,
                                        const struct log_loss *loss)
{
    const struct log_evidence *seen = &preview->seen;
    return loss->place == LOG_LOSS_TAIL && loss->start == loss->end && !seen->has_loss_marker &&
           seen->watermark <= loss->start && seen->lacking.end > 0 &&
           seen->lacking.end <= loss->start;
}

/* If the tail only proves that the oldest segments are lost, report that loss alone. */
static void merge_tail_into_head(struct log_preview *preview)
{
    struct log_loss *head = loss_list_find(&preview->losses, LOG_LOSS_HEAD);
    struct log_loss *tail = loss_list_find(&preview->losses, LOG_LOSS_TAIL);
    if (head == NULL || tail == NULL) return;
    bool in_head =
        stands_for_earlier_segments(preview, tail) && preview->seen.lacking.end <= head->end;
    if (!in_head && log_plan_remembered_head(&preview->seen, &preview->plan) == NULL) return;
    head->state = LOG_LOSS_CERTAIN;
    loss_list_remove(&preview->losses, tail);
}

static void report_loss(struct check_partition *part, const struct log_loss *loss)
{
    const struct log_preview *preview = &part->preview;
    if (loss->place == LOG_LOSS_TAIL && preview->seen.history == LOG_AFTER_SYNCED_CRASH &&
        preview->plan.action == LOG_ACTION_KEEP && preview->plan.end < preview->seen.watermark)
        check_problem(part,
                      "the log ends at offset %lld, below its high watermark %lld: acknowledged "
                      "records are lost; if this is a copy, include the hidden journal files",
                      (long long)preview->plan.end, (long long)preview->seen.watermark);
    else if (loss->start == loss->end && loss->place == LOG_LOSS_TAIL &&
             (preview->seen.lacks_segments || preview->seen.lacks_held_segments))
        check_problem(part, "records are lost: only their index entries are left");
    else if (loss->start == loss->end && loss->place == LOG_LOSS_TAIL)
        check_problem(part, "acknowledged records from offset %lld on may be lost",
                      (long long)loss->start);
    else if (loss->start == loss->end)
        check_problem(part, "the log is damaged at offset %lld",
                      (long long)(loss->place == LOG_LOSS_CORRUPT_TAIL ? preview->seen.stop.start
                                                                       : loss->start));
    else
        check_problem(part, "%soffsets %lld to %lld %s",
                      loss->place == LOG_LOSS_EPOCHS
                          ? "leader-epoch-checkpoint is missing or incomplete: "
                          : "",
                      (long long)loss->start, (long long)loss->end - 1, places[loss->place].text);
}

void check_plan_problems(struct check_partition *part,
                         const struct check_directory *directory,
                         bool reported)
{
    merge_tail_into_head(&part->preview);
    const struct log_preview *preview = &part->preview;
    for (uint32_t i = 0; i < preview->losses.count; i++) {
        const struct log_loss *loss = &preview->losses.items[i];
        bool has_bytes = loss->place == LOG_LOSS_CORRUPT || loss->place == LOG_LOSS_HEADER ||
                         loss->place == LOG_LOSS_CORRUPT_TAIL;
        /* A crash during retention explains a suspected head, and a journal a suspected tail. */
        bool explained = loss->state == LOG_LOSS_SUSPECTED &&
                         (loss->place == LOG_LOSS_HEAD || directory->needs_replay);
        if (!explained && !(has_bytes && reported)) report_loss(part, loss);
    }
    if (preview->lost_earlier)
        check_problem(
            part,
            "the partition has gone on without lost records; on the running cluster, `dohle repair %s %d` shows them, and how to accept the loss",
            part->topic, part->partition);
    if (!reported && preview->plan.action != LOG_ACTION_OFFLINE &&
        preview->seen.stop.kind != LOG_OBSTACLE_NONE)
        check_problem(part, "the batch after offset %lld is invalid",
                      (long long)preview->seen.end - 1);
}

/* ---- the plan -------------------------------------------------------------------------------- */

static const char *summary_of(const struct log_preview *preview, const struct log_loss *range)
{
    const struct log_evidence *seen = &preview->seen;
    if (preview->plan.action == LOG_ACTION_OFFLINE)
        return seen->stop.start < seen->recovery_point
                   ? "fence the log: the damage lies below the recovery point, where all was durable"
                   : "fence the log: it cannot be loaded past the damage";
    if (preview->plan.action == LOG_ACTION_TRUNCATE) return "cut";
    if (preview->plan.action == LOG_ACTION_RESTART)
        return "start empty: no segment reaches the log start offset";
    if (seen->recovered_base < 0)
        return range == NULL
                   ? "nothing: the last stop was clean"
                   : "nothing: the last stop was clean, and the damaged offsets are not served";
    if (range != NULL && range->segment < seen->recovered_base)
        return "nothing: the damage lies below what is read, and the damaged offsets are not served";
    return "read, nothing to cut";
}

static void print_bytes(struct dump *dump, int64_t segment, uint32_t at_bytes, uint32_t end_bytes)
{
    dump_number(dump, "segment", segment);
    dump_number(dump, "position", at_bytes);
    dump_number(dump, "bytes", end_bytes - at_bytes);
}

static void print_loss(const struct check_partition *part, const struct log_loss *loss)
{
    struct dump *dump = part->dump;
    dump_line(dump, "damage", "  damage:");
    if (dump->json) dump_text(dump, "path", part->path);
    bool earlier = stands_for_earlier_segments(&part->preview, loss);
    struct offset_span offsets =
        earlier ? part->preview.seen.lacking : (struct offset_span){loss->start, loss->end};
    dump_text(dump, "kind", earlier ? "incomplete" : places[loss->place].name);
    dump_number(dump, "firstOffset", offsets.start);
    if (offsets.end > offsets.start) dump_number(dump, "lastOffset", offsets.end - 1);
    dump_bool(dump, "certain", loss->state != LOG_LOSS_SUSPECTED);
    if (log_loss_is_range(loss) && loss->state != LOG_LOSS_SUSPECTED)
        print_bytes(dump, loss->segment, loss->at_bytes, loss->end_bytes);
    dump_end(dump);
}

void check_plan_print(const struct check_partition *part, const struct check_directory *directory)
{
    static const char *const actions[] = {[LOG_ACTION_KEEP] = "keep",
                                          [LOG_ACTION_TRUNCATE] = "truncate",
                                          [LOG_ACTION_RESTART] = "restart",
                                          [LOG_ACTION_OFFLINE] = "offline"};
    struct dump *dump = part->dump;
    const struct log_preview *preview = &part->preview;
    const struct log_evidence *seen = &preview->seen;
    const struct log_loss *range = loss_list_find(&preview->losses, LOG_LOSS_CORRUPT);
    if (directory->clean && preview->plan.action == LOG_ACTION_KEEP && preview->losses.count == 0)
        return;
    dump->problem_line = true;
    dump_line(dump, "recovery", "  at the next start:");
    if (dump->json) dump_text(dump, "path", part->path);
    dump_text(dump, "recovery", summary_of(preview, range));
    dump_number(dump, "recoveryPoint", seen->recovery_point);
    if (!directory->clean || seen->recovered_base >= 0)
        dump_number(dump, "from", MAX(seen->recovered_base, 0));
    dump_number(dump, "end", preview->plan.end);
    if (seen->stop.kind != LOG_OBSTACLE_NONE)
        print_bytes(dump, seen->stop.segment, seen->stop.at_bytes,
                    seen->stop.at_bytes + seen->stop.rest_bytes);
    else if (range != NULL)
        print_bytes(dump, range->segment, range->at_bytes, range->end_bytes);
    dump_text(dump, "action", actions[preview->plan.action]);
    dump_bool(dump, "offline", preview->offline);
    if (directory->needs_replay) dump_bool(dump, "withoutJournal", true);
    dump_end(dump);
    bool needs_repair = false;
    for (uint32_t i = 0; i < preview->losses.count; i++) {
        const struct log_loss *loss = &preview->losses.items[i];
        print_loss(part, loss);
        needs_repair |= loss->state != LOG_LOSS_SUSPECTED;
    }
    dump->problem_line = false;
    if (needs_repair && !dump->json && names_parse(preview->name).kind == NAMES_PARTITION)
        cli_hint(
            dump->cli,
            "on the running cluster, `dohle repair %s %d --scrub` heals it from another copy, or shows which records can be kept",
            part->topic, part->partition);
}
