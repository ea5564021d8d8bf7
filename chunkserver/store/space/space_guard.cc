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

Task<Result<void>> SpaceGuard::take(uint64_t bytes, SpaceFor purpose) {
  if (!account_.try_charge(bytes, purpose)) {
    Result<void> sampled = co_await sample();
    if (!sampled) co_return sampled;
    if (!account_.try_charge(bytes, purpose)) {
      reclaim_();
      co_return Error(ErrorCode::kNoSpace, health_.folder() + " is full");
    }
  }
  if (outdated()) reclaim_();
  co_return Result<void>{};
}

Task<Result<void>> SpaceGuard::sample() {
  while (sampling_)
    co_await sampled_.wait();
  sampling_ = true;
  account_.begin_sample(flusher_.memory_only_bytes(), log_.reserved_ahead_bytes());
  Result<DiskSpace> space =
      co_await pool_.run([disk = &world_.disk(), folder = health_.folder()] { return disk->space(folder); });
  sampling_ = false;
  sampled_at_ = world_.clock().now();
  if (space) account_.end_sample(*space);
  sampled_.notify_all();
  if (!space) {
    health_.fail_if_disk(space.error());
    co_return space.error();
  }
  co_return Result<void>{};
}

}  // namespace cairn
