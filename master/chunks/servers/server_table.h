// ServerTable: the chunkservers as this leader sees them, with their state, the free space that they report, and a
// connection to each.
//
// Event-loop thread only. The durable properties of a server (address, domain, boots) are in the state machine's
// records. Each new leader collects the rest again.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/proto/messages.h"
#include "common/rpc/rpc.h"
#include "common/runtime/clock.h"
#include "common/runtime/world.h"
#include "master/chunks/servers/server_connections.h"
#include "master/chunks/space/freed_space.h"
#include "master/chunks/space/shared_filesystems.h"
#include "master/namespace/records.h"
#include "master/nearness/nearness.h"
#include "master/placement/cluster_view.h"
#include "master/placement/server_lottery.h"

namespace cairn {

struct LiveServer {
  std::string address, domain, program;
  std::string host;  // empty: unknown
  std::vector<std::string> labels;
  std::vector<ServerId> formerly;  // previous owners of its data directories
  Domain place;
  uint64_t incarnation = 0;
  SpaceReport space;
  FreedSpace freed;
  std::optional<DiskWork> disk_work;
  TimePoint beat = TimePoint::min();   // when its last heartbeat arrived
  TimePoint heard{};                   // likewise, but not while it is unreachable: its silence counts from here
  std::optional<Error> unreachable;    // why calls to its address fail (ReachWatch)
  uint64_t promised_bytes = 0;         // granted since it last reported its free space
  uint32_t copies_running = 0;         // repairs that it is the source or target of
  uint64_t copying_bytes = 0;          // their size
  uint64_t copy_bytes_per_second = 0;  // for repairs, without delaying its clients; 0: unknown
  bool draining = false;
  TimePoint grants_until{};  // while draining: until then, mounts may use chunks that were granted before
  std::optional<uint8_t> level;  // RegisterServerRequest::level; no value: it has not registered with this leader
  TimePoint back_by{};     // its maintenance ends then
  TimePoint slow_until{};  // it has delayed clients
  TimePoint since{};       // when it registered with this leader
  TimePoint booted{};      // when it did so with a new boot id
  // When this leader last finished comparing its chunks for lack of a proof; kNever: it is doing so.
  TimePoint compared = TimePoint::min();
  bool ask_again = false;  // its chunks are compared again from its next heartbeat on
  bool proven = false;     // its chunks were compared with the records, perhaps by an earlier leader
  bool reported = false;   // likewise, and this leader has checked its newest chunks
  // `client` is from an earlier term, and may pass a firewall that stops new connections. ReachWatch clears this.
  bool only_old_connection = false;
  RpcClient* client = nullptr;  // never null in a ServerTable
};

// How long a server may be silent. A restarted process returns before `gone_after`, most rebooted machines before
// `dead_after`.
struct SilenceLimits {
  Duration silent_after{};  // after this, it is not used, and readers try others first
  Duration gone_after{};    // after this, its chunks are copied if a single other copy is left
  Duration dead_after{};    // after this, all its chunks are copied
};

class ServerTable {
 public:
  // Keeps the servers' places in `nearness` up to date.
  ServerTable(World& world, ServerConnections& connections, Nearness& nearness, SilenceLimits patience);

  // The server has registered. It is known from now on, and alive unless it is unreachable.
  void registered(const RegisterServerRequest& request);
  void note_heartbeat(LiveServer& server);
  // Its process runs. It may still be unreachable, and so count as down.
  bool sends_heartbeats(const LiveServer& server) const {
    return world_.clock().now() < server.beat + patience_.silent_after;
  }
  // The server's report, with only its share of filesystems that other servers use too.
  SpaceReport share_of(ServerId server, const SpaceReport& report);
  // Adds a server from the records when the term begins. It counts as down until it registers, and gets
  // its full time to do so.
  void expect(ServerId server, const ServerRecord& record);
  // Applies the settings in the server's record: draining and maintenance.
  void care_for(ServerId server, const ServerRecord& record, uint64_t log_time_ms);
  // ClusterRecord::labels. Files refer to them by number.
  void set_labels(std::vector<std::string> labels) { labels_ = std::move(labels); }
  // True if one of the servers has this label.
  bool knows_label(const std::string& label) const;
  // The server was removed: as if it had never been known.
  void forget(ServerId server);
  LiveServer* find(ServerId server);
  const LiveServer* find(ServerId server) const;
  bool alive(ServerId server) const;
  // Alive, and not unreachable. These differ only while this master is cut off.
  bool answers(ServerId server) const { return alive(server) && !find(server)->unreachable; }
  // It answers, also on new connections, and the records show what it has. Only such a server's copies count for a
  // promise: the status, a stop, or a removal.
  bool copies_count(ServerId server) const;
  // This master cannot call most servers. Mounts may still reach them, so heartbeats keep them alive meanwhile.
  bool cut_off() const { return cut_off_; }
  void set_cut_off(bool cut_off) { cut_off_ = cut_off; }
  // True if the server has been down for longer than a restart takes, or is unknown.
  bool gone(ServerId server) const;
  ServerHealth health(const LiveServer& server) const;
  bool in_maintenance(const LiveServer& server) const { return world_.clock().now() < server.back_by; }
  // Clients had to wait for this server. For a while, choose_servers() prefers others, and nothing waits for this one
  // if others suffice. Ignored if it has just started.
  void found_slow(ServerId server);
  bool slow(ServerId server) const;
  // Whether its last heartbeat shows a disk that finishes no work.
  bool hangs(ServerId id) const;
  // Whether its last heartbeat shows that requests wait for each other, and not for a slow disk.
  bool busy(ServerId server) const;
  // An order could not reach the server: it counts as down until its next heartbeat.
  void suspect(ServerId server);
  // A client has waited for the server in vain. It counts as down if its last heartbeat is at least `overdue` old.
  void suspect_if_overdue(ServerId server, Duration overdue);
  // No server could be heard for a while: each gets its full time again before it counts as dead.
  void excuse_silence();
  std::vector<ServerId> ids() const;  // ascending
  std::vector<ServerId> alive_ids() const;
  ClusterView view() const;
  // Whether a server that was chosen before is still alive, accepts chunks, and has this much free space.
  bool takes(ServerId server, uint64_t room_bytes) const;
  // choose_servers() among the known servers.
  Result<std::vector<ServerId>> choose(const ChooseRequest& request, uint64_t seed);
  size_t alive_count() const;
  // True if a live server is about to report more free space.
  bool expects_space() const;

 private:
  World& world_;
  ServerConnections& connections_;
  Nearness& nearness_;
  SilenceLimits patience_;
  bool cut_off_ = false;
  std::vector<std::string> labels_;
  std::map<ServerId, LiveServer> servers_;
  SharedFilesystems filesystems_;
  std::optional<ServerLottery> lottery_;  // if there are many servers; replaced every kLotteryFor
  TimePoint lottery_until_{};
};

}  // namespace cairn
