// cairn watch: prints the changes below a directory (docs/watch.md).
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <optional>
#include <poll.h>
#include <string>
#include <unistd.h>
#include <utility>

#include "fs/admin/changes/change_watch.h"
#include "fs/admin/changes/position_file.h"
#include "fs/cli/change_output.h"
#include "fs/cli/commands.h"
#include "fs/cli/interrupts.h"
#include "fs/cli/output.h"
#include "fs/cli/time_options.h"

namespace cairn {
namespace {

// At the end of the list, so that a busy writer does not cause a page per change.
constexpr Duration kWatchPause = 20ms;
constexpr Duration kWatchRetryPause = 100ms;
constexpr int kAttemptsBeforeNotice = 3;
constexpr int kAttemptsOfOnce = 12;  // each waits 5 s for a master
constexpr std::string_view kSnapshotPrefix = "snapshot:";

struct WatchArguments {
  std::string directory;
  ChangeWatch::Start start;
  std::string position_file;
  bool once = false;
  bool json = false;
};

ChangeWatch::Start start_at(const WatchPosition& position) {
  return {.request = {.after = position.place}, .directory = position.directory};
}

Result<ChangeWatch::Start> parse_since(const std::string& text) {
  if (text.starts_with(kSnapshotPrefix) && text != kSnapshotPrefix)
    return ChangeWatch::Start{.request = {.snapshot = text.substr(kSnapshotPrefix.size())}};
  if (const std::optional<WatchPosition> position = parse_position(text)) return start_at(*position);
  const Result<int64_t> since = parse_past_time_ns(text);
  if (since) return ChangeWatch::Start{.request = {.since = *since}};
  return refuse_text(text,
                     "is not a start: use an age such as 2d, a time such as '2026-12-25 18:00', "
                     "snapshot:NAME, or a position from --json");
}

// Each write to a file there would be a change, and cause another write.
bool is_in_watched_directory(const std::string& path, const WatchArguments& arguments) {
  std::error_code ignored;
  const std::filesystem::path file =
      std::filesystem::weakly_canonical(std::filesystem::absolute(path, ignored), ignored);
  const std::filesystem::path relative =
      file.lexically_relative(std::filesystem::canonical(arguments.directory, ignored));
  return !relative.empty() && *relative.begin() != "..";
}

Result<PositionFile> open_position_file(const WatchArguments& arguments) {
  if (is_in_watched_directory(arguments.position_file, arguments))
    return Error(ErrorCode::kInvalid, "the position file is in the watched directory: keep it elsewhere");
  return PositionFile::open(arguments.position_file);
}

// The position must not be on disk before the lines that precede it.
Result<void> finish_page(const ReadChangesReply& page, InodeId directory, std::optional<PositionFile>& file) {
  if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0) return errno_error("standard output");
  if (!file) return {};
  if (page.changes.empty()) return file->store_lazily({page.next, directory});
  if (::fdatasync(STDOUT_FILENO) != 0 && errno != EINVAL && errno != EROFS) return errno_error("standard output");
  return file->store({page.next, directory});
}

// As in `cairn watch | head -1`, which would otherwise end only with a later change.
bool is_output_closed() {
  pollfd output{.fd = STDOUT_FILENO, .events = 0, .revents = 0};
  return ::poll(&output, 1, 0) > 0;
}

Result<void> print_changes(ChangeWatch& watch, const WatchArguments& arguments, std::optional<PositionFile>& file) {
  ChangePrinter printer(arguments.json, watch.directory());
  for (int failures = 0; !watch.has_ended() && !interrupted() && !is_output_closed();) {
    const Result<ReadChangesReply> page = watch.next();
    if (page.failed_with(ErrorCode::kInterrupted)) continue;
    if (page.failed_with(ErrorCode::kAgain) && !(arguments.once && failures == kAttemptsOfOnce)) {
      if (++failures == kAttemptsBeforeNotice) complain("watch: waiting: " + page.error().context);
      wait_for_input(-1, kWatchRetryPause * std::min(failures, kAttemptsOfOnce));
      continue;
    }
    if (!page) return page.error();
    failures = 0;
    printer.print(*page);
    if (Result<void> finished = finish_page(*page, watch.directory(), file); !finished) return finished;
    if (watch.is_current() && !watch.has_ended()) wait_for_input(-1, kWatchPause);
  }
  return file ? file->finish() : Result<void>();
}

int run_watch(WatchArguments arguments) {
  const bool has_start = arguments.start != ChangeWatch::Start() || !arguments.position_file.empty();
  if (arguments.once && !has_start) return complain("watch: --once needs --since or --position-file", kExitUsage);
  Result<MountedDirectory> directory = MountedDirectory::open(arguments.directory, nullptr);
  if (!directory) return complain_about("watch", arguments.directory, directory.error());
  if (!arguments.once && is_in_watched_directory("/proc/self/fd/1", arguments))
    return complain("watch: the output is in the watched directory: keep it elsewhere");
  std::optional<PositionFile> file;
  if (!arguments.position_file.empty()) {
    Result<PositionFile> opened = open_position_file(arguments);
    if (!opened) return complain("watch", opened.error());
    file.emplace(std::move(*opened));
    if (file->position().place.list != 0) arguments.start = start_at(file->position());
    catch_interrupts();  // the next run must not print a line again
  }
  ChangeWatch watch(std::move(*directory), arguments.start, arguments.once);
  const Result<void> done = print_changes(watch, arguments, file);
  if (!done) return complain_about("watch", arguments.directory, done.error());
  if (watch.had_gap())
    return complain("watch " + arguments.directory + ": changes are missing at the gap: list the directory again",
                    kExitGap);
  if (arguments.once && !watch.has_ended()) return complain("watch: interrupted before the end of the list");
  return kExitOk;
}

}  // namespace

void add_watch_command(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<WatchArguments>();
  CLI::App* command = app.add_subcommand("watch", "Print the changes that any machine makes below a directory");
  command->add_option("directory", arguments->directory, "Directory in a tree with 'cairn changes on'")->required();
  add_typed_option(*command, "--since", arguments->start, parse_since, "START",
                   "Begin in the past: an age, a time, snapshot:NAME or a position (default: now)");
  command->add_flag("--once", arguments->once, "Exit at the end of the list, instead of waiting for more");
  command
      ->add_option("--position-file", arguments->position_file,
                   "Continue at the position in this file, if it has one, and keep it up to date")
      ->check(not_empty);
  command->add_flag("--json", arguments->json, "Print one line of JSON per change");
  command->footer(
      "If changes are missing, it prints a gap and the rest of the list, and exits with status 5.\n"
      "\n"
      "Examples:\n"
      "  cairn watch /mnt/cairn/data/inbox\n"
      "  cairn watch /mnt/cairn/data --since 2d --once --json\n"
      "  cairn watch /mnt/cairn/data --position-file ~/.indexed --once");
  set_action(*command, action, [arguments] { return run_watch(*arguments); });
}

}  // namespace cairn
