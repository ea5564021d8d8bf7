#include "common/runtime/dialer.h"

#include <gtest/gtest.h>
#include <optional>

#include "common/sim/sim_names.h"

namespace cairn {
namespace {

// A client, and three machines that listen. The name "store" has the address of the first one.
class Dialing : public testing::Test {
 protected:
  using Connected = Result<std::unique_ptr<Stream>>;

  Dialing() {
    client.start();
    for (const char* name : {"a", "b", "c"}) {
      SimNode& node = simulator.add_node(name);
      node.start();
      listeners.push_back(*node.transport().listen({.host_or_path = name, .port = 7}));
    }
    names.set_addresses("store", {"a"});
  }

  static Task<void> connect_to_store(SimNode* node, Duration limit, std::optional<Connected>* result) {
    Connected stream =
        co_await node->transport().connect({.host_or_path = "store", .port = 7}, node->clock().now() + limit);
    result->emplace(std::move(stream));
  }
  Connected connect(Duration limit = 2s) {
    std::optional<Connected> result;
    const TimePoint began = simulator.now();
    client.spawn(connect_to_store(&client, limit, &result));
    EXPECT_TRUE(simulator.run_until([&] { return result.has_value(); }, 60s));
    took = simulator.now() - began;
    return std::move(result).value_or(Error(ErrorCode::kIo));
  }
  // Learns the addresses, and lets them become old.
  void remember() {
    ASSERT_TRUE(connect());
    simulator.run_for(60s);
  }
  static Task<void> read_until_closed(Stream* stream, std::shared_ptr<bool> closed) {
    std::byte byte{};
    (void)co_await stream->read_some(std::span(&byte, 1));
    *closed = true;
  }
  bool is_closed_within(Stream& stream, Duration limit) {
    auto closed = std::make_shared<bool>(false);
    client.spawn(read_until_closed(&stream, closed));
    return simulator.run_until([&] { return *closed; }, limit);
  }
  void cut_off(const std::string& name) { simulator.block(client, *simulator.find_node(name)); }

  Simulator simulator{1};
  SimNames& names = simulator.names();
  SimNode& client = simulator.add_node("client");
  std::vector<std::unique_ptr<Listener>> listeners;
  Duration took{};
};

TEST_F(Dialing, SlowLookupsHardlyDelayAKnownName) {
  remember();
  names.set_delay(5s);
  ASSERT_TRUE(connect());
  EXPECT_LT(took, 150ms);
  ASSERT_TRUE(connect());
  EXPECT_LT(took, 20ms) << "the same lookup has delayed two connections";
}

TEST_F(Dialing, KnownNameWorksWhileLookupsFail) {
  remember();
  names.set_failing(true);
  Connected stream = connect();
  ASSERT_TRUE(stream);
  EXPECT_FALSE(is_closed_within(**stream, 60s));
}

TEST_F(Dialing, FirstLookupContinuesAfterTheDeadline) {
  names.set_delay(5s);
  EXPECT_TRUE(connect().failed_with(ErrorCode::kTimeout));
  simulator.run_for(4s);
  EXPECT_TRUE(connect());
}

TEST_F(Dialing, NewProcessRemembersNothing) {
  remember();
  names.set_failing(true);
  client.crash(Crash::kProcess);
  client.start();
  EXPECT_TRUE(connect().failed_with(ErrorCode::kUnavailable));
}

TEST_F(Dialing, NameWorksIfAnyOfItsAddressesDoes) {
  names.set_addresses("store", {"a", "b", "c"});
  cut_off("a");
  listeners[1].reset();
  ASSERT_TRUE(connect(500ms));
  simulator.run_for(60s);
  ASSERT_TRUE(connect(500ms));
  EXPECT_LT(took, 20ms) << "the address that worked was not tried first";
}

TEST_F(Dialing, QuickAnswerReplacesTheRememberedAddress) {
  remember();
  names.set_delay(10ms);
  names.set_addresses("store", {"b"});
  listeners[1].reset();
  EXPECT_FALSE(connect()) << "it has connected to the previous address";
}

TEST_F(Dialing, NewAddressIsTriedWhileThePreviousOneIsSilent) {
  remember();
  names.set_delay(1s);
  names.set_addresses("store", {"b"});
  cut_off("a");
  EXPECT_TRUE(connect());
}

TEST_F(Dialing, ConnectionToAPreviousAddressEndsWhenALookupSucceeds) {
  remember();
  names.set_failing(true);
  names.set_addresses("store", {"b"});
  Connected stream = connect();
  ASSERT_TRUE(stream);
  simulator.run_for(20s);
  names.set_failing(false);
  EXPECT_TRUE(is_closed_within(**stream, 10s));
}

}  // namespace
}  // namespace cairn
