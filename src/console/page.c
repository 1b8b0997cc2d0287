/* page.c - what each path answers. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "broker/monitoring/stats.h"
#include "console/inside.h"
#include "sys/memory.h"
#include "text/prometheus.h"

/* ---- health and readiness -------------------------------------------------------------------- */

static void fill_stats(struct shard *shard, void *argument)
{
    stats_fill(shard, argument);
}

static void text_reply(struct console_reply *reply, int status, const char *text)
{
    reply->status = status;
    reply->type = "text/plain; charset=utf-8";
    out_format(&reply->body, "%s\n", text);
}

/* The stats, or NULL and a reply that says why not. Freed by the caller. A node that is starting or
 * stopping is alive but not ready, so its reply depends on `liveness`. */
static struct stats *ask_stats(struct console *console, bool liveness, struct console_reply *reply)
{
    struct stats *stats = calloc(1, sizeof(*stats));
    if (stats == NULL) {
        text_reply(reply, 500, "out of memory");
        return NULL;
    }
    switch (ask_shard(console, 0, fill_stats, stats, free)) {
    case ASK_DONE: return stats;
    case ASK_NONE:
        if (liveness)
            text_reply(reply, 200, "ok: starting or stopping");
        else
            text_reply(reply, 503, "not ready: the node is starting or stopping");
        break;
    case ASK_SILENT:
        text_reply(reply, 503, "not ready: shard 0 is not responding");
        return NULL; /* The question has it. */
    }
    free(stats);
    return NULL;
}

static void health_page(struct console *console, struct console_reply *reply)
{
    struct stats *stats = ask_stats(console, true, reply);
    if (stats == NULL) return;
    free(stats);
    text_reply(reply, 200, "ok");
}

static void ready_page(struct console *console, struct console_reply *reply)
{
    struct stats *stats = ask_stats(console, false, reply);
    if (stats == NULL) return;
    reply->status = stats->missing[0] == '\0' ? 200 : 503;
    reply->type = "text/plain; charset=utf-8";
    if (stats->missing[0] == '\0')
        out_format(&reply->body, "ready: node %d of cluster %s\n", stats->node_id,
                   stats->cluster_id);
    else
        out_format(&reply->body, "not ready: %s\n", stats->missing);
    out_text(&reply->body, stats->disks);
    free(stats);
}

/* ---- metrics --------------------------------------------------------------------------------- */

struct metrics_question {
    struct mem mem;
    struct metrics metrics;
    struct stats stats;
    struct out clients; /* What they pushed. */
    struct out quotas;  /* What they use of theirs. */
    struct scrape *scrape;
    enum scrape_status status;
    const char *version, *commit;
};

static void fill_metrics(struct shard *shard, void *argument)
{
    struct metrics_question *question = argument;
    if (shard->index == 0) stats_fill(shard, &question->stats);
    metrics_gather(&question->metrics, shard_metrics(shard));
    stats_client_metrics(shard, &question->clients);
    stats_client_quotas(shard, &question->quotas);
}

static void drop_metrics(void *argument)
{
    struct metrics_question *question = argument;
    scrape_release(question->scrape);
    metrics_free(&question->metrics);
    out_free(&question->clients);
    out_free(&question->quotas);
    free(question);
}

static void step_scrape(struct shard *shard, void *argument)
{
    struct metrics_question *question = argument;
    question->status = scrape_step(question->scrape, shard);
}

static enum ask_result run_scrape(struct console *console, struct metrics_question *question)
{
    static const struct timespec pause = {.tv_nsec = 2000000};
    for (;;) {
        enum ask_result result =
            ask_shard(console, scrape_shard(question->scrape), step_scrape, question, drop_metrics);
        if (result != ASK_DONE || question->status == SCRAPE_DONE) return result;
        if (question->status == SCRAPE_WAITING) (void)nanosleep(&pause, NULL);
    }
}

static void put_values(struct out *out, const struct metrics *metrics)
{
    for (int i = 0; i < METRIC_COUNT; i++) {
        const struct metric_def *def = &metric_defs[i];
        char name[96];
        bool counter = def->kind == METRIC_COUNTER;
        (void)snprintf(name, sizeof(name), "dohle_%s%s", def->name, counter ? "_total" : "");
        prometheus_family(out, name, counter ? "counter" : "gauge", def->about);
        out_format(out, "%s %llu\n", name, (unsigned long long)metrics->values[i]);
    }
}

static void put_requests(struct out *out, const struct metrics *metrics)
{
    prometheus_family(
        out, "dohle_requests_total", "counter",
        "Completed requests by API, version and error code; a response with several errors "
        "counts once for each.");
    map_foreach (node, &metrics->requests) {
        const struct metrics_request *entry = container_of(node, struct metrics_request, node);
        out_format(out, "dohle_requests_total{api=\"%s\",version=\"%d\",error=\"%s\"} %llu\n",
                   metrics_api_name(entry), entry->key[1], metrics_error_name(entry),
                   (unsigned long long)entry->count);
    }
}

/* Of the process: the names that Prometheus's own clients use. */
static void put_process(struct out *out)
{
    struct timespec cpu;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu);
    prometheus_family(out, "process_resident_memory_bytes", "gauge",
                      "Memory of the process that is in RAM.");
    out_format(out, "process_resident_memory_bytes %lld\n",
               (long long)platform_usage().resident_bytes);
    prometheus_family(out, "process_cpu_seconds_total", "counter",
                      "Processor time that the process has used.");
    out_format(out, "process_cpu_seconds_total %.3f\n",
               (double)cpu.tv_sec + (double)cpu.tv_nsec / 1e9);
}

/* Zero if the kernel does not count them. */
static struct scrape_disk_io read_disk_io(void)
{
    struct platform_usage usage = platform_usage();
    return (struct scrape_disk_io){.read_bytes = usage.disk_read_bytes,
                                   .written_bytes = usage.disk_written_bytes};
}

static bool print_own_names(struct metrics_question *question, struct console_reply *reply)
{
    prometheus_family(&reply->body, "dohle_ready", "gauge", "1 if the node is ready, else 0.");
    out_format(&reply->body, "dohle_ready %d\n", question->stats.missing[0] == '\0');
    prometheus_family(&reply->body, "dohle_build_info", "gauge", "1; the labels name the release.");
    out_format(&reply->body, "dohle_build_info{version=\"%s\",commit=\"%s\"} 1\n",
               question->version, question->commit);
    put_values(&reply->body, &question->metrics);
    put_requests(&reply->body, &question->metrics);
    put_process(&reply->body);
    if (!reply->restricted) {
        out_view(&reply->body, out_so_far(&question->quotas));
        out_view(&reply->body, out_so_far(&question->clients));
    }
    return scrape_print(question->scrape, reply->restricted, &reply->body);
}

static bool print_kafka_names(struct metrics_question *question, struct console_reply *reply)
{
    return scrape_print_exported(question->scrape, reply->restricted, &reply->body);
}

static void scrape_page(struct console *console,
                        struct console_reply *reply,
                        bool (*print)(struct metrics_question *, struct console_reply *))
{
    struct metrics_question *question = calloc(1, sizeof(*question));
    if (question != NULL) question->scrape = scrape_new(print == print_own_names);
    if (question == NULL || question->scrape == NULL) {
        free(question);
        text_reply(reply, 500, "out of memory");
        return;
    }
    question->version = console->options.version;
    question->commit = console->options.commit;
    memory_init(&question->mem, 0);
    metrics_init(&question->metrics, &question->mem, 1);
    out_init(&question->clients, &question->mem);
    out_init(&question->quotas, &question->mem);
    enum ask_result result = ask_shard(console, 0, fill_metrics, question, drop_metrics);
    enum ask_result next = result; /* Of the other shards, one after the other, to the last. */
    for (uint32_t i = 1; next == ASK_DONE; i++)
        next = ask_shard(console, i, fill_metrics, question, drop_metrics);
    if (next == ASK_SILENT) result = next;
    if (result == ASK_DONE) result = run_scrape(console, question);
    if (result != ASK_DONE) {
        if (result == ASK_NONE) drop_metrics(question);
        text_reply(reply, 503, "the node is starting or stopping, or a shard is not responding");
        return;
    }
    scrape_set_disk_io(question->scrape, read_disk_io());
    reply->status = 200;
    reply->type = "text/plain; version=0.0.4; charset=utf-8";
    if (!print(question, reply)) {
        out_reset(&reply->body);
        text_reply(reply, 500, "out of memory");
    }
    drop_metrics(question);
}

static void metrics_page(struct console *console, struct console_reply *reply)
{
    scrape_page(console, reply, print_own_names);
}

static void kafka_metrics_page(struct console *console, struct console_reply *reply)
{
    scrape_page(console, reply, print_kafka_names);
}

/* ---- pages that others write ----------------------------------------------------------------- */

struct page_question {
    struct mem mem;
    const struct console_page *page;
    char rest[1600];
    struct out out;
    int status;
};

static void fill_page(struct shard *shard, void *argument)
{
    struct page_question *question = argument;
    out_reset(&question->out);
    question->status = question->page->fill(shard, view_of_string(question->rest), &question->out);
}

static void drop_page(void *argument)
{
    struct page_question *question = argument;
    out_free(&question->out);
    free(question);
}

static void other_page(struct console *console,
                       const struct console_page *page,
                       const char *path,
                       struct console_reply *reply)
{
    struct page_question *question = calloc(1, sizeof(*question));
    if (question == NULL) {
        text_reply(reply, 500, "out of memory");
        return;
    }
    memory_init(&question->mem, 0);
    out_init(&question->out, &question->mem);
    question->page = page;
    (void)snprintf(question->rest, sizeof(question->rest), "%s", path + strlen(page->prefix));
    enum ask_result result = ask_shard(console, 0, fill_page, question, drop_page);
    for (uint32_t i = 1; result == ASK_DONE && question->status == CONSOLE_ELSEWHERE; i++) {
        enum ask_result next = ask_shard(console, i, fill_page, question, drop_page);
        if (next == ASK_NONE) break; /* There are no more shards. */
        result = next;
    }
    if (result != ASK_DONE) {
        if (result == ASK_NONE) drop_page(question);
        text_reply(reply, 503, "the node is starting or stopping, or a shard is not responding");
        return;
    }
    reply->status = question->status;
    reply->type = page->type;
    out_view(&reply->body, out_so_far(&question->out));
    drop_page(question);
}

/* ---- by path --------------------------------------------------------------------------------- */

void page_make(struct console *console,
               const char *path,
               struct mem *mem,
               struct console_reply *reply)
{
    static const struct {
        const char *path;
        void (*make)(struct console *console, struct console_reply *reply);
    } pages[] = {
        {"/healthz",       health_page       },
        {"/readyz",        ready_page        },
        {"/metrics",       metrics_page      },
        {"/metrics/kafka", kafka_metrics_page},
    };
    out_init(&reply->body, mem);
    for (size_t i = 0; i < ARRAY_SIZE(pages); i++) {
        if (strcmp(path, pages[i].path) != 0) continue;
        pages[i].make(console, reply);
        return;
    }
    for (uint32_t i = 0; i < console->options.page_count; i++) {
        const struct console_page *page = &console->options.pages[i];
        if (strncmp(path, page->prefix, strlen(page->prefix)) != 0) continue;
        if (reply->restricted)
            text_reply(
                reply, 403,
                "the node requires a login or ACLs, and this listener has no authentication; use --data DIR on the node, or set dohle.http.trusted");
        else
            other_page(console, page, path, reply);
        return;
    }
    text_reply(reply, 404, "not found; use /healthz, /readyz or /metrics");
}
