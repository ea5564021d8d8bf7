#include "fs/admin/json/cluster_json.h"

#include <fmt/core.h>
#include <optional>
#include <string>
#include <utility>

#include "common/base/quantity.h"
#include "fs/admin/cluster/health.h"
#include "fs/admin/json/cold_json.h"
#include "fs/admin/json/mirror_json.h"
#include "fs/admin/json/survival_json.h"

namespace cairn {

namespace {

// Scripts group chunkservers by this field, so a chunkserver without a domain gets its host.
std::string domain_or_host(const ServerStatus& server) {
  if (!server.domain.empty()) return server.domain;
  const Result<Address> address = parse_address(server.address);
  return address && address->kind == Address::Kind::kTcp ? address->host_or_path : "";
}

boost::json::object space_json(const StatusReply& status) {
  const auto [total, free, saved] = raw_space_of(status);
  return {{"total_bytes", total},
          {"free_bytes", free},
          {"saved_bytes", saved},
          {"full_in_ms", status.full_in_ms != 0 ? boost::json::value(status.full_in_ms) : nullptr}};
}

boost::json::value date_json(int64_t ns) {
  return ns == 0 ? boost::json::value(nullptr) : boost::json::value(utc_text(ns));
}

boost::json::object certificates_json(const ExpiringCertificates& certificates) {
  boost::json::array uses;
  for (const CertificateUse& use : certificates.uses) {
    uses.push_back({{"holder", use.holder},
                    {"role", use.role},
                    {"name", use.name},
                    {"expires", date_json(use.expires)},
                    {"authority_expires", date_json(use.authority_expires)}});
  }
  return {{"warn_before_ms", certificates.warn_before_ms},
          {"expiring", std::move(uses)},
          {"omitted", certificates.omitted}};
}

boost::json::array chunkservers_json(const StatusReply& status) {
  boost::json::array servers;
  for (const ServerStatus& server : status.servers) {
    servers.push_back({{"server", to_string(server.server)},
                       {"address", server.address},
                       {"host", server.host},
                       {"domain", domain_or_host(server)},
                       {"program", server.program},
                       {"alive", server.alive},
                       {"state", state_name(server)},
                       {"silent_ms", server.silent_ms},
                       {"total_bytes", server.space.total_bytes},
                       {"free_bytes", server.space.free_bytes},
                       {"saved_bytes", server.space.saved_bytes},
                       {"chunks", server.space.chunks},
                       {"stores", server.space.stores},
                       {"stores_failed", server.space.stores_failed},
                       {"draining", server.draining},
                       {"chunks_left", server.chunks_left},
                       {"maintenance_ms", server.maintenance_ms},
                       {"labels", boost::json::value_from(server.labels)},
                       {"failures", boost::json::value_from(server.space.failures)}});
  }
  return servers;
}

boost::json::array sessions_json(const StatusReply& status) {
  boost::json::array sessions;
  for (const SessionStatus& session : status.sessions) {
    sessions.push_back({{"session", session.session.value},
                        {"host", session.host},
                        {"mountpoint", session.mountpoint},
                        {"domain", session.domain},
                        {"program", session.program},
                        {"idle_ms", session.idle_ms},
                        {"lapsed", session.lapsed},
                        {"open_files", session.open_files},
                        {"shared_leases", session.shared_leases},
                        {"exclusive_leases", session.exclusive_leases},
                        {"unanswered_recalls", session.unanswered_recalls},
                        {"certificate_expires", date_json(session.certificate_expires)},
                        {"restarts", session.restarts.count},
                        {"restart_reason", session.restarts.reason},
                        {"restart_ago_ms", session.restarts.ago_ms}});
  }
  return sessions;
}

boost::json::object chunk_counts_json(const StatusReply& status) {
  const ChunkHealth& health = status.health;
  boost::json::object chunks{{"total", health.total},
                             {"healthy", health.healthy},
                             {"under_goal", health.under_goal},
                             {"single_copy", health.at_risk},
                             {"at_risk", health.at_risk},  // the former name
                             {"lost", health.lost},
                             {"open", health.open},
                             {"over_goal", health.over_goal},
                             {"unverified", health.unverified},
                             {"garbage", health.garbage}};
  const ChunkHealth& reachable = status.reachable;
  chunks["reachable"] = {{"healthy", reachable.healthy},     {"under_goal", reachable.under_goal},
                         {"single_copy", reachable.at_risk}, {"at_risk", reachable.at_risk},
                         {"lost", reachable.lost},           {"over_goal", reachable.over_goal},
                         {"counting", reachable.counting}};
  return chunks;
}

boost::json::object repair_json(const RepairStatus& repair) {
  const std::optional<uint64_t> left_ms = repair_left_ms(repair);
  return {{"last_copies", repair.last_copies},
          {"under_goal", repair.under_goal},
          {"misplaced", repair.misplaced},
          {"more", repair.more},
          {"running", repair.running},
          {"chunks_per_minute", repair.chunks_per_minute},
          {"bytes_per_second", repair.bytes_per_second},
          {"left_ms", left_ms ? boost::json::value(*left_ms) : nullptr},
          {"balancing", repair.balancing},
          {"balance_off", repair.balance_off}};
}

boost::json::value format_json(const std::optional<FormatStatus>& format) {
  if (!format) return nullptr;
  return boost::json::object{
      {"finalized", format->finalized},
      {"downgrade_to", format->finalized ? nullptr : boost::json::value(format->previous)},
      {"obstacles", boost::json::array(format->obstacles.begin(), format->obstacles.end())},
      {"finalizes_in_ms", format->finalizes_in_ms != 0 ? boost::json::value(format->finalizes_in_ms) : nullptr}};
}

boost::json::value data_json(const std::optional<ClusterData>& data) {
  if (!data) return nullptr;
  return boost::json::object{
      {"files_bytes", data->files_bytes}, {"trash_bytes", data->trash_bytes}, {"snapshot_bytes", data->snapshot_bytes}};
}

boost::json::object json_with_leader(const StatusReply& status, const SeenGroup& group) {
  return {{"cluster", to_string(status.cluster)},
          {"program", status.program},
          {"term", status.term},
          {"inodes", status.inodes},
          {"applied_index", status.applied_index},
          {"backup_age_ms", status.backup_age_ms != 0 ? boost::json::value(status.backup_age_ms) : nullptr},
          {"default_goal", status.default_goal.copies()},
          {"format", format_json(status.format)},
          {"chunks", chunk_counts_json(status)},
          {"repair", repair_json(status.repair)},
          {"space", space_json(status)},
          {"data", data_json(status.data)},
          {"cold", cold_json(status.cold.value_or(ColdStatus()))},
          {"exports", {{"rules", status.exports}, {"restricted", status.restricted}}},
          {"masters", json_of_masters(group)},
          {"servers", chunkservers_json(status)},
          {"sessions", sessions_json(status)},
          {"mirrors", mirrors_json(status.mirrors)},
          {"leftover_states", leftover_states_json(status.leftover_states)}};
}

boost::json::object json_without_leader(const SeenGroup& group, const Error& error) {
  ClusterId cluster;
  for (const SeenMaster& master : group.masters)
    if (master.says && master.says->cluster) cluster = master.says->cluster;
  return {
      {"cluster", cluster ? to_string(cluster) : ""}, {"error", error.message()}, {"masters", json_of_masters(group)}};
}

}  // namespace

boost::json::array json_of_masters(const SeenGroup& group) {
  boost::json::array out;
  for (size_t i = 0; i < group.masters.size(); ++i) {
    const SeenMaster& master = group.masters[i];
    boost::json::object one{{"master", to_string(master.id())},
                            {"address", master.address},
                            {"answers", master.says.has_value()},
                            {"leading", group.leader == i},
                            {"role", role_name(group, master)}};
    if (master.says) {
      const MasterStatusReply& says = *master.says;
      one["host"] = says.host;
      one["joining"] = says.joining;
      one["program"] = says.program;
      one["term"] = says.term;
      one["last"] = says.last;
      one["committed"] = says.committed;
      one["applied"] = says.applied;
      one["first"] = says.first;
      one["checkpoint"] = says.checkpoint;
      one["log_bytes"] = says.log_bytes;
      one["disk_low"] = says.disk_low;
      one["behind"] = group.lag_of(master);
    } else {
      one["error"] = master.error;
    }
    if (master.member) {
      one["match_index"] = master.member->match_index;
      one["silent_ms"] = master.member->silent_ms;
      one["counts"] = group.votes(master);
      if (master.is_voter() && !group.votes(master)) one["obstacle"] = group.obstacle_of(master);
    }
    out.push_back(std::move(one));
  }
  return out;
}

void add_warnings_json(boost::json::object& out, const std::vector<Warning>& warnings) {
  boost::json::array coded;
  for (const Warning& warning : warnings)
    coded.push_back(
        {{"code", warning.code}, {"level", warning.level}, {"text", warning.text}, {"remedy", warning.remedy}});
  out["warnings"] = boost::json::value_from(sentences_of(warnings));
  out["coded_warnings"] = std::move(coded);
}

boost::json::object status_json(const ClusterStatus& status) {
  boost::json::object out = status.leader ? json_with_leader(*status.leader, status.group)
                                          : json_without_leader(status.group, status.leader.error());
  add_warnings_json(out, status.warnings);
  out["survives"] = survival_json(status);
  if (status.leader) out["certificates"] = certificates_json(status.certificates);
  const Health health = health_of(status);
  out["health"] = {{"level", health.level}, {"summary", health.summary}, {"advice", health.advice}};
  return out;
}

boost::json::array disks_json(ClusterId cluster, const std::vector<ServerStatus>& servers) {
  boost::json::array disks;
  for (const ServerStatus& server : servers) {
    for (const DiskReport& disk : server.space.disks) {
      disks.push_back({{"cluster", to_string(cluster)},
                       {"server", to_string(server.server)},
                       {"address", server.address},
                       {"directory", disk.folder},
                       {"store", fmt::format("{:016x}", disk.store)},
                       {"state", disk.state},
                       {"reason", disk.reason},
                       {"total_bytes", disk.total_bytes},
                       {"free_bytes", disk.free_bytes},
                       {"chunks", disk.chunks},
                       {"device", disk.description},
                       {"smart", disk.smart},
                       {"kind", disk.kind},
                       {"compresses", disk.compresses},
                       {"saved_bytes", disk.saved_bytes},
                       {"uncompressed_bytes", disk.uncompressed_bytes}});
    }
  }
  return disks;
}

boost::json::object stop_json(const StoppingServers& chosen, const StopVerdict& verdict) {
  const auto& [loss, reasons, outlook] = verdict;
  boost::json::array servers, masters, inodes;
  for (const ServerStatus& server : chosen.servers)
    servers.push_back({{"server", to_string(server.server)}, {"address", server.address}});
  for (const SeenMaster& master : chosen.masters)
    masters.push_back({{"master", to_string(master.member->master)}, {"address", master.address}});
  for (InodeId inode : loss.inodes)
    inodes.push_back(inode.value);
  return {{"ok", reasons.empty()},
          {"chunkservers", std::move(servers)},
          {"masters", std::move(masters)},
          {"chunks", loss.chunks},
          {"unreadable", loss.unreadable},
          {"unwritable", loss.unwritable},
          {"inodes", std::move(inodes)},
          {"only_in_snapshots_or_clones", loss.unnamed},
          {"reasons", boost::json::value_from(reasons)},
          {"data_has_spare", outlook.data_has_spare},
          {"outlook", boost::json::value_from(outlook.lines)}};
}

}  // namespace cairn
