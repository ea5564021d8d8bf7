#include "master/activity/activity_board.h"

#include <gtest/gtest.h>

#include "common/proto/codec.h"
#include "tests/unit/common/runtime/manual_loop.h"

namespace cairn {
namespace {

class Board : public testing::Test {
 protected:
  ActivityReply sum(bool details = true) {
    clock_.advance(1s);
    return board_.sum({.details = details}, [this] { return members_; });
  }
  static Activity one_program(const std::string& name, uint64_t calls) {
    return {.total = {.calls = calls}, .programs = {{.name = name, .load = {.calls = calls}}}};
  }

  ManualLoop clock_;
  ActivityBoard board_{clock_};
  ActivityBoard::Members members_{.mounts = {{SessionId(1), "a:/m"}, {SessionId(2), "b:/m"}}, .servers = {}};
};

TEST_F(Board, MountsReportOnlyWhileSomebodyAsksForDetails) {
  sum(false);
  EXPECT_FALSE(board_.renewed(SessionId(1), Load{.calls = 5}));
  EXPECT_EQ(sum().activity.total.calls, 5U);
  EXPECT_TRUE(board_.renewed(SessionId(1), Load{}));
  clock_.advance(10s);
  EXPECT_FALSE(board_.report(SessionId(1), one_program("cc", 1)));
}

TEST_F(Board, RowsOfAllMountsAreAdded) {
  sum();
  board_.report(SessionId(1), one_program("cc", 10));
  EXPECT_FALSE(sum().complete);
  board_.report(SessionId(2), one_program("cc", 30));
  const ActivityReply reply = sum();
  EXPECT_TRUE(reply.complete);
  EXPECT_EQ(reply.activity.programs,
            (std::vector<LoadRow>{{.name = "cc", .load = {.calls = 40}, .place = "b:/m", .places = 2}}));
}

TEST_F(Board, MembersWithoutALoadAreNotReportedAndNotAwaited) {
  members_.servers = {{.address = "tcp:old:1", .alive = true, .space = {.disks = {{.folder = "/d"}}}}};
  sum();
  board_.renewed(SessionId(1), std::nullopt);
  board_.report(SessionId(2), one_program("cc", 30));
  const ActivityReply reply = sum();
  EXPECT_TRUE(reply.complete);
  EXPECT_EQ(reply.mounts_not_reported, 1U);
  EXPECT_FALSE(reply.mounts.at(1).reported);
  EXPECT_FALSE(reply.chunkservers.at(0).reported);
  EXPECT_FALSE(reply.disks.at(0).reported);
}

TEST_F(Board, TheLargestAnswerFitsIntoAMessage) {
  sum();
  const std::string text(2000, 'x');
  for (uint64_t i = 1; i <= 300; ++i) {
    const std::string name = std::to_string(i) + text;
    members_.mounts[SessionId(i)] = name;
    members_.servers.push_back({.address = name, .alive = true, .space = {.disks = {{.folder = name}}}});
    const std::vector<LoadRow> rows(2, {.name = name});
    const CallRecord call{.program = text,
                          .call = text,
                          .path = text,
                          .waits = std::vector<Wait>(kWaitsMax, {.server = text, .object = text})};
    board_.report(SessionId(i),
                  {.users = rows, .programs = rows, .directories = rows, .files = rows, .slowest = {call}});
  }
  EXPECT_LT(encode(sum()).size(), kMaxMessageBytes);
}

}  // namespace
}  // namespace cairn
