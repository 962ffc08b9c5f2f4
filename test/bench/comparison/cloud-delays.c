/*
 * cloud-delays SYNC_US ROUND_TRIP_US COMMAND...
 *
 * Runs a command, and everything that it starts, with the delays of cloud machines. Needs root and
 * Linux 5.19. It is written in C because the timers of Node.js are no finer than a millisecond.
 *
 * Network: in a new network namespace, packets to 127.0.0.1 are routed through a TUN device, where
 * this program holds each for half a round trip. Unlike netem, that works on minimal kernels.
 *
 * Disk: a seccomp filter suspends fsync, fdatasync and positioned writes to O_DSYNC files until
 * this program lets them continue. Unlike LD_PRELOAD, that also reaches Go programs.
 */
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <sched.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define PACKET_MAX_BYTES 65535
#define NS_PER_SECOND 1000000000LL

/* A packet or a suspended system call. TCP windows and thread counts bound their number. */
struct held {
  struct held *next;
  int64_t due_ns;
  size_t size;
  char bytes[];
};

/* All items of a queue have the same delay, so the first is due first. */
struct queue {
  struct held *first, *last;
  int64_t delay_ns;
  int descriptor;
  void (*release)(int descriptor, const void *bytes, size_t size);
};

/* The rule for local addresses moves behind ours, which matches only outgoing packets. */
static const char *const network_setup =
    "ip link set lo up && ip link set delay0 mtu 65535 txqueuelen 30000 up"
    " && ip address add 127.0.0.2/32 dev delay0"
    " && sysctl -qew net.ipv6.conf.all.disable_ipv6=1 net.ipv4.conf.all.rp_filter=0"
    " net.ipv4.conf.delay0.rp_filter=0 net.ipv4.conf.delay0.route_localnet=1"
    " net.ipv4.conf.delay0.accept_local=1"
    " && ip route add 127.0.0.1 dev delay0 src 127.0.0.1 table 100"
    " && ip rule add priority 10 iif lo to 127.0.0.1 table 100"
    " && ip rule add priority 20 table local && ip rule delete priority 0";

static int64_t now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * NS_PER_SECOND + now.tv_nsec;
}

static void hold(struct queue *queue, const void *bytes, size_t size) {
  struct held *item = malloc(sizeof *item + size);
  if (!item) err(1, "malloc");
  *item = (struct held){.due_ns = now_ns() + queue->delay_ns, .size = size};
  memcpy(item->bytes, bytes, size);
  *(queue->first ? &queue->last->next : &queue->first) = item;
  queue->last = item;
}

/* Releases the items that are due, and returns when the next one is. */
static int64_t release_due(struct queue *queue) {
  while (queue->first && queue->first->due_ns <= now_ns()) {
    struct held *item = queue->first;
    queue->first = item->next;
    queue->release(queue->descriptor, item->bytes, item->size);
    free(item);
  }
  return queue->first ? queue->first->due_ns : now_ns() + NS_PER_SECOND;
}

static int create_network(void) {
  if (unshare(CLONE_NEWNET) < 0) err(1, "cannot create a network namespace (run as root)");
  struct ifreq device = {.ifr_name = "delay0", .ifr_flags = IFF_TUN | IFF_NO_PI};
  int tun = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
  if (tun < 0 || ioctl(tun, TUNSETIFF, &device) < 0) err(1, "cannot create a TUN device");
  if (system(network_setup) != 0) errx(1, "cannot set up routes (needs iproute2 and procps)");
  return tun;
}

static void receive_packets(struct queue *packets) {
  static char packet[PACKET_MAX_BYTES];
  for (ssize_t size; (size = read(packets->descriptor, packet, sizeof packet)) > 0;)
    hold(packets, packet, size);
}

static void deliver_packet(int tun, const void *packet, size_t size) {
  if (write(tun, packet, size) < 0) err(1, "cannot deliver a packet");
}

#define SUSPEND(call)                              \
  BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1), \
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF)

static int intercept_syncs(void) {
  struct sock_filter rules[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      SUSPEND(SYS_fsync),
      SUSPEND(SYS_fdatasync),
      SUSPEND(SYS_pwrite64),
      SUSPEND(SYS_pwritev),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  struct sock_fprog program = {sizeof rules / sizeof *rules, rules};
  /* Without WAIT_KILLABLE_RECV, each of Go's preemption signals would restart the delay. */
  int flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV |
              SECCOMP_FILTER_FLAG_SPEC_ALLOW;
  int listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program);
  if (listener < 0) err(1, "cannot install the seccomp filter (needs Linux 5.19)");
  return listener;
}

static int is_sync(const struct seccomp_notif *call) {
  if (call->data.nr == SYS_fsync || call->data.nr == SYS_fdatasync) return 1;
  char path[64];
  snprintf(path, sizeof path, "/proc/%u/fdinfo/%d", call->pid, (int)call->data.args[0]);
  FILE *info = fopen(path, "r");
  if (!info) return 0;
  unsigned flags;
  int is_parsed = fscanf(info, "pos: %*d flags: %o", &flags) == 1;
  fclose(info);
  return is_parsed && (flags & O_DSYNC);
}

/* Both ioctls fail if the caller has been killed, which leaves nothing to do. */
static void resume_call(int listener, const void *id, size_t size) {
  struct seccomp_notif_resp response = {.flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
  memcpy(&response.id, id, size);
  ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response);
}

static void receive_call(struct queue *calls) {
  struct seccomp_notif call = {0};
  if (ioctl(calls->descriptor, SECCOMP_IOCTL_NOTIF_RECV, &call) < 0) return;
  if (is_sync(&call)) hold(calls, &call.id, sizeof call.id);
  else resume_call(calls->descriptor, &call.id, sizeof call.id);
}

static void relay_until_exit(struct queue *packets, struct queue *calls, pid_t child) {
  struct pollfd sources[] = {
      {.fd = packets->descriptor, .events = POLLIN},
      {.fd = calls->descriptor, .events = POLLIN},
      {.fd = syscall(SYS_pidfd_open, child, 0), .events = POLLIN},
  };
  if (sources[2].fd < 0) err(1, "pidfd_open");
  while (!sources[2].revents) {
    int64_t packet_due_ns = release_due(packets), call_due_ns = release_due(calls);
    int64_t wait_ns = (packet_due_ns < call_due_ns ? packet_due_ns : call_due_ns) - now_ns();
    if (wait_ns < 0) wait_ns = 0;
    struct timespec timeout = {wait_ns / NS_PER_SECOND, wait_ns % NS_PER_SECOND};
    if (ppoll(sources, 3, &timeout, NULL) <= 0) continue;
    if (sources[0].revents & POLLIN) receive_packets(packets);
    if (sources[1].revents & POLLIN) receive_call(calls);
  }
}

int main(int argc, char **argv) {
  if (argc < 4) errx(2, "usage: cloud-delays SYNC_US ROUND_TRIP_US COMMAND...");
  struct queue packets = {
      .delay_ns = atoll(argv[2]) * 1000 / 2, .descriptor = create_network(), .release = deliver_packet};
  struct queue calls = {
      .delay_ns = atoll(argv[1]) * 1000, .descriptor = intercept_syncs(), .release = resume_call};
  pid_t child = fork();
  if (child < 0) err(1, "fork");
  if (child == 0) {
    execvp(argv[3], argv + 3);
    err(1, "cannot run %s", argv[3]);
  }
  /* A real network and disk do not wait for a free core. The benchmark measures the result. */
  prctl(PR_SET_TIMERSLACK, 1);
  if (sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){.sched_priority = 1}) < 0)
    warn("no real-time priority, so delays grow under load");
  relay_until_exit(&packets, &calls, child);
  int status;
  if (waitpid(child, &status, 0) < 0) err(1, "waitpid");
  return WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}
