#include "master/changes/reader_rights.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "common/namespace/actor.h"

namespace cairn {
namespace {

bool user_may(const User& user, std::vector<uint32_t> groups, const Attributes& directory, const PosixAcl* acl,
              uint32_t wanted) {
  const std::optional<Actor> actor =
      Actor::of({.squash = ExportRule::Squash::kAll, .uid = user.uid, .gid = user.gid, .groups = std::move(groups)});
  return user.admin || (actor && actor->may(directory, acl, wanted));
}

// As for a client's other requests, it is enough that any user except root has the right.
bool anybody_may(const Attributes& directory, const PosixAcl* acl, uint32_t wanted) {
  const std::optional<Actor> actor = Actor::of({.squash = ExportRule::Squash::kRoot});
  return actor && actor->may(directory, acl, wanted);
}

}  // namespace

ReaderRights ReaderRights::entering(InodeId subdirectory) const {
  if (!*exports_ || !(*exports_)->contains(subdirectory)) return *this;
  const MappedReader& mapped = (*exports_)->at(subdirectory);
  ReaderRights rights = *this;
  rights.user_ = &mapped.user;
  rights.for_all_users_ = mapped.for_all_users;
  return rights;
}

ReaderRights ReaderRights::in(const RecordReader& records, InodeId directory) const {
  if (!*exports_) return *this;
  InodeId top;
  records.each_above(directory, [&](InodeId above) {
    top = above;
    return !(*exports_)->contains(above);
  });
  return entering(top);
}

// Both the mount's kernel and the masters must allow it. A user is worst off in exactly one group that is excluded.
bool ReaderRights::may(const ChangeRecord::Directory& directory, uint32_t wanted) const {
  const Attributes attributes{
      .type = FileType::kDirectory, .mode = directory.mode, .uid = directory.uid, .gid = directory.gid};
  const Result<PosixAcl> decoded = directory.acl.empty() ? PosixAcl() : PosixAcl::decode(directory.acl);
  if (!decoded) return is_admin();
  const PosixAcl* acl = directory.acl.empty() ? nullptr : &*decoded;
  if (for_all_users_) return anybody_may(attributes, acl, wanted);
  const User& local = request_->local_user;
  if (!user_may(*user_, user_->groups, attributes, acl, wanted) ||
      !user_may(local, local.groups, attributes, acl, wanted))
    return false;
  if (!request_->groups_unknown) return true;
  const auto may_in = [&](uint32_t group) { return user_may(local, {group}, attributes, acl, wanted); };
  return may_in(directory.gid) && std::ranges::all_of(decoded->entries(), [&](const PosixAcl::Entry& entry) {
           return entry.tag != PosixAcl::Tag::kGroup || may_in(entry.id);
         });
}

bool ReaderRights::may_pass(const ChangeRecord::Directory& directory) const {
  return may(directory, kMayExecute);
}

bool ReaderRights::may_list(const ChangeRecord::Directory& directory) const {
  return may(directory, kMayRead) && may_pass(directory);
}

bool ReaderRights::owns(const ChangeRecord::Directory& directory) const {
  return for_all_users_ ? directory.uid != 0 : directory.uid == user_->uid;
}

bool ReaderRights::is_author(uint32_t uid) const {
  return uid != kUnknownUser && (for_all_users_ || uid == request_->local_user.uid);
}

}  // namespace cairn
