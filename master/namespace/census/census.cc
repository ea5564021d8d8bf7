#include "master/namespace/census/census.h"

#include <algorithm>
#include <map>

#include "master/namespace/ops/ops.h"

namespace cairn {
namespace {

constexpr size_t kCountedInOneStep = 1024;

uint64_t packed_spread(const Transaction& tx, const ChunkRecord& chunk) {
  return spread_of(chunk, [&tx](ServerId server) { return tx.places.find(server); }).packed();
}

void add_to_amounts(Transaction& tx, const ChunkRecord& chunk) {
  tx.amounts.edit(packed_spread(tx, chunk)).add({.chunks = 1, .bytes = chunk.allocated_bytes});
}

void take_from_amounts(Transaction& tx, const ChunkRecord& chunk) {
  const uint64_t spread = packed_spread(tx, chunk);
  const ChunkAmount* amount = tx.amounts.find(spread);
  if (amount == nullptr || amount->bytes < chunk.allocated_bytes) return void_census(tx);  // damaged
  if (amount->chunks == 1) return tx.amounts.erase(spread);
  tx.amounts.put(spread, {.chunks = amount->chunks - 1, .bytes = amount->bytes - chunk.allocated_bytes});
}

bool is_weakened(const ChunkRecord& before, const ChunkRecord& after) {
  const auto current_on = [](const ChunkRecord& chunk, ServerId server) {
    return std::ranges::count_if(chunk.pieces(), [server](const ReplicaRecord& piece) {
      return piece.server == server && piece.state == ReplicaState::kCurrent;
    });
  };
  const auto has_lost = [&](const ReplicaRecord& piece) {
    return current_on(after, piece.server) < current_on(before, piece.server);
  };
  return census_goal(before) != census_goal(after) || std::ranges::any_of(before.pieces(), has_lost);
}

// A machine has the number of its first server, because its boot id changes with each reboot.
void begin_census(Transaction& tx) {
  std::vector<ServerId> placed;
  tx.places.each([&placed](ServerId server, const ServerPlace&) { placed.push_back(server); });
  for (const ServerId server : placed)
    tx.places.erase(server);
  std::vector<uint64_t> spreads;
  tx.amounts.each([&spreads](uint64_t spread, const ChunkAmount&) { spreads.push_back(spread); });
  for (const uint64_t spread : spreads)
    tx.amounts.erase(spread);

  std::map<std::string, uint64_t> machines;  // by boot id
  const std::string prefix = keys::prefix(keys::Kind::kServer);
  for (const std::string& key : tx.keys_from(prefix, prefix)) {
    const ServerId server{keys::first_id(key)};
    const ServerRecord record = tx.server(server).value_or(ServerRecord());
    const uint64_t machine =
        record.boot_id.empty() ? server.value : machines.try_emplace(record.boot_id, server.value).first->second;
    tx.places.put(server, {.machine = machine, .domain = record.domain});
    tx.weakened.push_back(server);
  }
  tx.counters().census_next = 1;
  tx.counters().needs_level_11 = true;
}

}  // namespace

bool is_in_census(const ChunkRecord& chunk) {
  return chunk.refs > 0 && !is_kept_dump(chunk.owner);
}

Goal census_goal(const ChunkRecord& chunk) {
  const Goal goal = chunk.goal_now();
  return chunk.is_coded() ? Goal(chunk.parts.value().code, goal.label()) : goal;
}

void follow_in_census(Transaction& tx, ChunkId id, const ChunkRecord* before, const ChunkRecord* after) {
  if (tx.counters().census_next == kNoCensus) return;
  if (before != nullptr && !is_in_census(*before)) before = nullptr;
  if (after != nullptr && !is_in_census(*after)) after = nullptr;
  if (after != nullptr && (before == nullptr || is_weakened(*before, *after))) {
    for (const ReplicaRecord& piece : after->pieces()) {
      if (piece.state == ReplicaState::kCurrent) tx.weakened.push_back(piece.server);
    }
  }
  if (id.value >= tx.counters().census_next) return;  // a later step counts it
  if (before != nullptr) take_from_amounts(tx, *before);
  if (after != nullptr) add_to_amounts(tx, *after);
}

void add_to_census(Transaction& tx, ServerId server, const ServerRecord& record) {
  if (tx.counters().census_next == kNoCensus || tx.places.find(server) != nullptr) return;
  // A removed server is back before it was forgotten. Its chunks were counted without it.
  if (tx.has_prefix(keys::prefix(keys::Kind::kServerChunk, server.value))) return void_census(tx);
  uint64_t machine = server.value;
  tx.places.each([&](ServerId other, const ServerPlace& place) {
    const std::optional<ServerRecord> known = tx.server(other);
    if (known && !record.boot_id.empty() && known->boot_id == record.boot_id) machine = place.machine;
  });
  tx.places.put(server, {.machine = machine, .domain = record.domain});
}

void remove_from_census(Transaction& tx, ServerId server) {
  tx.places.erase(server);
}

void void_census(Transaction& tx) {
  tx.counters().census_next = kNoCensus;
}

Reply apply_command(Transaction& tx, const TakeCensus& take) {
  if (take.again) begin_census(tx);
  const uint64_t first = tx.counters().census_next;
  if (first == kNoCensus || first == kCensusComplete) return ReplyBody{EmptyReply{}};
  std::vector<std::pair<std::string, std::string>> page;
  const auto keep = [&page](std::string_view key, std::string_view value) {
    page.emplace_back(key, value);
    return page.size() < kCountedInOneStep;
  };
  tx.scan(keys::prefix(keys::Kind::kChunk), keys::chunk(ChunkId{first}), keep);
  for (const auto& [key, value] : page) {
    // A damaged record is for `cairn fsck` to report. Failing here would end every master.
    ChunkRecord chunk;
    if (decode(value, chunk) && is_in_census(chunk)) add_to_amounts(tx, chunk);
  }
  const bool last = page.size() < kCountedInOneStep;
  tx.counters().census_next = last ? kCensusComplete : keys::first_id(page.back().first) + 1;
  return ReplyBody{EmptyReply{}};
}

}  // namespace cairn
