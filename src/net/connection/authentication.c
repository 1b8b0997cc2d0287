/* authentication.c - the identity of an inbound connection, and what it may send without one. */
#include "net/connection/connection_state.h"
#include "net/runtime/auth_lanes.h"
#include "net/transport/transport_recheck.h"

static void timed_out(struct shard *shard, struct shard_timer *timer)
{
    connection_close(container_of(timer, struct authentication, timeout)->connection,
                     "SASL authentication timed out");
}

void authentication_begin(struct connection *connection)
{
    struct shard *shard = connection->shard;
    int64_t timeout_ms = shard->runtime->settings.idle_ms;
    if (timeout_ms <= 0 || timeout_ms > AUTHENTICATION_TIMEOUT_MS)
        timeout_ms = AUTHENTICATION_TIMEOUT_MS;
    shard_timer_set(shard, &connection->auth->timeout, io_now_ms(shard->io) + timeout_ms);
}

void authentication_enter(struct authentication *auth, enum authentication_state state)
{
    if (state == AUTHENTICATION_READY) {
        assert(auth->principal != NULL);
        shard_timer_cancel(&auth->timeout);
        auth->frames = 0;
        auth->frame_max_bytes = UINT32_MAX;
    } else if (auth->state == AUTHENTICATION_READY) {
        authentication_begin(auth->connection);
    }
    auth->state = (uint8_t)state;
}

bool authentication_open(struct connection *connection)
{
    if (connection->listener->protocol == LISTENER_PLAINTEXT) return true;
    struct authentication *auth = mem_get(connection->shard->mem, sizeof(*auth));
    if (auth == NULL) return false;
    *auth = (struct authentication){.connection = connection,
                                    .state = AUTHENTICATION_READY,
                                    .frame_max_bytes = UINT32_MAX,
                                    .expiry_ms = INT64_MAX};
    shard_timer_init(&auth->timeout, timed_out);
    connection->auth = auth;
    if (connection->listener->protocol == LISTENER_SSL) return true;
    auth->frame_max_bytes = AUTHENTICATION_HANDSHAKE_BYTES;
    auth->state = AUTHENTICATION_VERSIONS;
    if (connection->listener->protocol == LISTENER_SASL_PLAINTEXT) authentication_begin(connection);
    return true;
}

void authentication_close(struct connection *connection)
{
    struct authentication *auth = connection->auth;
    if (auth == NULL) return;
    if (auth->session != NULL) auth->closed(auth->session);
    shard_timer_cancel(&auth->timeout);
    buf_release(auth->principal);
    buf_release(auth->token_id);
    connection->auth = mem_put(connection->shard->mem, auth, sizeof(*auth));
}

bool authentication_set_principal(struct connection *connection, const struct principal *principal)
{
    struct authentication *auth = connection->auth;
    struct view type = principal->type, name = principal->name, groups = principal->groups;
    struct buf *copy = buf_new(connection->shard->mem, type.size + name.size + groups.size);
    if (copy == NULL) return false;
    if (type.size > 0) memcpy(copy->data, type.data, type.size);
    if (name.size > 0) memcpy(copy->data + type.size, name.data, name.size);
    if (groups.size > 0) memcpy(copy->data + type.size + name.size, groups.data, groups.size);
    buf_release(auth->principal);
    auth->principal = copy;
    auth->type_bytes = type.size;
    auth->name_bytes = name.size;
    auth->login_serial++;
    auth->token_authenticated = principal->token_authenticated;
    return true;
}

struct authentication *authentication_of(const struct request *request)
{
    return request->connection != NULL ? request->connection->auth : NULL;
}

const char *authentication_admit(struct authentication *auth, const struct net_handler *handler)
{
    int16_t key = handler->api_key;
    if (auth->state == AUTHENTICATION_READY) {
        bool expired = io_now_ms(auth->connection->shard->io) >= auth->expiry_ms;
        return expired && key != SASL_HANDSHAKE_KEY
                   ? "the SASL session has expired and the client did not reauthenticate"
                   : NULL;
    }
    if (!(handler->flags & NET_API_BEFORE_AUTHENTICATION))
        return "a request arrived before SASL authentication; check the client's security.protocol";
    if (auth->frames++ == AUTHENTICATION_FRAMES_MAX)
        return "too many requests before SASL authentication";
    bool expected = key == SASL_AUTHENTICATE_KEY;
    if (auth->state == AUTHENTICATION_VERSIONS) expected = !expected;
    if (auth->state == AUTHENTICATION_HANDSHAKE) expected = key == SASL_HANDSHAKE_KEY;
    return expected ? NULL : "unexpected request during SASL authentication";
}

struct view authentication_user(const struct authentication *auth)
{
    return view_of(auth->principal->data + auth->type_bytes, auth->name_bytes);
}

struct view authentication_listener(const struct authentication *auth)
{
    return view_of_string(auth->connection->listener->name);
}

void authentication_set_check(struct shard *shard, authentication_check *check)
{
    shard->connections->check_login = check;
}

void authentication_recheck(struct connection *connection)
{
    struct authentication *auth = connection->auth;
    authentication_check *check = connection->shard->connections->check_login;
    if (auth == NULL) return;
    const char *why = transport_recheck(&connection->transport, authentication_listener(auth));
    if (why == NULL && check != NULL && auth->principal != NULL &&
        connection->listener->protocol != LISTENER_SSL)
        why = check(connection->shard, auth);
    if (why != NULL) connection_end(connection, why);
}

void authentication_recheck_all(struct shard *shard)
{
    struct list *all = &shard->connections->open;
    for (struct list *node = all->next, *next; node != all; node = next) {
        next = node->next; /* A close takes out only its own connection. */
        authentication_recheck(container_of(node, struct connection, link));
    }
}

static int64_t job_run(struct io *io, void *argument)
{
    struct authentication_job *job = argument;
    job->run(job);
    return 0;
}

static void job_done(struct io_op *op)
{
    struct authentication_job *job = container_of(op, struct authentication_job, op);
    auth_lanes_done(job->shard, op);
    job->done(job);
}

void authentication_submit(struct authentication_job *job, enum io_compute_lane lane)
{
    job->op.done = job_done;
    assert(lane == IO_COMPUTE_AUTH || lane == IO_COMPUTE_NETWORK);
    if (lane == IO_COMPUTE_NETWORK)
        auth_lanes_start_blocking(job->shard, job->peer_hash, &job->op, job_run, job);
    else
        auth_lanes_start(job->shard, job->listener, &job->op, job_run, job);
}
