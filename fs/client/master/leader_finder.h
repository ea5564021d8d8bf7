// LeaderFinder finds the master that leads, and keeps the connections to all masters.
//
// It begins with the given addresses, assumes that the first one leads, and learns the members of the group from the
// masters' answers. So one valid address is enough. When the leader disconnects, refuses a request or keeps one
// waiting, it asks all masters who leads (master_status, which every master answers), and follows the leader with the
// highest term. Requests that still wait for the previous leader fail with kUnavailable, and can be repeated. So a
// master that hangs costs its clients an election, not a whole deadline.
//
// Event-loop thread only. The World must outlive it. Await stop() before destroying it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/proto/methods.h"
#include "common/rpc/leader_hint.h"
#include "common/rpc/rpc.h"
#include "common/rpc/rpc_typed.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/data/temporary_errors.h"

namespace cairn {

// Deadline of one attempt, which is then repeated.
inline constexpr Duration kMasterAttempt = std::chrono::seconds(5);
// After this time without an answer, the other masters are asked who leads.
inline constexpr Duration kLeaderDoubt = std::chrono::milliseconds(500);
// At the start, the other masters are also asked after this time: the first one may be down, or lead an abandoned
// group.
inline constexpr Duration kHeadStart = std::chrono::milliseconds(50);
// How often the leader is asked whether it still leads. A leader with thousands of mounts asks for longer pauses. Idle
// mounts then send no pings either, and notice a silent leader with their next renewal.
inline constexpr Duration kLeaderProbe = std::chrono::seconds(1);
// Pause between two rounds of asking all masters while no leader is known. It doubles up to the maximum, because
// thousands of clients lose their leader at the same moment, and the masters are busy with the election.
inline constexpr Duration kSeekPause = std::chrono::milliseconds(100);
inline constexpr Duration kSeekPauseMax = std::chrono::milliseconds(160);
inline constexpr Duration kSeekPauseLongMax = std::chrono::seconds(1);  // maximum after some seconds
// While all masters refuse this client: it needs a new certificate.
inline constexpr Duration kSeekPauseRefused = std::chrono::seconds(2);
// Masters that knew this client and refuse it now may be getting new certificates, one after the other. For this time,
// a refusal counts as kUnavailable.
inline constexpr Duration kRefusalGrace = std::chrono::seconds(5);
// A group has at most five masters. The others are former members, of a group whose masters were all replaced over
// time.
inline constexpr size_t kMastersKnownMax = 32;

class LeaderFinder {
 public:
  LeaderFinder(World& world, const std::vector<Address>& masters, std::string program);

  void start();
  // Requests in flight fail with kCancelled.
  Task<void> stop();

  // Waits until a leader is known. At the deadline, fails with kUnavailable and the addresses. If every master refuses
  // this client, this and the functions below fail immediately with the masters' error (kUnauthorized, kWrongCluster).
  Task<Result<void>> wait_found(TimePoint deadline);
  // Makes one attempt at the leader. Waits for one until `deadline`, then fails with kUnavailable and the addresses. If
  // the attempt fails with is_masters_trouble(), this returns only when the next attempt makes sense.
  // `attempt`: no value if the leader keeps the request until it has something to report. A long wait then does not
  // cast doubt on the leader.
  template <class Request>
  Task<Result<typename Method<Request>::Reply>> ask_once(Request request, TimePoint deadline,
                                                         std::optional<Duration> attempt = kMasterAttempt);

  // `deadline`, or a later one while the first lookup of a master's name is under way or has just ended. All deadlines
  // of this class are extended like this.
  TimePoint extended(TimePoint deadline) const;

  // Limits each wait for a leader, including those under way. No value: only their deadlines count.
  void limit_waits(std::optional<Duration> wait_max);
  // The end of that limit for a wait that begins now; kNever: there is none.
  TimePoint wait_limit() const;

  // For how long this client has asked in vain whether a master leads; zero if the leader answers.
  Duration silence() const { return silent_since_ ? world_.clock().now() - *silent_since_ : Duration::zero(); }
  // The first master's error, if all of them refuse this client.
  std::optional<Error> refused_by_all() const;

  // `callback` runs whenever a leader has been found, also if it is the previous one.
  void on_found(std::function<void()> callback) { found_ = std::move(callback); }
  // `callback` runs just before each request is sent to the leader.
  void before_sending(std::function<void()> callback) { before_sending_ = std::move(callback); }
  void set_cluster(ClusterId cluster);
  // The highest known term of a leader.
  uint64_t term() const { return term_; }
  // Null while no leader is known.
  const Address* leader() const { return leader_ ? &leader_->client.address() : nullptr; }
  // The members of the group. Instead all known masters, if the leader has not named the members yet, or names itself
  // with another address than the one used here.
  std::vector<Address> addresses() const;

 private:
  struct Master {
    Master(World& world, const Address& address, RpcClientOptions options) : client(world, address, options) {}
    RpcClient client;
    bool asking = false;           // a master_status request is in flight
    std::optional<Error> refusal;  // it refuses this client, or is not a master
    std::string trouble;           // why its last master_status failed, for error messages
    uint64_t silent_term = 0;      // as the leader of this term it refused or did not answer; others may not know yet
  };
  // A request that waits for its answer.
  class Waiting {
   public:
    explicit Waiting(LeaderFinder& finder)
        : finder_(finder), place_(finder.waiting_.insert(finder.waiting_.end(), finder.world_.clock().now())) {}
    ~Waiting() { finder_.waiting_.erase(place_); }
    Waiting(const Waiting&) = delete;
    Waiting& operator=(const Waiting&) = delete;

   private:
    LeaderFinder& finder_;
    std::list<TimePoint>::iterator place_;
  };

  Master& master_at(const Address& address);
  Task<Result<Master*>> wait_leader(TimePoint deadline);
  // Corrects the error of an attempt: some refusals are temporary, and the address may be a chunkserver's.
  Error judged(Master& master, Error error);
  // An error if the address belongs to a chunkserver.
  static std::optional<Error> not_a_master(const Master& master);
  Task<void> failed(Master& master, Error error, TimePoint began, uint64_t moves, TimePoint deadline);
  void follow(Master& refused, const std::optional<LeaderHint>& hint);
  void lost(Master& master);  // no effect unless it is the leader
  void doubt();
  void lead(Master& master, uint64_t term);
  void heard(Master& master, const MasterStatusReply& status);
  Task<void> seek();
  // Returns early when a leader has been found.
  Task<void> pause_seeking(Duration pause);
  Task<void> ask_status(Master& master);
  Task<void> watch();

  World& world_;
  RpcClientOptions options_;
  std::vector<std::unique_ptr<Master>> masters_;
  std::vector<Address> members_;  // for addresses()
  Master* leader_ = nullptr;
  Master* last_leader_ = nullptr;
  uint64_t term_ = 0;
  uint64_t moves_ = 0;     // number of leaders found
  TimePoint let_in_at_{};  // when a master last accepted this client
  std::optional<TimePoint> silent_since_;
  bool seeking_ = false;
  std::optional<Duration> wait_max_;
  TimePoint next_doubt_{};
  TimePoint next_probe_{};
  Duration probe_pause_ = kLeaderProbe;
  std::list<TimePoint> waiting_;  // start times, the oldest first
  std::function<void()> found_;
  std::function<void()> before_sending_;
  Condition changed_;
  TaskGroup tasks_;
};

template <class Request>
Task<Result<typename Method<Request>::Reply>> LeaderFinder::ask_once(Request request, TimePoint deadline,
                                                                     std::optional<Duration> attempt) {
  Master* master = leader_;
  if (!master) {
    Result<Master*> awaited = co_await wait_leader(deadline);
    if (!awaited) co_return awaited.error();
    master = *awaited;
  }
  deadline = extended(deadline);
  uint64_t moves = moves_;
  TimePoint began = world_.clock().now();
  Error error(ErrorCode::kUnavailable);
  {
    std::optional<Waiting> waiting;
    if (attempt) waiting.emplace(*this);
    RpcClient::CallOptions options{.deadline = attempt ? std::min(deadline, began + *attempt) : deadline,
                                   .pings = attempt || probe_pause_ == kLeaderProbe};
    if (before_sending_) before_sending_();
    auto answer = co_await typed_call(master->client, std::move(request), options);
    if (answer) {
      let_in_at_ = world_.clock().now();
      silent_since_.reset();
      co_return std::move(answer->reply);
    }
    error = judged(*master, answer.error());
  }
  bool waited_only = !attempt && error.code == ErrorCode::kTimeout;
  if (is_masters_trouble(error.code) && !waited_only) co_await failed(*master, error, began, moves, deadline);
  co_return error;
}

}  // namespace cairn
