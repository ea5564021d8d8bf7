// Turns Cairn's errors into the status codes that the CSI specification assigns. Any thread.
#pragma once

#include <grpcpp/support/status.h>
#include <initializer_list>
#include <string_view>
#include <utility>

#include "common/base/result.h"

namespace cairn::csi_driver {

// Also logs the outcome. `subject`: the volume or snapshot.
grpc::Status finish_call(std::string_view method, std::string_view subject, const Result<void>& outcome);

// For calls that only read, which come too often for the log.
grpc::Status status_of(const Result<void>& outcome);

// Pairs of a field's name and its value. kInvalid if one is empty or too long.
Result<void> require_fields(std::initializer_list<std::pair<std::string_view, std::string_view>> fields);

}  // namespace cairn::csi_driver
