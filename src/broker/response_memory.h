/* response_memory.h - how many records a response may keep in memory until its client reads it.
 *
 * Each response gets a fraction of what is free, so responses become shorter as slow consumers add
 * up, and long again when they have gone. Consumers leave about half of the memory to requests and
 * to replication. The caller always includes one partition's records, so that every client makes
 * progress.
 *
 * The memory is dohle.memory.max, or else what the machine or container has. Thread: any. */
#pragma once

#include "broker/broker.h"

#define RESPONSE_MEMORY_MIN_BYTES 32768U

/* The limits in bytes, as of now. At least RESPONSE_MEMORY_MIN_BYTES. */
uint32_t response_memory_for_consumer(const struct node *node);
uint32_t response_memory_for_broker(const struct node *node);

/* Whether a consumer's limit also covers records that are sent from files. They take no memory
 * themselves, but keep the state of the request's partitions alive until they are sent. */
bool response_memory_is_low(const struct node *node);
