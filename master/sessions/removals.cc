#include "master/sessions/removals.h"

namespace cairn {

std::vector<SessionId>* holders_in(MetaOp& op) {
  return std::visit(
      [](auto& one) -> std::vector<SessionId>* {
        if constexpr (requires { one.holders; }) {
          return &one.holders;
        } else {
          return nullptr;
        }
      },
      op);
}

Removals::Hold Removals::begin(SessionId session, InodeId inode, bool keeps, MetaOp& op) {
  ++removing_[inode];
  bool opened = keeps && !open_files_.has(session, inode);
  if (opened) {
    open_files_.open(session, inode);
    opened_.emplace(inode, session);
  }
  // Another session may be removing another name. If this one is the last, that session never closes the file.
  std::vector<SessionId> holders = open_files_.holders(inode);
  std::erase_if(holders, [&](SessionId holder) { return holder != session && opened_.contains({inode, holder}); });
  *holders_in(op) = std::move(holders);
  return {this, session, inode, opened};
}

Removals::Hold::~Hold() {
  if (!removals_) return;
  if (opened_) removals_->opened_.erase({inode_, session_});
  if (opened_ && !kept_) removals_->open_files_.close(session_, inode_);
  auto found = removals_->removing_.find(inode_);
  if (--found->second == 0) removals_->removing_.erase(found);
  removals_->over_.notify_all();
}

Task<Result<void>> Removals::wait_over(InodeId inode, TimePoint deadline) {
  while (removing_.contains(inode)) {
    Result<void> waited = co_await over_.wait_until(clock_, deadline);
    if (!waited) co_return Error(ErrorCode::kTimeout, "inode " + to_string(inode) + " is being removed");
  }
  co_return Result<void>();
}

}  // namespace cairn
