// What `cairn receive` does with streams that are cut, foreign or forged.
#include "common/namespace/mirror_fields.h"
#include "tests/sim/mirror/two_sites.h"
#include "tests/support/stream_bytes.h"

namespace cairn::mirror {
namespace {

using testing::HasSubstr;

class StoredStreams : public TwoSites {
 protected:
  void take(const std::string& name) { must(change(a_, SnapshotOp{.name = name})); }
  // Both sites have the snapshot "base".
  void share_base() {
    write(a_, "file", "one");
    take("base");
    must(receive(b_, send(a_, "base")));
  }
  void share_wrong_data() {
    write(a_, "file", "right");
    take("base");
    std::vector<Record> records = must(records_of(send(a_, "base")));
    for (Record& record : records) {
      if (auto* data = std::get_if<Data>(&record)) data->bytes = Buffer::copy_of("wrong");
    }
    must(receive(b_, stream_of(std::move(records))));
  }
  // A round from the mirror's newest state.
  Result<void> forge(std::vector<Record> records) {
    const Begin begin{.base = must(b_.info()).states.at(0).id,
                      .target = {.epoch = 99},
                      .name = "forged",
                      .position = std::string(kRoundOrderBytes, 'p')};
    records.insert(records.begin(), begin);
    records.emplace_back(End{.top = {.mode = 0755, .size = 2}});
    return receive(b_, stream_of(std::move(records)));
  }
};

TEST_F(StoredStreams, AnAbandonedRoundDoesNotLeakIntoTheNext) {
  share_base();
  write(a_, "journal", random_text(3 * kMiB, 1));
  take("x");
  must(a_.observe(a_.observer().unlink(a_.top(), "journal")));
  take("y");
  EXPECT_THAT(message_of(receive(b_, send(a_, "x", "base").substr(0, 2 * kMiB))), HasSubstr("cut off"));
  const std::string to_y = send(a_, "y", "base");
  EXPECT_THAT(message_of(receive(b_, to_y)), HasSubstr("another round is unfinished"));
  must(revert_site(b_, "base"));
  must(receive(b_, to_y));
  EXPECT_EQ(difference(a_, b_), "");
}

TEST_F(StoredStreams, ACutStreamCanBeReceivedAgain) {
  share_base();
  must(a_.observe(a_.observer().rename(a_.top(), "file", a_.top(), "moved", 0)));
  write(a_, "file", random_text(3 * kMiB, 1));
  take("next");
  const std::string stream = send(a_, "next", "base");
  EXPECT_FALSE(receive(b_, stream.substr(0, stream.size() - 1)));
  must(receive(b_, stream));
  EXPECT_EQ(difference(a_, b_), "");
  EXPECT_THAT(message_of(receive(b_, stream)), HasSubstr("has this state already"));
  EXPECT_THAT(message_of(receive(b_, send(a_, "base"))), HasSubstr("Continue with the stream that begins at 'next'"));
}

// A third site has the same states, but other inodes.
TEST_F(StoredStreams, OnlyTheSenderOfARoundCanCompleteIt) {
  SimSite c(simulator_, "c", {});
  must(c.start());
  share_base();
  write(a_, "large", random_text(3 * kMiB, 1));
  take("next");
  const std::string stream = send(a_, "next", "base");
  must(receive(c, send(a_, "base") + stream));
  EXPECT_FALSE(receive(b_, stream.substr(0, 2 * kMiB)));
  EXPECT_THAT(message_of(receive(b_, send(c, "next", "base"))), HasSubstr("another round is unfinished"));
  must(b_.wait_for(begin_pull(b_, c, {.once = true})));
  EXPECT_EQ(difference(a_, b_), "");
}

TEST_F(StoredStreams, NoRecordFollowsASymbolicLink) {
  must(b_.observe(write_at(b_.observer(), b_.outside(), "victim", 0, "data")));
  const TreePicture outside = must(b_.picture(b_.outside()));
  must(a_.observe(a_.observer().make_symlink(a_.top(), "link", "../outside", {})));
  share_base();
  EXPECT_FALSE(forge({Path{.names = {"link", "victim"}}, Leave{}}));
  EXPECT_FALSE(forge({Path{.names = {"link"}}, Select{}, Create{.name = "new"}, Close{}, Close{}}));
  EXPECT_FALSE(forge({Select{}, Create{.name = "link", .type = FileType::kDirectory}, Close{}, Close{}}));
  EXPECT_EQ(first_difference(must(b_.picture(b_.outside())), outside), "");
}

TEST_F(StoredStreams, NoRecordTouchesTheSnapshots) {
  share_base();
  EXPECT_FALSE(forge({Path{.names = {".snapshots", "base"}}, Leave{}}));
  EXPECT_FALSE(forge({Select{}, Create{.name = ".snapshots", .type = FileType::kDirectory}, Close{}, Close{}}));
  EXPECT_FALSE(forge({Path{.names = {"file"}}, Leave{.stays = true}, Select{}, Attach{".snapshots"}, Close{}}));
  const InodeId base = must(b_.observe(find_path(b_.observer(), b_.top(), ".snapshots/base")));
  const auto stored = must(b_.picture(base));
  EXPECT_EQ(first_difference(stored, must(a_.picture(a_.top()))), "");
}

TEST_F(StoredStreams, AStateAgesWhileItsStreamIsStored) {
  take("monday");
  const std::string stream = send(a_, "monday");
  simulator_.run_for(20s);
  must(receive(b_, stream));
  const SiteInfo info = must(b_.info());
  EXPECT_GE(info.age_ms(info.states.at(0)), 20'000U);
}

TEST_F(StoredStreams, AMissingBaseIsNamed) {
  take("monday");
  take("tuesday");
  EXPECT_THAT(message_of(receive(b_, send(a_, "tuesday", "monday"))), HasSubstr("begins at the snapshot monday of"));
}

TEST_F(StoredStreams, AMirrorThatDiffersIsPromotedOnlyByForce) {
  share_wrong_data();
  must(b_.wait_for(begin_pull(b_, a_, {.verified_bytes_per_second = 0, .once = true})));
  must(demote_site(a_));
  must(pull_once());
  EXPECT_THAT(message_of(promote_beside_pull()), HasSubstr("differs from its source at file"));
  must(promote_site(b_, true));
}

TEST_F(StoredStreams, AShorterComparisonDoesNotEraseADifference) {
  for (int i = 0; i < 5; ++i)
    write(a_, std::to_string(i), "");
  share_wrong_data();
  must(pull_once());
  must(pull_once());
  ASSERT_EQ(record_of(b_).check.damaged, "file");
  must(b_.wait_for(begin_pull(b_, a_, {.verified_bytes_per_second = kKiB, .once = true})));
  EXPECT_NE(record_of(b_).check.cursor, "");
  EXPECT_EQ(record_of(b_).check.damaged, "file");
}

TEST_F(StoredStreams, VerificationFindsAndRepairsWrongData) {
  share_wrong_data();
  must(pull_once());
  EXPECT_EQ(record_of(b_).check.damaged, "file");
  must(pull_once());
  EXPECT_EQ(difference(a_, b_), "");
  must(pull_once());
  EXPECT_EQ(record_of(b_).check.damaged, "");
  EXPECT_NE(record_of(b_).check.verified_at, 0);
}

}  // namespace
}  // namespace cairn::mirror
