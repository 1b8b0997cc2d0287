/* controller_watch.c - one log line for each change in a broker's life, with its reason, as it is
 * committed; and the words for both. Also counts unclean leader elections. */
#include <stdio.h>

#include "broker/controller/controller_inside.h"
#include "broker/controller/probes.h"
#include "gen/problems.h"

static const char *const reason_words[] = {
    [CLUSTER_REASON_NONE] = "unchanged since the controller started",
    [CLUSTER_REASON_REGISTERED] = "a new incarnation registered",
    [CLUSTER_REASON_CAUGHT_UP] = "it has caught up",
    [CLUSTER_REASON_SESSION] = "its heartbeat session timed out",
    [CLUSTER_REASON_WANTED_FENCE] = "it requested fencing",
    [CLUSTER_REASON_SHUTDOWN] = "its controlled shutdown completed",
};

const struct image *controller_image(const struct node *node, int64_t *end)
{
    *end = controller_log_end(controller_of(node));
    return cluster_image(controller_of(node)->cluster);
}

bool controller_broker(const struct node *node, int32_t id, struct cluster_broker_view *out)
{
    return cluster_broker(controller_of(node)->cluster, id, out);
}

const char *controller_reason(const struct cluster_broker_view *view)
{
    return reason_words[view->reason];
}

/* The session of who is fenced for silence, in words; else empty. */
static void silence_words(const struct controller *c,
                          const struct cluster_broker_view *view,
                          char *out,
                          size_t size)
{
    out[0] = '\0';
    if (view->reason != CLUSTER_REASON_SESSION || view->beat_count == 0) return;
    int64_t last_ms = view->beats[view->beat_count - 1].at_ms;
    (void)snprintf(out, size, " (last heartbeat %.1f s ago)",
                   (double)(io_now_ms(c->node->io) - last_ms) / 1000.0);
}

static void say_fenced(struct controller *c,
                       const struct image_node *now,
                       const struct cluster_broker_view *view)
{
    /* The broker's next request came before the fencing was committed, and replaced its reason. */
    if (view->reason == CLUSTER_REASON_CAUGHT_UP || view->reason == CLUSTER_REASON_REGISTERED) {
        say(c->node->say, SAY_INFO, SAY_IN_CONTROLLER, "broker %d is fenced, and is already back",
            now->id);
        return;
    }
    char silence[64];
    const char *evidence = probes_evidence(c->node, now->id);
    silence_words(c, view, silence, sizeof(silence));
    say(c->node->say, view->reason == CLUSTER_REASON_SESSION ? SAY_WARN : SAY_INFO,
        SAY_IN_CONTROLLER, "broker %d is fenced: %s%s; %u partitions changed%s", now->id,
        evidence != NULL ? evidence : reason_words[view->reason], silence, view->moved,
        view->reason == CLUSTER_REASON_SESSION ? SEE_BROKER_DOWN : "");
}

static void say_changed(struct controller *c,
                        const struct image_node *before,
                        const struct image_node *now)
{
    const struct say *to = c->node->say;
    struct cluster_broker_view view = {0};
    (void)cluster_broker(c->cluster, now->id, &view);
    if (before == NULL || before->epoch != now->epoch) {
        if (suspicion_view(c->cluster, now->id).evidence == EVIDENCE_RESTARTED && before != NULL &&
            !before->fenced)
            say(to, SAY_WARN, SAY_IN_CONTROLLER, "broker %d is fenced: %s; %u partitions changed",
                now->id, probes_evidence(c->node, now->id), view.moved);
        say(to, SAY_INFO, SAY_IN_CONTROLLER,
            "broker %d registered with epoch %lld, fenced until it reaches metadata offset %lld",
            now->id, (long long)now->epoch, (long long)now->register_offset);
    } else if (before->fenced && !now->fenced) {
        say(to, SAY_INFO, SAY_IN_CONTROLLER,
            "broker %d is unfenced at metadata offset %lld; leaders elected for %u partitions",
            now->id, (long long)view.metadata_offset, view.moved);
    } else if (!before->fenced && now->fenced) {
        say_fenced(c, now, &view);
    } else if (!before->in_controlled_shutdown && now->in_controlled_shutdown) {
        say(to, SAY_INFO, SAY_IN_CONTROLLER,
            "broker %d is in controlled shutdown: %u partitions changed; waiting for the other "
            "brokers to apply the changes",
            now->id, view.moved);
    } else if (before->directory_count > now->directory_count) {
        say(to, SAY_WARN, SAY_IN_CONTROLLER,
            "broker %d has an offline log directory: %u of %u remain online" SEE_LOG_DIRECTORY_OFFLINE,
            now->id, now->directory_count, before->directory_count);
    }
}

/* As in Kafka, an election is unclean if it marks the partition as recovering. */
static bool is_unclean_election(const struct image_change *change)
{
    const struct image_partition *before = (const struct image_partition *)change->before;
    const struct image_partition *now = (const struct image_partition *)change->now;
    return before != NULL && now != NULL && before->recovery == IMAGE_RECOVERED &&
           now->recovery == IMAGE_RECOVERING;
}

uint64_t controller_unclean_elections(const struct node *node)
{
    return controller_of(node)->unclean_elections;
}

void controller_follow(struct node *node, const struct image_change *change)
{
    if (change->kind != IMAGE_BROKER && change->kind != IMAGE_PARTITION) return;
    if (node->index != 0 || !controller_active(node)) return;
    struct controller *c = controller_of(node);
    if (change->kind == IMAGE_PARTITION) {
        c->unclean_elections += is_unclean_election(change);
        return;
    }
    const struct image_node *before = (const struct image_node *)change->before;
    const struct image_node *now = (const struct image_node *)change->now;
    int32_t id = now != NULL ? now->id : before->id;
    if (id == node->options.node_id && !node->options.controller_only) return; /* Itself. */
    if (now == NULL)
        say(node->say, SAY_INFO, SAY_IN_CONTROLLER, "broker %d is unregistered", id);
    else
        say_changed(c, before, now);
}
