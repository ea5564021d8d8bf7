#include "common/runtime/dialer.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/log.h"
#include "common/runtime/sync.h"

namespace cairn {

namespace {
constexpr Duration kAnswerLasts = 1s;       // connections that begin together share one lookup
constexpr Duration kAnswerWait = 100ms;     // if addresses are remembered; a name server that works is faster
constexpr Duration kNextAddress = 250ms;    // as in RFC 8305
constexpr Duration kLookUpAgainAfter = 5s;  // after a failure, while a connection is unconfirmed

Error address_changed(const Address& address) {
  return Error(ErrorCode::kUnavailable, "connecting to " + to_string(address) + ": its address has changed");
}
}  // namespace

struct Dialer::Name {
  Name(Executor& executor, std::string text_in) : text(std::move(text_in)), changed(executor) {}

  bool has(const std::string& host) const { return std::ranges::find(hosts, host) != hosts.end(); }
  // Why `hosts` is empty.
  Error why_unknown(const Address& address) const {
    if (looking_up) return Error(ErrorCode::kTimeout, "looking up " + to_string(address));
    return Error(ErrorCode::kUnavailable, to_string(address) + ": " + failure);
  }

  const std::string text;
  Hosts hosts;               // of the last lookup that succeeded
  TimePoint fresh_until{};   // of `hosts`
  std::string working_host;  // that accepted the last connection
  std::string failure;       // of the last lookup; empty if it succeeded
  bool looking_up = false;
  bool retry_planned = false;
  TimePoint asked_at{};
  struct Connection {
    Stream* stream = nullptr;
    std::string host;
  };
  std::map<uint64_t, Connection> unconfirmed;  // see UnconfirmedStream
  uint64_t next_stream = 0;
  Condition changed;  // a lookup or an attempt to connect has ended
};

// The attempts of one connect().
struct Dialer::Attempts {
  NamePtr name;
  Address address;
  TimePoint deadline;
  size_t running = 0;
  Result<std::unique_ptr<Stream>> result;  // the first connection, or else the last error
  std::string host;                        // of the connection
};

// A connection to a remembered address, which may belong to another server by now. If the next answer does not contain
// the address, the connection is closed. Otherwise its user would talk to the wrong server forever.
class Dialer::UnconfirmedStream final : public Stream {
 public:
  UnconfirmedStream(NamePtr name, std::string host, std::unique_ptr<Stream> stream)
      : name_(std::move(name)), stream_(std::move(stream)), number_(name_->next_stream++) {
    name_->unconfirmed[number_] = {.stream = stream_.get(), .host = std::move(host)};
  }
  ~UnconfirmedStream() override { name_->unconfirmed.erase(number_); }

  Task<Result<size_t>> read_some(std::span<std::byte> out) override { return stream_->read_some(out); }
  Task<Result<void>> write(std::span<const std::span<const std::byte>> pieces) override {
    return stream_->write(pieces);
  }
  void close() override { stream_->close(); }
  std::string peer() const override { return stream_->peer(); }
  uint64_t retransmissions() const override { return stream_->retransmissions(); }
  MovedStream move_to_thread() override { return stream_->move_to_thread(); }

 private:
  const NamePtr name_;
  const std::unique_ptr<Stream> stream_;
  const uint64_t number_;
};

Dialer::Dialer(Executor& executor, Clock& clock, Network network)
    : clock_(clock), network_(std::move(network)), tasks_(executor, clock) {}

Dialer::~Dialer() = default;

// ---- Lookups

Dialer::NamePtr Dialer::find(const std::string& name) {
  NamePtr& found = names_[name];
  if (!found) found = std::make_shared<Name>(tasks_.executor(), name);
  return found;
}

void Dialer::begin_lookup(const NamePtr& name) {
  if (std::exchange(name->looking_up, true)) return;
  name->asked_at = clock_.now();
  network_.look_up(name->text, [this, name](Result<Hosts> answer) { take_answer(name, std::move(answer)); });
}

// The addresses stay even after "no such name": name servers that are starting give this answer, too.
void Dialer::take_answer(const NamePtr& name, Result<Hosts> answer) {
  name->looking_up = false;
  name->changed.notify_all();
  if (answer && answer->empty()) answer = Error(ErrorCode::kUnavailable, "the name has no address");
  if (!answer) {
    if (name->failure.empty() && !name->hosts.empty()) {
      log_warning("transport.lookup_failed", "name={} error={} using={}", name->text, quoted(answer.error().context),
                  name->hosts.front());
    }
    name->failure = answer.error().context;
    if (!name->unconfirmed.empty()) tasks_.spawn(look_up_later(name));
    return;
  }
  name->hosts = std::move(*answer);
  name->fresh_until = clock_.now() + kAnswerLasts;
  name->failure.clear();
  for (const auto& [number, connection] : std::exchange(name->unconfirmed, {})) {
    if (!name->has(connection.host)) connection.stream->close();
  }
}

Task<void> Dialer::look_up_later(NamePtr name) {
  if (std::exchange(name->retry_planned, true)) co_return;
  Result<void> slept = co_await tasks_.sleep_for(kLookUpAgainAfter);
  name->retry_planned = false;
  if (slept && !name->unconfirmed.empty()) begin_lookup(name);
}

Task<Result<void>> Dialer::look_up(Address address, TimePoint deadline) {
  const NamePtr name = find(address.host_or_path);
  if (name->hosts.empty()) begin_lookup(name);
  while (name->hosts.empty() && name->looking_up && clock_.now() < deadline)
    (void)co_await name->changed.wait_until(clock_, deadline);
  if (name->hosts.empty()) co_return name->why_unknown(address);
  co_return Result<void>();
}

// ---- Connecting

Task<Result<std::unique_ptr<Stream>>> Dialer::connect(Address address, TimePoint deadline) {
  const NamePtr name = find(address.host_or_path);
  const TimePoint began = clock_.now();
  if (began >= name->fresh_until) begin_lookup(name);
  const TimePoint patience =
      name->hosts.empty() ? deadline : std::min(name->asked_at + kAnswerWait, began + (deadline - began) / 4);
  while (name->looking_up && clock_.now() < patience)
    (void)co_await name->changed.wait_until(clock_, patience);
  if (name->hosts.empty()) co_return name->why_unknown(address);

  Attempts attempts{.name = name,
                    .address = address,
                    .deadline = deadline,
                    .result = Error(ErrorCode::kTimeout, "connecting to " + to_string(address))};
  co_await try_addresses(&attempts);
  if (!attempts.result) co_return attempts.result.error();
  name->working_host = attempts.host;
  if (began < name->fresh_until) co_return std::move(attempts.result);
  if (!name->looking_up) tasks_.spawn(look_up_later(name));
  co_return std::make_unique<UnconfirmedStream>(name, std::move(attempts.host), std::move(*attempts.result));
}

// Begins the next attempt when all earlier ones have failed, or after a pause. Also tries the addresses of a lookup
// that ends in the meantime.
Task<void> Dialer::try_addresses(Attempts* attempts) {
  Name& name = *attempts->name;
  std::set<std::string> tried;
  TimePoint next_at{};
  TaskGroup running(tasks_.executor(), clock_);  // its destructor ends the attempts that have lost
  while (!attempts->result) {
    const TimePoint now = clock_.now();
    auto next = tried.empty() ? std::ranges::find(name.hosts, name.working_host) : name.hosts.end();
    if (next == name.hosts.end())
      next = std::ranges::find_if(name.hosts, [&tried](const std::string& host) { return !tried.contains(host); });
    const bool more = next != name.hosts.end() && now < attempts->deadline;
    if (!more && attempts->running == 0) co_return;
    if (more && (attempts->running == 0 || now >= next_at)) {
      tried.insert(*next);
      next_at = now + std::min(kNextAddress, (attempts->deadline - now) / std::ssize(name.hosts) / 2);
      running.spawn(try_one(attempts, *next));
    } else {
      (void)co_await name.changed.wait_until(clock_, more ? next_at : kNever);
    }
  }
  // A lookup may have ended since this attempt did.
  if (!name.has(attempts->host)) attempts->result = address_changed(attempts->address);
}

Task<void> Dialer::try_one(Attempts* attempts, std::string host) {
  ++attempts->running;
  Result<std::unique_ptr<Stream>> stream = co_await network_.dial(attempts->address, host, attempts->deadline);
  --attempts->running;
  attempts->name->changed.notify_all();
  if (attempts->result) co_return;
  if (stream && !attempts->name->has(host)) stream = address_changed(attempts->address);
  attempts->result = std::move(stream);
  attempts->host = std::move(host);
}

}  // namespace cairn
