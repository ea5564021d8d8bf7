#include "master/namespace/trees/tree_walk.h"

namespace cairn {

namespace {
constexpr uint64_t kWalkedDirectoryCost = 4;  // of starting a scan, counted as entries
}  // namespace

void TreeWalk::run(const RecordReader& records, uint64_t budget, const std::function<void(const InodeRecord&)>& visit) {
  for (uint64_t used = 0; used < budget && !done(); used += kWalkedDirectoryCost) {
    const NamePlace next = pending_.back();
    pending_.pop_back();
    records.each_entry(next.directory, next.cookie, [&](uint64_t cookie, const CookieRecord& entry) {
      if (used++ == budget) {
        pending_.push_back({next.directory, cookie});
        return false;
      }
      ++entries_;
      const std::optional<InodeRecord> inode = records.inode(entry.inode);
      if (!inode) return true;  // damaged
      const Attributes& a = inode->attributes;
      if (a.type == FileType::kDirectory && a.size > 0) pending_.push_back({a.inode, 0});
      if (a.type == FileType::kDirectory || a.nlink == 1 || linked_.insert(a.inode).second) visit(*inode);
      return true;
    });
  }
}

}  // namespace cairn
