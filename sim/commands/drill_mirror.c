/* drill_mirror.c - mirrors a busy cluster, switches or fails over, and mirrors back, as
 * docs/mirror.md says. */
#include "gen/offset_for_leader_epoch_request.h"
#include "gen/offset_for_leader_epoch_response.h"
#include "sim/commands/promise.h"
#include "sim/commands/script.h"

#define ARCHIVE            "/backups/diverged"
#define SHORT_RETENTION_MS "86400000"

struct script {
    struct drill *drill;
    struct site *from, *to;
    char options[300];      /* Of a command that copies between those two. */
    struct promise promise; /* The latest that `to` has to keep. */
    int64_t local_offset;   /* That a consumer has committed in `to`, for SITE_ORDERS_0; or 0. */
};

static void set_direction(struct script *s, struct site *from, struct site *to)
{
    s->from = from;
    s->to = to;
    s->local_offset = 0;
    (void)snprintf(s->options, sizeof(s->options),
                   "--from %s -b %s --replication-factor %d" SCRIPT_COPY_OPTIONS, from->bootstrap,
                   to->bootstrap, to->plan.replication_factor);
}

static void renew_promise(void *context)
{
    struct script *s = context;
    s->promise = promise_begin(s->drill, s->from);
    if (s->local_offset > 0) s->promise.logs[SITE_ORDERS_0].group_offset = 0;
}

static struct promise_copy copy_of(const struct script *s, enum promise_kind kind)
{
    return (struct promise_copy){kind, s->to, ""};
}

static void check(struct script *s, enum promise_kind kind)
{
    struct drill *drill = s->drill;
    promise_end(drill, &s->promise);
    promise_check(drill, &s->promise, copy_of(s, kind));
    caller_use(&drill->admin, s->to);
    if (s->local_offset > 0 &&
        caller_fetch_offset(&drill->admin, "", SITE_ORDERS_0) != s->local_offset)
        script_abort(drill, "the mirror has replaced an offset that a local consumer committed");
}

/* ---- mirroring ------------------------------------------------------------------------------- */

static bool says_ready(struct script *s, const struct script_task *task, int lag_seconds)
{
    bool has_source = script_draw(s->drill, 2) == 0;
    return script_run(s->drill, task, "mirror status --max-lag %d -b %s%s%s" SCRIPT_COPY_OPTIONS,
                      lag_seconds, s->to->bootstrap, has_source ? " --from " : "",
                      has_source ? s->from->bootstrap : "") != NULL;
}

/* When it says that the standby is ready, it is. */
static void check_status(struct script *s)
{
    struct promise kept = s->promise;
    if (!s->drill->features[DRILL_STATUS]) return;
    renew_promise(s);
    caller_sleep(&s->drill->admin, 3100); /* The lag, and the mirror's interval. */
    if (says_ready(s, &(struct script_task){.may_refuse = true}, 2))
        check(s, PROMISE_MIRROR);
    else
        s->promise = kept;
}

static void mirror_once(struct script *s)
{
    struct script_task task = {s, .before_attempt = renew_promise};
    (void)script_run(s->drill, &task, "mirror run --once %s", s->options);
    check(s, PROMISE_MIRROR);
    if (s->drill->features[DRILL_STATUS])
        (void)says_ready(s, &(struct script_task){.may_refuse = s->local_offset > 0}, 3600);
}

/* As a service manager does. */
static void keep_mirror_running(struct script *s)
{
    if (!shell_is_running(&s->drill->shells[DRILL_BACKGROUND]))
        (void)script_spawn(s->drill, "mirror run --interval 1 %s", s->options);
}

/* After the faults, a running mirror catches up by itself. */
static void mirror_continuously(struct script *s)
{
    struct drill *drill = s->drill;
    storm_begin(drill);
    while (drill->storm.end_us != 0) {
        keep_mirror_running(s);
        applications_work(drill, 200);
    }
    check_status(s);
    storm_end(drill);
    renew_promise(s);
    script_phase(drill, "the mirror catches up");
    do {
        keep_mirror_running(s);
        caller_sleep(&drill->admin, 200);
        promise_end(drill, &s->promise);
    } while (!promise_is_kept(drill, &s->promise, copy_of(s, PROMISE_MIRROR)));
}

static void stop_mirror(struct script *s)
{
    shell_terminate(&s->drill->shells[DRILL_BACKGROUND]);
    script_join(s->drill, &s->drill->shells[DRILL_BACKGROUND]);
}

static int64_t end_of(const struct site *site, enum site_log log)
{
    return site_partition(site, "", log)->ledger.end;
}

/* The backlog takes 20 seconds. */
static void overtake_backlog(struct script *s)
{
    struct drill *drill = s->drill;
    storm_end(drill);
    applications_fill(drill, s->from, SITE_ORDERS_1, 1000000);
    int64_t backlog_end = end_of(s->from, SITE_ORDERS_1);
    script_await_ready(drill, s->from);
    script_await_ready(drill, s->to);
    (void)script_spawn(drill, "mirror run --interval 1 --rate 50000 %s", s->options);
    applications_work(drill, 1000);
    script_phase(drill, "a partition overtakes a backlog");
    for (int64_t end = end_of(s->from, SITE_ORDERS_0); end_of(s->to, SITE_ORDERS_0) < end;)
        caller_sleep(&drill->admin, 200);
    if (end_of(s->to, SITE_ORDERS_1) >= backlog_end)
        script_abort(drill, "a partition has waited for the backlog of another");
    caller_use(&drill->admin, s->to);
    int64_t copied_offset = caller_fetch_offset(&drill->admin, "", SITE_ORDERS_1);
    if (copied_offset > end_of(s->to, SITE_ORDERS_1))
        script_abort(drill, "a group's offset is ahead of the records");
    stop_mirror(s);
}

static void shorten_retention(struct script *s)
{
    (void)script_replace_configs(
        s->drill, s->to,
        (struct script_config){IMAGE_RESOURCE_TOPIC, "orders", "retention.ms", SHORT_RETENTION_MS});
}

/* Other tools and clients reach the standby before it is promoted. */
static void use_standby_early(struct script *s)
{
    struct drill *drill = s->drill;
    if (drill->features[DRILL_CONFIG_TOOL]) shorten_retention(s);
    if (!drill->features[DRILL_EARLY_CONSUMER]) return;
    const struct world_partition *copy = site_partition(s->to, "", SITE_ORDERS_0);
    s->local_offset = contents_last_stable(&copy->contents, copy->ledger.end);
    s->promise.logs[SITE_ORDERS_0].group_offset = 0;
    script_phase(drill, "a consumer commits in the standby");
    caller_use(&drill->admin, s->to);
    while (s->local_offset > 0 &&
           caller_commit(&drill->admin, SITE_ORDERS_0, s->local_offset) != KAFKA_NONE)
        (void)caller_retries(&drill->admin, KAFKA_COORDINATOR_NOT_AVAILABLE);
}

/* ---- promotion ------------------------------------------------------------------------------- */

static bool is_promoted(void *context)
{
    struct script *s = context;
    return promise_has_topics(s->drill, &s->promise, copy_of(s, PROMISE_FAILOVER));
}

/* The remedy for a group that has gone on in the source after its commit in the standby. */
static void follow_source_again(struct script *s)
{
    struct drill *drill = s->drill;
    if (s->local_offset == 0 || s->from->commits[SITE_ORDERS_0].sent <= s->local_offset) return;
    script_await_ready(drill, s->to);
    script_phase(drill, "the operator deletes the standby's own offset");
    caller_use(&drill->admin, s->to);
    while (caller_fetch_offset(&drill->admin, "", SITE_ORDERS_0) >= 0)
        if (caller_delete_offset(&drill->admin, SITE_ORDERS_0) != KAFKA_NONE)
            (void)caller_retries(&drill->admin, KAFKA_COORDINATOR_NOT_AVAILABLE);
    s->local_offset = 0;
    s->to->commits[SITE_ORDERS_0].acknowledged = 0;
}

/* The remedy for a standby that has followed a deletion which a crash of the source has undone. */
static void copy_purged_records_again(void *context)
{
    struct script *s = context;
    struct drill *drill = s->drill;
    if (strstr(drill->shells[DRILL_FOREGROUND].output, "to copy topic purged again") == NULL)
        return;
    int64_t start = site_partition(s->to, "", SITE_PURGED)->start;
    if (start == 0 || start > site_partition(s->from, "", SITE_PURGED)->start ||
        strstr(drill->shells[DRILL_FOREGROUND].output, "that the source still keeps") == NULL)
        return;
    excuse(s->to->world, EXCUSE_SOURCE_START_FELL);
    storm_begin(drill); /* It excuses the refusal. */
    script_delete_topic(drill, s->to, SITE_PURGED);
}

/* False: it has refused, because the mirror of a recreated topic has stopped. */
static bool switch_over(struct script *s)
{
    struct drill *drill = s->drill;
    struct promise mirrored = s->promise;
    struct script_task task = {s, .after_failure = copy_purged_records_again,
                               .is_done = is_promoted};
    task.may_refuse = drill->features[DRILL_RECREATED_TOPIC] && script_draw(drill, 2) == 0;
    if (task.may_refuse) script_create_topic(drill, s->from, SITE_SCRATCH);
    applications_work(drill, 300);
    applications_stop(drill);
    if (!task.may_refuse) follow_source_again(s);
    renew_promise(s);
    if (script_run(drill, &task, "mirror promote --yes %s", s->options) == NULL) {
        s->promise = mirrored;
        return false;
    }
    check(s, PROMISE_CONSISTENT);
    return true;
}

static void fail_over(struct script *s)
{
    struct drill *drill = s->drill;
    struct script_task task = {s, .is_done = is_promoted};
    applications_work(drill, 300);
    storm_end(drill);
    /* A forgotten mirror may still reach a source that the operator has given up. */
    bool is_reachable = drill->features[DRILL_FORGOTTEN_MIRROR];
    if (!is_reachable) {
        site_switch_off(s->from);
        applications_kill(drill);
    }
    (void)script_run(drill, &task,
                     "mirror promote --yes --without-source -b %s" SCRIPT_COPY_OPTIONS,
                     s->to->bootstrap);
    applications_kill(drill);
    check(s, PROMISE_FAILOVER);
}

/* Where a consumer goes on that has read this batch in the old cluster (KIP-320). */
static int64_t validate_position(struct script *s, const struct ledger_entry *read)
{
    struct caller *admin = &s->drill->admin;
    struct offset_for_leader_epoch_request_offset_for_leader_partition partition = {
        .current_leader_epoch = -1, .leader_epoch = read->leader_epoch};
    struct offset_for_leader_epoch_request_offset_for_leader_topic topic = {
        .topic = VIEW("orders"), .partitions.items = &partition, .partitions.count = 1};
    struct offset_for_leader_epoch_request request = {
        .replica_id = -1, .topics.items = &topic, .topics.count = 1};
    caller_use(admin, s->to);
    for (;;) {
        const struct offset_for_leader_epoch_response *in =
            caller_ask(admin, site_partition(s->to, "", SITE_ORDERS_0)->leader,
                       API_OFFSET_FOR_LEADER_EPOCH, 4, &request);
        if (in != NULL && in->topics.items[0].partitions.items[0].error_code == KAFKA_NONE)
            return MIN(read->end_offset, in->topics.items[0].partitions.items[0].end_offset);
        script_pause(s->drill);
    }
}

/* A consumer that follows the address neither skips new records nor reads copied ones again. */
static void move_consumer(struct script *s, int64_t promoted_end)
{
    const struct ledger *old = &site_partition(s->from, "", SITE_ORDERS_0)->ledger;
    const struct world_partition *copy = site_partition(s->to, "", SITE_ORDERS_0);
    if (old->count == 0) return;
    struct ledger_entry read =
        old->entries[old->count - 1 - script_draw(s->drill, MIN(old->count, 4U))];
    script_await_ready(s->drill, s->to);
    if (copy->ledger.leader_epoch < read.leader_epoch)
        script_abort(s->drill, "a running consumer ignores the standby's lower leader epoch");
    int64_t wanted = MIN(read.end_offset, promoted_end);
    int64_t position = validate_position(s, &read);
    for (uint32_t i = contents_find(&copy->contents, MIN(position, wanted));
         i < contents_find(&copy->contents, MAX(position, wanted)); i++)
        if (!copy->contents.records[i].marker)
            script_abort(s->drill, "a running consumer goes on at offset %lld instead of %lld",
                         (long long)position, (long long)wanted);
}

static void move_applications(struct script *s)
{
    struct drill *drill = s->drill;
    int64_t promoted_end = site_partition(s->to, "", SITE_ORDERS_0)->ledger.end;
    for (uint32_t log = 0; log < SITE_LOGS; log++)
        s->to->writable[log] = s->promise.logs[log].source != NULL;
    applications_start(drill, s->to);
    applications_work(drill, drill->features[DRILL_RUNNING_PRODUCERS] ? 1500 : 200);
    if (drill->features[DRILL_RUNNING_CONSUMERS]) move_consumer(s, promoted_end);
}

/* ---- mirroring back -------------------------------------------------------------------------- */

/* An interrupted demotion may have deleted a topic without creating its successor. The mirror back
 * must create it, and restore_diverged() must find the old one in the archive. */
static bool is_demoted(void *context)
{
    struct script *s = context;
    if (strstr(s->drill->shells[DRILL_FOREGROUND].output, "no topic is writable in both") == NULL)
        return false;
    struct promise remaining = s->promise;
    const struct image *image = script_image(s->drill, s->to);
    for (uint32_t log = 0; log < SITE_LOGS; log++)
        if (site_topic_state(image, "", log) == SITE_TOPIC_MISSING &&
            remaining.logs[log].source != NULL && excuse(s->to->world, EXCUSE_INTERRUPTED_DEMOTION))
            remaining.logs[log].source = NULL;
    return promise_has_topics(s->drill, &remaining, copy_of(s, PROMISE_MIRROR));
}

static struct promise_copy diverged_copy(const struct script *s)
{
    return (struct promise_copy){PROMISE_CONSISTENT, s->from, "diverged."};
}

static bool is_restored(void *context)
{
    struct script *s = context;
    return promise_has_topics(s->drill, &s->promise, diverged_copy(s));
}

/* The archive has all that the demotion has removed. */
static void restore_diverged(struct script *s, const struct promise *before)
{
    struct script_task task = {s, .is_done = is_restored};
    uint32_t count = 0;
    s->promise = *before;
    for (uint32_t log = 0; log < SITE_LOGS; log++) {
        struct promised_log *promised = &s->promise.logs[log];
        const struct world_partition *now = site_partition(s->to, "", log);
        if (promised->source == now) promised->source = NULL;
        if (promised->source != NULL && promised->source->has_successor) {
            promised->start = MAX(promised->start, now->removed.first);
            s->drill->counts[DRILL_TRUNCATIONS]++;
        }
        count += promised->source != NULL;
    }
    if (count == 0) return;
    (void)script_run(
        s->drill, &task,
        "restore " ARCHIVE
        " --yes --rename *=diverged.* -b %s --replication-factor %d" SCRIPT_COPY_OPTIONS,
        s->from->bootstrap, s->from->plan.replication_factor);
    promise_check(s->drill, &s->promise, diverged_copy(s));
    s->drill->counts[DRILL_PARTITIONS_SET_ASIDE] += count;
}

static void check_retention(struct script *s)
{
    const struct image_configs *configs =
        image_configs(script_image(s->drill, s->to), IMAGE_RESOURCE_TOPIC, VIEW("orders"));
    if (view_is(image_config(configs, VIEW("retention.ms")), SHORT_RETENTION_MS))
        script_abort(s->drill, "the mirror back has shortened the old cluster's retention");
}

static void mirror_back(struct script *s)
{
    struct drill *drill = s->drill;
    struct script_task task = {s, .is_done = is_demoted, .may_force = true};
    if (drill->features[DRILL_CONFIG_TOOL]) shorten_retention(s);
    set_direction(s, s->to, s->from);
    site_switch_on(s->to);
    script_await_convergence(drill, s->to);
    struct promise before = promise_begin(drill, s->to);
    promise_end(drill, &before);
    renew_promise(s);
    (void)script_run(drill, &task,
                     "mirror demote --yes --set-aside " ARCHIVE
                     " --from %s -b %s" SCRIPT_COPY_OPTIONS,
                     s->from->bootstrap, s->to->bootstrap);
    drill->counts[DRILL_DEMOTIONS]++;
    applications_stop(drill);
    script_await_convergence(drill, s->from);
    bool has_own_configs =
        site_topic_state(script_image(drill, s->to), "", SITE_ORDERS_0) != SITE_TOPIC_MISSING;
    mirror_once(s);
    if (has_own_configs) check_retention(s);
    restore_diverged(s, &before);
}

void drill_mirror(struct drill *drill)
{
    const bool *features = drill->features;
    struct script s = {.drill = drill};
    set_direction(&s, &drill->sites[DRILL_PROD], &drill->sites[DRILL_STANDBY]);
    if (features[DRILL_DISK_LIMIT]) script_limit_disks(s.to, 0, 8 * SITE_DISK_LIMIT_BYTES);
    script_start_production(drill);
    script_await_ready(drill, s.to);
    if (features[DRILL_EMPTY_TOPIC]) {
        script_create_topic(drill, s.to, SITE_ORDERS_0);
        memset(s.to->writable, 0, sizeof(s.to->writable));
    }
    mirror_once(&s);
    if (features[DRILL_THROTTLED_BACKLOG]) overtake_backlog(&s);
    use_standby_early(&s);
    if (features[DRILL_RECREATED_TOPIC]) script_create_topic(drill, s.from, SITE_SCRATCH);
    applications_work(drill, 300);
    check_status(&s);
    if (features[DRILL_FOLLOW] || features[DRILL_FORGOTTEN_MIRROR])
        mirror_continuously(&s);
    else if (features[DRILL_RECREATED_TOPIC] || script_draw(drill, 2) == 0)
        mirror_once(&s);

    if (!features[DRILL_FORGOTTEN_MIRROR]) stop_mirror(&s);
    if (features[DRILL_LOST_SOURCE] || !switch_over(&s)) fail_over(&s);
    drill->counts[DRILL_PROMOTIONS]++;
    move_applications(&s);
    stop_mirror(&s);
    if (features[DRILL_MIRROR_BACK]) mirror_back(&s);
}
