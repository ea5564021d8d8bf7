// Origins finds out what the masters' lists of changes need to know about an operation: its user and program, and the
// name of its file (Origin). It does nothing while the cluster has no list.
//
// Event-loop thread only.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "fs/client/file_system.h"
#include "fs/client/inodes.h"
#include "fs/client/trees/escrow.h"

namespace cairn {

class Origins {
 public:
  Origins(Inodes& inodes, const Escrow& escrow) : inodes_(inodes), escrow_(escrow) {}

  void set_source(const std::weak_ptr<OriginSource>& source) { source_ = source; }
  bool is_on() const { return escrow_.rules().change_lists; }

  // The request must not be answered yet.
  Origin of(const MetaOp& op, RequestId request) const;
  // While this exists, a change of the inode's attributes without a request has the caller of `request`.
  class OnBehalf {
   public:
    OnBehalf(Origins& origins, InodeId inode, RequestId request)
        : origins_(origins), entry_(origins.behalf_.emplace(inode, request)) {}
    ~OnBehalf() { origins_.behalf_.erase(entry_); }
    OnBehalf(const OnBehalf&) = delete;
    OnBehalf& operator=(const OnBehalf&) = delete;

   private:
    Origins& origins_;
    std::multimap<InodeId, RequestId>::iterator entry_;
  };
  // For written data: the user and program that have last opened the file for writing.
  Origin of_writer(InodeId file) const;

  // Only the directory and the name, also while the cluster has no list. They are empty if the kernel has no name.
  Origin place_of(InodeId inode) const { return with_name({}, inode); }

  // The request opens the file for writing. It has created the file if it has a `directory` and a `name`.
  void opened(Inode& file, RequestId request, InodeId directory = {}, const std::string& name = {}) const;
  // This mount has given the inode a name. The kernel may forget that name before the data is committed.
  void named(InodeId inode, InodeId directory, const std::string& name) const;

 private:
  Origin of_request(RequestId request) const;
  Origin with_name(Origin origin, InodeId inode) const;

  Inodes& inodes_;
  const Escrow& escrow_;
  std::weak_ptr<OriginSource> source_;
  std::multimap<InodeId, RequestId> behalf_;
};

}  // namespace cairn
