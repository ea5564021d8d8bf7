#include "chunkserver/store/disks/store_set.h"

#include <algorithm>
#include <map>
#include <utility>

#include "chunkserver/store/owned_task.h"
#include "common/base/part_id.h"

namespace cairn {
namespace {

constexpr size_t kLostPageChunks = 1000;

Error not_here(ChunkId chunk) {
  return {ErrorCode::kNotFound, "chunk " + to_string(chunk)};
}

}  // namespace

StoreSet::StoreSet(World& world)
    : world_(world),
      disks_(world, [this](uint32_t number, bool hangs) { tasks_.spawn(report_lost(number, hangs)); }),
      listing_(world.clock(), disks_, places_, [this] { leveller_.remove_leftovers(); }),
      placed_(world.executor()),
      gate_(world),
      leveller_(world, disks_, gate_, part_watch_,
                {.locate = [this](ChunkId chunk) { return locate(chunk); },
                 .locate_siblings = [this](ChunkId chunk) { return locate_siblings(chunk); },
                 .redirect = [this](ChunkId chunk, uint32_t number) { places_.put(chunk, number); }}),
      part_watch_(world, *this,
                  {.may_be_shared = [this](ChunkId part) { return may_be_shared(part); },
                   .separate = [this](ChunkId part) { return leveller_.separate(part); }}),
      tasks_(world.executor(), world.clock()) {}

Task<Result<std::unique_ptr<ChunkStore>>> StoreSet::open_set(World& world, std::vector<StoreOptions> options,
                                                             StoreIdentity identity,
                                                             std::vector<std::string> left_out) {
  std::unique_ptr<StoreSet> set(new StoreSet(world));
  Result<StoreIdentity> common = co_await set->disks_.open(std::move(options), identity, std::move(left_out));
  if (!common) co_return common.error();
  set->identity_ = *common;
  set->leveller_.start();
  std::unique_ptr<ChunkStore> out = std::move(set);
  co_return out;
}

Task<void> StoreSet::close() {
  placed_.notify_all();
  co_await leveller_.stop();
  co_await part_watch_.stop();
  co_await disks_.close();
  co_await tasks_.stop();
}

Task<Result<void>> StoreSet::join_cluster(ClusterId cluster) {
  for (const DataDisks::InUse& one : disks_.all_in_use()) {
    Result<void> joined = co_await disks_.ask(one.number, disks_.store(one.number).join_cluster(cluster));
    if (!joined) co_return joined;
  }
  identity_.cluster = cluster;
  co_return Result<void>{};
}

bool StoreSet::failed() const {
  for (uint32_t number = 0; number < disks_.size(); ++number) {
    if (!disks_.store(number).failed()) return false;
  }
  return true;
}

uint64_t StoreSet::members_hash() const {
  uint64_t hash = 0;
  for (const DataDisks::InUse& one : disks_.all_in_use())
    hash += disks_.store(one.number).identity().store_id;  // these are random
  return hash;
}

void StoreSet::leave_note(uint64_t note) {
  for (const DataDisks::InUse& one : disks_.all_in_use())
    disks_.store(one.number).leave_note(note ^ members_hash());
}

uint64_t StoreSet::note() const {
  std::set<uint64_t> notes;
  for (const DataDisks::InUse& one : disks_.all_in_use())
    notes.insert(disks_.store(one.number).note());
  return notes.size() == 1 && *notes.begin() != 0 ? *notes.begin() ^ members_hash() : 0;
}

StoreSpace StoreSet::space() {
  StoreSpace space = disks_.space();
  space.parts_apart = part_watch_.apart();
  return space;
}

std::vector<ChunkStore*> StoreSet::disks() {
  std::vector<ChunkStore*> disks;
  for (uint32_t number = 0; number < disks_.size(); ++number)
    disks.push_back(&disks_.store(number));
  return disks;
}

void StoreSet::fail(const Error& error) {
  for (ChunkStore* disk : disks())
    disk->fail(error);
}

Task<Result<void>> StoreSet::drain_disk(std::string folder, bool draining) {
  Result<void> done = co_await disks_.drain(std::move(folder), draining);
  if (done) leveller_.hurry();
  if (done) part_watch_.try_again();
  co_return done;
}

void StoreSet::on_bad_chunk(std::function<void(ChunkId, const Error&)> callback) {
  bad_chunk_ = std::move(callback);
  for (ChunkStore* disk : disks())
    disk->on_bad_chunk(bad_chunk_);
}

// ---- where a chunk is

Task<Result<std::optional<uint32_t>>> StoreSet::locate(ChunkId chunk) {
  std::optional<uint32_t> known = places_.find(chunk);
  if (known && disks_.in_use(*known)) co_return known;
  std::optional<uint32_t> best;
  if (places_.absent(chunk)) co_return best;
  ReplicaStatus best_status;
  for (uint32_t number = 0; number < disks_.size(); ++number) {
    if (!disks_.in_use(number)) continue;
    Result<ReplicaStatus> status = co_await disks_.ask(number, disks_.store(number).status(chunk));
    if (!status && !status.failed_with(ErrorCode::kNotFound) && disks_.in_use(number)) co_return status.error();
    // Two directories have it if one was missing for a while, or after a crash during a move.
    if (status && (!best || is_newer(*status, best_status))) {
      best = number;
      best_status = *status;
    }
  }
  if (best) places_.put(chunk, *best);
  co_return best;
}

Task<std::vector<uint32_t>> StoreSet::places_of_siblings(ChunkId chunk) {
  const std::vector<ChunkId> siblings = siblings_of(chunk);
  for (const ChunkId sibling : siblings)
    (void)co_await locate(sibling);  // fills places_; ignores failing disks
  // Read places_ after the last await: another part of the chunk may have been placed meanwhile.
  std::vector<uint32_t> numbers;
  for (const ChunkId sibling : siblings) {
    const std::optional<uint32_t> number = places_.find(sibling);
    if (number && disks_.in_use(*number)) numbers.push_back(*number);
  }
  co_return numbers;
}

Task<Result<std::vector<uint32_t>>> StoreSet::locate_siblings(ChunkId chunk) {
  const std::vector<ChunkId> siblings = siblings_of(chunk);
  std::vector<uint32_t> numbers;
  for (const ChunkId sibling : siblings) {
    const Result<std::optional<uint32_t>> number = co_await locate(sibling);
    if (!number) co_return number.error();
    if (!*number) continue;
    const Result<ReplicaStatus> found = co_await disks_.ask(**number, disks_.store(**number).status(sibling));
    if (!found.failed_with(ErrorCode::kNotFound) && disks_.in_use(**number)) numbers.push_back(**number);
  }
  co_return numbers;
}

Task<bool> StoreSet::may_be_shared(ChunkId part) {
  const Result<std::vector<uint32_t>> siblings = co_await locate_siblings(part);
  const Result<std::optional<uint32_t>> own = co_await locate(part);
  if (!siblings || !own) co_return true;
  co_return own->has_value() && disks_.may_share_disk(**own, *siblings);
}

Task<Result<uint32_t>> StoreSet::locate_or_place(ChunkId chunk, std::optional<uint32_t> preferred) {
  Result<std::optional<uint32_t>> found = co_await locate(chunk);
  if (!found) co_return found.error();
  if (*found) co_return **found;
  std::vector<uint32_t> siblings;
  if (is_part(chunk)) siblings = co_await places_of_siblings(chunk);
  // Another request may have placed it in the meantime.
  std::optional<uint32_t> known = places_.find(chunk);
  if (known && disks_.in_use(*known)) co_return *known;
  std::optional<uint32_t> chosen = preferred;
  if (!siblings.empty()) {
    chosen = disks_.choose_apart(siblings);
  } else if (!preferred || !disks_.accepts_chunks(*preferred)) {
    chosen = disks_.choose();
  }
  if (!chosen) co_return Error(ErrorCode::kIo, "all data directories have failed or are being drained");
  places_.put(chunk, *chosen);
  placed_.notify_all();
  co_return *chosen;
}

// Reports all chunks that the failed directory is known to have, or can still list. The leader's comparison finds
// the others.
Task<void> StoreSet::report_lost(uint32_t number, bool hangs) {
  part_watch_.suspect();  // leftovers of interrupted moves now replace its parts
  Error error(ErrorCode::kIo, disks_.folder(number) + " has failed");
  ChunkId after;
  while (!tasks_.stop_requested()) {
    std::vector<ChunkId> some = places_.in_place(number, after, kLostPageChunks);
    for (ChunkId chunk : some) {
      if (bad_chunk_) bad_chunk_(chunk, error);
    }
    if (some.size() < kLostPageChunks) break;
    after = some.back();
    Result<void> rested = co_await tasks_.sleep_for(1ms);
    if (!rested) co_return;
  }
  if (hangs || places_.complete()) co_return;
  after = ChunkId();
  while (!tasks_.stop_requested()) {
    Result<ChunkPage> page = co_await disks_.store(number).list(after, kLostPageChunks);
    if (!page || page->chunks.empty()) break;
    for (const ReplicaStatus& status : page->chunks) {
      if (bad_chunk_) bad_chunk_(status.chunk, error);
    }
    if (page->last) break;
    after = page->chunks.back().chunk;
  }
}

// ---- requests for one chunk

template <class Request>
auto StoreSet::ask(ChunkId chunk, Request request) -> std::invoke_result_t<Request&, ChunkStore&> {
  const MoveGate::Ticket ticket = co_await gate_.enter(chunk);
  Result<std::optional<uint32_t>> found = co_await locate(chunk);
  if (!found) co_return found.error();
  if (!*found) co_return not_here(chunk);
  auto answer = co_await disks_.ask(**found, request(disks_.store(**found)));
  co_return answer;
}

Task<Result<WriteResult>> StoreSet::write(ChunkWrite write, TimePoint deadline) {
  const TimePoint missing_at = world_.clock().now() + kMissingWriteWait;
  const ChunkId chunk = write.chunk;
  const MoveGate::Ticket ticket = co_await gate_.enter(chunk);
  const bool first = write.sequence == 1;
  std::optional<uint32_t> number;
  while (!number) {
    if (first) {
      Result<uint32_t> placed = co_await locate_or_place(chunk);
      if (!placed) co_return placed.error();
      number = *placed;
      continue;
    }
    Result<std::optional<uint32_t>> found = co_await locate(chunk);
    if (!found) co_return found.error();
    number = *found;
    if (number) break;
    Result<void> waited = co_await placed_.wait_until(world_.clock(), std::min(deadline, missing_at));
    if (!waited) co_return not_here(chunk);
  }
  Result<WriteResult> done = co_await disks_.ask(*number, disks_.store(*number).write(std::move(write), deadline));
  // A concurrent removal of an old version must not erase the place of this one.
  if (first && done) {
    removing_.erase(chunk);
    places_.put(chunk, *number);
    placed_.notify_all();
  }
  if (first && done.failed_with(ErrorCode::kNoSpace)) places_.forget(chunk);  // a retry may choose another directory
  co_return done;
}

Task<Result<ReadResult>> StoreSet::read(ChunkId chunk, uint64_t version, uint32_t offset, uint32_t length) {
  return ask(chunk, [=](ChunkStore& store) { return store.read(chunk, version, offset, length); });
}

Task<Result<ChunkMap>> StoreSet::map(ChunkId chunk, uint64_t version) {
  return ask(chunk, [=](ChunkStore& store) { return store.map(chunk, version); });
}

Task<Result<ReplicaStatus>> StoreSet::status(ChunkId chunk) {
  return ask(chunk, [=](ChunkStore& store) { return store.status(chunk); });
}

// Ignores the verified blocks, because they belong to a single directory.
Task<Result<void>> StoreSet::verify(ChunkId chunk, uint64_t version, uint32_t offset, uint32_t length,
                                    VerifiedBlocks*) {
  return ask(chunk, [=](ChunkStore& store) { return store.verify(chunk, version, offset, length); });
}

Task<Result<std::vector<ChunkId>>> StoreSet::relatives(ChunkId chunk, uint64_t version) {
  return ask(chunk, [=](ChunkStore& store) { return store.relatives(chunk, version); });
}

Task<Result<uint32_t>> StoreSet::shared_bytes(ChunkId chunk, uint64_t version) {
  return ask(chunk, [=](ChunkStore& store) { return store.shared_bytes(chunk, version); });
}

Task<Result<std::vector<SharedBlocks>>> StoreSet::shared_blocks(ChunkId chunk, uint64_t version,
                                                                std::vector<ChunkId> relatives) {
  return ask(chunk, [=](ChunkStore& store) { return store.shared_blocks(chunk, version, relatives); });
}

Task<Result<std::vector<ChunkMapReply::Range>>> StoreSet::share(ChunkId chunk, uint64_t version, SharedBlocks blocks) {
  return ask(chunk, [=](ChunkStore& store) { return store.share(chunk, version, blocks); });
}

Task<Result<ReplicaStatus>> StoreSet::raise(ChunkId chunk, uint64_t from_version, uint64_t to_version) {
  return ask(chunk, [=](ChunkStore& store) { return store.raise(chunk, from_version, to_version); });
}

Task<Result<ReplicaStatus>> StoreSet::seal(ChunkId chunk, uint64_t version, uint64_t sequence) {
  return ask(chunk, [=](ChunkStore& store) { return store.seal(chunk, version, sequence); });
}

// From every directory, because one that was missing for a while may have an old copy.
Task<Result<void>> StoreSet::remove(ChunkId chunk, uint64_t up_to_version) {
  const MoveGate::Ticket ticket = co_await gate_.enter(chunk);
  removing_.insert(chunk);
  Result<void> all;
  for (uint32_t number = 0; all && number < disks_.size(); ++number) {
    if (!disks_.in_use(number)) continue;
    Result<void> done = co_await disks_.ask(number, disks_.store(number).remove(chunk, up_to_version));
    if (disks_.in_use(number)) all = done;
  }
  const bool no_new_copy = removing_.erase(chunk) > 0;
  if (all && no_new_copy) places_.erase(chunk);
  if (is_part(chunk)) part_watch_.try_again();
  co_return all;
}

Task<Result<ReplicaStatus>> StoreSet::clone(ChunkId source, uint64_t source_version, ChunkId target,
                                            uint64_t target_version, OwnerHint owner, ChunkState state) {
  const MoveGate::Ticket ticket = co_await gate_.enter(source);
  Result<std::optional<uint32_t>> number = co_await locate(source);
  if (!number) co_return number.error();
  if (!*number) co_return not_here(source);
  Result<std::optional<uint32_t>> there = co_await locate(target);
  if (!there) co_return there.error();
  if (*there && *there != *number) co_return Error(ErrorCode::kExists, "chunk " + to_string(target));
  Result<ReplicaStatus> done = co_await disks_.ask(
      **number, disks_.store(**number).clone(source, source_version, target, target_version, owner, state));
  if (done) places_.put(target, **number);
  co_return done;
}

Task<Result<void>> StoreSet::begin_install(ChunkId chunk, uint64_t version, uint64_t sequence, OwnerHint owner,
                                           ChunkId relative) {
  const MoveGate::Ticket ticket = co_await gate_.enter(chunk);
  std::optional<uint32_t> preferred;
  if (relative) {
    Result<std::optional<uint32_t>> found = co_await locate(relative);
    if (found) preferred = *found;
  }
  Result<uint32_t> number = co_await locate_or_place(chunk, preferred);
  if (!number) co_return number.error();
  Result<void> done =
      co_await disks_.ask(*number, disks_.store(*number).begin_install(chunk, version, sequence, owner));
  if (!done) {
    places_.forget(chunk);
    co_return done;
  }
  // A concurrent removal of the old copy must not erase the place of this one.
  removing_.erase(chunk);
  places_.put(chunk, *number);
  co_await part_watch_.check(chunk);
  co_return done;
}

Task<Result<void>> StoreSet::fill(ChunkId chunk, uint64_t version, uint32_t offset, Payload data,
                                  std::vector<uint32_t> checksums) {
  return ask(chunk, [chunk, version, offset, data = std::move(data),
                     checksums = std::move(checksums)](ChunkStore& store) mutable {
    return store.fill(chunk, version, offset, std::move(data), std::move(checksums));
  });
}

Task<Result<ReplicaStatus>> StoreSet::finish_install(ChunkId chunk, uint64_t version, uint32_t length_bytes,
                                                     Installed as) {
  return ask(chunk, [=](ChunkStore& store) { return store.finish_install(chunk, version, length_bytes, as); });
}

Task<Result<void>> StoreSet::abandon_install(ChunkId chunk, uint64_t version) {
  Result<void> done = co_await ask(chunk, [=](ChunkStore& store) { return store.abandon_install(chunk, version); });
  if (done.failed_with(ErrorCode::kNotFound)) co_return Result<void>{};
  // The directory may be full, so the next attempt must choose again.
  const Result<ReplicaStatus> left = co_await status(chunk);
  if (left.failed_with(ErrorCode::kNotFound)) places_.forget(chunk);
  co_return done;
}

// ---- requests for many chunks

Task<Result<ChunkPage>> StoreSet::list(ChunkId after, size_t limit) {
  co_await leveller_.wait_for_removal();
  Result<ChunkPage> page = co_await listing_.list(after, limit);
  co_return page;
}

Task<std::vector<Result<WriteResult>>> StoreSet::sync(std::vector<SyncItem> items) {
  std::vector<Result<WriteResult>> results(items.size(), Result<WriteResult>(Error(ErrorCode::kNotFound)));
  std::map<uint32_t, std::vector<size_t>> by_directory;  // the items of each
  std::vector<MoveGate::Ticket> tickets;
  for (size_t i = 0; i < items.size(); ++i) {
    MoveGate::Ticket ticket = co_await gate_.enter(items[i].chunk);
    tickets.push_back(std::move(ticket));
    Result<std::optional<uint32_t>> found = co_await locate(items[i].chunk);
    if (!found) {
      results[i] = found.error();
    } else if (!*found) {
      results[i] = not_here(items[i].chunk);
    } else {
      by_directory[**found].push_back(i);
    }
  }
  using Answers = std::vector<Result<WriteResult>>;
  std::vector<std::pair<std::vector<size_t>, Future<Answers>>> parts;
  for (const auto& [number, indexes] : by_directory) {
    std::vector<SyncItem> some;
    for (size_t i : indexes)
      some.push_back(items[i]);
    parts.emplace_back(indexes,
                       start_owned(tasks_, disks_.ask(number, as_result(disks_.store(number).sync(std::move(some))))));
  }
  for (auto& [indexes, future] : parts) {
    Result<Answers> done = co_await std::move(future);
    for (size_t i = 0; i < indexes.size(); ++i) {
      if (done) {
        results[indexes[i]] = std::move((*done)[i]);
      } else {
        results[indexes[i]] = done.error();
      }
    }
  }
  co_return results;
}

}  // namespace cairn
