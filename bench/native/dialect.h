// The protocols of the load generator: how to write a get and a set, and how to read a response. Each has just enough
// to measure its server fairly, and checks the status of every response.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace henge::bench {

enum class Outcome : uint8_t { HIT, MISS, STORED, FAILED };

struct Reply {
  Outcome outcome = Outcome::FAILED;
  // The id of the request that it responds to, if the protocol has ids (`isOrdered` is false).
  uint32_t id = 0;
  // HIT: the value. FAILED: the server's message. Points into the input.
  std::string_view bytes;
};

class Dialect {
 public:
  // Returns the dialect called "henge", "resp" or "memcached"; nullptr for any other name.
  static std::unique_ptr<Dialect> named(std::string_view name);
  virtual ~Dialect() = default;

  // Writes the greeting of a new connection, if the protocol has one. It gets a response like a request.
  virtual bool greet(std::string* out) const;
  virtual void get(std::string* out, uint32_t id, std::string_view key) const = 0;
  virtual void set(std::string* out, uint32_t id, std::string_view key, std::string_view value) const = 0;

  // Reads one response from the beginning of the input. Returns its length in bytes, or 0 if it is not complete yet.
  virtual size_t read(std::string_view input, Reply* reply) const = 0;

  // Whether responses come in the order of the requests and have no id.
  virtual bool isOrdered() const { return true; }
};

}  // namespace henge::bench
