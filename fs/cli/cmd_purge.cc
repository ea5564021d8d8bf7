// cairn purge: deletes a directory tree without the trash.
#include <memory>
#include <string>

#include "fs/admin/trees/purge.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"

namespace cairn {

void add_purge_command(CLI::App& app, Action& action) {
  auto path = std::make_shared<std::string>();
  CLI::App* command = app.add_subcommand("purge", "Delete a directory with all its files and its trash, for good");
  command->add_option("directory", *path, "Directory on a Cairn mount")->required()->check(not_empty);
  command->footer("Examples:\n  cairn purge /mnt/cairn/projects/old");
  set_action(*command, action, [path] {
    const Result<void> done = purge_tree(*path, show_progress);
    return done ? kExitOk : complain_about("purge", *path, done.error());
  });
}

}  // namespace cairn
