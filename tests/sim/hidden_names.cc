#include "tests/sim/hidden_names.h"

#include "tests/sim/change_follower.h"
#include "tests/sim/sleep_on.h"

namespace cairn {

Task<Result<void>> HiddenNames::start(SimCluster* cluster, uint32_t steps) {
  cluster_ = cluster;
  directories_[kInner].parent = 1;
  for (size_t i = 0; i < directories_.size(); ++i) {
    const InodeId parent = i == 0 ? kRootInode : directories_.at(directories_.at(i).parent).inode;
    std::string name = i == 0 ? std::string("homes") : std::to_string(i);
    const Result<Entry> made = co_await mount().make_directory(parent, std::move(name), 0755, {});
    if (!made) co_return made.error();
    directories_.at(i).inode = made->attributes.inode;
  }
  const Result<void> begun = co_await begin_change_list(mount(), directories_[0].inode);
  if (!begun) co_return begun;
  const Result<ReadChangesReply> first = co_await ask_about_trees(mount(), directories_[0].inode, ReadChangesRequest{});
  if (!first) co_return first.error();
  is_working_ = true;
  cluster->mount_node(0).spawn(work(steps));
  cluster->mount_node(0).spawn(read(first->next));
  co_return Result<void>();
}

std::string HiddenNames::check() const {
  return failure_.empty() && !unread_.empty() ? "an ordinary user has not got " + *unread_.begin() : failure_;
}

// ---------------------------------------------------------------- the owner

bool HiddenNames::is_hidden(size_t directory) const {
  return directories_.at(directory).is_closed || directories_.at(directories_.at(directory).parent).is_closed;
}

std::string HiddenNames::new_name(bool is_secret) {
  return (is_secret ? "secret" : "public") + std::to_string(++names_);
}

Task<void> HiddenNames::work(uint32_t steps) {
  for (uint32_t i = 0; i < steps && failure_.empty(); ++i) {
    co_await sleep_on(cluster_->mount_node(0), std::chrono::milliseconds(random_->chance(1, 3) ? 300 : 0));
    Task<Result<void>> step = random_->chance(1, 3) ? change_directory() : change_file();
    const Result<void> done = co_await std::move(step);
    if (!done) failure_ = "the owner of /homes: " + done.error().message();
  }
  is_working_ = false;
}

Task<Result<void>> HiddenNames::rename(File* file, size_t directory, bool is_secret) {
  const File old = std::exchange(*file, {directory, new_name(is_secret)});
  if (directory == 0) unread_.insert(file->name);
  return mount().rename(directories_.at(old.directory).inode, old.name, directories_.at(directory).inode, file->name,
                        0);
}

Task<Result<void>> HiddenNames::change_file() {
  const size_t directory = random_->below(directories_.size());
  if (!files_.empty() && random_->chance(1, 2)) {
    const Result<void> moved = co_await rename(&files_[random_->below(files_.size())], directory, is_hidden(directory));
    co_return moved;
  }
  const std::string name = files_.emplace_back(directory, new_name(is_hidden(directory))).name;
  if (directory == 0) unread_.insert(name);
  const Result<Entry> made = co_await mount().make_symlink(directories_.at(directory).inode, name, "target", {});
  co_return made ? Result<void>() : made.error();
}

// Opens, closes or moves a directory. Secret names that this would reveal are renamed before.
Task<Result<void>> HiddenNames::change_directory() {
  Directory& directory = directories_.at(1 + random_->below(kInner));
  const InodeId old_parent = directories_.at(directory.parent).inode;
  const bool moves = directory.parent != 0 && random_->chance(1, 2);
  if (moves) directory.parent = kInner - directory.parent;
  if (!moves) directory.is_closed = !directory.is_closed;
  Result<void> done;
  for (File& file : files_) {
    if (done && file.name.starts_with("secret") && !is_hidden(file.directory))
      done = co_await rename(&file, file.directory, false);
  }
  const std::string name = std::to_string(kInner);
  if (done && moves) done = co_await mount().rename(old_parent, name, directories_.at(directory.parent).inode, name, 0);
  if (!done || moves) co_return done;
  FileSystem::Changes changes;
  changes.mode = directory.is_closed ? 0700 : 0755;
  const Result<AttributesView> set = co_await mount().set_attributes(directory.inode, std::move(changes));
  co_return set ? Result<void>() : set.error();
}

// ---------------------------------------------------------------- the reader

// It pauses, so that the permissions of a change often differ from the present ones.
Task<void> HiddenNames::read(ChangePosition position) {
  const User stranger{.uid = 4242, .gid = 4242};
  while (failure_.empty()) {
    co_await sleep_on(cluster_->mount_node(0), std::chrono::milliseconds(random_->below(2000)));
    std::string request = encode(ReadChangesRequest{.after = position, .wait_ms = 5000});
    const Result<std::string> answer =
        co_await mount().command(directories_[0].inode, stranger, Method<ReadChangesRequest>::kId, request, 0);
    const Result<ReadChangesReply> page = answer ? decode<ReadChangesReply>(*answer) : answer.error();
    if (!page && !page.failed_with(ErrorCode::kAgain)) failure_ = "an ordinary user: " + page.error().message();
    if (!page) continue;
    position = page->next;
    for (const ListedChange& change : page->changes) {
      if ((change.path + change.from).contains("secret"))
        failure_ = "an ordinary user has seen " + change.from + " -> " + change.path;
      unread_.erase(change.path);
    }
  }
}

}  // namespace cairn
