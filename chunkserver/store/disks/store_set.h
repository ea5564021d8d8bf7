// StoreSet combines several data directories, each with its store, into one ChunkStore. A new chunk goes to a random
// directory, weighted by free space; a part avoids physical disks with other parts of its chunk. If a disk fails,
// the set stops using its directory and reports its chunks as bad, so that they are restored in other directories. If
// the disk hangs or is too slow (StoreOptions::watched), the set reports only the chunks in ChunkPlaces. The leader
// then compares all chunks, and finds the others. Requests for such chunks then fail with kNotFound, not kIo, and
// list() omits them.
//
// Threads and lifetime are those of ChunkStore. Opening fails if a directory has an error of the configuration (another
// cluster, in use, a newer format, other files). Directories that are unusable for another reason are left out, counted
// in space().stores_failed, and named by failures().
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <type_traits>
#include <vector>

#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/disks/chunk_places.h"
#include "chunkserver/store/disks/data_disks.h"
#include "chunkserver/store/disks/disk_leveller.h"
#include "chunkserver/store/disks/merged_listing.h"
#include "chunkserver/store/disks/part_watch.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"

namespace cairn {

class StoreSet final : public ChunkStore {
 public:
  // `options`: one per directory. Their identities must agree; new directories get that of the others. `left_out`:
  // unusable directories, in the format of failures().
  static Task<Result<std::unique_ptr<ChunkStore>>> open_set(World& world, std::vector<StoreOptions> options,
                                                            StoreIdentity identity,
                                                            std::vector<std::string> left_out = {});

  Task<void> close() override;
  const StoreIdentity& identity() const override { return identity_; }
  Task<Result<void>> join_cluster(ClusterId cluster) override;
  void fail(const Error& error) override;
  bool failed() const override;  // true if all directories have failed or were given up
  void leave_note(uint64_t note) override;
  uint64_t note() const override;
  Task<Result<WriteResult>> write(ChunkWrite write, TimePoint deadline) override;
  Task<std::vector<Result<WriteResult>>> sync(std::vector<SyncItem> items) override;
  Task<Result<ReadResult>> read(ChunkId chunk, uint64_t version, uint32_t offset, uint32_t length) override;
  Task<Result<ChunkMap>> map(ChunkId chunk, uint64_t version) override;
  Task<Result<ReplicaStatus>> status(ChunkId chunk) override;
  // May omit a chunk that is being moved, or show the state of its copy. status() asks the directory that serves it.
  Task<Result<ChunkPage>> list(ChunkId after, size_t limit) override;
  Task<Result<void>> verify(ChunkId chunk, uint64_t version, uint32_t offset, uint32_t length,
                            VerifiedBlocks* verified) override;
  Task<Result<std::vector<ChunkId>>> relatives(ChunkId chunk, uint64_t version) override;
  Task<Result<uint32_t>> shared_bytes(ChunkId chunk, uint64_t version) override;
  Task<Result<std::vector<SharedBlocks>>> shared_blocks(ChunkId chunk, uint64_t version,
                                                        std::vector<ChunkId> relatives) override;
  Task<Result<std::vector<ChunkMapReply::Range>>> share(ChunkId chunk, uint64_t version, SharedBlocks blocks) override;
  Task<Result<ReplicaStatus>> raise(ChunkId chunk, uint64_t from_version, uint64_t to_version) override;
  Task<Result<ReplicaStatus>> seal(ChunkId chunk, uint64_t version, uint64_t sequence) override;
  // Removes the chunk from every directory in use. Stops at the first one that refuses.
  Task<Result<void>> remove(ChunkId chunk, uint64_t up_to_version) override;
  Task<Result<ReplicaStatus>> clone(ChunkId source, uint64_t source_version, ChunkId target, uint64_t target_version,
                                    OwnerHint owner, ChunkState state = ChunkState::kSealed) override;
  Task<Result<void>> begin_install(ChunkId chunk, uint64_t version, uint64_t sequence, OwnerHint owner,
                                   ChunkId relative) override;
  Task<Result<void>> fill(ChunkId chunk, uint64_t version, uint32_t offset, Payload data,
                          std::vector<uint32_t> checksums) override;
  Task<Result<ReplicaStatus>> finish_install(ChunkId chunk, uint64_t version, uint32_t length_bytes,
                                             Installed as) override;
  Task<Result<void>> abandon_install(ChunkId chunk, uint64_t version) override;
  StoreSpace space() override;
  std::vector<std::string> failures() const override { return disks_.failures(); }
  std::vector<DiskReport> disk_reports() override { return disks_.reports(); }
  DiskWork disk_work() override { return disks_.work(); }
  Task<Result<void>> drain_disk(std::string folder, bool draining) override;
  std::vector<ChunkStore*> disks() override;
  void on_bad_chunk(std::function<void(ChunkId, const Error&)> callback) override;
  void watch_parts(std::function<void()> on_together) override { part_watch_.start(std::move(on_together)); }

  // In the order of the configuration.
  std::vector<KnownFolder> folders() const { return disks_.folders(); }
  const MergedListing& listing() const { return listing_; }

 private:
  explicit StoreSet(World& world);

  // Passes a request to the directory that has the chunk: `request` maps its ChunkStore to the answer. kNotFound.
  template <class Request>
  auto ask(ChunkId chunk, Request request) -> std::invoke_result_t<Request&, ChunkStore&>;
  // Returns the directory that has the chunk, or none. If the place is unknown, asks all directories in use. Of several
  // copies, the one that is_newer() wins, then the first in the configuration.
  Task<Result<std::optional<uint32_t>>> locate(ChunkId chunk);
  // The same, but chooses a directory if the chunk does not exist: `preferred`, if that accepts chunks.
  Task<Result<uint32_t>> locate_or_place(ChunkId chunk, std::optional<uint32_t> preferred = std::nullopt);
  // The directories in use that were chosen for other parts of the same chunk, even if their copies have not begun or
  // were abandoned. None if `chunk` is not a part.
  Task<std::vector<uint32_t>> places_of_siblings(ChunkId chunk);
  // Those that really have such a part, complete or not.
  Task<Result<std::vector<uint32_t>>> locate_siblings(ChunkId chunk);
  // As in PartWatch::Disks.
  Task<bool> may_be_shared(ChunkId part);
  // Differs for each set of directories in use.
  uint64_t members_hash() const;
  Task<void> report_lost(uint32_t number, bool hangs);

  World& world_;
  StoreIdentity identity_;
  std::function<void(ChunkId, const Error&)> bad_chunk_;
  DataDisks disks_;
  ChunkPlaces places_;
  MergedListing listing_;
  std::set<ChunkId> removing_;  // remove() is under way, and no new copy has begun since
  Condition placed_;  // a new chunk got a directory: wakes writes that arrived before its first one
  MoveGate gate_;
  DiskLeveller leveller_;
  PartWatch part_watch_;
  TaskGroup tasks_;
};

}  // namespace cairn
