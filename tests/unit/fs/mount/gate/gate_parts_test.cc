#include <array>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <string>
#include <unistd.h>

#include "fs/mount/gate/gate_files.h"
#include "fs/mount/gate/gate_loop.h"
#include "fs/mount/gate/gate_place.h"

namespace cairn {
namespace {

TEST(GateFiles, TheEnvelopeKeepsItsContentsForEachProcess) {
  std::array<int, 2> ends{};
  ASSERT_EQ(0, ::pipe2(ends.data(), O_NONBLOCK | O_CLOEXEC));
  const OwnedFile reader(ends[0]);
  GateFiles::OpenEnvelope made = GateFiles::make_envelope().value();
  ASSERT_TRUE(GateFiles::enclose(made.opening.fd(), ends[0], ends[1]));
  made.opening = {};
  GateFiles files{.connection = ::dup(ends[0]), .envelope = made.envelope.release()};
  ::close(ends[1]);
  files.abort();
  files.abort();
  std::array<char, 4> written{};
  EXPECT_EQ(2, ::read(reader.fd(), written.data(), written.size()));
  files.close();
  EXPECT_EQ(0, ::read(reader.fd(), written.data(), written.size()));
}

TEST(GateLoop, ALongSourceLosesWholeMasters) {
  const std::string master = std::string(100, 'm') + ":9400";
  const std::string two = "cairn#" + master + "," + master;
  EXPECT_EQ(two, source_as_name(two));
  EXPECT_EQ(two, source_as_name(two + "," + master));
  EXPECT_EQ(255U, source_as_name(std::string(300, 'm')).size());
}

TEST(GatePlace, OnlyTheUnifiedHierarchyIsFrozen) {
  EXPECT_TRUE(is_in_user_slice("0::/user.slice/user-0.slice/session-1.scope\n"));
  EXPECT_TRUE(is_in_user_slice("1:net_cls:/\n0::/user.slice/user-1000.slice/user@1000.service/app.slice/a.scope\n"));
  EXPECT_FALSE(is_in_user_slice("0::/system.slice/cairn-mount-7.scope\n"));
  EXPECT_FALSE(is_in_user_slice("10:memory:/user.slice/user-0.slice\n0::/\n"));
}

}  // namespace
}  // namespace cairn
