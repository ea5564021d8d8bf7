#include "fs/csi/node/unused_claims.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <optional>
#include <set>
#include <thread>
#include <vector>

#include "common/base/log.h"
#include "common/runtime/backoff.h"
#include "fs/admin/trees/claims.h"
#include "fs/csi/node/bind_mount.h"
#include "fs/csi/node/claim_lock.h"

namespace cairn::csi_driver {
namespace {

constexpr Backoff kOfferPauses(250ms, 10s);  // after a pass that has left work
constexpr Duration kOfferIdle = 60s;
constexpr uint64_t kQuietFailuresMax = 7;  // about half a minute: longer than the old session outlasts a reboot

// The inodes of the directories on the path, from the mount's root to the path's end.
Result<std::vector<uint64_t>> inodes_along(const MountedDirectory& root, const std::filesystem::path& path) {
  std::vector<uint64_t> inodes;
  Result<MountedDirectory> directory = root.below(".");
  for (auto name = path.begin();; ++name) {
    const Result<uint64_t> inode = directory ? inode_of(*directory) : directory.error();
    if (!inode) return inode.error();
    inodes.push_back(*inode);
    if (name == path.end()) return inodes;
    directory = directory->below(*name);
  }
}

// Whether a controller has created this directory as the content of a volume.
Result<bool> is_volume_content(const MountedDirectory& root, const std::filesystem::path& path) {
  if (path.filename() != kDataName) return false;
  const Result<MountedDirectory> volume = root.below(path.has_parent_path() ? path.parent_path() : ".");
  const Result<std::optional<std::string>> request = volume ? read_xattr(*volume, kRequestXattr) : volume.error();
  if (!request) return request.error();
  return request->has_value();
}

}  // namespace

void UnusedClaims::start() const {
  std::thread([this] { run(); }).detach();
}

void UnusedClaims::run() const {
  Backoff pauses = kOfferPauses;
  uint64_t failures = 0;
  for (std::optional<ErrorCode> logged;;) {
    const Result<void> done = offer_all();
    failures = done ? 0 : failures + 1;
    if (done) {
      logged.reset();
      pauses.reset();
    } else if (std::exchange(logged, done.code()) != done.code() || failures == kQuietFailuresMax + 1) {
      const std::string error = cairn::quoted(done.error().message());
      if (failures > kQuietFailuresMax) {
        log_warning("csi.claims_stuck", "error={}", error);
      } else {
        log_info("csi.claims_kept", "error={}", error);
      }
    }
    std::this_thread::sleep_for(done ? kOfferIdle : pauses.next());
  }
}

// Bound directories are skipped without a lookup, which would give each node leases in all namespaces that it uses.
Result<void> UnusedClaims::offer_all() const {
  const Result<MountedDirectory> root = layout_.open_root();
  const Result<std::vector<ClaimInfo>> claims = root ? list_claims(*root, WhoseClaims::kThisMount) : root.error();
  if (!claims) return claims.error();
  if (std::ranges::all_of(*claims, &ClaimInfo::offered)) return {};
  const Result<std::set<uint64_t>> bound = writable_binds(root->descriptor(), layout_.mountpoint());
  if (!bound) return bound.error();
  Result<void> done;
  for (const ClaimInfo& claim : *claims) {
    if (claim.offered || bound->contains(claim.directory.value)) continue;
    const Result<void> offered = offer_if_unused(*root, claim);
    if (!offered) done = offered.error().in('/' + claim.path);
  }
  return done;
}

// It never releases a claim: if the claim is in use after all, the tree still has only one writer.
Result<void> UnusedClaims::offer_if_unused(const MountedDirectory& root, const ClaimInfo& claim) const {
  // The binds of another mount with this name are not visible here. After a reboot, the old session ends in seconds.
  if (claim.sessions != 1) {
    return Error(ErrorCode::kBusy, "another mount is also named " + claim.host + ':' + claim.mountpoint +
                                       ": if this lasts, end it, or give each node its own name");
  }
  const std::filesystem::path path = claim.path;
  const Result<MountedDirectory> directory = root.below(path.empty() ? "." : path);
  const Result<uint64_t> inode = directory ? inode_of(*directory) : directory.error();
  Result<std::vector<uint64_t>> users = inode ? inodes_along(root, path) : inode.error();
  const Result<bool> is_volume = users ? is_volume_content(root, path) : users.error();
  if (!is_volume) return is_volume.error();
  if (*inode != claim.directory.value || users->back() != *inode)
    return Error(ErrorCode::kAgain, "the directory has moved");
  // A volume of another Kubernetes cluster, whose node has the same name and is cut off.
  if (*is_volume && path.parent_path().parent_path().parent_path() != layout_.directory()) return {};
  // Other claims may belong to a program in a pod whose volume is further up.
  if (*is_volume) *users = {*inode};

  const auto is_used = [&]() -> Result<bool> {
    const Result<std::set<uint64_t>> bound = writable_binds(root.descriptor(), layout_.mountpoint());
    if (!bound) return bound.error();
    return std::ranges::any_of(*users, [&](uint64_t user) { return bound->contains(user); });
  };
  Result<bool> used = is_used();
  if (!used || *used) return used ? Result<void>() : used.error();
  // As in VolumeClaims::give_up(). It can take long, and no pod could start while this thread has the lock.
  if (Result<void> synced = directory->sync(); !synced) return synced;
  const Result<ClaimLock> lock = ClaimLock::for_offering(lock_file_);
  used = lock ? is_used() : lock.error();
  if (!used || *used) return used ? Result<void>() : used.error();
  const Result<void> done = change_claim(*directory, ClaimChange::kOffer);
  if (done) log_info("csi.claim_offered", "path={}", cairn::quoted('/' + claim.path));
  return done.failed_with(ErrorCode::kBusy) ? Result<void>() : done;
}

}  // namespace cairn::csi_driver
