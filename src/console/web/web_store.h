/* web_store.h - where sessions are kept. The README describes the design.
 *
 * These functions block, and do not set the call's response. Views are in the call's arena. */
#pragma once

#include "console/web/web_call.h"
#include "console/web/web_cipher.h"

#define WEB_EVERY_NODE (-1)

struct web_session {
    struct view token; /* The browser's Authorization header. */
    int32_t node_id;   /* Of the only node that has the session, or WEB_EVERY_NODE. */
    int64_t revision;
    struct web_credentials credentials;
};

enum web_store_result {
    WEB_STORE_DONE,
    WEB_STORE_UNCONFIRMED, /* Read from this node's metadata, because no controller could confirm
                              it. */
    WEB_STORE_MISSING,
    WEB_STORE_CONFLICT,  /* Another call has replaced it. `session` now has that revision. */
    WEB_STORE_ELSEWHERE, /* Only the node `node_id` has it. */
    WEB_STORE_UNAVAILABLE,
    WEB_STORE_BUSY, /* Too many calls ask for sessions that this node does not know. */
};

/* Stores `credentials`, and sets the rest. False: out of memory. */
MUST_USE bool web_store_create(struct web_call *call, struct web_session *session);

/* The session of the call's Authorization header. Never CONFLICT. */
MUST_USE enum web_store_result web_store_read(struct web_call *call, struct web_session *out);

/* DONE, MISSING, CONFLICT or UNAVAILABLE. */
MUST_USE enum web_store_result web_store_replace(struct web_call *call,
                                                 struct web_session *session);

/* Ends the session of the call's Authorization header, if there is one. DONE, ELSEWHERE, BUSY or
 * UNAVAILABLE. After the last, this node refuses the session, and tells the next controller. */
enum web_store_result web_store_delete(struct web_call *call, struct web_session *out);
