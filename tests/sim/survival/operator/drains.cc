#include "tests/sim/survival/operator/drains.h"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::survival {

namespace {

constexpr Duration kDrainEndsWithin = std::chrono::minutes(3);
constexpr Duration kGrantsEndWithin = std::chrono::minutes(7);  // the manual's six minutes, and one more
constexpr Duration kCountedWithin = 4s;
constexpr Duration kWritePeriod = 10s;  // an idle chunk would be sealed later, and then move like any other

bool has_piece_on(const PlacedChunk& chunk, size_t server) {
  return std::ranges::any_of(chunk.pieces, [server](const std::vector<Place>& at) { return at[0].server == server; });
}

}  // namespace

bool Drains::end_faults() {
  history_.end_faults();
  // A new leader has to hear of each chunkserver again.
  const auto is_up = [](const ServerStatus& server) { return server.alive && server.space.stores_failed == 0; };
  for (int seconds = 0; scene_.ok() && seconds < 30; ++seconds) {
    history_.pass(1s);
    const std::optional<StatusReply> status = orders_.status();
    if (status && std::ranges::all_of(status->servers, is_up) && scene_.servers.have_all_registered()) return true;
  }
  return false;
}

// ---- the ground truth

// Copies fill no chunkserver beyond 95 %. The rules for parts are too many to repeat here.
bool Drains::can_leave(const PlacedChunk& chunk) {
  if (chunk.is_coded()) return has_plenty_of_space();
  const auto has_place = [&](size_t server) {
    const DiskSpace space = scene_.servers.space(server);
    return has_piece_on(chunk, server) ||
           space.free_bytes > std::max(kChunkSizeBytes, space.total_bytes / 20) + 4 * kMiB;
  };
  return std::ranges::count_if(scene_.takers(0), has_place) >= chunk.goal.copies();
}

// A part may wait for a chunkserver in maintenance, whose domain would be better (docs/cold-data.md, "Rare cases").
bool Drains::must_leave(const PlacedChunk& chunk, bool has_warned) {
  const auto is_in_maintenance = [this](size_t server) { return scene_.servers.is_in_maintenance(server); };
  if (chunk.is_coded() && std::ranges::any_of(scene_.servers.all(), is_in_maintenance)) return false;
  return !has_warned || can_leave(chunk);
}

// Only one chunkserver is drained, and four other machines have large disks.
bool Drains::has_plenty_of_space() {
  const Numbers all = scene_.servers.all(), takers = scene_.takers();
  return takers.size() + 1 == all.size() &&
         std::ranges::none_of(all, [this](size_t server) { return scene_.servers.has_shrunk(server); }) &&
         units_around(scene_.servers.places(takers), {Unit::kMachine}).size() >= 4;
}

std::vector<PlacedChunk> Drains::chunks_on(size_t server) {
  std::vector<PlacedChunk> chunks = scene_.chunks();
  std::erase_if(chunks, [server](const PlacedChunk& chunk) { return !has_piece_on(chunk, server); });
  return chunks;
}

// ---- a chunkserver

void Drains::empty_server() {
  if (!end_faults()) return;
  const Numbers takers = scene_.takers(0);
  if (takers.empty()) return;
  const size_t server = scene_.any_of(takers);
  const std::string warning = orders_.set_draining(server, true).warning;
  scene_.count(warning.empty() ? "drains: without a warning" : "drains: with a warning");
  if (!warning.empty() && has_plenty_of_space()) scene_.fail("a drain warns without a reason: " + warning);
  if (wait_for_drain(server, !warning.empty())) stop_emptied(server);
  if (scene_.ok() && history_.wait_for_leader()) orders_.set_draining(server, false);
}

bool Drains::is_shown_emptied(size_t server) {
  const std::optional<StatusReply> status = orders_.status();
  return status && std::ranges::any_of(status->servers, [&](const ServerStatus& one) {
           return one.server == scene_.id_of(server) && one.chunks_left == 0;
         });
}

// As a running database does.
void Drains::write_open_files() {
  const std::set<InodeId> writable = scene_.writable_with(scene_.takers().size());
  for (const UserFile& file : std::vector(scene_.files.all())) {
    if (file.handle == 0 || !writable.contains(file.inode)) continue;
    if (!scene_.tell(scene_.files.write_and_keep_open(file.inode))) scene_.fail("a write fails during a drain");
    scene_.count("drains: writes meanwhile");
  }
}

bool Drains::wait_for_drain(size_t server, bool has_warned) {
  const TimePoint began = scene_.simulator().now();
  const bool waits_for_grants = scene_.random->chance(1, 10);
  std::optional<TimePoint> moved_at;
  TimePoint written_at = began;
  while (scene_.ok() && !is_shown_emptied(server) && history_.wait_for_leader()) {
    const TimePoint now = scene_.simulator().now();
    const std::vector<PlacedChunk> left = chunks_on(server);
    const auto due = std::ranges::find_if(left, [&](const PlacedChunk& one) { return must_leave(one, has_warned); });
    if (due != left.end() && now > began + kDrainEndsWithin) {
      scene_.fail(fmt::format("the drain of server{} {}: {}", server,
                              can_leave(*due) ? "does not end" : "is stuck without a warning", due->text()));
    }
    if (due != left.end() && now > written_at + kWritePeriod) {
      write_open_files();
      written_at = now;
    }
    if (due == left.end() && !moved_at) moved_at = now;
    const bool is_patient = waits_for_grants && left.empty() && !scene_.files.has_abandoned();
    if (due == left.end() && !is_patient && now > *moved_at + kCountedWithin) return false;
    if (now > began + kGrantsEndWithin) scene_.fail(fmt::format("server{} is empty, but not shown so", server));
    scene_.simulator().run_for(moved_at && now > *moved_at + kCountedWithin ? 20s : 1s);
  }
  return scene_.ok();
}

// The new files use the chunks that the mount has got in advance.
void Drains::stop_emptied(size_t server) {
  const std::string emptied = fmt::format("server{} is emptied", server);
  scene_.tell(emptied);
  scene_.count("drains: emptied and stopped");
  const std::vector<PlacedChunk> left = chunks_on(server);
  if (!left.empty()) return scene_.fail(emptied + ", but " + left.front().text());
  history_.expect_writable(scene_.writable_with(scene_.takers().size()), "although " + emptied);
  if (!scene_.ok() || !history_.wait_for_leader()) return;
  const std::set<InodeId> files = scene_.files_that_survive(loss_of({}));
  scene_.servers.stop({server});
  history_.expect_readable(files, "after its stop, although " + emptied);
  history_.start_later({server});
}

// ---- a disk

void Drains::empty_disk() {
  if (!end_faults()) return;
  const Holder holder = scene_.any_of(scene_.servers.holders());
  const size_t server = holder.place.server;
  if (scene_.random->chance(1, 3)) {
    scene_.tell(fmt::format("server{} is full", server));
    scene_.servers.shrink_disks(server, 0);
    scene_.simulator().run_for(kCountedWithin);
  }
  CareForServerRequest request{.server = scene_.id_of(server), .folder = holder.folder};
  const Result<CareForServerReply> reply = scene_.administrator.ask(request);
  const std::string disk = fmt::format("{} of server{}", holder.folder, server);
  scene_.tell(fmt::format("{} is drained: {}", disk, reply ? reply->warning : reply.error().message()));
  const bool has_other_disks = scene_.servers.places({server}).size() > 1;
  if (!reply && has_other_disks) scene_.fail("the drain of " + disk + " is refused: " + reply.error().message());
  if (!reply) return;
  if (!reply->warning.empty() && has_other_disks && !scene_.servers.has_shrunk(server))
    scene_.fail("a drain warns without a reason: " + reply->warning);
  if (reply->warning.empty()) {
    scene_.count("drains: of a disk");
    if (!scene_.simulator().run_until([&] { return holder.store->versions().empty(); }, kDrainEndsWithin))
      scene_.fail("the drain of " + disk + " does not end");
  }
  request.care = ServerCare::kUndrain;
  if (!scene_.administrator.ask(request)) scene_.fail("the drain of " + disk + " cannot be cancelled");
  history_.pass(3s);
}

}  // namespace cairn::survival
