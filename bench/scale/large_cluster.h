// LargeCluster describes a made-up cluster by formulas, so that the generator and the load program agree without
// storing anything. Each directory has 1,000 files. Each file has one chunk, with a replica on three servers in a row.
#pragma once

#include <array>
#include <cstdint>
#include <fmt/core.h>
#include <string>

#include "common/base/ids.h"

namespace cairn {

struct LargeCluster {
  static constexpr uint64_t kPerDirectory = 1000;
  static constexpr uint64_t kCopies = 3;

  uint64_t files = 0;  // numbered from 0; a multiple of kPerDirectory
  uint64_t servers = 0;
  uint16_t first_port = 0;  // server 1 listens here

  uint64_t directories() const { return files / kPerDirectory; }
  static InodeId directory(uint64_t number) { return InodeId{2 + (number * (kPerDirectory + 1))}; }
  static InodeId parent(uint64_t file) { return directory(file / kPerDirectory); }
  static InodeId inode(uint64_t file) { return InodeId{parent(file).value + 1 + (file % kPerDirectory)}; }
  static ChunkId chunk(uint64_t file) { return ChunkId{file + 1}; }

  // Names, sizes and times have random parts, or they would compress better than real ones.
  static uint64_t noise(uint64_t number) {
    number = (number + 1) * 0x9E3779B97F4A7C15ULL;
    return (number ^ (number >> 31)) * 0xBF58476D1CE4E5B9ULL;
  }
  static std::string name(uint64_t file) { return fmt::format("sample-{:010x}.jpg", noise(file) >> 24); }
  static uint32_t bytes(uint64_t file) { return static_cast<uint32_t>(1000 + ((noise(file) >> 8) % 200'000)); }

  std::array<ServerId, kCopies> holders(ChunkId chunk) const {
    const auto server = [&](uint64_t step) { return ServerId{1 + ((chunk.value + step) % servers)}; };
    return {server(0), server(1), server(2)};
  }
  // The server's first chunk above `after`; 0 if there is none.
  ChunkId next_on(ServerId server, ChunkId after) const {
    if (after.value >= files) return {};
    const uint64_t ahead = (server.value - 1 + servers - ((after.value + 1) % servers)) % servers;
    const uint64_t next = after.value + 1 + (ahead < kCopies ? 0 : ahead - (kCopies - 1));
    return ChunkId{next <= files ? next : 0};
  }
  std::string address(ServerId server) const { return fmt::format("127.0.0.1:{}", first_port + server.value - 1); }
  static std::string domain(ServerId server) { return fmt::format("host-{}", server.value); }
};

}  // namespace cairn
