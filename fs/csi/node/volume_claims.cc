#include "fs/csi/node/volume_claims.h"

#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <filesystem>
#include <fmt/core.h>
#include <unistd.h>
#include <utility>
#include <vector>

#include "common/runtime/owned_file.h"
#include "fs/admin/trees/claims.h"
#include "fs/csi/node/bind_mount.h"

namespace cairn::csi_driver {
namespace {

std::optional<ClaimInfo> foreign_claim_above(const MountedDirectory& content) {
  return find_foreign_claim(fmt::format("/proc/self/fd/{}/..", content.descriptor()));
}

Error nested_claim(const std::string& host, const std::string& path) {
  return Error(ErrorCode::kBusy, fmt::format("{} has claimed {}, and nested claims lock both nodes out: stop the pod "
                                             "there. If there is none, see 'cairn claim list'",
                                             host, path));
}

// The claim would apply to all pods of this node, also to one that has missed its successor's changes.
Error replaced_writer(const std::string& host, const std::string& bind) {
  return Error(ErrorCode::kBusy, "only one node may write to the volume, and it has moved to " + host +
                                     ": delete the pod that still has it at " + bind);
}

bool covers(const ClaimInfo& outer, const ClaimInfo& inner) {
  return outer.path.empty() || (inner.path + '/').starts_with(outer.path + '/');
}

// The highest claim that covers the directory's own one, and all claims below that. `claims` are sorted by path.
std::vector<ClaimInfo> nest_of(std::vector<ClaimInfo> claims, InodeId directory) {
  const auto own = std::ranges::find(claims, directory, &ClaimInfo::directory);
  if (own == claims.end()) return {};
  const ClaimInfo top = *std::ranges::find_if(claims, [&](const ClaimInfo& claim) { return covers(claim, *own); });
  std::erase_if(claims, [&](const ClaimInfo& claim) { return !covers(top, claim); });
  return claims;
}

// Whether the static volume is the directory of a namespace, or lies above one.
bool covers_volumes(const std::string& volume, const std::filesystem::path& directory) {
  const std::filesystem::path path = without_trailing_slashes(std::filesystem::path(volume).lexically_normal());
  const std::filesystem::path top = "/" / directory;
  return path.parent_path() == top || (top / "").string().starts_with((path / "").string());
}

}  // namespace

// Compares inodes, because several ids can lead to one directory.
std::optional<std::string> VolumeClaims::find_writer(const MountedDirectory& content) const {
  for (const KernelMount& bind : binds_of(content.descriptor())) {
    if (!bind.read_only && !layout_.is_mountpoint(bind.mountpoint)) return bind.mountpoint;
  }
  return std::nullopt;
}

Result<void> VolumeClaims::check_below(const std::string& volume, const MountedDirectory& content) const {
  if (covers_volumes(volume, layout_.directory()) && !layout_.open("").failed_with(ErrorCode::kNotFound)) {
    return Error(ErrorCode::kBusy,
                 volume + " contains other volumes, which would become read-only: give it the mode ReadWriteMany");
  }
  const Result<std::vector<ClaimInfo>> claims = list_claims(content, WhoseClaims::kAllMounts);
  if (!claims) return claims.error();
  for (const ClaimInfo& claim : *claims) {
    if (!claim.own && !claim.path.empty()) return nested_claim(claim.host, std::filesystem::path(volume) / claim.path);
  }
  return {};
}

Result<std::string> VolumeClaims::takeover_file(const MountedDirectory& content) const {
  const Result<uint64_t> inode = inode_of(content);
  if (!inode) return inode.error();
  return fmt::format("{}.taken-{}", prefix_, *inode);
}

Result<void> VolumeClaims::note_takeover(const MountedDirectory& content, bool takes_over) const {
  const Result<std::string> path = takeover_file(content);
  if (!path) return path.error();
  if (!takes_over) return ::unlink(path->c_str()) == 0 || errno == ENOENT ? Result<void>() : errno_error(*path);
  const OwnedFile file(::open(path->c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  return file ? Result<void>() : errno_error(*path);
}

// A writer needs all nested claims. The highest one comes first, so only one of two competing nodes gets any.
Result<void> VolumeClaims::take_nested(const MountedDirectory& content) const {
  const Result<uint64_t> inode = inode_of(content);
  const Result<MountedDirectory> root = inode ? layout_.open_root() : inode.error();
  Result<std::vector<ClaimInfo>> all = root ? list_claims(*root, WhoseClaims::kAllMounts) : root.error();
  if (!all) return all.error();
  const std::vector<ClaimInfo> nest = nest_of(std::move(*all), InodeId(*inode));
  if (nest.size() < 2 || covers_volumes('/' + nest.front().path, layout_.directory())) return {};
  std::vector<MountedDirectory> directories;
  for (const ClaimInfo& claim : nest) {
    if (claim.own) continue;
    if (!claim.offered && claim.sessions > 0) return nested_claim(claim.host, '/' + claim.path);
    Result<MountedDirectory> directory = root->below(claim.path);
    if (!directory) return directory.error();
    if (const std::optional<std::string> writer = find_writer(*directory)) return replaced_writer(claim.host, *writer);
    directories.push_back(std::move(*directory));
  }
  Result<void> done;
  for (const MountedDirectory& directory : directories) {
    if (done) done = note_takeover(directory, true);
    if (done) done = change_claim(directory, ClaimChange::kTake);
  }
  return done;
}

Result<void> VolumeClaims::take(const std::string& volume, const MountedDirectory& content) const {
  if (Result<void> nested = is_static(volume) ? take_nested(content) : Result<void>(); !nested) return nested;
  const Result<TreeInfoReply> settings = content.settings();
  if (!settings) return settings.error();
  const std::optional<ClaimInfo>& claim = settings->claim;
  const bool own = claim && claim->own, foreign = claim && !own;
  if (const std::optional<ClaimInfo> above = claim ? foreign_claim_above(content) : std::nullopt)
    return nested_claim(above->host, above->path);
  if (const std::optional<std::string> writer = foreign ? find_writer(content) : std::nullopt)
    return replaced_writer(claim->host, *writer);
  Result<void> done;
  if (!own) {
    if (is_static(volume)) done = check_below(volume, content);
    if (done) done = note_takeover(content, foreign);  // a pod can use any volume as a static one, by its path
    if (!done) return done;
  }
  done = change_claim(content, ClaimChange::kTake);
  if (!done.failed_with(ErrorCode::kBusy)) return done;
  return Error(ErrorCode::kBusy, "only one node may write to the volume, and " + done.error().context +
                                     ": stop the pod there. If there is none, see 'cairn claim list'");
}

Result<void> VolumeClaims::share(const std::string& volume, const MountedDirectory& content) const {
  const Result<TreeInfoReply> settings = content.settings();
  if (!settings) return settings.error();
  if (!settings->claim || foreign_claim_above(content)) return {};
  const Result<void> taken = take(volume, content);
  return taken ? change_claim(content, ClaimChange::kRelease) : taken;
}

// An offered claim still excludes a node that has lost the volume earlier. Other mounts may need a static volume, so
// that is released if no such node can exist.
Result<void> VolumeClaims::give_up(const std::string& volume, const MountedDirectory& content) const {
  const Result<TreeInfoReply> settings = content.settings();
  if (!settings) return settings.error();
  if (!settings->claim || !settings->claim->own || find_writer(content)) return {};
  // The next node would wait only 10 s for unwritten data. Then this node's session would end, for all its pods.
  if (const Result<void> synced = content.sync(); !synced)
    return synced.error().in("the node keeps the volume until its data is durable; see 'cairn status'");
  const Result<std::string> takeover = takeover_file(content);
  if (!takeover) return takeover.error();
  const bool releases = is_static(volume) && ::access(takeover->c_str(), F_OK) != 0;
  const Result<void> done = change_claim(content, releases ? ClaimChange::kRelease : ClaimChange::kOffer);
  return done.failed_with(ErrorCode::kBusy) ? Result<void>() : done;
}

}  // namespace cairn::csi_driver
