// ChunkLog writes what happens to chunks to the master's log. Successful operations are counted, and logged once per
// minute. The first failure of each kind is logged immediately with its reason, the following ones as a count. Each
// single operation is a line at level debug.
//
// Event-loop thread only. The clock must outlive it.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/ids.h"
#include "common/base/log.h"
#include "common/base/result.h"
#include "common/runtime/clock.h"

namespace cairn {

class ChunkLog {
 public:
  enum class Done : uint8_t { kRaised, kRecovered, kRepaired, kSealed, kUnshared, kDeleted, kCoded, kDecoded };

  explicit ChunkLog(Clock& clock) : clock_(clock), since_(clock.now()) {}

  // `event` is the name of the line for a single operation.
  template <class... Args>
  void done(Done what, uint64_t count, std::string_view event, fmt::format_string<Args...> fields, Args&&... args) {
    sums_[static_cast<size_t>(what)] += count;
    log_debug(event, fields, std::forward<Args>(args)...);
  }
  // `event` names the failure, and must be a literal. The fields should lead to the cause: a chunk, a server.
  template <class... Args>
  void failed(std::string_view event, const Error& error, fmt::format_string<Args...> fields, Args&&... args) {
    note({event, error.code}, fmt::format(fields, std::forward<Args>(args)...) + " error=" + quoted(error.message()));
  }
  // The same for events that are not errors of this program.
  template <class... Args>
  void seen(std::string_view event, fmt::format_string<Args...> fields, Args&&... args) {
    note({event, ErrorCode{}}, fmt::format(fields, std::forward<Args>(args)...));
  }
  // Call this once per minute, and when this master stops leading.
  void tell();

 private:
  static constexpr size_t kSums = 8;
  struct Failing {
    uint64_t untold = 0;
    std::string last;  // fields and error
  };
  using Kind = std::pair<std::string_view, ErrorCode>;
  void note(Kind kind, std::string fields);

  Clock& clock_;
  TimePoint since_;
  std::array<uint64_t, kSums> sums_{};
  std::map<Kind, Failing> failing_;
};

}  // namespace cairn
