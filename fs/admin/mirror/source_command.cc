#include "fs/admin/mirror/source_command.h"

#include <algorithm>
#include <array>
#include <csignal>
#include <fcntl.h>
#include <fmt/core.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>
#include <utility>
#include <vector>

#include "fs/mount/exec_arguments.h"
#include "fs/mount/process_id.h"

namespace cairn {
namespace {

constexpr Duration kSourceSilenceMax = std::chrono::seconds(60);  // `serve` sends something every 5 s
constexpr Duration kEndPoll = 20ms;
// A command that does not end gets SIGTERM, and then SIGKILL.
constexpr int kPollsBeforeTerm = 100;
constexpr int kPollsBeforeKill = 250;

struct PipeEnds {
  OwnedFile ours, theirs;
};

Result<PipeEnds> make_pipe(bool we_read) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return errno_error("pipe");
  PipeEnds pipe{.ours = OwnedFile(ends[we_read ? 0 : 1]), .theirs = OwnedFile(ends[we_read ? 1 : 0])};
  if (::fcntl(pipe.ours.fd(), F_SETFL, O_NONBLOCK) != 0) return errno_error("pipe");
  return pipe;
}

// The command must not inherit that this process ignores SIGPIPE.
Result<pid_t> spawn_shell(const std::string& command, const std::array<int, 3>& standard) {
  std::vector<std::string> words{"sh", "-c", command};
  const std::vector<char*> arguments = argument_pointers(words);
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  for (size_t number = 0; number < standard.size(); ++number)
    ::posix_spawn_file_actions_adddup2(&actions, standard[number], static_cast<int>(number));
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  sigset_t signals;
  ::sigemptyset(&signals);
  ::posix_spawnattr_setsigmask(&attributes, &signals);
  ::sigaddset(&signals, SIGPIPE);
  ::posix_spawnattr_setsigdefault(&attributes, &signals);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  pid_t pid = 0;
  const int error = ::posix_spawn(&pid, "/bin/sh", &actions, &attributes, arguments.data(), environ);
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&actions);
  if (error != 0) return errno_error("starting '" + command + "'", std::error_code(error, std::generic_category()));
  return pid;
}

std::string last_line(std::string text) {
  text.erase(text.find_last_not_of("\r\n ") + 1);
  return text.substr(text.rfind('\n') + 1);
}

}  // namespace

Result<std::unique_ptr<mirror::SourceLink>> SourceCommand::start(World& world, const std::string& command,
                                                                 TaskGroup& stopper) {
  Result<PipeEnds> input = make_pipe(false);
  Result<PipeEnds> output = input ? make_pipe(true) : input.error();
  Result<PipeEnds> errors = output ? make_pipe(true) : output.error();
  if (!errors) return errors.error();
  const Result<pid_t> pid = spawn_shell(command, {input->theirs.fd(), output->theirs.fd(), errors->theirs.fd()});
  if (!pid) return pid.error();
  Process process{.command = command,
                  .pid = *pid,
                  .to_input = std::move(input->ours),
                  .from_output = std::move(output->ours),
                  .from_errors = std::move(errors->ours)};
  return std::make_unique<SourceCommand>(world, std::move(process), stopper);
}

SourceCommand::SourceCommand(World& world, Process process, TaskGroup& stopper)
    : process_(std::move(process)),
      pipe_(world,
            {.input = process_.from_output.fd(), .output = process_.to_input.fd(), .errors = process_.from_errors.fd()},
            kSourceSilenceMax, stopper),
      waits_(world.executor(), world.clock()) {}

// The shell does not pass signals on, so its descendants get them, too. A process group of their own would keep ssh
// from asking for a password on the terminal.
Task<std::string> SourceCommand::close() {
  std::vector<ProcessId> processes = with_descendants({find_process(process_.pid).value_or(ProcessId())});
  process_.to_input = {};
  process_.from_output = {};
  int status = 0;
  int polls = 0;
  for (bool shell_runs = true; polls < 2 * kPollsBeforeKill; ++polls) {
    shell_runs = shell_runs && ::waitpid(process_.pid, &status, WNOHANG) == 0;
    if (!shell_runs && std::ranges::none_of(processes, is_alive)) break;
    if (polls == kPollsBeforeTerm || polls == kPollsBeforeKill) {
      processes = with_descendants(std::move(processes));
      if (processes.empty() && shell_runs) processes.push_back({.pid = process_.pid});  // /proc is not mounted
      for (const ProcessId& process : processes)
        ::kill(process.pid, polls == kPollsBeforeTerm ? SIGTERM : SIGKILL);
    }
    (void)co_await waits_.sleep_for(kEndPoll);
  }
  co_await waits_.stop();
  const std::string line = last_line(pipe_.last_errors());
  if (!line.empty()) co_return fmt::format("'{}' says: {}", process_.command, line);
  if (polls >= kPollsBeforeTerm) co_return fmt::format("'{}' was stopped", process_.command);
  if (WIFSIGNALED(status)) co_return fmt::format("'{}' was ended by signal {}", process_.command, WTERMSIG(status));
  co_return fmt::format("'{}' has ended with status {}", process_.command, WEXITSTATUS(status));
}

}  // namespace cairn
