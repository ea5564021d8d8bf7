// cairn trace: the calls on a mount, with their durations and what they have waited for.
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <fmt/core.h>
#include <map>
#include <memory>
#include <optional>
#include <poll.h>
#include <set>
#include <spawn.h>
#include <string>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include <vector>

#include "fs/admin/activity/call_trace.h"
#include "fs/admin/json/activity_json.h"
#include "fs/cli/commands.h"
#include "fs/cli/interrupts.h"
#include "fs/cli/output.h"
#include "fs/cli/trace_output.h"
#include "fs/fuse/kernel_mount.h"

namespace cairn {

namespace {

constexpr Duration kTracePause = 50ms;
constexpr int kExitNotFound = 127;  // as in a shell
constexpr int kExitBySignal = 128;

struct TraceArguments {
  std::string path;
  TraceRequest filter;
  bool summary = false;
  bool json = false;
};

Result<uint64_t> parse_slow_us(const std::string& text) {
  if (const auto exact = parse_duration(text)) return static_cast<uint64_t>(*exact / 1us);
  return refuse_text(text, "is not a duration: use a whole number with a unit, such as 500us, 10ms or 2s");
}

// Prints the calls of one or more mounts.
class TracePrinter {
 public:
  explicit TracePrinter(const TraceArguments& arguments) : arguments_(arguments) {}

  Result<void> add(const std::string& path) {
    Result<std::unique_ptr<CallTrace>> trace = CallTrace::start(path, arguments_.filter);
    if (!trace) return trace.error();
    traces_.push_back(std::move(*trace));
    return {};
  }
  bool empty() const { return traces_.empty(); }
  bool has_printed() const { return !summary_.by_call.empty(); }
  // Whether a mount has left out the calls of other users.
  bool own_only() const { return own_only_; }

  // Returns whether more calls are waiting.
  Result<bool> print_next() {
    bool more = false;
    for (const std::unique_ptr<CallTrace>& trace : traces_) {
      const Result<TraceReply> reply = trace->next();
      if (!reply) return reply.error();
      own_only_ = own_only_ || reply->own_only;
      print_losses(*reply);
      for (const CallRecord& call : reply->calls)
        print(call);
      more = more || reply->more;
    }
    if (std::fflush(stdout) != 0) return errno_error("standard output");
    return more;
  }
  Result<void> print_waiting() {
    Result<bool> more = true;
    while (more && *more)
      more = print_next();
    return more ? Result<void>() : more.error();
  }
  void print_summary() const {
    if (arguments_.json) {
      boost::json::object document = summary_json(summary_);
      document["own_only"] = own_only_;
      print_json(std::move(document));
      return;
    }
    if (!arguments_.summary && has_printed()) print_line("");
    print_call_summary(summary_);
    if (summary_.lost > 0) print_line("\nwithout {} that were lost", counted(summary_.lost, "call", "calls"));
  }

 private:
  void print(const CallRecord& call) {
    summary_.add(call);
    if (arguments_.summary) return;
    if (arguments_.json) print_json(call_json(call));
    if (!arguments_.json) print_call(call);
  }
  void print_losses(const TraceReply& reply) {
    summary_.lost += reply.lost;
    if (reply.lost == 0 && !reply.began) return;
    if (arguments_.json) {
      print_json({{"lost", reply.began ? nullptr : boost::json::value(reply.lost)}, {"call", nullptr}});
    } else if (reply.began) {
      print_line("--- an unknown number of calls were lost: this command was stopped, or the mount has restarted");
    } else if (!arguments_.summary) {
      print_line("--- {} lost: the output is too slow", counted(reply.lost, "call was", "calls were"));
    }
  }

  const TraceArguments& arguments_;
  std::vector<std::unique_ptr<CallTrace>> traces_;
  CallSummary summary_;
  bool own_only_ = false;
};

// Without a path, adds all mounts of this machine that the user can open.
Result<void> add_traced_mounts(TracePrinter& printer, const std::string& path) {
  if (!path.empty()) return printer.add(path);
  Result<void> added = Error(ErrorCode::kNotFound, "this machine has no Cairn mount");
  std::set<uint32_t> devices;  // bind mounts share one
  std::map<uint32_t, Error> skipped;
  for (const KernelMount& mount : kernel_mounts()) {
    if (devices.contains(mount.device_number) || is_dead_mount(mount.mountpoint)) continue;
    added = printer.add(mount.mountpoint);
    if (added) devices.insert(mount.device_number);
    if (!added) skipped.emplace(mount.device_number, added.error());
  }
  if (printer.empty()) return added;
  for (const auto& [device, error] : skipped) {
    if (!devices.contains(device)) complain("trace: leaves out a mount", error);
  }
  return {};
}

Result<pid_t> start_traced(std::vector<std::string> command) {
  std::vector<char*> words;
  words.reserve(command.size() + 1);
  for (std::string& word : command)
    words.push_back(word.data());
  words.push_back(nullptr);
  pid_t child = 0;
  errno = ::posix_spawnp(&child, words.front(), nullptr, nullptr, words.data(), environ);
  if (errno != 0) return errno_error(command.front());
  return child;
}

// Also collects the orphans that this process has adopted.
std::optional<int> exit_status_of(pid_t child, int flags) {
  int status = 0;
  for (pid_t ended = 0; (ended = ::waitpid(-1, &status, flags)) > 0;) {
    if (ended == child) return WIFEXITED(status) ? WEXITSTATUS(status) : kExitBySignal + WTERMSIG(status);
  }
  return std::nullopt;
}

// The calls go to standard error, so that they do not mix with the command's output.
int trace_command(TracePrinter& printer, const std::vector<std::string>& command) {
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);  // orphans stay descendants
  catch_interrupts();                  // the terminal also sends its signals to the command
  const Result<pid_t> child = start_traced(command);
  if (!child) return complain("trace", child.error(), kExitNotFound);
  ::dup2(STDERR_FILENO, STDOUT_FILENO);
  std::optional<int> status;
  Result<bool> more = false;
  while (more && !status) {
    if (!*more) ::poll(nullptr, 0, kTracePause / 1ms);
    status = exit_status_of(*child, WNOHANG);
    more = printer.print_next();
  }
  const Result<void> printed = more ? printer.print_waiting() : more.error();
  if (!printed) complain("trace", printed.error());
  if (!status) status = exit_status_of(*child, 0);
  printer.print_summary();
  return status.value_or(kExitFailed);
}

Result<void> trace_until_interrupted(TracePrinter& printer) {
  catch_interrupts();
  while (!interrupted()) {
    const Result<bool> more = printer.print_next();
    if (!more) return more.error();
    if (!*more) wait_for_input(-1, kTracePause);
  }
  return {};
}

int run_trace(TraceArguments arguments, const std::vector<std::string>& command) {
  if (!command.empty() && arguments.filter.past) return complain("trace: --past does not take a command", kExitUsage);
  arguments.filter.own_family = !command.empty();
  TracePrinter printer(arguments);
  Result<void> done = add_traced_mounts(printer, arguments.path);
  if (done && !command.empty()) return trace_command(printer, command);
  if (done) done = arguments.filter.past ? printer.print_waiting() : trace_until_interrupted(printer);
  if (!done) return complain_about("trace", arguments.path, done.error());
  if (arguments.summary) printer.print_summary();
  if (arguments.json) return kExitOk;
  if (arguments.filter.past && !arguments.summary && !printer.has_printed())
    print_line("no slow calls{} in the last hour", printer.own_only() ? " of yours" : "");
  if (printer.own_only()) print_line("only root sees the calls of other users");
  return kExitOk;
}

}  // namespace

void add_trace_command(CLI::App& app, Action& action, const std::vector<std::string>& traced) {
  auto arguments = std::make_shared<TraceArguments>();
  CLI::App* command = app.add_subcommand("trace", "Show each call on a mount, and what it has waited for");
  command->add_option("directory", arguments->path, "Show the calls below it (default: all mounts of this machine)")
      ->check(not_empty);
  add_typed_option(*command, "--slow", arguments->filter.slow_us, parse_slow_us, "DURATION",
                   "Show only calls that take at least this long");
  command->add_option("--pid", arguments->filter.process, "Show only the calls of this process");
  command->add_flag("--errors", arguments->filter.errors_only, "Show only calls that fail");
  command->add_flag("--past", arguments->filter.past, "Show the slowest calls of the last hour, and exit");
  command->add_flag("--summary", arguments->summary, "Print only the sums by call and by cause, at the end");
  command->add_flag("--json", arguments->json, "Print one line of JSON per call");
  command->footer(
      "With '-- COMMAND', it runs the command, shows only its calls, on standard error, and exits with its status.\n"
      "Ordinary users see only their own calls.\n"
      "\n"
      "Examples:\n"
      "  cairn trace /mnt/cairn --slow 10ms\n"
      "  cairn trace --past\n"
      "  cairn trace --summary -- git status");
  set_action(*command, action, [arguments, &traced] { return run_trace(*arguments, traced); });
}

}  // namespace cairn
