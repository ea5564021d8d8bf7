// One program opens a file with O_TRUNC while another one on the same mount writes it. The kernel does not order these.
#include <gtest/gtest.h>
#include <optional>
#include <string>
#include <utility>

#include "common/base/units.h"
#include "tests/sim/sim_files.h"
#include "tests/support/repetitions.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

enum class Finish : uint8_t { kFlush, kFsync, kSyncAll };  // of each line

struct Race {
  OpenFile file;
  Finish finish = Finish::kFlush;
  size_t line_bytes = 0;
  bool master_stalls = false;
  std::optional<Result<void>> written{}, truncated{};
};

Task<Result<void>> finish_line(FS& fs, const Race& race) {
  if (race.finish == Finish::kSyncAll) return fs.sync_all(kNever);
  return race.finish == Finish::kFsync ? fs.fsync(race.file.handle, false) : fs.flush(race.file.handle);
}

Task<Result<void>> append_lines(FS& fs, const Race& race, int count, char letter) {
  for (int i = 0; i < count; ++i) {
    Result<uint64_t> at = co_await fs.append(race.file.handle, Buffer::copy_of(std::string(race.line_bytes, letter)));
    if (!at) co_return at.error();
    Result<void> done = co_await finish_line(fs, race);
    if (!done) co_return done;
  }
  co_return Result<void>();
}

Task<void> write_side(FS& fs, Race& race) {
  race.written = co_await append_lines(fs, race, race.master_stalls ? 1 : 3, 'a');
}

Task<void> truncate_side(FS& fs, Race& race) {
  Result<FS::Opened> opened = co_await fs.open(race.file.inode, {.write = true, .truncate = true});
  if (opened) co_await fs.release(opened->handle);
  race.truncated = opened ? Result<void>() : Result<void>(opened.error());
}

// Leaves an empty file whose lease this mount holds, so that the next write needs no master.
Task<Result<void>> write_and_truncate(FS& fs, Race& race) {
  Result<void> done = co_await append_lines(fs, race, 1, 'a');
  if (!done) co_return done;
  co_await truncate_side(fs, race);
  co_return *std::exchange(race.truncated, std::nullopt);
}

void run_race(SimCluster& cluster, Race& race, Duration writer_later) {
  if (race.master_stalls) {
    auto prepared = cluster.run<Result<void>>(0, [&](FS& fs) { return write_and_truncate(fs, race); });
    ASSERT_TRUE(prepared && *prepared);
    cluster.pause_masters();
  }
  auto write = [&] { cluster.mount_node(0).spawn(write_side(*cluster.file_system(0), race)); };
  auto truncate = [&] { cluster.mount_node(0).spawn(truncate_side(*cluster.file_system(0), race)); };
  writer_later > 0ns ? truncate() : write();
  cluster.simulator().run_for(std::chrono::abs(writer_later));
  writer_later > 0ns ? write() : truncate();
  if (race.master_stalls) {
    cluster.simulator().run_for(50ms);
    cluster.resume_masters();
  }
  ASSERT_TRUE(cluster.simulator().run_until([&] { return race.written && race.truncated; }, 300s));
  ASSERT_TRUE(*race.written) << race.written->error().message();
  ASSERT_TRUE(*race.truncated) << race.truncated->error().message();
}

// After one more append, both mounts must see whole lines, and that line last.
void check_file(SimCluster& cluster, const Race& race) {
  auto before = cluster.run<Result<AttributesView>>(0, [&](FS& fs) { return fs.get_attributes(race.file.inode); });
  ASSERT_TRUE(before && *before);
  auto appended = cluster.run<Result<void>>(0, [&](FS& fs) { return append_lines(fs, race, 1, 'z'); });
  ASSERT_TRUE(appended && *appended) << (appended ? appended->error().message() : "no end");
  std::string seen[2];
  for (size_t mount = 0; mount < 2; ++mount) {
    auto read =
        cluster.run<Result<Payload>>(mount, [&](FS& fs) { return read_range(fs, race.file.inode, 0, 4 * kMiB); });
    ASSERT_TRUE(read && *read);
    seen[mount] = flatten(**read).view();
  }
  ASSERT_EQ(seen[0].size(), seen[1].size());
  ASSERT_EQ(seen[0].size(), (*before)->attributes.size + race.line_bytes);
  const std::string expected = std::string(seen[0].size() - race.line_bytes, 'a') + std::string(race.line_bytes, 'z');
  ASSERT_TRUE(seen[0] == expected && seen[1] == expected) << seen[0].size() << " bytes";
}

Task<void> extend_side(FS& fs, Race& race) {
  FS::Changes longer;
  longer.size = race.line_bytes;
  Result<AttributesView> set = co_await fs.set_attributes(race.file.inode, longer);
  Result<void> done = set ? Result<void>() : Result<void>(set.error());
  if (done) done = co_await fs.fsync(race.file.handle, false);
  race.written = std::move(done);
}

TEST(Truncation, BesideAnExtensionLeavesTheNextAppendAtTheEnd) {
  SimClusterOptions options;
  options.client.names_local = true;
  SimCluster cluster(1, options);
  ASSERT_TRUE(cluster.start());
  for (int i = 0; i < 60; ++i) {
    auto file = cluster.run<Result<OpenFile>>(0, [i](FS& fs) { return make_open_file(fs, std::to_string(i)); });
    ASSERT_TRUE(file && *file);
    Race race{.file = **file, .line_bytes = 100};
    auto dirty = cluster.run<Result<void>>(0, [&](FS& fs) { return fs.write(race.file.handle, 0, Buffer::zeros(1)); });
    ASSERT_TRUE(dirty && *dirty);
    cluster.mount_node(0).spawn(truncate_side(*cluster.file_system(0), race));
    cluster.simulator().run_for(i * 200us);
    cluster.mount_node(0).spawn(extend_side(*cluster.file_system(0), race));
    ASSERT_TRUE(cluster.simulator().run_until([&] { return race.written && race.truncated; }, 300s));
    ASSERT_TRUE(*race.written && *race.truncated);
    auto before = cluster.run<Result<AttributesView>>(0, [&](FS& fs) { return fs.get_attributes(race.file.inode); });
    auto at = cluster.run<Result<uint64_t>>(0, [&](FS& fs) { return fs.append(race.file.handle, Buffer::zeros(1)); });
    ASSERT_TRUE(before && *before && at && *at);
    ASSERT_EQ(**at, (*before)->attributes.size) << "round " << i;
  }
}

TEST(Truncation, ThatTimedOutIsNotOvertakenByAnAppend) {
  SimClusterOptions options{.mounts = 2};
  options.client.request_timeout = 2s;
  SimCluster cluster(1, options);
  ASSERT_TRUE(cluster.start());
  cluster.simulator().run_for(2s);
  const OpenFile file = *cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "log"); }).value();
  const auto append = [&](FS& fs) { return fs.append(file.handle, Buffer::copy_of("line")); };
  ASSERT_TRUE(cluster.run<Result<uint64_t>>(0, append).value());
  cluster.simulator().run_for(1s);
  cluster.pause_masters();
  const auto truncate = [&](FS& fs) { return fs.set_attributes(file.inode, {.size = 0}); };
  ASSERT_FALSE(cluster.run<Result<AttributesView>>(0, truncate).value());
  cluster.resume_masters();
  ASSERT_TRUE(cluster.run<Result<uint64_t>>(0, append).value());
  const auto read = cluster.run<Result<Payload>>(1, [&](FS& fs) { return read_range(fs, file.inode, 0, 4); });
  ASSERT_TRUE(read && *read);
  EXPECT_EQ(flatten(**read).view(), "line");
}

Task<Result<void>> write_and_commit(FS& fs, OpenFile file) {
  Result<void> done = co_await fs.write(file.handle, 0, Buffer::copy_of("line"));
  if (done) done = co_await fs.sync_all(kNever);
  co_return done;
}

Task<Result<void>> reopen_and_sync(FS& fs, InodeId inode) {
  const Result<FS::Opened> opened = co_await fs.open(inode, {.write = true});
  if (!opened) co_return opened.error();
  const Result<void> synced = co_await fs.fsync(opened->handle, false);
  co_await fs.release(opened->handle);
  co_return synced;
}

// A returned chunkserver joins the chunk, so the masters refuse the seal, and the writer asks for the new version.
TEST(Truncation, ByAnotherMountDuringARefusedSealIsNoLoss) {
  for (int i = 0; i < 12; ++i) {
    SimClusterOptions options{.mounts = 2};
    options.client.names_local = true;
    SimCluster cluster(i + 1, options);
    ASSERT_TRUE(cluster.start());
    cluster.server(0).crash(Crash::kProcess);
    const OpenFile file = *cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "log"); }).value();
    ASSERT_TRUE(cluster.run<Result<void>>(0, [&](FS& fs) { return write_and_commit(fs, file); }).value());
    cluster.start_server(0);
    cluster.simulator().run_for(3s);
    cluster.mount_node(0).spawn(cluster.file_system(0)->release(file.handle));
    cluster.simulator().run_for(i * 5ms);
    const auto truncate = [&](FS& fs) { return fs.set_attributes(file.inode, {.size = 0}); };
    ASSERT_TRUE(cluster.run<Result<AttributesView>>(1, truncate).value());
    cluster.simulator().run_for(100ms);
    EXPECT_TRUE(cluster.run<Result<void>>(0, [&](FS& fs) { return reopen_and_sync(fs, file.inode); }).value()) << i;
  }
}

TEST(Truncation, BesideAWriterOfTheSameMountFailsNothingAndLeavesWholeLines) {
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    // The delays cover the replies of one master, and the second mount only checks the result.
    SimClusterOptions options{.masters = 1, .mounts = 2};
    options.client.names_local = seed % 2 == 0;
    SimCluster cluster(seed, options);
    ASSERT_TRUE(cluster.start());
    for (int i = 0; i < 360; i += sampled(11, 1)) {
      SCOPED_TRACE("seed " + std::to_string(seed) + ", round " + std::to_string(i));
      auto file = cluster.run<Result<OpenFile>>(0, [i](FS& fs) { return make_open_file(fs, std::to_string(i)); });
      ASSERT_TRUE(file && *file);
      Race race{.file = **file,
                .finish = static_cast<Finish>(i % 3),
                .line_bytes = i % 2 == 0 ? 100 : 300 * kKiB,
                .master_stalls = seed > 2};
      ASSERT_NO_FATAL_FAILURE(run_race(cluster, race, (i / 6 - 40) * 200us));
      ASSERT_NO_FATAL_FAILURE(check_file(cluster, race));
    }
  }
}

}  // namespace
}  // namespace cairn
