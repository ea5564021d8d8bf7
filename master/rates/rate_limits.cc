#include "master/rates/rate_limits.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "common/namespace/snapshot_inodes.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

using ExportRates = std::map<InodeId, RateLimit>;

// The limits of all exports of a client, by directory. Empty if none has one. Exports do not restrict other roles.
ExportRates export_rates(const Machine& machine, const Sessions::Owner& client) {
  const std::shared_ptr<const ExportRules> rules = machine.exports();
  const auto is_limited = [](const ExportRule& rule) { return rule.rate.any(); };
  if (!rules || client.role != PeerRole::kClient || std::ranges::none_of(*rules, is_limited)) return {};
  ExportRates rates;
  bool any = false;
  for (const auto& [directory, rule] : closest_rules(*rules, ClientRights::name_of(client.certificate, client.peer))) {
    rates[directory] = rule.rate;
    any = any || is_limited(rule);
  }
  return any ? rates : ExportRates();
}

Sessions::Owner owner_of(const RpcConnection& connection) {
  return {.certificate = connection.certificate_name(), .peer = connection.peer(), .role = connection.role()};
}

// The limits of all trees above the directory, and that of the nearest export.
std::vector<AppliedRate> rates_above(const RecordReader& records, const ExportRates& exports, InodeId directory) {
  std::vector<AppliedRate> rates;
  bool in_export = false;
  records.each_above(directory, [&](InodeId above) {
    if (const TreeRecord* tree = records.trees.find(above); tree && tree->rate.any())
      rates.push_back({.directory = above, .limit = tree->rate});
    const auto exported = exports.find(above);
    if (exported != exports.end() && !std::exchange(in_export, true) && exported->second.any())
      rates.push_back({.directory = above, .of_export = true, .limit = exported->second});
    return true;
  });
  return rates;
}

// A file whose record names no directory counts as one in the root.
Result<RatesReply> read_rates(const RecordReader& records, const ExportRates& exports, const RatesRequest& request) {
  RatesReply reply;
  for (InodeId id : request.directory ? std::vector{request.directory} : request.inodes) {
    const std::optional<InodeRecord> inode = in_snapshot(id) ? std::nullopt : records.inode(id);
    if (!inode) continue;
    const InodeId directory = inode->attributes.type == FileType::kDirectory ? id : inode->parent;
    std::vector<AppliedRate> rates = rates_above(records, exports, directory ? directory : kRootInode);
    for (AppliedRate& rate : rates) {
      if (request.directory) rate.path = path_of(records, rate.directory);
    }
    reply.inodes.push_back({.inode = id, .rates = std::move(rates)});
  }
  return reply;
}

}  // namespace

bool has_rate_limits(const Machine& machine, const RpcConnection& connection) {
  return machine.counters().trees.rated_trees > 0 || !export_rates(machine, owner_of(connection)).empty();
}

Task<Result<RatesReply>> answer_rates(MasterCore* core, ClientRights* rights, RatesRequest request,
                                      std::shared_ptr<RpcConnection> connection) {
  const ClientRights::ClientRef client = rights->restricted(*connection);
  auto ask = [request, exports = export_rates(core->machine(), owner_of(*connection))](Machine& machine,
                                                                                       ReadMode mode) {
    return machine.read(mode, [&](const RecordReader& records) { return read_rates(records, exports, request); });
  };
  Result<RatesReply> reply = co_await core->read(std::move(ask));
  if (!reply || !client) co_return reply;
  std::vector<InodeId> found;
  for (const InodeRates& one : reply->inodes)
    found.push_back(one.inode);
  const Result<std::set<InodeId>> seen = co_await rights->visible(client, request.session, std::move(found));
  if (!seen) co_return seen.error();
  std::erase_if(reply->inodes, [&](const InodeRates& one) { return !seen->contains(one.inode); });
  co_return reply;
}

}  // namespace cairn
