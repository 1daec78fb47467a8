// Which bytes of a socket wait for the network.
#include "../server/io/socket_meter.h"

#include "support/check.h"

namespace {

henge::SocketReading busySocket(uint64_t roundTripMsMin) {
  henge::SocketReading reading;
  reading.atUs = reading.busyUs = 250'000;
  reading.roundTripUs = 200'000;
  reading.roundTripUsMin = roundTripMsMin * 1'000;
  reading.inFlightBytes = 100'000;
  return reading;
}

}  // namespace

TEST("bytes that wait in a switch are queued, and those that travel far are not") {
  CHECK(henge::queuedBytesOf({}, busySocket(20)) == 90'000);
  CHECK(henge::queuedBytesOf({}, busySocket(200)) == 0);
}

TEST("unsent bytes are queued, unless the receiver does not read them or is gone") {
  henge::SocketReading full = busySocket(200);
  full.unsentBytes = 500'000;
  CHECK(henge::queuedBytesOf({}, full) == 500'000);
  henge::SocketReading unread = full, gone = full;
  unread.receiverLimitedUs = 240'000;
  gone.silentMs = 3'000;
  CHECK(henge::queuedBytesOf({}, unread) == 0 && henge::queuedBytesOf({}, gone) == 0);
}

TEST("requests that wait on their way here are queued, but a delayed acknowledgement is no wait") {
  henge::SocketReading reading = busySocket(0);
  reading.inFlightBytes = 0;
  reading.receivedBytes = 250'000;
  CHECK(henge::queuedBytesOf({}, reading) == 160'000);
  reading.roundTripUs = 40'000;
  CHECK(henge::queuedBytesOf({}, reading) == 0);
}

TEST_MAIN
