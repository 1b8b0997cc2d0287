/* empty_voters.c - see empty_voters.h.
 *
 * The probe is an ApiVersions v0 request in plaintext, whatever the listener's protocol. A waiting
 * voter sends "dohle-empty CLUSTER-ID NODE-ID\n", and the prober confirms with one byte. A running
 * controller sends a response or a TLS alert. OpenSSL sends no alert for input that does not look
 * like TLS, so after silence the prober sends a malformed ClientHello. Only answers from the
 * configured addresses count as evidence; a confirmation only tells a voter that it need not keep
 * answering.
 */
#include "cli/server/empty_voters.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "client/dial.h"
#include "core/config.h"
#include "log/format/meta_properties.h"
#include "sys/clock.h"

#define VOTERS_MAX    32U
#define STEP_MS       2000 /* For one connection, request or answer. */
#define PAUSE_MS      100
#define REPORT_MS     10000
#define ANSWER_PREFIX "dohle-empty "
#define ANSWER_BYTES  (sizeof(ANSWER_PREFIX) + LOG_CLUSTER_ID_MAX + 16)

/* Size, API key 18, version 0, the prober's node id as correlation id, and the client id. */
static const uint8_t probe_template[] = "\0\0\0\x15"
                                        "\0\x12\0\0"
                                        "\0\0\0\0"
                                        "\0\x0b"
                                        "dohle-empty";
#define PROBE_BYTES (sizeof(probe_template) - 1)
#define PROBE_ID_AT 8

/* A handshake record with a ClientHello that is too short. It is as long as the other probe, so
 * that a waiting voter does not wait for more. */
static const uint8_t tls_probe[PROBE_BYTES] = {
    0x16, 3, 1, 0, PROBE_BYTES - 5, 1, 0, 0, PROBE_BYTES - 9, 3, 3};
#define TLS_ALERT 0x15

struct peer {
    struct settings_voter voter;
    bool empty;           /* It has answered that it is. */
    bool formatted;       /* It has been empty, and is now running. */
    bool answers;         /* It has answered the latest probe. */
    atomic_bool informed; /* It has confirmed this node's answer. */
    atomic_bool current;  /* It has done so since it last failed to answer. */
};

struct waiting {
    const struct node_options *options;
    struct peer peers[VOTERS_MAX];
    uint32_t peer_count;
    int listener;
    atomic_bool done;
};

enum answer { ANSWER_NONE, ANSWER_EMPTY, ANSWER_RUNNING, ANSWER_OTHER_NODE };

static void write_probe(uint8_t probe[PROBE_BYTES], int32_t node_id)
{
    memcpy(probe, probe_template, PROBE_BYTES);
    store_be32(probe + PROBE_ID_AT, (uint32_t)node_id);
}

static struct view write_answer(char text[ANSWER_BYTES], const char *cluster_id, int32_t node_id)
{
    (void)snprintf(text, ANSWER_BYTES, ANSWER_PREFIX "%s %d\n", cluster_id, node_id);
    return view_of_string(text);
}

/* ---- answering ------------------------------------------------------------------------------- */

static void answer_probe(struct waiting *waiting, struct dial *link)
{
    uint8_t received[PROBE_BYTES] = {0};
    uint8_t expected[PROBE_BYTES];
    char text[ANSWER_BYTES];
    uint32_t size = 0;
    int64_t limit_ms = clock_now_ms() + STEP_MS;
    if (dial_receive(link, received, PROBE_BYTES, limit_ms, &size) != DIAL_OK) return;
    int32_t from = (int32_t)load_be32(received + PROBE_ID_AT);
    write_probe(expected, from);
    if (memcmp(received, expected, PROBE_BYTES) != 0) return;
    struct view answer =
        write_answer(text, waiting->options->cluster_id, waiting->options->node_id);
    if (dial_send(link, answer, limit_ms) != DIAL_OK ||
        dial_receive(link, received, 1, limit_ms, &size) != DIAL_OK)
        return;
    for (uint32_t i = 0; i < waiting->peer_count; i++) {
        if (waiting->peers[i].voter.id != from) continue;
        waiting->peers[i].informed = true;
        waiting->peers[i].current = true;
    }
}

static void *answer_probes(void *argument)
{
    struct waiting *waiting = argument;
    while (!waiting->done) {
        if (!dial_wait(waiting->listener, POLLIN, clock_now_ms() + PAUSE_MS)) continue;
        struct dial link = {
            .fd = accept4(waiting->listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK)};
        if (link.fd < 0) continue;
        answer_probe(waiting, &link);
        dial_close(&link);
    }
    return NULL;
}

/* A listening socket, or -errno. */
static int listen_at(const char *host_name, uint16_t port)
{
    struct dial_host host = {.port = port};
    struct dial_addresses addresses;
    (void)snprintf(host.name, sizeof(host.name), "%s", host_name);
    if (dial_resolve(&host, &addresses) != 0) return -EADDRNOTAVAIL;
    const struct dial_address *address = &addresses.items[0];
    int fd = socket(address->at.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) return -errno;
    const int on = 1;
    const int off = 0;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
    if (bind(fd, (const struct sockaddr *)&address->at, address->size) == 0 &&
        listen(fd, SOMAXCONN) == 0)
        return fd;
    int error = -errno;
    close(fd);
    return error;
}

static int listen_as_controller(const struct node_options *options, uint16_t voter_port)
{
    const struct node_listener *chosen = NULL;
    for (uint32_t i = 0; i < options->listener_count; i++) {
        const struct node_listener *listener = &options->listeners[i];
        if (listener->controller && (chosen == NULL || listener->port == voter_port))
            chosen = listener;
    }
    if (chosen == NULL) return -EADDRNOTAVAIL;
    if (chosen->host[0] != '\0') return listen_at(chosen->host, chosen->port);
    int fd = listen_at("::", chosen->port);
    return fd >= 0 ? fd : listen_at("0.0.0.0", chosen->port);
}

/* ---- probing --------------------------------------------------------------------------------- */

static enum answer probe_link(const struct node_options *options, int32_t id, struct dial *link)
{
    uint8_t probe[PROBE_BYTES];
    uint8_t received[ANSWER_BYTES];
    char text[ANSWER_BYTES];
    uint32_t size = 0;
    struct view expected = write_answer(text, options->cluster_id, id);
    int64_t limit_ms = clock_now_ms() + STEP_MS;
    write_probe(probe, options->node_id);
    if (dial_send(link, view_of(probe, PROBE_BYTES), limit_ms) != DIAL_OK) return ANSWER_NONE;
    (void)!dial_receive(link, received, expected.size, limit_ms, &size);
    if (size == 0) return ANSWER_NONE; /* A proxy accepts connections before its target does. */
    if (received[0] != ANSWER_PREFIX[0]) return ANSWER_RUNNING;
    if (memcmp(received, expected.data, size) != 0) return ANSWER_OTHER_NODE;
    if (size < expected.size) return ANSWER_NONE;
    return dial_send(link, VIEW("\n"), limit_ms) == DIAL_OK ? ANSWER_EMPTY : ANSWER_NONE;
}

static bool speaks_tls(const struct dial_address *address)
{
    struct dial link = {.fd = -1};
    uint8_t type = 0;
    uint32_t size = 0;
    if (dial_open(&link, address, STEP_MS) != 0) return false;
    int64_t limit_ms = clock_now_ms() + STEP_MS;
    if (dial_send(&link, view_of(tls_probe, PROBE_BYTES), limit_ms) == DIAL_OK)
        (void)!dial_receive(&link, &type, 1, limit_ms, &size);
    dial_close(&link);
    return size == 1 && type == TLS_ALERT;
}

static enum answer probe_voter(const struct node_options *options,
                               const struct settings_voter *voter)
{
    struct dial_host host = {.port = voter->port};
    struct dial_addresses addresses;
    (void)snprintf(host.name, sizeof(host.name), "%s", voter->host);
    if (dial_resolve(&host, &addresses) != 0) return ANSWER_NONE;
    enum answer answer = ANSWER_NONE;
    for (uint32_t i = 0; i < addresses.count && answer == ANSWER_NONE; i++) {
        struct dial link = {.fd = -1};
        if (dial_open(&link, &addresses.items[i], STEP_MS) != 0) continue;
        answer = probe_link(options, voter->id, &link);
        dial_close(&link);
        if (answer == ANSWER_NONE && speaks_tls(&addresses.items[i])) answer = ANSWER_RUNNING;
    }
    return answer;
}

static void report_waiting(const struct waiting *waiting)
{
    for (uint32_t i = 0; i < waiting->peer_count; i++) {
        const struct peer *peer = &waiting->peers[i];
        if (peer->formatted || (peer->answers && peer->current)) continue;
        say(waiting->options->say, SAY_WARN, SAY_IN_START,
            "this voter is not formatted, and forms a new cluster only if all voters are empty: "
            "voter %d at %s:%u %s",
            peer->voter.id, peer->voter.host, peer->voter.port,
            peer->answers ? "is empty, but has not reached this node" : "does not answer");
    }
}

static enum empty_voters_result report_refusal(const struct node_options *options,
                                               const struct settings_voter *voter,
                                               enum answer answer)
{
    if (answer == ANSWER_RUNNING) {
        say(options->say, SAY_WARN, SAY_IN_START,
            "not forming a new cluster: voter %d at %s:%u is already running", voter->id,
            voter->host, voter->port);
        return EMPTY_VOTERS_NOT_ALL;
    }
    say(options->say, SAY_ERROR, SAY_IN_START,
        "the empty node at %s:%u is not voter %d of cluster %s; give all voters the same cluster "
        "id and controller.quorum.voters",
        voter->host, voter->port, voter->id, options->cluster_id);
    return EMPTY_VOTERS_FAILED;
}

/* A voter that restarts forgets who was empty, and could not join a cluster that was formed while
 * it was down. So the first voter to be formatted waits until all answer in the same round. */
static bool may_format(const struct waiting *waiting)
{
    bool all_answer = true;
    bool formed = false;
    for (uint32_t i = 0; i < waiting->peer_count; i++) {
        const struct peer *peer = &waiting->peers[i];
        if (!peer->empty || !peer->informed) return false;
        all_answer &= peer->answers && peer->current;
        formed |= peer->formatted;
    }
    return all_answer || formed;
}

static enum empty_voters_result probe_all(struct waiting *waiting,
                                          const volatile sig_atomic_t *stop)
{
    int64_t report_ms = clock_now_ms() + STEP_MS;
    while (*stop == 0) {
        for (uint32_t i = 0; i < waiting->peer_count && *stop == 0; i++) {
            struct peer *peer = &waiting->peers[i];
            if (peer->formatted) continue;
            enum answer answer = probe_voter(waiting->options, &peer->voter);
            if (answer == ANSWER_RUNNING && peer->empty) {
                peer->formatted = true;
                peer->informed = true;
            } else if (answer == ANSWER_RUNNING || answer == ANSWER_OTHER_NODE) {
                return report_refusal(waiting->options, &peer->voter, answer);
            }
            peer->empty |= answer == ANSWER_EMPTY;
            peer->answers = answer != ANSWER_NONE;
            if (!peer->answers) peer->current = false; /* It may be restarting. */
        }
        if (*stop == 0 && may_format(waiting)) return EMPTY_VOTERS_ALL;
        if (clock_now_ms() >= report_ms) {
            report_waiting(waiting);
            report_ms = clock_now_ms() + REPORT_MS;
        }
        (void)poll(NULL, 0, PAUSE_MS);
    }
    return EMPTY_VOTERS_STOPPED;
}

/* ---- the whole wait -------------------------------------------------------------------------- */

static bool is_empty_static_voter(const struct node_options *options)
{
    if (options->broker_only || options->quorum != NODE_QUORUM_STATIC) return false;
    for (uint32_t i = 0; i < options->log_dir_count; i++) {
        struct log_meta meta;
        if (log_meta_read(options->io, options->log_dirs[i], &meta) != LOG_META_MISSING)
            return false;
    }
    return true;
}

/* Returns the port at which the others expect this node. */
static uint16_t collect_peers(struct waiting *waiting, struct settings *settings)
{
    uint16_t own_port = 0;
    struct view rest = config_list(settings_value(settings, "controller.quorum.voters"));
    for (struct view item; config_list_next(&rest, &item);) {
        struct settings_voter voter;
        bool parsed = settings_parse_voter(item, &voter);
        assert(parsed);
        if (voter.id == waiting->options->node_id)
            own_port = voter.port;
        else
            waiting->peers[waiting->peer_count++].voter = voter;
    }
    return own_port;
}

enum empty_voters_result empty_voters_await(struct settings *settings,
                                            const struct node_options *options,
                                            const volatile sig_atomic_t *stop)
{
    if (!is_empty_static_voter(options)) return EMPTY_VOTERS_NOT_ALL;
    if (options->cluster_id == NULL || settings->voter_count > VOTERS_MAX) {
        say(options->say, SAY_ERROR, SAY_IN_START,
            "--form-cluster needs --cluster-id and at most %u voters", VOTERS_MAX);
        return EMPTY_VOTERS_FAILED;
    }
    struct waiting waiting = {.options = options};
    pthread_t thread;
    waiting.listener = listen_as_controller(options, collect_peers(&waiting, settings));
    int error = waiting.listener < 0 ? -waiting.listener
                                     : pthread_create(&thread, NULL, answer_probes, &waiting);
    enum empty_voters_result result = EMPTY_VOTERS_FAILED;
    if (error == 0) {
        result = probe_all(&waiting, stop);
        waiting.done = true;
        pthread_join(thread, NULL);
    } else {
        say(options->say, SAY_ERROR, SAY_IN_START,
            "could not listen for the other voters on the controller listener: %s",
            strerror(error));
    }
    if (waiting.listener >= 0) close(waiting.listener);
    if (result == EMPTY_VOTERS_ALL)
        say(options->say, SAY_INFO, SAY_IN_START, "all %u voters are empty: forming a new cluster",
            settings->voter_count);
    return result;
}
