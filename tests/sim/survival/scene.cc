#include "tests/sim/survival/scene.h"

#include <algorithm>
#include <fmt/format.h>

#include "common/base/part_id.h"

namespace cairn::survival {

namespace {

SimClusterOptions draw_cluster(Random& random, const WorkloadOptions& options, const OperatorSettings& settings) {
  SimClusterOptions cluster{.masters = random.chance(2, 3) ? 1u : 3u, .chunkservers = 0, .mounts = UserFiles::kMounts};
  if (options.masters != 0) cluster.masters = options.masters;
  if (options.events) cluster.simulator.trace = options.story;
  code_quickly(cluster);
  cluster.master.default_min_copies = settings.default_min_copies;
  // Waiting costs most of the events, above all with three masters.
  cluster.master.heartbeat = std::chrono::milliseconds(200);
  cluster.master.election_timeout = std::chrono::seconds(1);
  cluster.master.chunks.audit_period_ms = 90'000;  // finds the parts that a dead leader did not log
  cluster.master.chunks.server_gone_ms = 4000;
  cluster.master.chunks.repair_delay_ms = 5000 + random.below(10'000);
  // The files are small. One copy at a time, on slow disks, makes their repair last.
  cluster.master.chunks.repairs_at_once = random.chance(1, 2) ? 1 : 0;
  return cluster;
}

}  // namespace

Scene::Scene(uint64_t seed, const WorkloadOptions& options_in, const OperatorSettings& settings_in)
    : options(options_in),
      settings(settings_in),
      random(make_seeded_random(seed)),
      layout(*random),
      cluster(seed, draw_cluster(*random, options, settings)),
      servers(cluster, {.sync = some(std::chrono::milliseconds(30))}, settings.reserve_bytes),
      administrator(cluster),
      // A single copy forbids most stops.
      files(cluster, administrator, *random, static_cast<uint8_t>(1 + random->below(3)), layout.has_labels(),
            settings) {}

void Scene::fail(const std::string& why) {
  if (!ok()) return;
  result.failure = why;
  tell("FAILED: " + why);
}

void Scene::tell(const std::string& line) {
  simulator().note(line);
  const double now_s = std::chrono::duration<double>(simulator().now().time_since_epoch()).count();
  if (options.story) options.story(fmt::format("{:12.6f} {}", now_s, line));
}

bool Scene::tell(const Result<std::string>& outcome) {
  tell(outcome ? *outcome : outcome.error().message());
  result.count_call(outcome ? outcome->substr(0, outcome->find(' ')) : "failed");
  if (!outcome) ++result.errors;
  return outcome.has_value();
}

ServerId Scene::id_of(size_t server) {
  for (const ServerEntry& entry : machine().servers()) {
    if (entry.server.address == servers.address(server)) return entry.id;
  }
  return {};
}

std::vector<PlacedChunk> Scene::stored_chunks() {
  const std::vector<Holder> holders = servers.holders();
  std::map<std::string, ServerId> ids;
  for (const ServerEntry& entry : machine().servers())
    ids[entry.server.address] = entry.id;
  std::multimap<ServerId, const Holder*> by_server;
  for (const Holder& holder : holders)
    by_server.emplace(ids[servers.address(holder.place.server)], &holder);

  std::vector<PlacedChunk> placed;
  for (const auto& [id, record] : administrator.chunks()) {
    if (files.is_abandoned(record.owner)) continue;
    PlacedChunk chunk{.id = id, .goal = record.goal_now()};
    if (record.is_coded()) {
      chunk.goal = Goal(record.parts->code, chunk.goal.label());
      chunk.pieces_needed = record.parts->layout().code().data;
    }
    for (uint8_t number = 0; number < record.pieces().size(); ++number) {
      const ReplicaRecord& piece = record.pieces()[number];
      if (piece.state != ReplicaState::kCurrent) continue;
      std::vector<Place> places;
      for (auto [holder, end] = by_server.equal_range(piece.server); holder != end; ++holder) {
        const std::map<ChunkId, uint64_t>& versions = holder->second->store->versions();
        const auto stored = versions.find(record.is_coded() ? part_id(id, number) : id);
        // It is higher during a version bump.
        if (stored != versions.end() && stored->second >= record.version) places.push_back(holder->second->place);
      }
      if (!places.empty()) chunk.pieces.push_back(std::move(places));
    }
    placed.push_back(std::move(chunk));
  }
  return placed;
}

// A chunkserver that is still starting serves no reads.
std::set<InodeId> Scene::files_that_survive(const Loss& loss) {
  std::vector<PlacedChunk> all = chunks();
  for (PlacedChunk& chunk : all) {
    std::erase_if(chunk.pieces, [this](const std::vector<Place>& places) {
      return std::ranges::none_of(places, [this](const Place& place) { return servers.is_registered(place.server); });
    });
  }
  std::set<InodeId> inodes;
  for (const UserFile& file : files.all()) {
    const ChunkId id = machine().layout(file.inode, 0, 1, ReadMode::kMayBlock).value().at(0).id;
    const auto chunk = std::ranges::find(all, id, &PlacedChunk::id);
    if (chunk != all.end() && chunk->survives(loss)) inodes.insert(file.inode);
  }
  return inodes;
}

Numbers Scene::takers(uint64_t free_bytes, const Numbers& stopping) {
  Numbers found;
  for (const Place& place : servers.readable()) {
    const size_t server = place.server;
    const bool is_announced = servers.is_in_maintenance(server) && !stopping.contains(server);
    if (!servers.is_draining(server) && !is_announced && servers.space(server).free_bytes >= free_bytes)
      found.insert(server);
  }
  return found;
}

// A chunk keeps the min_copies with which it was allocated.
size_t Scene::min_copies_of(InodeId inode) {
  const Attributes attributes = machine().get_attributes(inode, ReadMode::kMayBlock).value();
  if (attributes.type == FileType::kDirectory) return attributes.min_copies;
  return std::max(attributes.min_copies,
                  machine().layout(inode, 0, 1, ReadMode::kMayBlock).value().at(0).chunk.min_copies);
}

// The copies for the first write to a coded, shared or cold chunk need only that chunk's size.
bool Scene::lacks_replacement(InodeId file, const Loss& loss) {
  const FileChunk part = machine().layout(file, 0, 1, ReadMode::kMayBlock).value().at(0);
  const ChunkRecord& record = part.chunk;
  Numbers usable = takers(kSpaceIfNotFull);
  for (const Place& place : servers.readable()) {
    if (loss.hits(place)) usable.erase(place.server);
  }
  if (usable.size() >= record.min_copies || record.is_coded() || record.shared || part.frozen) return false;
  const std::vector<PlacedChunk> all = chunks();
  auto copies = std::ranges::find(all, part.id, &PlacedChunk::id)->pieces;
  std::erase_if(copies, [&loss](const std::vector<Place>& copy) { return loss.hits(copy.front()); });
  if (record.goal_now().copies() < record.min_copies && copies.size() == record.replicas.size()) return false;
  for (const std::vector<Place>& copy : copies)
    usable.insert(copy.front().server);
  return usable.size() < record.min_copies;
}

std::set<InodeId> Scene::writable_with(size_t takers, const Loss& loss) {
  if (!settings.has_operator && takers < settings.default_min_copies) return {};
  std::set<InodeId> inodes = files_that_survive(loss);
  for (const UserFile& file : files.all()) {
    if (!inodes.contains(file.inode)) continue;
    const bool would_wait = !file.in_snapshot && lacks_replacement(file.inode, loss);
    if (would_wait) options.gaps->always_avoid(Gap::kWriteWaitsForSpace);
    if (file.in_snapshot || would_wait) inodes.erase(file.inode);
  }
  inodes.insert(files.directories().begin(), files.directories().end());
  std::erase_if(inodes, [&](InodeId inode) { return min_copies_of(inode) > takers; });
  return inodes;
}

}  // namespace cairn::survival
