// How a thread sleeps in its ring, on this kernel and as on one without IORING_ENTER_NO_IOWAIT.
#include "../server/io/uring.h"

#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <climits>
#include <fstream>
#include <string>
#include <thread>

#include "support/check.h"
#include "support/uring_probe.h"

namespace {

constexpr uint32_t THIS_KERNEL = 0;
constexpr uint32_t OLD_KERNEL = henge::IORING_FEAT_NO_IOWAIT;
constexpr int SLEEPERS = 16;
constexpr int LOOKS_MAX = 500;

std::string wordAfter(const std::string& name, const std::string& path) {
  std::ifstream file(path);
  std::string word;
  while (file >> word && word != name) continue;
  return file >> word ? word : "";
}

// Has no timeout, so a lost wake-up hangs the test.
void awaitReadable(henge::Uring& uring, int descriptor) {
  uring.add(henge::IORING_OP_POLL_ADD, descriptor, 0).poll32_events = POLLIN;
  std::vector<pollfd> awaited = {{descriptor, POLLIN, 0}};
  for (bool isDone = false; !isDone;) {
    if (uring.prefersPoll()) uring.submitAndPoll(&awaited, INT_MAX);
    else uring.submit(1, INT_MAX);
    uring.take([&](const henge::io_uring_cqe&) { isDone = true; });
  }
}

// The machine's tasks in iowait, while SLEEPERS threads sleep. Unlike the time in iowait, this count needs no idle
// core. Other programs can only add to it, so the lowest reading counts.
int tasksInIowait(uint32_t kernel) {
  if (!hasUring()) check::skip(NO_URING);
  const int alarm = eventfd(0, 0);
  std::array<std::thread, SLEEPERS> sleepers;
  std::atomic<int> opened = 0;
  std::atomic<long> task = 0;
  for (std::thread& sleeper : sleepers) {
    task = 0;
    sleeper = std::thread([&] {
      henge::Uring uring;
      const bool isOpen = uring.open(kernel);
      task = isOpen ? syscall(SYS_gettid) : -1;
      if (!isOpen) return;
      opened++;
      awaitReadable(uring, alarm);
    });
    while (task >= 0 && wordAfter("State:", "/proc/self/task/" + std::to_string(task) + "/status") != "S") usleep(100);
  }
  int lowest = INT_MAX;
  for (int look = 0; look < LOOKS_MAX && lowest >= SLEEPERS / 2; look++) {
    lowest = std::min(lowest, std::stoi(wordAfter("procs_blocked", "/proc/stat")));
    usleep(10'000);
  }
  eventfd_write(alarm, 1);
  for (std::thread& sleeper : sleepers) sleeper.join();
  close(alarm);
  CHECK(opened > 0);
  if (opened < SLEEPERS) check::skip("the limit of locked memory allows too few rings");
  return lowest;
}

}  // namespace

TEST("an idle thread is not in iowait") { CHECK(tasksInIowait(THIS_KERNEL) < SLEEPERS / 2); }

TEST("an idle thread is not in iowait on an old kernel") { CHECK(tasksInIowait(OLD_KERNEL) < SLEEPERS / 2); }

TEST("every byte wakes a thread on an old kernel, while it turns busy and quiet again") {
  if (!hasUring()) check::skip(NO_URING);
  henge::Uring uring;
  int ends[2];
  CHECK(uring.open(OLD_KERNEL) && socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
  std::thread echo([&] {
    for (char byte = 0; read(ends[1], &byte, 1) == 1 && write(ends[1], &byte, 1) == 1;) continue;
  });
  int echoes = 0;
  for (int i = 0; i < 1'000; i++) {
    if (i == 500) usleep(250'000);
    char byte = 0;
    if (write(ends[0], &byte, 1) == 1) awaitReadable(uring, ends[0]);
    if (recv(ends[0], &byte, 1, MSG_DONTWAIT) == 1) echoes++;
  }
  close(ends[0]);
  echo.join();
  close(ends[1]);
  CHECK(echoes == 1'000);
}

TEST_MAIN
