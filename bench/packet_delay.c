/* packet_delay.c - a network device that returns each IPv4 packet after a delay.
 *
 *   packet_delay TUN_DEVICE DELAY_US
 *
 * It swaps the source and destination addresses, which keeps the checksums valid. A connection to
 * the device's peer thus reaches the device's own address, with a round trip of twice the delay.
 * Unlike a proxy, this leaves TCP's windows in effect, and it needs no netem in the kernel. */
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/bytes.h"
#include "sys/clock.h"

#define MTU_BYTES         9000
#define QUEUE_PACKETS     16384U
#define US_PER_S          1000000
#define IPV4_HEADER_BYTES 20
#define SOURCE_AT         12
#define DESTINATION_AT    16

struct packet {
    int64_t due_us; /* Monotonic. */
    size_t size_bytes;
    uint8_t bytes[MTU_BYTES];
};

static struct packet queue[QUEUE_PACKETS];
static uint64_t received, sent;

/* Takes at most one packet. False: the device has none, or the queue is full. */
static bool receive(int fd, int64_t due_us)
{
    if (received - sent == QUEUE_PACKETS) return false;
    struct packet *packet = &queue[received % QUEUE_PACKETS];
    ssize_t size = read(fd, packet->bytes, sizeof(packet->bytes));
    if (size < IPV4_HEADER_BYTES || packet->bytes[0] >> 4U != 4) return size > 0;
    uint32_t source = load_be32(packet->bytes + SOURCE_AT);
    store_be32(packet->bytes + SOURCE_AT, load_be32(packet->bytes + DESTINATION_AT));
    store_be32(packet->bytes + DESTINATION_AT, source);
    packet->size_bytes = (size_t)size;
    packet->due_us = due_us;
    received++;
    return true;
}

/* Returns only after an error, with errno set. */
static void relay(int fd, int64_t delay_us)
{
    for (;;) {
        int64_t now_us = clock_us(CLOCK_MONOTONIC);
        bool more = receive(fd, now_us + delay_us);
        const struct packet *next = &queue[sent % QUEUE_PACKETS];
        int64_t left_us = sent == received ? US_PER_S : next->due_us - now_us;
        if (left_us <= 0) {
            if (write(fd, next->bytes, next->size_bytes) < 0) return;
            sent++;
        } else if (!more) {
            struct pollfd readable = {.fd = fd, .events = POLLIN};
            const struct timespec timeout = {left_us / US_PER_S, left_us % US_PER_S * 1000};
            if (ppoll(&readable, 1, &timeout, NULL) < 0) return;
        }
    }
}

int main(int argc, char **argv)
{
    int64_t delay_us = argc == 3 ? strtoll(argv[2], NULL, 10) : 0;
    if (delay_us <= 0) {
        (void)fputs("usage: packet_delay TUN_DEVICE DELAY_US\n", stderr);
        return 2;
    }
    struct ifreq device = {.ifr_flags = IFF_TUN | IFF_NO_PI};
    (void)snprintf(device.ifr_name, sizeof(device.ifr_name), "%s", argv[1]);
    int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    if (fd >= 0 && ioctl(fd, TUNSETIFF, &device) == 0) relay(fd, delay_us);
    perror("packet_delay");
    return 1;
}
