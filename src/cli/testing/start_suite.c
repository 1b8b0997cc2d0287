/* start_suite.c - `dohle start --test`: a node for a test suite.
 *
 * Its directory is private and goes with it. It ends when the process that started it ends, and
 * when standard input ends, if that is a pipe, a socket or a terminal. */
#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "broker/broker.h"
#include "broker/controller/controller.h"
#include "broker/fault/fault.h"
#include "cli/testing/control.h"
#include "cli/testing/start_suite.h"
#include "gen/create_topics_request.h"
#include "gen/create_topics_response.h"
#include "gen/errors.h"
#include "sys/clock.h"
#include "sys/platform/platform.h"

#define SUITE_WAIT_MS 10000

/* The rest of a socket's path is for the directory's name and that of the control socket. */
#define TMPDIR_MAX (sizeof(((struct sockaddr_un *)NULL)->sun_path) - 28)

/* ---- beginning and ending -------------------------------------------------------------------- */

static enum cli_exit read_topic(struct cli *cli, struct start_test *test, const char *text)
{
    const char *colon = strrchr(text, ':');
    char *end = NULL;
    long partitions = colon == NULL ? 1 : strtol(colon + 1, &end, 10);
    size_t size = colon == NULL ? strlen(text) : (size_t)(colon - text);
    if (size == 0 || (colon != NULL && (colon[1] == '\0' || *end != '\0')) || partitions < 1 ||
        partitions > 10000)
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--topic takes NAME:PARTITIONS, not \"%s\"",
                                       text);
    if (test->topic_count == START_TOPICS_MAX)
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "more than %u topics", START_TOPICS_MAX);
    test->topics[test->topic_count++] =
        (struct start_topic){text, (uint32_t)size, (int32_t)partitions};
    return CLI_OK;
}

static void find_ends(struct start_test *test)
{
    struct stat s;
    test->watches_input = fstat(STDIN_FILENO, &s) == 0 &&
                          (S_ISFIFO(s.st_mode) || S_ISSOCK(s.st_mode) || isatty(STDIN_FILENO) == 1);
    test->parent = (int32_t)getppid();
    /* Process 1 adopts orphans: then there is no parent to wait for. */
    test->parent_fd = test->parent <= 1 ? -1 : platform_watch_parent(test->parent);
}

/* The path goes into log.dirs, which is a list, and into properties files, whose escapes differ
 * between clients. */
static bool can_hold_data(const char *folder)
{
    return folder != NULL && folder[0] == '/' && strlen(folder) <= TMPDIR_MAX &&
           folder[strcspn(folder, ",\\\r\n")] == '\0';
}

enum cli_exit start_test_begin(struct cli *cli, struct start_test *test)
{
    const char *folder = getenv("TMPDIR");
    /* Ctrl-C signals the whole process group, but the test's teardown still needs the server. */
    const char *new_session = getenv("DOHLE_NEW_SESSION");
    if (new_session != NULL && strcmp(new_session, "1") == 0) (void)setsid();
    find_ends(test);
    if (!can_hold_data(folder)) folder = "/tmp";
    start_directory_remove_leftovers(folder);
    int error = start_directory_create(folder, test->directory, &test->directory_lock);
    if (error != 0)
        return (enum cli_exit)cli_fail(cli, CLI_FAILED, "could not create a directory in %s: %s",
                                       folder, strerror(error));
    (void)snprintf(test->control_path, sizeof(test->control_path), "%.93s/" CONTROL_SOCKET_NAME,
                   test->directory);
    if (!cli_has(cli, "nodes")) { /* A cluster shares its own with the nodes. */
        test->faults = mmap(NULL, sizeof(*test->faults), PROT_READ | PROT_WRITE,
                            MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
        if (test->faults == MAP_FAILED)
            return (enum cli_exit)cli_fail(
                cli, CLI_FAILED, "could not map the memory for faults: %s", strerror(errno));
    }
    enum cli_exit code = CLI_OK;
    int at = 0;
    const char *text;
    while (code == CLI_OK && (text = cli_next(cli, "topic", &at)) != NULL)
        code = read_topic(cli, test, text);
    return code;
}

void start_test_end(const struct start_test *test)
{
    if (test->directory[0] != '\0') start_directory_remove(test->directory);
}

/* ---- topics ---------------------------------------------------------------------------------- */

void start_test_request(const struct start_test *test,
                        struct create_topics_request_creatable_topic *topics,
                        struct create_topics_request *request)
{
    wire_defaults(&wire_create_topics_request, request);
    for (uint32_t i = 0; i < test->topic_count; i++) {
        wire_struct_defaults(&wire_create_topics_request_creatable_topic_shape, &topics[i]);
        topics[i].name = view_of(test->topics[i].name, test->topics[i].name_size);
        topics[i].num_partitions = test->topics[i].partitions;
        topics[i].replication_factor = -1;
    }
    request->topics.items = topics;
    request->topics.count = (int32_t)test->topic_count;
    request->timeout_ms = SUITE_WAIT_MS;
}

bool start_test_created(const struct create_topics_response *response, const struct say *say_to)
{
    bool fine = true;
    for (int32_t i = 0; fine && i < response->topics.count; i++) {
        const struct create_topics_response_creatable_topic_result *topic =
            &response->topics.items[i];
        if (topic->error_code == 0) continue;
        char name[256], message[256];
        fine = false;
        say(say_to, SAY_ERROR, SAY_IN_START, "topic %s was not created: %s, %s",
            say_bytes(topic->name, name, sizeof(name)), kafka_error_name(topic->error_code),
            say_bytes(topic->error_message, message, sizeof(message)));
    }
    return fine;
}

struct creation {
    struct controller_call call;
    bool done;
    int16_t error;
};

static void creation_done(struct controller_call *call, int16_t error)
{
    struct creation *creation = container_of(call, struct creation, call);
    creation->done = true;
    creation->error = error;
}

bool start_test_topics(const struct start_test *test,
                       struct process *node,
                       const struct say *say_to)
{
    if (test->topic_count == 0) return true;
    struct create_topics_request_creatable_topic topics[START_TOPICS_MAX];
    struct create_topics_request request;
    struct create_topics_response response;
    struct arena arena;
    arena_init(&arena, node->peers[0]->mem, 0);
    start_test_request(test, topics, &request);
    wire_defaults(&wire_create_topics_response, &response);
    struct creation creation = {0};
    creation.call = (struct controller_call){.api_key = API_CREATE_TOPICS,
                                             .version = 5,
                                             .in = &request,
                                             .out = &response,
                                             .arena = &arena,
                                             .timeout_ms = SUITE_WAIT_MS,
                                             .done = creation_done};
    controller_submit(node->peers[0], &creation.call);
    while (!creation.done)
        (void)node_turn(node, clock_now_ms() + 10);
    if (creation.error != KAFKA_NONE)
        say(say_to, SAY_ERROR, SAY_IN_START, "the topics were not created: %s",
            kafka_error_name(creation.error));
    bool created = creation.error == KAFKA_NONE && start_test_created(&response, say_to);
    arena_free(&arena);
    return created;
}

/* ---- the ready line -------------------------------------------------------------------------- */

double start_ready_ms(int64_t exec_us)
{
    return (double)(clock_now_us() - exec_us) / 1000.0;
}

/* Lines that somebody who waits for another server's wants to see. */
void start_put_ready_lines(struct cli *cli)
{
    const char *text;
    int at = 0;
    while ((text = cli_next(cli, "ready-line", &at)) != NULL)
        out_format(&cli->out, "%s\n", text);
}

void start_test_finish_ready(struct json_writer *w,
                             const struct start_test *test,
                             const struct settings *settings,
                             int64_t exec_us)
{
    bool cached = view_is(settings_value(settings, "dohle.ack.durability"), "replicated");
    char parent[32];
    (void)snprintf(parent, sizeof(parent), "end of process %d", test->parent);
    JSON_PUT(w, JSON_STRING("control", view_of_string(test->control_path)),
             JSON_TEXT("data", settings->log_dirs[0]), JSON_BOOL("data_removed_at_exit", true),
             JSON_TEXT("durability", cached ? "page cache" : "sync"), JSON_OBJECT("topics"));
    for (uint32_t i = 0; i < test->topic_count; i++)
        JSON_PUT(w, JSON_KEY(view_of(test->topics[i].name, test->topics[i].name_size)),
                 JSON_INT(NULL, test->topics[i].partitions));
    JSON_PUT(w, JSON_END, JSON_ARRAY("ends"), JSON_TEXT(NULL, "SIGTERM"),
             JSON_IF(test->watches_input, JSON_TEXT(NULL, "end of standard input")),
             JSON_IF(test->parent_fd >= 0, JSON_TEXT(NULL, parent)), JSON_END,
             JSON_FIXED("ms", start_ready_ms(exec_us), 1));
    json_writer_end_line(w);
}
