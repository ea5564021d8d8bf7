#include "fs/client/trees/charges.h"

#include <algorithm>
#include <utility>

#include "common/namespace/attribute_changes.h"
#include "fs/client/ops/local_changes.h"

namespace cairn {

namespace {
using Charge = Escrow::Charge;

class Pricer {
 public:
  explicit Pricer(Client& client) : client_(client), escrow_(client.escrow) {}

  // No value: the masters must decide, or `unknown` is set.
  std::optional<Charge> operator()(const CreateOp& op) {
    const std::vector<InodeId>* trees = trees_of(op.parent);
    if (!trees) return std::nullopt;
    CreateOp owner{.parent = op.parent, .name = {}, .uid = op.uid, .gid = op.gid, .symlink_target = {}};
    if (const Actor* actor = client_.master.actor()) {
      owner.uid = actor->uid_for(op.uid);
      owner.gid = actor->gid_for(op.gid);
    }
    const Attributes made = created(owner, {}, client_.inodes.find(op.parent)->attributes, 0);
    return Charge{escrow_.accounts(*trees, made.uid, made.gid), {.files = 1}};
  }
  std::optional<Charge> operator()(const LinkOp& op) {
    const std::vector<InodeId>* to = trees_of(op.new_parent);
    if (to && to->empty()) return Charge{};
    const std::vector<InodeId>* has = to ? trees_of(op.inode) : nullptr;
    return has && std::ranges::includes(*has, *to) ? std::optional(Charge{}) : std::nullopt;
  }
  std::optional<Charge> operator()(const RenameOp& op) {
    if (op.parent == op.new_parent) return Charge{};
    const std::vector<InodeId>* from = trees_of(op.parent);
    const std::vector<InodeId>* to = from ? trees_of(op.new_parent) : nullptr;
    return to && *from == *to ? std::optional(Charge{}) : std::nullopt;
  }
  std::optional<Charge> operator()(const SetAttributesOp& op) {
    const Inode* inode = client_.inodes.find(op.inode);
    if (!inode || !ops::holds_exclusively(client_, *inode)) return std::nullopt;
    const Attributes now = client_.view.seen(inode->attributes);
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
    const Inode* inode = client_.inodes.find(id);
    if (!inode || !ops::holds_exclusively(client_, *inode)) return nullptr;
    const std::vector<InodeId>* trees = escrow_.trees_of(inode->attributes);
    if (!trees) unknown = id;
    return trees;
  }

  Client& client_;
  Escrow& escrow_;
};

// Takes the escrow for a file that is about to grow. If it cannot, notes what is missing.
struct Growth {
  bool take(Client& client, const Inode& inode, const std::function<uint64_t(uint64_t)>& end) {
    const Attributes now = client.view.seen(inode.attributes);
    if (end(now.size) <= now.size) return true;
    const std::vector<InodeId>* trees = client.escrow.trees_of(now, has_terms);
    const std::optional<uint64_t> reserved_to = client.escrow.reserved_to(inode.attributes, has_terms);
    lacks_terms = !trees || !reserved_to;
    if (lacks_terms) return false;
    const uint64_t paid_to = std::max(now.size, *reserved_to);
    if (end(now.size) <= paid_to) return true;
    Charge charge{client.escrow.accounts(*trees, now.uid, now.gid), {.bytes = end(now.size) - paid_to}};
    if (!client.escrow.covers(charge)) lacks = std::move(charge);
    if (!lacks) client.escrow.take(charge);
    return !lacks;
  }
  bool has_terms = false, lacks_terms = false;
  std::optional<Charge> lacks;
};

Task<void> sync_if_uncommitted(Inode* inode) {
  if (!inode || !inode->writer() || !inode->writer()->uncommitted()) co_return;
  Using use(*inode);
  (void)co_await inode->writer()->sync();  // the file's handles get the error
}
}  // namespace

Task<Result<std::optional<Charge>>> prepare_local_change(Client& client, const MetaOp& op, TimePoint deadline) {
  for (;;) {
    Result<void> done = co_await client.gate.wait_open(deadline);
    if (!done) co_return done.error();
    if (!client.escrow.any_limits()) co_return std::optional(Charge{});
    Pricer pricer(client);
    std::optional<Charge> charge = std::visit(pricer, op);
    if (!pricer.unknown && (!charge || client.escrow.covers(*charge))) co_return charge;
    if (pricer.unknown) {
      done = co_await client.escrow.ask_terms(pricer.unknown, deadline);
    } else {
      done = co_await client.escrow.provide(std::move(*charge), deadline);
    }
    // The masters may have a better reason than the quota, such as a name that exists.
    if (done.failed_with(ErrorCode::kQuota) || client.world.clock().now() >= deadline)
      co_return std::optional<Charge>();
    if (!done) co_return done.error();
  }
}

Task<Result<uint64_t>> change_content(Client& client, Inode& inode, std::function<uint64_t(uint64_t)> end,
                                      const FileSystem::StillWanted& wanted, ContentChange change) {
  const TimePoint deadline = client.for_writers.deadline();
  Growth growth;
  const FileSystem::StillWanted paid = [&] {
    return (!wanted || wanted()) && (!client.escrow.any_limits() || growth.take(client, inode, end));
  };
  for (;;) {
    Result<void> done = co_await client.gate.wait_open(deadline);
    if (!done) co_return done.error();
    {
      const ChangeGate::Inside inside(client.gate);
      Result<uint64_t> result = co_await change(paid);
      if (!growth.lacks_terms && !growth.lacks) co_return result;
    }
    if (std::exchange(growth.lacks_terms, false)) {
      done = co_await client.escrow.ask_terms(inode.id(), deadline);
      growth.has_terms = true;
    } else {
      done = co_await client.escrow.provide(*std::exchange(growth.lacks, std::nullopt), deadline);
    }
    if (!done) co_return done.error();
  }
}

Task<void> report_size(Client& client, InodeId inode) {
  if (client.escrow.any_limits()) co_await sync_if_uncommitted(client.inodes.find(inode));
}

Task<void> report_reservation(Client& client, Inode& inode) {
  const std::vector<InodeId>* trees = client.escrow.trees_of(inode.attributes);
  if (trees && trees->empty() && !client.escrow.rules().owner_limits) co_return;
  co_await sync_if_uncommitted(&inode);
  client.escrow.forget_terms(inode.id());
}

Task<bool> complete_for_trash(Client& client, InodeId directory, const std::string& name) {
  std::optional<InodeId> file = client.names.find(directory, name);
  if (!file) file = client.names.placed(directory, name);
  const Inode* inode = file ? client.inodes.find(*file) : nullptr;
  if (!inode || !inode->writer() || !(inode->writer()->uncommitted() || inode->writer()->open())) co_return true;
  const bool trash = co_await client.escrow.has_trash(directory, client.for_writers.deadline());
  Inode* kept = trash ? client.inodes.find(*file) : nullptr;
  if (kept) client.files.not_here_only(*kept);  // otherwise its last close would discard later writes
  co_await sync_if_uncommitted(kept);
  co_return trash;
}

}  // namespace cairn
