// A long cable: two TUN devices, each of which receives the packets of the other after a delay. It does the job of
// `tc netem`, which many kernels lack. TCP sees the real round trip, in its handshakes, windows and timeouts.
//
//   cable DEVICE DEVICE DELAY_MICROSECONDS
//
// It prints a line when the devices exist. On standard input, `c` cuts the cable and `m` mends it. A cut cable drops
// packets silently. The program ends with its input.
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <deque>
#include <vector>

namespace {

constexpr int64_t SECOND_NS = 1'000'000'000;
/** Further packets are dropped, as by a router whose buffer is full. */
constexpr size_t PACKETS_MAX = 65'536;
constexpr size_t PACKET_BYTES_MAX = 65'536;

struct Packet {
  int64_t dueNs;
  int target;
  std::vector<char> bytes;
};

int64_t nowNs() {
  timespec now{};
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * SECOND_NS + now.tv_nsec;
}

int openDevice(const char* name) {
  ifreq request{};
  request.ifr_flags = IFF_TUN | IFF_NO_PI;
  std::snprintf(request.ifr_name, IFNAMSIZ, "%s", name);
  const int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (device >= 0 && ioctl(device, TUNSETIFF, &request) == 0) return device;
  std::perror(name);
  std::exit(1);
}

}  // namespace

int main(int count, char** words) {
  if (count != 4) return 2;
  pollfd inputs[] = {{openDevice(words[1]), POLLIN, 0}, {openDevice(words[2]), POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};
  const int64_t delayNs = std::atoll(words[3]) * 1'000;
  std::puts("ready");
  std::fflush(stdout);
  std::deque<Packet> packets;
  std::vector<char> buffer(PACKET_BYTES_MAX);
  for (char state = 'm';;) {
    const int64_t waitNs = packets.empty() ? SECOND_NS : packets.front().dueNs - nowNs();
    const timespec wait = waitNs > 0 ? timespec{waitNs / SECOND_NS, waitNs % SECOND_NS} : timespec{};
    ppoll(inputs, 3, &wait, nullptr);
    if (inputs[2].revents != 0 && read(STDIN_FILENO, &state, 1) != 1) return 0;
    for (int end = 0; end < 2; end++) {
      for (ssize_t size; inputs[end].revents != 0 && (size = read(inputs[end].fd, buffer.data(), buffer.size())) > 0;) {
        if (state == 'c' || packets.size() >= PACKETS_MAX) continue;
        packets.push_back({nowNs() + delayNs, inputs[1 - end].fd, {buffer.begin(), buffer.begin() + size}});
      }
    }
    for (; !packets.empty() && packets.front().dueNs <= nowNs(); packets.pop_front()) {
      const Packet& packet = packets.front();
      // A device that is down refuses the packet, which is then lost.
      [[maybe_unused]] const ssize_t written = write(packet.target, packet.bytes.data(), packet.bytes.size());
    }
  }
}
