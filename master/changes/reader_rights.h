// ReaderRights tells which directories the reader of a list may list or pass. Each export maps the reader in its own
// way.
//
// Pure. The request and the exports must outlive it.
#pragma once

#include <map>
#include <optional>

#include "common/proto/messages.h"
#include "master/namespace/changes/change_record.h"
#include "master/namespace/record_reader.h"

namespace cairn {

// Within an export, these replace the fields of the request.
struct MappedReader {
  User user;
  bool for_all_users = false;
};
// By the top directories of a client's exports. No value: the client has no restrictions.
using ExportedTops = std::optional<std::map<InodeId, MappedReader>>;

class ReaderRights {
 public:
  // The rights outside of all exports.
  ReaderRights(const ReadChangesRequest& request, const ExportedTops& exports)
      : request_(&request), exports_(&exports), user_(&request.user), for_all_users_(request.for_all_users) {}

  // The rights in a subdirectory of a directory with these rights.
  ReaderRights entering(InodeId subdirectory) const;
  // The rights in a directory at its present place. Call this on the rights outside of all exports.
  ReaderRights in(const RecordReader& records, InodeId directory) const;

  uint32_t uid() const { return user_->uid; }
  bool is_admin() const { return user_->admin; }
  bool may_pass(const ChangeRecord::Directory& directory) const;
  bool may_list(const ChangeRecord::Directory& directory) const;
  bool owns(const ChangeRecord::Directory& directory) const;
  // Mounts report authors as their own machine numbers them.
  bool is_author(uint32_t uid) const;

 private:
  bool may(const ChangeRecord::Directory& directory, uint32_t wanted) const;

  const ReadChangesRequest* request_;
  const ExportedTops* exports_;
  const User* user_;
  bool for_all_users_;
};

}  // namespace cairn
