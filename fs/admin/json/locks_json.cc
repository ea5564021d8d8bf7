#include "fs/admin/json/locks_json.h"

#include <algorithm>
#include <utility>

namespace cairn {

std::string locked_path(const std::vector<LockedFile>& files, InodeId inode) {
  const auto file = std::ranges::find(files, inode, &LockedFile::inode);
  return file == files.end() ? "" : file->path;
}

const char* lock_kind_name(LockKind kind) {
  return kind == LockKind::kFlock ? "flock" : "fcntl";
}

boost::json::array locks_json(const std::vector<LockInfo>& locks, const SessionNames& sessions,
                              const std::vector<LockedFile>& files) {
  boost::json::array out;
  for (const LockInfo& info : locks) {
    const FileLock& lock = info.lock;
    boost::json::object one = sessions.json(lock.session);
    one["inode"] = info.inode.value;
    if (const std::string path = locked_path(files, info.inode); !path.empty()) one["path"] = path;
    one["kind"] = lock_kind_name(lock.kind);
    one["mode"] = lock.mode == LockMode::kExclusive ? "exclusive" : "shared";
    one["start"] = lock.start;
    if (lock.end != kLockRangeEnd) one["end"] = lock.end;
    one["pid"] = lock.pid;
    if (!lock.program.empty()) one["program"] = lock.program;
    one["state"] = info.waits ? "waits" : "held";
    out.push_back(std::move(one));
  }
  return out;
}

boost::json::object locks_json(const ListLocksReply& reply) {
  return {{"locks", locks_json(reply.locks, SessionNames(reply.sessions), reply.files)}, {"more", reply.more}};
}

}  // namespace cairn
