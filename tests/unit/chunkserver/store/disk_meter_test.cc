#include "chunkserver/store/disk_meter.h"

#include <gtest/gtest.h>

#include "common/proto/disk_work.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// Two seconds in which a job begins in each `period`.
DiskWork work_with(Duration job, Duration period, bool hard_disk = false) {
  DiskMeter meter(hard_disk);
  TimePoint now(1000s);
  for (const TimePoint end = now + 2s; now < end; now += period) {
    meter.submitted(0, now);
    meter.finished(0, now + job, job);
  }
  return meter.report(now);
}

TEST(DiskMeter, TellsIdleAndBusyAndSlowDisksApart) {
  EXPECT_EQ(diagnose(work_with(1ms, 100ms), {}), Diagnosis::kIdle);
  EXPECT_EQ(diagnose(work_with(20ms, 20ms, true), {}), Diagnosis::kBusy);
  EXPECT_EQ(diagnose(work_with(1s, 1s, true), {}), Diagnosis::kSlow);
}

TEST(DiskMeter, FlashIsSlowIfAnotherDiskDoesItsWorkInMuchLessTime) {
  const std::vector<DiskWork> as_much = {work_with(100us, 10ms)};
  const std::vector<DiskWork> less = {work_with(100us, 100ms)};
  EXPECT_EQ(diagnose(work_with(10ms, 10ms), as_much), Diagnosis::kSlow);
  EXPECT_EQ(diagnose(work_with(10ms, 10ms), less), Diagnosis::kBusy);
  EXPECT_EQ(diagnose(work_with(10ms, 10ms, true), as_much), Diagnosis::kBusy);
}

TEST(DiskMeter, NoticesAHangAfterASecond) {
  DiskMeter meter(true);
  const TimePoint began(1000s);
  meter.submitted(0, began);
  EXPECT_FALSE(meter.report(began + 500ms).stuck);
  EXPECT_EQ(meter.report(began + 500ms).silent_us, 500'000u);
  EXPECT_TRUE(meter.report(began + 1s).stuck);
  EXPECT_TRUE(meter.report(began + 1h).stuck);
  meter.finished(0, began + 1h);
  EXPECT_EQ(diagnose(meter.report(began + 2h), {}), Diagnosis::kIdle);
}

TEST(DiskMeter, ReadsFromCachesDoNotHideAHang) {
  DiskMeter meter(false);
  TimePoint now(1000s);
  meter.submitted(0, now);
  for (int i = 0; i < 500; ++i, now += 10ms) {
    meter.submitted(1, now);
    meter.finished(1, now);
  }
  EXPECT_TRUE(meter.report(now).stuck);
}

TEST(DiskMeter, ReadsFromCachesAreNotTheWorkOfAHardDisk) {
  EXPECT_EQ(work_with(1ms, 10ms, true).jobs, 0u);
  EXPECT_GT(work_with(25ms, 25ms, true).jobs, 70u);
}

TEST(DiskMeter, AHardDiskGetsTimeForALargeSync) {
  DiskMeter meter(true);
  const TimePoint began(1000s);
  meter.writes(200'000'000, began);
  meter.submitted(0, began);
  EXPECT_EQ(diagnose(meter.report(began + 2s), {}), Diagnosis::kBusy);
  EXPECT_EQ(diagnose(meter.report(began + 3s), {}), Diagnosis::kSlow);
}

TEST(DiskMeter, LargeReadsCountOnAHardDiskIfTheyHaveWaitedForIt) {
  DiskMeter meter(true);
  const TimePoint now(1000s);
  meter.reads(16'000'000, now, 2ms);
  EXPECT_EQ(meter.report(now).jobs, 0u);
  meter.reads(16'000'000, now, 300ms);
  EXPECT_GT(meter.report(now).jobs, 100u);
}

TEST(DiskMeter, AServerIsStuckIfOneOfItsDisksIs) {
  const std::vector<DiskWork> disks = {work_with(1ms, 100ms), work_with(20ms, 20ms), {.stuck = true}};
  EXPECT_EQ(diagnose(work_of_server(std::span(disks).first(2)), {}), Diagnosis::kBusy);
  EXPECT_EQ(diagnose(work_of_server(disks), {}), Diagnosis::kSlow);
}

}  // namespace
}  // namespace cairn
