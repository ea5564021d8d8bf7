// Large test data. Tests are not optimized, so under the sanitizers a loop over bytes takes longer than the test
// itself.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>

namespace cairn {

// `size` bytes at `offset` of an endless, incompressible sequence that the seed determines (SplitMix64).
[[gnu::no_sanitize("address", "undefined")]] inline std::string random_text(size_t size, uint64_t seed,
                                                                            uint64_t offset = 0) {
  constexpr size_t kWordBytes = sizeof(uint64_t);
  const size_t skipped = offset % kWordBytes;
  const size_t words = (skipped + size) / kWordBytes + 1;
  std::string text(words * kWordBytes, '\0');
  char* const out = text.data();
  for (size_t i = 0; i < words; ++i) {
    uint64_t word = seed + (offset / kWordBytes + i + 1) * 0x9E3779B97F4A7C15;
    word = (word ^ word >> 30) * 0xBF58476D1CE4E5B9;
    word = (word ^ word >> 27) * 0x94D049BB133111EB;
    word ^= word >> 31;
    std::memcpy(out + i * kWordBytes, &word, kWordBytes);
  }
  text.erase(0, skipped);
  text.resize(size);
  return text;
}

}  // namespace cairn
