#include "master/chunks/servers/restored_chunks.h"

#include <algorithm>
#include <fmt/chrono.h>
#include <iterator>
#include <utility>

#include "common/base/log.h"
#include "common/base/part_id.h"
#include "common/coding/part_layout.h"
#include "common/proto/warnings.h"
#include "master/chunks/backup/backups.h"
#include "master/namespace/record_reader.h"

namespace cairn {

namespace {
constexpr Duration kCheckPeriod = std::chrono::milliseconds(200);
constexpr Duration kFinishWait = std::chrono::seconds(5);
constexpr uint32_t kUnknownPageMax = 8192;
constexpr size_t kUnknownKeptMax = 1'000'000;  // per server; further ones are only counted
constexpr size_t kChangedLoggedMax = 1000;
constexpr uint32_t kLostShownMax = 1024;

std::string when(int64_t wall_ns) {
  return fmt::format("{:%Y-%m-%d %H:%M:%S} UTC", fmt::gmtime(static_cast<std::time_t>(wall_ns / 1'000'000'000)));
}

// Administrators see chunks, not parts.
ReplicaStatus as_whole(ReplicaStatus status) {
  if (!is_part(status.chunk)) return status;
  status.chunk = whole_of(status.chunk);
  if (const std::optional<PartLayout> layout = PartLayout::from_sequence(status.sequence))
    status.length = layout->chunk_bytes();
  return status;
}

bool has_snapshot_until(const Machine& machine, int64_t wall_ns) {
  const auto find = [wall_ns](const RecordReader& records) -> Result<bool> {
    bool found = false;
    records.snapshots.each([&](uint64_t, const SnapshotRecord& snapshot) {
      found = found || (!snapshot.deleting && snapshot.created <= wall_ns);
    });
    return found;
  };
  return machine.read(ReadMode::kMemoryOnly, find).value_or(true);
}

// Whether the background work has yet to take the replicas of a removed server out of the records. Reads one key per
// server. Blocks.
Result<bool> names_removed_server(const Machine& machine) {
  if (machine.counters().work == 0) return false;
  return machine.read(ReadMode::kMayBlock, [](const RecordReader& records) -> Result<bool> {
    const std::string all = keys::prefix(keys::Kind::kServerChunk);
    for (std::vector<std::string> next = records.keys_from(all, all, 1); !next.empty();) {
      const ServerId server(keys::first_id(next.front()));
      if (!records.exists(keys::server(server))) return true;
      next = records.keys_from(all, keys::server_chunk(server, ChunkId(UINT64_MAX)) + '\0', 1);
    }
    return false;
  });
}

Error not_finished() {
  return Error(ErrorCode::kOverload, "the metadata was restored: some chunkservers have not reported their chunks yet");
}
}  // namespace

void RestoredChunks::start() {
  if (room_.core.machine().restore()) tasks_.spawn(run());
}

Task<Result<void>> RestoredChunks::wait_restored() {
  TimePoint until = room_.now() + kFinishWait;
  while (room_.restoring()) {
    Result<void> waited = co_await room_.recovered.wait_until(room_.clock(), until);
    if (!waited) co_return not_finished();
  }
  co_return Result<void>();
}

std::vector<ServerId> RestoredChunks::not_reported() const {
  std::vector<ServerId> out;
  for (const ServerEntry& entry : room_.core.machine().servers()) {
    const LiveServer* live = room_.servers.find(entry.id);
    if (!live || !live->reported) out.push_back(entry.id);
  }
  return out;
}

// Copies may be on any server, also on one that was added after the dump was made. So all known servers must report,
// and others get some time to register. Administrators remove servers that are lost for good. The records must lose
// their replicas first: if such a server returned later, a replica with newer data would count as equal to the others.
Task<void> RestoredChunks::run() {
  TimePoint earliest = room_.now() + std::chrono::milliseconds(room_.options.restore_wait_ms);
  while (room_.restoring()) {
    bool is_ready = room_.now() >= earliest && not_reported().empty();
    if (is_ready) {
      const Result<bool> names_one = co_await room_.look(&names_removed_server);
      is_ready = !names_one.value_or(true) && not_reported().empty();
    }
    if (is_ready) {
      // The dump lists earlier backups, which its masters have deleted since. If this fails, Backups repeats it.
      (void)co_await drop_lost_backups(&room_);
      Result<ReplyBody> finished = co_await room_.core.propose(FinishRestore{});
      ask_for_spares();
      if (finished) log_info("master.restore_settled", "servers={}", room_.core.machine().servers().size());
      if (!finished)
        room_.chunk_log.failed("master.restore_not_settled", finished.error(), "servers={}",
                               room_.core.machine().servers().size());
    }
    (void)co_await tasks_.sleep_for(kCheckPeriod);
  }
  room_.recovered.notify_all();
  room_.work.notify_all();
}

// Only now is it known which chunks have no other copy. The acceptance waits for these reports.
void RestoredChunks::ask_for_spares() {
  if (room_.restoring()) return;
  for (auto& [server, held] : unknown_) {
    LiveServer* live = room_.servers.find(server);
    if (!std::exchange(held.has_spare, false) || !live || room_.core.machine().counters().lost == 0) continue;
    live->ask_again = true;
    live->reported = false;
  }
}

Task<Result<void>> RestoredChunks::adopt(ServerId server, uint64_t incarnation,
                                         std::vector<AdoptReplicas::Item> items) {
  for (std::vector<AdoptReplicas::Item>& batch : in_batches(items)) {
    AdoptReplicas command{.server = server, .incarnation = incarnation, .chunks = batch};
    Result<ReplyBody> adopted = co_await room_.core.propose(std::move(command));
    if (!adopted) co_return adopted.error().in("adopting replicas");
    if (room_.restoring()) continue;
    for (const AdoptReplicas::Item& item : batch)
      room_.look_again(item.chunk);
  }
  log_debug("master.adopted", "server={} chunks={}", server, items.size());
  co_return Result<void>();
}

Task<Result<void>> RestoredChunks::adopt_parts(ServerId server, std::vector<AdoptParts::Item> items) {
  for (std::vector<AdoptParts::Item>& batch : in_batches(items)) {
    const Result<ReplyBody> adopted = co_await room_.core.propose(AdoptParts{server, batch});
    if (!adopted) co_return adopted.error().in("adopting parts");
    if (room_.restoring()) continue;
    for (const AdoptParts::Item& item : batch)
      room_.look_again(whole_of(item.part));
  }
  co_return Result<void>();
}

void RestoredChunks::Unknown::add(std::vector<ReplicaStatus>& found, uint64_t stale_too) {
  const size_t kept = std::min(found.size(), kUnknownKeptMax - chunks.size());
  std::transform(found.begin(), found.begin() + static_cast<ptrdiff_t>(kept), std::back_inserter(chunks), as_whole);
  more += found.size() - kept;
  stale += stale_too;
}

void RestoredChunks::note_unknown(ServerId server, Unknown found) {
  unknown_[server] = std::move(found);
  totals_.reset();
  ask_for_spares();  // the report may have begun during the wait
}

void RestoredChunks::note_changed_snapshot(InodeId file) {
  if (changed_in_snapshots_.size() < kChangedLoggedMax && changed_in_snapshots_.insert(file).second)
    log_warning("master.snapshot_changed", "inode={}", file);
}

RestoredChunks::UnknownTotals RestoredChunks::unknown_totals() const {
  if (totals_) return *totals_;
  UnknownTotals sum;
  std::map<ChunkId, uint32_t> lengths;
  for (const auto& [server, held] : unknown_) {
    sum.chunks += held.more;
    sum.stale += held.stale;
    for (const ReplicaStatus& status : held.chunks)
      lengths[status.chunk] = std::max(lengths[status.chunk], status.length);
  }
  sum.chunks += lengths.size();
  for (const auto& [chunk, length] : lengths)
    sum.bytes += length;
  totals_ = sum;
  return sum;
}

std::string RestoredChunks::newer_data_text() const {
  for (const auto& [server, held] : unknown_) {
    if (!held.newer || room_.servers.gone(server)) continue;
    return "chunkserver " + room_.address_of(server).address + " has returned with newer data than mounts see, as in " +
           "inode " + to_string(held.newer) + " (to get it, stop the masters, and run 'cairn rescue')";
  }
  return {};
}

void RestoredChunks::add_warnings(std::vector<Warning>& warnings) const {
  std::optional<RestoreRecord> restore = room_.core.machine().restore();
  if (!restore) return;
  std::string from = "imported from a metadata dump of ";
  if (restore->source == RestoreSource::kRescue) from = "rescued from chunkservers, as of ";
  if (restore->source == RestoreSource::kMaster) from = "recovered from one master of a lost group, as of ";
  std::string text = "the metadata was " + from + when(restore->taken_ns);
  if (!changed_in_snapshots_.empty() || has_snapshot_until(room_.core.machine(), restore->taken_ns)) {
    text += "; any snapshots that were deleted since then have returned, and may show later data";
    if (!changed_in_snapshots_.empty()) text += ", as in inode " + to_string(*changed_in_snapshots_.begin());
  }
  if (const std::string newer = newer_data_text(); !newer.empty()) text += "; " + newer;
  std::string remedy;
  if (!restore->finished) {
    text += "; file data is available when all chunkservers have reported their chunks";
    std::string commands;
    for (ServerId server : not_reported()) {
      const std::string address = room_.address_of(server).address;
      text += "; waiting for " + address;
      commands += "; 'cairn server remove " + to_string(server) + " --force' for " + address;
    }
    if (!commands.empty()) {
      remedy =
          "start all chunkservers. Removing one that is lost for good also ends the wait, but gives up the "
          "chunks that only it has:" +
          commands.substr(1);
    }
  } else {
    UnknownTotals sum = unknown_totals();
    text += "; " + std::to_string(sum.chunks) + " chunks (" + std::to_string(sum.bytes) +
            " bytes) on the chunkservers belong to no file, and are kept";
  }
  warnings.push_back(make_warning(restore->finished ? WarningCode::kMetadataRestored : WarningCode::kRestoreWaiting,
                                  std::move(text), std::move(remedy)));
}

Task<Result<RestoreStatusReply>> RestoredChunks::status(RestoreStatusRequest request) {
  RestoreStatusReply reply;
  auto ask = [](Machine& machine) -> Result<std::vector<ChunkEntry>> {
    std::vector<ChunkEntry> lost;
    for (ChunkId after{}; lost.size() < kLostShownMax;) {
      Result<std::vector<ChunkEntry>> page = machine.chunks_to_repair(after, 1024);
      if (!page) return page;
      if (page->empty()) break;
      after = page->back().id;
      for (ChunkEntry& entry : *page) {
        bool gone = entry.chunk.refs > 0 && !entry.chunk.redundancy().is_readable();
        if (gone && lost.size() < kLostShownMax) lost.push_back(std::move(entry));
      }
    }
    return lost;
  };
  if (!request.after) {
    Result<std::vector<ChunkEntry>> lost = co_await room_.look(ask);
    if (!lost) co_return lost.error();
    for (const ChunkEntry& entry : *lost) {
      reply.lost.push_back({.chunk = entry.id,
                            .inode = entry.chunk.owner,
                            .index = entry.chunk.index,
                            .length = entry.chunk.length,
                            .version = entry.chunk.version});
    }
  }
  reply.lost_chunks = room_.core.machine().counters().lost;
  std::optional<RestoreRecord> restore = room_.core.machine().restore();
  if (!restore) co_return reply;
  reply.restored = true;
  reply.from_chunkservers = restore->source == RestoreSource::kRescue;
  reply.taken_ns = restore->taken_ns;
  reply.finished = restore->finished;
  for (ServerId server : not_reported())
    reply.waiting_for.push_back(room_.address_of(server).address);
  UnknownTotals sum = unknown_totals();
  reply.unknown_chunks = sum.chunks;
  reply.unknown_bytes = sum.bytes;
  reply.stale_replicas = sum.stale;
  std::map<ChunkId, UnknownChunk> page;
  for (const auto& [server, held] : unknown_) {
    for (const ReplicaStatus& status : held.chunks) {
      if (status.chunk <= request.after) continue;
      UnknownChunk& chunk = page[status.chunk];
      chunk.chunk = status.chunk;
      chunk.inode = status.inode;
      chunk.index = status.index;
      chunk.length = std::max(chunk.length, status.length);
      chunk.version = std::max(chunk.version, status.version);
      ++chunk.replicas;
    }
  }
  uint32_t count = std::clamp<uint32_t>(request.count, 1, kUnknownPageMax);
  for (auto& [id, chunk] : page) {
    if (reply.chunks.size() == count) break;
    reply.chunks.push_back(chunk);
  }
  co_return reply;
}

Task<Result<EmptyReply>> RestoredChunks::accept() {
  // Only a server's report to this leader shows whether the server has newer data.
  const auto is_awaited = [this](ServerId server) { return !room_.servers.gone(server); };
  if (room_.core.machine().restore() && !room_.restoring() && std::ranges::any_of(not_reported(), is_awaited))
    co_return not_finished();
  if (const std::string newer = newer_data_text(); !newer.empty()) {
    for (ServerId server : room_.servers.ids())
      room_.servers.find(server)->ask_again = true;  // the files may have been deleted since
    co_return Error(ErrorCode::kConflict,
                    newer + ". To give that data up, overwrite those files, or accept while that chunkserver is down");
  }
  Result<ReplyBody> accepted = co_await room_.core.propose(AcceptRestore{}, true);
  if (!accepted) co_return accepted.error();
  UnknownTotals sum = unknown_totals();
  log_warning("master.restore_accepted", "unknown_chunks={} unknown_bytes={}", sum.chunks, sum.bytes);
  unknown_.clear();
  totals_.reset();
  for (ServerId server : room_.servers.ids())
    room_.servers.find(server)->ask_again = true;
  co_return EmptyReply{};
}

}  // namespace cairn
