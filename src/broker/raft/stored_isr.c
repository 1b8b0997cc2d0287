/* stored_isr.c - see stored_isr.h. */
#include "broker/raft/stored_isr.h"

#include "broker/raft/stored_metadata.h"

static void load(struct stored_isr *isr)
{
    const struct node_options *options = isr->options;
    isr->tried = true;
    isr->image = image_new(io_mem(options->io), io_random(options->io, IO_RANDOM_HASH));
    struct stored_metadata stored = {.io = options->io, .image = isr->image};
    isr->loaded =
        isr->image != NULL &&
        stored_metadata_load(&stored, options->log_dirs[options->metadata_dir], true, options->say);
}

const struct image *stored_isr_image(struct stored_isr *isr)
{
    if (!isr->tried) load(isr);
    return isr->loaded ? isr->image : NULL;
}

bool stored_isr_has_other(void *context, struct view topic, int32_t partition)
{
    struct stored_isr *isr = context;
    const struct image *image = stored_isr_image(isr);
    const struct image_topic *known = image != NULL ? image_topic(image, topic) : NULL;
    const struct image_partition *state = known == NULL ? NULL : image_partition(known, partition);
    int32_t id = isr->options->node_id;
    return state != NULL && image_ids_have(image_list(state, IMAGE_REPLICAS), id) &&
           state->counts[IMAGE_ISR] > image_ids_have(image_list(state, IMAGE_ISR), id);
}

void stored_isr_free(struct stored_isr *isr)
{
    if (isr->image != NULL) (void)image_free(isr->image);
    isr->image = NULL;
    isr->loaded = false;
}
