// A mesh whose work and memory are measured. It replaces the program's allocator, to compare the engines' own counts
// with the memory that they really take.
#pragma once

#include <malloc.h>

#include <new>

#include "redis_client.h"

namespace mesh {

constexpr size_t MIB = 1024 * 1024;
// Larger blocks are reserved rather than used (commands/buffers.h).
constexpr size_t BLOCK_BYTES_MAX = 64 * MIB;
inline size_t heapBytes = 0;
inline size_t allocations = 0;

inline size_t usedBytesOf(void* block) {
  const size_t bytes = malloc_usable_size(block);
  return bytes < BLOCK_BYTES_MAX ? bytes : 0;
}

// Two nodes whose rounds are measured. Node 1 leads the keys with the tag `tag`.
struct Measured : Mesh {
  Measured() : Mesh({2}), tag(key(0)) {
    bytesPerRead = MIB;
    for (const Wire& wire : {way(1, 2), way(2, 1)})
      host(wire.from).sockets[wire.here].room = host(wire.to).sockets[wire.there].room = MIB;
    onReading = [this] {
      for (uint16_t node = 1; node <= 2; node++)
        workNs = std::max(workNs, host(node).engine.session().budget().spentNs());
    };
  }

  size_t held() { return host(1).engine.counts().heldBytes + host(2).engine.counts().heldBytes; }

  // Sends the bytes as fast as the node reads them. Returns the last bytes of the replies.
  std::string run(Socket& socket, std::string_view bytes) {
    constexpr size_t TAIL_BYTES = 100;
    const size_t heapBefore = heapBytes;
    std::string tail;
    socket.room = MIB;
    workNs = rounds = roundAllocations = heldMax = uncountedBytes = 0;
    for (bool isBusy = true; isBusy || !bytes.empty(); rounds++) {
      CHECK(isBusy || socket.input.empty());
      if (socket.input.empty()) {
        socket.input = bytes.substr(0, bytesPerRead);
        bytes.remove_prefix(socket.input.size());
      }
      const size_t allocationsBefore = allocations;
      isBusy = iterate() || socket.isWatched;
      roundAllocations = std::max(roundAllocations, allocations - allocationsBefore);
      tail += socket.output.substr(socket.output.size() - std::min(socket.output.size(), TAIL_BYTES));
      tail.erase(0, tail.size() - std::min(tail.size(), TAIL_BYTES));
      socket.output.clear();
      heldMax = std::max({heldMax, host(1).engine.counts().heldBytes, host(2).engine.counts().heldBytes});
      // Strings and lists have room for twice their size.
      uncountedBytes = std::max(uncountedBytes, heapBytes - std::min(heapBytes, heapBefore + 2 * held()));
    }
    return tail;
  }

  const std::string tag;
  uint64_t workNs = 0;  // of the longest quantum
  size_t rounds = 0;
  size_t roundAllocations = 0;
  size_t heldMax = 0;
  size_t uncountedBytes = 0;
};

inline std::string multiOf(size_t count, const std::function<Texts(size_t)>& make) {
  std::string bytes = "MULTI\r\n";
  for (size_t i = 0; i < count; i++) bytes += commandOf(make(i));
  return bytes;
}

}  // namespace mesh

void* operator new(size_t bytes, const std::nothrow_t&) noexcept {
  void* const block = malloc(bytes);
  mesh::heapBytes += mesh::usedBytesOf(block);
  mesh::allocations++;
  return block;
}
void* operator new(size_t bytes) { return operator new(bytes, std::nothrow); }
void operator delete(void* block) noexcept {
  mesh::heapBytes -= mesh::usedBytesOf(block);
  free(block);
}
void operator delete(void* block, size_t) noexcept { operator delete(block); }
