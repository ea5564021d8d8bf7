#include "tests/sim/clone_user.h"

#include <algorithm>
#include <fmt/core.h>

#include "tests/sim/sim_files.h"
#include "tests/sim/tree_model.h"

namespace cairn {

namespace {
constexpr size_t kLinkedDirectories = 24, kLinkedFiles = 4, kFurtherNames = 3;
constexpr size_t kCloneRounds = 3, kChangesPerClone = 3;
static_assert(kCloneRounds * kChangesPerClone < kLinkedFiles * kFurtherNames, "some names must remain");
}  // namespace

Task<Result<void>> CloneUser::run() {
  Result<void> done = co_await make_tree();
  for (size_t round = 0; round < kCloneRounds && done; ++round) {
    const CloneTreeOp op{.name = fmt::format("links{}", round), .source = top_};
    Result<MutationReply> made = co_await change_trees(fs_, kRootInode, op);
    while (made.failed_with(ErrorCode::kAgain))
      made = co_await change_trees(fs_, kRootInode, op);
    if (!made) co_return made.error();
    top_ = made->attributes.inode;
    for (size_t i = 0; i < kChangesPerClone && done; ++i)
      done = co_await change();
  }
  for (size_t i = 0; i < names_.size() && done; ++i) {
    Result<InodeId> checked = co_await check(names_[i]);
    if (!checked) done = checked.error();
  }
  co_return done;
}

// Long chains of directories, because the leader fills one level at a time.
Task<Result<void>> CloneUser::make_tree() {
  Result<Entry> made = co_await fs_.make_directory(kRootInode, "links", 0755, {});
  if (!made) co_return made.error();
  top_ = made->attributes.inode;
  for (size_t i = 0; i < kLinkedDirectories; ++i) {
    const bool new_chain = i == 0 || random_->chance(1, 10);
    const std::string name = fmt::format("d{}", i);
    made = co_await fs_.make_directory(new_chain ? top_ : made->attributes.inode, name, 0755, {});
    if (!made) co_return made.error();
    directories_.push_back((new_chain ? "" : directories_.back()) + name + '/');
  }
  contents_.resize(kLinkedFiles);
  Result<void> done;
  for (size_t file = 0; file < kLinkedFiles && done; ++file) {
    // The first name is outside the tree, so it must not count in a clone.
    Result<OpenFile> open = co_await make_open_file(fs_, fmt::format("links-file{}", file));
    if (!open) co_return open.error();
    co_await fs_.release(open->handle);
    for (size_t i = 0; i < kFurtherNames && done; ++i)
      done = co_await add_name(file, open->inode);
  }
  co_return done;
}

Task<Result<void>> CloneUser::add_name(size_t file, InodeId inode) {
  const Name name{directories_[random_->below(directories_.size())], fmt::format("f{}", next_number_++), file};
  Result<InodeId> directory = co_await find_path(fs_, top_, name.directory);
  if (!directory) co_return directory.error();
  Result<Entry> linked = co_await fs_.link(inode, *directory, name.name);
  if (!linked) co_return linked.error();
  names_.push_back(name);
  co_return Result<void>();
}

// Writes through one name, and then removes that name or adds another.
Task<Result<void>> CloneUser::change() {
  const size_t index = random_->below(names_.size());
  const Name name = names_[index];
  Result<InodeId> inode = co_await check(name);
  if (!inode) co_return inode.error();
  contents_[name.file] = fmt::format("{:08}", next_number_++);
  Result<void> done = co_await overwrite(fs_, *inode, contents_[name.file]);
  if (!done) co_return done;
  if (random_->chance(1, 3)) {
    done = co_await add_name(name.file, *inode);
    co_return done;
  }
  Result<InodeId> directory = co_await find_path(fs_, top_, name.directory);
  if (!directory) co_return directory.error();
  names_.erase(names_.begin() + static_cast<ptrdiff_t>(index));
  done = co_await fs_.unlink(*directory, name.name);
  co_return done;
}

Task<Result<InodeId>> CloneUser::check(Name name) {
  const std::string path = name.directory + name.name;
  Result<InodeId> inode = co_await find_path(fs_, top_, path);
  if (!inode) co_return inode;
  Result<AttributesView> seen = co_await fs_.get_attributes(*inode);
  if (!seen) co_return seen.error();
  const auto links = std::ranges::count(names_, name.file, &Name::file);
  if (seen->attributes.nlink != links)
    co_return Error(ErrorCode::kCorrupt, fmt::format("{} has {} of {} links", path, seen->attributes.nlink, links));
  Result<Payload> data = co_await read_range(fs_, *inode, 0, kMiB);
  if (!data) co_return data.error();
  if (flatten(*data).view() != contents_[name.file]) co_return Error(ErrorCode::kCorrupt, path + " has lost a write");
  co_return inode;
}

}  // namespace cairn
