// Recalls: delivers recalls to sessions, and processes the answers, for which changes and readers wait
// (docs/decisions/007-recalls.md). A session that does not answer in time lapses (lapses.h) or is ended ("fenced").
//
// No session trusts its leases for longer than the session time after its oldest unanswered recall, because no renewal
// grants more. So when that time has passed and the session has ended, its leases can be given to others. The time
// starts again while the delay is not the session's fault.
//
// Loop thread only. Lives for one term.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <unordered_map>
#include <vector>

#include "common/base/metrics.h"
#include "common/proto/messages.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "master/core/core.h"
#include "master/leases/lease_table.h"

namespace cairn {

// "host:/mountpoint"
std::string mount_name(const Machine& machine, SessionId session);

class Recalls {
 public:
  Recalls(MasterCore& core, LeaseTable& table);

  struct Hooks {
    // Must end the session with a logged command, and then call session_ended().
    std::function<Task<void>(SessionId)> fence;
    // For an overdue recall of a shared lease. Returns false if the session must be fenced instead.
    std::function<Task<bool>(SessionId)> lapse;
    // A lapsed session has got a recall that cannot be deferred.
    std::function<void(SessionId, InodeId)> need;
    // Whether all sessions that may trust leases have reported them to this leader. Until then, unanswered recalls do
    // not end a session, because it may first have to commit something, which waits for these reports.
    std::function<bool()> all_known;
    // The session's mount waits for a slow log, so it gets more time.
    std::function<bool(SessionId)> waits_for_log;
    // The session has ended, and trusts no lease any more.
    std::function<void(SessionId)> leases_ended;
  };
  // Sessions that have not lapsed get their full time, because they may trust leases from the previous leader.
  void start(Hooks hooks);
  // Whether the session cannot write back because it waits for this master. It then gets more time (allow_more_time).
  void set_kept_waiting(std::function<bool(SessionId)> kept_waiting) { kept_waiting_ = std::move(kept_waiting); }
  // Whether it waits for chunkservers that are down. Its 10 minutes then begin again.
  void set_in_outage(std::function<bool(SessionId)> in_outage) { in_outage_ = std::move(in_outage); }

  // Called with the chunks that a session releases in its answer to a recall, before another session gets the lease.
  using Released = std::function<void(SessionId, const std::vector<ReleasedChunk>&)>;
  void on_released(Released released) { released_ = std::move(released); }

  // ---- requests from clients
  Task<Result<TakeRecallsReply>> take(TakeRecallsRequest request, TimePoint deadline);
  Result<EmptyReply> answer(const AnswerRecallsRequest& request);
  Result<LeaseNumberReply> give_back(const ReturnLeasesRequest& request);
  // Grants up to this number are void for leases that were just returned.
  LeaseNumberReply number() const { return {.term = table_.term(), .sequence = table_.mark().at}; }

  // ---- changes
  // A change that is under way. It ends with this object.
  class Change {
   public:
    Change() = default;
    Change(Change&& other) noexcept : desk_(std::exchange(other.desk_, nullptr)), id_(other.id_) {}
    Change& operator=(Change&& other) noexcept {
      end();
      desk_ = std::exchange(other.desk_, nullptr);
      id_ = other.id_;
      return *this;
    }
    ~Change() { end(); }
    ChangeId id() const { return id_; }

   private:
    friend class Recalls;
    Change(Recalls* desk, ChangeId id) : desk_(desk), id_(id) {}
    void end() {
      if (desk_) desk_->end_change(id_);
    }
    Recalls* desk_ = nullptr;
    ChangeId id_ = 0;
  };
  Change begin(SessionId by, std::vector<Touched> touched);
  // Sends the recalls that the change requires, and waits for all answers. `shorten` is called twice per second, and
  // may return an earlier deadline.
  Task<Result<void>> ask_all(ChangeId change, TimePoint deadline, std::function<TimePoint()> shorten = nullptr);
  // Waits until no other change of this inode is under way.
  Task<Result<void>> wait_no_others(ChangeId change, InodeId inode, TimePoint deadline);
  // If another session holds the inode exclusively, waits until it has committed what it has written.
  Task<Result<void>> wait_written(InodeId inode, SessionId reader, TimePoint deadline);
  struct Holding {
    SessionId session;
    std::vector<InodeId> inodes;
  };
  // Waits until these sessions have committed what they had written to these inodes before the call, or until
  // `deadline`.
  Task<void> wait_written_back(std::vector<Holding> holdings, TimePoint deadline);
  // Recalls everything that these sessions have of these inodes. Returns when that is done, or at the deadline; then
  // the rest continues in the background.
  Task<void> take_back(std::vector<Holding> holdings, TimePoint deadline);
  // Starts to recall the leases that the session has reported, and that this leader has not accepted.
  void take_back_ignored(Holding holding);
  // Waits until the session has answered its recalls of this inode.
  Task<Result<void>> wait_own(SessionId session, InodeId inode, TimePoint deadline);
  // Sessions from which everything of an inode is being recalled may have dirty pages of mappings. Only the session
  // with the inode's page slot writes them, and its answer frees the slot. kWait: the session has no such recall, or
  // has answered it. kIo: the session has lapsed, so its pages may be older than another session's writes.
  Task<Result<void>> wait_page_slot(SessionId session, InodeId inode, TimePoint deadline);
  // The page slots that are in use.
  std::map<InodeId, SessionId> page_slots() const;
  // For a new leader: the session had the page slot when the previous leader died. Its lease is recalled again, so it
  // keeps the slot until it answers.
  void keep_page_slot(SessionId session, InodeId inode);
  // Starts to recall such an inode from all sessions. The leader must know all of its holders.
  void recall_again(InodeId inode) { tasks_.spawn(ask_again(inode)); }
  // Makes the other sessions drop the attributes of these inodes, after a change that did not recall them. Returns
  // immediately, and no request waits for the answers.
  void invalidate(SessionId by, std::vector<InodeId> inodes);
  // Informs the session that its locks on the inode were removed.
  void locks_broken(SessionId session, InodeId inode) { tell({table_.locks_broken(session, inode)}); }
  // For how long the session has not answered a recall of the inode; zero if there is none.
  Duration unanswered_for(SessionId session, InodeId inode) const;
  // Call this when a session has lowered or returned an exclusive lease without being asked.
  void lowered() { lowered_.notify_all(); }

  // ---- sessions
  // The session's unanswered recalls get their full time again, because they wait for its data. Has no effect if the
  // oldest one has been extended for 10 minutes.
  void allow_more_time(SessionId session);
  // Until then, no session ends for its unanswered recalls. They give it no further time to trust its leases.
  void fence_none_before(TimePoint when) { no_fence_before_ = when; }
  TimePoint no_fence_before() const { return no_fence_before_; }
  // Returns the time for which the session may trust its leases from now on, in milliseconds, and remembers it.
  uint32_t grant_time(SessionId session);
  // `by_itself`: the client closed the session, and trusts no lease any more. Otherwise the leases end when the
  // session's time is over.
  void session_ended(SessionId session, bool by_itself);

  // ---- for Lapses
  bool time_is_over(SessionId session) const;
  // See LeaseTable::lapse(). Call this when the lapse is logged.
  void lapse(SessionId session);
  // The inode of an unanswered recall that cannot be deferred, or 0.
  InodeId awaited_from(SessionId session) const;
  // Sends the deferred recalls, and waits until all are answered, or until `deadline`.
  Task<void> ask_deferred(SessionId session, TimePoint deadline);

 private:
  // A session, and its requests that wait for recalls.
  struct Told {
    explicit Told(Executor& executor) : wake(executor) {}
    Condition wake;
    TimePoint valid_until{};              // until then, the session may trust its leases
    std::map<uint64_t, TimePoint> asked;  // unanswered recalls: number, and when they were sent
    Causes::Name name;                    // of the mount; set with its first recall
    uint64_t extended = 0;                // the oldest unanswered recall at the last allow_more_time()
    TimePoint extended_since{};           // when that recall first got more time
    bool ended = false;
    bool fencing = false;
  };

  struct Lingering {
    TimePoint until{};  // when its leases end
    Causes::Name name;
  };

  std::shared_ptr<Told> told_of(SessionId session);
  Causes::Name name_of(SessionId session) const;
  // The cause (causes.h) for requests that continue now, because a mount has answered or its leases have ended.
  Causes::Id recall_ended(Causes::Name mount, TimePoint asked) const;
  // Makes this session the cause of a request that gives up waiting for it.
  void blame(SessionId session) const;
  void tell(const std::vector<LeaseTable::Asked>& asked);
  void complete(ChangeId change);
  void end_change(ChangeId change);
  void end_leases(SessionId session, Causes::Name name);
  Duration session_time() const;
  Task<void> invalidate_when_known(SessionId by, std::vector<InodeId> inodes);
  Task<void> ask_again(InodeId inode);
  Task<void> take_all_back(Holding holding, std::shared_ptr<size_t> left, bool are_ignored = false);
  Task<void> run();
  TimePoint look_after(TimePoint now);
  // The session waits for a page slot, and the session that has the slot does not wait for one itself.
  bool waits_for_slot(SessionId session) const;
  std::set<InodeId> page_slots_of(SessionId session) const;
  void excuse(SessionId session, TimePoint now);
  Task<void> fence(SessionId session);

  MasterCore& core_;
  LeaseTable& table_;
  Hooks hooks_;
  std::function<bool(SessionId)> kept_waiting_;
  std::function<bool(SessionId)> in_outage_;
  Released released_;
  std::unordered_map<SessionId, std::shared_ptr<Told>> told_;  // shared with the requests that wait for recalls
  std::set<SessionId> unanswered_;                             // sessions with unanswered recalls
  std::map<SessionId, Lingering> lingering_;                   // ended sessions that may still trust their leases
  std::map<ChangeId, std::unique_ptr<Condition>> changes_;     // that wait for answers
  TimePoint no_fence_before_{};
  Condition ended_;
  Condition lowered_;
  std::map<RecallKind, Counter*> recalls_;
  Counter& answered_;
  Histogram& latency_;
  std::map<InodeId, SessionId> page_slots_;
  std::multimap<SessionId, InodeId> waiting_for_slot_;
  Counter& fenced_;
  Gauge& shared_;
  Gauge& exclusive_;
  TaskGroup tasks_;
};

}  // namespace cairn
