/* classic_member.c - the members of a classic group, their protocols and their subscriptions. */
#include "base/reader.h"
#include "core/classic_group/classic_internal.h"

struct protocol_vote {
    struct list link;
    struct map_node by_name; /* The name follows this struct. */
    uint32_t count;          /* Members that support it. */
    uint32_t tally;          /* Members that prefer it; only used by classic_select_protocol(). */
};

/* ---- protocols ------------------------------------------------------------------------------- */

static uint8_t *bytes_put(uint8_t *at, struct view *out, struct view in)
{
    *out = in.null ? VIEW_NULL : view_of(at, in.size);
    if (in.null || in.size == 0) return at;
    memcpy(at, in.data, in.size);
    return at + in.size;
}

static const classic_protocol *protocols_find(const struct classic_protocols *protocols,
                                              struct view name)
{
    for (uint32_t i = 0; i < protocols->count; i++)
        if (view_equal(protocols->items[i].name, name)) return &protocols->items[i];
    return NULL;
}

static struct classic_protocols *protocols_new(struct mem *mem,
                                               const classic_protocol *items,
                                               uint32_t count)
{
    size_t size = sizeof(struct classic_protocols) + count * sizeof(*items);
    assert(count <= GROUP_PROTOCOLS_MAX);
    for (uint32_t i = 0; i < count; i++)
        size += (size_t)items[i].name.size + items[i].metadata.size;
    struct classic_protocols *out = size > UINT32_MAX ? NULL : mem_get(mem, size);
    if (out == NULL) return NULL;
    uint8_t *at = (uint8_t *)&out->items[count];
    for (uint32_t i = 0; i < count; i++) {
        if (protocols_find(out, items[i].name) != NULL) continue;
        classic_protocol *item = &out->items[out->count++];
        at = bytes_put(at, &item->name, items[i].name);
        at = bytes_put(at, &item->metadata, items[i].metadata);
    }
    out->size_bytes = (uint32_t)size;
    return out;
}

static void protocols_free(struct mem *mem, struct classic_protocols *protocols)
{
    if (protocols != NULL) mem_put(mem, protocols, protocols->size_bytes);
}

struct view classic_member_metadata(const struct classic_member *member)
{
    const classic_protocol *protocol =
        protocols_find(member->protocols, classic_group_of(member->base.group)->protocol);
    return protocol == NULL ? VIEW_EMPTY : classic_or_empty(protocol->metadata);
}

/* ---- votes: how many members list a protocol ------------------------------------------------- */

static struct protocol_vote *vote_find(const struct classic_group *group, struct view name)
{
    struct map_node *node = map_find(&group->votes_by_name, name);
    return node == NULL ? NULL : container_of(node, struct protocol_vote, by_name);
}

/* NULL: no memory. */
static struct protocol_vote *vote_new(struct classic_group *group, struct view name)
{
    struct mem *mem = group->base.groups->mem;
    struct protocol_vote *vote = mem_get(mem, sizeof(*vote) + name.size);
    if (vote == NULL) return NULL;
    (void)bytes_put((uint8_t *)(vote + 1), &vote->by_name.key, name);
    if (!map_insert(&group->votes_by_name, &vote->by_name))
        return mem_put(mem, vote, sizeof(*vote) + name.size);
    list_append(&group->votes, &vote->link);
    return vote;
}

static void votes_remove(struct classic_group *group,
                         const struct classic_protocols *protocols,
                         uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct protocol_vote *vote = vote_find(group, protocols->items[i].name);
        assert(vote != NULL);
        if (--vote->count > 0) continue;
        list_remove(&vote->link);
        map_remove(&group->votes_by_name, &vote->by_name);
        mem_put(group->base.groups->mem, vote, sizeof(*vote) + vote->by_name.key.size);
    }
}

static bool votes_add(struct classic_group *group, const struct classic_protocols *protocols)
{
    for (uint32_t i = 0; i < protocols->count; i++) {
        struct view name = protocols->items[i].name;
        struct protocol_vote *vote = vote_find(group, name);
        if (vote == NULL) vote = vote_new(group, name);
        if (vote == NULL) {
            votes_remove(group, protocols, i);
            return false;
        }
        vote->count++;
    }
    return true;
}

bool classic_supports(const struct classic_group *group, const struct join_group_request *in)
{
    if (in->protocols.count > GROUP_PROTOCOLS_MAX) return false;
    if (group->state == CLASSIC_EMPTY) return in->protocol_type.size > 0 && in->protocols.count > 0;
    if (!view_equal(group->base.protocol_type, in->protocol_type)) return false;
    for (int32_t i = 0; i < in->protocols.count; i++) {
        const struct protocol_vote *vote = vote_find(group, in->protocols.items[i].name);
        if ((vote == NULL ? 0 : vote->count) == group->base.members.count) return true;
    }
    return false;
}

/* Each member votes for the first of its protocols that all members list; most votes win, among
 * equals the one that was named first. */
struct view classic_select_protocol(struct classic_group *group)
{
    struct protocol_vote *best = NULL;
    assert(group->base.members.count > 0);
    list_foreach (link, &group->votes)
        container_of(link, struct protocol_vote, link)->tally = 0;
    list_foreach (link, &group->base.member_list) {
        const struct classic_member *member = classic_member_at(link);
        for (uint32_t i = 0; i < member->protocols->count; i++) {
            struct protocol_vote *vote = vote_find(group, member->protocols->items[i].name);
            if (vote->count < group->base.members.count) continue;
            vote->tally++;
            break;
        }
    }
    list_foreach (link, &group->votes) {
        struct protocol_vote *vote = container_of(link, struct protocol_vote, link);
        if (vote->tally > 0 && (best == NULL || vote->tally > best->tally)) best = vote;
    }
    return best == NULL ? VIEW_NULL : best->by_name.key;
}

/* ---- members --------------------------------------------------------------------------------- */

struct classic_member *classic_member_new(struct classic_group *group,
                                          const struct classic_member_spec *spec)
{
    struct mem *mem = group->base.groups->mem;
    size_t size = sizeof(struct classic_member) + spec->id.size + spec->instance.size +
                  spec->client_id.size + spec->client_host.size;
    struct classic_member *member = mem_get(mem, size);
    struct view id;
    if (member == NULL) return NULL;
    uint8_t *at = bytes_put((uint8_t *)(member + 1), &id, spec->id);
    group_member_init(&member->base, &group->base, id);
    at = bytes_put(at, &member->base.instance, spec->instance);
    at = bytes_put(at, &member->base.client_id, spec->client_id);
    (void)bytes_put(at, &member->base.client_host, spec->client_host);
    group_member_note_connection(&member->base);
    member->base.epoch = -1;
    member->base.rebalance_ms = spec->rebalance_ms;
    member->session_ms = spec->session_ms;
    member->size_bytes = (uint32_t)size;
    member->protocols = protocols_new(mem, spec->protocols, spec->protocol_count);
    if (member->protocols != NULL && group_text_set(mem, &member->assignment, spec->assignment))
        return member;
    classic_member_free(member);
    return NULL;
}

void classic_member_free(struct classic_member *member)
{
    struct mem *mem = member->base.group->groups->mem;
    assert(list_empty(&member->base.link));
    assert(!wheel_armed(&member->base.session.entry));
    protocols_free(mem, member->protocols);
    group_text_free(mem, &member->assignment);
    mem_put(mem, member, member->size_bytes);
}

/* False: no memory, and no change. */
static bool classic_member_link(struct classic_member *member)
{
    struct classic_group *group = classic_group_of(member->base.group);
    if (!votes_add(group, member->protocols)) return false;
    bool linked = group_member_link(&member->base);
    if (linked && group_member_claim_instance(&member->base)) {
        if (group->leader == NULL) group->leader = member;
        return true;
    }
    if (linked) group_member_unlink(&member->base);
    votes_remove(group, member->protocols, member->protocols->count);
    return false;
}

void classic_member_unlink(struct classic_member *member)
{
    struct classic_group *group = classic_group_of(member->base.group);
    struct list *members = &group->base.member_list;
    assert(member->join == NULL);
    assert(member->sync == NULL);
    votes_remove(group, member->protocols, member->protocols->count);
    classic_member_synced(member);
    group_member_unlink(&member->base);
    if (group->leader == member)
        group->leader = list_empty(members) ? NULL : classic_member_at(members->next);
}

bool classic_member_replace(struct classic_member *old, struct classic_member *fresh)
{
    struct classic_group *group = classic_group_of(old->base.group);
    assert(view_equal(old->base.instance, fresh->base.instance));
    if (!votes_add(group, fresh->protocols)) return false;
    votes_remove(group, old->protocols, old->protocols->count);
    classic_member_synced(old);
    group_member_unlink(&old->base);
    /* A map does not allocate for an insertion that follows a removal. */
    bool linked = group_member_link(&fresh->base) && group_member_claim_instance(&fresh->base);
    assert(linked);
    if (group->leader == old) group->leader = fresh;
    return true;
}

struct classic_member *classic_member_add(struct classic_group *group,
                                          const struct classic_member_spec *spec)
{
    struct classic_member *member = classic_member_new(group, spec);
    if (member == NULL || classic_member_link(member)) return member;
    classic_member_free(member);
    return NULL;
}

void classic_member_remove(struct classic_member *member, enum group_event_kind reason)
{
    struct groups *groups = member->base.group->groups;
    classic_member_event(member, reason);
    if (member->join != NULL)
        classic_respond_join_error(groups, member->join, KAFKA_UNKNOWN_MEMBER_ID, VIEW_EMPTY);
    if (member->sync != NULL)
        classic_respond_sync_error(groups, member->sync, KAFKA_UNKNOWN_MEMBER_ID);
    classic_member_set_join(member, NULL);
    member->sync = NULL;
    classic_member_unlink(member);
    classic_member_free(member);
}

int64_t classic_member_contact_ms(const struct classic_member *member)
{
    int64_t timeout_ms = member->is_new ? CLASSIC_NEW_MEMBER_MS : member->session_ms;
    return group_timer_deadline_ms(&member->base.session) - timeout_ms;
}

void classic_member_event(const struct classic_member *member, enum group_event_kind kind)
{
    bool late = kind == GROUP_EVENT_NOT_JOINED || kind == GROUP_EVENT_NOT_SYNCED;
    int32_t timeout_ms =
        late ? classic_group_of(member->base.group)->expired_timeout_ms : member->session_ms;
    group_history_add_timed(&member->base, kind, classic_member_contact_ms(member), timeout_ms);
}

void classic_member_renew(struct classic_member *member)
{
    int64_t now_ms = member->base.group->groups->now_ms;
    group_member_extend_session(&member->base, now_ms, member->session_ms);
}

bool classic_member_set_protocols(struct classic_member *member,
                                  const struct join_group_request *in)
{
    struct classic_group *group = classic_group_of(member->base.group);
    struct mem *mem = group->base.groups->mem;
    struct classic_protocols *protocols =
        protocols_new(mem, in->protocols.items, (uint32_t)in->protocols.count);
    if (protocols == NULL || !votes_add(group, protocols)) {
        protocols_free(mem, protocols);
        return false;
    }
    votes_remove(group, member->protocols, member->protocols->count);
    protocols_free(mem, member->protocols);
    member->protocols = protocols;
    return true;
}

/* An earlier JoinGroup that still waits is on a connection that the client has abandoned. */
void classic_member_set_join(struct classic_member *member, struct group_wait *wait)
{
    struct classic_group *group = classic_group_of(member->base.group);
    if (member->join != NULL && wait != NULL)
        classic_respond_join_error(group->base.groups, member->join, KAFKA_REBALANCE_IN_PROGRESS,
                                   member->base.id);
    group->joins += (uint32_t)(wait != NULL);
    group->joins -= (uint32_t)(member->join != NULL);
    member->join = wait;
    if (wait != NULL) group_member_note_connection(&member->base);
}

void classic_member_synced(struct classic_member *member)
{
    struct classic_group *group = classic_group_of(member->base.group);
    if (!member->sync_pending) return;
    member->sync_pending = false;
    if (--group->syncs_pending == 0) group_timer_cancel(&group->base, &group->sync_timer);
}

struct pending_member *classic_pending_find(const struct classic_group *group, struct view id)
{
    struct map_node *node = map_find(&group->pending, id);
    return node == NULL ? NULL : container_of(node, struct pending_member, by_id);
}

void classic_pending_free(struct pending_member *pending)
{
    struct classic_group *group = pending->group;
    map_remove(&group->pending, &pending->by_id);
    group_timer_cancel(&group->base, &pending->timer);
    mem_put(group->base.groups->mem, pending, sizeof(*pending) + pending->by_id.key.size);
}

/* ---- subscriptions --------------------------------------------------------------------------- */

/* True also if the subscription cannot be read. Only the fields of version 0 are needed. */
static bool may_subscribe(struct view metadata, struct view topic)
{
    struct reader in = reader_of(metadata);
    bool found = false;
    (void)reader_be16(&in);
    uint32_t count = reader_be32(&in);
    for (uint32_t i = 0; i < count && in.fault == READER_OK; i++) {
        uint16_t size = reader_be16(&in);
        const uint8_t *name = reader_take(&in, size);
        found = found || (name != NULL && view_equal(view_of(name, size), topic));
    }
    return found || in.fault != READER_OK;
}

bool classic_subscribed(const struct group *base, struct view topic)
{
    if (!view_is(base->protocol_type, "consumer") || base->members.count == 0) return false;
    if (classic_group_of(base)->protocol.null) return true; /* The subscriptions are unknown. */
    list_foreach (link, &base->member_list) {
        struct view metadata = classic_member_metadata(classic_member_at(link));
        base->groups->work += metadata.size / 1024;
        if (may_subscribe(metadata, topic)) return true;
    }
    return false;
}
