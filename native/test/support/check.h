// The framework of the native tests: TEST(name) { CHECK(cond); } and, once per file, TEST_MAIN.
//
// A failed CHECK prints its location and condition, and ends only its test. Random numbers come from Random. Its seed
// is HENGE_SEED, or else drawn at the start, and is printed when a test fails. A test that this system cannot run calls
// check::skip(reason). The last line is `N skipped, N passed, N failed`, and the exit status is 1 if any test failed.
#pragma once

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string>
#include <vector>

namespace check {

struct Failed {};

struct Skipped {
  const char* reason;
};

// Ends a test, which counts as neither passed nor failed. The reason must not depend on the code under test.
[[noreturn]] inline void skip(const char* reason) { throw Skipped{reason}; }

struct Test {
  const char* name;
  void (*body)();
  const char* file;
};

inline std::vector<Test>& tests() {
  static std::vector<Test> all;
  return all;
}

struct Registration {
  Registration(const char* name, void (*body)(), const char* file = __builtin_FILE()) {
    tests().push_back({name, body, file});
  }
};

inline uint64_t seed() {
  static const uint64_t chosen = [] {
    if (const char* given = std::getenv("HENGE_SEED")) return static_cast<uint64_t>(std::strtoull(given, nullptr, 10));
    return static_cast<uint64_t>(std::chrono::system_clock::now().time_since_epoch().count());
  }();
  return chosen;
}

// SplitMix64 (Steele, Lea and Flood, OOPSLA 2014).
class Random {
 public:
  explicit Random(uint64_t state = seed()) : state_(state) {}

  uint64_t next() {
    uint64_t z = state_ += 0x9E3779B97F4A7C15ull;
    z = (z ^ z >> 30) * 0xBF58476D1CE4E5B9ull;
    z = (z ^ z >> 27) * 0x94D049BB133111EBull;
    return z ^ z >> 31;
  }
  uint32_t word() { return static_cast<uint32_t>(next() >> 32); }
  uint32_t below(uint32_t limit) { return static_cast<uint32_t>(static_cast<uint64_t>(word()) * limit >> 32); }
  std::string bytes(size_t count) {
    std::string bytes(count + sizeof(uint64_t), 0);
    for (size_t i = 0; i < count; i += sizeof(uint64_t)) {
      const uint64_t word = next();
      memcpy(bytes.data() + i, &word, sizeof word);
    }
    bytes.resize(count);
    return bytes;
  }

 private:
  uint64_t state_;
};

// Leaves out the tests of other test files, which may share the program (scripts/native/units.mjs).
inline int runAll(const char* file) {
  std::setvbuf(stdout, nullptr, _IOLBF, 0);  // so that a crash loses no output
  uint32_t passed = 0;
  uint32_t failed = 0;
  uint32_t skipped = 0;
  for (const Test& test : tests()) {
    if (strstr(test.file, "_test.cc") != nullptr && strcmp(test.file, file) != 0) continue;
    try {
      test.body();
      ++passed;
    } catch (const Skipped& skip) {
      ++skipped;
      std::printf("SKIPPED  %s  (%s)\n", test.name, skip.reason);
    } catch (const Failed&) {
      ++failed;
      std::printf("FAILED  %s  (HENGE_SEED=%llu)\n", test.name, static_cast<unsigned long long>(seed()));
    }
  }
  std::printf("%u skipped, %u passed, %u failed\n", skipped, passed, failed);
  return failed == 0 ? 0 : 1;
}

}  // namespace check

#define CHECK_JOIN_(a, b) a##b
#define CHECK_JOIN(a, b) CHECK_JOIN_(a, b)

#define TEST(name)                                                                                            \
  static void CHECK_JOIN(testBody, __LINE__)();                                                               \
  static const check::Registration CHECK_JOIN(testOf, __LINE__)(name, CHECK_JOIN(testBody, __LINE__));        \
  static void CHECK_JOIN(testBody, __LINE__)()

#define CHECK(condition)                                                   \
  do {                                                                     \
    if (!(condition)) {                                                    \
      std::printf("%s:%d: failed: %s\n", __FILE__, __LINE__, #condition);  \
      throw check::Failed{};                                               \
    }                                                                      \
  } while (false)

#define TEST_MAIN \
  int main() { return check::runAll(__FILE__); }
