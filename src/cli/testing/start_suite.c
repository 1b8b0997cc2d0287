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

#include "broker/fault/fault.h"
#include "cli/testing/control.h"
#include "cli/testing/start_suite.h"
#include "core/config.h"
#include "declare/declaration.h"
#include "sys/clock.h"
#include "sys/platform/platform.h"
#include "text/view_text.h"

/* The rest of a socket's path is for the directory's name and that of the control socket. */
#define TMPDIR_MAX (sizeof(((struct sockaddr_un *)NULL)->sun_path) - 28)

/* ---- beginning and ending -------------------------------------------------------------------- */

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

/* Whoever names a directory expects to find the data there afterwards. NULL: no option does. */
static const char *directory_option(const struct cli *cli)
{
    const char *text;
    for (int at = 0; (text = cli_next(cli, "set", &at)) != NULL;) {
        struct view rest = view_of_string(text), name = config_trim(view_until(&rest, '='));
        if (view_is(name, "log.dirs")) return "--set log.dirs";
        if (view_is(name, "log.dir")) return "--set log.dir";
    }
    return cli_has(cli, "data") ? "--data" : NULL;
}

enum cli_exit start_test_begin(struct cli *cli, struct start_test *test)
{
    const char *folder = getenv("TMPDIR"), *option = directory_option(cli);
    if (option != NULL)
        return (enum cli_exit)cli_fail(
            cli, CLI_USAGE,
            "a test server removes its temporary directory at exit; remove %s, or keep the data with `dohle start --data DIR`",
            option);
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
    return CLI_OK;
}

void start_test_end(const struct start_test *test)
{
    if (test->directory[0] != '\0') start_directory_remove(test->directory);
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
    for (uint32_t i = 0; i < test->declaration->topics.count; i++) {
        const struct declare_topic *topic = &test->declaration->topics.items[i];
        int64_t partitions = topic->partitions != DECLARE_DEFAULT
                                 ? topic->partitions
                                 : settings_number(settings, "num.partitions");
        JSON_PUT(w, JSON_KEY(topic->name), JSON_INT(NULL, partitions));
    }
    JSON_PUT(w, JSON_END, JSON_ARRAY("ends"), JSON_TEXT(NULL, "SIGTERM"),
             JSON_IF(test->watches_input, JSON_TEXT(NULL, "end of standard input")),
             JSON_IF(test->parent_fd >= 0, JSON_TEXT(NULL, parent)), JSON_END,
             JSON_FIXED("ms", start_ready_ms(exec_us), 1));
    json_writer_end_line(w);
}
