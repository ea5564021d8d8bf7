// Site is one end of a mirror: a session with a cluster, and a directory there (docs/decisions/046-mirror.md).
//
// Event-loop thread only. Await close() before destroying it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/namespace/mirror_phase.h"
#include "common/runtime/task_group.h"
#include "fs/client/file_system.h"

namespace cairn::mirror {

struct SiteOptions {
  ClientOptions client;  // the masters, host and program
  ClusterId cluster;     // 0: any
  InodeId directory;     // 0: the one at `path`
  std::string path;      // in the cluster. With `directory`: where that must still be; empty: anywhere
  uint32_t uid = 0;      // for the events

  std::string as_argument = {};  // how commands in messages name it, quoted; empty: by `path`
  // Called for each path that loses settings because a round puts another directory there. May be empty.
  std::function<void(const ReplacedDirectory&)> replaced = {};
};

// The masters' answer about the directory, with all its states.
struct SiteInfo : MirrorInfoReply {
  // These return null if there is none.
  const MirrorState* with_epoch(uint64_t epoch) const;
  const MirrorState* with_id(const StateId& id) const;  // the newest one
  const MirrorState* base() const { return mirror ? with_epoch(mirror->base) : nullptr; }
  const MirrorPin* pin_of(const std::string& peer) const;
  // kNotFound, with advice.
  Result<MirrorState> with_name(const std::string& snapshot) const;

  MirrorPhase phase() const { return phase_of(mirror); }

  uint64_t age_ms(const MirrorState& state) const;
  // The live inode of one in a snapshot.
  InodeId live(InodeId in_snapshot) const;
};

using SettingsByPath = std::map<std::string, DirectorySettings>;

class Site {
 public:
  enum class Role : uint8_t { kReader, kReceiver };  // a receiver can change only the mirror that it has taken
  // When `stopper` is asked to stop, long operations end with kCancelled.
  static Task<Result<std::unique_ptr<Site>>> open(World& world, SiteOptions options, Role role, TaskGroup& stopper);
  Site(World& world, SiteOptions options, TaskGroup& stopper, std::unique_ptr<FileSystem> fs);
  // Drops changes that cannot be made durable within a few seconds.
  Task<void> close();

  World& world() const { return world_; }
  FileSystem& fs() const { return *fs_; }
  InodeId directory() const { return options_.directory; }
  // With the directory and its path, so that another Site can find out if it was replaced. After close(), also with
  // the masters that have joined meanwhile.
  const SiteOptions& options() const { return options_; }
  std::string as_argument() const;
  // `cairn mirror VERB` for this directory, in quotes, for a message. `rest` must be quoted for a shell.
  std::string command(const std::string& verb, const std::string& rest = {}) const;
  // Likewise. Without a state, it empties the mirror.
  std::string revert_command(const MirrorState* state) const;
  Result<void> check_not_stopped() const;
  Task<Result<void>> sleep_for(Duration time) { return stopper_.sleep_for(time); }

  // kStale if the directory has been moved or removed.
  Task<Result<SiteInfo>> info();
  // The present settings of the directory and below it, by the paths in its snapshot of this epoch.
  Task<Result<SettingsByPath>> settings(uint64_t epoch);
  // Calls SiteOptions::replaced for the changes since the snapshot of this epoch.
  Task<Result<void>> report_replaced(uint64_t epoch);
  // These two are about any directory.
  Task<Result<TreeInfoReply>> tree_info(InodeId directory, TreeInfoRequest request);
  Task<Result<std::vector<SnapshotInfo>>> snapshots(InodeId directory);
  Task<Result<void>> apply(MirrorOp op);
  Task<Result<void>> delete_snapshot(std::string name);
  Task<Result<SnapshotChangesReply>> changes(SnapshotChangesRequest request);

 private:
  Task<Result<void>> find_directory();
  template <class Reply>
  Task<Result<Reply>> ask(uint16_t method, std::string message, InodeId directory = {});  // 0: its own

  World& world_;
  SiteOptions options_;
  TaskGroup& stopper_;
  std::unique_ptr<KernelCaches> no_kernel_;
  std::unique_ptr<FileSystem> fs_;
};

// Whether Site::open() has failed because the directory is gone, so that trying again cannot help.
bool is_directory_gone(const Error& error);
// The name for a snapshot that is taken now, such as "mirror-2026-12-25T18-00-00Z".
std::string timed_name(const std::string& stem, int64_t now);
// Only the end of a text that is too long for the masters.
std::string shortened(std::string text);

}  // namespace cairn::mirror
