#include "chunkserver/agent/disk_facts.h"

#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <stdlib.h>

namespace cairn {
namespace {

TEST(DiskFacts, HealthIsReadFromWhatSmartctlPrints) {
  EXPECT_EQ(smart_health("=== START ===\nSMART overall-health self-assessment test result: PASSED\n\n"), "passed");
  EXPECT_EQ(smart_health("SMART overall-health self-assessment test result: FAILED!\nDrive failure expected"),
            "failed!");
  EXPECT_EQ(smart_health("SMART Health Status: OK\n"), "passed");
  EXPECT_EQ(smart_health("Smartctl open device: /dev/sda failed: Permission denied\n"), "");
}

TEST(DiskFacts, OnlyATemperatureWithoutOtherCausesIsNotAFailure) {
  const std::string failed = "SMART overall-health self-assessment test result: FAILED!\n";
  const std::string warm = "- temperature is above or below threshold\n";
  EXPECT_EQ(smart_health(failed + warm + "\n"), "temperature out of range");
  EXPECT_EQ(smart_health(failed + warm + "- media has been placed in read only mode\n\n"), "failed!");
  EXPECT_EQ(smart_health(failed + "- available spare has fallen below threshold\n" + warm + "\n"), "failed!");
  EXPECT_EQ(smart_health("SMART Health Status: WARNING - SPECIFIED TEMPERATURE EXCEEDED [asc=b, ascq=1]\n"),
            "temperature out of range");
}

// One directory like /sys/block, and one with the reports.
class DiskHealthTest : public testing::Test {
 protected:
  static std::filesystem::path make_top() {
    std::string name = testing::TempDir() + "cairn-health-XXXXXX";
    return ::mkdtemp(name.data());
  }
  ~DiskHealthTest() override { std::filesystem::remove_all(top); }

  void attach(const std::string& name, const std::string& model) {
    std::filesystem::create_directories(top / "block" / name / "device");
    std::ofstream(top / "block" / name / "device/model") << model << "   \n";
  }
  void report(const std::string& name, const std::string& result) {
    std::ofstream(top / name) << "SMART overall-health self-assessment test result: " << result << "\n";
  }
  void sleeps(const std::string& name) { std::ofstream(top / name) << "Device is in STANDBY mode, exit(2)\n"; }

  const std::filesystem::path top = make_top();
  DiskHealth health{top, top / "block"};
};

TEST_F(DiskHealthTest, OneDiskHasItsModelAndItsVerdict) {
  attach("sdx", "WDC WD40EFRX");
  report("sdx", "PASSED");
  EXPECT_EQ(health.facts({"sdx"}).device, "sdx, WDC WD40EFRX");
  EXPECT_EQ(health.facts({"sdx"}, {"sdx"}).smart, "passed");
  EXPECT_EQ(health.facts({}).device, "");
}

TEST_F(DiskHealthTest, AVolumeHasTheWorstVerdictOfItsDisks) {
  sleeps("sdx");
  sleeps("sdy");
  EXPECT_EQ(health.facts({"sdx", "sdy"}).device, "sdx + sdy");
  EXPECT_EQ(health.facts({"sdx", "sdy"}).smart, "");
  report("sdx", "PASSED");
  EXPECT_EQ(health.facts({"sdx", "sdy"}).smart, "unknown on sdy");
  report("sdy", "PASSED");
  EXPECT_EQ(health.facts({"sdx", "sdy"}).smart, "passed");
  report("sdx", "FAILED!\n- temperature is above or below threshold");
  EXPECT_EQ(health.facts({"sdx", "sdy"}).smart, "temperature out of range on sdx");
  report("sdy", "FAILED!");
  EXPECT_EQ(health.facts({"sdx", "sdy"}).smart, "failed! on sdy");
}

TEST_F(DiskHealthTest, TheDiskOfTheIndexCounts) {
  report("sdx", "PASSED");
  report("sdy", "FAILED!");
  EXPECT_EQ(health.facts({"sdx"}, {"sdy"}).device, "sdx");
  EXPECT_EQ(health.facts({"sdx"}, {"sdy"}).smart, "index disk failed! on sdy");
  report("sdx", "FAILED!");
  EXPECT_EQ(health.facts({"sdx"}, {"sdy"}).smart, "failed! on sdx");
}

TEST_F(DiskHealthTest, OnlyAnotherVerdictOrAnotherDiskEndsABadVerdict) {
  const auto smart = [this] { return health.facts({"sdx"}).smart; };
  attach("sdx", "old");
  report("sdx", "FAILED!");
  EXPECT_EQ(smart(), "failed!");
  sleeps("sdx");
  EXPECT_EQ(smart(), "failed!");
  report("sdx", "UNKNOWN!");
  EXPECT_EQ(smart(), "failed!");
  report("sdx", "PASSED");
  EXPECT_EQ(smart(), "passed");
  sleeps("sdx");
  EXPECT_EQ(smart(), "");

  report("sdx", "FAILED!");
  EXPECT_EQ(smart(), "failed!");
  attach("sdx", "new");
  sleeps("sdx");
  EXPECT_EQ(smart(), "");
}

TEST_F(DiskHealthTest, AnNvmeDiskNeedsNoFirstNamespace) {
  attach("nvme10n1", "other");
  attach("nvme1n2", "flash");
  report("nvme1n2", "FAILED!");
  EXPECT_EQ(health.facts({"nvme1n1"}).device, "nvme1n2, flash");
  EXPECT_EQ(health.facts({"nvme1n1"}).smart, "failed!");
}

}  // namespace
}  // namespace cairn
