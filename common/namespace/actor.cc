#include "common/namespace/actor.h"

#include <algorithm>

namespace cairn {

namespace {

Result<void> refuse(bool allowed, const char* why) {
  return allowed ? Result<void>() : Result<void>(Error(ErrorCode::kAccess, why));
}

Result<void> check_owner_of(const Actor& actor, const Want& want, const Attributes& inode) {
  const bool gives_away = want.uid && *want.uid != inode.uid;
  const bool foreign_group = want.gid && *want.gid != inode.gid && !actor.is_in(*want.gid);
  if (actor.owns(inode) && !gives_away && !foreign_group) return {};
  return Error(ErrorCode::kPermission, "this requires root rights, which this export does not grant");
}

}  // namespace

std::optional<Actor> Actor::of(const ActsAs& as) {
  if (as.squash == ExportRule::Squash::kNobody) return std::nullopt;
  Actor actor;
  actor.anybody_ = as.squash == ExportRule::Squash::kRoot;
  actor.uid_ = as.uid;
  actor.gid_ = as.gid;
  actor.groups_ = as.groups;
  return actor;
}

Result<void> Actor::allows(const Want& want, const Subject& subject) const {
  const bool is_his = owns(subject.inode);
  auto may_do = [&](uint32_t wanted) { return may(subject.inode, subject.acl, wanted); };
  switch (want.need) {
    case Need::kSee:
    case Need::kInside:
    case Need::kManage:
      return {};
    case Need::kSearch:
      return refuse(may_do(kMayExecute), "the directory may not be searched");
    case Need::kList:
      return refuse(may_do(kMayRead), "the directory may not be listed");
    case Need::kRead:  // an owner may have removed the permission after opening the file
      return refuse(is_his || may_do(kMayRead) || may_do(kMayExecute), "the file may not be read");
    case Need::kWrite:
    case Need::kOwnOrWrite:
      return refuse(is_his || may_do(kMayWrite), "the file may not be written");
    case Need::kNames:
      if (subject.goes && !is_his && !owns(*subject.goes))
        return Error(ErrorCode::kPermission, "the directory is sticky, and the entry belongs to another user");
      return refuse(may_do(kMayWrite | kMayExecute), "the directory may not be written");
    case Need::kOwn:
      return check_owner_of(*this, want, subject.inode);
    case Need::kRoot:
    case Need::kRootSees:
      break;
  }
  return Error(ErrorCode::kPermission, "this requires root rights, which this export does not grant");
}

bool Actor::owns(const Attributes& inode) const {
  return anybody_ ? inode.uid != 0 : inode.uid == uid_;
}

bool Actor::is_in(uint32_t gid) const {
  if (anybody_) return gid != 0;
  return gid == gid_ || std::ranges::find(groups_, gid) != groups_.end();
}

uint32_t Actor::uid_for(uint32_t uid) const {
  return anybody_ && uid != 0 ? uid : uid_;
}

uint32_t Actor::gid_for(uint32_t gid) const {
  return is_in(gid) ? gid : gid_;
}

// acl(5), "Access Check Algorithm": the first class that the actor belongs to decides, except that any of its groups
// may grant access. With `anybody_`, the actor belongs to all classes except root's.
bool Actor::may(const Attributes& inode, const PosixAcl* acl, uint32_t wanted) const {
  auto gives = [wanted](uint32_t permissions) { return (permissions & wanted) == wanted; };
  if (owns(inode)) {
    if (gives(inode.mode >> 6 & 7)) return true;
    if (!anybody_) return false;
  }
  bool in_a_group = false;
  if (!acl) {
    in_a_group = is_in(inode.gid);
    if (in_a_group && gives(inode.mode >> 3 & 7)) return true;
  } else {
    const uint32_t mask = inode.mode >> 3 & 7;  // if the inode has an ACL, these bits are its mask
    for (const PosixAcl::Entry& entry : acl->entries()) {
      const uint32_t permissions = entry.permissions & mask;
      const bool user = entry.tag == PosixAcl::Tag::kUser;
      const bool group = entry.tag == PosixAcl::Tag::kGroup || entry.tag == PosixAcl::Tag::kOwningGroup;
      if (user && (anybody_ ? entry.id != 0 : entry.id == uid_)) {
        if (gives(permissions)) return true;
        if (!anybody_) return false;
      }
      if (!group || !is_in(entry.tag == PosixAcl::Tag::kOwningGroup ? inode.gid : entry.id)) continue;
      in_a_group = true;
      if (gives(permissions)) return true;
    }
  }
  return (anybody_ || !in_a_group) && gives(inode.mode & 7);
}

}  // namespace cairn
