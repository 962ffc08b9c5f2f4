// Routes IPv4 packets between the TUN devices tun1 to tun15, over links with a delay, a rate and a
// loss. Host H of site S has the address 10.78.S.H and the device tunH. Many kernels lack netem.
//
// Each line of input gets one line of output:
//   link FROM TO DELAY_SECONDS BYTES_PER_SECOND LOSS   sets one direction between two sites
//   count                                              prints the bytes that have left each site
#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

enum { SITE_COUNT = 4, DEVICE_COUNT = 16, PACKET_MAX_BYTES = 1500, READS_PER_TURN = 64 };
// Offsets in an IPv4 header.
enum { SOURCE_SITE = 14, TARGET_SITE = 18, TARGET_HOST = 19, HEADER_BYTES = 20 };
// A link queues the data of one round trip, as routers do, but of at least this time.
static const double QUEUE_MIN_SECONDS = 0.05;

typedef struct Packet {
  struct Packet *next;
  double arrives_at;
  int size;
  unsigned char bytes[PACKET_MAX_BYTES];
} Packet;

typedef struct {
  Packet *head, *tail;
  double delay, rate, loss, busy_until;
} Link;

static Link links[SITE_COUNT][SITE_COUNT];
// The first element is the standard input.
static struct pollfd inputs[DEVICE_COUNT];
static long outgoing_bytes[SITE_COUNT];

static double read_clock(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

// Returns false if the packet is dropped.
static bool enqueue(Packet *packet) {
  const unsigned char *ip = packet->bytes;
  if (packet->size < HEADER_BYTES || ip[0] >> 4 != 4) return false;
  if (ip[SOURCE_SITE] >= SITE_COUNT || ip[TARGET_SITE] >= SITE_COUNT) return false;
  if (ip[TARGET_HOST] == 0 || ip[TARGET_HOST] >= DEVICE_COUNT) return false;
  Link *link = &links[ip[SOURCE_SITE]][ip[TARGET_SITE]];
  double now = read_clock(), queued = link->busy_until - now;
  if (link->rate == 0 || drand48() < link->loss) return false;
  if (queued > 2 * link->delay && queued > QUEUE_MIN_SECONDS) return false;
  link->busy_until = (queued > 0 ? link->busy_until : now) + packet->size / link->rate;
  packet->arrives_at = link->busy_until + link->delay;
  if (ip[SOURCE_SITE] != ip[TARGET_SITE]) outgoing_bytes[ip[SOURCE_SITE]] += packet->size;
  if (link->head) link->tail->next = packet;
  else link->head = packet;
  link->tail = packet;
  return true;
}

static void read_packets(int device) {
  for (int count = 0; count < READS_PER_TURN; count++) {
    Packet *packet = malloc(sizeof *packet);
    packet->next = NULL;
    int size = packet->size = read(device, packet->bytes, PACKET_MAX_BYTES);
    if (!enqueue(packet)) free(packet);
    if (size <= 0) return;
  }
}

// Delivers the packets that have arrived, and returns the seconds until the next one does.
static double deliver_packets(void) {
  double now = read_clock(), wait = 0.5;
  for (Link *link = links[0]; link < links[0] + SITE_COUNT * SITE_COUNT; link++) {
    while (link->head && link->head->arrives_at <= now) {
      Packet *packet = link->head;
      link->head = packet->next;
      // This fails if the host is not up, which loses the packet.
      (void)!write(inputs[packet->bytes[TARGET_HOST]].fd, packet->bytes, packet->size);
      free(packet);
    }
    if (link->head && link->head->arrives_at - now < wait) wait = link->head->arrives_at - now;
  }
  return wait;
}

static void run_command(void) {
  char line[200];
  unsigned from, to;
  double delay, rate, loss;
  if (!fgets(line, sizeof line, stdin)) exit(0);
  bool is_link = sscanf(line, "link %u %u %lf %lf %lf", &from, &to, &delay, &rate, &loss) == 5;
  if (is_link && from < SITE_COUNT && to < SITE_COUNT) {
    links[from][to].delay = delay;
    links[from][to].rate = rate;
    links[from][to].loss = loss;
  }
  for (int site = 0; site < SITE_COUNT; site++) printf("%ld ", outgoing_bytes[site]);
  puts("");
  fflush(stdout);
}

int main(void) {
  // A buffer would hide lines from ppoll.
  setbuf(stdin, NULL);
  inputs[0] = (struct pollfd){.fd = STDIN_FILENO, .events = POLLIN};
  for (int host = 1; host < DEVICE_COUNT; host++) {
    struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
    snprintf(request.ifr_name, IFNAMSIZ, "tun%d", host);
    inputs[host] = (struct pollfd){.fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK), .events = POLLIN};
    if (ioctl(inputs[host].fd, TUNSETIFF, &request) != 0) {
      perror("cannot create a TUN device");
      return 1;
    }
  }
  for (;;) {
    ppoll(inputs, DEVICE_COUNT, &(struct timespec){.tv_nsec = deliver_packets() * 1e9}, NULL);
    if (inputs[0].revents) run_command();
    for (int host = 1; host < DEVICE_COUNT; host++)
      if (inputs[host].revents & POLLIN) read_packets(inputs[host].fd);
  }
}
