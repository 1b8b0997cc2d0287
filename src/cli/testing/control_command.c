/* control_command.c - the table of commands, and those that concern processes. */
#include "cli/testing/control_command.h"

#include "cli/testing/control.h"
#include "sys/clock.h"
#include "text/json_writer.h"
#include "text/nearest.h"

static void change_nodes(struct control_command *command)
{
    uint32_t nodes = control_members(command);
    if (command->cluster->single)
        control_fail(command, "%s needs a server that was started with --nodes, such as --nodes 1",
                     command->name);
    if (control_failed(command)) return;
    const char *error = start_cluster_change(command->cluster, command->name, nodes);
    if (error != NULL) control_fail(command, "%s", error);
}

static void status(struct control_command *command)
{
    struct start_cluster *cluster = command->cluster;
    JSON_PUT(&command->reply, JSON_ARRAY("nodes"));
    for (int i = 0; i < cluster->count; i++) {
        struct start_member *member = &cluster->members[i];
        (void)start_cluster_responds(cluster, member);
        const char *state = member->pid == 0   ? "stopped"
                            : member->paused   ? "paused"
                            : member->starting ? "starting"
                                               : "running";
        JSON_ELEMENT(&command->reply, JSON_INT("node", member->id), JSON_INT("pid", member->pid),
                     JSON_TEXT("state", state));
    }
    JSON_PUT(&command->reply, JSON_END);
}

static void reset(struct control_command *command)
{
    uint64_t id = 0;
    for (struct fault_slot *slot; (slot = fault_rule_next(command->faults, &id)) != NULL;)
        fault_rule_remove(command->faults, slot);
    control_undo_events(command);
    command->cluster->forgotten_sequence = command->faults->last_sequence;
}

#define MATCHERS  "api", "client", "topic", "partition", "group", "transactional_id", "node"
#define KEYS(...) ((const char *const[]){__VA_ARGS__, NULL})

static const char *const add_keys[] = {
    MATCHERS,     "from",          "times",    "skip",        "probability", "seed", "error",
    "disconnect", "lose_response", "delay_ms", "throttle_ms", "apply",       NULL};
static const char *const no_keys[] = {NULL};

static const struct command_type {
    const char *name;
    void (*run)(struct control_command *command);
    const char *const *keys; /* NULL: its words are positional. */
} commands[] = {
    {"add", control_add_rule, add_keys},
    {"rule", control_rule, NULL},
    {"rules", control_rules, no_keys},
    {"remove", control_remove, NULL},
    {"reset", reset, no_keys},
    {"requests", control_requests, KEYS(MATCHERS, "after", "limit")},
    {"expire-member", control_expire_member, KEYS("group", "member", "client")},
    {"rebalance", control_rebalance, KEYS("group")},
    {"move-coordinator", control_move_coordinator, KEYS("group", "transactional_id", "node")},
    {"expire-transaction", control_expire_transaction, KEYS("transactional_id")},
    {"fence", control_fence, NULL},
    {"unfence", control_fence, NULL},
    {"fill-disk", control_disk, NULL},
    {"free-disk", control_disk, NULL},
    {"leader", control_leader, NULL},
    {"status", status, no_keys},
    {"start", change_nodes, NULL},
    {"stop", change_nodes, NULL},
    {"restart", change_nodes, NULL},
    {"kill", change_nodes, NULL},
    {"pause", change_nodes, NULL},
    {"resume", change_nodes, NULL},
};

static const struct command_type *find_command(struct control_command *command)
{
    struct view name = command->name != NULL ? view_of_string(command->name) : VIEW("");
    struct nearest nearest = nearest_to(name);
    char known[320] = "use";
    for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
        if (view_is(name, commands[i].name)) return &commands[i];
        if (name.size > 0) nearest_offer(&nearest, commands[i].name);
        (void)snprintf(known + strlen(known), sizeof(known) - strlen(known), "%s %s",
                       i > 0 ? "," : "", commands[i].name);
    }
    control_fail_unknown(command, "command", name, nearest.best, known);
    return NULL;
}

static void run_line(struct control_command *command, char *line)
{
    control_split(command, line);
    const struct command_type *type = find_command(command);
    if (type == NULL) return;
    if (type->keys != NULL) control_check_keys(command, type->keys);
    for (uint32_t i = 0; type->keys == NULL && i < command->word_count; i++)
        if (command->words[i].key != NULL)
            control_fail(command, "%s takes values without keys, not %.40s=", type->name,
                         command->words[i].key);
    command->cluster->deadline_ms = clock_now_ms() + START_CLUSTER_WAIT_MS;
    if (!control_failed(command)) type->run(command);
}

void control_execute(struct start_cluster *cluster, char *line, struct out *reply)
{
    struct control_command command = {
        .cluster = cluster, .faults = cluster->test->faults, .reply.out = reply};
    JSON_PUT(&command.reply, JSON_OBJECT(NULL), JSON_BOOL("ok", true));
    if (line != NULL)
        run_line(&command, line);
    else
        control_fail(&command, "unknown command: the line has more than %u bytes, or a NUL",
                     CONTROL_LINE_BYTES);
    json_writer_end_line(&command.reply);
    if (reply->failed) control_fail(&command, "not enough memory for the reply");
    if (!control_failed(&command)) return;
    out_free(reply);
    JSON_LINE(reply, JSON_BOOL("ok", false), JSON_TEXT("error", command.error));
}
