/* sim_object.c - see sim_object.h.
 *
 * A call lives on the host's heap, because a write outlives its cancellation and the crash of its
 * node. It is freed once it has no event scheduled and no completion queued. As in sim_op.c, a
 * borrowed buffer must stay untouched until the completion. */
#include "io/sim/sim_object.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "io/object_backend.h"
#include "io/sim/sim_inside.h"

#define GARBAGE      0xdb
#define LATE_MAX_US  5000000u
#define STALL_MAX_US 10000000u
#define PAGE_ENTRIES 7u /* Small, so that callers have to continue a listing. */

struct object {
    char *key;
    uint8_t *bytes;
    size_t size;
    int64_t modified_wall_ms;
};

struct bucket {
    struct object *items; /* Sorted by key. */
    uint32_t count, capacity;
};

struct sim_objects {
    struct bucket shared;
    struct bucket mount_points[SIM_NODES_MAX]; /* What a node finds while it lacks the store. */
    struct list calls, uploads;
    struct sim_object_faults faults;
    struct sim_object_counts counts;
    uint64_t cut_off, unmounted; /* A bit for each node. */
};

struct upload {
    struct io_object_upload base;
    struct list link;
    struct sim_shard *shard;
    char *key;
    uint8_t *bytes; /* Of the parts so far. */
    size_t size;
    bool busy, failed;
};

struct io_object_call {
    struct list link;
    struct sim_node *node;
    struct sim_shard *shard; /* NULL once its process has ended. */
    struct io_object_store *store;
    struct bucket *bucket;
    struct io_object_op *op; /* NULL: nobody waits any more. */
    struct io_object_request request;
    struct io_op completion;
    char *key, *after;
    uint8_t *bytes; /* All of the object to write, or what was read. */
    size_t size;
    struct io_object_entry entries[PAGE_ENTRIES]; /* The keys are owned. */
    int64_t result;
    uint64_t object_bytes;
    const char *error;
    bool more, scheduled, hung, late, completed, queued;
};

/* ---- contents -------------------------------------------------------------------------------- */

static struct sim_objects *objects_of(struct sim_world *world)
{
    if (world->objects == NULL) {
        world->objects = sim_heap(sizeof(*world->objects));
        list_init(&world->objects->calls);
        list_init(&world->objects->uploads);
    }
    return world->objects;
}

static uint32_t lower_bound(const struct bucket *objects, const char *key)
{
    uint32_t low = 0, high = objects->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (strcmp(objects->items[middle].key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct object *find(const struct bucket *objects, const char *key)
{
    uint32_t at = lower_bound(objects, key);
    bool found = at < objects->count && strcmp(objects->items[at].key, key) == 0;
    return found ? &objects->items[at] : NULL;
}

/* Appends to a block of the host's heap, which is never NULL afterwards. */
static void append(uint8_t **block, size_t *size, const void *bytes, size_t more)
{
    *block = sim_heap_grow(*block, *size + more + 1);
    if (more > 0) memcpy(*block + *size, bytes, more);
    *size += more;
}

struct view sim_object_peek(struct sim_world *world, const char *key)
{
    const struct object *object = find(&objects_of(world)->shared, key);
    return object == NULL ? VIEW_NULL : view_of(object->bytes, (uint32_t)object->size);
}

static bool bucket_remove(struct bucket *objects, const char *key)
{
    struct object *object = find(objects, key);
    if (object == NULL) return false;
    free(object->key);
    free(object->bytes);
    size_t following = (size_t)(objects->items + --objects->count - object);
    memmove(object, object + 1, following * sizeof(*object));
    return true;
}

bool sim_object_remove(struct sim_world *world, const char *key)
{
    return bucket_remove(&objects_of(world)->shared, key);
}

static void bucket_write(struct bucket *objects, const char *key, struct view bytes)
{
    struct object object = {.key = sim_heap_text(key)}; /* Both may point into the old object. */
    append(&object.bytes, &object.size, bytes.data, bytes.size);
    (void)bucket_remove(objects, object.key);
    if (objects->count == objects->capacity) {
        objects->capacity = MAX(64u, objects->capacity * 2);
        objects->items = sim_heap_grow(objects->items, objects->capacity * sizeof(object));
    }
    uint32_t at = lower_bound(objects, object.key);
    memmove(&objects->items[at + 1], &objects->items[at], (objects->count++ - at) * sizeof(object));
    objects->items[at] = object;
}

static void bucket_free(struct bucket *objects)
{
    for (uint32_t i = 0; i < objects->count; i++) {
        free(objects->items[i].key);
        free(objects->items[i].bytes);
    }
    free(objects->items);
}

void sim_object_write(struct sim_world *world, const char *key, struct view bytes)
{
    bucket_write(&objects_of(world)->shared, key, bytes);
}

uint32_t sim_object_count(struct sim_world *world)
{
    return objects_of(world)->shared.count;
}

const char *sim_object_key(struct sim_world *world, uint32_t index)
{
    assert(index < sim_object_count(world));
    return world->objects->shared.items[index].key;
}

struct sim_object_counts sim_object_counts(struct sim_world *world)
{
    return objects_of(world)->counts;
}

/* ---- completion ------------------------------------------------------------------------------ */

static struct upload *upload_of(struct io_object_upload *base)
{
    return container_of(base, struct upload, base);
}

static void call_release(struct io_object_call *call)
{
    if (call->scheduled || call->queued || call->op != NULL) return;
    for (uint32_t i = 0; i < PAGE_ENTRIES; i++)
        free((void *)(uintptr_t)call->entries[i].key);
    list_remove(&call->link);
    free(call->key);
    free(call->after);
    free(call->bytes);
    free(call);
}

static void return_buffer(const struct io_object_call *call)
{
    const struct io_object_request *request = &call->request;
    if (request->kind == IO_OBJECT_PUT && request->size > 0)
        assert(memcmp(request->bytes, call->bytes + call->size - request->size, request->size) ==
               0);
    if (request->kind != IO_OBJECT_GET) return;
    const uint8_t *out = request->out;
    assert(out[0] == GARBAGE && memcmp(out, out + 1, request->size - 1) == 0);
    if (call->result > 0) memcpy(request->out, call->bytes, (size_t)call->result);
}

static void deliver(struct io_op *completion)
{
    struct io_object_call *call = container_of(completion, struct io_object_call, completion);
    struct io_object_op *op = call->op;
    call->op = NULL;
    if (op != NULL) {
        return_buffer(call);
        if (call->request.upload != NULL) {
            upload_of(call->request.upload)->busy = false;
            upload_of(call->request.upload)->failed = call->result < 0;
        }
        op->in_flight = false;
        op->result = call->result;
        op->object_bytes = call->object_bytes;
        op->entries = call->entries;
        op->more = call->more;
        (void)snprintf(op->error, sizeof(op->error), "%s", call->error);
        op->done(op);
    }
    call->queued = false;
    call_release(call);
}

static void complete(struct io_object_call *call, int64_t result, const char *error)
{
    if (call->op == NULL || call->completed || call->node->crashed) return;
    call->completed = call->queued = true;
    call->result = result;
    call->error = error;
    call->node->world->objects->counts.failures += result < 0;
    call->completion.done = deliver;
    sim_op_complete(call->shard, &call->completion);
}

/* ---- effect ---------------------------------------------------------------------------------- */

static bool strikes(struct sim_node *node, uint32_t per_million)
{
    return per_million > 0 && sim_draw_below(node, SIM_SITE_OBJECT, 1000000) < per_million;
}

static int64_t run_get(struct sim_objects *objects, struct io_object_call *call)
{
    const struct object *object = find(call->bucket, call->key);
    if (object == NULL) return -ENOENT;
    size_t from = MIN(call->request.offset, object->size);
    append(&call->bytes, &call->size, object->bytes + from,
           MIN(call->request.size, object->size - from));
    call->object_bytes = object->size;
    objects->counts.get_bytes += call->size;
    if (call->size > 0 && strikes(call->node, objects->faults.corrupt_per_million)) {
        uint64_t bit = sim_draw_below(call->node, SIM_SITE_OBJECT, call->size * 8);
        call->bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    return (int64_t)call->size;
}

static int64_t run_list(struct io_object_call *call)
{
    const struct bucket *objects = call->bucket;
    uint32_t at = MAX(lower_bound(objects, call->key), lower_bound(objects, call->after));
    uint32_t count = 0;
    for (; at < objects->count && !call->more; at++) {
        const struct object *object = &objects->items[at];
        if (strncmp(object->key, call->key, strlen(call->key)) != 0) break;
        if (strcmp(object->key, call->after) == 0) continue;
        call->more = count == PAGE_ENTRIES;
        if (!call->more)
            call->entries[count++] = (struct io_object_entry){
                sim_heap_text(object->key), object->size, object->modified_wall_ms};
    }
    return count;
}

/* A deletion, or the last part of a write. */
static void run_change(struct io_object_call *call)
{
    bool deletes = call->request.kind == IO_OBJECT_DELETE;
    const struct object *old = find(call->bucket, call->key);
    struct sim_removal removal = {.kind = deletes ? SIM_REMOVAL_OBJECT_DELETE
                                                  : SIM_REMOVAL_OBJECT_OVERWRITE,
                                  .node = call->node,
                                  .name = call->key};
    if (old != NULL) removal.content = view_of(old->bytes, (uint32_t)old->size);
    removal.to = removal.content.size;
    bool watched = sim_removal_begin(&removal);
    if (deletes) {
        (void)bucket_remove(call->bucket, call->key);
    } else {
        bucket_write(call->bucket, call->key, view_of(call->bytes, (uint32_t)call->size));
        find(call->bucket, call->key)->modified_wall_ms = sim_node_wall_ms(call->node);
    }
    if (watched) sim_removal_end(&removal);
}

static int64_t run(struct io_object_call *call)
{
    static const char *const names[] = {"object-get", "object-put", "object-delete", "object-list"};
    struct sim_world *world = call->node->world;
    int64_t result = 0;
    switch (call->request.kind) {
    case IO_OBJECT_GET: result = run_get(world->objects, call); break;
    case IO_OBJECT_LIST: result = run_list(call); break;
    case IO_OBJECT_DELETE: run_change(call); break;
    case IO_OBJECT_PUT:
        if (call->request.last) run_change(call);
        break;
    }
    sim_note(call->node, &(struct sim_trace){.kind = names[call->request.kind],
                                             .name = call->key,
                                             .offset = call->request.offset,
                                             .size = call->size,
                                             .result = result});
    return result;
}

static void schedule(struct io_object_call *call, int64_t delay_us)
{
    struct sim_world *world = call->node->world;
    call->scheduled = true;
    sim_schedule(world, world->now_us + delay_us,
                 (struct sim_event){.kind = SIM_EVENT_OBJECT, .object_call = call});
}

static void arrive(struct sim_objects *objects, struct io_object_call *call)
{
    const struct sim_object_faults *faults = &objects->faults;
    struct sim_node *node = call->node;
    bool writes = call->request.kind == IO_OBJECT_PUT || call->request.kind == IO_OBJECT_DELETE;
    if (faults->hangs) {
        call->hung = true;
    } else if ((objects->cut_off >> node->id & 1) != 0) {
        complete(call, -ETIMEDOUT, "the store is unreachable");
    } else if (faults->error != 0) {
        complete(call, faults->error, "the store is down");
    } else if (strikes(node, faults->fail_per_million)) {
        complete(call, -EIO, "the request failed");
    } else if (writes && strikes(node, faults->late_per_million)) {
        complete(call, -ETIMEDOUT, "the request timed out");
        call->late = true;
        schedule(call, (int64_t)sim_draw_below(node, SIM_SITE_OBJECT, LATE_MAX_US));
    } else {
        int64_t result = run(call);
        if (writes && strikes(node, faults->lost_per_million))
            complete(call, -EIO, "the response was lost");
        complete(call, result, result < 0 ? "there is no such object" : "");
    }
}

void sim_object_due(struct io_object_call *call)
{
    call->scheduled = false;
    if (call->late)
        (void)run(call);
    else
        arrive(call->node->world->objects, call);
    call_release(call);
}

static void start(const struct sim_object_faults *faults, struct io_object_call *call)
{
    struct sim_range range =
        faults->delay.max_us > 0 ? faults->delay : (struct sim_range){200, 20000};
    int64_t delay_us = sim_draw_delay(call->node, SIM_SITE_OBJECT, &range);
    if (strikes(call->node, faults->stall_per_million))
        delay_us += (int64_t)sim_draw_below(call->node, SIM_SITE_OBJECT, STALL_MAX_US);
    call->hung = false;
    schedule(call, delay_us);
}

void sim_object_set_faults(struct sim_world *world, const struct sim_object_faults *faults)
{
    struct sim_objects *objects = objects_of(world);
    objects->faults = faults == NULL ? (struct sim_object_faults){0} : *faults;
    if (objects->faults.hangs) return;
    list_foreach (at, &objects->calls) {
        struct io_object_call *call = container_of(at, struct io_object_call, link);
        if (call->hung) start(&objects->faults, call);
    }
}

void sim_object_link(struct sim_node *node, bool up)
{
    struct sim_objects *objects = objects_of(node->world);
    uint64_t bit = (uint64_t)1 << node->id;
    objects->cut_off = up ? objects->cut_off & ~bit : objects->cut_off | bit;
}

void sim_object_mount(struct sim_node *node, bool mounted)
{
    struct sim_objects *objects = objects_of(node->world);
    uint64_t bit = (uint64_t)1 << node->id;
    objects->unmounted = mounted ? objects->unmounted & ~bit : objects->unmounted | bit;
}

void sim_object_walk_mount_point(struct sim_node *node,
                                 void (*visit)(void *context, const char *key, struct view bytes),
                                 void *context)
{
    const struct sim_objects *objects = objects_of(node->world);
    const struct bucket *bucket = &objects->mount_points[node->id];
    if ((objects->unmounted >> node->id & 1) == 0) return;
    for (uint32_t i = 0; i < bucket->count; i++) {
        const struct object *object = &bucket->items[i];
        visit(context, object->key, view_of(object->bytes, (uint32_t)object->size));
    }
}

/* ---- the methods ----------------------------------------------------------------------------- */

static void borrow_bytes(struct io_object_call *call)
{
    const struct io_object_request *request = &call->request;
    if (request->upload != NULL) {
        struct upload *upload = upload_of(request->upload);
        assert(!upload->busy && !upload->failed);
        upload->busy = true;
        if (request->last)
            append(&call->bytes, &call->size, upload->bytes, upload->size);
        else
            append(&upload->bytes, &upload->size, request->bytes, request->size);
    }
    append(&call->bytes, &call->size, request->bytes, request->size);
}

static void submit(struct io_object_store *store,
                   struct io_object_op *op,
                   const struct io_object_request *request)
{
    struct sim_shard *shard = sim_shard_of(store->io);
    struct sim_objects *objects = shard->node->world->objects;
    struct io_object_call *call = sim_heap(sizeof(*call));
    *call = (struct io_object_call){
        .node = shard->node, .shard = shard, .store = store, .op = op, .request = *request};
    bool mounted = (objects->unmounted >> shard->node->id & 1) == 0;
    call->bucket = mounted ? &objects->shared : &objects->mount_points[shard->node->id];
    call->key =
        sim_heap_text(request->upload == NULL ? request->key : upload_of(request->upload)->key);
    list_append(&objects->calls, &call->link);
    op->call = call;
    switch (request->kind) {
    case IO_OBJECT_GET:
        objects->counts.gets++;
        memset(request->out, GARBAGE, request->size);
        break;
    case IO_OBJECT_PUT:
        objects->counts.puts++;
        objects->counts.put_bytes += request->size;
        borrow_bytes(call);
        break;
    case IO_OBJECT_DELETE: objects->counts.deletes++; break;
    case IO_OBJECT_LIST:
        objects->counts.lists++;
        call->after = sim_heap_text(request->after);
        break;
    }
    const char *error = io_object_key_error(call->key, request->kind == IO_OBJECT_LIST);
    if (error != NULL)
        complete(call, -EINVAL, error);
    else if (!shard->node->crashed)
        start(&objects->faults, call);
}

static void cancel(struct io_object_store *store, struct io_object_op *op)
{
    op->call->hung = false;
    complete(op->call, -ECANCELED, "the request was cancelled");
}

static struct io_object_upload *upload_new(struct io_object_store *store, const char *key)
{
    struct upload *upload = sim_heap(sizeof(*upload));
    upload->base.store = store;
    upload->shard = sim_shard_of(store->io);
    upload->key = sim_heap_text(key);
    list_append(&upload->shard->node->world->objects->uploads, &upload->link);
    return &upload->base;
}

static void upload_drop(struct upload *upload)
{
    list_remove(&upload->link);
    free(upload->key);
    free(upload->bytes);
    free(upload);
}

static void upload_free(struct io_object_upload *base)
{
    assert(!upload_of(base)->busy);
    upload_drop(upload_of(base));
}

/* Forgets who waits: for one store, or if that is NULL, for a shard whose process has ended. */
static void abandon(struct sim_shard *shard, const struct io_object_store *store)
{
    struct sim_objects *objects = shard->node->world->objects;
    list_foreach (at, &objects->calls) {
        struct io_object_call *call = container_of(at, struct io_object_call, link);
        if (call->shard != shard || (store != NULL && call->store != store)) continue;
        if (store == NULL) {
            call->shard = NULL;
            call->queued = false;
        } else if (call->op != NULL) {
            call->op->in_flight = false;
        }
        call->op = NULL;
        call->hung = false;
        call_release(call);
    }
    list_foreach (at, &objects->uploads) {
        struct upload *upload = container_of(at, struct upload, link);
        if (upload->shard == shard && (store == NULL || upload->base.store == store))
            upload_drop(upload);
    }
}

static void close_store(struct io_object_store *store)
{
    abandon(sim_shard_of(store->io), store);
    mem_put(store->io->mem, store, sizeof(*store));
}

static const struct io_object_methods methods = {submit, cancel, close_store, upload_new,
                                                 upload_free};

int sim_object_open(struct io *io,
                    const struct io_object_config *config,
                    struct io_object_store **out,
                    char *error)
{
    (void)objects_of(sim_shard_of(io)->node->world);
    *out = mem_get(io->mem, sizeof(**out));
    if (*out == NULL) {
        (void)snprintf(error, IO_OBJECT_ERROR_BYTES, "out of memory");
        return -ENOMEM;
    }
    uint32_t part_bytes = config->part_bytes > 0 ? config->part_bytes : SIM_OBJECT_PART_BYTES;
    **out = (struct io_object_store){.methods = &methods, .io = io, .part_bytes = part_bytes};
    return 0;
}

void sim_object_drop_shard(struct sim_shard *shard)
{
    if (shard->node->world->objects != NULL) abandon(shard, NULL);
}

void sim_object_free_all(struct sim_world *world)
{
    struct sim_objects *objects = world->objects;
    if (objects == NULL) return;
    list_foreach (at, &objects->calls) {
        struct io_object_call *call = container_of(at, struct io_object_call, link);
        call->scheduled = false;
        call_release(call);
    }
    bucket_free(&objects->shared);
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++)
        bucket_free(&objects->mount_points[i]);
    free(objects);
}
