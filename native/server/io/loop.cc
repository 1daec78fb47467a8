#include "loop.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <utility>

#include "address.h"
#include "priority.h"
#include "run_delay.h"

// Glibc keeps freed memory that lies between used blocks until it is asked to return it. Musl has no such function.
extern "C" int malloc_trim(size_t keptBytes) noexcept __attribute__((weak));

namespace henge {

namespace {

// Connections accepted in a row, before older ones are served.
constexpr int ACCEPTS_MAX = 64;
// Silence after which TCP probes the other end, which finds half-open connections.
constexpr int KEEPALIVE_SECONDS = 60;
// A peer that responds to no probe for another minute is dead. The defaults of Linux take eleven minutes.
constexpr int PROBE_SECONDS = 10;
constexpr int PROBES_MAX = 6;
// The loop waits so long at rest, and then makes up the missed ticks together: waking up costs an idle node more than
// its ticks.
constexpr uint64_t REST_MS = Engine::REST_MS;
// How often the reserve of descriptors is checked while no connection enters it: the limit may have been lowered.
constexpr uint64_t RESERVE_LOOK_MS = 1'000;
// Failed handshakes that wait for takeRefusals(), each with another address or reason.
constexpr size_t FAILING_ADDRESSES_MAX = 64;

constexpr uint64_t nextMultiple(uint64_t of, uint64_t from) { return (from + of - 1) / of * of; }

void prepare(int descriptor) {
  const int on = 1;
  // A Unix socket refuses these options, and needs none of them.
  setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(descriptor, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPIDLE, &KEEPALIVE_SECONDS, sizeof KEEPALIVE_SECONDS);
  setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPINTVL, &PROBE_SECONDS, sizeof PROBE_SECONDS);
  setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPCNT, &PROBES_MAX, sizeof PROBES_MAX);
}

int openSpare() { return open("/dev/null", O_RDONLY | O_CLOEXEC); }

// Nested calls and tables of a script take up to 2 MiB of stack, and musl gives a thread 128 KiB.
void enlargeStacks() {
  constexpr size_t STACK_BYTES_MIN = 4 * 1024 * 1024;
  pthread_attr_t attributes;
  size_t bytes = 0;
  if (pthread_getattr_default_np(&attributes) != 0) return;
  pthread_attr_getstacksize(&attributes, &bytes);
  if (bytes < STACK_BYTES_MIN && pthread_attr_setstacksize(&attributes, STACK_BYTES_MIN) == 0)
    pthread_setattr_default_np(&attributes);
  pthread_attr_destroy(&attributes);
}

}  // namespace

Loop::Loop(Engine& engine, EngineLock& lock, const std::string& memory,
           std::shared_ptr<const Certificates> certificates, std::function<void()> onNews)
    : engine_(engine),
      lock_(lock),
      certificates_(std::move(certificates)),
      onNews_(std::move(onNews)),
      neighbours_(memory, engine.worker().store().workerIndex()) {}

Loop::~Loop() {
  if (thread_.joinable()) {
    isEnding_ = true;
    wake();
    thread_.join();
  }
  for (const Listener& listener : newListeners_) ::close(listener.descriptor);
  for (const Listener& listener : listeners_) ::close(listener.descriptor);
  for (const Newcomer& newcomer : newcomers_) ::close(newcomer.descriptor);
  for (const int descriptor : {wakeUp_, spare_}) {
    if (descriptor >= 0) ::close(descriptor);
  }
}

bool Loop::start(Io io) {
  wakeUp_ = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  spare_ = openSpare();
  if (wakeUp_ < 0) return false;
  nextTickMs_ = nextMultiple(Engine::TICK_MS, monotonicMs());
  // Signals are for the JavaScript thread. A new thread inherits the mask of the one that starts it, so all signals are
  // blocked meanwhile.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  // An io_uring belongs to the thread that opens it.
  sem_t isTried;
  sem_init(&isTried, 0, 0);
  bool isOpen = false;
  enlargeStacks();
  thread_ = std::thread([&] {
    const bool isGood = open(io);
    isOpen = isGood;
    sem_post(&isTried);
    if (isGood) run();
    encryption_.reset();
    sockets_.reset();
  });
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  pthread_setname_np(thread_.native_handle(), "henge-io");
  while (sem_wait(&isTried) != 0) continue;  // interrupted by a signal
  sem_destroy(&isTried);
  return isOpen;
}

void Loop::listenFor(int descriptor, Speaks speaks) {
  newListeners_.push_back({descriptor, speaks});
  // A worker without a mailbox must get no connections passed: another process may have taken the mailbox's name.
  engine_.showConnections(neighbours_.mailbox() >= 0);
}

void Loop::stopListening() {
  isDeaf_ = true;
  engine_.showConnections(false);
}

void Loop::adopt(int32_t connection, int descriptor, std::unique_ptr<TlsStream> stream) {
  newcomers_.push_back({connection, descriptor, std::move(stream)});
}

int32_t Loop::dialSibling(uint32_t workerIndex) {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0) return -1;
  const int32_t connection = neighbours_.pass(ends[1], workerIndex, Speaks::FEED) ? engine_.dialled() : -1;
  ::close(ends[1]);
  if (connection < 0) ::close(ends[0]);
  else adopt(connection, ends[0], nullptr);
  return connection;
}

std::string Loop::addressOf(int32_t connection) { return henge::addressOf(sockets_->descriptorOf(connection)); }

bool Loop::refusesClient(int32_t connection) {
  if (!reserve_.has(sockets_->descriptorOf(connection))) return false;
  refusals_.outOfDescriptors++;
  return true;
}

Refusals Loop::takeRefusals() { return std::exchange(refusals_, {}); }

uint64_t Loop::busyNs() const {
  timespec used = {};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
  const uint64_t waitedNs = engine_.worker().counters().durations[static_cast<size_t>(Timed::LOCK)].nanoseconds;
  return static_cast<uint64_t>(used.tv_sec * 1'000'000'000 + used.tv_nsec) + waitedNs;
}

void Loop::wake() {
  if (isWoken_.exchange(true)) return;
  const uint64_t one = 1;
  // This fails only when the counter is full, and then the loop wakes up anyway.
  [[maybe_unused]] const ssize_t written = ::write(wakeUp_, &one, sizeof one);
}

bool Loop::open(Io io) {
  if (io != Io::EPOLL) sockets_ = openUringSockets(engine_, lock_);
  io_ = sockets_ == nullptr ? Io::EPOLL : Io::IO_URING;
  if (sockets_ == nullptr) sockets_ = openEpollSockets(engine_, lock_);
  if (sockets_ == nullptr) return false;
  engine_.useOutlet(*sockets_);
  engine_.streams().useThreadClocks([this] { return busyNs(); },
                                    [delay = std::make_shared<RunDelay>()] { return delay->totalNs(); });
  if (certificates_ != nullptr) {
    encryption_ = std::make_unique<Encryption>(engine_, *sockets_, [this] { wake(); },
                                               [this](const auto&... failure) { noteFailure(failure...); });
    sockets_->useInlet(*encryption_);
    engine_.useOutlet(*encryption_);
  }
  sockets_->attend(wakeUp_);
  if (neighbours_.mailbox() >= 0) sockets_->attend(neighbours_.mailbox());
  return true;
}

void Loop::run() {
  Priority priority;
  int waitMs = 0;
  while (!isEnding_) {
    for (const int descriptor : sockets_->wait(waitMs)) {
      if (descriptor == wakeUp_) {
        uint64_t wakes = 0;
        [[maybe_unused]] const ssize_t taken = ::read(wakeUp_, &wakes, sizeof wakes);
        isWoken_ = false;
      } else if (descriptor == neighbours_.mailbox()) {
        takePassed();
      } else {
        for (Listener& listener : listeners_) {
          if (listener.descriptor == descriptor) acceptAll(listener);
        }
      }
    }
    waitMs = endRound();
    priority.look(monotonicNs());
  }
}

// Returns for how long the next round may wait for sockets.
int Loop::endRound() {
  int waitMs = 0;
  bool hasNews = false;
  bool hasFreed = false;
  uint32_t sleepers = 0;
  {
    const EngineGuard guard(engine_, lock_);
    const uint64_t nowMs = monotonicMs();
    takeIn();
    runTicks(nowMs);
    keepReserve(nowMs);
    if (encryption_ != nullptr) encryption_->goOn();
    if (!engine_.settle()) waitMs = idleMs(nowMs);
    hasNews = engine_.tellsNews();
    hasFreed = engine_.takeFreed();
    sleepers = engine_.worker().store().events().takeSleepers();
  }
  neighbours_.wake(sleepers);
  if (hasNews) onNews_();
  if (hasFreed && malloc_trim != nullptr) malloc_trim(0);
  return waitMs;
}

// How long the engine has nothing to do, if no bytes come.
int Loop::idleMs(uint64_t nowMs) const {
  const uint64_t dueMs = engine_.isAtRest() ? nextMultiple(REST_MS, nextTickMs_) : nextTickMs_;
  return static_cast<int>(std::min(dueMs - nowMs, engine_.idleNs() / NANOSECONDS_PER_MS + 1));
}

void Loop::runTicks(uint64_t nowMs) {
  // After a longer pause the process stood still, and its connections could not do anything either.
  if (nowMs > nextTickMs_ + REST_MS) nextTickMs_ = nextMultiple(Engine::TICK_MS, nowMs - REST_MS);
  for (; nextTickMs_ <= nowMs; nextTickMs_ += Engine::TICK_MS) engine_.tick();
}

void Loop::takeIn() {
  for (const Listener& listener : std::exchange(newListeners_, {})) {
    listeners_.push_back(listener);
    sockets_->attend(listener.descriptor);
  }
  if (isDeaf_) {
    for (const Listener& listener : std::exchange(listeners_, {})) {
      sockets_->ignore(listener.descriptor);
      ::close(listener.descriptor);
    }
  }
  for (Newcomer& newcomer : std::exchange(newcomers_, {})) place(std::move(newcomer));
}

void Loop::keepReserve(uint64_t nowMs) {
  if (std::exchange(arrivals_, 0) == 0 && nowMs < reserveDueMs_) return;
  for (const int32_t connection : reserve_.crowdedOut(engine_.session().connections(), *sockets_, encryption_.get())) {
    // One that is ending was counted when it was refused.
    if (!engine_.session().connections().find(connection)->isEnding()) refusals_.outOfDescriptors++;
    engine_.hangUp(connection);
  }
  if (nowMs < reserveDueMs_) return;
  reserveDueMs_ = nowMs + RESERVE_LOOK_MS;
  if (spare_ < 0) spare_ = openSpare();
  for (Listener& listener : listeners_) {
    if (std::exchange(listener.isPaused, false)) sockets_->attend(listener.descriptor);
  }
}

void Loop::noteFailure(const std::string& address, const std::string& reason) {
  std::vector<FailedHandshakes>& failures = refusals_.handshakes;
  // In a full list one entry for each reason takes all further addresses. OpenSSL has a few hundred reasons.
  const std::string from = failures.size() < FAILING_ADDRESSES_MAX ? address : "";
  const auto same = std::find_if(failures.begin(), failures.end(), [&](const FailedHandshakes& failure) {
    return failure.address == from && failure.reason == reason;
  });
  if (same == failures.end()) failures.push_back({from, reason, 1});
  else same->count++;
}

void Loop::place(Newcomer newcomer) {
  prepare(newcomer.descriptor);
  if (newcomer.stream != nullptr) encryption_->begin(newcomer.connection, std::move(newcomer.stream));
  sockets_->place(newcomer.connection, newcomer.descriptor);
}

void Loop::acceptAll(Listener& listener) {
  // Each listener is served once, so that clients of one port cannot keep nodes from the other.
  for (int i = 0; i < ACCEPTS_MAX && (i == 0 || arrivals_ < DescriptorReserve::ARRIVALS_MAX); i++) {
    const int descriptor = accept4(listener.descriptor, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (descriptor < 0) {
      if (errno == EMFILE || errno == ENFILE) refuseOne(listener);
      return;
    }
    const uint32_t next = engine_.copies().siblings.idlest();
    if (next != engine_.worker().store().workerIndex() && neighbours_.pass(descriptor, next, listener.speaks))
      ::close(descriptor);
    else serve(descriptor, listener.speaks);
  }
}

void Loop::takePassed() {
  Speaks speaks = Speaks::HENGE;
  do {
    const int descriptor = neighbours_.take(&speaks);
    if (descriptor == -1) return;
    if (descriptor >= 0) serve(descriptor, speaks);
    else noteShortage();
  } while (arrivals_ < DescriptorReserve::ARRIVALS_MAX);
}

void Loop::serve(int descriptor, Speaks speaks) {
  const bool isInReserve = reserve_.has(descriptor);
  if (isInReserve && isRedis(speaks)) return refuseRedis(descriptor);
  if (isInReserve) arrivals_++;
  const EngineGuard guard(engine_, lock_);
  std::unique_ptr<TlsStream> stream;
  const bool needsTls = certificates_ != nullptr && speaks != Speaks::FEED;
  if (needsTls) stream = certificates_->open(TlsStream::Side::LISTENER);
  const bool isPossible = !needsTls || stream != nullptr;
  const int32_t connection = isPossible ? engine_.accept(speaks) : -1;
  if (connection < 0) ::close(descriptor);
  else place({connection, descriptor, std::move(stream)});
}

// No node comes to the Redis port. With TLS the client gets no reason, because that would take a handshake.
void Loop::refuseRedis(int descriptor) {
  static constexpr std::string_view FULL = "-ERR max number of clients reached\r\n";
  if (certificates_ == nullptr) send(descriptor, FULL.data(), FULL.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
  // Closing a socket with unread bytes resets the connection, and the client may lose the reply.
  char unread[1024];
  [[maybe_unused]] const ssize_t taken = recv(descriptor, unread, sizeof unread, MSG_DONTWAIT);
  ::close(descriptor);
  noteShortage();
}

// Accepts a connection and closes it, when the process has no descriptor left. If it stayed in the kernel's queue, it
// would wake this thread again and again. So if even that fails, the listener pauses until keepReserve() is due.
void Loop::refuseOne(Listener& listener) {
  if (spare_ >= 0) ::close(spare_);
  const int descriptor = accept4(listener.descriptor, nullptr, nullptr, SOCK_CLOEXEC);
  listener.isPaused = descriptor < 0 && (errno == EMFILE || errno == ENFILE);
  if (descriptor >= 0) ::close(descriptor);
  spare_ = openSpare();
  if (listener.isPaused) sockets_->ignore(listener.descriptor);
  if (descriptor >= 0 || listener.isPaused) noteShortage();
}

void Loop::noteShortage() {
  arrivals_++;
  const EngineGuard guard(engine_, lock_);
  refusals_.outOfDescriptors++;
}

}  // namespace henge
