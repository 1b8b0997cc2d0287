/* image_credentials.c - SCRAM credentials, delegation tokens and console sessions of the image. */
#include "core/metadata/image_credentials.h"

#include "core/metadata/image_internal.h"

static const void *find(const struct image *image,
                        enum image_kind kind,
                        struct view key,
                        struct arena *arena)
{
    struct map_node *node = map_find(&image->maps[kind], key);
    if (node == NULL) return NULL;
    struct step_record record;
    struct view bytes = arena_copy(arena, container_of(node, struct image_raw, slot.node)->record);
    return !bytes.null && step_decode(bytes, arena, &record) ? record.value.value : NULL;
}

struct view image_credentials_scram_key(int8_t mechanism, struct view user, struct arena *arena)
{
    uint8_t *key = arena_take(arena, 1 + (size_t)user.size);
    return key == NULL ? VIEW_NULL : image_configs_key(key, mechanism, user);
}

const struct user_scram_credential_record *image_credentials_scram(const struct image *image,
                                                                   int8_t mechanism,
                                                                   struct view user,
                                                                   struct arena *arena)
{
    struct view key = image_credentials_scram_key(mechanism, user, arena);
    return key.null ? NULL : find(image, IMAGE_SCRAM, key, arena);
}

const struct delegation_token_record *image_credentials_token(const struct image *image,
                                                              struct view token_id,
                                                              struct arena *arena)
{
    return find(image, IMAGE_TOKEN, token_id, arena);
}

const struct no_op_record *image_credentials_session(const struct image *image,
                                                     struct uuid id,
                                                     struct arena *arena)
{
    return find(image, IMAGE_SESSION, view_of(&id, sizeof(id)), arena);
}
