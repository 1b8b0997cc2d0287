/* drill_backup.c - backs up a busy cluster, prunes the archive, and restores it to another one. */
#include <stdlib.h>

#include "io/sim/sim_object.h"
#include "sim/commands/promise.h"
#include "sim/commands/script.h"

#define ARCHIVE      "/backups/prod"
#define CREATE       "backup create " ARCHIVE " --json -b %s" SCRIPT_COPY_OPTIONS
#define POINTS_MAX   64U
#define RESTORES_MAX 8U /* Their partitions fit WORLD_PARTITIONS_MAX. */

struct point {
    long long number, time_ms;
    struct promise promise;
};

struct script {
    struct drill *drill;
    struct site *prod, *standby;
    struct promise next; /* Of the point that is being taken. */
    struct point points[POINTS_MAX];
    uint32_t point_count, first_kept;
    bool is_damaged; /* `backup verify` has said so. */
    bool is_full;    /* The standby has no room for a restore. */
    const struct point *restoring;
    struct promise_copy copy;
};

/* ---- backups --------------------------------------------------------------------------------- */

static void begin_point(void *context)
{
    struct script *s = context;
    s->next = promise_begin(s->drill, s->prod);
}

/* Adds the points that a backup has printed. */
static void note_points(struct script *s, const char *output)
{
    static const char key[] = "{\"point\":";
    while ((output = strstr(output, key)) != NULL) {
        assert(s->point_count < POINTS_MAX);
        struct point *point = &s->points[s->point_count++];
        output += strlen(key);
        point->number = strtoll(output, NULL, 10);
        point->time_ms = strtoll(strchr(strstr(output, "\"timeMs\""), ':') + 1, NULL, 10);
        point->promise = s->next;
        promise_end(s->drill, &point->promise);
    }
}

static void back_up(struct script *s)
{
    struct script_task task = {s, .before_attempt = begin_point};
    uint32_t before = s->point_count;
    const char *full = script_draw(s->drill, s->drill->features[DRILL_MANY_POINTS] ? 100 : 5) == 0
                           ? " --full"
                           : "";
    note_points(s, script_run(s->drill, &task, CREATE "%s", s->prod->bootstrap, full));
    if (s->point_count == before) script_fail(s->drill, "`backup create` names no restore point");
}

static void prune(struct script *s)
{
    uint32_t count = script_draw(s->drill, s->point_count - s->first_kept);
    s->first_kept += count;
    s->drill->counts[DRILL_POINTS_PRUNED] += count;
    (void)script_run(s->drill, NULL, "backup prune " ARCHIVE " --yes --before %lld",
                     s->points[s->first_kept].time_ms);
}

static void follow(struct script *s)
{
    struct drill *drill = s->drill;
    begin_point(s);
    struct shell *service =
        script_spawn(drill, CREATE " --follow --interval 1", s->prod->bootstrap);
    if (drill->features[DRILL_PRUNES])
        prune(s);
    else
        storm_begin(drill);
    applications_work(drill, 2000);
    shell_terminate(service);
    script_join(drill, service);
    note_points(s, service->output);
}

static void take_points(struct script *s)
{
    struct drill *drill = s->drill;
    uint32_t rounds = (drill->features[DRILL_MANY_POINTS] ? 24 : 2) + script_draw(drill, 3);
    for (uint32_t round = 0; round < rounds; round++) {
        if (drill->features[DRILL_RECREATED_TOPIC] && script_draw(drill, 3) > 0)
            script_create_topic(drill, s->prod, SITE_SCRATCH);
        applications_work(drill, 300);
        if (drill->features[DRILL_FOLLOW] && round == 1)
            follow(s);
        else
            back_up(s);
        if (drill->features[DRILL_PRUNES] && round > 0 && script_draw(drill, 2) == 0) prune(s);
    }
}

/* Removes an object, cuts it short, or flips one of its bits. */
static void damage_object(struct drill *drill)
{
    char key[IO_OBJECT_KEY_BYTES];
    uint32_t index = script_draw(drill, sim_object_count(drill->sim));
    (void)snprintf(key, sizeof(key), "%s", sim_object_key(drill->sim, index));
    struct view bytes = sim_object_peek(drill->sim, key);
    uint32_t kind = bytes.size == 0 ? 0 : script_draw(drill, 3);
    DRILL_TRACE(drill, "fault: %s is %s", key, kind == 0 ? "lost" : "corrupt");
    if (kind == 0) {
        (void)sim_object_remove(drill->sim, key);
        return;
    }
    uint8_t *copy = malloc(bytes.size);
    if (copy == NULL) abort();
    uint32_t at = script_draw(drill, bytes.size);
    memcpy(copy, bytes.data, bytes.size);
    copy[at] ^= 1;
    sim_object_write(drill->sim, key, view_of(copy, kind == 1 ? at : bytes.size));
    free(copy);
}

/* If it succeeds, every point must restore. */
static void verify(struct script *s)
{
    struct drill *drill = s->drill;
    struct script_task task = {.may_refuse = drill->features[DRILL_DAMAGED_OBJECTS]};
    if (task.may_refuse) damage_object(drill);
    s->is_damaged = script_run(drill, &task, "backup verify " ARCHIVE) == NULL;
    if (!task.may_refuse || s->is_damaged) return;
    /* Nothing refers to the latest point, so an archive that has lost it looks intact. */
    char latest[32];
    (void)snprintf(latest, sizeof(latest), "{\"point\":%lld,",
                   s->points[s->point_count - 1].number);
    if (strstr(script_run(drill, NULL, "backup list " ARCHIVE " --json"), latest) == NULL)
        s->point_count--;
}

/* ---- restores -------------------------------------------------------------------------------- */

static bool is_restored(void *context)
{
    struct script *s = context;
    return promise_has_topics(s->drill, &s->restoring->promise, s->copy);
}

static void make_room(void *context)
{
    struct script *s = context;
    if (!s->is_full) return;
    s->is_full = false;
    script_lift_disk_limits(s->drill, s->standby, 0);
}

/* `prefix` is for the restored topics' names. */
static void restore(struct script *s, const struct point *point, const char *prefix)
{
    struct script_task task = {s, .after_failure = make_room, .is_done = is_restored,
                               .may_refuse = s->is_damaged};
    char rename[48] = "";
    if (prefix[0] != '\0') (void)snprintf(rename, sizeof(rename), " --rename *=%s*", prefix);
    s->restoring = point;
    s->copy = (struct promise_copy){PROMISE_CONSISTENT, s->standby, prefix};
    if (script_run(s->drill, &task,
                   "restore " ARCHIVE
                   " --yes --point %lld -b %s --replication-factor %d%s" SCRIPT_COPY_OPTIONS,
                   point->number, s->standby->bootstrap, s->standby->plan.replication_factor,
                   rename) == NULL)
        return;
    promise_check(s->drill, &point->promise, s->copy);
    s->drill->counts[DRILL_POINTS_RESTORED]++;
}

static void start_standby(struct script *s)
{
    struct drill *drill = s->drill;
    s->is_full = drill->features[DRILL_FULL_DESTINATION];
    if (drill->features[DRILL_DISK_LIMIT]) {
        script_limit_disks(s->standby, 0,
                           SITE_DISK_LIMIT_BYTES * (s->is_full ? 1 : 4 * RESTORES_MAX));
        script_create_topic(drill, s->standby, SITE_LOCAL);
        applications_fill(drill, s->standby, SITE_LOCAL, SITE_DISK_LIMIT_BYTES / 2);
    }
    script_await_ready(drill, s->standby);
}

void drill_backup(struct drill *drill)
{
    struct script s = {drill, .prod = &drill->sites[DRILL_PROD],
                       .standby = &drill->sites[DRILL_STANDBY]};
    script_start_production(drill);
    take_points(&s);
    applications_stop(drill);
    script_await_convergence(drill, s.prod);
    site_switch_off(s.prod);

    verify(&s);
    if (s.first_kept == s.point_count) return;
    start_standby(&s);
    uint32_t chosen = s.first_kept + script_draw(drill, s.point_count - s.first_kept);
    restore(&s, &s.points[chosen], "");
    for (uint32_t i = s.first_kept; i < MIN(s.point_count, s.first_kept + RESTORES_MAX); i++) {
        char prefix[16];
        (void)snprintf(prefix, sizeof(prefix), "p%u.", i);
        if (i != chosen && drill->features[DRILL_EVERY_POINT]) restore(&s, &s.points[i], prefix);
    }
    storm_end(drill);
    /* A restore that has stopped halfway leaves transactions open, so the logs never converge. */
    if (s.is_damaged) site_switch_off(s.standby);
}
