#include "fs/csi/controller/reaper.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <thread>
#include <unistd.h>
#include <utility>

#include "common/base/log.h"
#include "common/runtime/backoff.h"
#include "fs/admin/trees/purge.h"

namespace cairn::csi_driver {
namespace {

// After a pass that has left work, the pause doubles from the first value to the second.
constexpr Backoff kReapPauses(1s, 60s);
constexpr std::chrono::minutes kReapIdle(10);

// Returns whether it has succeeded. Waiting for a clone or another call is no reason for a warning.
bool note_outcome(const std::string& what, const Result<void>& done) {
  if (done) return true;
  const bool waits = done.code() == ErrorCode::kBusy || done.code() == ErrorCode::kAgain;
  log_at(waits ? LogLevel::kInfo : LogLevel::kWarning, "csi.not_freed_yet", "name={} error={}", cairn::quoted(what),
         cairn::quoted(done.error().message()));
  return false;
}

Result<std::vector<std::string>> names_below(const Layout& layout, const std::string& relative) {
  const Result<MountedDirectory> directory = layout.open(relative);
  if (directory) return names_in(directory->descriptor(), layout.path_of(relative));
  const bool absent = directory.code() == ErrorCode::kNotFound || directory.code() == ErrorCode::kNotDirectory;
  if (absent) return std::vector<std::string>();
  return directory.error();
}

bool is_temporary(const std::string& name) {
  return name.starts_with(kNewPrefix) && name.size() == kNewPrefix.size() + 16 &&
         name.find_first_not_of("0123456789abcdef", kNewPrefix.size()) == std::string::npos;
}

}  // namespace

void Reaper::start() {
  std::thread([this] { run(); }).detach();
}

void Reaper::wake() {
  const std::lock_guard guard(mutex_);
  has_news_ = true;
  woken_.notify_one();
}

void Reaper::run() {
  Backoff pauses = kReapPauses;
  for (bool thorough = true;;) {
    const bool snapshots_done = reap_snapshots(thorough);
    const bool done = reap_tenants() && snapshots_done;
    std::unique_lock guard(mutex_);
    const bool news =
        woken_.wait_for(guard, done ? kReapIdle : pauses.next(), [this] { return std::exchange(has_news_, false); });
    thorough = done && !news;
    if (done || news) pauses.reset();
  }
}

bool Reaper::reap_snapshots(bool thorough) {
  const Result<std::vector<std::string>> names = snapshots_.names();
  if (!names) return note_outcome(kSnapshotIndexName, names.error());
  bool done = true;
  for (const std::string& name : *names) {
    if (!thorough && (!name.starts_with(kDeletedPrefix) || locked_.contains(name))) continue;
    if (!name.starts_with(kDeletedPrefix) && !is_plain(name)) continue;
    const Result<void> reaped = snapshots_.reap(name);
    if (!reaped.failed_with(ErrorCode::kPermission)) {
      locked_.erase(name);
      done = note_outcome(name, reaped) && done;
    } else if (locked_.insert(name).second) {
      log_info("csi.not_freed_yet", "name={} error={}", cairn::quoted(name), cairn::quoted(reaped.error().message()));
    }
  }
  return done;
}

bool Reaper::reap_tenants() {
  const Result<std::vector<std::string>> tenants = names_below(layout_, "");
  if (!tenants) return note_outcome(layout_.path_of(""), tenants.error());
  bool done = true;
  for (const std::string& tenant : *tenants) {
    const Result<std::vector<std::string>> names =
        is_plain(tenant) ? names_below(layout_, tenant) : std::vector<std::string>();
    if (!names) done = note_outcome(tenant, names.error());
    for (const std::string& name : names.value_or(std::vector<std::string>())) {
      if (name.starts_with(kDeletedPrefix) || is_temporary(name))
        done = note_outcome(tenant + '/' + name, reap_volume(tenant, name)) && done;
    }
  }
  return done;
}

// Only a directory whose name has its own inode is a deleted volume. A temporary one first gets that name: if another
// controller is still building it, only one of the two renames succeeds. The empty directory stays while it has
// snapshots.
Result<void> Reaper::reap_volume(const std::string& tenant, const std::string& name) {
  const Result<OperationLocks::Lock> lock = locks_.take({tenant + '/' + name}, std::chrono::seconds(0));
  if (!lock) return {};  // it is being built, and a failure wakes this thread
  const Result<MountedDirectory> directory = layout_.open(tenant + '/' + name);
  const Result<uint64_t> inode = directory ? inode_of(*directory) : directory.error();
  if (inode.failed_with(ErrorCode::kNotFound) || inode.failed_with(ErrorCode::kNotDirectory)) return {};
  if (!inode) return inode.error();
  if (is_temporary(name)) {
    const Result<MountedDirectory> parent = layout_.open(tenant);
    Result<void> renamed = parent ? rename_durably(*parent, name, deleted_name(*inode)) : parent.error();
    if (!renamed) return renamed;
  } else if (name != deleted_name(*inode)) {
    return {};
  }
  const std::string relative = tenant + '/' + deleted_name(*inode), path = layout_.path_of(relative);
  const Result<std::vector<std::string>> names = names_in(directory->descriptor(), path);
  if (!names) return names.error();
  if (!names->empty()) {
    if (Result<void> purged = purge_below(path, nullptr); !purged) return purged;
  }
  if (::rmdir(path.c_str()) != 0) return errno == EBUSY ? Result<void>() : errno_error(path);
  log_info("csi.freed", "name={}", cairn::quoted(relative));
  return {};
}

}  // namespace cairn::csi_driver
