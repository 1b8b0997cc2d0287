/* controller_steps.c - the table of the controller's calls, and the clients' way to it. */
#include "broker/controller/controller_steps.h"

#include <stddef.h>

#include "broker/controller/controller_inside.h"
#include "core/raft/quorum_answer.h"
#include "gen/add_raft_voter_response.h"
#include "gen/allocate_producer_ids_response.h"
#include "gen/alter_partition_reassignments_response.h"
#include "gen/alter_partition_response.h"
#include "gen/assign_replicas_to_dirs_response.h"
#include "gen/broker_heartbeat_request.h"
#include "gen/broker_heartbeat_response.h"
#include "gen/broker_registration_response.h"
#include "gen/controller_registration_response.h"
#include "gen/create_delegation_token_response.h"
#include "gen/create_topics_request.h"
#include "gen/create_topics_response.h"
#include "gen/describe_acls_response.h"
#include "gen/describe_quorum_response.h"
#include "gen/elect_leaders_response.h"
#include "gen/expire_delegation_token_response.h"
#include "gen/list_partition_reassignments_response.h"
#include "gen/remove_raft_voter_response.h"
#include "gen/renew_delegation_token_response.h"
#include "gen/unregister_broker_response.h"
#include "gen/unregister_controller_response.h"
#include "gen/update_features_response.h"
#include "gen/update_raft_voter_response.h"

/* Each step with its own types behind one signature. */
#define STEP(name, function, request, response)                                                    \
    static enum step_result name(struct controller *c, struct step *step, const void *in,          \
                                 void *out)                                                        \
    {                                                                                              \
        const struct request *typed_in = in;                                                       \
        struct response *typed_out = out;                                                          \
        return function(c->cluster, step, typed_in, typed_out);                                    \
    }

STEP(step_create_topics, cluster_create_topics, create_topics_request, create_topics_response)
STEP(step_delete_topics, cluster_delete_topics, delete_topics_request, delete_topics_response)
STEP(step_create_partitions,
     cluster_create_partitions,
     create_partitions_request,
     create_partitions_response)
STEP(step_alter_configs, cluster_alter_configs, alter_configs_request, alter_configs_response)
STEP(step_incremental,
     cluster_incremental_alter_configs,
     incremental_alter_configs_request,
     incremental_alter_configs_response)
STEP(step_elect, cluster_elect_leaders, elect_leaders_request, elect_leaders_response)
STEP(step_reassign,
     cluster_alter_reassignments,
     alter_partition_reassignments_request,
     alter_partition_reassignments_response)
STEP(step_alter_partition,
     cluster_alter_partition,
     alter_partition_request,
     alter_partition_response)
STEP(step_features, cluster_update_features, update_features_request, update_features_response)
STEP(step_client_quotas,
     cluster_alter_client_quotas,
     alter_client_quotas_request,
     alter_client_quotas_response)
STEP(step_scram,
     cluster_alter_scram,
     alter_user_scram_credentials_request,
     alter_user_scram_credentials_response)
STEP(step_register,
     cluster_register_broker,
     broker_registration_request,
     broker_registration_response)
STEP(step_create_acls, cluster_create_acls, create_acls_request, create_acls_response)
STEP(step_delete_acls, cluster_delete_acls, delete_acls_request, delete_acls_response)

/* Every heartbeat of a broker and what is decided on it, for who debugs. */
static enum step_result step_heartbeat(struct controller *c,
                                       struct step *step,
                                       const void *request,
                                       void *response)
{
    const struct broker_heartbeat_request *in = request;
    struct broker_heartbeat_response *out = response;
    const struct say *to = c->node->say;
    enum step_result result = cluster_heartbeat(c->cluster, step, in, out);
    if (result == STEP_DONE && say_on(to, SAY_DEBUG, SAY_IN_CONTROLLER))
        say(to, SAY_DEBUG, SAY_IN_CONTROLLER,
            "heartbeat from broker %d, epoch %lld, metadata offset %lld%s%s: %s, %s, %s%s",
            in->broker_id, (long long)in->broker_epoch, (long long)in->current_metadata_offset,
            in->want_fence ? ", requests fencing" : "",
            in->want_shut_down ? ", requests shutdown" : "", kafka_error_name(out->error_code),
            out->is_caught_up ? "caught up" : "behind", out->is_fenced ? "fenced" : "unfenced",
            out->should_shut_down ? ", shutdown approved" : "");
    return result;
}

STEP(step_unregister,
     cluster_unregister_broker,
     unregister_broker_request,
     unregister_broker_response)
STEP(step_producer_ids,
     cluster_allocate_producer_ids,
     allocate_producer_ids_request,
     allocate_producer_ids_response)
STEP(step_register_controller,
     cluster_register_controller,
     controller_registration_request,
     controller_registration_response)
STEP(step_directories,
     cluster_assign_directories,
     assign_replicas_to_dirs_request,
     assign_replicas_to_dirs_response)
STEP(step_unregister_controller,
     cluster_unregister_controller,
     unregister_controller_request,
     unregister_controller_response)

/* What is committed, as every read. */
static enum step_result step_list_reassignments(struct controller *c,
                                                struct step *step,
                                                const void *in,
                                                void *out)
{
    return cluster_list_reassignments(c->node->image, step, in, out);
}

static enum step_result step_describe_acls(struct controller *c,
                                           struct step *step,
                                           const void *in,
                                           void *out)
{
    return cluster_describe_acls(c->cluster, c->node->image, step, in, out);
}

static enum step_result step_describe_quorum(struct controller *c,
                                             struct step *step,
                                             const void *in,
                                             void *out)
{
    struct raft_event moment;
    (void)raft_event(controller_raft(c), &moment);
    moment.event.version = step->caller.version;
    moment.event.arena = step->arena;
    return quorum_describe(raft_quorum(controller_raft(c)), &moment.event, in, out) ==
                   QUORUM_ANSWERED
               ? STEP_DONE
               : STEP_E_MEMORY;
}

static enum step_result step_add_voter(struct controller *c,
                                       struct step *step,
                                       const void *in,
                                       void *out)
{
    (void)step;
    quorum_add_voter(raft_quorum(controller_raft(c)), in, out);
    return STEP_DONE;
}

static enum step_result step_remove_voter(struct controller *c,
                                          struct step *step,
                                          const void *in,
                                          void *out)
{
    (void)step;
    quorum_remove_voter(raft_quorum(controller_raft(c)), in, out);
    return STEP_DONE;
}

static enum step_result step_update_voter(struct controller *c,
                                          struct step *step,
                                          const void *in,
                                          void *out)
{
    struct raft_event moment;
    (void)step;
    quorum_update_voter(raft_quorum(controller_raft(c)), raft_event(controller_raft(c), &moment),
                        in, out);
    return STEP_DONE;
}

/* Tokens that a broker of another kind lets through: no delegation.token.secret.key is honoured. */
#define STEP_NO_TOKENS(name, response)                                                             \
    static enum step_result name(struct controller *c, struct step *step, const void *in,          \
                                 void *out)                                                        \
    {                                                                                              \
        (void)c;                                                                                   \
        (void)step;                                                                                \
        (void)in;                                                                                  \
        ((struct response *)out)->error_code = KAFKA_DELEGATION_TOKEN_AUTH_DISABLED;               \
        return STEP_DONE;                                                                          \
    }

STEP_NO_TOKENS(step_create_token, create_delegation_token_response)
STEP_NO_TOKENS(step_renew_token, renew_delegation_token_response)
STEP_NO_TOKENS(step_expire_token, expire_delegation_token_response)

#define ERROR_OF(response) ((int32_t)offsetof(struct response, error_code))

static const struct controller_step_row rows[] = {
    {19, 0,                   -1,                                               false, step_create_topics        },
    {20, 0,                   -1,                                               true,  step_delete_topics        },
    {29, 0,                   ERROR_OF(describe_acls_response),                 false, step_describe_acls        },
    {30, 0,                   -1,                                               false, step_create_acls          },
    {31, 0,                   -1,                                               false, step_delete_acls          },
    {33, 0,                   -1,                                               true,  step_alter_configs        },
    {37, 0,                   -1,                                               false, step_create_partitions    },
    {38, 0,                   ERROR_OF(create_delegation_token_response),       false, step_create_token         },
    {39, 0,                   ERROR_OF(renew_delegation_token_response),        false, step_renew_token          },
    {40, 0,                   ERROR_OF(expire_delegation_token_response),       false, step_expire_token         },
    {43, 0,                   ERROR_OF(elect_leaders_response),                 false, step_elect                },
    {44, 0,                   -1,                                               true,  step_incremental          },
    {45, 0,                   ERROR_OF(alter_partition_reassignments_response), false, step_reassign             },
    {46, 0,                   ERROR_OF(list_partition_reassignments_response),  false, step_list_reassignments   },
    {49, 0,                   -1,                                               false, step_client_quotas        },
    {51, 0,                   -1,                                               false, step_scram                },
    {55, AUTH_DESCRIBE,       ERROR_OF(describe_quorum_response),               false, step_describe_quorum      },
    {56, AUTH_CLUSTER_ACTION, ERROR_OF(alter_partition_response),               false, step_alter_partition      },
    {57, AUTH_ALTER,          ERROR_OF(update_features_response),               false, step_features             },
    {62, AUTH_CLUSTER_ACTION, ERROR_OF(broker_registration_response),           true,  step_register             },
    {63, AUTH_CLUSTER_ACTION, ERROR_OF(broker_heartbeat_response),              true,  step_heartbeat            },
    {64, AUTH_ALTER,          ERROR_OF(unregister_broker_response),             false, step_unregister           },
    {67, AUTH_CLUSTER_ACTION, ERROR_OF(allocate_producer_ids_response),         false, step_producer_ids         },
    {70, AUTH_CLUSTER_ACTION, ERROR_OF(controller_registration_response),       false,
     step_register_controller                                                                                    },
    {73, AUTH_CLUSTER_ACTION, ERROR_OF(assign_replicas_to_dirs_response),       true,  step_directories          },
    {80, AUTH_ALTER,          ERROR_OF(add_raft_voter_response),                false, step_add_voter            },
    {81, AUTH_ALTER,          ERROR_OF(remove_raft_voter_response),             false, step_remove_voter         },
    {82, AUTH_CLUSTER_ACTION, ERROR_OF(update_raft_voter_response),             false, step_update_voter         },
    {94, AUTH_ALTER,          ERROR_OF(unregister_controller_response),         false, step_unregister_controller},
};

const struct controller_step_row *controller_step_find(int16_t api_key)
{
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        if (rows[i].api_key == api_key) return &rows[i];
    return NULL;
}

bool controller_step_refuse(const struct controller_step_row *row, void *out, int16_t error)
{
    if (row->error_at < 0) return false;
    memcpy((uint8_t *)out + row->error_at, &error, sizeof(error));
    return true;
}

bool controller_step_allowed(const struct controller_call *call)
{
    const struct controller_step_row *row = controller_step_find(call->api_key);
    assert(row != NULL);
    return call->client == NULL || row->operation == 0 ||
           auth_allows(call->client, (enum auth_operation)row->operation, AUTH_CLUSTER,
                       VIEW("kafka-cluster"));
}

enum step_result controller_step(struct controller *c,
                                 struct step *step,
                                 const struct controller_call *call)
{
    const struct controller_step_row *row = controller_step_find(call->api_key);
    if (!controller_step_allowed(call)) {
        (void)controller_step_refuse(row, call->out, KAFKA_CLUSTER_AUTHORIZATION_FAILED);
        return STEP_DONE;
    }
    return row->step(c, step, call->in, call->out);
}

/* ---- a client's request that the controller answers ------------------------------------------ */

struct forwarded {
    struct controller_call call;
    struct request *request;
    void (*finish)(struct request *request, void *response);
};

static void forwarded_done(struct controller_call *call, int16_t error)
{
    struct forwarded *forwarded = container_of(call, struct forwarded, call);
    struct request *request = forwarded->request;
    if (error != KAFKA_NONE)
        if (!controller_step_refuse(controller_step_find(call->api_key), call->out, error)) {
            /* Clients ask for the metadata anew when a connection ends, and come back. */
            request_close(request, "the controller is not active");
            return;
        }
    if (error != KAFKA_NONE) request_error(request, error);
    forwarded->finish(request, call->out);
}

void controller_forward(struct request *request,
                        const void *in,
                        void (*finish)(struct request *request, void *response))
{
    struct forwarded *forwarded = broker_array(request, 1, sizeof(*forwarded));
    void *out = request_response(request);
    if (forwarded == NULL || out == NULL) {
        request_close(request, "not enough memory for a controller request");
        return;
    }
    forwarded->request = request;
    forwarded->finish = finish;
    forwarded->call = (struct controller_call){
        .api_key = request->api->key,
        .version = request->version,
        .in = in,
        .out = out,
        .arena = &request->arena,
        .arrived_ms = request->arrived_ms,
        .client = request,
        .forwarded = request->listener->kind == WIRE_BROKER,
        .done = forwarded_done,
    };
    controller_submit(node_of(request->shard), &forwarded->call);
}

void handle_forwarded(struct shard *shard, struct request *request)
{
    (void)shard;
    controller_forward(request, request->message, request_reply);
}
