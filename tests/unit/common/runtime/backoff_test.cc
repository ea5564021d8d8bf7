#include "common/runtime/backoff.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

TEST(Backoff, DoublesUpToTheMaximumUntilItIsReset) {
  Backoff pauses(3ms, 20ms);
  for (Duration expected : {3ms, 6ms, 12ms, 20ms, 20ms}) {
    EXPECT_EQ(pauses.peek(), expected);
    EXPECT_EQ(pauses.next(), expected);
  }
  pauses.reset();
  EXPECT_EQ(pauses.next(), 3ms);
}

TEST(Backoff, CountedAttemptsGetTheSamePauses) {
  Backoff pauses(3ms, 20ms);
  for (uint32_t attempt = 0; attempt < 100; ++attempt)
    EXPECT_EQ(pauses.after(attempt), pauses.next());
  EXPECT_EQ(pauses.after(UINT32_MAX), 20ms);
}

}  // namespace
}  // namespace cairn
