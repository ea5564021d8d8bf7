#include "fs/mirror/file_attributes.h"

#include <utility>

#include "common/base/error_words.h"
#include "common/namespace/posix_acl.h"
#include "fs/mirror/listing.h"
#include "fs/mirror/site.h"

namespace cairn::mirror {
namespace {

Task<Result<void>> set_one_xattr(FileSystem& fs, InodeId inode, const std::string& name, const std::string& value) {
  if (name == kAclAccessName) return fs.set_acl(inode, AclKind::kAccess, value, false, std::nullopt);
  if (name == kAclDefaultName) return fs.set_acl(inode, AclKind::kDefault, value, false, std::nullopt);
  return fs.set_xattr(inode, name, value, false, false);
}

// Removes first, because all attributes of an inode together have a limit. That includes ACLs that it has inherited.
Task<Result<void>> set_xattrs(FileSystem& fs, InodeId inode, const FileAttributes* have, const FileAttributes* wanted) {
  for (const auto& [name, value] : have->xattrs) {
    const auto same = wanted->xattrs.find(name);
    if (same != wanted->xattrs.end() && same->second == value) continue;
    const Result<void> removed = co_await fs.remove_xattr(inode, name, std::nullopt);
    if (!removed) co_return removed;
  }
  for (const auto& [name, value] : wanted->xattrs) {
    const auto same = have->xattrs.find(name);
    if (same != have->xattrs.end() && same->second == value) continue;
    const Result<void> set = co_await set_one_xattr(fs, inode, name, value);
    if (!set) co_return set.error().in("the attribute " + name);
  }
  co_return Result<void>();
}

}  // namespace

Task<Result<FileAttributes>> read_attributes(FileSystem& fs, Attributes inode) {
  FileAttributes read{.mode = inode.mode,
                      .uid = inode.uid,
                      .gid = inode.gid,
                      .size = inode.size,
                      .atime = inode.atime,
                      .mtime = inode.mtime};
  if (inode.no_xattrs) co_return read;
  const Result<std::vector<std::string>> names = co_await fs.list_xattr(inode.inode);
  if (!names) co_return names.error();
  for (const std::string& name : *names) {
    Result<std::string> value = co_await fs.get_xattr(inode.inode, name);
    if (!value) co_return value.error();
    read.xattrs.emplace(name, std::move(*value));
  }
  co_return read;
}

// The size comes first, because it changes the time. The mode comes last, because ACLs and owners change it.
Task<Result<void>> set_attributes(FileSystem& fs, InodeId inode, FileAttributes wanted) {
  const Result<Attributes> now = co_await attributes_of(fs, inode);
  if (!now) co_return now.error();
  if (now->type == FileType::kDirectory && now->size != wanted.size)
    co_return Error(ErrorCode::kCorrupt, "the mirror's directory has other entries than the source's");
  Result<FileAttributes> have = co_await read_attributes(fs, *now);
  if (!have) co_return have.error();
  have->atime = wanted.atime;
  if (*have == wanted) co_return Result<void>();
  if (now->type == FileType::kRegular && now->size != wanted.size) {
    const Result<AttributesView> sized = co_await fs.set_attributes(inode, {.size = wanted.size});
    if (!sized) co_return sized.error();
  }
  const Result<void> extended = co_await set_xattrs(fs, inode, &*have, &wanted);
  if (!extended) co_return extended;
  FileSystem::Changes changes{.atime = wanted.atime, .mtime = wanted.mtime};
  if (now->type != FileType::kSymlink) changes.mode = wanted.mode;
  if (now->uid != wanted.uid) changes.uid = wanted.uid;
  if (now->gid != wanted.gid) changes.gid = wanted.gid;
  const Result<AttributesView> set = co_await fs.set_attributes(inode, changes);
  co_return set ? Result<void>() : set.error();
}

Error error_at(const std::string& path, const Error& error) {
  return {error.code, shortened(path.empty() ? "." : path) + ": " + in_words(error)};
}

}  // namespace cairn::mirror
