#include "tests/sim/fill_run.h"

#include <algorithm>
#include <fmt/ranges.h>
#include <functional>
#include <list>
#include <string>
#include <utility>
#include <vector>

#include "master/placement/choose.h"
#include "tests/sim/sim_files.h"
#include "tests/sim/sleep_on.h"
#include "tests/support/random_text.h"

namespace cairn {

namespace {

using namespace std::chrono_literals;

constexpr uint64_t kReserveBytes = 16 * kMiB;
constexpr uint64_t kDeadBytesMax = 12 * kMiB;  // of overwritten data, which a chunkserver frees later
constexpr size_t kFilesPerJob = 4;

struct File {
  std::string name;
  OpenFile open;
  std::string content;        // of all accepted calls
  uint64_t reserved_end = 0;  // [content.size(), reserved_end) is reserved, and was never written
};

struct Job {
  size_t mount = 0;
  std::list<File> files;
  bool is_done = false;
};

class FillRun {
 public:
  FillRun(uint64_t seed, const WorkloadOptions& options)
      : options_(options),
        random_(make_seeded_random(seed)),
        has_long_chunks_(random_->chance(1, 40)),
        has_foreign_data_(options.faults != 0 && random_->chance(1, 3)),
        cluster_(seed, cluster_options(seed)) {}

  RunResult run() {
    if (!cluster_.start()) fail("the cluster did not start");
    for (size_t i = 0; i < cluster_.servers(); ++i) {
      const uint64_t room_mib =
          has_long_chunks_ ? 60 + random_->below(60) : 1 + random_->below(has_foreign_data_ ? 40 : 8);
      leave(i, kMarginBytes + room_mib * kMiB);
      capacities_.push_back(disk(i).total_bytes);
    }
    simulator().run_for(3s);
    for (size_t i = 0; i < 2 * cluster_.mounts() && is_ok(); ++i)
      cluster_.mount_node(i / 2).spawn(work(jobs_.emplace_back(i / 2)));
    const auto are_done = [this] { return !is_ok() || std::ranges::all_of(jobs_, &Job::is_done); };
    for (const TimePoint end = simulator().now() + 2h;
         !simulator().run_until(are_done, some(has_foreign_data_ ? 1s : 5s));) {
      if (simulator().now() > end) fail("the programs did not finish");
      if (options_.faults != 0) cause_fault();
    }
    if (is_ok() && !has_foreign_data_) check_margins();
    if (is_ok()) check_files();
    result_.masters = cluster_.masters();
    result_.trace_hash = simulator().trace_hash();
    result_.events = simulator().events();
    result_.simulated = simulator().now().time_since_epoch() - 1000s;
    return result_;
  }

 private:
  SimClusterOptions cluster_options(uint64_t seed) {
    SimClusterOptions all{.masters = options_.masters != 0 ? options_.masters : 1 + 2 * random_->below(2),
                          .chunkservers = 2 + random_->below(4),
                          .mounts = 1 + random_->below(4)};
    all.simulator.latency_max = 100us + some(4ms);
    if (options_.events) all.simulator.trace = options_.story;
    all.server.store.reserve_bytes = kReserveBytes;
    all.server.store.segment_size_bytes = 4 * kMiB;
    all.client.hard = true;
    all.client.names_local = seed % 4 != 0;
    all.client.clone_min_bytes = 1;
    return all;
  }

  Simulator& simulator() { return cluster_.simulator(); }
  Duration some(Duration most) { return Duration(random_->below(static_cast<uint64_t>(most.count()))); }
  bool is_ok() const { return result_.failure.empty(); }
  void tell(const std::string& line) {
    if (options_.story)
      options_.story(fmt::format("{:.3f} {}", (simulator().now().time_since_epoch() - 1000s) / 1.0s, line));
  }
  void fail(const std::string& why) {
    if (is_ok()) result_.failure = why;
  }

  // ---------------------------------------------------------------- faults

  DiskSpace disk(size_t server) { return *cluster_.server(server).memory_disk().space("/"); }
  void leave(size_t server, uint64_t bytes) {
    const DiskSpace space = disk(server);
    cluster_.server(server).memory_disk().set_capacity(space.total_bytes - space.free_bytes + kReserveBytes + bytes);
  }

  // No chunkserver stops, because its repair would take promised space.
  void cause_fault() {
    const size_t mount = random_->below(cluster_.mounts());
    if (has_foreign_data_ && random_->chance(1, 2)) return add_foreign_data(mount);
    if (random_->chance(1, 3)) {
      result_.count_fault("the leader restarts");
      tell("the leader restarts");
      cluster_.restart_leader(Crash::kProcess);
      simulator().run_for(8s);  // the next fault must not end a session
    } else {
      result_.count_fault("a mount stops");
      tell(fmt::format("mount{} is stopped", mount));
      cluster_.mount_node(mount).pause();
      simulator().run_for(some(3s));
      cluster_.mount_node(mount).resume();
    }
  }

  // The mount is stopped until the chunkservers have noticed, so that it has data that they refuse.
  void add_foreign_data(size_t mount) {
    result_.count_fault("another program fills the disks");
    tell(fmt::format("another program fills the disks, while mount{} is stopped", mount));
    cluster_.mount_node(mount).pause();
    for (size_t i = 0; i < cluster_.servers(); ++i) {
      if (random_->chance(5, 6)) leave(i, 0);
    }
    simulator().run_for(2s);
    cluster_.mount_node(mount).resume();
    simulator().run_for(some(20s));
    tell("it removes its files");
    for (size_t i = 0; i < cluster_.servers(); ++i)
      cluster_.server(i).memory_disk().set_capacity(capacities_[i]);
  }

  // ---------------------------------------------------------------- the programs

  // Returns whether the call has succeeded. With foreign data, any call may be refused.
  template <class T>
  bool judge(const File& file, const std::string& call, const Result<T>& result, bool needs_space) {
    tell(fmt::format("{}: {}: {}", file.name, call, result ? "ok" : result.error().message()));
    result_.count_call(call);
    if (result) return true;
    ++result_.errors;
    ++result_.counts[needs_space ? "calls were refused" : "other calls failed for foreign data"];
    if (!result.failed_with(ErrorCode::kNoSpace) || !(needs_space || has_foreign_data_))
      fail(fmt::format("{}: {}: {}", file.name, call, result.error().message()));
    return false;
  }

  Task<void> work(Job& job) {
    FS& fs = *cluster_.file_system(job.mount);
    for (uint32_t step = 0; step < options_.operations && is_ok(); ++step) {
      if (job.files.empty() || (job.files.size() < kFilesPerJob && random_->chance(1, 10))) co_await create(fs, job);
      if (job.files.empty()) break;
      const auto file = std::next(job.files.begin(), static_cast<ptrdiff_t>(random_->below(job.files.size())));
      co_await act(fs, job, file);
      if (random_->chance(1, 4)) co_await sleep_on(cluster_.mount_node(job.mount), some(600ms));
    }
    job.is_done = true;
  }

  Task<void> create(FS& fs, Job& job) {
    File file{.name = fmt::format("mount{}-file{}", job.mount, ++files_), .open = {}, .content = {}};
    const Result<OpenFile> made = co_await make_open_file(fs, file.name);
    if (!judge(file, "create", made, false)) co_return;
    file.open = *made;
    job.files.push_back(std::move(file));
  }

  Task<void> act(FS& fs, Job& job, std::list<File>::iterator file) {
    const uint64_t size = file->content.size();
    const uint64_t dice = random_->below(100);
    if (dice < 50) return append(fs, *file);
    if (dice < 65) return write(fs, *file, random_->below(size + 100'000), 1 + random_->below(200'000));
    if (dice < 72) return reserve(fs, *file);
    if (dice < 82) return sync(fs, *file, dice < 77);
    if (dice < 92) return check_range(fs, *file, random_->below(size + 1));
    if (dice < 95) return truncate(fs, *file, random_->chance(1, 2) ? 0 : random_->below(size + 1));
    if (dice < 98) return copy(fs, job, *file);
    return remove(fs, job, file);
  }

  Task<void> append(FS& fs, File& file) {
    for (uint64_t count = has_long_chunks_ ? 16 : 1; count > 0 && is_ok(); --count) {
      const uint64_t size = file.content.size();
      const uint64_t length = 1 + random_->below(has_long_chunks_ || random_->chance(1, 2) ? kMiB : 10'000);
      co_await write(fs, file, size, file.reserved_end > size ? std::min(length, file.reserved_end - size) : length);
      if (file.content.size() == size) break;
    }
  }

  Task<void> write(FS& fs, File& file, uint64_t offset, uint64_t length) {
    const std::string data = random_text(length, random_->next_u64());
    const bool is_reserved = offset >= file.content.size() && offset + length <= file.reserved_end;
    const Result<void> written = co_await fs.write(file.open.handle, offset, Buffer::copy_of(data));
    if (is_reserved && !written && has_foreign_data_ && !options_.gaps->excuse(Gap::kReservedSpaceTaken))
      fail(file.name + ": a reserved write: " + written.error().message());
    if (!judge(file, fmt::format("write {} at {}", length, offset), written, !is_reserved)) co_return;
    result_.counts["writes were reserved"] += is_reserved;
    file.content.resize(std::max(file.content.size(), offset + length));
    file.content.replace(offset, length, data);
  }

  Task<void> reserve(FS& fs, File& file) {
    if (has_foreign_data_ && options_.gaps->avoids(Gap::kReservedSpaceTaken)) co_return;
    const uint64_t size = file.content.size(), length = 1 + random_->below(3 * kMiB);
    const Result<void> done =
        co_await fs.change_range(file.open.handle, FS::RangeChange::kAllocate, size, length, true, {});
    if (judge(file, fmt::format("reserve {} at {}", length, size), done, true))
      file.reserved_end = std::max(file.reserved_end, size + length);
  }

  Task<void> sync(FS& fs, File& file, bool is_close) {
    const Result<void> done = co_await (is_close ? fs.flush(file.open.handle) : fs.fsync(file.open.handle, false));
    (void)judge(file, is_close ? "close" : "fsync", done, false);
  }

  Task<void> truncate(FS& fs, File& file, uint64_t size) {
    const Result<AttributesView> done = co_await fs.set_attributes(file.open.inode, {.size = size});
    if (!done && size == 0) fail(file.name + ": truncate to 0: " + done.error().message());
    if (!judge(file, fmt::format("truncate to {}", size), done, false)) co_return;
    file.content.resize(size);
    file.reserved_end = 0;
  }

  // The copy shares the chunks, so later writes to either file need new space.
  Task<void> copy(FS& fs, Job& job, File& from) {
    if (job.files.size() == kFilesPerJob || from.content.empty()) co_return;
    co_await create(fs, job);
    if (!is_ok()) co_return;
    File& to = job.files.back();
    const Result<uint64_t> copied =
        co_await fs.copy_range(from.open.handle, 0, to.open.handle, 0, from.content.size(), {});
    if (copied.failed_with(ErrorCode::kNotSupported) || !judge(to, "copy of " + from.name, copied, false)) co_return;
    to.content = from.content.substr(0, *copied);
    ++result_.copies;
  }

  Task<void> remove(FS& fs, Job& job, std::list<File>::iterator file) {
    co_await fs.release(file->open.handle);
    const Result<void> removed = co_await fs.unlink(kRootInode, file->name);
    tell(file->name + ": removed");
    if (!removed) fail(file->name + ": unlink: " + removed.error().message());
    job.files.erase(file);
  }

  // ---------------------------------------------------------------- checks

  void compare(const File& file, uint64_t offset, const Result<Payload>& read) {
    if (!read) return fail(fmt::format("{}: read at {}: {}", file.name, offset, read.error().message()));
    if (flatten(*read).view() != std::string_view(file.content).substr(offset, kMiB))
      fail(fmt::format("{}: the MiB at {} differs from the accepted writes", file.name, offset));
  }

  Task<void> check_range(FS& fs, File& file, uint64_t offset) {
    const Result<Payload> read = co_await fs.read(file.open.handle, offset, kMiB);
    compare(file, offset, read);
  }

  // Otherwise the margins would hide that the leader promises too much. It promises two copies, and an open chunk may
  // use the margin of one disk while another one has space.
  void check_margins() {
    std::vector<uint64_t> free_bytes;
    simulator().run_for(5s);
    for (size_t i = 0; i < cluster_.servers(); ++i)
      free_bytes.push_back(disk(i).free_bytes);
    std::ranges::sort(free_bytes, std::greater<>());
    if ((free_bytes[0] + free_bytes[1]) / 2 + kDeadBytesMax < kReserveBytes + kMarginBytes)
      fail(fmt::format("writers have used the margins: the disks have {} bytes free", fmt::join(free_bytes, ", ")));
  }

  void check_files() {
    simulator().run_for(has_foreign_data_ ? 90s : 0s);  // the masters pause before they use a full server again
    for (const Job& job : jobs_) {
      for (const File& file : job.files) {
        const auto fsync = [&file](FS& fs) { return fs.fsync(file.open.handle, false); };
        const Result<void> synced = cluster_.run<Result<void>>(job.mount, fsync).value_or(ErrorCode::kTimeout);
        if (!synced) return fail(file.name + ": the last fsync: " + synced.error().message());
        for (uint64_t at = 0; at <= file.content.size() && is_ok(); at += kMiB) {
          const auto read = [&](FS& fs) { return read_range(fs, file.open.inode, at, kMiB); };
          const size_t other = (job.mount + 1) % cluster_.mounts();
          compare(file, at, cluster_.run<Result<Payload>>(other, read).value_or(ErrorCode::kTimeout));
        }
      }
    }
  }

  const WorkloadOptions options_;
  const std::unique_ptr<Random> random_;
  const bool has_long_chunks_;   // which must move if their servers are full
  const bool has_foreign_data_;  // another program fills the disks from time to time
  RunResult result_;
  std::list<Job> jobs_;  // must outlive the mounts' tasks
  std::vector<uint64_t> capacities_;
  uint64_t files_ = 0;
  SimCluster cluster_;
};

}  // namespace

RunResult run_fill_seed(uint64_t seed, const WorkloadOptions& options) {
  return FillRun(seed, options).run();
}

}  // namespace cairn
