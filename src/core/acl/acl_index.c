/* acl_index.c - see acl_index.h. */
#include "core/acl/acl_index.h"

/* A resource pattern or a principal, stored once for all the ACLs that name it. */
struct name {
    struct map_node node; /* A principal's key is the part after its type. */
    struct map *map;
    struct list entries; /* A resource has those of groups first. */
    uint64_t serial;
    uint32_t size_bytes;
    uint8_t text[];
};

/* A length that prefixes of one resource type have. */
struct length {
    struct length *next; /* A longer one. */
    uint32_t bytes;
    uint32_t entry_count;
};

struct entry {
    struct map_node node; /* Entries with equal keys are in one hash chain. */
    uint64_t key[2];      /* The serials of resource and principal. */
    struct list in_resource, in_principal, in_index;
    struct name *resource, *principal;
    struct acl_network network;
    int8_t type, pattern, operation, permission;
    bool of_group;
    uint32_t host_bytes;
    uint8_t host[];
};

struct acl_index {
    struct mem *mem;
    struct map resources[ACL_TYPE_END][2]; /* Literal, prefixed. */
    struct length *lengths[ACL_TYPE_END];
    struct map principals;
    struct map entries;
    struct list group_denials, others; /* Each entry is in one of these. */
    uint64_t serial;
};

static struct map_node *next_duplicate(const struct map_node *node)
{
    struct map_node *next = node->next;
    while (next != NULL && (next->hash != node->hash || !view_equal(next->key, node->key)))
        next = next->next;
    return next;
}

static struct name *find_resource(const struct acl_index *index,
                                  int8_t type,
                                  int8_t pattern,
                                  struct view text)
{
    struct map_node *node = map_find(&index->resources[type][pattern == ACL_PREFIXED], text);
    return node == NULL ? NULL : container_of(node, struct name, node);
}

static struct name *find_principal(const struct acl_index *index,
                                   struct view type,
                                   struct view text)
{
    for (struct map_node *node = map_find(&index->principals, text); node != NULL;
         node = next_duplicate(node)) {
        struct name *name = container_of(node, struct name, node);
        struct view own_type, own_text;
        (void)acl_split(view_of(name->text, name->size_bytes), &own_type, &own_text);
        if (view_equal(own_type, type)) return name;
    }
    return NULL;
}

static struct map_node *first_entry(const struct acl_index *index,
                                    const struct name *resource,
                                    const struct name *principal)
{
    if (resource == NULL || principal == NULL) return NULL;
    uint64_t key[2] = {resource->serial, principal->serial};
    return map_find(&index->entries, view_of(key, sizeof(key)));
}

/* ---- changes --------------------------------------------------------------------------------- */

/* Its key is the last `key_bytes` of the text. NULL: no memory. */
static struct name *name_new(struct acl_index *index,
                             struct map *map,
                             struct view text,
                             uint32_t key_bytes)
{
    struct name *name = mem_get(index->mem, sizeof(*name) + text.size);
    if (name == NULL) return NULL;
    if (text.size > 0) memcpy(name->text, text.data, text.size);
    name->node.key = view_of(name->text + text.size - key_bytes, key_bytes);
    name->map = map;
    name->serial = ++index->serial;
    name->size_bytes = text.size;
    list_init(&name->entries);
    return map_insert_duplicate(map, &name->node)
               ? name
               : mem_put(index->mem, name, sizeof(*name) + text.size);
}

static void name_free_if_unused(struct acl_index *index, struct name *name)
{
    if (name == NULL || !list_empty(&name->entries)) return;
    map_remove(name->map, &name->node);
    mem_put(index->mem, name, sizeof(*name) + name->size_bytes);
}

static struct length **length_place(struct acl_index *index, const struct entry *entry)
{
    struct length **at = &index->lengths[entry->type];
    while (*at != NULL && (*at)->bytes < entry->resource->size_bytes)
        at = &(*at)->next;
    return at;
}

static bool length_add(struct acl_index *index, const struct entry *entry)
{
    if (entry->pattern != ACL_PREFIXED) return true;
    struct length **at = length_place(index, entry);
    if (*at == NULL || (*at)->bytes != entry->resource->size_bytes) {
        struct length *length = mem_get(index->mem, sizeof(*length));
        if (length == NULL) return false;
        *length = (struct length){*at, entry->resource->size_bytes, 0};
        *at = length;
    }
    (*at)->entry_count++;
    return true;
}

static void length_remove(struct acl_index *index, const struct entry *entry)
{
    if (entry->pattern != ACL_PREFIXED) return;
    struct length **at = length_place(index, entry), *length = *at;
    assert(length != NULL && length->bytes == entry->resource->size_bytes);
    if (--length->entry_count > 0) return;
    *at = length->next;
    mem_put(index->mem, length, sizeof(*length));
}

static bool entry_link(struct acl_index *index, struct entry *entry)
{
    if (entry->resource == NULL || entry->principal == NULL || !length_add(index, entry))
        return false;
    entry->key[0] = entry->resource->serial;
    entry->key[1] = entry->principal->serial;
    entry->node.key = view_of(entry->key, sizeof(entry->key));
    if (!map_insert_duplicate(&index->entries, &entry->node)) {
        length_remove(index, entry);
        return false;
    }
    if (entry->of_group)
        list_prepend(&entry->resource->entries, &entry->in_resource);
    else
        list_append(&entry->resource->entries, &entry->in_resource);
    list_append(&entry->principal->entries, &entry->in_principal);
    bool denies_group = entry->of_group && entry->permission != ACL_ALLOW;
    list_append(denies_group ? &index->group_denials : &index->others, &entry->in_index);
    return true;
}

static void entry_free(struct acl_index *index, struct entry *entry)
{
    name_free_if_unused(index, entry->resource);
    name_free_if_unused(index, entry->principal);
    mem_put(index->mem, entry, sizeof(*entry) + entry->host_bytes);
}

static void entry_remove(struct acl_index *index, struct entry *entry)
{
    length_remove(index, entry);
    map_remove(&index->entries, &entry->node);
    list_remove(&entry->in_resource);
    list_remove(&entry->in_principal);
    list_remove(&entry->in_index);
    entry_free(index, entry);
}

static bool indexable(const struct access_control_entry_record *acl)
{
    return acl->resource_type > ACL_ANY && acl->resource_type < ACL_TYPE_END &&
           !acl->resource_name.null &&
           (acl->pattern_type == ACL_LITERAL || acl->pattern_type == ACL_PREFIXED);
}

bool acl_index_add(struct acl_index *index,
                   const struct access_control_entry_record *acl,
                   struct acl_network network)
{
    struct view type, name;
    if (!indexable(acl)) return true;
    struct entry *entry = mem_get(index->mem, sizeof(*entry) + acl->host.size);
    if (entry == NULL) return false;
    (void)acl_split(acl->principal, &type, &name);
    *entry = (struct entry){
        .resource = find_resource(index, acl->resource_type, acl->pattern_type, acl->resource_name),
        .principal = find_principal(index, type, name),
        .network = network,
        .type = acl->resource_type,
        .pattern = acl->pattern_type,
        .operation = acl->operation,
        .permission = acl->permission_type,
        .of_group = acl_groups_is_principal(acl->principal),
        .host_bytes = acl->host.size,
    };
    if (acl->host.size > 0) memcpy(entry->host, acl->host.data, acl->host.size);
    if (entry->resource == NULL)
        entry->resource =
            name_new(index, &index->resources[entry->type][entry->pattern == ACL_PREFIXED],
                     acl->resource_name, acl->resource_name.size);
    if (entry->principal == NULL)
        entry->principal = name_new(index, &index->principals, acl->principal, name.size);
    if (entry_link(index, entry)) return true;
    entry_free(index, entry);
    return false;
}

void acl_index_remove(struct acl_index *index, const struct access_control_entry_record *acl)
{
    struct view type, name;
    if (!indexable(acl)) return;
    (void)acl_split(acl->principal, &type, &name);
    struct map_node *node = first_entry(
        index, find_resource(index, acl->resource_type, acl->pattern_type, acl->resource_name),
        find_principal(index, type, name));
    for (; node != NULL; node = next_duplicate(node)) {
        struct entry *entry = container_of(node, struct entry, node);
        if (entry->operation == acl->operation && entry->permission == acl->permission_type &&
            view_equal(view_of(entry->host, entry->host_bytes), acl->host)) {
            entry_remove(index, entry);
            return;
        }
    }
}

struct acl_index *acl_index_new(struct mem *mem, uint64_t seed)
{
    struct acl_index *index = mem_get(mem, sizeof(*index));
    if (index == NULL) return NULL;
    index->mem = mem;
    for (uint32_t type = 0; type < ACL_TYPE_END; type++) {
        map_init(&index->resources[type][0], mem, seed);
        map_init(&index->resources[type][1], mem, seed);
    }
    map_init(&index->principals, mem, seed);
    map_init(&index->entries, mem, seed);
    list_init(&index->group_denials);
    list_init(&index->others);
    return index;
}

struct acl_index *acl_index_free(struct acl_index *index)
{
    if (index == NULL) return NULL;
    list_foreach (link, &index->group_denials)
        entry_remove(index, container_of(link, struct entry, in_index));
    list_foreach (link, &index->others)
        entry_remove(index, container_of(link, struct entry, in_index));
    for (uint32_t type = 0; type < ACL_TYPE_END; type++) {
        map_free(&index->resources[type][0]);
        map_free(&index->resources[type][1]);
    }
    map_free(&index->principals);
    map_free(&index->entries);
    return mem_put(index->mem, index, sizeof(*index));
}

/* ---- decisions ------------------------------------------------------------------------------- */

struct search {
    const struct acl_index *index;
    const struct acl_query *query;
    const struct name *principals[2]; /* The client's and User:*; NULL if no ACL names it. */
    const struct entry *allow, *deny;
    bool covered;
};

bool acl_host_matches(const struct acl_network *network, const struct acl_network *address)
{
    if (network->family == ACL_ANY_HOST) return true;
    if (network->family == ACL_NO_HOST || network->family != address->family) return false;
    if (network->bits > address->bits) return false; /* A block must match as a whole. */
    uint32_t whole = network->bits / 8u, rest = network->bits % 8u;
    return memcmp(network->bytes, address->bytes, whole) == 0 &&
           (rest == 0 || (network->bytes[whole] ^ address->bytes[whole]) >> (8 - rest) == 0);
}

static bool operation_named(const struct entry *entry, int8_t operation)
{
    return entry->operation == operation || entry->operation == ACL_ALL;
}

/* Only ALLOW implies other operations. */
static bool operation_implied(const struct entry *entry, int8_t operation)
{
    int8_t own = entry->operation;
    if (entry->permission != ACL_ALLOW) return false;
    if (operation == ACL_DESCRIBE)
        return own == ACL_READ || own == ACL_WRITE || own == ACL_DELETE || own == ACL_ALTER;
    return operation == ACL_DESCRIBE_CONFIGS && own == ACL_ALTER_CONFIGS;
}

static void search_entry(struct search *search, const struct entry *entry)
{
    const struct acl_query *query = search->query;
    if (!operation_named(entry, query->operation) && !operation_implied(entry, query->operation))
        return;
    if (!acl_host_matches(&entry->network, &query->address)) return;
    if (entry->permission == ACL_ALLOW)
        search->allow = entry;
    else
        search->deny = entry;
}

static void search_group_entry(struct search *search, const struct entry *entry)
{
    struct view groups = search->query->groups;
    assert(entry->of_group);
    if (acl_groups_known(groups) ? acl_groups_contain(groups, entry->principal->node.key)
                                 : entry->permission != ACL_ALLOW)
        search_entry(search, entry);
}

static void search_groups(struct search *search, const struct name *resource)
{
    list_foreach (link, &resource->entries) {
        const struct entry *entry = container_of(link, struct entry, in_resource);
        if (!entry->of_group) return;
        search_group_entry(search, entry);
    }
}

static void search_pattern(struct search *search, int8_t pattern, struct view text)
{
    const struct name *resource =
        find_resource(search->index, search->query->resource_type, pattern, text);
    if (resource == NULL) return;
    search->covered = true;
    if (search->query->groups.size > 0) search_groups(search, resource);
    for (uint32_t i = 0; i < ARRAY_SIZE(search->principals); i++)
        for (struct map_node *node = first_entry(search->index, resource, search->principals[i]);
             node != NULL; node = next_duplicate(node))
            search_entry(search, container_of(node, struct entry, node));
}

/* Visit the patterns that cover all of this one, the most specific last. */
static void search_covering(struct search *search, int8_t pattern, struct view text)
{
    search_pattern(search, ACL_LITERAL, VIEW("*"));
    for (const struct length *length = search->index->lengths[search->query->resource_type];
         length != NULL && length->bytes <= text.size; length = length->next)
        search_pattern(search, ACL_PREFIXED, view_of(text.data, length->bytes));
    if (pattern == ACL_LITERAL) search_pattern(search, ACL_LITERAL, text);
}

static struct search search_begin(const struct acl_index *index, const struct acl_query *query)
{
    struct search search = {.index = index, .query = query};
    assert(query->resource_type > ACL_ANY && query->resource_type < ACL_TYPE_END);
    search.principals[0] = find_principal(index, query->principal_type, query->principal_name);
    search.principals[1] = find_principal(index, VIEW("User"), VIEW("*"));
    return search;
}

enum acl_result acl_index_decide(const struct acl_index *index,
                                 const struct acl_query *query,
                                 struct access_control_entry_record *deciding)
{
    struct search search = search_begin(index, query);
    search_covering(&search, ACL_LITERAL, query->resource_name);
    const struct entry *entry = search.deny != NULL ? search.deny : search.allow;
    if (entry == NULL) return search.covered ? ACL_NONE_MATCHED : ACL_NONE_FOUND;
    *deciding = (struct access_control_entry_record){
        .resource_type = entry->type,
        .resource_name = entry->resource->node.key,
        .pattern_type = entry->pattern,
        .principal = view_of(entry->principal->text, entry->principal->size_bytes),
        .host = view_of(entry->host, entry->host_bytes),
        .operation = entry->operation,
        .permission_type = entry->permission,
    };
    return search.deny != NULL ? ACL_DENIED : ACL_ALLOWED;
}

static bool allows_some_name(struct search search, const struct entry *entry)
{
    const struct acl_query *query = search.query;
    struct view text = entry->resource->node.key;
    if (entry->type != query->resource_type || entry->permission != ACL_ALLOW ||
        !operation_named(entry, query->operation) ||
        !acl_host_matches(&entry->network, &query->address))
        return false;
    if (entry->pattern == ACL_LITERAL && view_is(text, "*"))
        search_pattern(&search, ACL_LITERAL, text);
    else
        search_covering(&search, entry->pattern, text);
    return search.deny == NULL;
}

/* `principal` may be NULL. */
static bool allows_principal(const struct search *search, const struct name *principal)
{
    if (principal == NULL) return false;
    list_foreach (link, &principal->entries)
        if (allows_some_name(*search, container_of(link, struct entry, in_principal))) return true;
    return false;
}

bool acl_index_allows_any(const struct acl_index *index, const struct acl_query *query)
{
    struct search search = search_begin(index, query);
    for (uint32_t i = 0; i < ARRAY_SIZE(search.principals); i++)
        if (allows_principal(&search, search.principals[i])) return true;
    for (struct view rest = query->groups, name; acl_groups_next(&rest, &name);)
        if (allows_principal(&search, find_principal(index, VIEW(ACL_GROUP_TYPE), name)))
            return true;
    return false;
}

bool acl_index_group_denies_any(const struct acl_index *index, const struct acl_query *query)
{
    struct search search = {.index = index, .query = query};
    list_foreach (link, &index->group_denials) {
        const struct entry *entry = container_of(link, struct entry, in_index);
        if (entry->type == query->resource_type) search_group_entry(&search, entry);
        if (search.deny != NULL) return true;
    }
    return false;
}

static bool restricts(const struct entry *entry, const struct acl_network *address)
{
    if (entry->network.family == ACL_ANY_HOST || entry->network.family == ACL_NO_HOST) return false;
    return address->family == ACL_NO_HOST ||
           acl_host_matches(&entry->network, address) != (entry->permission == ACL_ALLOW);
}

/* `principal` may be NULL. */
static bool restricts_principal(const struct name *principal, const struct acl_network *address)
{
    if (principal == NULL) return false;
    list_foreach (link, &principal->entries)
        if (restricts(container_of(link, struct entry, in_principal), address)) return true;
    return false;
}

static bool restricts_a_group(const struct list *entries, const struct acl_network *address)
{
    list_foreach (link, entries) {
        const struct entry *entry = container_of(link, struct entry, in_index);
        if (entry->of_group && restricts(entry, address)) return true;
    }
    return false;
}

bool acl_index_address_restricts(const struct acl_index *index, const struct acl_query *query)
{
    const struct acl_network *address = &query->address;
    if (restricts_principal(find_principal(index, query->principal_type, query->principal_name),
                            address) ||
        restricts_principal(find_principal(index, VIEW("User"), VIEW("*")), address))
        return true;
    if (!acl_groups_known(query->groups))
        return restricts_a_group(&index->group_denials, address) ||
               restricts_a_group(&index->others, address);
    for (struct view rest = query->groups, name; acl_groups_next(&rest, &name);)
        if (restricts_principal(find_principal(index, VIEW(ACL_GROUP_TYPE), name), address))
            return true;
    return false;
}
