// Finds a directory by its path, for settings that stay with a directory when another one takes its path.
#pragma once

#include <optional>
#include <ranges>
#include <string_view>

#include "master/namespace/record_reader.h"

namespace cairn {

// 0 if the path below `top` leads to no directory. Follows no symbolic links, and does not enter `.snapshots`.
inline InodeId directory_at(const RecordReader& records, InodeId top, std::string_view path) {
  InodeId at = top;
  for (const auto name : path | std::views::split('/')) {
    if (name.empty()) continue;
    const std::optional<DentryRecord> entry = records.dentry(at, std::string_view(name));
    if (!entry || entry->type != FileType::kDirectory) return {};
    at = entry->inode;
  }
  return at;
}

}  // namespace cairn
