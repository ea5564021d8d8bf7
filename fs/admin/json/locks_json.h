// The JSON of the commands about file locks.
#pragma once

#include <map>
#include <string>
#include <vector>

#include <boost/json.hpp>

#include "common/proto/messages.h"

namespace cairn {

class SessionNames {
 public:
  explicit SessionNames(const std::vector<SessionName>& names) {
    for (const SessionName& name : names)
      names_[name.session] = name;
  }
  // "host:/mnt", or its number.
  std::string words(SessionId session) const {
    auto found = names_.find(session);
    if (found == names_.end()) return session ? "session " + to_string(session) : "a command";
    const SessionName& name = found->second;
    return name.host + ":" + (name.mountpoint.empty() ? "(a command)" : name.mountpoint);
  }
  boost::json::object json(SessionId session) const {
    boost::json::object out;
    out["session"] = to_string(session);
    auto found = names_.find(session);
    if (found == names_.end()) return out;
    out["host"] = found->second.host;
    out["mountpoint"] = found->second.mountpoint;
    return out;
  }

 private:
  std::map<SessionId, SessionName> names_;
};

// Empty if it is not known.
std::string locked_path(const std::vector<LockedFile>& files, InodeId inode);
const char* lock_kind_name(LockKind kind);
boost::json::array locks_json(const std::vector<LockInfo>& locks, const SessionNames& sessions,
                              const std::vector<LockedFile>& files = {});
boost::json::object locks_json(const ListLocksReply& reply);

}  // namespace cairn
