#include "fs/mount/gate/gate_kernel.h"

#include <atomic>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <optional>
#include <thread>
#include <unistd.h>
#include <vector>

#include "common/runtime/start_thread.h"
#include "fs/fuse/kernel_device.h"
#include "fs/fuse/run_apart.h"
#include "fs/mount/gate/gate_answers.h"

namespace cairn {

namespace {

// Returns whether a RELEASEDIR has come.
bool serve_empty_directory(int connection, const std::atomic<bool>& is_done) {
  constexpr useconds_t kPauseUs = 200;  // poll(2) does not wait before the mount exists
  std::vector<char> request(size_t{2} * kGateRequestBytesMax);
  bool was_released = false;
  while (!is_done) {
    if (::read(connection, request.data(), request.size()) <= 0) {
      ::usleep(kPauseUs);
      continue;
    }
    fuse_in_header head{};
    std::memcpy(&head, request.data(), sizeof head);
    was_released = was_released || head.opcode == FUSE_RELEASEDIR;
    if (head.opcode == FUSE_INIT) {
      send_gate_answer(connection, head.unique, 0, as_body(gate_init_answer()));
    } else if (head.opcode == FUSE_OPENDIR) {
      send_gate_answer(connection, head.unique, 0, as_body(fuse_open_out{}));
    } else if (has_answer(head.opcode)) {
      send_gate_answer(connection, head.unique, ENOSYS);
    }
  }
  return was_released;
}

// With a limit of 0, the kernel delivers only the requests for which a caller waits.
Result<void> open_and_close(int connection, int loop_device) {
  const Result<OwnedFile> root = mount_private_fuse(connection, loop_device);
  ::dup3(loop_device, connection, O_CLOEXEC);  // this thread must not have the connection while it waits
  if (!root) return root.error();
  const Result<OwnedFile> limit = open_control_of(root->fd(), "max_background");
  if (!limit) return limit.error();
  if (::write(limit->fd(), "0", 1) != 1) return errno_error("max_background");
  const OwnedFile directory(::openat(root->fd(), ".", O_RDONLY | O_CLOEXEC));
  return directory ? Result<void>() : errno_error("opening a directory on the loop device");
}

}  // namespace

Result<void> check_gate_kernel(int loop_device) {
  const OwnedFile connection(::open("/dev/fuse", O_RDWR | O_NONBLOCK | O_CLOEXEC));
  OwnedFile for_mount(::fcntl(connection.fd(), F_DUPFD_CLOEXEC, 0)), device(::fcntl(loop_device, F_DUPFD_CLOEXEC, 0));
  if (!for_mount || !device) return errno_error("/dev/fuse");
  std::atomic<bool> is_done = false;
  bool waits_for_release = false;
  std::optional<std::thread> server =
      start_thread("gate", 1, [&] { waits_for_release = serve_empty_directory(connection.fd(), is_done); });
  if (!server) return Error(ErrorCode::kAgain, "no further thread may start");
  Result<void> tried;
  const int own_connection = for_mount.release(), own_device = device.release();
  run_apart({own_connection, own_device}, [&] { tried = open_and_close(own_connection, own_device); });
  is_done = true;
  server->join();
  if (tried && waits_for_release) return Error(ErrorCode::kNotSupported, "Linux lacks the fix for CVE-2025-40220");
  return tried;
}

}  // namespace cairn
