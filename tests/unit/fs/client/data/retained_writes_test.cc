#include "fs/client/data/retained_writes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <string>

#include "common/base/units.h"

namespace cairn {
namespace {

using testing::ElementsAre;
using Range = RetainedWrites::Range;

class RetainedWritesTest : public testing::Test {
 protected:
  void add(size_t bytes, WriteKind kind = WriteKind::kData) {
    RetainedWrites::Write write;
    write.kind = kind;
    if (bytes > 0) write.data = {Buffer::copy_of(std::string(bytes, 'x'))};
    writes_.add(std::move(write));
  }
  RetainedWrites writes_{10};
};

TEST_F(RetainedWritesTest, AWriteIsKeptUntilItIsOnAllDisks) {
  add(3);
  add(4);
  EXPECT_EQ(writes_.last(), 12u);
  EXPECT_TRUE(writes_.must_send({11, 12}));
  writes_.accepted({11, 12});
  EXPECT_FALSE(writes_.must_send({11, 12}));
  EXPECT_EQ(writes_.bytes(), 7u);
  writes_.synced(11);
  EXPECT_EQ(writes_.find(11), nullptr);
  EXPECT_EQ(writes_.bytes(), 4u);
  EXPECT_EQ(writes_.unaccepted(), 0u);
}

TEST_F(RetainedWritesTest, AcceptedWritesAreSentAgainInLargeMessages) {
  for (int i = 0; i < 3; ++i)
    add(kMiB / 2);
  add(0, WriteKind::kZero);
  add(1);
  writes_.accepted({11, 15});
  add(1);
  EXPECT_THAT(writes_.take_accepted(), ElementsAre(Range{11, 12}, Range{13, 13}, Range{14, 14}, Range{15, 15}));
  EXPECT_EQ(writes_.unaccepted(), 6u);
  EXPECT_TRUE(writes_.must_send({11, 12}));
  EXPECT_THAT(writes_.take_accepted(), testing::IsEmpty()) << "they are already being sent";
}

TEST_F(RetainedWritesTest, SmallWritesShareAMessageOf256) {
  for (int i = 0; i < 300; ++i)
    add(1);
  writes_.accepted({11, 310});
  EXPECT_THAT(writes_.take_accepted(), ElementsAre(Range{11, 266}, Range{267, 310}));
}

}  // namespace
}  // namespace cairn
