#include "common/sim/sim_network.h"

#include <algorithm>
#include <cstring>
#include <deque>
#include <optional>

#include "common/base/check.h"
#include "common/runtime/gather_cursor.h"
#include "common/runtime/scoped_timer.h"
#include "common/runtime/sync.h"

namespace cairn {

namespace {

using Pieces = std::span<const std::span<const std::byte>>;
using StreamPtr = std::unique_ptr<Stream>;

// How much a kernel buffers in one direction: data that was sent, but not yet read by the other program.
constexpr size_t kSegmentBytesMax = 64 * 1024;
constexpr size_t kBacklogMax = 128;
// On the same machine.
constexpr Duration kLoopbackMin = std::chrono::microseconds(5);
constexpr Duration kLoopbackMax = std::chrono::microseconds(30);
// As in tcp_transport.cc: the user timeout, and keepalive on idle connections.
constexpr Duration kGiveUpMin = std::chrono::seconds(15);
constexpr Duration kGiveUpMax = std::chrono::seconds(19);
constexpr Duration kResendMax = std::chrono::milliseconds(300);
constexpr Duration kKnockAgain = std::chrono::seconds(1);

// Queues a segment. Returns how long it takes until it has passed the link.
Duration pass_link(SimLink& link, uint64_t bytes, TimePoint now) {
  link.carried_bytes += bytes;
  if (link.bytes_per_second == 0) return Duration::zero();
  link.busy_until = std::max(link.busy_until, now) + Duration(bytes * 1'000'000'000 / link.bytes_per_second);
  return link.busy_until - now;
}

bool is_on_own_node(const Address& address) {
  const std::string& host = address.host_or_path;
  return address.kind == Address::Kind::kUnix || host == "127.0.0.1" || host == "localhost" || host == "::1";
}

}  // namespace

// Data that has arrived, but was not read yet.
class SimNetwork::ByteQueue {
 public:
  size_t size() const { return bytes_.size() - head_; }
  bool empty() const { return size() == 0; }
  void append(std::span<const std::byte> bytes) {
    if (head_ > bytes_.size() / 2) {
      bytes_.erase(0, head_);
      head_ = 0;
    }
    bytes_.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  }
  size_t take(std::span<std::byte> out) {
    size_t here = std::min(out.size(), size());
    if (here > 0) std::memcpy(out.data(), bytes_.data() + head_, here);
    head_ += here;
    return here;
  }
  void clear() {
    bytes_.clear();
    head_ = 0;
  }

 private:
  std::string bytes_;  // when insert() enlarges a vector, libstdc++ 16 moves one byte at a time
  size_t head_ = 0;
};

struct SimNetwork::End {
  explicit End(SimNode& owner) : node(&owner), reader(owner.executor()), writer(owner.executor()) {}

  SimNode* node;
  bool open = true;       // the process has not closed it
  bool vanished = false;  // its machine lost power, so nothing answers
  std::optional<Error> broken;

  ByteQueue received;
  bool end_received = false;
  size_t unread_by_peer = 0;           // bytes sent from here that the other program has not read
  uint64_t sent = 0;                   // segments sent from here
  uint64_t arrived = 0;                // segments from here that arrived
  std::optional<uint64_t> lost_after;  // segments from here with a higher number never arrive
  TimePoint last_arrival{};            // of data sent from here; later data must not arrive earlier
  std::deque<Segment> stalled;         // sent from here, held up by a partition
  Condition reader;
  Condition writer;
};

struct SimNetwork::Connection {
  Connection(SimNode& client, SimNode& server) : ends{End(client), End(server)} {}

  uint64_t id = 0;
  End ends[2];  // 0: the side that connected; 1: the side that accepted
  std::string names[2];

  bool dead() const { return !ends[0].open && !ends[1].open; }
};

// A connect() in progress, shared by the waiting coroutine and the network's events.
struct SimNetwork::Dial {
  Dial(SimNode& node_in, std::string key_in, SimNode& target_in)
      : node(node_in), life(node_in.life_), target(target_in), key(std::move(key_in)), done(node_in.executor()) {}
  SimNode& node;
  uint64_t life;
  SimNode& target;
  std::string key;
  std::string name;
  bool given_up = false;
  Promise<ConnectionPtr> done;

  bool waiting() const { return !given_up && !done.is_set() && node.running_ && node.life_ == life; }
};

struct SimNetwork::Listening {
  explicit Listening(SimNode& owner) : node(&owner), acceptor(owner.executor()) {}

  SimNode* node;
  std::string key;
  Address address;
  bool closed = false;
  std::deque<ConnectionPtr> queue;  // waiting for accept()
  Condition acceptor;
};

class SimNetwork::SimStream final : public Stream {
 public:
  SimStream(SimNetwork& network, ConnectionPtr connection, int side)
      : network_(network), connection_(std::move(connection)), side_(side) {}
  ~SimStream() override { close(); }

  Task<Result<size_t>> read_some(std::span<std::byte> out) override {
    return network_.receive(connection_, side_, out);
  }
  Task<Result<void>> write(Pieces pieces) override { return network_.send(connection_, side_, pieces); }
  void close() override { network_.close_end(connection_, side_); }
  std::string peer() const override { return connection_->names[1 - side_]; }

 private:
  SimNetwork& network_;
  ConnectionPtr connection_;
  int side_;
};

class SimNetwork::SimListener final : public Listener {
 public:
  SimListener(SimNetwork& network, std::shared_ptr<Listening> listening)
      : network_(network), listening_(std::move(listening)) {}
  ~SimListener() override { close(); }
  Task<Result<StreamPtr>> accept() override { return network_.accept(listening_); }
  void close() override { network_.stop_listening(listening_); }
  Address address() const override { return listening_->address; }

 private:
  SimNetwork& network_;
  std::shared_ptr<Listening> listening_;
};

class SimNetwork::SimTransport final : public Transport {
 public:
  SimTransport(SimNetwork& network, SimNode& node) : network_(network), node_(node) {}
  Task<Result<void>> look_up(Address address, TimePoint deadline) override {
    if (is_on_own_node(address)) return Transport::look_up(std::move(address), deadline);
    return network_.dialer_of(node_).look_up(std::move(address), deadline);
  }
  Task<Result<StreamPtr>> connect(Address address, TimePoint deadline) override {
    if (is_on_own_node(address)) return network_.connect(&node_, std::move(address), node_.name(), deadline);
    return network_.dialer_of(node_).connect(std::move(address), deadline);
  }
  Result<std::unique_ptr<Listener>> listen(const Address& address) override { return network_.listen(node_, address); }

 private:
  SimNetwork& network_;
  SimNode& node_;
};

SimNetwork::SimNetwork(Simulator& simulator, std::unique_ptr<Random> random)
    : simulator_(simulator), random_(std::move(random)), names_(simulator) {}
SimNetwork::~SimNetwork() = default;

std::unique_ptr<Transport> SimNetwork::make_transport(SimNode& node) {
  return std::make_unique<SimTransport>(*this, node);
}

// ---- Time and partitions

Duration SimNetwork::latency(const SimNode& from, const SimNode& to) {
  if (&from == &to) return Simulator::draw(*random_, kLoopbackMin, kLoopbackMax);
  const SimOptions& options = simulator_.options();
  Duration drawn = Simulator::draw(*random_, options.latency_min, options.latency_max);
  return options.delays_some && random_->chance(1, 64) ? drawn * 10 : drawn;
}

bool SimNetwork::blocked(const SimNode& from, const SimNode& to) const {
  return blocked_.contains({from.index_, to.index_});
}

void SimNetwork::later(Duration delay, const char* label, uint64_t detail, std::move_only_function<void()> fn) {
  simulator_.schedule(simulator_.now_ + delay,
                      Simulator::Event{nullptr, Simulator::EventKind::kNetwork, label, detail, std::move(fn)});
}

std::vector<SimNetwork::ConnectionPtr> SimNetwork::connections_between(const SimNode* a, const SimNode* b) {
  std::vector<ConnectionPtr> found;
  for (auto entry = connections_.begin(); entry != connections_.end();) {
    ConnectionPtr connection = entry->second.lock();
    if (!connection || connection->dead()) {
      entry = connections_.erase(entry);
      continue;
    }
    ++entry;
    const SimNode* x = connection->ends[0].node;
    const SimNode* y = connection->ends[1].node;
    if ((x == a && (!b || y == b)) || (y == a && (!b || x == b))) found.push_back(std::move(connection));
  }
  return found;
}

void SimNetwork::block(SimNode& from, SimNode& to) {
  if (blocked(from, to)) return;
  uint64_t number = ++blocks_;
  blocked_[{from.index_, to.index_}] = number;
  for (const ConnectionPtr& connection : connections_between(&from, &to))
    give_up_later(connection, number, from, to);
}

void SimNetwork::give_up_later(const ConnectionPtr& connection, uint64_t block_number, SimNode& from, SimNode& to) {
  Duration patience = Simulator::draw(*random_, kGiveUpMin, kGiveUpMax);
  later(patience, "give up", connection->id, [this, connection, block_number, &from, &to] {
    auto current = blocked_.find({from.index_, to.index_});
    if (current == blocked_.end() || current->second != block_number) return;
    for (int side : {0, 1})
      break_end(*connection, side, "timed out");
  });
}

void SimNetwork::unblock(SimNode& from, SimNode& to) {
  if (blocked_.erase({from.index_, to.index_}) == 0) return;
  for (const ConnectionPtr& connection : connections_between(&from, &to)) {
    for (int side : {0, 1}) {
      End& end = connection->ends[side];
      if (end.node != &from || end.stalled.empty()) continue;
      // The kernel sends the data again when its timer expires.
      Duration wait = Simulator::draw(*random_, Duration::zero(), kResendMax);
      later(wait, "resend", connection->id, [this, connection, side] {
        std::deque<Segment> stalled = std::exchange(connection->ends[side].stalled, {});
        for (Segment& segment : stalled)
          arrive(connection, 1 - side, std::move(segment));
      });
    }
  }
}

void SimNetwork::unblock_all() {
  while (!blocked_.empty()) {
    auto [from, to] = blocked_.begin()->first;
    unblock(*simulator_.nodes_[from - 1], *simulator_.nodes_[to - 1]);
  }
}

void SimNetwork::reset_connections(SimNode& a, SimNode& b) {
  for (const ConnectionPtr& connection : connections_between(&a, &b)) {
    for (int side : {0, 1})
      break_end(*connection, side, "connection reset");
  }
}

// ---- Bytes

void SimNetwork::transmit(const ConnectionPtr& connection, int from_side, Segment segment) {
  End& from = connection->ends[from_side];
  End& to = connection->ends[1 - from_side];
  segment.number = ++from.sent;
  Duration takes = latency(*from.node, *to.node);
  uint64_t rate = simulator_.options().bytes_per_second;
  if (rate > 0) takes += Duration(static_cast<int64_t>(segment.data.size() * 1'000'000'000 / rate));
  if (from.node != to.node) {
    takes += std::max(pass_link(from.node->uplink(), segment.data.size(), simulator_.now_),
                      pass_link(to.node->downlink(), segment.data.size(), simulator_.now_));
  }
  TimePoint arrival = std::max(simulator_.now_ + takes, from.last_arrival);
  from.last_arrival = arrival;
  size_t size = segment.data.size();
  later(arrival - simulator_.now_, "arrive", size,
        [this, connection, from_side, segment = std::move(segment)]() mutable {
          arrive(connection, 1 - from_side, std::move(segment));
        });
}

void SimNetwork::arrive(const ConnectionPtr& connection, int to_side, Segment segment) {
  End& from = connection->ends[1 - to_side];
  End& to = connection->ends[to_side];
  bool data_lost = from.lost_after && segment.number > *from.lost_after;
  if (data_lost && segment.kind != Segment::Kind::kReset) return;
  if (!from.stalled.empty() || blocked(*from.node, *to.node)) {
    from.stalled.push_back(std::move(segment));
    return;
  }
  ++from.arrived;
  if (segment.kind == Segment::Kind::kReset) {
    break_end(*connection, to_side, "the other side reset the connection");
    return;
  }
  if (!to.open) {
    // The connection no longer exists here. A machine without power does not even answer with a reset.
    if (!to.vanished || to.node->powered_) answer_with_reset(connection, to_side);
    return;
  }
  if (to.broken) return;
  to.received.append(segment.data);
  if (segment.kind == Segment::Kind::kEnd) to.end_received = true;
  to.reader.notify_all();
}

void SimNetwork::answer_with_reset(const ConnectionPtr& connection, int from_side) {
  if (!connection->ends[1 - from_side].open) return;
  transmit(connection, from_side, Segment{Segment::Kind::kReset, {}});
}

void SimNetwork::break_end(Connection& connection, int side, std::string why) {
  End& end = connection.ends[side];
  if (!end.open || end.broken) return;
  end.broken = Error(ErrorCode::kUnavailable, connection.names[1 - side] + ": " + why);
  end.reader.notify_all();
  end.writer.notify_all();
}

void SimNetwork::close_end(const ConnectionPtr& connection, int side) {
  End& end = connection->ends[side];
  if (!end.open) return;
  end.open = false;
  bool was_broken = end.broken.has_value();
  end.broken = Error(ErrorCode::kCancelled, "the connection was closed on this side");
  end.reader.notify_all();
  end.writer.notify_all();
  if (was_broken) return;
  // As in a real kernel, closing a connection with unread data resets it.
  Segment::Kind kind = end.received.empty() ? Segment::Kind::kEnd : Segment::Kind::kReset;
  end.received.clear();
  transmit(connection, side, Segment{kind, {}});
}

void SimNetwork::consumed(const ConnectionPtr& connection, int side, size_t bytes) {
  SimNode& reader = *connection->ends[side].node;
  SimNode& writer = *connection->ends[1 - side].node;
  // The window opens when the acknowledgement arrives. Unlike data, acknowledgements pass through partitions.
  later(latency(reader, writer), "window", bytes, [connection, side, bytes] {
    End& sender = connection->ends[1 - side];
    sender.unread_by_peer -= bytes;
    sender.writer.notify_all();
  });
}

Task<Result<size_t>> SimNetwork::receive(ConnectionPtr connection, int side, std::span<std::byte> out) {
  CHECK(!out.empty());
  End& end = connection->ends[side];
  while (true) {
    if (!end.open) co_return *end.broken;
    if (!end.received.empty()) {
      size_t got = end.received.take(out);
      consumed(connection, side, got);
      (void)end.node->survives();
      co_return got;
    }
    if (end.broken) co_return *end.broken;
    if (end.end_received) co_return Error(ErrorCode::kUnavailable, "the other side closed the connection");
    CHECK(end.reader.waiting() == 0);  // one read at a time
    co_await end.reader.wait();
  }
}

Task<Result<void>> SimNetwork::send(ConnectionPtr connection, int side, Pieces pieces) {
  End& end = connection->ends[side];
  const uint64_t window = end.node->simulator().options().window_bytes;
  for (GatherCursor rest(pieces); !rest.done();) {
    if (end.broken) co_return *end.broken;
    if (end.unread_by_peer >= window) {
      CHECK(end.writer.waiting() == 0);  // one write at a time
      co_await end.writer.wait();
      continue;
    }
    if (!end.node->survives()) co_return Error(ErrorCode::kCancelled, "the process has died");
    // Streams do not preserve the boundaries of messages, so sometimes split the data at a random position.
    size_t most = std::min(window - end.unread_by_peer, kSegmentBytesMax);
    if (random_->chance(1, 16)) most = 1 + random_->below(most);
    Segment segment{Segment::Kind::kData, {}};
    while (!rest.done() && segment.data.size() < most) {
      auto part = rest.current().first(std::min(rest.current().size(), most - segment.data.size()));
      segment.data.insert(segment.data.end(), part.begin(), part.end());
      rest.advance(part.size());
    }
    end.unread_by_peer += segment.data.size();
    transmit(connection, side, std::move(segment));
    (void)end.node->survives();
  }
  co_return Result<void>();
}

// ---- Connecting

Result<std::unique_ptr<Listener>> SimNetwork::listen(SimNode& node, const Address& address) {
  auto listening = std::make_shared<Listening>(node);
  listening->address = address;
  if (address.kind == Address::Kind::kTcp && address.port == 0) listening->address.port = next_port_++;
  listening->key =
      node.name() + " " +
      (address.kind == Address::Kind::kUnix ? address.host_or_path : std::to_string(listening->address.port));
  if (!listening_.try_emplace(listening->key, listening).second) {
    return Error(ErrorCode::kBusy, to_string(address) + " is in use");
  }
  return std::make_unique<SimListener>(*this, std::move(listening));
}

void SimNetwork::stop_listening(const std::shared_ptr<Listening>& listening) {
  if (std::exchange(listening->closed, true)) return;
  listening_.erase(listening->key);
  for (const ConnectionPtr& connection : std::exchange(listening->queue, {}))
    close_end(connection, 1);
  listening->acceptor.notify_all();
}

Task<Result<StreamPtr>> SimNetwork::accept(std::shared_ptr<Listening> listening) {
  while (true) {
    if (listening->closed) co_return Error(ErrorCode::kCancelled, "no longer listening");
    if (!listening->queue.empty()) {
      ConnectionPtr connection = std::move(listening->queue.front());
      listening->queue.pop_front();
      co_return std::make_unique<SimStream>(*this, std::move(connection), 1);
    }
    CHECK(listening->acceptor.waiting() == 0);  // one accept() at a time
    co_await listening->acceptor.wait();
  }
}

Dialer& SimNetwork::dialer_of(SimNode& node) {
  Dialer::Network network{
      .look_up = [this, &node](const std::string& name,
                               Dialer::Answer answer) { names_.look_up(node, name, std::move(answer)); },
      .dial = [this, &node](
                  Address named, std::string host,
                  TimePoint deadline) { return connect(&node, std::move(named), std::move(host), deadline); }};
  return dialers_.try_emplace(node.index_, node.executor(), node.clock(), std::move(network)).first->second;
}

// `host`: the name of the node that has the address.
Task<Result<StreamPtr>> SimNetwork::connect(SimNode* node, Address address, std::string host, TimePoint deadline) {
  std::string name = to_string(address);
  Clock& clock = node->clock();
  if (deadline <= clock.now()) co_return Error(ErrorCode::kTimeout, "connecting to " + name);
  SimNode* target = simulator_.find_node(host);
  if (!target) co_return Error(ErrorCode::kUnavailable, name + ": no such host");
  std::string door = address.kind == Address::Kind::kUnix ? address.host_or_path : std::to_string(address.port);

  auto dial = std::make_shared<Dial>(*node, target->name() + " " + door, *target);
  dial->name = name;
  struct GiveUp {
    Dial& dial;
    ~GiveUp() { dial.given_up = true; }
  };
  GiveUp give_up{*dial};
  ScopedTimer timer(clock, deadline,
                    [dial = dial.get()] { dial->done.set(Error(ErrorCode::kTimeout, "connecting to " + dial->name)); });
  later(latency(*node, *target), "knock", 0, [this, dial] { knock(dial); });
  Result<ConnectionPtr> connected = co_await dial->done.future();
  if (!connected) co_return connected.error();
  co_return std::make_unique<SimStream>(*this, std::move(*connected), 0);
}

void SimNetwork::knock(std::shared_ptr<Dial> dial) {
  if (!dial->waiting()) return;
  SimNode& target = dial->target;
  auto found = listening_.find(dial->key);
  bool full = found != listening_.end() && found->second->queue.size() >= kBacklogMax;
  const uint64_t caller = target.firewall_.contains(dial->node.index_) ? dial->node.index_ : 0;
  const Firewall rule = &target == &dial->node ? Firewall::kOpen : target.firewall_.at(caller);
  if (full || rule == Firewall::kDrops || !target.powered_ || blocked(dial->node, target) ||
      blocked(target, dial->node)) {
    later(kKnockAgain, "knock", 1, [this, dial] { knock(dial); });
    return;
  }
  Duration back = latency(target, dial->node);
  if (found == listening_.end() || rule == Firewall::kRejects) {
    later(back, "refuse", 0, [dial] {
      dial->done.set(Error(ErrorCode::kUnavailable, "connecting to " + dial->name + ": connection refused"));
    });
    return;
  }
  auto connection = std::make_shared<Connection>(dial->node, target);
  connection->id = next_connection_++;
  connections_.emplace(connection->id, connection);
  connection->names[0] = names_.peer_name(dial->node.name(), connection->id);
  connection->names[1] = dial->name;
  // Data that the server sends immediately must not arrive before the connection is established.
  connection->ends[1].last_arrival = simulator_.now_ + back;
  found->second->queue.push_back(connection);
  found->second->acceptor.notify_all();
  later(back, "connected", connection->id, [this, dial, connection] {
    if (dial->waiting()) {
      dial->done.set(connection);
      return;
    }
    connection->ends[0].open = false;  // connect() has given up
    answer_with_reset(connection, 0);
  });
}

// ---- Crashes

void SimNetwork::cut_short(Connection& connection, int from_side) {
  End& end = connection.ends[from_side];
  end.lost_after = end.arrived + random_->below(end.sent - end.arrived + 1);
  while (!end.stalled.empty() && end.stalled.back().number > *end.lost_after)
    end.stalled.pop_back();
}

void SimNetwork::crash(SimNode& node, bool power) {
  for (auto entry = listening_.begin(); entry != listening_.end();) {
    std::shared_ptr<Listening> listening = entry->second;
    ++entry;
    if (listening->node != &node) continue;
    listening_.erase(listening->key);
    listening->closed = true;
    listening->queue.clear();
  }
  for (const ConnectionPtr& connection : connections_between(&node, nullptr)) {
    for (int side : {0, 1}) {
      End& end = connection->ends[side];
      if (end.node != &node || !end.open) continue;
      bool was_broken = end.broken.has_value();
      bool unread = !end.received.empty();
      end.open = false;
      end.broken = Error(ErrorCode::kCancelled, "crashed");
      end.received.clear();
      if (power) {
        end.vanished = true;
        cut_short(*connection, side);
        later(Simulator::draw(*random_, kGiveUpMin, kGiveUpMax), "give up", connection->id,
              [this, connection, side] { break_end(*connection, 1 - side, "timed out"); });
      } else if (!was_broken && (unread || random_->chance(1, 2))) {
        cut_short(*connection, side);
        transmit(connection, side, Segment{Segment::Kind::kReset, {}});
      } else if (!was_broken) {
        transmit(connection, side, Segment{Segment::Kind::kEnd, {}});
      }
    }
  }
}

void SimNetwork::forget_names(SimNode& node) {
  dialers_.erase(node.index_);
}

void SimNetwork::back_again(SimNode& node) {
  for (const ConnectionPtr& connection : connections_between(&node, nullptr)) {
    for (int side : {0, 1}) {
      if (connection->ends[side].node != &node || !connection->ends[side].vanished) continue;
      // The other side's next probe or retransmission is answered with a reset.
      later(Simulator::draw(*random_, 1ms, 1s), "probe", connection->id,
            [this, connection, side] { answer_with_reset(connection, side); });
    }
  }
}

}  // namespace cairn
