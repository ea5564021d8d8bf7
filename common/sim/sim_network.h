// SimNetwork: byte streams between simulated nodes that behave like TCP: ordered, with delays and limited buffers,
// broken by crashes, partitions and resets. Internal to the simulator; programs use it as a Transport.
//
// A node's kernel accepts connections and data, acknowledges and resets even while its process is paused. Arriving data
// is therefore an event without a node, which then wakes the program with one of the program's own events.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/runtime/dialer.h"
#include "common/runtime/future.h"
#include "common/sim/sim_names.h"
#include "common/sim/sim_world.h"

namespace cairn {

class SimNetwork {
 public:
  SimNetwork(Simulator& simulator, std::unique_ptr<Random> random);
  ~SimNetwork();

  std::unique_ptr<Transport> make_transport(SimNode& node);
  SimNames& names() { return names_; }

  void block(SimNode& from, SimNode& to);
  void unblock(SimNode& from, SimNode& to);
  void unblock_all();
  void reset_connections(SimNode& a, SimNode& b);
  // The process ends. With `power`, the whole machine fails.
  void crash(SimNode& node, bool power);
  // Call when the node's program has been destroyed: the next one remembers no addresses.
  void forget_names(SimNode& node);
  // The machine has power again, and answers data for its old connections with a reset.
  void back_again(SimNode& node);

 private:
  class ByteQueue;
  struct Segment {
    enum class Kind { kData, kEnd, kReset };
    Kind kind;
    std::vector<std::byte> data;
    uint64_t number = 0;  // counts the sender's segments
  };
  struct End;
  struct Connection;
  struct Dial;
  struct Listening;
  using ConnectionPtr = std::shared_ptr<Connection>;  // shared by both streams and by pending events
  class SimStream;
  class SimListener;
  class SimTransport;

  Duration latency(const SimNode& from, const SimNode& to);
  bool blocked(const SimNode& from, const SimNode& to) const;
  void later(Duration delay, const char* label, uint64_t detail, std::move_only_function<void()> fn);

  void transmit(const ConnectionPtr& connection, int from_side, Segment segment);
  void arrive(const ConnectionPtr& connection, int to_side, Segment segment);
  void close_end(const ConnectionPtr& connection, int side);
  void break_end(Connection& connection, int side, std::string why);
  void answer_with_reset(const ConnectionPtr& connection, int from_side);
  void cut_short(Connection& connection, int from_side);
  void consumed(const ConnectionPtr& connection, int side, size_t bytes);
  void give_up_later(const ConnectionPtr& connection, uint64_t block_number, SimNode& from, SimNode& to);
  std::vector<ConnectionPtr> connections_between(const SimNode* a, const SimNode* b);

  Task<Result<size_t>> receive(ConnectionPtr connection, int side, std::span<std::byte> out);
  Task<Result<void>> send(ConnectionPtr connection, int side, std::span<const std::span<const std::byte>> pieces);
  Task<Result<std::unique_ptr<Stream>>> connect(SimNode* node, Address address, std::string host, TimePoint deadline);
  Dialer& dialer_of(SimNode& node);
  Task<Result<std::unique_ptr<Stream>>> accept(std::shared_ptr<Listening> listening);
  Result<std::unique_ptr<Listener>> listen(SimNode& node, const Address& address);
  void knock(std::shared_ptr<Dial> dial);
  void stop_listening(const std::shared_ptr<Listening>& listening);

  Simulator& simulator_;
  std::unique_ptr<Random> random_;
  SimNames names_;
  std::map<uint64_t, Dialer> dialers_;  // of the running processes, by node index
  uint64_t blocks_ = 0;
  // The number of each block() in effect, by node indexes: from, to.
  std::map<std::pair<uint64_t, uint64_t>, uint64_t> blocked_;
  std::map<uint64_t, std::weak_ptr<Connection>> connections_;
  uint64_t next_connection_ = 1;
  std::map<std::string, std::shared_ptr<Listening>> listening_;  // by "node port" or "node path"
  uint16_t next_port_ = 40000;
};

}  // namespace cairn
