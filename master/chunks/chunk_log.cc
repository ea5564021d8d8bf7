#include "master/chunks/chunk_log.h"

namespace cairn {

void ChunkLog::note(Kind kind, std::string fields) {
  const std::string_view event = kind.first;
  auto [found, first] = failing_.try_emplace(kind);
  if (first) {
    write_log(LogLevel::kWarning, event, fields);
    return;
  }
  log_debug(event, "{}", fields);
  ++found->second.untold;
  found->second.last = std::move(fields);
}

void ChunkLog::tell() {
  static constexpr std::array<const char*, kSums> kNames{"raised",   "recovered", "repaired", "sealed",
                                                         "unshared", "deleted",   "coded",    "decoded"};
  const auto seconds = (clock_.now() - since_) / std::chrono::seconds(1);
  std::string sums;
  for (size_t i = 0; i < kSums; ++i) {
    if (sums_[i] > 0) sums += fmt::format("{}={} ", kNames[i], sums_[i]);
  }
  if (!sums.empty()) log_info("master.chunks", "{}seconds={}", sums, seconds);
  sums_ = {};
  since_ = clock_.now();
  // A failure that continues gets one line per minute. If it has stopped and begins again, it is logged immediately.
  for (auto it = failing_.begin(); it != failing_.end();) {
    Failing& failing = it->second;
    if (failing.untold == 0) {
      it = failing_.erase(it);
      continue;
    }
    log_warning(it->first.first, "{} again={} seconds={}", failing.last, failing.untold, seconds);
    failing = Failing();
    ++it;
  }
}

}  // namespace cairn
