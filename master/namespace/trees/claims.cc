#include "master/namespace/trees/claims.h"

#include <functional>
#include <vector>

#include "common/namespace/mirror_fields.h"
#include "common/namespace/snapshot_inodes.h"
#include "master/namespace/trees/name_places.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

// The first directory that contains the inode, or is the inode, and matches. A removed file stays in its last
// directory.
InodeId find_above(const RecordReader& records, InodeId id, const std::function<bool(InodeId)>& matches) {
  const std::optional<InodeRecord> inode = in_snapshot(id) ? std::nullopt : records.inode(id);
  if (!inode) return {};
  std::vector<InodeId> directories{inode->attributes.type == FileType::kDirectory ? id : inode->parent};
  if (inode->attributes.type != FileType::kDirectory && inode->attributes.nlink > 1)
    directories = parents_of(*inode).directories;
  InodeId found;
  for (InodeId directory : directories) {
    if (found || !directory) continue;
    records.each_above(directory, [&](InodeId above) {
      if (matches(above)) found = above;
      return !found;
    });
  }
  return found;
}

const Claim* claim_of(const RecordReader& records, InodeId directory) {
  const TreeRecord* tree = records.trees.find(directory);
  return tree && tree->claim ? &*tree->claim : nullptr;
}

// A receiver that was stopped must not go on when the mirror has become writable. Of a file with very many names, only
// the receiver knows where it lies.
Result<void> check_own_claim(const RecordReader& records, const SessionRecord& session, InodeId id) {
  const InodeId top = find_above(records, id, [&](InodeId directory) {
    const Claim* claim = claim_of(records, directory);
    return claim && belongs_to(*claim, session);
  });
  if (top || in_snapshot(id)) return {};
  const std::optional<InodeRecord> inode = records.inode(id);
  if (!inode) return {};
  bool has_mirror = false;
  if (!parents_of(*inode).complete) {
    records.trees.each([&](InodeId, const TreeRecord& tree) {
      has_mirror = has_mirror || (tree.claim && belongs_to(*tree.claim, session));
    });
  }
  if (has_mirror) return {};
  return Error(ErrorCode::kReadOnly, "another command has taken over the mirror");
}

}  // namespace

bool is_receiver(const SessionRecord& session) {
  return session.mountpoint.starts_with(kReceiverPrefix);
}

bool belongs_to(const Claim& claim, const SessionRecord& session) {
  return claim.host == session.host && claim.mountpoint == session.mountpoint;
}

Result<void> check_claims(const RecordReader& records, const SessionRecord& session, InodeId inode) {
  if (is_receiver(session)) return check_own_claim(records, session, inode);
  const InodeId top = find_above(records, inode, [&](InodeId directory) {
    const Claim* claim = claim_of(records, directory);
    return claim && !belongs_to(*claim, session);
  });
  if (!top) return {};
  if (records.trees.find(top)->mirror) return Error(ErrorCode::kReadOnly, path_of(records, top) + " is a mirror");
  const Claim& claim = *claim_of(records, top);
  return Error(ErrorCode::kReadOnly,
               "the mount " + claim.host + ':' + claim.mountpoint + " has claimed " + path_of(records, top));
}

bool lies_within(const RecordReader& records, InodeId inode, InodeId top) {
  return find_above(records, inode, [top](InodeId directory) { return directory == top; }) == top;
}

std::optional<ClaimInfo> nearest_claim(const RecordReader& records, const SessionRecord& asker, InodeId directory) {
  const InodeId top =
      find_above(records, directory, [&](InodeId above) { return claim_of(records, above) != nullptr; });
  if (!top) return std::nullopt;
  const Claim& claim = *claim_of(records, top);
  return ClaimInfo{.host = claim.host,
                   .mountpoint = claim.mountpoint,
                   .offered = claim.offered,
                   .own = belongs_to(claim, asker),
                   .path = path_of(records, top)};
}

}  // namespace cairn
