// `cairn status` of a cluster with more sessions than fit into one message.
#include <algorithm>
#include <gtest/gtest.h>
#include <set>

#include "common/base/units.h"
#include "tests/unit/master/service/sim_master.h"

namespace cairn {
namespace {

using testing::seconds;
using testing::SimClient;
using testing::SimMaster;

constexpr size_t kSessions = 1500;
constexpr size_t kPathBytes = 1000;

class StatusPages : public ::testing::Test {
 protected:
  static MasterSettings settings() {
    MasterSettings settings;
    settings.session_time = seconds(3600);
    return settings;
  }
  StatusPages() {
    static_assert(kSessions * kPathBytes > kMaxMessageBytes);
    for (size_t i = 1; i < kSessions; ++i)
      CHECK(client_.ask(OpenSessionRequest{.host = "h", .mountpoint = std::string(kPathBytes, 'm'), .program = "p"}));
  }
  SimMaster master_{1, settings()};
  SimClient client_{master_, "one"};
};

TEST_F(StatusPages, TogetherHaveEverySessionOnce) {
  std::set<SessionId> seen;
  StatusRequest request{.sessions_max = 400};
  Result<StatusReply> page = client_.ask(request);
  for (;; page = client_.ask(request)) {
    ASSERT_TRUE(page) << page.error().message();
    EXPECT_EQ(page->sessions_total, kSessions);
    EXPECT_LE(page->sessions.size(), 400u);
    for (const SessionStatus& session : page->sessions)
      EXPECT_TRUE(seen.insert(session.session).second);
    if (!page->more_sessions) break;
    ASSERT_FALSE(page->sessions.empty());
    request.sessions_after = page->sessions.back().session;
  }
  EXPECT_EQ(seen.size(), kSessions);
}

TEST_F(StatusPages, ARequestWithoutALimitGetsWhatFits) {
  Result<StatusReply> all = client_.ask(StatusRequest{});
  ASSERT_TRUE(all) << all.error().message();
  EXPECT_GT(all->sessions.size(), 300u);
  EXPECT_LT(all->sessions.size(), kSessions);
  EXPECT_TRUE(all->more_sessions);
}

}  // namespace
}  // namespace cairn
