// cairn warm: fills the disk cache of a mount.
#include <memory>
#include <string>
#include <vector>

#include "common/base/quantity.h"
#include "fs/admin/files/warm.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"

namespace cairn {

namespace {

struct WarmArguments {
  std::vector<std::string> paths;
  bool json = false;
};

void print_warmed(const WarmTotals& totals, bool json) {
  if (json) {
    return print_json({{"files", totals.files},
                       {"bytes", totals.bytes},
                       {"fetched_bytes", totals.fetched_bytes},
                       {"present_bytes", totals.present_bytes},
                       {"changing_bytes", totals.changing_bytes},
                       {"unfit_bytes", totals.unfit_bytes},
                       {"errors", totals.errors}});
  }
  print_line("{}, {}: {} fetched, {} cached already", counted(totals.files, "file", "files"), human_bytes(totals.bytes),
             human_bytes(totals.fetched_bytes), human_bytes(totals.present_bytes));
}

int warm(const WarmArguments& arguments) {
  const Result<WarmTotals> totals =
      warm_files(arguments.paths, show_progress, [](const Error& error) { complain("warm", error); });
  if (!totals) return complain("warm", totals.error());
  print_warmed(*totals, arguments.json);
  if (totals->unfit_bytes > 0)
    complain("warm: " + human_bytes(totals->unfit_bytes) + " did not fit: raise cache_size, or free space on its disk");
  if (totals->changing_bytes > 0) {
    complain("warm: " + human_bytes(totals->changing_bytes) + " cannot be cached now: these files are being written");
  }
  return totals->errors + totals->unfit_bytes + totals->changing_bytes == 0 ? kExitOk : kExitFailed;
}

}  // namespace

void add_warm_command(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<WarmArguments>();
  CLI::App* command = app.add_subcommand("warm", "Copy files into the disk cache of their mount (-o cache_dir)");
  command->add_option("path", arguments->paths, "Files or directories on a mount")->required();
  command->add_flag("--json", arguments->json, "Print JSON");
  set_action(*command, action, [arguments] { return warm(*arguments); });
  command->footer("Examples:\n  cairn warm /mnt/cairn/datasets/images");
}

}  // namespace cairn
