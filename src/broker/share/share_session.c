/* share_session.c - share sessions: the partitions that a member fetches from this broker. A
 * session belongs to the connection that opened it, and ends with it or with its final request. */
#include <stdlib.h>

#include "broker/share/share_inside.h"
#include "core/join.h"
#include "net/connection/connection.h"

/* A session keeps even the partitions that are refused, because its client does not name them
 * again. So all sessions together may take only the node's memory divided by this. */
#define MEMORY_DIVISOR 16u

/* The group id follows `member`; together they are the key. */
struct session {
    struct map_node by_member, by_connection, by_group;
    uint64_t connection_id;
    struct share_keys keys;  /* Owned. */
    int32_t epoch;           /* The next one. */
    struct share_key served; /* See share_session_served(). */
    bool closing;            /* Its final request is in progress. */
    uint64_t member;
    uint8_t group[];
};

int share_key_compare(const void *a, const void *b)
{
    const struct share_key *x = a, *y = b;
    int order = memcmp(&x->topic_id, &y->topic_id, sizeof(x->topic_id));
    return order != 0 ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

void share_sessions_init(struct share_sessions *sessions, struct node *node)
{
    *sessions = (struct share_sessions){.lock = PTHREAD_MUTEX_INITIALIZER,
                                        .seed = io_random(node->io, IO_RANDOM_HASH),
                                        .bytes_max = (uint64_t)broker_memory_bytes(node, true) /
                                                     MEMORY_DIVISOR};
    map_init(&sessions->by_member, node->mem, sessions->seed);
    map_init(&sessions->by_connection, node->mem, sessions->seed);
    map_init(&sessions->groups, node->mem, sessions->seed);
}

static struct share_sessions *lock(const struct node *node)
{
    struct share_sessions *sessions = &share_shard(node->process->peers[0])->sessions;
    pthread_mutex_lock(&sessions->lock);
    return sessions;
}

static void unlock(struct share_sessions *sessions)
{
    if (sessions->by_member.count == 0) {
        map_free(&sessions->by_member);
        map_free(&sessions->by_connection);
        map_free(&sessions->groups);
    }
    pthread_mutex_unlock(&sessions->lock);
}

/* ---- closing --------------------------------------------------------------------------------- */

struct release {
    struct letter letter;
    struct view group; /* Follows the struct. */
    uint64_t member;
    bool last;
};

static void release_received(void *shard, struct letter *letter)
{
    struct release *release = container_of(letter, struct release, letter);
    share_partitions_release(node_of(shard), release->group, release->member, release->last);
    mem_put(node_of(shard)->mem, release, sizeof(*release) + release->group.size);
}

/* Without memory the locks time out. */
static void release_everywhere(struct node *node, struct view group, uint64_t member, bool last)
{
    if (process_closing(node->process)) return;
    share_partitions_release(node, group, member, last);
    for (uint32_t i = 0; i < node->count; i++) {
        struct release *release =
            i == node->index ? NULL : mem_get(node->mem, sizeof(*release) + group.size);
        if (release == NULL) continue;
        release->letter.open = release_received;
        release->group = view_of(memcpy(release + 1, group.data, group.size), group.size);
        release->member = member;
        release->last = last;
        shard_post(node->process->shards[i], &release->letter);
    }
}

static void destroy(struct node *node,
                    struct share_sessions *all,
                    struct session *session,
                    bool release)
{
    struct view group = session->by_group.key;
    struct mem *mem = all->by_member.mem;
    map_remove(&all->by_member, &session->by_member);
    map_remove(&all->by_connection, &session->by_connection);
    map_remove(&all->groups, &session->by_group);
    if (release)
        release_everywhere(node, group, session->member, map_find(&all->groups, group) == NULL);
    size_t keys_bytes = session->keys.count * sizeof(struct share_key);
    all->size_bytes -= keys_bytes + sizeof(*session) + group.size;
    mem_put(mem, session->keys.items, keys_bytes);
    mem_put(mem, session, sizeof(*session) + group.size);
}

static void connection_closed(struct shard *shard, uint64_t id)
{
    struct share_sessions *all = lock(node_of(shard));
    for (struct map_node *found;
         (found = map_find(&all->by_connection, view_of(&id, sizeof(id)))) != NULL;)
        destroy(node_of(shard), all, container_of(found, struct session, by_connection), true);
    unlock(all);
}

static struct session *find_of_member(const struct share_sessions *all,
                                      const struct share_work *work)
{
    struct view key = JOIN(&work->request->arena, view_of(&work->member, sizeof(work->member)),
                           work->in->group_id);
    struct map_node *found = key.null ? NULL : map_find(&all->by_member, key);
    return found == NULL ? NULL : container_of(found, struct session, by_member);
}

/* Member ids are no secret: ShareGroupDescribe lists them. */
static struct session *find(const struct share_sessions *all, const struct share_work *work)
{
    struct session *session = find_of_member(all, work);
    return session != NULL && session->connection_id == work->request->connection_id ? session
                                                                                     : NULL;
}

void share_session_close(const struct share_work *work)
{
    struct node *node = node_of(work->request->shard);
    struct share_sessions *all = lock(node);
    struct session *session = find(all, work);
    if (session != NULL && session->closing) destroy(node, all, session, true);
    unlock(all);
}

/* ---- using ----------------------------------------------------------------------------------- */

static struct session *create(struct share_sessions *all, const struct share_work *work)
{
    struct view group = work->in->group_id;
    struct shard *shard = work->request->shard;
    if (all->by_member.count >=
            broker_setting_number(node_of(shard), "group.share.max.share.sessions") ||
        all->size_bytes + sizeof(struct session) + group.size > all->bytes_max)
        return NULL;
    struct session *session = mem_get(all->by_member.mem, sizeof(*session) + group.size);
    if (session == NULL) return NULL;
    session->member = work->member;
    session->connection_id = work->request->connection_id;
    if (group.size > 0) memcpy(session->group, group.data, group.size);
    session->by_member.key =
        view_of(&session->member, (uint32_t)sizeof(session->member) + group.size);
    session->by_connection.key = view_of(&session->connection_id, sizeof(session->connection_id));
    session->by_group.key = view_of(session->group, group.size);
    connection_watch_closes(shard, WIRE_BROKER, connection_closed);
    connection_pin(work->request->connection);
    if (map_insert(&all->by_member, &session->by_member)) {
        if (map_insert_duplicate(&all->by_connection, &session->by_connection)) {
            if (map_insert_duplicate(&all->groups, &session->by_group)) {
                all->size_bytes += sizeof(*session) + group.size;
                return session;
            }
            map_remove(&all->by_connection, &session->by_connection);
        }
        map_remove(&all->by_member, &session->by_member);
    }
    return mem_put(all->by_member.mem, session, sizeof(*session) + group.size);
}

/* The union of `kept` and the request's items, without `forgotten`. Marks the new items. */
static struct share_keys combine(const struct share_work *work,
                                 struct share_keys kept,
                                 struct share_keys forgotten)
{
    struct share_keys out = {
        broker_array(work->request, kept.count + work->item_count, sizeof(struct share_key)), 0};
    for (uint32_t k = 0, i = 0; out.items != NULL && (k < kept.count || i < work->item_count);) {
        int order = k < kept.count ? -1 : 1;
        if (k < kept.count && i < work->item_count)
            order = share_key_compare(&kept.items[k], &work->items[i].key);
        struct share_key key = order < 0 ? kept.items[k] : work->items[i].key;
        if (order > 0) work->items[i].added = true;
        k += order <= 0;
        i += order >= 0;
        if (forgotten.count == 0 ||
            bsearch(&key, forgotten.items, forgotten.count, sizeof(key), share_key_compare) == NULL)
            out.items[out.count++] = key;
    }
    return out;
}

static enum kafka_error update(struct share_sessions *all,
                               struct session *session,
                               struct share_work *work,
                               struct share_keys *keys)
{
    *keys = combine(work, session->keys, *keys);
    struct mem *mem = all->by_member.mem;
    size_t bytes = keys->count * sizeof(*keys->items);
    size_t old_bytes = session->keys.count * sizeof(*keys->items);
    if (work->request->arena.failed || keys->count > SHARE_SESSION_PARTITIONS_MAX ||
        all->size_bytes - old_bytes + bytes > all->bytes_max)
        return KAFKA_SHARE_SESSION_LIMIT_REACHED;
    if (keys->count != session->keys.count) {
        struct share_key *items = bytes == 0 ? NULL : mem_take(mem, bytes);
        if (bytes > 0 && items == NULL) return KAFKA_SHARE_SESSION_LIMIT_REACHED;
        mem_put(mem, session->keys.items, old_bytes);
        all->size_bytes = all->size_bytes - old_bytes + bytes;
        session->keys = (struct share_keys){items, keys->count};
    }
    if (bytes > 0) memcpy(session->keys.items, keys->items, bytes);
    work->served = session->served;
    return KAFKA_NONE;
}

static enum kafka_error use(struct share_sessions *all,
                            struct share_work *work,
                            struct share_keys *keys)
{
    int32_t epoch = work->in->share_session_epoch;
    bool fetch = work->request->api->key == API_SHARE_FETCH;
    struct session *session = epoch == 0 ? find_of_member(all, work) : find(all, work);
    if (work->request->arena.failed) return KAFKA_SHARE_SESSION_LIMIT_REACHED;
    if (epoch == 0) {
        if (!fetch) return KAFKA_INVALID_SHARE_SESSION_EPOCH;
        if (session != NULL) destroy(node_of(work->request->shard), all, session, false);
        session = create(all, work);
        if (session == NULL) return KAFKA_SHARE_SESSION_LIMIT_REACHED;
    }
    if (session == NULL) return KAFKA_SHARE_SESSION_NOT_FOUND;
    if (epoch <= 0) keys->count = 0;
    if (epoch == -1) {
        session->closing = true;
        return KAFKA_NONE;
    }
    if (epoch != session->epoch) return KAFKA_INVALID_SHARE_SESSION_EPOCH;
    session->epoch = epoch == INT32_MAX ? 1 : epoch + 1;
    return fetch ? update(all, session, work, keys) : KAFKA_NONE;
}

enum kafka_error share_session_use(struct share_work *work, struct share_keys *keys)
{
    struct share_sessions *all = lock(node_of(work->request->shard));
    work->member = map_hash(all->seed, work->in->member_id);
    enum kafka_error error = use(all, work, keys);
    unlock(all);
    return error;
}

void share_session_served(const struct share_work *work, struct share_key key)
{
    struct share_sessions *all = lock(node_of(work->request->shard));
    struct session *session = find(all, work);
    if (session != NULL) session->served = key;
    unlock(all);
}

bool share_session_preview(struct share_work *work, struct share_keys *keys)
{
    struct share_sessions *all = lock(node_of(work->request->shard));
    work->member = map_hash(all->seed, work->in->member_id);
    const struct session *session = find(all, work);
    if (session != NULL) *keys = combine(work, session->keys, *keys);
    unlock(all);
    return session != NULL;
}
