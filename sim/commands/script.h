/* script.h - the steps of a drill's script. They block the operator's fiber, and do not return
 * after a violation. */
#pragma once

#include "sim/commands/drill.h"

/* Scaled down like the nodes' timeouts. */
#define SCRIPT_COPY_OPTIONS " --timeout 2 --retry-for 4"

NORETURN void script_abort(struct drill *drill, const char *format, ...) PRINTF(2, 3);

/* Names what the operator waits for next. It is a violation if that takes a simulated minute. */
void script_phase(struct drill *drill, const char *name);

/* One short wait of a loop that waits for a condition. */
void script_pause(struct drill *drill);

static inline uint32_t script_draw(struct drill *drill, uint32_t below)
{
    return chance_below(&drill->admin.chance, below);
}

/* ---- commands -------------------------------------------------------------------------------- */

/* Each member is optional. The functions get `context`. */
struct script_task {
    void *context;
    void (*before_attempt)(void *context);
    void (*after_failure)(void *context);
    /* For a command that fails if nothing is left to do: whether an earlier attempt has done it. */
    bool (*is_done)(void *context);
    bool may_refuse; /* The script has given it a reason to fail. */
    bool may_force;  /* A demotion is repeated with --force if it asks for that. */
};

/* Runs a command, often in a storm, and repeats it until it succeeds. A failure without a recent
 * fault is a violation. Returns its output, which is valid until the next command; or NULL if it
 * has refused. `task` may be NULL. */
const char *script_run(struct drill *drill, const struct script_task *task, const char *format, ...)
    PRINTF(3, 4);

/* Starts a command in the background shell, and returns that. */
struct shell *script_spawn(struct drill *drill, const char *format, ...) PRINTF(2, 3);

/* Waits until the shell's command has ended. */
void script_join(struct drill *drill, struct shell *shell);

/* ---- clusters -------------------------------------------------------------------------------- */

/* These two end a storm. The first also switches the cluster on. See site_is_ready() and
 * inspect_converged(). */
void script_await_ready(struct drill *drill, struct site *site);
void script_await_convergence(struct drill *drill, struct site *site);

/* Waits for site_image(). */
const struct image *script_image(struct drill *drill, const struct site *site);

/* Starts the cluster "prod" with the seed's topics, their backlog and the applications. */
void script_start_production(struct drill *drill);

/* Creates the topic whose first partition is `log`. Deletes it before, if it exists. */
void script_create_topic(struct drill *drill, struct site *site, enum site_log log);

/* Deletes that topic. */
void script_delete_topic(struct drill *drill, struct site *site, enum site_log log);

struct script_config {
    enum image_resource type;
    const char *resource, *name, *value;
};

/* Sends AlterConfigs, which replaces all configs of the resource, to node 1. Returns its error. */
int16_t script_replace_configs(struct drill *drill, struct site *site, struct script_config config);

/* Sets dohle.disk.max.bytes from the node with this index on, and restarts those that run.
 * `size_bytes` is in addition to the ballast, which counts against the limit. */
void script_limit_disks(struct site *site, uint32_t first_index, uint32_t size_bytes);

/* Removes those limits, and waits for the nodes. Their restart excuses failures as a fault does. */
void script_lift_disk_limits(struct drill *drill, struct site *site, uint32_t first_index);
