/* groups.c - heartbeats of group members as a load.
 *
 *   groups HOST:PORT SERVER_PID MEMBERS
 *
 * Joins the members in groups of GROUP_SIZE. Then, for each number on standard input, sends
 * heartbeats for that many seconds and prints one JSON line. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "bench/lib/drive.h"
#include "bench/lib/fleet.h"
#include "bench/lib/requests.h"
#include "sys/memory.h"

#define GROUP_SIZE  100u
#define CONNECTIONS 64u
#define SESSION_MS  1800000

struct groups {
    char host[64];
    uint16_t port;
    struct mem mem;
    pid_t server;
    uint32_t members;
    struct sink frames;
    uint32_t frame_bytes;
    double cpu_s; /* The server's, at the beginning, then the difference. */
};

static double server_cpu_s(pid_t pid)
{
    clockid_t clock;
    struct timespec spent;
    if (pid == 0 || clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &spent) != 0)
        return 0;
    return (double)spent.tv_sec + (double)spent.tv_nsec * 1e-9;
}

static bool error_is_none(struct drive_link *link, struct view head, uint32_t size)
{
    /* Correlation, tags, throttle time: then the error. */
    (void)link;
    (void)size;
    return head.size >= 4 + 1 + 4 + 2 && load_be16(head.data + 4 + 1 + 4) == 0;
}

static struct view frame_at(const struct groups *groups, uint64_t number)
{
    return view_of(groups->frames.data + number * groups->frame_bytes, groups->frame_bytes);
}

static struct view first_frame(void *context, uint32_t number)
{
    return frame_at(context, number);
}

/* The next member of this connection; a stride that is prime to all counts makes it another group
 * each time. */
static void patch_member(struct drive_link *link, uint8_t *at)
{
    const struct groups *groups = link->context;
    uint32_t mine = (groups->members - link->number - 1) / CONNECTIONS + 1;
    uint64_t member = link->number + link->offset++ * 7919 % mine * CONNECTIONS;
    struct view frame = frame_at(groups, member);
    memcpy(at + REQUESTS_CORRELATION_AT + 4, frame.data + REQUESTS_CORRELATION_AT + 4,
           frame.size - REQUESTS_CORRELATION_AT - 4);
}

static void mark(void *context, bool begins)
{
    struct groups *groups = context;
    double now_s = server_cpu_s(groups->server);
    groups->cpu_s = begins ? now_s : now_s - groups->cpu_s;
}

static void run_round(struct groups *groups, double seconds)
{
    struct drive_result result;
    struct drive_options options = {.host = groups->host,
                                    .port = groups->port,
                                    .connections = CONNECTIONS,
                                    .depth = 1,
                                    .seconds = seconds,
                                    .mem = &groups->mem,
                                    .frame = first_frame,
                                    .answer = error_is_none,
                                    .patch = patch_member,
                                    .context = groups};
    drive_run(&options, mark, &result);
    if (result.errors > 0)
        client_die("%llu heartbeats with an error", (unsigned long long)result.errors);
    printf("{\"requests\": %llu, \"seconds\": %.3f, \"server_cpu_s\": %.4f}\n",
           (unsigned long long)result.requests, result.seconds, groups->cpu_s);
    (void)fflush(stdout);
}

static void join(struct groups *groups)
{
    struct fleet fleet;
    const struct fleet_options options = {.host = groups->host,
                                          .port = groups->port,
                                          .mem = &groups->mem,
                                          .links = GROUP_SIZE,
                                          .members = groups->members,
                                          .group_size = GROUP_SIZE,
                                          .session_ms = SESSION_MS};
    fleet_open(&fleet, &options);
    fleet_fill(&fleet);
    for (uint32_t i = 0; i < groups->members; i++)
        fleet_frame(&fleet, i, &groups->frames);
    groups->frame_bytes = groups->frames.size_bytes / groups->members;
    assert(groups->frames.size_bytes % groups->members == 0);
    fleet_close(&fleet);
}

int main(int argc, char **argv)
{
    static struct groups groups;
    char line[64];
    if (argc != 4 || sscanf(argv[1], "%63[^:]:%hu", groups.host, &groups.port) != 2)
        client_die("usage: groups HOST:PORT SERVER_PID MEMBERS");
    groups.server = (pid_t)strtol(argv[2], NULL, 10);
    groups.members = (uint32_t)strtoul(argv[3], NULL, 10);
    if (groups.members == 0 || groups.members % GROUP_SIZE != 0)
        client_die("MEMBERS must be a positive multiple of %u", GROUP_SIZE);
    memory_init(&groups.mem, 0);
    sink_init(&groups.frames, &groups.mem, 1u << 30);
    join(&groups);
    while (fgets(line, sizeof(line), stdin) != NULL)
        run_round(&groups, strtod(line, NULL));
    return 0;
}
