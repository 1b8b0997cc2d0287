/* fiber.h - runs blocking code in the simulator's thread, on a stack of its own.
 *
 * A fiber waits on one simulated `struct io` at a time, and goes on when sim_step() gives that
 * handle a turn. So the seed alone decides the order in which fibers and nodes run. */
#pragma once

#include "io/sim/sim.h"

#if defined(__SANITIZE_ADDRESS__)
#define FIBER_SANITIZED
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define FIBER_SANITIZED
#endif
#endif

enum fiber_state { FIBER_ENDED, FIBER_WAITING, FIBER_RUNNING };

/* Zeroed, it has ended. */
struct fiber {
    enum fiber_state state;
    struct io *awaited; /* NULL unless it is waiting. */
    void (*run)(struct fiber *fiber);
    struct fiber_stack *stack;
};

/* A new handle on the machine, which gets turns only while a fiber waits on it. */
struct io *fiber_io_new(struct sim_node *machine);

/* `run` begins at the next turn of `io`. */
void fiber_start(struct fiber *fiber, struct io *io, void (*run)(struct fiber *fiber));

/* For the driver, at a turn of `awaited`. Returns when the fiber waits again or has ended. */
void fiber_resume(struct fiber *fiber);

/* For the fiber: an io_turn() that blocks. Some time always passes, and it may return early. */
uint32_t fiber_turn(struct fiber *fiber, struct io *io, int64_t until_ms);

/* Ends a fiber that is not running, without unwinding its stack. */
void fiber_end(struct fiber *fiber);
