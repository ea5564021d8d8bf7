// Shared by tests of repair and maintenance: files with one chunk each, and requests to the servers of a simulated
// cluster.
#pragma once

#include <algorithm>
#include <chrono>
#include <gtest/gtest.h>
#include <string>
#include <vector>

#include "common/rpc/rpc_typed.h"
#include "fs/client/master/master_link.h"
#include "tests/sim/sim_files.h"

namespace cairn {

// Sets the goal for new files, like `cairn goal set`.
inline Task<Result<void>> set_goal_of_root(World& world, uint8_t goal) {
  ClientOptions options;
  options.masters = {Address{.host_or_path = "master", .port = 9400}};
  MasterLink link(world, options);
  Result<void> opened = co_await link.open_session();
  if (!opened) co_return opened;
  SetGoalOp op;
  op.inode = kRootInode;
  op.goal = goal;
  Result<MutationReply> reply = co_await link.mutate(op);
  co_await link.close(world.clock().now() + std::chrono::seconds(5));
  co_return reply ? Result<void>() : Result<void>(reply.error());
}

inline Task<Result<void>> write_small_file(FileSystem& fs, std::string name, size_t bytes = 1) {
  Result<OpenFile> file = co_await make_open_file(fs, name);
  if (!file) co_return file.error();
  Result<void> done = co_await fs.write(file->handle, 0, Buffer::copy_of(std::string(bytes, name.front())));
  if (done) done = co_await fs.fsync(file->handle, false);
  co_await fs.release(file->handle);
  co_return done;
}

inline Task<Result<void>> write_synced(FileSystem& fs, FileSystem::HandleId handle, Buffer data) {
  Result<void> done = co_await fs.write(handle, 0, std::move(data));
  if (done) done = co_await fs.fsync(handle, false);
  co_return done;
}

inline Task<Result<void>> close_file(FileSystem& fs, FileSystem::HandleId handle) {
  co_await fs.release(handle);
  co_return Result<void>();
}

template <class Request>
Task<Result<typename Method<Request>::Reply>> ask_server(World& world, Address server, Request request) {
  RpcClient client(world, server, {});
  auto answer =
      co_await typed_call(client, std::move(request), {.deadline = world.clock().now() + std::chrono::seconds(10)});
  co_await client.stop();
  if (!answer) co_return answer.error();
  co_return std::move(answer->reply);
}

class RepairFixture : public testing::Test {
 protected:
  template <class Request>
  typename Method<Request>::Reply ask(SimCluster& cluster, const std::string& address, Request request) {
    using Answered = typename Method<Request>::Reply;
    auto reply = cluster.run<Result<Answered>>(
        0, [&](FileSystem&) { return ask_server(cluster.mount_node(0), *parse_address(address), request); });
    EXPECT_TRUE(reply && *reply) << (reply ? reply->error().message() : "it did not end");
    return reply && *reply ? std::move(**reply) : Answered();
  }
  void write(SimCluster& cluster, const std::string& name, size_t bytes = 1) {
    auto written = cluster.run<Result<void>>(0, [&](FileSystem& fs) { return write_small_file(fs, name, bytes); });
    ASSERT_TRUE(written.has_value()) << "it did not end";
    ASSERT_TRUE(written->has_value()) << written->error().message();
  }
  // Number of chunks with fewer than `goal` current copies on running servers.
  size_t short_of(SimCluster& cluster, uint8_t goal) {
    Result<std::vector<ChunkEntry>> chunks = cluster.machine().chunks(ChunkId{}, 10'000);
    size_t count = 0;
    for (const ChunkEntry& entry : chunks ? *chunks : std::vector<ChunkEntry>()) {
      if (entry.chunk.refs == 0 || entry.chunk.goal != goal) continue;
      auto there = std::ranges::count_if(entry.chunk.replicas, [&](const ReplicaRecord& replica) {
        return replica.state == ReplicaState::kCurrent && replica.server != gone_;
      });
      if (there < goal) ++count;
    }
    return count;
  }
  void lose_server(SimCluster& cluster, size_t i) {
    gone_ = cluster.chunk_server(i)->server();
    cluster.server(i).crash(Crash::kProcess);
  }

  ServerId gone_;
};

}  // namespace cairn
