// Data that a mount has not sent yet is visible to all readers, and never delays other writes.
#include <gtest/gtest.h>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/random.h"
#include "common/base/units.h"
#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kPage = 8 * kKiB;

// Writes pages in random order in two chunks, with truncations, zeros and reads in between. `file` is the expected
// content.
Task<Result<OpenFile>> work_on_pages(FS& fs, uint64_t seed, std::string& file) {
  Result<OpenFile> made = co_await make_open_file(fs, "pages");
  if (!made) co_return made;
  auto random = make_seeded_random(seed);
  constexpr uint64_t kBegin = kChunkSizeBytes - 32 * kPage;
  for (int i = 0; i < 400; ++i) {
    uint64_t at = random->below(64) * kPage + random->below(3) * 100;
    uint64_t size = random->chance(1, 2) ? kPage : 1 + random->below(300);
    Result<void> done;
    if (random->chance(1, 40)) {
      FS::Changes changes;
      changes.size = kBegin + at;
      Result<AttributesView> cut = co_await fs.set_attributes(made->inode, changes);
      if (!cut) done = cut.error();
      file.resize(at, '\0');
    } else if (random->chance(1, 20)) {
      done =
          co_await fs.change_range(made->handle, FS::RangeChange::kPunch, kBegin + at, size, true, [] { return true; });
      if (at < file.size()) file.replace(at, size, std::string(std::min(size, file.size() - at), '\0'));
    } else if (random->chance(1, 20) && at < file.size()) {
      Result<Payload> read = co_await fs.read(made->handle, kBegin + at, static_cast<uint32_t>(size));
      if (!read) done = read.error();
      if (read && flatten(*read).view() != std::string_view(file).substr(at, size))
        done = Error(ErrorCode::kCorrupt, "it reads something else after " + std::to_string(i) + " steps");
    } else {
      std::string text(size, static_cast<char>('a' + random->below(26)));
      done = co_await fs.write(made->handle, kBegin + at, Buffer::copy_of(text));
      if (file.size() < at + size) file.resize(at + size, '\0');
      file.replace(at, size, text);
    }
    if (!done) co_return done.error();
  }
  co_return made;
}

TEST(Unsent, PagesInNoOrderAreTheFileForAllMounts) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    SimCluster cluster(seed, {.mounts = 2});
    ASSERT_TRUE(cluster.start());
    std::string file;
    auto made = cluster.run<Result<OpenFile>>(0, [&](FS& fs) { return work_on_pages(fs, seed, file); });
    ASSERT_TRUE(made && *made) << seed << ": " << (made ? made->error().message() : "no end");
    auto read = cluster.run<Result<Payload>>(1, [&](FS& fs) {
      return read_range(fs, (*made)->inode, kChunkSizeBytes - 32 * kPage, static_cast<uint32_t>(kMiB));
    });
    ASSERT_TRUE(read && *read) << seed;
    EXPECT_TRUE(flatten(**read).view() == file) << seed;
  }
}

Task<Result<Payload>> punch_unsent_page(FS& fs) {
  const Result<OpenFile> made = co_await make_open_file(fs, "small");
  if (!made) co_return made.error();
  Result<void> done = co_await fs.write(made->handle, 0, Buffer::copy_of("abcd"));
  if (done) done = co_await fs.change_range(made->handle, FS::RangeChange::kPunch, 1, 2, true, {});
  if (!done) co_return done.error();
  Result<Payload> data = co_await fs.read(made->handle, 0, 4);
  co_return data;
}

// The mount caches the last page of a small file when it sends the file.
TEST(Unsent, AHoleInAnUnsentFileReadsAsZeros) {
  SimCluster cluster(1, {});
  ASSERT_TRUE(cluster.start());
  const auto read = cluster.run<Result<Payload>>(0, punch_unsent_page);
  ASSERT_TRUE(read && *read);
  EXPECT_EQ(flatten(**read).view(), std::string_view("a\0\0d", 4));
}

// Every file keeps its data until its write-back; together they use all the memory.
Task<Result<void>> write_many_files(FS& fs) {
  std::vector<FS::HandleId> handles;
  for (int i = 0; i < 20; ++i) {
    Result<OpenFile> made = co_await make_open_file(fs, "file" + std::to_string(i));
    if (!made) co_return made.error();
    handles.push_back(made->handle);
  }
  for (uint64_t page = 0; page < 20; ++page) {
    for (FS::HandleId handle : handles) {
      Result<void> written = co_await fs.write(handle, 2 * page * kPage, Buffer::zeros(kPage));
      if (!written) co_return written;
    }
  }
  Result<void> large = co_await fs.write(handles.front(), 0, Buffer::zeros(kMiB));
  co_return large;
}

TEST(Unsent, LittleMemoryIsEnoughForManyFiles) {
  SimCluster cluster(1, {.client = {.write_buffer_bytes = 100'000}});
  ASSERT_TRUE(cluster.start());
  auto written = cluster.run<Result<void>>(0, [](FS& fs) { return write_many_files(fs); }, 60s);
  ASSERT_TRUE(written) << "it waits forever";
  EXPECT_TRUE(*written) << written->error().message();
}

Task<Result<std::vector<uint64_t>>> space_taken(FS& fs) {
  Result<OpenFile> file = co_await make_open_file(fs, "file");
  if (!file) co_return file.error();
  std::vector<uint64_t> taken;
  for (uint64_t offset : {uint64_t{0}, uint64_t{0}, 9 * kPage}) {  // twice the same, then after a hole
    Result<void> done = co_await fs.write(file->handle, offset, Buffer::copy_of(std::string(kPage, 'x')));
    for (int i = 0; done && i < 2; ++i) {
      Result<AttributesView> seen = co_await fs.get_attributes(file->inode);
      if (!seen) co_return seen.error();
      taken.push_back(seen->attributes.allocated_bytes);
      if (i == 0) done = co_await fs.fsync(file->handle, false);
    }
    if (!done) co_return done.error();
  }
  co_return taken;
}

struct Extended {
  InodeId file;
  Duration took = Duration::zero();
  std::vector<uint64_t> sizes;
};

// Like programs that unpack archives: writes a file and then sets its size, or the other way round.
Task<Result<Extended>> set_sizes(FS& fs, Simulator& simulator) {
  Result<OpenFile> file = co_await make_open_file(fs, "file");
  if (!file) co_return file.error();
  Result<void> written = co_await fs.write(file->handle, 0, Buffer::copy_of(std::string(kPage, 'x')));
  if (!written) co_return written.error();
  Extended extended{.file = file->inode};
  const TimePoint began = simulator.now();
  for (uint64_t size : {kPage, 3 * kPage, 3 * kPage}) {
    FS::Changes changes;
    changes.size = size;
    Result<AttributesView> set = co_await fs.set_attributes(file->inode, changes);
    if (!set) co_return set.error();
    extended.sizes.push_back(set->attributes.size);
  }
  extended.took = simulator.now() - began;
  co_return extended;
}

TEST(Unsent, SettingASizeThatCutsNothingWaitsForNobody) {
  SimClusterOptions options{.mounts = 2};
  options.client.names_local = true;
  SimCluster cluster(3, options);
  ASSERT_TRUE(cluster.start());
  cluster.simulator().run_for(1s);
  auto set = cluster.run<Result<Extended>>(0, [&](FS& fs) { return set_sizes(fs, cluster.simulator()); });
  ASSERT_TRUE(set && *set);
  EXPECT_EQ((*set)->sizes, (std::vector<uint64_t>{kPage, 3 * kPage, 3 * kPage}));
  EXPECT_EQ((*set)->took, Duration::zero());
  auto seen = cluster.run<Result<AttributesView>>(1, [&](FS& fs) { return fs.get_attributes((*set)->file); });
  ASSERT_TRUE(seen && *seen);
  EXPECT_EQ((*seen)->attributes.size, 3 * kPage);
}

TEST(Unsent, DataWaitsForTheChunkserversThatAreMissing) {
  SimCluster cluster(4, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  cluster.server(0).crash(Crash::kProcess);
  cluster.server(1).crash(Crash::kProcess);
  cluster.simulator().run_for(5s);
  auto file = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "file"); });
  ASSERT_TRUE(file && *file);
  const uint64_t handle = (*file)->handle;
  auto written =
      cluster.run<Result<void>>(0, [&](FS& fs) { return fs.write(handle, 0, Buffer::copy_of(std::string("kept"))); });
  ASSERT_TRUE(written && *written);
  auto sync = [&] { return cluster.run<Result<void>>(0, [&](FS& fs) { return fs.fsync(handle, false); }); };
  auto failed = sync();
  ASSERT_TRUE(failed);
  EXPECT_FALSE(*failed) << "one copy is not enough";
  cluster.start_server(0);
  cluster.start_server(1);
  cluster.simulator().run_for(30s);
  auto synced = sync();
  ASSERT_TRUE(synced);
  EXPECT_TRUE(*synced) << synced->error().message();
  auto seen = cluster.run<Result<AttributesView>>(1, [&](FS& fs) { return fs.get_attributes((*file)->inode); });
  ASSERT_TRUE(seen && *seen);
  EXPECT_EQ((*seen)->attributes.size, 4u);
}

// Otherwise cp(1) would consider it a sparse file.
TEST(Unsent, WhatIsOnNoDiskYetTakesSpaceAllTheSame) {
  SimCluster cluster(2, {});
  ASSERT_TRUE(cluster.start());
  auto taken = cluster.run<Result<std::vector<uint64_t>>>(0, [](FS& fs) { return space_taken(fs); });
  ASSERT_TRUE(taken && *taken);
  EXPECT_EQ(**taken, (std::vector<uint64_t>{kPage, kPage, kPage, kPage, 2 * kPage, 2 * kPage}));
}

}  // namespace
}  // namespace cairn
