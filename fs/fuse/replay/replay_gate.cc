#include "fs/fuse/replay/replay_gate.h"

#include <cerrno>
#include <chrono>
#include <linux/fuse.h>
#include <unistd.h>

#include "fs/fuse/replay/ghosts.h"

namespace cairn {
namespace {

template <class Struct>
std::string_view bytes_of_answer(const Struct& answer) {
  return {reinterpret_cast<const char*>(&answer), sizeof answer};
}

fuse_attr to_fuse_attr(const Attributes& attributes) {
  const struct stat shown = to_stat(attributes);
  fuse_attr out{};
  out.ino = shown.st_ino;
  out.size = attributes.size;
  out.blocks = static_cast<uint64_t>(shown.st_blocks);
  out.atime = static_cast<uint64_t>(shown.st_atim.tv_sec);
  out.mtime = static_cast<uint64_t>(shown.st_mtim.tv_sec);
  out.ctime = static_cast<uint64_t>(shown.st_ctim.tv_sec);
  out.atimensec = static_cast<uint32_t>(shown.st_atim.tv_nsec);
  out.mtimensec = static_cast<uint32_t>(shown.st_mtim.tv_nsec);
  out.ctimensec = static_cast<uint32_t>(shown.st_ctim.tv_nsec);
  out.mode = shown.st_mode;
  out.nlink = attributes.nlink;
  out.uid = shown.st_uid;
  out.gid = shown.st_gid;
  out.rdev = static_cast<uint32_t>(shown.st_rdev);
  out.blksize = static_cast<uint32_t>(shown.st_blksize);
  return out;
}

// It belongs to the replayer's user, so that the replayer may also remove it from a sticky directory.
fuse_attr ghost_attr(InodeId ghost) {
  fuse_attr out{};
  out.ino = ghost.value;
  out.mode = is_ghost_directory(ghost) ? S_IFDIR | S_IRWXU : S_IFREG | S_IRUSR | S_IWUSR;
  out.nlink = 1;
  out.uid = ::geteuid();
  out.gid = ::getegid();
  return out;
}

// For an inode whose attributes cannot be read. A lookup must not fail, because the kernel would drop its name.
Attributes last_attributes(const KernelInode& inode, const Error& error) {
  if (const Attributes* told = inode.told_directory())
    return inode.was_removed(error) ? inode.removed_directory().value_or(*told) : *told;
  const Ownership owner = inode.owners().last.value_or(Ownership());
  return {.inode = inode.id(),
          .type = inode.type(),
          .uid = owner.uid,
          .gid = owner.gid,
          .nlink = 0,
          .size = inode.size().last().value_or(0)};
}

}  // namespace

bool ReplayGate::takes_request() {
  const ReplayRequest request = parse_replay_request({channel_.message(), channel_.message_bytes()});
  if (takes_ticket(request)) return true;
  const ReplayVerdict verdict = is_replayed(request) ? rules_.judge(request, mount_.clock.now())
                                                     : rules_.judge_other(request, mount_.clock.now());
  if (verdict.kind == ReplayVerdict::Kind::kPass) return false;
  note_request(request, verdict);
  answer(request, verdict);
  return true;
}

// A process cannot end while it waits for an answer, unless the connection is aborted.
bool ReplayGate::is_replayed(const ReplayRequest& request) {
  return replayer_.was_replayer(request.process) &&
         (replayer_.is_replayer(request.process) || !channel_.awaits(request.number));
}

// Process 0 stands for all processes in other PID namespaces.
bool ReplayGate::takes_ticket(const ReplayRequest& request) {
  if (request.opcode != FUSE_GETXATTR || !request.name.starts_with(kReplayTicketXattr)) return false;
  const std::string_view ticket = request.name.substr(kReplayTicketXattr.size());
  if (request.process != 0 && request.inode == mount_.inodes.root().id() &&
      replayer_.accept_ticket(ticket, request.process)) {
    mount_.races.other_request(static_cast<int>(request.process));
    channel_.answer_without_effect(request.number, 0, bytes_of_answer(request.process));
  } else {
    channel_.answer_without_effect(request.number, request.process == 0 ? ESRCH : ENODATA);
  }
  return true;
}

// The replayer takes the kernel's locks like any program, and the kernel really moves an outdated name.
void ReplayGate::note_request(const ReplayRequest& request, const ReplayVerdict& verdict) {
  const auto thread = static_cast<int>(request.process);
  if (request.opcode == FUSE_LOOKUP && verdict.error == ENOENT) mount_.moves.name_is_missing(thread, request.inode);
  if (!changes_names(request.opcode)) return;
  mount_.moves.change_begins(thread, request.inode, request.new_directory ? request.new_directory : request.inode);
  mount_.moves.change_ends(thread);
  if (const ReplayStep* move = verdict.error == 0 ? rules_.real_move() : nullptr)
    mount_.inodes.renamed({move->at.directory, move->at.name}, {move->to.directory, move->to.name}, false);
}

void ReplayGate::answer(const ReplayRequest& request, const ReplayVerdict& verdict) {
  const auto send = [&](const auto& out) { channel_.answer_without_effect(request.number, 0, bytes_of_answer(out)); };
  switch (verdict.kind) {
    case ReplayVerdict::Kind::kGhostEntry:
      return send(fuse_entry_out{.nodeid = verdict.inode.value, .attr = ghost_attr(verdict.inode)});
    case ReplayVerdict::Kind::kGhostAttributes:
      return send(fuse_attr_out{.attr = ghost_attr(verdict.inode)});
    case ReplayVerdict::Kind::kEntry:
      return mount_.tasks.spawn(answer_entry(request.number, verdict.inode, is_aside_name(request.name)));
    case ReplayVerdict::Kind::kAttributes:
      return mount_.tasks.spawn(answer_attributes(request.number, verdict.inode));
    case ReplayVerdict::Kind::kHandle:
      return send(fuse_open_out{.fh = kReplayHandle, .open_flags = FOPEN_KEEP_CACHE | FOPEN_NOFLUSH});
    default:
      channel_.answer_without_effect(request.number, verdict.error);
  }
}

// The attributes must be the present ones: the kernel may check a program's permissions against them. A program may
// enter a directory while they are read.
Task<void> ReplayGate::answer_entry(uint64_t request, InodeId id, bool moves_aside) {
  const InodeRef inode = mount_.inodes.get(id);
  const Result<AttributesView> view = co_await mount_.file_system.get_attributes(id);
  if (!view && (inode->lookups() == 0 || (!inode->is_directory() && !view.failed_with(ErrorCode::kStale)))) {
    channel_.answer_without_effect(request, view.error().as_errno());
    co_return;
  }
  if (moves_aside && !rules_.confirm_aside()) {
    channel_.answer_without_effect(request, ENOMEM);
    co_return;
  }
  // Without a timeout, a file keeps the size that the kernel has.
  const Duration time = view && inode->is_directory() ? view->valid_for : Duration::zero();
  KernelInode& root = mount_.inodes.root();
  const Answers::Told told = mount_.answers.to_tell(
      root, *inode, view ? view->attributes : last_attributes(*inode, view.error()), {.attributes = time});
  mount_.answers.tells(root, *inode, {}, told);
  const auto seconds = std::chrono::floor<std::chrono::seconds>(told.times.attributes);
  const fuse_entry_out out{.nodeid = id.value,
                           .attr_valid = static_cast<uint64_t>(seconds.count()),
                           .attr_valid_nsec = static_cast<uint32_t>((told.times.attributes - seconds).count()),
                           .attr = to_fuse_attr(told.attributes)};
  if (!channel_.answer_without_effect(request, 0, bytes_of_answer(out))) mount_.answers.take_back(id, 1);
}

// The kernel takes the size in this answer even if it has heard a newer one. So nothing may happen between reading the
// size and answering, no other news of the size may be under way, and later news must wait as after a LINK.
Task<void> ReplayGate::answer_attributes(uint64_t request, InodeId id) {
  const InodeRef inode = mount_.inodes.get(id);
  const Result<AttributesView> view = co_await mount_.file_system.get_attributes(id);
  if (!view || inode->size().extending() || inode->size().cleared_end() != 0 ||
      mount_.file_system.is_open_for_writing(id)) {
    rules_.withdraw();
    channel_.answer_without_effect(request, EPERM);
    co_return;
  }
  inode->attributes_change();
  inode->report(&KernelSize::answered_late, mount_.inodes.late_answer(view->attributes.size, kGhostHome));
  inode->told(view->attributes, Duration::zero());
  const fuse_attr_out out{.attr = to_fuse_attr(view->attributes)};
  if (channel_.answer_without_effect(request, 0, bytes_of_answer(out))) inode->owner_applied();
}

}  // namespace cairn
