// POSIX ACLs: their encoding, and how they affect modes and new files.
#include "common/namespace/posix_acl.h"

#include "common/base/bytes.h"
#include "tests/unit/master/namespace/machine_fixture.h"

namespace cairn {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using Tag = PosixAcl::Tag;

struct One {
  Tag tag;
  uint16_t permissions;
  uint32_t id = UINT32_MAX;
};

std::string acl_of(std::initializer_list<One> entries, uint32_t version = 2) {
  ByteWriter w;
  w.u32(version);
  for (const One& entry : entries) {
    w.u16(static_cast<uint16_t>(entry.tag));
    w.u16(entry.permissions);
    w.u32(entry.id);
  }
  return w.take();
}

// u::rwx,u:7:rwx,g::r-x,m::MASK,o::---
std::string with_user(uint16_t mask) {
  return acl_of({{Tag::kOwner, 7}, {Tag::kUser, 7, 7}, {Tag::kOwningGroup, 5}, {Tag::kMask, mask}, {Tag::kOther, 0}});
}

TEST(PosixAcl, IsWrittenAsItWasRead) {
  const std::string value = with_user(3);
  Result<PosixAcl> acl = PosixAcl::decode(value);
  ASSERT_TRUE(acl);
  EXPECT_EQ(acl->encode(), value);
  EXPECT_EQ(acl->mode(), 0730u);
  EXPECT_FALSE(acl->is_mode());
}

TEST(PosixAcl, WithoutMaskAndNamesIsAMode) {
  Result<PosixAcl> acl = PosixAcl::decode(acl_of({{Tag::kOwner, 6}, {Tag::kOwningGroup, 4}, {Tag::kOther, 1}}));
  ASSERT_TRUE(acl);
  EXPECT_TRUE(acl->is_mode());
  EXPECT_EQ(acl->mode(), 0641u);
}

TEST(PosixAcl, WhatIsNoneIsRefused) {
  const One owner{Tag::kOwner, 7}, group{Tag::kOwningGroup, 5}, mask{Tag::kMask, 7}, other{Tag::kOther, 0};
  const One user{Tag::kUser, 7, 7}, named_group{Tag::kGroup, 7, 7};
  EXPECT_TRUE(PosixAcl::decode(acl_of({owner, user, user, group, named_group, mask, other})));
  EXPECT_ERROR(PosixAcl::decode(""), ErrorCode::kInvalid);
  EXPECT_ERROR(PosixAcl::decode(acl_of({})), ErrorCode::kInvalid);
  EXPECT_ERROR(PosixAcl::decode(acl_of({owner, group, other}) + "x"), ErrorCode::kInvalid);
  EXPECT_ERROR(PosixAcl::decode(acl_of({owner, group, other}, 1)), ErrorCode::kNotSupported);
  EXPECT_ERROR(PosixAcl::decode(acl_of({group, other})), ErrorCode::kInvalid);
  EXPECT_ERROR(PosixAcl::decode(acl_of({owner, other})), ErrorCode::kInvalid);
  EXPECT_ERROR(PosixAcl::decode(acl_of({owner, group})), ErrorCode::kInvalid);
  EXPECT_ERROR(PosixAcl::decode(acl_of({owner, owner, group, other})), ErrorCode::kInvalid);
  EXPECT_ERROR(PosixAcl::decode(acl_of({owner, group, user, mask, other})), ErrorCode::kInvalid);
  EXPECT_ERROR(PosixAcl::decode(acl_of({owner, user, group, other})), ErrorCode::kInvalid);  // the mask is missing
  EXPECT_ERROR(PosixAcl::decode(acl_of({owner, group, other, mask})), ErrorCode::kInvalid);
  EXPECT_ERROR(PosixAcl::decode(acl_of({owner, {Tag::kOwningGroup, 8}, other})), ErrorCode::kInvalid);
  EXPECT_ERROR(PosixAcl::decode(acl_of({owner, {Tag::kUser, 7}, group, mask, other})), ErrorCode::kInvalid);
  EXPECT_ERROR(PosixAcl::decode(acl_of({owner, group, {Tag{0x40}, 7}, other})), ErrorCode::kInvalid);
  EXPECT_ERROR(PosixAcl::decode(std::string(4 + 8 * (PosixAcl::kEntriesMax + 1), '\2')), ErrorCode::kTooBig);
}

// ---- ACLs in the metadata

class Acl : public MachineTest {
 protected:
  Result<MutationReply> set_acl(InodeId inode, AclKind kind, std::string value, bool clear_set_gid = false) {
    return mutate(SetXattrOp{.inode = inode, .value = std::move(value), .acl = kind, .clear_set_gid = clear_set_gid});
  }
  std::vector<std::string> listed(InodeId inode) { return *machine().list_xattr(inode, ReadMode::kMayBlock); }
  std::string value(InodeId inode, AclKind kind = AclKind::kAccess) {
    const std::string_view name = kind == AclKind::kAccess ? kAclAccessName : kAclDefaultName;
    return machine().get_xattr(inode, name, ReadMode::kMayBlock).value_or("");
  }
  // Creates an inode like a mount does: with the mode after the umask, and the bits that the umask removed.
  Attributes make(InodeId parent, std::string name, FileType type, uint32_t mode, uint32_t umask) {
    CreateOp op{.parent = parent, .name = std::move(name), .type = type, .mode = mode & ~umask, .uid = 1, .gid = 2};
    op.masked = mode & umask;
    if (type == FileType::kSymlink) op.symlink_target = "t";
    return mutate(op)->attributes;
  }
};

TEST_F(Acl, GoesWithTheModeInBothDirections) {
  const InodeId f = file(kRootInode, "f");
  Result<MutationReply> set = set_acl(f, AclKind::kAccess, with_user(3));
  ASSERT_TRUE(set);
  EXPECT_EQ(set->attributes.mode, 0730u);
  EXPECT_FALSE(attributes(f).no_xattrs);
  EXPECT_EQ(mutate(SetAttributesOp{.inode = f, .mode = 04751})->attributes.mode, 04751u);
  EXPECT_EQ(value(f),
            acl_of({{Tag::kOwner, 7}, {Tag::kUser, 7, 7}, {Tag::kOwningGroup, 5}, {Tag::kMask, 5}, {Tag::kOther, 1}}));
}

TEST_F(Acl, ThatSaysNoMoreThanAModeIsTheMode) {
  const InodeId f = file(kRootInode, "f");
  ASSERT_TRUE(set_acl(f, AclKind::kAccess, with_user(7)));
  EXPECT_THAT(listed(f), ElementsAre(kAclAccessName));
  const std::string plain = acl_of({{Tag::kOwner, 6}, {Tag::kOwningGroup, 4}, {Tag::kOther, 1}});
  EXPECT_EQ(set_acl(f, AclKind::kAccess, plain)->attributes.mode, 0641u);
  EXPECT_THAT(listed(f), IsEmpty());
  EXPECT_TRUE(attributes(f).no_xattrs);
}

TEST_F(Acl, RemovedLeavesTheModeAsItIs) {
  const InodeId f = file(kRootInode, "f");
  ASSERT_TRUE(set_acl(f, AclKind::kAccess, with_user(2)));
  EXPECT_EQ(mutate(RemoveXattrOp{f, std::string(kAclAccessName)})->attributes.mode, 0720u);
  EXPECT_THAT(listed(f), IsEmpty());
}

TEST_F(Acl, SetByAStrangerToTheGroupTakesSetGid) {
  const InodeId f = create(kRootInode, "f", FileType::kRegular, 06755)->attributes.inode;
  EXPECT_EQ(set_acl(f, AclKind::kAccess, with_user(7))->attributes.mode, 06770u);
  EXPECT_EQ(set_acl(f, AclKind::kAccess, with_user(7), true)->attributes.mode, 04770u);
}

TEST_F(Acl, EachKindHasItsPlace) {
  const InodeId f = file(kRootInode, "f");
  const InodeId s = make(kRootInode, "s", FileType::kSymlink, 0777, 0).inode;
  EXPECT_ERROR(set_acl(f, AclKind::kDefault, with_user(7)), ErrorCode::kAccess);
  EXPECT_ERROR(set_acl(s, AclKind::kAccess, with_user(7)), ErrorCode::kNotSupported);
  EXPECT_ERROR(set_acl(f, AclKind::kAccess, "no list"), ErrorCode::kInvalid);
  EXPECT_ERROR(mutate(SetXattrOp{.inode = f, .name = "user.a", .value = with_user(7), .acl = AclKind::kAccess}),
               ErrorCode::kInvalid);
  EXPECT_THAT(listed(f), IsEmpty());
}

TEST_F(Acl, ADefaultOneTakesThePlaceOfTheUmask) {
  const InodeId d = directory(kRootInode, "d");
  const uint32_t mode = attributes(d).mode;
  ASSERT_TRUE(set_acl(d, AclKind::kDefault, with_user(7)));
  EXPECT_EQ(attributes(d).mode, mode);

  const Attributes f = make(d, "f", FileType::kRegular, 0666, 077);
  EXPECT_EQ(f.mode, 0660u);
  EXPECT_EQ(value(f.inode),
            acl_of({{Tag::kOwner, 6}, {Tag::kUser, 7, 7}, {Tag::kOwningGroup, 5}, {Tag::kMask, 6}, {Tag::kOther, 0}}));
  const Attributes sub = make(d, "sub", FileType::kDirectory, 0777, 077);
  EXPECT_EQ(sub.mode, 0770u);
  EXPECT_EQ(value(sub.inode, AclKind::kDefault), with_user(7));
  EXPECT_EQ(make(sub.inode, "inner", FileType::kFifo, 0600, 0).mode, 0600u);
  const Attributes s = make(d, "s", FileType::kSymlink, 0777, 0);
  EXPECT_EQ(s.mode, 0777u);
  EXPECT_THAT(listed(s.inode), IsEmpty());
  EXPECT_TRUE(s.no_xattrs);
}

TEST_F(Acl, ADefaultOneThatIsAModeGivesOnlyThat) {
  const InodeId d = directory(kRootInode, "d");
  const std::string plain = acl_of({{Tag::kOwner, 7}, {Tag::kOwningGroup, 4}, {Tag::kOther, 4}});
  ASSERT_TRUE(set_acl(d, AclKind::kDefault, plain));
  const Attributes f = make(d, "f", FileType::kRegular, 0660, 022);
  EXPECT_EQ(f.mode, 0640u);
  EXPECT_THAT(listed(f.inode), IsEmpty());
  EXPECT_THAT(listed(make(d, "sub", FileType::kDirectory, 0777, 0).inode), ElementsAre(kAclDefaultName));
}

TEST_F(Acl, WithoutADefaultOneTheUmaskCounts) {
  const InodeId d = directory(kRootInode, "d");
  ASSERT_TRUE(mutate(SetXattrOp{.inode = d, .name = "user.a", .value = "1"}));
  EXPECT_EQ(make(d, "f", FileType::kRegular, 0666, 027).mode, 0640u);
}

TEST_F(Acl, CapabilitiesAndSetGidGoWhenAsked) {
  const InodeId f = create(kRootInode, "f", FileType::kRegular, 02644)->attributes.inode;
  ASSERT_TRUE(mutate(SetXattrOp{.inode = f, .name = "security.capability", .value = "c"}));
  ASSERT_TRUE(mutate(SetXattrOp{.inode = f, .name = "user.a", .value = "1"}));
  EXPECT_EQ(mutate(SetAttributesOp{.inode = f, .clear_set_id = true, .drop_capability = true})->attributes.mode,
            02644u);
  EXPECT_THAT(listed(f), ElementsAre("user.a"));
  EXPECT_EQ(mutate(SetAttributesOp{.inode = f, .clear_set_gid = true})->attributes.mode, 0644u);
}

}  // namespace
}  // namespace cairn
