#include "fs/client/data/temporary_errors.h"

namespace cairn {

bool is_masters_trouble(ErrorCode code) {
  switch (code) {
    case ErrorCode::kTimeout:
    case ErrorCode::kUnavailable:
    case ErrorCode::kNotLeader:
    case ErrorCode::kOverload:
      return true;
    default:
      return false;
  }
}

bool is_temporary(ErrorCode code) {
  // A wait for the journal or for another call times out with kIo.
  return is_masters_trouble(code) || code == ErrorCode::kIo || code == ErrorCode::kTooFewReplicas;
}

}  // namespace cairn
