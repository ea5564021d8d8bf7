// LeaseTable: the leases that the leader has granted, the changes under way, and the unanswered recalls
// (docs/decisions/007-recalls.md). Not part of the log. One counter per term numbers grants, recalls and marks.
//
// An inode has either shared leases, which let sessions cache it, or one exclusive lease, which also lets its holder
// change it without asking. To lower an exclusive lease is to replace it with a shared one. A recall asks a holder to
// drop cached state, or to lower or return its lease (RecallKind). It is pending until the holder answers.
//
// Pure: no clock, no I/O, no waiting. Recalls (master/sessions) delivers the recalls and waits for answers. Loop thread
// only. Bounded: at `leases_max` shared leases no more are granted, and the session with the most is asked to return
// some. Lowering an exclusive lease and reclaim() can exceed this limit.
//
// Memory: a lease takes 8 bytes in the set of its session, and 16 in the table of inodes (4 if several sessions share
// the inode): about 45 bytes with the unused slots of both tables. bench/micro/leases_bench measures it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>
#include <boost/unordered/unordered_flat_set.hpp>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/proto/messages.h"
#include "master/leases/deferred_recalls.h"
#include "master/leases/recent_changes.h"

namespace cairn {

struct LeaseTableOptions {
  size_t leases_max = 10'000'000;
  size_t session_max = 1'000'000;  // per session; shared and exclusive leases count separately
  size_t slots = 64 * 1024;        // hash slots that record recent changes (see Mark); a power of two
};

// An object that a change affects.
struct Touched {
  InodeId inode;
  RecallKind kind = RecallKind::kAttributes;  // kName, kAttributes, kContent, or kExclusive (that lease is wanted)
  std::string name;                           // for kName
  bool owner_changes = false;                 // see Recall

  bool operator==(const Touched&) const = default;
};

using ChangeId = uint64_t;

class LeaseTable {
 public:
  explicit LeaseTable(LeaseTableOptions options = {});
  LeaseTable(const LeaseTable&) = delete;
  LeaseTable& operator=(const LeaseTable&) = delete;

  // Call this once, before the first lease. Each term has its own table.
  void begin_term(uint64_t term);
  uint64_t term() const { return term_; }
  // `added` is called for each lease that enters the table or becomes exclusive. It must not use the table.
  using Added = std::function<void(SessionId, InodeId, bool exclusive)>;
  void on_added(Added added) { added_ = std::move(added); }

  // ---- reads
  // A value of the counter. Take it before reading the state, so that share() can detect later changes. These are
  // recorded per hash slot, so a change of an unrelated inode can also cause a refusal.
  struct Mark {
    uint64_t term = 0;
    uint64_t at = 0;
  };
  Mark mark() const { return {term_, sequence_}; }
  // Call this with the answer to a read. Grants a shared lease, or one of duration 0 (none) if
  // - any session is changing the inode or may have changed it since `mark`; the end of an exclusive lease counts too
  // - another session holds the inode exclusively, or `mark` belongs to another term
  // - this session has an unanswered recall of it: the answer must not remove a lease that was granted later
  // - this session has lapsed, unless it has the exclusive lease
  // - a limit is reached, unless the session already has a lease on the inode
  // - `may_hold` is false: the session is not a mount, or the caller cannot rely on what it has read
  //
  // A granted lease has duration_ms 1, but lasts as long as the session. Here and below, a grant has `exclusive` set
  // if the session has the exclusive lease. A refusal never has it set, and does not end a lease.
  Lease share(SessionId session, InodeId inode, Mark mark, bool may_hold);
  // The session with the exclusive lease.
  std::optional<SessionId> exclusive_holder(InodeId inode) const;
  // All exclusive leases of other sessions, in order.
  std::vector<std::pair<SessionId, InodeId>> exclusive_of_others(SessionId session) const;
  std::vector<InodeId> exclusive_inodes_of(SessionId session) const;
  bool holds(SessionId session, InodeId inode) const;  // shared or exclusively

  // ---- changes
  // Until end_change(), reads of the touched objects get no lease. Several changes of one object may be under way at
  // the same time.
  ChangeId begin_change(SessionId by, std::vector<Touched> touched);
  // Returns the recalls to send now; each becomes pending. Call this again when all are answered, until it returns
  // none. Then apply the change. (A commit skips the recalls while asked_for_all() is true for its session.)
  // The session that makes the change gets no recall. For the others, the recall depends on Touched::kind:
  // - kName, kAttributes: shared holders get that kind. An exclusive holder first gets kReader, which commits size and
  //   times and lowers its lease.
  // - kContent, kExclusive: shared holders get kContent, an exclusive holder gets kExclusive. Both end the lease.
  struct Asked {
    SessionId session;
    Recall recall;
  };
  std::vector<Asked> recalls_for(ChangeId change);
  // Processes a session's answer. kContent and kExclusive end its lease, kReader lowers it to a shared one, and kName
  // and kAttributes keep it. With RecallAnswer::returned, all five end it, so the change sends no second recall.
  // Answers to kGiveBack and kLocksBroken change no lease.
  struct Answered {
    bool known = false;     // if false, no such recall is pending: the answer is late or repeated, and is ignored
    ChangeId complete = 0;  // a change for which this was the last missing answer
  };
  // A session keeps a shared lease until it has answered its last recall of the whole lease.
  Answered answered(SessionId session, const RecallAnswer& answer);
  // The session has an unanswered recall of this inode.
  bool recalled(SessionId session, InodeId inode) const { return oldest_pending(session, inode) != 0; }
  // The same, but only for recalls of the whole lease (kContent, kExclusive).
  bool asked_for_all(SessionId session, InodeId inode) const;
  // A session has the exclusive lease, or may write dirty pages before it answers a recall.
  bool may_be_written(InodeId inode) const;
  // The number of unanswered recalls of this change.
  size_t pending(ChangeId change) const;
  // No other change of this inode is under way, so that the exclusive lease can be granted.
  bool no_others(ChangeId change, InodeId inode) const;
  // Grants a lease on an inode in the state right after the change, to the session that makes the change. Call it
  // before end_change(). Duration 0 if another session is changing the inode or may have changed it since this change
  // began, because it is unknown which of the two is later. (Of two changes by one session, the one with the higher
  // Attributes::change is later.) Exclusive leases, recalls, limits and `may_hold` apply as in share(). If the change
  // did not touch the inode, this equals share() with a mark from the beginning of the change, so the session's own
  // changes cause a refusal, too.
  Lease share_changed(ChangeId change, InodeId inode, bool may_hold);
  // Pending recalls of the change must still be answered.
  void end_change(ChangeId change);

  // ---- exclusive
  // Grants the exclusive lease, which replaces the session's shared one. Call it before end_change(), when the change's
  // recalls are answered. Duration 0 if the session has an unanswered recall of the inode. Unless it has the lease
  // already, also if another session has a lease, no_others() is false, it is withheld(), or has `session_max` of them.
  Lease make_exclusive(ChangeId change, SessionId session, InodeId inode);
  // Grants the exclusive lease of an inode that was just created, or read with a shared lease. Unless the session has
  // it already, duration 0 if another session has a lease, any session (even this one) is changing the inode, or this
  // session is withheld() or has `session_max` exclusive leases. Does not check for unanswered recalls. `used`: the
  // session has created the inode in a journal, and already relies on the lease, so it is not withheld.
  Lease make_exclusive_new(SessionId session, InodeId inode, bool used = false);
  // The session gets no further exclusive leases while the result exists. So a write-back of all its changes can end
  // although its programs keep writing. The result may outlive the table. A lapsed session is withheld(), too.
  using Withholding = std::shared_ptr<const SessionId>;
  [[nodiscard]] Withholding withhold(SessionId session);
  bool withheld(SessionId session) const;
  // Returns the session's exclusive lease with a new number. Duration 0: it has none, or has an unanswered recall of
  // the inode, of any kind.
  Lease exclusive_of(SessionId session, InodeId inode);
  // The recall (kReader) that makes the exclusive holder commit what it has written, so that `reader` can see it. The
  // answer lowers the lease to a shared one. None if no other session has the exclusive lease, or if reader_pending().
  std::optional<Asked> recall_for_reader(InodeId inode, SessionId reader);
  // The exclusive holder has an unanswered kReader or kExclusive recall of the inode. Changes send their own recalls,
  // so there can be several.
  bool reader_pending(InodeId inode) const;
  // Recalls the session's whole lease, independently of any change. None if it has no lease, or if asked_for_all().
  std::optional<Asked> take_back(SessionId session, InodeId inode);
  // Likewise, for a lease that only the session knows of.
  std::optional<Asked> take_back_ignored(SessionId session, InodeId inode);
  // Lowers the session's exclusive lease to a shared one, or removes it. False if it has none.
  bool lower(SessionId session, InodeId inode, bool keep_shared);

  // ---- sessions
  // Adds the leases that a session reports after a change of leaders. kConflict: a lease conflicts with another
  // session's, its inode is being changed, or the session already has 2 * `session_max` leases (`leases_max` is not
  // checked). End the session then; it keeps the leases before the conflicting one until it has ended.
  Result<void> reclaim(SessionId session, const std::vector<HeldLease>& leases);
  // The recall that informs the session that its locks on the inode were removed. It counts for recalled().
  Asked locks_broken(SessionId session, InodeId inode);
  // Removes shared leases that the session returns, but no exclusive ones. Send the session the current mark(), so
  // that it ignores earlier grants for these inodes that arrive late.
  void give_back(SessionId session, const std::vector<InodeId>& inodes);
  // Removes the session's leases; its pending recalls count as answered. Returns the changes for which they were the
  // last ones missing. Changes that the session began stay until end_change().
  std::vector<ChangeId> end_session(SessionId session);
  // Pending recalls of the session with numbers above `after`, in ascending order, at most `count`.
  std::vector<Recall> pending_of(SessionId session, uint64_t after, size_t count = SIZE_MAX) const;
  // Asks the session with the most shared leases to return an eighth, if it has over 15/16 of `session_max` or the
  // total is over 15/16 of `leases_max`. Skips sessions that have not answered such a request, so the next call may ask
  // the next largest. Call this regularly.
  std::optional<Asked> greediest();

  // ---- lapses (docs/decisions/066-lapses.md)
  // From now on, the session trusts no lease. So the recalls of its shared leases are deferred, at most one per inode,
  // and no change waits for them. This includes the pending ones, except those of the inodes in `writing`. The session
  // gets no new lease, and each shared lease that it reports counts as changed.
  struct Lapsed {
    std::vector<uint64_t> deferred;  // the numbers of the recalls that are no longer pending
    std::vector<ChangeId> complete;  // the changes for which these were the last ones missing
  };
  Lapsed lapse(SessionId session, const std::set<InodeId>& writing);
  bool has_lapsed(SessionId session) const;
  // The inode of a pending recall that lapse() would not defer, or 0.
  InodeId awaited_from(SessionId session) const;
  // Makes deferred recalls pending, until `count` of them are. Returns the new ones.
  std::vector<Asked> ask_deferred(SessionId session, size_t count);
  // The deferred recalls that have no answer, whether pending or not.
  size_t deferred_of(SessionId session) const;
  // Ends the lapse. deferred_of() must be 0.
  void resume(SessionId session);

  // ---- diagnosis and metrics
  struct Holder {
    SessionId session;
    bool exclusive = false;
    bool recalled = false;  // has an unanswered recall

    bool operator==(const Holder&) const = default;
  };
  std::vector<Holder> holders(InodeId inode) const;  // ordered by session
  // The number of the session's oldest unanswered recall of this inode, or 0.
  uint64_t oldest_pending(SessionId session, InodeId inode) const;
  struct Changing {
    SessionId by;
    Touched touched;
    size_t pending = 0;  // unanswered recalls of the whole change

    bool operator==(const Changing&) const = default;
  };
  std::vector<Changing> changing(InodeId inode) const;  // in the order in which they began
  size_t shared_count() const { return shared_count_; }
  size_t exclusive_count() const { return exclusive_.size(); }
  size_t shared_of(SessionId session) const;
  size_t exclusive_of(SessionId session) const;
  std::vector<InodeId> inodes_of(SessionId session) const;  // shared and exclusively
  size_t pending_of(SessionId session) const;

 private:
  template <class Key, class Value>
  using FlatMap = boost::unordered_flat_map<Key, Value, std::hash<Key>>;
  struct Pending {
    Recall recall;
    ChangeId change = 0;  // 0 if it belongs to no change
    bool was_deferred = false;
  };
  struct Session {
    SessionId id;
    uint32_t number = 0;  // index in sessions_, also used in lists_
    boost::unordered_flat_set<InodeId, std::hash<InodeId>> shared;
    std::set<InodeId> exclusive;
    std::map<uint64_t, Pending> pending;
    bool asked_to_give = false;
    bool lapsed = false;
    DeferredRecalls deferred;

    bool unused() const { return shared.empty() && exclusive.empty() && pending.empty() && !lapsed; }
  };
  struct Change {
    SessionId by;
    std::vector<Touched> touched;
    uint64_t began = 0;
    size_t pending = 0;
    // Recalls sent so far: the session, and twice the index in `touched`, plus 1 if the lease was exclusive.
    std::set<std::pair<SessionId, size_t>> told;
  };
  // The sessions that share an inode: the number of a session, or of a list in lists_.
  struct Sharers {
    uint32_t number = 0;
    bool is_list = false;
  };

  Session& session_of(SessionId session);
  Session* find_session(SessionId session) const;
  void drop_if_unused(Session& session);
  std::vector<SessionId> sharers_of(InodeId inode) const;
  bool others_share(SessionId session, InodeId inode) const;
  void add_shared(Session& session, InodeId inode);
  void remove_shared(Session& session, InodeId inode);
  Lease give_shared(SessionId session, InodeId inode);
  Lease give_exclusive(Session& session, InodeId inode);
  void touch(InodeId inode, SessionId by) { recent_.add(inode, by, ++sequence_); }
  Lease lease(bool given, bool exclusive = false);
  void end_exclusive(Session& session, InodeId inode);
  Recall& add_pending(Session& session, ChangeId change, RecallKind kind, InodeId inode);
  void ask_sharer(Change& change, ChangeId id, size_t index, SessionId holder, std::vector<Asked>& out);
  void ask_exclusive_holder(Change& change, ChangeId id, size_t index, SessionId holder, std::vector<Asked>& out);
  ChangeId one_less_pending(ChangeId change);
  void defer(Session& session, InodeId inode, RecallKind kind, bool owner_changes = false);
  static bool is_awaited(const Session& session, const Pending& pending);

  LeaseTableOptions options_;
  Added added_;
  uint64_t term_ = 0;
  uint64_t sequence_ = 0;
  uint64_t last_change_ = 0;
  size_t shared_count_ = 0;
  RecentChanges recent_;
  FlatMap<InodeId, Sharers> shared_;
  std::vector<std::vector<uint32_t>> lists_;
  std::vector<uint32_t> free_lists_;
  FlatMap<InodeId, SessionId> exclusive_;
  FlatMap<SessionId, uint32_t> numbers_;
  std::vector<std::unique_ptr<Session>> sessions_;  // by number; null if free
  std::vector<uint32_t> free_numbers_;
  std::map<ChangeId, Change> changes_;
  FlatMap<InodeId, std::vector<ChangeId>> changing_;
  std::map<SessionId, std::weak_ptr<const SessionId>> withheld_;
};

}  // namespace cairn
