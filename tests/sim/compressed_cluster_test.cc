// A cluster that holds more than its disks could hold uncompressed.
#include <gtest/gtest.h>

#include "tests/sim/end_to_end.h"
#include "tests/sim/full_cluster_fixture.h"
#include "tests/support/repetitions.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// Four disks get 120 MiB of data each, which shrinks to a fifth. Two more are empty. A copy needs 64 MiB of free space.
class CompressedCluster : public FullCluster {
 protected:
  static constexpr size_t kFiles = 160;  // of 1 MiB
  static constexpr uint64_t kDataBytes = 100 * kMiB;

  static SimClusterOptions compressing() {
    SimClusterOptions options{.chunkservers = 6, .chunkserver_disk_bytes = kDataBytes + 6 * kMiB};
    options.server.store.reserve_bytes = 4 * kMiB;
    options.server.store.segment_size_bytes = 2 * kMiB;
    options.server.compress = {std::string(kAllFolders)};
    options.master.chunks.repair_delay_ms = 20'000;
    options.master.delete_grace = 1s;
    return options;
  }
  // A fifth of each KiB is random.
  static Buffer content(size_t file) {
    std::string text = content_at(file * kMiB, kMiB);
    for (size_t at = 0; at < text.size(); at += kKiB)
      std::fill_n(text.begin() + static_cast<ptrdiff_t>(at), 830, ' ');
    return Buffer::copy_of(text);
  }
  void SetUp() override {
    if (only_samples()) GTEST_SKIP() << "it only moves more data than the store's tests";
    ASSERT_TRUE(cluster_.start());
    care(4, ServerCare::kDrain);
    care(5, ServerCare::kDrain);
    for (size_t i = 0; i < kFiles; ++i) {
      const auto written =
          cluster_.run<Result<InodeId>>(0, [i](FS& fs) { return write_file(fs, std::to_string(i), content(i), true); });
      ASSERT_DONE(written);
      cluster_.simulator().run_for(200ms);
    }
    cluster_.simulator().run_for(10s);
    ASSERT_GT(used_bytes(0) + cluster_.chunk_server(0)->store().space().saved_bytes, kDataBytes);
  }
  void care(size_t server, ServerCare care) {
    ask(cluster_, "master:9400", CareForServerRequest{.server = cluster_.chunk_server(server)->server(), .care = care});
  }
  uint64_t used_bytes(size_t server) {
    const DiskSpace space = cluster_.server(server).memory_disk().space("/").value();
    return space.total_bytes - space.free_bytes;
  }
  uint64_t bytes_written() {
    uint64_t bytes = 0;
    for (size_t i = 1; i < cluster_.servers(); ++i)
      bytes += cluster_.server(i).memory_disk().counters().bytes_written;
    return bytes;
  }
  void expect_rest_and_all_files() {
    const uint64_t written = bytes_written();
    cluster_.simulator().run_for(120s);
    EXPECT_LT(bytes_written() - written, kMiB) << "data keeps moving";
    EXPECT_EQ(short_of(cluster_, 3), 0U);
    for (size_t i = 0; i < kFiles; ++i) {
      const auto read = cluster_.run<Result<Payload>>(0, [i](FS& fs) { return read_file_of(fs, std::to_string(i)); });
      ASSERT_DONE(read);
      ASSERT_TRUE(text_of(**read) == content(i).view()) << i;
    }
  }

  SimCluster cluster_{1, compressing()};
};

TEST_F(CompressedCluster, RepairRebalancingAndDrainingEnd) {
  lose_server(cluster_, 0);
  care(4, ServerCare::kUndrain);
  cluster_.simulator().run_for(200s);
  ASSERT_EQ(short_of(cluster_, 3), 0U);
  care(5, ServerCare::kUndrain);
  cluster_.simulator().run_for(400s);
  EXPECT_GT(used_bytes(5), used_bytes(2) / 2);
  care(1, ServerCare::kDrain);
  cluster_.simulator().run_for(400s);
  EXPECT_EQ(cluster_.chunk_server(1)->store().space().chunks, 0U);
  EXPECT_LT(used_bytes(1), 3 * kMiB);
  expect_rest_and_all_files();
}

}  // namespace
}  // namespace cairn
