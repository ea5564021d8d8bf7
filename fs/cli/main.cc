// cairn: the command line. If it is called as mount.cairn, it is the helper of mount(8).
#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/version.h"
#include "common/runtime/written_output.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/mount_words.h"
#include "fs/cli/output.h"
#include "fs/mount/replay/helper_main.h"
#include "fs/mount/replay/helper_protocol.h"

namespace cairn {

namespace {

// Puts the commands that were added since the previous call under `title` in the help.
void end_help_group(CLI::App& app, const std::string& title) {
  for (CLI::App* command : app.get_subcommands([](CLI::App*) { return true; })) {
    if (command->get_group() == app.get_group()) command->group(title);
  }
}

// The groups are those of the manual's pages in README.md.
void add_all_commands(CLI::App& app, Action& action, const std::vector<std::string>& traced) {
  add_local_commands(app, action);
  add_cluster_commands(app, action);
  add_join_command(app, action);
  add_mount_commands(app, action);
  add_remount_commands(app, action);
  end_help_group(app, "Start");

  add_versions_command(app, action);
  add_trash_commands(app, action);
  add_purge_command(app, action);
  add_snapshot_commands(app, action);
  add_clone_command(app, action);
  add_mirror_commands(app, action);
  add_stream_commands(app, action);
  add_quota_commands(app, action);
  add_usage_commands(app, action);
  add_rate_commands(app, action);
  add_changes_commands(app, action);
  add_watch_command(app, action);
  add_claim_commands(app, action);
  add_goal_commands(app, action);
  add_info_command(app, action);
  add_warm_command(app, action);
  end_help_group(app, "Use");

  add_status_command(app, action);
  add_events_command(app, action);
  add_dashboard_command(app, action);
  add_server_commands(app, action);
  add_master_commands(app, action);
  add_ok_to_stop_command(app, action);
  add_export_commands(app, action);
  end_help_group(app, "Operate");

  add_doctor_command(app, action);
  add_top_command(app, action);
  add_trace_command(app, action, traced);
  add_lock_commands(app, action);
  add_fsck_command(app, action);
  add_metadata_commands(app, action);
  add_rescue_command(app, action);
  end_help_group(app, "Repair");

  add_help_command(app, action);
  add_completion_command(app, action);
  end_help_group(app, "Look up");
}

// CLI11 reads "[a,b]" as two words, and drops "[]" and "++". All are valid names, so it gets them with this suffix.
constexpr char kLiteralMark = '\0';

void strip_literal_marks(CLI::App& command) {
  for (CLI::Option* option : command.get_options())
    option->transform([](const std::string& word) { return word.substr(0, word.find(kLiteralMark)); });
  for (CLI::App* below : command.get_subcommands([](CLI::App*) { return true; }))
    strip_literal_marks(*below);
}

void keep_words_literal(CLI::App& app, std::vector<std::string>& words) {
  bool marked = false;
  for (std::string& word : words) {
    if (word != "++" && !(word.starts_with('[') && word.ends_with(']'))) continue;
    word += kLiteralMark;
    marked = true;
  }
  if (marked) strip_literal_marks(app);
}

}  // namespace

}  // namespace cairn

int main(int argc, char** argv) {
  if (argc == 1 && std::string_view(argv[0]) == cairn::helper_protocol::kHelperName) return cairn::run_inotify_helper();
  CLI::App app("Cairn: a distributed filesystem. Try it with 'cairn local up --mount DIRECTORY'.", "cairn");
  app.set_version_flag("--version", "cairn " + std::string(cairn::version()));
  app.failure_message(cairn::explain_usage);
  app.formatter(cairn::make_help_formatter());
  app.require_subcommand(1);
  cairn::Action action;
  std::vector<std::string> traced;
  cairn::add_all_commands(app, action, traced);
  // Last: commands inherit the footer that exists when they are added.
  app.footer("'cairn help COMMAND' shows the options of a command, and examples.");
  std::vector<std::string> arguments(argv + 1, argv + argc);
  std::string_view name = argv[0];
  bool helper = name.substr(name.rfind('/') + 1) == "mount.cairn";
  if (helper) arguments = cairn::mount_helper_arguments(arguments);
  // CLI11 would not tell a directory before "--" from a command after it.
  const auto dashes = std::ranges::find(arguments, "--");
  if (dashes != arguments.end() && arguments.front() == "trace") {
    traced.assign(dashes + 1, arguments.end());
    arguments.erase(dashes, arguments.end());
    if (traced.empty()) return cairn::complain("trace: a command must follow '--'", cairn::kExitUsage);
  }
  cairn::keep_words_literal(app, arguments);
  std::vector<std::string> reversed(arguments.rbegin(), arguments.rend());  // as CLI11 takes a vector
  int status = cairn::kExitUsage;
  try {
    app.parse(reversed);
    if (action) status = action();
  } catch (const CLI::ParseError& error) {
    const int usage = app.got_subcommand("fsck") ? cairn::kExitFsckUsage : cairn::kExitUsage;
    status = app.exit(error) == 0 ? cairn::kExitOk : usage;
  }
  // A script must not mistake a truncated token or JSON document for the whole.
  if (!cairn::close_standard_output("cairn"))
    status = app.got_subcommand("fsck") ? status | cairn::kExitNotChecked : cairn::kExitFailed;
  return helper ? cairn::mount_helper_status(status) : status;
}
