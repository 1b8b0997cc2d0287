/* moves_status.h - the moves in progress, the commands behind them, cordons and throttles. */
#pragma once

#include "admin/moves/moves_lock.h"
#include "core/balance/balance_batch.h"
#include "text/json_writer.h"

/* A config that cordons or throttles. */
struct moves_setting {
    struct moves_setting *next;
    const char *type;     /* "broker" or "topic". */
    struct view resource; /* Empty for the default of all brokers. */
    struct view name, value;
};

enum moves_activity { MOVES_IDLE, MOVES_RUNNING, MOVES_INTERRUPTED };

struct moves_status {
    enum moves_activity activity;
    struct moves_holder holder; /* If interrupted, only its command. */
    struct balance_batch live;  /* A move's `bytes` is -1 if it is unknown. */
    struct moves_setting
        *settings; /* Of unfenced brokers, and of the topics that the user may see. */
    bool complete; /* No error was reported. */
};

/* The result is in the client's arena. False: there is none, and an error was reported. */
MUST_USE bool moves_status_read(struct talk *talk, struct moves_status *out);

/* Writes the members of an object. */
void moves_status_put_json(struct json_writer *w, const struct moves_status *status);
