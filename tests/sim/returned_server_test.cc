// A chunkserver returns after it was replaced or removed, and other servers have died meanwhile.
#include "tests/sim/coded_fixture.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

class ReturnedServer : public CodedTest {
 protected:
  ServerId id_of(size_t server) { return cluster().chunk_server(server)->server(); }
  // Returns when the record no longer names the server.
  size_t replace_holder(size_t piece) {
    const size_t server = holder("f", piece);
    const ServerId id = id_of(server);
    kill(server);
    EXPECT_TRUE(soon([&] { return !chunk_of("f").chunk.is_on(id); }));
    return server;
  }
  void remove_by_force(const std::vector<size_t>& servers) {
    std::vector<ServerId> ids;
    for (const size_t server : servers) {
      ids.push_back(id_of(server));
      kill(server);
    }
    pass(16s);
    for (const ServerId id : ids)
      ASSERT_TRUE(user().ask(RemoveServerRequest{.server = id, .force = true}));
    pass(5s);
  }
  std::vector<size_t> holders(size_t count) {
    std::vector<size_t> servers;
    for (size_t piece = 0; piece < count; ++piece)
      servers.push_back(holder("f", piece));
    return servers;
  }
  void kill_holders(size_t count) {
    for (const size_t server : holders(count))
      kill(server);
    pass(20s);
  }
  void seal() {
    ASSERT_TRUE(soon([&] { return chunk_of("f").chunk.state == ChunkState::kSealed; }));
    ASSERT_NE(chunk_of("f").chunk.sequence, 0U);
  }
};

TEST_F(ReturnedServer, ItsPartMakesTheChunkReadableAgain) {
  start(quickly(7));
  make("f", 100'000);
  ASSERT_NO_FATAL_FAILURE(code_all());
  const size_t away = replace_holder(0);
  kill_holders(3);
  ASSERT_FALSE(read("f"));
  revive(away);
  pass(5s);
  expect_intact();
  EXPECT_TRUE(soon([&] { return is_tidy(); }));
}

TEST_F(ReturnedServer, ItsPartIsKeptUntilEnoughOthersAreBack) {
  start(quickly(7));
  make("f", 100'000);
  ASSERT_NO_FATAL_FAILURE(code_all());
  const size_t away = replace_holder(5);
  const std::vector<size_t> lost = holders(3);
  kill_holders(3);
  revive(away);
  pass(2min);
  EXPECT_EQ(stored_on(away).size(), 1U);
  for (const size_t server : lost)
    revive(server);
  pass(15s);
  EXPECT_TRUE(is_tidy());
  expect_intact();
}

TEST_F(ReturnedServer, ItsCopyReplacesThoseThatAreLost) {
  start(quickly(6));
  make("f", 100'000);
  seal();
  const size_t away = replace_holder(0);
  kill_holders(3);
  revive(away);
  pass(5s);
  expect_intact();
  EXPECT_TRUE(soon([&] { return is_tidy(); }));
}

TEST_F(ReturnedServer, ItsDataIsUsedAfterItWasRemovedByForce) {
  for (const bool coded : {false, true}) {
    SimClusterOptions options = quickly(6);
    if (!coded) options.master.delete_grace = 1h;
    start(options);
    make("f", 100'000);
    ASSERT_NO_FATAL_FAILURE(coded ? code_all() : seal());
    const std::vector<size_t> removed = holders(3);
    remove_by_force(removed);
    ASSERT_EQ(machine().counters().lost, 1U);
    revive(removed[1]);
    pass(5s);
    EXPECT_EQ(machine().counters().lost, 0U);
    expect_intact();
  }
}

TEST_F(ReturnedServer, ItsCopyOfADeadWritersChunkIsUsedAfterAllWereRemoved) {
  start(quickly(6));
  const OpenFile file = on_mount<OpenFile>([](FS& fs) { return make_open_file(fs, "f"); }).value();
  files_["f"] = {file.inode, "synced"};
  ASSERT_TRUE(on_mount<void>([&](FS& fs) { return fs.write(file.handle, 0, Buffer::copy_of("synced")); }));
  ASSERT_TRUE(on_mount<void>([&](FS& fs) { return fs.fsync(file.handle, false); }));
  pass(2s);
  cluster().mount_node(0).crash(Crash::kProcess);
  const std::vector<size_t> removed = holders(3);
  remove_by_force(removed);
  ASSERT_EQ(chunk_of("f").chunk.state, ChunkState::kOpen);
  revive(removed[0]);
  cluster().start_mount(0);  // this ends its previous session
  ASSERT_TRUE(cluster().wait_for_mount(0));
  seal();
  expect_intact();
}

TEST_F(ReturnedServer, ADeadWritersLostChunkDoesNotBlockTheRestOfItsFile) {
  start(quickly(6));
  const OpenFile file = on_mount<OpenFile>([](FS& fs) { return make_open_file(fs, "f"); }).value();
  files_["f"] = {file.inode, "synced"};
  ASSERT_TRUE(on_mount<void>([&](FS& fs) { return fs.write(file.handle, 0, Buffer::copy_of("synced")); }));
  ASSERT_TRUE(on_mount<void>([&](FS& fs) { return fs.fsync(file.handle, false); }));
  pass(2s);
  cluster().mount_node(0).crash(Crash::kProcess);
  remove_by_force(holders(3));
  const Result<GetLayoutReply> layout = user().ask(GetLayoutRequest{.inode = file.inode, .count = 2});
  ASSERT_TRUE(layout);
  EXPECT_TRUE(layout->chunks.at(0).replicas.empty());
}

TEST_F(ReturnedServer, ItsCopyIsUsedAfterAllWereRemovedDuringAVersionBump) {
  start(quickly(6));
  const OpenFile file = on_mount<OpenFile>([](FS& fs) { return make_open_file(fs, "f"); }).value();
  files_["f"] = {file.inode, "synced"};
  const auto write = [&](FS& fs) { return fs.write(file.handle, 0, Buffer::copy_of("synced")); };
  const auto sync = [&](FS& fs) { return fs.fsync(file.handle, false); };
  ASSERT_TRUE(on_mount<void>(write) && on_mount<void>(sync));
  pass(2s);
  const std::vector<size_t> removed = holders(3);
  const std::vector<ReplicaRecord> replicas = chunk_of("f").chunk.replicas;
  for (const size_t server : removed)
    cluster().server(server).crash(Crash::kProcess);
  ASSERT_FALSE(on_mount<void>(write) && on_mount<void>(sync));
  cluster().mount_node(0).crash(Crash::kProcess);
  pass(16s);
  for (const ReplicaRecord& replica : replicas)
    ASSERT_TRUE(user().ask(RemoveServerRequest{.server = replica.server, .force = true}));
  pass(5s);
  ASSERT_TRUE(chunk_of("f").chunk.pending);
  revive(removed[0]);
  cluster().start_mount(0);  // this ends its previous session
  ASSERT_TRUE(cluster().wait_for_mount(0));
  seal();
  expect_intact();
}

TEST_F(ReturnedServer, ItsCopyIsNotUsedIfItLacksAWriteOfTheSameVersion) {
  start(quickly(6));
  make("f", 100'000);
  seal();
  const ChunkEntry entry = chunk_of("f");
  const size_t away = replace_holder(0);
  kill_holders(3);
  // The server gets another state of this version before the leader hears from it.
  cluster().simulator().block(cluster().server(away), cluster().master());
  cluster().start_server(away);
  ASSERT_TRUE(soon([&] { return cluster().chunk_server(away) != nullptr; }));
  ChunkStore& its = store(away);
  ASSERT_TRUE(on_server(away, its.begin_install(entry.id, entry.chunk.version, entry.chunk.sequence - 1, {})));
  ASSERT_TRUE(on_server(away, its.finish_install(entry.id, entry.chunk.version, 100'000, Installed::kOpen)));
  cluster().simulator().unblock_all();
  pass(1min);
  EXPECT_FALSE(chunk_of("f").chunk.is_on(id_of(away)));
  EXPECT_FALSE(read("f"));
  EXPECT_EQ(stored_on(away).size(), 1U);
}

TEST_F(ReturnedServer, ItsCopyIsUsedAlthoughAnOrderToDeleteItWasLost) {
  start(quickly(6));
  make("f", 100'000);
  seal();
  const size_t away = holder("f", 0);
  const ServerId id = id_of(away);
  ASSERT_TRUE(user().ask(CareForServerRequest{.server = id, .care = ServerCare::kDrain}));
  ASSERT_TRUE(cluster().simulator().run_until([&] { return !chunk_of("f").chunk.is_on(id); }, 1min));
  pass(2900ms);  // the grace time is about to end
  cluster().simulator().block_one_way(cluster().master(), cluster().server(away));
  pass(3s);
  kill(away);
  cluster().simulator().unblock_all();
  kill_holders(3);
  revive(away);
  EXPECT_TRUE(soon([&] { return chunk_of("f").chunk.is_on(id); }));
  expect_intact();
}

}  // namespace
}  // namespace cairn
