// Scene has the cluster of one seed, with its administrator and its files. History changes it, and Claims judges it.
//
// One thread.
#pragma once

#include <iterator>
#include <memory>
#include <string>
#include <vector>

#include "common/rpc/rpc_typed.h"
#include "tests/sim/cold_user.h"
#include "tests/sim/random_workload.h"
#include "tests/sim/survival/chunkservers.h"
#include "tests/sim/survival/operator/settings.h"
#include "tests/sim/survival/user_files.h"

namespace cairn::survival {

// The manual says that `df` and writers leave out this much of each chunkserver.
inline constexpr uint64_t kSpaceLeftOut = 64 * kMiB;
// The free space with which a chunkserver certainly takes the next writes.
inline constexpr uint64_t kSpaceForWriters = kSpaceLeftOut + 5 * kMiB;
// With this free space, a chunkserver certainly takes a whole chunk.
inline constexpr uint64_t kSpaceIfNotFull = kChunkSizeBytes + kMiB;

struct Scene {
  Scene(uint64_t seed, const WorkloadOptions& options, const OperatorSettings& settings);

  Simulator& simulator() { return cluster.simulator(); }
  bool ok() const { return result.failure.empty(); }
  void fail(const std::string& why);
  void tell(const std::string& line);
  void count(const std::string& what) { ++result.counts[what]; }
  // Tells and returns an outcome.
  bool tell(const Result<std::string>& outcome);

  Duration some(Duration most) { return Duration(random->below(static_cast<uint64_t>(most.count()))); }
  // `items` must not be empty.
  auto any_of(const auto& items) { return *std::next(items.begin(), std::ptrdiff_t(random->below(items.size()))); }

  // These need a leader.
  const Machine& machine() { return cluster.master_server(cluster.leading_master().value())->machine(); }
  ServerId id_of(size_t server);  // 0: it has never registered
  // The chunks of files, except abandoned ones. A copy or part counts if a disk has its current version, and the
  // records name it: readers would not find another.
  std::vector<PlacedChunk> stored_chunks();
  // Only with the copies and parts that can be read now.
  std::vector<PlacedChunk> chunks() { return only_in(servers.readable(), stored_chunks()); }
  // The files that could be read after this loss. Each has one chunk.
  std::set<InodeId> files_that_survive(const Loss& loss);

  // The chunkservers that run, have this much free space, and are neither drained nor in maintenance. The maintenance
  // of the `stopping` ones does not count.
  Numbers takers(uint64_t free_bytes = kSpaceForWriters, const Numbers& stopping = {});
  // The chunkservers that a write to the file needs, or a new file in the directory. Needs a leader.
  size_t min_copies_of(InodeId inode);
  // Whether a write needs a new copy in place of a lost one, and only full chunkservers could take it. The writer then
  // waits (Gap::kWriteWaitsForSpace). Needs a leader.
  bool lacks_replacement(InodeId file, const Loss& loss);
  // The directories and files for which so many takers are enough. The files must survive the loss, and must not lack
  // a replacement before it. Needs a leader.
  std::set<InodeId> writable_with(size_t takers, const Loss& loss = {});

  // Makes one attempt, so that the answer is about this moment. Runs the simulation.
  template <class Request>
  Result<typename Method<Request>::Reply> ask_leader(Request request) {
    if (!cluster.leading_master()) return Error(ErrorCode::kNotLeader);
    return administrator.run(ask(std::move(request)));
  }
  // The same as a task, for the administrator's machine.
  template <class Request>
  Task<Result<typename Method<Request>::Reply>> ask(Request request) {
    SimNode& node = administrator.node();
    RpcClient client(node, cluster.addresses().at(cluster.leading_master().value_or(0)), {});
    auto answer =
        co_await typed_call(client, std::move(request), {.deadline = node.clock().now() + std::chrono::seconds(30)});
    co_await client.stop();
    if (!answer) co_return answer.error();
    co_return std::move(answer->reply);
  }

  const WorkloadOptions& options;
  const OperatorSettings settings;
  RunResult result;
  const std::unique_ptr<Random> random;
  Layout layout;
  SimCluster cluster;
  Chunkservers servers;
  ColdUser administrator;
  UserFiles files;
};

}  // namespace cairn::survival
