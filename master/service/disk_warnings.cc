#include "master/service/disk_warnings.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <span>

#include "common/base/units.h"
#include "common/proto/disk_state.h"
#include "common/proto/warnings.h"
#include "master/placement/choose.h"

namespace cairn {

namespace {

constexpr size_t kSharedDisksNamed = 5;  // and directories in each of these warnings

// Such as "71.3 GiB".
std::string approximate_size(uint64_t bytes) {
  static constexpr std::array kUnits{"KiB", "MiB", "GiB", "TiB", "PiB"};
  double value = static_cast<double>(bytes) / 1024;
  size_t unit = 0;
  while (value >= 1000 && unit + 1 < kUnits.size()) {
    value /= 1024;
    ++unit;
  }
  return fmt::format("{:.1f} {}", value, kUnits[unit]);
}

uint64_t percent_full(const SpaceReport& space) {
  uint64_t free = std::min(space.free_bytes, space.total_bytes);
  return 100 - (space.total_bytes == 0 ? 0 : free / std::max<uint64_t>(1, space.total_bytes / 100));
}

void add_full(std::vector<Warning>& out, const std::vector<const ServerStatus*>& full, size_t servers) {
  if (full.size() == 1) {
    out.push_back(make_warning(WarningCode::kChunkserverFull,
                               "chunkserver " + full.front()->address + " is full and gets no new chunks",
                               "add a disk to it, or delete files"));
  } else if (!full.empty()) {
    out.push_back(make_warning(WarningCode::kChunkserverFull,
                               fmt::format("{} of {} chunkservers are full and get no new chunks, for example {}",
                                           full.size(), servers, full.front()->address)));
  }
}

void add_nearly_full(std::vector<Warning>& out, const std::vector<const ServerStatus*>& nearly, size_t servers) {
  if (nearly.empty()) return;
  const ServerStatus& most =
      **std::ranges::max_element(nearly, {}, [](const ServerStatus* server) { return percent_full(server->space); });
  std::string how = fmt::format("{} %, {} left", percent_full(most.space), approximate_size(most.space.free_bytes));
  if (nearly.size() == 1) {
    out.push_back(make_warning(WarningCode::kChunkserverNearlyFull,
                               fmt::format("chunkserver {} is nearly full: {}", most.address, how)));
  } else {
    out.push_back(make_warning(WarningCode::kChunkserverNearlyFull,
                               fmt::format("{} of {} chunkservers are nearly full; the fullest is {}: {}",
                                           nearly.size(), servers, most.address, how)));
  }
}

void add_shared(std::vector<Warning>& out, const std::vector<ServerStatus>& servers) {
  size_t shared = 0;
  for (const ServerStatus& server : servers) {
    if (!server.alive) continue;
    std::map<uint64_t, std::vector<std::string>> by_disk;
    for (const DiskReport& disk : server.space.disks) {
      // Hard disks whose indexes share flash have the same device on purpose.
      const bool may_share_index = disk.kind == "hdd" && !disk.members.empty();
      const uint64_t id = disk.device != 0 && !may_share_index ? disk.device : disk.filesystem;
      if (id != 0 && disk_state(disk) != DiskState::kFailed) by_disk[id].push_back(disk.folder);
    }
    for (const auto& [id, folders] : by_disk) {
      if (folders.size() < 2 || ++shared > kSharedDisksNamed) continue;
      const auto named = std::span(folders).first(std::min(folders.size(), kSharedDisksNamed));
      out.push_back(make_warning(
          WarningCode::kDiskShared,
          fmt::format("chunkserver {} has {} data directories on one disk ({}{}), which count as one", server.address,
                      folders.size(), fmt::join(named, ", "), named.size() < folders.size() ? ", ..." : "")));
    }
  }
  if (shared > kSharedDisksNamed) {
    out.push_back(make_warning(WarningCode::kDiskShared,
                               fmt::format("{} disks in all have several data directories", shared),
                               "'cairn server disks' lists them"));
  }
}

// A failed directory has its own warning, and an emptied one endangers no data.
void add_failing(std::vector<Warning>& out, const ServerStatus& server) {
  for (const DiskReport& disk : server.space.disks) {
    const DiskState state = disk_state(disk);
    if (state == DiskState::kFailed || state == DiskState::kEmpty) continue;
    const auto warn = [&](const char* subject, const char* problem, const char* remedy) {
      const std::string text = fmt::format("{} {} of chunkserver {} {} (SMART: {})", subject, disk.folder,
                                           server.address, problem, disk.smart);
      out.push_back(make_warning(WarningCode::kDiskFailing, text, remedy));
    };
    const SmartVerdict verdict = smart_verdict(disk.smart);
    if (verdict == SmartVerdict::kFailing) {
      warn("the disk below", "may fail soon", "");
    } else if (verdict == SmartVerdict::kIndexFailing) {
      warn("the disk with the index of", "may fail soon",
           "set store.index to a directory on other flash, and restart the chunkserver");
    } else if (verdict == SmartVerdict::kTemperature) {
      warn("a disk of", "is too warm or too cold", "check its cooling; 'smartctl -a' shows its temperature");
    }
  }
}

}  // namespace

std::vector<Warning> disk_warnings(const std::vector<ServerStatus>& servers) {
  std::vector<Warning> out;
  std::vector<const ServerStatus*> full, nearly;
  size_t alive = 0;
  for (const ServerStatus& server : servers) {
    const SpaceReport& space = server.space;
    for (const std::string& failure : space.failures)
      out.push_back(make_warning(WarningCode::kDiskFailed,
                                 "chunkserver " + server.address + " has a failed data directory: " + failure));
    if (space.failures.empty() && space.stores_failed > 0) {
      out.push_back(make_warning(WarningCode::kDiskFailed,
                                 fmt::format("chunkserver {}: {} data directories have failed; its log lists them",
                                             server.address, space.stores_failed)));
    }
    add_failing(out, server);
    const bool has_disks = space.total_bytes > 0;
    if (!server.alive || (!has_disks && space.stores_failed == 0 && space.disks.empty())) continue;  // no report yet
    ++alive;
    if (space.free_bytes < kFullBelowBytes) {
      if (has_disks) full.push_back(&server);
    } else if (space.free_bytes < space.total_bytes / 10) {
      nearly.push_back(&server);
    }
  }
  add_shared(out, servers);
  add_full(out, full, alive);
  add_nearly_full(out, nearly, alive);
  return out;
}

}  // namespace cairn
