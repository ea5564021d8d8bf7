// RpcTest, the fixture of the RPC tests: a server with a few methods in each TestWorld (TCP, Unix sockets, simulated),
// its clients, and bare streams for peers that violate the protocol.
#pragma once

#include <gtest/gtest.h>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "common/rpc/frame.h"
#include "common/rpc/rpc.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "tests/unit/common/runtime/test_worlds.h"

namespace cairn {

inline constexpr MethodId kEcho = 1;      // returns the message and the payload
inline constexpr MethodId kHold = 2;      // answers after release()
inline constexpr MethodId kRefuse = 3;    // fails with kNoSpace, and the message as context
inline constexpr MethodId kBlob = 4;      // returns as many bytes of payload as the message says
inline constexpr MethodId kDeadline = 5;  // returns the handler's remaining time in ms, and the trace id
inline constexpr MethodId kUnknown = 99;

// pattern() returns the beginning of a fixed sequence of up to 8 MiB. is_pattern() checks whether `bytes` are its
// beginning.
Buffer pattern(size_t size);
bool is_pattern(std::span<const std::byte> bytes);

inline RpcMessage text(std::string message) {
  return RpcMessage{.message = std::move(message), .payload = {}};
}

inline RpcMessage with_payload(Buffer payload) {
  RpcMessage message;
  message.payload.push_back(std::move(payload));
  return message;
}

// The server's methods, with counters that tests can wait for.
class Service {
 public:
  explicit Service(World& world) : world_(world), changed_(world.executor()) {}

  void add_to(RpcServer& server) {
    server.handle(kEcho, "echo", [this](RpcRequest request) { return echo(std::move(request)); });
    server.handle(kHold, "hold", [this](RpcRequest request) { return hold(std::move(request)); });
    server.handle(kRefuse, "refuse", [this](RpcRequest request) { return refuse(std::move(request)); });
    server.handle(kBlob, "blob", [this](RpcRequest request) { return blob(std::move(request)); });
    server.handle(kDeadline, "deadline", [this](RpcRequest request) { return deadline(std::move(request)); });
  }

  void release() {
    released_ = true;
    changed_.notify_all();
  }
  void hold_again() { released_ = false; }
  size_t started = 0;
  size_t finished = 0;
  size_t holding = 0;
  // Waits until `count` handlers of kHold and kBlob have started.
  Task<void> wait_for_started(size_t count) {
    while (started < count)
      co_await changed_.wait();
  }
  Task<void> wait_for_finished(size_t count) {
    while (finished < count)
      co_await changed_.wait();
  }

 private:
  Task<Result<RpcMessage>> echo(RpcRequest request) {
    RpcMessage answer{.message = std::move(request.message), .payload = {}};
    if (!request.payload.empty()) answer.payload.push_back(std::move(request.payload));
    co_return answer;
  }
  Task<Result<RpcMessage>> hold(RpcRequest request) {
    begin();
    ++holding;
    while (!released_)
      co_await changed_.wait();
    --holding;
    end();
    Result<RpcMessage> answer = co_await echo(std::move(request));
    co_return answer;
  }
  Task<Result<RpcMessage>> refuse(RpcRequest request) {
    co_return Error(ErrorCode::kNoSpace, std::move(request.message));
  }
  Task<Result<RpcMessage>> blob(RpcRequest request) {
    begin();
    RpcMessage answer = with_payload(pattern(std::stoul(request.message)));
    answer.message = "blob";
    end();
    co_return answer;
  }
  Task<Result<RpcMessage>> deadline(RpcRequest request) {
    auto left = std::chrono::duration_cast<std::chrono::milliseconds>(request.deadline - world_.clock().now());
    if (request.deadline == kNever) left = std::chrono::milliseconds(-1);
    co_return text(std::to_string(left.count()) + " " + std::to_string(request.trace_id));
  }
  void begin() {
    ++started;
    changed_.notify_all();
  }
  void end() {
    ++finished;
    changed_.notify_all();
  }

  World& world_;
  Condition changed_;
  bool released_ = false;
};

// A connection without RPC, over which tests send any bytes.
class BareStream {
 public:
  explicit BareStream(std::unique_ptr<Stream> stream) : stream_(std::move(stream)) {}

  Task<Result<void>> send(std::string bytes) {
    std::span<const std::byte> piece = std::as_bytes(std::span(bytes));
    Result<void> sent = co_await stream_->write(std::span(&piece, 1));
    co_return sent;
  }
  Task<Result<void>> send_frame(FrameHeader header, std::string message, std::string payload = {});
  // A received frame, without its payload.
  struct Frame {
    FrameHeader header;
    std::string message;
  };
  Task<Result<Frame>> receive();
  // Like receive(), but skips the signs of life that a server sends while it reads no requests.
  Task<Result<Frame>> receive_answer();
  // Reads until the other side closes the connection, and returns everything.
  Task<std::string> receive_all();
  Stream& stream() { return *stream_; }

 private:
  std::unique_ptr<Stream> stream_;
};

std::string frame_bytes(FrameHeader header, std::string_view message, std::string_view payload = {});
std::string hello_frame(Hello hello);

using WorldMaker = std::unique_ptr<TestWorld> (*)();

class RpcTest : public testing::TestWithParam<WorldMaker> {
 protected:
  RpcTest() {
    server_options.hello_timeout = patience(server_options.hello_timeout);
    client_options.connect_timeout = patience(client_options.connect_timeout);
    client_options.keep_alive = patience(client_options.keep_alive);
  }

  std::unique_ptr<TestWorld> test_world = GetParam()();
  World& world = test_world->world();
  RpcServerOptions server_options{.hello = {.cluster = ClusterId(7), .program = "test-server 1"}};
  RpcClientOptions client_options{.hello = {.cluster = ClusterId(7), .program = "test-client 1"}};
  Service service{world};
  std::unique_ptr<RpcServer> server;
  std::unique_ptr<RpcClient> client;
  Address address;

  TimePoint in(Duration duration) { return world.clock().now() + duration; }
  Duration patience(Duration exact) const { return test_world->patience(exact); }
  TimePoint soon() { return in(patience(10s)); }
  TimePoint much_later() { return in(patience(60s)); }

  void start_server();
  void start_client() { client = std::make_unique<RpcClient>(world, address, client_options); }
  // Starts the server and a client, runs `body`, and stops both.
  void run(Task<void> body);
  Task<void> whole(Task<void> body);
  Task<void> stop_all();

  Task<Result<RpcMessage>> call(MethodId method, RpcMessage request);
  // Makes a call whose deadline is `time` away. Repeats it if a busy machine lets that pass before the call begins.
  Task<Result<RpcMessage>> call_briefly(MethodId method, RpcMessage request, Duration time);
  Task<BareStream> connect_bare();
  // Like connect_bare(), but also exchanges the hellos.
  Task<BareStream> connect_greeted();
  // Makes `count` calls with another client. After them, the server has completed its earlier work.
  Task<void> round_trips(size_t count);
  double metric(std::string_view name);
};

// Runs the suite in each TestWorld.
#define CAIRN_RPC_WORLDS(suite)                                                     \
  INSTANTIATE_TEST_SUITE_P(Tcp, suite, testing::Values(make_real_test_world));      \
  INSTANTIATE_TEST_SUITE_P(Unix, suite, testing::Values(make_unix_test_world));     \
  INSTANTIATE_TEST_SUITE_P(Simulated, suite, testing::Values(make_sim_test_world)); \
  static_assert(true)

}  // namespace cairn
