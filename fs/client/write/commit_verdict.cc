#include "fs/client/write/commit_verdict.h"

namespace cairn {

bool are_chunks_taken(const CommitFacts& facts) {
  if (facts.has_write_error) return false;  // the chunks may have been lost with the session
  // Under the lease, no other mount can have caused the version bump.
  if (facts.error == ErrorCode::kOldVersion) return !facts.had_lease;
  // The masters refuse a chunk past the end of the file.
  if (facts.error == ErrorCode::kInvalid) return facts.is_cut_answered || facts.only_seals;
  // The mount has lost the right to write after its last commit. The masters seal such chunks later.
  if (facts.error == ErrorCode::kAccess || facts.error == ErrorCode::kReadOnly) return facts.only_seals;
  return facts.error == ErrorCode::kStale;
}

CommitVerdict judge_commit(const CommitFacts& facts) {
  if (!facts.error) return CommitVerdict::kSucceed;
  if (are_chunks_taken(facts)) {
    if (facts.only_seals) return CommitVerdict::kSucceed;
    if (facts.has_fewer_chunks) return CommitVerdict::kRepeat;  // with the remaining chunks
  }
  return facts.error == ErrorCode::kOldVersion ? CommitVerdict::kAskVersions : CommitVerdict::kFail;
}

}  // namespace cairn
