// `delay MICROSECONDS` holds each packet of netfilter's queue 0 for that long. It stands in for
// netem, which many kernels of virtual machines lack. Node's timers are too coarse for this.
// It prints a line when it is ready, and ends when its standard input is closed.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_queue.h>
#include <linux/netlink.h>
#include <poll.h>
#include <sched.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>

struct message {
  struct nlmsghdr header;
  struct nfgenmsg queue;
  char attributes[8192];
};

static int netlink;

// This ring has the packets in the order of their arrival. Its indexes wrap around by themselves.
static struct {
  uint32_t id;
  int64_t due_ns;
} held[UINT16_MAX + 1];
static uint16_t first, next;

static int64_t now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000000LL + now.tv_nsec;
}

static struct message *begin(int type) {
  static struct message message;
  message.header.nlmsg_len = NLMSG_LENGTH(sizeof message.queue);
  message.header.nlmsg_type = NFNL_SUBSYS_QUEUE << 8 | type;
  message.header.nlmsg_flags = NLM_F_REQUEST;
  return &message;
}

static void append(struct message *message, int type, const void *data, int size) {
  char *end = (char *)message + message->header.nlmsg_len;
  memcpy(end, &(struct nlattr){NLA_HDRLEN + size, type}, NLA_HDRLEN);
  memcpy(end + NLA_HDRLEN, data, size);
  message->header.nlmsg_len += NLA_HDRLEN + NLA_ALIGN(size);
}

static void bind_queue(void) {
  struct nfqnl_msg_config_cmd command = {NFQNL_CFG_CMD_BIND};
  struct nfqnl_msg_config_params copy = {0, NFQNL_COPY_META};
  uint32_t flags = htonl(NFQA_CFG_F_GSO), max_packets = htonl(UINT16_MAX);
  int buffer_bytes = 1 << 25;
  netlink = socket(AF_NETLINK, SOCK_RAW, NETLINK_NETFILTER);
  setsockopt(netlink, SOL_SOCKET, SO_RCVBUFFORCE, &buffer_bytes, sizeof buffer_bytes);
  struct message *message = begin(NFQNL_MSG_CONFIG);
  append(message, NFQA_CFG_CMD, &command, sizeof command);
  append(message, NFQA_CFG_PARAMS, &copy, sizeof copy);
  append(message, NFQA_CFG_FLAGS, &flags, sizeof flags);
  append(message, NFQA_CFG_MASK, &flags, sizeof flags);
  append(message, NFQA_CFG_QUEUE_MAXLEN, &max_packets, sizeof max_packets);
  send(netlink, message, message->header.nlmsg_len, 0);
}

static void hold_new(int64_t delay_ns) {
  static struct message message;
  while (recv(netlink, &message, sizeof message, MSG_DONTWAIT) > 0) {
    if (message.header.nlmsg_type != (NFNL_SUBSYS_QUEUE << 8 | NFQNL_MSG_PACKET)) continue;
    // The first attribute begins with the id.
    memcpy(&held[next].id, message.attributes + NLA_HDRLEN, sizeof held[next].id);
    held[next++].due_ns = now_ns() + delay_ns;
  }
}

static void release_until(int64_t until_ns) {
  struct nfqnl_msg_verdict_hdr verdict = {htonl(NF_ACCEPT)};
  while (first != next && held[first].due_ns <= until_ns) verdict.id = held[first++].id;
  if (verdict.id == 0) return;
  struct message *message = begin(NFQNL_MSG_VERDICT_BATCH);
  append(message, NFQA_VERDICT_HDR, &verdict, sizeof verdict);
  send(netlink, message, message->header.nlmsg_len, 0);
}

int main(int count, char **arguments) {
  if (count != 2) return 2;
  int64_t delay_ns = atol(arguments[1]) * 1000;
  // A network does not become slower when the processors are busy.
  sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){1});
  prctl(PR_SET_TIMERSLACK, 1);
  bind_queue();
  puts("ready");
  fflush(stdout);
  struct pollfd inputs[] = {{0, POLLIN}, {netlink, POLLIN}};
  while (inputs[0].revents == 0) {
    int64_t wait_ns = held[first].due_ns - now_ns();
    struct timespec wait = {0, wait_ns > 0 ? wait_ns : 0};
    ppoll(inputs, 2, first == next ? NULL : &wait, NULL);
    hold_new(delay_ns);
    release_until(now_ns());
  }
  release_until(INT64_MAX);
}
