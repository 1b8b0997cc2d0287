/* pipeline.c - see pipeline.h. */
#include "copy/cluster/pipeline.h"

#define WINDOW_FIRST 32U /* Calls in flight before the size of a response is known. */
#define WINDOW_MAX   256U
#define WINDOW_BYTES (16U << 20)

struct slot {
    struct talk_call call;
    struct arena arena;
    uint32_t index;
};

struct window {
    struct brokers *brokers;
    struct pipeline pipeline;
    struct arena arena;
    struct slot *slots; /* A ring. */
    uint32_t started, finished;
    size_t largest_bytes;
    BACKUP_LIST(int32_t) failed_brokers;
};

static bool has_failed(const struct window *window, int32_t broker)
{
    backup_foreach (failed, window->failed_brokers)
        if (*failed == broker) return true;
    return false;
}

static void start(struct window *window, uint32_t index)
{
    struct talk *talk = &window->brokers->talk;
    struct slot *slot = &window->slots[window->started % WINDOW_MAX];
    arena_init(&slot->arena, talk->mem, 0);
    slot->index = index;
    slot->call = (struct talk_call){
        .arena = &slot->arena, .timeout_ms = talk->timeout_ms / 2, .fail_fast = true};
    if (!window->pipeline.prepare(window->pipeline.context, index, &slot->call) ||
        has_failed(window, talk_route(talk, slot->call.to))) {
        arena_free(&slot->arena);
        return;
    }
    talk_start(talk, &slot->call);
    window->started++;
}

static enum copy_result finish(struct window *window)
{
    struct slot *slot = &window->slots[window->finished++ % WINDOW_MAX];
    struct talk_call *call = &slot->call;
    enum copy_result result = COPY_RETRY;
    if (talk_finish(&window->brokers->talk, call) != NULL) {
        result = window->pipeline.take(window->pipeline.context, slot->index, call);
    } else if (!talk_is_retriable(call->error)) {
        result = COPY_FAILED;
        (void)copy_fail(window->brokers->job, "%s", call->problem);
    } else if (!has_failed(window, call->broker)) {
        *BACKUP_ADD(&window->arena, window->failed_brokers) = call->broker;
        (void)brokers_later(window->brokers, "%s", call->problem);
    }
    window->largest_bytes = MAX(window->largest_bytes, slot->arena.used_bytes);
    arena_free(&slot->arena);
    return result;
}

static bool has_room(const struct window *window)
{
    uint32_t count = window->started - window->finished;
    return count < (window->finished == 0 ? WINDOW_FIRST : WINDOW_MAX) &&
           count * window->largest_bytes < WINDOW_BYTES;
}

enum copy_result pipeline_run(struct brokers *brokers, struct pipeline pipeline)
{
    struct window window = {brokers, .pipeline = pipeline};
    enum copy_result worst = COPY_OK;
    arena_init(&window.arena, brokers->talk.mem, 0);
    BACKUP_ARRAY(&window.arena, window.slots, MIN(pipeline.count, WINDOW_MAX));
    for (uint32_t next = 0; next < pipeline.count || window.finished < window.started;) {
        if (next < pipeline.count && has_room(&window))
            start(&window, next++);
        else
            worst = copier_worse(worst, finish(&window));
    }
    arena_free(&window.arena);
    return worst;
}
