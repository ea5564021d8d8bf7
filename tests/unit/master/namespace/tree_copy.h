// TreeCopy: all that a mount can read of a tree, live or in a snapshot. Reading fills no clone: the entries that a
// directory still lacks are read from its source.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "master/namespace/trees/snapshot_view.h"
#include "tests/unit/master/namespace/machine_fixture.h"

namespace cairn {

struct CopiedInode {
  Attributes attributes;
  InodeId live;         // 0: it is still to be copied into a clone
  std::string content;  // position in listings, target, extended attributes and chunks
};
using TreeCopy = std::map<std::string, CopiedInode>;  // by path, like "/a/b"; the top is ""

class TreeReader {
 public:
  // Looks up the `absent` names in each directory that does not list them.
  explicit TreeReader(const Machine& machine, uint32_t page = 1000, std::vector<std::string> absent = {})
      : machine_(machine), page_(page), absent_(std::move(absent)) {}

  TreeCopy read(InodeId top) const {
    TreeCopy copy;
    add(copy, "", {.inode = top}, true);
    return copy;
  }
  InodeId live(InodeId id) const {
    return *machine_.read(kMode,
                          [id](const RecordReader& records) -> Result<InodeId> { return live_inode(records, id); });
  }

 private:
  static constexpr ReadMode kMode = ReadMode::kMayBlock;

  void add(TreeCopy& copy, const std::string& path, const DirectoryEntry& entry, bool exists) const {
    const Result<InodeRecord> inode = machine_.inode(entry.inode, kMode);
    ASSERT_TRUE(inode) << path << ": " << inode.error().message();
    const Attributes& a = inode->attributes;
    std::string content = std::to_string(entry.cookie) + ' ' + inode->symlink_target;
    const std::vector<std::string> xattrs = machine_.list_xattr(a.inode, kMode).value();
    for (const std::string& name : xattrs)
      content += ' ' + name + '=' + machine_.get_xattr(a.inode, name, kMode).value();
    const std::vector<FileChunk> chunks = machine_.layout(a.inode, 0, UINT32_MAX, kMode).value();
    for (const FileChunk& chunk : chunks) {
      content += " [" + std::to_string(chunk.index) + ' ' + to_string(chunk.id) + ' ' + std::to_string(chunk.limit) +
                 ' ' + std::to_string(chunk.chunk.length) + ']';
    }
    copy[path] = {a, exists ? live(a.inode) : InodeId(), std::move(content)};
    if (a.type != FileType::kDirectory) return;
    EXPECT_EQ(add_entries(copy, path, a.inode, 0, exists), a.size) << path;
  }

  // Those from the cookie `first` on. Returns their number.
  uint64_t add_entries(TreeCopy& copy, const std::string& path, InodeId directory, uint64_t first, bool exists) const {
    std::set<std::string> names;
    ReadDirectoryReply page;
    for (uint64_t cookie = first - (first > 0); !page.end;) {
      page = machine_.read_directory(directory, cookie, page_, false, kMode).value();
      for (const DirectoryEntry& entry : page.entries) {
        EXPECT_TRUE(names.insert(entry.name).second) << path << '/' << entry.name;
        EXPECT_EQ(find(directory, entry.name), entry.inode) << path << '/' << entry.name;
        if (entry.type == FileType::kDirectory) EXPECT_EQ(find(entry.inode, ".."), directory) << path;
        add(copy, path + '/' + entry.name, entry, exists);
        cookie = entry.cookie;
      }
    }
    for (const std::string& name : absent_) {
      if (first == 0 && !names.contains(name)) EXPECT_FALSE(find(directory, name)) << path << '/' << name;
    }
    const Result<FillRecord> fill = machine_.read(kMode, [&](const RecordReader& records) -> Result<FillRecord> {
      return records.find<FillRecord>(keys::fill(live_inode(records, directory))).value_or(FillRecord());
    });
    return names.size() +
           (fill->source ? add_entries(copy, path, fill->source, std::max(first, fill->cookie), false) : 0);
  }
  InodeId find(InodeId directory, std::string_view name) const {
    const Result<EntryReply> entry = machine_.lookup(directory, name, kMode);
    return entry ? entry->attributes.inode : InodeId();
  }

  const Machine& machine_;
  const uint32_t page_;
  const std::vector<std::string> absent_;
};

// The first difference that a snapshot or a clone must not have; empty if there is none.
inline std::string difference(const TreeCopy& expected, const TreeCopy& found) {
  for (const auto& [path, inode] : found) {
    if (!expected.contains(path)) return "'" + path + "' should not exist";
  }
  for (const auto& [path, wanted] : expected) {
    if (!found.contains(path)) return "'" + path + "' is missing";
    const CopiedInode& inode = found.at(path);
    const Attributes& w = wanted.attributes;
    Attributes a = inode.attributes;
    a.inode = w.inode;
    a.atime = w.atime;
    a.has_snapshots = w.has_snapshots;
    // A copy has neither reservations nor the remains of a large truncate.
    if (!wanted.live || !inode.live) a.allocated_bytes = w.allocated_bytes;
    if (wanted.live && inode.live && wanted.live != inode.live) return "'" + path + "' is another inode";
    if (a != w) return "'" + path + "' has other attributes";
    if (inode.content != wanted.content) return "'" + path + "' has " + inode.content + ", expected " + wanted.content;
  }
  return "";
}

// The number of records of these kinds.
inline size_t count_records(const Machine& machine, std::string_view kinds) {
  size_t count = 0;
  const std::unique_ptr<KvIterator> records = machine.records();
  for (records->seek(""); records->valid(); records->next())
    count += kinds.contains(records->key().front());
  return count;
}

}  // namespace cairn
