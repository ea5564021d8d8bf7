#include "fs/mount/replay/helper_process.h"

#include <array>
#include <cerrno>
#include <fcntl.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include <utility>

#include "fs/mount/exec_arguments.h"
#include "fs/mount/replay/helper_protocol.h"

namespace cairn {

Result<void> HelperProcess::start() {
  // To wait longer could block the loop: a process that exits closes its file on this mount.
  std::erase_if(children_, [](pid_t child) { return ::waitpid(child, nullptr, WNOHANG) != 0; });
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0) return errno_error("socketpair");
  OwnedFile own(ends[0]);
  const OwnedFile theirs(ends[1]);
  // The lock's file may have the number of the standard input, if the mount was started without one.
  const OwnedFile lock_file(::fcntl(lock_file_, F_DUPFD_CLOEXEC, helper_protocol::kLockDescriptor + 1));
  if (!lock_file) return errno_error("starting a helper");
  posix_spawn_file_actions_t files;
  ::posix_spawn_file_actions_init(&files);
  ::posix_spawn_file_actions_adddup2(&files, theirs.fd(), STDIN_FILENO);
  ::posix_spawn_file_actions_adddup2(&files, lock_file.fd(), helper_protocol::kLockDescriptor);
  std::vector<std::string> arguments{helper_protocol::kHelperName};
  pid_t child = 0;
  const int failure =
      ::posix_spawn(&child, "/proc/self/exe", &files, nullptr, argument_pointers(arguments).data(), environ);
  ::posix_spawn_file_actions_destroy(&files);
  if (failure != 0) return Error(from_errno(failure), "starting a helper");
  children_.push_back(child);
  socket_ = std::move(own);
  watch_ = world_.watch_readable(socket_.fd(), [this] { receive(); });
  return {};
}

void HelperProcess::close() {
  watch_.reset();
  socket_ = {};
}

void HelperProcess::receive() {
  for (std::array<char, helper_protocol::kMessageBytesMax> bytes; socket_;) {
    const ssize_t got = ::recv(socket_.fd(), bytes.data(), bytes.size(), MSG_DONTWAIT);
    if (got < 0 && errno == EAGAIN) return;
    const std::string_view rest(bytes.data() + 1, got > 0 ? static_cast<size_t>(got) - 1 : 0);
    if (got <= 0) {
      outcome_ = Error(ErrorCode::kIo, "a helper process has died");
      close();
    } else if (bytes[0] == helper_protocol::kPart) {
      parts_ += rest;
    } else {
      outcome_ = rest.empty() ? Result<void>() : Error(ErrorCode::kIo, std::string(rest));
    }
    changed_.notify_all();
  }
}

Task<Result<std::string>> HelperProcess::ask(std::string order) {
  if (is_stopped_) co_return ErrorCode::kCancelled;
  if (const Result<void> started = socket_ ? Result<void>() : start(); !started) co_return started.error();
  parts_.clear();
  outcome_.reset();
  if (::send(socket_.fd(), order.data(), order.size(), MSG_DONTWAIT | MSG_NOSIGNAL) < 0) {
    outcome_ = errno_error("sending an order to a helper");
    close();
  }
  while (!outcome_)
    co_await changed_.wait();
  if (const Result<void> outcome = outcome_.value_or(Result<void>()); !outcome) co_return outcome.error();
  co_return std::move(parts_);
}

void HelperProcess::stop() {
  is_stopped_ = true;
  outcome_ = Error(ErrorCode::kCancelled);
  close();
  changed_.notify_all();
}

}  // namespace cairn
