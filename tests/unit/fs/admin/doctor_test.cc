#include <fmt/core.h>
#include <gtest/gtest.h>
#include <set>

#include "fs/admin/doctor/cluster_checks.h"
#include "fs/admin/doctor/machine_checks.h"
#include "fs/admin/doctor/secrets.h"

namespace cairn {
namespace {

using Checks = std::set<std::string>;

// Begins with a healthy cluster: three machines, each with a master and a chunkserver.
class Doctor : public testing::Test {
 protected:
  Doctor() {
    for (const std::string machine : {"a", "b", "c"}) {
      seen_.status.group.masters.push_back({.address = machine + ":1", .member = MasterMember{}});
      for (const bool is_master : {true, false})
        add_server(machine, is_master);
    }
  }
  ProbedServer& add_server(const std::string& machine, bool is_master) {
    return seen_.servers.emplace_back(ProbedServer{
        .is_master = is_master,
        .address = fmt::format("{}:{}", machine, seen_.servers.size()),
        .program = "cairn 1",
        .works = true,
        .reach = ProbedServer::Reach::kAll,
        .examined =
            ExamineReply{.machine = machine, .files_max = 100'000, .disks = {{.folder = "/d", .device = "sdb"}}}});
  }
  ExamineReply& examined(size_t server) { return seen_.servers.at(server).examined.value(); }
  Checks findings() {
    diagnosis_ = {};
    check_examination(seen_, diagnosis_);
    Checks checks;
    for (const DoctorFinding& finding : diagnosis_.findings)
      checks.insert(finding.check + (finding.problem ? "!" : ""));
    return checks;
  }

  Examination seen_{.status = {.leader = StatusReply{.default_goal = Goal(3)}}, .program = "cairn 1"};
  Diagnosis diagnosis_;
};

TEST_F(Doctor, AHealthyClusterHasNoFinding) {
  EXPECT_EQ(findings(), Checks{});
}

TEST_F(Doctor, TheClockOfThisMachineIsNamedIfAllServersAgree) {
  for (ProbedServer& server : seen_.servers)
    server.clock_ahead = 60s;
  ASSERT_EQ(findings(), Checks{"clock!"});
  EXPECT_TRUE(diagnosis_.findings[0].text.starts_with("the clock of this machine is")) << diagnosis_.findings[0].text;
  EXPECT_TRUE(diagnosis_.findings[0].text.ends_with("behind the others"));
}

TEST_F(Doctor, DomainsCountInsteadOfMachines) {
  seen_.servers[1].domain = seen_.servers[3].domain = "rack1";
  seen_.servers[5].domain = "rack2";
  EXPECT_EQ(findings(), (Checks{"goal!", "masters_together!"}));
}

TEST_F(Doctor, DisksCertificatesVersionsAndBackups) {
  examined(0).disks[0].sync_us = examined(1).disks[0].sync_us = 30'000;
  examined(3).disks[0].system = true;
  examined(5).certificate_expires = 1;
  add_server("a", false).program = "cairn 2";
  seen_.status.leader->backup_trouble = "no space";
  seen_.status.group.masters.pop_back();
  EXPECT_EQ(findings(), (Checks{"slow_master_disk!", "system_disk", "expiry!", "shared_disk!", "mixed_versions",
                                "backup!", "few_masters!"}));
}

TEST_F(Doctor, AnUntestedFilesystemIsNamed) {
  examined(0).disks[0].filesystem = "ext4";
  examined(1).disks[0].filesystem = "btrfs";
  EXPECT_EQ(findings(), Checks{});
  examined(3).disks[0].filesystem = "zfs";
  ASSERT_EQ(findings(), Checks{"untested_filesystem"});
  EXPECT_TRUE(diagnosis_.findings[0].text.contains("is on zfs")) << diagnosis_.findings[0].text;
}

TEST_F(Doctor, ASilentMountIsNamed) {
  seen_.status.leader->sessions = {{.host = "h", .mountpoint = "/m", .program = "cairn 1", .idle_ms = 8000}};
  ASSERT_EQ(findings(), Checks{"silent_mount!"});
  EXPECT_TRUE(diagnosis_.findings[0].text.contains("h:/m"));
}

TEST_F(Doctor, AThousandServersMakeOneShortFinding) {
  for (int i = 0; i < 1000; ++i) {
    ProbedServer& server = add_server(std::to_string(i), false);
    server.reach = ProbedServer::Reach::kNone;
    server.examined.reset();
    server.error = Error(ErrorCode::kUnavailable, "refused");
  }
  ASSERT_EQ(findings(), Checks{"unreachable!"});
  EXPECT_TRUE(diagnosis_.findings[0].text.ends_with("; and 997 more"));
}

TEST(MachineChecks, AnOldKernelIsANoteAndAFailedUnitIsAProblem) {
  MachineFacts facts{.kernel = "6.12.3-amd64", .files_max = 65536, .memory_bytes = kGiB};
  Diagnosis diagnosis;
  check_machine(facts, diagnosis);
  ASSERT_EQ(diagnosis.findings.size(), 1U);
  EXPECT_TRUE(diagnosis.findings[0].text.contains("before 6.18"));
  EXPECT_FALSE(diagnosis.findings[0].text.contains("before 6.12"));
  EXPECT_FALSE(diagnosis.has_problem());
  facts.failed_units = {"cairn-master.service"};
  check_machine(facts, diagnosis);
  EXPECT_TRUE(diagnosis.has_problem());
}

TEST(Secrets, KeysAndTokensAreRemoved) {
  const std::string encoded(64, 'Q');
  EXPECT_EQ(
      without_secrets("key = \"/etc/cairn/tls/a.key\"\n-----BEGIN PRIVATE KEY-----\nabc\n-----END PRIVATE KEY-----\n"
                      "no token was given\nhttp://h/#token=12ab\ncairn@abc\n" +
                      encoded + "\nPassword : x"),
      "key = \"/etc/cairn/tls/a.key\"\n[removed]\n[removed]\n[removed]\n"
      "no token was given\n[removed]\n[removed]\n[removed]\n[removed]\n");
}

}  // namespace
}  // namespace cairn
