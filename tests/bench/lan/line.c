// Usage: line DEVICE MICROSECONDS. Hands each packet of that tun device back to the kernel after so long.
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { kPackets = 1024, kPacketBytes = 1 << 16, kSecondNs = 1000000000 };

static struct Packet {
  int64_t due_ns;
  ssize_t size;
  char bytes[kPacketBytes];
} ring[kPackets];

static int64_t now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (int64_t)now.tv_sec * kSecondNs + now.tv_nsec;
}

int main(int argc, char** argv) {
  if (argc != 3) errx(2, "usage: line DEVICE MICROSECONDS");
  struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
  snprintf(request.ifr_name, sizeof request.ifr_name, "%s", argv[1]);
  struct pollfd device = {.fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK), .events = POLLIN};
  if (ioctl(device.fd, TUNSETIFF, &request) != 0) err(1, "%s", argv[1]);
  const int64_t delay_ns = atoll(argv[2]) * 1000;
  prctl(PR_SET_TIMERSLACK, 1);
  size_t oldest = 0, held = 0;
  for (;;) {
    for (; held < kPackets; ++held) {
      struct Packet* packet = &ring[(oldest + held) % kPackets];
      packet->size = read(device.fd, packet->bytes, kPacketBytes);
      if (packet->size <= 0) break;
      packet->due_ns = now_ns() + delay_ns;
    }
    int64_t left_ns = 0;
    while (held > 0 && (left_ns = ring[oldest].due_ns - now_ns()) <= 0) {
      if (write(device.fd, ring[oldest].bytes, ring[oldest].size) < 0) err(1, "%s", argv[1]);
      oldest = --held == 0 ? 0 : (oldest + 1) % kPackets;  // the first places are in the cache
    }
    const struct timespec left = {left_ns / kSecondNs, left_ns % kSecondNs};
    ppoll(&device, 1, held > 0 ? &left : NULL, NULL);
  }
}
