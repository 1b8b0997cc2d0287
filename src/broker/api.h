/* api.h - what the server knows about each API that it serves.
 *
 * The rows are generated from schema/apis.json; schema/README.md describes the columns. An API
 * without a row is not advertised, and a request for it closes the connection. */
#pragma once

#include "core/step.h"
#include "gen/api/keys.h"
#include "net/shard.h"

struct audit_writer;
struct controller;
struct node;
struct spread;

/* Ends the request exactly once, now or later: see net/request.h. */
typedef void api_handler(struct shard *shard, struct request *request);

/* Decides a request in the controller. `in` and `out` are the API's request and response. */
typedef enum step_result api_controller_step(struct controller *c,
                                             struct step *step,
                                             const void *in,
                                             void *out);

/* Writes the lines of the audit trail for the API's request and response: see audit/README.md. */
typedef void api_auditor(struct audit_writer *w, const void *request, const void *response);

#include "gen/api/handlers.h"

/* Which shards handle a request. */
enum api_route {
    ROUTE_LOCAL,       /* The shard of the connection. */
    ROUTE_FIRST_SHARD, /* The shard of the controller. */
    ROUTE_KEY,         /* The shard of the coordinator of one key. */
    ROUTE_KEYS,        /* Split by coordinator. */
    ROUTE_PARTITIONS,  /* Split by partition. */
    ROUTE_ALL,         /* Every shard contributes to the response. */
};

/* An array in a struct, and in each of its elements the key: a name, an index. */
struct spread_array {
    uint32_t at;         /* Offset of the array. */
    uint32_t size_bytes; /* Of an element. */
    uint32_t key;        /* Offset in the element. */
};

struct spread_rule {
    enum api_route by;
    struct view coordinator_topic;         /* KEY, KEYS: its partitions own the keys. */
    uint32_t key;                          /* KEY: offset of the key in the request. */
    int16_t keys_since;                    /* KEYS: older versions are routed as KEY. */
    int16_t by_id_since;                   /* PARTITIONS: the first version with topic ids. */
    uint32_t topic_id;                     /* PARTITIONS: offset of that id in a topic. */
    struct spread_array request, parts;    /* Keys or topics; a topic's partitions. */
    struct spread_array response, answers; /* In the order of the request. */
    void *(*join)(struct spread *spread);  /* ALL: builds the response. */
};

/* Where a response reports an error: at its top level, or in each element of an array. */
struct api_errors {
    uint16_t items_at;
    uint16_t item_bytes; /* 0: at the top level. */
    uint16_t code_at;
    uint16_t message_at; /* Of an element. */
};

#define API_PERMISSIONS_MAX 4

struct api_permission {
    int8_t operation; /* enum auth_operation */
    int8_t resource;  /* enum auth_resource */
    bool by_handler;  /* Checked by the handler or controller step, not before it. */
    uint16_t name_at; /* Offset of the resource's name in the request; unused for the cluster. */
};

struct api {
    struct net_handler net; /* `handle` is NULL if the API is not served. */
    api_auditor *audit;     /* NULL unless administrators change something with it. */
    struct spread_rule route;
    struct api_permission permissions[API_PERMISSIONS_MAX];
    uint8_t permission_count;
    bool error_in_items; /* An error response repeats its top-level error in every item. */
    struct view feature; /* Must be finalized at level 1 or higher; empty: none. */
    bool (*enabled)(const struct node *node); /* A further condition, or NULL. */

    /* Only for an API that the controller decides. */
    api_controller_step *step;
    bool forwardable; /* Brokers may send it in an Envelope. */
    bool use_reserve; /* Its records may use the space reserved for a full disk. */
    struct api_errors errors;
};
