// FileCluster: a client with one file, and a master and a chunkserver in memory, on simulated time. The servers record
// the requests about the file as short texts.
//
// FileParts: the parts of this file's writer, without the FileWriter itself.
#pragma once

#include <algorithm>
#include <gtest/gtest.h>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/crc32c.h"
#include "common/proto/methods.h"
#include "common/rpc/rpc_typed.h"
#include "common/sim/sim_world.h"
#include "fs/client/client.h"

namespace cairn {

// What the servers know and how they behave. Outlives their processes.
struct FileScript {
  ClusterId cluster;
  Attributes file;
  std::map<uint64_t, ChunkId> chunks;  // of the file, by index
  uint64_t version = 1;                // of all chunks
  uint64_t lineage = 1;                // likewise
  uint32_t limit = UINT32_MAX;         // likewise
  char letter = 'a';                   // fills each answer to a read, whatever was written
  Duration read_delay{};               // of these answers
  uint64_t grants = 100;               // the last chunk that was granted
  uint64_t leases = 0;
  bool too_few_servers = false;   // for new chunks
  bool loses_chunks = false;      // the chunkserver refuses writes, and the master gives up the chunk
  bool refuses_slots = false;     // for pages: the master does not wait for the recall that the client handles
  ErrorCode commit_error{};       // 0: commits succeed
  ErrorCode session_error{};      // unless 0, the session has ended, and new ones are refused
  ReleasedChunk released;         // from the last OpenChunkRequest
  std::vector<std::string> seen;  // requests, in the order of their arrival
};

namespace file_cluster_detail {
inline const ReplicaAddress kServer{ServerId(1), "tcp:c:9410"};

class Master {
 public:
  Master(World& world, FileScript& script) : world_(world), script_(script), rpc_(world, {.hello = {.program = "m"}}) {
    add_handler(rpc_, this, &Master::status);
    add_handler(rpc_, this, &Master::open_session);
    add_handler(rpc_, this, &Master::renew);
    add_handler(rpc_, this, &Master::take_recalls);
    add_handler(rpc_, this, &Master::take_order);
    add_handler(rpc_, this, &Master::mutate);
    add_handler(rpc_, this, &Master::lease);
    add_handler(rpc_, this, &Master::open_chunk);
    add_handler(rpc_, this, &Master::layout);
    add_handler(rpc_, this, &Master::attributes);
    add_handler(rpc_, this, &Master::renew_grant);
    add_handler(rpc_, this, &Master::replica_failed);
    EXPECT_TRUE(rpc_.listen(*parse_address("m:9400")));
  }

 private:
  void note(std::string text) { script_.seen.push_back(std::move(text)); }
  Lease new_lease() { return {.duration_ms = 1, .term = 1, .sequence = ++script_.leases}; }
  ChunkGrant grant(ChunkId chunk) const {
    return {.chunk = chunk, .version = script_.version, .replicas = {kServer}, .min_copies = 1, .capability = {}};
  }

  Task<Result<MasterStatusReply>> status(MasterStatusRequest, RpcRequest) {
    MasterStatusReply reply;
    reply.cluster = script_.cluster;
    reply.leading = true;
    reply.term = 1;
    co_return reply;
  }
  Task<Result<OpenSessionReply>> open_session(OpenSessionRequest, RpcRequest) {
    if (script_.session_error != ErrorCode{}) co_return Error(script_.session_error);
    OpenSessionReply reply;
    reply.cluster = script_.cluster;
    reply.session = SessionId(1);
    reply.term = 1;
    reply.duration_ms = 10'000;
    co_return reply;
  }
  Task<Result<RenewSessionReply>> renew(RenewSessionRequest, RpcRequest) {
    if (script_.session_error != ErrorCode{}) co_return Error(ErrorCode::kSessionEnded);
    RenewSessionReply reply;
    reply.term = 1;
    reply.duration_ms = 10'000;
    co_return reply;
  }
  Task<Result<TakeRecallsReply>> take_recalls(TakeRecallsRequest, RpcRequest) {
    Condition never(world_.executor());
    (void)co_await never.wait_until(world_.clock(), world_.clock().now() + 10s);
    co_return TakeRecallsReply{.term = 1, .recalls = {}};
  }
  Task<Result<Order>> take_order(TakeOrderRequest, RpcRequest) {
    Condition never(world_.executor());
    (void)co_await never.wait_until(world_.clock(), world_.clock().now() + 10s);
    co_return Order();
  }
  Task<Result<MutationReply>> mutate(MutateRequest request, RpcRequest) {
    MutationReply reply;
    if (const auto* wanted = std::get_if<GrantChunksOp>(&request.op)) {
      if (script_.too_few_servers) co_return Error(ErrorCode::kTooFewReplicas);
      for (size_t i = 0; i < wanted->placements.size(); ++i)
        reply.grants.push_back(grant(ChunkId(++script_.grants)));
    }
    if (const auto* op = std::get_if<CommitOp>(&request.op)) {
      std::string text = "commit";
      if (op->size_at_least) text += " size " + std::to_string(*op->size_at_least);
      for (const CommitOp::Chunk& chunk : op->chunks)
        text += (chunk.seal ? " sealed chunk " : " chunk ") + std::to_string(chunk.index);
      note(text);
      if (script_.commit_error != ErrorCode{}) co_return Error(script_.commit_error);
      Attributes& file = script_.file;
      file.size = std::max(file.size, op->size_at_least.value_or(0));
      file.mtime = op->mtime.value_or(file.mtime);
      file.writer_ahead = op->stays_ahead;
      file.data_change = ++file.change;
      for (const CommitOp::Chunk& chunk : op->chunks)
        script_.chunks[chunk.index] = chunk.chunk;
      reply.attributes = file;
      reply.lease = new_lease();
    }
    co_return reply;
  }
  Task<Result<WriteLeaseReply>> lease(WriteLeaseRequest request, RpcRequest) {
    if (request.renew && script_.refuses_slots) co_return Error(ErrorCode::kWait);
    note("lease");
    co_return WriteLeaseReply{.attributes = script_.file, .lease = new_lease(), .locked_elsewhere = false};
  }
  Task<Result<OpenChunkReply>> open_chunk(OpenChunkRequest request, RpcRequest) {
    note("open chunk " + std::to_string(request.index));
    script_.released = request.released;
    auto found = script_.chunks.find(request.index);
    if (found == script_.chunks.end()) co_return Error(ErrorCode::kNotFound);
    co_return OpenChunkReply{.grant = grant(found->second), .length = script_.file.size % kChunkSizeBytes};
  }
  Task<Result<GetLayoutReply>> layout(GetLayoutRequest request, RpcRequest) {
    note("chunks from " + std::to_string(request.first_index));
    GetLayoutReply reply;
    for (auto it = script_.chunks.lower_bound(request.first_index);
         it != script_.chunks.end() && it->first < request.first_index + request.count; ++it)
      reply.chunks.push_back({.index = it->first,
                              .chunk = it->second,
                              .version = script_.version,
                              .limit = script_.limit,
                              .replicas = {kServer},
                              .capability = {},
                              .lineage = script_.lineage,
                              .unique_lineage = true});
    co_return reply;
  }
  Task<Result<AttributesReply>> attributes(GetAttributesRequest, RpcRequest) {
    note("attributes");
    co_return AttributesReply{.attributes = script_.file, .lease = new_lease()};
  }
  Task<Result<ChunkGrant>> renew_grant(RenewGrantRequest request, RpcRequest) { co_return grant(request.chunk); }
  Task<Result<OpenChunkReply>> replica_failed(ReplicaFailedRequest, RpcRequest) {
    co_return Error(script_.loses_chunks ? ErrorCode::kStale : ErrorCode::kTooFewReplicas);
  }

  World& world_;
  FileScript& script_;
  RpcServer rpc_;
};

class Chunkserver {
 public:
  Chunkserver(World& world, FileScript& script)
      : world_(world), script_(script), rpc_(world, {.hello = {.program = "c"}}) {
    add_handler(rpc_, this, &Chunkserver::read);
    add_handler(rpc_, this, &Chunkserver::write);
    add_handler(rpc_, this, &Chunkserver::write_many);
    add_handler(rpc_, this, &Chunkserver::write_files);
    add_handler(rpc_, this, &Chunkserver::sync);
    EXPECT_TRUE(rpc_.listen(*parse_address(kServer.address)));
  }

 private:
  ReplicaAck take(const ChunkWriteRequest& common, const std::vector<ChunkWriteManyRequest::Range>& ranges) {
    std::string text = common.kind == WriteKind::kZero ? "zero" : "write";
    for (const ChunkWriteManyRequest::Range& range : ranges)
      text += " " + std::to_string(range.offset) + "+" + std::to_string(range.length);
    script_.seen.push_back(text + (common.sync ? ", sync" : ""));
    if (script_.loses_chunks)
      return {.server = kServer.server, .error = static_cast<uint16_t>(ErrorCode::kIo), .context = "disk"};
    const uint64_t last = common.sequence + ranges.size() - 1;
    return {.server = kServer.server,
            .incarnation = 1,
            .sequence = last,
            .synced_sequence = common.sync ? last : 0,
            .context = {},
            .allocated_bytes = common.sync ? 4096 : UINT32_MAX};
  }
  Task<Result<Answer<ChunkReadReply>>> read(ChunkReadRequest request, RpcRequest) {
    const uint32_t skipped = request.offset % kBlockSizeBytes;
    const Buffer data = Buffer::copy_of(std::string(skipped + request.length, script_.letter));
    Condition never(world_.executor());
    (void)co_await never.wait_until(world_.clock(), world_.clock().now() + script_.read_delay);
    co_return Answer<ChunkReadReply>{.reply = {.offset = request.offset - skipped,
                                               .length = skipped + request.length,
                                               .checksums = block_checksums(data.span())},
                                     .payload = {data}};
  }
  Task<Result<ChunkWriteReply>> write(ChunkWriteRequest request, RpcRequest) {
    co_return ChunkWriteReply{.acks = {take(request, {{.offset = request.offset, .length = request.length}})}};
  }
  Task<Result<ChunkWriteReply>> write_many(ChunkWriteManyRequest request, RpcRequest) {
    co_return ChunkWriteReply{.acks = {take(request.common, request.ranges)}};
  }
  Task<Result<WriteFilesReply>> write_files(WriteFilesRequest request, RpcRequest) {
    WriteFilesReply reply;
    for (const ChunkWriteRequest& one : request.writes)
      reply.acks.push_back(take(one, {{.offset = one.offset, .length = one.length}}));
    co_return reply;
  }
  Task<Result<ChunkSyncReply>> sync(ChunkSyncRequest request, RpcRequest) {
    ChunkSyncReply reply;
    script_.seen.emplace_back("sync");
    for (const ChunkSyncRequest::Item& item : request.items)
      reply.acks.push_back({.server = kServer.server,
                            .incarnation = 1,
                            .sequence = item.sequence,
                            .synced_sequence = item.sequence,
                            .context = {},
                            .allocated_bytes = 4096});
    co_return reply;
  }

  World& world_;
  FileScript& script_;
  RpcServer rpc_;
};
}  // namespace file_cluster_detail

class FileCluster {
 public:
  static constexpr InodeId kFile{3};

  // `chunks`: indexes of the file's chunks.
  explicit FileCluster(uint64_t size = 0, const std::vector<uint64_t>& chunks = {}, DiskCacheOptions cache = {}) {
    Attributes& file = script.file;
    file.inode = kFile;
    file.nlink = file.min_copies = 1;
    file.goal = 1;
    file.size = size;
    file.change = file.data_change = 1;
    for (uint64_t index : chunks)
      script.chunks[index] = ChunkId(index + 1);
    master_.start([this](World& world) { return std::make_shared<file_cluster_detail::Master>(world, script); });
    server_.start([this](World& world) { return std::make_shared<file_cluster_detail::Chunkserver>(world, script); });
    node_.start([this, cache = std::move(cache)](World& world) {
      auto made = std::make_shared<Client>(world, ClientOptions{.masters = {*parse_address("m:9400")},
                                                                .host = {},
                                                                .mountpoint = {},
                                                                .program = "test",
                                                                .disk_cache = cache});
      client_ = made.get();
      return made;
    });
    open_session();
  }
  ~FileCluster() {
    for (SimNode* node : {&node_, &server_, &master_})
      node->crash(Crash::kProcess);
  }
  FileCluster(const FileCluster&) = delete;
  FileCluster& operator=(const FileCluster&) = delete;

  // Replaces the client with a new one, which has the same disk. Destroy all tasks of the old one first.
  void remount() {
    node_.crash(Crash::kProcess);
    node_.start();
    open_session();
  }

  Client& client() { return *client_; }
  Inode& inode() { return *inode_; }
  World& world() { return node_; }
  // The exclusive lease, as if the master had just granted it.
  void grant_lease() {
    EXPECT_TRUE(client_->leases.granted_exclusive(kFile, {.duration_ms = 1, .term = 1, .sequence = ++script.leases}));
  }
  // The requests since the last call.
  std::vector<std::string> seen() { return std::exchange(script.seen, {}); }
  void cut_off_master() { simulator.block(node_, master_); }

  // Starts a task, whose result arrives in the returned object.
  template <class T>
  static std::shared_ptr<std::optional<T>> begin(TaskGroup& tasks, Task<T> task) {
    auto result = std::make_shared<std::optional<T>>();
    tasks.spawn(keep(std::move(task), result));
    return result;
  }
  template <class T>
  T run(TaskGroup& tasks, Task<T> task) {
    std::shared_ptr<std::optional<T>> result = begin(tasks, std::move(task));
    CHECK(simulator.run_until([&] { return result->has_value(); }, 200s));
    return std::move(**result);
  }

  Simulator simulator{1};
  FileScript script;

 private:
  void open_session() {
    simulator.run_for(Duration::zero());
    bool started = false;
    node_.spawn(start(client_, &started));
    EXPECT_TRUE(simulator.run_until([&] { return started; }, 10s));
    inode_ = &client_->inodes.open_file(script.file);
    ++inode_->uses;  // the client lowers the leases of unused files
  }
  static Task<void> start(Client* client, bool* started) {
    Result<void> done = co_await client->start();
    *started = done.has_value();
  }
  template <class T>
  static Task<void> keep(Task<T> task, std::shared_ptr<std::optional<T>> result) {
    T value = co_await std::move(task);
    result->emplace(std::move(value));
  }

  SimNode& master_ = simulator.add_node("m");
  SimNode& server_ = simulator.add_node("c");
  SimNode& node_ = simulator.add_node("client");
  Client* client_ = nullptr;
  Inode* inode_ = nullptr;
};

struct FileParts {
  explicit FileParts(FileCluster& cluster_in)
      : cluster(cluster_in),
        pending(cluster.inode().attributes),
        opener(shared, cluster.inode(), chunks, errors, tasks),
        changes(shared, cluster.inode(), unsent, chunks, pending),
        sender(shared, cluster.inode(), unsent, chunks, pending, opener, errors),
        tasks(cluster.world().executor(), cluster.world().clock()) {}

  Result<void> write(uint64_t offset, size_t size) {
    return run(sender.write(offset, Buffer::copy_of(std::string(size, 'x')), {}, shared.deadline()));
  }
  Result<void> send_all() { return run(sender.send_all(Delivery::kAccepted, shared.deadline())); }
  template <class T>
  T run(Task<T> task) {
    return cluster.run(tasks, std::move(task));
  }

  FileCluster& cluster;
  WriterShared& shared = cluster.client().for_writers;
  UnsentWrites unsent;
  WrittenChunks chunks;
  PendingAttributes pending;
  WriteErrors errors;
  ChunkOpener opener;
  OutsideChanges changes;
  Sender sender;
  TaskGroup tasks;
};

}  // namespace cairn
