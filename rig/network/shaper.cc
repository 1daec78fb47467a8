// Delays, paces and drops IP packets: the job of `tc netem`, which many kernels lack. It reads them from a TUN device
// and writes them back when they are due, so TCP meets the impairment in its handshakes, windows and timeouts.
//
//   shaper DEVICE
//
// Each line of input sets a link, whose ends are addresses or `all`:
//
//   FROM TO DELAY_MS MS_PER_BYTE QUEUE_MS LOSS PACKET_BYTES_MAX
//
// A packet crosses up to three links in turn: its sender's, the pair's, and its receiver's. The program prints a line
// when the device exists, and after each line of input. It ends with its input.
#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <map>
#include <optional>
#include <string>

namespace {

/** About 100 MB. Further packets are dropped, as by a router whose memory is full. */
constexpr size_t PACKETS_MAX = 65'536;
/** More than the device's MTU. */
constexpr size_t READ_BYTES = 2'048;
/** A flood must not keep due packets and commands waiting. */
constexpr int READS_IN_A_ROW_MAX = 64;
constexpr double SLEEP_MS_MAX = 999;

/** The 4 or 16 bytes of an address, or none for all hosts. */
using Address = std::string;
using Ends = std::pair<Address, Address>;

enum Hop { SENDER, PAIR, RECEIVER, ARRIVED };

struct Packet {
  std::string bytes;
  int hop = SENDER;

  /** The ends of the link at this hop. The offsets are those of the IPv4 and IPv6 headers. */
  Ends ends() const {
    const bool isFour = bytes[0] >> 4 == 4;
    const size_t offset = isFour ? 12 : 8;
    const size_t size = isFour ? 4 : 16;
    return {bytes.substr(offset, hop == RECEIVER ? 0 : size), bytes.substr(offset + size, hop == SENDER ? 0 : size)};
  }
};

/** A tail-drop queue, a transmitter, and a wire. */
struct Link {
  double delayMs, msPerByte, queueMs, loss, packetBytesMax;
  double idleAtMs, lastExitAtMs;

  /** When a packet comes out at the other end, unless it is dropped. */
  std::optional<double> cross(double bytes, double atMs) {
    if (bytes > packetBytesMax || idleAtMs - atMs > queueMs || drand48() < loss) return std::nullopt;
    idleAtMs = std::max(idleAtMs, atMs) + bytes * msPerByte;
    // Packets keep their order when the delay shrinks.
    lastExitAtMs = std::max(lastExitAtMs, idleAtMs + delayMs);
    return lastExitAtMs;
  }
};

double nowMs() {
  timespec now{};
  clock_gettime(CLOCK_MONOTONIC, &now);
  return static_cast<double>(now.tv_sec) * 1e3 + static_cast<double>(now.tv_nsec) / 1e6;
}

Address parseAddress(const char* text) {
  char bytes[16];
  if (inet_pton(AF_INET, text, bytes) == 1) return {bytes, 4};
  if (inet_pton(AF_INET6, text, bytes) == 1) return {bytes, 16};
  return {};
}

class Shaper {
 public:
  explicit Shaper(int device) : device_(device) {}

  void run() {
    pollfd inputs[] = {{device_, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};
    while ((inputs[0].revents & POLLERR) == 0) {
      const double waitMs = packets_.empty() ? SLEEP_MS_MAX : packets_.begin()->first - nowMs();
      const timespec wait{0, static_cast<long>(std::clamp(waitMs, 0.0, SLEEP_MS_MAX) * 1e6)};
      if (ppoll(inputs, 2, &wait, nullptr) < 0) continue;
      if (inputs[0].revents != 0) receive();
      advance();
      if (inputs[1].revents != 0 && !readCommand()) return;
    }
  }

 private:
  bool readCommand() {
    char from[64], to[64];
    if (std::scanf("%63s %63s", from, to) != 2) return false;
    Link& link = links_[{parseAddress(from), parseAddress(to)}];
    for (double* field : {&link.delayMs, &link.msPerByte, &link.queueMs, &link.loss, &link.packetBytesMax}) {
      if (std::scanf("%lf", field) != 1) return false;
    }
    // A backlog of the old rate must not overflow the new queue.
    link.idleAtMs = 0;
    return std::puts("set") >= 0;
  }

  void receive() {
    char buffer[READ_BYTES];
    for (int reads = 0; reads < READS_IN_A_ROW_MAX; reads++) {
      const ssize_t size = read(device_, buffer, sizeof buffer);
      if (size <= 0) return;
      if (packets_.size() < PACKETS_MAX) packets_.emplace(nowMs(), Packet{{buffer, buffer + size}});
    }
  }

  /** Links count from the time when a packet was due, so waking up late does not lower their rate. */
  void advance() {
    for (const double untilMs = nowMs(); !packets_.empty() && packets_.begin()->first <= untilMs;) {
      auto entry = packets_.extract(packets_.begin());
      Packet& packet = entry.mapped();
      if (packet.hop == ARRIVED) {
        // A packet that the device refuses is lost.
        [[maybe_unused]] const ssize_t written = write(device_, packet.bytes.data(), packet.bytes.size());
        continue;
      }
      if (const auto link = links_.find(packet.ends()); link != links_.end()) {
        const auto exitAtMs = link->second.cross(static_cast<double>(packet.bytes.size()), entry.key());
        if (!exitAtMs) continue;
        entry.key() = *exitAtMs;
      }
      packet.hop++;
      packets_.insert(std::move(entry));
    }
  }

  const int device_;
  std::map<Ends, Link> links_;
  /** By the time of their next hop. Those of equal time stay in order. */
  std::multimap<double, Packet> packets_;
};

}  // namespace

int main(int count, char** words) {
  if (count != 2) return 2;
  ifreq request{};
  request.ifr_flags = IFF_TUN | IFF_NO_PI;
  std::snprintf(request.ifr_name, IFNAMSIZ, "%s", words[1]);
  const int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (device < 0 || ioctl(device, TUNSETIFF, &request) != 0) {
    std::perror("/dev/net/tun");
    return 1;
  }
  // poll cannot see a line that waits in a buffer.
  std::setbuf(stdin, nullptr);
  std::setbuf(stdout, nullptr);
  srand48(getpid());
  std::puts("ready");
  Shaper(device).run();
}
