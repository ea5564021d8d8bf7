#include "chunkserver/store/space/space_guard.h"

#include <utility>

namespace cairn {
namespace {

constexpr Duration kSampleAge = 1s;

}  // namespace

SpaceGuard::SpaceGuard(World& world, BlockingPool& pool, SpaceAccount account, const StoreFlusher& flusher,
                       const ValueLog& log, StoreHealth& health, std::function<void()> reclaim)
    : world_(world),
      pool_(pool),
      flusher_(flusher),
      log_(log),
      health_(health),
      reclaim_(std::move(reclaim)),
      account_(account),
      sampled_(world.executor()) {}

bool SpaceGuard::outdated() const {
  return !sampling_ && world_.clock().now() - sampled_at_ > kSampleAge;
}

Result<void> SpaceGuard::try_charge(uint64_t bytes, SpaceFor purpose) {
  if (index_ && !index_->account.try_charge(bytes, purpose))
    return Error(ErrorCode::kNoSpace, index_->home + ", which has the index of " + health_.folder() + ", is full");
  if (!account_.try_charge(bytes, purpose)) return Error(ErrorCode::kNoSpace, health_.folder() + " is full");
  return {};
}

Task<Result<void>> SpaceGuard::take(uint64_t bytes, SpaceFor purpose) {
  Result<void> charged = try_charge(bytes, purpose);
  if (!charged) {
    const Result<void> sampled = co_await sample();
    if (!sampled) co_return sampled;
    charged = try_charge(bytes, purpose);
  }
  if (!charged || outdated()) reclaim_();
  co_return charged;
}

Task<Result<void>> SpaceGuard::sample(SpaceAccount& account, std::string folder, uint64_t reserved_ahead_bytes) {
  account.begin_sample(flusher_.memory_only_bytes(), reserved_ahead_bytes);
  const Result<DiskSpace> space = co_await pool_.run([disk = &world_.disk(), folder] { return disk->space(folder); });
  if (!space) co_return space.error();
  account.end_sample(*space);
  co_return Result<void>{};
}

Task<Result<void>> SpaceGuard::sample() {
  while (sampling_)
    co_await sampled_.wait();
  sampling_ = true;
  Result<void> sampled = co_await sample(account_, health_.folder(), log_.reserved_ahead_bytes());
  if (sampled && index_) {
    sampled = co_await sample(index_->account, index_->home, 0);
    index_->is_full = index_->account.free_bytes() < kChunkSizeBytes;
  }
  sampling_ = false;
  sampled_at_ = world_.clock().now();
  sampled_.notify_all();
  if (!sampled) health_.fail_if_disk(sampled.error());
  co_return sampled;
}

}  // namespace cairn
