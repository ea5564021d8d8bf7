// PendingAttributes: changes of a file's size, time and blocks by this mount that the masters do not know yet.
//
// Pure; event-loop thread only.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "common/proto/messages.h"

namespace cairn {

// Separate ranges that fallocate has reserved or freed since the last commit. More are not reported, which only affects
// the count of used space.
inline constexpr size_t kReservationsMax = 1024;

class PendingAttributes {
 public:
  // `known`: the newest attributes from the masters, which may change at any time. Must outlive this object.
  explicit PendingAttributes(const Attributes& known) : known_(known), size_(known.size), content_(known.data_change) {}

  // `callback` runs after each change of the time, or of what is left to commit. Not after take_time().
  void on_change(std::function<void()> callback) { changed_ = std::move(callback); }

  // Whether data or the size has changed, and still needs a sync or a commit. A sync clears this only if nothing was
  // written while it ran, and the masters then know the file's size and chunks. After appends, that needs a commit.
  bool dirty() const { return dirty_; }
  // Whether a commit will change the masters' attributes of the file. Can still be true after an fsync or fdatasync.
  bool uncommitted() const { return dirty_ || mtime_ || ahead_; }
  uint64_t size() const { return size_; }  // including uncommitted writes
  bool longer() const { return size_ > known_.size; }
  const std::optional<FileTime>& mtime() const { return mtime_; }  // of uncommitted writes
  bool mtime_was_set() const { return mtime_was_set_; }            // by a program, after these writes
  const std::vector<CommitOp::Reservation>& reservations() const { return reservations_; }
  uint64_t generation() const { return generation_; }                      // increases with each change by this mount
  uint64_t committed_generation() const { return committed_generation_; }  // the last one that a commit has reported
  uint64_t durable_generation() const { return durable_generation_; }      // likewise, or that a sync has made durable
  // Attributes::data_change of the content that the open chunks belong to.
  uint64_t content() const { return content_; }
  // No uncommitted change affects the file's content or reservations before this offset.
  uint64_t first_changed() const { return std::min(first_changed_, first_in_sync_); }
  void overlay(Attributes& attributes, FileTime now) const;

  // ---- changes by this mount. `now`: the masters' time
  void written(uint64_t offset, uint64_t length, FileTime now);
  void range_changed(uint64_t offset, FileTime now);  // the size has changed, or a range reads as zeros
  void chunk_trimmed();              // a chunk needs a commit, although the content is the same
  void grow_to(uint64_t size);       // a program has set the size, with ftruncate or fallocate
  // `range`: whole blocks that the masters count for the file from the next commit on, or (if released) no longer
  // count.
  void reserve(CommitOp::Reservation range);
  void set_time(FileTime time);  // a program has set it
  std::optional<FileTime> take_time() { return std::exchange(mtime_, std::nullopt); }

  // ---- commits
  // What a commit reports: the state when its sync began, because later writes may not be on disk yet.
  struct State {
    uint64_t size = 0;
    std::optional<FileTime> mtime;
    uint64_t bytes = 0;  // that uncommitted writes may take on a server
    uint64_t generation = 0;
    uint64_t cuts = 0;
  };
  State state() const {
    return {.size = size_, .mtime = mtime_, .bytes = bytes_, .generation = generation_, .cuts = cuts_};
  }
  void sync_begins();
  // The size that a commit of `state` may report. Data past a truncation since the sync began is not on disk yet.
  uint64_t size_to_commit(const State& state) const {
    return std::min({state.size, is_truncating_ ? known_.size : size_, truncated_to_});
  }
  void commit_begins() { ahead_ = false; }  // whatever its result is
  // The masters have accepted `op`, which may be only a part of the commit.
  void accepted(const CommitOp& op, const Attributes& answer);
  void committed(const State& state);  // all parts were accepted; does not clear dirty()
  void clean();                        // clears only dirty()

  // ---- syncs without a commit (CommitOp::stays_ahead)
  // Data on disk may be reported later, because the masters ask the replicas if this mount dies. Begins with the
  // commit of an fsync or fdatasync under the lease, if the masters allow it. Ends with any other commit or a
  // truncation. Some changes still need a commit (Committer::is_unreported).
  bool ahead() const { return ahead_; }
  // `state` is on disk. `allocated`: bytes on a server beyond those that the masters count.
  void synced(const State& state, int64_t allocated);
  // Whether a program has synced data while ahead(), and no commit has reported it yet.
  bool has_unreported() const { return unreported_.has_value(); }
  // Likewise, and nothing has changed since.
  bool all_synced() const { return unreported_ && unreported_->generation == generation_; }

  // ---- changes by others, or by the masters for this mount
  // Whether another mount has changed the content that this state is based on.
  bool outdated() const { return !dirty_ && known_.data_change != content_; }
  void follow();  // takes size() and content() from the masters' attributes
  // Whether this mount's truncation is in flight. The masters' attributes may then have the new size, while size() is
  // still the old one, so no commit extends the file. Commit the size first, and admit no write meanwhile.
  void set_truncating(bool is_in_flight) { is_truncating_ = is_in_flight; }
  void truncated(const Attributes& now);
  void replaced(const Attributes& now);
  // A change of the size got no answer, and may have been made or not.
  bool size_in_doubt() const { return size_in_doubt_; }
  void doubt_size(bool doubt) { size_in_doubt_ = doubt; }

  // ---- losses
  // Forgets all that was left to commit, also synced data. Does not reset size(): lost() or follow() does.
  void discard();
  // Call after an error that leaves no open chunk and no unsent data. Drops the pending mtime, and resets size() to the
  // masters' size, or to a larger one that a program has synced.
  void lost();
  // The size that does not depend on unsynced writes: it is committed, synced, or was set by a program.
  uint64_t sure_size() const;
  // Data past sure_size() is lost, so the file ends at `size`.
  void cut(uint64_t size);
  uint64_t cuts() const { return cuts_; }  // increases with each cut()
  // After a cut, the masters may know a larger size: they keep all that the replicas have of a writer that was ahead.
  bool end_unknown() const { return end_unknown_; }
  void end_is_known() { end_unknown_ = false; }

 private:
  struct Unreported {
    uint64_t size = 0;  // of the file
    uint64_t generation = 0;
    int64_t allocated = 0;
  };

  void changed() const {
    if (changed_) changed_();
  }

  const Attributes& known_;
  uint64_t size_;
  uint64_t grown_to_ = 0;  // by grow_to(), since the size was last taken from the masters
  uint64_t cuts_ = 0;
  uint64_t truncated_to_ = UINT64_MAX;  // the lowest size since sync_begins()
  uint64_t first_changed_ = UINT64_MAX;  // since sync_begins()
  uint64_t first_in_sync_ = UINT64_MAX;  // before that
  uint64_t content_;
  bool dirty_ = false;
  bool ahead_ = false;
  bool is_truncating_ = false;
  bool size_in_doubt_ = false;
  bool end_unknown_ = false;
  std::optional<FileTime> mtime_;
  bool mtime_was_set_ = false;
  std::optional<Unreported> unreported_;
  uint64_t bytes_ = 0;
  std::vector<CommitOp::Reservation> reservations_;
  uint64_t generation_ = 0;
  uint64_t committed_generation_ = 0;
  uint64_t durable_generation_ = 0;
  std::function<void()> changed_;
};

}  // namespace cairn
