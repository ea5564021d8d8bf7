// ReplayRules decides what each request of the replayer gets (docs/decisions/063-inotify.md has the rules):
//
// - Only requests that read go on to the operations. A change succeeds without effect if it is the announced call, and
//   is refused otherwise.
// - Only the lookups of that call's names get wrong answers, and only if the kernel has no live inode under them.
//
// Pure; event-loop thread only. Its arguments must outlive it.
#pragma once

#include <array>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "fs/fuse/caches/kernel_inodes.h"
#include "fs/fuse/replay/replay_request.h"
#include "fs/fuse/replay/replayer.h"

namespace cairn {

// A name in a replayed call.
struct ReplayName {
  enum class Finds : uint8_t {
    kTruth,
    kNothing,
    kGhostFile,
    kGhostDirectory,
    kInode,
    kNothingIfAside,  // the live directory `outdated` must first move aside (ReplayCall::aside). Then kNothingOnce
    kNothingOnce,     // then kReturned
    kReturned,        // like kTruth, so that the directory returns. No call is accepted after such a lookup
  };

  InodeId directory;
  std::string name;
  Finds finds = Finds::kTruth;  // its lookup
  InodeId inode;                // the subject of the call

  // The inode that the kernel had under the name, although the name no longer leads to it. Each answer that confirms a
  // name adds to the inode's lookups.
  InodeId outdated;
  uint64_t outdated_lookups = 0;
  uint64_t own_changes = 0;  // ReplayRules::own_changes() before the call was chosen
};

struct ReplayStep {
  ReplayCall::Kind kind = ReplayCall::Kind::kAttributes;
  ReplayName at;
  ReplayName to;
};

struct ReplayVerdict {
  enum class Kind : uint8_t {
    kPass,        // to the operations
    kResult,      // `error`, which may be 0
    kGhostEntry,  // this and the next three: of `inode`
    kGhostAttributes,
    kEntry,
    kAttributes,
    kHandle,
  };
  Kind kind = Kind::kPass;
  int error = 0;
  InodeId inode;
  bool operator==(const ReplayVerdict&) const = default;
};

class ReplayRules {
 public:
  // `is_writing`: whether a program on this mount has the file open for writing.
  ReplayRules(KernelInodes& inodes, std::function<bool(InodeId)> is_writing)
      : inodes_(inodes), is_writing_(std::move(is_writing)) {}

  void announce(ReplayStep step) { call_ = Call{.step = std::move(step)}; }
  enum class Outcome : uint8_t {
    kRaised,
    kOvertaken,  // programs have used its names meanwhile: choose a call again
    kPinned,     // the kernel has found both names of a move, and refuses it: one may be a mountpoint
    kFailed,
  };
  // Call it just before the answer that moves a directory aside. False: a program has looked the directory up since
  // that lookup was judged, so it must stay.
  bool confirm_aside();
  // The accepted call was refused after all.
  void withdraw();
  Outcome finish();
  // The announced move, once it was accepted, if it moves an inode that is not a ghost. Otherwise null.
  const ReplayStep* real_move() const;

  ReplayVerdict judge(const ReplayRequest& request, TimePoint now);
  // For the requests of all other processes.
  ReplayVerdict judge_other(const ReplayRequest& request, TimePoint now);

  // Counts the changes of names by programs on this mount.
  uint64_t own_changes() const { return own_changes_; }
  // When such a program may last have changed this name.
  std::optional<TimePoint> changed_here(InodeId directory, std::string_view name) const;

 private:
  struct Call {
    ReplayStep step;
    bool has_asked_at = false, has_asked_to = false;
    Outcome outcome = Outcome::kFailed;

    ReplayName& new_name() { return step.kind == ReplayCall::Kind::kMove ? step.to : step.at; }
  };
  struct OwnChange {
    uint64_t number = 0;
    TimePoint at{};
  };
  // By hash. Names that share a slot may count as changed although they are not.
  using OwnChanges = std::array<OwnChange, 32'768>;
  static size_t slot_of(InodeId directory, std::string_view name);

  ReplayVerdict judge_lookup(const ReplayRequest& request, TimePoint now);
  ReplayVerdict judge_aside(const ReplayRequest& request);
  ReplayVerdict judge_named(ReplayName& name, bool& has_asked, const ReplayRequest& request);
  ReplayVerdict judge_change(const ReplayRequest& request);
  bool is_announced(const ReplayRequest& request) const;
  bool is_overtaken(const ReplayRequest& request) const;
  bool may_hide(const ReplayName& name) const;
  InodeId kernels_inode(InodeId directory, std::string_view name) const;

  KernelInodes& inodes_;
  const std::function<bool(InodeId)> is_writing_;
  std::optional<Call> call_;
  uint64_t own_changes_ = 0;
  OwnChanges changed_here_{};
};

}  // namespace cairn
