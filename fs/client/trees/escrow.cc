#include "fs/client/trees/escrow.h"

#include <algorithm>
#include <utility>

#include "common/namespace/quota_errors.h"
#include "fs/client/trees/quota_retry.h"

namespace cairn {

namespace {
constexpr size_t kTermsMax = 100'000;  // also of accounts; then all are asked for again
// A directory may be moved to another trash time without notice.
constexpr Duration kTrashKnown = std::chrono::seconds(1);
}  // namespace

void Escrow::hear(const TreeRules& rules) {
  if (rules.version > rules_.version) start_session(rules);
  if (rules.version == rules_.version)
    rules_.change_lists = rules.change_lists;  // a process of 0.5.0 does not pass it on
}

void Escrow::start_session(const TreeRules& rules) {
  rules_ = rules;
  ++drops_;
  terms_.clear();
  left_.clear();
}

// ---------------------------------------------------------------- terms

const std::vector<InodeId>* Escrow::trees_of(const Attributes& inode, bool fresh) const {
  static const std::vector<InodeId> kNone;
  if (!rules_.tree_limits) return &kNone;
  const TermsReply* terms = terms_of(inode, fresh);
  return terms ? &terms->limited : nullptr;
}

std::optional<uint64_t> Escrow::reserved_to(const Attributes& file, bool fresh) const {
  if (const TermsReply* terms = terms_of(file, fresh)) return terms->reserved_to;
  return file.allocated_bytes == 0 ? std::optional<uint64_t>(0) : std::nullopt;
}

const TermsReply* Escrow::terms_of(const Attributes& inode, bool fresh) const {
  auto known = terms_.find(inode.inode);
  if (known == terms_.end()) return nullptr;
  const uint64_t tenure = known->second.tenure;
  const bool valid =
      fresh || inode.type == FileType::kDirectory || (tenure != 0 && tenure == leases_.tenure(inode.inode));
  return valid ? &known->second.reply : nullptr;
}

void Escrow::remember(InodeId inode, Terms terms) {
  if (terms_.size() >= kTermsMax) terms_.clear();
  terms_.insert_or_assign(inode, std::move(terms));
}

Task<Result<void>> Escrow::ask_terms(InodeId inode, Deadline deadline) {
  const uint64_t drops = drops_;
  Terms terms{.reply = {}, .tenure = leases_.tenure(inode), .asked = world_.clock().now()};
  Result<TermsReply> reply = co_await master_.ask_until(TermsRequest{.session = {}, .inode = inode}, deadline);
  if (!reply && !reply.failed_with(ErrorCode::kStale)) co_return reply.error();
  terms.reply = reply.value_or(TermsReply());  // no limits apply to a removed inode
  if (drops == drops_) remember(inode, std::move(terms));
  co_return Result<void>();
}

void Escrow::inherit(InodeId directory, InodeId made) {
  auto known = terms_.find(directory);
  if (known != terms_.end()) remember(made, {known->second.reply, leases_.tenure(made), known->second.asked});
}

Task<Escrow::HasTrash> Escrow::has_trash(InodeId directory, Deadline deadline) {
  if (!rules_.trash) co_return HasTrash::kNo;
  auto known = terms_.find(directory);
  if (known != terms_.end() && known->second.asked + kTrashKnown >= world_.clock().now())
    co_return known->second.reply.trash ? HasTrash::kYes : HasTrash::kProbablyNot;
  const Result<void> asked = co_await ask_terms(directory, deadline);
  known = asked ? terms_.find(directory) : terms_.end();
  co_return known == terms_.end() || known->second.reply.trash ? HasTrash::kYes : HasTrash::kNo;
}

// ---------------------------------------------------------------- escrow

std::vector<AccountId> Escrow::accounts(const std::vector<InodeId>& trees, std::optional<uint32_t> uid,
                                        std::optional<uint32_t> gid) const {
  std::vector<AccountId> all;
  for (InodeId tree : trees)
    all.push_back({AccountKind::kTree, tree.value});
  if (rules_.owner_limits && uid) all.push_back({AccountKind::kUser, *uid});
  if (rules_.owner_limits && gid) all.push_back({AccountKind::kGroup, *gid});
  return all;
}

Amount Escrow::lacking(AccountId account, Amount amount) const {
  auto left = left_.find(account);
  for (uint64_t Amount::* part : kAmountParts)
    amount.*part -= left == left_.end() ? 0 : std::min(amount.*part, left->second.*part);
  return amount;
}

bool Escrow::covers(const Charge& charge) const {
  return std::ranges::all_of(charge.accounts,
                             [&](AccountId account) { return lacking(account, charge.amount) == Amount{}; });
}

void Escrow::take(const Charge& charge) {
  for (AccountId account : charge.accounts) {
    for (uint64_t Amount::* part : kAmountParts)
      left_[account].*part -= charge.amount.*part;
  }
}

// Inside the gate, so that no grant is under way when the escrow is returned. Otherwise two mounts could also make each
// other return one account's escrow while they ask for the next, without end.
Task<Result<ChangeGate::Inside>> Escrow::ask_for_all(Charge charge, Deadline deadline) {
  Result<void> done = co_await gate_.wait_open(deadline);
  if (!done) co_return done.error();
  const ChangeGate::Inside inside(gate_);
  for (const AccountId account : charge.accounts) {
    done = co_await ask_for(account, charge.amount, deadline);
    if (!done) co_return done.error();
  }
  co_return inside;
}

Task<Result<void>> Escrow::ask_for(AccountId account, Amount amount, Deadline deadline) {
  const EscrowOp op{.account = account, .amount = lacking(account, amount)};
  if (op.amount == Amount{}) co_return Result<void>();
  const uint64_t drops = drops_;
  Result<MutationReply> reply = co_await master_.mutate_until(op, deadline);
  if (!reply) co_return reply.failed_with(ErrorCode::kSessionEnded) ? Result<void>() : reply.error();
  if (drops != drops_) co_return Result<void>();
  if (left_.size() >= kTermsMax) left_.clear();
  for (uint64_t Amount::* part : kAmountParts)
    left_[account].*part = std::min(left_[account].*part + reply->escrow.*part, kNoLimit.*part);
  co_return Result<void>();
}

Task<Result<ChangeGate::Inside>> Escrow::provide(Charge charge, Deadline deadline) {
  Clock& clock = world_.clock();
  if (master_.patience().is_over(deadline))
    co_return Error(ErrorCode::kIo, "the masters did not grant a part of the quota in time");
  if (charge.amount.bytes > kNoLimit.bytes) co_return Error(ErrorCode::kFileTooBig);
  for (QuotaRetry retry;;) {
    const NamedWait wait(world_.executor().causes(), clock);
    Result<ChangeGate::Inside> asked = co_await ask_for_all(charge, deadline);
    wait.end(WaitKind::kQuota);
    const std::optional<Duration> pause = asked ? std::nullopt : retry.pause_after(asked.error());
    if (!pause || master_.patience().is_over(deadline, *pause)) co_return asked;
    (void)co_await never_.wait_until(clock, clock.now() + *pause);
    wait.end(WaitKind::kQuota);
  }
}

Task<void> Escrow::give_back(Deadline deadline) {
  left_.clear();
  (void)co_await master_.mutate_until(EscrowOp{.account = {}, .give_back = true},
                                      deadline);  // or it is reclaimed again
}

}  // namespace cairn
