// What `cairn mirror pull` sends, where it stops, and how the roles change.
#include "tests/sim/mirror/two_sites.h"

namespace cairn::mirror {
namespace {

using testing::HasSubstr;

class Pull : public TwoSites {
 protected:
  static constexpr uint64_t kSlowBytesPerSecond = 200 * kKiB;
  static constexpr uint64_t kLongRoundBytes = 6 * kMiB;

  // Returns when two thirds of a long round have arrived.
  SimSite::Outcome begin_long_round() {
    write(a_, "large", random_text(kLongRoundBytes, 1));
    SimSite::Outcome pull = begin_pull(b_, a_, {.bytes_per_second = kSlowBytesPerSecond});
    simulator_.run_for(1s);
    EXPECT_TRUE(run_until([this] { return a_.wire().carried_bytes > kLongRoundBytes * 2 / 3; }));
    return pull;
  }
};

TEST_F(Pull, DoesNotSendARenamedDirectoryAgain) {
  const InodeId directory = must(a_.observe(a_.observer().make_directory(a_.top(), "old", 0755, {}))).attributes.inode;
  for (int i = 0; i < 30; ++i)
    must(a_.observe(write_at(a_.observer(), directory, std::to_string(i), 0, random_text(2000, i))));
  must(pull_once());
  must(a_.observe(a_.observer().rename(a_.top(), "old", a_.top(), "new", 0)));
  must(b_.wait_for(begin_pull(b_, a_, {.verified_bytes_per_second = 0, .once = true})));
  EXPECT_LT(round_bytes_.back(), kKiB);
  EXPECT_EQ(difference(a_, b_), "");
}

TEST_F(Pull, SendsOnlyChangedBlocksWhateverTheTimesSay) {
  const InodeId file = write(a_, "file", random_text(kMiB, 1));
  must(a_.observe(a_.observer().set_attributes(file, {.mtime = 5})));
  must(pull_once());
  write(a_, "file", "changed", 500'000);
  must(a_.observe(a_.observer().set_attributes(file, {.mtime = 5})));
  must(pull_once());
  EXPECT_LT(round_bytes_.back(), 2 * kBlockSizeBytes);
  EXPECT_EQ(difference(a_, b_), "");
}

// So short a cut leaves the chunk as it is.
TEST_F(Pull, ZeroesWhatATruncationHasRemoved) {
  const InodeId file = write(a_, "file", random_text(7000, 1));
  must(pull_once());
  must(a_.observe(a_.observer().set_attributes(file, {.size = 5000})));
  must(a_.observe(a_.observer().set_attributes(file, {.size = 7000})));
  must(pull_once());
  EXPECT_EQ(difference(a_, b_), "");
}

TEST_F(Pull, FindsChangesThatASnapshotOfAnotherDirectoryLists) {
  write(a_, "file", "one");
  must(pull_once());
  must(change(a_, SnapshotOp{.name = "above"}, kRootInode));
  write(a_, "file", "two");
  must(pull_once());
  EXPECT_EQ(difference(a_, b_), "");
}

TEST_F(Pull, KeepsItsRateAndResumesAfterAKill) {
  const TimePoint began = simulator_.now();
  begin_long_round();
  const double seconds = (simulator_.now() - began) / std::chrono::duration<double>(1);
  EXPECT_NEAR(static_cast<double>(a_.wire().carried_bytes) / seconds, kSlowBytesPerSecond, kSlowBytesPerSecond / 10.0);
  must(pull_once());
  EXPECT_LT(round_bytes_.front(), kLongRoundBytes * 3 / 4);
  EXPECT_EQ(difference(a_, b_), "");
}

TEST_F(Pull, ResumesOnlyAfterDataThatIsDurable) {
  for (int i = 0; i < 40; ++i)
    write(a_, std::to_string(i), random_text(100'000, i));
  begin_pull(b_, a_, {.bytes_per_second = kSlowBytesPerSecond});
  simulator_.run_for(2s);
  for (size_t server = 0; server < b_.cluster().servers(); ++server)
    b_.cluster().server(server).pause();
  simulator_.run_for(12s);
  SimSite::kill(b_.pull_node());
  for (size_t server = 0; server < b_.cluster().servers(); ++server) {
    SimSite::kill(b_.cluster().server(server));
    b_.cluster().start_server(server);
  }
  must(pull_once());
  EXPECT_EQ(difference(a_, b_), "");
}

TEST_F(Pull, RepeatsWhatALostSessionHasDiscarded) {
  begin_long_round();
  b_.pull_node().pause();
  simulator_.run_for(15s);
  b_.pull_node().resume();
  ASSERT_TRUE(run_until([this] { return !round_bytes_.empty(); }));
  EXPECT_NE(last_failure_, "");
  EXPECT_EQ(difference(a_, b_), "");
}

TEST_F(Pull, ChangesNothingWhenItReturnsAfterAPromotion) {
  write(a_, "file", "one");
  must(pull_once());
  const TreePicture state = must(b_.picture(b_.top()));
  const SimSite::Outcome pull = begin_long_round();
  b_.pull_node().pause();
  must(promote_site(b_, true));
  b_.pull_node().resume();
  must(b_.wait_for(pull));
  EXPECT_EQ(first_difference(must(b_.picture(b_.top())), state), "");
}

TEST_F(Pull, IsNotPromotedWithoutACompleteState) {
  begin_long_round();
  SimSite::kill(b_.pull_node());
  EXPECT_THAT(message_of(promote_site(b_, true)), HasSubstr("no complete state"));
  EXPECT_TRUE(must(b_.picture(b_.top())).contains("./large"));
}

TEST_F(Pull, AFailoverWithinARoundNeedsNoSpace) {
  write(a_, "removed", random_text(kMiB, 2));
  must(pull_once());
  const TreePicture state = must(b_.picture(b_.top()));
  must(a_.observe(a_.observer().unlink(a_.top(), "removed")));
  begin_long_round();
  for (size_t server = 0; server < b_.cluster().servers(); ++server) {
    MemoryDisk& disk = b_.cluster().server(server).memory_disk();
    const DiskSpace space = must(disk.space("/"));
    disk.set_capacity(space.total_bytes - space.free_bytes + 128 * kMiB);  // below a store's reserve
  }
  ASSERT_TRUE(run_until([this] { return !last_failure_.empty(); }));
  EXPECT_THAT(last_failure_, HasSubstr("free space at the source, and then run 'cairn mirror revert"));
  SimSite::kill(b_.pull_node());
  must(promote_site(b_, true));
  EXPECT_EQ(first_difference(must(b_.picture(b_.top())), state), "");
}

TEST_F(Pull, NoQuotaStopsAFailover) {
  const InodeId shrunk = write(a_, "shrunk", random_text(6000, 1));
  write(a_, "grown", random_text(2000, 2));
  must(pull_once());
  const TreePicture state = must(b_.picture(b_.top()));
  must(change(b_, SetQuotaOp{.limits = Limits{.hard = {.bytes = 10'000, .files = 4}}}));
  must(a_.observe(a_.observer().set_attributes(shrunk, {.size = 1})));
  write(a_, "grown", random_text(9000, 3));
  const InodeId added = must(a_.observe(a_.observer().make_directory(a_.top(), "added", 0755, {}))).attributes.inode;
  must(a_.observe(write_at(a_.observer(), added, "file", 0, "")));
  EXPECT_THAT(message_of(pull_once()), HasSubstr("quota"));
  EXPECT_FALSE(pull_once());
  EXPECT_THAT(must(a_.info()).pins.at(0).report.error, HasSubstr("quota"));
  must(promote_site(b_, true));
  EXPECT_EQ(first_difference(must(b_.picture(b_.top())), state), "");
  EXPECT_TRUE(b_.observe(write_at(b_.observer(), b_.top(), "grown", 5000, "x")).failed_with(ErrorCode::kQuota));
}

TEST_F(Pull, AnEmptiedMirrorHasNothingToPassOn) {
  must(pull_once());
  must(revert_site(b_, ""));
  SimSite c(simulator_, "c", {});
  must(c.start());
  EXPECT_THAT(message_of(c.wait_for(begin_pull(c, b_, {.once = true}))), HasSubstr("no complete state to pass on"));
}

TEST_F(Pull, PromoteNamesTheLastSnapshotOfAnEmptiedMirror) {
  write(a_, "file", "one");
  must(pull_once());
  must(revert_site(b_, ""));
  const std::string kept = must(b_.info()).states.back().name;
  EXPECT_THAT(message_of(promote_site(b_, true)), HasSubstr("revert /top " + kept));
  must(revert_site(b_, kept));
  must(promote_site(b_, true));
  EXPECT_EQ(difference(a_, b_), "");
}

TEST_F(Pull, NamesTheFileThatExceedsAQuota) {
  must(change(b_, SetQuotaOp{.limits = Limits{.hard = {.bytes = 1000}}}));
  write(a_, "large", random_text(5000, 1));
  EXPECT_FALSE(pull_once());
  EXPECT_THAT(record_of(b_).report.error, testing::AllOf(HasSubstr("large"), HasSubstr("quota")));
  must(change(b_, SetQuotaOp{.limits = Limits{.hard = {.bytes = 10'000}}}));
  must(pull_once());
  EXPECT_EQ(record_of(b_).report.error, "");
  EXPECT_EQ(difference(a_, b_), "");
}

TEST_F(Pull, NamesAFileThatTheSourceCannotRead) {
  write(a_, "lost", random_text(100'000, 1));
  must(change(a_, SnapshotOp{.name = "sealed"}));
  for (size_t server = 0; server < a_.cluster().servers(); ++server)
    SimSite::kill(a_.cluster().server(server));
  EXPECT_THAT(message_of(pull_once()), HasSubstr("at the source: lost"));
  EXPECT_EQ(record_of(b_).base, 0U);
}

TEST_F(Pull, StopsWhenAnotherDirectoryTakesThePlaceOfTheSource) {
  write(a_, "file", "one");
  begin_pull(b_, a_, {.every_ms = 1000});
  ASSERT_TRUE(run_until([this] { return !round_bytes_.empty(); }));
  must(a_.observe(a_.observer().rename(kRootInode, "top", kRootInode, "old", 0)));
  must(a_.observe(a_.observer().make_directory(kRootInode, "top", 0755, {})));
  ASSERT_TRUE(run_until([this] { return !last_failure_.empty(); }));
  EXPECT_THAT(last_failure_, HasSubstr("was moved to /old"));
  simulator_.run_for(60s);
  EXPECT_THAT(record_of(b_).report.error, HasSubstr("serves the right directory"));
  EXPECT_TRUE(must(b_.picture(b_.top())).contains("./file"));
}

TEST_F(Pull, AnotherDirectoryDoesNotDiscardAnUnfinishedFirstRound) {
  begin_long_round();
  SimSite::kill(b_.pull_node());
  must(a_.observe(a_.observer().rename(kRootInode, "top", kRootInode, "old", 0)));
  must(a_.observe(a_.observer().make_directory(kRootInode, "top", 0755, {})));
  EXPECT_THAT(message_of(pull_once()), HasSubstr("'cairn mirror resync /top'"));
  const SimSite::Outcome pull = begin_pull(b_, a_, {.once = true});
  for (int connections = 0; connections < 2; ++connections) {  // the second one asks the source for its name
    const Wire* previous = &a_.wire();
    ASSERT_TRUE(run_until([&] { return &a_.wire() != previous; }));
  }
  a_.wire().is_closed = true;
  EXPECT_THAT(message_of(b_.wait_for(pull)), HasSubstr("has not identified itself"));
  EXPECT_TRUE(must(b_.picture(b_.top())).contains("./large"));
}

TEST_F(Pull, KeepsOneSnapshotAtTheSourceUntilItIsForgotten) {
  for (int i = 0; i < 3; ++i)
    must(pull_once());
  const SiteInfo info = must(a_.info());
  ASSERT_EQ(info.states.size(), 1U);
  EXPECT_THAT(message_of(change(a_, SnapshotOp{.name = info.states[0].name, .remove = true})), HasSubstr("needs this"));
  must(change(a_, MirrorOp{.change = MirrorChange::kForget, .peer = info.pins.at(0).mirror}));
  EXPECT_TRUE(must(a_.info()).states.empty());
}

TEST_F(Pull, OnlyTheReceiverChangesAMirror) {
  must(a_.observe(a_.observer().make_directory(a_.top(), "below", 0755, {})));
  must(pull_once());
  const InodeId copy = must(b_.observe(find_path(b_.observer(), b_.top(), "below")));
  EXPECT_TRUE(b_.observe(write_at(b_.observer(), copy, "file", 0, "x")).failed_with(ErrorCode::kReadOnly));
  EXPECT_TRUE(change(b_, SnapshotOp{.name = "own"}, copy).failed_with(ErrorCode::kReadOnly));
  EXPECT_FALSE(change(b_, SnapshotOp{.name = must(b_.info()).states.at(0).name, .remove = true}));
}

TEST_F(Pull, ASwitchoverKeepsDataThatWasNeverSynced) {
  const InodeId file = write(a_, "file", "");
  begin_pull(b_, a_, {});
  ASSERT_TRUE(run_until([this] { return !round_bytes_.empty(); }));
  const FileSystem::HandleId handle = must(a_.observe(a_.observer().open(file, {.write = true}))).handle;
  must(a_.observe(a_.observer().write(handle, 0, Buffer::copy_of("last words"))));
  must(demote_site(a_));
  must(promote_site(b_, false));
  EXPECT_EQ(must(b_.observe(read_tree(b_.observer(), b_.top()))).at("file"), "last words");
  EXPECT_TRUE(a_.observe(write_at(a_.observer(), a_.top(), "late", 0, "x")).failed_with(ErrorCode::kReadOnly));
}

TEST_F(Pull, AFinalStateCountsOnlyWhileTheSourceConfirmsIt) {
  must(pull_once());
  must(demote_site(a_));
  must(pull_once());
  must(promote_site(a_, true));
  write(a_, "later", "one");
  b_.cluster().master().shift_wall(-3600s);
  EXPECT_THAT(message_of(promote_site(b_, false)), HasSubstr("may have undone 'demote'"));
  must(demote_site(a_));
  must(promote_beside_pull());
  EXPECT_EQ(difference(a_, b_), "");
}

TEST_F(Pull, AServiceNoticesThatADemotionWasUndone) {
  begin_pull(b_, a_, {.every_ms = 3'600'000});
  ASSERT_TRUE(run_until([this] { return !round_bytes_.empty(); }));
  must(demote_site(a_));
  simulator_.run_for(5s);
  must(promote_site(a_, true));
  EXPECT_THAT(message_of(promote_site(b_, false)), HasSubstr("has not confirmed its final state"));
  must(demote_site(a_));
  simulator_.run_for(5s);
  must(promote_site(a_, true));
  write(a_, "later", "one");
  must(demote_site(a_));
  must(promote_site(b_, false));
  EXPECT_EQ(difference(a_, b_), "");
}

TEST_F(Pull, AServiceThatCannotReachTheSourceVouchesForNoFinalState) {
  begin_pull(b_, a_, {});
  ASSERT_TRUE(run_until([this] { return !round_bytes_.empty(); }));
  must(demote_site(a_));
  simulator_.run_for(5s);
  ASSERT_TRUE(record_of(b_).is_final);
  a_.cluster().master().pause();
  EXPECT_THAT(message_of(promote_site(b_, false)), HasSubstr("has not confirmed its final state"));
  ASSERT_TRUE(run_until([this] { return !last_failure_.empty(); }));
  simulator_.run_for(1s);
  SimSite::kill(b_.pull_node());
  EXPECT_THAT(message_of(promote_site(b_, false)), HasSubstr(last_failure_));
}

TEST_F(Pull, TheMirrorOfAMirrorKeepsItsOwnInterval) {
  begin_pull(b_, a_, {.every_ms = 12'000});
  ASSERT_TRUE(run_until([this] { return !round_bytes_.empty(); }));
  SimSite c(simulator_, "c", {});
  must(c.start());
  begin_pull(c, b_, {.every_ms = 20'000, .keep = std::vector<KeepRule>{{.for_ms = 3'600'000, .every_ms = 1000}}});
  simulator_.run_for(90s);
  EXPECT_EQ(must(c.info()).states.size(), 5U);
}

TEST_F(Pull, AServiceFindsTheMasterThatHasReplacedItsFirstOne) {
  SimSite c(simulator_, "c", {.spare_masters = 1});
  must(c.start());
  begin_pull(c, a_, {});
  ASSERT_TRUE(run_until([this] { return !round_bytes_.empty(); }));
  SimCluster& cluster = c.cluster();
  cluster.administrator().spawn(cluster.add_master(1));
  simulator_.run_for(15s);
  cluster.administrator().spawn(cluster.remove_master(0));
  simulator_.run_for(15s);
  ASSERT_EQ(cluster.leading_master(), 1U);
  SimSite::kill(cluster.master(0));
  a_.wire().is_closed = true;
  ASSERT_TRUE(run_until([this] { return !last_failure_.empty(); }));
  round_bytes_.clear();
  EXPECT_TRUE(run_until([this] { return !round_bytes_.empty(); }));
}

TEST_F(Pull, DemoteRefusesHardLinksToTheOutside) {
  must(a_.observe(a_.observer().link(write(a_, "shared", "one"), a_.outside(), "other")));
  EXPECT_THAT(message_of(demote_site(a_)), HasSubstr("shared"));
  write(a_, "shared", "still writable");
}

}  // namespace
}  // namespace cairn::mirror
