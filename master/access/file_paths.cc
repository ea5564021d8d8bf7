#include "master/access/file_paths.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "common/base/units.h"
#include "common/namespace/snapshot_inodes.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {

namespace {

constexpr uint32_t kEntriesInPathPage = 1024;  // the log is not applied while a page is read
constexpr size_t kPathsBytesMax = kMaxMessageBytes / 4;

class PathSearch {
 public:
  explicit PathSearch(const Machine& machine) : machine_(machine) {}

  std::vector<LockedFile> run(const std::vector<InodeId>& inodes) {
    std::map<std::pair<uint64_t, InodeId>, std::set<InodeId>> files;  // by their directory's size and number
    for (InodeId inode : inodes) {
      const Result<InodeRecord> record = machine_.inode(inode, ReadMode::kMayBlock);
      if (!record || record->attributes.nlink == 0 || in_snapshot(inode)) continue;
      if (record->attributes.type == FileType::kDirectory) {
        if (const std::optional<std::string> path = directory_path(inode)) add(inode, path->empty() ? "/" : *path);
      } else if (const Result<Attributes> parent = machine_.get_attributes(record->parent, ReadMode::kMayBlock)) {
        files[{parent->size, record->parent}].insert(inode);
      }
    }
    for (auto& [directory, wanted] : files)
      search(directory.second, std::move(wanted));
    return std::move(found_);
  }

 private:
  // Like "/a/b"; empty for the root.
  std::optional<std::string> directory_path(InodeId directory) const {
    const auto ask = [&](const RecordReader& records) -> Result<std::optional<std::string>> {
      return path_below(records, directory, kRootInode);
    };
    std::optional<std::string> path = machine_.read(ReadMode::kMayBlock, ask).value_or(std::nullopt);
    if (path) path = ("/" + *path).substr(0, path->size());
    return path;
  }

  void search(InodeId directory, std::set<InodeId> wanted) {
    const std::optional<std::string> path = directory_path(directory);
    for (uint64_t cookie = 0; path && !wanted.empty() && searched_ < kEntriesSearchedMax;) {
      const Result<ReadDirectoryReply> page =
          machine_.read_directory(directory, cookie, kEntriesInPathPage, false, ReadMode::kMayBlock);
      if (!page || page->entries.empty()) return;
      for (const DirectoryEntry& entry : page->entries) {
        if (wanted.erase(entry.inode) > 0) add(entry.inode, *path + "/" + entry.name);
      }
      searched_ += page->entries.size();
      cookie = page->entries.back().cookie;
    }
  }

  void add(InodeId inode, std::string path) {
    bytes_ += path.size();
    if (bytes_ <= kPathsBytesMax) found_.push_back({.inode = inode, .path = std::move(path)});
  }

  const Machine& machine_;
  std::vector<LockedFile> found_;
  uint64_t searched_ = 0;
  size_t bytes_ = 0;
};

}  // namespace

Task<std::vector<LockedFile>> find_paths(MasterCore* core, std::vector<InodeId> inodes) {
  auto search = [inodes = std::move(inodes)](Machine& machine) -> Result<std::vector<LockedFile>> {
    return PathSearch(machine).run(inodes);
  };
  Result<std::vector<LockedFile>> found = co_await core->read_blocking(std::move(search));
  if (!found) co_return std::vector<LockedFile>();
  co_return std::move(*found);
}

}  // namespace cairn
