#include "fs/fuse/activity/mount_activity.h"

#include <algorithm>
#include <utility>

#include "common/proto/codec.h"
#include "common/proto/methods.h"
#include "fs/fuse/operation_name.h"
#include "fs/fuse/tree_ioctl.h"

namespace cairn {

namespace {

constexpr Duration kActivityPeriod = 1s;
constexpr size_t kSlowestReported = 5;

// The metrics count these as "other".
const char* name_of_call(uint32_t opcode) {
  switch (opcode) {
    case FUSE_FALLOCATE:
      return "fallocate";
    case FUSE_COPY_FILE_RANGE:
      return "copy_file_range";
    case FUSE_LSEEK:
      return "lseek";
    case FUSE_IOCTL:
      return "ioctl";
    default:
      return operation_name(opcode);
  }
}

// Drops the lightest rows if long names make the answer too large for an ioctl.
std::string encode_to_fit(ActivityReply reply) {
  Activity& activity = reply.activity;
  for (;;) {
    std::string bytes = encode(reply);
    if (bytes.size() <= sizeof(TreeIoctl::bytes)) return bytes;
    for (std::vector<LoadRow>* rows : {&activity.directories, &activity.files})
      rows->resize(rows->size() * 3 / 4);
    activity.slowest.resize(activity.slowest.size() / 2);
  }
}

}  // namespace

MountActivity::MountActivity(FileSystem& file_system, KernelInodes& inodes, CallerInfo::About about, TaskGroup& tasks,
                             std::string root_path)
    : file_system_(file_system),
      inodes_(inodes),
      tasks_(tasks),
      root_path_(std::move(root_path)),
      programs_(std::move(about)),
      tallies_(inodes, programs_),
      readers_(programs_, slow_) {}

void MountActivity::refresh(TimePoint now) {
  refresh_at_ = now + kActivityPeriod;
  tallies_.expire(now);
  readers_.expire(now);
  slow_.advance(now);
  recorded_from_ = std::min(slow_.threshold(), readers_.threshold());
  noted_from_ = tallies_.empty() ? recorded_from_ : Duration::zero();
}

Duration MountActivity::time_queued(const LockWait& wait, TimePoint now) {
  return wait.queued ? wait.queued->until.value_or(now) - wait.queued->from : Duration::zero();
}

// Causes cannot explain the wait for a lock: a signal ends it from another task, and waiters wake each other.
std::vector<Wait> MountActivity::explain(const Call& call, Duration took, TimePoint now) const {
  const Causes& causes = tasks_.executor().causes();
  if (!call.lock_wait || !call.lock_wait->queued) return causes.explain(now - took, now);
  const LockWait::Queued& queued = *call.lock_wait->queued;
  std::vector<Wait> waits = causes.explain(queued.until.value_or(now), now);
  add_wait(waits, {.kind = WaitKind::kLock, .time_us = to_microseconds(time_queued(*call.lock_wait, now))});
  for (const Wait& wait : queued.before)
    add_wait(waits, wait);
  keep_longest(waits);
  return waits;
}

void MountActivity::note(const Call& call, const Load& load, Duration took, TimePoint now, int error) {
  if (now >= refresh_at_) refresh(now);
  if (error == kProofAccepted) return;  // a part of a command's ioctl
  if (!tallies_.empty()) tallies_.add(call.thread, call.inode, load, now);
  if (took >= recorded_from_) record(call, load, took, now, error);
}

void MountActivity::record(const Call& call, const Load& load, Duration took, TimePoint now, int error) {
  const ProgramRef program = programs_.of(call.thread, now);
  const bool traced = readers_.offer(*program, took, error, now);
  const bool slow = took >= slow_.threshold();
  if (!traced && !slow) return;
  PlacedCall placed{.record = {.began = tasks_.clock().wall().ns - took.count(),
                               .duration_us = to_microseconds(took),
                               .uid = program->uid,
                               .process = program->process,
                               .program = program->name,
                               .call = name_of_call(call.opcode),
                               .error = static_cast<uint16_t>(error),
                               .bytes = static_cast<uint32_t>(load.read_bytes + load.written_bytes),
                               .waits = explain(call, took, now)},
                    .place = place_of_call(inodes_, call.inode, call.name ? call.name : "")};
  if (traced) readers_.add(placed);
  if (!slow) return;
  slow_.add(std::move(placed));
  refresh(now);
}

bool MountActivity::answers(uint16_t method) {
  return method == Method<ActivityRequest>::kId || method == Method<TraceRequest>::kId;
}

Result<std::string> MountActivity::answer(uint16_t method, const std::string& message, InodeId directory,
                                          const User& user, uint32_t thread) {
  const Viewer viewer{.uid = user.admin ? std::nullopt : std::optional(user.uid),
                      .directory = place_of_call(inodes_, directory).path,
                      .shown_as = "."};
  if (method == Method<ActivityRequest>::kId) {
    Result<ActivityReply> reply = activity_for(viewer);
    if (!reply) return reply.error();
    reply->own_only = !user.admin;
    return encode_to_fit(std::move(*reply));
  }
  const Result<TraceRequest> request = decode<TraceRequest>(message);
  if (!request) return request.error();
  const TimePoint now = tasks_.clock().now();
  refresh(now);
  Result<TraceReply> reply = readers_.read(viewer, programs_.of(thread, now)->process, *request, now);
  refresh(now);
  if (!reply) return reply.error();
  reply->own_only = !user.admin;
  return encode(*reply);
}

Result<ActivityReply> MountActivity::activity_for(const Viewer& viewer) {
  const TimePoint now = tasks_.clock().now();
  refresh(now);
  Result<ActivityReply> reply = tallies_.take(viewer, now);
  refresh(now);
  if (reply) reply->activity.slowest = slow_.seen_by(viewer, kSlowestReported);
  return reply;
}

Load MountActivity::load() {
  const TimePoint now = tasks_.clock().now();
  refresh(now);
  return rate_.update(sum_, to_microseconds(now.time_since_epoch()) / 1000);
}

void MountActivity::watched() {
  if (!std::exchange(reporting_, true)) tasks_.spawn(report_while_watched());
}

Task<void> MountActivity::report_while_watched() {
  const Viewer leader{.uid = std::nullopt, .directory = "", .shown_as = root_path_};
  for (bool wanted = activity_for(leader).has_value(); wanted;) {
    const Result<void> slept = co_await tasks_.sleep_for(kActivityPeriod);
    if (!slept) break;
    Result<ActivityReply> reply = activity_for(leader);
    if (!reply) break;
    wanted = co_await file_system_.report_activity(std::move(reply->activity));
  }
  reporting_ = false;
}

}  // namespace cairn
