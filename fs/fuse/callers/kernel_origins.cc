#include "fs/fuse/callers/kernel_origins.h"

#include <linux/fuse.h>
#include <string>
#include <string_view>

#include "fs/fuse/callers/own_users.h"

namespace cairn {
namespace {

// Programs set the attributes of a new file at once. To read /proc for each of these calls would slow `tar` down.
constexpr Duration kSameUserWithin = std::chrono::milliseconds(2);

// /proc/THREAD/status writes newlines and backslashes with a backslash.
std::string without_escapes(std::string_view name) {
  std::string plain;
  for (size_t i = 0; i < name.size(); ++i) {
    const bool is_escape = name[i] == '\\' && i + 1 < name.size();
    if (is_escape) ++i;
    plain += is_escape && name[i] == 'n' ? '\n' : name[i];
  }
  return plain;
}

}  // namespace

// With FUSE_ALLOW_IDMAP only the requests that create something have a user. A thread may have changed its user or its
// program since its last request, so the others need /proc.
Origin KernelOrigins::caller_of(RequestId request) {
  const Reply* reply = gate_.find(request);
  if (reply == nullptr) return {};
  const auto thread = static_cast<uint32_t>(reply->caller());
  const TimePoint now = clock_.now();
  const uint32_t opcode = reply->call().opcode;
  const bool creates = opcode == FUSE_CREATE || opcode == FUSE_MKDIR || opcode == FUSE_SYMLINK || opcode == FUSE_MKNOD;
  const KernelInode* subject =
      opcode == FUSE_SETATTR || opcode == FUSE_SETXATTR ? inodes_.find(reply->call().inode) : nullptr;
  const bool completes = subject != nullptr && thread == creator_ && now < created_at_ + kSameUserWithin &&
                         subject->parent() == created_.directory && subject->name() == created_.name;
  const uint32_t uid = reply->uid() == kUnknownUser ? kUnknownUser : own_users().outside(reply->uid());
  if (creates ? activity_.program_of(thread, now).uid != uid : !completes) activity_.doubt_program(thread);
  if (creates) {
    creator_ = thread;
    created_at_ = now;
    created_.directory = reply->call().inode;
    created_.name = reply->call().name != nullptr ? reply->call().name : "";
  }
  const Program& program = activity_.program_of(thread, now);
  return {.uid = uid == kUnknownUser ? program.uid : uid,
          .program = program.process == 0 ? std::string() : without_escapes(program.name)};
}

void KernelOrigins::set_name(Origin& origin, InodeId inode) {
  const KernelInode* known = inodes_.find(inode);
  if (known == nullptr || !known->parent() || known->name().empty()) return;
  origin.directory = known->parent();
  origin.name = known->name();
}

}  // namespace cairn
