#include "fs/client/write/pending_attributes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace cairn {
namespace {

using testing::ElementsAre;
using Reservation = CommitOp::Reservation;

Attributes file_of_size(uint64_t size, uint64_t change) {
  Attributes a;
  a.size = a.allocated_bytes = size;
  a.change = a.data_change = change;
  a.mtime = a.ctime = 10;
  return a;
}

class PendingAttributesTest : public testing::Test {
 protected:
  Attributes seen() const {
    Attributes attributes = known_;
    pending_.overlay(attributes, 1000);
    return attributes;
  }
  Attributes known_ = file_of_size(100, 1);
  PendingAttributes pending_{known_};
};

TEST_F(PendingAttributesTest, AWriteIsVisibleBeforeItIsCommitted) {
  EXPECT_FALSE(pending_.uncommitted());
  pending_.written(90, 60, 20);
  EXPECT_TRUE(pending_.dirty());
  EXPECT_EQ(seen().size, 150u);
  EXPECT_EQ(seen().allocated_bytes, 150u) << "at most the size of the file";
  EXPECT_EQ(seen().mtime, 20);
  EXPECT_EQ(seen().ctime, 20);
}

TEST_F(PendingAttributesTest, ACommitCoversOnlyWhatWasWrittenBeforeItsSync) {
  pending_.written(100, 50, 20);
  const PendingAttributes::State first = pending_.state();
  pending_.written(150, 50, 30);
  pending_.committed(first);
  EXPECT_EQ(pending_.mtime(), 30) << "the second write is not committed";
  EXPECT_EQ(pending_.state().bytes, 50u);
  pending_.committed(pending_.state());
  EXPECT_EQ(pending_.mtime(), std::nullopt);
}

TEST_F(PendingAttributesTest, ReservationsThatTouchAreReportedAsOne) {
  pending_.reserve({.begin = 0, .end = 4096});
  pending_.reserve({.begin = 4096, .end = 8192});
  pending_.reserve({.begin = 4096, .end = 8192, .released = true});
  EXPECT_THAT(pending_.reservations(), ElementsAre(Reservation{.begin = 0, .end = 8192},
                                                   Reservation{.begin = 4096, .end = 8192, .released = true}));
}

TEST_F(PendingAttributesTest, AReservationThatGrowsDuringItsCommitIsReportedAgain) {
  pending_.reserve({.begin = 0, .end = 4096});
  pending_.reserve({.begin = 40960, .end = 45056});
  const CommitOp commit{.inode = {}, .chunks = {}, .reservations = pending_.reservations()};
  pending_.reserve({.begin = 45056, .end = 49152});
  pending_.accepted(commit, known_);
  EXPECT_THAT(pending_.reservations(), ElementsAre(Reservation{.begin = 40960, .end = 49152}));
}

TEST_F(PendingAttributesTest, ANewSizeFromTheMastersEndsEarlierChanges) {
  pending_.written(90, 60, 20);
  pending_.truncated(file_of_size(40, 2));
  EXPECT_EQ(pending_.size(), 40u);
  EXPECT_EQ(pending_.mtime(), std::nullopt);
  EXPECT_EQ(pending_.content(), 2u);
}

TEST_F(PendingAttributesTest, AnotherMountsContentReplacesOnlyCleanContent) {
  pending_.written(90, 60, 20);
  known_ = file_of_size(10, 2);
  EXPECT_FALSE(pending_.outdated());
  pending_.discard();
  EXPECT_TRUE(pending_.outdated());
  pending_.follow();
  EXPECT_EQ(pending_.size(), 10u);
}

TEST_F(PendingAttributesTest, AfterALossTheFileEndsWithTheLastSyncedData) {
  pending_.written(100, 50, 20);
  pending_.synced(pending_.state(), 0);
  EXPECT_TRUE(pending_.all_synced());
  pending_.written(150, 50, 30);
  EXPECT_FALSE(pending_.all_synced());
  pending_.lost();
  EXPECT_EQ(pending_.size(), 150u);
  EXPECT_TRUE(pending_.dirty()) << "the masters must still learn of the synced data";
  pending_.discard();
  pending_.lost();
  EXPECT_EQ(pending_.size(), 100u);
  EXPECT_FALSE(pending_.uncommitted());
}

TEST_F(PendingAttributesTest, ATimeThatAProgramSetsStaysUntilTheNextWrite) {
  pending_.set_time(5);
  EXPECT_TRUE(pending_.uncommitted());
  EXPECT_FALSE(pending_.dirty());
  EXPECT_EQ(seen().mtime, 5);
  EXPECT_EQ(seen().ctime, 10) << "ctime never goes back";
  pending_.written(0, 1, 20);
  EXPECT_FALSE(pending_.mtime_was_set());
}

}  // namespace
}  // namespace cairn
