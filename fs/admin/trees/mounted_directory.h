// An open directory on a Cairn mount, through which commands reach the masters (fs/fuse/tree_ioctl.h). Blocking.
// Several threads may send requests in parallel.
//
// While the masters answer "not yet" (kAgain), requests are repeated, and the ShowProgress gets the reason. Errors of
// the masters do not contain the path.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/proto/messages.h"
#include "common/runtime/owned_file.h"
#include "fs/admin/progress.h"
#include "fs/fuse/tree_ioctl.h"

namespace cairn {

class MountedDirectory {
 public:
  // Follows symbolic links.
  static Result<MountedDirectory> open(const std::string& path, ShowProgress progress);
  // Opens a relative path without following symbolic links: they fail with kNotDirectory.
  Result<MountedDirectory> below(const std::filesystem::path& path) const;

  int descriptor() const { return descriptor_.fd(); }
  // Long operations on this directory report here.
  const ShowProgress& progress() const { return progress_; }

  // `op` is one of the operations in common/proto/trees.capnp. The mount fills in `directory` and `user`.
  // `target`: a descriptor of the other directory that it changes, if any.
  Result<void> apply(const MetaOp& op, int target = -1) const;

  // Makes what this mount has written below the directory durable.
  Result<void> sync() const;

  // The settings, without the complete list of snapshots.
  Result<TreeInfoReply> settings() const;
  // kPermission with this text. Adds the export or mount option that takes rights from the user, if any.
  Error refusal(const std::string& text) const;
  // The settings and all snapshots.
  Result<TreeInfoReply> settings_and_snapshots() const;
  // All directories below this one that have settings, an account or snapshots.
  Result<TreeInfoReply> subtrees() const;
  // The claims of this directory and below it. Use list_claims() (claims.h).
  Result<std::vector<ClaimInfo>> claims(bool own_only) const;
  // All pages in one. Fails if they have more than `entries_max` entries.
  Result<ListTrashReply> trash(size_t entries_max = SIZE_MAX) const;
  // Empty if no such account exists.
  Result<std::vector<AccountInfo>> accounts(AccountChoice choice, AccountId account = {}) const;
  Result<RatesReply> rates() const;
  // For administrators.
  Result<SnapshotChangesReply> snapshot_changes(const SnapshotChangesRequest& request) const;
  // One page each.
  Result<ChangeListsReply> change_lists(const ChangeListsRequest& request) const;
  // Makes only one attempt, so it may fail with kAgain.
  Result<ReadChangesReply> read_changes(const ReadChangesRequest& request) const;
  // The mount itself answers these. Paths begin with ".".
  Result<ActivityReply> activity() const;
  Result<TraceReply> trace(const TraceRequest& request) const;

 private:
  MountedDirectory(OwnedFile descriptor, ShowProgress progress);

  template <class Request>
  auto ask(const Request& request) const;
  Result<std::string> call(uint16_t method, const std::string& message, int target = -1) const;
  Result<ProofTicket> give_proofs(uint16_t method, int target) const;

  OwnedFile descriptor_;
  ShowProgress progress_;
  bool proves_user_ = false;  // otherwise the mount identifies this process without proofs
};

// "a/b//" becomes "a/b"; "/" stays.
std::filesystem::path without_trailing_slashes(std::string path);
// The names in an open directory, without "." and "..".
Result<std::vector<std::string>> names_in(int directory, const std::string& path);

}  // namespace cairn
