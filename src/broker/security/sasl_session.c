/* sasl_session.c - runs the steps of a SASL exchange on the threads that they need. */
#include "broker/security/sasl_inside.h"

/* A login that waits for the identity provider occupies no thread. */
#define POLL_MS 20

static void run(struct authentication_job *job)
{
    struct sasl_session *session = container_of(job, struct sasl_session, job);
    if (!session->released) session->status = sasl_step(&session->exchange, session->token);
}

static void done(struct authentication_job *job)
{
    struct sasl_session *session = container_of(job, struct sasl_session, job);
    session->running = false;
    if (session->released) {
        sasl_session_release(session);
    } else if (session->status == SASL_MOVE) {
        bool blocks = session->exchange.thread == SASL_THREAD_BLOCKING;
        session->running = true;
        if (blocks) job->peer_hash = map_hash(session->exchange.mechanism, session->exchange.host);
        authentication_submit(job, blocks ? IO_COMPUTE_NETWORK : IO_COMPUTE_AUTH);
    } else if (session->status == SASL_WAIT) {
        shard_timer_set(job->shard, &session->poll, io_now_ms(job->shard->io) + POLL_MS);
    } else {
        session->stepped(session, session->status);
    }
}

static void begin_step(struct sasl_session *session)
{
    session->exchange.thread = SASL_THREAD_EVENT_LOOP;
    session->exchange.wall_ms = io_wall_ms(session->job.shard->io);
    run(&session->job);
    done(&session->job);
}

static void poll_provider(struct shard *shard, struct shard_timer *timer)
{
    struct sasl_session *session = container_of(timer, struct sasl_session, poll);
    if (refresher_await(session->exchange.awaited, 0))
        begin_step(session);
    else
        shard_timer_set(shard, timer, io_now_ms(shard->io) + POLL_MS);
}

void *sasl_session_new(struct shard *shard, size_t size_bytes)
{
    struct sasl_session *session = mem_get(shard->mem, size_bytes);
    if (session == NULL) return NULL;
    session->job = (struct authentication_job){.shard = shard, .run = run, .done = done};
    shard_timer_init(&session->poll, poll_provider);
    session->size_bytes = size_bytes;
    arena_init(&session->exchange.arena, shard->mem, 0);
    return session;
}

void sasl_session_step(struct sasl_session *session, struct view token)
{
    assert(!session->running && !session->released);
    session->token = view_copy(&session->exchange.arena, token);
    begin_step(session);
}

void sasl_session_release(struct sasl_session *session)
{
    session->released = true;
    shard_timer_cancel(&session->poll);
    if (session->running) return;
    sasl_exchange_free(&session->exchange);
    mem_put(session->job.shard->mem, session, session->size_bytes);
}
