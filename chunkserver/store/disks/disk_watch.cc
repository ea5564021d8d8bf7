#include "chunkserver/store/disks/disk_watch.h"

#include <algorithm>
#include <fmt/format.h>
#include <span>
#include <string_view>
#include <utility>

namespace cairn {

Result<void> write_probe(Disk& disk, const std::string& folder) {
  constexpr std::string_view kText = "is the disk there?\n";
  Result<std::unique_ptr<File>> file = disk.open(folder + "/PROBE", {.create = true});
  if (!file) return file.error();
  const Result<void> written = (*file)->write(0, std::as_bytes(std::span(kText)));
  return written ? (*file)->sync() : written;
}

DiskWatch::DiskWatch(World& world, std::string folder, std::function<bool(const GivenUpDisk&)> given_up,
                     std::function<void(const Error&)> failed, std::function<DiskWork()> work)
    : world_(world),
      folders_{std::move(folder)},
      given_up_(std::move(given_up)),
      failed_(std::move(failed)),
      work_(std::move(work)),
      pool_(world.make_pool("disk-watch", 1)),
      tasks_(world.executor(), world.clock()) {}

void DiskWatch::start(std::string index) {
  if (!index.empty()) folders_.push_back(std::move(index));
  tasks_.spawn(run());
}

Task<void> DiskWatch::probe(std::shared_ptr<Probe> probe) {
  const TimePoint began = world_.clock().now();
  Result<void> written = co_await pool_->run([&disk = world_.disk(), folders = folders_]() -> Result<void> {
    for (const std::string& folder : folders) {
      if (Result<void> done = write_probe(disk, folder); !done) return done;
    }
    return {};
  });
  probe->written = std::move(written);
  probe->took = world_.clock().now() - began;
  probe->ended.notify_all();
}

// Stricter than the limit for giving up, because a disk that is out of use has no other work.
Duration DiskWatch::normal_probe() const {
  return std::max(kSlow / 4, usual_ * kTimesSlower / 3);
}

// A disk that counts as flash may be a hard disk in a virtual machine, but must not be slower than one.
bool DiskWatch::is_busy() const {
  constexpr uint32_t kHardDiskJobsMin = 100;
  constexpr uint32_t kQueuedJobsMin = 15;  // in two seconds; a hard disk that is a hundred times slower finishes 5
  const DiskWork work = work_();
  return diagnose(work, {}) == Diagnosis::kBusy && work.jobs >= (work.hard_disk ? kQueuedJobsMin : kHardDiskJobsMin);
}

Task<void> DiskWatch::run() {
  for (;;) {
    Result<void> slept = co_await tasks_.sleep_for(kPeriod);
    if (!slept) co_return;
    auto current = std::make_shared<Probe>(world_.executor());  // shared by both tasks
    tasks_.spawn(probe(current));
    TimePoint until = world_.clock().now() + kHangs;
    bool was_busy = false;
    while (!current->took && world_.clock().now() < until && !tasks_.stop_requested()) {
      (void)co_await current->ended.wait_until(world_.clock(), world_.clock().now() + kSlow);
      if (current->took || !is_busy()) continue;
      was_busy = true;
      until = std::max(until, world_.clock().now() + kHangs / 2);
    }
    if (tasks_.stop_requested()) co_return;
    if (!current->took) {
      const std::string why = fmt::format("the disk hangs: a write has not finished for {} s", kHangs / 1s);
      while (!current->took && !tasks_.stop_requested()) {
        if (given_up_({folders_.front(), why, std::max(kSlow, normal_probe()), Duration::zero()})) co_return;
        (void)co_await current->ended.wait_until(world_.clock(), world_.clock().now() + kSlow);
      }
      continue;
    }
    // A full disk has not failed.
    if (current->written.failed_with(ErrorCode::kIo) || current->written.failed_with(ErrorCode::kReadOnly)) {
      failed_(current->written.error());
      co_return;
    }
    if (was_busy || !current->written) continue;
    const Duration took = *current->took;
    const bool slow = usual_ != Duration() && took > std::max(kSlow, usual_ * kTimesSlower);
    slow_ones_ = slow ? slow_ones_ + 1 : 0;
    // One lucky probe of a dying disk must not make its speed the usual one.
    if (!slow) usual_ = usual_ == Duration() ? took : (usual_ * 7 + std::min(took, usual_ * 2)) / 8;
    if (slow_ones_ < kSlowOnes) continue;
    const std::string why = fmt::format("the disk is {} times slower than usual", took / usual_);
    if (given_up_({folders_.front(), why, normal_probe(), kProbationOfSlow})) co_return;
    slow_ones_ = 0;
  }
}

}  // namespace cairn
