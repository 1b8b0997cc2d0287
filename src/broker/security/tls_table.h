/* tls_table.h - the TLS context of each listener name, and the changed stores that were refused.
 *
 * broker/node/listener_tls.h maintains it. Thread: the first shard's, unless stated. */
#pragma once

#include <pthread.h>

#include "base/list.h"
#include "broker/options.h"

/* Besides its own listeners, a node may have the controllers' and the web console's. */
#define TLS_TABLE_MAX (NODE_LISTENERS_MAX + 2)

struct tls_table_entry {
    char name[NODE_NAME_BYTES];
    struct tls_context *context; /* NULL: it refuses connections. */
    uint32_t settings_hash;      /* Of the settings as written, when they were last applied. */
    bool sasl, server, client, inter_broker;
};

struct tls_table {
    struct tls_table_entry entries[TLS_TABLE_MAX];
    uint32_t count;
};

/* Why a listener still has its previous stores. */
struct tls_refusal {
    struct list link;
    bool unusable; /* Otherwise the change may be intended. */
    char text[640];
};

struct listener_tls {
    pthread_mutex_t lock; /* With it, any thread may read `table`. */
    struct tls_table table;
    struct list refusals;
    struct tls_watch *watch;             /* NULL while the table is empty. */
    const struct properties *unresolved; /* See listener_tls_follow_variables(). May be NULL. */
    /* The image does not show that a config was set to its present value. So validation notes until
     * when the next config change is taken for that of a TLS config. Any shard. */
    _Atomic int64_t reload_until_ms;
};
