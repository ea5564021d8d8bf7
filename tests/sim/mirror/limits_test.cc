// The limits in docs/mirror.md: extreme trees, and what stops a round.
#include "common/namespace/mirror_fields.h"
#include "tests/sim/faults/master_states.h"
#include "tests/sim/mirror/two_sites.h"
#include "tests/sim/server_image.h"
#include "tests/support/repetitions.h"

namespace cairn::mirror {
namespace {

using testing::HasSubstr;

Task<Result<void>> add_links(FileSystem& fs, InodeId file, InodeId directory, uint64_t count) {
  for (uint64_t i = 0; i < count; ++i) {
    const Result<Entry> linked = co_await fs.link(file, directory, std::to_string(i));
    if (!linked) co_return linked.error();
  }
  co_return Result<void>();
}

// Returns the deepest directory.
Task<Result<InodeId>> add_levels(FileSystem& fs, InodeId directory, uint64_t count) {
  for (uint64_t i = 0; i < count; ++i) {
    const Result<Entry> made = co_await fs.make_directory(directory, "d", 0755, {});
    if (!made) co_return made.error();
    directory = made->attributes.inode;
  }
  co_return directory;
}

class MirrorLimits : public TwoSites {
 protected:
  InodeId add_directory(const std::string& name) {
    return must(a_.observe(a_.observer().make_directory(a_.top(), name, 0755, {}))).attributes.inode;
  }
  void expect_equal_after_a_round() {
    must(pull_once());
    EXPECT_EQ(difference(a_, b_), "");
  }
};

// With more than 1,024 names, a file no longer knows all its directories.
TEST_F(MirrorLimits, AFileWithVeryManyNamesStaysOneFile) {
  const InodeId file = write(a_, "file", "one");
  const InodeId links = add_directory("links");
  must(a_.observe(add_links(a_.observer(), file, links, repetitions(1030U, kMaxLinks - 1))));
  expect_equal_after_a_round();
  write(a_, "file", "two");
  must(a_.observe(a_.observer().rename(links, "7", a_.top(), "moved", 0)));
  must(a_.observe(a_.observer().unlink(a_.top(), "file")));
  must(a_.observe(a_.observer().link(file, add_directory("new"), "last")));
  expect_equal_after_a_round();
}

// One Path has at most 1,024 names.
TEST_F(MirrorLimits, ATreeMayBeVeryDeep) {
  const InodeId deepest = must(a_.observe(add_levels(a_.observer(), a_.top(), repetitions(sampled(30, 1030), 10'000))));
  must(a_.observe(write_at(a_.observer(), deepest, "file", 0, "one")));
  must(pull_once());
  must(a_.observe(write_at(a_.observer(), deepest, "file", 0, "two")));
  expect_equal_after_a_round();
  must(a_.observe(a_.observer().rename(a_.top(), "d", a_.outside(), "d", 0)));
  expect_equal_after_a_round();
}

TEST_F(MirrorLimits, ADirectoryWithSnapshotsStopsTheRoundThatRemovesIt) {
  const InodeId below = add_directory("below");
  must(change(a_, SnapshotOp{.name = "own"}, below));
  must(pull_once());
  must(demote_site(a_));
  must(promote_beside_pull());
  must(b_.observe(b_.observer().remove_directory(b_.top(), "below")));
  const auto pull_back = [this] { return a_.wait_for(begin_pull(a_, b_, {.once = true})); };
  EXPECT_FALSE(pull_back());
  const std::string error = record_of(a_).report.error;
  EXPECT_THAT(error, testing::ContainsRegex("^below: .*has snapshots"));
  const InodeId named = must(a_.observe(find_path(a_.observer(), a_.top(), error.substr(0, error.find(':')))));
  must(change(a_, SnapshotOp{.name = "own", .remove = true}, named));
  must(pull_back());
  EXPECT_EQ(difference(a_, b_), "");
}

TEST_F(MirrorLimits, SnapshotsBelowARemovedDirectoryAreNamedByTheirPresentPath) {
  const InodeId home = must(a_.observe(add_levels(a_.observer(), add_directory("team"), 1)));
  must(change(a_, SnapshotOp{.name = "own"}, home));
  must(pull_once());
  must(demote_site(a_));
  must(promote_beside_pull());
  must(b_.observe(b_.observer().rename(b_.top(), "team", b_.outside(), "team", 0)));
  const auto pull_back = [this] { return message_of(a_.wait_for(begin_pull(a_, b_, {.once = true}))); };
  const std::string error = pull_back();
  const std::string command = "'cairn snapshot delete /top/";
  ASSERT_THAT(error, HasSubstr(command));
  const size_t start = error.find(command) + command.size();
  const std::string path = error.substr(start, error.find("/.snapshots/*'") - start);
  must(change(a_, SnapshotOp{.name = "own", .remove = true},
              must(a_.observe(find_path(a_.observer(), a_.top(), path)))));
  EXPECT_EQ(pull_back(), "");
}

TEST_F(MirrorLimits, SchedulesPauseInAMirror) {
  const InodeId below = add_directory("below");
  const auto snapshots = [this, below] {
    return must(a_.observe(ask_about_trees(a_.observer(), below, MirrorInfoRequest{}))).states.size();
  };
  must(change(a_, SetTreeOp{.schedule = Schedule{.every_ms = 1000}}, below));
  simulator_.run_for(3s);
  must(demote_site(a_));
  const size_t before = snapshots();
  ASSERT_GT(before, 0U);
  simulator_.run_for(10s);
  EXPECT_EQ(snapshots(), before);
  must(promote_site(a_, true));
  simulator_.run_for(10s);
  EXPECT_GT(snapshots(), before);
}

TEST_F(MirrorLimits, DemoteRefusesAClaimedDirectory) {
  must(change(a_, ClaimOp{}));
  EXPECT_THAT(message_of(demote_site(a_)), HasSubstr("cairn claim release"));
  write(a_, "file", "still writable");
}

TEST_F(MirrorLimits, NoStateLacksWhatADeadWriterHasSynced) {
  const InodeId file = write(a_, "log", "");
  must(pull_once());
  const FileSystem::HandleId handle = must(a_.observe(a_.observer().open(file, {.write = true}))).handle;
  for (const uint64_t offset : {0, 4}) {
    must(a_.observe(a_.observer().write(handle, offset, Buffer::copy_of("data"))));
    must(a_.observe(a_.observer().fsync(handle, true)));
  }
  SimCluster& cluster = a_.cluster();
  for (size_t server = 0; server < cluster.servers(); ++server)
    SimSite::kill(cluster.server(server));
  SimSite::kill(cluster.mount_node(0));
  cluster.start_mount(0);
  simulator_.run_for(30s);
  EXPECT_THAT(message_of(pull_once()), HasSubstr("a mount that has died"));
  for (size_t server = 0; server < cluster.servers(); ++server)
    cluster.start_server(server);
  simulator_.run_for(30s);
  must(pull_once());
  EXPECT_EQ(must(b_.observe(read_tree(b_.observer(), b_.top()))).at("log"), "datadata");
}

class DamagedAtTheMirror : public MirrorLimits {
 protected:
  void SetUp() override {
    MirrorLimits::SetUp();
    const std::string data = random_text(256 * kKiB, 1);  // a small chunk would not be in the log
    write(a_, "file", data);
    must(b_.wait_for(begin_pull(b_, a_, {.verified_bytes_per_second = 0, .once = true})));
    simulator_.run_for(15s);
    for (size_t server = 0; server < b_.cluster().servers(); ++server) {
      MemoryDisk& disk = b_.cluster().server(server).memory_disk();
      for (const std::string& name : must(disk.list("/data/log"))) {
        const std::string path = "/data/log/" + name;
        std::string bytes(must(disk.file_size(path)), 0);
        ASSERT_TRUE(disk.open(path, {}).value()->read(0, std::as_writable_bytes(std::span(bytes))));
        if (const size_t at = bytes.find(data.substr(0, 32)); at != std::string::npos) must(disk.flip_byte(path, at));
      }
    }
  }
};

TEST_F(DamagedAtTheMirror, AFileThatChangesIsSentInFull) {
  write(a_, "file", "changed", 100'000);
  const auto pull = [this] { return b_.wait_for(begin_pull(b_, a_, {.verified_bytes_per_second = 0, .once = true})); };
  EXPECT_FALSE(b_.observe(read_tree(b_.observer(), b_.top())));  // the masters learn of the damage
  EXPECT_FALSE(pull());
  must(pull());
  EXPECT_EQ(difference(a_, b_), "");
}

TEST_F(DamagedAtTheMirror, VerificationFetchesTheFileAgain) {
  must(pull_once());
  ASSERT_EQ(record_of(b_).check.damaged, "file");
  expect_equal_after_a_round();
  EXPECT_THAT(MasterStates(b_.cluster()).compare_when_caught_up(), HasSubstr("only the snapshot mirror-"));
}

class LostAtTheMirror : public MirrorLimits {
 protected:
  void SetUp() override {
    MirrorLimits::SetUp();
    for (size_t server = 0; server < b_.cluster().servers(); ++server)
      without_chunks_.emplace_back(b_.cluster().server(server).disk());
    for (const char* name : {"lost", "moved", "replaced"})
      write(a_, name, random_text(kMiB, 1));
    must(pull_once());
  }
  void lose_all_chunks() {
    SimCluster& cluster = b_.cluster();
    for (size_t server = 0; server < cluster.servers(); ++server) {
      SimSite::kill(cluster.server(server));
      without_chunks_[server].write_to(cluster.server(server).disk());
      cluster.start_server(server);
    }
    simulator_.run_for(30s);
  }

 private:
  std::vector<ServerImage> without_chunks_;
};

TEST_F(LostAtTheMirror, AResumedRoundBeginsAgain) {
  must(a_.observe(a_.observer().unlink(a_.top(), "replaced")));
  write(a_, "replaced", random_text(5 * kMiB, 2));
  begin_pull(b_, a_, {.every_ms = 1000, .bytes_per_second = 200 * kKiB, .verified_bytes_per_second = 0});
  while (record_of(b_).round.value_or(MirrorRound()).position.size() <= kRoundOrderBytes)
    simulator_.run_for(1s);
  SimSite::kill(b_.pull_node());
  simulator_.run_for(15s);
  lose_all_chunks();
  must(b_.wait_for(begin_pull(b_, a_, {.verified_bytes_per_second = 0, .once = true})));
  for (const char* name : {"lost", "moved"})
    must(a_.observe(a_.observer().unlink(a_.top(), name)));
  expect_equal_after_a_round();
}

TEST_F(LostAtTheMirror, VerificationRestoresEachFile) {
  lose_all_chunks();
  for (const char* name : {"lost", "moved", "replaced"}) {
    must(pull_once());
    EXPECT_EQ(record_of(b_).check.damaged, name);
    must(pull_once());
  }
  EXPECT_EQ(difference(a_, b_), "");
}

// More names than fit into one request.
TEST_F(LostAtTheMirror, AServiceFetchesManyFilesInOneRound) {
  const InodeId below = add_directory("below");
  for (int i = 0; i < 24; ++i)
    must(
        a_.observe(write_at(a_.observer(), below, std::string(200, 'n') + std::to_string(i), 0, random_text(9000, i))));
  must(b_.wait_for(begin_pull(b_, a_, {.verified_bytes_per_second = 0, .once = true})));
  lose_all_chunks();
  round_bytes_.clear();
  begin_pull(b_, a_, {.every_ms = 1000});
  while (record_of(b_).check.verified_at == 0 && round_bytes_.size() < 10)
    simulator_.run_for(1s);
  EXPECT_LE(round_bytes_.size(), 6U);
  EXPECT_EQ(last_failure_, "");
  SimSite::kill(b_.pull_node());
  simulator_.run_for(15s);
  expect_equal_after_a_round();
}

TEST_F(LostAtTheMirror, FilesThatChangeAreSentInFull) {
  lose_all_chunks();
  write(a_, "lost", "changed");
  write(a_, "moved", "changed");
  must(a_.observe(a_.observer().rename(a_.top(), "moved", a_.top(), "elsewhere", 0)));
  must(a_.observe(a_.observer().unlink(a_.top(), "replaced")));
  write(a_, "replaced", "changed" + random_text(kMiB, 1));
  must(b_.wait_for(begin_pull(b_, a_, {.verified_bytes_per_second = 0, .once = true})));
  EXPECT_EQ(difference(a_, b_), "");
}

}  // namespace
}  // namespace cairn::mirror
