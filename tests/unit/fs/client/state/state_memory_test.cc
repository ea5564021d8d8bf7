#include "fs/client/state/state_memory.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <map>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/random.h"

namespace cairn {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Pair;

// QEMU's emulator for single programs ignores MADV_REMOVE, and reports success.
bool can_return_memory() {
  void* page = ::mmap(nullptr, kMiB, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  auto* first = static_cast<volatile char*>(page);
  *first = 1;
  const bool is_ignored = ::madvise(page, kMiB, MADV_REMOVE) == 0 && *first == 1;
  ::munmap(page, kMiB);
  return !is_ignored;
}

class StateMemoryTest : public testing::Test {
 protected:
  void SetUp() override { restart(); }
  void TearDown() override {
    memory_->detach();
    ::close(fd_);
  }

  // Ends the process without a commit, and returns what the next one finds: the tail and data of each grant.
  std::map<uint64_t, std::string> restart(bool kernel_awaits = true) {
    if (memory_) memory_->detach();
    records_.clear();
    memory_ = *StateMemory::open(fd_, [kernel_awaits](uint64_t) { return kernel_awaits; });
    std::map<uint64_t, std::string> all;
    for (auto& found : memory_->take<KeptGrant>()) {
      all[found.value.chunk] = std::string(found.tail) + std::string(found.data.view());
      records_[found.value.chunk] = std::move(found.record);
    }
    return all;
  }
  void put(uint64_t key, std::string_view tail, std::string_view data = {}) {
    memory_->put(records_[key], KeptGrant{.chunk = key}, tail, memory_->share(Buffer::copy_of(data)));
  }
  int64_t bytes_used() const {
    struct stat file{};
    ::fstat(fd_, &file);
    return file.st_blocks * 512;
  }

  const int fd_ = *StateMemory::create(kMiB);
  std::shared_ptr<StateMemory> memory_;
  std::map<uint64_t, Record> records_;
};

TEST_F(StateMemoryTest, ReservedMemoryIsUsedNextAndReturnedWhenIdle) {
  if (!can_return_memory()) GTEST_SKIP() << "this emulator keeps all memory";
  const int64_t before = bytes_used();
  const std::function<void()> map = memory_->reserve_mapped();
  EXPECT_FALSE(memory_->reserve_mapped());
  Buffer first = memory_->allocate_mapped();
  first.mutable_span().back() = std::byte{7};
  map();
  EXPECT_EQ(first.span().back(), std::byte{7});
  const int64_t reserved = bytes_used();
  Buffer second = memory_->allocate_mapped();
  EXPECT_EQ(bytes_used(), reserved);
  first = second = {};
  for (int call = 0; call < 5; ++call)
    memory_->trim();
  EXPECT_LT(bytes_used(), before + static_cast<int64_t>(kMiB));
}

TEST_F(StateMemoryTest, CrashUndoesChangesAfterTheLastCommit) {
  put(1, "kept");
  put(2, "old", " data");
  put(3, "erased");
  memory_->commit();
  put(2, "new");
  records_.erase(3);
  put(4, "added");
  EXPECT_THAT(restart(), ElementsAre(Pair(1, "kept"), Pair(2, "old data"), Pair(3, "erased")));
  memory_->commit();  // must not revive them
  EXPECT_THAT(restart(), ElementsAre(Pair(1, "kept"), Pair(2, "old data"), Pair(3, "erased")));
}

TEST_F(StateMemoryTest, PreparedChangesCountOnlyIfTheKernelHasTheAnswer) {
  put(1, "answered");
  memory_->prepare(10);
  EXPECT_THAT(restart(false), ElementsAre(Pair(1, "answered")));
  put(2, "not answered");
  memory_->prepare(12);
  EXPECT_THAT(restart(true), ElementsAre(Pair(1, "answered")));
}

TEST_F(StateMemoryTest, DamagedRecordIsDroppedAndCounted) {
  put(1, "abc");
  memory_->commit();
  *const_cast<char*>(memory_->tail_of<KeptGrant>(records_[1]).data()) = 'x';
  EXPECT_THAT(restart(), IsEmpty());
  EXPECT_EQ(1U, memory_->damaged());
}

TEST_F(StateMemoryTest, NewerFormatIsRefusedOnlyIfItSaysSo) {
  constexpr off_t kFormatOffset = 8;
  std::array<uint32_t, 2> format_and_oldest_reader{kStateFormat + 1, kStateFormat};
  ASSERT_EQ(8, ::pwrite(fd_, format_and_oldest_reader.data(), 8, kFormatOffset));
  EXPECT_TRUE(StateMemory::check(fd_));
  ++format_and_oldest_reader[1];
  ASSERT_EQ(8, ::pwrite(fd_, format_and_oldest_reader.data(), 8, kFormatOffset));
  EXPECT_TRUE(StateMemory::check(fd_).failed_with(ErrorCode::kNotSupported));
}

TEST_F(StateMemoryTest, OnlyAMountWithAReplayerLocksOutOlderReleases) {
  constexpr off_t kOldestReaderOffset = 12;
  uint32_t oldest_reader = 0;
  for (const uint32_t format : {1U, kStateFormatOfReplays}) {
    ASSERT_EQ(4, ::pread(fd_, &oldest_reader, 4, kOldestReaderOffset));
    EXPECT_EQ(format, oldest_reader);
    restart();
    EXPECT_EQ(format, memory_->format());
    memory_->require_format(kStateFormatOfReplays);
  }
}

TEST_F(StateMemoryTest, AReplayerIsKnownInBothFormats) {
  memory_->require_format(kStateFormatOfReplays);  // as in 0.7.0
  restart();
  EXPECT_TRUE(memory_->has_had_replayer());
  memory_->require_format(kStateFormatOfGates);
  EXPECT_FALSE(memory_->has_had_replayer());
  memory_->note_replayer();
  restart();
  EXPECT_TRUE(memory_->has_had_replayer());
}

TEST_F(StateMemoryTest, UnusedMemoryReturnsToTheKernel) {
  if (!can_return_memory()) GTEST_SKIP() << "this emulator keeps all memory";
  for (uint64_t key = 0; key < 16; ++key)
    put(key, "", std::string(kMiB, 'x'));
  memory_->commit();
  EXPECT_GE(bytes_used(), static_cast<int64_t>(16 * kMiB));
  records_.clear();
  for (int i = 0; i < 5; ++i)
    memory_->trim();
  EXPECT_LT(bytes_used(), static_cast<int64_t>(kMiB));
}

TEST_F(StateMemoryTest, RandomChangesAndCrashesMatchAModel) {
  const std::unique_ptr<Random> random = make_seeded_random(1);
  std::map<uint64_t, std::string> committed, current;
  for (int step = 0; step < 3000; ++step) {
    const uint64_t key = random->below(20);
    const std::string tail(random->below(300), static_cast<char>('a' + step % 26));
    const std::string data(random->chance(1, 3) ? random->below(9000) : 0, static_cast<char>('A' + step % 26));
    if (random->chance(1, 4)) {
      records_.erase(key);
      current.erase(key);
    } else {
      put(key, tail, data);
      current[key] = tail + data;
    }
    if (random->chance(1, 5)) {
      memory_->trim();  // commits
      committed = current;
    }
    if (!random->chance(1, 100)) continue;
    current = restart();
    ASSERT_EQ(committed, current) << "step " << step;
  }
}

}  // namespace
}  // namespace cairn
