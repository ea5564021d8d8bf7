// Servers with a proof are not compared with the records. That must never hide a lost replica or garbage, whatever
// happens to disks around elections and restarts. The audit is off, so that it cannot help.
#include <functional>
#include <gtest/gtest.h>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/repair_fixture.h"
#include "tests/sim/server_image.h"
#include "tests/support/repetitions.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

class LostReplicas : public RepairFixture {
 protected:
  static constexpr size_t kServers = 4;

  void start(uint64_t seed) {
    SimClusterOptions options{.masters = 3, .chunkservers = kServers};
    options.master.delete_grace = 1s;
    options.master.chunks.repair_delay_ms = 20'000;
    options.master.chunks.audit_period_ms = 0;
    options.server.store.segment_size_bytes = 256 * kKiB;
    cluster_ = std::make_unique<SimCluster>(seed, options);
    ASSERT_TRUE(cluster_->start());
    files_.clear();
  }
  Simulator& simulator() { return cluster_->simulator(); }
  size_t leader() {
    EXPECT_TRUE(simulator().run_until([&] { return cluster_->leading_master().has_value(); }, 60s));
    return cluster_->leading_master().value_or(0);
  }
  void elect() {
    const size_t old = leader();
    cluster_->master(old).crash(Crash::kProcess);
    simulator().after(1500ms, [this, old] { cluster_->start_master(old); });
  }
  void add_files(int count) {
    for (int i = 0; i < count; ++i)
      write(*cluster_, *files_.insert("f" + std::to_string(next_file_++)).first);
  }
  void remove_file() {
    const std::string name = files_.extract(files_.begin()).value();
    ASSERT_TRUE(cluster_->run<Result<void>>(0, [&](FileSystem& fs) { return fs.unlink(kRootInode, name); }));
  }

  static Task<void> stop_cleanly(ChunkServer* server, bool* stopped) {
    co_await server->stop();
    *stopped = true;
  }
  void stop(size_t server, bool cleanly = true) {
    bool stopped = false;
    if (cleanly) cluster_->server(server).spawn(stop_cleanly(cluster_->chunk_server(server), &stopped));
    EXPECT_TRUE(!cleanly || simulator().run_until([&] { return stopped; }, 60s));
    cluster_->server(server).crash(Crash::kProcess);
  }
  ServerImage image_of(size_t server) { return ServerImage(cluster_->server(server).memory_disk()); }
  void replace_disk(size_t server, const ServerImage& image) { image.write_to(cluster_->server(server).memory_disk()); }

  // Each chunk has three current replicas, and the servers have exactly these.
  void expect_settled() {
    simulator().run_for(90s);
    MasterServer& master = *cluster_->master_server(leader());
    const OrderHeader header{.term = master.log().term(), .cluster = master.machine().cluster().cluster};
    std::map<ChunkId, std::set<ServerId>> held, recorded;
    for (size_t i = 0; i < kServers; ++i) {
      const ListChunksReply list =
          ask(*cluster_, cluster_->server(i).name() + ":9410", ListChunksRequest{.header = header});
      for (const ReplicaStatus& status : list.chunks)
        held[status.chunk].insert(list.server);
    }
    for (const ChunkEntry& entry : master.machine().chunks({}, 10'000).value()) {
      if (entry.chunk.refs == 0) continue;
      for (const ReplicaRecord& replica : entry.chunk.replicas) {
        if (replica.state == ReplicaState::kCurrent) recorded[entry.id].insert(replica.server);
      }
      EXPECT_EQ(recorded[entry.id].size(), 3U) << "chunk " << entry.id.value;
    }
    EXPECT_EQ(recorded.size(), files_.size());
    EXPECT_EQ(held, recorded);
  }

  // What the server sends during `work` and the ten seconds after it.
  uint64_t bytes_sent(size_t server, const std::function<void()>& work) {
    const uint64_t before = cluster_->server(server).uplink().carried_bytes;
    work();
    simulator().run_for(10s);
    return cluster_->server(server).uplink().carried_bytes - before;
  }

  std::unique_ptr<SimCluster> cluster_;
  std::set<std::string> files_;
  int next_file_ = 0;
};

TEST_F(LostReplicas, AreNotSearchedForAfterAnElectionOrACleanRestart) {
  start(1);
  add_files(1000);
  simulator().run_for(60s);
  const auto restart = [this](bool cleanly) {
    stop(0, cleanly);
    cluster_->start_server(0);
  };
  const uint64_t after_crash = bytes_sent(0, [&] { restart(false); });
  constexpr uint64_t kListBytesMin = 25'000;
  EXPECT_LT(bytes_sent(0, [&] { restart(true); }) + kListBytesMin, after_crash);
  EXPECT_LT(bytes_sent(0, [&] { elect(); }) + kListBytesMin, after_crash);
}

TEST_F(LostReplicas, AreFoundWhateverHappensToDisksAroundElections) {
  for (uint64_t seed = 1; seed <= sampled(4u, 24u) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    start(seed);
    Random& random = simulator().random();
    add_files(8);
    simulator().run_for(40s);  // the chunks are sealed
    const size_t server = random.below(kServers);
    const size_t other = (server + 1) % kServers;
    stop(server, seed % 3 != 0);
    const ServerImage old = image_of(server);
    cluster_->start_server(server);
    simulator().run_for(3s);
    add_files(8);
    remove_file();
    remove_file();
    simulator().run_for(40s);

    stop(server, random.chance(3, 4));
    if (seed % 4 == 0) replace_disk(server, ServerImage());
    if (seed % 4 == 1 || seed % 4 == 2) replace_disk(server, old);
    if (seed % 4 == 3) {  // the two swap their disks, and one of these is old
      stop(other);
      replace_disk(server, image_of(other));
      replace_disk(other, old);
      cluster_->start_server(other);
    }
    // The leader dies before the server registers, while it is compared, or afterwards.
    const Duration election = std::chrono::microseconds(random.below(uint64_t{1} << (10 + random.below(12))));
    simulator().after(election, [this, dying = leader()] { cluster_->master(dying).crash(Crash::kPower); });
    cluster_->start_server(server);
    if (random.chance(1, 2)) {
      simulator().run_until([&] { return cluster_->registered_servers() == kServers; }, 10s);
      stop(server);
      cluster_->start_server(server);
    }
    expect_settled();
  }
}

}  // namespace
}  // namespace cairn
