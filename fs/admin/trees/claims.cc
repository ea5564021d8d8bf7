#include "fs/admin/trees/claims.h"

#include <algorithm>
#include <string>
#include <system_error>
#include <utility>

namespace cairn {

Result<void> change_claim(const MountedDirectory& directory, ClaimChange change, bool force) {
  return directory.apply(ClaimOp{.change = change, .force = force});
}

// The masters answer kReadOnly for a directory that only leads to exports. It shows no other entries.
Result<std::vector<ClaimInfo>> list_claims(const MountedDirectory& directory, WhoseClaims whose) {
  Result<std::vector<ClaimInfo>> claims = directory.claims(whose == WhoseClaims::kThisMount);
  if (claims.failed_with(ErrorCode::kReadOnly)) {
    const Result<std::vector<std::string>> names = names_in(directory.descriptor(), "the directory");
    if (!names) return names.error();
    claims = std::vector<ClaimInfo>();
    for (const std::string& name : *names) {
      const Result<MountedDirectory> next = directory.below(name);
      Result<std::vector<ClaimInfo>> below = next ? list_claims(*next, whose) : next.error();
      if (!below) return below;
      for (ClaimInfo& claim : *below) {
        claim.path = claim.path.empty() ? name : name + '/' + claim.path;
        claims->push_back(std::move(claim));
      }
    }
  }
  if (claims) std::ranges::sort(*claims, {}, &ClaimInfo::path);
  return claims;
}

// The masters name a claim by its path in the cluster. Here it is the highest directory that reports this claim.
std::optional<ClaimInfo> find_foreign_claim(const std::filesystem::path& path) {
  std::optional<ClaimInfo> found;
  std::string local;
  std::error_code failed;
  for (auto above = std::filesystem::weakly_canonical(std::filesystem::absolute(path, failed), failed);
       above.has_relative_path(); above = above.parent_path()) {
    const Result<MountedDirectory> directory = MountedDirectory::open(above, nullptr);
    const Result<TreeInfoReply> settings = directory ? directory->settings() : directory.error();
    const std::optional<ClaimInfo> claim = settings ? settings->claim : std::nullopt;
    if (found && claim != found) break;
    if (!claim || claim->own) continue;
    found = claim;
    local = above;
  }
  if (found) found->path = std::move(local);
  return found;
}

}  // namespace cairn
