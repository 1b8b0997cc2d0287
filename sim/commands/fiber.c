/* fiber.c - see fiber.h. */
#include "sim/commands/fiber.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <ucontext.h>

#include "io/sim/sim_inside.h"

#ifdef FIBER_SANITIZED
#include <sanitizer/asan_interface.h>
#include <sanitizer/lsan_interface.h>
#define SANITIZER(call) call
#else
#define SANITIZER(call) ((void)0)
#endif

#define STACK_BYTES (2U << 20)
#define GUARD_BYTES (64U << 10)
#define TURN_US     50

struct side {
    ucontext_t context;
    const void *bottom; /* These three are for AddressSanitizer. */
    size_t size_bytes;
    void *fake_stack;
};

struct fiber_stack {
    struct side own, driver;
    void *memory;
};

static struct fiber *resumed; /* makecontext() cannot pass a pointer. */

/* Not swapcontext(), for which AddressSanitizer prints a warning and forgets the red zones. */
static void switch_to(struct side *from, struct side *to)
{
    volatile bool has_left = false;
    if (getcontext(&from->context) != 0) abort();
    if (!has_left) {
        has_left = true;
        SANITIZER(__sanitizer_start_switch_fiber(&from->fake_stack, to->bottom, to->size_bytes));
        (void)setcontext(&to->context);
        abort();
    }
    SANITIZER(__sanitizer_finish_switch_fiber(from->fake_stack, NULL, NULL));
}

static void enter(void)
{
    struct fiber *fiber = resumed;
    struct side *driver = &fiber->stack->driver;
    SANITIZER(__sanitizer_finish_switch_fiber(NULL, &driver->bottom, &driver->size_bytes));
    fiber->run(fiber);
    fiber->state = FIBER_ENDED;
    switch_to(&fiber->stack->own, driver);
}

static void withhold_turns(struct io *io)
{
    sim_shard_of(io)->paused_until_us = INT64_MAX;
}

struct io *fiber_io_new(struct sim_node *machine)
{
    struct io *io = sim_node_start(machine);
    withhold_turns(io);
    return io;
}

static void await_turn(struct fiber *fiber, struct io *io, int64_t until_ms)
{
    struct sim_shard *shard = sim_shard_of(io);
    const struct sim_node *machine = shard->node;
    shard->paused_until_us = sim_now_us(machine->world) + TURN_US;
    shard->wake_us =
        until_ms > INT32_MAX ? INT64_MAX : (MAX(until_ms, 0) - machine->clock_ms) * 1000;
    shard->ready = shard->ready || sim_streams_pending(shard);
    fiber->awaited = io;
    fiber->state = FIBER_WAITING;
}

static void prepare(struct fiber_stack *stack)
{
    if (getcontext(&stack->own.context) != 0) abort();
    stack->own.bottom = stack->own.context.uc_stack.ss_sp = stack->memory;
    stack->own.size_bytes = stack->own.context.uc_stack.ss_size = STACK_BYTES;
    makecontext(&stack->own.context, enter, 0);
}

void fiber_start(struct fiber *fiber, struct io *io, void (*run)(struct fiber *fiber))
{
    assert(fiber->state == FIBER_ENDED);
    struct fiber_stack *stack = sim_heap(sizeof(*stack));
    stack->memory =
        mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (stack->memory == MAP_FAILED || mprotect(stack->memory, GUARD_BYTES, PROT_NONE) != 0)
        abort();
    prepare(stack);
    *fiber = (struct fiber){.run = run, .stack = stack};
    await_turn(fiber, io, 0);
}

void fiber_resume(struct fiber *fiber)
{
    assert(fiber->state == FIBER_WAITING);
    withhold_turns(fiber->awaited);
    fiber->awaited = NULL;
    fiber->state = FIBER_RUNNING;
    resumed = fiber;
    SANITIZER(__lsan_disable()); /* A killed command cannot free what its libraries allocated. */
    switch_to(&fiber->stack->driver, &fiber->stack->own);
    SANITIZER(__lsan_enable());
    if (fiber->state == FIBER_ENDED) fiber_end(fiber);
}

uint32_t fiber_turn(struct fiber *fiber, struct io *io, int64_t until_ms)
{
    assert(fiber->state == FIBER_RUNNING);
    await_turn(fiber, io, until_ms);
    switch_to(&fiber->stack->own, &fiber->stack->driver);
    return sim_backend.turn(io, INT64_MAX);
}

void fiber_end(struct fiber *fiber)
{
    assert(fiber->state != FIBER_RUNNING);
    if (fiber->awaited != NULL) withhold_turns(fiber->awaited);
    if (fiber->stack != NULL) {
        SANITIZER(__asan_unpoison_memory_region(fiber->stack->memory, STACK_BYTES));
        (void)munmap(fiber->stack->memory, STACK_BYTES);
    }
    free(fiber->stack);
    *fiber = (struct fiber){0};
}
