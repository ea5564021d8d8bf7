#include "fs/fuse/replay/change_replay.h"

#include <algorithm>
#include <climits>
#include <set>
#include <utility>

#include "common/base/log.h"
#include "fs/client/data/temporary_errors.h"
#include "fs/fuse/replay/ghosts.h"
#include "fs/fuse/replay/list_request.h"

namespace cairn {
namespace {

using Finds = ReplayName::Finds;

constexpr int kReplayAttempts = 3;
// A change of a name on this mount may be newer than a foreign one that has waited this long.
constexpr Duration kOwnChangeCountsFor = std::chrono::minutes(2);
// To read a file's size makes its writer commit, and each commit is another change.
constexpr Duration kModifyPause = std::chrono::milliseconds(200);
// A rename makes the kernel fail a program's lookup of a moved directory. The kernel tries only once more.
constexpr Duration kSecondLookupWithin = std::chrono::milliseconds(100);
constexpr Duration kWarningPause = std::chrono::seconds(10);
constexpr Duration kSubstituteLogPause = std::chrono::minutes(1);
// The event of a directory that is in use is tried again. The pauses double, and end after 14 minutes in all.
constexpr Duration kFirstPostponement = std::chrono::milliseconds(200);
constexpr int kPostponementsMax = 12;

Finds ghost_kind(bool is_directory) {
  return is_directory ? Finds::kGhostDirectory : Finds::kGhostFile;
}

std::string_view event_of_write(ReplayCall::Kind kind) {
  return kind == ReplayCall::Kind::kModify ? "IN_MODIFY" : "IN_CLOSE_WRITE";
}

}  // namespace

// ---------------------------------------------------------------- what the kernel has

ChangeReplay::Sight ChangeReplay::Sight::finding(Finds finds) const {
  Sight changed = *this;
  changed.name.finds = finds;
  return changed;
}

KernelInode* ChangeReplay::kernel_inode(InodeId inode) const {
  KernelInode* known = mount_.inodes.find(inode);
  return known != nullptr && known->lookups() > 0 ? known : nullptr;
}

// Climbs to the mount's root, or to the first directory whose name the kernel has lost. Outdated names can form a
// cycle.
ChangeReplay::KnownPath ChangeReplay::kernels_path(InodeId directory) const {
  KnownPath path{.top = directory};
  while (path.top != mount_.inodes.root().id()) {
    if (path.names.size() > PATH_MAX) return {.top = directory};
    const KernelInode* known = kernel_inode(path.top);
    const KernelInode* parent = known != nullptr ? kernel_inode(known->parent()) : nullptr;
    if (parent == nullptr || parent->names().inode_of(known->name()) != path.top) break;
    path.names.insert(0, '/' + known->name());
    path.top = parent->id();
  }
  return path;
}

// No value if the directory cannot be reached. A watch keeps its own inode in the kernel, but not the directories above
// it. The masters then know the way. They supply only the missing part, because their names may be newer than moves
// that still wait for their replay.
Task<Result<std::optional<std::string>>> ChangeReplay::path_of(InodeId directory) {
  if (directory == kGhostHome) co_return std::optional("./" + ghost_home_name());
  const InodeId root = mount_.inodes.root().id();
  KnownPath known = kernels_path(directory);
  if (known.top == root) co_return std::optional('.' + known.names);
  const ChangeListsRequest request{.path_below = root};
  Result<ChangeListsReply> found = co_await ask_as_mount(&mount_, known.top, request);
  if (!found && !is_masters_trouble(found.code()) && known.top != directory) {
    known = {.top = directory};  // it may have left a parent that was then removed
    found = co_await ask_as_mount(&mount_, directory, request);
  }
  if (found) co_return std::optional("./" + found->path.substr(0, found->path.rfind('/')) + known.names);
  if (is_masters_trouble(found.code())) co_return found.error();
  log_missing_event(directory);
  co_return std::optional<std::string>();
}

std::string ChangeReplay::shown_path(const ReplayName& name) const {
  const KnownPath known = kernels_path(name.directory);
  const std::string top = known.top == mount_.inodes.root().id() ? "." : "(inode " + to_string(known.top) + ')';
  return quoted(top + known.names + '/' + name.name);
}

bool ChangeReplay::may_log(std::string_view subject, Duration pause) {
  TimePoint& next = next_log_[subject];
  if (mount_.clock.now() < next) return false;
  next = mount_.clock.now() + pause;
  return true;
}

void ChangeReplay::log_missing_event(InodeId directory) {
  if (!may_log("unreachable", kWarningPause)) return;
  log_warning("mount.inotify_gap", "inode={} reason={}", to_string(directory),
              quoted("this directory could not be reached, so an event is missing"));
}

void ChangeReplay::log_substitute(const ReplayName& name, std::string_view event) {
  if ((queue_.is_watched(name.directory) || queue_.is_watched(name.inode)) && may_log(event, kSubstituteLogPause))
    log_info("mount.inotify_attrib", "path={} instead_of={}", shown_path(name), event);
}

// A lookup takes the directory's lease from its writer. So this asks only if programs here may know the name.
Task<Result<ChangeReplay::Sight>> ChangeReplay::look_at(const ForeignChange::Place* place, InodeId inode) {
  const KernelInode* directory = kernel_inode(place->directory);
  if (directory != nullptr && mount_.clock.now() < directory->names().kept_until(place->name)) {
    (void)co_await tasks_.sleep_until(directory->names().kept_until(place->name));
    directory = kernel_inode(place->directory);
  }
  const KernelInode* had = directory != nullptr ? kernel_inode(directory->names().inode_of(place->name)) : nullptr;
  const std::optional<TimePoint> changed = std::max(rules_.changed_here(place->directory, place->name), taken_over_);
  Sight sight{.name = {.directory = place->directory,
                       .name = place->name,
                       .inode = inode,
                       .outdated = had != nullptr ? had->id() : InodeId(),
                       .outdated_lookups = had != nullptr ? had->lookups() : 0,
                       .own_changes = rules_.own_changes()},
              .is_changed_here = changed && mount_.clock.now() < *changed + kOwnChangeCountsFor};
  if (had == nullptr && kernel_inode(inode) == nullptr && !sight.is_changed_here && !taken_over_) co_return sight;
  const Result<Entry> entry = co_await mount_.file_system.lookup(place->directory, place->name);
  if (!entry && is_masters_trouble(entry.code())) co_return entry.error();
  sight.truth = entry ? entry->attributes : Attributes();
  // If the truth is unknown, as in a directory that an export hides, no name of the kernel counts as outdated.
  if (!entry && !entry.failed_with(ErrorCode::kStale)) sight.name.outdated = {};
  const KernelInode* known = kernel_inode(sight.truth->inode);
  const bool may_have_name = known != nullptr && !known->is_directory() && known->has_several_names();
  sight.is_live = sight.exists() && (sight.truth->inode == sight.name.outdated || may_have_name);
  had = kernel_inode(sight.name.outdated);
  if (sight.is_live || had == nullptr || !had->is_directory()) co_return sight;
  const Result<bool> lives = co_await has_live_directory(sight.name.outdated);
  if (!lives) co_return lives.error();
  sight.keeps_inode = *lives;
  co_return sight;
}

// Whether `top` still exists, or any directory that the kernel has below it. Unwatched moves are not replayed, so the
// kernel may have live directories below a removed one.
Task<Result<bool>> ChangeReplay::has_live_directory(InodeId top) {
  std::set<InodeId> seen;
  for (std::vector<InodeId> waiting{top}; !waiting.empty();) {
    const InodeId id = waiting.back();
    waiting.pop_back();
    const KernelInode* known = kernel_inode(id);
    if (known == nullptr || !known->is_directory() || !seen.insert(id).second) continue;
    known->names().append_inodes(waiting);
    const Result<AttributesView> view = co_await mount_.file_system.get_attributes(id);
    if (!view && is_masters_trouble(view.code())) co_return view.error();
    if (view && view->attributes.nlink > 0) co_return true;
  }
  co_return false;
}

ChangeReplay::Sight ChangeReplay::in_ghost_home(InodeId inode) {
  return {.name = {.directory = kGhostHome, .name = "x", .inode = inode, .own_changes = UINT64_MAX}};
}

// ---------------------------------------------------------------- single calls

Task<Result<ChangeReplay::Outcome>> ChangeReplay::call(Kind kind, Sight at, Sight to) {
  Result<std::optional<std::string>> at_path = co_await path_of(at.name.directory ? at.name.directory : at.name.inode);
  if (!at_path) co_return at_path.error();
  Result<std::optional<std::string>> to_path = std::optional(std::string());
  if (kind == Kind::kMove) to_path = co_await path_of(to.name.directory);
  if (!to_path) co_return to_path.error();
  if (!at_path->has_value() || !to_path->has_value()) co_return Outcome::kFailed;
  if (const TimePoint free = mount_.moves.last_move() + kSecondLookupWithin;
      kind == Kind::kMove && mount_.clock.now() < free)
    (void)co_await tasks_.sleep_until(free);
  ReplayCall order{.kind = kind, .at = {**at_path, at.name.name}, .to = {**to_path, to.name.name}};
  if (const ReplayName& name = kind == Kind::kMove ? to.name : at.name; name.finds == Finds::kNothingIfAside)
    order.aside = aside_name(name.outdated);
  if (kind == Kind::kCloseWrite)
    order.opens = at.name.finds == Finds::kGhostFile ? ghost_of(at.name.inode.value, false) : at.name.inode;
  rules_.announce({.kind = kind, .at = std::move(at.name), .to = std::move(to.name)});
  const Result<void> made = co_await replayer_.call(std::move(order));
  const Outcome outcome = rules_.finish();
  if (!made) co_return made.error();
  co_return outcome;
}

// For a name that exists, or that keeps its inode.
Task<Result<ChangeReplay::Outcome>> ChangeReplay::raise_attributes(Sight at) {
  if (at.truth) at.name.inode = at.keeps_inode ? at.name.outdated : at.truth->inode;
  return call(Kind::kAttributes, at.finding(at.keeps_inode ? Finds::kInode : Finds::kTruth));
}

// Raises IN_ATTRIB for the watchers of the inode itself, and IN_DELETE_SELF if it is gone. A file gets a name in the
// ghosts' directory for that. So does a directory that is gone, if the kernel has no name for it. The kernel would take
// a real inode that it has unlinked for dead.
Task<Result<ChangeReplay::Outcome>> ChangeReplay::tell_inode(InodeId inode) {
  const KernelInode* known = kernel_inode(inode);
  if (known == nullptr) co_return Outcome::kRaised;
  const bool is_directory = known->is_directory();
  const bool is_nameless = kernel_inode(known->parent()) == nullptr;
  const Result<AttributesView> view = co_await mount_.file_system.get_attributes(inode);
  if (!view && is_masters_trouble(view.code())) co_return view.error();
  const bool is_gone = view.failed_with(ErrorCode::kStale);
  Sight at = in_ghost_home(inode).finding(Finds::kInode);
  if (is_directory && !(is_gone && is_nameless)) at = {.name = {.inode = inode}};
  const Result<Outcome> outcome =
      co_await call(is_gone && !is_directory ? Kind::kRemoveFile : Kind::kAttributes, std::move(at));
  co_return outcome;
}

// ---------------------------------------------------------------- names

// If a program here has changed the name later, its event was the last one already.
Task<Result<ChangeReplay::Outcome>> ChangeReplay::leave(Sight from, bool is_directory, bool moves) {
  Result<Outcome> outcome = Outcome::kRaised;
  if (!from.may_hide() || (from.is_changed_here && from.exists())) {
    log_substitute(from.name, moves ? "IN_MOVED_FROM" : "IN_DELETE");
    outcome = co_await raise_attributes(std::move(from));
  } else if (moves) {
    outcome = co_await call(Kind::kMove, from.finding(ghost_kind(is_directory)),
                            in_ghost_home(InodeId()).finding(Finds::kNothing));
  } else {
    outcome = co_await call(is_directory ? Kind::kRemoveDirectory : Kind::kRemoveFile,
                            from.finding(ghost_kind(is_directory)));
  }
  co_return outcome;
}

Task<Result<ChangeReplay::Outcome>> ChangeReplay::arrive(Sight to, bool is_directory, bool moves) {
  Result<Outcome> outcome = Outcome::kRaised;
  if (to.is_changed_here && !to.exists()) co_return outcome;
  if (is_directory && to.is_live && to.name.outdated == to.name.inode) {
    outcome = co_await arrive_live(std::move(to), moves);
  } else if (!to.may_hide()) {
    log_substitute(to.name, moves ? "IN_MOVED_TO" : "IN_CREATE");
    outcome = co_await raise_attributes(std::move(to));
  } else if (moves) {
    outcome = co_await call(Kind::kMove, in_ghost_home(to.name.inode).finding(ghost_kind(is_directory)),
                            to.finding(Finds::kNothing));
  } else {
    outcome = co_await call(is_directory ? Kind::kCreateDirectory : Kind::kCreateFile, to.finding(Finds::kNothing));
  }
  co_return outcome;
}

// For a directory that a program here has found before its event. Watchers that have found it themselves need none,
// unless it was moved: they may know it under its old name. The walk for IN_ATTRIB also brings the directory back if
// a failed call has left it aside.
Task<Result<ChangeReplay::Outcome>> ChangeReplay::arrive_live(Sight to, bool moves) {
  const bool sees_programs = mode_ != InotifyMode::kAll;
  const bool is_owed =
      !sees_programs || queue_.has_watcher_without(to.name.directory, moves ? InodeId() : to.name.inode);
  if (is_owed && sees_programs && !queue_.may_search(*present_, mount_.clock.now())) {
    postpone(to.name, moves, std::max(present_->postponed, 1), Duration::zero());
    co_return Outcome::kRaised;
  }
  Result<Outcome> outcome = Outcome::kFailed;
  if (is_owed && sees_programs) outcome = co_await call_aside(to, moves);
  if (!outcome || *outcome == Outcome::kRaised) co_return outcome;
  outcome = co_await raise_attributes(to);
  if (!outcome || *outcome == Outcome::kOvertaken || !is_owed) co_return outcome;
  if (sees_programs && present_->postponed < kPostponementsMax) {
    log_substitute(to.name, moves ? "IN_MOVED_TO,IN_ISDIR" : "IN_CREATE,IN_ISDIR");
    postpone(to.name, moves, present_->postponed + 1, kFirstPostponement * (1 << present_->postponed));
  } else if (may_log("in use", kWarningPause)) {
    log_warning("mount.inotify_gap", "path={} reason={}", shown_path(to.name),
                quoted("programs here may be using this new directory, so it got only IN_ATTRIB. Recursive watchers "
                       "may miss its content"));
  }
  co_return outcome;
}

// The replayer searches for programs in the directory. Without a timeout of its name, the rules see each program that
// enters it later.
Task<Result<ChangeReplay::Outcome>> ChangeReplay::call_aside(Sight to, bool moves) {
  const InodeRecall no_timeouts(mount_.inodes.get(to.name.directory), InodeRecall::kNames);
  co_await mount_.notifier.forget_name(to.name.directory, to.name.name);
  const KernelInode* known = kernel_inode(to.name.inode);
  if (known == nullptr) co_return Outcome::kOvertaken;
  to.name.outdated_lookups = known->lookups();
  to.name.finds = Finds::kNothingIfAside;
  Task<Result<Outcome>> raised =
      moves ? call(Kind::kMove, in_ghost_home(to.name.inode).finding(Finds::kGhostDirectory), to)
            : call(Kind::kCreateDirectory, to);
  const TimePoint began = mount_.clock.now();
  const Result<Outcome> outcome = co_await std::move(raised);
  queue_.searched(began, mount_.clock.now());
  co_return outcome;
}

void ChangeReplay::postpone(const ReplayName& name, bool moves, int times, Duration pause) {
  queue_.postpone({.kind = ChangeKind::kCreated,
                   .type = FileType::kDirectory,
                   .with_content = moves,
                   .inode = name.inode,
                   .place = {.directory = name.directory, .name = name.name},
                   .due = mount_.clock.now() + pause,
                   .postponed = times,
                   .serial = present_->serial});
}

// Each half is a move from or to the ghosts' directory.
Task<Result<ChangeReplay::Outcome>> ChangeReplay::move_in_halves(Sight from, Sight to, bool is_directory) {
  Result<Outcome> left = Outcome::kRaised;
  if (kernel_inode(from.name.directory) != nullptr) left = co_await leave(std::move(from), is_directory, true);
  if (!left || kernel_inode(to.name.directory) == nullptr) co_return left;
  const Result<Outcome> arrived = co_await arrive(std::move(to), is_directory, true);
  co_return arrived && *left == Outcome::kOvertaken ? left : arrived;
}

// If the kernel has the inode under its old name, it really moves it, with the mounts below it.
Task<Result<ChangeReplay::Outcome>> ChangeReplay::move(const ForeignChange* change) {
  const bool is_directory = change->type == FileType::kDirectory;
  Result<Sight> from = co_await look_at(&change->from, change->inode);
  if (!from) co_return from.error();
  // A late answer to a program can confirm a name that a replay has just moved. The kernel then has the directory under
  // another name than this mount believes, perhaps under `from`. A walk to the directory corrects that.
  if (is_directory && from->name.outdated != change->inode) {
    const Result<Outcome> walked = co_await tell_inode(change->inode);
    if (!walked || *walked == Outcome::kOvertaken) co_return walked;
  }
  const Result<Sight> to = co_await look_at(&change->place, change->inode);
  if (!to) co_return to.error();
  const bool is_real = from->name.outdated == change->inode && !from->is_live;
  const bool has_both =
      kernel_inode(change->from.directory) != nullptr && kernel_inode(change->place.directory) != nullptr;
  // A program here that has changed a directory's new name has also made the kernel move that directory.
  const bool may_leave = is_real || (from->may_hide() && !(from->is_changed_here && from->exists()));
  const bool may_arrive = to->may_hide() && (!to->is_changed_here || to->exists() || (is_real && is_directory));
  Result<Outcome> outcome = Outcome::kFailed;
  if (may_leave && may_arrive && (is_real || has_both)) {
    // A late answer to a program's lookup of the old name must not give the new name a timeout.
    std::optional<InodeRecall> no_timeouts;
    if (is_real) no_timeouts.emplace(mount_.inodes.get(change->from.directory), InodeRecall::kNames);
    outcome = co_await call(Kind::kMove, from->finding(is_real ? Finds::kInode : ghost_kind(is_directory)),
                            to->finding(Finds::kNothing));
  }
  if (!outcome || (*outcome == Outcome::kRaised && is_real)) co_return outcome;
  if (*outcome == Outcome::kPinned && is_real) from->keeps_inode = true;
  if (*outcome >= Outcome::kPinned) outcome = co_await move_in_halves(*from, *to, is_directory);
  if (!outcome || *outcome == Outcome::kOvertaken) co_return outcome;
  const Result<Outcome> told = co_await tell_inode(change->inode);
  co_return told ? outcome : told;
}

// ---------------------------------------------------------------- content and attributes

// While a file is open for writing, execve() fails with ETXTBSY. It checks that after the answer to its OPEN. So a file
// with such a handle is not opened, and a later OPEN waits (fuse_ops::open()).
Task<Result<ChangeReplay::Outcome>> ChangeReplay::touch_live(Sight at, Kind kind) {
  const Attributes truth = at.truth.value_or(Attributes());
  const auto handle = mount_.executed.lower_bound({truth.inode, 0});
  const bool is_executed = handle != mount_.executed.end() && handle->first == truth.inode;
  Result<Outcome> outcome = Outcome::kFailed;
  at.name.inode = truth.inode;
  if (truth.type == FileType::kRegular && !mount_.file_system.is_open_for_writing(truth.inode) &&
      (kind == Kind::kModify || (kind == Kind::kCloseWrite && !is_executed))) {
    if (kind == Kind::kModify) {
      if (modified_ == truth.inode) (void)co_await tasks_.sleep_until(modified_at_ + kModifyPause);
      modified_ = truth.inode;
      modified_at_ = mount_.clock.now();
      co_await fuse_ops::drop_cleared_page(mount_, mount_.inodes.get(truth.inode));  // or the gate refuses the call
      (void)co_await mount_.file_system.get_attributes(truth.inode);
    }
    if (kind == Kind::kCloseWrite) mount_.replayed_open = truth.inode;
    outcome = co_await call(kind, at);
    mount_.replayed_open = {};
    // The kernel has applied the size (ReplayGate::answer_attributes()).
    KernelInode* known = kernel_inode(truth.inode);
    const std::optional<LateAnswer> late = known != nullptr ? known->late_before(UINT64_MAX) : std::nullopt;
    if (outcome && late && late->directory == kGhostHome) known->report(&KernelSize::applied, *late);
  }
  if (!outcome || *outcome == Outcome::kRaised) co_return outcome;
  if (kind != Kind::kAttributes) log_substitute(at.name, event_of_write(kind));
  outcome = co_await raise_attributes(std::move(at));
  co_return outcome;
}

Task<Result<ChangeReplay::Outcome>> ChangeReplay::touch(const ForeignChange* change) {
  const bool is_directory = change->type == FileType::kDirectory;
  Kind kind = change->kind == ChangeKind::kWritten ? Kind::kModify : Kind::kCloseWrite;
  if (change->kind == ChangeKind::kAttributes) kind = Kind::kAttributes;
  const Result<Sight> at = co_await look_at(&change->place, change->inode);
  if (!at) co_return at.error();
  const bool is_same = at->exists() && at->truth->inode == change->inode;
  Result<Outcome> outcome = Outcome::kRaised;
  if (at->is_live || (is_same && kernel_inode(change->inode) != nullptr)) {
    outcome = co_await touch_live(*at, kind);
  } else if (kernel_inode(change->place.directory) != nullptr && !(at->is_changed_here && !at->exists())) {
    // An outdated name stays for the replay of its move or removal.
    const bool has_left = at->name.outdated == change->inode;
    if (has_left || at->keeps_inode) {
      if (kind != Kind::kAttributes) log_substitute(at->name, event_of_write(kind));
      Task<Result<Outcome>> raised =
          has_left ? call(Kind::kAttributes, at->finding(Finds::kInode)) : raise_attributes(*at);
      outcome = co_await std::move(raised);
      co_return outcome;
    }
    outcome = co_await call(kind, at->finding(ghost_kind(is_directory)));
    // If a program has found the file meanwhile, the replayer has got it from the kernel's cache, and not opened it.
    const KernelInode* directory = kernel_inode(change->place.directory);
    if (outcome && *outcome == Outcome::kFailed && directory != nullptr &&
        directory->names().inode_of(change->place.name) == change->inode)
      outcome = Outcome::kOvertaken;
  }
  if (!outcome || is_same || *outcome == Outcome::kOvertaken) co_return outcome;
  const Result<Outcome> told = co_await tell_inode(change->inode);
  co_return told ? outcome : told;
}

// ---------------------------------------------------------------- one change

Task<Result<ChangeReplay::Outcome>> ChangeReplay::create_or_remove(const ForeignChange* change) {
  if (kernel_inode(change->place.directory) == nullptr) co_return Outcome::kRaised;
  const bool is_directory = change->type == FileType::kDirectory;
  Result<Sight> at = co_await look_at(&change->place, change->inode);
  if (!at) co_return at.error();
  Task<Result<Outcome>> raised = change->kind == ChangeKind::kRemoved
                                     ? leave(std::move(*at), is_directory, false)
                                     : arrive(std::move(*at), is_directory, change->with_content);
  const Result<Outcome> outcome = co_await std::move(raised);
  co_return outcome;
}

Task<Result<ChangeReplay::Outcome>> ChangeReplay::replay_once(const ForeignChange* change) {
  if (change->kind == ChangeKind::kMoved) return move(change);
  return change->kind >= ChangeKind::kWritten ? touch(change) : create_or_remove(change);
}

Task<Result<void>> ChangeReplay::replay(const ForeignChange* change) {
  present_ = change;
  if (change->postponed > 0 && !queue_.may_search(*change, mount_.clock.now())) {
    queue_.postpone(*change);
    co_return Result<void>();
  }
  if (change->postponed > 0) {  // later changes of the name may have had their events
    const Result<Entry> entry = co_await mount_.file_system.lookup(change->place.directory, change->place.name);
    if (!entry && is_masters_trouble(entry.code())) co_return entry.error();
    if (!entry || entry->attributes.inode != change->inode) co_return Result<void>();
  }
  const bool has_name = !change->place.name.empty();
  Result<Outcome> outcome = co_await tell_inode(change->replaced);
  // Another IN_ATTRIB would make watchers look at a postponed directory, and so postpone it again.
  if (outcome && change->postponed == 0 && (!has_name || change->kind == ChangeKind::kRemoved || change->with_content))
    outcome = co_await tell_inode(change->inode);
  if (outcome && !has_name) outcome = co_await tell_inode(change->place.directory);
  for (int attempt = 0; outcome && has_name && attempt < kReplayAttempts; ++attempt) {
    outcome = co_await replay_once(change);
    if (outcome && *outcome == Outcome::kRaised) co_return Result<void>();
    if (outcome && *outcome != Outcome::kOvertaken) break;
  }
  // As when the mount's user may not write there. Most watchers then read the directory again.
  if (outcome && has_name) {
    log_substitute({.directory = change->place.directory, .name = change->place.name}, "any");
    outcome = co_await tell_inode(change->place.directory);
  }
  if (outcome && has_name && *outcome != Outcome::kRaised) log_missing_event(change->place.directory);
  if (outcome && change->from.directory != change->place.directory)
    outcome = co_await tell_inode(change->from.directory);
  if (!outcome) co_return outcome.error();
  co_return Result<void>();
}

}  // namespace cairn
