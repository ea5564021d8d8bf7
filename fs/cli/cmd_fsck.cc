// cairn fsck: checks the metadata of a running cluster, compares it with the chunkservers, and makes safe repairs.
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "fs/admin/cluster/masters.h"
#include "fs/admin/metadata/fsck.h"
#include "fs/admin/run_on_loop.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/fsck_output.h"
#include "fs/cli/output.h"

namespace cairn {

namespace {

struct FsckArguments {
  std::string masters, file;
  bool repair = false, notes = false, json = false;
};

int status_of(const FsckReport& report) {
  int status = kExitOk;
  if (report.errors > 0) {
    status = kExitUncorrected;
  } else if (std::ranges::any_of(report.findings, &Finding::repaired)) {
    status = kExitCorrected;
  }
  return report.compared ? status : status | kExitNotChecked;
}

int tell(const FsckReport& report, const FsckArguments& arguments) {
  if (arguments.json) {
    print_json(report);
  } else {
    print_text(report, arguments.repair, arguments.notes);
  }
  return status_of(report);
}

Result<FsckReport> check_running(const FsckArguments& arguments) {
  Result<std::vector<Address>> masters = find_masters(arguments.masters);
  if (!masters) return masters.error();
  return run_on_loop(check_cluster, *masters, arguments.repair, ShowProgress(show_progress));
}

Result<FsckReport> check_file(const std::string& path) {
  ProgressLine progress(show_progress);
  return check_export(path, progress);
}

int fsck(const FsckArguments& arguments) {
  Result<FsckReport> report = arguments.file.empty() ? check_running(arguments) : check_file(arguments.file);
  return report ? tell(*report, arguments) : complain("fsck", report.error(), kExitNotChecked);
}

}  // namespace

void add_fsck_command(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<FsckArguments>();
  CLI::App* command =
      app.add_subcommand("fsck", "Check the metadata of a running cluster, and compare it with the chunkservers");
  add_masters_option(*command, arguments->masters);
  CLI::Option* repair =
      command->add_flag("--repair", arguments->repair, "Make safe repairs (default: only report errors)");
  command
      ->add_option("--file", arguments->file,
                   "Check the records in a file of 'cairn metadata dump' instead of a cluster")
      ->excludes(repair);
  command->add_flag("--notes", arguments->notes, "List all notes (default: one of each kind)");
  command->add_flag("--json", arguments->json, "Print JSON with all findings");
  command->footer(
      "Examples:\n"
      "  cairn fsck            # report errors\n"
      "  cairn fsck --repair   # repair them\n"
      "\n"
      "Exit status:\n"
      "  0   no errors\n"
      "  1   errors were found and corrected\n"
      "  4   errors are left\n"
      "  8   the check failed, or a chunkserver could not be compared\n"
      "  16  wrong options or arguments\n"
      "  Several are added up, as for fsck(8).");
  set_action(*command, action, [arguments] { return fsck(*arguments); });
}

}  // namespace cairn
