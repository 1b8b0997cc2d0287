/* scram_keys.h - the keys that a SCRAM credential stores (RFC 5802). */
#pragma once

#include "core/controller/cluster.h"

/* Derive both keys from a salted password. On failure `out->size_bytes` is 0. */
void scram_keys(int8_t mechanism, struct view salted, struct cluster_scram_keys *out);
