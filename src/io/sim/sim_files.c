/* sim_files.c - see sim_files.h. */
#include "io/sim/sim_files.h"

#include <stdio.h>

#include "io/sim/sim_inside.h"

#define PATH_BYTES 1024U

struct view sim_bytes_view(const struct sim_bytes *bytes)
{
    return bytes->size == 0 ? VIEW("") : view_of(bytes->data, (uint32_t)bytes->size);
}

struct walk {
    void (*each)(void *context, const struct sim_entry *entry);
    void *context;
    char path[PATH_BYTES];
};

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the directories. */
static void walk_below(struct walk *walk, const struct sim_inode *directory, size_t path_size)
{
    for (uint32_t i = 0; i < directory->names.count; i++) {
        const struct sim_name *name = &directory->names.at[i];
        size_t size = strlen(name->text);
        assert(path_size + size + 2 <= PATH_BYTES);
        walk->path[path_size] = '/';
        memcpy(walk->path + path_size + 1, name->text, size + 1);
        struct sim_entry entry = {walk->path, name->inode->directory,
                                  sim_bytes_view(&name->inode->now),
                                  sim_bytes_view(&name->inode->stable)};
        walk->each(walk->context, &entry);
        if (entry.is_directory) walk_below(walk, name->inode, path_size + 1 + size);
    }
}

void sim_files_walk(struct sim_node *node,
                    const char *directory,
                    void (*each)(void *context, const struct sim_entry *entry),
                    void *context)
{
    struct sim_place place;
    if (sim_disk_find(node->disk, directory, &place) != 0 || place.inode == NULL) return;
    struct walk walk = {.each = each, .context = context};
    walk_below(&walk, place.inode, (size_t)snprintf(walk.path, PATH_BYTES, "%s", directory));
}

bool sim_files_exist(struct sim_node *node, const char *path)
{
    struct sim_place place;
    return sim_disk_find(node->disk, path, &place) == 0 && place.inode != NULL;
}

static struct sim_spot spot_of(struct sim_place *place)
{
    return (struct sim_spot){place->directory, place->name};
}

void sim_files_put(struct sim_node *node, const struct sim_entry *entry)
{
    if (entry->is_directory && sim_files_exist(node, entry->path)) return;
    (void)sim_files_remove(node, entry->path);
    struct sim_place place;
    int error = sim_disk_find(node->disk, entry->path, &place);
    assert(error == 0);
    struct sim_inode *inode = sim_inode_new(node->disk, entry->is_directory);
    inode->modified_wall_ms = sim_node_wall_ms(node);
    sim_names_change(node->disk, (struct sim_spot){0}, spot_of(&place), inode);
    sim_names_sync(place.directory);
    if (entry->is_directory || entry->content.size == 0) return;
    error = sim_inode_write(inode, 0, entry->content.data, entry->content.size);
    assert(error == 0);
    sim_inode_sync(inode, UINT64_MAX);
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the directories. */
static void remove_place(struct sim_disk *disk, struct sim_place *place)
{
    while (place->inode->names.count > 0) {
        const struct sim_name *name = &place->inode->names.at[0];
        struct sim_place inner = {.directory = place->inode, .inode = name->inode};
        (void)snprintf(inner.name, sizeof(inner.name), "%s", name->text);
        remove_place(disk, &inner);
    }
    sim_names_change(disk, spot_of(place), (struct sim_spot){0}, place->inode);
    sim_names_sync(place->directory);
}

bool sim_files_remove(struct sim_node *node, const char *path)
{
    struct sim_place place;
    if (sim_disk_find(node->disk, path, &place) != 0 || place.inode == NULL) return false;
    remove_place(node->disk, &place);
    return true;
}

bool sim_files_move(struct sim_node *node, const char *from, const char *to)
{
    struct sim_place old, new;
    if (sim_disk_find(node->disk, from, &old) != 0 || old.inode == NULL) return false;
    int error = sim_disk_find(node->disk, to, &new);
    assert(error == 0);
    if (new.inode != NULL) return false;
    sim_names_change(node->disk, spot_of(&old), spot_of(&new), old.inode);
    sim_names_sync(new.directory);
    return true;
}

/* ---- destructive calls ----------------------------------------------------------------------- */

void sim_watch_removals(struct sim_world *world, const struct sim_removal_watch *watch)
{
    world->removal_watch = *watch;
}

bool sim_removal_begin(const struct sim_removal *removal)
{
    const struct sim_removal_watch *watch = &removal->node->world->removal_watch;
    return watch->before != NULL && removal->from < removal->to &&
           watch->before(watch->context, removal);
}

void sim_removal_end(const struct sim_removal *removal)
{
    const struct sim_removal_watch *watch = &removal->node->world->removal_watch;
    watch->after(watch->context, removal);
}
