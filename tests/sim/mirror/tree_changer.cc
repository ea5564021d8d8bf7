#include "tests/sim/mirror/tree_changer.h"

#include <fmt/core.h>
#include <utility>

#include "common/base/bytes.h"
#include "tests/sim/tree_model.h"

namespace cairn::mirror {
namespace {

constexpr uint32_t kExchangeNames = 2;  // RENAME_EXCHANGE

// u::rwx,u:USER:r--,g::r-x,m::rwx,o::---
std::string acl_with_user(uint32_t user) {
  constexpr std::array<std::pair<uint16_t, uint16_t>, 5> kEntries{{{1, 7}, {2, 4}, {4, 5}, {0x10, 7}, {0x20, 0}}};
  ByteWriter acl;
  acl.u32(2);
  for (const auto& [tag, permissions] : kEntries) {
    acl.u16(tag);
    acl.u16(permissions);
    acl.u32(tag == 2 ? user : UINT32_MAX);
  }
  return acl.take();
}

}  // namespace

Task<TreeChanger::Name> TreeChanger::some_name(bool used) {
  const bool is_outside = random_->chance(1, 6);
  Name name{.directory = roots_.at(is_outside ? 1 : 0), .path = is_outside ? "outside" : "top"};
  for (;;) {
    name.name = std::string(1, static_cast<char>('a' + random_->below(6)));
    const Result<FileSystem::Listing> page = co_await fs_.read_directory(name.directory, 0, 20, false);
    if (used && page && !page->entries.empty()) name.name = page->entries[random_->below(page->entries.size())].name;
    const Result<Entry> entry = co_await fs_.lookup(name.directory, name.name);
    name.inode = entry ? entry->attributes : Attributes();
    name.path += '/' + name.name;
    if (!name.inode.inode || name.inode.type != FileType::kDirectory || random_->chance(1, 3)) co_return name;
    name.directory = name.inode.inode;
  }
}

// Near the start, near 1 MiB, from where a new file is compared with its predecessor, or near the end of a chunk.
uint64_t TreeChanger::some_offset() {
  constexpr std::array<uint64_t, 5> kPlaces = {0, 0, 0, kMiB, kChunkSizeBytes - 16 * kKiB};
  const uint64_t place = kPlaces.at(random_->below(kPlaces.size()));
  const uint64_t distance = random_->below(32 * kKiB);
  return place + (random_->chance(1, 2) ? distance : distance - distance % kBlockSizeBytes);
}

Buffer TreeChanger::some_bytes() {
  const uint64_t most = random_->chance(1, 4) ? 24 * kKiB : 3000;
  std::string bytes(1 + random_->below(most), '\0');
  if (random_->chance(1, 10)) return Buffer::copy_of(bytes);
  for (char& byte : bytes)
    byte = static_cast<char>(random_->next_u64());
  return Buffer::copy_of(bytes);
}

Task<void> TreeChanger::close_file() {
  if (open_ != 0) co_await fs_.release(std::exchange(open_, 0));
}

Task<std::string> TreeChanger::step() {
  const uint64_t kind = random_->below(20);
  Name name = co_await some_name(kind >= 7);
  std::string done;
  if (kind == 0) {
    done = co_await change_snapshots();
  } else if (!name.inode.inode) {
    done = co_await create(name);
  } else if (kind < 11 && name.inode.type == FileType::kRegular) {
    done = co_await change_data(name);
  } else if (kind == 11 && name.inode.type == FileType::kRegular) {
    done = co_await replace(name);
  } else if (kind < 14) {
    done = co_await change_attributes(name);
  } else {
    done = co_await change_names(name);
  }
  co_return name.path + ": " + done;
}

Task<std::string> TreeChanger::create(Name name) {
  const uint64_t kind = random_->below(16);
  if (kind < 5) {
    (void)co_await fs_.make_directory(name.directory, name.name, 0755, {});
  } else if (kind == 5) {
    (void)co_await fs_.make_symlink(name.directory, name.name, "../" + name.path, {});
  } else if (kind == 6) {
    (void)co_await fs_.make_node(name.directory, name.name, FileType::kCharDevice, 0640, 0x103, {});
  } else if (kind == 7) {
    const Name source = co_await some_name(true);
    const CloneTreeOp op{.name = name.name, .source = source.inode.inode};
    if (source.inode.inode) (void)co_await change_trees(fs_, name.directory, op);
    co_return "clone of " + source.path;
  } else {
    const Result<Entry> made = co_await fs_.create(name.directory, name.name, 0644, {});
    if (!made) co_return "no file";
    const Result<FileSystem::HandleId> handle = fs_.opened_by_create(made->attributes.inode, {.write = true});
    if (!handle) co_return "no file";
    (void)co_await fs_.write(*handle, 0, some_bytes());
    co_await fs_.release(*handle);
  }
  co_return fmt::format("create, kind {}", kind);
}

Task<std::string> TreeChanger::change_data(Name name) {
  if (open_ == 0 || random_->chance(3, 4)) {
    co_await close_file();
    const Result<FileSystem::Opened> opened = co_await fs_.open(name.inode.inode, {.write = true});
    if (!opened) co_return "not opened";
    open_ = opened->handle;
  }
  const uint64_t kind = random_->below(8);
  const uint64_t offset = some_offset();
  if (kind == 0) {
    (void)co_await fs_.set_attributes(name.inode.inode, {.size = offset});
  } else if (kind == 1) {
    (void)co_await fs_.set_attributes(name.inode.inode, {.size = offset % kMiB});
    (void)co_await fs_.set_attributes(name.inode.inode, {.size = name.inode.size});
  } else if (kind == 2) {
    const uint64_t length = 1 + some_offset();
    (void)co_await fs_.change_range(open_, FileSystem::RangeChange::kPunch, offset, length, true, {});
  } else {
    (void)co_await fs_.write(open_, offset, some_bytes());
  }
  if (random_->chance(1, 4)) (void)co_await fs_.fsync(open_, false);
  if (random_->chance(1, 3)) (void)co_await fs_.set_attributes(name.inode.inode, {.mtime = name.inode.mtime});
  co_return fmt::format("data, kind {} at {}", kind, offset);
}

// Saves a changed copy under the file's name.
Task<std::string> TreeChanger::replace(Name name) {
  const Result<Entry> made = co_await fs_.create(name.directory, "saved", 0644, {});
  if (!made) co_return "not replaced";
  const Result<FileSystem::HandleId> to = fs_.opened_by_create(made->attributes.inode, {.write = true});
  if (!to) co_return "not replaced";
  const Result<FileSystem::Opened> from = co_await fs_.open(name.inode.inode, {.read = true});
  if (from) {
    (void)co_await fs_.copy_range(from->handle, 0, *to, 0, name.inode.size, {});
    co_await fs_.release(from->handle);
  }
  const uint64_t offset = some_offset();
  (void)co_await fs_.write(*to, offset, some_bytes());
  co_await fs_.release(*to);
  (void)co_await fs_.rename(name.directory, "saved", name.directory, name.name, 0);
  co_return "replace";
}

Task<std::string> TreeChanger::change_attributes(Name name) {
  const InodeId inode = random_->chance(1, 6) ? name.directory : name.inode.inode;
  const uint64_t kind = random_->below(7);
  const auto number = static_cast<uint32_t>(random_->below(010000));
  const std::string xattr = "trusted." + std::to_string(number % 2);
  if (kind == 0) {
    if (name.inode.type != FileType::kSymlink) (void)co_await fs_.set_attributes(inode, {.mode = number});
  } else if (kind == 1) {
    (void)co_await fs_.set_attributes(inode, {.uid = number, .gid = number / 2});
  } else if (kind == 2) {
    (void)co_await fs_.set_attributes(inode, {.mtime = number});
  } else if (kind == 3) {
    (void)co_await fs_.set_xattr(inode, xattr, std::string(number % 5, 'x'), false, false);
  } else if (kind == 4) {
    const std::string removed = number % 3 == 0 ? "system.posix_acl_default" : xattr;
    (void)co_await fs_.remove_xattr(inode, removed, std::nullopt);
  } else if (name.inode.type != FileType::kSymlink) {
    const AclKind acl = kind == 5 ? AclKind::kAccess : AclKind::kDefault;
    (void)co_await fs_.set_acl(inode, acl, acl_with_user(number), false, std::nullopt);
  }
  co_return fmt::format("attributes, kind {}", kind);
}

Task<std::string> TreeChanger::change_names(Name name) {
  const uint64_t kind = random_->below(10);
  const Name other = co_await some_name(kind == 0);
  if (kind < 5) {
    (void)co_await fs_.rename(name.directory, name.name, other.directory, other.name, kind == 0 ? kExchangeNames : 0);
    co_return (kind == 0 ? "exchange with " : "rename to ") + other.path;
  }
  if (name.inode.type == FileType::kDirectory) {
    (void)co_await fs_.remove_directory(name.directory, name.name);
  } else if (kind < 8) {
    (void)co_await fs_.link(name.inode.inode, other.directory, other.name);
    co_return "link as " + other.path;
  } else {
    (void)co_await fs_.unlink(name.directory, name.name);
  }
  co_return "remove";
}

// The masters list old versions with the newest snapshot that shows them, which may be one of another directory.
Task<std::string> TreeChanger::change_snapshots() {
  const std::array<InodeId, 3> directories{roots_[0], roots_[1], kRootInode};
  const size_t directory = random_->below(directories.size());
  const SnapshotOp op{.name = "own", .remove = random_->chance(1, 2)};
  (void)co_await change_trees(fs_, directories.at(directory), op);
  co_return fmt::format("{} a snapshot of directory {}", op.remove ? "delete" : "take", directory);
}

// Some quotas are below the directory's usage.
Task<std::string> TreeChanger::change_settings() {
  const Name name = co_await some_name(true);
  const bool is_directory = name.inode.inode && name.inode.type == FileType::kDirectory;
  const InodeId directory = is_directory ? name.inode.inode : name.directory;
  if (directory == roots_[0] || directory == roots_[1]) co_return name.path + ": no settings";
  const uint64_t kind = random_->below(5);
  const uint64_t number = 1 + random_->below(8);
  MetaOp op = SetQuotaOp{.limits = Limits{.hard = {.files = number}}};
  if (kind == 0) op = SetQuotaOp{.limits = Limits{.hard = {.bytes = number * 8 * kKiB}}};
  if (kind == 1) op = SetQuotaOp{.remove = true};
  if (kind == 2) op = SetTreeOp{.trash_ms = number * 3'600'000};
  (void)co_await change_trees(fs_, directory, std::move(op));
  co_return fmt::format("{}: settings{}, kind {}", name.path, is_directory ? "" : " of its directory", kind);
}

Task<Result<void>> remove_files(FileSystem& fs, InodeId directory) {
  const Result<FileSystem::Listing> page = co_await fs.read_directory(directory, 0, 20, false);
  if (!page) co_return page.error();
  for (const DirectoryEntry& entry : page->entries) {
    if (entry.type == FileType::kDirectory) {
      (void)co_await remove_files(fs, entry.inode);
    } else {
      (void)co_await fs.unlink(directory, entry.name);
    }
  }
  co_return Result<void>();
}

}  // namespace cairn::mirror
