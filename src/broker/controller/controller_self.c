/* controller_self.c - the controller's own registration. */
#include "broker/controller/controller_inside.h"
#include "broker/fast_failover.h"
#include "core/controller/suspicion.h"
#include "gen/controller_registration_request.h"
#include "gen/controller_registration_response.h"
#include "net/listener.h"

#define LEVEL_CONTROLLERS 15 /* metadata.version from which controllers register: 3.7-IV0. */

#define RETRY_MS 1000

struct controller_self {
    struct controller_call call;
    struct controller *c;
    struct arena arena;
    bool in_flight;
    int16_t error;    /* Of the last attempt. */
    int64_t retry_ms; /* 0 until the first attempt has ended. */
    struct controller_registration_request in;
    struct controller_registration_response out;
    struct controller_registration_request_listener listeners[NODE_LISTENERS_MAX];
    struct controller_registration_request_feature features[16];
};

static void self_done(struct controller_call *call, int16_t error)
{
    struct controller_self *self = container_of(call, struct controller_self, call);
    self->in_flight = false;
    if (error == KAFKA_NONE) error = self->out.error_code;
    if (error != KAFKA_NONE && error != self->error && !controller_stopped(self->c))
        say(self->c->node->say, SAY_WARN, SAY_IN_CONTROLLER,
            "the controller could not register itself: %s", kafka_error_name(error));
    self->error = error;
    self->retry_ms = io_now_ms(self->c->node->io) + RETRY_MS;
    process_wake_metadata(self->c->node->process);
}

static void self_listeners(struct controller_self *self)
{
    struct node *node = self->c->node;
    for (uint32_t i = 0; i < node->options.listener_count; i++) {
        const struct node_listener *listener = &node->options.listeners[i];
        if (!listener->controller) continue;
        struct controller_registration_request_listener *out =
            &self->listeners[self->in.listeners.count++];
        wire_struct_defaults(&wire_controller_registration_request_listener_shape, out);
        struct quorum_endpoint endpoint = raft_endpoint(node, i);
        out->name = endpoint.name;
        out->host = endpoint.host;
        out->port = endpoint.port;
        out->security_protocol = listener->protocol;
    }
    self->in.listeners.items = self->listeners;
}

static void self_features(struct controller_self *self)
{
    uint32_t count;
    const struct image_range *ranges = cluster_features(&count);
    assert(count < ARRAY_SIZE(self->features));
    for (uint32_t i = 0; i < count; i++) {
        wire_struct_defaults(&wire_controller_registration_request_feature_shape,
                             &self->features[i]);
        self->features[i].name = ranges[i].name;
        self->features[i].min_supported_version = ranges[i].min;
        self->features[i].max_supported_version = ranges[i].max;
    }
    if (fast_failover_enabled(self->c->node))
        self->features[count++] = (struct controller_registration_request_feature){
            .name = VIEW(FAST_FAILOVER_FEATURE), .max_supported_version = 1};
    self->in.features.items = self->features;
    self->in.features.count = (int32_t)count;
}

static void self_send(struct controller_self *self)
{
    struct node *node = self->c->node;
    arena_reset(&self->arena);
    wire_defaults(&wire_controller_registration_response, &self->out);
    self->call = (struct controller_call){
        .api_key = wire_controller_registration_request.api_key,
        .version = wire_controller_registration_request.version_max,
        .in = &self->in,
        .out = &self->out,
        .arena = &self->arena,
        .arrived_ms = io_now_ms(node->io),
        .done = self_done,
    };
    self->in_flight = true;
    controller_submit(node, &self->call);
}

void controller_self_register(struct controller *c)
{
    struct node *node = c->node;
    struct controller_self *self = mem_get(node->mem, sizeof(*self));
    if (self == NULL) return; /* Nothing rests on it but what clients are shown. */
    *self = (struct controller_self){.c = c};
    c->self = self;
    arena_init(&self->arena, node->mem, 0);
    wire_defaults(&wire_controller_registration_request, &self->in);
    self->in.controller_id = node->options.node_id;
    self->in.incarnation_id = io_random_uuid(node->io);
    self_listeners(self);
    self_features(self);
    if (self->in.listeners.count == 0 ||
        image_metadata_version(cluster_image(c->cluster)) < LEVEL_CONTROLLERS)
        return;
    self_send(self);
}

int64_t controller_self_turn(struct node *node)
{
    struct controller *c = controller_of(node);
    if (node->process->state < PROCESS_REGISTERING || process_closing(node->process))
        return INT64_MAX;
    if (c->self == NULL) controller_self_register(c);
    struct controller_self *self = c->self;
    if (self == NULL) return io_now_ms(node->io) + RETRY_MS;
    const struct image_node *known = image_controller(node->image, node->options.node_id);
    if (self->in_flight || self->in.listeners.count == 0 ||
        image_metadata_version(node->image) < LEVEL_CONTROLLERS ||
        (known != NULL && uuid_equal(known->incarnation, self->in.incarnation_id)))
        return INT64_MAX;
    if (io_now_ms(node->io) < self->retry_ms) return self->retry_ms;
    self_send(self);
    return INT64_MAX;
}

bool controller_self_waits(const struct controller *c)
{
    return c->self != NULL && c->self->in_flight && c->self->retry_ms == 0;
}

void controller_self_free(struct controller *c)
{
    if (c->self == NULL) return;
    arena_free(&c->self->arena);
    c->self = mem_put(c->node->mem, c->self, sizeof(*c->self));
}
