#include "fs/fuse/activity/trace_readers.h"

#include <algorithm>

#include "common/base/units.h"
#include "common/runtime/causes.h"
#include "fs/fuse/tree_ioctl.h"

namespace cairn {

namespace {

// For administrators, and as many for all other users together.
constexpr ptrdiff_t kReadersMax = 8;
constexpr size_t kQueuedBytesMax = 4 * kMiB;  // of each reader: about 16,000 calls
constexpr Duration kReaderLasts = 30s;
constexpr size_t kTraceAnswerBytesMax = sizeof(TreeIoctl::bytes) - 256;

// At least its encoded size.
size_t bytes_of_call(const CallRecord& call) {
  size_t bytes = 160 + call.program.size() + call.call.size() + call.path.size();
  for (const Wait& wait : call.waits)
    bytes += 64 + wait.server.size() + wait.object.size();
  return bytes;
}

}  // namespace

void TraceReaders::Reader::push(CallRecord call) {
  bytes += bytes_of_call(call);
  calls.push_back(std::move(call));
}

Duration TraceReaders::threshold() const {
  Duration least = Duration::max();
  for (const auto& [key, reader] : readers_) {
    const uint64_t us = std::min<uint64_t>(reader.filter.slow_us, UINT32_MAX);
    if (!reader.filter.past) least = std::min<Duration>(least, std::chrono::microseconds(us));
  }
  return least;
}

bool TraceReaders::matches(const Reader& reader, const Program& program, Duration took, int error, TimePoint now) {
  const TraceRequest& filter = reader.filter;
  if (to_microseconds(took) < filter.slow_us || (filter.errors_only && error == 0)) return false;
  if (filter.process != 0 && filter.process != program.process) return false;
  return !filter.own_family || programs_.descends_from(program, reader.process, now);
}

bool TraceReaders::offer(const Program& program, Duration took, int error, TimePoint now) {
  bool wanted = false;
  for (auto& [key, reader] : readers_) {
    const Viewer& viewer = key.first;
    reader.wants_offered =
        !reader.filter.past && viewer.sees_user(program.uid) && matches(reader, program, took, error, now);
    // Only the path shows whether the other readers lose this call.
    if (reader.wants_offered && reader.bytes >= kQueuedBytesMax && viewer.directory.empty()) {
      ++reader.lost;
      reader.wants_offered = false;
    }
    wanted = wanted || reader.wants_offered;
  }
  return wanted;
}

void TraceReaders::add(const PlacedCall& call) {
  for (auto& [key, reader] : readers_) {
    // A file without a name (O_TMPFILE, or deleted) is in no directory, but its calls delay the traced command.
    const bool own_unplaced = reader.filter.own_family && !call.place.path.empty() && call.place.path.front() != '/';
    if (!reader.wants_offered || !(own_unplaced || call.is_seen_by(key.first))) continue;
    if (reader.bytes < kQueuedBytesMax) {
      reader.push(call.shown_to(key.first));
    } else {
      ++reader.lost;
    }
  }
}

Result<TraceReply> TraceReaders::read(const Viewer& viewer, uint32_t process, const TraceRequest& request,
                                      TimePoint now) {
  // The directory may have been renamed since the first request.
  const auto is_own = [&](const auto& entry) {
    return entry.first.second == request.reader && entry.first.first.uid == viewer.uid;
  };
  auto found = std::ranges::find_if(readers_, is_own);
  TraceReply reply{.began = found == readers_.end()};
  if (request.end) {
    if (!reply.began) readers_.erase(found);
    return reply;
  }
  if (reply.began) {
    const auto is_alike = [&](const auto& other) {
      return other.first.first.uid.has_value() == viewer.uid.has_value();
    };
    if (std::ranges::count_if(readers_, is_alike) >= kReadersMax)
      return Error(ErrorCode::kBusy, "too many commands trace this mount: end one");
    if (request.own_family && process == 0)
      return Error(ErrorCode::kPermission, "the mount runs in another container, and cannot see this process");
    found = readers_.try_emplace({viewer, request.reader}).first;
    found->second.filter = request;
    found->second.process = process;
    for (CallRecord& call : request.past ? slow_.seen_by(viewer, SIZE_MAX) : std::vector<CallRecord>()) {
      const bool fits = call.duration_us >= request.slow_us && (!request.errors_only || call.error != 0);
      if (fits && (request.process == 0 || request.process == call.process)) found->second.push(std::move(call));
    }
  }
  Reader& reader = found->second;
  reader.asked = now;
  for (size_t room = kTraceAnswerBytesMax; !reader.calls.empty(); reader.calls.pop_front()) {
    const size_t bytes = bytes_of_call(reader.calls.front());
    if (bytes > room) break;
    room -= bytes;
    reader.bytes -= bytes;
    reply.calls.push_back(std::move(reader.calls.front()));
  }
  reply.more = !reader.calls.empty();
  reply.lost = std::exchange(reader.lost, 0);
  return reply;
}

void TraceReaders::expire(TimePoint now) {
  std::erase_if(readers_, [now](const auto& entry) { return now >= entry.second.asked + kReaderLasts; });
}

}  // namespace cairn
