#include "fs/mirror/resync/name_mender.h"

#include <utility>

#include "fs/mirror/file_attributes.h"
#include "fs/mirror/listing.h"
#include "fs/mirror/receive/name_changes.h"

namespace cairn::mirror {

Task<Result<void>> NameMender::resume() {
  const Result<InodeId> work = co_await work_.find();
  if (!work || !*work) co_return work ? Result<void>() : work.error();
  for (Listing entries(fs_, *work, Listing::With::kNames);;) {
    const Result<std::optional<DirectoryEntry>> entry = co_await entries.next();
    if (!entry || !*entry) co_return entry ? Result<void>() : entry.error();
    linked_.insert((*entry)->inode);
  }
}

Task<Result<Attributes>> NameMender::find_linked(uint64_t link_key) {
  const Result<InodeId> work = co_await work_.find_or_create();
  if (!work) co_return work.error();
  Result<Attributes> file = co_await look_up(fs_, *work, std::to_string(link_key));
  co_return file;
}

Task<Result<void>> NameMender::remove(InodeId directory, std::string name, Attributes inode) {
  Result<void> done = site_.check_not_stopped();
  if (!done || !inode.inode) co_return done;
  if (inode.type != FileType::kDirectory) {
    done = co_await fs_.unlink(directory, name);
    co_return done;
  }
  if (inode.has_snapshots) {
    Error refusal = co_await snapshots_in_the_way(site_, inode.inode);
    co_return refusal;
  }
  done = co_await empty_directory(site_, inode.inode, ".");
  if (done) done = co_await fs_.remove_directory(directory, name);
  co_return done;
}

// The listing includes attributes, so that the client can answer the following lookups from its cache.
Task<Result<void>> NameMender::keep_only(InodeId directory, Names names, std::string path) {
  if (!unnamed_) {
    unnamed_.emplace();
    for (Listing entries(fs_, directory, Listing::With::kAttributes);;) {
      Result<std::optional<DirectoryEntry>> entry = co_await entries.next();
      if (!entry) co_return error_at(path, entry.error());
      if (!*entry) break;
      unnamed_->insert(std::move((*entry)->name));
    }
  }
  for (const std::string& name : names.names)
    unnamed_->erase(name);
  if (!names.are_last) co_return Result<void>();
  if (!path.empty()) path += '/';
  for (const std::string& name : *unnamed_) {
    const Result<Attributes> inode = co_await look_up(fs_, directory, name);
    Result<void> done = inode ? Result<void>() : inode.error();
    if (done) done = co_await remove(directory, name, *inode);
    if (!done) co_return error_at(path + name, done.error());
  }
  unnamed_.reset();
  co_return Result<void>();
}

// Another name of the inode may belong to another file of the source. Only the work directory can record its owner.
Task<Result<bool>> NameMender::fits(Attributes inode, const Create* create) {
  if (!inode.inode || inode.type != create->type || inode.rdev != create->rdev) co_return false;
  if (inode.type == FileType::kDirectory) co_return true;
  if (inode.nlink > 1 && (create->link_key == 0 || linked_.contains(inode.inode))) co_return false;
  if (inode.type != FileType::kSymlink) co_return true;
  const Result<std::string> target = co_await fs_.read_link(inode.inode);
  if (!target) co_return target.error();
  co_return *target == create->target;
}

Task<Result<FileReceiver>> NameMender::keep_or_replace(InodeId directory, const Create* create) {
  const Result<Attributes> old = co_await work_.look_up_for_stream(directory, create->name);
  if (!old) co_return old.error();
  const Result<bool> is_kept = co_await fits(*old, create);
  if (!is_kept) co_return is_kept.error();
  if (*is_kept) co_return FileReceiver(fs_, old->inode, 0);
  const Result<void> removed = co_await remove(directory, create->name, *old);
  if (!removed) co_return removed.error();
  const Result<NameChanges::Created> made = co_await NameChanges::make(fs_, directory, create->name, create);
  if (!made) co_return made.error();
  FileReceiver file(fs_, made->inode, made->handle);
  if (!old->inode || old->type != FileType::kRegular || create->type != FileType::kRegular) co_return file;
  // The old file still has another name. Its clone only saves traffic, so it may be incomplete, but not uncertain.
  Result<void> cloned;
  if (old->size <= kCopiedBytesMax) cloned = co_await file.copy(old->inode);
  if (cloned || cloned.failed_with(ErrorCode::kNotSupported)) co_return file;
  co_await file.release();
  co_return cloned.error();
}

Task<Result<FileReceiver>> NameMender::provide(InodeId directory, Create create) {
  Result<Attributes> earlier = Attributes();
  if (create.link_key != 0) earlier = co_await find_linked(create.link_key);
  if (!earlier) co_return earlier.error();
  if (earlier->inode) {  // from an earlier attempt
    if (earlier->type != create.type) co_return Error(ErrorCode::kCorrupt, "the stream has given it another type");
    Link first{.name = create.name, .link_key = create.link_key};
    const Result<void> linked = co_await link(directory, std::move(first));
    if (!linked) co_return linked.error();
    co_return FileReceiver(fs_, earlier->inode, 0);
  }
  Result<FileReceiver> file = co_await keep_or_replace(directory, &create);
  if (!file || create.link_key == 0) co_return file;
  linked_.insert(file->inode());
  const Result<InodeId> work = co_await work_.find_or_create();
  Result<Entry> named = work ? Result<Entry>(Entry()) : work.error();
  if (work) named = co_await fs_.link(file->inode(), *work, std::to_string(create.link_key));
  if (named) co_return file;
  co_await file->release();
  co_return named.error();
}

Task<Result<void>> NameMender::link(InodeId directory, Link link) {
  const Result<Attributes> file = co_await find_linked(link.link_key);
  if (!file) co_return file.error();
  if (!file->inode) co_return Error(ErrorCode::kNotFound, "the stream has not sent this file");
  const Result<Attributes> old = co_await work_.look_up_for_stream(directory, link.name);
  if (!old || old->inode == file->inode) co_return old ? Result<void>() : old.error();
  const Result<void> removed = co_await remove(directory, link.name, *old);
  if (!removed) co_return removed;
  const Result<Entry> named = co_await fs_.link(file->inode, directory, link.name);
  co_return named ? Result<void>() : named.error();
}

}  // namespace cairn::mirror
