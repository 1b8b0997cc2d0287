/* reused_id.c - see reused_id.h. */
#include "broker/node/reused_id.h"

#include <errno.h>

#include "broker/raft/raft.h"
#include "broker/replica/directory.h"
#include "core/disk/step_aside.h"
#include "log/format/disk.h"

#define METADATA_LOG QUORUM_TOPIC "-0"
#define MARKER       METADATA_LOG "/dohle-unregistered"

static struct disk_path path_of(const struct node *node, const char *name)
{
    return disk_join(node->options.log_dirs[node->options.metadata_dir], name);
}

int reused_id_mark(struct node *node)
{
    struct io_file *file = NULL;
    int result =
        io_disk_open(node->io, path_of(node, MARKER).text, IO_OPEN_WRITE | IO_OPEN_CREATE, &file);
    if (result == 0) io_disk_close(node->io, file);
    return result;
}

/* The registration removes the broker from every ELR, but an ISR member can lead before that. */
static bool could_lead(const struct node *node, const struct image_partition *state)
{
    return state->counts[IMAGE_REPLICAS] > 1 &&
           (state->leader == IMAGE_NO_LEADER ||
            image_ids_have(image_list(state, IMAGE_ISR), node->options.node_id));
}

static bool endangers_a_partition(const struct node *node, bool report)
{
    struct log_dir_info directory;
    if (node->options.metadata_dir >= logs_dir_count(node->logs)) return false;
    logs_dir_info(node->logs, node->options.metadata_dir, &directory);
    for (const struct image_object *object = NULL;
         (object = image_next(node->image, IMAGE_TOPIC, object)) != NULL;) {
        const struct image_topic *topic = (const struct image_topic *)object;
        for (int32_t i = 0; i < topic->partition_count; i++) {
            struct uuid recorded = directory_recorded(node, topic, i);
            if (!(uuid_equal(recorded, directory.directory_id) ||
                  step_aside_is_from(recorded, directory.directory_id)) ||
                !could_lead(node, image_partition(topic, i)))
                continue;
            if (report)
                say(node->say, SAY_WARN, SAY_IN_NODE,
                    "\"%s\" was formatted again with its former directory id, and has lost partitions such as %.*s-%d. The broker registers when other brokers lead all of them; for those that `dohle cluster health` lists as offline, restore the disk, or accept the loss of the records that only it had with `dohle cluster elect TOPIC PARTITION --unclean`",
                    directory.path, (int)topic->name.size, (const char *)topic->name.data, i);
            return true;
        }
    }
    return false;
}

static int check(struct node *node, bool report)
{
    struct io_stat stat;
    int result = io_disk_stat(node->io, path_of(node, MARKER).text, &stat);
    if (result != 0) return result == -ENOENT ? 0 : result;

    /* Kafka may have run since the format, or only the metadata log was formatted. */
    result = log_dir_has_partitions(node->io, node->options.log_dirs[node->options.metadata_dir]);
    if (result < 0) return result;
    if (result == 0 && endangers_a_partition(node, report)) return REUSED_ID_WAIT;

    result = io_disk_unlink(node->io, path_of(node, MARKER).text);
    return result == 0 ? io_disk_sync_dir(node->io, path_of(node, METADATA_LOG).text) : result;
}

int reused_id_check(struct node *node, bool report)
{
    int result = check(node, report);
    if (result < 0)
        say(node->say, SAY_ERROR, SAY_IN_NODE, "could not check or remove \"%s\": %s",
            path_of(node, MARKER).text, say_errno(result));
    return result;
}
