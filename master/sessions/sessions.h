// Sessions: opens, renews (many in one log entry) and closes sessions. Advances log time with ticks, which end
// expired sessions. Lapses decides about the sessions of silent mounts.
//
// Loop thread only. Lives for one term.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/proto/messages.h"
#include "common/rpc/rpc.h"
#include "common/runtime/future.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "master/activity/activity_board.h"
#include "master/core/core.h"
#include "master/leases/directory_offers.h"
#include "master/leases/lease_table.h"
#include "master/leases/open_files.h"
#include "master/leases/unheld_files.h"
#include "master/nearness/nearness.h"
#include "master/sessions/footprints.h"
#include "master/sessions/lapses.h"
#include "master/sessions/lock_requests.h"
#include "master/sessions/name_turns.h"
#include "master/sessions/recalls.h"
#include "master/sessions/restart_reports.h"
#include "master/sessions/unreported.h"
#include "master/sessions/writers.h"

namespace cairn {

class Sessions {
 public:
  // What is known of sessions apart from the log.
  struct Kept {
    // `grace`: as for Lapses.
    Kept(MasterCore& core, LeaseTableOptions limits, Duration grace, FootprintOptions footprint_options);

   private:
    // Freeing millions of entries on the loop would delay the election that ends the term.
    struct LargeTables {
      explicit LargeTables(LeaseTableOptions limits) : leases(limits) {}
      LeaseTable leases;
      OpenFiles open_files;
    };
    struct FreeOnPool {
      BlockingPool* pool;
      void operator()(LargeTables* tables) const;
    };
    const std::unique_ptr<LargeTables, FreeOnPool> large_;

   public:
    LeaseTable& leases;
    OpenFiles& open_files;
    UnheldFiles unheld;
    Nearness nearness;
    DirectoryOffers offers;
    NameTurns turns;
    Recalls recalls;
    Footprints footprints;
    Lapses lapses;
    Unreported unreported;
    LockRequests locks;
    Writers writers;
  };
  Sessions(MasterCore& core, Kept& kept);

  // Call this once, when the term begins.
  void start(std::function<void(std::string)> record_event);

  Task<Result<OpenSessionReply>> open(OpenSessionRequest request, std::shared_ptr<const RpcConnection> connection);
  Task<Result<RenewSessionReply>> renew(RenewSessionRequest request);
  Task<Result<EmptyReply>> close(CloseSessionRequest request);
  // Call this first for each request. A client uses one connection at a time. What arrives over an earlier one was
  // delayed, and the client has repeated it or given up since. It could undo later requests: a late close would close a
  // file that has been opened again. Returns kUnavailable in this case.
  Result<void> arrived(SessionId session, const RpcConnection& connection);
  // The client that uses a session, according to its newest connection. Until it has one, according to the log.
  struct Owner {
    uint64_t connection = 0;  // RpcConnection::id()
    std::string certificate, peer;
    PeerRole role = PeerRole::kClient;
  };
  const std::unordered_map<SessionId, Owner>& owners() const { return owners_; }
  // The session was used with a certificate of another name. Needed because session numbers are easy to guess.
  bool is_anothers(SessionId session, const RpcConnection& connection) const;
  // Ends the sessions that were used with a certificate of this name. Returns their number.
  Task<uint32_t> end_all_of(std::string certificate);
  // kSessionEnded if there is no such session; kUnavailable (retry) until that is confirmed.
  Result<void> check(SessionId session) const;
  // The session has a mountpoint, so it can answer recalls.
  bool may_hold(SessionId session) const;
  // These ask Unreported.
  const Unreported& unreported() const { return kept_.unreported; }
  bool all_reclaimed() const { return kept_.unreported.empty(); }
  Task<Result<void>> wait_reclaimed(TimePoint deadline) { return kept_.unreported.wait_empty(deadline); }
  // Waits for the session's own report, and for those that matter for this use of the inode. Then calls check().
  Task<Result<void>> wait_known(SessionId session, InodeId inode, InodeUse use, TimePoint deadline);
  bool has_said(SessionId session) const { return !kept_.unreported.contains(session); }
  Task<Result<void>> wait_said(SessionId session, TimePoint deadline) {
    return kept_.unreported.wait_for(session, deadline);
  }

  // ---- journals (docs/decisions/009-journals.md)
  // The session has requested inode numbers. So it may hold directories exclusively, and report its changes there
  // later.
  bool keeps_journal(SessionId session) const;
  // Whether it may get more directories exclusively. Not while it does not know as which user it acts
  // (has_other_name()).
  bool may_have_directories(SessionId session) const { return keeps_journal(session) && !unaware_.contains(session); }
  // The session now acts as another user. It learns this with its next renewal.
  void has_other_name(SessionId session) { unaware_.insert(session); }
  void knows_its_name(SessionId session) { unaware_.erase(session); }

  // Called when this process did not run for a while: timeouts for others must begin again.
  void on_stalled(std::function<void()> callback) { stalled_ = std::move(callback); }

  const RestartReports& restarts() const { return restarts_; }
  std::string domain_of(SessionId session) const { return kept_.nearness.domain_of(session); }
  ActivityBoard& activity() { return activity_; }

  uint64_t now_ms() const;

 private:
  Task<void> confirm_ended(SessionId session) const;
  Task<void> run();
  Task<Result<void>> count_created(SessionId session, std::vector<uint64_t> unanswered);
  Task<Result<void>> log_renewal(SessionId session);
  Task<void> renew_batches();
  bool waits_for_log(SessionId session) const;
  Task<Result<void>> end(SessionId session);
  Task<void> fence(SessionId session);
  void forget(SessionId session, bool by_itself);
  void has_claimed(SessionId session);
  void continue_page_writes();
  Task<void> log_owner(SessionId session);
  Task<void> watch_drains();
  uint32_t grant_time(SessionId session);

  MasterCore& core_;
  Kept& kept_;
  std::set<SessionId> unaware_;  // has_other_name()
  std::set<InodeId> writing_;  // HeldLease::writing; until all holders of the inode are known
  struct Renewal {
    SessionId session;
    Promise<void> promise;
  };
  std::vector<Renewal> renewals_;
  bool renewing_ = false;
  std::multimap<SessionId, TimePoint> unlogged_;  // the renewals that wait for the log, and since when
  std::unordered_map<SessionId, Owner> owners_;
  RestartReports restarts_;
  ActivityBoard activity_;
  std::function<void()> stalled_;
  mutable std::set<SessionId> confirming_;
  mutable std::set<SessionId> confirmed_ended_;  // ids are never reused, so this stays true
  mutable TaskGroup tasks_;
};

}  // namespace cairn
