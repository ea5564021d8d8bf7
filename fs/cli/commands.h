// The commands of `cairn`. Each add_*_command() adds commands to the parser, which set `action` when they are chosen.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

namespace cairn {

// Set by the chosen command and run after parsing. Returns the exit status.
using Action = std::function<int()>;

// Makes `run` the action if `command` is chosen.
inline void set_action(CLI::App& command, Action& action, const Action& run) {
  command.callback([&action, run] { action = run; });
}

inline void add_masters_option(CLI::App& command, std::string& masters) {
  command.add_option("--master", masters, "Addresses of the masters: HOST:PORT[,HOST:PORT]");
}

// With this option the command needs no mount, and its path is one in the cluster (MirrorPlace).
inline void add_masters_of_place(CLI::App& command, std::string& masters) {
  command.add_option(
      "--master", masters,
      "Use these masters instead of a mount; the path then starts at the cluster's root, as in /projects");
}

// For arguments whose empty value, as from an unset shell variable, would select another action.
inline std::string not_empty(const std::string& value) {
  return value.empty() ? "must not be empty" : "";
}

// Stores the Result of `parse` (quantity.h, typed_values.h) in `value`, which must outlive the parsing. An error
// becomes a usage error.
template <class Value, class Parse>
CLI::Option* add_typed_option(CLI::App& command, const std::string& name, Value& value, Parse parse,
                              const std::string& type, const std::string& help) {
  auto take = [name, &value, parse](const std::string& text) {
    auto parsed = parse(text);
    if (!parsed) throw CLI::ValidationError(name.substr(0, name.find(',')), parsed.error().context);
    value = *parsed;
  };
  return command.add_option_function<std::string>(name, take, help)->type_name(type);
}

// The subcommands that the help shows, whether they were chosen or not.
inline std::vector<const CLI::App*> commands_of(const CLI::App& app) {
  return app.get_subcommands([](const CLI::App* command) { return !command->get_group().empty(); });
}

void add_mount_commands(CLI::App& app, Action& action);      // mount, umount, sync
void add_remount_commands(CLI::App& app, Action& action);
void add_local_commands(CLI::App& app, Action& action);      // local up|down|status
void add_cluster_commands(CLI::App& app, Action& action);    // cluster init|issue|token|show|revoke|revoked
void add_revoke_commands(CLI::App& parent, Action& action);  // revoke, revoked
void add_finalize_command(CLI::App& cluster, Action& action);
void add_join_command(CLI::App& app, Action& action);
void add_status_command(CLI::App& app, Action& action);
void add_top_command(CLI::App& app, Action& action);
// `traced`: the words after "--", when the action runs.
void add_trace_command(CLI::App& app, Action& action, const std::vector<std::string>& traced);
void add_doctor_command(CLI::App& app, Action& action);
void add_events_command(CLI::App& app, Action& action);
void add_dashboard_command(CLI::App& app, Action& action);
void add_ok_to_stop_command(CLI::App& app, Action& action);
void add_info_command(CLI::App& app, Action& action);
void add_clone_command(CLI::App& app, Action& action);
void add_warm_command(CLI::App& app, Action& action);
void add_versions_command(CLI::App& app, Action& action);
void add_purge_command(CLI::App& app, Action& action);
void add_trash_commands(CLI::App& app, Action& action);     // trash set|get|list|restore|empty
void add_snapshot_commands(CLI::App& app, Action& action);  // snapshot create|list|delete|diff|restore|schedule|...
void add_stream_commands(CLI::App& app, Action& action);    // send, receive
void add_mirror_commands(CLI::App& app, Action& action);    // mirror pull|serve|status|promote|demote|revert|forget
void add_quota_commands(CLI::App& app, Action& action);     // quota set|get|list|remove
void add_usage_commands(CLI::App& app, Action& action);     // usage on|off, du
void add_claim_commands(CLI::App& app, Action& action);     // claim take|offer|release|get|list
void add_rate_commands(CLI::App& app, Action& action);      // rate set|get
void add_changes_commands(CLI::App& app, Action& action);   // changes on|off|get|list
void add_watch_command(CLI::App& app, Action& action);
void add_goal_commands(CLI::App& app, Action& action);      // goal get|set
void add_server_commands(CLI::App& app, Action& action);    // server drain|undrain|maintenance|balance|disks|remove
void add_master_commands(CLI::App& app, Action& action);    // master status|add|remove|transfer
void add_metadata_commands(CLI::App& app, Action& action);  // metadata dump|verify|import|differences|accept
void add_fsck_command(CLI::App& app, Action& action);
void add_rescue_command(CLI::App& app, Action& action);
void add_lock_commands(CLI::App& app, Action& action);    // lock list|break, why
void add_export_commands(CLI::App& app, Action& action);  // export add|remove|list
void add_completion_command(CLI::App& app, Action& action);
void add_help_command(CLI::App& app, Action& action);

// For `cairn local`. Both print errors, and return the exit status.
int mount_in_background(const std::string& masters, const std::string& mountpoint);
int unmount(const std::string& mountpoint);

// Replaces this process with cairn-master, which contains the state machine. Returns only after an error: reports it as
// one of `command`, and returns the exit status.
int run_master_program(const std::string& command, std::vector<std::string> arguments);

// For CLI::App::formatter(), before commands are added: they inherit it.
std::shared_ptr<CLI::FormatterBase> make_help_formatter();

// The message for a wrong command line, for CLI::App::failure_message().
std::string explain_usage(const CLI::App* app, const CLI::Error& error);

}  // namespace cairn
