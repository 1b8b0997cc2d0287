/* call.h - one request to the registry, on its connection's thread.
 *
 * A function that returns bool returns false once the call has failed or must start again; its
 * caller then returns false too. The image's lock and the call's slot are released for it. */
#pragma once

#include "broker/registry/record_json.h"
#include "broker/registry/store.h"
#include "registry/server_inside.h"
#include "sys/memory.h"
#include "text/view_text.h"

#define REGISTRY_BODY_BYTES      (4u * 1024u * 1024u)
#define REGISTRY_SMALL_BYTES     (64u * 1024u) /* A larger body counts as bulk. */
#define REGISTRY_NAME_BYTES      4096u
#define REGISTRY_PARAMETERS_MAX  64u
#define REGISTRY_CALL_TIMEOUT_MS 20000
#define REGISTRY_CALL_BYTES      (384u * 1024u * 1024u)

struct registry_call {
    struct registry_server *server;
    struct http_peer *peer;
    struct memory_share memory; /* For all but `request` and `body`. */
    struct arena request;       /* Lives as long as the call. */
    struct arena scratch;       /* Reset when the call starts again. */
    int64_t deadline_ms;

    const char *method;
    struct registry_member parameters[REGISTRY_PARAMETERS_MAX]; /* Of the query, decoded. */
    uint32_t parameter_count;
    struct out body;
    struct json_object *input; /* The body of a POST or PUT. */
    struct principal principal;
    bool own;             /* The node itself calls: there is no peer, and no ACL applies. */
    bool read_only;       /* It has no credentials, which the listener demands for writes. */
    const char *origin;   /* Of a web page that may read the response; or NULL. */
    struct view context;  /* Of the path prefix /contexts/NAME, else the default one. */
    bool has_context;     /* The path has that prefix. */
    struct view subject;  /* In the path, as it is stored, after aliases; else the context's. */
    struct view argument; /* The version, id, GUID or context in the path. */

    const struct registry_image *image; /* Not NULL while it is locked. */
    struct platform_semaphore *slot;
    bool again;
    bool stale;              /* The image may lack changes, so the call must not write. */
    bool executed;           /* It has run a command, */
    int32_t changed_version; /* which has added or deleted this version; or 0. */

    int status;
    bool lacked_memory;       /* The reason for `status`. */
    char allowed_methods[48]; /* Of the path, with the status 405. */
    struct out response;
    struct json_writer json; /* To `response`. */
    uint64_t bulk_bytes;     /* Its part of the server's. */
};

/* ---- call.c ---------------------------------------------------------------------------------- */

/* Replaces the response with an error. Returns false. */
bool registry_fail(struct registry_call *call, enum registry_error error, const char *format, ...)
    PRINTF(3, 4);
bool registry_fail_memory(struct registry_call *call);

/* Parsing or listing stored schemas can take more than the share of all requests. So one call at a
 * time may use the node's free memory. Waits for the call's turn, and empties `scratch` and
 * `response`. False: the deadline has passed, and the call is unchanged. */
MUST_USE bool registry_borrow_memory(struct registry_call *call);

/* Ends the call's turn, if it has one. */
void registry_return_memory(struct registry_call *call);

/* Returns false, and has the call start again. */
bool registry_again(struct registry_call *call);

/* A query parameter; null if it is absent. */
struct view registry_parameter(const struct registry_call *call, const char *name);
bool registry_flag(const struct registry_call *call, const char *name);

/* The range of a list of `count` items that `offset` and `limit` select. */
struct registry_page {
    uint32_t from, to;
};
MUST_USE bool registry_page(struct registry_call *call, uint32_t count, struct registry_page *out);

/* The version in the path: a number or REGISTRY_LATEST. */
MUST_USE bool registry_version_argument(struct registry_call *call, int32_t *out);

/* Waits until the image has all that was committed before. */
MUST_USE bool registry_sync(struct registry_call *call);

/* The same, but gives up soon, and does not fail the call. Returns REGISTRY_OK, REGISTRY_E_TIMEOUT
 * during an outage, or REGISTRY_E_STORE for a problem that waiting does not cure. */
MUST_USE enum registry_error registry_try_sync(struct registry_call *call);

/* Runs a command to its end. A stale one starts the call again. */
MUST_USE bool registry_execute(struct registry_call *call,
                               const struct registry_command *command,
                               struct registry_decision *out);

/* Sets `call->image`. Nothing that blocks or parses a schema may happen until the unlock. */
MUST_USE bool registry_lock(struct registry_call *call);
void registry_unlock(struct registry_call *call); /* Does nothing if it is not locked. */

/* Waits for a slot, unless the call has one. Not while the image is locked. */
MUST_USE bool registry_take_slot(struct registry_call *call, enum registry_slots kind);
void registry_release_slot(struct registry_call *call);

/* Before each step of a long request: fails it after its deadline, and moves it to the slots for
 * large ones if `text_bytes` is large. */
MUST_USE bool registry_take_parse_slot(struct registry_call *call, size_t text_bytes);

/* http.c. Sets how much the call holds for its client, so that slow clients and waiting requests
 * together stay within a limit. Up to REGISTRY_SMALL_BYTES always succeeds. */
bool registry_hold_bulk(struct registry_call *call, size_t size_bytes);

/* ---- login.c and access.c. Not while the image is locked. ------------------------------------ */

/* Sets `call->principal` from the connection and the Authorization header, which may be NULL. */
MUST_USE bool registry_login(struct registry_call *call, const char *authorization);

enum registry_right { RIGHT_READ, RIGHT_REGISTER, RIGHT_DELETE, RIGHT_CONFIGURE };

bool registry_has_acls(const struct registry_call *call);

/* Fails the call unless it has the right. For a whole context, that is a right to the cluster. */
MUST_USE bool registry_authorize(struct registry_call *call,
                                 enum registry_right right,
                                 struct view subject);

/* Whether the call has AlterConfigs on the cluster. A denial is neither logged nor a failure. */
MUST_USE bool registry_probe_cluster_right(struct registry_call *call, bool *out);

/* Removes the subjects that the call may not read, keeping the order. */
MUST_USE bool registry_filter_readable(struct registry_call *call,
                                       struct view *subjects,
                                       uint32_t *count);

/* As RIGHT_READ, but a version is also readable through a schema that refers to it. Version 0
 * stands for all. */
MUST_USE bool registry_authorize_version(struct registry_call *call,
                                         struct view subject,
                                         int32_t version);

/* `*out` is one of the versions that a readable schema refers to, directly or not; or NULL. */
struct registry_holder {
    struct view subject;
    int32_t version, id;
    bool deleted;
};
MUST_USE bool registry_find_referred(struct registry_call *call,
                                     const struct registry_holder *versions,
                                     uint32_t count,
                                     const struct registry_holder **out);

/* audit.c. Logs a call that could have changed something, once it has its response. */
void registry_audit(const struct registry_call *call, const char *path);

/* ---- routes.c and its handlers --------------------------------------------------------------- */

/* Percent-decodes into `call->request`. Null: no memory. */
struct view registry_unescape(struct registry_call *call, struct view text);

/* Runs the call, and leaves its response. `text` is its path, not decoded. */
void registry_route(struct registry_call *call, const char *text);

/* A subject as a client gives it, in its stored spelling. It may stand for a context. */
MUST_USE bool registry_qualify(struct registry_call *call, struct view given, struct view *out);

typedef bool registry_handler(struct registry_call *call);

/* subjects.c */
registry_handler registry_list_subjects, registry_list_schemas, registry_list_contexts,
    registry_list_versions, registry_get_version, registry_get_version_text, registry_get_referrers,
    registry_get_by_metadata;
/* ids.c */
registry_handler registry_get_id, registry_get_id_text, registry_get_id_subjects,
    registry_get_id_versions, registry_get_guid, registry_get_guid_ids;
/* register.c */
registry_handler registry_register, registry_look_up, registry_test_compatibility;
/* deletes.c */
registry_handler registry_delete_version, registry_delete_subject, registry_delete_context;
/* settings.c */
registry_handler registry_get_config, registry_put_config, registry_delete_config,
    registry_get_mode, registry_put_mode, registry_delete_mode;
