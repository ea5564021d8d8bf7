#include "master/access/client_access.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

ExportRule rule(uint64_t directory, std::string client, bool read_only = false) {
  ExportRule rule;
  rule.directory = InodeId{directory};
  rule.client = std::move(client);
  rule.read_only = read_only;
  return rule;
}

TEST(ClientAccess, TwoExportsShareAClientUnlessTheirNamesOrNetworksDiffer) {
  EXPECT_EQ(client_of_both("alice", "*"), ClientName{.certificate = "alice"});
  EXPECT_EQ(client_of_both("10.0.0.0/8", "alice"), (ClientName{.certificate = "alice", .host = "10.0.0.0"}));
  EXPECT_EQ(client_of_both("10.1.0.0/16", "10.0.0.0/8"), ClientName{.host = "10.1.0.0"});
  EXPECT_EQ(client_of_both("10.0.0.0/8", "10.1.0.0/16"), ClientName{.host = "10.1.0.0"});
  EXPECT_FALSE(client_of_both("10.1.0.0/16", "10.2.0.0/16"));
  EXPECT_FALSE(client_of_both("alice", "bob"));
}

TEST(ClientAccess, TheClosestNameCounts) {
  const ExportRules rules{rule(5, "*", true), rule(5, "10.0.0.0/8", true), rule(5, "10.1.0.0/16"), rule(6, "alice")};
  auto read_only = [&](ClientName client) {
    const ClientAccess access(rules, client);
    const ExportRule* found = access.rule_of(InodeId{5});
    return found && found->read_only;
  };
  EXPECT_TRUE(read_only({.certificate = "bob", .host = "192.168.1.1"}));
  EXPECT_TRUE(read_only({.certificate = "bob", .host = "10.2.0.1"}));
  EXPECT_FALSE(read_only({.certificate = "bob", .host = "10.1.0.1"}));
  EXPECT_FALSE(read_only({.certificate = "bob", .host = "::ffff:10.1.0.1"}));
  EXPECT_FALSE(ClientAccess(rules, {.certificate = "bob", .host = "10.1.0.1"}).rule_of(InodeId{6}));
  EXPECT_TRUE(ClientAccess(rules, {.certificate = "alice", .host = ""}).rule_of(InodeId{6}));
}

TEST(ClientAccess, WhatIsOpenToAllIsEverything) {
  EXPECT_TRUE(ClientAccess({open_to_all()}, {}).everything());
  EXPECT_FALSE(ClientAccess({open_to_all(), rule(5, "*", true)}, {}).everything());
  EXPECT_FALSE(ClientAccess({rule(1, "*", true)}, {}).everything());
  EXPECT_TRUE(ClientAccess({rule(1, "alice")}, {.certificate = "bob", .host = {}}).nothing());
  EXPECT_TRUE(ClientAccess({rule(1, "")}, {}).nothing()) << "a client without a certificate has no name";
}

TEST(ClientAccess, RulesThatRepeatTheRootsChangeNothing) {
  const ClientName client{.certificate = "alice", .host = "10.0.0.1"};
  const ClientAccess before({open_to_all()}, client);
  const ClientAccess after({open_to_all(), rule(5, "alice"), rule(6, "10.0.0.0/8")}, client);
  EXPECT_TRUE(after.everything());
  EXPECT_TRUE(after.equals(before));
  const ClientAccess reads({open_to_all(), rule(5, "alice"), rule(6, "10.0.0.0/8", true)}, client);
  EXPECT_EQ(reads.rules().size(), 3u) << "one directory may contain the other";
  EXPECT_FALSE(reads.equals(before));
}

TEST(ClientAccess, ARestrictionNamesOnlyTheExportsThatMapTheUser) {
  const auto mapping = [](uint64_t directory, ExportRule::Squash squash) {
    ExportRule one = rule(directory, "*");
    one.path = "/" + std::to_string(directory);
    one.squash = squash;
    return one;
  };
  const User root{.admin = true}, alice{.uid = 1000, .gid = 1000};
  ExportRules rules{open_to_all(), mapping(5, ExportRule::Squash::kNobody)};
  EXPECT_EQ(ClientAccess(rules, {}).restriction(root), "");
  rules.push_back(mapping(6, ExportRule::Squash::kRoot));
  EXPECT_FALSE(ClientAccess(rules, {}).mapped(root).admin);
  EXPECT_TRUE(ClientAccess(rules, {}).restriction(root).ends_with("by the export of /6 to '*'"));
  EXPECT_TRUE(ClientAccess(rules, {}).confinement().ends_with("by the export of /6 to '*'"));
  EXPECT_EQ(ClientAccess(rules, {}).restriction(alice), "");
  rules.push_back(mapping(7, ExportRule::Squash::kAll));
  EXPECT_TRUE(ClientAccess(rules, {}).restriction(alice).ends_with("by the export of /7 to '*'"));
  for (uint64_t directory = 10; directory < 100; ++directory)
    rules.push_back(mapping(directory, ExportRule::Squash::kRoot));
  EXPECT_TRUE(ClientAccess(rules, {}).restriction(root).ends_with("/10 to '*' and 89 more"));
}

TEST(ClientAccess, NetworksAreChecked) {
  for (const char* good : {"*", "laptop-3", "10.0.0.0/8", "10.1.2.3", "fd00::/8", "::1", "0.0.0.0/0"})
    EXPECT_TRUE(check_client(good)) << good;
  for (const char* bad : {"", "10.0.0.0/33", "10.0.0/8", "fd00::/129", "fd00:::/8", "10.0.0.0/", "10.0.0.0/8x",
                          "10.1.*", "a,b", "*.example.com"})
    EXPECT_FALSE(check_client(bad)) << bad;
}

TEST(ClientAccess, NarrowerIsWhatTakesAway) {
  const ExportRule all = rule(1, "*");
  const ExportRule reads = rule(1, "*", true);
  ExportRule squashed = all;
  squashed.squash = ExportRule::Squash::kRoot;
  EXPECT_FALSE(is_narrower(nullptr, &reads));
  EXPECT_FALSE(is_narrower(&reads, &all));
  EXPECT_FALSE(is_narrower(&squashed, &all));
  EXPECT_TRUE(is_narrower(&all, &reads));
  EXPECT_TRUE(is_narrower(&all, &squashed));
  EXPECT_TRUE(is_narrower(&reads, nullptr));
}

}  // namespace
}  // namespace cairn
