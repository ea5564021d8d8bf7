#include "fs/mirror/receive/name_changes.h"

#include <utility>

#include "fs/mirror/listing.h"

namespace cairn::mirror {
namespace {

constexpr uint32_t kNoReplace = 1;  // RENAME_NOREPLACE
// Until its Close, only root may use a new inode.
constexpr uint32_t kNewFileMode = 0600;
constexpr uint32_t kNewDirectoryMode = 0700;

// The names in the work directory.
std::string name_for_old(InodeId live) {
  return to_string(live);
}
std::string name_for_new(uint64_t link_key) {
  return "new-" + std::to_string(link_key);
}

Error name_is_taken() {
  return {ErrorCode::kExists, "the mirror has something else with this name"};
}

}  // namespace

Task<Result<void>> NameChanges::leave(Leave leave) {
  const std::string name = cursor_.last().name;
  const InodeId directory = info_.live(cursor_.directory());
  const InodeId inode = info_.live(cursor_.last().inode);
  const Result<Attributes> now = co_await look_up(fs_, directory, name);
  if (!now || now->inode != inode) co_return now ? Result<void>() : now.error();
  if (now->has_snapshots && !leave.stays) {  // while the directory still has its usual path
    Error refusal = co_await snapshots_in_the_way(site_, inode);
    co_return refusal;
  }
  Result<void> done;
  if (leave.stays || now->type == FileType::kDirectory) {
    const Result<InodeId> work = co_await work_.find_or_create();
    if (!work) co_return work.error();
    done = co_await fs_.rename(directory, name, *work, name_for_old(inode), kNoReplace);
    if (!done.failed_with(ErrorCode::kExists)) co_return done;  // otherwise it is there under another name
  }
  done = co_await fs_.unlink(directory, name);
  co_return done;
}

// An inode that is not in the work directory is a file with other names, or lies in a directory that has left the tree.
Task<Result<void>> NameChanges::attach(InodeId directory, std::string name) {
  const InodeId inode = info_.live(cursor_.last().inode);
  const Result<Attributes> now = co_await work_.look_up_for_stream(directory, name);
  if (!now) co_return now.error();
  if (now->inode) co_return now->inode == inode ? Result<void>() : name_is_taken();
  const Result<InodeId> work = co_await work_.find();
  if (!work) co_return work.error();
  Result<void> done = ErrorCode::kNotFound;
  if (*work) done = co_await fs_.rename(*work, name_for_old(inode), directory, name, kNoReplace);
  if (!done.failed_with(ErrorCode::kNotFound)) co_return done;
  if (cursor_.last().type != FileType::kDirectory) {
    const Result<Entry> linked = co_await fs_.link(inode, directory, name);
    co_return linked ? Result<void>() : linked.error();
  }
  const InodeId from = info_.live(cursor_.directory());
  const Result<Attributes> there = co_await look_up(fs_, from, cursor_.last().name);
  if (!there || there->inode != inode) co_return there ? done : there.error();
  done = co_await fs_.rename(from, cursor_.last().name, directory, name, kNoReplace);
  co_return done;
}

Task<Result<NameChanges::Created>> NameChanges::make(FileSystem& fs, InodeId directory, std::string name,
                                                     const Create* create) {
  Result<Entry> made = Entry();
  if (create->type == FileType::kRegular) {
    made = co_await fs.create(directory, std::move(name), kNewFileMode, {});
  } else if (create->type == FileType::kDirectory) {
    made = co_await fs.make_directory(directory, std::move(name), kNewDirectoryMode, {});
  } else if (create->type == FileType::kSymlink) {
    made = co_await fs.make_symlink(directory, std::move(name), create->target, {});
  } else {
    made = co_await fs.make_node(directory, std::move(name), create->type, kNewFileMode, create->rdev, {});
  }
  if (!made) co_return made.error();
  Result<FileSystem::HandleId> handle = 0;
  if (create->type == FileType::kRegular) handle = fs.opened_by_create(made->attributes.inode, {.write = true});
  if (!handle) co_return handle.error();
  co_return Created{.inode = made->attributes.inode, .handle = *handle};
}

// A name that exists is from an earlier attempt at this round: all old entries in the way have left.
Task<Result<NameChanges::Created>> NameChanges::find_or_make(InodeId directory, std::string name,
                                                             const Create* create) {
  const Result<Attributes> now = co_await work_.look_up_for_stream(directory, name);
  if (!now) co_return now.error();
  if (now->inode && now->type != create->type) co_return name_is_taken();
  if (now->inode) co_return Created{.inode = now->inode};
  Result<Created> made = co_await make(fs_, directory, std::move(name), create);
  co_return made;
}

Task<Result<NameChanges::Created>> NameChanges::create(InodeId directory, Create create) {
  Result<Attributes> now = Attributes();
  if (create.link_key != 0) now = co_await work_.look_up_for_stream(directory, create.name);
  if (!now) co_return now.error();
  Result<Created> created = Created();
  if (create.link_key == 0 || now->inode) {
    created = co_await find_or_make(directory, create.name, &create);
    co_return created;
  }
  const Result<InodeId> work = co_await work_.find_or_create();
  if (!work) co_return work.error();
  created = co_await find_or_make(*work, name_for_new(create.link_key), &create);
  if (!created) co_return created;
  const Result<Entry> linked = co_await fs_.link(created->inode, directory, create.name);
  if (linked) co_return created;
  if (created->handle != 0) co_await fs_.release(created->handle);
  co_return linked.error();
}

Task<Result<void>> NameChanges::link(InodeId directory, Link link) {
  const Result<Attributes> now = co_await work_.look_up_for_stream(directory, link.name);
  if (!now || now->inode) co_return now ? Result<void>() : now.error();
  const Result<InodeId> work = co_await work_.find_or_create();
  if (!work) co_return work.error();
  const Result<Attributes> file = co_await look_up(fs_, *work, name_for_new(link.link_key));
  if (!file) co_return file.error();
  if (!file->inode) co_return Error(ErrorCode::kNotFound, "the stream has not sent this file");
  const Result<Entry> linked = co_await fs_.link(file->inode, directory, link.name);
  co_return linked ? Result<void>() : linked.error();
}

}  // namespace cairn::mirror
