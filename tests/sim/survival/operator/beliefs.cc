#include "tests/sim/survival/operator/beliefs.h"

#include <algorithm>
#include <fmt/format.h>

#include "common/proto/warnings.h"

namespace cairn::survival {

namespace {

constexpr uint64_t kUnusedBytes = 4 * kMiB;      // a chunkserver with less gets no new chunks
constexpr uint64_t kFilledBytesMax = 24 * kMiB;  // more would take too long

bool says_cannot_write(const StatusReply& status) {
  return std::ranges::any_of(status.coded_warnings,
                             [](const Warning& one) { return has_code(one, WarningCode::kCannotWrite); });
}

}  // namespace

std::optional<StatusReply> Beliefs::informed_status() {
  std::optional<StatusReply> status = orders_.status();
  if (status && scene_.servers.readable_or_undiscovered(status->servers) == scene_.servers.readable()) return status;
  scene_.count("not believed, because a loss is too recent");
  return std::nullopt;
}

Numbers Beliefs::known_takers(const StatusReply& status) {
  Numbers takers = scene_.takers();
  std::erase_if(takers, [&](size_t server) {
    const auto shown = std::ranges::find(status.servers, scene_.id_of(server), &ServerStatus::server);
    return shown == status.servers.end() || !shown->alive || !scene_.servers.is_registered(server);
  });
  return takers;
}

// ---- the status

void Beliefs::believe_status() {
  const std::optional<StatusReply> status = informed_status();
  if (!status) return;
  if (says_cannot_write(*status)) {
    scene_.count("status: cannot write");
    Numbers takers = known_takers(*status);
    std::erase_if(takers, [this](size_t server) { return scene_.servers.space(server).free_bytes < kSpaceForWriters; });
    if (takers.size() >= scene_.files.highest_min_copies())
      scene_.fail("the status warns that data cannot be written, but " + loss_of(takers).text() + " take it");
    return;
  }
  const bool is_healthy = status->coded_warnings.empty() && status->survival.value_or(Survival()).known;
  scene_.count(is_healthy ? "status: healthy" : "status: other warnings");
  scene_.tell(std::string(is_healthy ? "status: healthy" : "status: no warning about writing"));
  // A later entry may have raised a goal, as for a chunk that has just become cold.
  if (is_healthy && status->applied_index == scene_.machine().applied_index()) check_healthy();
  const std::set<InodeId> inodes = scene_.writable_with(kMaxGoal);
  const InodeId one = scene_.any_of(inodes), other = scene_.any_of(scene_.files.directories());
  write_without_warning(one);
  if (scene_.ok() && history_.wait_for_leader()) write_without_warning(other);
}

void Beliefs::check_healthy() {
  std::vector<Place> places = scene_.servers.readable();
  for (const size_t server : scene_.servers.all()) {
    if (scene_.servers.is_in_maintenance(server)) {
      std::ranges::copy(scene_.servers.places({server}), std::back_inserter(places));
    } else if (scene_.id_of(server) && !scene_.servers.running().contains(server)) {
      scene_.fail(fmt::format("the cluster is healthy, but server{} is down", server));
    }
  }
  for (const PlacedChunk& chunk : only_in(places, scene_.stored_chunks())) {
    if (chunk.pieces.size() < (chunk.is_coded() ? kPartsMax : chunk.goal.copies()))
      scene_.fail("the cluster is healthy, but " + chunk.text());
  }
}

// The status knows of a min_copies above that of the root only after it has refused a write.
void Beliefs::write_without_warning(InodeId inode) {
  const size_t needed = scene_.min_copies_of(inode);
  if (needed <= std::max(scene_.min_copies_of(kRootInode), scene_.takers().size()))
    return history_.expect_writable({inode}, "although the status has no warning about writing");
  if (scene_.random->chance(1, 2)) return;  // a refusal takes long
  const bool creates = std::ranges::count(scene_.files.directories(), inode) > 0;
  if (scene_.tell(creates ? scene_.files.create(inode) : scene_.files.write(inode))) return;
  scene_.count("writes refused for their min_copies");
  const std::optional<StatusReply> status = orders_.status();
  if (status && !says_cannot_write(*status) && scene_.takers(kUnusedBytes - kMiB / 2).size() < needed)
    scene_.fail(fmt::format("a {} with min_copies {} has failed, but the status does not warn",
                            creates ? "new file" : "write", needed));
}

// ---- maintenance

void Beliefs::believe_maintenance(const CareForServerReply& reply) {
  const std::optional<StatusReply> status = informed_status();
  if (!status) return;
  scene_.count(reply.warning.empty() ? "maintenances: believed" : "maintenances: with a warning");
  if (reply.warning.empty()) history_.expect_writable({kRootInode}, "after a maintenance without a warning");
}

// ---- df

void Beliefs::believe_df() {
  const std::optional<StatusReply> status = informed_status();
  if (!status) return;
  const InodeId directory = scene_.any_of(scene_.files.directories());
  const size_t needed = scene_.min_copies_of(directory);
  Numbers takers = known_takers(*status);
  if (scene_.random->chance(1, 4)) {
    scene_.tell(std::string("fault: the leader restarts"));
    const size_t leader = scene_.cluster.leading_master().value();
    scene_.cluster.master(leader).crash(Crash::kProcess);
    scene_.cluster.start_master(leader);
    std::erase_if(takers, [this](size_t server) { return orders_.has_just_expired(server); });
  }
  const bool has_space = takers.size() >= needed;
  const Result<uint64_t> free_bytes = scene_.files.free_bytes(directory);
  if (!free_bytes) return scene_.fail("df: " + free_bytes.error().message());
  const std::string answer = fmt::format("df shows {} free bytes for inode {}", *free_bytes, directory.value);
  scene_.tell(answer);
  scene_.count(*free_bytes == 0 ? "df: full" : *free_bytes <= kFilledBytesMax ? "df: little space" : "df: much space");
  if (*free_bytes == 0 && has_space) scene_.fail(answer + ", although enough chunkservers have space");
  if (*free_bytes == 0) return;
  history_.expect_writable({directory}, "although " + answer);
  if (*free_bytes <= kFilledBytesMax && history_.wait_for_leader()) fill(directory, *free_bytes, "although " + answer);
}

// `df` assumes the best placement and no repair, and counts the space that new chunks leave unused. So less must fit.
// Chunkservers with all the promised space take one copy each, so only the others share the unused space.
void Beliefs::fill(InodeId directory, uint64_t promised_bytes, const std::string& after) {
  const size_t copies = scene_.min_copies_of(directory);
  const size_t roomy = std::min(scene_.takers(kSpaceLeftOut + promised_bytes).size(), copies - 1);
  const uint64_t unused_bytes = kUnusedBytes * (scene_.takers(kSpaceLeftOut).size() - roomy) / (copies - roomy);
  const uint64_t count = (promised_bytes - std::min(promised_bytes, unused_bytes)) * 2 / 3 / kMiB;
  std::set<InodeId> files;
  while (scene_.ok() && files.size() < count) {
    const Result<std::string> written = scene_.files.create(directory, kMiB);
    if (!scene_.tell(written))
      return scene_.fail(fmt::format("{}, after {} MiB: {}", after, files.size(), written.error().message()));
    files.insert(scene_.files.all().back().inode);
    scene_.count("df: MiB written");
  }
  history_.expect_readable(files, "after filling the disks");
  for (const InodeId file : files)
    scene_.tell(scene_.files.remove(file));
  // The next answers must not count the space that the chunkservers are about to report as used.
  if (!files.empty()) history_.pass(3s);
}

}  // namespace cairn::survival
