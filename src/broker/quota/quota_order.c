/* quota_order.c - see quota_order.h. */
#include "broker/quota/quota_order.h"

#include "base/java_hash.h"
#include "base/sort.h"

#define DEFAULT_SLOTS 16u

/* Of a map that has grown to `count` entries. */
static uint32_t slots_for(int32_t count)
{
    uint32_t slots = 2;
    while ((uint64_t)slots * 3 < (uint64_t)count * 4)
        slots *= 2;
    return slots;
}

/* Entries of one slot were inserted in the order of a map of the default size. */
static int compare_slots(uint32_t a, uint32_t b, const uint32_t *slots)
{
    a ^= a >> 16;
    b ^= b >> 16;
    uint32_t mask = (a ^ b) & (*slots - 1) ? *slots - 1 : DEFAULT_SLOTS - 1;
    if (((a ^ b) & mask) == 0) mask = UINT32_MAX;
    return ((a & mask) > (b & mask)) - ((a & mask) < (b & mask));
}

static uint32_t entity_hash(const struct describe_client_quotas_response_entry_data *entry)
{
    uint32_t hash = 31;
    for (int32_t i = 0; i < entry->entity.count; i++)
        hash += java_hash(entry->entity.items[i].entity_type) ^
                java_hash(entry->entity.items[i].entity_name);
    return hash;
}

static int compare_entries(const void *a, const void *b, const void *slots)
{
    return compare_slots(entity_hash(a), entity_hash(b), slots);
}

static int compare_values(const void *a, const void *b, const void *slots)
{
    const struct describe_client_quotas_response_value_data *x = a, *y = b;
    return compare_slots(java_hash(x->key), java_hash(y->key), slots);
}

/* client-id comes before user. */
static int compare_parts(const void *a, const void *b)
{
    const struct describe_client_quotas_response_entity_data *x = a, *y = b;
    return view_compare(x->entity_type, y->entity_type);
}

void quota_order_sort(struct describe_client_quotas_response *response, bool filtered)
{
    struct describe_client_quotas_response_entry_data *entries = response->entries.items;
    /* A filter works on a copy of the map, which has room for one more entry. */
    uint32_t slots = slots_for(response->entries.count + filtered);
    sort_items_with(entries, (size_t)response->entries.count, sizeof(*entries), compare_entries,
                    &slots);
    for (int32_t i = 0; i < response->entries.count; i++) {
        struct describe_client_quotas_response_entry_data *entry = &entries[i];
        slots = slots_for(entry->values.count);
        sort_items(entry->entity.items, (size_t)entry->entity.count, sizeof(*entry->entity.items),
                   compare_parts);
        sort_items_with(entry->values.items, (size_t)entry->values.count,
                        sizeof(*entry->values.items), compare_values, &slots);
    }
}
