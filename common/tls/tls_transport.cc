#include "common/tls/tls_transport.h"

#include <algorithm>
#include <arpa/inet.h>
#include <deque>
#include <map>
#include <utility>

#include "common/base/log.h"
#include "common/runtime/listener_metrics.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "common/tls/certificate.h"
#include "common/tls/open_peers.h"
#include "common/tls/secure_stream.h"

namespace cairn {

namespace {

// Secured connections that are waiting for accept(). No handshake begins beyond that.
constexpr size_t kReadyMax = 64;
// The work of a listener in one turn of the loop, so that timers and other connections are served during a burst. A
// handshake takes about 1.5 ms of processor time.
constexpr size_t kHandshakesPerTurn = 8;
constexpr size_t kAcceptsPerTurn = 64;
// The queue for handshakes, as a multiple of TlsOptions::handshakes_max. By default, about a second of work.
constexpr size_t kQueuedPerHandshake = 4;
// Clients give up after 2 s, so a handshake that begins or continues later than this would probably be wasted.
constexpr Duration kStaleHandshake = std::chrono::seconds(1);

struct Shared {
  Executor& executor;
  Clock& clock;
  std::shared_ptr<Credentials> credentials;
  TlsOptions options;
  Metrics& metrics;
  std::shared_ptr<OpenPeers> peers = std::make_shared<OpenPeers>();
};

// ---- Listener

// A connection first waits in `queued`, which costs no cryptography. Handshakes run concurrently, so that one that
// hangs does not delay the others. Shared with the coroutines of accept(), which may outlive the listener.
struct Accepting {
  Accepting(const Shared& shared_in, std::unique_ptr<Listener> plain_in)
      : shared(shared_in),
        plain(std::move(plain_in)),
        handshakes(shared.metrics.counter("cairn_tls_handshakes_total", "Handshakes that this server has begun.")),
        dropped(dropped_connections(shared.metrics)),
        changed(shared.executor) {}
  struct Arrival {
    std::shared_ptr<Stream> stream;
    TimePoint stale_at;
  };
  void drop_oldest_queued() {
    queued.pop_front();
    dropped.add();
  }

  Shared shared;
  std::unique_ptr<Listener> plain;
  Counter& handshakes;
  Counter& dropped;
  std::deque<Arrival> queued;             // the oldest first
  std::map<uint64_t, Arrival> under_way;  // by number, so the oldest first
  std::deque<Result<std::unique_ptr<Stream>>> ready;
  uint64_t next_number = 1;
  Condition changed;
  bool closed = false;
};
using AcceptingPtr = std::shared_ptr<Accepting>;

Task<void> greet(AcceptingPtr accepting, std::shared_ptr<Stream> plain, uint64_t number) {
  const Shared& shared = accepting->shared;
  TimePoint deadline = shared.clock.now() + shared.options.handshake_time;
  std::shared_ptr<const TlsContext> context = shared.credentials->current();
  Result<SecuredStream> secured =
      co_await secure(&accepting->shared.clock, plain, context, TlsSession::Side::kAccept, deadline);
  const bool aborted = accepting->under_way.erase(number) == 0;
  if (accepting->closed || aborted) co_return;
  accepting->changed.notify_all();
  if (!secured) {
    if (!secured.failed_with(ErrorCode::kUnavailable)) {  // otherwise the peer has only closed the connection
      log_warning("tls.refused", "peer={} listening={} reason={}", plain->peer(),
                  to_string(accepting->plain->address()), quoted(secured.error().context));
    }
    plain->close();
    co_return;
  }
  log_debug("tls.accepted", "peer={} identity={}", plain->peer(), to_string(*secured->stream->identity()));
  accepting->ready.push_back(shared.peers->add(std::move(*secured), TlsSession::Side::kAccept, std::move(context)));
  accepting->changed.notify_all();
}

// Whether another handshake may begin. Aborts the oldest one if that is necessary, and it is stale.
bool make_room_for_handshake(Accepting& accepting, TimePoint now) {
  if (accepting.ready.size() >= kReadyMax) return false;
  if (accepting.under_way.size() < accepting.shared.options.handshakes_max) return true;
  if (now < accepting.under_way.begin()->second.stale_at) return false;
  accepting.under_way.extract(accepting.under_way.begin()).mapped().stream->close();
  accepting.dropped.add();
  return true;
}

// Begins with the newest connections, whose clients will wait the longest. In the order of arrival, an overloaded
// server would serve only clients that are about to give up.
Task<void> begin_handshakes(AcceptingPtr accepting, TaskGroup* tasks) {
  std::deque<Accepting::Arrival>& queued = accepting->queued;
  while (!accepting->closed) {
    const TimePoint now = tasks->clock().now();
    size_t begun = 0;
    for (; begun < kHandshakesPerTurn && !queued.empty() && make_room_for_handshake(*accepting, now); ++begun) {
      const uint64_t number = accepting->next_number++;
      std::shared_ptr<Stream> stream = std::move(queued.back().stream);
      queued.pop_back();
      accepting->under_way[number] = {.stream = stream, .stale_at = now + kStaleHandshake};
      accepting->handshakes.add();
      tasks->spawn(greet(accepting, std::move(stream), number));
    }
    while (!queued.empty() && queued.front().stale_at <= now)
      accepting->drop_oldest_queued();
    if (begun > 0) {
      (void)co_await tasks->sleep_for(Duration::zero());
    } else if (queued.empty()) {
      co_await accepting->changed.wait();
    } else {
      TimePoint next = queued.front().stale_at;
      if (accepting->ready.size() < kReadyMax) next = std::min(next, accepting->under_way.begin()->second.stale_at);
      (void)co_await accepting->changed.wait_until(tasks->clock(), next);
    }
  }
}

// Empties the kernel's queue, where the age of a connection is unknown.
Task<void> take_connections(AcceptingPtr accepting, TaskGroup* tasks) {
  for (size_t taken = 1; !accepting->closed; ++taken) {
    Result<std::unique_ptr<Stream>> plain = co_await accepting->plain->accept();
    if (accepting->closed) co_return;
    if (!plain) {
      // Return the error from accept(), and continue only when it was received.
      accepting->ready.push_back(plain.error());
      accepting->changed.notify_all();
      while (!accepting->ready.empty() && !accepting->closed)
        co_await accepting->changed.wait();
      continue;
    }
    if (accepting->queued.size() >= kQueuedPerHandshake * accepting->shared.options.handshakes_max)
      accepting->drop_oldest_queued();
    accepting->queued.push_back({.stream = std::move(*plain), .stale_at = tasks->clock().now() + kStaleHandshake});
    accepting->changed.notify_all();
    if (taken % kAcceptsPerTurn == 0) (void)co_await tasks->sleep_for(Duration::zero());
  }
}

Task<Result<std::unique_ptr<Stream>>> accept_one(AcceptingPtr accepting) {
  while (accepting->ready.empty() && !accepting->closed)
    co_await accepting->changed.wait();
  if (accepting->closed)
    co_return Error(ErrorCode::kCancelled, "no longer listening on " + to_string(accepting->plain->address()));
  Result<std::unique_ptr<Stream>> next = std::move(accepting->ready.front());
  accepting->ready.pop_front();
  accepting->changed.notify_all();
  co_return next;
}

class TlsListener final : public Listener {
 public:
  TlsListener(const Shared& shared, std::unique_ptr<Listener> plain)
      : accepting_(std::make_shared<Accepting>(shared, std::move(plain))), tasks_(shared.executor, shared.clock) {
    tasks_.spawn(take_connections(accepting_, &tasks_));
    tasks_.spawn(begin_handshakes(accepting_, &tasks_));
  }
  ~TlsListener() override { close(); }

  Task<Result<std::unique_ptr<Stream>>> accept() override { return accept_one(accepting_); }
  void close() override {
    if (accepting_->closed) return;
    accepting_->closed = true;
    accepting_->plain->close();
    for (auto& [number, handshake] : accepting_->under_way)
      handshake.stream->close();
    accepting_->queued.clear();
    accepting_->ready.clear();
    accepting_->changed.notify_all();
  }
  Address address() const override { return accepting_->plain->address(); }

 private:
  AcceptingPtr accepting_;
  // Its tasks use only what is shared, so they may be destroyed with the listener.
  TaskGroup tasks_;
};

// ---- Transport

Task<Result<std::unique_ptr<Stream>>> dial(const Shared* shared, Transport* plain, Address address,
                                           TimePoint deadline) {
  Result<std::unique_ptr<Stream>> connected = co_await plain->connect(std::move(address), deadline);
  if (!connected) co_return connected;
  std::shared_ptr<const TlsContext> context = shared->credentials->current();
  Result<SecuredStream> secured =
      co_await secure(&shared->clock, std::move(*connected), context, TlsSession::Side::kDial, deadline);
  if (secured.failed_with(ErrorCode::kTimeout) || secured.failed_with(ErrorCode::kUnavailable))
    co_return Error(ErrorCode::kOverload, secured.error().context);
  if (!secured) co_return secured.error();
  co_return shared->peers->add(std::move(*secured), TlsSession::Side::kDial, std::move(context));
}

Task<void> look_after(World* world, const Shared* shared, TaskGroup* tasks) {
  std::unique_ptr<BlockingPool> pool;  // created late, because most commands end before it is needed
  for (;;) {
    Result<void> slept = co_await tasks->sleep_for(Credentials::kLookEvery);
    if (!slept) co_return;
    if (!pool) pool = world->make_pool("tls", 1);
    co_await shared->credentials->look(pool.get(), shared->clock.wall());
    co_await shared->peers->judge(tasks, shared->credentials->current(), shared->clock.wall());
  }
}

Task<Result<std::unique_ptr<Stream>>> refuse(Error error) {
  co_return error;
}

class TlsTransport final : public Transport {
 public:
  TlsTransport(World& world, Transport& plain, Shared shared)
      : shared_(std::move(shared)), plain_(plain), tasks_(world.executor(), world.clock()) {
    if (!shared_.credentials) return;
    tasks_.spawn(look_after(&world, &shared_, &tasks_));
    shared_.credentials->on_revoked(
        [this] { tasks_.spawn(shared_.peers->judge(&tasks_, shared_.credentials->current(), shared_.clock.wall())); });
  }
  ~TlsTransport() override {
    if (shared_.credentials) shared_.credentials->on_revoked({});
  }

  Task<Result<void>> look_up(Address address, TimePoint deadline) override {
    // Without a certificate, connect() refuses other machines immediately.
    if (!shared_.credentials && !shared_.options.clear_anywhere)
      return Transport::look_up(std::move(address), deadline);
    return plain_.look_up(std::move(address), deadline);
  }

  Task<Result<std::unique_ptr<Stream>>> connect(Address address, TimePoint deadline) override {
    if (address.kind == Address::Kind::kUnix) return plain_.connect(std::move(address), deadline);
    if (shared_.credentials) return dial(&shared_, &plain_, std::move(address), deadline);
    if (shared_.options.clear_anywhere || stays_on_this_machine(address))
      return plain_.connect(std::move(address), deadline);
    return refuse(
        Error(ErrorCode::kUnauthorized,
              "this address requires a certificate, as if it were on another machine, but this user has none: get one "
              "with `cairn join` and a token, or create one with `cairn cluster issue` and put it into /etc/cairn/tls "
              "(next to a server's certificate, if there is one); to connect without TLS, set tls.mode = \"off\""));
  }

  std::optional<CertificateTerm> certificate() const override {
    return shared_.credentials ? std::optional(shared_.credentials->term()) : std::nullopt;
  }

  Result<std::unique_ptr<Listener>> listen(const Address& address) override {
    bool on_this_machine = stays_on_this_machine(address);
    if (!shared_.credentials && !on_this_machine && !shared_.options.clear_anywhere) {
      return Error(ErrorCode::kUnauthorized,
                   "listening on " + to_string(address) +
                       " without TLS would give every machine full access: create certificates with `cairn cluster "
                       "init`, or set tls.mode = \"off\" on a network that you trust");
    }
    Result<std::unique_ptr<Listener>> plain = plain_.listen(address);
    if (!plain || !shared_.credentials || address.kind == Address::Kind::kUnix) return plain;
    return std::make_unique<TlsListener>(shared_, std::move(*plain));
  }

 private:
  Shared shared_;
  Transport& plain_;
  TaskGroup tasks_;
};

}  // namespace

std::unique_ptr<Transport> make_tls_transport(World& world, Transport& plain, std::shared_ptr<Credentials> credentials,
                                              TlsOptions options) {
  Shared shared{.executor = world.executor(),
                .clock = world.clock(),
                .credentials = std::move(credentials),
                .options = options,
                .metrics = world.metrics()};
  return std::make_unique<TlsTransport>(world, plain, std::move(shared));
}

bool stays_on_this_machine(const Address& address) {
  if (address.kind == Address::Kind::kUnix) return true;
  const std::string& host = address.host_or_path;
  in_addr ipv4{};  // anything else, such as 127.0.0.999, is a host name and may resolve to any machine
  if (::inet_aton(host.c_str(), &ipv4) != 0) return ntohl(ipv4.s_addr) >> 24 == IN_LOOPBACKNET;
  return host == "localhost" || host == "::1";
}

}  // namespace cairn
