/* start.c - `dohle start`: read the settings, open the node, say that it is ready, serve, stop.
 *
 * SIGTERM and SIGINT drain and stop; a second one ends the process at once. The handler's only
 * state is static, as a signal carries none. */
#include "cli/node/start.h"
#include "cli/server/start_memory.h"
#include "cli/server/start_notify.h"
#include "cli/server/start_tap.h"
#include "sys/capacity.h"
#include "sys/clock.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/limits.h"
#include "broker/monitoring/explain.h"
#include "broker/monitoring/explain_partition.h"
#include "broker/monitoring/stats.h"
#include "broker/node/ipv6_loopback.h"
#include "broker/node/listener_security.h"
#include "broker/node/listener_tls.h"
#include "broker/provision/empty_voters.h"
#include "broker/raft/raft.h"
#include "broker/raft/subscriber.h"
#include "cli/format/initial_voters.h"
#include "cli/server/start_apply.h"
#include "cli/server/start_registry.h"
#include "cli/testing/start_cluster.h"
#include "cli/testing/start_secure.h"
#include "cli/testing/start_single.h"
#include "cli/version.h"
#include "console/console.h"
#include "console/web/web.h"
#include "io/posix/posix.h"
#include "sys/platform/async_writes.h"
#include "sys/platform/platform.h"
#include "text/json_writer.h"

/* ---- signals --------------------------------------------------------------------------------- */

/* Only the main thread uses `asked` and `node`, so the node is never freed under the handler. */
static struct {
    pthread_t main_thread;
    volatile sig_atomic_t asked;
    struct process *volatile node;
} stopping;

static void on_signal(int number)
{
    if (!pthread_equal(pthread_self(), stopping.main_thread)) {
        (void)pthread_kill(stopping.main_thread, number);
        return;
    }
    if (stopping.asked++ > 0) _exit(CLI_FAILED);
    struct process *node = stopping.node;
    if (node != NULL) node_stop(node);
}

static void catch_signals(void)
{
    struct sigaction stop = {.sa_handler = on_signal}, ignore = {.sa_handler = SIG_IGN};
    stopping.main_thread = pthread_self();
    sigaction(SIGTERM, &stop, NULL);
    sigaction(SIGINT, &stop, NULL);
    sigaction(SIGPIPE, &ignore, NULL);
    sigaction(SIGHUP, &ignore, NULL); /* Nothing is read again; a lost terminal is no reason. */
}

/* ---- the start ------------------------------------------------------------------------------- */

struct start {
    struct cli *cli;
    int64_t exec_us; /* When the program was executed, on the monotonic clock. */
    struct say say;
    struct say_levels levels;
    struct start_memory memory;
    struct arena config;
    struct settings settings;
    struct view file_text; /* Of the settings file, if it was read early. It may be a pipe. */
    struct start_test test;
    struct start_cluster cluster; /* `count` is 0 without --nodes, until the node serves. */
    const char *set[START_SETTINGS_MAX];
    uint32_t set_count;
    char chosen_set[3][64]; /* The settings for --port and --node-id. */
    char registry_set[48];
    struct start_declarations declarations;
    struct start_apply *apply;      /* NULL if there is nothing to create. */
    struct io *ios[NET_SHARDS_MAX]; /* By shard; the first one's turns are the main thread's. */
    uint32_t shard_count;
    struct process *node;
    struct console *console;
    struct web *web;
    struct registry_server *registry; /* NULL without dohle.registry.listener. */
    struct start_tap tap;
    struct start_secure *secure; /* NULL without --secure. */
    struct initial_voters initial;
    struct node_format new_cluster;
};

/* What the process has computed until now lies between exec and here. */
static int64_t find_exec_us(void)
{
    return clock_now_us() - clock_us(CLOCK_PROCESS_CPUTIME_ID);
}

static enum cli_exit add_set(struct start *start, const char *text)
{
    if (start->set_count == START_SETTINGS_MAX)
        return (enum cli_exit)cli_fail(start->cli, CLI_USAGE, "more than %u settings",
                                       START_SETTINGS_MAX);
    start->set[start->set_count++] = text;
    return CLI_OK;
}

static bool has_registry_option(const struct cli *cli)
{
    return cli_has(cli, "registry") || cli_has(cli, "registry-port");
}

static enum cli_exit add_registry_set(struct start *start)
{
    long long port = start->test.on ? 0 : 8081;
    if (cli_integer(start->cli, "registry-port", (struct cli_range){0, UINT16_MAX}, &port) !=
        CLI_OK)
        return CLI_USAGE;
    (void)snprintf(start->registry_set, sizeof(start->registry_set),
                   "dohle.registry.listener=127.0.0.1:%u", (uint16_t)port);
    return add_set(start, start->registry_set);
}

/* What --test sets; what --set says comes later and wins. */
static enum cli_exit collect_set(struct start *start)
{
    static const char *const quick[] = {
        "dohle.http.listener=",
        "dohle.ack.durability=replicated",
    };
    enum cli_exit code = CLI_OK;
    for (size_t i = 0; start->test.on && i < ARRAY_SIZE(quick) && code == CLI_OK; i++)
        code = add_set(start, quick[i]);
    for (size_t i = 0; start->secure != NULL && i < START_SECURE_SETTINGS && code == CLI_OK; i++)
        code = add_set(start, start->secure->set[i]);
    if (code == CLI_OK && has_registry_option(start->cli)) code = add_registry_set(start);
    int at = 0;
    const char *text;
    while (code == CLI_OK && (text = cli_next(start->cli, "set", &at)) != NULL)
        code = add_set(start, text);
    return code;
}

static const char *settings_file(const struct cli *cli)
{
    return cli->word_count > 0 ? cli->words[0] : cli_value(cli, "config");
}

static enum cli_exit load_settings(struct start *start)
{
    struct cli *cli = start->cli;
    struct settings_source source = {.file = settings_file(cli),
                                     .text = start->file_text,
                                     .data = cli_value(cli, "data"),
                                     .set = start->set,
                                     .set_count = start->set_count,
                                     .strict = cli_has(cli, "strict"),
                                     .size_shards = !start->test.on};
    if (start->test.on) source.data = start->test.directory;
    return start_load_settings(cli, source, &start->settings, &start->config, &start->say);
}

/* For the parent of a test cluster, which has no listeners yet: the nodes log the warnings. */
static enum cli_exit load_settings_quietly(struct start *start)
{
    struct say_levels errors_only;
    say_levels_init(&errors_only, SAY_ERROR);
    start->say.levels = &errors_only;
    enum cli_exit code = load_settings(start);
    start->say.levels = &start->levels;
    return code;
}

/* The listener and the id of a server with --port, or a test server without --nodes. */
static enum cli_exit add_single_set(struct start *start)
{
    const char *protocol = start->secure != NULL ? "SASL_SSL" : "PLAINTEXT";
    const struct start_ports *chosen = &start->test.chosen;
    char (*texts)[sizeof(start->chosen_set[0])] = start->chosen_set;
    (void)snprintf(texts[0], sizeof(*texts), "listeners=%s://127.0.0.1:%u", protocol,
                   chosen->ports[0]);
    (void)snprintf(texts[1], sizeof(*texts), "advertised.listeners=%s://localhost:%u", protocol,
                   chosen->ports[0]);
    (void)snprintf(texts[2], sizeof(*texts), "node.id=%d", chosen->ids[0]);
    enum cli_exit code = add_set(start, texts[0]);
    if (code == CLI_OK && chosen->by_name[0]) code = add_set(start, texts[1]);
    return code == CLI_OK && cli_has(start->cli, "node-id") ? add_set(start, texts[2]) : code;
}

/* A node that is not in the list joins the quorum, as it does without the option. */
static enum cli_exit read_initial_voters(struct start *start, int32_t node_id)
{
    struct cli *cli = start->cli;
    if (!cli_has(cli, "initial-controllers")) return CLI_OK;
    if (!cli_has(cli, "form-cluster") || start->settings.voter_count > 0)
        return (enum cli_exit)cli_fail(
            cli, CLI_USAGE,
            "--initial-controllers needs --form-cluster, and controller.quorum.bootstrap.servers instead of controller.quorum.voters");
    if (initial_voters_read(cli, &start->settings, &start->initial) != CLI_OK) return CLI_USAGE;
    if (start->settings.broker_only || !initial_voters_contain(&start->initial, node_id))
        start->initial.count = 0;
    return CLI_OK;
}

/* Sets what an empty voter is formatted with, if it may form a new cluster. After a signal, the
 * result is EMPTY_VOTERS_WAITING. */
static enum empty_voters_result await_voters(struct start *start, struct node_options *options)
{
    const struct initial_voters *initial = &start->initial;
    struct empty_voters *waiting = empty_voters_new(&(struct empty_voters_request){
        .options = options,
        .form_cluster = cli_has(start->cli, "form-cluster"),
        .brokers = cli_value(start->cli, "await-brokers"),
        .initial = initial->count > 0 ? initial->addresses : NULL,
        .initial_count = initial->count,
        .registration_timeout_ms =
            settings_number(&start->settings, "initial.broker.registration.timeout.ms")});
    if (waiting == NULL) return EMPTY_VOTERS_FAILED;
    enum empty_voters_result result = empty_voters_turn(waiting);
    while (result == EMPTY_VOTERS_WAITING && stopping.asked == 0)
        result = empty_voters_turn(waiting);
    empty_voters_free(waiting);
    if (result != EMPTY_VOTERS_ALL) return result;
    start->new_cluster = (struct node_format){
        .voters = initial->voters, .voter_count = initial->count, .new_cluster = true};
    options->format = &start->new_cluster;
    if (initial->count > 0) options->quorum = NODE_QUORUM_INITIAL;
    return result;
}

/* Before anything is formatted, so that a mistake in a file changes nothing. A restarted node of a
 * test cluster does not bring back what the test has deleted. */
static enum cli_exit read_declarations(struct start *start)
{
    struct cli *cli = start->cli;
    start->test.declaration = &start->declarations.required;
    if (start->settings.controller_only && (cli_has(cli, "declare") || cli_has(cli, "topic")))
        say(&start->say, SAY_WARN, SAY_IN_START,
            "--declare and --topic have no effect on a node without the broker role");
    if (start->settings.controller_only || start->cluster.formatted) return CLI_OK;
    enum cli_exit code = start_declarations_read(cli, &start->say, &start->declarations);
    return code == CLI_OK ? start_declarations_check(cli, &start->declarations, &start->settings)
                          : code;
}

static enum cli_exit prepare_apply(struct start *start)
{
    if (start_declarations_are_empty(&start->declarations)) return CLI_OK;
    struct start_apply_options options = {
        .declarations = &start->declarations,
        .settings = &start->settings,
        .registry = start->registry,
        .test_nodes = start->test.on ? MAX(start->cluster.count, 1) : 0,
        .known_brokers =
            MAX((int32_t)start->initial.count, cli_has(start->cli, "await-brokers") ? 2 : 1),
        .quiet = start->cluster.index > 0};
    start->apply = start_apply_new(start->node, &options);
    return start->apply != NULL ? CLI_OK
                                : (enum cli_exit)cli_fail(start->cli, CLI_FAILED, "out of memory");
}

static enum cli_exit open_node(struct start *start)
{
    static const struct node_format first_start = {.new_cluster = true};
    struct node_options options;
    settings_tier_check_store(&start->settings, start->ios[0]);
    enum cli_exit code = start_options(start->cli, &start->settings, start->ios[0], &options);
    if (code == CLI_OK) code = read_initial_voters(start, options.node_id);
    if (code != CLI_OK) return code;
    start_restrict_directories(&start->settings, start->ios[0]);
    if (start->cluster.count > 0) options.cluster_id = start->cluster.id;
    if (start->cluster.count > 0 && !start->cluster.formatted) options.format = &first_start;
    if (start->secure != NULL && !start->cluster.formatted) options.format = &start->secure->format;
    if (!start->test.on && options.format == NULL) {
        enum empty_voters_result voters = await_voters(start, &options);
        if (voters == EMPTY_VOTERS_WAITING) return CLI_OK;
        if (voters == EMPTY_VOTERS_FAILED) return CLI_FAILED;
    }
    for (uint32_t i = 0; i < start->shard_count; i++)
        start_tap_add(&start->tap, start->ios[i]);
    options.start_reserve = !start->test.on;
    options.dual_localhost = start->test.on || cli_has(start->cli, "port");
    options.faults = start->test.faults;
    options.fault_index = (uint32_t)start->cluster.index;
    options.ios = start->ios;
    options.shard_count = start->shard_count;
    options.usable_memory_bytes =
        (int64_t)MIN(capacity_usable_bytes(capacity_available()), (uint64_t)INT64_MAX);
    start->node = node_start(&options);
    stopping.node = start->node;
    if (start->node == NULL) return CLI_FAILED;
    listener_tls_follow_variables(start->node, &start->settings.unresolved);
    if (node_error(start->node) == 0) { /* A refusal stands alone. */
        node_set_version(start->node, DOHLE_VERSION);
        say(&start->say, SAY_INFO, SAY_IN_START, "starting dohle " DOHLE_VERSION ", commit %s",
            version_commit);
    }
    empty_voters_finish(&options);
    return prepare_apply(start);
}

/* Pages that a shard writes; `dohle explain` and Kafka's scripts ask for them. */
static const struct console_page pages[] = {
    {"/address",                 "text/plain; charset=utf-8",       explain_address       },
    {"/explain/access/",         "application/json; charset=utf-8", explain_access_json   },
    {"/explain/text/access/",    "text/plain; charset=utf-8",       explain_access_text   },
    {"/explain/broker/",         "application/json; charset=utf-8", explain_broker_json   },
    {"/explain/text/broker/",    "text/plain; charset=utf-8",       explain_broker_text   },
    {"/explain/member/",         "application/json; charset=utf-8", explain_member_json   },
    {"/explain/text/member/",    "text/plain; charset=utf-8",       explain_member_text   },
    {"/explain/quorum",          "application/json; charset=utf-8", explain_quorum_json   },
    {"/explain/text/quorum",     "text/plain; charset=utf-8",       explain_quorum_text   },
    {"/explain/partition/",      "application/json; charset=utf-8", explain_partition_json},
    {"/explain/text/partition/", "text/plain; charset=utf-8",       explain_partition_text},
};

/* After the node, which locks the directory, so that the socket there is ours. */
static enum cli_exit open_console(struct start *start)
{
    struct settings *settings = &start->settings;
    static const char setting[] = "dohle.http.listener";
    char path[PATH_MAX + 16];
    (void)snprintf(path, sizeof(path), "%s/dohle.sock", settings->log_dirs[0]);
    struct console_options options = {
        .say = &start->say,
        .version = DOHLE_VERSION,
        .commit = version_commit,
        .address = (const char *)settings_value(settings, setting).data,
        .address_is_default = settings_given(settings, VIEW("dohle.http.listener")).null,
        .address_restricted =
            web_node_is_secured(settings) && !settings_switch(settings, "dohle.http.trusted"),
        .socket_path = path,
        .pages = pages,
        .page_count = ARRAY_SIZE(pages),
        .is_ipv6_loopback_configured = ipv6_loopback_is_configured,
        .node = start->node->peers[0],
    };
    bool configured = web_configure(settings, &options);
    start->web = options.app.context;
    if (!configured) return CLI_FAILED;
    if (console_start(&options, &start->console) != 0) return CLI_FAILED; /* It has said why. */
    if (console_address(start->console)[0] != '\0')
        say(&start->say, SAY_INFO, SAY_IN_START, "%shealth and metrics on http://%s",
            start->web != NULL ? "web console, " : "", console_address(start->console));
    console_attach(start->console, stats_shard(start->node));
    return CLI_OK;
}

static bool waits_for_memory(const struct process *node)
{
    return raft_waits_for_memory(node->raft) || subscribers_not_following(node->peers[0]) != NULL;
}

/* A node that waits for others serves HTTP meanwhile, and a signal ends the wait with CLI_OK. */
static enum cli_exit await_ready(struct start *start)
{
    struct process *node = start->node;
    while (node->state < PROCESS_SERVING) {
        if (node->state >= PROCESS_ELECTING && !raft_sole_voter(node->raft)) {
            if (stopping.asked > 0) return CLI_OK;
            if (start->console == NULL && open_console(start) != CLI_OK) return CLI_FAILED;
        }
        if (stopping.asked > 0 && waits_for_memory(node)) return CLI_OK;
        (void)node_turn(node, INT64_MAX);
    }
    if (node_error(node) != 0) return CLI_FAILED;
    return start->console == NULL ? open_console(start) : CLI_OK;
}

/* ---- the ready line -------------------------------------------------------------------------- */

static void put_addresses(struct start *start)
{
    struct out *out = &start->cli->out;
    struct io_address address;
    uint32_t sockets = node_address(start->node, &address);
    bool six = strchr(address.host, ':') != NULL;
    out_format(out, six ? "[%s]:%u" : "%s:%u", address.host, address.port);
    if (sockets > 1) out_format(out, " and [::1]:%u", address.port);
}

static void put_ready(struct start *start)
{
    struct out *out = &start->cli->out;
    out_text(out, "dohle is ready: ");
    put_addresses(start);
    out_format(out, ", node %d, in %s", start->settings.node_id, start->settings.log_dirs[0]);
    out_format(out, ", %.1f ms\n", start_ready_ms(start->exec_us));
}

static enum cli_exit put_ready_json(struct start *start)
{
    struct json_writer w = {.out = &start->cli->out};
    struct io_address address;
    node_address(start->node, &address);
    char bootstrap[sizeof(address.host) + 8];
    /* A listener without a host accepts IPv4 too. */
    const char *host = strcmp(address.host, "::") == 0 ? "127.0.0.1" : address.host;
    bool six = strchr(host, ':') != NULL;
    (void)snprintf(bootstrap, sizeof(bootstrap), "%s%s%s:%u", six ? "[" : "", host, six ? "]" : "",
                   address.port);
    if (start->secure != NULL &&
        start_secure_write(start->cli, start->secure, start->test.directory, bootstrap) != CLI_OK)
        return CLI_FAILED;
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_BOOL("ready", true), JSON_TEXT("bootstrap", bootstrap),
             JSON_UINT("port", address.port), JSON_INT("pid", getpid()),
             JSON_INT("node", start->settings.node_id),
             JSON_TEXT("cluster", start->node->cluster_id));
    if (start->registry != NULL)
        JSON_PUT(&w, JSON_TEXT("registry", registry_server_url(start->registry)));
    if (start->secure != NULL) start_secure_put_ready(start->secure, &w);
    start_test_finish_ready(&w, &start->test, &start->settings, start->exec_us);
    return CLI_OK;
}

/* ---- serving --------------------------------------------------------------------------------- */

struct shard_thread {
    pthread_t thread;
    struct process *node;
    uint32_t index;
};

static void *shard_main(void *argument)
{
    struct shard_thread *thread = argument;
    node_run_shard(thread->node, thread->index);
    return NULL;
}

static enum cli_exit check_control(struct start *start, int error)
{
    if (error == 0) return CLI_OK;
    return (enum cli_exit)cli_fail(start->cli, CLI_FAILED, "could not open the control channel: %s",
                                   strerror(error));
}

static enum cli_exit announce(struct start *start)
{
    struct start_cluster *cluster = &start->cluster;
    bool single = start->test.on && cluster->count == 0;
    enum cli_exit code = CLI_OK;
    if (single) {
        code = check_control(start, start_single_open(cluster, start->node));
        if (code == CLI_OK) code = put_ready_json(start);
    } else {
        if (start->test.on)
            code = check_control(start, control_link_start(&cluster->link, start->node));
        if (code == CLI_OK) put_ready(start);
    }
    if (code != CLI_OK) return code;
    start_put_ready_lines(start->cli);
    code = cli_flush(start->cli);
    return code == CLI_OK && single ? check_control(start, start_single_serve(cluster)) : code;
}

static enum cli_exit become_ready(struct start *start)
{
    enum start_apply_result result = start_apply_run(start->apply, web_first_serde(start->web));
    if (result != START_APPLY_DONE) return result == START_APPLY_STOPPED ? CLI_OK : CLI_FAILED;
    enum cli_exit code = announce(start);
    if (code == CLI_OK) start_notify("READY=1");
    return code;
}

/* Until the node is stopped; then the other shards' threads have ended, too. */
static enum cli_exit run_shards(struct start *start)
{
    struct shard_thread threads[NET_SHARDS_MAX];
    uint32_t started = 1;
    int error = 0;
    for (; started < start->shard_count && error == 0; started += error == 0) {
        threads[started] = (struct shard_thread){.node = start->node, .index = started};
        error = platform_thread_start(&threads[started].thread, PLATFORM_STACK_BYTES, shard_main,
                                      &threads[started]);
    }
    enum cli_exit code = error == 0 ? become_ready(start) : CLI_FAILED;
    if (code != CLI_OK) node_stop(start->node);
    node_run(start->node);
    for (uint32_t i = 1; i < started; i++)
        pthread_join(threads[i].thread, NULL);
    if (error == 0) return code;
    return (enum cli_exit)cli_fail(start->cli, CLI_FAILED, "could not create a shard thread: %s",
                                   strerror(error));
}

static enum cli_exit serve(struct start *start)
{
    if (stopping.asked > 0) node_stop(start->node);
    if (!start_registry_serve(start->registry, start->node, &start->say)) return CLI_FAILED;
    enum cli_exit code = run_shards(start);
    start_notify("STOPPING=1");
    if (code != CLI_OK) return code;
    if (node_error(start->node) != 0) return CLI_FAILED;
    say(&start->say, SAY_INFO, SAY_IN_START, "stopping: %s",
        "completing requests and syncing logs");
    return CLI_OK;
}

static int32_t socket_buffer(const struct start *start, const char *name, bool send)
{
    struct posix_buffer_setting setting = {name, settings_number(&start->settings, name), send};
    return posix_buffer_size(&setting, platform_directories.network, &start->say);
}

/* Returns `code`, unless the shutdown fails. */
static enum cli_exit close_node(struct start *start, enum cli_exit code)
{
    stopping.node = NULL;
    registry_server_stop(start->registry);
    start->console = console_stop(start->console);
    start_single_stop(&start->cluster);
    control_link_stop(&start->cluster.link);
    if (start->node != NULL && node_finish(start->node) != 0) code = CLI_FAILED;
    start_apply_free(start->apply);
    web_free(start->web);
    if (code == CLI_OK) say(&start->say, SAY_INFO, SAY_IN_START, "shutdown complete");
    start->registry = registry_server_close(start->registry);
    start->node = node_close(start->node);
    start_tap_end(&start->tap);
    for (uint32_t i = 0; i < start->shard_count; i++)
        if (start->ios[i] != NULL) io_free(start->ios[i]);
    return code;
}

static enum cli_exit run_node(struct start *start)
{
    platform_writes_check_sandbox();
    start->shard_count = (uint32_t)settings_number(&start->settings, "dohle.shards");
    start_memory_init(&start->memory, settings_number(&start->settings, "dohle.memory.max"),
                      start->shard_count);
    struct posix_buffers buffers = {
        .accepted_send = socket_buffer(start, "socket.send.buffer.bytes", true),
        .accepted_receive = socket_buffer(start, "socket.receive.buffer.bytes", false),
        .connected_receive = socket_buffer(start, "replica.socket.receive.buffer.bytes", false),
    };
    enum cli_exit code = start_tap_begin(start->cli, &start->tap);
    for (uint32_t i = 0; i < start->shard_count && code == CLI_OK; i++) {
        start->ios[i] = posix_new(&start->memory.mem);
        if (start->ios[i] == NULL)
            code = (enum cli_exit)cli_fail(start->cli, CLI_FAILED,
                                           "could not create the event loop: %s", strerror(errno));
        if (code == CLI_OK) posix_set_log(start->ios[i], &start->say);
        if (code == CLI_OK) posix_set_buffers(start->ios[i], buffers);
        if (code == CLI_OK && start->test.on)
            posix_limit_space(start->ios[i], &start->test.faults->nodes[start->cluster.index].disk);
        /* Its directory goes when it ends; who asked for sync gets it. */
        if (code == CLI_OK && start->test.on &&
            view_is(settings_value(&start->settings, "dohle.ack.durability"), "replicated"))
            posix_forgo_sync(start->ios[i]);
    }
    if (code == CLI_OK) code = start_registry_open(&start->settings, &start->registry);
    if (code == CLI_OK && start->registry != NULL &&
        (start->test.on || has_registry_option(start->cli)))
        registry_server_add_ipv6_loopback(start->registry);
    if (code == CLI_OK) code = open_node(start);
    if (code == CLI_OK && start->node != NULL) {
        code = await_ready(start);
        if (code == CLI_OK && start->node->state == PROCESS_SERVING) code = serve(start);
    }
    return close_node(start, code);
}

/* The process of one node of a test cluster. Its parent owns the directory. */
static enum cli_exit run_cluster_node(struct start *start)
{
    const char *set[START_LAUNCH_SETTINGS + 1];
    enum cli_exit code = start_launch_join(&start->cluster, &start->config, set);
    start->secure = start->cluster.secure;
    if (code == CLI_OK) code = collect_set(start);
    for (size_t i = 0; code == CLI_OK && set[i] != NULL; i++)
        code = add_set(start, set[i]);
    if (code == CLI_OK) code = load_settings(start);
    if (code == CLI_OK) code = read_declarations(start);
    return code == CLI_OK ? run_node(start) : code;
}

/* A test that never reads the server's standard error would block it once the pipe is full. */
static void quieten_test_server(struct start *start)
{
    if (cli_has(start->cli, "test") && !cli_has(start->cli, "log-level"))
        say_set(&start->levels, SAY_IN_AUDIT, SAY_WARN);
}

/* Mistakes in the file's syntax are reported when the settings are loaded. */
static enum cli_exit check_file_for_port(struct start *start)
{
    const char *file = settings_file(start->cli);
    struct properties given = {0};
    uint32_t line = 0;
    if (file == NULL) return CLI_OK;
    start->file_text = cli_read_text(start->cli, file, START_FILE_BYTES, &start->cli->lists);
    if (start->file_text.null) return CLI_FAILED;
    if (properties_parse(&given, start->file_text, &start->config, &line) != PROPERTIES_OK ||
        (properties_find(&given, VIEW("listeners")) == NULL &&
         properties_find(&given, VIEW("advertised.listeners")) == NULL))
        return CLI_OK;
    return (enum cli_exit)cli_fail(
        start->cli, CLI_USAGE,
        "--port would replace the listeners of the settings file; set `listeners` there instead");
}

static enum cli_exit read_mode(struct start *start)
{
    struct cli *cli = start->cli;
    int count = start->cluster.count;
    if (cli_has(cli, "secure")) {
        if (!cli_has(cli, "test"))
            return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--secure goes with --test");
        start->cluster.secure = start->secure = start_secure_new(&start->config);
        if (start->secure == NULL)
            return (enum cli_exit)cli_fail(cli, CLI_FAILED, "OpenSSL could not generate the keys");
    }
    start->test.on = cli_has(cli, "test");
    if (start->test.on) {
        enum cli_exit code = start_test_begin(cli, &start->test);
        if (code == CLI_OK) code = start_ports_read(cli, MAX(count, 1), &start->test.chosen);
        return code == CLI_OK && count == 0 ? add_single_set(start) : code;
    }
    static const char *const test_options[] = {"nodes", "node-id"};
    for (size_t i = 0; i < ARRAY_SIZE(test_options); i++)
        if (cli_has(cli, test_options[i]))
            return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--%s goes with --test",
                                           test_options[i]);
    if (!cli_has(cli, "port")) return CLI_OK;
    enum cli_exit code = check_file_for_port(start);
    if (code == CLI_OK) code = start_ports_read(cli, 1, &start->test.chosen);
    return code == CLI_OK ? add_single_set(start) : code;
}

/* A node, or the parent of a test cluster. */
static enum cli_exit run_server(struct start *start)
{
    struct cli *cli = start->cli;
    enum cli_exit code =
        start_declarations_check_settings_file(cli, &start->say, settings_file(cli));
    if (code != CLI_OK) return code;
    code = read_mode(start);
    if (code == CLI_OK) code = collect_set(start);
    /* Only the nodes get the secured listeners, and each checks its own settings. */
    if (code == CLI_OK && start->cluster.count > 0 && start->secure != NULL)
        code = add_set(start, UNENFORCED_ALLOWED "=true");
    if (code == CLI_OK)
        code = start->cluster.count > 0 ? load_settings_quietly(start) : load_settings(start);
    if (code == CLI_OK && start->cluster.count > 0)
        code = start_ports_check_settings(cli, &start->settings, start->cluster.count,
                                          &start->test.chosen);
    if (code == CLI_OK) code = read_declarations(start);
    if (code == CLI_OK)
        code = start->cluster.count > 0 ? start_cluster_run(&start->cluster) : run_node(start);
    if (start->test.on) start_test_end(&start->test);
    return code;
}

static int run(struct cli *cli)
{
    if (cli->word_count > 0 && cli_has(cli, "config"))
        return cli_fail(cli, CLI_USAGE, "two configuration files: give FILE or --config FILE");
    long long count = 0;
    if (cli_integer(cli, "nodes", (struct cli_range){1, START_NODES_MAX}, &count) != CLI_OK)
        return CLI_USAGE;
    struct start start = {.cli = cli, .exec_us = find_exec_us()};
    start.cluster = (struct start_cluster){.cli = cli,
                                           .test = &start.test,
                                           .settings = &start.settings,
                                           .exec_us = start.exec_us,
                                           .count = (int)count};
    const char *format = cli_value(cli, "log"), *level = cli_value(cli, "log-level");
    start.say = (struct say){.fd = STDERR_FILENO, .levels = &start.levels};
    start.say.json = format != NULL && strcmp(format, "json") == 0;
    say_levels_init(&start.levels, level == NULL     ? SAY_INFO
                                   : level[0] == 'd' ? SAY_DEBUG
                                   : level[0] == 'w' ? SAY_WARN
                                   : level[0] == 'e' ? SAY_ERROR
                                                     : SAY_INFO);
    quieten_test_server(&start);
    catch_signals();
    arena_init(&start.config, cli->mem, 0);
    enum cli_exit code = start_launch_is_node() ? run_cluster_node(&start) : run_server(&start);
    start_declarations_free(&start.declarations);
    settings_close(&start.settings);
    arena_free(&start.config);
    return code;
}

static const struct cli_option options[] = {
    CLI_OPTION("config", 'c', "FILE", "An optional server.properties, with Kafka's setting names."),
    CLI_OPTION("data",
               'd',
               "DIR",
               "The data directory (default: log.dirs, or else dohle-data). It is formatted if "
               "it is empty."),
    CLI_OPTION("set", 's', "NAME=VALUE", "Override one setting of the file; may be repeated."),
    CLI_FLAG("strict", 0, "Refuse an unknown setting instead of warning about it."),
    CLI_OPTION(
        "declare",
        0,
        "FILE",
        "Create the missing topics, schemas, users, ACLs and quotas of this file or folder before the server is ready; may be repeated."),
    CLI_OPTION(
        "topic",
        0,
        "NAME:PARTITIONS",
        "Create this topic if it is missing; may be repeated. :REPLICAS and :CLEANUP-POLICY may follow."),
    CLI_OPTION(
        "optional-topics",
        0,
        "LIST",
        "Topics as for --topic, separated by spaces. One that cannot be created causes only a warning."),
    CLI_OPTION("cluster-id",
               0,
               "ID",
               "Cluster id to format with (optional for a standalone node)."),
    CLI_FLAG("form-cluster",
             0,
             "An empty voter waits for the others, and is formatted if they are all empty."),
    CLI_OPTION(
        "await-brokers",
        0,
        "IDS",
        "With --form-cluster: these brokers, too, must have started with empty directories."),
    CLI_OPTION("initial-controllers",
               0,
               "LIST",
               "With --form-cluster: ID@HOST:PORT:DIRECTORY-ID,... of the first voters of a "
               "dynamic quorum."),
    CLI_OPTION("release-version",
               0,
               "RELEASE",
               "The metadata.version to format with, for brokers of that release, such as 4.2 "
               "or 4.2-IV1 (default: the newest)."),
    CLI_FLAG("registry",
             0,
             "Serve a schema registry on 127.0.0.1:8081; with --test on a free port, which "
             "the ready line names."),
    CLI_OPTION("registry-port", 0, "PORT", "Serve a schema registry on this port of localhost."),
    CLI_CHOICE("log", 0, "FORMAT", "text|json", "Format of the log lines on standard error."),
    CLI_CHOICE("log-level", 0, "LEVEL", "debug|info|warn|error", "Minimum level to log."),
    CLI_FLAG("test",
             't',
             "Start a temporary server on a free port of 127.0.0.1, and print the ready line "
             "as JSON. It reads the commands of `dohle fault` from standard input. When that "
             "closes or the parent process exits, it stops and removes its temporary "
             "directory."),
    CLI_FLAG("secure", 0, "With --test: SASL_SSL and ACLs; the ready line has a new CA and user."),
    CLI_OPTION("nodes",
               0,
               "N",
               "With --test: a cluster of N processes, which can be killed, paused and "
               "restarted; see `dohle help fault`."),
    CLI_OPTION(
        "port",
        0,
        "PORT,...",
        "The port on localhost; 0 picks a free one. With --nodes, the ports of the first nodes."),
    CLI_OPTION("node-id", 0, "ID,...", "With --test: the nodes' ids, instead of 1, 2 and so on."),
    CLI_OPTION("ready-line", 0, "TEXT", "Also print this line when ready; may be repeated."),
    CLI_OPTION("tap",
               0,
               "FILE",
               "Capture requests and responses, except credentials (pcapng), for `wire decode "
               "--pcap`, tshark and Wireshark."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_start;
const struct cli_command command_start = {
    .name = "start",
    .summary = "start a server; it needs no configuration",
    .words_max = 1,
    .arguments = "[[--config] FILE] [--data DIR] [--set NAME=VALUE]... [--declare FILE] [--test]",
    .about =
        "Without `listeners` it listens on port 9092 of 127.0.0.1 and ::1. One line on standard "
        "output says when it is ready; log lines go to standard error. SIGTERM and SIGINT stop "
        "it cleanly, a second one at once.",
    .options = options,
    .run = run,
    .examples = "# Start a server on localhost:9092, with its data in ./dohle-data.\n"
                "dohle start\n"
                "# Accept clients from other machines, without authentication.\n"
                "dohle start --data /var/lib/dohle --set listeners=PLAINTEXT://:9092\n"
                "# Start a node from a settings file.\n"
                "dohle start --config server.properties\n"
                "# Start a temporary server with a topic of three partitions.\n"
                "dohle start --test --topic orders:3",
};
