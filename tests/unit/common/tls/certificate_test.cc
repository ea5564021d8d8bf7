#include "common/tls/certificate.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/sim/sim_world.h"
#include "common/tls/tls_settings.h"
#include "tests/unit/common/tls/test_certificates.h"

namespace cairn {
namespace {

TEST(Identity, IsReadAsItIsWritten) {
  for (PeerRole role : {PeerRole::kMaster, PeerRole::kChunkserver, PeerRole::kClient, PeerRole::kAdmin}) {
    PeerIdentity identity{.cluster = ClusterId(0xAB), .role = role, .name = "rack-1.host_2"};
    Result<PeerIdentity> read = parse_identity(to_string(identity));
    ASSERT_TRUE(read) << read.error().message();
    EXPECT_EQ(*read, identity);
  }
  EXPECT_EQ(to_string(PeerIdentity{.cluster = ClusterId(0xAB), .role = PeerRole::kMaster, .name = "one"}),
            "cairn://00000000000000ab/master/one");
}

TEST(Identity, AnythingElseIsRefused) {
  for (const char* text :
       {"", "cairn://", "http://00000000000000ab/master/one", "cairn://ab/master/one",
        "cairn://00000000000000ab/king/one", "cairn://00000000000000ab/master/", "cairn://00000000000000ab/master",
        "cairn://00000000000000ab/master/a/b", "cairn://00000000000000ab/master/a b",
        "cairn://0000000000000000/master/one", "cairn://00000000000000AB/master/one"}) {
    EXPECT_TRUE(parse_identity(text).failed_with(ErrorCode::kInvalid)) << text;
  }
}

TEST(Certificates, SayWhatTheyAre) {
  KeyPair authority = *make_authority(kTestCluster, kTestNow, 3650);
  auto ca = read_certificates(authority.certificate);
  ASSERT_TRUE(ca) << ca.error().message();
  EXPECT_EQ(ca->front().cluster, kTestCluster);
  EXPECT_FALSE(ca->front().identity);
  EXPECT_EQ(ca->front().not_after.ns, kTestNow.ns + 3650 * kDayNs);

  KeyPair issued = *issue_certificate(authority, PeerRole::kChunkserver, "one", kTestNow, 10);
  auto info = read_certificates(issued.certificate);
  ASSERT_TRUE(info) << info.error().message();
  EXPECT_EQ(*info->front().identity,
            (PeerIdentity{.cluster = kTestCluster, .role = PeerRole::kChunkserver, .name = "one"}));
  EXPECT_EQ(info->front().not_after.ns, kTestNow.ns + 10 * kDayNs);
  EXPECT_EQ(date_of(info->front().not_after), "2027-01-25 08:00 UTC");
}

TEST(Certificates, NoneOutlivesItsAuthority) {
  KeyPair authority = *make_authority(kTestCluster, kTestNow, 5);
  KeyPair issued = *issue_certificate(authority, PeerRole::kClient, "one", kTestNow, 3650);
  EXPECT_EQ(read_certificates(issued.certificate)->front().not_after.ns, kTestNow.ns + 5 * kDayNs);
  WallTime later{kTestNow.ns + 6 * kDayNs};
  EXPECT_TRUE(issue_certificate(authority, PeerRole::kClient, "one", later, 1).failed_with(ErrorCode::kInvalid));
}

TEST(Certificates, OnlyAnAuthorityWithItsOwnKeyIssues) {
  KeyPair authority = *make_authority(kTestCluster, kTestNow, 5);
  KeyPair other = *make_authority(kTestCluster, kTestNow, 5);
  KeyPair leaf = *issue_certificate(authority, PeerRole::kAdmin, "one", kTestNow, 5);
  EXPECT_TRUE(issue_certificate(leaf, PeerRole::kMaster, "two", kTestNow, 1).failed_with(ErrorCode::kInvalid));
  KeyPair mixed{.certificate = authority.certificate, .key = other.key};
  EXPECT_TRUE(issue_certificate(mixed, PeerRole::kMaster, "two", kTestNow, 1).failed_with(ErrorCode::kInvalid));
  EXPECT_TRUE(issue_certificate(authority, PeerRole::kMaster, "../x", kTestNow, 1).failed_with(ErrorCode::kInvalid));
  EXPECT_TRUE(read_certificates("rubbish").failed_with(ErrorCode::kInvalid));
}

// ---- credentials

class CredentialsTest : public testing::Test {
 protected:
  TestCertificates certificates;

  std::string refusal(const TlsFiles& files, PeerRole role) {
    auto loaded = Credentials::load(files, role, kTestNow);
    EXPECT_FALSE(loaded);
    return loaded ? "" : loaded.error().message();
  }
};

TEST_F(CredentialsTest, FilesThatDoNotFitAreNamedWithTheReason) {
  TlsFiles good = certificates.issue(PeerRole::kMaster, "one");
  ASSERT_TRUE(Credentials::load(good, PeerRole::kMaster, kTestNow));
  EXPECT_THAT(refusal(good, PeerRole::kChunkserver), testing::HasSubstr("a chunkserver certificate is required"));
  TlsFiles other = certificates.issue(PeerRole::kMaster, "two");
  TlsFiles mixed = good;
  mixed.key = other.key;
  EXPECT_THAT(refusal(mixed, PeerRole::kMaster), testing::HasSubstr("two.key: not the key of"));
  TlsFiles gone = good;
  gone.certificate = certificates.path("gone.crt");
  EXPECT_THAT(refusal(gone, PeerRole::kMaster), testing::HasSubstr("gone.crt"));
  TestCertificates foreign;
  TlsFiles signed_elsewhere = good;
  signed_elsewhere.ca = foreign.path("ca.crt");
  EXPECT_THAT(refusal(signed_elsewhere, PeerRole::kMaster),
              testing::HasSubstr("not issued by the certificate authority"));
  TlsFiles old = certificates.issue(PeerRole::kMaster, "old", WallTime{kTestNow.ns - 20 * kDayNs}, 10);
  EXPECT_THAT(refusal(old, PeerRole::kMaster), testing::HasSubstr("expired on 2027-01-05"));
}

TEST_F(CredentialsTest, AnEmptyOrUnreadableFileIsReportedAsSuch) {
  TlsFiles files = certificates.issue(PeerRole::kMaster, "one");
  certificates.put("one.crt", "");
  EXPECT_THAT(refusal(files, PeerRole::kMaster), testing::HasSubstr("one.crt is empty"));
  files.certificate = certificates.folder();
  EXPECT_THAT(refusal(files, PeerRole::kMaster), testing::HasSubstr("is_directory"));
}

TEST_F(CredentialsTest, AClientsCertificateThatIsNotValidYetIsNamedWithBothTimes) {
  const WallTime later{kTestNow.ns + 20 * kDayNs};
  EXPECT_THAT(refusal(certificates.issue(PeerRole::kClient, "early", later, 10), PeerRole::kClient),
              testing::AllOf(testing::HasSubstr("early.crt: it is valid from 2027-02-04"),
                             testing::HasSubstr("this machine's clock says 2027-01-15")));
  EXPECT_TRUE(Credentials::load(certificates.issue(PeerRole::kMaster, "m", later, 10), PeerRole::kMaster, kTestNow));
}

TEST_F(CredentialsTest, KeyThatEverybodyMayReadIsRefused) {
  TlsFiles files = certificates.issue(PeerRole::kMaster, "one");
  std::filesystem::permissions(files.key, std::filesystem::perms(0644));
  EXPECT_THAT(refusal(files, PeerRole::kMaster), testing::HasSubstr("other users can read"));
}

TEST_F(CredentialsTest, AdminMayDoWhatAClientMay) {
  EXPECT_TRUE(Credentials::load(certificates.issue(PeerRole::kAdmin, "one"), PeerRole::kClient, kTestNow));
}

TEST(CertificateTerm, OnlyTheAuthorityThatHasIssuedItCounts) {
  const KeyPair ending = *make_authority(kTestCluster, kTestNow, 10);
  const KeyPair next = *make_authority(kTestCluster, kTestNow, 1000);
  const auto days_of_authority = [&](const KeyPair& issuer) {
    const KeyPair own = *issue_certificate(issuer, PeerRole::kClient, "one", kTestNow, 90);
    return (read_term(own.certificate, next.certificate + ending.certificate)->authority_expires.ns - kTestNow.ns) /
           kDayNs;
  };
  EXPECT_EQ(days_of_authority(ending), 10);
  EXPECT_EQ(days_of_authority(next), 1000);
  EXPECT_FALSE(read_term(next.certificate, next.certificate));
  EXPECT_FALSE(read_term("", ""));
}

TEST_F(CredentialsTest, AnExpiredCertificateIsNoLongerValid) {
  auto credentials = certificates.credentials(PeerRole::kClient, "one");
  auto in_days = [](int64_t days) { return WallTime{kTestNow.ns + days * kDayNs}; };
  EXPECT_EQ(credentials->term().expires, in_days(90));
  EXPECT_TRUE(credentials->still_valid(in_days(90)));
  Result<void> ended = credentials->still_valid(in_days(91));
  ASSERT_TRUE(ended.failed_with(ErrorCode::kUnauthorized));
  EXPECT_THAT(ended.error().context, testing::HasSubstr("expired on " + date_of(credentials->expires())));

  const auto resumed = Credentials::resume(credentials->pems(), PeerRole::kClient, in_days(91));
  ASSERT_TRUE(resumed) << "a mount's next process waits for the renewal";
  EXPECT_FALSE((*resumed)->still_valid(in_days(91)));
}

// A command uses the files that it finds. The servers decide what it may do.
TEST_F(CredentialsTest, CommandsTakeTheAdministratorsFilesBeforeAClients) {
  EXPECT_FALSE(find_tls_files(certificates.folder(), PeerRole::kAdmin));
  certificates.issue(PeerRole::kClient, "client");
  std::optional<TlsFiles> found = find_tls_files(certificates.folder(), PeerRole::kAdmin);
  ASSERT_TRUE(found);
  EXPECT_EQ(found->certificate, certificates.path("client.crt"));
  EXPECT_TRUE(Credentials::load(*found, PeerRole::kAdmin, kTestNow));
  certificates.issue(PeerRole::kAdmin, "admin");
  found = find_tls_files(certificates.folder(), PeerRole::kAdmin);
  ASSERT_TRUE(found);
  EXPECT_EQ(found->certificate, certificates.path("admin.crt"));
  EXPECT_EQ(find_tls_files(certificates.folder(), PeerRole::kClient)->certificate, certificates.path("client.crt"));
}

TEST_F(CredentialsTest, ChangedFilesAreLoadedAndBrokenOnesAreNot) {
  Simulator simulator(1);
  SimNode& node = simulator.add_node("one");
  node.start();
  std::unique_ptr<BlockingPool> pool = node.make_pool("tls", 1);
  auto credentials = certificates.credentials(PeerRole::kMaster, "one");
  auto look = [&] {
    node.spawn(credentials->look(pool.get(), kTestNow));
    simulator.run_for(std::chrono::seconds(1));
    return credentials->current();
  };
  auto first = credentials->current();
  EXPECT_EQ(look(), first);
  certificates.issue(PeerRole::kMaster, "one", kTestNow, 300);
  EXPECT_EQ(credentials->current(), first);
  auto second = look();
  EXPECT_NE(second, first);
  EXPECT_EQ(credentials->expires().ns, kTestNow.ns + 300 * kDayNs);

  certificates.put("one.crt", "rubbish");
  EXPECT_EQ(look(), second);
  EXPECT_EQ(credentials->expires().ns, kTestNow.ns + 300 * kDayNs);

  const TlsFiles files = certificates.issue(PeerRole::kMaster, "one", kTestNow, 400);
  std::filesystem::permissions(files.key, std::filesystem::perms::all);
  EXPECT_EQ(look(), second);
  std::filesystem::permissions(files.key, std::filesystem::perms::owner_read);
  EXPECT_NE(look(), second) << "after the chmod that the log advises";

  const auto third = look();
  const std::string both =
      certificates.authority().certificate + make_authority(kTestCluster, kTestNow, 9)->certificate;
  certificates.put("ca.crt", both.substr(0, both.size() - 200));
  EXPECT_EQ(look(), third) << "the second CA is incomplete";
  certificates.put("ca.crt", both + "a comment\n");
  EXPECT_NE(look(), third);
}

}  // namespace
}  // namespace cairn
