/* retry.h - decides what follows an attempt of a call. Private to the admin client. Each function
 * takes a call that is in no queue, and either pauses or ends it. */
#pragma once

#include "admin/talk.h"

/* Why an attempt has no response. Of the first four, a later one tells the user more. */
enum retry_cause {
    RETRY_UNREACHABLE, /* The broker did not accept a connection. */
    RETRY_DROPPED,     /* The connection closed before the request was sent. */
    RETRY_SILENT,      /* It timed out before that. */
    RETRY_REJECTED,    /* The security settings are wrong. */
    RETRY_LOST,        /* The request was sent. */
    RETRY_IMPOSSIBLE   /* Another attempt would end in the same way. */
};

void retry_after_response(struct talk *talk, struct talk_call *call, const void *response);

/* The call's `error` and `failure` are set. */
void retry_after_failure(struct talk *talk,
                         struct talk_call *call,
                         enum retry_cause cause,
                         const char *problem);

/* Removes the call from the running ones. */
void retry_end(struct talk *talk, struct talk_call *call, enum talk_state state);
