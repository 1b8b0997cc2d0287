/* empty_voters.c - see empty_voters.h. */
#include "broker/provision/empty_voters.h"

#include <errno.h>
#include <stdio.h>

#include "broker/provision/directory_data.h"
#include "broker/provision/formation_listener.h"
#include "broker/provision/formation_probe.h"
#include "core/config.h"
#include "core/raft/quorum_voters.h"
#include "gen/problems.h"

#define VOTERS_MAX      32U
#define POLL_MS         10
#define PAUSE_MS        50
#define FIRST_REPORT_MS 2000
#define REPORT_MS       10000
#define METADATA_LOG    QUORUM_TOPIC "-0"
#define AGREEMENT_FILE  "dohle-first-start" /* In METADATA_LOG, so that it is lost with the log. */
#define NAME_ROOM_BYTES 64U                 /* Of a path, for those two names. */

enum round_state {
    ROUND_PAUSING, /* Until `next_round_ms`. */
    ROUND_ASKING,  /* Until every probe is done. */
};

struct empty_voters {
    struct empty_voters_request request;
    const struct node_options *options;
    enum empty_voters_result result;
    bool is_voter;
    struct settings_voter voters[VOTERS_MAX]; /* The other ones. */
    struct formation_probe probes[VOTERS_MAX];
    enum formation_voter answers[VOTERS_MAX];
    uint32_t voter_count;
    uint16_t own_port; /* At which the others expect this node; 0: any. */
    bool directory_used[LOG_DIRS_MAX];
    struct formation_listener listener;

    enum round_state round;
    struct formation_facts facts; /* As they were when the round began. */
    int64_t next_round_ms;
    int64_t answered_ms; /* When a voter last answered. */
    int64_t report_ms;
};

/* ---- the directories ------------------------------------------------------------------------- */

static struct disk_path metadata_log_path(const struct node_options *options)
{
    return disk_join(options->log_dirs[options->metadata_dir], METADATA_LOG);
}

/* Returns whether one has data, or cannot be read. */
static bool read_directories(struct empty_voters *waiting)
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

static void report_waiting(const struct empty_voters *waiting, const struct formation_facts *facts)
{
    const struct say *log = waiting->options->say;
    const struct formation_listener *listener = &waiting->listener;
    if (facts->callers == FORMATION_CALLERS_MEMBER)
        say(log, SAY_ERROR, SAY_IN_START,
            "not forming a new cluster: this voter is empty, but node %d belongs to an existing cluster. Mount this voter's disk and restart it. If that is lost, a broker has a copy of the metadata" SEE_METADATA_LOG_LOST,
            listener->member_id);
    if (facts->callers == FORMATION_CALLERS_UNKNOWN)
        say(log, SAY_ERROR, SAY_IN_START,
            "not forming a new cluster: this voter is empty, and a node that may belong to an existing cluster connects with TLS or SASL in a way that an empty voter cannot accept. Mount this voter's disk and restart it. Only for a cluster that has never run, stop the brokers and restart the voters, or format them with `dohle format`");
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
static const struct settings_voter *find_voter(const struct empty_voters *waiting,
                                               enum formation_voter answer)
{
    uint32_t index = 0;
    while (waiting->answers[index] != answer)
        index++;
    return &waiting->voters[index];
}

static enum empty_voters_result report_foreign(const struct empty_voters *waiting)
{
    const struct settings_voter *voter = find_voter(waiting, FORMATION_FOREIGN);
    say(waiting->options->say, SAY_ERROR, SAY_IN_START,
        "the empty node at %s:%u is not the expected voter of cluster %s; give all nodes the same cluster id and list of voters",
        voter->host, voter->port, waiting->options->cluster_id);
    return EMPTY_VOTERS_FAILED;
}

static enum empty_voters_result report_running(const struct empty_voters *waiting)
{
    const struct settings_voter *voter = find_voter(waiting, FORMATION_RUNNING);
    say(waiting->options->say, SAY_WARN, SAY_IN_START,
        "not forming a new cluster: voter %d at %s:%u is already running", voter->id, voter->host,
        voter->port);
    return EMPTY_VOTERS_NOT_ALL;
}

static enum empty_voters_result report_forming(const struct empty_voters *waiting)
{
    if (waiting->listener.callers == FORMATION_CALLERS_UNKNOWN && !waiting->request.form_cluster)
        say(waiting->options->say, SAY_WARN, SAY_IN_START,
            "forming a new cluster, although a node connects with TLS or SASL in a way that an empty voter cannot accept. If that node belongs to an existing cluster, stop this voter and mount its disk. With --form-cluster, an empty voter waits in this case");
    return EMPTY_VOTERS_ALL;
}

/* Reads the listener's state before the voters are asked, as formation_facts requires. */
static struct formation_facts current_facts(const struct empty_voters *waiting)
{
    const struct formation_listener *listener = &waiting->listener;
    struct formation_facts facts = {.directory_used = waiting->directory_used,
                                    .directory_count = node_dir_count(waiting->options),
                                    .agreed = listener->agreed,
                                    .voters = waiting->answers,
                                    .voter_count = waiting->voter_count,
                                    .callers = listener->callers,
                                    .listened = listener->state == FORMATION_LISTENER_HEARD_ALL};
    /* Without --form-cluster, empty brokers do not wait for a voter, and connect in the same way.
     * One that runs Dohle would have claimed its metadata before the login. */
    if (facts.callers == FORMATION_CALLERS_UNKNOWN && !waiting->request.form_cluster &&
        !listener->has_foreign_login)
        facts.callers = FORMATION_CALLERS_EMPTY;
    for (uint32_t i = 0; i < listener->broker_count; i++)
        facts.silent_brokers += !listener->brokers[i].empty;
    return facts;
}

static bool is_report_due(struct empty_voters *waiting)
{
    int64_t now_ms = io_now_ms(waiting->options->io);
    if (now_ms < waiting->report_ms) return false;
    waiting->report_ms = now_ms + REPORT_MS;
    return true;
}

static enum empty_voters_result decide_as_voter(struct empty_voters *waiting)
{
    switch (formation_decide(&waiting->facts)) {
    case FORMATION_NOT_EMPTY: return EMPTY_VOTERS_NOT_ALL;
    case FORMATION_FORMAT: return report_forming(waiting);
    case FORMATION_CLUSTER_EXISTS: return report_running(waiting);
    case FORMATION_MISCONFIGURED: return report_foreign(waiting);
    case FORMATION_AGREE:
        if (!store_agreement(waiting->options)) return EMPTY_VOTERS_FAILED;
        waiting->listener.agreed = true;
        waiting->next_round_ms = 0;
        break;
    case FORMATION_WAIT:
        if (is_report_due(waiting)) report_waiting(waiting, &waiting->facts);
        break;
    }
    return EMPTY_VOTERS_WAITING;
}

static enum empty_voters_result begin_as_voter(struct empty_voters *waiting)
{
    waiting->is_voter = true;
    waiting->listener.agreed = waiting->voter_count > 0 && has_agreed(waiting->options);
    int error = formation_listener_open(&waiting->listener, waiting->own_port);
    /* It has no fixed port at which a broker could reach it. */
    if (error == -EADDRNOTAVAIL && waiting->voter_count == 0 && waiting->listener.broker_count == 0)
        return EMPTY_VOTERS_ALL;
    if (error == 0) return EMPTY_VOTERS_WAITING;
    say(waiting->options->say, SAY_ERROR, SAY_IN_START,
        "could not listen for the other nodes on the controller listener: %s", say_errno(error));
    return EMPTY_VOTERS_FAILED;
}

/* ---- a broker or an observer ----------------------------------------------------------------- */

/* It waits, because a voter cannot read every kind of login, and would take it for a member. */
static enum empty_voters_result decide_as_non_voter(struct empty_voters *waiting)
{
    const struct node_options *options = waiting->options;
    int64_t now_ms = io_now_ms(options->io);
    int64_t timeout_ms = waiting->request.registration_timeout_ms;
    for (uint32_t i = 0; i < waiting->voter_count; i++) {
        if (waiting->answers[i] == FORMATION_RUNNING) return EMPTY_VOTERS_NOT_ALL;
        if (waiting->answers[i] == FORMATION_FOREIGN) return report_foreign(waiting);
        if (waiting->answers[i] != FORMATION_SILENT) waiting->answered_ms = now_ms;
    }
    if (options->broker_only && now_ms - waiting->answered_ms > timeout_ms) {
        say(options->say, SAY_ERROR, SAY_IN_START,
            "no controller has responded within initial.broker.registration.timeout.ms (%lld ms); check that they run, and their addresses, such as %s:%u",
            (long long)timeout_ms, waiting->voters[0].host, waiting->voters[0].port);
        return EMPTY_VOTERS_FAILED;
    }
    if (is_report_due(waiting))
        say(options->say, SAY_WARN, SAY_IN_START,
            "this node is not formatted, and waits until a voter runs, such as the one at %s:%u%s",
            waiting->voters[0].host, waiting->voters[0].port,
            options->broker_only
                ? ""
                : ". A cluster that has never run needs --initial-controllers (in the container: KAFKA_INITIAL_CONTROLLERS)");
    return EMPTY_VOTERS_WAITING;
}

/* ---- who is asked ---------------------------------------------------------------------------- */

static void add_voter(struct empty_voters *waiting, const struct settings_voter *voter)
{
    if (voter->id == waiting->options->node_id)
        waiting->own_port = voter->port;
    else if (waiting->voter_count < VOTERS_MAX)
        waiting->voters[waiting->voter_count++] = *voter;
}

static struct view list_setting(const struct node_options *options, const char *name)
{
    return config_list(options->setting(options->setting_context, view_of_string(name)));
}

/* False: there is no memory. */
static bool collect_bootstrap_servers(struct empty_voters *waiting)
{
    struct arena arena;
    uint32_t count = 0;
    arena_init(&arena, io_mem(waiting->options->io), 0);
    const struct quorum_voter *servers =
        quorum_voters_parse(list_setting(waiting->options, "controller.quorum.bootstrap.servers"),
                            VIEW("CONTROLLER"), &arena, &count);
    for (uint32_t i = 0; servers != NULL && i < count; i++) {
        const struct quorum_endpoint *endpoint = servers[i].endpoints;
        struct settings_voter voter = {.id = -1, .port = endpoint->port};
        (void)snprintf(voter.host, sizeof(voter.host), "%.*s", (int)endpoint->host.size,
                       (const char *)endpoint->host.data);
        add_voter(waiting, &voter);
    }
    bool complete = !arena.failed;
    arena_free(&arena);
    return complete;
}

/* Returns how many controller.quorum.voters lists. */
static uint32_t collect_voters(struct empty_voters *waiting)
{
    struct settings_voter voter;
    uint32_t listed = 0;
    for (uint32_t i = 0; i < waiting->request.initial_count; i++)
        add_voter(waiting, &waiting->request.initial[i]);
    struct view rest = list_setting(waiting->options, "controller.quorum.voters");
    for (struct view item; config_list_next(&rest, &item); listed++)
        if (settings_parse_voter(item, &voter)) add_voter(waiting, &voter);
    return listed;
}

static bool collect_brokers(struct empty_voters *waiting)
{
    struct formation_listener *listener = &waiting->listener;
    if (waiting->request.brokers == NULL) return true;
    struct view rest = config_list(view_of_string(waiting->request.brokers));
    for (struct view item; config_list_next(&rest, &item);) {
        int64_t id = 0;
        if (!waiting->request.form_cluster || !config_parse_int64(item, &id) || id < 0 ||
            id > INT32_MAX || listener->broker_count == FORMATION_BROKERS_MAX) {
            say(waiting->options->say, SAY_ERROR, SAY_IN_START,
                "--await-brokers needs --form-cluster, and takes up to %u node ids with commas between them",
                FORMATION_BROKERS_MAX);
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
    return list_setting(request->options, "controller.quorum.voters").size > 0 ||
           request->options->controller_only || request->brokers != NULL ||
           request->initial != NULL ||
           list_setting(request->options, "controller.quorum.bootstrap.servers").size > 0;
}

/* ---- entry points ---------------------------------------------------------------------------- */

static enum empty_voters_result report_no_memory(const struct node_options *options)
{
    say(options->say, SAY_ERROR, SAY_IN_START,
        "not enough memory to start; raise dohle.memory.max");
    return EMPTY_VOTERS_FAILED;
}

/* Brings io_now_ms() up to date, because no turn may have run yet. */
static void start_clock(struct empty_voters *waiting)
{
    (void)io_turn(waiting->options->io, 0);
    waiting->answered_ms = io_now_ms(waiting->options->io);
    waiting->report_ms = waiting->answered_ms + FIRST_REPORT_MS;
}

static enum empty_voters_result begin(struct empty_voters *waiting)
{
    const struct empty_voters_request *request = &waiting->request;
    const struct node_options *options = waiting->options;
    bool alone = options->quorum == NODE_QUORUM_STANDALONE;
    bool joins = options->quorum == NODE_QUORUM_JOIN && request->initial == NULL;
    if (!collect_brokers(waiting)) return EMPTY_VOTERS_FAILED;
    if (alone ? !names_quorum(request) : !request->form_cluster) return EMPTY_VOTERS_NOT_ALL;
    for (uint32_t i = 0; i < node_dir_count(options); i++) /* The start refuses such a path. */
        if (strlen(options->log_dirs[i]) + NAME_ROOM_BYTES > DISK_PATH_MAX)
            return EMPTY_VOTERS_NOT_ALL;
    bool with_data = read_directories(waiting);
    uint32_t listed = collect_voters(waiting);
    if (joins && !collect_bootstrap_servers(waiting)) return report_no_memory(options);
    start_clock(waiting);
    if (options->broker_only || joins) {
        bool waits = !with_data && options->cluster_id != NULL && waiting->voter_count > 0;
        return waits ? EMPTY_VOTERS_WAITING : EMPTY_VOTERS_NOT_ALL;
    }
    if (!directory_data_check(options)) return EMPTY_VOTERS_FAILED;
    struct formation_facts facts = current_facts(waiting);
    if (formation_decide(&facts) == FORMATION_NOT_EMPTY) return EMPTY_VOTERS_NOT_ALL;
    if (!alone && (options->cluster_id == NULL || listed > VOTERS_MAX)) {
        say(options->say, SAY_ERROR, SAY_IN_START,
            "--form-cluster needs --cluster-id and at most %u voters", VOTERS_MAX);
        return EMPTY_VOTERS_FAILED;
    }
    return begin_as_voter(waiting);
}

struct empty_voters *empty_voters_new(const struct empty_voters_request *request)
{
    struct empty_voters *waiting = mem_get(io_mem(request->options->io), sizeof(*waiting));
    if (waiting == NULL) {
        (void)report_no_memory(request->options);
        return NULL;
    }
    waiting->request = *request;
    waiting->options = waiting->listener.options = request->options;
    waiting->result = begin(waiting);
    return waiting;
}

static void begin_round(struct empty_voters *waiting)
{
    waiting->facts = current_facts(waiting);
    for (uint32_t i = 0; i < waiting->voter_count; i++)
        formation_probe_start(&waiting->probes[i], waiting->options, &waiting->voters[i]);
    waiting->round = ROUND_ASKING;
}

/* Returns whether the round is complete. One running voter is all that another node waits for. */
static bool collect_answers(struct empty_voters *waiting)
{
    bool complete = true;
    bool one_runs = false;
    for (uint32_t i = 0; i < waiting->voter_count; i++) {
        bool done = formation_probe_turn(&waiting->probes[i]);
        waiting->answers[i] = done ? waiting->probes[i].answer : FORMATION_SILENT;
        one_runs |= waiting->answers[i] == FORMATION_RUNNING;
        complete &= done;
    }
    return complete || (one_runs && !waiting->is_voter);
}

enum empty_voters_result empty_voters_turn(struct empty_voters *waiting)
{
    struct io *io = waiting->options->io;
    if (waiting->result != EMPTY_VOTERS_WAITING) return waiting->result;
    (void)io_turn(io, io_now_ms(io) + POLL_MS);
    formation_listener_turn(&waiting->listener);
    if (waiting->round == ROUND_PAUSING && io_now_ms(io) >= waiting->next_round_ms)
        begin_round(waiting);
    if (waiting->round == ROUND_PAUSING || !collect_answers(waiting)) return EMPTY_VOTERS_WAITING;
    waiting->round = ROUND_PAUSING;
    waiting->next_round_ms = io_now_ms(io) + PAUSE_MS;
    waiting->result = waiting->is_voter ? decide_as_voter(waiting) : decide_as_non_voter(waiting);
    return waiting->result;
}

void empty_voters_free(struct empty_voters *waiting)
{
    if (waiting == NULL) return;
    for (uint32_t i = 0; i < waiting->voter_count; i++)
        formation_probe_cancel(&waiting->probes[i]);
    formation_listener_close(&waiting->listener);
    (void)mem_put(io_mem(waiting->options->io), waiting, sizeof(*waiting));
}
