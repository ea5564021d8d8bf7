// The commands of `cairn`. Each function adds commands to the parser, which set `action` when they are chosen.
#pragma once

#include <functional>

#include <CLI/CLI.hpp>

namespace cairn {

// Set by the chosen command and run after parsing. Returns the exit status.
using Action = std::function<int()>;

void add_mount_commands(CLI::App& app, Action& action);      // mount, umount, sync
void add_remount_commands(CLI::App& app, Action& action);
void add_local_commands(CLI::App& app, Action& action);      // local up|down|status
void add_cluster_commands(CLI::App& app, Action& action);    // cluster init|issue|token|show|revoke|revoked
void add_revoke_commands(CLI::App& parent, Action& action);  // revoke, revoked
void add_join_command(CLI::App& app, Action& action);
void add_status_command(CLI::App& app, Action& action);
void add_ok_to_stop_command(CLI::App& app, Action& action);
void add_info_command(CLI::App& app, Action& action);
void add_clone_command(CLI::App& app, Action& action);
void add_trash_commands(CLI::App& app, Action& action);     // trash set|get|list|restore|empty
void add_snapshot_commands(CLI::App& app, Action& action);  // snapshot create|list|delete|diff|restore|schedule|...
void add_quota_commands(CLI::App& app, Action& action);     // quota set|get|list|remove, usage on|off, du
void add_goal_commands(CLI::App& app, Action& action);      // goal get|set
void add_server_commands(CLI::App& app, Action& action);    // server drain|undrain|maintenance|balance|disks|remove
void add_master_commands(CLI::App& app, Action& action);    // master status|add|remove|transfer
void add_metadata_commands(CLI::App& app, Action& action);  // metadata export|verify|import|check|accept
void add_fsck_command(CLI::App& app, Action& action);
void add_rescue_command(CLI::App& app, Action& action);
void add_lock_commands(CLI::App& app, Action& action);    // lock ls|break, why
void add_client_commands(CLI::App& app, Action& action);  // client revoke|revoked: former names
void add_export_commands(CLI::App& app, Action& action);  // export add|remove|list
void add_completion_command(CLI::App& app, Action& action);
void add_help_command(CLI::App& app, Action& action);

}  // namespace cairn
