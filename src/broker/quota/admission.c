/* admission.c - see admission.h.
 *
 * The line is a moment in the future: when the next connection may come in. Each that comes is
 * recorded at that moment, and what the rates say it has to wait moves the moment on, so that a
 * burst is let in evenly, as by an acceptor that sleeps. A line that is longer than a connection
 * can be expected to wait closes what comes. Each rate has its own line, so a connection waits only
 * for the rates that apply to it. */
#include "broker/quota/admission.h"

#include <errno.h>

#include "broker/broker.h"
#include "broker/outbound.h"
#include "broker/quota/quotas.h"
#include "broker/security/auth.h"
#include "core/quota/quota_rate.h"

#define LINE_MAX_MS 10000 /* Who would have to wait longer is closed. */
#define UNLIMITED   INT32_MAX

struct gate {
    int64_t limit;   /* Connections a second; UNLIMITED: nothing is recorded. */
    int64_t next_ms; /* When the next one may come in; in the past: at once. */
    struct quota_rate *rate;
};

struct admission {
    struct quota_window window;
    struct gate broker, controller; /* As in Kafka, each role of a node has its own rate. */
    struct gate listeners[NODE_LISTENERS_MAX];
};

static size_t rate_size(const struct admission *admission)
{
    return sizeof(struct quota_rate) + (admission->window.count + 1) * sizeof(struct quota_sample);
}

static bool gate_open(struct node *node, struct gate *gate)
{
    gate->limit = UNLIMITED;
    gate->rate = mem_get(node->mem, rate_size(node->process->admission));
    return gate->rate != NULL;
}

int admission_open(struct node *node)
{
    struct admission *admission = mem_get(node->mem, sizeof(*admission));
    if (admission == NULL) return -ENOMEM;
    node->process->admission = admission;
    int64_t count = broker_setting_number(node, "quota.window.num");
    admission->window = (struct quota_window){
        .count = (uint32_t)MIN(count, (int64_t)QUOTA_SAMPLES_MAX),
        .sample_ms = broker_setting_number(node, "quota.window.size.seconds") * 1000,
    };
    bool opened = gate_open(node, &admission->broker) && gate_open(node, &admission->controller);
    for (uint32_t i = 0; i < NODE_LISTENERS_MAX; i++)
        opened = gate_open(node, &admission->listeners[i]) && opened;
    return opened ? 0 : -ENOMEM;
}

void admission_close(struct node *node)
{
    struct admission *admission = node->process->admission;
    if (admission == NULL) return;
    mem_put(node->mem, admission->broker.rate, rate_size(admission));
    mem_put(node->mem, admission->controller.rate, rate_size(admission));
    for (uint32_t i = 0; i < NODE_LISTENERS_MAX; i++)
        mem_put(node->mem, admission->listeners[i].rate, rate_size(admission));
    node->process->admission = mem_put(node->mem, admission, sizeof(*admission));
}

void admission_configure(struct node *node)
{
    static const char name[] = "max.connection.creation.rate";
    struct admission *admission = node->process->admission;
    admission->broker.limit = admission->controller.limit = broker_setting_number(node, name);
    for (uint32_t i = 0; i < node->options.listener_count; i++) {
        struct gate *gate = &admission->listeners[i];
        gate->limit = UNLIMITED;
        if (node->listeners[i] != NULL)
            (void)broker_listener_number(node, node->listeners[i]->name, name, &gate->limit);
    }
}

static bool gate_is_full(const struct gate *gate, int64_t now_ms)
{
    return gate != NULL && gate->limit < UNLIMITED && gate->next_ms - now_ms > LINE_MAX_MS;
}

/* Add a connection to the line, and return how long it waits. `gate` may be NULL. */
static int64_t gate_pass(const struct admission *admission, struct gate *gate, int64_t now_ms)
{
    int64_t elapsed_ms;
    if (gate == NULL || gate->limit >= UNLIMITED) return 0;
    int64_t at_ms = MAX(gate->next_ms, now_ms);
    quota_rate_record(gate->rate, &admission->window, 1, at_ms);
    double rate = quota_rate_measure(gate->rate, &admission->window, at_ms, &elapsed_ms);
    int64_t wait_ms = quota_rate_throttle_ms(rate, (double)gate->limit, elapsed_ms);
    gate->next_ms = at_ms + MIN(wait_ms, admission->window.sample_ms);
    return gate->next_ms - now_ms;
}

static struct gate *gate_of(struct node *node, const struct listener *listener)
{
    for (uint32_t i = 0; i < node->options.listener_count; i++)
        if (node->listeners[i] == listener) return &node->process->admission->listeners[i];
    return NULL;
}

struct shard_admission admission_admit(struct shard *shard,
                                       const struct listener *listener,
                                       const struct io_address *peer)
{
    struct node *node = node_of(shard);
    struct admission *admission = node->process->admission;
    int64_t now_ms = io_now_ms(node->io);
    int64_t peer_ms = quotas_admit(node, peer);
    if (peer_ms > 0) return (struct shard_admission){peer_ms, true};
    struct gate *own = gate_of(node, listener);
    struct gate *role =
        listener->kind == WIRE_CONTROLLER ? &admission->controller : &admission->broker;
    /* Brokers come in whatever clients do, if they have a listener of their own. */
    if (listener->inter_broker && node->options.listener_count > 1) role = NULL;
    if (gate_is_full(own, now_ms) || gate_is_full(role, now_ms))
        return (struct shard_admission){1, true};
    int64_t own_ms = gate_pass(admission, own, now_ms);
    int64_t role_ms = gate_pass(admission, role, now_ms);
    return (struct shard_admission){MAX(own_ms, role_ms), false};
}

bool admission_is_from_broker(const struct request *request)
{
    return outbound_is_broker_id(request->client_id) &&
           auth_probe(request, AUTH_CLUSTER_ACTION, AUTH_CLUSTER, AUTH_CLUSTER_NAME);
}
