/* dial_peers.c - see dial_peers.h. */
#include "client/dial_peers.h"

#include <arpa/inet.h>

#include "sys/clock.h"
#include "sys/platform/platform.h"

#define RECORDS_MAX    128U
#define LOOKUP_WAIT_MS 100

enum record_state { RECORD_IDLE, RECORD_RESOLVING };

struct record {
    struct dial_host host; /* Constant while it is RESOLVING. */
    enum record_state state;
    int64_t lookup_ms; /* When its last lookup started. */
    struct dial_address preferred;
    struct dial_addresses addresses; /* At least one. */
};

/* Static, because a lookup cannot be cancelled and may outlive every caller. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* Guards the rest. */
static pthread_cond_t lookup_ended;                      /* Initialised with the first record. */
static struct record records[RECORDS_MAX];
static uint32_t record_count;

static struct record *find(const struct dial_host *host)
{
    for (uint32_t i = 0; i < record_count; i++)
        if (records[i].host.port == host->port && strcmp(records[i].host.name, host->name) == 0)
            return &records[i];
    return NULL;
}

/* A new record, or else the idle one that was used least recently. NULL: there is none. */
static struct record *take_record(void)
{
    if (record_count == 0) platform_condition_init(&lookup_ended);
    if (record_count < RECORDS_MAX) return &records[record_count++];
    struct record *oldest = NULL;
    for (struct record *at = records; at < records + RECORDS_MAX; at++)
        if (at->state == RECORD_IDLE && (oldest == NULL || at->lookup_ms < oldest->lookup_ms))
            oldest = at;
    return oldest;
}

static void *look_up(void *argument)
{
    struct record *record = argument;
    struct dial_addresses found;
    int code = dial_resolve(&record->host, &found);
    pthread_mutex_lock(&lock);
    assert(record->state == RECORD_RESOLVING);
    if (code == 0) record->addresses = found;
    record->state = RECORD_IDLE;
    pthread_cond_broadcast(&lookup_ended);
    pthread_mutex_unlock(&lock);
    return NULL;
}

/* Releases the lock while it waits, so the record may be another host's afterwards. */
static void refresh(struct record *record)
{
    pthread_t thread;
    if (record->state == RECORD_IDLE &&
        platform_thread_start(&thread, PLATFORM_STACK_BYTES, look_up, record) == 0) {
        pthread_detach(thread);
        record->state = RECORD_RESOLVING;
        record->lookup_ms = clock_now_ms();
    }
    int64_t until_ms = record->lookup_ms + LOOKUP_WAIT_MS;
    while (record->state == RECORD_RESOLVING)
        if (!platform_condition_wait(&lookup_ended, &lock, until_ms)) break;
}

static void copy_addresses(const struct record *record, struct dial_addresses *out)
{
    const struct dial_addresses *known = &record->addresses;
    uint32_t first = 0;
    while (first < known->count && !dial_same_host(&known->items[first], &record->preferred))
        first++;
    out->count = known->count;
    for (uint32_t i = 0; i < known->count; i++)
        out->items[i] = known->items[(first + i) % known->count];
}

static bool is_numeric(const char *name)
{
    struct in_addr four;
    return strchr(name, ':') != NULL || inet_pton(AF_INET, name, &four) == 1;
}

int dial_peers_resolve(const struct dial_host *host, struct dial_addresses *out)
{
    pthread_mutex_lock(&lock);
    struct record *record = find(host);
    if (record != NULL) refresh(record);
    record = find(host);
    if (record != NULL) copy_addresses(record, out);
    pthread_mutex_unlock(&lock);
    if (record != NULL) return 0;

    int code = dial_resolve(host, out);
    if (code != 0 || is_numeric(host->name)) return code;
    pthread_mutex_lock(&lock);
    record = find(host) == NULL ? take_record() : NULL;
    if (record != NULL)
        *record = (struct record){.host = *host, .lookup_ms = clock_now_ms(), .addresses = *out};
    pthread_mutex_unlock(&lock);
    return 0;
}

void dial_peers_prefer(const struct dial_host *host, const struct dial_address *address)
{
    pthread_mutex_lock(&lock);
    struct record *record = find(host);
    if (record != NULL) record->preferred = *address;
    pthread_mutex_unlock(&lock);
}
