// A path that carries small packets but drops full ones: the MTU of a link is too small, and no router reports it. TCP
// repeats the lost packet forever, and all later data waits for it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <optional>

#include "common/rpc/rpc.h"
#include "common/sim/sim_world.h"

namespace cairn {
namespace {

using testing::HasSubstr;
constexpr MethodId kNarrowEcho = 1;
constexpr size_t kPacketBytes = 1400;

class NarrowStream final : public Stream {
 public:
  NarrowStream(std::unique_ptr<Stream> stream, const bool* narrow) : stream_(std::move(stream)), narrow_(narrow) {}
  Task<Result<size_t>> read_some(std::span<std::byte> out) override { return stream_->read_some(out); }
  Task<Result<void>> write(std::span<const std::span<const std::byte>> pieces) override {
    size_t bytes = 0;
    for (std::span<const std::byte> piece : pieces)
      bytes += piece.size();
    stuck_ = stuck_ || (*narrow_ && bytes > kPacketBytes);
    return stuck_ ? taken() : stream_->write(pieces);
  }
  void close() override { stream_->close(); }
  std::string peer() const override { return stream_->peer(); }

 private:
  static Task<Result<void>> taken() { co_return Result<void>(); }
  std::unique_ptr<Stream> stream_;
  const bool* narrow_;
  bool stuck_ = false;
};

class NarrowTransport final : public Transport {
 public:
  NarrowTransport(Transport& plain, const bool* narrow) : plain_(plain), narrow_(narrow) {}
  Task<Result<std::unique_ptr<Stream>>> connect(Address address, TimePoint deadline) override {
    return dial(&plain_, narrow_, std::move(address), deadline);
  }
  Result<std::unique_ptr<Listener>> listen(const Address& address) override { return plain_.listen(address); }

 private:
  static Task<Result<std::unique_ptr<Stream>>> dial(Transport* plain, const bool* narrow, Address address,
                                                    TimePoint deadline) {
    Result<std::unique_ptr<Stream>> stream = co_await plain->connect(std::move(address), deadline);
    if (!stream) co_return stream.error();
    co_return std::make_unique<NarrowStream>(std::move(*stream), narrow);
  }
  Transport& plain_;
  const bool* narrow_;
};

class NarrowWorld final : public World {
 public:
  NarrowWorld(SimNode& node, const bool* narrow) : node_(node), transport_(node.transport(), narrow) {}
  Executor& executor() override { return node_.executor(); }
  Clock& clock() override { return node_.clock(); }
  Random& random() override { return node_.random(); }
  Disk& disk() override { return node_.disk(); }
  Transport& transport() override { return transport_; }
  Metrics& metrics() override { return node_.metrics(); }
  std::unique_ptr<BlockingPool> make_pool(std::string name, size_t threads) override {
    return node_.make_pool(std::move(name), threads);
  }
  std::string boot_id() override { return node_.boot_id(); }

 private:
  SimNode& node_;
  NarrowTransport transport_;
};

class RpcNarrowPath : public testing::Test {
 protected:
  RpcNarrowPath() {
    node_.start();
    world_.emplace(node_, &narrow_);
    server_.emplace(node_, RpcServerOptions{});
    server_->handle(kNarrowEcho, "echo", [](RpcRequest request) { return echo(std::move(request)); });
    Result<Address> address = server_->listen(*parse_address("127.0.0.1:0"));
    EXPECT_TRUE(address);
    client_.emplace(*world_, *address, RpcClientOptions{});
  }
  static Task<Result<RpcMessage>> echo(RpcRequest request) {
    co_return RpcMessage{.message = std::move(request.message), .payload = {}};
  }
  static Task<void> call_into(RpcClient* client, TimePoint deadline, std::optional<Result<RpcMessage>>* out) {
    Result<RpcMessage> answer =
        co_await client->call(kNarrowEcho, RpcMessage{.message = "small", .payload = {}}, {.deadline = deadline});
    out->emplace(std::move(answer));
  }
  // Makes a small request. Returns its result, and how long it took.
  std::pair<Result<RpcMessage>, Duration> call() {
    std::optional<Result<RpcMessage>> answer;
    TimePoint begin = simulator_.now();
    node_.spawn(call_into(&*client_, node_.clock().now() + 10s, &answer));
    EXPECT_TRUE(simulator_.run_until([&] { return answer.has_value(); }, 11s));
    return {std::move(*answer), simulator_.now() - begin};
  }

  bool narrow_ = false;
  Simulator simulator_{1};
  SimNode& node_ = simulator_.add_node("127.0.0.1");
  std::optional<NarrowWorld> world_;
  std::optional<RpcServer> server_;
  std::optional<RpcClient> client_;
};

TEST_F(RpcNarrowPath, SmallRequestsDoNotMakeItLookWell) {
  narrow_ = true;
  EXPECT_TRUE(call().first);
  simulator_.run_for(2s);
  EXPECT_FALSE(client_->connected());
  // The first call finds the cause. The next ones fail immediately.
  auto [found_out, took] = call();
  ASSERT_TRUE(found_out.failed_with(ErrorCode::kUnavailable));
  EXPECT_THAT(found_out.error().context, HasSubstr("the MTU of a link on the way"));
  EXPECT_LE(took, 2s);
  for (int i = 0; i < 50; ++i) {
    auto [refused, at_once] = call();
    EXPECT_TRUE(refused.failed_with(ErrorCode::kUnavailable));
    EXPECT_LT(at_once, 1ms);
    simulator_.run_for(100ms);
  }
  narrow_ = false;
  (void)call();
  simulator_.run_for(3s);
  (void)call();
  simulator_.run_for(1s);
  EXPECT_TRUE(call().first) << "the path must be usable again";
}

TEST_F(RpcNarrowPath, OneThatBecomesNarrowIsFoundWhileItIsUsed) {
  for (int i = 0; i < 100; ++i) {
    EXPECT_TRUE(call().first);
    simulator_.run_for(100ms);
  }
  narrow_ = true;
  size_t failed = 0;
  for (int i = 0; i < 350; ++i) {
    failed += call().first ? 0 : 1;
    simulator_.run_for(100ms);
  }
  EXPECT_GT(failed, 10u);
}

}  // namespace
}  // namespace cairn
