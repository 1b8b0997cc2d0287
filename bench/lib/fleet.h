/* fleet.h - joins many members to classic groups and encodes their heartbeats.
 *
 * A pending JoinGroup occupies its connection, so a group needs as many connections (links) as it
 * has members. Errors end the program (client.h). One thread. */
#pragma once

#include "bench/lib/client.h"

#define FLEET_NAME_BYTES 48u
#define FLEET_BEAT_MS    250 /* While a group is not settled. */
#define FLEET_NOT_JOINED (-1)

struct fleet_options {
    const char *host;
    uint16_t port;
    struct mem *mem;
    uint32_t links;
    uint32_t members, group_size;
    int32_t session_ms;
};

struct fleet_member {
    char id[FLEET_NAME_BYTES];
    int32_t generation; /* Or FLEET_NOT_JOINED. */
};

struct fleet_group;
struct fleet_link;

struct fleet {
    struct fleet_options options;
    struct fleet_link *links;
    struct fleet_member *members;
    struct fleet_group *groups;
    uint32_t group_count;
    int epoll_fd;
};

/* Connects, and waits until the coordinator serves. */
void fleet_open(struct fleet *fleet, const struct fleet_options *options);
void fleet_close(struct fleet *fleet);

/* All members join, as many at a time as there are links, and settle. */
void fleet_fill(struct fleet *fleet);

/* Appends a joined member's Heartbeat v4 frame to `out`. All frames have the same size. */
void fleet_frame(const struct fleet *fleet, uint32_t member, struct sink *out);
