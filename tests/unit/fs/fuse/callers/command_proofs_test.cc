#include "fs/fuse/callers/command_proofs.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

TEST(CommandProofs, CountOnceAndOnlyForTheirThreadAndTicket) {
  CommandProofs proofs;
  EXPECT_TRUE(proofs.accept_admin("trusted.cairn.admin.7", {.pid = 5}));
  EXPECT_FALSE(proofs.take({.number = 7, .proofs = 1}, {.pid = 6}));
  EXPECT_FALSE(proofs.take({.number = 8, .proofs = 1}, {.pid = 5}));
  EXPECT_TRUE(proofs.take({.number = 7, .proofs = 1}, {.pid = 5}).value().admin);
  EXPECT_FALSE(proofs.take({.number = 7, .proofs = 1}, {.pid = 5}));
}

TEST(CommandProofs, OrdinaryNamesAreNotProofs) {
  CommandProofs proofs;
  EXPECT_FALSE(proofs.accept_admin("user.cairn.admin.7", {}));
  EXPECT_FALSE(proofs.accept_user(".cairn.user.7", {}));
}

TEST(CommandProofs, LostProofsAreNoticed) {
  CommandProofs proofs;
  for (size_t i = 0; i <= CommandProofs::kTicketsMax; ++i)
    EXPECT_TRUE(proofs.accept_writable("system.cairn.writable." + std::to_string(i), {}, kRootInode));
  EXPECT_FALSE(proofs.take({.number = 0, .proofs = 1}, {})) << "the oldest ticket";
  EXPECT_FALSE(proofs.take({.number = 1, .proofs = 2}, {})) << "the previous process got the first proof";
  EXPECT_TRUE(proofs.take({.number = 2, .proofs = 1}, {}));
}

}  // namespace
}  // namespace cairn
