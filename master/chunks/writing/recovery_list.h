// RecoveryList: the chunks that ended sessions have left open (docs/internals/protocol.md, "Versions" 7), by file. They
// are read from the records, a page at a time, when a session ends or this master becomes the leader. Chunks are
// recovered in the order in which they are due. One that cannot be recovered now is due later.
//
// Pure: time and records arrive as arguments. Event-loop thread only.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>

#include "common/base/ids.h"
#include "common/runtime/clock.h"
#include "master/namespace/machine.h"

namespace cairn {

class RecoveryList {
 public:
  // Sets the sessions that have ended and are still in the records, in ascending order. The chunks of each are read
  // once, and again after a while if the session remains although no chunk is left to recover.
  void set_ended(std::span<const SessionId> ended, TimePoint now);

  // The next page to read: open chunks of this session with ids above `after`. Nullopt if everything has been read.
  struct Page {
    SessionId session;
    ChunkId after;
  };
  std::optional<Page> to_read() const;
  void add(Page page, std::span<const ChunkEntry> found, bool last, TimePoint now);
  // True if the chunks of every ended session were read at least once. Before that, a file may have chunks that are not
  // in this list yet.
  bool complete() const { return unread_ == 0; }

  bool has(InodeId inode) const { return by_inode_.contains(inode); }
  std::set<ChunkId> chunks_of(InodeId inode) const { return has(inode) ? by_inode_.at(inode) : std::set<ChunkId>(); }
  // True if one of its chunks could not be recovered, and no server has returned since.
  bool has_failed(InodeId inode) const;
  size_t size() const { return chunks_.size(); }

  // A client is waiting for these chunks: they become due first, or soon if they have failed. The chunk is added if it
  // is not in the list yet.
  void hurry(ChunkId chunk, const ChunkRecord& record, TimePoint now);
  void hurry(InodeId inode, TimePoint now);

  // A chunk that is due. It stays in the list until done() is called; again_at() and failed() make it due again.
  std::optional<ChunkId> take(TimePoint now);
  void done(ChunkId chunk);
  void again_at(ChunkId chunk, TimePoint time);
  void failed(ChunkId chunk, TimePoint again_at);
  // A server has returned: chunks that would be due later are due at `time`.
  void all_at(TimePoint time);


 private:
  struct Session {
    bool read = false;  // at least once
    TimePoint read_at{};
    size_t left = 0;  // its chunks in this list
  };
  struct Chunk {
    InodeId inode;
    SessionId session;
    TimePoint due{};
    bool taken = false;
    bool failed = false;
  };
  Session& session(SessionId id);
  void insert(ChunkId id, const ChunkRecord& record, TimePoint due);
  void move(ChunkId id, Chunk& chunk, TimePoint due);
  void hurry(ChunkId id, TimePoint now);

  std::map<SessionId, Session> sessions_;
  size_t unread_ = 0;                     // sessions that were never read to the end
  std::map<SessionId, ChunkId> reading_;  // the last chunk read, for sessions that are being read
  std::map<ChunkId, Chunk> chunks_;
  std::set<std::pair<TimePoint, ChunkId>> due_;  // chunks that are not taken
  std::map<InodeId, std::set<ChunkId>> by_inode_;
};

}  // namespace cairn
