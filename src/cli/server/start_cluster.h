/* start_cluster.h - `dohle start --test --nodes N`: a cluster of combined nodes for a test suite.
 *
 * Each node is a child process, so that killing or pausing one is real. The parent has one thread;
 * it reads commands from standard input and prints one line of JSON for each. */
#pragma once

#include <sys/types.h>

#include "cli/server/start.h"
#include "cli/server/start_secure.h"

#define START_NODES_MAX       9
#define START_CLUSTER_WAIT_MS 60000 /* For the startup and for each command. */

struct start_member {
    pid_t pid; /* 0: not running. */
    bool paused;
    int output;          /* Its standard output, which ends when it exits. */
    uint16_t ports[2];   /* Of the broker and the controller listener. */
    int reservations[2]; /* Sockets that keep the ports while the node is down. */
    char directory[128];
};

struct start_cluster {
    /* Set by the caller. */
    struct cli *cli;
    const struct start_test *test;
    const struct settings *settings; /* The user's. */
    struct start_secure *secure;     /* NULL without --secure. */
    int64_t exec_us;
    int count;
    /* Runs a node in the child, with these further settings (NULL ends them). Returns its exit
     * code. */
    int (*run_node)(struct start_cluster *cluster, const char *directory, const char *const *set);

    struct client_security security; /* Of the admin requests. */
    char id[LOG_CLUSTER_ID_MAX];
    struct start_member members[START_NODES_MAX]; /* By node id - 1. */
    int signals;                                  /* A signalfd. */
    int64_t deadline_ms;
    bool formatted; /* Every node has started once. */
    bool ending;    /* A signal has arrived, or the parent has exited. */
};

/* Start the nodes, print the ready line, and serve commands until the end. Errors are printed. */
MUST_USE enum cli_exit start_cluster_run(struct start_cluster *cluster);

/* Wait briefly before another attempt. False: the deadline has passed, or the cluster is ending. */
bool start_cluster_retry(struct start_cluster *cluster);

/* start_cluster_admin.c. Both return once every responsive node shows the result; with NULL, or
 * with a literal that says what failed. */
const char *start_cluster_create_topics(struct start_cluster *cluster);
const char *start_cluster_move_leader(struct start_cluster *cluster,
                                      struct view topic,
                                      int32_t partition,
                                      int32_t leader);
