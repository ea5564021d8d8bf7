#include <fmt/format.h>
#include <map>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/base/error_detail.h"
#include "common/base/log.h"
#include "common/base/units.h"
#include "common/rpc/frame.h"
#include "common/rpc/rpc.h"
#include "common/rpc/rpc_metrics.h"
#include "common/rpc/server_connection.h"

namespace cairn {

namespace {

// After accept() has failed, for example because there are no file descriptors left.
constexpr Duration kAcceptPause = std::chrono::milliseconds(100);
// Connections above the limit that get an error with the reason. Further ones are closed immediately.
constexpr size_t kRefusalsMax = 64;
// For quicker requests, an explanation would be a noticeable part of the work.
constexpr Duration kExplainedFrom = 300us;
constexpr Duration kSayFullEvery = std::chrono::seconds(10);

bool may_call(Callers callers, PeerRole role) {
  switch (callers) {
    case Callers::kAnybody:
      return true;
    case Callers::kClients:
      return role != PeerRole::kChunkserver;
    case Callers::kChunkservers:
      return role == PeerRole::kChunkserver;
    case Callers::kMasters:
      return role == PeerRole::kMaster;
    case Callers::kAdmins:
    case Callers::kGroup:
      return role == PeerRole::kMaster || role == PeerRole::kAdmin;
  }
  return false;
}

// The certificate that a refused client would need.
std::string_view certificate_of(Callers callers) {
  switch (callers) {
    case Callers::kAnybody:
      return "a certificate";
    case Callers::kClients:
      return "a client's certificate";
    case Callers::kAdmins:
    case Callers::kGroup:
      return "an administrator's certificate (cairn cluster issue CA_DIRECTORY --role admin --name NAME "
             "--out ~/.config/cairn/tls)";
    case Callers::kChunkservers:
      return "a chunkserver's certificate";
    case Callers::kMasters:
      return "a master's certificate";
  }
  return "another certificate";
}

TimePoint deadline_of(const FrameHeader& header, TimePoint arrival) {
  if (header.deadline_ms == kNoDeadlineMs) return kNever;
  return arrival + std::chrono::milliseconds(header.deadline_ms);
}

// Returns the payload, so that a client can test whether full packets arrive in both directions.
Task<Result<RpcMessage>> answer_ping(RpcRequest request) {
  RpcMessage answer;
  if (!request.payload.empty()) answer.payload.push_back(std::move(request.payload));
  co_return answer;
}

}  // namespace

struct RpcServer::Impl {
  struct Method {
    std::string name;
    RpcHandler handler;
    Callers callers = Callers::kAnybody;
    DescribeRequest describe = nullptr;
    RpcServerMetrics::OfMethod metrics;
  };
  using ConnectionPtr = std::shared_ptr<ServerConnection>;  // shared by its reader, its writer and its requests

  Impl(World& world_in, RpcServerOptions options_in)
      : world(world_in), options(std::move(options_in)), metrics(world.metrics()) {
    tasks.emplace(world.executor(), world.clock());
  }
  ~Impl() {
    // Destroy the tasks first, because they use the connections. Handlers may keep connections even longer than this.
    tasks.reset();
    for (auto& [id, connection] : connections)
      connection->drop_stream();
  }

  Task<void> accept(Listener* listener);
  Task<void> serve(ConnectionPtr connection);
  Task<Result<void>> greet(ConnectionPtr connection);
  Result<void> has_room(const ServerConnection& connection, const Hello& hello);
  // Returns the reason why no more requests can be read.
  Task<Error> read_requests(ConnectionPtr connection);
  // A request whose handler is running.
  struct Handling {
    FrameHeader header;
    const Method* method = nullptr;  // null: unknown
    uint64_t charge = 0;
    TimePoint arrival;
    bool overdue = false;  // its deadline passed while it waited for memory
    Duration took{};       // set when the handler has ended
  };
  Task<void> run(ConnectionPtr connection, Handling handling, RpcRequest request);
  // Checks that the role in the client's certificate, if it has one, may call this method.
  static Result<void> admit(ServerConnection& connection, const Method& method);
  static void audit(const ServerConnection& connection, const Method& method, const std::string& said,
                    const Result<RpcMessage>& result);
  std::string waits_of(const Handling& handling) const;
  void answer(ServerConnection& connection, const Handling& handling, Result<RpcMessage> result);

  World& world;
  RpcServerOptions options;
  RpcServerMetrics metrics;
  std::unordered_map<MethodId, Method> methods;
  std::vector<std::unique_ptr<Listener>> listeners;
  std::map<uint64_t, ConnectionPtr> connections;
  uint64_t next_connection = 1;
  size_t greeted = 0;  // connections that have exchanged hellos
  TimePoint next_full_warning{};
  bool stopping = false;
  std::optional<TaskGroup> tasks;  // destroyed before what its tasks use
};

Task<void> RpcServer::Impl::accept(Listener* listener) {
  while (!stopping) {
    Result<std::unique_ptr<Stream>> stream = co_await listener->accept();
    if (stopping) break;
    if (!stream) {
      log_warning("rpc.accept_failed", "address={} error={}", to_string(listener->address()),
                  quoted(stream.error().message()));
      Result<void> slept = co_await tasks->sleep_for(kAcceptPause);
      if (!slept) break;
      continue;
    }
    if (connections.size() >= options.connections_max + kRefusalsMax) {
      metrics.refused.add();
      continue;
    }
    uint64_t id = next_connection++;
    auto connection = std::make_shared<ServerConnection>(world, id, std::move(*stream));
    connections.emplace(id, connection);
    tasks->spawn(connection->write());
    tasks->spawn(serve(std::move(connection)));
  }
}

Task<void> RpcServer::Impl::serve(ConnectionPtr connection) {
  Result<void> said_hello = co_await greet(connection);
  if (said_hello) {
    ++greeted;
    metrics.connections.add(1);
    Error end = co_await read_requests(connection);
    if (end.code == ErrorCode::kBadMessage) {
      metrics.bad_frames.add();
      log_warning("rpc.bad_frame", "peer={} program={} error={}", connection->peer(),
                  quoted(connection->hello().program), quoted(end.context));
      connection->close_gently(end);
    } else if (!connection->closing()) {
      log_debug("rpc.disconnected", "peer={} reason={}", connection->peer(), quoted(end.message()));
      connection->close();
    }
    --greeted;
    metrics.connections.add(-1);
  }
  co_await connection->wait_for_writer();
  connections.erase(connection->id());
}

Task<Result<void>> RpcServer::Impl::greet(ConnectionPtr connection) {
  Result<Hello> theirs = co_await connection->receive_hello(world.clock().now() + options.hello_timeout);
  if (connection->closing() && theirs) co_return Error(ErrorCode::kCancelled);
  if (!theirs) {
    if (theirs.failed_with(ErrorCode::kBadMessage)) {
      metrics.bad_frames.add();
      log_warning("rpc.bad_frame", "peer={} error={}", connection->peer(), quoted(theirs.error().context));
      connection->close_gently(theirs.error());
    } else {
      connection->close();
    }
    co_return theirs.error();
  }
  Result<uint16_t> version = agree(options.hello, *theirs);
  Result<void> room = version ? has_room(*connection, *theirs) : Result<void>(version.error());
  if (!room) {
    metrics.refused.add();
    if (!version) log_warning("rpc.refused", "peer={} error={}", connection->peer(), quoted(room.error().message()));
    connection->push(FrameHeader{.kind = FrameKind::kError}, encode_error(room.error()));
    connection->close_gently(room.error());
    co_return room.error();
  }
  Hello ours = options.hello;
  ours.bulk = theirs->bulk;
  ours.waits = theirs->waits;
  connection->push(FrameHeader{.kind = FrameKind::kHello}, encode_hello(ours));
  connection->greeted(std::move(*theirs));
  co_return Result<void>();
}

Result<void> RpcServer::Impl::has_room(const ServerConnection& connection, const Hello& hello) {
  // Clients can do without lanes, so the last quarter is for their main connections.
  if (hello.bulk && greeted >= options.connections_max - options.connections_max / 4)
    return Error(ErrorCode::kOverload, "the server has too many connections for another lane");
  if (greeted < options.connections_max) return {};
  TimePoint now = world.clock().now();
  if (now >= next_full_warning) {
    log_warning("rpc.too_many_connections", "peer={} connections={}", connection.peer(), greeted);
    next_full_warning = now + kSayFullEvery;
  }
  return Error(ErrorCode::kOverload, fmt::format("the server has {} open connections, its maximum: raise its limit of "
                                                 "open files (ulimit -n, LimitNOFILE), or remove unused mounts",
                                                 greeted));
}

Task<Error> RpcServer::Impl::read_requests(ConnectionPtr connection) {
  for (;;) {
    Result<Frame> frame = co_await connection->receive();
    if (!frame) co_return frame.error();
    const FrameHeader* header = &frame->header;
    if (header->kind == FrameKind::kGoodbye)
      co_return Error(ErrorCode::kUnavailable, decode_error(frame->message).context);
    if (header->kind != FrameKind::kRequest)
      co_return Error(ErrorCode::kBadMessage,
                      fmt::format("a frame of kind {} from a client", static_cast<int>(header->kind)));

    TimePoint arrival = world.clock().now();
    TimePoint deadline = deadline_of(*header, arrival);
    uint64_t charge = ServerConnection::charge_of(*header);
    bool waited = false;
    while (!connection->closing() && !connection->has_room_for(charge, options)) {
      waited = true;
      co_await connection->wait_for_room();
    }
    if (connection->closing()) co_return Error(ErrorCode::kCancelled);

    RpcRequest request{.method = header->method,
                       .trace_id = header->trace_id,
                       .deadline = deadline,
                       .message = std::move(frame->message),
                       .payload = std::move(frame->payload),
                       .connection = connection,
                       .checksums = std::move(frame->checksums)};
    // The client has given up, so do not execute the request.
    bool overdue = waited && deadline <= world.clock().now();
    auto method = methods.find(header->method);
    if (method == methods.end()) method = methods.find(kOtherMethods);
    metrics.received_bytes.add(static_cast<double>(header->frame_bytes()));
    connection->charge(charge);
    metrics.in_flight.add(1);
    Handling handling{.header = *header,
                      .method = method == methods.end() ? nullptr : &method->second,
                      .charge = charge,
                      .arrival = arrival,
                      .overdue = overdue};
    tasks->spawn(run(connection, handling, std::move(request)));
  }
}

Task<void> RpcServer::Impl::run(ConnectionPtr connection, Handling handling, RpcRequest request) {
  const Method* method = handling.method;
  Result<RpcMessage> result;
  if (!method) {
    result = with_detail({ErrorCode::kNotSupported, fmt::format("unknown method {}", handling.header.method)},
                         UnknownMethod{});
  } else if (handling.overdue) {
    result = Error(ErrorCode::kTimeout, fmt::format("{} waited at the server until its deadline passed", method->name));
  } else {
    // After its first refused request, a connection is no longer audited.
    const bool noted = method->describe != nullptr && !connection->was_refused();
    const std::string said = noted ? method->describe(request.message) : std::string();
    Result<void> admitted = admit(*connection, *method);
    if (admitted && !said.empty() && options.run_audited) {
      result = co_await options.run_audited(method->name, method->handler, std::move(request));
    } else if (admitted) {
      result = co_await method->handler(std::move(request));
    } else {
      result = admitted.error();
    }
    if (noted && (!said.empty() || !result)) audit(*connection, *method, said, result);
  }
  connection->release(handling.charge);
  metrics.in_flight.add(-1);
  handling.took = world.clock().now() - handling.arrival;
  if (method) {
    method->metrics.requests.add();
    method->metrics.seconds.observe(to_seconds(handling.took));
    if (!result) method->metrics.errors.add();
  }
  answer(*connection, handling, std::move(result));
}

Result<void> RpcServer::Impl::admit(ServerConnection& connection, const Method& method) {
  const std::optional<PeerIdentity>& who = connection.identity();
  if (!who || may_call(method.callers, who->role)) return {};
  Error refusal(ErrorCode::kUnauthorized, fmt::format("{} needs {}", method.name, certificate_of(method.callers)));
  if (connection.first_refusal()) {
    log_warning("rpc.role_refused", "peer={} name={} program={} error={}", connection.peer(), quoted(who->name),
                quoted(connection.hello().program), quoted(refusal.context));
  }
  return refusal;
}

// A master that is not the leader has done nothing. The command repeats the request at the leader, which logs it.
void RpcServer::Impl::audit(const ServerConnection& connection, const Method& method, const std::string& said,
                            const Result<RpcMessage>& result) {
  if (result.failed_with(ErrorCode::kNotLeader)) return;
  const std::string who = fmt::format("method={} peer={} name={} request={}", method.name, connection.peer(),
                                      quoted(connection.certificate_name()), quoted(said));
  if (result) {
    log_info("audit.done", "{}", who);
  } else {
    log_warning("audit.refused", "{} error={}", who, quoted(result.error().message()));
  }
}

// Leaves out the server's own time, which the client can compute.
std::string RpcServer::Impl::waits_of(const Handling& handling) const {
  if (handling.took < kExplainedFrom) return {};
  std::vector<Wait> waits = world.executor().causes().explain(handling.arrival, handling.arrival + handling.took);
  std::erase_if(waits, [](const Wait& wait) { return wait.kind == WaitKind::kOther; });
  return encode_waits(waits);
}

void RpcServer::Impl::answer(ServerConnection& connection, const Handling& handling, Result<RpcMessage> result) {
  if (!connection.open()) return;
  const FrameHeader& header = handling.header;
  if ((header.flags & kFlagNoAnswer) != 0) return;
  FrameHeader out{.kind = FrameKind::kAnswer,
                  .method = header.method,
                  .request_id = header.request_id,
                  .trace_id = header.trace_id};
  if (result) {
    size_t payload_bytes = payload_size(result->payload);
    if (result->message.size() > kMaxMessageBytes || payload_bytes > kMaxPayloadBytes) {
      result = Error(ErrorCode::kTooBig, fmt::format("the answer of {} has a message of {} and a payload of {} bytes",
                                                     handling.method->name, result->message.size(), payload_bytes));
      log_error("rpc.answer_too_big", "peer={} error={}", connection.peer(), quoted(result.error().context));
    }
  }
  if (!result) {
    out.kind = FrameKind::kError;
    result = RpcMessage{.message = encode_error(result.error())};
  }
  if (connection.hello().waits) append_waits(out, result->message, to_microseconds(handling.took), waits_of(handling));
  metrics.sent_bytes.add(
      static_cast<double>(kFrameHeaderBytes + result->message.size() + payload_size(result->payload)));
  connection.push(out, std::move(result->message), std::move(result->payload));
}

RpcServer::RpcServer(World& world, RpcServerOptions options)
    : impl_(std::make_unique<Impl>(world, std::move(options))) {
  handle(kPingMethod, "ping", answer_ping);
}

RpcServer::~RpcServer() = default;

void RpcServer::handle(MethodId method, std::string name, RpcHandler handler, Callers callers,
                       DescribeRequest describe) {
  CHECK(impl_->listeners.empty());
  RpcServerMetrics::OfMethod metrics = impl_->metrics.of_method(name);
  bool added =
      impl_->methods.emplace(method, Impl::Method{std::move(name), std::move(handler), callers, describe, metrics})
          .second;
  CHECK(added);
}

void RpcServer::set_cluster(ClusterId cluster) {
  impl_->options.hello.cluster = cluster;
}

Result<Address> RpcServer::listen(const Address& address) {
  CHECK(!impl_->stopping);
  Result<std::unique_ptr<Listener>> listener = impl_->world.transport().listen(address);
  if (!listener) return listener.error();
  Listener* added = impl_->listeners.emplace_back(std::move(*listener)).get();
  impl_->tasks->spawn(impl_->accept(added));
  return added->address();
}

std::vector<const RpcConnection*> RpcServer::connections() const {
  std::vector<const RpcConnection*> open;
  for (const auto& [id, connection] : impl_->connections) {
    if (connection->open()) open.push_back(connection.get());
  }
  return open;
}

Task<void> RpcServer::stop() {
  impl_->stopping = true;
  for (auto& listener : impl_->listeners)
    listener->close();
  for (auto& [id, connection] : impl_->connections)
    connection->close_gently(Error(ErrorCode::kUnavailable, "the server is shutting down"));
  co_await impl_->tasks->stop();
}

}  // namespace cairn
