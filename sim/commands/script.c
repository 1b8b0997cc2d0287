/* script.c - see script.h. */
#include "sim/commands/script.h"

#include <stdarg.h>

#include "gen/alter_configs_request.h"
#include "gen/alter_configs_response.h"
#include "gen/create_topics_request.h"
#include "gen/delete_topics_request.h"
#include "sim/clients/actor.h"
#include "sim/cluster/inspect.h"
#include "sim/cluster/servers.h"

#define PHASE_US      60000000
#define BALLAST_BYTES (1U << 20)
#define PAUSE_MS      20U
#define STORM_PERCENT 60U

void script_abort(struct drill *drill, const char *format, ...)
{
    char text[256];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    DRILL_VIOLATION(drill, "%s", text);
    for (;;)
        script_pause(drill);
}

void script_phase(struct drill *drill, const char *name)
{
    (void)snprintf(drill->phase, sizeof(drill->phase), "%s", name);
    drill->deadline_us = sim_now_us(drill->sim) + PHASE_US;
    DRILL_TRACE(drill, "phase: %s", name);
}

void script_pause(struct drill *drill)
{
    struct caller *admin = &drill->admin;
    /* A cluster needs an operator only for the elections of actor_operator.c. */
    for (uint32_t i = 0; i < DRILL_SITES && drill->storm.end_us == 0; i++)
        if (site_is_on(&drill->sites[i])) actor_operator_call(drill->sites[i].world);
    (void)fiber_turn(&admin->fiber, admin->io, io_now_ms(admin->io) + PAUSE_MS);
}

/* ---- commands -------------------------------------------------------------------------------- */

void script_join(struct drill *drill, struct shell *shell)
{
    if (shell_is_running(shell)) script_phase(drill, shell->command->name);
    while (shell_is_running(shell))
        script_pause(drill);
}

static NORETURN void report_failure(struct drill *drill, const struct shell *shell)
{
    const char *error = strstr(shell->output, "\ndohle ");
    error = error == NULL || strncmp(shell->output, "dohle ", 6) == 0 ? shell->output : error + 1;
    script_abort(drill, "exit code %d without a fault: %.*s", shell->exit_code,
                 (int)strcspn(error, "\n"), error);
}

static const char *repeat(struct drill *drill,
                          const struct script_task *task,
                          char line[SHELL_LINE_BYTES])
{
    struct shell *shell = &drill->shells[DRILL_FOREGROUND];
    uint32_t pause_ms = 50;
    for (uint32_t attempt = 0;; attempt++) {
        if (task->before_attempt != NULL) task->before_attempt(task->context);
        int64_t began_us = sim_now_us(drill->sim);
        shell_start(shell, line);
        script_join(drill, shell);
        if (shell->exit_code == CLI_OK) return shell->output;
        if (shell->exit_code == CLI_USAGE) report_failure(drill, shell);
        if (shell->exit_code != SHELL_KILLED) {
            drill->counts[DRILL_FAILURES]++;
            if (task->may_refuse) return NULL;
            if (task->may_force && strstr(shell->output, "only --force removes") != NULL) {
                (void)snprintf(line + strlen(line), SHELL_LINE_BYTES - strlen(line), " --force");
                continue;
            }
            if (attempt > 0 && task->is_done != NULL && task->is_done(task->context)) return "";
            if (task->after_failure != NULL) task->after_failure(task->context);
            if (began_us >= drill->storm.calm_us) report_failure(drill, shell);
            pause_ms = MIN(2 * pause_ms, 2000U);
        }
        if (attempt >= 2) storm_end(drill);
        caller_sleep(&drill->admin, script_draw(drill, pause_ms));
    }
}

const char *script_run(struct drill *drill, const struct script_task *task, const char *format, ...)
{
    static const struct script_task plain = {0};
    char line[SHELL_LINE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    uint32_t pick = script_draw(drill, 100);
    if (pick < STORM_PERCENT / 2 && drill->features[DRILL_STALE_BROKER] &&
        storm_isolate_node(drill))
        applications_work(drill, 1700);
    else if (pick < STORM_PERCENT)
        storm_begin(drill);
    return repeat(drill, task != NULL ? task : &plain, line);
}

struct shell *script_spawn(struct drill *drill, const char *format, ...)
{
    char line[SHELL_LINE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    shell_start(&drill->shells[DRILL_BACKGROUND], line);
    return &drill->shells[DRILL_BACKGROUND];
}

/* ---- clusters -------------------------------------------------------------------------------- */

void script_await_ready(struct drill *drill, struct site *site)
{
    storm_end(drill);
    site_switch_on(site);
    script_phase(drill, "all nodes become ready");
    while (!site_is_ready(site))
        script_pause(drill);
}

void script_await_convergence(struct drill *drill, struct site *site)
{
    storm_end(drill);
    script_phase(drill, "convergence");
    while (
        !inspect_converged(site->world, sim_now_us(drill->sim) > drill->deadline_us - PHASE_US / 2))
        script_pause(drill);
}

const struct image *script_image(struct drill *drill, const struct site *site)
{
    while (site_image(site) == NULL)
        script_pause(drill);
    return site_image(site);
}

static void send_create(struct caller *admin, enum site_log log)
{
    struct create_topics_request_creatable_topic_config configs[] = {
        {.name = VIEW("cleanup.policy"),            .value = VIEW("compact")},
        {.name = VIEW("segment.ms"),                .value = VIEW("200")    },
        {.name = VIEW("min.cleanable.dirty.ratio"), .value = VIEW("0.01")   },
    };
    struct create_topics_request_creatable_topic topic = {
        .name = view_of_string(site_logs[log].topic),
        .num_partitions = site_logs[log].partition_count,
        .replication_factor = admin->site->plan.replication_factor,
        .configs.items = configs,
        .configs.count = log == SITE_TABLE ? (int32_t)ARRAY_SIZE(configs) : 0};
    int32_t brokers[] = {1, 2};
    struct create_topics_request_creatable_replica_assignment uneven[] = {
        {.partition_index = 0, .broker_ids.items = brokers, .broker_ids.count = 2},
        {.partition_index = 1, .broker_ids.items = brokers, .broker_ids.count = 2},
    };
    if (admin->drill->options->world == RUN_MOVES) {
        topic.assignments.items = uneven;
        topic.assignments.count = topic.num_partitions;
        topic.num_partitions = topic.replication_factor = -1;
    }
    struct create_topics_request request = {
        .topics.items = &topic, .topics.count = 1, .timeout_ms = CALLER_TIMEOUT_MS};
    (void)caller_ask(admin, caller_any_broker(admin), API_CREATE_TOPICS, 7, &request);
}

/* By id, so that a late request spares the topic's successor. */
static void send_delete(struct caller *admin, struct uuid id)
{
    struct delete_topics_request_delete_topic_state topic = {.name = VIEW_NULL, .topic_id = id};
    struct delete_topics_request request = {
        .topics.items = &topic, .topics.count = 1, .timeout_ms = CALLER_TIMEOUT_MS};
    (void)caller_ask(admin, caller_any_broker(admin), API_DELETE_TOPICS, 6, &request);
}

void script_create_topic(struct drill *drill, struct site *site, enum site_log log)
{
    const struct world_partition *old = site_partition(site, "", log);
    script_await_ready(drill, site);
    script_phase(drill, "a topic is created");
    caller_use(&drill->admin, site);
    while (site_partition(site, "", log) == old) {
        if (old != NULL) send_delete(&drill->admin, old->topic_id);
        send_create(&drill->admin, log);
        script_pause(drill);
    }
    script_await_ready(drill, site);
    for (int32_t i = 0; i < site_logs[log].partition_count; i++)
        site->writable[(int32_t)log + i] = true;
}

void script_delete_topic(struct drill *drill, struct site *site, enum site_log log)
{
    struct uuid id = site_partition(site, "", log)->topic_id;
    script_await_ready(drill, site);
    script_phase(drill, "a topic is deleted");
    caller_use(&drill->admin, site);
    while (image_topic_by_id(script_image(drill, site), id) != NULL) {
        send_delete(&drill->admin, id);
        script_pause(drill);
    }
}

void script_start_production(struct drill *drill)
{
    struct site *prod = &drill->sites[DRILL_PROD];
    script_create_topic(drill, prod, SITE_ORDERS_0);
    if (drill->features[DRILL_COMPACTION]) script_create_topic(drill, prod, SITE_TABLE);
    if (drill->features[DRILL_PURGES]) script_create_topic(drill, prod, SITE_PURGED);
    for (uint32_t log = 0; log <= SITE_ORDERS_1 && drill->features[DRILL_BACKLOG]; log++)
        applications_fill(drill, prod, log,
                          SITE_DISK_LIMIT_BYTES / 4 + script_draw(drill, SITE_DISK_LIMIT_BYTES));
    applications_start(drill, prod);
}

int16_t script_replace_configs(struct drill *drill, struct site *site, struct script_config config)
{
    struct alter_configs_request_alterable_config entry = {.name = view_of_string(config.name),
                                                           .value = view_of_string(config.value)};
    struct alter_configs_request_alter_configs_resource resource = {
        .resource_type = (int8_t)config.type,
        .resource_name = view_of_string(config.resource),
        .configs.items = &entry,
        .configs.count = 1};
    struct alter_configs_request request = {.resources.items = &resource, .resources.count = 1};
    script_phase(drill, "AlterConfigs");
    caller_use(&drill->admin, site);
    for (;;) {
        const struct alter_configs_response *in =
            caller_ask(&drill->admin, 1, API_ALTER_CONFIGS, 2, &request);
        int16_t error =
            (int16_t)(in == NULL ? KAFKA_NETWORK_EXCEPTION : in->responses.items[0].error_code);
        if (!caller_retries(&drill->admin, error)) return error;
    }
}

void script_limit_disks(struct site *site, uint32_t first_index, uint32_t size_bytes)
{
    for (uint32_t i = first_index; i < site->world->server_count; i++) {
        struct server *server = &site->world->servers[i];
        if (server->base.io != NULL) servers_crash(site->world, server, SIM_CRASH_KILL);
        site_set(server, "dohle.disk.max.bytes", size_bytes > 0 ? size_bytes + BALLAST_BYTES : 0);
        world_trace(site->world, "%s has a disk limit of %u bytes", server->name, size_bytes);
    }
}

void script_lift_disk_limits(struct drill *drill, struct site *site, uint32_t first_index)
{
    storm_begin(drill);
    script_limit_disks(site, first_index, 0);
    script_await_ready(drill, site);
    drill->counts[DRILL_LIMITS_RAISED]++;
    excuse(site->world, EXCUSE_DISK_LIMIT_RAISED);
}
