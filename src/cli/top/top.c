/* top.c - `dohle top`: samples the cluster in rounds, and prints each round.
 *
 * It changes no mode of the terminal, so a signal needs no handler. */
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "cli/client/talk_open.h"
#include "cli/top/top_view.h"
#include "sys/clock.h"

#define INTERVAL_DEFAULT_S 2
#define WIDE_COLUMNS       100
#define ROWS_DEFAULT       10
#define BASELINE_MS        30000 /* Lag is compared with that of one to two such periods ago. */
#define MESSAGES_SHOWN     3U

/* The lag of all groups at an earlier time. */
struct baseline {
    struct arena arena;
    struct activity_groups groups;
};

struct top {
    struct talk talk;
    long long interval_s, count; /* A count of 0 has no end. */
    long long limit;             /* 0: not given. */
    enum activity_order order;
    bool live;           /* Each round replaces the screen. */
    struct out messages; /* Of this round, if it is live. */
    uint32_t message_count;
    struct baseline older, newer;
};

/* ---- lag ------------------------------------------------------------------------------------- */

static void keep_baseline(struct baseline *baseline, const struct activity_groups *groups)
{
    arena_reset(&baseline->arena);
    struct activity_group *items =
        arena_get(&baseline->arena, (groups->count + 1) * sizeof(*items));
    for (uint32_t i = 0; items != NULL && i < groups->count; i++) {
        items[i] = groups->items[i];
        items[i].group = arena_copy(&baseline->arena, items[i].group);
    }
    baseline->groups = (struct activity_groups){items, baseline->arena.failed ? 0 : groups->count,
                                                groups->time_ms};
}

static void compare_lag(struct top *top, struct activity_groups *groups)
{
    activity_groups_compare(&top->newer.groups, groups);
    activity_groups_compare(&top->older.groups, groups);
    if (top->newer.groups.time_ms != 0 && groups->time_ms - top->newer.groups.time_ms < BASELINE_MS)
        return;
    struct baseline oldest = top->older;
    top->older = top->newer;
    top->newer = oldest;
    keep_baseline(&top->newer, groups);
}

/* ---- printing -------------------------------------------------------------------------------- */

/* On standard error, the next screen would erase it. */
static void keep_message(struct talk *talk, enum talk_message kind, const char *text)
{
    struct top *top = container_of(talk, struct top, talk);
    if (kind == TALK_DEBUG || top->message_count == MESSAGES_SHOWN) return;
    top->message_count++;
    out_text(&top->messages, kind == TALK_HINT ? "hint: " : "warning: ");
    out_escaped(&top->messages, view_of_string(text));
    out_char(&top->messages, '\n');
}

/* Returns the number of lines. */
static uint32_t put_summary(struct out *out, const struct activity *activity, struct view topic)
{
    time_t seconds = (time_t)(activity->wall_ms / 1000);
    struct tm local = {0};
    (void)localtime_r(&seconds, &local);
    out_format(out, "%02d:%02d:%02d  %u broker%s, %u partition%s; rates over %.1f s\n",
               local.tm_hour, local.tm_min, local.tm_sec, activity->broker_count,
               activity->broker_count == 1 ? "" : "s", activity->partition_count,
               activity->partition_count == 1 ? "" : "s", (double)activity->interval_ms / 1000);
    for (int32_t i = 0; i < activity->down_count; i++)
        out_format(out, "%s%d", i == 0 ? "Brokers that are down: " : ", ", activity->down[i]);
    if (activity->down_count > 0) out_char(out, '\n');
    uint32_t plain = 0;
    for (uint32_t i = 0; i < activity->broker_count; i++)
        plain += activity->brokers[i].source == ACTIVITY_LOGS;
    if (plain > 0)
        out_format(out, "%u broker%s no requests; only the growth of logs is known there.\n", plain,
                   plain == 1 ? " counts" : "s count");
    if (!activity->sees_cluster)
        out_text(out,
                 "Without Describe on the cluster, totals, sizes and other users are hidden.\n");
    bool unfiltered = topic.size > 0 && !activity->has_topic_clients && activity->clients.count > 0;
    if (unfiltered)
        out_text(out, "A broker does not count this topic's clients, so all clients are shown.\n");
    return 1U + unfiltered + (activity->down_count > 0) + (plain > 0) + !activity->sees_cluster;
}

static uint32_t screen_lines(void)
{
    struct winsize size = {0};
    return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 1 ? size.ws_row - 1U : 23U;
}

static uint32_t screen_columns(void)
{
    struct winsize size = {0};
    return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 1 ? size.ws_col
                                                                           : UINT32_MAX;
}

/* Ends each line that is too long with an ellipsis. An escape sequence takes no column, and any
 * other character is taken to fill one. */
static void put_fitted(struct out *out, struct view text)
{
    uint32_t width = screen_columns();
    uint32_t column = 0;
    bool in_escape = false;
    for (uint32_t i = 0; i < text.size; i++) {
        char c = (char)text.data[i];
        bool visible = !in_escape && c != '\033' && c != '\n';
        bool starts = visible && (text.data[i] & 0xc0) != 0x80;
        in_escape = c == '\033' || (in_escape && c != 'm');
        column = c == '\n' ? 0 : column + starts;
        if (starts && column == width) out_text(out, "\u2026");
        if (!visible || column < width) out_char(out, c);
    }
}

/* `activity` is NULL if the cluster could not be sampled. */
static void print_round(struct top *top, const struct activity *activity)
{
    struct cli *cli = top->talk.cli;
    struct top_view view = {.lines = UINT32_MAX,
                            .rows_max = top->limit > 0 ? (uint32_t)top->limit : UINT32_MAX,
                            .topic = view_of_string(cli_value(cli, "topic")),
                            .color = cli->color};
    if (cli_has(cli, "json")) {
        struct json_writer w = {.out = &cli->out};
        uint32_t max = view.rows_max;
        if (activity == NULL) return;
        JSON_PUT(&w, JSON_OBJECT(NULL));
        activity_put_json(&w, activity, &(struct activity_limits){max, max, max, max, view.topic});
        json_writer_end_line(&w);
        return;
    }
    /* Clear the screen, and cut long lines instead of wrapping them. */
    if (top->live) out_text(&cli->out, "\033[H\033[J\033[?7l");
    uint32_t used =
        top->message_count + (activity == NULL ? 0 : put_summary(&cli->out, activity, view.topic));
    out_view(&cli->out, out_so_far(&top->messages));
    if (top->live)
        view.lines = screen_lines() - MIN(used, screen_lines());
    else if (top->limit == 0)
        view.rows_max = ROWS_DEFAULT;
    view.narrow = top->live && screen_columns() < WIDE_COLUMNS && top->order != ACTIVITY_BY_RECORDS;
    struct out tables = {.mem = cli->mem};
    if (activity != NULL) top_view_print(top->live ? &tables : &cli->out, activity, &view);
    put_fitted(&cli->out, out_so_far(&tables));
    out_free(&tables);
    if (top->live)
        out_text(&cli->out, "\033[?7h");
    else if (top->count != 1)
        out_char(&cli->out, '\n');
}

/* ---- the command ----------------------------------------------------------------------------- */

/* Sleeps at least half an interval, so that a slow cluster is not asked without a pause. */
static void wait_for_round(const struct top *top, int64_t start_ms)
{
    int64_t interval_ms = top->interval_s * 1000;
    int64_t left_ms = MAX(start_ms + interval_ms - clock_now_ms(), interval_ms / 2);
    struct timespec pause = {left_ms / 1000, left_ms % 1000 * 1000000};
    (void)nanosleep(&pause, NULL);
}

static int watch(struct top *top)
{
    const unsigned parts = ACTIVITY_WITH_GROUPS | ACTIVITY_WITH_SIZES;
    struct talk *talk = &top->talk;
    struct view topic = view_of_string(cli_value(talk->cli, "topic"));
    bool complete = true;
    int64_t start_ms = clock_now_ms();
    const struct activity_sample *before = activity_sample(talk, parts, topic);
    for (long long printed = 0; top->count == 0 || printed < top->count;) {
        struct activity activity;
        wait_for_round(top, start_ms);
        start_ms = clock_now_ms();
        const struct activity_sample *after =
            talk_renew(talk) ? activity_sample(talk, parts, topic) : NULL;
        bool compared =
            before != NULL && after != NULL && activity_compare(talk, before, after, &activity);
        if (!compared && top->count > 0) return CLI_FAILED;
        if (compared) {
            compare_lag(top, &activity.groups);
            activity_sort(&activity, top->order);
            complete = complete && activity.complete;
            printed++;
        }
        print_round(top, compared ? &activity : NULL);
        if (cli_flush(talk->cli) != CLI_OK) return CLI_FAILED;
        out_reset(&top->messages);
        top->message_count = 0;
        before = after;
    }
    return complete ? CLI_OK : CLI_FAILED;
}

static enum cli_exit read_options(struct cli *cli, struct top *top)
{
    const struct cli_range positive = {1, INT32_MAX};
    const char *terminal = getenv("TERM");
    top->order = activity_order_named(view_of_string(cli_value(cli, "sort")));
    top->live = isatty(STDOUT_FILENO) == 1 && !cli_has(cli, "json") && !cli_has(cli, "count") &&
                (terminal == NULL || strcmp(terminal, "dumb") != 0);
    enum cli_exit code = cli_integer(
        cli, "interval", (struct cli_range){1, ACTIVITY_INTERVAL_MAX_MS / 1000}, &top->interval_s);
    if (code == CLI_OK) code = cli_integer(cli, "count", positive, &top->count);
    return code == CLI_OK ? cli_integer(cli, "limit", positive, &top->limit) : code;
}

static int run(struct cli *cli)
{
    struct top top = {.interval_s = INTERVAL_DEFAULT_S, .messages.mem = cli->mem};
    int code = read_options(cli, &top);
    if (code != CLI_OK) return code;
    arena_init(&top.older.arena, cli->mem, 0);
    arena_init(&top.newer.arena, cli->mem, 0);
    code = talk_configure(cli, &top.talk);
    if (code == CLI_OK) code = client_config_check(cli, &top.talk.config, true);
    if (code == CLI_OK) code = talk_connect(&top.talk, true);
    if (code == CLI_OK && cli_has(cli, "topic") &&
        talk_topic(&top.talk, cli_value(cli, "topic")) == NULL)
        code = CLI_FAILED;
    if (top.live) top.talk.report = keep_message;
    if (code == CLI_OK) code = watch(&top);
    talk_close(&top.talk);
    arena_free(&top.older.arena);
    arena_free(&top.newer.arena);
    out_free(&top.messages);
    return code;
}

static const struct cli_option options[] = {
    CLI_OPTION("interval", 'i', "SECONDS", "The time between samples, up to 60 (default: 2)."),
    CLI_OPTION("count", 'n', "N", "Print N samples and exit (default: until Ctrl-C)."),
    CLI_CHOICE("sort",
               's',
               "ORDER",
               "bytes|records|requests|cpu|throttle|size",
               "What puts a row first (default: bytes in and out)."),
    CLI_OPTION("limit",
               0,
               "N",
               "The most rows of each table (default: what fits the terminal; 10 with --count or "
               "in a pipe; all with --json)."),
    CLI_OPTION("topic",
               't',
               "TOPIC",
               "Show only this topic, and the clients that write to or read from it."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_top;
const struct cli_command command_top = {
    .name = "top",
    .summary = "watch the load by broker, topic, partition and client",
    .arguments = "[--sort ORDER] [--json] [--count N] [-b HOST:PORT]",
    .about = "Shows bytes, records, requests, CPU and throttling per second, and the groups that "
             "are behind. Replication is not included. Without Describe on the cluster, you see "
             "the topics and groups that you may describe, and your own clients.\n\n"
             "Apache Kafka does not count requests for this command. There it shows how the "
             "offsets and sizes of the logs grow.",
    .options = options,
    .run = run,
    .examples = "# Watch what uses the most CPU.\n"
                "dohle top --sort cpu\n"
                "# Take one sample for a script.\n"
                "dohle top --json --count 1",
};
