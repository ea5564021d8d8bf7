// Outcome: the result of writes for which a caller waits, or that were to become durable in the background. It
// determines what write(), fsync() and close() return, which errors the file's handles get, and what is tried again.
//
// WriteErrors: the errors of one file's writes. Each handle returns the latest new error once, so an operation must
// know which ones were reported while it was waiting.
//
// Pure; event-loop thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "common/base/result.h"

namespace cairn {

struct Outcome {
  enum class Kind : uint8_t {
    kDone,
    kKept,     // no answer in time, or another error that is not final: the data is kept and sent again
    kBroken,   // a chunk is broken, with any error except those of kRefused: only broken chunks are dropped
    kRefused,  // a commit or a broken chunk has a final error, such as kStale: a sync drops all uncommitted data
    kTold,     // the handles got an error while the caller was waiting, so no second one is added
  };
  Kind kind = Kind::kDone;
  Error error{ErrorCode::kIo};  // unless kDone

  bool is_loss() const { return kind == Kind::kBroken || kind == Kind::kRefused; }
  Result<void> result() const { return kind == Kind::kDone ? Result<void>() : Result<void>(error); }
};

class WriteErrors {
 public:
  uint64_t count() const { return count_; }
  const Error& last() const { return last_; }
  void add(Error error) {
    ++count_;
    last_ = std::move(error);
  }
  // The session has ended, and uncommitted data is dropped (FileWriter::lose).
  void session_ended() { ++sessions_; }

  // When an operation began.
  struct Moment {
    uint64_t count = 0;
    uint64_t sessions = 0;
  };
  Moment now() const { return {.count = count_, .sessions = sessions_}; }
  bool any_since(Moment began) const { return count_ != began.count; }
  bool session_ended_since(Moment began) const { return sessions_ != began.sessions; }

  // The outcome of an operation that began at `began` and ended with `done`. `broken`: the error of a broken chunk in
  // the file.
  Outcome outcome(const Result<void>& done, const std::optional<Error>& broken, Moment began) const;

 private:
  uint64_t count_ = 0;
  uint64_t sessions_ = 0;
  Error last_{ErrorCode::kIo};
};

}  // namespace cairn
