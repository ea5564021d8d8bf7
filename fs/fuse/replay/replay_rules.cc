#include "fs/fuse/replay/replay_rules.h"

#include <cerrno>
#include <linux/fuse.h>
#include <tuple>

#include "fs/fuse/replay/ghosts.h"

namespace cairn {
namespace {

using CallKind = ReplayCall::Kind;
using VerdictKind = ReplayVerdict::Kind;
using Finds = ReplayName::Finds;

// After ENOENT or EINTR, the kernel would drop the name.
constexpr ReplayVerdict kRefusal{.kind = VerdictKind::kResult, .error = EPERM};
// For a lookup. After any other error, the kernel would drop the name.
constexpr ReplayVerdict kNoAnswer{.kind = VerdictKind::kResult, .error = ENOMEM};

uint32_t opcode_of(CallKind kind) {
  constexpr std::array kOpcodes{FUSE_MKNOD,  FUSE_MKDIR,   FUSE_UNLINK, FUSE_RMDIR,
                                FUSE_RENAME, FUSE_SETATTR, FUSE_OPEN,   FUSE_SETXATTR};
  return kOpcodes.at(std::to_underlying(kind));
}

bool is_named(const ReplayName& name, InodeId directory, std::string_view text) {
  return name.directory == directory && name.name == text;
}

// The kernel sends these for other programs' files, in whichever process it happens to run.
bool is_kernels_own(const ReplayRequest& request) {
  return request.opcode == FUSE_FORGET || request.opcode == FUSE_BATCH_FORGET || request.opcode == FUSE_INTERRUPT ||
         request.opcode == FUSE_RELEASE || request.opcode == FUSE_DESTROY || request.writes_back;
}

}  // namespace

// ---------------------------------------------------------------- other processes

size_t ReplayRules::slot_of(InodeId directory, std::string_view name) {
  constexpr uint64_t kOddMultiplier = 0x9e37'79b1;
  return (directory.value * kOddMultiplier + std::hash<std::string_view>()(name)) % std::tuple_size_v<OwnChanges>;
}

ReplayVerdict ReplayRules::judge_other(const ReplayRequest& request, TimePoint now) {
  if (request.handle == kReplayHandle) return {.kind = VerdictKind::kResult};
  // Before Linux 6.14, a program's lookup may carry the name that the directory has got since its walk began.
  if (request.opcode == FUSE_LOOKUP && is_aside_name(request.name)) return kNoAnswer;
  if (!changes_names(request.opcode)) return {};
  const OwnChange change{.number = ++own_changes_, .at = now};
  changed_here_.at(slot_of(request.inode, request.name)) = change;
  if (request.new_directory) changed_here_.at(slot_of(request.new_directory, request.new_name)) = change;
  return {};
}

std::optional<TimePoint> ReplayRules::changed_here(InodeId directory, std::string_view name) const {
  const OwnChange& change = changed_here_.at(slot_of(directory, name));
  return change.number == 0 ? std::nullopt : std::optional(change.at);
}

// ---------------------------------------------------------------- the replayer

ReplayVerdict ReplayRules::judge(const ReplayRequest& request, TimePoint now) {
  if (request.handle == kReplayHandle) return {.kind = VerdictKind::kResult};
  if (is_kernels_own(request)) return {};
  if (request.opcode == FUSE_LOOKUP) return judge_lookup(request, now);
  if (request.opcode != FUSE_GETATTR && request.opcode != FUSE_GETXATTR) return judge_change(request);
  if (!is_ghost(request.inode)) return {};
  if (request.opcode == FUSE_GETXATTR) return {.kind = VerdictKind::kResult, .error = ENODATA};
  return {.kind = VerdictKind::kGhostAttributes, .inode = request.inode};
}

InodeId ReplayRules::kernels_inode(InodeId directory, std::string_view name) const {
  const KernelInode* known = inodes_.find(directory);
  return known != nullptr ? known->names().inode_of(name) : InodeId();
}

// Other names lead to the inodes that the kernel has. If one was moved, the truth would make the kernel unmount the
// filesystems on and below it.
ReplayVerdict ReplayRules::judge_lookup(const ReplayRequest& request, TimePoint now) {
  if (request.inode == inodes_.root().id() && request.name == ghost_home_name())
    return {.kind = VerdictKind::kGhostEntry, .inode = kGhostHome};
  if (is_aside_name(request.name)) return judge_aside(request);
  if (const KernelInode* directory = inodes_.find(request.inode); directory != nullptr &&
                                                                  now < directory->names().kept_until(request.name) &&
                                                                  !kernels_inode(request.inode, request.name)) {
    if (call_) call_->outcome = Outcome::kOvertaken;
    return kNoAnswer;
  }
  ReplayVerdict verdict;
  if (call_ && is_named(call_->step.at, request.inode, request.name)) {
    verdict = judge_named(call_->step.at, call_->has_asked_at, request);
  } else if (call_ && is_named(call_->step.to, request.inode, request.name)) {
    verdict = judge_named(call_->step.to, call_->has_asked_to, request);
  }
  if (verdict.kind != VerdictKind::kPass) return verdict;
  if (is_ghost(request.inode)) return {.kind = VerdictKind::kResult, .error = ENOENT};
  const InodeId known = kernels_inode(request.inode, request.name);
  if (inodes_.find(known) != nullptr) return {.kind = VerdictKind::kEntry, .inode = known};
  return {};
}

bool ReplayRules::may_hide(const ReplayName& name) const {
  const KernelInode* known = inodes_.find(kernels_inode(name.directory, name.name));
  if (known == nullptr) return name.finds != Finds::kInode || name.directory == kGhostHome;
  return known->id() == name.outdated && known->lookups() == name.outdated_lookups;
}

// A program that has looked the directory up since the call was chosen may have entered it.
ReplayVerdict ReplayRules::judge_aside(const ReplayRequest& request) {
  if (!call_) return kNoAnswer;
  ReplayName& name = call_->new_name();
  if (name.finds != Finds::kNothingIfAside || request.inode != name.directory ||
      request.name != aside_name(name.outdated) || kernels_inode(name.directory, name.name) != name.outdated ||
      !may_hide(name))
    return kNoAnswer;
  return {.kind = VerdictKind::kEntry, .inode = name.outdated};
}

bool ReplayRules::confirm_aside() {
  if (!call_) return false;
  ReplayName& name = call_->new_name();
  if (name.finds != Finds::kNothingIfAside || kernels_inode(name.directory, name.name) != name.outdated) return false;
  if (!may_hide(name)) return false;
  name.finds = Finds::kNothingOnce;
  ++name.outdated_lookups;
  return true;
}

// If a program has looked up a directory that was aside, the kernel has moved it back, and may_hide() is false. If the
// kernel repeats a call's lookups, it gets the directory back, too.
ReplayVerdict ReplayRules::judge_named(ReplayName& name, bool& has_asked, const ReplayRequest& request) {
  if (name.finds == Finds::kReturned) {
    has_asked = false;
    return {};
  }
  has_asked = name.finds == Finds::kTruth || (name.finds != Finds::kNothingIfAside && may_hide(name));
  if (!has_asked) call_->outcome = Outcome::kOvertaken;
  switch (has_asked ? name.finds : Finds::kTruth) {
    case Finds::kNothingOnce:
      name.finds = Finds::kReturned;
      [[fallthrough]];
    case Finds::kNothing:
      return {.kind = VerdictKind::kResult, .error = ENOENT};
    case Finds::kGhostFile:  // the same one for each call, which saves lookups
      return {.kind = VerdictKind::kGhostEntry, .inode = ghost_of(name.inode.value, false)};
    case Finds::kGhostDirectory:  // a new one, because a directory has only one name
      return {.kind = VerdictKind::kGhostEntry, .inode = ghost_of(request.number, true)};
    case Finds::kInode:
      ++name.outdated_lookups;
      return {.kind = VerdictKind::kEntry, .inode = name.inode};
    case Finds::kTruth:
    case Finds::kNothingIfAside:
    case Finds::kReturned:
      break;
  }
  return {};
}

bool ReplayRules::is_announced(const ReplayRequest& request) const {
  if (!call_ || request.opcode != opcode_of(call_->step.kind)) return false;
  const ReplayStep& step = call_->step;
  if (!changes_names(request.opcode)) return is_ghost(request.inode) || request.inode == step.at.inode;
  return is_named(step.at, request.inode, request.name) && is_named(step.to, request.new_directory, request.new_name);
}

// Without the call's own lookups, the kernel has taken a name from its cache, which belongs to a live inode.
bool ReplayRules::is_overtaken(const ReplayRequest& request) const {
  const ReplayStep& step = call_->step;
  const auto has_changed = [this](const ReplayName& name) {
    return name.directory && changed_here_.at(slot_of(name.directory, name.name)).number > name.own_changes;
  };
  if (call_->outcome == Outcome::kOvertaken) return true;
  if (changes_names(request.opcode)) {
    const bool has_asked = call_->has_asked_at && (call_->has_asked_to || step.kind != CallKind::kMove);
    if (step.at.finds == Finds::kInode && !may_hide(step.at)) return true;
    return !has_asked || has_changed(step.at) || has_changed(step.to);
  }
  if (is_ghost(request.inode)) return has_changed(step.at);
  // The kernel applies the size in an answer to SETATTR, and truncates its pages.
  return step.kind != CallKind::kAttributes && is_writing_(request.inode);
}

ReplayVerdict ReplayRules::judge_change(const ReplayRequest& request) {
  if (!is_announced(request)) return kRefusal;
  call_->outcome = is_overtaken(request) ? Outcome::kOvertaken : Outcome::kRaised;
  if (call_->outcome != Outcome::kRaised) return kRefusal;
  switch (request.opcode) {
    case FUSE_MKNOD:
      return {.kind = VerdictKind::kGhostEntry, .inode = ghost_of(call_->step.at.inode.value, false)};
    case FUSE_MKDIR:
      return {.kind = VerdictKind::kGhostEntry, .inode = ghost_of(request.number, true)};
    case FUSE_SETATTR:
      return {.kind = is_ghost(request.inode) ? VerdictKind::kGhostAttributes : VerdictKind::kAttributes,
              .inode = request.inode};
    case FUSE_OPEN:
      return {.kind = VerdictKind::kHandle};
    default:
      return {.kind = VerdictKind::kResult};
  }
}

const ReplayStep* ReplayRules::real_move() const {
  const bool is_move = call_ && call_->outcome == Outcome::kRaised && call_->step.kind == CallKind::kMove;
  return is_move && call_->step.at.finds == Finds::kInode ? &call_->step : nullptr;
}

void ReplayRules::withdraw() {
  if (call_) call_->outcome = Outcome::kFailed;
}

ReplayRules::Outcome ReplayRules::finish() {
  const std::optional<Call> call = std::exchange(call_, std::nullopt);
  if (!call) return Outcome::kFailed;
  return call->outcome == Outcome::kFailed && call->has_asked_at && call->has_asked_to ? Outcome::kPinned
                                                                                       : call->outcome;
}

}  // namespace cairn
