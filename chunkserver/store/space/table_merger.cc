#include "chunkserver/store/space/table_merger.h"

#include <utility>

#include "chunkserver/store/key_layout.h"
#include "common/base/log.h"

namespace cairn {
namespace {

// Tables are merged when they contain more erased data than this fraction of the free space.
constexpr uint64_t kErasedPart = 8;
constexpr uint64_t kShortPart = 20;    // space is short when less of the disk is free
constexpr Duration kReaderPause = 1s;  // after a merge that readers have prevented
constexpr Duration kFailurePause = 10s;

}  // namespace

TableMerger::TableMerger(uint64_t merge_bytes, BodyId next_body, KvStore& kv, BlockingPool& pool, Clock& clock,
                         const SpaceGuard& space, StoreHealth& health, std::function<void()> reclaim)
    : merge_bytes_(merge_bytes),
      kv_(kv),
      pool_(pool),
      clock_(clock),
      space_(space),
      health_(health),
      reclaim_(std::move(reclaim)) {
  erased_.opened(next_body);
}

void TableMerger::erased(BodyId body, uint64_t bytes) {
  erased_.add(body, bytes);
  if (much_is_erased()) reclaim_();
}

bool TableMerger::much_is_erased() const {
  if (!can_merge()) return false;
  const SpaceAccount& space = space_.of_index();
  const bool is_short = space.free_bytes() < space.total_bytes() / kShortPart;
  return erased_.bytes() > space.free_bytes() / kErasedPart || (is_short && erased_.has_unknown());
}

uint64_t TableMerger::due_bytes() const {
  const bool has_failed = merge_again_at_ > clock_.now() + kReaderPause;
  return much_is_erased() && !has_failed ? erased_.bytes() : 0;
}

Task<bool> TableMerger::merge() {
  if (!much_is_erased() || health_.closing() || clock_.now() < merge_again_at_) co_return false;
  const ErasedBodies::Range range = erased_.bytes() > 0 ? erased_.take_most() : erased_.take_unknown();
  Result<void> merged = co_await pool_.run([&kv = kv_, range] {
    Result<void> done;
    for (char letter : {store_keys::kInlineLetter, store_keys::kExtentsLetter}) {
      if (done)
        done = kv.compact(store_keys::prefix(letter, range.first.value), store_keys::prefix(letter, range.end.value));
    }
    return done;
  });
  if (!merged) {
    erased_.put_back(range);
    const bool readers_hold_it = merged.failed_with(ErrorCode::kAgain);
    merge_again_at_ = clock_.now() + (readers_hold_it ? kReaderPause : kFailurePause);
    if (!readers_hold_it) {
      log_warning("store.merge_failed", "directory={} error={}", health_.folder(), quoted(merged.error().message()));
    }
    health_.fail_if_disk(merged.error());
  }
  co_return merged.has_value();
}

}  // namespace cairn
