// How an RpcClient handles servers that are late, down, incompatible or faulty, in each TestWorld.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/units.h"
#include "played_server.h"

namespace cairn {
namespace {

using testing::HasSubstr;

class RpcClientFault : public PlayedServerTest {
 protected:
  // Only the simulator pings this often: in real time, a busy machine would look like a server that has stopped.
  static constexpr Duration kKeepAlive = 250ms;

  // ---- deadlines

  Task<void> deadline_passes() {
    Result<RpcMessage> answer = co_await call(kEcho, text("connect"));
    EXPECT_TRUE(answer);
    TimePoint begin = world.clock().now();
    answer = co_await call_briefly(kHold, text("slow"), 30ms);
    EXPECT_TRUE(answer.failed_with(ErrorCode::kTimeout));
    EXPECT_THAT(answer.error().context, HasSubstr("no answer from " + to_string(address) + " (waited "));
    EXPECT_GE(world.clock().now() - begin, 30ms);
    EXPECT_LT(world.clock().now() - begin, patience(5s));
    // The late answer is dropped, and the connection remains usable.
    service.release();
    answer = co_await call(kEcho, text("after"));
    EXPECT_TRUE(answer && answer->message == "after");
    EXPECT_EQ(metric("cairn_rpc_client_in_flight"), 0);
    answer = co_await client->call(kEcho, text("late already"), {.deadline = world.clock().now()});
    EXPECT_TRUE(answer.failed_with(ErrorCode::kTimeout));
  }

  Task<void> deadlines_in_any_order() {
    TaskGroup group(world.executor(), world.clock());
    group.spawn(call_into(kHold, text("1"), {.deadline = much_later()}, &first));
    group.spawn(call_into(kHold, text("2"), {.deadline = in(20ms)}, &second));
    group.spawn(call_into(kHold, text("3"), {.deadline = in(40ms)}, &third));
    co_await wait_for(&second);
    EXPECT_TRUE(second->failed_with(ErrorCode::kTimeout));
    co_await wait_for(&third);
    EXPECT_TRUE(third->failed_with(ErrorCode::kTimeout));
    EXPECT_FALSE(first);
    service.release();
    co_await wait_for(&first);
    EXPECT_TRUE(first->has_value());
    co_await group.stop();
  }

  Task<void> late_answer_is_dropped() {
    Result<RpcMessage> answer = co_await call(kEcho, text("connect"));
    EXPECT_TRUE(answer);
    answer = co_await call_briefly(kHold, with_payload(pattern(kMiB)), 30ms);
    EXPECT_TRUE(answer.failed_with(ErrorCode::kTimeout));
    service.release();
    answer = co_await call(kEcho, text("behind it"));
    EXPECT_TRUE(answer && answer->message == "behind it" && answer->payload.empty());
  }

  // ---- servers that fail

  Task<void> server_goes() {
    TaskGroup group(world.executor(), world.clock());
    size_t lost = 0;
    client->on_disconnect([&lost] { ++lost; });
    group.spawn(call_into(kHold, text("1"), {.deadline = much_later()}, &first));
    group.spawn(call_into(kHold, text("2"), {.deadline = much_later()}, &second));
    co_await service.wait_for_started(2);
    service.release();
    TimePoint begin = world.clock().now();
    service.hold_again();
    server.reset();  // like a crash: without a goodbye
    co_await wait_for(&first);
    co_await wait_for(&second);
    EXPECT_TRUE(first->failed_with(ErrorCode::kUnavailable));
    EXPECT_THAT(first->error().context, HasSubstr("lost the connection to " + to_string(address)));
    EXPECT_TRUE(second->failed_with(ErrorCode::kUnavailable));
    EXPECT_LT(world.clock().now() - begin, patience(5s));
    EXPECT_FALSE(client->connected());
    co_await group.stop();
    EXPECT_EQ(lost, 1u);
    client->on_disconnect(nullptr);
  }

  Task<void> server_goes_in_the_middle_of_an_answer(size_t sent_bytes) {
    co_await become_the_server();
    TaskGroup group(world.executor(), world.clock());
    group.spawn(call_into(kBlob, text("x"), {.deadline = soon()}, &first));
    group.spawn(call_into(kBlob, text("x"), {.deadline = soon()}, &second));
    BareStream bare = co_await accept_greeted();
    Result<BareStream::Frame> one = co_await bare.receive();
    Result<BareStream::Frame> two = co_await bare.receive();
    std::string bytes = answer_bytes(sent_bytes % 2 == 0 ? *one : *two, "message", std::string(100'000, 'z'));
    Result<void> sent = co_await bare.send(bytes.substr(0, sent_bytes));
    EXPECT_TRUE(sent);
    bare.stream().close();
    co_await wait_for(&first);
    co_await wait_for(&second);
    EXPECT_TRUE(first->failed_with(ErrorCode::kUnavailable));
    EXPECT_TRUE(second->failed_with(ErrorCode::kUnavailable));
    co_await group.stop();
    co_await client->stop();
    listener.reset();
  }

  Task<void> comes_back() {
    Result<RpcMessage> answer = co_await call(kEcho, text("1"));
    EXPECT_TRUE(answer);
    for (int round = 0; round < 3; ++round) {
      co_await server->stop();
      server = std::make_unique<RpcServer>(world, server_options);
      service.add_to(*server);
      Result<Address> again = server->listen(address);
      EXPECT_TRUE(again) << again.error().message();
      // The first call may still use the old connection, and fail immediately. The next one reconnects.
      answer = co_await call(kEcho, text("2"));
      if (!answer) {
        EXPECT_EQ(answer.code(), ErrorCode::kUnavailable);
        answer = co_await call(kEcho, text("2"));
      }
      EXPECT_TRUE(answer) << answer.error().message();
    }
  }

  Task<void> nobody_there() {
    client_options.reconnect_pause_min = 200ms;
    client_options.reconnect_pause_max = 200ms;
    start_client();
    co_await server->stop();
    TimePoint begin = world.clock().now();
    for (int i = 0; i < 5; ++i) {
      Result<RpcMessage> answer = co_await call(kEcho, text("anybody?"));
      EXPECT_TRUE(answer.failed_with(ErrorCode::kUnavailable));
      EXPECT_THAT(answer.error().context, HasSubstr(to_string(address)));
    }
    const auto attempts = static_cast<int64_t>(metric("cairn_rpc_client_failed_connects_total"));
    const Duration took = world.clock().now() - begin;
    EXPECT_GE(attempts, 1);
    EXPECT_LE(attempts, 1 + took / 200ms);  // after a failed attempt, the client pauses
    EXPECT_LT(took, patience(200ms));
    co_await group_sleep_until(in(251ms));
    Result<RpcMessage> answer = co_await call(kEcho, text("anybody?"));
    EXPECT_TRUE(answer.failed_with(ErrorCode::kUnavailable));
    EXPECT_EQ(metric("cairn_rpc_client_failed_connects_total"), static_cast<double>(attempts + 1));
  }

  Task<void> no_hello_comes() {
    co_await become_the_server();
    // The server's kernel accepts the connection. On a busy machine, the time may be over even before that.
    std::string reason;
    for (Duration time = 50ms; time < patience(100ms) && !reason.contains("no hello"); time *= 2) {
      client_options.connect_timeout = time;
      start_client();
      Result<RpcMessage> answer = co_await call(kEcho, text("x"));
      EXPECT_TRUE(answer.failed_with(ErrorCode::kUnavailable));
      if (!answer) reason = answer.error().context;
    }
    EXPECT_THAT(reason, HasSubstr("no hello came in time"));
    listener.reset();
  }

  Task<void> garbage_for_a_hello() {
    co_await become_the_server();
    TaskGroup group(world.executor(), world.clock());
    group.spawn(call_into(kEcho, text("x"), {.deadline = soon()}, &first));
    BareStream bare = co_await accept_bare();
    Result<void> sent = co_await bare.send("HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\nServer: nginx\r\n\r\n");
    EXPECT_TRUE(sent);
    co_await wait_for(&first);
    EXPECT_TRUE(first->failed_with(ErrorCode::kBadMessage));
    EXPECT_THAT(first->error().context, HasSubstr("connecting to " + to_string(address) + ": not a frame"));
    co_await group.stop();
    listener.reset();
  }

  Task<void> garbage_for_an_answer(std::string garbage, std::string reason) {
    co_await become_the_server();
    TaskGroup group(world.executor(), world.clock());
    group.spawn(call_into(kEcho, text("x"), {.deadline = soon()}, &first));
    BareStream bare = co_await accept_greeted();
    Result<BareStream::Frame> request = co_await bare.receive();
    EXPECT_TRUE(request);
    Result<void> sent = co_await bare.send(std::move(garbage));
    EXPECT_TRUE(sent);
    co_await wait_for(&first);
    EXPECT_TRUE(first->failed_with(ErrorCode::kUnavailable));
    EXPECT_THAT(first->error().context, HasSubstr(reason));
    co_await group.stop();
    listener.reset();
  }

  Task<void> answers_to_nobody() {
    co_await become_the_server();
    TaskGroup group(world.executor(), world.clock());
    group.spawn(call_into(kEcho, text("x"), {.deadline = soon()}, &first));
    BareStream bare = co_await accept_greeted();
    Result<BareStream::Frame> request = co_await bare.receive();
    BareStream::Frame stranger = *request;
    stranger.header.request_id += 1ull << 32;
    std::string bytes = answer_bytes(stranger, "not yours", std::string(300'000, 'p'));
    stranger.header.request_id = 12345;
    bytes += answer_bytes(stranger, "nor yours", "");
    bytes += answer_bytes(*request, "yours", "");
    bytes += answer_bytes(*request, "again", "");
    Result<void> sent = co_await bare.send(std::move(bytes));
    EXPECT_TRUE(sent);
    co_await wait_for(&first);
    EXPECT_TRUE(*first && (*first)->message == "yours");
    co_await group.stop();
    listener.reset();
  }

  // ---- keep-alive

  // The connection exists and the server's kernel accepts data, but the server does not read it.
  Task<void> server_that_has_stopped() {
    co_await become_the_server();
    TaskGroup group(world.executor(), world.clock());
    TimePoint begin = world.clock().now();
    group.spawn(call_into(kHold, text("slow"), {.deadline = much_later()}, &first));
    BareStream bare = co_await accept_greeted();
    co_await wait_for(&first);
    EXPECT_TRUE(first->failed_with(ErrorCode::kUnavailable));
    EXPECT_THAT(first->error().context, HasSubstr("no longer responds"));
    EXPECT_GE(world.clock().now() - begin, 2 * client_options.keep_alive);
    EXPECT_LT(world.clock().now() - begin, patience(20s));
    co_await group.stop();
    listener.reset();
  }

  // The server is healthy, but has reached its limits.
  Task<void> server_that_is_full() {
    TaskGroup group(world.executor(), world.clock());
    std::optional<Result<RpcMessage>> results[6];
    for (auto& result : results)
      group.spawn(call_into(kHold, with_payload(pattern(kMiB)), {.deadline = much_later()}, &result));
    co_await service.wait_for_started(2);
    co_await group_sleep_until(in(test_world->simulated() ? 6 * kKeepAlive : kKeepAlive));
    EXPECT_TRUE(client->connected());
    service.release();
    for (auto& result : results) {
      co_await wait_for(&result);
      EXPECT_TRUE(result->has_value()) << result->error().message();
    }
    co_await group.stop();
  }

  // A large payload on a slow link: data keeps arriving, but no frame is complete.
  Task<void> answer_that_trickles() {
    co_await become_the_server();
    TaskGroup group(world.executor(), world.clock());
    group.spawn(call_into(kBlob, text("x"), {.deadline = much_later()}, &first));
    BareStream bare = co_await accept_greeted();
    Result<BareStream::Frame> request = co_await bare.receive();
    EXPECT_TRUE(request);
    std::string bytes = answer_bytes(*request, "", std::string(kMiB, 'z'));
    for (size_t at = 0; at < bytes.size(); at += 100'000) {
      Result<void> sent = co_await bare.send(bytes.substr(at, 100'000));
      EXPECT_TRUE(sent);
      co_await group_sleep_until(in(test_world->simulated() ? kKeepAlive / 2 : Duration(1ms)));
    }
    co_await wait_for(&first);
    EXPECT_TRUE(first->has_value()) << first->error().message();
    co_await group.stop();
    listener.reset();
  }

  // ---- hello

  Task<void> refused_with(ErrorCode code, std::string context) {
    Result<RpcMessage> answer = co_await call(kEcho, text("x"));
    EXPECT_TRUE(answer.failed_with(code));
    EXPECT_THAT(answer.error().context, HasSubstr(context));
    EXPECT_FALSE(client->connected());
  }

  Task<void> cluster_is_learnt() {
    Result<RpcMessage> answer = co_await call(kEcho, text("x"));
    EXPECT_TRUE(answer) << answer.error().message();
    server->set_cluster(ClusterId(8));
    client_options.reconnect_pause_min = 0ms;
    client_options.reconnect_pause_max = 0ms;
    start_client();
    co_await refused_with(
        ErrorCode::kWrongCluster,
        "test-server 1 belongs to cluster 0000000000000008, test-client 1 to cluster 0000000000000007");
    client->set_cluster(ClusterId(8));
    answer = co_await call(kEcho, text("x"));
    EXPECT_TRUE(answer) << answer.error().message();
  }

  Task<void> server_that_does_not_check() {
    co_await become_the_server();
    server_options.hello.cluster = ClusterId(9);
    TaskGroup group(world.executor(), world.clock());
    group.spawn(call_into(kEcho, text("x"), {.deadline = soon()}, &first));
    BareStream bare = co_await accept_greeted();
    co_await wait_for(&first);
    EXPECT_TRUE(first->failed_with(ErrorCode::kWrongCluster));
    co_await group.stop();
    listener.reset();
  }
};

TEST_P(RpcClientFault, ACallEndsAtItsDeadline) {
  run(deadline_passes());
}
TEST_P(RpcClientFault, DeadlinesPassInAnyOrder) {
  run(deadlines_in_any_order());
}
TEST_P(RpcClientFault, ALateAnswerIsDropped) {
  run(late_answer_is_dropped());
}
TEST_P(RpcClientFault, CallsInFlightFailAtOnceWhenTheServerGoes) {
  run(server_goes());
}
TEST_P(RpcClientFault, AnAnswerCutOffInItsHeaderIsAFailure) {
  run(server_goes_in_the_middle_of_an_answer(30));
}
TEST_P(RpcClientFault, AnAnswerCutOffInItsMessageIsAFailure) {
  run(server_goes_in_the_middle_of_an_answer(56));
}
TEST_P(RpcClientFault, AnAnswerCutOffInItsPayloadIsAFailure) {
  run(server_goes_in_the_middle_of_an_answer(50'000));
}
TEST_P(RpcClientFault, AnAnswerCutOffInItsPayloadInPlaceIsAFailure) {
  run(server_goes_in_the_middle_of_an_answer(50'001));
}
TEST_P(RpcClientFault, ConnectsAgainWhenTheServerIsBack) {
  run(comes_back());
}
TEST_P(RpcClientFault, FailsAtOnceWhereNobodyIsAndDialsSeldom) {
  run(nobody_there());
}
TEST_P(RpcClientFault, AServerThatSaysNothingIsUnavailable) {
  run(no_hello_comes());
}
TEST_P(RpcClientFault, AServerOfAnotherKindIsNamed) {
  run(garbage_for_a_hello());
}
TEST_P(RpcClientFault, GarbageBreaksTheConnection) {
  run(garbage_for_an_answer(std::string(60, 'g'), "not a frame"));
}
TEST_P(RpcClientFault, ARequestFromAServerBreaksTheConnection) {
  run(garbage_for_an_answer(frame_bytes(FrameHeader{.kind = FrameKind::kRequest}, ""),
                            "a frame of kind 2 from a server"));
}
TEST_P(RpcClientFault, AHugeAnswerBreaksTheConnection) {
  std::array<char, kFrameHeaderBytes> bytes =
      encode_header(FrameHeader{.kind = FrameKind::kAnswer, .payload_bytes = 0xFFFFFFFF});
  run(garbage_for_an_answer(std::string(bytes.data(), bytes.size()), "a payload of 4294967295 bytes"));
}
TEST_P(RpcClientFault, AGoodbyeIsTheReason) {
  run(garbage_for_an_answer(frame_bytes(FrameHeader{.kind = FrameKind::kGoodbye},
                                        encode_error(Error(ErrorCode::kUnavailable, "going down for repair"))),
                            "going down for repair"));
}
TEST_P(RpcClientFault, AnswersToNobodyAreDropped) {
  run(answers_to_nobody());
}
TEST_P(RpcClientFault, AServerThatHasStoppedIsFound) {
  client_options.keep_alive = 50ms;
  run(server_that_has_stopped());
}
TEST_P(RpcClientFault, AServerThatTakesNoMoreRequestsIsAlive) {
  client_options.keep_alive = patience(kKeepAlive);
  server_options.requests_per_connection_max = 2;
  run(server_that_is_full());
}
TEST_P(RpcClientFault, AServerThatTakesNoMoreBytesIsAlive) {
  client_options.keep_alive = patience(kKeepAlive);
  server_options.memory_per_connection_bytes = 5 * kMiB / 2;
  run(server_that_is_full());
}
TEST_P(RpcClientFault, AServerIsAliveWhenTheClientMaySendNoMore) {
  client_options.keep_alive = patience(kKeepAlive);
  client_options.memory_in_flight_bytes = 5 * kMiB / 2;
  run(server_that_is_full());
}
TEST_P(RpcClientFault, AnAnswerThatTricklesIsASignOfLife) {
  client_options.keep_alive = patience(kKeepAlive);
  run(answer_that_trickles());
}
TEST_P(RpcClientFault, AnotherProtocolIsRefusedWithBothVersions) {
  client_options.hello.protocol_min = 2;
  client_options.hello.protocol_max = 3;
  run(refused_with(ErrorCode::kProtocol, "test-server 1 speaks protocol 1 to 1, test-client 1 speaks 2 to 3"));
}
TEST_P(RpcClientFault, AnotherClusterIsRefusedWithBothIds) {
  client_options.hello.cluster = ClusterId(0xBEEF);
  run(refused_with(ErrorCode::kWrongCluster,
                   "test-server 1 belongs to cluster 0000000000000007, test-client 1 to cluster 000000000000beef"));
}
TEST_P(RpcClientFault, AServerWithoutAClusterLearnsIt) {
  server_options.hello.cluster = ClusterId();
  run(cluster_is_learnt());
}
TEST_P(RpcClientFault, TheClientChecksTheClusterToo) {
  run(server_that_does_not_check());
}

CAIRN_RPC_WORLDS(RpcClientFault);

}  // namespace
}  // namespace cairn
