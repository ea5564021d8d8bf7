#include "fs/admin/files/warm.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <fcntl.h>
#include <fts.h>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <sys/stat.h>
#include <thread>
#include <unistd.h>
#include <utility>

#include "common/base/quantity.h"
#include "common/runtime/boot_clock.h"
#include "common/runtime/owned_file.h"
#include "fs/admin/files/mounted_file.h"
#include "fs/client/cache/block_key.h"
#include "fs/fuse/warm_ioctl.h"

namespace cairn {

namespace {

constexpr size_t kWarmThreads = 32;  // each has one block in flight
constexpr auto kShowEvery = std::chrono::milliseconds(100);

// Calls `visit` for each regular file at and below `path` until it returns false.
void each_file(const std::string& path, const std::function<bool(const FTSENT&)>& visit,
               const std::function<void(const Error&)>& report) {
  std::string root = path;
  const std::array<char*, 2> roots{root.data(), nullptr};
  const std::unique_ptr<FTS, decltype(&::fts_close)> walk(
      ::fts_open(roots.data(), FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR | FTS_XDEV, nullptr), ::fts_close);
  if (!walk) return report(errno_error(path));
  while (const FTSENT* entry = ::fts_read(walk.get())) {
    if (entry->fts_info == FTS_F && !visit(*entry)) return;
    errno = entry->fts_errno;
    if (entry->fts_info == FTS_DNR || entry->fts_info == FTS_NS) report(errno_error(entry->fts_path));
  }
}

struct WarmFile {
  std::string path;
  uint64_t size = 0;
  bool sparse = false;
};

// The work that the threads share.
class Warming {
 public:
  Warming(const ShowProgress& show, const std::function<void(const Error&)>& report) : line_(show), report_(report) {}

  void add(const std::string& path) {
    auto visit = [this](const FTSENT& entry) {
      const auto size = static_cast<uint64_t>(entry.fts_statp->st_size);
      const uint64_t allocated = static_cast<uint64_t>(entry.fts_statp->st_blocks) * 512;
      if (size > 0) files_.push_back({entry.fts_path, size, allocated < size});
      ++totals_.files;
      expected_bytes_ += std::min(size, allocated);
      line_.update({.what = "finding files", .done = totals_.files});
      return true;
    };
    each_file(path, visit, [this](const Error& error) { note_error(error); });
  }

  Result<WarmTotals> run() {
    {
      std::vector<std::jthread> threads;
      threads.reserve(kWarmThreads);
      for (size_t i = 0; i < kWarmThreads; ++i)
        threads.emplace_back([this] { work(); });
    }
    if (failure_) return *failure_;
    return totals_;
  }

 private:
  struct Block {
    size_t file = 0;
    uint64_t offset = 0;
  };

  void work() {
    OwnedFile open;
    size_t open_file = SIZE_MAX;
    while (const std::optional<Block> block = take()) {
      if (std::exchange(open_file, block->file) != block->file)
        open = OwnedFile(::open(files_[open_file].path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
      WarmIoctl request{.offset = block->offset, .began_ns = began_wall_.ns};
      const bool done = open && ::ioctl(open.fd(), kWarmIoctl, &request) == 0;
      note(*block, done ? 0 : errno, request.result);
      if (!done) open_file = SIZE_MAX;
    }
  }

  std::optional<Block> take() {
    const std::scoped_lock lock(mutex_);
    for (; next_.file < files_.size() && !failure_; next_ = {.file = next_.file + 1}) {
      const WarmFile& file = files_[next_.file];
      if (file.sparse && next_.offset < file.size) next_.offset = next_data(file, next_.offset);
      if (next_.offset < file.size) return std::exchange(next_, {next_.file, next_.offset + kCacheBlockBytes});
    }
    return std::nullopt;
  }

  // The next block from `offset` on that is not a hole.
  static uint64_t next_data(const WarmFile& file, uint64_t offset) {
    const OwnedFile open(::open(file.path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    const off_t found = ::lseek(open.fd(), static_cast<off_t>(offset), SEEK_DATA);
    if (found < 0) return errno == ENXIO ? file.size : offset;
    return static_cast<uint64_t>(found) / kCacheBlockBytes * kCacheBlockBytes;
  }

  void note(const Block& block, int error_number, Warmed result) {
    const std::scoped_lock lock(mutex_);
    const WarmFile& file = files_[block.file];
    if (error_number == ENOTTY) return fail(file.path + " is not on a Cairn mount");
    if (error_number != 0) {
      errno = error_number;
      if (failed_files_.insert(block.file).second) note_error(errno_error(file.path));
      if (next_.file == block.file) next_.offset = file.size;
      return;
    }
    if (result == Warmed::kNoCache)
      return fail("the mount of " + file.path + " has no disk cache: use -o cache_dir=DIR");
    if (result == Warmed::kFailing)
      return fail("the disk cache for " + file.path + " does not work: see the mount's log");
    const uint64_t bytes = std::min<uint64_t>(kCacheBlockBytes, file.size - block.offset);
    totals_.bytes += bytes;
    if (result == Warmed::kFetched) totals_.fetched_bytes += bytes;
    if (result == Warmed::kPresent) totals_.present_bytes += bytes;
    if (result == Warmed::kChanging) totals_.changing_bytes += bytes;
    if (result == Warmed::kFull) totals_.unfit_bytes += bytes;
    line_.update({.what = "warming", .done = totals_.bytes, .total = expected_bytes_, .unit = Progress::Unit::kBytes});
  }

  void fail(std::string why) { failure_ = Error(ErrorCode::kNotSupported, std::move(why)); }

  void note_error(const Error& error) {
    ++totals_.errors;
    line_.erase();
    report_(error);
  }

  std::vector<WarmFile> files_;
  uint64_t expected_bytes_ = 0;
  const WallTime began_wall_ = wall_time_now();
  std::mutex mutex_;  // guards what follows
  Block next_;
  WarmTotals totals_;
  std::set<size_t> failed_files_;
  std::optional<Error> failure_;
  ProgressLine line_;
  const std::function<void(const Error&)>& report_;
};

}  // namespace

Result<WarmTotals> warm_files(const std::vector<std::string>& paths, const ShowProgress& show,
                              const std::function<void(const Error&)>& report) {
  for (const std::string& path : paths) {
    const Result<MountedFile> found = find_file(path, "", {.follow = true, .cached = true});
    if (!found) return found.error();
  }
  Warming warming(show, report);
  for (const std::string& path : paths)
    warming.add(path);
  return warming.run();
}

}  // namespace cairn
