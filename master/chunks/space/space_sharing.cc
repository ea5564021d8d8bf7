#include "master/chunks/space/space_sharing.h"

#include <algorithm>
#include <vector>

#include "common/proto/space_share.h"
#include "common/rpc/room_hint.h"
#include "master/chunks/space/cold_room.h"
#include "master/placement/storable.h"

namespace cairn {

namespace {
constexpr uint64_t kGuessedBytes = 2 * kShareBytesMax;  // with a full write buffer
constexpr uint64_t kUnpromisedBytesMax = 4 * kGiB;      // that a session may report as taken, such as mapped pages
constexpr uint64_t kWriteBytesMax = 2 * uint64_t{kChunkSizeBytes};
constexpr size_t kSharesMax = 64;  // more than there are pairs of goal and min_copies
constexpr Duration kTendPeriod = std::chrono::seconds(1);
constexpr size_t kServersToKeepFittings = 32;  // then their space is computed once per period
constexpr Duration kHeartbeatTravel = std::chrono::milliseconds(100);
constexpr Duration kAsksAgain = std::chrono::seconds(2);  // longer than the pauses of a mount

uint64_t less(uint64_t bytes, uint64_t part) {
  return bytes - std::min(bytes, part);
}

SpaceAmount reported(Goal goal, uint64_t bytes) {
  return SpaceAmount::of(goal.at_least(1), bytes);
}

bool covers(const ReservedRanges& ranges, const SpaceNeed& need) {
  return std::ranges::any_of(ranges.all(), [&need](const ReservedRanges::Range& range) {
    return range.begin <= need.offset && need.offset < range.end && need.length <= range.end - need.offset;
  });
}

uint64_t end_of_data(const FileChunk& part) {
  return part.index * kChunkSizeBytes + std::min(part.chunk.length, part.limit);
}
}  // namespace

void SpaceSharing::start() {
  const Goal goal = room_.core.machine().cluster().default_goal;
  for (const SessionEntry& entry : room_.core.machine().sessions()) {
    if (!entry.session.ended && !entry.session.lapsed && !entry.session.mountpoint.empty())
      promised_.guess(entry.id, SpaceAmount::of(goal, kGuessedBytes), room_.now());
  }
}

Task<Result<AskSpaceReply>> SpaceSharing::ask(AskSpaceRequest request, uint64_t trash_bytes) {
  if (request.shares.size() > kSharesMax) co_return Error(ErrorCode::kInvalid, "too many shares in one request");
  const uint64_t taken_bytes_max = std::max(promised_.of(request.session).data_bytes, kUnpromisedBytesMax);
  SpaceAmount held = reported(request.taken_goal, std::min(request.taken_bytes, taken_bytes_max));
  SpaceAmount wanted;  // grows with what the session has recently written
  for (SpaceShare& share : request.shares) {
    share.left_bytes = std::min(share.left_bytes, kShareBytesMax);
    share.wanted_bytes = std::min(share.wanted_bytes, kShareBytesMax);
    held += reported(share.goal, share.left_bytes);
    wanted += reported(share.goal, share.wanted_bytes);
  }
  // Before any co_await: the session's next report may follow a timeout.
  promised_.report(request.session, held, wanted, room_.now());
  Cost cost;
  if (request.need) cost = co_await cost_of(*request.need);
  refresh();
  if (request.need) {
    const Result<void> granted = grant(request.session, *request.need, cost, trash_bytes);
    if (!granted) co_return granted.error();
  }
  AskSpaceReply reply{.share_bytes = {}, .needed_bytes = cost.bytes};
  for (const SpaceShare& share : request.shares)
    reply.share_bytes.push_back(resize(request.session, share));
  co_return reply;
}

// ---------------------------------------------------------------- the chunkservers' space

// Written data may leave `promised_` only together with the reports that lack it.
void SpaceSharing::refresh() {
  const TimePoint now = room_.now();
  if (now >= tend_at_) {
    tend_at_ = now + kTendPeriod;
    promised_.tend([this](SessionId session) { return room_.core.machine().session(session).has_value(); }, now);
  } else if (room_.core.machine().counters().servers >= kServersToKeepFittings) {
    return;
  }
  TimePoint oldest = now;
  for (const ServerId server : room_.servers.alive_ids())
    oldest = std::min(oldest, std::max(room_.servers.find(server)->beat, TimePoint()));
  promised_.settle_before(oldest - kHeartbeatTravel);
  fittings_.clear();
}

// A label is only a preference. Open chunks can still be written on drained servers, and a mount accepts writes during
// an outage. So if too few servers accept chunks, all of them count.
SpaceSharing::Fitting SpaceSharing::fitting(Goal goal, uint8_t min_copies) {
  const auto [entry, is_new] = fittings_.try_emplace({goal.copies(), min_copies});
  Fitting& fits = entry->second;
  if (!is_new) return fits;
  const ClusterRecord cluster = room_.core.machine().cluster();
  fits.goal = (goal.copies() > 0 ? goal : cluster.default_goal).with_label(0);
  fits.min_copies =
      room_.least_copies(std::min(fits.goal.copies(), min_copies != 0 ? min_copies : cluster.default_min_copies));
  const ClusterView view = room_.servers.view();
  const auto storable = [&](auto counts, uint64_t margin_bytes) {
    std::vector<PlacedRoom> rooms;
    for (const ServerView& server : view.servers()) {
      if (std::invoke(counts, server)) rooms.push_back({&server.domain, above_margin(server.free_bytes, margin_bytes)});
    }
    return storable_bytes(std::move(rooms), fits.goal, fits.min_copies);
  };
  fits.is_outage = std::ranges::count_if(view.servers(), &ServerView::takes_chunks) < fits.min_copies;
  const auto counts = [&fits](const ServerView& server) { return fits.is_outage || server.takes_chunks(); };
  fits.bytes = storable(counts, kMarginBytes);
  fits.bytes_with_margin = storable(counts, kMarginBytes / 2);
  const auto is_unknown = [](const ServerView& server) {
    return server.is_in_layout() && !server.is_alive() && server.total_bytes == 0;
  };
  const bool may_be_more = std::ranges::any_of(view.servers(), is_unknown);
  fits.bytes_after_return = may_be_more ? UINT64_MAX : storable(&ServerView::is_in_layout, kMarginBytes);
  return fits;
}

// ---------------------------------------------------------------- single calls

// A file that cannot be read counts as new. It may exist only in the session's journal.
Task<SpaceSharing::Cost> SpaceSharing::cost_of(SpaceNeed need) {
  Cost cost{.bytes = need.bytes};
  const Result<InodeRecord> file = co_await room_.inode(need.inode);
  if (!file) co_return cost;
  cost.has_own_space = covers(file->reserved, need);
  if (need.reserves) co_return cost.has_own_space ? Cost() : cost;
  const uint64_t first = need.offset / kChunkSizeBytes;
  const uint32_t count = need.length > kChunkSizeBytes - need.offset % kChunkSizeBytes ? 2 : 1;
  auto ask = [=](Machine& machine, ReadMode mode) { return machine.layout(need.inode, first, count, mode); };
  const Result<std::vector<FileChunk>> layout = co_await room_.core.read_applied(ask);
  if (!layout) co_return cost;
  ReservedRanges own = file->reserved;
  bool needs_more = false;
  for (const FileChunk& part : *layout) {
    if (part.chunk.is_coded() || is_too_cold_to_write(part.chunk, part.chunk.replicas.size())) {
      cost.bytes = std::min(cost.bytes, kMaxFileSizeBytes) + part.chunk.allocated_bytes;
      needs_more = true;
    } else if (part.frozen || part.chunk.shared) {
      // Reserved space is used up once it is written. The count of the rest is only an estimate.
      needs_more |= need.offset < end_of_data(part) && file->reserved_bytes == 0;
    } else if (part.chunk.allocated_bytes >= part.chunk.length) {  // only the chunkservers know where holes are
      own.add({part.index * kChunkSizeBytes, end_of_data(part)});
    }
  }
  cost.has_own_space = !needs_more && covers(own, need);
  co_return cost;
}

Result<void> SpaceSharing::grant(SessionId session, const SpaceNeed& need, Cost cost, uint64_t trash_bytes) {
  if (cost.bytes == 0) return {};
  const Fitting fits = fitting(need.goal, need.min_copies);
  uint64_t room = less(fits.bytes + trash_bytes, overview_.reserved_bytes(fits.goal));
  if (cost.has_own_space) room = fits.bytes_with_margin;
  // `df` also shows the space after rebalancing. A reservation can wait for that.
  if (need.reserves) room = std::max(room, overview_.space(fits.goal, fits.min_copies).second);
  if (cost.bytes > less(room, promised_.of_silent().as(fits.goal))) return refuse(session, need, fits, cost.bytes);
  if (cost.bytes > less(room, promised_.all().as(fits.goal))) {
    no_shares_until_ = room_.now() + kAsksAgain;
    room_.writer_waits.note(session);  // the kernel may have locked a page for this write, which a recall needs
    return room_is_being_freed();
  }
  promised_.promise(session, SpaceAmount::of(fits.goal, cost.bytes), room_.now());
  return {};
}

// The trash is not purged for a call that may have any size.
Error SpaceSharing::refuse(SessionId session, const SpaceNeed& need, const Fitting& fits, uint64_t bytes) {
  const bool is_large = need.reserves || need.bytes > kWriteBytesMax;
  if (fits.is_outage || !is_large) new_chunks_.note_refusal(fits.min_copies);
  if (fits.is_outage) {
    room_.writer_waits.note_outage(session);
    return {ErrorCode::kTooFewReplicas, "fewer than " + std::to_string(fits.min_copies) + " chunkservers accept data"};
  }
  const ServerTable& servers = room_.servers;
  const uint64_t taken = overview_.reserved_bytes(fits.goal) + promised_.of_silent().as(fits.goal);
  const bool may_return = bytes <= less(fits.bytes_after_return, taken);
  const auto is_silent = [&servers](ServerId id) { return !servers.alive(id) && !servers.gone(id); };
  const bool waits = is_large ? may_return && std::ranges::any_of(servers.ids(), is_silent)
                              : new_chunks_.room_comes(may_return ? Writable::kAfterReturn : Writable::kNo);
  if (!waits) return {ErrorCode::kNoSpace, "the chunkservers are full"};
  room_.writer_waits.note(session);
  return room_is_being_freed();
}

// ---------------------------------------------------------------- shares

// The session goes on using its old share until the answer arrives. So a smaller one counts only from its next report.
uint64_t SpaceSharing::resize(SessionId session, const SpaceShare& share) {
  const Fitting fits = fitting(share.goal, share.min_copies);
  const uint64_t left = share.left_bytes;
  if (fits.is_outage && fits.bytes == 0) return left;  // this leader may not know the servers' space
  if (room_.now() < no_shares_until_) return 0;
  const uint64_t of_others = overview_.reserved_bytes(fits.goal) + less(promised_.all().as(fits.goal), left);
  const uint64_t bytes = std::min(share.wanted_bytes, less(fits.bytes, of_others) / 2);
  promised_.promise(session, SpaceAmount::of(fits.goal, less(bytes, left)), room_.now());
  return bytes;
}

}  // namespace cairn
