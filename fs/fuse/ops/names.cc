#include <algorithm>
#include <cstdio>
#include <memory>
#include <optional>
#include <sys/stat.h>
#include <utility>
#include <vector>

#include "fs/fuse/caches/moved_name.h"
#include "fs/fuse/ops/ops.h"

namespace cairn::fuse_ops {

namespace {

Result<FileType> node_type(uint32_t mode) {
  if ((mode & S_IFMT) == 0) return FileType::kRegular;
  for (FileType type :
       {FileType::kRegular, FileType::kFifo, FileType::kSocket, FileType::kCharDevice, FileType::kBlockDevice}) {
    if ((mode & S_IFMT) == file_type_bits(type)) return type;
  }
  return Error(ErrorCode::kInvalid, "mknod of that type");
}

void answer_in_directory(Reply& reply, const KernelInode& directory, const Result<void>& result) {
  reply.result(result ? result : Result<void>(error_in_directory(directory, result.error())));
}

Task<void> lookup_self(Mount& mount, Reply reply, InodeId directory) {
  Result<AttributesView> self = co_await mount.file_system.get_attributes(directory);
  if (!self) {
    reply.error(self.error());
    co_return;
  }
  InodeRef inode = mount.inodes.get(directory);
  mount.answers.entry(reply, *inode, {}, Entry{.attributes = self->attributes, .valid_for = self->valid_for});
}

Task<void> lookup_parent(Mount& mount, Reply reply, InodeId directory) {
  const InodeId root = mount.inodes.root().id();
  InodeId parent = root;
  if (directory != root) {
    Result<FileSystem::Listing> listing = co_await mount.file_system.read_directory(directory, 0, 1, false);
    if (!listing) {
      reply.error(listing.error());
      co_return;
    }
    if (listing->parent) parent = listing->parent;
  }
  co_await lookup_self(mount, std::move(reply), parent);
}

// `call` is shared with system_call_of(), which may stop waiting.
Task<void> read_system_call(Mount& mount, int thread, std::shared_ptr<std::optional<std::string>> call) {
  const Result<std::string> text = co_await mount.channel.system_call(thread);
  *call = text.value_or(std::string());
}

// False if /proc shows that the thread makes another call.
Task<bool> may_rename(Mount& mount, int thread) {
  const std::string call = co_await system_call_of(mount, thread);
  co_return may_rename_by(call);
}

// Whether the thread may be renaming `source`, another name under which the kernel has the entry's inode, although that
// name is outdated. Shortens the entry's timeouts by the time that this takes.
Task<bool> renames_outdated(Mount& mount, int thread, KernelInode::Place source, Entry* entry) {
  const TimePoint asked = mount.clock.now();
  const Moment moment = mount.inodes.moment();
  bool races = true;
  if (entry->attributes.type != FileType::kDirectory && entry->attributes.nlink > 1) {
    const Result<Entry> there = co_await mount.file_system.lookup(source.directory, std::move(source.name));
    races = !there || there->attributes.inode != entry->attributes.inode;
  }
  if (races) races = co_await may_rename(mount, thread);
  entry->valid_for -= mount.clock.now() - asked;
  entry->name_valid_for -= mount.clock.now() - asked;
  if (mount.inodes.moment() != moment) entry->valid_for = entry->name_valid_for = {};  // a recall may have passed
  co_return races;
}

// Removers::removes() reads /proc, so a cluster without a trash skips it.
Remover remover(Mount& mount, const Caller& caller, InodeId directory) {
  return mount.file_system.has_trash() ? mount.removers.removes(caller, directory) : Remover();
}

}  // namespace

Task<std::string> system_call_of(Mount& mount, int thread) {
  constexpr Duration kWait = std::chrono::seconds(1);
  constexpr Duration kPoll = std::chrono::microseconds(200);
  const std::string running = "running\n";  // the thread has sent its request, but does not sleep yet
  const auto call = std::make_shared<std::optional<std::string>>(running);
  for (const TimePoint end = mount.clock.now() + kWait; thread != 0 && mount.clock.now() < end;) {
    if (*call == running) {
      call->reset();
      mount.tasks.spawn(read_system_call(mount, thread, call));
    }
    if (std::string text = call->value_or(running); text != running) co_return text;
    const Result<void> slept = co_await mount.tasks.sleep_for(kPoll);
    if (!slept) break;
  }
  co_return std::string();
}

// ---------------------------------------------------------------- looking up

Task<void> lookup(Mount& mount, Reply reply, InodeId parent, std::string name) {
  if (name == ".") {
    co_await lookup_self(mount, std::move(reply), parent);
    co_return;
  }
  if (name == "..") {
    co_await lookup_parent(mount, std::move(reply), parent);
    co_return;
  }
  if (CommandProofs::is_user_proof(name)) {
    reply.error(ENOENT);
    co_return;
  }
  InodeRef directory = mount.inodes.get(parent);
  directory->name_looked_up();
  const InodeId had = directory->names().inode_of(name);
  if (mount.moves.must_wait(reply.caller(), parent)) co_await mount.moves.wait_for_move(reply.caller());
  Result<Entry> entry = Entry{};
  if (reply.tries_again()) {
    entry = co_await mount.file_system.lookup_again(parent, name);
  } else {
    entry = co_await mount.file_system.lookup(parent, name);
  }
  const InodeId found = entry ? entry->attributes.inode : InodeId();
  if (entry && !found) mount.moves.name_is_missing(reply.caller(), parent);
  RenameRaces::Lookup call{
      .thread = reply.caller(), .place = {.directory = parent, .name = name}, .started = reply.started()};
  const int tag = found ? stand_in_tag(call.place, entry->attributes.type) : 0;
  call.tries_again = reply.tries_name_again(tag);
  std::vector<KernelInode::Place> sources;
  if (found) sources = mount.races.possible_sources(call, entry->attributes);
  for (KernelInode::Place& source : sources) {
    const bool races = co_await renames_outdated(mount, call.thread, source, &*entry);
    if (!races) continue;
    reply.stand_in(entry->attributes, tag);
    mount.races.stand_in_sent(call, found, std::move(source));
    co_return;
  }
  if (found && entry->attributes.type == FileType::kDirectory) {
    if (const InodeId from = mount.moves.moves_from(found, parent)) {
      // The kernel cannot move the directory here if this lookup is part of a rename: that holds the necessary lock.
      // But if it was here a moment ago, this mount has just moved it away, and its other name is the right one.
      if (found != had && mount.inodes.find(found)->parent() == from) co_await mount.notifier.drop_moved(found);
      co_await mount.moves.wait_for_locks(reply.caller(), from);
      entry->valid_for = entry->name_valid_for = {};  // a recall may have passed
    }
  }
  mount.answers.looked_up(reply, *directory, name, std::move(entry));
  mount.races.answered(std::move(call), found);
}

Task<void> read_link(Mount& mount, Reply reply, InodeId inode) {
  Result<std::string> target = co_await mount.file_system.read_link(inode);
  reply.link_target(target);
}

// ---------------------------------------------------------------- creating

Task<void> make_node(Mount& mount, Reply reply, InodeId parent, std::string name, uint32_t mode, uint32_t rdev,
                     Caller caller) {
  if (S_ISSOCK(mode) && mount.proofs.accept_user(name, caller)) {
    reply.error(kProofAccepted);
    co_return;
  }
  Result<FileType> type = node_type(mode);
  if (!type) {
    reply.error(type.error());
    co_return;
  }
  OwnChange directory(mount.inodes.get(parent));
  if (mount.throttle.is_on()) co_await mount.throttle.change(&reply, parent);
  Result<Entry> entry = co_await mount.file_system.make_node(parent, name, *type, mode & 07777, rdev, caller);
  mount.answers.entry(reply, *directory, name, entry);
}

Task<void> make_directory(Mount& mount, Reply reply, InodeId parent, std::string name, uint32_t mode, Caller caller) {
  OwnChange directory(mount.inodes.get(parent));
  if (mount.throttle.is_on()) co_await mount.throttle.change(&reply, parent);
  Result<Entry> entry = co_await mount.file_system.make_directory(parent, name, mode & 07777, caller);
  mount.answers.entry(reply, *directory, name, entry);
}

Task<void> make_symlink(Mount& mount, Reply reply, InodeId parent, std::string name, std::string target,
                        Caller caller) {
  OwnChange directory(mount.inodes.get(parent));
  if (mount.throttle.is_on()) co_await mount.throttle.change(&reply, parent);
  Result<Entry> entry = co_await mount.file_system.make_symlink(parent, name, std::move(target), caller);
  mount.answers.entry(reply, *directory, name, entry);
}

Task<void> link(Mount& mount, Reply reply, InodeId inode, InodeId new_parent, std::string new_name) {
  OwnChange directory(mount.inodes.get(new_parent));
  InodeRef file = mount.inodes.get(inode);
  file->report(&KernelSize::will_be_replaced);
  if (mount.throttle.is_on()) co_await mount.throttle.change(&reply, new_parent);
  Result<Entry> entry = co_await mount.file_system.link(inode, new_parent, new_name, reply.number());
  file->attributes_change();
  if (entry.failed_with(ErrorCode::kStale)) {
    // If the directory exists, the file is stale. The kernel then looks its name up again, which may lead to another
    // file.
    Result<AttributesView> there = co_await mount.file_system.get_attributes(new_parent);
    if (there) {
      reply.error(entry.error());
      co_return;
    }
  }
  // The kernel would use these attributes even if they were invalidated before it received them.
  if (entry) entry->valid_for = {};
  // Without a timeout, the answer repeats the kernel's size.
  const uint64_t size = file->size().last().value_or(entry ? entry->attributes.size : 0);
  if (entry && reply.wanted()) file->report(&KernelSize::answered_late, mount.inodes.late_answer(size, new_parent));
  mount.answers.entry(reply, *directory, new_name, entry);
}

// ---------------------------------------------------------------- removing and renaming

Task<void> unlink(Mount& mount, Reply reply, InodeId parent, std::string name, Caller caller) {
  OwnChange directory(mount.inodes.get(parent));
  if (mount.throttle.is_on()) co_await mount.throttle.change(&reply, parent);
  const TimePoint covered = end_cover_by_inode(mount.clock, mount.file_system, *directory, name);
  if (mount.clock.now() < covered) (void)co_await mount.tasks.sleep_until(covered);
  Result<void> removed =
      co_await mount.file_system.unlink(parent, name, remover(mount, caller, parent), reply.number());
  if (removed && reply.wanted()) directory->name_unlinked(name);
  directory->names_change();
  answer_in_directory(reply, *directory, removed);
}

Task<void> remove_directory(Mount& mount, Reply reply, InodeId parent, std::string name, Caller caller) {
  OwnChange directory(mount.inodes.get(parent));
  if (mount.throttle.is_on()) co_await mount.throttle.change(&reply, parent);
  const TimePoint covered = end_cover_by_inode(mount.clock, mount.file_system, *directory, name);
  if (mount.clock.now() < covered) (void)co_await mount.tasks.sleep_until(covered);
  Result<void> removed = co_await mount.file_system.remove_directory(parent, std::move(name),
                                                                     remover(mount, caller, parent), reply.number());
  directory->names_change();
  answer_in_directory(reply, *directory, removed);
}

Task<void> rename(Mount& mount, Reply reply, InodeId parent, std::string name, InodeId new_parent, std::string new_name,
                  uint32_t flags, Caller caller) {
  OwnChange from(mount.inodes.get(parent));
  OwnChange to(mount.inodes.get(new_parent));
  const bool exchanges = (flags & RENAME_EXCHANGE) != 0;
  const TimePoint covered = std::max(end_cover_by_inode(mount.clock, mount.file_system, *from, name),
                                     end_cover_by_inode(mount.clock, mount.file_system, *to, new_name));
  if (mount.clock.now() < covered) (void)co_await mount.tasks.sleep_until(covered);
  const MovedName::Place old_place{.directory = *from, .name = name}, new_place{.directory = *to, .name = new_name};
  const MovedName moved(mount.clock, mount.file_system, mount.inodes, old_place, new_place);
  std::optional<MovedName> moved_back;
  if (exchanges) moved_back.emplace(mount.clock, mount.file_system, mount.inodes, new_place, old_place);
  if (mount.throttle.is_on()) {
    if (parent == new_parent) {
      co_await mount.throttle.change(&reply, parent);
    } else {
      mount.throttle.charge_change(parent);  // the kernel holds a lock of the whole mount
    }
  }
  Result<void> renamed = co_await mount.file_system.rename(parent, name, new_parent, new_name, flags,
                                                           remover(mount, caller, new_parent), reply.number());
  TimePoint until = renamed ? moved.uncovered_until() : TimePoint();
  if (renamed && moved_back) until = std::max(until, moved_back->uncovered_until());
  if (mount.clock.now() < until) (void)co_await mount.tasks.sleep_until(until);
  moved.may_move();
  if (moved_back) moved_back->may_move();
  const KernelInode::Place source{.directory = parent, .name = name}, target{.directory = new_parent, .name = new_name};
  if (renamed) mount.inodes.renamed(source, target, exchanges);
  mount.inodes.rename_ended(source, target);
  from->names_change();
  to->names_change();  // the previous entry was replaced
  answer_in_directory(reply, *to, renamed);
}

}  // namespace cairn::fuse_ops
