// cairn send, cairn receive (docs/streams.md).
#include <memory>
#include <string>
#include <unistd.h>

#include "common/base/log.h"
#include "common/runtime/written_output.h"
#include "fs/admin/mirror/mirror_commands.h"
#include "fs/admin/trees/snapshots.h"
#include "fs/cli/cmd_mirror.h"
#include "fs/cli/commands.h"
#include "fs/cli/output.h"

namespace cairn {
namespace {

struct StreamArguments {
  MirrorPlace place;
  std::string since;
  bool dry_run = false;
  bool check = false;
};

int send_to_output(const StreamArguments& arguments) {
  if (!arguments.dry_run && ::isatty(STDOUT_FILENO) != 0)
    return complain("send: the stream is not text: redirect it to a file, or to a command", kExitUsage);
  set_log_level(LogLevel::kError);
  const std::string since = without_trailing_slashes(arguments.since).filename();
  const Result<uint64_t> bytes = send_stream(arguments.place, since, arguments.dry_run);
  if (!bytes) return complain_about("send", arguments.place.path, bytes.error());
  if (arguments.dry_run) print_line("{} bytes ({})", *bytes, human_bytes(*bytes));
  const Result<void> synced = sync_output(STDOUT_FILENO, "standard output");
  return synced ? kExitOk : complain("send", synced.error().in("the stream is incomplete"));
}

void print_checked(const mirror::Begin& begin, uint64_t bytes) {
  const std::string content = begin.base ? "the changes since " + mirror::base_in_words(begin) : "everything";
  print_line("complete: the snapshot {} of {} from the cluster {}, with {}, in {}", begin.name,
             utc_text(begin.target.created), begin.target.cluster, content, human_bytes(bytes));
}

int receive_from_input(const StreamArguments& arguments) {
  const std::string& path = arguments.place.path;
  if (arguments.check != path.empty()) return complain("receive: give either a directory or --check", kExitUsage);
  if (::isatty(STDIN_FILENO) != 0)
    return complain("receive: the stream must come from a file, or from a command such as 'cairn send'", kExitUsage);
  set_log_level(LogLevel::kError);
  const auto print_received = [&path](const std::string& name) { print_line("{}", path_of_snapshot(path, name)); };
  MirrorPlace place = arguments.place;
  report_replaced_directories(place, false);
  const Result<void> done = arguments.check ? check_stream(print_checked) : receive_stream(place, print_received);
  return done ? kExitOk : complain_about("receive", path, done.error());
}

}  // namespace

void add_stream_commands(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<StreamArguments>();
  CLI::App* send = app.add_subcommand("send", "Write a snapshot, or the difference of two, as a stream");
  send->add_option("snapshot", arguments->place.path, "DIRECTORY/.snapshots/NAME")->required();
  send->add_option("--since", arguments->since, "Send only the changes since this snapshot of the same directory")
      ->check(not_empty);
  send->add_flag("--dry-run", arguments->dry_run, "Only estimate the size of the stream; this reads all its data");
  add_masters_of_place(*send, arguments->place.masters);
  send->footer(
      "Examples:\n"
      "  cairn send /mnt/cairn/db/.snapshots/monday > monday.cairn\n"
      "  cairn send --since monday /mnt/cairn/db/.snapshots/tuesday | ssh b1 cairn receive /mnt/cairn/db");
  set_action(*send, action, [arguments] { return send_to_output(*arguments); });

  CLI::App* receive = app.add_subcommand("receive", "Apply a stream of 'cairn send' to a read-only directory");
  receive->add_option("directory", arguments->place.path,
                      "A new or empty directory, or one that has the stream's base");
  receive->add_flag("--check", arguments->check, "Only check that the stream is complete; needs no cluster");
  add_masters_of_place(*receive, arguments->place.masters);
  receive->footer(
      "Examples:\n"
      "  cat monday.cairn tuesday.cairn | cairn receive /mnt/cairn/restored\n"
      "  cairn mirror promote --force /mnt/cairn/restored    # makes it writable");
  set_action(*receive, action, [arguments] { return receive_from_input(*arguments); });
}

}  // namespace cairn
