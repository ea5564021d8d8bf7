#include "fs/client/write/commit_verdict.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

TEST(CommitVerdict, ARefusedCommitSucceedsOnlyIfItHadNothingToReport) {
  using enum ErrorCode;
  using enum CommitVerdict;
  const struct {
    CommitFacts facts;
    bool is_taken;
    CommitVerdict verdict;
  } rows[] = {
      {{}, false, kSucceed},
      {{.error = kIo, .only_seals = true}, false, kFail},
      {{.error = kNoSpace, .has_fewer_chunks = true}, false, kFail},
      // A chunk belongs to another session, or was removed.
      {{.error = kStale}, true, kFail},
      {{.error = kStale, .had_lease = true, .only_seals = true}, true, kSucceed},
      {{.error = kStale, .has_fewer_chunks = true}, true, kRepeat},
      {{.error = kStale, .only_seals = true, .has_fewer_chunks = true}, true, kSucceed},
      // A chunk has a newer version.
      {{.error = kOldVersion}, true, kAskVersions},
      {{.error = kOldVersion, .only_seals = true}, true, kSucceed},
      {{.error = kOldVersion, .has_fewer_chunks = true}, true, kRepeat},
      {{.error = kOldVersion, .had_lease = true, .only_seals = true}, false, kAskVersions},
      // A chunk is past the end of the file.
      {{.error = kInvalid, .has_fewer_chunks = true}, false, kFail},
      {{.error = kInvalid, .only_seals = true}, true, kSucceed},
      {{.error = kInvalid, .is_cut_answered = true}, true, kFail},
      {{.error = kInvalid, .is_cut_answered = true, .has_fewer_chunks = true}, true, kRepeat},
      // Data was lost during the sync.
      {{.error = kStale, .only_seals = true, .has_write_error = true}, false, kFail},
      {{.error = kStale, .has_write_error = true, .has_fewer_chunks = true}, false, kFail},
      {{.error = kInvalid, .is_cut_answered = true, .has_write_error = true}, false, kFail},
      {{.error = kOldVersion, .only_seals = true, .has_write_error = true}, false, kAskVersions},
  };
  for (const auto& row : rows) {
    EXPECT_EQ(are_chunks_taken(row.facts), row.is_taken) << "row " << &row - rows;
    EXPECT_EQ(judge_commit(row.facts), row.verdict) << "row " << &row - rows;
  }
}

}  // namespace
}  // namespace cairn
