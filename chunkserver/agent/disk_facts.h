// Names, models and SMART health of the disks below a data directory. Blocking: smartctl may take seconds. Thread-safe.
#pragma once

#include <filesystem>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

namespace cairn {

// cairn-disk-health.service writes the output of smartctl to this directory, one file per disk, because a chunkserver
// that does not run as root cannot query the disks.
inline constexpr const char* kDiskReports = "/run/cairn-disk-health";

struct DiskFacts {
  std::string device;  // "sda, WDC WD40EFRX", or "sda + sdb"; empty: not on a local disk
  std::string smart;   // the worst verdict, for smart_verdict(); with several disks, as in "failed! on sdb"
};

// DiskHealth remembers each disk's bad verdict until that disk gives another one, because a disk that sleeps or dies
// may give none.
class DiskHealth {
 public:
  explicit DiskHealth(std::filesystem::path reports = kDiskReports, std::filesystem::path block = "/sys/block")
      : reports_(std::move(reports)), block_(std::move(block)) {}

  // The arguments are names from storage_below(). `of_index` is empty if the index is in the data directory.
  DiskFacts facts(const std::vector<std::string>& of_data, const std::vector<std::string>& of_index = {});

 private:
  std::string block_device(const std::string& disk) const;
  std::string description(const std::string& device) const;
  std::string verdict(const std::string& device);

  const std::filesystem::path reports_;
  const std::filesystem::path block_;
  std::mutex mutex_;                        // protects bad_
  std::map<std::string, std::string> bad_;  // by description(): another model under the same name is another disk
};

// The verdict in the output of `smartctl --health`; empty if it has none.
std::string smart_health(const std::string& output);

}  // namespace cairn
