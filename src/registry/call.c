/* call.c - errors, parameters and the store, for one request; see call.h. */
#include "registry/call.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/decimal.h"
#include "sys/clock.h"
#include "text/view_text.h"

#define STALE_AFTER_MS 1500
#define MESSAGE_BYTES  8192

bool registry_fail(struct registry_call *call, enum registry_error error, const char *format, ...)
{
    char message[MESSAGE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(message, sizeof(message), format, arguments);
    va_end(arguments);
    call->status = error < 1000 ? (int)error : (int)error / 100;
    out_free(&call->response);
    out_init(&call->response, &call->memory.mem);
    call->json = (struct json_writer){.out = &call->response};
    JSON_ELEMENT(&call->json, JSON_INT("error_code", error), JSON_TEXT("message", message));
    return false;
}

bool registry_fail_memory(struct registry_call *call)
{
    call->lacked_memory = true;
    return registry_fail(call, REGISTRY_E_STORE,
                         "Not enough memory for the registry's requests; try again, use offset and "
                         "limit, or raise dohle.memory.max");
}

bool registry_borrow_memory(struct registry_call *call)
{
    struct registry_server *server = call->server;
    assert(call->image == NULL && call->slot == NULL && server->borrower != call);
    if (!platform_semaphore_wait(&server->slots[SLOTS_BORROWER], call->deadline_ms)) return false;
    server->borrower = call;
    arena_free(&call->scratch);
    arena_init(&call->scratch, &call->memory.mem, 0);
    out_free(&call->response);
    out_init(&call->response, &call->memory.mem);
    /* A block must go back to the memory that it came from. */
    if (mem_used(&call->memory.mem) > 0) return true;
    struct mem *node = server->memory.parent;
    uint64_t used_bytes = mem_used(node);
    uint64_t spare_bytes = (MAX(node->limit_bytes, used_bytes) - used_bytes) / 8 * 7;
    if (spare_bytes > server->memory.mem.limit_bytes)
        memory_share(&call->memory, node, MIN(spare_bytes, REGISTRY_CALL_BYTES));
    return true;
}

void registry_return_memory(struct registry_call *call)
{
    if (call->server->borrower != call) return;
    call->server->borrower = NULL;
    platform_semaphore_post(&call->server->slots[SLOTS_BORROWER]);
}

bool registry_again(struct registry_call *call)
{
    call->again = true;
    return false;
}

/* ---- parameters ------------------------------------------------------------------------------ */

struct view registry_parameter(const struct registry_call *call, const char *name)
{
    for (uint32_t i = 0; i < call->parameter_count; i++)
        if (view_is(call->parameters[i].name, name)) return call->parameters[i].value;
    return VIEW_NULL;
}

bool registry_flag(const struct registry_call *call, const char *name)
{
    return view_is_ignoring_case(registry_parameter(call, name), "true");
}

/* A negative number leaves `*out` as it is. */
static bool count_parameter(struct registry_call *call, const char *name, int64_t *out)
{
    struct view text = registry_parameter(call, name);
    if (text.size == 0) return true;
    bool negative = view_skip(&text, "-");
    int64_t number = decimal_parse(text, INT32_MAX);
    if (number < 0)
        return registry_fail(call, REGISTRY_E_BAD_REQUEST, "%s must be a 32-bit integer", name);
    if (!negative) *out = number;
    return true;
}

bool registry_page(struct registry_call *call, uint32_t count, struct registry_page *out)
{
    int64_t offset = 0;
    int64_t limit = 0;
    if (!count_parameter(call, "offset", &offset) || !count_parameter(call, "limit", &limit))
        return false;
    out->from = (uint32_t)MIN(offset, count);
    out->to = limit == 0 ? count : (uint32_t)MIN(offset + limit, count);
    return true;
}

bool registry_version_argument(struct registry_call *call, int32_t *out)
{
    *out = REGISTRY_LATEST;
    if (view_is_ignoring_case(call->argument, "latest") || view_is(call->argument, "-1"))
        return true;
    *out = (int32_t)decimal_parse(call->argument, INT32_MAX);
    return *out > 0 ||
           registry_fail(call, REGISTRY_E_INVALID_VERSION,
                         "The version '%.*s' is not valid; use a number from 1 up, or \"latest\"",
                         VIEW_ARG(call->argument));
}

/* ---- the store ------------------------------------------------------------------------------- */

struct submission {
    struct registry_task task;
    struct registry_operation operation;
};

static void operation_done(struct registry_operation *operation)
{
    registry_task_done(&container_of(operation, struct submission, operation)->task);
}

static void submit(struct node *first, struct registry_task *task)
{
    registry_store_submit(first->process->registry,
                          &container_of(task, struct submission, task)->operation);
}

static struct registry_decision run(struct registry_call *call,
                                    const struct registry_command *command,
                                    bool may_be_stale)
{
    int64_t left_ms = MAX(call->deadline_ms - clock_now_ms(), 1);
    struct submission submission = {
        .task.run = submit,
        .operation = {.command = command,
                      .arena = &call->scratch,
                      .timeout_ms = (int32_t)(may_be_stale ? STALE_AFTER_MS : left_ms),
                      .fail_fast = may_be_stale,
                      .done = operation_done}
    };
    assert(call->image == NULL);
    registry_release_slot(call);
    if (registry_task_run(call->server, &submission.task)) return submission.operation.result;
    return (struct registry_decision){.verdict = REGISTRY_REFUSED,
                                      .error = REGISTRY_E_STORE,
                                      .message = VIEW("The node is stopping; use another one")};
}

bool registry_sync(struct registry_call *call)
{
    struct registry_decision result = run(call, NULL, false);
    return result.verdict == REGISTRY_DONE ||
           registry_fail(call, result.error, "%.*s", VIEW_ARG(result.message));
}

enum registry_error registry_try_sync(struct registry_call *call)
{
    return run(call, NULL, true).error;
}

bool registry_execute(struct registry_call *call,
                      const struct registry_command *command,
                      struct registry_decision *out)
{
    assert(!call->stale);
    if (call->scratch.failed) return registry_fail_memory(call);
    *out = run(call, command, false);
    if (out->verdict == REGISTRY_STALE) return registry_again(call);
    call->executed = true;
    if (out->verdict == REGISTRY_DONE) call->changed_version = out->version;
    return out->verdict == REGISTRY_DONE ||
           registry_fail(call, out->error, "%.*s", VIEW_ARG(out->message));
}

bool registry_lock(struct registry_call *call)
{
    assert(call->image == NULL);
    call->image = registry_store_lock(call->server->process->registry);
    return call->image != NULL || registry_again(call);
}

void registry_unlock(struct registry_call *call)
{
    if (call->image != NULL) registry_store_unlock(call->server->process->registry);
    call->image = NULL;
}

/* ---- slots ----------------------------------------------------------------------------------- */

bool registry_take_slot(struct registry_call *call, enum registry_slots kind)
{
    assert(call->image == NULL);
    if (call->slot != NULL) return true;
    if (!platform_semaphore_wait(&call->server->slots[kind], call->deadline_ms))
        return registry_fail(call, REGISTRY_E_TIMEOUT, "The registry is busy; try again");
    call->slot = &call->server->slots[kind];
    return true;
}

bool registry_take_parse_slot(struct registry_call *call, size_t text_bytes)
{
    bool large = text_bytes > REGISTRY_SMALL_BYTES;
    if (clock_now_ms() >= call->deadline_ms)
        return registry_fail(call, REGISTRY_E_TIMEOUT,
                             "The subject's versions take too long to check; try again");
    if (large && call->slot == &call->server->slots[SLOTS_SMALL]) registry_release_slot(call);
    return registry_take_slot(call, large ? SLOTS_LARGE : SLOTS_SMALL);
}

void registry_release_slot(struct registry_call *call)
{
    if (call->slot != NULL) platform_semaphore_post(call->slot);
    call->slot = NULL;
}
