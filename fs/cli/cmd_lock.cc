// cairn lock list|break, cairn why: locks, leases and running changes of a file.
#include <fmt/core.h>
#include <map>
#include <memory>
#include <string>

#include <boost/json.hpp>

#include "fs/admin/files/locks.h"
#include "fs/admin/files/mounted_file.h"
#include "fs/admin/json/locks_json.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"
#include "fs/cli/run_with_masters.h"

namespace cairn {

namespace {

struct LockArguments {
  std::string path, masters;
  bool json = false;
};

// Other attributes could make stat(2) wait for the lock or lease that the command is to show.
constexpr FindOptions kNumberOnly{.cached = true};
// A symbolic link has no locks. /proc/PID/fd/N also leads to a removed file.
constexpr FindOptions kLockedFile{.follow = true, .cached = true};

std::string range_of(const FileLock& lock) {
  if (lock.start == 0 && lock.end == kLockRangeEnd) return "all";
  return std::to_string(lock.start) + "-" + (lock.end == kLockRangeEnd ? "end" : std::to_string(lock.end));
}

void print(const std::vector<LockInfo>& locks, const SessionNames& sessions,
           const std::vector<LockedFile>& files = {}) {
  TextTable table({"INODE", "KIND", "MODE", "BYTES", "STATE", "MOUNT", "PID", "PROGRAM", files.empty() ? "" : "PATH"});
  for (const LockInfo& info : locks) {
    const FileLock& lock = info.lock;
    table.add({std::to_string(info.inode.value), lock_kind_name(lock.kind),
               lock.mode == LockMode::kExclusive ? "exclusive" : "shared", range_of(lock),
               info.waits ? in_colour("waits", Colour::kWarning) : "held", sessions.words(lock.session),
               std::to_string(lock.pid), lock.program.empty() ? "?" : lock.program, locked_path(files, info.inode)});
  }
  table.print();
}

// ---------------------------------------------------------------- lock list, lock break

Task<int> show_locks(RealWorld& world, Cluster cluster, InodeId inode, LockArguments arguments) {
  Result<ListLocksReply> reply = co_await list_locks(world, std::move(cluster), inode);
  if (!reply) co_return complain("lock list " + arguments.path, reply.error());
  SessionNames sessions(reply->sessions);
  if (arguments.json) {
    print_json(locks_json(*reply));
  } else if (reply->locks.empty()) {
    print_line("no locks{}", inode ? "" : " known to the masters (a mount with an exclusive lease keeps its own)");
  } else {
    print(reply->locks, sessions, reply->files);
    if (reply->more) print_line("... and more");
  }
  co_return kExitOk;
}

Task<int> break_all(RealWorld& world, MountedFile file, LockArguments arguments) {
  Result<BreakLocksReply> reply = co_await break_locks(world, std::move(file));
  if (!reply) co_return complain("lock break " + arguments.path, reply.error());
  SessionNames sessions(reply->sessions);
  if (arguments.json) {
    boost::json::object out;
    out["broken"] = locks_json(reply->locks, sessions);
    print_json(std::move(out));
  } else if (reply->locks.empty()) {
    print_line("no locks");
  } else {
    print_line("broken:");
    print(reply->locks, sessions);
  }
  co_return kExitOk;
}

int lock_list(const LockArguments& arguments) {
  if (!arguments.path.empty()) {
    Result<MountedFile> file = find_file(arguments.path, arguments.masters, kLockedFile);
    if (!file) return complain("lock list", file.error());
    return run_on_loop(show_locks, file->cluster, file->inode, arguments);
  }
  return run_with_masters("lock list", arguments.masters, show_locks, InodeId{}, arguments);
}

int lock_break(const LockArguments& arguments) {
  Result<MountedFile> file = find_file(arguments.path, arguments.masters, kLockedFile);
  if (!file) return complain("lock break", file.error());
  return run_on_loop(break_all, *file, arguments);
}

// ---------------------------------------------------------------- why

const char* change_words(RecallKind kind) {
  switch (kind) {
    case RecallKind::kName:
      return "a name in it";
    case RecallKind::kAttributes:
      return "its attributes";
    case RecallKind::kExclusive:
      return "opening it for writing";
    default:
      return "its content";
  }
}

const char* change_name(RecallKind kind) {
  switch (kind) {
    case RecallKind::kName:
      return "name";
    case RecallKind::kAttributes:
      return "attributes";
    case RecallKind::kExclusive:
      return "writer";
    default:
      return "content";
  }
}

boost::json::object json_of(const std::string& path, const WhyReply& why) {
  SessionNames sessions(why.sessions);
  boost::json::array leases, changes, open, writing;
  for (const LeaseInfo& lease : why.leases) {
    boost::json::object one = sessions.json(lease.session);
    one["lease"] = lease.exclusive ? "exclusive" : "shared";
    one["recalled"] = lease.recalled;
    one["recalled_ms"] = lease.recalled_ms;
    leases.push_back(std::move(one));
  }
  for (const ChangeInfo& change : why.changes) {
    boost::json::object one = sessions.json(change.session);
    one["changes"] = change_name(change.kind);
    one["name"] = change.name;
    one["unanswered"] = change.unanswered;
    changes.push_back(std::move(one));
  }
  for (SessionId session : why.open)
    open.push_back(sessions.json(session));
  for (ChunkId chunk : why.writing)
    writing.push_back(boost::json::value(to_string(chunk)));
  return {{"path", path},
          {"inode", why.attributes.inode.value},
          {"leases", std::move(leases)},
          {"changes", std::move(changes)},
          {"locks", locks_json(why.locks, sessions)},
          {"locks_are_local", why.locks_are_local},
          {"open", std::move(open)},
          {"chunks_open_for_writing", std::move(writing)}};
}

void print(const std::string& path, const WhyReply& why) {
  SessionNames sessions(why.sessions);
  print_line("{}: inode {}", path, why.attributes.inode);
  for (const LeaseInfo& lease : why.leases) {
    Text asked;
    if (lease.recalled)
      asked = in_colour(fmt::format("; recalled {} ago, no answer yet", human_duration_ms(lease.recalled_ms)),
                        Colour::kWarning);
    print_line("  {} lease: {}{}", lease.exclusive ? "exclusive" : "shared", sessions.words(lease.session), asked);
  }
  for (const ChangeInfo& change : why.changes) {
    std::string name = change.kind == RecallKind::kName ? " (" + change.name + ")" : "";
    print_line("  changing: {}: {}{}; waiting for {} mounts", sessions.words(change.session), change_words(change.kind),
               name, change.unanswered);
  }
  for (SessionId session : why.open)
    print_line("  open: {}", sessions.words(session));
  if (!why.writing.empty()) print_line("  {} chunks are open for writing", why.writing.size());
  if (why.locks_are_local) print_line("  the mount with the exclusive lease may have further locks");
  if (!why.locks.empty()) print(why.locks, sessions);
  bool nothing = why.leases.empty() && why.changes.empty() && why.open.empty() && why.writing.empty();
  if (nothing && why.locks.empty()) print_line("  no leases, locks or running changes");
}

Task<int> explain(RealWorld& world, MountedFile file, LockArguments arguments) {
  Result<WhyReply> reply = co_await explain_waits(world, std::move(file));
  if (!reply) co_return complain("why " + arguments.path, reply.error());
  if (arguments.json) {
    print_json(json_of(arguments.path, *reply));
  } else {
    print(arguments.path, *reply);
  }
  co_return kExitOk;
}

int why(const LockArguments& arguments) {
  Result<MountedFile> file = find_file(arguments.path, arguments.masters, kNumberOnly);
  if (!file) return complain("why", file.error());
  return run_on_loop(explain, *file, arguments);
}

void add_lock_options(CLI::App& command, Action& action, int (*run)(const LockArguments&), const std::string& path_help,
                      bool needs_path) {
  auto arguments = std::make_shared<LockArguments>();
  command.add_option("path", arguments->path, path_help)->required(needs_path);
  command.add_option("--master", arguments->masters, "Addresses of the masters (default: those of the mount)");
  command.add_flag("--json", arguments->json, "Print JSON");
  set_action(command, action, [=] { return run(*arguments); });
}

}  // namespace

void add_lock_commands(CLI::App& app, Action& action) {
  CLI::App* lock = app.add_subcommand("lock", "Show or break file locks of all mounts");
  lock->require_subcommand(1);
  CLI::App* list = lock->add_subcommand("list", "List locks and the programs that wait for them");
  add_lock_options(*list, action, lock_list, "A file on a Cairn mount (default: all locks known to the masters)",
                   false);
  CLI::App* away =
      lock->add_subcommand("break", "Break all locks of a file; programs that held them get an error (EIO)");
  add_lock_options(*away, action, lock_break, "A file on a Cairn mount", true);
  CLI::App* reason = app.add_subcommand("why", "Show why access to a file waits: leases, locks, and running changes");
  add_lock_options(*reason, action, why, "A file or directory on a Cairn mount", true);
}

}  // namespace cairn
