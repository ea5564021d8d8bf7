#include "fs/csi/grpc/status.h"

#include <climits>
#include <string>

#include "common/base/error_words.h"
#include "common/base/log.h"
#include "common/base/printable.h"

namespace cairn::csi_driver {
namespace {

// After UNAVAILABLE and ABORTED, the caller assumes that the call may have had an effect, and repeats it.
grpc::StatusCode code_of(ErrorCode code) {
  switch (code) {
    case ErrorCode::kInvalid:
      return grpc::INVALID_ARGUMENT;
    case ErrorCode::kNotFound:
      return grpc::NOT_FOUND;
    case ErrorCode::kExists:
      return grpc::ALREADY_EXISTS;
    case ErrorCode::kRange:
      return grpc::OUT_OF_RANGE;
    case ErrorCode::kAgain:
      return grpc::ABORTED;
    case ErrorCode::kNoSpace:
    case ErrorCode::kQuota:
      return grpc::RESOURCE_EXHAUSTED;
    case ErrorCode::kBusy:
    case ErrorCode::kReadOnly:
    case ErrorCode::kPermission:
    case ErrorCode::kAccess:
    case ErrorCode::kNotSupported:
      return grpc::FAILED_PRECONDITION;
    default:
      return grpc::UNAVAILABLE;
  }
}

}  // namespace

grpc::Status status_of(const Result<void>& outcome) {
  if (outcome) return grpc::Status::OK;
  const Error& error = outcome.error();
  return {code_of(error.code), printable(reason_of(error))};
}

grpc::Status finish_call(std::string_view method, std::string_view subject, const Result<void>& outcome) {
  if (outcome) {
    log_info("csi.done", "method={} name={}", method, cairn::quoted(subject));
  } else {
    log_warning("csi.failed", "method={} name={} error={}", method, cairn::quoted(subject),
                cairn::quoted(outcome.error().message()));
  }
  return status_of(outcome);
}

Result<void> require_fields(std::initializer_list<std::pair<std::string_view, std::string_view>> fields) {
  constexpr size_t kNameBytesMax = 512;  // four times what the specification allows
  for (const auto& [name, value] : fields) {
    if (value.empty()) return Error(ErrorCode::kInvalid, "the request has no " + std::string(name));
    if (value.size() >= (name == "name" ? kNameBytesMax : PATH_MAX) || value.contains('\0'))
      return Error(ErrorCode::kInvalid, "the request's " + std::string(name) + " is too long, or contains a zero byte");
  }
  return {};
}

}  // namespace cairn::csi_driver
