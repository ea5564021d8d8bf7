// MasterLink manages this client's session with the masters. It opens and renews the session with the current leader
// (LeaderFinder), repeats requests that get no answer, and numbers each change in the session, so that it is applied
// only once.
//
// Data under leases may be used while the session is valid: from the sending of the last successful renewal for the
// session's time, less a margin for clocks that drift apart. After that the session is suspended until a renewal has
// succeeded and all missed recalls are known (before_resuming()).
//
// Event-loop thread only. Calls end by their deadlines (Patience): with the answer, with the master's error, or with an
// error for which is_masters_trouble() is true if no master answered in time. A change may then still have been made.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include <boost/intrusive/list.hpp>

#include "common/base/metrics.h"
#include "common/namespace/actor.h"
#include "common/proto/methods.h"
#include "common/runtime/sync.h"
#include "fs/client/author.h"
#include "fs/client/data/chunk_master.h"
#include "fs/client/file_system.h"
#include "fs/client/master/leader_finder.h"
#include "fs/client/master/master_clock.h"
#include "fs/client/state/state_memory.h"

namespace cairn {

// The error of an operation whose session has ended.
inline Error session_ended(ErrorCode code) {
  return {code, "the session with the master has ended"};
}

// Whether a change that has failed with this code may have been made nevertheless.
inline bool outcome_unknown(ErrorCode code) {
  return code == ErrorCode::kIo || is_masters_trouble(code);
}

// Changes that this mount has made and not reported to the masters yet (Journal).
class OwnChanges {
 public:
  virtual ~OwnChanges() = default;
  // Whether there are changes of this inode (0: of any).
  virtual bool untold(InodeId inode) const = 0;
  // Waits until they have been reported. kSessionEnded: they were lost.
  virtual Task<Result<void>> wait_told(InodeId inode, Deadline deadline) = 0;
};

// The inode that a request is about; 0: several. No value: none.
template <class Request>
std::optional<InodeId> inode_asked_about(const Request& request) {
  if constexpr (requires { request.inode; }) {
    return request.inode;
  } else if constexpr (requires { request.parent; }) {
    return request.parent;
  } else if constexpr (requires { request.directory; }) {
    return request.directory;
  } else if constexpr (requires { request.inodes; }) {
    return InodeId{};
  } else {
    return std::nullopt;
  }
}

// What a change is for, so that the mount's next process can complete it (KeptChange).
struct ChangeTag {
  RequestId request = 0;
  uint32_t journal_entries = 0;
  uint64_t sequence = 0;  // not 0: it is sent under this number, that of one of MasterLink::unanswered()
  SessionId only_in;      // not 0: it fails with kIo in any other session
  Author by = {};         // it is not sent if its author is fenced
};

class MasterLink final : public ChunkMaster {
 public:
  MasterLink(World& world, ClientOptions options);

  // `changes` are reported before any request or change about the same inodes is sent.
  void set_own_changes(OwnChanges* changes) { own_changes_ = changes; }
  // `source` is asked when a change begins, while its request is still unanswered.
  void set_origins(std::function<Origin(const MetaOp&, RequestId)> source) { origins_ = std::move(source); }
  Origin origin_of(const MetaOp& op, RequestId request) const { return origins_ ? origins_(op, request) : Origin(); }
  void set_fences(std::function<Result<void>(Author)> check) { check_fence_ = std::move(check); }
  // Whether this mount may send a journal: the masters accept it, and the mount wants it.
  bool takes_journals() const { return keeps_journal() && takes_journals_; }
  bool has_local_names() const { return options_.names_local; }
  void end_local_names() { options_.names_local = false; }
  // Whether actor() tells what the masters permit. False if the client's exports map its users in different ways.
  bool knows_actor() const { return takes_journals_; }
  // Whether any chunk of the cluster has a cold goal or is coded, as of the last renewal.
  bool has_cold_data() const { return has_cold_data_; }
  // How the masters map this mount's users; null: they do not.
  const Actor* actor() const { return actor_ ? &*actor_ : nullptr; }

  // As of the start of the session.
  const TreeRules& first_rules() const { return first_rules_; }

  // Call before open_session(). Masters of other clusters are then refused with kWrongCluster.
  void set_cluster(ClusterId cluster) { masters_.set_cluster(cluster); }
  // If no master responds within connect_timeout, fails with kUnavailable and the addresses. With mount_anyway it
  // succeeds instead: session() is 0, and calls wait as if a session had ended.
  Task<Result<void>> open_session();

  // ---- waiting for servers
  Patience& patience() override { return patience_; }
  const Patience& patience() const { return patience_; }
  // For an operation that begins now. See Patience::deadline().
  Deadline request_deadline(RequestId request = 0) const { return patience_.deadline(request); }
  // See FileSystem for these.
  void soften();
  bool masters_are_away() const;
  bool is_cut_off() const { return masters_are_away() && suspended(); }
  Task<void> wait_while_cut_off(Deadline deadline);

  // ---- the session of the mount's previous process
  // Everything in it is committed before a request is sent.
  StateMemory& memory() { return *options_.memory; }
  bool has_previous_session() const { return bool{session_record_}; }
  // Instead of open_session(). The session is suspended until its first renewal.
  void resume_session();
  // Changes of the previous process whose outcome is still unknown.
  std::vector<KeptChange> unanswered() const;
  void forget_unanswered() { inherited_.clear(); }
  void forget_unanswered_of_ended_sessions() { inherited_.erase(KeptChange::kOfEndedSession); }
  // Ends `session` if it is still the current one, and begins to open a new one.
  Task<void> give_up_session(SessionId session);

  // For reads and other requests that may be executed twice. Fills in the session's id.
  template <class Request>
  Task<Result<typename Method<Request>::Reply>> ask(Request request) {
    return ask_until(std::move(request), request_deadline());
  }
  // `only`: if set, the request is sent only in this session; kIo if it was replaced.
  template <class Request>
  Task<Result<typename Method<Request>::Reply>> ask_until(Request request, Deadline deadline, SessionId only = {});

  // Makes one attempt at a request about the current session, which means nothing in another one. Also fails with
  // kSessionEnded if it was answered, but the session has been replaced meanwhile. `patiently`: the master keeps the
  // request until it has something to report.
  template <class Request>
  Task<Result<typename Method<Request>::Reply>> ask_session(Request request, TimePoint deadline,
                                                            bool patiently = false);

  // Makes a change that means the same in any session: if the session has ended, it is made in the next one. An answer
  // that arrives after the session was replaced contains no lease. Repeats it if a quota may allow it soon
  // (QuotaRetry). `by`: see ChangeTag.
  Task<Result<MutationReply>> mutate(MetaOp op, RequestId request = 0, Author by = {});
  // Makes a change in the current session. kSessionEnded: the session has ended, and the change was not made. After
  // other errors, see outcome_unknown().
  Task<Result<MutationReply>> mutate_until(MetaOp op, Deadline deadline, ChangeTag tag = {});
  // Makes a change that is only valid in `session`. kIo if that was replaced.
  Task<Result<MutationReply>> mutate_in(SessionId session, MetaOp op);

  // ---- see FileSystem::abandon(). A change for such a request fails with kInterrupted, unless it was sent before.
  bool any_abandoned() const { return patience_.any_abandoned(); }
  bool is_abandoned(RequestId request) const { return patience_.is_abandoned(request); }

  // ---- ChunkMaster
  Task<Result<OpenChunkReply>> replica_failed(ReplicaFailedRequest request) override;
  Task<Result<ChunkGrant>> renew_grant(RenewGrantRequest request) override;
  Task<Result<EmptyReply>> report_bad_replica(ReportBadReplicaRequest request, TimePoint deadline) override;
  Task<bool> has_lost(InodeId inode, uint64_t index, ChunkId chunk) override;

  // ---- validity of the session, and of data under leases
  bool suspended() const { return valid_left() <= Duration::zero(); }
  Duration valid_left() const;
  // Waits until the session is valid, and renews it if necessary. kIo at the deadline, or if every master refuses this
  // client.
  Task<Result<void>> wait_valid(Deadline deadline);
  // `callback` runs after a suspension, when a renewal has succeeded. It must fetch all recalls that were missed.
  // False: it could not, and the session stays suspended.
  void before_resuming(std::function<Task<bool>()> callback) { before_resuming_ = std::move(callback); }
  // `callback` runs when a renewal grants no time. Then all earlier time is over, and the masters wait for the answers
  // to recalls: the session has lapsed, or is about to end.
  void on_time_withheld(std::function<void()> callback) { time_withheld_ = std::move(callback); }

  SessionId session() const { return session_; }
  ClusterId cluster() const { return cluster_; }
  // The time of the quickest recent lookups and similar requests; zero before the first one, and over Unix sockets.
  Duration round_trip() const { return round_trip_; }
  uint64_t term() const { return term_; }
  // The current time for files, later than any change that this mount has made or seen (MasterClock).
  FileTime now() { return clock_.now(world_.clock().now()); }
  // `source` returns all inodes that are open here, for the report to a new leader.
  void set_open_inodes(std::function<std::vector<InodeId>()> source) { open_inodes_ = std::move(source); }
  // `source` returns all leases, for the report to a new leader. `told` gets the leader's term when it has received all
  // of them.
  void set_leases(std::function<std::vector<HeldLease>()> source, std::function<void(uint64_t)> told) {
    leases_ = std::move(source);
    leases_told_ = std::move(told);
  }
  // `source` is asked once per renewal (RenewSessionRequest::writes_back).
  void set_writes_back(std::function<bool()> source) { writes_back_ = std::move(source); }
  // `source` tells when the oldest unfinished read of a file began; kNever: there is none.
  void set_oldest_read(std::function<TimePoint(InodeId)> source) { oldest_read_ = std::move(source); }
  void set_snapshot_reads(std::function<std::vector<SnapshotRead>()> source) { snapshot_reads_ = std::move(source); }
  // The next renewal does not wait for its period.
  void renew_soon();
  // `callback` runs when the masters have ended the session, and everything under it is lost. A new session is open by
  // then, but no request uses it until the callback has completed.
  void on_session_lost(std::function<Task<void>()> callback) { session_lost_ = std::move(callback); }
  std::vector<Address> masters() const { return masters_.addresses(); }
  // See FileSystem.
  void set_activity(const std::weak_ptr<ActivitySource>& source) { activity_ = source; }
  Task<bool> report_activity(Activity activity);

  // ---- rate limits
  // As of the last renewal.
  bool has_rate_limits() const { return has_rate_limits_; }
  void set_rate_listener(const std::weak_ptr<RateListener>& listener);
  // Null while no limits exist.
  std::shared_ptr<RateListener> rate_listener() const { return has_rate_limits_ ? rate_listener_.lock() : nullptr; }
  void release_limited_calls();
  Task<Result<RatesReply>> rates_of(std::vector<InodeId> inodes);

  // While this is set, a request ends with its first failure, and waits only briefly for a leader or a session. That
  // includes the requests under way.
  void set_closing(bool closing);
  // Ends the session (waiting until `deadline` at most), and stops.
  Task<void> close(TimePoint deadline);

 private:
  // A change that waits for its answer. The state memory has the change as long as this object exists.
  struct SentChange : boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
    KeptChange kept;
    Record record;
  };

  void restore();
  void keep_session();
  // Gives the change its number, and fills `sent`.
  void number(MutateRequest& request, const ChangeTag& tag, SentChange& sent);
  void end_numbers();
  void start_renewing();
  void note_round_trip(Duration took);
  void hear_of_rates(bool exist);
  void hear_who(bool takes_journals, const ActsAs& acts_as);
  Task<Result<void>> try_open_session(TimePoint deadline);
  Task<void> renew_forever();
  Task<void> renew_once();
  Task<Result<RenewSessionReply>> renew(RenewSessionRequest request);
  Task<void> renewed(TimePoint asked, uint32_t duration_ms);
  bool keeps_journal() const { return options_.names_local && !options_.mountpoint.empty(); }
  Task<void> replace_session();
  // Waits while a session that has ended is being replaced. kUnavailable at the deadline; other errors: see
  // `shut_out_`.
  Task<Result<void>> wait_replaced(Deadline deadline);
  // Whether to send a truncation again that the masters have refused since `refused_at`, because it blocks a recall.
  bool outwaits_read(InodeId file, TimePoint refused_at) const;
  // Call after a failed attempt. False: give up.
  Task<bool> may_retry(Error error, Deadline deadline, SessionId used);
  template <class Reply>
  void saw_changes(const Reply& reply);

  World& world_;
  ClientOptions options_;
  Patience patience_;
  LeaderFinder masters_;
  MasterClock clock_;
  SessionId session_;
  ClusterId cluster_;
  uint64_t term_ = 0;  // of the leader that knows all leases and open files
  Duration session_time_{};
  Duration round_trip_{};
  TimePoint valid_until_{};
  bool closing_ = false;
  OwnChanges* own_changes_ = nullptr;
  bool takes_journals_ = false;
  bool has_cold_data_ = false;
  bool has_rate_limits_ = false;
  std::optional<Actor> actor_;
  TreeRules first_rules_;
  uint64_t next_sequence_ = 1;
  std::set<uint64_t> in_flight_;
  std::set<uint64_t> creating_;  // those of them that create an open file
  Record session_record_;
  boost::intrusive::list<SentChange, boost::intrusive::constant_time_size<false>> sent_;
  std::multimap<uint64_t, StateMemory::Found<KeptChange>> inherited_;  // by sequence
  bool leases_unconfirmed_ = false;  // reported or inherited, and leases_told_ has not been called since
  const TimePoint started_;
  bool replacing_ = false;
  // Set while `replacing_` if the masters refuse a new session, because of its certificate or the exports.
  std::optional<Error> shut_out_;
  Condition replaced_;
  bool renew_now_ = false;  // do not wait for the next period: a new leader must learn what is held here
  Condition renewal_;
  Condition valid_;  // notified after each attempt to renew or replace the session
  bool wanted_valid_ = false;
  Counter& requests_;  // except those that only concern the session, such as renewals and waiting for recalls
  std::function<std::vector<InodeId>()> open_inodes_;
  std::function<std::vector<HeldLease>()> leases_;
  std::function<void(uint64_t)> leases_told_;
  std::function<bool()> writes_back_;
  std::function<TimePoint(InodeId)> oldest_read_;
  std::function<Origin(const MetaOp&, RequestId)> origins_;
  std::function<Result<void>(Author)> check_fence_;
  std::function<std::vector<SnapshotRead>()> snapshot_reads_;
  std::function<Task<bool>()> before_resuming_;
  std::function<void()> time_withheld_;
  std::function<Task<void>()> session_lost_;
  std::weak_ptr<ActivitySource> activity_;
  std::weak_ptr<RateListener> rate_listener_;
  TaskGroup tasks_;
};

template <class Reply>
void MasterLink::saw_changes(const Reply& reply) {
  TimePoint now = world_.clock().now();
  if constexpr (requires { reply.attributes.ctime; }) clock_.saw_change(now, reply.attributes.ctime);
  if constexpr (requires { reply.parent.ctime; }) clock_.saw_change(now, reply.parent.ctime);
}

template <class Request>
Task<Result<typename Method<Request>::Reply>> MasterLink::ask_until(Request request, Deadline deadline,
                                                                    SessionId only) {
  std::optional<InodeId> about = inode_asked_about(request);
  if (about && own_changes_ && own_changes_->untold(*about)) {
    Result<void> told = co_await own_changes_->wait_told(*about, deadline);
    // If they were lost with the session, the masters' state is the right answer.
    if (!told && !told.failed_with(ErrorCode::kSessionEnded)) co_return told.error();
  }
  for (;;) {
    Result<void> replaced = co_await wait_replaced(deadline);
    if (!replaced) co_return replaced.error();
    if (only && only != session_) co_return session_ended(ErrorCode::kIo);
    if constexpr (requires { request.session; }) request.session = session_;
    SessionId used = session_;
    requests_.add();
    const TimePoint asked = world_.clock().now();
    auto reply = co_await masters_.ask_once(request, patience_.for_attempt(deadline));
    if (reply) saw_changes(*reply);
    if (reply && about && !std::is_same_v<Request, ReadDirectoryRequest>) note_round_trip(world_.clock().now() - asked);
    // An answer to the previous session may contain leases, which have ended with it.
    if (reply && used == session_ && !replacing_) co_return reply;
    Error error = reply ? Error(ErrorCode::kSessionEnded) : reply.error();
    bool again = co_await may_retry(error, deadline, used);
    if (!again) co_return shut_out_.value_or(error);
  }
}

template <class Request>
Task<Result<typename Method<Request>::Reply>> MasterLink::ask_session(Request request, TimePoint deadline,
                                                                      bool patiently) {
  SessionId used = session_;
  Result<void> replaced = co_await wait_replaced(deadline);
  if (!replaced) co_return replaced.error();
  if (used != session_) co_return Error(ErrorCode::kSessionEnded);
  request.session = used;
  const std::optional<Duration> attempt = patiently ? std::nullopt : std::optional(kMasterAttempt);
  auto reply = co_await masters_.ask_once(std::move(request), deadline, attempt);
  if (reply && used == session_ && !replacing_) co_return reply;
  Error error = reply ? Error(ErrorCode::kSessionEnded) : reply.error();
  (void)co_await may_retry(error, deadline, used);
  co_return error;
}

}  // namespace cairn
