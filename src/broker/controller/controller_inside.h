/* controller_inside.h - the state of the controller, private to this folder. */
#pragma once

#include "broker/controller/controller.h"
#include "broker/raft/follow.h"
#include "broker/raft/raft.h"
#include "core/controller/cluster.h"

/* Whatever paused the controller may have paused the brokers too, such as a machine that they
 * share. So after a pause they get a moment to send their heartbeats. */
struct controller_pause {
    int64_t due_ms;   /* When the controller wanted to run next; INT64_MAX: it is alone. */
    int64_t began_ms; /* Sessions are judged as of this time; INT64_MAX: as of the watermark. */
    int64_t until_ms; /* When `began_ms` is reset. */
};

struct controller {
    struct node *node;
    struct cluster *cluster;
    struct controller_tokens *tokens;
    struct raft_listener listener;
    struct controller_validators validators;
    struct list queue;                    /* Calls to decide. */
    struct list waits;                    /* Calls decided, in the order of their offsets. */
    struct controller_call *voter_change; /* Waits for quorum_change_result(), or NULL. */
    struct arena arena;                   /* Of the controller's own steps. */
    struct buf *unapplied;      /* The last batch, if there was no memory to apply it to the
                                       controller's own image: nothing is decided before it is. */
    struct follow_again behind; /* When to retry that. */
    int64_t again_ms;           /* Periodic work and calls that wait for room: not before. */
    int64_t refused_said_ms;
    uint32_t refused;             /* Steps whose records were not taken, since one was. */
    int refused_for;              /* LOG_E_FULL or LOG_E_MEMORY. */
    struct controller_self *self; /* Registering itself; NULL: it does not. */
    struct controller_pause pause;
    bool probing;       /* Between probes_open() and probes_close(), if the setting allows. */
    struct map probes;  /* By broker id. */
    int64_t session_ms; /* broker.session.timeout.ms */
    uint64_t unclean_elections; /* Committed while this controller was active. */
};

static inline struct controller *controller_of(const struct node *node)
{
    assert(node->index == 0);
    return node->process->controller;
}

static inline struct raft *controller_raft(const struct controller *c)
{
    return c->node->process->raft;
}

/* True once the metadata log has failed or the node is shutting down. */
static inline bool controller_stopped(const struct controller *c)
{
    return raft_failure(controller_raft(c)) != NULL;
}

static inline int64_t controller_log_end(const struct controller *c)
{
    return log_end_assigned(raft_log(controller_raft(c)));
}

/* ---- controller_append.c ---- */

/* Begin a step at this moment, at the end of the log. */
void controller_step_start(struct controller *c, struct step *step, struct arena *arena);

/* Append and apply what a step decided. As raft_append(); what ends the control part has
 * ended it, all else was told, counted and taken back. */
MUST_USE int controller_commit_step(struct controller *c, const struct step *step, int how);

/* The log may take changes again that it refused: it is said. In each turn. */
void controller_refused_turn(struct controller *c);

/* What such a result is for who asked. / Set it in all items of the call's complete answer that
 * have none. False: it has no such items. */
int16_t controller_refused_error(int result);
bool controller_refuse_items(const struct controller *c,
                             const struct controller_call *call,
                             int16_t error);

/* Apply `unapplied` if its retry is due. / Release it. */
void controller_retry_unapplied(struct controller *c);
void controller_forget_unapplied(struct controller *c);

/* ---- controller_self.c ---- */

/* Register this controller, if it has a listener and the metadata.version has such records. */
void controller_self_register(struct controller *c);
bool controller_self_waits(const struct controller *c); /* Is that call not answered yet? */
void controller_self_free(struct controller *c);
