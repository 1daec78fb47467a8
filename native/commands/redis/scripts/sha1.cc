#include "sha1.h"

#include "../../../store/bytes.h"

namespace henge::redis {

namespace {

constexpr size_t BLOCK_BYTES = 64;
using HashState = std::array<uint32_t, 5>;

uint32_t rotated(uint32_t word, int bits) { return word << bits | word >> (32 - bits); }

void addBlock(HashState* digest, const char* block) {
  uint32_t schedule[16];
  auto [a, b, c, d, e] = *digest;
#pragma GCC unroll 80
  for (size_t t = 0; t < 80; t++) {
    uint32_t& word = schedule[t % 16];
    word = t < 16 ? __builtin_bswap32(load<uint32_t>(block + 4 * t))
                  : rotated(schedule[(t - 3) % 16] ^ schedule[(t - 8) % 16] ^ schedule[(t - 14) % 16] ^ word, 1);
    const uint32_t mixed = t < 20   ? ((b & c) ^ (~b & d)) + 0x5a827999
                           : t < 40 ? (b ^ c ^ d) + 0x6ed9eba1
                           : t < 60 ? ((b & c) ^ (b & d) ^ (c & d)) + 0x8f1bbcdc
                                    : (b ^ c ^ d) + 0xca62c1d6;
    const uint32_t next = rotated(a, 5) + mixed + e + word;
    e = d;
    d = c;
    c = rotated(b, 30);
    b = a;
    a = next;
  }
  const HashState added{a, b, c, d, e};
  for (size_t i = 0; i < added.size(); i++) (*digest)[i] += added[i];
}

}  // namespace

Sha1::Sha1(std::string_view bytes) {
  HashState digest{0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0};
  const uint64_t bits = 8 * bytes.size();
  for (; bytes.size() >= BLOCK_BYTES; bytes.remove_prefix(BLOCK_BYTES)) addBlock(&digest, bytes.data());
  char tail[2 * BLOCK_BYTES] = {};
  tail[bytes.copy(tail, BLOCK_BYTES)] = '\x80';
  const size_t tailBytes = bytes.size() + sizeof bits < BLOCK_BYTES ? BLOCK_BYTES : sizeof tail;
  store(tail + tailBytes - sizeof bits, __builtin_bswap64(bits));
  for (size_t at = 0; at < tailBytes; at += BLOCK_BYTES) addBlock(&digest, tail + at);
  for (size_t i = 0; i < DIGITS; i++) digits[i] = "0123456789abcdef"[digest[i / 8] >> (28 - i % 8 * 4) & 15];
}

}  // namespace henge::redis
