// Sender collects what is written to one file, and sends it to the file's chunks. If data cannot be written, it reports
// the loss to the file's handles (WriteErrors).
//
// One write runs at a time: hold the permit from lock() for write(), zero_next() and send_all().
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "common/runtime/sync.h"
#include "fs/client/inode.h"
#include "fs/client/write/chunk_opener.h"
#include "fs/client/write/outcome.h"
#include "fs/client/write/pending_attributes.h"
#include "fs/client/write/unsent_writes.h"
#include "fs/client/write/writer_shared.h"
#include "fs/client/write/written_chunks.h"

namespace cairn {

class Sender {
 public:
  Sender(WriterShared& shared, const Inode& inode, UnsentWrites& unsent, WrittenChunks& chunks,
         PendingAttributes& pending, ChunkOpener& opener, WriteErrors& errors);

  // kIo at `until`.
  Task<Result<Semaphore::Permit>> lock(Deadline until);
  bool writer_waits() const { return mutex_.waiting() > 0; }

  // Collects data. Sends everything at 1 MiB (less on a slow link), at the end of a chunk, and if must_send_before().
  // The first MiB after a sync waits for the next write.
  // `room`: the permit for its memory. `collected` gets each piece with its offset and checksums, before it is sent.
  // `known`: the checksums of `data`, if the caller has them. With `room`, a lack of space does not fail the write.
  using Collected = std::function<void(uint64_t, const Buffer&, const PieceChecksums&)>;
  Task<Result<void>> write(uint64_t offset, Buffer data, Semaphore::Permit room, Deadline until,
                           const Collected& collected = {}, PieceChecksums known = {});
  // Whether this piece would exceed a limit of the collected data: 1 MiB, 256 pieces, or 8 chunks that are not open.
  bool must_send_before(uint64_t offset, uint64_t size) const;
  // Collects a piece within one chunk that PendingAttributes already counts.
  void collect_again(uint64_t offset, Buffer data) { unsent_.put(offset, std::move(data), {}); }
  // Zeros the next chunk that has data in [begin, end). Indexes without a chunk are holes already. Returns the offset
  // up to which the range is done. If chunks may be coded, it stops after such holes, so that the caller can decode.
  Task<Result<uint64_t>> zero_next(uint64_t begin, uint64_t end, Deadline until);
  // Sends everything that was collected, chunk by chunk. Data that cannot be sent yet is kept for another
  // attempt. If a chunk cannot be opened, and neither space nor servers would help, its data is dropped (failed()).
  Task<Result<void>> send_all(Delivery delivery, Deadline until);
  // Takes the lock, sends everything, and waits until all replicas have accepted it. If this last wait times out, the
  // file's handles get the error too, but the data is kept.
  Task<Result<void>> flush(Deadline until);
  uint64_t unsynced_bytes() const { return unsent_.bytes() + chunks_.unsynced_bytes(); }

  // ---- full chunkservers. Accepted data is kept, and sent again, as in an outage.
  // Whether the last attempt to store the file's data has failed for lack of space.
  bool lacks_space() const { return lacks_space_ && pending_.uncommitted(); }
  void set_lacks_space(bool lacks) { lacks_space_ = lacks; }
  // False: the next attempts give such data up (failed()).
  void keep_without_space(bool keeps);
  bool keeps() const { return keeps_; }

  // ---- losses
  // Reports an error to the file's handles, and drops broken chunks. If they had made the file longer, it ends before
  // them, and later data is dropped too. Other data is kept.
  void failed(Error error);
  // Only reports the error: everything is kept, and tried again.
  void delayed(Error error);
  // Drops all data that is not committed. The caller must then stop the retired chunks.
  void discard();

 private:
  // Whether too many chunks must still be opened for unsent data, together with this one. A recall of the lease waits
  // for that.
  bool opens_too_many(uint64_t index) const;
  // Like send_all(), but succeeds if the data lacks space, and is kept.
  Task<Result<void>> send_or_keep(Deadline until);
  Task<void> open_in_parallel(Deadline until);
  Task<void> open_existing(uint64_t index, Deadline until);
  Task<Result<void>> send_chunk(uint64_t index, Delivery delivery, Deadline until);
  void put(uint64_t offset, const Buffer& data, Semaphore::Permit room, const Collected& collected,
           PieceChecksums checksums);
  // The data in [begin, end) is lost. If it had made the file longer, the file ends with the data before it.
  void end_before_loss(uint64_t begin, uint64_t end);
  void note_edge(uint64_t offset);
  void cache_torn_pages(const Payload& data);

  WriterShared& shared_;
  const Inode& inode_;
  UnsentWrites& unsent_;
  WrittenChunks& chunks_;
  PendingAttributes& pending_;
  ChunkOpener& opener_;
  WriteErrors& errors_;
  Mutex mutex_;
  bool lacks_space_ = false;
  bool keeps_ = true;
  std::vector<uint64_t> torn_pages_;  // partly written, for RangeCache: the kernel does not cache these
};

}  // namespace cairn
