// Returns each IPv4 packet of a TUN device after a delay, with its source and destination swapped: delay_line DEVICE MICROSECONDS
//
// The swap leaves all checksums valid. To the host, the device's far end looks like a distant copy of the host itself.
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <netinet/ip.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

enum { CAPACITY = 1 << 15, MTU = 1500 };

static struct packet {
    long long due;
    ssize_t size;
    union {
        struct iphdr header;
        char bytes[MTU];
    };
} queue[CAPACITY];

static long long microseconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000LL + now.tv_nsec / 1000;
}

int main(int count, char **words) {
    if (count != 3) errx(64, "usage: delay_line DEVICE MICROSECONDS");
    long long delay = atoll(words[2]);
    struct ifreq device = {.ifr_flags = IFF_TUN | IFF_NO_PI};
    strncpy(device.ifr_name, words[1], IFNAMSIZ - 1);
    int tun = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
    if (tun < 0 || ioctl(tun, TUNSETIFF, &device) < 0) err(1, "cannot attach to %s", words[1]);

    size_t head = 0;
    size_t tail = 0;
    for (;;) {
        while (tail - head < CAPACITY) {
            struct packet *packet = &queue[tail % CAPACITY];
            packet->size = read(tun, packet->bytes, MTU);
            if (packet->size <= 0) break;
            if (packet->header.version != 4) continue;
            uint32_t source = packet->header.saddr;
            packet->header.saddr = packet->header.daddr;
            packet->header.daddr = source;
            packet->due = microseconds() + delay;
            tail++;
        }
        long long wait = 0;
        for (; head < tail; head++) {
            struct packet *packet = &queue[head % CAPACITY];
            wait = packet->due - microseconds();
            if (wait > 0) break;
            if (write(tun, packet->bytes, packet->size) < 0) err(1, "cannot deliver a packet");
        }
        struct pollfd input = {.fd = tun, .events = tail - head < CAPACITY ? POLLIN : 0};
        struct timespec timeout = {.tv_sec = wait / 1000000, .tv_nsec = wait % 1000000 * 1000};
        ppoll(&input, 1, head < tail ? &timeout : NULL, NULL);
    }
}
