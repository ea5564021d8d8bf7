// A chunkserver loses the files of its value log. Its copies and parts are restored without a read or a scrub.
#include "tests/sim/coded_fixture.h"

namespace cairn {
namespace {

class LostSegments : public CodedTest {
 protected:
  void SetUp() override {
    SimClusterOptions options = quickly(3);
    options.server.scrubber.bytes_per_second = 0;
    start(options);
    make("coded");
    ASSERT_NO_FATAL_FAILURE(code_all());
    make("copied");
  }
  static Task<bool> stop_cleanly(ChunkServer* server) {
    co_await server->stop();
    co_return true;
  }
  void remove_segments() {
    MemoryDisk& disk = cluster().server(0).memory_disk();
    const std::vector<std::string> names = disk.list("/data/log").value();
    ASSERT_FALSE(names.empty());
    for (const std::string& name : names)
      ASSERT_TRUE(disk.remove("/data/log/" + name));
    ASSERT_TRUE(disk.sync_folder("/data/log"));
  }
  void expect_restored() {
    pass(std::chrono::seconds(30));
    ASSERT_TRUE(soon([&] { return is_tidy(); }));
    kill(0);  // closes the removed files
    revive(0);
    const std::vector<ReplicaStatus> stored = stored_on(0);
    EXPECT_EQ(stored.size(), 3U);
    for (const ReplicaStatus& one : stored)
      EXPECT_TRUE(on_server(0, store(0).verify(one.chunk, kAnyVersion, 0, one.length))) << to_string(one.chunk);
  }
};

TEST_F(LostSegments, AreRestoredWhileTheServerRuns) {
  remove_segments();
  expect_restored();
}

TEST_F(LostSegments, AreRestoredAfterACrashAlthoughTheServerListsTheirChunks) {
  kill(0);
  remove_segments();
  revive(0);
  expect_restored();
}

TEST_F(LostSegments, AreRestoredAfterACleanStopAlthoughTheServerHasAProof) {
  ASSERT_TRUE(on_server(0, stop_cleanly(cluster().chunk_server(0))));
  cluster().server(0).crash(Crash::kProcess);
  remove_segments();
  revive(0);
  expect_restored();
}

}  // namespace
}  // namespace cairn
