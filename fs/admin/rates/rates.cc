#include "fs/admin/rates/rates.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "common/base/quantity.h"

namespace cairn {
namespace {

std::string_view without_per_second(std::string_view text) {
  if (text.size() > 2 && text.ends_with("/s")) text.remove_suffix(2);
  return text;
}

Result<InodeRates> rates_in(const MountedDirectory& directory) {
  Result<RatesReply> reply = directory.rates();
  if (!reply) return reply.error();
  if (reply->inodes.empty())
    return Error(ErrorCode::kInvalid, "it was removed, or is in a snapshot: name a directory above it");
  return std::move(reply->inodes.front());
}

Result<RateLimit> own_rate(const MountedDirectory& directory) {
  const Result<InodeRates> found = rates_in(directory);
  if (!found) return found.error();
  for (const AppliedRate& rate : found->rates) {
    if (rate.directory == found->inode && !rate.of_export) return rate.limit;
  }
  return RateLimit();
}

}  // namespace

Result<uint64_t> parse_bytes_per_second(std::string_view text) {
  Result<uint64_t> bytes = parse_typed_bytes(without_per_second(text));
  if (!bytes || RateLimit{.bytes_per_second = *bytes}.is_valid()) return bytes;
  return refuse_text(text, fmt::format("is less than {} per second: add a unit, as in 100MiB, or use none",
                                       format_size(kBytesPerSecondMin)));
}

Result<uint64_t> parse_changes_per_second(std::string_view text) {
  return parse_typed_count(without_per_second(text));
}

std::string rate_text(RateLimit limit) {
  std::string text = limit.bytes_per_second == 0 ? "" : human_bytes(limit.bytes_per_second) + "/s";
  if (limit.changes_per_second == 0) return text;
  return fmt::format("{}{}{} changes/s", text, text.empty() ? "" : ", ", limit.changes_per_second);
}

Result<std::vector<AppliedRate>> applied_rates(const MountedDirectory& directory) {
  Result<InodeRates> found = rates_in(directory);
  if (!found) return found.error();
  return std::move(found->rates);
}

Result<std::vector<AppliedRate>> rates_below(const MountedDirectory& directory, const std::string& name) {
  const Result<RateLimit> own = own_rate(directory);
  const Result<TreeInfoReply> below = own ? directory.subtrees() : own.error();
  if (below.failed_with(ErrorCode::kPermission))
    return directory.refusal("only root may list these limits: use 'cairn rate get' for one directory");
  if (!below) return below.error();
  const std::filesystem::path top = without_trailing_slashes(name);
  std::vector<AppliedRate> rates;
  if (own->any()) rates.push_back({.limit = *own, .path = top.string()});
  for (const Subtree& tree : below->subtrees) {
    const RateLimit limit{tree.settings.bytes_per_second.value_or(0), tree.settings.changes_per_second.value_or(0)};
    if (limit.any()) rates.push_back({.limit = limit, .path = (top / tree.path).string()});
  }
  std::ranges::sort(rates, {}, &AppliedRate::path);
  return rates;
}

Result<void> set_rate(const MountedDirectory& directory, std::optional<uint64_t> bytes_per_second,
                      std::optional<uint64_t> changes_per_second) {
  return directory.apply(SetTreeOp{.bytes_per_second = bytes_per_second, .changes_per_second = changes_per_second});
}

Result<void> remove_rate(const MountedDirectory& directory) {
  const Result<RateLimit> own = own_rate(directory);
  if (!own) return own.error();
  return own->any() ? set_rate(directory, 0, 0) : Result<void>();
}

}  // namespace cairn
