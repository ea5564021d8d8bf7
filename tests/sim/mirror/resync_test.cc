// `cairn mirror resync`: any two trees become equal, and only their differences cross the link.
#include "common/namespace/mirror_fields.h"
#include "fs/mirror/resync/begin_resync.h"
#include "fs/mirror/resync/resync_receiver.h"
#include "tests/sim/mirror/site_masters.h"
#include "tests/sim/mirror/tree_changer.h"
#include "tests/sim/mirror/two_sites.h"
#include "tests/sim/server_image.h"
#include "tests/support/repetitions.h"

namespace cairn::mirror {
namespace {

using testing::HasSubstr;

Task<Result<void>> scramble(FileSystem& fs, InodeId top, uint64_t seed, int steps) {
  TreeChanger changer(fs, top, top, seed);
  for (int i = 0; i < steps; ++i)
    (void)co_await changer.step();
  co_await changer.close_file();
  Result<void> synced = co_await fs.sync_all(kNever);
  co_return synced;
}

Task<Result<void>> feed_resync(Site& site, std::vector<Record> records) {
  Result<void> done = co_await outcome_of(begin_resync(site, true));
  StringPipe replies;
  ResyncReceiver receiver(site, replies, {}, 0);
  Begin begin{.target = {.epoch = 1}, .name = "state", .position = std::string(kRoundOrderBytes, 'p')};
  if (done) done = co_await receiver.put(std::move(begin));
  for (Record& record : records) {
    if (done) done = co_await receiver.put(std::move(record));
  }
  co_await receiver.stop();
  co_return done;
}

class Resyncs : public TwoSites {
 protected:
  static constexpr uint64_t kParts = 12;
  static constexpr uint64_t kPartBytes = 8 * kKiB;
  static constexpr uint64_t kSlowRate = 2 * kKiB;  // 4 s for each part

  Result<void> resync(SimSite& site, bool adopt = true) {
    const std::string source = adopt ? must(a_.info()).name : "";
    return as_receiver(site, [&](Site& opened) { return outcome_of(begin_resync(opened, adopt, source)); });
  }
  static void add_name(SimSite& site, InodeId file, const std::string& name) {
    must(site.observe(site.observer().link(file, site.top(), name)));
  }
  static void write_parts(SimSite& site, uint64_t seed) {
    for (uint64_t i = 0; i < kParts; ++i)
      write(site, "image", random_text(kPartBytes, seed + i), i * kChunkSizeBytes);
  }
  void forget_at_source() {
    must(change(a_, MirrorOp{.change = MirrorChange::kForget, .force = true, .peer = must(b_.info()).name}));
  }
  std::string position() { return record_of(b_).round.value_or(MirrorRound()).position; }
  void pull_slowly_for(Duration time) {
    begin_pull(b_, a_, {.resync_bytes_per_second = kSlowRate});
    simulator_.run_for(time);
    SimSite::kill(b_.pull_node());
    simulator_.run_for(15s);
    ASSERT_GT(position().size(), kRoundOrderBytes);
  }
  // Returns the bytes that have crossed the link, in both directions.
  uint64_t pull_until_equal() {
    must(pull_once());
    EXPECT_EQ(difference(a_, b_), "");
    return a_.wire().carried_bytes;
  }
};

TEST_F(Resyncs, AForgottenMirrorGetsOnlyWhatDiffers) {
  write(a_, "large", random_text(kMiB, 1));
  must(pull_once());
  const TreePicture old = must(b_.picture(b_.top()));
  forget_at_source();
  write(a_, "large", "changed", 300 * kKiB);
  EXPECT_THAT(message_of(pull_once()), HasSubstr("'cairn mirror resync /top'"));
  must(resync(b_, false));
  EXPECT_LT(pull_until_equal(), kHashedRangeBytesMax + 4 * kKiB);
  const SiteInfo info = must(b_.info());
  ASSERT_EQ(info.states.size(), 3U);
  EXPECT_THAT(info.states[1].name, HasSubstr("before-resync"));
  EXPECT_EQ(first_difference(must(b_.picture(info.states[1].top)), old), "");
}

TEST_F(Resyncs, AnUnknownOrEmptySourceMustBeNamed) {
  SimSite stranger(simulator_, "c", {});
  must(stranger.start());
  write(stranger, "other", "text");
  write(a_, "file", "text");
  must(pull_once());
  must(resync(b_, false));
  const auto pull_from_stranger = [&] { return message_of(b_.wait_for(begin_pull(b_, stranger, {.once = true}))); };
  const std::string refusal = pull_from_stranger();
  EXPECT_THAT(refusal, HasSubstr("resync /top --source " + must(stranger.info()).name));
  must(a_.observe(a_.observer().unlink(a_.top(), "file")));
  EXPECT_THAT(message_of(pull_once()), HasSubstr("is empty"));
  must(resync(b_));
  EXPECT_THAT(pull_from_stranger(), HasSubstr("is not known"));
  EXPECT_TRUE(must(stranger.info()).pins.empty());
  EXPECT_TRUE(must(b_.observe(read_tree(b_.observer(), b_.top()))).contains("file"));
  pull_until_equal();
}

TEST_F(Resyncs, ARecoveredSourceNeedsNoConfirmation) {
  write(a_, "file", "");
  const std::string dump = must(dump_metadata(a_));
  write(a_, "later", "");
  must(pull_once());
  must(recover_from_dump(a_, dump));
  must(resync(b_, false));
  pull_until_equal();
}

TEST_F(Resyncs, HardLinksAreSplitAndJoinedWithoutTraffic) {
  const std::string data = random_text(20 * kKiB, 1);
  const InodeId all = write(b_, "single", data);
  for (const char* name : {"one", "one too", "two", "two too"})
    add_name(b_, all, name);
  for (const char* name : {"joined", "joined too"})
    write(b_, name, data);
  write(a_, "single", data);
  for (const std::string name : {"one", "two", "joined"})
    add_name(a_, write(a_, name, data), name + " too");
  must(resync(b_));
  EXPECT_LT(pull_until_equal(), 4 * kKiB);
}

TEST_F(Resyncs, HolesAreNeitherReadNorFilled) {
  constexpr uint64_t kPiB = uint64_t{1} << 50;
  write(a_, "sparse", "end", kPiB - 3);
  write(a_, "sparse", "start");
  write(b_, "sparse", "middle", kPiB / 2);
  const InodeId file = write(b_, "sparse", "start" + std::string(100 * kKiB, '\0'));
  must(resync(b_));
  EXPECT_LT(pull_until_equal(), 4 * kKiB);
  EXPECT_LE(must(b_.observe(b_.observer().get_attributes(file))).attributes.allocated_bytes, 16 * kKiB);
}

TEST_F(Resyncs, ResumesInsideAFileAndKeepsLinksApart) {
  const InodeId shared = write(b_, "early", "text");
  add_name(a_, write(a_, "early", "text"), "early too");
  write_parts(a_, 1);
  write_parts(b_, 1);
  add_name(a_, write(a_, "late", "text"), "late too");
  add_name(b_, shared, "late");
  must(resync(b_));
  pull_slowly_for(42s);
  begin_pull(b_, a_, {.resync_bytes_per_second = kSlowRate});
  EXPECT_TRUE(simulator_.run_until([this] { return !round_bytes_.empty(); }, 36s)) << "all of it would take 48 s";
  EXPECT_EQ(difference(a_, b_), "");
}

TEST_F(Resyncs, ShowsProgressAndWarnsOnlyAfterItHasStopped) {
  write_parts(a_, 1);
  must(resync(b_));
  a_.set_reachable(false);
  EXPECT_FALSE(pull_once());
  a_.set_reachable(true);
  std::string progress;
  const auto note = [&progress](const std::string& words) { progress = words; };
  begin_pull(b_, a_, {.resync_bytes_per_second = kSlowRate, .resync_advances = note});
  ASSERT_TRUE(run_until([&progress] { return !progress.empty(); }));
  EXPECT_THAT(progress, HasSubstr("MiB of the next file"));
  EXPECT_EQ(must(statuses_of_mirrors(b_)).at(0).trouble, "");
  SimSite::kill(b_.pull_node());
  simulator_.run_for(30s);
  EXPECT_THAT(must(statuses_of_mirrors(b_)).at(0).trouble, HasSubstr("a resync is unfinished"));
}

TEST_F(Resyncs, GoesOnWithAnotherStateIfTheTargetVanishes) {
  add_name(a_, write(a_, "linked", "one"), "linked too");
  write_parts(a_, 1);
  must(resync(b_));
  pull_slowly_for(40s);
  forget_at_source();
  write(a_, "linked", "two");
  pull_until_equal();
}

TEST_F(Resyncs, PromoteReturnsToTheLastWholeState) {
  write_parts(a_, 1);
  must(pull_once());
  const TreePicture whole = must(b_.picture(b_.top()));
  write_parts(a_, 100);
  must(resync(b_));
  pull_slowly_for(40s);
  ASSERT_NE(first_difference(must(b_.picture(b_.top())), whole), "");
  must(promote_site(b_, true));
  EXPECT_EQ(first_difference(must(b_.picture(b_.top())), whole), "");
  EXPECT_THAT(message_of(resync(b_)), HasSubstr("it has taken over"));
}

TEST_F(Resyncs, AnOrdinaryDirectoryNeedsConsentAndHasNoStateToPromote) {
  must(b_.observe(b_.observer().link(write(b_, "file", "copy"), b_.outside(), "other")));
  EXPECT_THAT(message_of(resync(b_, false)), HasSubstr("--adopt"));
  EXPECT_THAT(message_of(resync(b_)), HasSubstr("hard links outside"));
  EXPECT_EQ(must(b_.info()).phase(), MirrorPhase::kWritable);
  must(b_.observe(b_.observer().unlink(b_.outside(), "other")));
  must(resync(b_));
  const std::string before = must(b_.info()).states.at(0).name;
  EXPECT_THAT(message_of(promote_site(b_, true)), HasSubstr("'cairn mirror revert /top " + before));
  must(revert_site(b_, before));
  must(promote_site(b_, true));
  EXPECT_EQ(must(b_.observe(read_tree(b_.observer(), b_.top()))).at("file"), "copy");
}

TEST_F(Resyncs, FetchesOnlyTheLostChunksAndClearsTheDamage) {
  SimCluster& cluster = b_.cluster();
  write(a_, "image", random_text(200 * kKiB, 1), kChunkSizeBytes);
  must(pull_once());
  std::vector<ServerImage> earlier;
  for (size_t server = 0; server < cluster.servers(); ++server)
    earlier.emplace_back(cluster.server(server).disk());
  write(a_, "image", "lost");
  write(a_, "small", "lost");
  must(b_.wait_for(begin_pull(b_, a_, {.verified_bytes_per_second = 0, .once = true})));
  for (size_t server = 0; server < cluster.servers(); ++server) {
    SimSite::kill(cluster.server(server));
    earlier[server].write_to(cluster.server(server).disk());
    cluster.start_server(server);
  }
  simulator_.run_for(30s);
  must(pull_once());
  ASSERT_EQ(record_of(b_).check.damaged, "image");
  must(resync(b_));
  EXPECT_LT(pull_until_equal(), 8 * kKiB);
  EXPECT_EQ(record_of(b_).check.damaged, "");
}

TEST_F(Resyncs, ADeepTreeNeedsNoReplyForEachDirectory) {
  for (SimSite* site : {&a_, &b_}) {
    InodeId directory = site->top();
    for (int i = 0; i < 100; ++i)
      directory = must(site->observe(site->observer().make_directory(directory, "d", 0755, {}))).attributes.inode;
    must(site->observe(write_at(site->observer(), directory, "file", 0, site->name())));
  }
  must(resync(b_));
  EXPECT_LT(pull_until_equal(), 100 * 30U) << "a reply has more than 30 bytes";
}

TEST_F(Resyncs, TheSourceReachesNeitherSnapshotsNorTheTargetsOfLinks) {
  const auto feed = [this](const std::vector<Record>& records) {
    return message_of(as_receiver(b_, [&records](Site& site) { return feed_resync(site, records); }));
  };
  must(b_.observe(b_.observer().make_symlink(b_.top(), "way", "../outside", {})));
  EXPECT_EQ(feed({Create{.name = "way", .type = FileType::kDirectory}, Create{.name = "file"}}), "");
  EXPECT_EQ(must(b_.picture(b_.outside())).size(), 1U);
  EXPECT_THAT(feed({Create{.name = ".snapshots", .type = FileType::kDirectory}}), HasSubstr("must not use"));
  EXPECT_THAT(feed({Link{.name = "name", .link_key = b_.outside().value}}), HasSubstr("has not sent"));
  EXPECT_THAT(feed({Ask{}, Data{.bytes = Buffer::copy_of("data")}}), HasSubstr("has asked for"));
}

class RandomResyncs : public Resyncs, public testing::WithParamInterface<int> {};

// Both trees begin with the same changes, so that many paths agree.
TEST_P(RandomResyncs, EndEqualDespiteInterruptions) {
  const std::unique_ptr<Random> random = make_seeded_random(GetParam());
  const auto scramble_site = [](SimSite& site, uint64_t seed, int steps) {
    must(site.observe(scramble(site.observer(), site.top(), seed, steps)));
  };
  for (SimSite* site : {&a_, &b_}) {
    scramble_site(*site, GetParam(), 80);
    scramble_site(*site, random->next_u64(), 30);
  }
  must(resync(b_));
  for (int i = 0; i < 3; ++i) {
    begin_pull(b_, a_, {.bytes_per_second = 4 * kKiB, .resync_bytes_per_second = kKiB});
    simulator_.run_for(std::chrono::milliseconds(random->below(40'000)));
    SimSite::kill(random->chance(1, 2) ? b_.pull_node() : a_.serve_node());
    if (random->chance(1, 2)) scramble_site(a_, random->next_u64(), 10);
    if (random->chance(1, 3)) must(resync(b_));
  }
  pull_until_equal();
}
INSTANTIATE_TEST_SUITE_P(Seeds, RandomResyncs, testing::Range(0, repetitions(sampled(1, 6), 200)));

}  // namespace
}  // namespace cairn::mirror
