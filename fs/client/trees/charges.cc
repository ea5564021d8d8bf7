#include "fs/client/trees/charges.h"

#include <algorithm>
#include <utility>

#include "common/namespace/attribute_changes.h"
#include "common/namespace/link_limits.h"

namespace cairn {

namespace {
using Charge = Escrow::Charge;

Task<void> sync_if_uncommitted(Inode* inode) {
  if (!inode || !inode->writer() || !inode->writer()->uncommitted()) co_return;
  Using use(*inode);
  (void)co_await inode->writer()->sync();  // open handles learn of a loss; other errors are only logged
}

// These operations may pause the file's commits. A closed gate waits for commits, so they must not wait for the gate.
bool pauses_commits(const MetaOp& op) {
  const auto* set = std::get_if<SetAttributesOp>(&op);
  return set != nullptr ? set->mtime || set->mtime_now : std::holds_alternative<CloneRangeOp>(op);
}
}  // namespace

class Charges::Pricer {
 public:
  explicit Pricer(Charges& charges) : charges_(charges), escrow_(charges.escrow_) {}

  // No value: the masters must decide, or `unknown` is set.
  std::optional<Charge> operator()(const CreateOp& op) {
    const std::vector<InodeId>* trees = trees_of(op.parent);
    if (!trees) return std::nullopt;
    CreateOp owner{.parent = op.parent, .name = {}, .uid = op.uid, .gid = op.gid, .symlink_target = {}};
    if (const Actor* actor = charges_.master_.actor()) {
      owner.uid = actor->uid_for(op.uid);
      owner.gid = actor->gid_for(op.gid);
    }
    const Attributes made = created(owner, {}, charges_.inodes_.find(op.parent)->attributes, 0);
    return Charge{escrow_.accounts(*trees, made.uid, made.gid), {.files = 1}};
  }
  std::optional<Charge> operator()(const LinkOp& op) {
    const std::vector<InodeId>* to = trees_of(op.new_parent);
    if (to && to->empty()) return Charge{};
    const std::vector<InodeId>* has = to ? trees_of(op.inode) : nullptr;
    if (!has || charges_.inodes_.find(op.inode)->attributes.nlink >= kNamePlacesMax) return std::nullopt;
    return std::ranges::includes(*has, *to) ? std::optional(Charge{}) : std::nullopt;
  }
  std::optional<Charge> operator()(const RenameOp& op) {
    if (op.parent == op.new_parent) return Charge{};
    const std::vector<InodeId>* from = trees_of(op.parent);
    const std::vector<InodeId>* to = from ? trees_of(op.new_parent) : nullptr;
    return to && *from == *to ? std::optional(Charge{}) : std::nullopt;
  }
  std::optional<Charge> operator()(const SetAttributesOp& op) {
    const Inode* inode = charges_.inodes_.find(op.inode);
    if (!inode || !charges_.leases_.may_change(*inode)) return std::nullopt;
    const Attributes now = charges_.view_.seen(inode->attributes);
    std::vector<AccountId> accounts =
        escrow_.accounts({}, op.uid == now.uid ? std::nullopt : op.uid, op.gid == now.gid ? std::nullopt : op.gid);
    if (accounts.empty() || now.type != FileType::kRegular) return Charge{std::move(accounts), {.files = 1}};
    if (const std::optional<uint64_t> reserved_to = escrow_.reserved_to(inode->attributes))
      return Charge{std::move(accounts), {.bytes = std::max(now.size, *reserved_to), .files = 1}};
    unknown = op.inode;
    return std::nullopt;
  }
  std::optional<Charge> operator()(const auto&) { return Charge{}; }

  InodeId unknown;  // its terms must be asked for

 private:
  const std::vector<InodeId>* trees_of(InodeId id) {
    const Inode* inode = charges_.inodes_.find(id);
    if (!inode || !charges_.leases_.may_change(*inode)) return nullptr;
    const std::vector<InodeId>* trees = escrow_.trees_of(inode->attributes);
    if (!trees) unknown = id;
    return trees;
  }

  Charges& charges_;
  Escrow& escrow_;
};

// Takes the escrow for a file that is about to grow. If it cannot, notes what is missing.
struct Charges::Growth {
  bool take(Charges& charges, const Inode& inode, const std::function<uint64_t(uint64_t)>& end) {
    const Attributes now = charges.view_.seen(inode.attributes);
    if (end(now.size) <= now.size) return true;
    const std::vector<InodeId>* trees = charges.escrow_.trees_of(now, has_terms);
    const std::optional<uint64_t> reserved_to = charges.escrow_.reserved_to(inode.attributes, has_terms);
    lacks_terms = !trees || !reserved_to;
    if (lacks_terms) return false;
    const uint64_t paid_to = std::max(now.size, *reserved_to);
    if (end(now.size) <= paid_to) return true;
    Charge charge{charges.escrow_.accounts(*trees, now.uid, now.gid), {.bytes = end(now.size) - paid_to}};
    if (!charges.escrow_.covers(charge)) lacks = std::move(charge);
    if (!lacks) charges.escrow_.take(charge);
    return !lacks;
  }
  bool has_terms = false, lacks_terms = false;
  std::optional<Charge> lacks;
};

Task<Result<std::optional<Charge>>> Charges::prepare_local_change(const MetaOp& op, Deadline deadline) {
  const bool may_wait = !pauses_commits(op);
  for (bool is_provided = false;;) {
    if (!may_wait && !gate_.is_open()) co_return std::optional<Charge>();
    Result<void> done;
    // New escrow is used even if the gate has been closed since, because its closer has not run yet.
    if (!std::exchange(is_provided, false)) done = co_await gate_.wait_open(deadline);
    if (!done) co_return done.error();
    if (!escrow_.any_limits()) co_return std::optional(Charge{});
    Pricer pricer(*this);
    std::optional<Charge> charge = std::visit(pricer, op);
    if (!pricer.unknown && (!charge || escrow_.covers(*charge))) co_return charge;
    if (!may_wait) co_return std::optional<Charge>();
    if (pricer.unknown) {
      done = co_await escrow_.ask_terms(pricer.unknown, deadline);
    } else {
      const Result<ChangeGate::Inside> provided = co_await escrow_.provide(std::move(*charge), deadline);
      is_provided = provided.has_value();
      if (!provided) done = provided.error();
    }
    // The masters may have a better reason than the quota, such as a name that exists.
    if (done.failed_with(ErrorCode::kQuota) || master_.patience().is_over(deadline)) co_return std::optional<Charge>();
    if (!done) co_return done.error();
  }
}

Task<Result<uint64_t>> Charges::change_content(Inode& inode, std::function<uint64_t(uint64_t)> end,
                                               const FileSystem::StillWanted& wanted, ContentChange change) {
  const Deadline deadline = master_.request_deadline();
  Growth growth;
  const FileSystem::StillWanted paid = [&] {
    return (!wanted || wanted()) && (!escrow_.any_limits() || growth.take(*this, inode, end));
  };
  for (std::optional<ChangeGate::Inside> inside;;) {
    if (!inside) {
      const Result<void> open = co_await gate_.wait_open(deadline);
      if (!open) co_return open.error();
      inside.emplace(gate_);
    }
    Result<uint64_t> result = co_await change(paid);
    if (!growth.lacks_terms && !growth.lacks) co_return result;
    inside.reset();
    if (std::exchange(growth.lacks_terms, false)) {
      const Result<void> asked = co_await escrow_.ask_terms(inode.id(), deadline);
      if (!asked) co_return asked.error();
      growth.has_terms = true;
    } else {
      const auto provided = co_await escrow_.provide(*std::exchange(growth.lacks, std::nullopt), deadline);
      if (!provided) co_return provided.error();
      inside.emplace(*provided);
    }
  }
}

Task<Result<void>> Charges::report_size(InodeId inode) {
  Inode* file = escrow_.any_limits() || !master_.knows_actor() ? inodes_.find(inode) : nullptr;
  if (!file || !file->writer() || !file->writer()->uncommitted()) co_return Result<void>();
  Using use(*file);
  // In another export, this mount may lack the right to commit or seal the file.
  Task<Result<void>> sync = master_.knows_actor() ? file->writer()->sync() : file->writer()->seal();
  const Result<void> synced = co_await std::move(sync);
  co_return file->writer()->uncommitted() ? synced : Result<void>();  // the file's handles report lost data
}

Task<void> Charges::report_reservation(Inode& inode) {
  const std::vector<InodeId>* trees = escrow_.trees_of(inode.attributes);
  if (trees && trees->empty() && !escrow_.rules().owner_limits) co_return;
  co_await sync_if_uncommitted(&inode);
  escrow_.forget_terms(inode.id());
}

Task<bool> Charges::complete_for_trash(InodeId directory, const std::string& name) {
  std::optional<InodeId> file = names_.find(directory, name);
  if (!file) file = names_.placed(directory, name);
  const Inode* inode = file ? inodes_.find(*file) : nullptr;
  if (!inode || !inode->writer() || !(inode->writer()->uncommitted() || inode->writer()->open())) co_return true;
  const Escrow::HasTrash trash = co_await escrow_.has_trash(directory, master_.request_deadline());
  if (trash == Escrow::HasTrash::kNo) co_return false;
  Inode* kept = inodes_.find(*file);
  if (kept) files_.not_here_only(*kept);  // otherwise its last close would discard later writes
  if (trash == Escrow::HasTrash::kYes) co_await sync_if_uncommitted(kept);  // otherwise in the background
  co_return true;
}

}  // namespace cairn
