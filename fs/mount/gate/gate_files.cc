#include "fs/mount/gate/gate_files.h"

#include <array>
#include <poll.h>
#include <sys/socket.h>
#include <tuple>
#include <unistd.h>
#include <utility>
#include <vector>

#include "fs/mount/restart/socket_messages.h"

namespace cairn {

// A datagram socket reports no hang-up without its peer, so systemd keeps it.
Result<GateFiles::OpenEnvelope> GateFiles::make_envelope() {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0, ends.data()) != 0) return errno_error("socketpair");
  return OpenEnvelope{.envelope = OwnedFile(ends[0]), .opening = OwnedFile(ends[1])};
}

Result<void> GateFiles::enclose(int opening, int device, int abort) {
  if (!send_message(opening, "gate", std::array{device, abort})) return errno_error("passing on a loop device");
  return {};
}

GateFiles::Contents GateFiles::contents() const {
  std::vector<OwnedFile> files = peek_files(envelope);
  files.resize(2);
  return {.device = std::move(files[0]), .abort = std::move(files[1])};
}

bool GateFiles::is_awaited() const {
  pollfd state{.fd = connection, .events = POLLIN, .revents = 0};
  return ::poll(&state, 1, 0) == 1 && state.revents == POLLIN;
}

void GateFiles::abort() const {
  if (*this) std::ignore = ::write(contents().abort.fd(), "1", 1);
}

void GateFiles::close() {
  OwnedFile{std::exchange(connection, -1)} = {};
  OwnedFile{std::exchange(envelope, -1)} = {};
}

}  // namespace cairn
