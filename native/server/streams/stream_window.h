// Congestion control for the streams on one link: how many bytes may be under way, and how long a batch may be.
// Replicated writes and heartbeats wait behind the batches, so the window follows the queueing delay, as in LEDBAT
// (RFC 6817). That is a batch's round trip less the *base*, the shortest round trip of the last second or two.
//
// A batch is *late* if its delay is above the target. The window doubles with each round trip until batches have been
// late for a whole round trip, so one stall of a process does not count. It then shrinks by enough to empty the queue,
// and grows again, slowly at first. All senders at a bottleneck do so, and thus none takes their queue for its base.
//
// One batch at a time can still be too much: with large items, or with many senders and one receiver. A late batch is
// then followed by a rest.
//
// The delay may have other causes, so floors keep a stream going: the bytes that the link has lately delivered in a
// fraction of the target, a share of the link's other bytes under way, and a rate that the caller reserves.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace henge {

class StreamWindow {
 public:
  static constexpr uint64_t MS = 1'000'000;
  // Far below the 30 ms from which a link counts as slow (docs/internals/replication.md#health).
  static constexpr uint64_t TARGET_NS = 8 * MS;
  // Calls wait for an urgent stream, so it only keeps the link from seeming silent.
  static constexpr uint64_t URGENT_TARGET_NS = 100 * MS;
  // A quarter of what fills a link. At a round trip of 200 ms this allows 20 MB/s.
  static constexpr double BYTES_MAX = 4 * 1024 * 1024;
  static constexpr double BYTES_MIN = 2 * 1024;
  static constexpr double URGENT_BYTES_MIN = 64 * 1024;

  // A batch under way.
  struct Sent {
    size_t bytes;
    size_t underWayBytes;  // with this one
    uint64_t atNs;
  };

  // `roundTripNs` is the first base, from heartbeats; 0: unknown.
  StreamWindow(bool isUrgent, uint64_t roundTripNs) : isUrgent_(isUrgent), recent_{roundTripNs, 0} {
    bytes_ = isUrgent ? FIRST_BYTES_MAX : std::min(FIRST_BYTES_MAX, ratio(roundTripNs + TARGET_NS, FIRST_NS_PER_BYTE));
  }

  uint64_t baseNs() const { return std::min(recent_.baseNs, older_.baseNs); }
  // Whether the way takes longer than the queue may.
  bool isLong() const { return baseNs() > TARGET_NS; }
  size_t batches() const { return batches_; }
  size_t underWayBytes() const { return underWayBytes_; }

  // A batch takes a third of the target on the wire.
  size_t batchBytes() const {
    return static_cast<size_t>(std::max(BYTES_MIN, bytes() * ratio(targetNs(), BATCHES * (baseNs() + targetNs()))));
  }

  // When the next batch may go; UINT64_MAX: not before a response.
  uint64_t openAtNs() const {
    if (batches_ > 0 && real(underWayBytes_ + batchBytes() / 2) > bytes()) return UINT64_MAX;
    return isLong() && !isUrgent_ ? std::max(restUntilNs_, spacedUntilNs_) : restUntilNs_;
  }

  Sent send(size_t batchBytes, uint64_t nowNs) {
    batches_++;
    underWayBytes_ += batchBytes;
    // A long link's window would be a long queue if it were sent at once. Timers fire up to a millisecond late.
    const double part = std::min(1.0, real(batchBytes) / bytes() / SPACING_GAIN);
    spacedUntilNs_ =
        std::max(spacedUntilNs_, nowNs - std::min(nowNs, 2 * MS)) + static_cast<uint64_t>(real(baseNs()) * part);
    return {batchBytes, underWayBytes_, nowNs};
  }

  // A period begins only here, so each has a round trip that did not wait for the run's own batches.
  void probed(uint64_t roundTripNs, uint64_t nowNs) {
    const uint64_t beforeNs = baseNs();
    if (nowNs >= periodEndsAtNs_) {
      // The first probe may have waited behind other senders. If it took far longer, the link has changed.
      const bool isChanged = beforeNs == 0 || roundTripNs > 4 * (beforeNs + targetNs());
      older_ = periodEndsAtNs_ == 0 && isChanged ? Period{} : recent_;
      recent_ = {};
      periodEndsAtNs_ = nowNs + PERIOD_NS;
    }
    recent_.baseNs = std::min(recent_.baseNs, roundTripNs);
    // The way has become longer, and the window has shrunk for no reason.
    if (baseNs() > 2 * (beforeNs + targetNs())) gain_ = 1;
  }

  // Other traffic fills the way, and has made a probe take so long. The streams keep this rate; 0: none.
  void reserve(double bytesPerNs, uint64_t probeNs) {
    reservedBytesPerNs_ = bytesPerNs;
    probeNs_ = probeNs;
  }

  // `otherBytes`: of writes and other requests that are under way on the link.
  void noteResponse(const Sent& batch, size_t otherBytes, uint64_t nowNs) {
    batches_--;
    underWayBytes_ -= batch.bytes;
    const uint64_t roundTripNs = nowNs - batch.atNs;
    recent_.baseNs = std::min(recent_.baseNs, roundTripNs);
    recent_.bytesPerNs = std::max(recent_.bytesPerNs, ratio(batch.underWayBytes, roundTripNs + 1));
    const double bytesPerNs = std::max(recent_.bytesPerNs, older_.bytesPerNs);
    // The link may be far narrower than the reserved rate.
    const double reservedBytes =
        std::min(reservedBytesPerNs_ * real(roundTripNs), bytesPerNs * real(probeNs_) * RESERVED_GAIN);
    floorBytes_ =
        std::min(BYTES_MAX, std::max({bytesPerNs * real(HARMLESS_NS), ratio(otherBytes, SHARE_PARTS), reservedBytes}));
    const uint64_t delayNs = roundTripNs - baseNs();
    if (real(batch.bytes) <= bytes()) measureJitter(delayNs);
    if (delayNs <= targetNs()) return grow(batch, delayNs, nowNs);
    if (!isUrgent_ && (real(batch.bytes) > bytes() || bytes() <= BYTES_MIN)) {
      const uint64_t restNs = REST_FACTOR * (delayNs - TARGET_NS);
      restUntilNs_ = nowNs + std::min({restNs, batch.bytes * REST_NS_PER_BYTE_MAX, REST_NS_MAX});
      if (reservedBytesPerNs_ > 0) {
        const auto turnNs = static_cast<uint64_t>(real(batch.bytes) / reservedBytesPerNs_);
        restUntilNs_ = std::min(restUntilNs_, batch.atNs + turnNs);
      }
    }
    if (batch.atNs >= lateSinceNs_) shrink(roundTripNs, nowNs);
    lateSinceNs_ = std::min(lateSinceNs_, nowNs);
  }

 private:
  static constexpr uint64_t PERIOD_NS = 1'000 * MS;
  // The round trips of a long link vary more, so its target is this part of the base.
  static constexpr uint64_t BASE_PARTS = 16;
  // A queue changes little from one batch to the next, and noise does. So jitter raises the target, within limits.
  static constexpr uint64_t JITTER_FACTOR = 4;
  static constexpr uint64_t JITTER_SAMPLES = 16;
  static constexpr uint64_t NOISE_NS_MAX = 12 * MS;
  static constexpr uint64_t NOISE_BASE_PARTS = 4;
  // Batches in the window of a short link: the sender, the wire and the receiver each work on one.
  static constexpr uint64_t BATCHES = 3;
  // The floors.
  static constexpr double RESERVED_GAIN = 1.5;
  static constexpr uint64_t HARMLESS_NS = TARGET_NS / 2;
  static constexpr uint64_t SHARE_PARTS = 8;
  // The first window is right for 10 Mbit/s, so a small stream on a long link is sent in one round trip.
  static constexpr uint64_t FIRST_NS_PER_BYTE = 800;
  static constexpr double FIRST_BYTES_MAX = 512 * 1024;
  static constexpr double SPACING_GAIN = 1.1;
  // A shrunk window leaves the link idle for a tenth of the time, and is at least half as large as before.
  static constexpr double DRAINING = 0.9;
  static constexpr double KEPT_MIN = 0.5;
  // Growth for each round trip: at most this after shrinking, and this much more after each one without a queue.
  static constexpr double FIRST_GAIN_MAX = 0.25;
  static constexpr double GAIN_GROWTH = 1.4;
  // All windows also grow by the same bytes, so that they become equal.
  static constexpr double GROWTH_BYTES = 512;
  // Items that take long on the wire delay the link for a quarter of the time.
  static constexpr uint64_t REST_FACTOR = 3;
  // Rests leave a stream 32 kB/s, and none is longer than that for an item of 1 MiB at 10 Mbit/s.
  static constexpr uint64_t REST_NS_PER_BYTE_MAX = 31'250;
  static constexpr uint64_t REST_NS_MAX = 2'500 * MS;

  // The best measurements of a period.
  struct Period {
    uint64_t baseNs = UINT64_MAX;
    double bytesPerNs = 0;
  };

  static double real(uint64_t number) { return static_cast<double>(number); }
  static double ratio(uint64_t a, uint64_t b) { return real(a) / real(b); }
  uint64_t targetNs() const {
    const uint64_t noiseNs = std::min(JITTER_FACTOR * jitterNs_, std::max(NOISE_NS_MAX, baseNs() / NOISE_BASE_PARTS));
    return std::max({isUrgent_ ? URGENT_TARGET_NS : TARGET_NS, baseNs() / BASE_PARTS, noiseNs});
  }
  double bytes() const { return std::max(bytes_, floorBytes_); }

  // One stall counts no more than a step of the target's size.
  void measureJitter(uint64_t delayNs) {
    const uint64_t stepNs = std::max(delayNs, lastDelayNs_) - std::min(delayNs, lastDelayNs_);
    jitterNs_ = (jitterNs_ * (JITTER_SAMPLES - 1) + std::min(stepNs, targetNs())) / JITTER_SAMPLES;
    lastDelayNs_ = delayNs;
  }

  void grow(const Sent& batch, uint64_t delayNs, uint64_t nowNs) {
    lateSinceNs_ = UINT64_MAX;
    // A window that is not used proves nothing about a larger one.
    if (real(batch.underWayBytes * BATCHES) < bytes_) return;
    const double acknowledged = std::min(real(batch.bytes), bytes_);
    const double room = 1 - ratio(delayNs, targetNs());
    bytes_ = std::min(BYTES_MAX, bytes_ + acknowledged * (gain_ * room + GROWTH_BYTES / bytes_));
    if (delayNs > targetNs() / 2 || batch.atNs < gainedAtNs_) return;
    gain_ = std::min(1.0, gain_ * GAIN_GROWTH);
    gainedAtNs_ = nowNs;
  }

  void shrink(uint64_t roundTripNs, uint64_t nowNs) {
    const double kept = std::max(KEPT_MIN, DRAINING * ratio(baseNs(), roundTripNs));
    bytes_ = std::max(isUrgent_ ? URGENT_BYTES_MIN : BYTES_MIN, bytes_ * kept);
    // This adds half of the target in a round trip.
    gain_ = std::min(FIRST_GAIN_MAX, ratio(targetNs(), 2 * (baseNs() + targetNs())));
    lateSinceNs_ = gainedAtNs_ = nowNs;
  }

  bool isUrgent_;
  Period recent_;
  Period older_;
  uint64_t periodEndsAtNs_ = 0;  // 0: no probe has had a response yet
  double bytes_ = 0;
  double floorBytes_ = 0;
  double reservedBytesPerNs_ = 0;
  uint64_t probeNs_ = 0;
  uint64_t lastDelayNs_ = 0;
  uint64_t jitterNs_ = 0;
  double gain_ = 1;
  uint64_t gainedAtNs_ = 0;
  uint64_t lateSinceNs_ = UINT64_MAX;  // all responses since then were late, and the window has not shrunk
  uint64_t restUntilNs_ = 0;
  uint64_t spacedUntilNs_ = 0;
  size_t batches_ = 0;
  size_t underWayBytes_ = 0;
};

}  // namespace henge
