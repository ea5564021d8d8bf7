// Turns off logging in test programs in which dozens of masters fail. Their messages would hide the failure of a test.
#pragma once

#include <gtest/gtest.h>

#include "common/base/log.h"

namespace cairn {

class QuietLogs : public ::testing::Environment {
 public:
  void SetUp() override { set_log_level(LogLevel::kOff); }
};
inline const auto* const kQuietLogs = ::testing::AddGlobalTestEnvironment(new QuietLogs);

}  // namespace cairn
