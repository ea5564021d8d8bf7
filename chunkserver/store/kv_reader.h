// KvReader runs functions that read the store's records on a pool, while batches are written. A function gets either
// one fixed view or single records, never the store: a search that mixes both can miss a block that has passed from one
// chunk to another.
//
// Event-loop thread only, except for KvLookup and read_extents().
#pragma once

#include <utility>

#include "chunkserver/store/key_layout.h"
#include "common/kv/kv_store.h"
#include "common/runtime/blocking_pool.h"

namespace cairn {

// The current records, by key. Two results may belong to different states. So use it only for one chunk, whose changes
// the caller prevents or notices.
class KvLookup {
 public:
  explicit KvLookup(const KvStore& kv) : kv_(kv) {}
  Result<std::string> get(std::string_view key) const { return kv_.get(key); }

 private:
  const KvStore& kv_;
};

class KvReader {
 public:
  // Both must outlive this object and the tasks that it returns. The pool must be destroyed before `kv`.
  KvReader(const KvStore& kv, BlockingPool& pool) : kv_(kv), pool_(pool) {}

  // Usage: `Result<T> r = co_await reader.run([...](const KvLookup& kv) -> Result<T> {...});`. The function must own
  // what it uses.
  template <class F>
  auto run(F read) {
    return pool_.run([&kv = kv_, read = std::move(read)]() mutable { return read(KvLookup(kv)); });
  }
  // The same for a function that takes a `KvIterator&`: the state at the moment when the job begins.
  template <class F>
  auto scan(F read) {
    return pool_.run([&kv = kv_, read = std::move(read)]() mutable { return read(*kv.iterate()); });
  }

 private:
  const KvStore& kv_;
  BlockingPool& pool_;
};

// Blocking: for a pool. A group without a record consists of holes.
inline Result<ExtentGroup> read_extents(const KvLookup& kv, BodyId body, uint32_t group) {
  Result<std::string> record = kv.get(store_keys::extents(body, group));
  if (record.failed_with(ErrorCode::kNotFound)) return ExtentGroup();
  if (!record) return record.error();
  return ExtentGroup::decode(*record);
}

// The same in a view. Moves the iterator.
inline Result<ExtentGroup> read_extents(KvIterator& view, BodyId body, uint32_t group) {
  const std::string key = store_keys::extents(body, group);
  view.seek(key);
  if (view.valid() && view.key() == key) return ExtentGroup::decode(view.value());
  if (Result<void> read = view.status(); !read) return read.error();
  return ExtentGroup();
}

}  // namespace cairn
