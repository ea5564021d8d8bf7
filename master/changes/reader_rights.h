// ReaderRights tells which directories the reader of a list may list or pass.
//
// Pure. The request must outlive it.
#pragma once

#include "common/proto/messages.h"
#include "master/namespace/changes/change_record.h"

namespace cairn {

class ReaderRights {
 public:
  explicit ReaderRights(const ReadChangesRequest& request) : request_(request) {}

  bool is_admin() const { return request_.user.admin; }
  bool may_pass(const ChangeRecord::Directory& directory) const;
  bool may_list(const ChangeRecord::Directory& directory) const;
  bool owns(const ChangeRecord::Directory& directory) const;
  // Mounts report authors as their own machine numbers them.
  bool is_author(uint32_t uid) const;

 private:
  bool may(const ChangeRecord::Directory& directory, uint32_t wanted) const;

  const ReadChangesRequest& request_;
};

}  // namespace cairn
