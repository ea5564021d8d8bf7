#include "common/base/error_words.h"

#include <algorithm>

namespace cairn {

namespace {

// Most names of codes are plain words already.
std::string kind_in_words(ErrorCode code) {
  switch (code) {
    case ErrorCode::kNotDirectory:
      return "not a directory";
    case ErrorCode::kIsDirectory:
      return "is a directory";
    case ErrorCode::kAccess:
      return "access denied";
    case ErrorCode::kPermission:
      return "no permission";
    case ErrorCode::kLoop:
      return "too many levels of links";
    case ErrorCode::kStale:
      return "stale file handle";
    case ErrorCode::kIo:
      return "input/output error";
    case ErrorCode::kRange:
      return "out of range";
    case ErrorCode::kQuota:
      return "quota exceeded";
    case ErrorCode::kAgain:
    case ErrorCode::kWait:
      return "try again";
    case ErrorCode::kNotLeader:
      return "this master does not lead";
    case ErrorCode::kProtocol:
      return "incompatible protocol";
    default:
      std::string name(to_string(code));
      std::ranges::replace(name, '_', ' ');
      return name;
  }
}

}  // namespace

std::string in_words(const Error& error) {
  return kind_in_words(error.code) + (error.context.empty() ? "" : ": " + error.context);
}

}  // namespace cairn
