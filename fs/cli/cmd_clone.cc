// cairn clone: copies a file or a directory tree without copying its data (copy-on-write).
#include <filesystem>
#include <memory>

#include "fs/admin/trees/clones.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"

namespace cairn {

namespace {

struct CloneArguments : FileClone {
  bool recursive = false;
};

int run(const CloneArguments& arguments) {
  std::error_code ignored;
  const bool tree = arguments.recursive && std::filesystem::is_directory(arguments.file, ignored);
  Result<void> done = tree ? clone_tree(arguments.file, arguments.to, show_progress) : clone_file(arguments);
  return done ? kExitOk : complain("clone " + arguments.file, done.error());
}

}  // namespace

void add_clone_command(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<CloneArguments>();
  CLI::App* clone = app.add_subcommand("clone", "Copy a file or a directory instantly; both share their data");
  clone->add_option("file", arguments->file, "File to copy; with -r also a directory")->required();
  clone->add_option("new", arguments->to, "Path of the copy, which appears when it is complete")->required();
  clone->add_flag("-f,--force", arguments->force, "Replace an existing file (never a directory)");
  clone->add_flag("-r,--recursive", arguments->recursive, "Copy a directory with everything below it, at one instant");
  set_action(*clone, action, [arguments] { return run(*arguments); });
  clone->footer(
      "Examples:\n"
      "  cairn clone /mnt/cairn/vm.img /mnt/cairn/test.img\n"
      "  cairn clone -r /mnt/cairn/db /mnt/cairn/db-test     # also while the database runs");
}

}  // namespace cairn
