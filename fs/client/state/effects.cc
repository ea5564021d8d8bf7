#include "fs/client/state/effects.h"

#include <utility>

namespace cairn {

Effects::Effects(StateMemory& memory) : memory_(memory), before_commit_(memory, [this] { record_latest(); }) {
  for (auto& found : memory.take<KeptEffect>())
    effects_[found.value.request] = {.kept = found.value, .record = std::move(found.record), .earlier = true};
}

void Effects::note(const KeptEffect& kept) {
  if (kept.request == 0 || !memory_.enabled()) return;
  if (effects_.contains(kept.request)) return record(kept);
  if (latest_ && latest_->request != kept.request) record_latest();
  latest_ = kept;
}

void Effects::record(const KeptEffect& kept) {
  Effect& effect = effects_[kept.request];
  effect.kept = kept;
  memory_.put(effect.record, kept);
}

void Effects::record_latest() {
  if (latest_) record(*latest_);
  latest_.reset();
}

bool Effects::forget(uint64_t request) {
  if (!latest_ || latest_->request != request) return !effects_.empty() && effects_.erase(request) > 0;
  latest_.reset();
  return true;
}

void Effects::changed(uint64_t request, const MutationReply& reply) {
  note({.request = request,
        .inode = reply.attributes.inode.value,
        .second = reply.replaced.inode.value,
        .type = static_cast<uint16_t>(reply.attributes.type)});
}

void Effects::wrote(uint64_t request, InodeId inode, uint64_t offset, uint64_t bytes) {
  auto before = effects_.find(request);
  KeptEffect kept{.request = request, .inode = inode.value, .second = offset};
  if (before != effects_.end()) kept = before->second.kept;
  if (latest_ && latest_->request == request) kept = *latest_;
  kept.bytes += static_cast<uint32_t>(bytes);
  note(kept);
}

void Effects::unknown(uint64_t request) {
  note({.request = request, .lost = 1});
}

std::optional<KeptEffect> Effects::take_earlier(uint64_t request) {
  if (effects_.empty()) return std::nullopt;
  auto found = effects_.find(request);
  if (found == effects_.end() || !std::exchange(found->second.earlier, false)) return std::nullopt;
  return found->second.kept;
}

void Effects::inherit() {
  record_latest();
  for (auto& [request, effect] : effects_)
    effect.earlier = true;
}

void Effects::lost() {
  for (auto& [request, effect] : effects_) {
    if (effect.earlier) unknown(request);
  }
}

}  // namespace cairn
