/* web_call.h - one API call of the web console. It has a thread of its own.
 *
 * A function that returns false or NULL has set the error response. */
#pragma once

#include <json-c/json.h>
#include <pthread.h>
#include <stdio.h>

#include "client/dial.h"
#include "console/web/web.h"
#include "security/sasl/oidc.h"

#define WEB_ANY_BROKER (-1)
/* Logins, and again renewals, that may wait for the identity provider. Leaves threads for others.
 */
#define WEB_PROVIDER_CALLS_MAX 3

struct web {
    struct settings *settings;
    struct serde *serde;     /* For an external schema registry, and the libraries of all others. */
    _Atomic int task_count;  /* In progress. */
    _Atomic int login_count; /* In progress. */
    _Atomic int search_count, long_search_count; /* In progress. */
    _Atomic int64_t search_refused_ms;           /* When one was last turned away. */
    _Atomic int64_t search_paid_us;              /* When their CPU time will be paid for. */
    struct oidc_client sso;         /* Without its profile. An empty id: single sign-on is off. */
    _Atomic int sso_login_count;    /* In progress. */
    _Atomic int renewal_count;      /* Of sessions' tokens, in progress. */
    _Atomic int unknown_count;      /* Calls in progress whose session is not in the metadata. */
    _Atomic int64_t silence_end_ms; /* Until then, a session is read without the controller. */
    struct view trusted_proxies;
    bool profile_requested;             /* On the first shard; see web_route.c. */
    char listener[NODE_NAME_BYTES];     /* On the first shard; see web_listener.c. */
    _Atomic int32_t refusing_broker_id; /* It has refused a token, */
    _Atomic int64_t detour_end_ms;      /* so until then, calls with a token prefer the next one. */
    pthread_mutex_t lock;               /* For the rest, which is created on first use. */
    struct mem mem;
    struct image *local_sessions; /* What no controller has stored. In `mem`. */
    struct tls_context *tls;
};

/* How to reach one broker, from this node's metadata image. */
struct web_route {
    int32_t node_id; /* Of this node. */
    int32_t broker_id;
    bool any_broker; /* The call has not asked for this one. */
    bool has_host_acls;
    int64_t clock_lead_ms; /* How far this node's clock is known to be ahead of the others. */
    uint32_t shard_count;
    char listener[NODE_NAME_BYTES];
    bool tls, sasl;
    const struct sasl_profile *profile; /* Of that listener on this node, or NULL. */
    const struct api *apis;             /* By key. */
    const _Atomic bool *stopping;       /* This node shuts down. */
    struct dial_host address;
    char name[256]; /* In the broker's certificate. */
};

struct web_call {
    struct web *web;
    struct console_request *http;
    struct out *out; /* The response. */
    struct arena arena;
    struct json_object *input;
    struct web_route route;
    struct sasl_login login; /* If route.sasl. */
    struct client_security security;
    struct dial dial;
    bool has_chosen_listener; /* The choice is not stored yet. */
    bool has_written;         /* It has sent a request that may change something. */
    struct serde *serde;      /* Owned. For the built-in schema registry, with the user's login. */
};

/* Members of a JSON object: the null view or -1 if missing or of another type. NUL follows text. */
struct view web_text(struct json_object *object, const char *name);
int32_t web_number(struct json_object *object, const char *name);
int64_t web_integer(struct json_object *object, const char *name, int64_t otherwise);
bool web_flag(struct json_object *object, const char *name);

/* json-c allocates outside the request's limit, so its input is bounded before parsing. */
MUST_USE bool web_json_fits(struct web_call *call, struct view text);

/* A static setting as it applies to a listener, or null. */
struct view web_setting(struct settings *settings, const char *listener, const char *name);

/* The same, but only if it has the listener's prefix. */
struct view web_listener_setting(struct settings *settings, const char *listener, const char *name);

/* Sets `route`. */
MUST_USE bool web_route(struct web_call *call, int32_t broker_id);

/* Sets `listener` from its file, or chooses one and writes the file. Logs a failure. */
void web_listener_configure(struct web *web);

/* On the first shard. NULL: the setting names none of the broker's listeners. If it sets
 * `has_chosen_listener`, call web_listener_store(), which blocks and logs a failure. */
struct image_node;
const struct image_endpoint *web_listener_choose(struct web_call *call,
                                                 const struct image_node *broker);
void web_listener_store(const struct settings *settings, const char *name);

/* Refuses a remote user who could gain a permission because brokers see this node's address. */
MUST_USE bool web_check_host_acls(struct web_call *call);

/* Sets `sso`. False: an error was logged. */
MUST_USE bool web_sso_configure(struct web *web);

/* Sets the base path and the trusted proxies, after `sso`. False: an error was logged. */
MUST_USE bool web_address_configure(struct web *web, struct console_app *app);

/* The path of an absolute URL, or empty; and whether the console can be served under a path. */
struct view web_path_of(struct view url);
bool web_is_base_path(struct view path);

/* Creates a session with a copy of the tokens, and responds as a login does. */
MUST_USE bool web_session_open(struct web_call *call, const struct oidc_tokens *tokens);

/* Sets `login` from the session that the Authorization header names. Renews a token that is due. */
MUST_USE bool web_session_resume(struct web_call *call);

/* Connects to the route's broker as the user, and closes the call's previous connection. */
MUST_USE bool web_connect(struct web_call *call);

/* Call it when the route's broker has refused the login. Returns the response's status. */
int web_refusal_status(struct web_call *call);

/* Sets `security` for the route. */
MUST_USE bool web_secure(struct web_call *call);

/* Connects and sends one request. The response is in the arena. */
MUST_USE void *web_exchange(struct web_call *call,
                            const struct wire_message *message,
                            int16_t version,
                            const void *request);

/* Call it before a change. The broker's line in the audit trail has this node's address, so this
 * one adds the browser's. `request` is a Kafka API, or an HTTP method for the schema registry. */
void web_audit(const struct web_call *call, const char *request);

/* Parses the input's "request" and routes to its "broker". The request is in the arena. */
MUST_USE void *web_read_request(struct web_call *call,
                                const struct wire_message *message,
                                int16_t version);

/* The handlers; see the README. */
bool web_status(struct web_call *call);
bool web_login(struct web_call *call);
bool web_sso_begin(struct web_call *call);
bool web_sso_finish(struct web_call *call);
bool web_logout(struct web_call *call);
bool web_kafka(struct web_call *call);
bool web_permissions(struct web_call *call);
bool web_batch(struct web_call *call);
bool web_copies(struct web_call *call);
bool web_subjects(struct web_call *call);
bool web_traffic(struct web_call *call);
bool web_group_timeline(struct web_call *call);
bool web_broker_timeline(struct web_call *call);
bool web_decode(struct web_call *call);

/* Serves the embedded files and the protocol reference. */
void web_file(struct console_request *request);

/* Runs the task that the input names, as the console's user. Blocks for up to 15 seconds. */
bool web_task(struct web_call *call);
