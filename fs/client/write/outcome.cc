#include "fs/client/write/outcome.h"

namespace cairn {

namespace {
// Whether a retry would change nothing.
bool is_last_word(ErrorCode code) {
  switch (code) {
    case ErrorCode::kStale:
    case ErrorCode::kOldVersion:
    case ErrorCode::kConflict:
    case ErrorCode::kAccess:  // the export has changed
    case ErrorCode::kPermission:
    case ErrorCode::kReadOnly:
      return true;
    default:
      return false;
  }
}
}  // namespace

Outcome WriteErrors::outcome(const Result<void>& done, const std::optional<Error>& broken, Moment began) const {
  if (done) return {};
  // If a chunk broke during its commit, this is why the masters refused the commit.
  if (!broken && any_since(began)) return {.kind = Outcome::Kind::kTold, .error = last_};
  const Error& error = broken ? *broken : done.error();
  if (is_last_word(error.code)) return {.kind = Outcome::Kind::kRefused, .error = error};
  return {.kind = broken ? Outcome::Kind::kBroken : Outcome::Kind::kKept, .error = error};
}

}  // namespace cairn
