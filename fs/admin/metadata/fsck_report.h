// The findings of `cairn fsck`.
#pragma once

#include <optional>
#include <string>

#include "common/base/result.h"
#include "fs/admin/progress.h"
#include "master/check/metadata_check.h"

namespace cairn {

// The check of the metadata, and the comparison with the chunkservers. The findings of the comparison have a remedy but
// no Finding::repair: a new report of the chunkserver repairs them.
struct FsckReport : CheckReport {
  ClusterId cluster_id;
  bool compared = true;  // all servers were compared with the metadata

  void add_note(Finding note);
};

// Checks a metadata dump in this process. Blocking; needs memory for each inode and chunk (metadata_check.h).
Result<FsckReport> check_export(const std::string& path, ProgressLine& progress,
                                const std::optional<AnsweringServers>& answering = std::nullopt);

}  // namespace cairn
