// Takes the mirrors from a leader's status, which may lack some. Pure.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "common/namespace/mirror_status_limit.h"
#include "common/proto/warnings.h"

namespace cairn {

// Those of `directory`; if that is 0, those at `path`; if that is empty, all. kNotFound only if it is certain that the
// directory has none.
inline Result<std::vector<MirrorStatus>> reported_mirrors(StatusReply status, InodeId directory,
                                                          const std::string& path) {
  for (const Warning& warning : status.coded_warnings) {
    if (has_code(warning, WarningCode::kMirrorsUnknown)) return Error(ErrorCode::kIo, sentence_of(warning));
  }
  if (!directory && path.empty()) return std::move(status.mirrors);
  const bool is_complete = status.mirrors.size() < kMirrorStatusesMax;
  std::erase_if(status.mirrors,
                [&](const MirrorStatus& one) { return directory ? one.directory != directory : one.path != path; });
  if (!status.mirrors.empty()) return std::move(status.mirrors);
  if (is_complete) return Error(ErrorCode::kNotFound, "it is neither a mirror nor the source of one");
  return Error(ErrorCode::kTooBig, "it is not among the " + std::to_string(kMirrorStatusesMax) +
                                       " mirrors that the masters report, and the cluster may have more");
}

}  // namespace cairn
