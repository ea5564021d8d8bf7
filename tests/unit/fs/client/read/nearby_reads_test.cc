#include "fs/client/read/nearby_reads.h"

#include <gtest/gtest.h>
#include <string>

namespace cairn {
namespace {

constexpr InodeId kReadFile{7};
constexpr uint64_t kWindow = NearbyReads::kWindowBytes;
constexpr uint64_t kEnd = 3 * kWindow + 100;
using ReadRange = NearbyReads::Range;

TEST(NearbyReads, TheSecondPieceOfAWindowBringsTheWhole) {
  NearbyReads reads;
  const ReadRange first{.offset = kWindow + 4096, .size = 1024}, second{.offset = kWindow, .size = 1024};
  EXPECT_EQ(reads.around(kReadFile, {}, first, kEnd), first);
  EXPECT_EQ(reads.find(kReadFile, {}, first), std::nullopt);
  EXPECT_EQ(reads.around(kReadFile, {}, second, kEnd), (ReadRange{.offset = kWindow, .size = kWindow}));
  reads.keep(kReadFile, {}, kWindow, Buffer::copy_of(std::string(4096, 'a') + std::string(kWindow - 4096, 'b')));
  EXPECT_EQ(reads.find(kReadFile, {}, first)->view(), std::string(1024, 'b'));
  EXPECT_EQ(reads.find(kReadFile, {}, second)->view(), std::string(1024, 'a'));
}

TEST(NearbyReads, GoOnWithTheNextWindow) {
  NearbyReads reads;
  reads.keep(kReadFile, {}, 2 * kWindow, Buffer::copy_of(std::string(kWindow, 'a')));
  EXPECT_EQ(reads.around(kReadFile, {}, {.offset = 3 * kWindow + 10, .size = 10}, kEnd),
            (ReadRange{.offset = 3 * kWindow, .size = 100}));
}

TEST(NearbyReads, ForgetWhatHasChanged) {
  NearbyReads reads;
  const ReadRange piece{.offset = 0, .size = 10};
  reads.keep(kReadFile, {.change = 1}, 0, Buffer::copy_of(std::string(kWindow, 'a')));
  EXPECT_TRUE(reads.find(kReadFile, {.change = 1}, piece));
  EXPECT_FALSE(reads.find(kReadFile, {.change = 2}, piece));
  EXPECT_FALSE(reads.find(kReadFile, {.tenure = 1, .change = 1}, piece));
  EXPECT_FALSE(reads.find(kReadFile, {.change = 1, .generation = 1}, piece));
  EXPECT_FALSE(reads.find(InodeId{8}, {.change = 1}, piece));
}

TEST(NearbyReads, BeyondTheirNumberTheOldestGoes) {
  NearbyReads reads(2);
  for (uint64_t window : {0, 1, 2})
    reads.keep(kReadFile, {}, window * kWindow, Buffer::copy_of(std::string(kWindow, 'a')));
  EXPECT_FALSE(reads.find(kReadFile, {}, {.offset = 0, .size = 10}));
  EXPECT_TRUE(reads.find(kReadFile, {}, {.offset = 2 * kWindow, .size = 10}));
}

TEST(NearbyReads, AreOfUseWhileOthersWrite) {
  NearbyReads reads;
  TimePoint now = TimePoint{} + std::chrono::hours(1);
  EXPECT_EQ(reads.tenure(kReadFile, now), std::nullopt);
  reads.others_write(kReadFile, now);
  std::optional<uint64_t> first = reads.tenure(kReadFile, now + std::chrono::seconds(30));
  EXPECT_TRUE(first);
  reads.others_write(kReadFile, now);
  EXPECT_NE(reads.tenure(kReadFile, now), first);
  EXPECT_EQ(reads.tenure(kReadFile, now + std::chrono::minutes(2)), std::nullopt);
}

TEST(NearbyReads, SuitSmallPiecesOfOneWindow) {
  EXPECT_TRUE(NearbyReads::suits({.offset = 10, .size = 4096}));
  EXPECT_FALSE(NearbyReads::suits({.offset = 0, .size = kWindow}));
  EXPECT_FALSE(NearbyReads::suits({.offset = kWindow - 10, .size = 20}));
}

}  // namespace
}  // namespace cairn
