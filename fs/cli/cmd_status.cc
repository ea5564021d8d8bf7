// cairn status: masters, chunkservers, free space, chunk health, and mounts.
#include <algorithm>
#include <fmt/core.h>
#include <fmt/ranges.h>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "fs/admin/cluster/health.h"
#include "fs/admin/cluster/silent_mounts.h"
#include "fs/admin/cluster/status.h"
#include "fs/admin/cluster/survival_text.h"
#include "fs/admin/json/cluster_json.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/master_table.h"
#include "fs/cli/mirror_table.h"
#include "fs/cli/output.h"
#include "fs/cli/run_with_masters.h"

namespace cairn {

namespace {

struct StatusArguments {
  std::string masters;
  bool json = false;
};

Text state_of(const ServerStatus& server) {
  std::string state(state_name(server));
  const bool in_maintenance = server.maintenance_ms > 0;
  if (!server.alive && !in_maintenance)
    return in_colour(state + " for " + human_duration_ms(server.silent_ms), Colour::kBad);
  if (in_maintenance) {
    state += fmt::format(", {} left{}", human_duration_ms(server.maintenance_ms), server.alive ? "" : ", down");
    if (server.draining) state += server.chunks_left > 0 ? ", draining" : ", emptied";
  }
  if (server.draining && server.chunks_left > 0) state += fmt::format(", {} left", server.chunks_left);
  return in_colour(state, state == "up" ? Colour::kGood : Colour::kWarning);
}

// Prints the progress of repair or rebalancing; nothing if no chunk needs it.
void print_repair(const RepairStatus& repair) {
  const uint64_t waiting = repair.last_copies + repair.under_goal + repair.misplaced;
  if (waiting + repair.running == 0) return;
  std::string line = fmt::format("{}: {}{} chunks waiting", repair.balancing && waiting == 0 ? "balance" : "repair",
                                 repair.more ? "more than " : "", waiting);
  if (repair.last_copies > 0) line += fmt::format(" ({} with a single copy)", repair.last_copies);
  line += fmt::format(", {} in progress", repair.running);
  if (const std::optional<uint64_t> left_ms = repair_left_ms(repair)) {
    line += fmt::format("; {}/s, about {}{} left", human_bytes(repair.bytes_per_second),
                        repair.more ? "more than " : "", human_duration_ms(*left_ms));
  }
  print_line("{}", line);
}

// Replicas on chunkservers that are down do not count.
void print_chunks(const StatusReply& status) {
  const ChunkHealth& now = status.reachable;
  const uint64_t lost = std::min(status.health.lost, now.lost);
  std::string line =
      fmt::format("chunks: {} ({} healthy, {} open, {} under-replicated, {} with a single copy, {} lost",
                  status.health.total, now.healthy, status.health.open, now.under_goal, now.at_risk, lost);
  if (now.lost > lost) line += fmt::format(", {} unreachable", now.lost - lost);
  line += now.counting ? "); still counting the chunks of chunkservers that are down" : ")";
  print_line("\n{}", line);
}

// The files are the rest after an estimate of the trash.
void print_data(const ClusterData& data) {
  print_line("per copy: files {0}{1}, trash {0}{2}, snapshots {3}", data.trash_bytes > 0 ? "about " : "",
             human_bytes(data.files_bytes), human_bytes(data.trash_bytes), human_bytes(data.snapshot_bytes));
}

// Nothing if no file has a cold goal.
void print_cold(const ColdStatus& cold) {
  std::vector<std::string> items;
  const auto add = [&items](uint64_t bytes, const std::string& what) {
    if (bytes > 0) items.push_back(human_bytes(bytes) + " " + what);
  };
  add(cold.coded_bytes + cold.decoding_bytes, "coded, in " + human_bytes(cold.parts_bytes) + " of parts");
  add(cold.decoding_bytes, "to be decoded");
  add(cold.waiting_bytes, "waiting");
  add(cold.copies_bytes, "in copies");
  add(cold.small_bytes, "too small or sparse for a code");
  add(cold.postponed_bytes, "postponed (shared blocks, or in the trash)");
  add(cold.warm_bytes, "not cold yet");
  if (!items.empty()) print_line("cold: {}", fmt::format("{}", fmt::join(items, "; ")));
}

// Lists the versions of all programs if they differ, as during an upgrade: "0.7.0 (masters 2, mounts 5); 0.8.0 (...)".
void print_versions(const StatusReply& status, const SeenGroup& group) {
  std::map<std::string, std::map<std::string_view, size_t>> counts;  // by version and kind
  const auto add = [&counts](std::string_view kind, const std::string& program) {
    if (program.empty()) return;                             // it has not contacted this leader
    ++counts[program.substr(program.rfind(' ') + 1)][kind];  // as in "cairn-master 0.8.0"
  };
  for (const SeenMaster& master : group.masters)
    if (master.says) add("masters", master.says->program);
  for (const ServerStatus& server : status.servers)
    add("chunkservers", server.program);
  for (const SessionStatus& session : status.sessions)
    if (!session.mountpoint.empty()) add("mounts", session.program);
  if (counts.size() < 2) return;
  std::vector<std::string> versions;
  for (const auto& [version, kinds] : counts) {
    std::vector<std::string> programs;
    for (const auto& [kind, count] : kinds)
      programs.push_back(fmt::format("{} {}", kind, count));
    versions.push_back(fmt::format("{} ({})", version, fmt::join(programs, ", ")));
  }
  print_line("\nseveral versions run: {}", fmt::format("{}", fmt::join(versions, "; ")));
}

void print_downgrade(const FormatStatus& format) {
  if (format.finalized) return print_line("downgrade: not possible, because the cluster is finalized");
  if (!format.obstacles.empty()) {
    return print_line("downgrade: to {} is possible. 'cairn cluster finalize' must wait: {}", format.previous,
                      fmt::format("{}", fmt::join(format.obstacles, ", ")));
  }
  print_line("downgrade: to {} is possible until 'cairn cluster finalize', or for another {}", format.previous,
             rough_duration_text(std::max<uint64_t>(format.finalizes_in_ms / 1000, 1) * 1000));
}

void print_verdict(const ClusterStatus& status) {
  const Survival survival = survival_of(status.leader);
  print_line("\nsurvives: {}", survival_line(status));
  for (const std::string& note : survival_notes(survival))
    print_line("  {}", note);
  print_warnings(status.warnings);
  if (status.warnings.empty())
    print_line("{}{}", in_colour("healthy", Colour::kGood), survival.known ? "" : ", as far as is known");
}

// Such a domain is usually mistyped.
void print_unmatched_domains(const StatusReply& status) {
  const auto first_level = [](std::string_view path) {
    path.remove_prefix(std::min(path.find_first_not_of("/ "), path.size()));
    path = path.substr(0, path.find_last_not_of("/ ") + 1);
    return path.substr(0, path.find('/'));
  };
  for (const SessionStatus& session : status.sessions) {
    const auto matches = [&](const ServerStatus& server) {
      return first_level(server.domain) == first_level(session.domain);
    };
    if (session.domain.empty() || std::ranges::any_of(status.servers, matches)) continue;
    print_line("{}:{}: no chunkserver is in \"{}\", so no domain is near", session.host, session.mountpoint,
               first_level(session.domain));
  }
}

void print_sessions(const std::vector<SessionStatus>& sessions) {
  const bool placed = std::ranges::any_of(sessions, [](const SessionStatus& one) { return !one.domain.empty(); });
  std::vector<std::string> columns{"SESSION", "HOST", "MOUNTPOINT", "OPEN FILES", "PROGRAM"};
  if (placed) columns.emplace_back("DOMAIN");
  TextTable table(std::move(columns));
  for (const SessionStatus& session : sessions) {
    std::vector<Text> row{to_string(session.session), session.host,
                          session.mountpoint.empty() ? "-" : session.mountpoint, std::to_string(session.open_files),
                          session.program};
    if (placed) row.emplace_back(session.domain);
    table.add(std::move(row));
  }
  table.print();
}

void print(const StatusReply& status, const SeenGroup& group) {
  print_line("cluster {}, {}, {} files and directories, goal {}\n", status.cluster, status.program, status.inodes,
             status.default_goal.copies());
  print_masters(group);
  print_line("");
  const bool labelled =
      std::ranges::any_of(status.servers, [](const ServerStatus& server) { return !server.labels.empty(); });
  std::vector<std::string> columns{"ID", "CHUNKSERVER", "STATE", "USED", "FREE", "CHUNKS", "DOMAIN"};
  if (labelled) columns.emplace_back("LABELS");
  TextTable servers(std::move(columns));
  for (const ServerStatus& server : status.servers) {
    uint64_t used = server.space.total_bytes - std::min(server.space.total_bytes, server.space.free_bytes);
    std::vector<Text> row{to_string(server.server),
                          server.address,
                          state_of(server),
                          human_bytes(used),
                          human_bytes(server.space.free_bytes),
                          std::to_string(server.space.chunks),
                          server.domain};
    if (labelled) row.emplace_back(fmt::format("{}", fmt::join(server.labels, ",")));
    servers.add(std::move(row));
  }
  servers.print();
  print_chunks(status);
  if (status.data) print_data(*status.data);
  print_repair(status.repair);
  print_cold(status.cold.value_or(ColdStatus()));
  if (const uint64_t saved = raw_space_of(status).saved_bytes; saved > 0)
    print_line("compression: saves about {} on the disks", human_bytes(saved));
  if (status.backup_age_ms == 1) print_line("metadata backup: up to date");
  if (status.backup_age_ms > 1) print_line("metadata backup: {} old", rough_duration_text(status.backup_age_ms));
  if (status.format) print_downgrade(*status.format);
  if (!status.mirrors.empty()) {
    print_line("");
    print_mirrors(status.mirrors);
  }
  print_leftover_states(status.leftover_states);
  if (status.sessions_total > kSessionsShown) {
    print_line("\n{} sessions ('cairn status --json' lists them)", status.sessions_total);
  } else if (!status.sessions.empty()) {
    print_line("");
    print_sessions(status.sessions);
    print_unmatched_domains(status);
    for (const SessionStatus& session : status.sessions) {
      const MountRestarts& restarts = session.restarts;
      if (restarts.count == 0) continue;
      print_line("{}:{}: restart {} of its process was {} ago ({})", session.host, session.mountpoint, restarts.count,
                 human_duration_ms(restarts.ago_ms), restarts.reason);
    }
  }
  for (const std::string& line : silent_mount_lines(status))
    print_line("{}", line);
  if (!status.restricted) print_line("\nevery client may do everything, also as root; 'cairn export' restricts access");
  print_versions(status, group);
}

Task<int> show_status(RealWorld& world, std::vector<Address> masters, bool json) {
  const ClusterStatus status = co_await cluster_status(world, std::move(masters), json);
  if (json) print_json(status_json(status));
  if (status.group.no_access && !json) co_return complain("status", *status.group.no_access, kExitNotRunning);
  if (!status.leader && json) co_return kExitNotRunning;
  if (!status.leader) {
    complain("status", status.leader.error());
    for (const Warning& warning : status.warnings)
      complain(sentence_of(warning) + " [" + warning.code + "]");
    co_return kExitNotRunning;
  }
  if (!json) {
    print(*status.leader, status.group);
    print_verdict(status);
  }
  co_return status.warnings.empty() ? kExitOk : kExitDegraded;
}

}  // namespace

void add_status_command(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<StatusArguments>();
  CLI::App* command =
      app.add_subcommand("status", "Show the health of the cluster: servers, free space, chunks, mounts");
  add_masters_option(*command, arguments->masters);
  command->add_flag("--json", arguments->json, "Print JSON");
  command->footer(
      "Examples:\n"
      "  cairn status\n"
      "  cairn status --json | jq .chunks.reachable.single_copy\n"
      "\n"
      "Exit status:\n"
      "  0  healthy\n"
      "  1  failure\n"
      "  2  wrong options or arguments\n"
      "  3  something needs attention; the output has warnings\n"
      "  4  no master leads");
  set_action(*command, action,
             [arguments] { return run_with_masters("status", arguments->masters, show_status, arguments->json); });
}

}  // namespace cairn
