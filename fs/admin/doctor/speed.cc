#include "fs/admin/doctor/speed.h"

#include <algorithm>
#include <cstdlib>
#include <fcntl.h>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <sys/statvfs.h>
#include <unistd.h>
#include <utility>

#include "common/runtime/causes.h"
#include "fs/admin/activity/call_trace.h"

namespace cairn {

namespace {

constexpr uint64_t kSpeedMiBMax = 2048;
constexpr uint64_t kSpeedSyncEveryMiB = 64;  // so that the last sync does not take longer than the test
constexpr uint64_t kSpeedFilesMax = 20'000;
constexpr size_t kSmallBytes = 4 * kKiB;
constexpr int kSpeedParts = 4;
constexpr Duration kCollectEvery = 100ms;

std::string remedy_for(WaitKind kind) {
  switch (kind) {
    case WaitKind::kDisk:
    case WaitKind::kDiskQueue:
      return "use faster or more disks; 'cairn top --view disks' shows whether one is slower than the others";
    case WaitKind::kLog:
      return "put the masters on SSDs of their own, and close to each other";
    case WaitKind::kNetwork:
      return "check the link's speed and round trip, and whether the processors of both machines are busy";
    case WaitKind::kServer:
      return "check whether the server's processor is busy; 'cairn top' shows its other users";
    case WaitKind::kMemory:
      return "the cluster takes the data more slowly than it is written";
    case WaitKind::kOther:
      return "the kernel and the mount are the limit; several programs in parallel get more";
    default:
      return "'cairn doctor' and 'cairn trace' show more";
  }
}

// Since the machine has booted; zero if unknown.
Duration busy_processor_time() {
  std::ifstream file("/proc/stat");
  std::string name;
  int64_t user = 0, nice = 0, system = 0, idle = 0, io_wait = 0, interrupts = 0, soft_interrupts = 0, stolen = 0;
  file >> name >> user >> nice >> system >> idle >> io_wait >> interrupts >> soft_interrupts >> stolen;
  return Duration(1s) / ::sysconf(_SC_CLK_TCK) * (user + nice + system + interrupts + soft_interrupts + stolen);
}

// A short transfer sets no errno.
bool is_whole(ssize_t moved, size_t bytes) {
  if (moved >= 0 && std::cmp_less(moved, bytes)) errno = EIO;
  return std::cmp_equal(moved, bytes);
}

class SpeedTest {
 public:
  SpeedTest(std::string folder, CallTrace& trace, Duration time, const ShowProgress& show, std::function<bool()> stop)
      : folder_(std::move(folder)),
        trace_(trace),
        part_time_(time / kSpeedParts),
        progress_(show),
        stop_(std::move(stop)) {}

  Result<std::vector<SpeedResult>> run() {
    Result<void> done = large_file();
    if (done) done = small_files();
    if (done) done = syncs();
    if (!done) return done.error();
    return results_;
  }

 private:
  // A file without a name does not go to the trash.
  OwnedFile open_unnamed() const {
    OwnedFile file(::open(folder_.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600));
    if (file) return file;
    const std::string path = folder_ + "/file-" + std::to_string(results_.size());
    return OwnedFile(::open(path.c_str(), O_CREAT | O_RDWR | O_CLOEXEC, 0600));
  }

  Result<void> large_file() {
    struct statvfs space{};
    const OwnedFile file = open_unnamed();
    if (!file || ::fstatvfs(file.fd(), &space) != 0) return errno_error(folder_);
    const uint64_t most = std::clamp<uint64_t>(space.f_bavail * space.f_frsize / kMiB / 4, 1, kSpeedMiBMax);
    const auto sync = [&] { return ::fdatasync(file.fd()) == 0; };
    const auto write = [&](uint64_t mib) {
      return is_whole(::pwrite(file.fd(), data_.data(), kMiB, static_cast<off_t>(mib * kMiB)), kMiB) &&
             ((mib + 1) % kSpeedSyncEveryMiB != 0 || sync());
    };
    const Result<uint64_t> written = measure("large_write", "MiB", "write", most, write, sync);
    if (!written) return written.error();
    ::posix_fadvise(file.fd(), 0, 0, POSIX_FADV_DONTNEED);
    const auto read = [&](uint64_t mib) {
      return is_whole(::pread(file.fd(), data_.data(), kMiB, static_cast<off_t>(mib * kMiB)), kMiB);
    };
    const Result<uint64_t> got = measure("large_read", "MiB", "read", *written, read);
    return got ? Result<void>() : got.error();
  }

  Result<void> small_files() {
    const auto create = [this](uint64_t number) {
      const std::string path = folder_ + "/" + std::to_string(number);
      const OwnedFile file(::open(path.c_str(), O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0600));
      return file && is_whole(::write(file.fd(), data_.data(), kSmallBytes), kSmallBytes);
    };
    const auto sync = [this] { return ::fsync(OwnedFile(::open(folder_.c_str(), O_RDONLY | O_CLOEXEC)).fd()) == 0; };
    const Result<uint64_t> made = measure("small_files", "files", "create", kSpeedFilesMax, create, sync);
    return made ? Result<void>() : made.error();
  }

  Result<void> syncs() {
    const OwnedFile file = open_unnamed();
    if (!file) return errno_error(folder_);
    const auto append = [&](uint64_t) {
      return is_whole(::write(file.fd(), data_.data(), kSmallBytes), kSmallBytes) && ::fsync(file.fd()) == 0;
    };
    const Result<uint64_t> synced = measure("fsync", "syncs", "fsync", kSpeedFilesMax, append);
    return synced ? Result<void>() : synced.error();
  }

  // Repeats `step` until the time is over, at most `most` times. Both functions set errno if they return false.
  // `call`: one that the trace must contain.
  Result<uint64_t> measure(const char* name, const char* unit, const char* call, uint64_t most,
                           const std::function<bool(uint64_t)>& step, const std::function<bool()>& finish = nullptr) {
    CallSummary summary;
    collect(summary);
    summary = {};
    const Duration busy_before = busy_processor_time();
    const TimePoint began = boot_time_now();
    uint64_t count = 0;
    for (TimePoint now = began, collected = began; count < most && now < began + part_time_; now = boot_time_now()) {
      if (stop_()) return Error(ErrorCode::kInterrupted, "interrupted");
      if (!step(count++)) return errno_error(folder_);
      if (now < collected + kCollectEvery) continue;
      collected = now;
      collect(summary);
      const Duration done = (part_time_ * static_cast<int>(results_.size())) + (now - began);
      progress_.update({.what = "measuring",
                        .done = to_microseconds(done),
                        .total = to_microseconds(part_time_ * kSpeedParts),
                        .unit = Progress::Unit::kPercent});
    }
    if (finish && !finish()) return errno_error(folder_);
    const Duration took = boot_time_now() - began;
    const Duration busy = busy_processor_time() - busy_before;
    collect(summary);
    SpeedResult result{.name = name,
                       .unit = unit,
                       .per_second = static_cast<double>(count) / std::chrono::duration<double>(took).count()};
    const bool all_calls = summary.lost == 0 && summary.by_call.contains(call);
    find_bottleneck({.calls = std::move(summary), .all_calls = all_calls, .took = took, .processor_time = busy},
                    result);
    results_.push_back(std::move(result));
    return count;
  }

  void collect(CallSummary& summary) {
    for (bool more = true; more;) {
      const TraceReply reply = trace_.next().value_or(TraceReply{.began = true});
      summary.lost += reply.began ? 1 : reply.lost;
      for (const CallRecord& call : reply.calls)
        summary.add(call);
      more = reply.more;
    }
  }

  const std::string folder_;
  CallTrace& trace_;
  const Duration part_time_;
  ProgressLine progress_;
  std::function<bool()> stop_;
  std::string data_ = std::string(kMiB, 'c');
  std::vector<SpeedResult> results_;
};

}  // namespace

std::string SpeedResult::bottleneck_text() const {
  if (!known) return "unknown";
  // This is the time that neither side accounts for.
  if (bottleneck.kind == WaitKind::kNetwork) return describe(bottleneck) + ", or a busy machine at either end";
  return bottleneck.kind == WaitKind::kOther ? "this machine's processor" : describe(bottleneck);
}

// Time without a recorded wait counts for the processor only if no call is missing, and a processor was working.
void find_bottleneck(const SpeedEvidence& evidence, SpeedResult& result) {
  const CallSummary& calls = evidence.calls;
  const uint64_t whole_us = std::max({calls.time_us, to_microseconds(evidence.took), uint64_t{1}});
  std::map<WaitKind, uint64_t> by_kind{{WaitKind::kOther, whole_us - calls.time_us}};
  const auto kind_of = [](const Wait& wait) { return wait.kind == WaitKind::kDiskQueue ? WaitKind::kDisk : wait.kind; };
  for (const Wait& wait : calls.waits)
    by_kind[kind_of(wait)] += wait.time_us;
  const uint64_t other_us = by_kind[WaitKind::kOther];
  const uint64_t processor_us = evidence.all_calls ? std::min(other_us, to_microseconds(evidence.processor_time)) : 0;
  const uint64_t unexplained_us = other_us - processor_us;
  by_kind[WaitKind::kOther] = processor_us;
  const auto [kind, us] = *std::ranges::max_element(by_kind, {}, [](const auto& entry) { return entry.second; });
  result.known = us > unexplained_us;
  result.share = static_cast<double>(std::max(us, unexplained_us)) / static_cast<double>(whole_us);
  if (!result.known) {
    result.bottleneck = {.time_us = unexplained_us};
    result.remedy = evidence.all_calls ? "'cairn doctor' and 'cairn trace' show more"
                                       : "the mount has not reported all calls: measure at its mountpoint, or again";
    return;
  }
  for (const Wait& wait : calls.waits) {
    if (kind_of(wait) == kind && wait.time_us > result.bottleneck.time_us) result.bottleneck = wait;
  }
  result.bottleneck.kind = kind;
  result.bottleneck.time_us = us;
  result.remedy = remedy_for(kind);
}

Result<std::vector<SpeedResult>> measure_speed(const std::string& path, Duration time, const ShowProgress& show,
                                               const std::function<bool()>& stop) {
  const Result<std::unique_ptr<CallTrace>> trace = CallTrace::start(path, {.own_family = true});
  if (!trace) return trace.error();
  std::string folder = path + "/.cairn-doctor-XXXXXX";
  if (!::mkdtemp(folder.data())) return errno_error(path);
  Result<std::vector<SpeedResult>> results = SpeedTest(folder, **trace, time, show, stop).run();
  std::error_code failed;
  std::filesystem::remove_all(folder, failed);
  if (failed && results) return errno_error(folder, failed);
  return results;
}

}  // namespace cairn
