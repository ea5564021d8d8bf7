#include "master/service/upgrade_state.h"

#include <utility>
#include <vector>

namespace cairn {

Task<Result<void>> upgrade_state(MasterCore* core) {
  const CounterRecord counters = core->machine().counters();
  std::vector<Command> missing;
  if (counters.level < kFirstStoredLevel) missing.emplace_back(RaiseLevel{.level = kFirstStoredLevel});
  // Tending continues the index. It reads all names, so damaged ones must be repaired first.
  if (counters.trees.name_index == NameIndex::kOff && core->damage().empty()) missing.emplace_back(TendTrees{});
  if (!counters.trees.upgraded) missing.emplace_back(UpgradeTrees{});
  if (!counters.trees.keeps_links) missing.emplace_back(KeepRemovedLinks{});
  for (Command& command : missing) {
    const Result<ReplyBody> done = co_await core->propose(std::move(command), /*may_use_reserve=*/true);
    if (!done) co_return done.error();
  }
  co_return Result<void>();
}

}  // namespace cairn
