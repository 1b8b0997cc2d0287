/* scrape.h - collects the "collected" metrics of schema/metrics.json from a node's shards.
 *
 * The caller runs scrape_step() on the thread of shard scrape_shard(), one step at a time, until it
 * returns SCRAPE_DONE. A step takes about a millisecond. Between steps the scrape holds no pointer
 * into a shard, so it may be abandoned at any point.
 *
 * Memory: malloc's; it does not count against dohle.memory.max. */
#pragma once

#include "net/shard.h"
#include "text/out.h"

struct scrape;

enum scrape_status {
    SCRAPE_MORE,
    SCRAPE_WAITING, /* For logs or partition leaders: pause briefly before the next step. */
    SCRAPE_DONE,
};

/* Only scrape_print() needs `with_lag`, for which other brokers are asked. NULL: out of memory. */
MUST_USE struct scrape *scrape_new(bool with_lag);

/* Any thread. Requests in flight keep it alive until they end. NULL is ignored. */
void scrape_release(struct scrape *scrape);

uint32_t scrape_shard(const struct scrape *scrape);
enum scrape_status scrape_step(struct scrape *scrape, struct shard *shard);

/* What the process has read from and written to storage devices. Any thread, after SCRAPE_DONE. */
struct scrape_disk_io {
    uint64_t read_bytes, written_bytes;
};
void scrape_set_disk_io(struct scrape *scrape, struct scrape_disk_io bytes);

/* Append Prometheus text; once, after SCRAPE_DONE, on any thread. With `restricted` no topic or
 * group is named. False: out of memory, now or in a step. */
MUST_USE bool scrape_print(struct scrape *scrape, bool restricted, struct out *out);

/* Instead of scrape_print(): the metrics that Kafka has too, named as by the JMX exporter. */
MUST_USE bool scrape_print_exported(struct scrape *scrape, bool restricted, struct out *out);
