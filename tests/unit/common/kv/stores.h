// The implementations of KvStore, with common names for the tests that run on all of them. Their limits are so small
// that a few hundred writes switch logs, merge tables, rewrite journals, and flush buffered batches.
#pragma once

#include <gtest/gtest.h>
#include <map>
#include <memory>
#include <string>

#include "common/kv/leveldb_store.h"
#include "common/kv/write_behind_store.h"
#include "common/sim/memory_store.h"

namespace cairn {

struct MemoryKind {
  static constexpr const char* kName = "Memory";
  static constexpr const char* kLastFile = "journal";  // a directory is a store if it contains this file
  static Result<std::unique_ptr<KvStore>> open(Disk& disk, const std::string& folder) {
    auto store = MemoryStore::open(disk, folder, {.journal_bytes_min = 32 * kKiB});
    if (!store) return store.error();
    return std::unique_ptr<KvStore>(std::move(*store));
  }
};

struct LevelDbKind {
  static constexpr const char* kName = "LevelDb";
  static constexpr const char* kLastFile = "CURRENT";
  static LevelDbOptions options() {
    LevelDbOptions options;
    options.block_cache_bytes = kMiB;
    options.write_buffer_bytes = 64 * kKiB;  // the smallest size that LevelDB accepts
    options.log_fill_bytes = 8 * kKiB;
    return options;
  }
  static Result<std::unique_ptr<KvStore>> open(Disk& disk, const std::string& folder) {
    auto store = LevelDbStore::open(disk, folder, options());
    if (!store) return store.error();
    return std::unique_ptr<KvStore>(std::move(*store));
  }
};

struct WriteBehindKind {
  static constexpr const char* kName = "WriteBehind";
  static constexpr const char* kLastFile = LevelDbKind::kLastFile;
  static Result<std::unique_ptr<KvStore>> open(Disk& disk, const std::string& folder) {
    auto store = LevelDbKind::open(disk, folder);
    if (!store) return store.error();
    return std::unique_ptr<KvStore>(std::make_unique<WriteBehindStore>(std::move(*store), 3 * kKiB));
  }
};

struct KindNames {
  template <class Kind>
  static std::string GetName(int) {
    return Kind::kName;
  }
};

using Model = std::map<std::string, std::string>;

inline Model contents(const KvStore& store) {
  Model all;
  auto it = store.iterate();
  for (it->seek(""); it->valid(); it->next())
    all.emplace(it->key(), it->value());
  EXPECT_TRUE(it->status().has_value());
  return all;
}

}  // namespace cairn
