#include <fmt/core.h>
#include <gtest/gtest.h>
#include <set>

#include "fs/admin/doctor/cluster_checks.h"
#include "fs/admin/doctor/machine_checks.h"
#include "fs/admin/doctor/secrets.h"
#include "fs/admin/doctor/speed.h"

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
            ExamineReply{.machine = machine, .files_max = 100'000, .disks = {{.folder = "/d", .device = "sdb"}}},
        .clock_ahead = 0s});
  }
  void use_certificate_of_client() {
    for (ProbedServer& server : seen_.servers) {
      server.examined.reset();
      server.error = Error(ErrorCode::kUnauthorized, "examine needs an administrator's certificate");
      if (!server.is_master) server.clock_ahead.reset();
    }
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

TEST_F(Doctor, ASmallClockOffsetCountsAlthoughOneServerAnswersSlowly) {
  seen_.servers[5].clock_ahead = seen_.servers[5].clock_error = 2s;
  seen_.servers[0].clock_ahead = 20ms;
  EXPECT_EQ(findings(), Checks{});
  for (size_t i = 0; i < 5; ++i)
    seen_.servers[i].clock_ahead = 300ms;
  ASSERT_EQ(findings(), Checks{"clock!"});
  EXPECT_EQ(diagnosis_.findings[0].text, "the clock of this machine is 300 ms behind the others");
}

TEST_F(Doctor, AClientComparesItsClockWithThoseOfTheMasters) {
  use_certificate_of_client();
  EXPECT_EQ(findings(), Checks{"not_administrator"});
  for (const size_t master : {0U, 2U, 4U})
    seen_.servers[master].clock_ahead = -300ms;
  ASSERT_EQ(findings(), (Checks{"not_administrator", "clock!"}));
  EXPECT_EQ(diagnosis_.findings[1].text, "the clock of this machine is 300 ms ahead of the others");
  seen_.servers[2].clock_ahead = seen_.servers[4].clock_ahead = std::nullopt;
  ASSERT_EQ(findings(), (Checks{"not_administrator", "clock!"}));
  EXPECT_EQ(diagnosis_.findings[1].text, "the clock of this machine is 300 ms ahead of that of master a:0");
  seen_.servers[0].clock_ahead.reset();  // no master has reported its time
  EXPECT_EQ(findings(), Checks{"not_administrator"});
  EXPECT_EQ(std::ranges::count(diagnosis_.checked, "clocks"), 0);
}

TEST_F(Doctor, AClientJudgesTheLayoutByAddresses) {
  use_certificate_of_client();
  seen_.servers[4].address = "b:4";
  seen_.servers[5].address = "b:5";
  EXPECT_EQ(findings(), (Checks{"not_administrator", "goal!", "masters_together!"}));
  for (size_t i = 0; i < seen_.servers.size(); ++i)
    seen_.servers[i].address = fmt::format("a:{}", 9400 + i);
  EXPECT_EQ(findings(), (Checks{"not_administrator", "one_machine"}));
}

TEST_F(Doctor, AWarningKeepsItsCodeAndRemedy) {
  seen_.status.warnings = {make_warning(WarningCode::kCannotWrite, "full", "add disks")};
  ASSERT_EQ(findings(), Checks{"status!"});
  EXPECT_EQ(diagnosis_.findings[0].code, "cannot_write");
  EXPECT_EQ(diagnosis_.findings[0].remedy, "add disks");
}

TEST_F(Doctor, DomainsCountInsteadOfMachines) {
  seen_.servers[1].domain = seen_.servers[3].domain = "rack1";
  seen_.servers[5].domain = "rack2";
  EXPECT_EQ(findings(), (Checks{"goal!", "masters_together!"}));
}

TEST_F(Doctor, DisksCertificatesVersionsAndBackups) {
  examined(0).disks[0].sync_us = examined(1).disks[0].sync_us = 30'000;
  examined(3).disks[0].system = true;
  seen_.status.certificates.warn_before_ms = 1000;
  examined(5).certificate_expires = 1;
  add_server("a", false).program = "cairn 2";
  seen_.status.leader->backup_trouble = "no space";
  seen_.status.group.masters.pop_back();
  EXPECT_EQ(findings(), (Checks{"slow_master_disk!", "system_disk", "expiry!", "shared_disk!", "mixed_versions",
                                "backup!", "few_masters!"}));
}

TEST_F(Doctor, FlashWithSlowReadsMayBeAHardDisk) {
  examined(1).disks[0].flash_read_us = 500;
  EXPECT_EQ(findings(), Checks{});
  examined(1).disks[0].flash_read_us = 9000;
  EXPECT_EQ(findings(), Checks{"undetected_hard_disk"});
}

TEST_F(Doctor, AnUntestedFilesystemIsNamed) {
  examined(0).disks[0].filesystem = "ext4";
  examined(1).disks[0].filesystem = "btrfs";
  EXPECT_EQ(findings(), Checks{});
  examined(3).disks[0].filesystem = "zfs";
  ASSERT_EQ(findings(), Checks{"untested_filesystem"});
  EXPECT_TRUE(diagnosis_.findings[0].text.contains("is on zfs")) << diagnosis_.findings[0].text;
}

TEST_F(Doctor, OnlyAMixOfEncryptedAndPlainDisksIsAProblem) {
  for (const Encryption all : {Encryption::kPlain, Encryption::kEncrypted}) {
    for (size_t i = 0; i < seen_.servers.size(); ++i)
      examined(i).disks[0].encryption = all;
    EXPECT_EQ(findings(), Checks{});
    EXPECT_EQ(diagnosis_.encrypted, all == Encryption::kPlain ? "no" : "yes");
  }
  examined(0).disks[0].encryption = examined(1).disks[0].index_encryption = Encryption::kPlain;
  examined(1).disks[0].index = "/ssd/1";
  ASSERT_EQ(findings(), Checks{"partly_encrypted!"});
  EXPECT_EQ(diagnosis_.encrypted, "partly");
  EXPECT_TRUE(diagnosis_.findings[0].text.starts_with("/d of master a:0 is not")) << diagnosis_.findings[0].text;
  EXPECT_TRUE(diagnosis_.findings[0].text.contains("the index /ssd/1 of chunkserver a:1 is not"));
}

TEST_F(Doctor, AClusterDoesNotCountAsEncryptedWhileADiskIsUnknown) {
  for (size_t i = 1; i < seen_.servers.size(); ++i)
    examined(i).disks[0].encryption = Encryption::kEncrypted;
  EXPECT_EQ(findings(), Checks{"encryption_unknown"});
  EXPECT_EQ(diagnosis_.encrypted, "unknown");
  seen_.servers[0].examined.reset();
  EXPECT_EQ(findings(), Checks{"encryption_unknown"});
  EXPECT_EQ(diagnosis_.encrypted, "unknown");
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

TEST_F(Doctor, WithoutAccessNothingElseIsBlamed) {
  seen_.status.leader = *(seen_.status.group.no_access = Error(ErrorCode::kAccess, "client.key: Permission denied"));
  seen_.status.warnings = seen_.status.group.warnings();
  EXPECT_EQ(findings(), Checks{"no_access!"});
  EXPECT_TRUE(diagnosis_.has_leader);
  EXPECT_EQ(diagnosis_.checked, std::vector<std::string>{"certificates"});
}

TEST_F(Doctor, RepeatedRetransmissionsAreLossButOnePauseIsNot) {
  seen_.servers[1].pings = 200;
  seen_.servers[1].pings_resent = 1;
  EXPECT_EQ(findings(), Checks{});
  seen_.servers[1].pings_resent = 6;
  EXPECT_EQ(findings(), Checks{"packet_loss!"});
  seen_.servers[1].reach = ProbedServer::Reach::kSmall;
  EXPECT_EQ(findings(), Checks{"packet_loss!"});
}

class DoctorCertificates : public Doctor {
 protected:
  static constexpr int64_t kDay = 86'400'000'000'000;
  DoctorCertificates() {
    seen_.now = {1000 * kDay};
    seen_.status.certificates.warn_before_ms = 30 * kDay / 1'000'000;
    seen_.status.leader->cluster = ClusterId(1);
    seen_.status.leader->certificates.emplace();
  }
  CertificateUse& use(const std::string& holder, const std::string& name, int64_t days_left) {
    return seen_.status.certificates.uses.emplace_back(CertificateUse{.holder = holder,
                                                                      .role = "client",
                                                                      .name = name,
                                                                      .issued = kDay,
                                                                      .expires = (1000 + days_left) * kDay,
                                                                      .authority_expires = 9000 * kDay});
  }
};

TEST_F(DoctorCertificates, ThousandsOfMountsMakeFewFindings) {
  for (int i = 0; i < 1000; ++i)
    use(fmt::format("mount node{}:/m", i), "shared", 3);
  for (int i = 0; i < 1000; ++i)
    use("mount laptop:/m", std::to_string(i), 4);
  seen_.status.certificates.omitted = 19;
  ASSERT_EQ(findings(), Checks{"expiry!"});
  ASSERT_EQ(diagnosis_.findings.size(), 21U);
  EXPECT_TRUE(diagnosis_.findings[0].text.ends_with("mount node4:/m, and 995 more)")) << diagnosis_.findings[0].text;
  EXPECT_TRUE(diagnosis_.findings[0].remedy.contains("--role client --name shared"));
  EXPECT_TRUE(diagnosis_.findings[20].text.starts_with("1000 more")) << diagnosis_.findings[20].text;
}

TEST_F(DoctorCertificates, RenewalIsNotAdvisedIfTheAuthorityEnds) {
  use("mount a:/m", "a", 5).authority_expires = 1005 * kDay;
  use("mount b:/m", "b", 500).authority_expires = 1005 * kDay;
  ASSERT_EQ(findings(), Checks{"expiry!"});
  ASSERT_EQ(diagnosis_.findings.size(), 1U);
  EXPECT_EQ(diagnosis_.findings[0].text,
            "the cluster's certificate authority expires on 1972-10-02 00:00 UTC (mount a:/m, mount b:/m)");
}

TEST_F(DoctorCertificates, TheSettingIsNamedForAShortLivedCertificate) {
  use("mount a:/m", "a", 5).issued = 999 * kDay;
  use("mount b:/m", "b", 5);
  ASSERT_EQ(findings(), Checks{"expiry!"});
  EXPECT_TRUE(diagnosis_.findings.at(0).remedy.contains("master.certificate_warning"));
  EXPECT_FALSE(diagnosis_.findings.at(1).remedy.contains("master.certificate_warning"));
}

TEST_F(DoctorCertificates, AnAdministratorsCertificateIsRenewedWhereCommandsFindIt) {
  use("this command", "me", 5).role = "admin";
  ASSERT_EQ(findings(), Checks{"expiry!"});
  EXPECT_TRUE(diagnosis_.findings[0].remedy.contains("--role admin --name me --force --out ~/.config/cairn/tls'"));
}

TEST_F(DoctorCertificates, FilesOfOtherClustersAreIgnored) {
  seen_.stored_certificates = {{.path = "/c.crt", .term = {.identity = {.cluster = ClusterId(2)}, .expires = {kDay}}}};
  EXPECT_EQ(findings(), Checks{});
  seen_.stored_certificates[0].term.identity.cluster = ClusterId(1);
  ASSERT_EQ(findings(), Checks{"expiry!"});
  EXPECT_TRUE(diagnosis_.findings[0].text.contains("expired on 1970-01-02 00:00 UTC (/c.crt)"));
}

TEST(CertificateFiles, DirectoriesOfConfiguredMountsAreFound) {
  EXPECT_EQ(tls_folders_in("cairn#m /a cairn ro,tls_dir=/one,cache=1G 0 0\n  # m /b cairn tls_dir=/old\n\n"
                           "CAIRN_MOUNT_OPTIONS=\"tls_dir=/two\""),
            (std::vector<std::string>{"/one", "/two"}));
}

TEST(Bottleneck, TheProcessorIsNamedOnlyWithEvidence) {
  const auto bottleneck = [](uint64_t disk_us, bool all_calls, Duration processor_time) {
    SpeedEvidence evidence{.all_calls = all_calls, .took = 1s, .processor_time = processor_time};
    evidence.calls.add({.duration_us = disk_us, .waits = {{.kind = WaitKind::kDisk, .time_us = disk_us}}});
    SpeedResult result;
    find_bottleneck(evidence, result);
    return result.bottleneck_text();
  };
  EXPECT_EQ(bottleneck(1000, true, 1s), "this machine's processor");
  EXPECT_EQ(bottleneck(1000, false, 1s), "unknown");
  EXPECT_EQ(bottleneck(1000, true, 100ms), "unknown");
  EXPECT_EQ(bottleneck(900'000, false, 1s), describe({.kind = WaitKind::kDisk}));
}

TEST(MachineChecks, AnOldKernelIsANoteAndAFailedUnitIsAProblem) {
  MachineFacts facts{
      .kernel = "4.18.0-553.el8_10", .missing_features = "prune,", .files_max = 65536, .memory_bytes = kGiB};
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
