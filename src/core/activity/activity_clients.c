/* activity_clients.c - see activity_clients.h. */
#include "core/activity/activity_clients.h"

#include "base/map.h"

#define SUFFIX_BYTES 9U /* "~" and eight hexadecimal digits. */

uint64_t activity_clients_principal_hash(const struct activity_clients *clients,
                                         const struct activity_identity *identity)
{
    return map_hash(map_hash(clients->seed, identity->principal_type), identity->user);
}

/* The suffix does not depend on the seed, so that all shards and brokers agree on it. */
static uint8_t copy_text(uint8_t out[ACTIVITY_CLIENT_TEXT_BYTES], struct view text)
{
    if (text.size <= ACTIVITY_CLIENT_TEXT_BYTES) {
        if (text.size > 0) memcpy(out, text.data, text.size);
        return (uint8_t)text.size;
    }
    uint32_t size = ACTIVITY_CLIENT_TEXT_BYTES - SUFFIX_BYTES;
    for (int i = 0; i < 3 && (text.data[size] & 0xc0) == 0x80; i++)
        size--; /* Not inside a UTF-8 sequence. */
    memcpy(out, text.data, size);
    out[size++] = '~';
    uint64_t hash = map_hash(0, text);
    for (uint32_t i = 1; i < SUFFIX_BYTES; i++, hash >>= 4)
        out[size++] = (uint8_t)"0123456789abcdef"[hash & 15];
    return (uint8_t)size;
}

struct activity_client *activity_clients_get(struct activity_clients *clients,
                                             const struct activity_identity *identity,
                                             uint64_t *next_serial)
{
    assert(*next_serial > 0);
    uint64_t principal_hash = activity_clients_principal_hash(clients, identity);
    uint64_t hash = map_hash(map_hash(principal_hash, identity->client_id), identity->address);
    struct activity_client *set =
        &clients->entries[hash % ACTIVITY_CLIENT_SETS * ACTIVITY_CLIENT_WAYS];
    struct activity_client *victim = set;
    for (struct activity_client *entry = set; entry < set + ACTIVITY_CLIENT_WAYS; entry++) {
        if (entry->serial == 0) { /* A set fills from its start. */
            victim = entry;
            break;
        }
        if (entry->hash == hash) return entry;
        if (entry->score < victim->score) victim = entry;
    }
    victim->serial = (*next_serial)++;
    victim->hash = hash;
    victim->principal_hash = principal_hash;
    victim->counts = (struct activity_counts){0};
    const struct view texts[ACTIVITY_TEXTS] = {identity->user, identity->client_id,
                                               identity->address};
    for (int i = 0; i < ACTIVITY_TEXTS; i++)
        victim->sizes[i] = copy_text(victim->texts[i], texts[i]);
    return victim;
}

void activity_clients_age(struct activity_clients *clients)
{
    for (uint32_t i = 0; i < ACTIVITY_CLIENTS; i++)
        clients->entries[i].score /= 2;
}

struct activity_row activity_client_row(const struct activity_client *client)
{
    assert(client->serial != 0);
    struct activity_row row = {
        .kind = ACTIVITY_CLIENT, .serial = client->serial, .counts = client->counts};
    for (int i = 0; i < ACTIVITY_TEXTS; i++)
        row.texts[i] = view_of(client->texts[i], client->sizes[i]);
    return row;
}
