// LeaseKeeper tracks this mount's leases and handles their recalls (docs/decisions/007-recalls.md). Check with it
// before answering from the cache, and pass it every reply from the master. Inode holds the cache.
//
// Event-loop thread only. Keeps at most `leases_max` leases and returns the least recently used ones. Before destroying
// it, close the MasterLink and await stop().
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include <boost/intrusive/list.hpp>

#include "common/base/metrics.h"
#include "common/proto/messages.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/inodes.h"
#include "fs/client/master/master_link.h"
#include "fs/client/master/past_recalls.h"

namespace cairn {

class LeaseKeeper {
 public:
  // `late_max`: the longest time between a request and its answer. `inodes` is not used before start().
  LeaseKeeper(World& world, MasterLink& master, Inodes& inodes, size_t leases_max, Duration late_max);

  // Handles a recall: invalidates entries here and in the kernel, and writes back dirty data. Completes when the master
  // may continue. Recalls of different inodes run concurrently, those of one inode in order.
  using Handler = std::function<Task<void>(Recall)>;
  // Runs before a lease is returned. Completes when everything that it covers has been dropped here and in the kernel.
  using Forget = std::function<Task<void>(InodeId)>;
  // Begins to wait for recalls. The session must be open.
  void start(Handler handler, Forget forget);
  // `busy`: whether the inode is in use, so that its exclusive lease is not returned.
  void set_busy(std::function<bool(const Inode&)> busy) { busy_ = std::move(busy); }
  // `inodes_in`: see Names::next_inodes().
  using InodesIn = std::function<std::vector<InodeId>(InodeId directory, size_t count)>;
  void set_inodes_in(InodesIn inodes_in) { inodes_in_ = std::move(inodes_in); }
  // Sends no more requests. Call before closing the MasterLink.
  void stop_asking() { stopping_ = true; }
  Task<void> stop();
  // Instead of stop(), for a simulated crash. Destroys the tasks, which may wait in objects that the handler uses.
  void abandon() { tasks_.reset(); }

  // ---- leases that are held; none is while the session is suspended
  bool shared(const Inode& inode) const;  // or exclusive
  bool exclusive(const Inode& inode) const;
  // Whether the lease is exclusive and permits writing: it was granted for that, or with an inode that was created
  // here. Otherwise the masters must be asked before the first write.
  bool writes(const Inode& inode) const { return inode.lease.writes && exclusive(inode); }
  // Whether a recall is being handled. Then do not answer from the cache, and give the kernel no timeouts.
  bool recalling(const Inode& inode) const { return inode.recalls != nullptr; }
  bool usable(const Inode& inode) const { return shared(inode) && !recalling(inode); }
  // Whether this mount may change the inode without asking: it holds it exclusively, and knows its attributes.
  bool may_change(const Inode& inode) const {
    return inode.edition != 0 && inode.changing == 0 && exclusive(inode) && !recalling(inode);
  }
  // A recall is being handled, and reads continue as if the lease were held: the recall may be waiting for them.
  bool reads_as_before(const Inode& inode) const;
  // Whether other mounts may have changed the inode without a recall so far, because the session may have lapsed.
  bool may_be_void(const Inode& inode) const {
    return inode.lease.stage != Stage::kNone && inode.lease.tenure == 0 && master_.suspended();
  }
  // The current recall takes the lease away. Dirty pages of mappings are now written even without the exclusive lease:
  // the kernel drops its pages, and the recall is answered, only after that.
  bool going(const Inode& inode) const { return inode.recalls && inode.recalls->going; }
  // The exclusive lease may be requested: it is neither being recalled nor lowered.
  bool may_ask(const Inode& inode) const { return !recalling(inode) && !inode.lease.lowering; }
  // The number of the newest recall that is queued or being handled, unique on this mount. 0: none.
  uint64_t newest_recall(const Inode& inode) const { return inode.recalls ? inode.recalls->newest : 0; }
  // Changes with each recall of the inode.
  uint64_t last_recall(const Inode& inode) const { return past_.last(inode.id()); }
  // How long the kernel may cache what the lease covers: at most for the rest of the session's time. Zero: not at all.
  Duration left(const Inode& inode) const;
  // Identifies this period of holding the exclusive lease. 0: it is not held.
  uint64_t tenure(const Inode& inode) const { return exclusive(inode) ? inode.lease.tenure : 0; }

  // Exists while this mount asks for an exclusive lease or a page slot, or writes back to return a lease.
  struct EndHandover {
    std::multiset<InodeId>::iterator place;
    void operator()(std::multiset<InodeId>* all) const { all->erase(place); }
  };
  using Handover = std::unique_ptr<std::multiset<InodeId>, EndHandover>;
  [[nodiscard]] Handover begin_handover(InodeId inode) { return {&handovers_, EndHandover{handovers_.insert(inode)}}; }
  bool awaits_handover(InodeId inode) const { return inode ? handovers_.contains(inode) : !handovers_.empty(); }

  // Waits until a recall or a lease of any inode has changed. kTimeout at the deadline.
  Task<Result<void>> wait_news(Deadline deadline) { return master_.patience().wait(news_, deadline); }
  void tell_news() { news_.notify_all(); }
  // For the handler of a recall that takes the lease away: its answer will include these chunks.
  void released(Inode& inode, std::vector<ReleasedChunk> chunks);

  // ---- leases from the masters' answers
  // Returns whether the lease is held from now on, so that the rest of the answer may be cached. False if it belongs to
  // an older term, or was recalled before it arrived.
  bool granted(InodeId inode, const Lease& lease);
  // `locks_too`: no other session has locks on the inode, so they are decided here (FileLocks).
  bool granted_exclusive(InodeId inode, const Lease& lease, bool locks_too = false);
  // The same in two steps. The first returns the tenure, or 0. The second has no effect if that tenure has ended.
  uint64_t hold_exclusive(InodeId inode, const Lease& lease);
  void allow_writes(InodeId inode, uint64_t tenure, bool locks_too);
  void used(Inode& inode);  // marks the lease as recently used

  // ---- file locks under the exclusive lease (docs/decisions/008-locks.md)
  bool decides_locks(InodeId inode) const;
  uint64_t tenure(InodeId inode) const;
  // Has no effect if that tenure has ended or a recall has arrived.
  void decide_locks(InodeId inode, uint64_t tenure);
  void stop_deciding_locks(InodeId inode);

  // Turns an exclusive lease into a shared one without a recall. Reported to the master later, many in one message.
  void lower(Inode& inode);
  // Inodes that are held exclusively and that this mount has not changed for `time`: other mounts may read them without
  // a recall. Returns each one only once, unless watch() is called again.
  std::vector<Inode*> quiet(Duration time);
  void watch(const Inode& inode);

  // All leases, for the report to a new leader. When told() is called, they belong to its term.
  std::vector<HeldLease> held();
  uint64_t reports() const { return reports_; }  // the calls of held()
  void told(uint64_t term);
  // Fetches the recalls that have been missed. False: no answer.
  Task<bool> catch_up();
  // Holds the lease that the previous process had, if any. Its attributes are unknown.
  void restore(Inode& inode, const KeptInode& kept);
  // The session has ended, and all leases with it.
  void lost();

  size_t shared_count() const { return count_ - exclusive_count_; }
  size_t exclusive_count() const { return exclusive_count_; }

 private:
  using Stage = HeldState::Stage;
  using Uses = boost::intrusive::list<
      Inode, boost::intrusive::member_hook<Inode, decltype(Inode::use), &Inode::use>>;  // the least recently used first
  struct Received {
    TimePoint at{};
    bool handled = false;
  };
  struct Returning {
    InodeId inode;
    TimePoint when{};
  };

  bool accept(InodeId inode, const Lease& lease, bool exclusive);
  void drop(Inode& inode);
  Task<Result<void>> give_back(std::vector<InodeId> shared, std::vector<InodeId> exclusive);
  void give_back_least_used(size_t count);
  void told_in_vain(Inode& inode);
  void file_told_in_vain(Inode& directory);
  bool return_soon(Inode& inode);
  void return_at(Inode& inode, TimePoint when);
  void received(TakeRecallsReply reply);
  void lowered(Inode& inode);
  // The master's answer to a lease that was returned or lowered: earlier grants that are still in flight are void.
  void given_back(InodeId inode, const LeaseNumberReply& number);
  void forget_past();
  Task<void> take_forever();
  // Fetches the recalls after this number, and returns their count. `at_once`: does not wait for new ones.
  Task<Result<size_t>> take(uint64_t after, bool at_once);
  Task<void> work_on(InodeId inode);
  Task<void> work_beside(Inode& inode, uint64_t term, Recall recall);
  void worked_on(uint64_t term, const Recall& recall);
  Task<void> answer_forever();
  Task<void> return_forever();
  Task<void> lower_forever();

  World& world_;
  MasterLink& master_;
  Inodes& inodes_;
  const size_t leases_max_;
  const Duration late_max_;
  Handler handler_;
  Forget forget_;
  std::function<bool(const Inode&)> busy_;
  InodesIn inodes_in_;
  bool stopping_ = false;
  bool reporting_ = false;  // between held() and told()
  uint64_t reports_ = 0;
  std::multiset<InodeId> handovers_;

  Uses uses_;  // leases that are not being returned
  size_t count_ = 0;
  size_t exclusive_count_ = 0;
  uint64_t last_tenure_ = 0;
  std::deque<Returning> returns_;
  std::deque<InodeId> lowering_;  // not yet confirmed by the master
  struct Watched {                // an exclusive lease
    InodeId inode;
    uint64_t tenure = 0;
    uint64_t journaled = 0;  // Inode::journaled at `since`
    TimePoint since{};
  };
  std::deque<Watched> watched_;

  PastRecalls past_;         // its clock is behind by suspended_for_
  TimePoint recalls_taken_;  // when the masters last answered a request for recalls
  Duration suspended_for_{};
  uint64_t term_ = 0;                     // of the last recall that was received
  uint64_t after_ = 0;                    // the number of that recall
  uint64_t queued_ = 0;                   // number of recalls queued so far
  std::map<uint64_t, Received> recalls_;  // of term_, by number
  std::vector<RecallAnswer> answers_;
  Condition news_;
  Condition answers_there_;
  Condition returns_there_;
  Condition lowering_there_;
  Counter& received_;
  std::unique_ptr<TaskGroup> tasks_;  // null after abandon()
};

}  // namespace cairn
