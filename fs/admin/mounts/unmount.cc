#include "fs/admin/mounts/unmount.h"

#include <algorithm>
#include <csignal>
#include <fmt/format.h>
#include <memory>
#include <poll.h>
#include <pwd.h>
#include <sys/mount.h>
#include <unistd.h>

#include "common/base/error_words.h"
#include "common/http/http_client.h"
#include "common/runtime/boot_clock.h"
#include "common/runtime/posix_disk.h"
#include "common/runtime/task_group.h"
#include "fs/admin/mounts/mount_copies.h"
#include "fs/admin/mounts/mount_tools.h"
#include "fs/admin/run_on_loop.h"
#include "fs/mount/mount_outcome.h"

namespace cairn {

namespace {

constexpr int kSuccessorWaitMs = 5000;
constexpr Duration kUnmountWait = std::chrono::minutes(5);

// Like Error::in(), but names the code of an error without a context.
Error failure_of(const std::string& step, const Error& error) {
  return Error(error.code, step + ": " + reason_of(error));
}

Task<Result<void>> sync_mount(RealWorld& world, MountRecord record) {
  const TimePoint deadline = world.clock().now() + std::chrono::minutes(6);
  Result<HttpAnswer> answer = co_await ask_http(world, control_address(record), "/sync", deadline);
  // The process that follows a dead one has all its data.
  TaskGroup pauses(world.executor(), world.clock());
  while (!answer && !is_alive(record.process) && is_served(record) && world.clock().now() < deadline) {
    (void)co_await pauses.sleep_for(std::chrono::milliseconds(50));
    answer = co_await ask_http(world, control_address(record), "/sync", deadline);
  }
  if (!answer) co_return failure_of("sync " + record.mountpoint, answer.error());
  if (answer->status != 200) co_return Error(ErrorCode::kIo, "sync " + record.mountpoint + ": " + answer->body);
  co_return Result<void>();
}

// For a mount whose process does not belong to this user, or has died.
Error not_synced(const KernelMount& mount) {
  std::string what = "sync " + mount.mountpoint + ": not synced: ";
  if (mount.user == ::geteuid())
    return Error(ErrorCode::kUnavailable,
                 what + "the mount's process has died, or its run file is not in " + mount_run_folder());
  const passwd* user = ::getpwuid(mount.user);
  std::string name = user != nullptr ? user->pw_name : fmt::format("user {}", mount.user);
  return Error(ErrorCode::kPermission, what + "it is a mount of " + name + ", and only this user can sync it");
}

// Does nothing if no mount of this user has the device.
Result<void> sync_device(Disk& disk, uint32_t device_number) {
  for (const MountRecord& record : list_mounts(disk).value_or(std::vector<MountRecord>())) {
    if (!record.left && record.device_number == device_number) return run_on_loop(sync_mount, record);
  }
  return {};
}

// The process serves the copies until they are unmounted too.
Result<Unmounted> leave_to_copies(const MountRecord& record, const std::vector<std::string>& copies) {
  if (Result<void> synced = run_on_loop(sync_mount, record); !synced) return synced.error();
  return Unmounted{.mountpoint = record.mountpoint, .copies = copies};
}

// The kernel has unmounted it. Waits while the process writes back data.
Result<Unmounted> wait_until_ended(Disk& disk, const MountRecord& record, const std::optional<MountOutcome>& outcome,
                                   const ReportStep& report, TimePoint until = boot_time_now() + kUnmountWait) {
  constexpr int kLookEveryMs = 50, kReportEveryMs = 5000;
  const std::string what = "umount " + record.mountpoint;
  for (int waited_ms = kLookEveryMs; is_alive(record.process); waited_ms += kLookEveryMs) {
    ::poll(nullptr, 0, kLookEveryMs);
    if (waited_ms % kReportEveryMs != 0) continue;
    if (Result<void> runs = check_not_stopped(record); !runs)
      return Error(runs.code(), what + ": unmounted, but its data may not be durable: " + runs.error().context);
    const std::vector<std::string> copies = find_mount_copies(record.device_number);
    // The kernel reuses the number of a device that is gone.
    Result<MountRecord> now = find_mount(disk, record.mountpoint);
    if (!copies.empty() && now && now->process == record.process && !now->left) return leave_to_copies(record, copies);
    if (boot_time_now() >= until) {
      return Error(ErrorCode::kUnavailable,
                   fmt::format("{0}: unmounted, but the servers have not taken all data yet. Process {1} keeps it, and "
                               "writes it when they can; 'cairn sync {2}' waits for that, and 'kill {1}' discards it",
                               what, record.process.pid, record.mountpoint));
    }
    report(fmt::format("unmounted, waiting for the mount's process to finish; {} s", waited_ms / 1000));
  }
  const std::optional<std::string> left = outcome ? outcome->get() : unwritten_at_end(disk, record).value_or("");
  if (!left)
    return Error(ErrorCode::kIo, what + ": unmounted, but its data may not be durable: the mount's process has died");
  if (!left->empty()) return Error(ErrorCode::kIo, what + ": some data could not be written: " + *left);
  return Unmounted{.mountpoint = record.mountpoint};
}

void wait_briefly_for_end(const ProcessId& process) {
  constexpr int kLookEveryMs = 50, kWaitMs = 5000;
  for (int waited_ms = 0; waited_ms < kWaitMs && is_alive(process); waited_ms += kLookEveryMs)
    ::poll(nullptr, 0, kLookEveryMs);
}

// With -o inotify, the mount is busy during each replayed call. Sets errno.
bool unmount_when_idle(const std::string& target) {
  constexpr int kAttemptsWhileBusy = 200;
  for (int attempt = 1; ::umount2(target.c_str(), 0) != 0; ++attempt) {
    if (errno != EBUSY || attempt == kAttemptsWhileBusy) return false;
    ::poll(nullptr, 0, 1);
  }
  return true;
}

}  // namespace

void sync_mounts(const std::string& path, const std::function<void(const Error&)>& failed) {
  std::unique_ptr<Disk> disk = make_posix_disk();
  Result<std::vector<MountRecord>> records = list_mounts(*disk);
  if (!records) return failed(failure_of("sync", records.error()));
  std::vector<KernelMount> others = mounts_without_record(kernel_mounts(), *records);
  if (!path.empty()) {
    Result<KernelMount> on = mount_of(path);
    std::optional<MountRecord> record = on ? record_of(*on) : std::nullopt;
    if (on && !record) return failed(not_synced(*on));
    Result<MountRecord> unmounted = find_mount(*disk, path);  // it may still be writing back data
    if (!record && !unmounted) return failed(failure_of("sync " + path, unmounted.error()));
    records = std::vector<MountRecord>{record ? std::move(*record) : std::move(*unmounted)};
    others.clear();
  }
  for (const MountRecord& record : *records) {
    if (Result<void> synced = run_on_loop(sync_mount, record); !synced) failed(synced.error());
  }
  for (const KernelMount& mount : others)
    failed(not_synced(mount));
}

// While a hard mount waits for its servers, lsof waits, too.
static Error busy_mount(const std::string& target, const Result<MountRecord>& record) {
  std::string text = fmt::format("umount {0}: target is busy; 'lsof {0}' lists the open files", target);
  if (record && record->guardian.pid > 0)
    text +=
        fmt::format(". If programs wait for servers, 'kill {}' ends their calls and the mount", record->guardian.pid);
  return {ErrorCode::kBusy, std::move(text)};
}

Result<Unmounted> unmount_and_wait(const std::string& mountpoint, const ReportStep& report) {
  std::unique_ptr<Disk> disk = make_posix_disk();
  Result<MountRecord> record = find_mount(*disk, mountpoint);
  // The watchdog is replacing the process, or the new one cannot write its run file.
  for (int waited_ms = 0; record && !is_alive(record->process); waited_ms += 20) {
    ::poll(nullptr, 0, 20);
    record = find_mount(*disk, mountpoint);
    if (record && waited_ms >= kSuccessorWaitMs) record->process = record->guardian;
  }
  std::string target = record ? record->mountpoint : mountpoint;
  const std::vector<KernelMount> mounts = kernel_mounts();
  const auto place = std::ranges::find(mounts, target, &KernelMount::mountpoint);
  const bool mounted = place != mounts.end();
  if (!mounted && !record) return Error(ErrorCode::kNotFound, "umount " + mountpoint + ": not a Cairn mount");
  // A bind mount may be the last place of its filesystem.
  if (mounted && !record) {
    if (Result<void> synced = sync_device(*disk, place->device_number); !synced) return synced.error();
  }
  const std::optional<MountOutcome> outcome = record ? MountOutcome::of_process(record->process.pid) : std::nullopt;
  // The kernel would wait for a stopped process, and nothing could end that wait.
  if (const Result<void> runs =
          mounted && record && is_gate_device(place->device_number) ? check_not_stopped(*record) : Result<void>();
      !runs)
    return failure_of("umount " + target, runs.error());
  const TimePoint until = boot_time_now() + kUnmountWait;
  if (mounted && !unmount_when_idle(target)) {
    Error error = errno_error("umount " + target);
    if (error.code == ErrorCode::kBusy) return busy_mount(target, record);
    if (error.code != ErrorCode::kPermission) return failure_of("umount " + target, error);
    Result<void> unmounted = fusermount(target, "-u");
    if (!unmounted) return failure_of("umount " + target, unmounted.error());
  }
  if (!record) return Unmounted{.mountpoint = target};
  return wait_until_ended(*disk, *record, outcome, report, until);
}

// The first SIGTERM ends a mount that has nothing to wait for, and the second one any other.
Result<Unmounted> end_without_servers(const std::string& mountpoint, const ReportStep& report) {
  std::unique_ptr<Disk> disk = make_posix_disk();
  const Result<MountRecord> record = find_mount(*disk, mountpoint);
  if (!record || !is_alive(record->process)) return unmount_and_wait(mountpoint, report);
  const std::optional<MountOutcome> outcome = MountOutcome::of_process(record->process.pid);
  for (int signals = 0; signals < 2 && is_alive(record->process); ++signals) {
    ::kill(record->process.pid, SIGTERM);
    wait_briefly_for_end(record->process);
  }
  wait_briefly_for_end(record->guardian);  // it unmounts
  return wait_until_ended(*disk, *record, outcome, report);
}

}  // namespace cairn
