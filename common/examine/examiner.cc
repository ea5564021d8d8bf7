#include "common/examine/examiner.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <fmt/core.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "common/base/bytes.h"
#include "common/base/error_words.h"
#include "common/runtime/data_place.h"
#include "common/runtime/resource_limits.h"

namespace cairn {

namespace {

// Partitions of one disk get the same name.
std::string device_of(dev_t device) {
  const std::string number = fmt::format("{}:{}", major(device), minor(device));
  std::error_code failed;
  const std::filesystem::path path = std::filesystem::canonical("/sys/dev/block/" + number, failed);
  if (failed) return "device " + number;
  return (std::filesystem::exists(path / "partition", failed) ? path.parent_path() : path).filename();
}

Result<Duration> time_of_sync(Disk& disk, const Clock& clock, const std::string& path) {
  Result<std::unique_ptr<File>> file = disk.open(path, {.create = true});
  if (!file) return file.error();
  std::array<Duration, 3> times{};
  for (Duration& time : times) {
    const TimePoint began = clock.now();
    Result<void> done = (*file)->write(0, bytes_of("cairn doctor\n"));
    if (done) done = (*file)->sync();
    if (!done) return done.error();
    time = clock.now() - began;
  }
  std::ranges::sort(times);
  return times[1];
}

ExaminedDisk examine_disk(Disk& disk, const Clock& clock, const std::string& folder) {
  ExaminedDisk out{.folder = folder, .filesystem = filesystem_of(folder)};
  struct stat own{};
  struct stat root{};
  if (::stat(folder.c_str(), &own) == 0 && ::stat("/", &root) == 0) {
    out.device = device_of(own.st_dev);
    out.system = own.st_dev == root.st_dev;
  }
  const std::string path = folder + "/EXAMINE";
  const Result<Duration> took = time_of_sync(disk, clock, path);
  (void)disk.remove(path);
  if (took) out.sync_us = to_microseconds(*took);
  if (!took) out.error = in_words(took.error());
  return out;
}

}  // namespace

Task<Result<ExamineReply>> Examiner::examine(ExamineRequest request, RpcRequest /*rpc*/) {
  ExamineReply reply{.now = world_.clock().wall().ns,
                     .machine = world_.boot_id(),
                     .certificate_expires = world_.transport().certificate().value_or(CertificateTerm()).expires.ns};
  if (!request.disks) co_return reply;
  if (!pool_) pool_ = world_.make_pool("examine", 1);
  if (pool_->pending() > 0) co_return Error(ErrorCode::kBusy, "the previous examination of its disks has not ended");
  Result<ExamineReply> whole =
      co_await pool_->run([reply, folders = folders_(), world = &world_]() mutable -> Result<ExamineReply> {
        reply.files_max = usable_files();
        reply.memory_bytes = usable_memory_bytes();
        for (const std::string& folder : folders)
          reply.disks.push_back(examine_disk(world->disk(), world->clock(), folder));
        return reply;
      });
  co_return whole;
}

}  // namespace cairn
