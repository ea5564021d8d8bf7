#include "chunkserver/store/compression/index_compressor.h"

#include <algorithm>
#include <string>

#include "chunkserver/store/key_layout.h"
#include "common/base/bytes.h"

namespace cairn {
namespace {

constexpr uint64_t kFirstBody = 1;
constexpr uint64_t kBodiesPerMerge = 4096;
constexpr uint64_t kBodiesPerMark = 16;  // with up to 1 MiB of small files; a table has at least 2 MiB
constexpr Duration kMergeRetryPause = 10s;

std::string encode_body(uint64_t body) {
  ByteWriter out;
  out.u64(body);
  return out.take();
}

}  // namespace

Result<uint64_t> recover_plain_bodies(const KvStore& kv, bool compresses, uint64_t next_body, WriteBatch& batch) {
  const Result<std::string> stored = kv.get(store_keys::plain_bodies());
  if (!stored && !stored.failed_with(ErrorCode::kNotFound)) return stored.error();
  if (!compresses) {
    if (stored) batch.erase(store_keys::plain_bodies());
    return uint64_t{0};
  }
  if (stored) return std::min(ByteReader(*stored).u64(), next_body);
  batch.put(store_keys::plain_bodies(), encode_body(next_body));
  return next_body;
}

// A merge leaves a table alone unless newer records lie in its range. So this first erases keys that never exist.
Task<Result<void>> IndexCompressor::merge(uint64_t first, uint64_t end) {
  const auto key_before = [](uint64_t body) { return store_keys::prefix(store_keys::kInlineLetter, body); };
  Result<void> done = co_await batches_.commit([&](BatchWriter& batch) {
    for (uint64_t body = first; body < end; body += kBodiesPerMark)
      batch.erase(key_before(body));
    batch.erase(key_before(end - 1));
  });
  if (!done) co_return done;
  done =
      co_await pool_.run([&kv = kv_, from = key_before(first), to = key_before(end)] { return kv.compact(from, to); });
  // kAgain: the new tables are written, and a later merge removes the old ones.
  if (!done && !done.failed_with(ErrorCode::kAgain)) co_return done;
  done = co_await batches_.commit(
      [first](BatchWriter& batch) { batch.put(store_keys::plain_bodies(), encode_body(first)); });
  co_return done;
}

Task<void> IndexCompressor::run() {
  while (plain_bodies_ > kFirstBody && health_.usable()) {
    const uint64_t first = plain_bodies_ - std::min(plain_bodies_ - kFirstBody, kBodiesPerMerge);
    const TimePoint began = tasks_.clock().now();
    Result<void> done = Error(ErrorCode::kNoSpace);
    if (space_.of_index().disk_free_bytes() >= merge_bytes_) done = co_await merge(first, plain_bodies_);
    if (done) {
      plain_bodies_ = first;
      done = co_await pace_.pause_after(began);
    } else {
      health_.fail_if_disk(done.error());
      done = co_await tasks_.sleep_for(kMergeRetryPause);
    }
    if (!done) break;
  }
}

}  // namespace cairn
