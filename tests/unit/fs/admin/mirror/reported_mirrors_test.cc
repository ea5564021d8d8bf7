#include "fs/admin/mirror/reported_mirrors.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

TEST(ReportedMirrors, AMirrorIsDeniedOnlyIfTheListIsComplete) {
  StatusReply status;
  status.mirrors.resize(kMirrorStatusesMax - 1);
  EXPECT_TRUE(reported_mirrors(status, {}, "/db").failed_with(ErrorCode::kNotFound));
  status.mirrors.emplace_back().path = "/home";
  EXPECT_TRUE(reported_mirrors(status, {}, "/db").failed_with(ErrorCode::kTooBig));
  EXPECT_EQ(reported_mirrors(status, {}, "/home").value().size(), 1U);
}

TEST(ReportedMirrors, UnreadableMirrorsAreAnError) {
  StatusReply status;
  EXPECT_TRUE(reported_mirrors(status, {}, "").value().empty());
  set_warnings(status, {make_warning(WarningCode::kMirrorsUnknown, "the state of the mirrors cannot be read")});
  EXPECT_TRUE(reported_mirrors(status, {}, "").failed_with(ErrorCode::kIo));
}

}  // namespace
}  // namespace cairn
