#include "fs/fuse/activity/tallies.h"

#include <algorithm>

#include "common/runtime/causes.h"

namespace cairn {

namespace {

constexpr size_t kSumsMax = 4096;
constexpr size_t kTalliedRowsMax = 20;
// For administrators, and as many for all other users together.
constexpr ptrdiff_t kTalliesMax = 16;
constexpr Duration kTallyLasts = 5s;
// Viewers that see the same calls share a tally, and may ask at different moments.
constexpr Duration kTallyPeriodMin = 800ms;

}  // namespace

Tallies::Sum& Tallies::new_sum(uint32_t thread, InodeId inode, TimePoint now) {
  if (sums_.size() >= kSumsMax) pass_on_sums();
  const KernelInode* known = inodes_.find(inode);
  const bool is_file = known && !known->is_directory() && known != &inodes_.root();
  Sum sum{.load = {},
          .program = programs_.of(thread, now),
          .directory = is_file ? known->parent() : inode,
          .shared = is_file && has_names_elsewhere(*known)};
  return sums_.emplace(std::pair(thread, inode.value), std::move(sum)).first->second;
}

void Tallies::pass_on_sums() {
  for (auto& [viewer, tally] : tallies_)
    add_sums(viewer, tally);
  sums_.clear();
}

void Tallies::add_sums(const Viewer& viewer, Tally& tally) {
  boost::unordered_flat_map<uint64_t, bool> seen_directories;
  const auto sees_directory = [&](InodeId directory) {
    const auto [seen, is_new] = seen_directories.try_emplace(directory.value);
    if (is_new) seen->second = viewer.sees_path(place_of_call(inodes_, directory).path);
    return seen->second;
  };
  for (const auto& [key, sum] : sums_) {
    const Program& program = *sum.program;
    if (!viewer.sees_user(program.uid) || (!viewer.directory.empty() && !sees_directory(sum.directory))) continue;
    tally.total += sum.load;
    tally.users.add(program.uid, sum.load);
    tally.programs.add(program.name, sum.load, program.process);
    if (sum.directory && (!viewer.uid || !sum.shared)) tally.directories.add(sum.directory, sum.load);
    if (key.second != sum.directory.value) tally.files.add(InodeId(key.second), sum.load);
  }
}

Result<ActivityReply> Tallies::take(const Viewer& viewer, TimePoint now) {
  pass_on_sums();
  if (!tallies_.contains(viewer)) {
    const auto is_alike = [&](const auto& other) { return other.first.uid.has_value() == viewer.uid.has_value(); };
    if (std::ranges::count_if(tallies_, is_alike) >= kTalliesMax)
      return Error(ErrorCode::kBusy, "too many commands watch this mount: end one, and wait some seconds");
    tallies_[viewer].began = now;
  }
  Tally& tally = tallies_[viewer];
  tally.asked = now;
  if (now < tally.began + kTallyPeriodMin) return tally.last;
  const uint64_t ms = to_microseconds(now - std::exchange(tally.began, now)) / 1000;
  const auto path = [&](InodeId inode) { return viewer.shown(place_of_call(inodes_, inode)); };
  const auto user = [](uint32_t uid) { return uid == kUnknownUser ? "?" : std::to_string(uid); };
  tally.last = {.activity = {.total = per_second(std::exchange(tally.total, {}), ms),
                             .users = tally.users.take(kTalliedRowsMax, ms, user),
                             .programs = tally.programs.take(kTalliedRowsMax, ms, std::identity()),
                             .directories = tally.directories.take(kTalliedRowsMax, ms, path),
                             .files = tally.files.take(kTalliedRowsMax, ms, path)},
                .complete = true};
  return tally.last;
}

void Tallies::expire(TimePoint now) {
  std::erase_if(tallies_, [now](const auto& entry) { return now >= entry.second.asked + kTallyLasts; });
  if (tallies_.empty()) sums_ = {};
}

}  // namespace cairn
