#include "chunkserver/disk_probation.h"

namespace cairn {

void DiskProbation::begin(const GivenUpDisk& disk, TimePoint now) {
  History& history = histories_[disk.folder];
  const bool again = now < history.forgiven_at;
  if (!again) history.pauses.reset();
  history.forgiven_at = now + kForgivenAfter;
  out_.insert_or_assign(disk.folder, Out{.disk = disk, .not_before = again ? now + history.pauses.next() : now});
}

void DiskProbation::probed(const std::string& folder, std::optional<Duration> took, TimePoint now) {
  if (!contains(folder)) return;
  Out& out = out_.at(folder);
  const bool normal = took && *took <= out.disk.normal_probe;
  out.normal_since = normal ? std::optional(out.normal_since.value_or(now)) : std::nullopt;
  out.passed = out.normal_since && now >= *out.normal_since + out.disk.probation && now >= out.not_before;
}

std::map<std::string, std::string> DiskProbation::release_passed() {
  std::erase_if(out_, [](const auto& one) { return one.second.passed; });
  std::map<std::string, std::string> reasons;
  for (const auto& [folder, out] : out_)
    reasons[folder] = out.disk.why;
  return reasons;
}

}  // namespace cairn
