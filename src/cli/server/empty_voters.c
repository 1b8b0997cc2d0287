/* empty_voters.c - see empty_voters.h. */
#include "cli/server/empty_voters.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>

#include "broker/provision/directory_data.h"
#include "cli/server/empty_voters_probe.h"
#include "core/config.h"
#include "core/raft/quorum_voters.h"
#include "log/format/disk.h"
#include "log/format/meta_properties.h"
#include "sys/clock.h"

#define VOTERS_MAX      32U
#define PAUSE_MS        50
#define FIRST_REPORT_MS 2000
#define REPORT_MS       10000
#define METADATA_LOG    QUORUM_TOPIC "-0"
#define AGREEMENT_FILE  "dohle-first-start" /* In METADATA_LOG, so that it is lost with the log. */
#define NAME_ROOM_BYTES 64U                 /* Of a path, for those two names. */

struct waiting {
    const struct empty_voters_request *request;
    const struct node_options *options;
    struct settings_voter voters[VOTERS_MAX]; /* The other ones. */
    enum formation_voter answers[VOTERS_MAX];
    uint32_t voter_count;
    uint16_t own_port; /* At which the others expect this node; 0: any. */
    bool directory_used[LOG_DIRS_MAX];
    struct probe_listener listener;
};

/* ---- the directories ------------------------------------------------------------------------- */

static struct disk_path metadata_log_path(const struct node_options *options)
{
    return disk_join(options->log_dirs[options->metadata_dir], METADATA_LOG);
}

/* Returns whether one has data, or cannot be read. */
static bool read_directories(struct waiting *waiting)
{
    const struct node_options *options = waiting->options;
    bool with_data = false;
    for (uint32_t i = 0; i < node_dir_count(options); i++) {
        struct log_meta meta;
        bool has_meta = log_meta_read(options->io, options->log_dirs[i], &meta) != LOG_META_MISSING;
        bool data = directory_data_find(options->io, options->log_dirs[i]) != 0;
        with_data |= data;
        waiting->directory_used[i] = has_meta || data;
    }
    return with_data;
}

static struct view agreement_text(const struct node_options *options, char *text, size_t size)
{
    (void)snprintf(text, size, "cluster.id=%s\nnode.id=%d\n", options->cluster_id,
                   options->node_id);
    return view_of_string(text);
}

static bool has_agreed(const struct node_options *options)
{
    char text[LOG_CLUSTER_ID_MAX + 64];
    struct disk_bytes bytes;
    struct mem *mem = io_mem(options->io);
    struct disk_path path = disk_join(metadata_log_path(options).text, AGREEMENT_FILE);
    if (disk_read_whole(options->io, mem, path.text, sizeof(text), &bytes) != 0) return false;
    bool same = view_equal(view_of(bytes.data, bytes.size_bytes),
                           agreement_text(options, text, sizeof(text)));
    disk_free(mem, &bytes);
    return same;
}

/* Creates the directory and the missing ones above it, durably. */
static int make_directories(struct io *io, struct disk_path path)
{
    struct disk_path parent = disk_path_of("/");
    for (char *slash = path.text; slash != NULL;) {
        slash = strchr(slash + 1, '/');
        if (slash != NULL) *slash = '\0';
        int result = io_disk_mkdir(io, path.text);
        if (result == 0) result = io_disk_sync_dir(io, parent.text);
        if (result != 0 && result != -EEXIST) return result;
        parent = path;
        if (slash != NULL) *slash = '/';
    }
    return 0;
}

static bool store_agreement(const struct node_options *options)
{
    char text[LOG_CLUSTER_ID_MAX + 64];
    struct disk_path path = metadata_log_path(options);
    int result = make_directories(options->io, path);
    if (result == 0)
        result = disk_replace(options->io, path.text, AGREEMENT_FILE,
                              agreement_text(options, text, sizeof(text)));
    if (result != 0)
        say(options->say, SAY_ERROR, SAY_IN_START, "could not format \"%s\": %s", path.text,
            say_errno(result));
    return result == 0;
}

/* A file that stays is harmless: only a directory without a metadata log is asked for it. */
void empty_voters_finish(const struct node_options *options)
{
    if (options->quorum == NODE_QUORUM_STANDALONE || options->broker_only) return;
    (void)io_disk_unlink(options->io,
                         disk_join(metadata_log_path(options).text, AGREEMENT_FILE).text);
}

/* ---- a voter --------------------------------------------------------------------------------- */

static void report_waiting(const struct waiting *waiting, const struct formation_facts *facts)
{
    const struct say *log = waiting->options->say;
    const struct probe_listener *listener = &waiting->listener;
    if (facts->callers == FORMATION_CALLERS_MEMBER)
        say(log, SAY_ERROR, SAY_IN_START,
            "not forming a new cluster: this voter is empty, but node %d belongs to an existing cluster. Mount this voter's disk and restart it. If that is lost, a broker has a copy of the metadata; see \"A leader lacks committed metadata\" in docs/troubleshooting.md",
            listener->member_id);
    if (facts->callers == FORMATION_CALLERS_UNKNOWN)
        say(log, SAY_ERROR, SAY_IN_START,
            "not forming a new cluster: this voter is empty, and a node that may belong to an existing cluster connects with TLS or SASL. Mount this voter's disk and restart it. Only for a cluster that has never run, stop the brokers and restart the voters, or format them with `dohle format`");
    for (uint32_t i = 0; i < waiting->voter_count; i++) {
        const struct settings_voter *voter = &waiting->voters[i];
        if (waiting->answers[i] == FORMATION_SILENT ||
            (facts->agreed && waiting->answers[i] == FORMATION_EMPTY))
            say(log, SAY_WARN, SAY_IN_START,
                "this voter is not formatted, and forms a new cluster only if all voters are empty: voter %d at %s:%u %s",
                voter->id, voter->host, voter->port,
                waiting->answers[i] == FORMATION_SILENT
                    ? "does not answer"
                    : "is empty, but is still waiting; its log says why");
    }
    for (uint32_t i = 0; i < listener->broker_count; i++)
        if (!listener->brokers[i].empty)
            say(log, SAY_WARN, SAY_IN_START,
                "this voter is not formatted, and forms a new cluster only if all brokers are empty: broker %d is not running, or has data",
                listener->brokers[i].id);
}

/* The caller knows that there is one. */
static const struct settings_voter *find_voter(const struct waiting *waiting,
                                               enum formation_voter answer)
{
    uint32_t index = 0;
    while (waiting->answers[index] != answer)
        index++;
    return &waiting->voters[index];
}

static enum empty_voters_result report_foreign(const struct waiting *waiting)
{
    const struct settings_voter *voter = find_voter(waiting, FORMATION_FOREIGN);
    say(waiting->options->say, SAY_ERROR, SAY_IN_START,
        "the empty node at %s:%u is not the expected voter of cluster %s; give all nodes the same cluster id and list of voters",
        voter->host, voter->port, waiting->options->cluster_id);
    return EMPTY_VOTERS_FAILED;
}

static enum empty_voters_result report_running(const struct waiting *waiting)
{
    const struct settings_voter *voter = find_voter(waiting, FORMATION_RUNNING);
    say(waiting->options->say, SAY_WARN, SAY_IN_START,
        "not forming a new cluster: voter %d at %s:%u is already running", voter->id, voter->host,
        voter->port);
    return EMPTY_VOTERS_NOT_ALL;
}

static void probe_voters(struct waiting *waiting)
{
    for (uint32_t i = 0; i < waiting->voter_count; i++)
        waiting->answers[i] = *waiting->request->stop == 0
                                  ? empty_voters_probe(waiting->options, &waiting->voters[i])
                                  : FORMATION_SILENT;
}

/* Reads the listener's state before the voters are asked, as formation_facts requires. */
static struct formation_facts current_facts(const struct waiting *waiting)
{
    const struct probe_listener *listener = &waiting->listener;
    struct formation_facts facts = {.directory_used = waiting->directory_used,
                                    .directory_count = node_dir_count(waiting->options),
                                    .agreed = listener->agreed,
                                    .voters = waiting->answers,
                                    .voter_count = waiting->voter_count,
                                    .listened = listener->listened};
    /* Without --form-cluster, empty brokers connect in the same way. */
    if (listener->unknown && waiting->request->form_cluster)
        facts.callers = FORMATION_CALLERS_UNKNOWN;
    if (listener->member_id >= 0) facts.callers = FORMATION_CALLERS_MEMBER;
    for (uint32_t i = 0; i < listener->broker_count; i++)
        facts.silent_brokers += !listener->brokers[i].empty;
    return facts;
}

static enum empty_voters_result await_decision(struct waiting *waiting)
{
    int64_t report_ms = clock_now_ms() + FIRST_REPORT_MS;
    for (;;) {
        struct formation_facts facts = current_facts(waiting);
        probe_voters(waiting);
        if (*waiting->request->stop != 0) return EMPTY_VOTERS_STOPPED;
        switch (formation_decide(&facts)) {
        case FORMATION_NOT_EMPTY: return EMPTY_VOTERS_NOT_ALL;
        case FORMATION_FORMAT: return EMPTY_VOTERS_ALL;
        case FORMATION_CLUSTER_EXISTS: return report_running(waiting);
        case FORMATION_MISCONFIGURED: return report_foreign(waiting);
        case FORMATION_AGREE:
            if (!store_agreement(waiting->options)) return EMPTY_VOTERS_FAILED;
            waiting->listener.agreed = true;
            continue;
        case FORMATION_WAIT: break;
        }
        if (clock_now_ms() >= report_ms) {
            report_waiting(waiting, &facts);
            report_ms = clock_now_ms() + REPORT_MS;
        }
        (void)poll(NULL, 0, PAUSE_MS);
    }
}

static enum empty_voters_result await_as_voter(struct waiting *waiting)
{
    waiting->listener.agreed = waiting->voter_count > 0 && has_agreed(waiting->options);
    int error = empty_voters_listen(&waiting->listener, waiting->own_port);
    /* It has no fixed port at which a broker could reach it. */
    if (error == -EADDRNOTAVAIL && waiting->voter_count == 0 && waiting->listener.broker_count == 0)
        return EMPTY_VOTERS_ALL;
    if (error != 0) {
        say(waiting->options->say, SAY_ERROR, SAY_IN_START,
            "could not listen for the other nodes on the controller listener: %s",
            strerror(-error));
        return EMPTY_VOTERS_FAILED;
    }
    enum empty_voters_result result = await_decision(waiting);
    empty_voters_close(&waiting->listener);
    return result;
}

/* ---- a broker or an observer ----------------------------------------------------------------- */

/* Its TLS or SASL handshake would look to a waiting voter like that of an existing cluster. */
static enum empty_voters_result await_running_voter(struct waiting *waiting)
{
    const struct node_options *options = waiting->options;
    int64_t timeout_ms =
        settings_number(waiting->request->settings, "initial.broker.registration.timeout.ms");
    int64_t answered_ms = clock_now_ms();
    int64_t report_ms = answered_ms + FIRST_REPORT_MS;
    while (*waiting->request->stop == 0) {
        for (uint32_t i = 0; i < waiting->voter_count; i++) {
            waiting->answers[i] = empty_voters_probe(options, &waiting->voters[i]);
            if (waiting->answers[i] == FORMATION_RUNNING) return EMPTY_VOTERS_NOT_ALL;
            if (waiting->answers[i] == FORMATION_FOREIGN) return report_foreign(waiting);
            if (waiting->answers[i] != FORMATION_SILENT) answered_ms = clock_now_ms();
        }
        if (options->broker_only && clock_now_ms() - answered_ms > timeout_ms) {
            say(options->say, SAY_ERROR, SAY_IN_START,
                "no controller has responded within initial.broker.registration.timeout.ms (%lld ms); check that they run, and their addresses, such as %s:%u",
                (long long)timeout_ms, waiting->voters[0].host, waiting->voters[0].port);
            return EMPTY_VOTERS_FAILED;
        }
        if (clock_now_ms() >= report_ms) {
            say(options->say, SAY_WARN, SAY_IN_START,
                "this node is not formatted, and waits until a voter runs, such as the one at %s:%u%s",
                waiting->voters[0].host, waiting->voters[0].port,
                options->broker_only
                    ? ""
                    : ". A cluster that has never run needs --initial-controllers (in the container: KAFKA_INITIAL_CONTROLLERS)");
            report_ms = clock_now_ms() + REPORT_MS;
        }
        (void)poll(NULL, 0, PAUSE_MS);
    }
    return EMPTY_VOTERS_STOPPED;
}

/* ---- who is asked ---------------------------------------------------------------------------- */

static void add_voter(struct waiting *waiting, const struct settings_voter *voter)
{
    if (voter->id == waiting->options->node_id)
        waiting->own_port = voter->port;
    else if (waiting->voter_count < VOTERS_MAX)
        waiting->voters[waiting->voter_count++] = *voter;
}

static void collect_voters(struct waiting *waiting)
{
    const struct empty_voters_request *request = waiting->request;
    struct settings_voter voter;
    for (uint32_t i = 0; i < request->initial_count; i++)
        add_voter(waiting, &request->initial[i]);
    struct view rest = config_list(settings_value(request->settings, "controller.quorum.voters"));
    for (struct view item; config_list_next(&rest, &item);)
        if (settings_parse_voter(item, &voter)) add_voter(waiting, &voter);
    if (request->initial != NULL || waiting->options->quorum != NODE_QUORUM_JOIN) return;
    uint32_t count = 0;
    const struct quorum_voter *servers = quorum_voters_parse(
        settings_value(request->settings, "controller.quorum.bootstrap.servers"),
        settings_controller_listener(request->settings), request->settings->config, &count);
    for (uint32_t i = 0; servers != NULL && i < count; i++) {
        const struct quorum_endpoint *endpoint = servers[i].endpoints;
        voter = (struct settings_voter){.id = -1, .port = endpoint->port};
        (void)snprintf(voter.host, sizeof(voter.host), "%.*s", (int)endpoint->host.size,
                       (const char *)endpoint->host.data);
        add_voter(waiting, &voter);
    }
}

static bool collect_brokers(struct waiting *waiting)
{
    struct probe_listener *listener = &waiting->listener;
    if (waiting->request->brokers == NULL) return true;
    struct view rest = config_list(view_of_string(waiting->request->brokers));
    for (struct view item; config_list_next(&rest, &item);) {
        int64_t id = 0;
        if (!waiting->request->form_cluster || !config_parse_int64(item, &id) || id < 0 ||
            id > INT32_MAX || listener->broker_count == PROBE_BROKERS_MAX) {
            say(waiting->options->say, SAY_ERROR, SAY_IN_START,
                "--await-brokers needs --form-cluster, and takes up to %u node ids with commas between them",
                PROBE_BROKERS_MAX);
            return false;
        }
        if (id != waiting->options->node_id)
            listener->brokers[listener->broker_count++].id = (int32_t)id;
    }
    return true;
}

/* Whether brokers may depend on this sole voter. One whose settings name no quorum starts at once.
 */
static bool names_quorum(const struct empty_voters_request *request)
{
    return request->settings->voter_count > 0 || request->options->controller_only ||
           request->brokers != NULL || request->initial != NULL ||
           config_list(settings_value(request->settings, "controller.quorum.bootstrap.servers"))
                   .size > 0;
}

enum empty_voters_result empty_voters_await(const struct empty_voters_request *request)
{
    const struct node_options *options = request->options;
    struct waiting waiting = {.request = request, .options = options, .listener.options = options};
    bool alone = options->quorum == NODE_QUORUM_STANDALONE;
    if (!collect_brokers(&waiting)) return EMPTY_VOTERS_FAILED;
    if (alone ? !names_quorum(request) : !request->form_cluster) return EMPTY_VOTERS_NOT_ALL;
    for (uint32_t i = 0; i < node_dir_count(options); i++) /* The start refuses such a path. */
        if (strlen(options->log_dirs[i]) + NAME_ROOM_BYTES > DISK_PATH_MAX)
            return EMPTY_VOTERS_NOT_ALL;
    bool with_data = read_directories(&waiting);
    collect_voters(&waiting);
    if (options->broker_only || (options->quorum == NODE_QUORUM_JOIN && request->initial == NULL)) {
        bool waits = !with_data && options->cluster_id != NULL && waiting.voter_count > 0;
        return waits ? await_running_voter(&waiting) : EMPTY_VOTERS_NOT_ALL;
    }
    if (!directory_data_check(options)) return EMPTY_VOTERS_FAILED;
    struct formation_facts facts = current_facts(&waiting);
    if (formation_decide(&facts) == FORMATION_NOT_EMPTY) return EMPTY_VOTERS_NOT_ALL;
    if (!alone && (options->cluster_id == NULL || request->settings->voter_count > VOTERS_MAX)) {
        say(options->say, SAY_ERROR, SAY_IN_START,
            "--form-cluster needs --cluster-id and at most %u voters", VOTERS_MAX);
        return EMPTY_VOTERS_FAILED;
    }
    return await_as_voter(&waiting);
}
