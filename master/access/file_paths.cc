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
constexpr size_t kFilesRememberedMax = 8192;  // twice the longest list of locks

class PathSearch {
 public:
  PathSearch(const Machine& machine, PathMemory& memory, TimePoint now)
      : machine_(machine), memory_(memory), now_(now) {}

  std::vector<LockedFile> run(const std::vector<InodeId>& inodes) {
    std::map<std::pair<uint64_t, InodeId>, std::set<InodeId>> files;  // by their directory's size and number
    for (InodeId inode : inodes) {
      const Result<InodeRecord> record = machine_.inode(inode, ReadMode::kMayBlock);
      if (!record || record->attributes.nlink == 0 || in_snapshot(inode)) continue;
      if (record->attributes.type == FileType::kDirectory) {
        if (const std::optional<std::string> path = directory_path(inode)) add(inode, path->empty() ? "/" : *path);
      } else if (!answer_from_memory(inode, record->parent)) {
        const Result<Attributes> parent = machine_.get_attributes(record->parent, ReadMode::kMayBlock);
        if (parent) files[{parent->size, record->parent}].insert(inode);
        memory_.files[inode] = {.name = {}, .searched = now_};
      }
    }
    for (auto& [directory, wanted] : files)
      search(directory.second, std::move(wanted));
    memory_.entries_searched += searched_;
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

  // False if the directory must be searched.
  bool answer_from_memory(InodeId inode, InodeId directory) {
    const auto known = memory_.files.find(inode);
    if (known == memory_.files.end()) return false;
    const auto& [name, searched] = known->second;
    if (name.empty()) return now_ < searched + kSearchPathAgain;
    const Result<EntryReply> entry = machine_.lookup(directory, name, ReadMode::kMayBlock);
    if (!entry || entry->attributes.inode != inode) return false;
    if (const std::optional<std::string> path = directory_path(directory)) add(inode, *path + "/" + name);
    return true;
  }

  void search(InodeId directory, std::set<InodeId> wanted) {
    const std::optional<std::string> path = directory_path(directory);
    for (uint64_t cookie = 0; path && !wanted.empty() && searched_ < kEntriesSearchedMax;) {
      const Result<ReadDirectoryReply> page =
          machine_.read_directory(directory, cookie, kEntriesInPathPage, false, ReadMode::kMayBlock);
      if (!page || page->entries.empty()) return;
      for (const DirectoryEntry& entry : page->entries) {
        if (wanted.erase(entry.inode) == 0) continue;
        memory_.files[entry.inode].name = entry.name;
        add(entry.inode, *path + "/" + entry.name);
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
  PathMemory& memory_;
  const TimePoint now_;
  std::vector<LockedFile> found_;
  uint64_t searched_ = 0;
  size_t bytes_ = 0;
};

}  // namespace

std::vector<LockedFile> search_paths(const Machine& machine, const std::vector<InodeId>& inodes, PathMemory& memory,
                                     TimePoint now) {
  if (memory.files.size() > kFilesRememberedMax) memory.files.clear();
  return PathSearch(machine, memory, now).run(inodes);
}

// The pool thread works on a copy of the memory, because several calls may run at the same time.
Task<std::vector<LockedFile>> find_paths(MasterCore* core, std::vector<InodeId> inodes, PathMemory* memory) {
  using Found = std::pair<std::vector<LockedFile>, PathMemory>;
  auto search = [inodes = std::move(inodes), before = memory ? *memory : PathMemory(),
                 now = core->world().clock().now()](Machine& machine) -> Result<Found> {
    Found found({}, before);
    found.first = search_paths(machine, inodes, found.second, now);
    return found;
  };
  Result<Found> found = co_await core->read_blocking(std::move(search));
  if (!found) co_return std::vector<LockedFile>();
  if (memory) *memory = std::move(found->second);
  co_return std::move(found->first);
}

}  // namespace cairn
