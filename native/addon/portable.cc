// Functions that GCC's runtime libraries need, and that old versions of glibc, or musl, do not have. The published
// addon includes these libraries (scripts/native.mjs), so with these functions one binary runs with old glibcs and with
// musl. portable_redirects.cc has those that only stand in for a standard function.
#include <pthread.h>
#include <sys/auxv.h>
#include <sys/random.h>

#include <cerrno>
#include <cstdint>
#include <cstdlib>

// NOLINTBEGIN(bugprone-reserved-identifier): GCC's libraries choose these names.
extern "C" {

// In glibc since 2.32: true as long as the process has one thread. Node always has several.
char __libc_single_threaded = 0;

// In glibc since 2.35: finds out how to unwind the stack for an exception. An exception ends the process: the addon
// catches none.
int _dl_find_object(void* /* address */, void* /* result */) { return -1; }

// In glibc since 2.36, and a source of std::random_device.
uint32_t arc4random() noexcept {
  uint32_t word = 0;
  // So few bytes come whole. A signal interrupts the call only until the kernel has seeded its generator.
  while (getrandom(&word, sizeof word, 0) < 0) {
    if (errno != EINTR) abort();
  }
  return word;
}

// libgcc takes the process for one with threads if this function exists.
int __pthread_key_create(pthread_key_t* key, void (*destroy)(void*)) { return pthread_key_create(key, destroy); }

// On Arm, libgcc asks by this function which atomic instructions the processor has.
unsigned long __getauxval(unsigned long type) { return getauxval(type); }

}  // extern "C"
// NOLINTEND(bugprone-reserved-identifier)
