// The two interfaces between an engine and its sockets. The layer that encrypts stands in between, and has both.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace henge {

// The protocol of a listening socket, and of its connections. FEED: another worker of this node has opened it.
enum class Speaks : uint8_t { HENGE, REDIS, FEED, REDIS_CLUSTER };
inline bool isRedis(Speaks speaks) { return speaks == Speaks::REDIS || speaks == Speaks::REDIS_CLUSTER; }

// The receiver of bytes from sockets: an engine, or the layer that decrypts them first (encryption.h). The caller holds
// the engine's lock.
class Inlet {
 public:
  // HOT: once for each read. `bytes` is valid during the call only.
  virtual void receive(int32_t connection, std::string_view bytes) = 0;
  // The socket takes bytes again.
  virtual void writable(int32_t connection) = 0;
  // Gives back the last bytes that write() had taken: the socket did not take them after all.
  virtual void takeBack(int32_t connection, std::string_view bytes) = 0;
  // The other end has closed its side. Unsent bytes are still sent.
  virtual void finished(int32_t connection) = 0;
  // The socket is closed, or about to be.
  virtual void lost(int32_t connection) = 0;

 protected:
  ~Inlet() = default;
};

// The receiver of an engine's bytes: sockets (sockets.h), or a list for the simulated network (recording_outlet.h).
class Outlet {
 public:
  // Takes as many of the bytes as it can without waiting, and returns their number.
  virtual size_t write(int32_t connection, std::string_view bytes) = 0;
  // `isReadable`: read from the connection. `isWritable`: call Inlet::writable() when it takes bytes again.
  virtual void watch(int32_t connection, bool isReadable, bool isWritable) = 0;
  // Closes this side of the connection: nothing more will be written.
  virtual void finish(int32_t connection) = 0;
  virtual void close(int32_t connection) = 0;
  // Makes close() reset the connection, so that the kernel sends no more of its bytes.
  virtual void discardOnClose(int32_t) {}

 protected:
  ~Outlet() = default;
};

}  // namespace henge
