/* principal.h - who sent a request: Kafka's KafkaPrincipal and the client's address. */
#pragma once

#include "base/view.h"
#include "io/io.h"

/* A value. Whoever holds one keeps the bytes of its views alive. */
struct principal {
    struct view type;         /* "User" */
    struct view name;         /* "ANONYMOUS" without authentication. */
    struct view groups;       /* As in core/acl/acl_groups.h. Empty: it is in no group. */
    uint32_t login_serial;    /* Changes when its connection reauthenticates. */
    bool token_authenticated; /* It logged in with a delegation token that `name` owns. */
    char host[sizeof(((struct io_address *)0)->host)]; /* Numeric; outlives the connection. */
};

#define PRINCIPAL_USER      VIEW("User")
#define PRINCIPAL_ANONYMOUS VIEW("ANONYMOUS")
