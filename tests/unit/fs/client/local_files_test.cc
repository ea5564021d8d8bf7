#include "fs/client/local_files.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/fs/client/idle_client.h"

namespace cairn {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

constexpr InodeId kLocalFile{3};

class Kernel final : public KernelCaches {
 public:
  Task<void> forget_pages(InodeId) override { co_return; }
  Task<void> forget_attributes(InodeId) override { co_return; }
  Task<void> forget_name(InodeId, std::string) override { co_return; }
  Task<void> forget_everything() override { co_return; }
};

class LocalFilesTest : public testing::Test {
 protected:
  Attributes file(uint32_t nlink) {
    Attributes a;
    a.inode = kLocalFile;
    a.nlink = nlink;
    a.change = ++change_;
    return a;
  }
  Inode& open(bool write, bool told = true) {
    Inode& inode = client_->inodes.open_file(file(1));
    if (told) files_.counted(inode);
    files_.opened(inode, write);
    return inode;
  }

  Kernel kernel_;
  IdleClient client_;
  LocalFiles& files_ = client_->files;
  uint64_t change_ = 0;
};

TEST_F(LocalFilesTest, WithItsLastHandleAFileIsClosedForTheMasters) {
  Inode& inode = open(false);
  files_.opened(inode, true);
  EXPECT_THAT(files_.open_inodes(), ElementsAre(kLocalFile));
  files_.closed(inode, true);
  EXPECT_EQ(inode.counted, Counted::kOpen);
  files_.closed(inode, false);
  EXPECT_EQ(inode.counted, Counted::kClosed);
  EXPECT_THAT(files_.open_inodes(), IsEmpty());
}

// With an exclusive lease, the mount opens and closes files without a message.
TEST_F(LocalFilesTest, WhatIsOpenedWithoutAWordIsClosedWithoutOne) {
  Inode& inode = open(false, false);
  EXPECT_TRUE(files_.untold(inode));
  files_.closed(inode, false);
  EXPECT_FALSE(files_.untold(inode));
  EXPECT_EQ(inode.counted, Counted::kNo);
  files_.opened(inode, false);
  EXPECT_THAT(files_.open_inodes(), ElementsAre(kLocalFile));  // reported to a new leader
  EXPECT_FALSE(files_.untold(inode));
  files_.closed(inode, false);
  EXPECT_EQ(inode.counted, Counted::kClosed);
}

TEST_F(LocalFilesTest, WhatIsBeingOpenedIsInUse) {
  Inode& inode = client_->inodes.get(kLocalFile);
  {
    LocalFiles::Opening opening(inode);
    EXPECT_TRUE(files_.in_use(inode));
    EXPECT_THAT(files_.open_inodes(), ElementsAre(kLocalFile));
  }
  EXPECT_FALSE(files_.in_use(inode));
  files_.not_opened(inode);  // the masters may count it as open all the same
  EXPECT_EQ(inode.counted, Counted::kClosed);
}

TEST_F(LocalFilesTest, AFileWithoutANameStaysUntilTheKernelHasForgottenIt) {
  client_->set_kernel_caches(&kernel_);
  files_.removed(file(0), false);
  Inode& inode = *client_->inodes.find(kLocalFile);
  EXPECT_TRUE(files_.in_use(inode));
  EXPECT_THAT(files_.open_inodes(), ElementsAre(kLocalFile));
  files_.forgotten(kLocalFile);
  EXPECT_FALSE(files_.in_use(inode));
  EXPECT_EQ(inode.counted, Counted::kClosed);
}

TEST_F(LocalFilesTest, WithoutAKernelItGoesWithItsLastHandle) {
  files_.removed(file(0), false);
  EXPECT_EQ(client_->inodes.find(kLocalFile), nullptr) << "it was never open here";
  Inode& inode = open(false);
  files_.removed(file(0), false);
  EXPECT_FALSE(files_.gone(inode));
  files_.closed(inode, false);
  EXPECT_FALSE(files_.in_use(inode));
  EXPECT_EQ(inode.counted, Counted::kClosed);
}

}  // namespace
}  // namespace cairn
