// ChainTrial finds out why chains of replicas have become slow. A few short messages go directly to each replica while
// nothing else is in flight. On a full link all replicas take about equally long, whereas a slow server stands out.
//
// Pure: time arrives as an argument. Event-loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "common/runtime/clock.h"

namespace cairn {

class ChainTrial {
 public:
  using Times = std::map<std::string, Duration>;  // of the answers to one message, by address

  // Does nothing if the previous trial began a short time ago.
  void begin(TimePoint now);
  void cancel() { messages_left_ = 0; }
  bool running(TimePoint now) const { return messages_left_ > 0 && now < until_; }
  // Returns the slow server, once it is known. The trial then ends.
  std::optional<std::string> answered(const Times& times);

 private:
  TimePoint until_{};
  uint32_t messages_left_ = 0;
  std::map<std::string, uint32_t> late_answers_;
};

}  // namespace cairn
