#include "fs/cli/cmd_snapshot_locks.h"

#include <filesystem>
#include <memory>
#include <unistd.h>
#include <utility>

#include "fs/admin/files/mounted_file.h"
#include "fs/admin/json/trees_json.h"
#include "fs/admin/run_on_loop.h"
#include "fs/admin/trees/snapshot_locks.h"
#include "fs/admin/trees/snapshot_restore.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"
#include "fs/cli/time_options.h"
#include "fs/cli/typed_values.h"

namespace cairn {
namespace {

struct SnapshotLockArguments {
  std::string path, masters;
  uint64_t lock_ms = 0;
  std::optional<int64_t> since;
};

Result<uint64_t> parse_lock_ms(const std::string& text) {
  Result<uint64_t> ms = parse_typed_duration_ms(text);
  if (!ms || *ms > 0) return ms;
  return Error(ErrorCode::kInvalid, "a lock cannot be shortened: see 'cairn snapshot unlock'");
}

Result<void> run_snapshot_lock(const SnapshotLockArguments& arguments) {
  const Result<SnapshotPath> place = find_snapshot_path(arguments.path);
  if (!place) return place.error();
  if (!place->below.empty()) return Error(ErrorCode::kInvalid, "only a whole snapshot can be locked");
  const Result<MountedDirectory> directory = MountedDirectory::open(place->directory, show_progress);
  const Result<uint64_t> left =
      directory ? lock_snapshot(*directory, place->name, arguments.lock_ms) : directory.error();
  if (!left) return left.error();
  print_line("{}: locked until {}", arguments.path, lock_end_text(*left));
  if (::isatty(STDOUT_FILENO) == 0) report_lock(arguments.path, left);  // a terminal would show it twice
  return {};
}

// Sets `inode` if the directory is on a mount.
Result<Cluster> cluster_for_locks(const std::string& directory, const std::string& given, InodeId& inode) {
  Result<MountedFile> file = directory.empty() ? ErrorCode::kNotFound : find_file(directory, given, {.follow = true});
  if (file) inode = file->inode;
  if (file) return std::move(file->cluster);
  if (!file.failed_with(ErrorCode::kNotFound)) return file.error();
  Result<std::vector<Address>> masters = find_masters(given);
  if (!masters) return masters.error();
  return Cluster(std::move(*masters));
}

Result<void> run_snapshot_unlock(const SnapshotLockArguments& arguments) {
  UnlockWish wish{.since = arguments.since};
  std::filesystem::path directory = without_trailing_slashes(arguments.path);
  if (!arguments.since) {
    std::error_code ignored;
    if (!directory.has_parent_path()) directory = std::filesystem::absolute(directory, ignored);
    if (directory.parent_path().filename() != ".snapshots")
      return Error(ErrorCode::kInvalid, "give the path DIRECTORY/.snapshots/NAME, or --since TIME");
    wish.name = directory.filename();
    directory = directory.parent_path().has_parent_path() ? directory.parent_path().parent_path() : ".";
  }
  const Result<Cluster> cluster = cluster_for_locks(directory, arguments.masters, wish.inode);
  if (!cluster) return cluster.error();
  wish.directory = without_trailing_slashes(("/" / directory).lexically_normal());
  const Result<UnlockSnapshotsReply> done = run_on_loop(unlock_snapshots, *cluster, wish);
  if (!done) return done.error();
  if (!arguments.since) print_line("{}: unlocked", arguments.path);
  if (arguments.since) print_line("snapshots that have lost a lock: {}", done->unlocked);
  if (done->directories > 0)
    print_line(
        "schedules and rules of mirrors that had been changed since then, and have ended: {}\n"
        "set your own again: the leader's log has each as master.schedule_ended",
        done->directories);
  return {};
}

}  // namespace

void report_lock(const std::string& path, const Result<uint64_t>& left_ms) {
  if (!left_ms) {
    complain(path + ": cannot read the end of its lock", left_ms.error());
  } else {
    complain(path + (*left_ms == 0 ? ": its lock has already ended" : ": locked until " + lock_end_text(*left_ms)));
  }
}

int show_locked_snapshots(const std::string& path, const std::string& masters, bool json) {
  InodeId inode;
  const Result<Cluster> cluster = cluster_for_locks(path, masters, inode);
  const Result<std::vector<LockedSnapshot>> all =
      cluster ? run_on_loop(list_locked_snapshots, *cluster) : cluster.error();
  if (!all) return complain("snapshot list", all.error());
  TextTable table({"CREATED", "LOCKED UNTIL", "KEEPS", "PATH IN THE CLUSTER"});
  boost::json::array snapshots;
  for (const LockedSnapshot& one : *all) {
    const std::filesystem::path whole = std::filesystem::path(one.path) / ".snapshots" / one.snapshot.name;
    table.add({local_time_text(one.snapshot.created), lock_end_text(one.snapshot.locked_ms),
               human_bytes(one.snapshot.kept_bytes), whole.string()});
    snapshots.emplace_back(snapshot_json(one.snapshot)).as_object()["path"] = one.path;
  }
  if (json) {
    print_json({{"snapshots", std::move(snapshots)}});
  } else if (all->empty()) {
    print_line("the cluster has no locked snapshots");
  } else {
    table.print();
  }
  return kExitOk;
}

void add_snapshot_lock_commands(CLI::App& snapshot, Action& action) {
  auto arguments = std::make_shared<SnapshotLockArguments>();
  const auto add = [&](const std::string& name, const std::string& help, auto run) {
    CLI::App* command = snapshot.add_subcommand(name, help);
    set_action(*command, action, [=] {
      const Result<void> done = run(*arguments);
      if (!done && arguments->path.empty()) return complain("snapshot " + name, done.error());
      return done ? kExitOk : complain_about("snapshot " + name, arguments->path, done.error());
    });
    return command;
  };
  CLI::App* lock = add("lock", "Forbid the deletion of a snapshot for some time", run_snapshot_lock);
  lock->add_option("snapshot", arguments->path, "DIRECTORY/.snapshots/NAME")->required();
  add_typed_option(*lock, "time", arguments->lock_ms, parse_lock_ms, "DURATION", "From now; a longer lock stays")
      ->required();
  lock->footer("Examples:\n  cairn snapshot lock /mnt/cairn/db/.snapshots/monday 30d");

  CLI::App* unlock = add("unlock", "End locks early; only as root on a master's machine", run_snapshot_unlock);
  unlock->add_option("path", arguments->path,
                     "DIRECTORY/.snapshots/NAME, or with --since a directory; on a mount, or from the cluster's root");
  add_typed_option(*unlock, "--since", arguments->since, parse_past_time_ns, "TIME",
                   "End all locks that have begun since then, and all schedules that were changed since then");
  add_masters_option(*unlock, arguments->masters);
  unlock->footer(
      "Examples:\n"
      "  cairn snapshot unlock /db/.snapshots/monday\n"
      "  cairn snapshot unlock --since 2026-12-25T17:30:00Z   # after an attack; Z means UTC");
}

}  // namespace cairn
