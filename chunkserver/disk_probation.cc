#include "chunkserver/disk_probation.h"

namespace cairn {

void DiskProbation::begin(const GivenUpDisk& disk, TimePoint now) {
  History& history = histories_[disk.folder];
  const bool again = now < history.forgiven_at;
  if (!again) history.pauses.reset();
  out_.insert_or_assign(disk.folder, Out{.disk = disk, .not_before = again ? now + history.pauses.next() : now});
}

void DiskProbation::probed(const std::string& folder, std::optional<Duration> took, TimePoint now) {
  if (!contains(folder)) return;
  Out& out = out_.at(folder);
  out.responds = took.has_value();
  const bool normal = took && *took <= out.disk.normal_probe;
  out.normal_since = normal ? std::optional(out.normal_since.value_or(now)) : std::nullopt;
  out.passed = out.normal_since && now >= *out.normal_since + out.disk.probation && now >= out.not_before;
}

void DiskProbation::pass_all_that_respond() {
  for (auto& [folder, out] : out_)
    out.passed = out.responds;
}

std::map<std::string, std::string> DiskProbation::release_passed(TimePoint now) {
  std::map<std::string, std::string> reasons;
  for (const auto& [folder, out] : out_) {
    histories_[folder].forgiven_at = now + kForgivenAfter;
    if (!out.passed) reasons[folder] = out.disk.why;
  }
  std::erase_if(out_, [](const auto& one) { return one.second.passed; });
  return reasons;
}

}  // namespace cairn
