/* tls_watch.h - applies changed keystores, truststores and revocation lists while the node runs.
 *
 * A worker reads the files every few seconds. Comparing their contents also notices a swapped
 * symbolic link and a config provider's file, on any file system. Changed stores are loaded once
 * two reads agree, so that a writer has time to finish, and are used if tls_renewal.h finds that
 * safe. Otherwise they are listed as a refusal, and tried again now and then, because time alone
 * can make a certificate valid.
 *
 * A node without TLS has no watch. Thread: the first shard's. */
#pragma once

#include "base/base.h"

struct node;

/* Returns when to call it next. */
int64_t tls_watch_turn(struct node *first);

/* After the table has changed: ends the refusals of the contexts that were replaced. */
void tls_watch_follow(struct node *first);

/* After the shard has closed. */
void tls_watch_close(struct node *first);
