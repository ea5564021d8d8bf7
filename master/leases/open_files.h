// OpenFiles: the inodes that each session has reported as open. The master uses it to keep an open file that loses its
// last name. A mount need not report a file while it holds a lease on it. Opens are not counted: one close()
// undoes all of the session's opens of the inode.
//
// Not part of the log: the sessions report their open files to a new leader (reclaim()).
//
// Pure. Loop thread only.
#pragma once

#include <functional>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/base/ids.h"

namespace cairn {

class OpenFiles {
 public:
  // `opened` is called for each open().
  void on_opened(std::function<void(SessionId, InodeId)> opened) { opened_ = std::move(opened); }
  void open(SessionId session, InodeId inode);
  void close(SessionId session, InodeId inode);
  bool has(SessionId session, InodeId inode) const;
  // In ascending order, without duplicates.
  std::vector<SessionId> holders(InodeId inode) const;
  uint64_t count(SessionId session) const;
  std::vector<InodeId> all_of(SessionId session) const;
  // Adds the inodes that a session reports as open after a change of leaders. Keeps what is known already: the session
  // may have opened or created files at this leader while the report was on its way.
  void reclaim(SessionId session, const std::vector<InodeId>& inodes);
  void end_session(SessionId session);

 private:
  std::function<void(SessionId, InodeId)> opened_;
  std::unordered_map<InodeId, std::set<SessionId>> open_;
  std::unordered_map<SessionId, std::set<InodeId>> open_by_;
};

}  // namespace cairn
