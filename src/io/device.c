/* device.c - see device.h. */
#include "io/device.h"

#include <stdatomic.h>

#include "io/backend.h"

#define MIB (INT64_C(1024) * 1024)

/* The time of a sync shows the latency up to the first size, and the bandwidth from the second. */
#define SMALL_BYTES_MAX (UINT64_C(32) * 1024)
#define LARGE_BYTES_MIN (UINT64_C(256) * 1024)

#define MEASURED_FILES_MIN 4U

/* A throttled device serves a burst at once and then pauses, so one commit says little. */
#define MEASURED_US 100000

/* A device that syncs fewer than 5,000 files a second is short of operations. */
#define SCARCE_FILE_US 200
#define SCARCE_FOR_MS  60000

/* A small sync is delayed if it takes this much more than twice the latency. */
#define DELAYED_EXTRA_US 8000

#define BUDGET_EXTRA_US  4000
#define BUDGET_BYTES_MIN (MIB / 2)
#define BUDGET_BYTES_MAX (64 * MIB)

struct io_device *io_device_of(struct io *io, const char *path)
{
    return io->backend->device(io, path);
}

/* A wait behind background tasks must not raise the latency, which would raise their budget. */
static void observe_latency(struct io_device *device, struct io_device_sync sync)
{
    int64_t latency_us = device->latency_us;
    if (latency_us == 0)
        device->latency_us = sync.took_us;
    else if (sync.took_us < latency_us)
        device->latency_us = latency_us - (latency_us - sync.took_us + 3) / 4;
    else if (sync.files == 1 && sync.bytes <= SMALL_BYTES_MAX && device->tasks == 0)
        device->latency_us = MIN(latency_us + latency_us / 128 + 1, sync.took_us);
}

static void observe_bytes(struct io_device *device, struct io_device_sync sync)
{
    int64_t tasks = sync.background ? MAX((int64_t)device->tasks, 1) : 1;
    int64_t mib_us = MAX(sync.took_us * MIB / (int64_t)sync.bytes / tasks, 1);
    int64_t mean_us = device->mib_us;
    device->mib_us = mean_us == 0 ? mib_us : (3 * mean_us + MIN(mib_us, 8 * mean_us)) / 4;
}

static void observe_operations(struct io_device *device, struct io_device_sync sync, int64_t now_ms)
{
    device->files_us += sync.took_us - device->shortest_us;
    device->files += sync.files;
    if (device->files_us < MEASURED_US) return;
    bool scarce = device->files_us / (int64_t)device->files >= SCARCE_FILE_US;
    device->scarce_until_ms = scarce ? now_ms + SCARCE_FOR_MS : 0;
    device->files_us = 0;
    device->files = 0;
}

void io_device_observe(struct io_device *device, struct io_device_sync sync, int64_t now_ms)
{
    if (sync.files == 0 || sync.took_us <= 0) return;
    if (!sync.background && sync.bytes < LARGE_BYTES_MIN &&
        sync.took_us > 2 * device->latency_us + DELAYED_EXTRA_US)
        device->delayed_syncs++;
    if (atomic_exchange(&device->observing, true)) return; /* One sample is not worth a wait. */
    if (device->shortest_us == 0 || sync.took_us < device->shortest_us)
        device->shortest_us = sync.took_us;
    observe_latency(device, sync);
    if (sync.bytes >= LARGE_BYTES_MIN) observe_bytes(device, sync);
    if (sync.files >= MEASURED_FILES_MIN && sync.bytes <= sync.files * LARGE_BYTES_MIN)
        observe_operations(device, sync, now_ms);
    device->observing = false;
}

uint32_t io_device_share_bytes(const struct io_device *device)
{
    int64_t latency_us = device->latency_us;
    int64_t mib_us = device->mib_us;
    int64_t bytes =
        mib_us == 0 ? 0 : (latency_us + MAX(latency_us, BUDGET_EXTRA_US)) * MIB / mib_us;
    bytes = MIN(MAX(bytes, BUDGET_BYTES_MIN), BUDGET_BYTES_MAX) / (device->tasks + 1);
    return MAX((uint32_t)bytes / IO_SHARE_BYTES_MIN, 1U) * IO_SHARE_BYTES_MIN;
}

void io_device_begin(struct io_device *device)
{
    device->tasks++;
}

void io_device_end(struct io_device *device)
{
    assert(device->tasks > 0);
    device->tasks--;
}

void io_device_limit_reads(struct io *io, struct io_device *device, struct io_file *file)
{
    if (io->backend->limit_reads != NULL) io->backend->limit_reads(file, device);
}
