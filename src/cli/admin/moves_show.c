/* moves_show.c - see moves_show.h. */
#include "cli/admin/moves_show.h"

#include <unistd.h>

#include "admin/moves/moves_status.h"
#include "cli/client/progress.h"
#include "cli/stop.h"
#include "sys/clock.h"
#include "text/table.h"

#define MIB           (1024LL * 1024)
#define BAR_WIDTH     20
#define RATE_AFTER_MS 1000
#define LOG_FIRST_MS  2000 /* Without a terminal, the bytes get a line now and then. */
#define LOG_EVERY_MS  10000

#define BYTES(count) client_bytes_text((uint64_t)(count), (char[CLIENT_NUMBER_BYTES]){0})

/* ---- the plan -------------------------------------------------------------------------------- */

static void put_ids(struct out *out, const int32_t *ids, int32_t count)
{
    for (int32_t i = 0; i < count; i++)
        out_format(out, "%s%d", i > 0 ? "," : "", ids[i]);
}

static void put_brokers(struct out *out, const struct layout *layout)
{
    static const char *const notes[] = {[BALANCE_OPEN] = "",
                                        [BALANCE_DOWN] = " (down)",
                                        [BALANCE_CORDONED] = " (cordoned)",
                                        [BALANCE_UNREGISTERED] = " (unregistered)",
                                        [BALANCE_DRAINED] = " (drained)"};
    bool loads = layout->plan.measure == BALANCE_LOAD, sizes = layout->size_problem[0] == '\0';
    const struct table_column columns[] = {TABLE_LEFT("BROKER", 0),
                                           TABLE_LEFT("REPLICAS", 8),
                                           TABLE_LEFT("LEADERS", 18),
                                           TABLE_LEFT("SIZE", 27),
                                           TABLE_LEFT(loads ? "LOAD" : "", 39),
                                           TABLE_LEFT("BEFORE", loads ? 53 : 39)};
    TABLE_HEADINGS(out, columns);
    for (int32_t i = 0; i < layout->plan.broker_count; i++) {
        const struct balance_broker *broker = &layout->plan.brokers[i];
        const struct balance_totals *before = &broker->before, *after = &broker->after;
        TABLE_CELLS(out, columns, TABLE_CELL("%d", broker->id), TABLE_CELL("%d", after->replicas),
                    TABLE_CELL("%d", after->leaders),
                    TABLE_CELL("%s", sizes ? BYTES(after->bytes) : "-"),
                    loads ? TABLE_CELL("%s/s", BYTES(after->load)) : VIEW_EMPTY,
                    TABLE_CELL("%d, %d, %s", before->replicas, before->leaders,
                               sizes ? BYTES(before->bytes) : "-"));
        if (loads) out_format(out, ", %s/s", BYTES(before->load));
        out_format(out, "%s\n",
                   broker->may_have_hidden ? " (visible topics only)" : notes[broker->state]);
    }
}

void moves_show_plan(struct out *out, const struct layout *layout)
{
    const struct balance_plan *plan = &layout->plan;
    for (const struct balance_partition *p = plan->partitions;
         p < plan->partitions + plan->partition_count; p++) {
        if (p->target == NULL) continue;
        out_escaped(out, p->topic);
        out_format(out, "-%d: ", p->index);
        put_ids(out, p->current, p->current_count);
        out_text(out, " -> ");
        put_ids(out, p->target, p->target_count);
        out_char(out, '\n');
    }
    out_format(out, "partitions to reassign: %d\nbytes to copy: %s\n\n", plan->move_count,
               layout->size_problem[0] == '\0' ? BYTES(plan->copy_bytes) : "unknown");
    put_brokers(out, layout);
}

static void put_totals(struct json_writer *w,
                       const char *key,
                       const struct balance_totals *totals,
                       bool loads)
{
    JSON_PUT(w, JSON_OBJECT(key), JSON_INT("replicas", totals->replicas),
             JSON_INT("leaders", totals->leaders), JSON_INT("bytes", totals->bytes),
             JSON_IF(loads, JSON_INT("bytesPerSecond", totals->load)), JSON_END);
}

void moves_show_totals_json(struct json_writer *w, const struct balance_plan *plan)
{
    JSON_PUT(w, JSON_INT("bytesToCopy", plan->copy_bytes), JSON_ARRAY("brokers"));
    for (int32_t i = 0; i < plan->broker_count; i++) {
        JSON_PUT(w, JSON_OBJECT(NULL), JSON_INT("id", plan->brokers[i].id));
        put_totals(w, "before", &plan->brokers[i].before, plan->measure == BALANCE_LOAD);
        put_totals(w, "after", &plan->brokers[i].after, plan->measure == BALANCE_LOAD);
        JSON_PUT(w, JSON_END);
    }
    JSON_PUT(w, JSON_END);
}

/* ---- the status ------------------------------------------------------------------------------ */

static void put_command(struct out *out, const struct moves_status *status)
{
    if (status->activity == MOVES_IDLE) return;
    out_text(out, "`dohle ");
    out_escaped(out, status->holder.command);
    if (status->activity == MOVES_INTERRUPTED) {
        out_text(out, "` was interrupted; run it again to continue\n");
        return;
    }
    out_format(out, "` was started as process %lld on ", (long long)status->holder.process);
    out_escaped(out, status->holder.host);
    out_char(out, '\n');
}

static void put_move(struct out *out, const struct balance_move *move)
{
    out_text(out, "  ");
    out_escaped(out, move->topic);
    out_format(out, "-%d: ", move->index);
    put_ids(out, move->from.items, move->from.count);
    out_text(out, " -> ");
    put_ids(out, move->to.items, move->to.count);
    if (move->bytes >= 0) out_format(out, ", %s left", BYTES(move->missing_bytes));
    if (move->blocker >= 0) out_format(out, ", waits for broker %d", move->blocker);
    out_char(out, '\n');
}

static void put_status(struct out *out, const struct moves_status *status)
{
    put_command(out, status);
    out_format(out, "moves in progress: %d\n", status->live.move_count);
    for (int32_t i = 0; i < status->live.move_count; i++)
        put_move(out, &status->live.moves[i]);
    out_format(out, "cordons and throttles:%s\n",
               status->settings != NULL ? ""
               : status->complete       ? " none"
                                        : " unknown");
    for (const struct moves_setting *each = status->settings; each != NULL; each = each->next) {
        out_format(out, "  %s ", each->type);
        out_escaped(out, each->resource.size > 0 ? each->resource : VIEW("default"));
        out_text(out, ": ");
        out_escaped(out, each->name);
        out_char(out, '=');
        out_escaped(out, each->value);
        out_char(out, '\n');
    }
}

int moves_show_status(struct talk *talk)
{
    struct moves_status status;
    if (!moves_status_read(talk, &status)) return CLI_FAILED;
    if (cli_has(talk->cli, "json")) {
        struct json_writer w = {.out = &talk->cli->out};
        JSON_PUT(&w, JSON_OBJECT(NULL));
        moves_status_put_json(&w, &status);
        json_writer_end_line(&w);
    } else {
        put_status(&talk->cli->out, &status);
    }
    return status.complete ? CLI_OK : CLI_FAILED;
}

/* ---- progress -------------------------------------------------------------------------------- */

static void close_line(struct moves_command *command)
{
    if (command->line_open) (void)fputs("\r\033[K", command->talk.cli->errors);
    command->line_open = false;
}

static void print_above_bar(struct talk *talk, enum talk_message kind, const char *text)
{
    struct moves_command *command = container_of(talk, struct moves_command, talk);
    close_line(command);
    command->print_message(talk, kind, text);
}

static void print_bytes(struct moves_command *command, const struct moves_progress *progress)
{
    FILE *errors = command->talk.cli->errors;
    int64_t elapsed_ms = clock_now_ms() - command->began_ms;
    int64_t rate = (progress->copied_bytes - command->first_bytes) * 1000 / MAX(elapsed_ms, 1);
    (void)fprintf(errors, "%s of %s copied", BYTES(progress->copied_bytes),
                  BYTES(progress->total_bytes));
    if (elapsed_ms < RATE_AFTER_MS || rate <= 0 || progress->stalled) return;
    long long left_s = (progress->total_bytes - progress->copied_bytes + rate - 1) / rate;
    (void)fprintf(errors, ", %s/s, %lld:%02lld:%02lld left", BYTES(rate), left_s / 3600,
                  left_s / 60 % 60, left_s % 60);
}

static void print_bar(struct moves_command *command, const struct moves_progress *progress)
{
    FILE *errors = command->talk.cli->errors;
    int filled =
        (int)(progress->total_bytes > 0 ? BAR_WIDTH * progress->copied_bytes / progress->total_bytes
                                        : BAR_WIDTH * progress->done / MAX(progress->total, 1));
    (void)fprintf(errors, "\r\033[K[%-*.*s] ", BAR_WIDTH, filled, "####################");
    print_bytes(command, progress);
    command->line_open = true;
}

static void show_progress(struct moves *moves, const struct moves_progress *progress)
{
    struct moves_command *command = container_of(moves, struct moves_command, moves);
    FILE *errors = command->talk.cli->errors;
    int64_t now_ms = clock_now_ms();
    if (progress == NULL) {
        close_line(command);
        command->shown_running = command->shown_done = -1;
        return;
    }
    if (command->shown_running < 0) {
        command->began_ms = now_ms;
        command->shown_ms = now_ms + LOG_FIRST_MS - LOG_EVERY_MS;
        command->first_bytes = progress->copied_bytes;
    }
    if (progress->running != command->shown_running || progress->done != command->shown_done) {
        close_line(command);
        (void)fprintf(errors, "%d of %d partitions done, %d in progress\n", progress->done,
                      progress->total, progress->running);
        command->shown_running = progress->running;
        command->shown_done = progress->done;
    }
    if (command->terminal) {
        print_bar(command, progress);
    } else if (now_ms - command->shown_ms >= LOG_EVERY_MS && progress->running > 0) {
        print_bytes(command, progress);
        (void)fputc('\n', errors);
        command->shown_ms = now_ms;
    }
}

/* ---- options --------------------------------------------------------------------------------- */

static void interrupt(int number)
{
    cli_stop_signal = SIGINT; /* After any other number, the program would die of that signal. */
    (void)signal(number, SIG_DFL);
}

void moves_command_catch_signals(void)
{
    (void)signal(SIGINT, interrupt);
    (void)signal(SIGTERM, interrupt);
    if (signal(SIGHUP, interrupt) == SIG_IGN) (void)signal(SIGHUP, SIG_IGN); /* Under nohup. */
    (void)signal(SIGPIPE,
                 SIG_IGN); /* Losing the progress is no reason to leave throttles behind. */
}

enum balance_measure moves_command_measure(const struct cli *cli)
{
    const char *by = cli_value(cli, "by");
    return by == NULL || strcmp(by, "count") == 0 ? BALANCE_COUNT
           : strcmp(by, "size") == 0              ? BALANCE_SIZE
                                                  : BALANCE_LOAD;
}

enum cli_exit moves_command_open(struct cli *cli, struct moves_command *out)
{
    long long throttle_mib = 50, wait_s = 60, stall_s = 0;
    talk_init(&out->talk, cli->mem, NULL, 0);
    enum cli_exit code = cli_integer(cli, "throttle", (struct cli_range){0, 100000}, &throttle_mib);
    if (code == CLI_OK) code = cli_integer(cli, "wait", (struct cli_range){0, 86400}, &wait_s);
    if (code == CLI_OK)
        code = cli_integer(cli, "stall-timeout", (struct cli_range){1, 86400}, &stall_s);
    if (code == CLI_OK) code = talk_open(cli, &out->talk);
    out->moves = (struct moves){.talk = &out->talk,
                                .command = out->text,
                                .bytes_per_s = throttle_mib * MIB,
                                .patience_ms = wait_s * 1000,
                                .stall_timeout_ms = stall_s * 1000,
                                .interrupted = &cli_stop_signal,
                                .show = show_progress};
    out->print_message = out->talk.report;
    out->talk.report = print_above_bar;
    out->terminal = isatty(STDERR_FILENO) == 1;
    out->shown_running = out->shown_done = -1;
    return code;
}
