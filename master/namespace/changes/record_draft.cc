#include "master/namespace/changes/record_draft.h"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "common/namespace/posix_acl.h"

namespace cairn {
namespace {
constexpr size_t kEntryNumberBytes = 16;  // of an item or a directory, without its strings
}  // namespace

ChangeRecord::Directory listed_directory(const RecordReader& records, const InodeRecord& directory) {
  const Attributes& a = directory.attributes;
  ChangeRecord::Directory listed{
      .inode = a.inode, .parent = 0, .name = {}, .mode = a.mode, .uid = a.uid, .gid = a.gid, .acl = {}};
  if (directory.xattr_count > 0) listed.acl = records.xattr(a.inode, kAclAccessName).value_or("");
  if (directory.names.empty()) return listed;
  if (std::optional<CookieRecord> entry = records.cookie(directory.parent, directory.names.front().cookie))
    listed.name = std::move(entry->name);
  return listed;
}

std::optional<ChangeRecord::DirectoryNumber> RecordDraft::number_of(const RecordReader& records, InodeId directory) {
  Entered above;
  std::vector<ChangeRecord::Directory> missing;  // the innermost first
  size_t path_bytes = 0;
  size_t acl_bytes = 0;
  const auto fits = [&] {
    return above.path_bytes + path_bytes <= kListedPathBytesMax && above.acl_bytes + acl_bytes <= kListedAclBytesMax;
  };
  for (InodeId id = directory; id && fits();) {
    if (const auto known = entered_.find(id); known != entered_.end() && known->second.generation == generation_) {
      above = known->second;
      break;
    }
    const std::optional<InodeRecord> inode = records.inode(id);
    if (!inode) return std::nullopt;
    missing.push_back(listed_directory(records, *inode));
    path_bytes += missing.back().name.size() + 1;
    acl_bytes += missing.back().acl.size();
    id = id == kRootInode ? InodeId() : inode->parent;
  }
  if (!fits()) return std::nullopt;
  for (ChangeRecord::Directory& one : std::views::reverse(missing))
    above = enter(std::move(one), above);
  return above.number;
}

std::optional<ChangeRecord::DirectoryNumber> RecordDraft::number_of_earlier(const RecordReader& records,
                                                                            ChangeRecord::Directory directory) {
  const std::optional<InodeRecord> inode = records.inode(directory.inode);
  if (!inode) return std::nullopt;
  const std::optional<ChangeRecord::DirectoryNumber> parent =
      directory.inode == kRootInode ? 0 : number_of(records, inode->parent);
  if (!parent) return std::nullopt;
  directory.parent = *parent;
  bytes_ += kEntryNumberBytes + directory.name.size() + directory.acl.size();
  record_.directories.push_back(std::move(directory));
  return static_cast<ChangeRecord::DirectoryNumber>(record_.directories.size());
}

RecordDraft::Entered RecordDraft::enter(ChangeRecord::Directory directory, const Entered& parent) {
  directory.parent = parent.number;
  Entered& entered = entered_[directory.inode];
  entered.generation = generation_;
  if (entered.number != 0 && record_.directories[entered.number - 1] == directory) return entered;
  entered.path_bytes = parent.path_bytes + directory.name.size() + 1;
  entered.acl_bytes = parent.acl_bytes + directory.acl.size();
  bytes_ += kEntryNumberBytes + directory.name.size() + directory.acl.size();
  record_.directories.push_back(std::move(directory));
  entered.number = static_cast<ChangeRecord::DirectoryNumber>(record_.directories.size());
  return entered;
}

void RecordDraft::add(ChangeRecord::Item item, ChangeRecord::Author author) {
  const auto known = std::ranges::find(record_.authors, author);
  item.author = static_cast<uint32_t>(known - record_.authors.begin());
  if (known == record_.authors.end()) {
    bytes_ += kEntryNumberBytes + author.program.size();
    record_.authors.push_back(std::move(author));
  }
  bytes_ += kEntryNumberBytes + item.place.name.size() + item.from.name.size();
  record_.items.push_back(std::move(item));
}

}  // namespace cairn
