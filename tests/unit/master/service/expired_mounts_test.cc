#include "master/service/expired_mounts.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace cairn {
namespace {

using namespace std::chrono_literals;

WallTime after_start(Duration time) {
  return {time.count()};
}

CertificateUse laptop_until(Duration end) {
  return {.holder = "mount laptop:/mnt", .expires = end.count()};
}

TEST(ExpiredMounts, AMountThatItsCertificateShutsOutIsListedForADay) {
  ExpiredMounts expired;
  expired.look({laptop_until(1h)}, after_start(1h - 10s));
  EXPECT_THAT(expired.add_to({laptop_until(1h)}), ::testing::SizeIs(1));
  expired.look({}, after_start(24h));
  EXPECT_THAT(expired.add_to({}), ::testing::ElementsAre(laptop_until(1h)));
  expired.look({}, after_start(26h));
  EXPECT_THAT(expired.add_to({}), ::testing::IsEmpty());
}

TEST(ExpiredMounts, AMountThatHasLeftEarlierOrHasANewCertificateIsNotListed) {
  ExpiredMounts expired;
  expired.look({laptop_until(1h)}, after_start(50min));
  EXPECT_THAT(expired.add_to({}), ::testing::IsEmpty());
  expired.look({laptop_until(1h)}, after_start(1h - 10s));
  expired.look({laptop_until(9h)}, after_start(2h));
  EXPECT_THAT(expired.add_to({}), ::testing::IsEmpty());
}

}  // namespace
}  // namespace cairn
