#include "common/rpc/client_core.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

#include "common/base/units.h"
#include "common/runtime/brief_address.h"
#include "common/runtime/scoped_timer.h"

namespace cairn {

namespace {
constexpr Duration kLinger = std::chrono::milliseconds(100);

constexpr size_t kGivenUpMax = 64;
constexpr Duration kOvertimeStep = std::chrono::milliseconds(250);

uint32_t milliseconds_left(TimePoint deadline, TimePoint now) {
  if (deadline == kNever) return kNoDeadlineMs;
  auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - now).count();
  // At least 1 ms, because 0 means no time. The server's clock then decides.
  return static_cast<uint32_t>(std::clamp<int64_t>(left, 1, kNoDeadlineMs - 1));
}
}  // namespace

PendingCall::PendingCall(std::shared_ptr<ClientCore> core_in, MethodId method_in, RpcMessage request_in,
                         RpcClient::CallOptions options_in)
    : core(std::move(core_in)),
      method(method_in),
      request(std::move(request_in)),
      options(options_in),
      bytes(kFrameHeaderBytes + request.message.size() + payload_size(request.payload)) {}

PendingCall::~PendingCall() {
  core->withdraw(*this);
}

ClientCore::ClientCore(World& world, Address address, RpcClientOptions options)
    : world_(world),
      address_(std::move(address)),
      options_(std::move(options)),
      metrics_(world.metrics()),
      random_(make_seeded_random(world.random().next_u64())) {
  options_.hello.waits = true;
  name_server("server");
  tasks_.emplace(world.executor(), world.clock());
}

ClientCore::~ClientCore() {
  if (timer_ != 0) world_.clock().cancel(timer_);
}

// "cairn-master 0.8.0" becomes "master ADDRESS".
void ClientCore::name_server(std::string_view program) {
  constexpr std::string_view kPrefix = "cairn-";
  if (program.starts_with(kPrefix)) program.remove_prefix(kPrefix.size());
  name_ = std::make_shared<std::string>(
      fmt::format("{} {}", program.substr(0, program.find(' ')), brief_address(to_string(address_))));
}

void ClientCore::submit(PendingCall& call) {
  TimePoint now = world_.clock().now();
  call.started = now;
  call.cause = world_.executor().causes().current();
  if (call.method != kPingMethod) used_at_ = now;
  metrics_.calls.add();
  metrics_.in_flight.add(1);
  auto refuse = [&](Error error) {
    metrics_.in_flight.add(-1);
    metrics_.count_error(error.code);
    call.state = PendingCall::State::kDone;
    call.result.emplace(std::move(error));
  };
  if (stopping_) return refuse(Error(ErrorCode::kCancelled, "the client is shutting down"));
  if (call.options.deadline <= now) return refuse(late(call));
  size_t payload_bytes = payload_size(call.request.payload);
  if (call.request.message.size() > kMaxMessageBytes || payload_bytes > kMaxPayloadBytes) {
    return refuse(Error(ErrorCode::kTooBig, fmt::format("a request with a message of {} and a payload of {} bytes",
                                                        call.request.message.size(), payload_bytes)));
  }
  if (!connection_ && !dialing_ && now < no_dial_before_) return refuse(*last_dial_error_);
  if (loses_full_packets_) {
    if (!connection_ && !dialing_) dial();
    return refuse(*last_dial_error_);
  }

  if (call.options.trace_id == 0) call.options.trace_id = random_->next_id();
  if (free_slots_.empty()) {
    free_slots_.push_back(static_cast<uint32_t>(slots_.size()));
    slots_.push_back(nullptr);
  }
  uint32_t slot = free_slots_.back();
  free_slots_.pop_back();
  slots_[slot] = &call;
  call.id = static_cast<uint64_t>(next_serial_++) << 32 | slot;
  if (next_serial_ == 0) next_serial_ = 1;
  watch_deadline(call);
  // Pings do not wait for memory, because they are needed most when memory is short.
  bool at_once = call.method == kPingMethod || (waiting_.empty() && has_room_for(call));
  if (ready_ && at_once) {
    send(call, now);
    return;
  }
  call.state = PendingCall::State::kWaiting;
  call.place = waiting_.insert(waiting_.end(), &call);
  if (!connection_ && !dialing_) dial();
}

PendingCall* ClientCore::find(uint64_t id) const {
  size_t slot = static_cast<uint32_t>(id);
  if (slot >= slots_.size() || !slots_[slot] || slots_[slot]->id != id) return nullptr;
  return slots_[slot];
}

bool ClientCore::has_room_for(const PendingCall& call) const {
  return in_flight_bytes_ == 0 || in_flight_bytes_ + call.bytes <= options_.memory_in_flight_bytes;
}

void ClientCore::send(PendingCall& call, TimePoint now) {
  FrameHeader header{
      .kind = FrameKind::kRequest,
      .method = call.method,
      .request_id = call.id,
      .trace_id = call.options.trace_id,
      .deadline_ms = milliseconds_left(call.last_deadline(), now),
      .answer_bytes = static_cast<uint32_t>(std::min<size_t>(call.options.answer_bytes_hint, kMaxPayloadBytes))};
  call.state = PendingCall::State::kSent;
  in_flight_bytes_ += call.bytes;
  metrics_.sent_bytes.add(static_cast<double>(call.bytes));
  connection_->out.push(header, std::move(call.request.message), std::move(call.request.payload));
  call.written_at = connection_->out.pushed_bytes();
  call.connection = connection_.get();
  ++connection_->calls;
}

void ClientCore::post(MethodId method, RpcMessage request) {
  if (stopping_) return;
  if (!ready_) {
    if (!connection_ && !dialing_) {
      if (world_.clock().now() < no_dial_before_) return;
      dial();
    }
    if (posts_.size() < RpcClient::kPostsWaiting) posts_.push_back({method, std::move(request)});
    return;
  }
  if (connection_->out.queued_bytes() > options_.memory_in_flight_bytes) return;
  FrameHeader header{.kind = FrameKind::kRequest,
                     .method = method,
                     .trace_id = random_->next_id(),
                     .deadline_ms = kNoDeadlineMs,
                     .flags = kFlagNoAnswer};
  metrics_.sent_bytes.add(
      static_cast<double>(kFrameHeaderBytes + request.message.size() + payload_size(request.payload)));
  connection_->out.push(header, std::move(request.message), std::move(request.payload));
}

void ClientCore::pump() {
  if (ready_ && !posts_.empty()) {
    for (Post& post : std::exchange(posts_, {}))
      this->post(post.method, std::move(post.request));
  }
  while (ready_ && !waiting_.empty() && has_room_for(*waiting_.front())) {
    PendingCall& call = *waiting_.front();
    waiting_.pop_front();
    send(call, world_.clock().now());
  }
}

void ClientCore::fail_waiting(const Error& why) {
  while (!waiting_.empty())
    finish(*waiting_.front(), why);
}

void ClientCore::leave(PendingCall& call) {
  Connection* connection = std::exchange(call.connection, nullptr);
  if (call.state == PendingCall::State::kWaiting) {
    waiting_.erase(call.place);
  } else if (connection && connection->out.written_bytes() < call.written_at) {
    connection->unwritten.push_back({call.written_at, call.bytes});
  } else {
    in_flight_bytes_ -= call.bytes;
  }
  if (connection && --connection->calls == 0 && connection->retired)
    end_gently(*connection, Error(ErrorCode::kAgain, "replaced by another connection"));
  uint32_t slot = static_cast<uint32_t>(call.id);
  slots_[slot] = nullptr;
  free_slots_.push_back(slot);
  call.state = PendingCall::State::kDone;
  metrics_.in_flight.add(-1);
}

void ClientCore::release_written(Connection& connection) {
  std::erase_if(connection.unwritten, [&](const Connection::Unwritten& unwritten) {
    if (!connection.lost && connection.out.written_bytes() < unwritten.written_at) return false;
    in_flight_bytes_ -= unwritten.bytes;
    return true;
  });
  pump();
}

void ClientCore::note_wait(PendingCall& call, TimePoint now) {
  Causes::Event event{
      .before = call.cause, .begin = call.started, .end = now, .kind = WaitKind::kNoAnswer, .name = name_};
  if (call.server_waits) {
    event.kind = WaitKind::kNetwork;
    event.remote_us = call.server_waits->time_us;
    event.reported = std::move(call.server_waits->encoded);
  }
  call.cause = world_.executor().causes().add(std::move(event));
  if (call.server_waits) return;
  if (given_up_.size() == kGivenUpMax) given_up_.pop_front();
  given_up_.emplace_back(call.id, call.cause);
}

void ClientCore::note_late_answer(Frame& answer) {
  const auto call = std::ranges::find(given_up_, answer.header.request_id, &std::pair<uint64_t, Causes::Id>::first);
  if (call == given_up_.end()) return;
  ServerWaits waits = take_waits(answer);
  world_.executor().causes().answered_late(call->second, waits.time_us, std::move(waits.encoded));
}

void ClientCore::finish(PendingCall& call, Result<RpcMessage> result) {
  leave(call);
  const TimePoint now = world_.clock().now();
  metrics_.seconds.observe(to_seconds(now - call.started));
  if (call.method != kPingMethod) note_wait(call, now);
  if (!result) metrics_.count_error(result.code());
  call.result.emplace(std::move(result));
  call.to_resume = true;
  finished_.push_back(&call);
  if (!waiting_.empty()) pump();
  if (resume_posted_) return;
  resume_posted_ = true;
  world_.executor().post([self = shared_from_this()] { self->resume_finished(); });
}

void ClientCore::resume_finished() {
  // Resumed coroutines may finish, withdraw or start other calls.
  while (next_resume_ < finished_.size()) {
    PendingCall* call = finished_[next_resume_++];
    if (!call) continue;
    call->to_resume = false;
    const Causes::Scope scope(world_.executor().causes(), call->cause);
    if (call->waiter) std::exchange(call->waiter, {}).resume();
  }
  finished_.clear();
  next_resume_ = 0;
  resume_posted_ = false;
}

void ClientCore::withdraw(PendingCall& call) {
  if (call.state == PendingCall::State::kNew) return;
  if (call.state == PendingCall::State::kDone) {
    if (call.to_resume) std::ranges::replace(finished_, &call, nullptr);
    return;
  }
  leave(call);
  pump();
}

Error ClientCore::late(const PendingCall& call) const {
  const char* how = "no answer from";
  if (call.state == PendingCall::State::kWaiting) how = ready_ ? "no memory free to send to" : "no connection to";
  if (call.state == PendingCall::State::kNew) how = "the deadline passed before the call to";
  auto waited = std::chrono::duration_cast<std::chrono::milliseconds>(world_.clock().now() - call.started).count();
  return Error(ErrorCode::kTimeout, fmt::format("{} {} (waited {} ms)", how, to_string(address_), waited));
}

void ClientCore::watch_deadline(const PendingCall& call) {
  if (call.options.deadline == kNever) return;
  const Duration time = call.options.deadline - call.started;
  look_at(call, call.started + (call.options.overtime ? time / 2 : time));
  arm_timer();
}

void ClientCore::look_at(const PendingCall& call, TimePoint when) {
  deadlines_.push(when, call.id, slots_.size() - free_slots_.size(),
                  [this](uint64_t id) { return find(id) != nullptr; });
}

// wait_for_name() may have postponed the deadline.
void ClientCore::check_time(PendingCall& call, TimePoint now) {
  const RpcClient::CallOptions& options = call.options;
  const bool granted = options.overtime != nullptr && options.overtime->is_granted() && now < call.last_deadline();
  if (now < options.deadline) {
    if (options.overtime != nullptr) look_at(call, std::min(options.deadline, now + kOvertimeStep));
  } else if (granted) {
    look_at(call, now + kOvertimeStep);
  } else {
    finish(call, late(call));
  }
}

void ClientCore::arm_timer() {
  if (deadlines_.empty() || (timer_ != 0 && timer_at_ <= deadlines_.earliest())) return;
  if (timer_ != 0) world_.clock().cancel(timer_);
  timer_at_ = deadlines_.earliest();
  timer_ = world_.clock().call_at(timer_at_, [this] { timer_fired(); });
}

void ClientCore::timer_fired() {
  timer_ = 0;
  TimePoint now = world_.clock().now();
  // Ended calls are skipped here, which is cheaper than moving the timer whenever a call ends.
  while (!deadlines_.empty() && deadlines_.earliest() <= now) {
    PendingCall* call = find(deadlines_.pop());
    if (call && looked_up_at_ != kNever) check_time(*call, now);
  }
  arm_timer();
}

void ClientCore::connect() {
  used_at_ = world_.clock().now();
  if (!stopping_ && !connection_ && !dialing_ && used_at_ >= no_dial_before_) dial();
}

std::vector<std::shared_ptr<ClientCore>> ClientCore::make_lanes() const {
  RpcClientOptions options = options_;
  options.hello.bulk = true;
  std::vector<std::shared_ptr<ClientCore>> lanes;
  for (uint32_t i = 0; i < options_.lanes && !stopping_; ++i)
    lanes.push_back(std::make_shared<ClientCore>(world_, address_, options));
  return lanes;
}

// Answers that still arrive are dropped.
void ClientCore::cancel_calls() {
  if (std::exchange(stopping_, true)) return;
  const Error why(ErrorCode::kCancelled, "the client is shutting down");
  fail_waiting(why);
  for (PendingCall* call : slots_) {
    if (call) finish(*call, why);
  }
  if (connection_) end_gently(*connection_, why);
}

Task<void> ClientCore::stop() {
  // A server that does not read must not delay this.
  ScopedTimer linger(world_.clock(), world_.clock().now() + kLinger, [this] {
    if (connection_) connection_->stream->close();
    for (const ConnectionPtr& connection : retired_)
      connection->stream->close();
  });
  cancel_calls();
  if (tasks_) co_await tasks_->stop();
}

void ClientCore::drop(const std::string& why) {
  if (stopping_) return;
  fail_waiting(Error(ErrorCode::kUnavailable, to_string(address_) + ": " + why));
  Error error(ErrorCode::kUnavailable, why);
  for (const ConnectionPtr& connection : std::vector(retired_))
    lose(*connection, error);
  if (connection_) lose(*connection_, error);
}

void ClientCore::abandon() {
  stopping_ = true;
  disconnected_ = nullptr;
  tasks_.reset();
  Error why(ErrorCode::kCancelled, "the client is gone");
  fail_waiting(why);
  connection_.reset();  // closes the stream
  retired_.clear();
  for (size_t slot = 0; slot < slots_.size(); ++slot) {
    if (!slots_[slot]) continue;
    slots_[slot]->connection = nullptr;
    finish(*slots_[slot], why);
  }
  if (timer_ != 0) world_.clock().cancel(std::exchange(timer_, 0));
}

}  // namespace cairn
