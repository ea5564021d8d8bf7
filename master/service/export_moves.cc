#include "master/service/export_moves.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "master/access/client_rights.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/claims.h"

namespace cairn {

namespace {
constexpr ptrdiff_t kMovedLeasesAtOnce = 1000;  // on the loop, if the records are in memory
constexpr Duration kMoveRecallWait = std::chrono::seconds(2);
constexpr int kMoveRoundsMax = 16;  // of write-backs; the mover itself keeps the lease of the moved directory

struct MovedDirectory {
  InodeId inode;
  std::vector<InodeId> before, after;  // the directories above it, from the nearest
  ExportRules carried;                 // the exports in it
  ExportRules crossed;                 // the exports that it leaves or enters
};

std::vector<InodeId> way_to_root(const RecordReader& records, InodeId directory) {
  std::vector<InodeId> way;
  records.each_above(directory, [&](InodeId above) {
    way.push_back(above);
    return true;
  });
  return way;
}

// Includes the tree's snapshots, and files that do not record their directory.
bool may_lie_in(const RecordReader& records, InodeId inode, InodeId tree) {
  const std::vector<InodeId> way = way_to_root(records, inode);
  return way.back() != kRootInode || std::ranges::count(way, tree) > 0 || lies_within(records, inode, tree);
}

MovedDirectory read_moved(const RecordReader& records, const ExportRules& rules, InodeId from, const std::string& name,
                          InodeId to) {
  const Result<InodeRecord> parent = find_directory(records, from);
  const auto entry = parent && check_name(name) ? find_entry(records, *parent, name) : std::nullopt;
  if (!entry || entry->type != FileType::kDirectory) return {};
  MovedDirectory moved{.inode = entry->inode, .before = way_to_root(records, from), .after = way_to_root(records, to)};
  for (const ExportRule& rule : rules) {
    if (std::ranges::count(way_to_root(records, rule.directory), moved.inode) > 0) moved.carried.push_back(rule);
    if (std::ranges::count(moved.before, rule.directory) != std::ranges::count(moved.after, rule.directory))
      moved.crossed.push_back(rule);
  }
  return moved;
}

const ExportRule* first_rule_on(const std::vector<InodeId>& way, const ClientAccess& access) {
  const auto found = std::ranges::find_if(way, [&](InodeId above) { return access.rule_of(above) != nullptr; });
  return found == way.end() ? nullptr : access.rule_of(*found);
}

ExportMoves::Effect effect_on(const ClientName& client, const ExportRules& rules, const MovedDirectory& moved) {
  const bool carries = !closest_rules(moved.carried, client).empty();
  if (!carries && closest_rules(moved.crossed, client).empty()) return {};
  const ClientAccess access(rules, client);
  const ExportRule *was = first_rule_on(moved.before, access), *is = first_rule_on(moved.after, access);
  ExportMoves::Effect effect;
  const bool shows_more = carries && !was && is;
  if (!access.rule_of(moved.inode) && (is_narrower(was, is) || shows_more)) effect.tree = moved.inode;
  if (carries && !was) effect.ways = moved.before;
  if (carries && !is) std::ranges::copy(moved.after, std::back_inserter(effect.ways));
  return effect;
}
}  // namespace

bool ExportMoves::may_concern(const MetaOp& op) const {
  const auto* rename = std::get_if<RenameOp>(&op);
  return rename && rename->parent != rename->new_parent && core_.machine().exports();
}

Task<Result<ExportMoves::Effects>> ExportMoves::effects_of(InodeId from, std::string name, InodeId to,
                                                           TimePoint deadline) {
  const std::shared_ptr<const ExportRules> rules = core_.machine().exports();
  auto ask = [=](Machine& machine, ReadMode mode) {
    return machine.read(mode, [&](const RecordReader& records) -> Result<MovedDirectory> {
      return read_moved(records, *rules, from, name, to);
    });
  };
  const Result<MovedDirectory> moved = co_await core_.read(std::move(ask));
  if (!moved) co_return moved.error();
  Effects effects;
  if (moved->carried.empty() && moved->crossed.empty()) co_return effects;
  if (!sessions_.all_reclaimed()) {
    const Result<void> known = co_await sessions_.wait_reclaimed(deadline);
    if (!known) co_return known.error();
    Result<Effects> again = co_await effects_of(from, std::move(name), to, deadline);
    co_return again;
  }
  for (const auto& [session, owner] : sessions_.owners()) {
    if (owner.role != PeerRole::kClient) continue;
    Effect effect = effect_on(ClientRights::name_of(owner.certificate, owner.peer), *rules, *moved);
    effect.session = session;
    if (effect.tree || !effect.ways.empty()) effects.push_back(std::move(effect));
  }
  co_return effects;
}

Task<std::vector<InodeId>> ExportMoves::keep_within(std::vector<InodeId> inodes, InodeId tree) {
  std::vector<InodeId> all;
  for (auto begin = inodes.begin(); begin != inodes.end();) {
    const auto end = begin + std::min(kMovedLeasesAtOnce, inodes.end() - begin);
    const std::vector<InodeId> page(std::exchange(begin, end), end);
    auto ask = [page, tree](Machine& machine, ReadMode mode) {
      return machine.read(mode, [&](const RecordReader& records) -> Result<std::vector<InodeId>> {
        std::vector<InodeId> within = page;
        std::erase_if(within, [&](InodeId inode) { return !may_lie_in(records, inode, tree); });
        return within;
      });
    };
    const Result<std::vector<InodeId>> within = co_await core_.read(std::move(ask));
    std::ranges::copy(within ? *within : page, std::back_inserter(all));
  }
  co_return all;
}

Task<Result<ExportMoves::Effects>> ExportMoves::prepare(SessionId by, RenameOp rename, TimePoint deadline) {
  Result<Effects> effects = co_await effects_of(rename.parent, rename.name, rename.new_parent, deadline);
  if (!effects) co_return effects;
  if (rename.exchange) {
    Result<Effects> more = co_await effects_of(rename.new_parent, rename.new_name, rename.parent, deadline);
    if (!more) co_return more;
    std::ranges::move(*more, std::back_inserter(*effects));
  }
  // Repeat, because a session gets the leases of its new files only when it reports them. Writers get no others until
  // the move is over, except in the first round: that one may be slow, and their other programs would wait.
  for (int round = 0; round < kMoveRoundsMax; ++round) {
    std::vector<Recalls::Holding> writers;
    for (Effect& effect : *effects) {
      if (!effect.tree) continue;
      std::vector<InodeId> held = co_await keep_within(leases_.exclusive_inodes_of(effect.session), effect.tree);
      if (effect.session == by) std::erase(held, effect.tree);  // its answer could wait for this rename
      if (!held.empty()) writers.push_back({effect.session, std::move(held)});
    }
    if (writers.empty()) break;
    std::set<SessionId> sessions;
    for (const Recalls::Holding& writer : writers)
      sessions.insert(writer.session);
    co_await recalls_.wait_written_back(std::move(writers), deadline);
    if (core_.world().clock().now() >= deadline)
      co_return Error(ErrorCode::kOverload, "other mounts are still writing their data back");
    for (Effect& effect : *effects) {
      if (sessions.contains(effect.session)) effect.withholding = leases_.withhold(effect.session);
    }
  }
  // Stores into mappings are written back only when the whole lease is recalled.
  std::vector<Recalls::Holding> open;
  for (const Effect& effect : *effects) {
    if (!effect.tree) continue;
    std::vector<InodeId> files = co_await keep_within(open_files_.all_of(effect.session), effect.tree);
    if (!files.empty()) open.push_back({effect.session, std::move(files)});
  }
  co_await recalls_.take_back(std::move(open), std::min(deadline, core_.world().clock().now() + kMoveRecallWait));
  co_return effects;
}

void ExportMoves::add_all_sessions(Effects& effects, const MutationReply& reply) const {
  if (!reply.new_parent.inode || reply.new_parent.inode == reply.parent.inode) return;
  for (const Attributes* moved : {&reply.attributes, &reply.replaced}) {
    if (!moved->inode || moved->type != FileType::kDirectory || moved->nlink == 0) continue;
    for (const auto& [session, owner] : sessions_.owners()) {
      if (owner.role == PeerRole::kClient) effects.push_back({.session = session, .tree = moved->inode});
    }
  }
}

Task<void> ExportMoves::finish(SessionId by, Effects effects, TimePoint deadline) {
  ++finished_;
  std::vector<Recalls::Holding> own, others;
  for (const Effect& effect : effects) {
    std::vector<InodeId> held;
    if (effect.tree) held = co_await keep_within(leases_.inodes_of(effect.session), effect.tree);
    std::ranges::copy(effect.ways, std::back_inserter(held));
    (effect.session == by ? own : others).push_back({effect.session, std::move(held)});
  }
  Clock& clock = core_.world().clock();
  co_await recalls_.take_back(std::move(others), std::min(deadline, clock.now() + kMoveRecallWait));
  co_await recalls_.take_back(std::move(own), clock.now());  // its kernel locks the directories until the reply
}

void ExportMoves::notice(SessionId session, const RpcConnection& connection) {
  const auto owner = sessions_.owners().find(session);
  if (owner == sessions_.owners().end() || connection.id() <= owner->second.connection) return;
  const std::shared_ptr<const ExportRules> rules = core_.machine().exports();
  const ClientName was = ClientRights::name_of(owner->second.certificate, owner->second.peer);
  const ClientName is = ClientRights::name_of(connection.certificate_name(), connection.peer());
  if (rules && was != is && !ClientAccess(*rules, was).equals(ClientAccess(*rules, is))) moved_.insert(session);
}

Task<void> ExportMoves::settle(SessionId session) {
  if (moved_.erase(session) == 0) co_return;
  std::vector<Recalls::Holding> all{{session, leases_.inodes_of(session)}};
  co_await recalls_.take_back(std::move(all), core_.world().clock().now());
}

}  // namespace cairn
