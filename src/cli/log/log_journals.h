/* log_journals.h - what the commands need to know about the journals of a log directory. */
#pragma once

#include "base/mem.h"
#include "broker/raft/stored_isr.h"
#include "log/journal/journal_messages.h"
#include "log/log_manager.h"

enum journals_finding {
    JOURNALS_PENDING,  /* It needs a replay. */
    JOURNALS_STALE,    /* A start would set it aside. */
    JOURNALS_UNUSABLE, /* A start would take the directory offline. */
};

/* Whether the paths of all files in this log directory fit the server's limit. */
bool journals_path_fits(const char *directory);

/* The paths that a command was given. They may belong to several nodes, or to none. */
struct journals_paths {
    const char *const *items;
    uint32_t count;
};

/* The log directories of one node among them. Must not be moved. */
struct journals_node {
    const char *directories[LOG_DIRS_MAX];
    struct uuid ids[LOG_DIRS_MAX];
    struct node_options options;
    struct say silent;
    struct stored_isr isr;
    bool incomplete; /* journals_node_has_other_copy() has lacked a directory. */
};

/* Find the node of `directory`, which becomes its first. The paths must outlive `node`. */
void journals_node_open(struct journals_node *node,
                        struct io *io,
                        const char *directory,
                        struct journals_paths given);
void journals_node_close(struct journals_node *node);

/* What a start would find; see struct journal_replay. `context` is a struct journals_node. */
bool journals_node_has_other_copy(void *context, struct view topic, int32_t partition);

/* journal_describe_state(), with a hint if the command lacks some of the node's directories. */
struct journal_message journals_node_describe(const struct journals_node *node,
                                              const struct journal_replay *replay);

typedef void journals_report(void *context, enum journals_finding finding, const char *text);

/* Call `report` for each journal that is not empty, with a message that is valid for the call.
 * Changes nothing. The journals of a running server are not examined. */
void journals_check(struct mem *mem,
                    const char *directory,
                    struct journals_paths given,
                    journals_report *report,
                    void *context);
