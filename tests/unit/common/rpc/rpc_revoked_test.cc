// Connections must end when their certificate expires or its authority is no longer accepted, but not when it is
// renewed. These tests use real certificates on the simulated network.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <optional>
#include <set>
#include <vector>

#include "common/rpc/rpc.h"
#include "common/sim/sim_world.h"
#include "common/tls/tls_transport.h"
#include "tests/unit/common/tls/test_certificates.h"

namespace cairn {
namespace {

using testing::HasSubstr;
constexpr MethodId kWork = 1;
constexpr int64_t kHourNs = 3600ll * 1'000'000'000ll;

// The World of a program with a certificate. Several of them share a simulated node.
class SecuredWorld final : public World {
 public:
  SecuredWorld(SimNode& node, std::shared_ptr<Credentials> credentials)
      : node_(node), transport_(make_tls_transport(node, node.transport(), std::move(credentials), {})) {}
  Executor& executor() override { return node_.executor(); }
  Clock& clock() override { return node_.clock(); }
  Random& random() override { return node_.random(); }
  Disk& disk() override { return node_.disk(); }
  Transport& transport() override { return *transport_; }
  Metrics& metrics() override { return node_.metrics(); }
  std::unique_ptr<BlockingPool> make_pool(std::string name, size_t threads) override {
    return node_.make_pool(std::move(name), threads);
  }
  std::string boot_id() override { return node_.boot_id(); }

 private:
  SimNode& node_;
  std::unique_ptr<Transport> transport_;
};

class RpcRevoked : public testing::Test {
 protected:
  RpcRevoked() { node.start(); }

  // Starts a server whose method takes 5 ms, and its client.
  void start(std::shared_ptr<Credentials> server_credentials, std::shared_ptr<Credentials> client_credentials) {
    server_world.emplace(node, std::move(server_credentials));
    client_world.emplace(node, std::move(client_credentials));
    server.emplace(*server_world, RpcServerOptions{.hello = {.program = "server"}});
    server->handle(kWork, "work", [this](RpcRequest request) { return work(std::move(request)); });
    Result<Address> address = server->listen(*parse_address("127.0.0.1:0"));
    ASSERT_TRUE(address);
    client.emplace(*client_world, *address, RpcClientOptions{.hello = {.program = "client"}});
  }
  Task<Result<RpcMessage>> work(RpcRequest request) {
    connections.insert(request.connection->id());
    Result<void> slept = co_await tasks.sleep_for(5ms);
    if (!slept) co_return slept.error();
    co_return RpcMessage{};
  }
  Task<void> call_into(std::vector<Error>* errors) {
    Result<RpcMessage> answer = co_await client->call(kWork, RpcMessage{}, {.deadline = node.clock().now() + 5s});
    ++answered;
    if (!answer) errors->push_back(answer.error());
  }
  // Makes a call every millisecond, and returns the errors.
  std::vector<Error> call_for(Duration time) {
    std::vector<Error> errors;
    TimePoint end = node.clock().now() + time;
    size_t calls = 0;
    answered = 0;
    while (node.clock().now() < end) {
      ++calls;
      tasks.spawn(call_into(&errors));
      simulator.run_for(1ms);
    }
    EXPECT_TRUE(simulator.run_until([&] { return answered == calls; }, 10s));
    return errors;
  }
  Error call_once() {
    std::vector<Error> errors;
    answered = 0;
    tasks.spawn(call_into(&errors));
    EXPECT_TRUE(simulator.run_until([&] { return answered == 1; }, 10s));
    return errors.empty() ? Error(ErrorCode::kAgain, "none") : errors.front();
  }
  WallTime wall() { return node.clock().wall(); }

  Simulator simulator{1};
  SimNode& node = simulator.add_node("127.0.0.1");
  TestCertificates certificates{wall()};
  std::optional<SecuredWorld> server_world;
  std::optional<SecuredWorld> client_world;
  std::optional<RpcServer> server;
  std::optional<RpcClient> client;
  std::set<uint64_t> connections;
  size_t answered = 0;
  TaskGroup tasks{node.executor(), node.clock()};
};

Task<void> drop_all(Listener* listener) {
  for (;;) {
    Result<std::unique_ptr<Stream>> dropped = co_await listener->accept();
    if (!dropped) co_return;
  }
}

TEST_F(RpcRevoked, ClientPausesLongerIfTheServerDropsItsHandshakes) {
  auto listener = node.transport().listen(*parse_address("127.0.0.1:0"));
  ASSERT_TRUE(listener);
  tasks.spawn(drop_all(listener->get()));
  client_world.emplace(node, certificates.credentials(PeerRole::kClient, "c"));
  client.emplace(*client_world, (*listener)->address(), RpcClientOptions{});
  const auto attempts_in = [this](Duration time) {
    const Counter& failed = node.metrics().counter("cairn_rpc_client_failed_connects_total", "");
    const double before = failed.value();
    for (const TimePoint end = node.clock().now() + time; node.clock().now() < end; simulator.run_for(50ms))
      EXPECT_EQ(call_once().code, ErrorCode::kUnavailable);
    return failed.value() - before;
  };
  EXPECT_GE(attempts_in(5s), 5);
  EXPECT_LE(attempts_in(20s), 11);
  (*listener)->close();
  EXPECT_GE(attempts_in(20s), 25) << "a server that is down is called often, to notice its return";
}

TEST_F(RpcRevoked, WhoeverLosesTheirAuthorityIsShutOut) {
  TestCertificates clients(wall());
  clients.put("ca.crt", clients.authority().certificate + certificates.authority().certificate);
  TlsFiles files = clients.issue(PeerRole::kClient, "c");
  auto own = Credentials::load(files, PeerRole::kClient, wall());
  certificates.put("ca.crt", clients.authority().certificate + certificates.authority().certificate);
  start(certificates.credentials(PeerRole::kMaster, "m"), *own);
  EXPECT_TRUE(call_for(3s).empty());
  EXPECT_EQ(connections.size(), 1u);
  certificates.put("ca.crt", certificates.authority().certificate);
  simulator.run_for(3s);
  Error error = call_once();
  EXPECT_EQ(error.code, ErrorCode::kUnauthorized);
  EXPECT_THAT(error.context, HasSubstr("does not know the certificate authority of this side's certificate"));
}

TEST_F(RpcRevoked, AnExpiredCertificateEndsItsConnection) {
  WallTime then{wall().ns - 10 * kDayNs + kHourNs};
  auto own = Credentials::load(certificates.issue(PeerRole::kClient, "c", then, 10), PeerRole::kClient, wall());
  start(certificates.credentials(PeerRole::kMaster, "m"), *own);
  EXPECT_TRUE(call_for(1s).empty());
  simulator.run_for(59 * 60s);
  EXPECT_TRUE(call_for(1s).empty());
  EXPECT_EQ(connections.size(), 1u);
  simulator.run_for(60s);
  Error error = call_once();
  EXPECT_EQ(error.code, ErrorCode::kUnauthorized);
  EXPECT_THAT(error.context, HasSubstr("is not valid now"));
}

TEST_F(RpcRevoked, RenewedCertificatesDisturbNobody) {
  WallTime then{wall().ns - 10 * kDayNs + kHourNs};
  auto servers = Credentials::load(certificates.issue(PeerRole::kMaster, "m", then, 10), PeerRole::kMaster, wall());
  auto own = Credentials::load(certificates.issue(PeerRole::kClient, "c", then, 10), PeerRole::kClient, wall());
  start(*servers, *own);
  EXPECT_TRUE(call_for(1s).empty());
  certificates.issue(PeerRole::kClient, "c", wall(), 90);
  EXPECT_TRUE(call_for(5s).empty());
  EXPECT_EQ(connections.size(), 2u) << "the client must reconnect with its new certificate";
  // The server keeps using its old certificate until it expires.
  certificates.issue(PeerRole::kMaster, "m", wall(), 90);
  EXPECT_TRUE(call_for(5s).empty());
  EXPECT_EQ(connections.size(), 2u);
  simulator.run_for(3600s - 15s);
  EXPECT_TRUE(call_for(10s).empty());
  EXPECT_EQ(connections.size(), 3u);
}

}  // namespace
}  // namespace cairn
