// Reply owns one FUSE request, and answers it once, with the method that fits the operation. If a Reply is destroyed
// unanswered, it answers EIO, so that no program waits forever. If the caller is being killed, the request is answered
// early (give_up()). The operation then runs to its end, and learns from its own answer that the kernel no longer wants
// it.
//
// RequestGate tracks all requests under way, and limits their number and the memory of their WRITEs. Event-loop thread
// only. The fuse_session and the gate must outlive every Reply.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <sys/stat.h>
#include <vector>

#include <boost/intrusive/list.hpp>

#include "common/base/buffer.h"
#include "common/base/metrics.h"
#include "common/runtime/clock.h"
#include "fs/client/file_system.h"
#include "fs/fuse/activity/mount_activity.h"
#include "fs/fuse/callers/stale_callers.h"

struct fuse_req;
struct fuse_file_info;
struct fuse_entry_param;

namespace cairn {

class DirectoryMoves;
class RequestGate;

// How long the kernel may use a name, and its inode's attributes, without asking.
struct EntryTimes {
  Duration name{};
  Duration attributes{};
};

class Reply : public boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::normal_link>> {
 public:
  // `number` is the kernel's number of the request. `caller` is the thread that waits for the answer; 0 if it is in
  // another PID namespace. `seconds` records how long the answer took; may be null. `bytes`: memory that the request
  // holds.
  struct Request {
    fuse_req* request = nullptr;
    uint64_t number = 0;
    int caller = 0;
    uint32_t uid = kUnknownUser;  // of the caller, as the kernel reports it
    Histogram* seconds = nullptr;
    uint64_t bytes = 0;
    DirectoryMoves* moves = nullptr;  // for a change of names
    MountActivity* activity = nullptr;  // counts the call; may be null
    MountActivity::Call call = {};
    bool may_change = false;  // see RequestGate::before_changes_return()
  };
  Reply(const Request& request, RequestGate& gate, const Clock& clock);
  Reply(Reply&& other) noexcept;
  Reply& operator=(Reply&&) = delete;
  ~Reply();

  fuse_req* request() const { return what_.request; }  // null once answered
  // The caller still waits for an answer.
  bool wanted() const { return what_.request != nullptr; }
  RequestId number() const { return what_.number; }
  TimePoint started() const { return started_; }
  int caller() const { return what_.caller; }
  uint32_t uid() const { return what_.uid; }
  const MountActivity::Call& call() const { return what_.call; }
  // The caller got ESTALE a moment ago, and repeats its call (stale_callers.h).
  bool tries_again() const;
  // The same for a call that had begun at started(), and that may end at the name with this stand_in_tag(). Thread 0
  // stands for many callers, so the ESTALE of a stand-in counts only for its own name.
  bool tries_name_again(int tag) const;
  // Any signal ends a caller's wait for a lock. The callback is called for the first signal, perhaps immediately. It
  // must not answer the request itself.
  void when_interrupted(std::function<void()> callback);
  // Call it if the caller may be exiting: the kernel closes the files of a program that exits, and then reports no
  // signals. Such a caller is released after `exit_wait`, or immediately if a signal has killed it.
  void caller_may_end(Duration exit_wait);
  bool may_end() const { return exit_wait_.has_value(); }
  Duration exit_wait() const { return exit_wait_.value_or(Duration::zero()); }
  // The caller has received a signal, and there is no callback for it.
  bool interrupted() const { return interrupted_; }
  // The call has taken effect, and would do so again if the program repeated it after EINTR. It ends early only if its
  // caller is killed.
  void cannot_be_repeated() { can_be_repeated_ = false; }
  bool can_be_repeated() const { return can_be_repeated_; }
  // Answers EINTR. The operation's own answer is ignored then.
  void give_up();
  void before_giving_up(std::function<void()> callback) { before_giving_up_ = std::move(callback); }
  // The caller sends the answer itself, without libfuse. `bytes`: the size of its data.
  void leave_to_caller(size_t bytes);
  // For the requests of `cairn top` and `cairn trace` themselves.
  void do_not_count() { what_.activity = nullptr; }
  // The call may wait for a lock, which does not count as slowness.
  void may_queue(std::shared_ptr<const LockWait> wait) { what_.call.lock_wait = std::move(wait); }
  // The call waits for a rate limit. That is not slowness either, and its data counts separately in the gate.
  void limit_begins();
  void limit_ends();
  bool is_limited() const { return limited_since_.has_value(); }
  Duration time_limited() const { return what_.call.limited; }

  // These return false if the kernel no longer wants the answer. Then undo what was counted or opened for it.
  bool error(int error_number);
  bool error(const Error& error);
  bool result(const Result<void>& result);  // success without content, or the error
  // The inode of a name. `is_root`: it is the kernel's root.
  bool entry(const Attributes& attributes, EntryTimes times, bool is_root = false);
  // The same without timeouts, and with a node id that is never used again (RenameRaces).
  bool stand_in(const Attributes& attributes, int tag);
  bool created(const Attributes& attributes, EntryTimes times, const fuse_file_info& file);
  bool opened(const fuse_file_info& file);
  bool attributes(const AttributesView& view);
  bool written(size_t bytes);
  bool bytes(std::string_view bytes);
  bool xattr_size(size_t bytes);
  bool ioctl(const void* out, size_t bytes);
  bool offset(uint64_t offset);
  // These send the value, or the error.
  bool data(const Result<Payload>& payload);
  bool link_target(const Result<std::string>& target);
  bool stat_fs(const Result<StatFsReply>& space);
  bool lock(const Result<std::optional<FileLock>>& tested);  // the conflicting lock, if there is one

 private:
  friend class RequestGate;
  // Call it just before answering.
  fuse_req* take(int error_number = 0, size_t bytes = 0);

  Request what_;
  RequestGate* gate_;  // null after a move
  const Clock* clock_;
  TimePoint started_;
  bool interrupted_ = false;
  std::optional<Duration> exit_wait_;
  bool can_be_repeated_ = true;
  bool given_up_ = false;
  bool was_limited_ = false;
  std::optional<TimePoint> limited_since_;
  std::function<void()> when_interrupted_;
  std::function<void()> before_giving_up_;
  std::unique_ptr<std::string> name_;  // see RequestGate::keep_name()
};

class RequestGate {
 public:
  // The kernel itself limits its requests to some thousands. A coroutine takes about 2 KiB.
  static constexpr uint64_t kRequestsMax = 8192;
  // Limits WRITEs that wait for space in the file system's buffer. Only O_DIRECT gives a file several.
  static constexpr uint64_t kBytesMax = 128 * kMiB;
  // Further memory for WRITEs that wait for a rate limit, or have done so. A freeze releases all of them together.
  static constexpr uint64_t kLimitedBytesMax = 256 * kMiB;

  bool full() const {
    const bool has_memory = is_forced_ || bytes_ < kBytesMax + std::min(limited_bytes_, kLimitedBytesMax);
    return requests() >= kRequestsMax || !has_memory;
  }
  // Lifts the limit of memory. The WRITEs may wait for a recall, and that for a request which the kernel still has.
  void force_open(bool is_forced) {
    is_forced_ = is_forced;
    report_if_open();
  }
  uint64_t requests() const { return replies_.size(); }
  void taken_over(TimePoint now) {
    stale_.taken_over(now);
    stale_tags_.taken_over(now);
  }
  // The request that was received last. It must be under way.
  Reply& newest() { return replies_.back(); }
  // Null if the request was answered. Quick for a new one.
  const Reply* find(RequestId number) const;
  // Calls `callback` once, when the gate is no longer full.
  void when_open(std::function<void()> callback) { when_open_ = std::move(callback); }

  // If the newest request is still unanswered, it copies its name: the next request overwrites the message.
  void keep_name() {
    if (!replies_.empty() && replies_.back().what_.call.name && !replies_.back().name_) copy_name(replies_.back());
  }

  // INTERRUPT: the caller of this request has received a signal. Ignored if the request was answered.
  void interrupted(uint64_t number);
  // Requests whose callers may be gone: they have received a signal, or may be exiting (Reply::caller_may_end()). The
  // callback is set once, and called for each new one.
  std::vector<Reply*> doubtful();
  void when_doubtful(std::function<void()> callback) { when_doubtful_ = std::move(callback); }
  // The requests without an answer that began before `time`, and for which no signal is known.
  std::vector<const Reply*> waiting_since(TimePoint time) const;
  // Whether a WRITE that began no later than `time` has no answer yet.
  bool has_write_from(TimePoint time) const;
  // Called before the answer to each request that may have changed something, or opened a file for writing.
  void before_changes_return(std::function<void()> callback) { before_change_returns_ = std::move(callback); }
  // These callbacks are called when a request has been answered early (Reply::give_up()), and when its operation ends.
  void when_given_up(std::function<void(RequestId)> callback) { when_given_up_ = std::move(callback); }
  void when_ended_late(std::function<void(RequestId)> callback) { when_ended_late_ = std::move(callback); }

 private:
  friend class Reply;
  static void copy_name(Reply& reply);
  void enter(Reply& reply);
  void leave(Reply& reply);
  void report_if_open();

  bool is_forced_ = false;
  uint64_t bytes_ = 0;
  uint64_t limited_bytes_ = 0;  // a part of `bytes_`
  boost::intrusive::list<Reply> replies_;
  std::function<void()> when_open_;
  std::function<void()> when_doubtful_;
  std::function<void()> before_change_returns_;
  std::function<void(RequestId)> when_given_up_;
  std::function<void(RequestId)> when_ended_late_;
  StaleCallers stale_;
  StaleCallers stale_tags_;  // of thread 0, by stand_in_tag() instead of by thread
};

// These convert attributes to the kernel's structs.
struct stat to_stat(const Attributes& attributes);
fuse_entry_param to_entry_param(const Attributes& attributes, EntryTimes times);
uint32_t file_type_bits(FileType type);  // S_IFMT

}  // namespace cairn
