// Decides whether a sync succeeds, fails or repeats, after one attempt to sync a file's chunks and to commit them.
// Committer collects the facts, and acts.
//
// Pure functions; any thread.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/result.h"

namespace cairn {

struct CommitFacts {
  std::optional<ErrorCode> error = {};  // from the chunkservers or the masters
  bool had_lease = false;               // when the commit began
  bool only_seals = false;              // the masters already know everything else in the commit
  bool is_cut_answered = false;         // only for kInvalid: no truncation by this mount is in flight any more
  bool has_write_error = false;         // the file's handles have got an error since the sync began
  bool has_fewer_chunks = false;        // fewer chunks are open than when the commit began
};

// Whether another mount or a truncation may have taken chunks from this writer. The caller then retires its committed
// chunks, and sets `has_fewer_chunks`, before it calls judge_commit().
bool are_chunks_taken(const CommitFacts& facts);

enum class CommitVerdict : uint8_t {
  kSucceed,
  kRepeat,
  kAskVersions,  // repeat if the masters have bumped a chunk's version, otherwise fail
  kFail,
};
CommitVerdict judge_commit(const CommitFacts& facts);

}  // namespace cairn
