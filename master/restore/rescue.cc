#include "master/restore/rescue.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "common/base/crc32c.h"
#include "common/base/part_id.h"
#include "common/coding/part_layout.h"
#include "common/kv/folder.h"
#include "common/proto/methods.h"
#include "common/rpc/retry.h"
#include "common/rpc/rpc_typed.h"
#include "master/core/log_backup.h"
#include "master/restore/replay.h"

namespace cairn {
namespace {

constexpr Duration kCallDeadline = std::chrono::seconds(20);
constexpr Duration kMastersGone = std::chrono::seconds(30);  // retry for so long if a server has just heard a master
constexpr Duration kBusyPause = std::chrono::seconds(1);
constexpr uint32_t kReadBytes = 1 * kMiB;

struct Server {
  std::unique_ptr<RpcClient> client;
  ClusterId cluster;
  ServerId id;
  std::vector<ReplicaStatus> chunks;
};
struct Holder {
  Server* server = nullptr;
  ReplicaStatus status;
};
using DumpParts = std::map<uint64_t, std::vector<Holder>>;  // by index

// Sends one request. Repeats it while the chunkserver has recently heard a master.
template <class Request>
Task<Result<Answer<typename Method<Request>::Reply>>> ask(World& world, TaskGroup& tasks, RpcClient& client,
                                                          Request request) {
  const TimePoint until = world.clock().now() + kMastersGone;
  for (;;) {
    auto answer = co_await typed_call(client, request, {.deadline = world.clock().now() + kCallDeadline});
    const bool again = !answer && (answer.failed_with(ErrorCode::kBusy) || worth_retrying(answer.code()));
    if (!again || world.clock().now() >= until) co_return answer;
    Result<void> slept = co_await tasks.sleep_for(kBusyPause);
    if (!slept) co_return slept.error();
  }
}

Task<Result<void>> list_all(World& world, TaskGroup& tasks, Server& server) {
  ListChunksRequest request;
  for (bool last = false; !last;) {
    auto page = co_await ask(world, tasks, *server.client, request);
    if (!page) co_return page.error().in("chunkserver " + to_string(server.client->address()));
    server.cluster = page->reply.cluster;
    server.id = page->reply.server;
    last = page->reply.last;
    server.chunks.insert(server.chunks.end(), page->reply.chunks.begin(), page->reply.chunks.end());
    if (!server.chunks.empty()) request.after = server.chunks.back().chunk;
  }
  co_return Result<void>();
}

// Reads the first `limit` bytes of a replica, or a little more.
Task<Result<std::string>> read_replica(World& world, TaskGroup& tasks, const Holder& holder, uint64_t limit) {
  std::string bytes;
  while (bytes.size() < std::min<uint64_t>(holder.status.length, limit)) {
    ReadKeptDumpRequest request;
    request.chunk = holder.status.chunk;
    request.version = holder.status.version;
    request.offset = static_cast<uint32_t>(bytes.size());
    request.length = std::min(kReadBytes, holder.status.length - request.offset);
    auto part = co_await ask(world, tasks, *holder.server->client, request);
    if (!part) co_return part.error();
    Buffer data = flatten(part->payload);
    if (data.size() < request.length || block_checksums(data.span()) != part->reply.checksums)
      co_return Error(ErrorCode::kCorrupt, "damaged replica of chunk " + to_string(request.chunk));
    bytes += data.view().substr(0, request.length);
  }
  co_return bytes;
}

// Fetches a dump into one file. kCorrupt: no replica of some part is readable, or the dump is incomplete.
Task<Result<void>> fetch(World& world, TaskGroup& tasks, BlockingPool& pool, const DumpParts& parts, std::string path) {
  Disk& disk = world.disk();
  Result<void> cleared = co_await pool.run([&disk, path] { return disk.remove_tree(path); });
  if (!cleared) co_return cleared;
  uint32_t next = 0;
  uint64_t size = 0;
  for (const auto& [index, holders] : parts) {
    if (index != next++) co_return Error(ErrorCode::kCorrupt, "no chunkserver has a part of the metadata backup");
    Result<std::string> bytes =
        Error(ErrorCode::kCorrupt, "all replicas of a part of the metadata backup are unreadable");
    std::optional<Error> silence;
    for (const Holder& holder : holders) {
      bytes = co_await read_replica(world, tasks, holder, kChunkSizeBytes);
      if (bytes) break;
      if (worth_retrying(bytes.code()))
        silence = bytes.error().in("chunkserver " + to_string(holder.server->client->address()));
    }
    if (!bytes && silence) co_return *silence;  // a second attempt may get a newer backup
    if (!bytes) co_return Error(ErrorCode::kCorrupt, bytes.error().message());
    Result<void> kept = co_await pool.run([&disk, path, size, data = std::move(*bytes)]() -> Result<void> {
      Result<std::unique_ptr<File>> file = disk.open(path, OpenFlags{.create = true});
      if (!file) return file.error();
      return (*file)->write(size, std::as_bytes(std::span(data)));
    });
    if (!kept) co_return kept;
    for (const Holder& holder : holders)
      size = std::max(size, index * kChunkSizeBytes + holder.status.length);
  }
  Result<DumpSummary> whole = co_await pool.run([&disk, path] { return read_dump(disk, path); });
  co_return whole ? Result<void>() : Result<void>(whole.error());
}

// Empty if no replica has a readable header.
Task<std::optional<DumpHeader>> header_of(World& world, TaskGroup& tasks, const DumpParts& parts) {
  for (const Holder& holder : parts.begin()->second) {
    Result<std::string> head = co_await read_replica(world, tasks, holder, 1);
    if (!head) continue;
    Result<DumpHeader> header = read_dump_header([&head](uint64_t offset, size_t bytes) -> Result<std::string> {
      return head->substr(std::min<size_t>(offset, head->size()), bytes);
    });
    if (header) co_return std::move(*header);
  }
  co_return std::nullopt;
}

// Finds the dumps on the chunkservers. The longest replica of each part comes first, because a shorter one may be
// incomplete. Dumps of two groups of masters may have the same number; then the later one's chunks have higher ids.
std::map<InodeId, DumpParts> kept_dumps(std::vector<Server>& servers) {
  std::map<InodeId, DumpParts> found;
  for (Server& server : servers) {
    for (const ReplicaStatus& status : server.chunks) {
      if (is_kept_dump(status.inode)) found[status.inode][status.index].push_back({&server, status});
    }
  }
  for (auto& [inode, parts] : found) {
    for (auto& [index, holders] : parts) {
      std::ranges::sort(holders, std::greater<>(), [](const Holder& holder) {
        return std::tuple(holder.status.chunk, holder.status.complete, holder.status.length);
      });
    }
  }
  return found;
}

// One status for each version of a chunk that has enough parts. Parts do not tell how much of it is holes.
std::vector<ReplicaStatus> coded_chunks(const std::vector<Server>& servers) {
  std::map<std::pair<ChunkId, uint64_t>, std::set<uint8_t>> numbers;
  std::vector<ReplicaStatus> chunks;
  for (const Server& server : servers) {
    for (const ReplicaStatus& part : server.chunks) {
      const std::optional<PartLayout> layout = PartLayout::from_sequence(part.sequence);
      if (!is_part(part.chunk) || !part.complete || !layout) continue;
      std::set<uint8_t>& found = numbers[{whole_of(part.chunk), part.version}];
      if (!found.insert(part_number(part.chunk)).second || found.size() != layout->code().data) continue;
      ReplicaStatus& whole = chunks.emplace_back(part);
      whole.chunk = whole_of(part.chunk);
      whole.sequence = 0;
      whole.length = layout->chunk_bytes();
      whole.allocated_bytes = static_cast<uint32_t>(layout->chunk_blocks() * kBlockSizeBytes);
    }
  }
  return chunks;
}

// Lists the chunks that belong to files, each once, oldest first.
std::vector<FoundChunk> files_chunks(const std::vector<Server>& servers) {
  std::map<ChunkId, FoundChunk> newest;
  const auto add = [&newest](const std::vector<ReplicaStatus>& chunks, ServerId server) {
    for (const ReplicaStatus& status : chunks) {
      if (is_kept_dump(status.inode) || !status.inode || !status.complete || is_part(status.chunk)) continue;
      FoundChunk& chunk = newest[status.chunk];
      const auto order = [](const auto& of) { return std::tuple(of.version, of.sequence, of.length); };
      if (order(status) < order(chunk)) continue;
      if (order(status) > order(chunk)) chunk.servers.clear();
      chunk.servers.push_back(server);
      chunk = {.chunk = status.chunk,
               .inode = status.inode,
               .index = status.index,
               .length = status.length,
               .allocated_bytes = status.allocated_bytes,
               .version = status.version,
               .sequence = status.sequence,
               .servers = std::move(chunk.servers)};
    }
  };
  for (const Server& server : servers)
    add(server.chunks, server.id);
  add(coded_chunks(servers), ServerId());
  std::vector<FoundChunk> out;
  for (auto& [id, chunk] : newest)
    out.push_back(chunk);
  return out;
}

bool has_a_name(const Result<InodeRecord>& file) {
  return file && file->attributes.nlink > 0;
}

// False if in doubt. Repair and coding change the version, too, and a decoded chunk has the sequence number 1.
bool has_later_writes(const FoundChunk& found, const ChunkRecord& record, const ClusterRecord& cluster) {
  if (record.shared || found.version < record.version) return false;
  if (found.version == record.version && found.sequence <= record.sequence) return false;
  if (record.length != 0 && found.length > record.length) return true;
  // An earlier recovery has found writes, but has not recorded their sequence number yet.
  const bool is_adopted =
      record.state == ChunkState::kOpen && cluster.restore && record.session == cluster.restore->session;
  if (is_adopted && record.sequence == 0) return true;
  const uint64_t last = record.is_coded() ? 1 : record.sequence;
  return last != 0 && found.sequence > last;
}

// Updates the file of a chunk that was written after the dump.
Result<void> attach_writes(const Machine& machine, const ImportOptions::Apply& apply, const FoundChunk& found,
                           uint64_t earlier_floor, RescueResult& result) {
  const Result<std::vector<FileChunk>> layout = machine.layout(found.inode, found.index, 1, ReadMode::kMayBlock);
  if (!layout || layout->empty() || layout->front().id != found.chunk) return {};
  const FileChunk& part = layout->front();
  // Under the recorded version, the writes may be older than the snapshot or the truncation: if an earlier recovery
  // has missed them, or their replica was given up.
  const auto is_current = [&part](ServerId server) {
    const ReplicaRecord* replica = part.chunk.replica_on(server);
    return replica && replica->state == ReplicaState::kCurrent;
  };
  const bool is_certain = found.version > part.chunk.version ||
                          (part.chunk.session.value >= earlier_floor && std::ranges::any_of(found.servers, is_current));
  if (!is_certain && (part.frozen || part.limit != UINT32_MAX)) return {};
  // Coding raises the version without a write, so only parts of a longer chunk prove one.
  if (part.frozen && found.sequence == 0 && found.length <= part.chunk.length) return {};
  const Result<Reply> reply = apply(AttachFound{.inode = found.inode,
                                                .index = found.index,
                                                .chunk = found.chunk,
                                                .length = found.length,
                                                .allocated_bytes = found.allocated_bytes});
  if (!reply) return reply.error();
  if (!*reply) return {};
  result.written.push_back(found);
  if (part.frozen && part.chunk.state == ChunkState::kSealed) result.lost_in_snapshots.push_back(found);
  return {};
}

// The last chunk of each place that several chunks have taken in turn.
void add_uncertain(const std::vector<FoundChunk>& attached, std::vector<FoundChunk>& uncertain) {
  std::map<std::pair<InodeId, uint64_t>, std::vector<const FoundChunk*>> places;
  for (const FoundChunk& chunk : attached)
    places[{chunk.inode, chunk.index}].push_back(&chunk);
  for (const auto& [place, chunks] : places) {
    if (chunks.size() > 1) uncertain.push_back(*chunks.back());
  }
}

Result<void> attach(const Machine& machine, const CounterRecord& dumped, const ClusterRecord& cluster,
                    const ImportOptions::Apply& apply, const std::vector<FoundChunk>& found, RescueResult& result) {
  std::set<InodeId> lost_and_found, not_dumped;
  for (const FoundChunk& chunk : found) {
    Result<ChunkRecord> known = machine.chunk(chunk.chunk, ReadMode::kMayBlock);
    const bool is_attached = known && known->refs > 0;
    const bool is_written = is_attached && has_later_writes(chunk, *known, cluster);
    if (is_attached && !is_written && dumped.orphans == 0) continue;
    const Result<InodeRecord> file = machine.inode(chunk.inode, ReadMode::kMayBlock);
    const bool named = has_a_name(file);
    if (is_written && named) {
      if (Result<void> done = attach_writes(machine, apply, chunk, cluster.version_floor, result); !done) return done;
    }
    if (is_attached && (named || !file)) continue;
    if (!file) not_dumped.insert(chunk.inode);
    // The earlier recovery has moved the counters past the files that it missed, so these only seem to be removed.
    const bool may_be_missed = cluster.restore && not_dumped.contains(chunk.inode);
    Result<Reply> reply = apply(AttachFound{.inode = chunk.inode,
                                            .index = chunk.index,
                                            .chunk = chunk.chunk,
                                            .length = is_attached ? 0 : chunk.length,
                                            .allocated_bytes = chunk.allocated_bytes,
                                            .next_inode = may_be_missed ? 0 : dumped.next_inode,
                                            .next_chunk = may_be_missed ? 0 : dumped.next_chunk});
    if (!reply) return reply.error();
    if (!*reply) {
      if (!is_attached) ++result.removed_before;
      continue;
    }
    const Result<ChunkRecord> kept = machine.chunk(chunk.chunk, ReadMode::kMayBlock);
    if (!known && kept && kept->owner != chunk.inode) {  // it was set aside
      result.uncertain.push_back(chunk);
      continue;
    }
    if (!named && has_a_name(machine.inode(chunk.inode, ReadMode::kMayBlock))) lost_and_found.insert(chunk.inode);
    (lost_and_found.contains(chunk.inode) ? result.unnamed : result.attached).push_back(chunk);
    if (!is_written) continue;  // otherwise the file has just got its name
    if (Result<void> done = attach_writes(machine, apply, chunk, cluster.version_floor, result); !done) return done;
  }
  add_uncertain(result.attached, result.uncertain);
  add_uncertain(result.unnamed, result.uncertain);
  return {};
}

class Rescue {
 public:
  Rescue(World& world, RescueOptions options)
      : world_(world),
        options_(std::move(options)),
        pool_(world.make_pool("rescue", 1)),
        tasks_(world.executor(), world.clock()) {}

  Task<Result<RescueResult>> run() {
    Result<RescueResult> result = co_await all();
    for (Server& server : servers_)
      co_await server.client->stop();
    co_await tasks_.stop();
    co_return result;
  }

 private:
  Task<Result<RescueResult>> all();
  Task<Result<void>> hear();
  Task<Result<void>> find_dump();
  Task<Result<void>> add_logs(std::vector<const DumpParts*> logs, std::string dump);

  World& world_;
  RescueOptions options_;
  std::unique_ptr<BlockingPool> pool_;
  TaskGroup tasks_;
  std::vector<Server> servers_;  // complete before a Holder points to one
  RescueResult result_;
};

Task<Result<void>> Rescue::hear() {
  for (const Address& address : options_.servers) {
    RpcClientOptions rpc;
    rpc.hello.program = "cairn rescue";
    Server& server = servers_.emplace_back(Server{.client = std::make_unique<RpcClient>(world_, address, rpc)});
    Result<void> listed = co_await list_all(world_, tasks_, server);
    if (!listed) co_return listed;
    if (server.cluster != servers_.front().cluster) {
      co_return Error(ErrorCode::kWrongCluster,
                      to_string(address) + " belongs to a different cluster than the first chunkserver");
    }
    result_.chunks += server.chunks.size();
  }
  result_.servers = servers_.size();
  co_return Result<void>();
}

Task<Result<void>> Rescue::find_dump() {
  const std::string path = options_.folder + "/rescued-dump";
  Result<void> made = co_await pool_->run(
      [&disk = world_.disk(), folder = options_.folder] { return make_durable_folder(disk, folder); });
  if (!made) co_return made;
  std::map<InodeId, DumpParts> found = kept_dumps(servers_);
  // By term and index. The term comes first, because an earlier group of masters may have had a longer log.
  std::set<std::tuple<uint64_t, uint64_t, InodeId>, std::greater<>> newest_first;
  std::vector<InodeId> logs;
  for (const auto& [inode, parts] : found) {
    const std::optional<DumpHeader> header = co_await header_of(world_, tasks_, parts);
    if (header && is_log_backup(*header)) {
      logs.push_back(inode);
    } else {
      newest_first.emplace(header ? header->applied_term : 0, header ? header->applied_index : 0, inode);
    }
  }
  for (const auto& [term, index, inode] : newest_first) {
    Result<void> fetched = co_await fetch(world_, tasks_, *pool_, found[inode], path);
    if (fetched.failed_with(ErrorCode::kCorrupt)) {
      ++result_.dumps_passed_over;
      continue;
    }
    // Backups without a readable header come last, but may be newer.
    for (const auto& [other_term, other_index, other] : newest_first)
      result_.dumps_passed_over += term != 0 && other_term == 0 && other > inode ? 1 : 0;
    std::vector<const DumpParts*> later;
    for (const InodeId log : logs) {
      if (log.value - kKeptDumpInodeBase > index) later.push_back(&found[log]);
    }
    if (fetched && !later.empty()) fetched = co_await add_logs(std::move(later), path);
    co_return fetched;
  }
  co_return Error(ErrorCode::kNotFound, "these chunkservers have no complete metadata backup");
}

// Applies the readable ones of these backups of the log to the dump.
Task<Result<void>> Rescue::add_logs(std::vector<const DumpParts*> logs, std::string dump) {
  Disk& disk = world_.disk();
  Replay replay{.dump = std::move(dump), .scratch = options_.folder + "/rescued-logs", .open_kv = options_.open_kv};
  Result<void> step = co_await pool_->run([&disk, &replay] {
    Result<void> cleared = disk.remove_tree(replay.scratch);
    return cleared ? make_durable_folder(disk, replay.scratch) : cleared;
  });
  if (!step) co_return step;
  for (const DumpParts* log : logs) {
    const std::string path = replay.scratch + "/" + std::to_string(replay.logs.size());
    step = co_await fetch(world_, tasks_, *pool_, *log, path);
    if (step) replay.logs.push_back(path);
    if (!step && !step.failed_with(ErrorCode::kCorrupt)) co_return step;
  }
  Result<Replayed> replayed = co_await pool_->run([&disk, &replay] { return replay_logs(disk, replay); });
  step = co_await pool_->run([&disk, &replay] { return disk.remove_tree(replay.scratch); });
  if (!replayed) co_return replayed.error();
  result_.logs = *replayed;
  co_return step;
}

Task<Result<RescueResult>> Rescue::all() {
  Disk& disk = world_.disk();
  const bool from_servers = options_.dump.empty();
  ImportOptions import{.dump = from_servers ? options_.folder + "/rescued-dump" : options_.dump,
                       .folder = options_.folder,
                       .address = options_.address,
                       .master = MasterId(world_.random().next_id()),
                       .wall_ns = world_.clock().wall().ns,
                       .boot_id = world_.boot_id(),
                       .open_kv = options_.open_kv};
  Result<void> step;
  if (from_servers) {
    step = co_await pool_->run([&disk, folder = options_.folder] { return check_free_folder(disk, folder); });
    if (step) step = co_await hear();
    if (step) step = co_await find_dump();
    if (!step) co_return step.error();
    import.source = RestoreSource::kRescue;
    import.more = [this](const Machine& machine, const CounterRecord& dumped, const ClusterRecord& cluster,
                         const ImportOptions::Apply& apply) {
      for (const ServerEntry& entry : machine.servers()) {
        if (std::ranges::count(servers_, entry.id, &Server::id) == 0) result_.left_out.push_back(entry.server.address);
      }
      return attach(machine, dumped, cluster, apply, files_chunks(servers_), result_);
    };
  }
  Result<ImportResult> imported = co_await pool_->run([&disk, &import] { return import_dump(disk, import); });
  if (!imported) co_return imported.error();
  result_.imported = std::move(*imported);
  if (!from_servers) co_return std::move(result_);
  if (result_.imported.dump.header.cluster != servers_.front().cluster)
    co_return Error(ErrorCode::kWrongCluster,
                    "the metadata backup belongs to a different cluster than the chunkservers");
  step = co_await pool_->run([&disk, path = import.dump] { return disk.remove_tree(path); });
  if (!step) co_return step.error();
  co_return std::move(result_);
}

}  // namespace

Task<Result<RescueResult>> rescue(World& world, RescueOptions options) {
  if (options.dump.empty() && options.servers.empty())
    co_return Error(ErrorCode::kInvalid, "no chunkserver was given: use --server");
  Rescue work(world, std::move(options));
  Result<RescueResult> result = co_await work.run();
  co_return result;
}

}  // namespace cairn
