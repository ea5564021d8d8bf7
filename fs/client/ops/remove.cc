#include <utility>

#include "fs/client/ops/mutation.h"

namespace cairn::ops {

namespace {
constexpr std::chrono::nanoseconds kLockFileAgeMax = std::chrono::minutes(1);

// Such as git's HEAD.lock. If this guess is wrong, a restore leaves out only an empty file.
bool may_be_lock_file(Client& client, const Attributes& file) {
  return file.inode && file.type == FileType::kRegular && file.size == 0 &&
         file.mtime > client.master.now() - kLockFileAgeMax.count();
}
}  // namespace

Task<Result<void>> unlink(Client& client, InodeId parent, std::string name, Remover by, RequestId request) {
  if (client.options.read_only) co_return Error(ErrorCode::kReadOnly);
  bool trash = client.escrow.rules().trash;
  if (trash) trash = co_await client.charges.complete_for_trash(parent, name);
  if (trash && by.writes_files && !by.under_lock) {
    const Result<Entry> entry = co_await lookup(client, parent, name);
    if (!entry) co_return entry.error();
    by.under_lock = may_be_lock_file(client, entry->attributes);
  }
  std::vector<NameChange> names{{parent, name, false, {}}};
  UnlinkOp op{parent, std::move(name), keepers(client), by.user, by.removal, by.under_lock};
  Result<MutationReply> reply = co_await change_names(client, std::move(op), std::move(names), request);
  if (!reply) co_return reply.error();
  client.escrow.forget_terms(reply->attributes.inode);
  client.files.removed(reply->attributes, trash);
  co_return Result<void>();
}

Task<Result<void>> remove_directory(Client& client, InodeId parent, std::string name, Remover by, RequestId request) {
  if (client.options.read_only) co_return Error(ErrorCode::kReadOnly);
  std::vector<NameChange> names{{parent, name, false, {}}};
  Result<MutationReply> reply =
      co_await change_names(client, RmdirOp{parent, std::move(name), by.user, by.removal}, std::move(names), request);
  if (!reply) co_return reply.error();
  co_return Result<void>();
}

}  // namespace cairn::ops
