// ServerAgent connects this chunkserver to its masters. It registers with the leader, and sends heartbeats with free
// space and bad chunks. It passes the leader's answers (cluster, term, log time, keys) to ChunkAccess; a new term is
// made durable first.
//
// Each master has its own task, so a master that does not answer delays no other. Without a leader, the agent asks all
// masters every tenth of a second, so that a new leader knows its chunkservers almost immediately. It learns the
// addresses of masters that are not configured from the others. With TLS, it remembers them for its next start.
//
// Event-loop thread only. The constructor's arguments must outlive it. Await stop() before destroying it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "chunkserver/agent/chunks_proof.h"
#include "chunkserver/agent/disk_facts.h"
#include "chunkserver/agent/server_state.h"
#include "chunkserver/agent/state_keeper.h"
#include "chunkserver/replication/chunk_access.h"
#include "chunkserver/store/chunk_store.h"
#include "common/activity/load.h"
#include "common/proto/messages.h"
#include "common/rpc/rpc.h"
#include "common/runtime/blocking_pool.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"

namespace cairn {

inline constexpr Duration kHeartbeatDefault = std::chrono::seconds(1);
inline constexpr Duration kHeartbeatMin = std::chrono::milliseconds(50);
inline constexpr Duration kHeartbeatMax = std::chrono::seconds(60);
inline constexpr Duration kMasterCallDeadline = std::chrono::seconds(3);
// Pauses before a master that does not lead is asked again: while another one leads, while none leads, and after
// kLongNoLeader without one.
inline constexpr Duration kRegisterPause = std::chrono::seconds(1);
inline constexpr Duration kRegisterPauseNoLeader = std::chrono::milliseconds(100);
inline constexpr Duration kRegisterPauseLongNoLeader = std::chrono::milliseconds(500);
inline constexpr Duration kLongNoLeader = std::chrono::seconds(60);
// If the answer to a heartbeat is this late, the master may no longer lead.
inline constexpr Duration kHeartbeatGrace = std::chrono::milliseconds(250);
// Short, because the configured masters may be removed soon after others have been added.
inline constexpr Duration kLearnMastersEvery = std::chrono::seconds(2);
// After this long without a leader, writers may have continued without the server.
inline constexpr Duration kCaughtUpFor = std::chrono::seconds(5);
inline constexpr size_t kMastersKnownMax = 32;     // a group has at most five
inline constexpr size_t kListPageChunks = 4096;
inline constexpr size_t kBadChunksPerHeartbeat = 4096;
// More bad chunks at once mean a lost disk. The leader then compares all chunks, and finds them missing.
inline constexpr size_t kBadChunksMax = 65536;
// How often the log time is saved: with each heartbeat, it would cost a sync per second. Terms are saved immediately.
inline constexpr Duration kKeepLogTimeEvery = std::chrono::seconds(10);

struct ServerAgentOptions {
  std::vector<Address> masters;
  std::string address;               // address of this chunkserver for others
  std::string domain;                // failure domain
  std::string program;               // "cairn-chunkserver 0.8.0"
  std::vector<std::string> folders;  // data directories, each with a STATE file
  std::vector<std::string> labels;   // labels that files can prefer
  // Current limit for copies between chunkservers. May be empty.
  std::function<uint64_t()> copy_bytes_per_second;
  std::function<bool()> has_clients;
  // Describes the disk below a directory; blocking. May be empty.
  std::function<DiskFacts(const std::string& folder)> disk_facts;
  uint64_t disk_shared_by = 1;  // as in ChunkServerSettings
};

class ServerAgent {
 public:
  struct Events {
    std::function<void(ClusterId)> joined;           // called once, when the server joins a cluster
    std::function<void(const Error&)> cannot_serve;  // it must stop: see ChunkServerSettings::on_fatal
    // Gets the complete list of names, whenever it has changed. May be empty.
    std::function<void(std::vector<RevokedName>)> revoked;
    std::function<void(bool)> clients;  // after each heartbeat: HeartbeatReply::has_clients. May be empty
  };
  // `state`: as saved at this start, which it already counts.
  ServerAgent(World& world, ServerAgentOptions options, ServerState state, ChunkStore& store, ChunkAccess& access,
              Events events);

  void start();
  // Sends a heartbeat that contains this chunk immediately.
  void report_bad(ChunkId chunk);
  // Sends a heartbeat immediately.
  void report_now();
  // Makes the term durable, for ChunkAccess::set_keeper().
  Task<Result<void>> keep_term(uint64_t term);
  // Number of masters that know this start of the server.
  size_t reported_to() const;
  // Whether a leader has heard of every disk and chunk that this process has lost.
  bool has_reported_losses();
  // Whether a leader has reported that this server has caught up, and the server has not been cut off since.
  Result<void> check_caught_up() const;
  // Closes the connections, and saves the latest log time.
  Task<void> stop();
  // Call this when nothing uses the store any more, before it closes.
  void leave_proof() { proof_.leave(); }

 private:
  struct Master {
    Master(World& world, const Address& address, RpcClientOptions rpc) : client(world, address, rpc) {}
    RpcClient client;
    bool known = false;    // registered, as far as we know
    uint64_t losses = 0;   // ChunksProof::losses() at the registration
    Duration heartbeat{};  // the interval, set at the registration
    TimePoint next_heartbeat{};
    TimePoint next_learning{};  // when to ask for the other masters
    ErrorCode last_error{};     // so that each failure is logged once
  };

  Master& master_at(const Address& address);
  Task<void> serve(Master& master);
  // Waits until a master that does not lead or cannot be reached should be asked again. Returns false when stopping.
  Task<bool> pause();
  void heard_leader(Master& master);
  void disconnected(Master& master);
  Task<void> learn_masters(Master& master);
  Task<Result<void>> register_with(Master& master);
  // Lists all chunks, so that a store with several directories learns where each one is.
  Task<void> find_places();
  // Sends heartbeats until the master needs a new registration.
  Task<Result<void>> beat(Master& master);
  Task<Result<bool>> beat_once(Master& master);
  Task<Result<void>> learn(uint64_t term, uint64_t log_time_ms, std::vector<CapabilityKey> keys);
  void learn_revoked(uint64_t revocations, std::vector<RevokedName> revoked);
  Task<Result<void>> join(ClusterId cluster);
  Task<Result<void>> keep(MastersState masters);
  // Updates facts_ regularly.
  Task<void> learn_facts();
  SpaceReport space();
  RpcClient::CallOptions call_options() const;
  bool is_in_wrong_cluster() const;
  void note_failure(Master& master, const Error& error);

  World& world_;
  ServerAgentOptions options_;
  ServerState kept_;
  TimePoint kept_at_{};
  ChunkStore& store_;
  ChunkAccess& access_;
  Events events_;
  uint64_t revocations_ = 0;  // the latest list that was received
  bool ever_accepted_ = false;  // a leader has seen the chunks of this process, and not refused them
  bool places_known_ = false;   // all chunks were listed, or are being listed
  ChunksProof proof_;
  StateKeeper keeper_;
  std::unique_ptr<BlockingPool> facts_pool_;
  std::map<std::string, DiskFacts> facts_;  // by directory
  std::map<std::string, LoadRate> rates_;   // by directory
  RpcClientOptions rpc_;
  std::vector<std::unique_ptr<Master>> masters_;
  std::set<ChunkId> bad_;    // not reported yet
  TimePoint heard_at_{};     // last answer of a leader
  TimePoint caught_up_until_{};  // each heartbeat extends it
  TimePoint heard_until_{};  // deadline for the leader's next answer
  Mutex learning_;           // processes the answers of several masters one at a time
  Condition kick_;           // something to report immediately, or stopping
  TaskGroup tasks_;
};

}  // namespace cairn
