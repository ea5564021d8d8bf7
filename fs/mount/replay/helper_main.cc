#include "fs/mount/replay/helper_main.h"

#include <ranges>
#include <string>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>
#include <vector>

#include "fs/client/state/state_memory.h"
#include "fs/fuse/leading_number.h"
#include "fs/mount/inherited_files.h"
#include "fs/mount/replay/helper_protocol.h"
#include "fs/mount/replay/replayed_calls.h"
#include "fs/mount/replay/watch_scan.h"

namespace cairn {
namespace {

constexpr size_t kCallFields = 10;

void send_to_mount(char letter, std::string_view rest) {
  const std::string message = letter + std::string(rest);
  (void)::send(STDIN_FILENO, message.data(), message.size(), MSG_NOSIGNAL);  // if the mount is gone, recv() tells
}

Result<void> send_watches(uint32_t device_number) {
  const Result<WatchScan> scan = scan_watches(device_number);
  if (!scan) return scan.error();
  const uint64_t refused_process = scan->refused_process;
  std::string part(bytes_of_record(refused_process));
  for (const uint64_t inode : scan->inodes) {
    part += bytes_of_record(inode);
    if (part.size() >= helper_protocol::kMessageBytesMax / 2)
      send_to_mount(helper_protocol::kPart, std::exchange(part, {}));
  }
  send_to_mount(helper_protocol::kPart, part);
  return {};
}

Result<void> carry_out(std::string_view order, ReplayedCalls& calls) {
  std::vector<std::string> fields;
  for (const auto field : std::views::split(order.substr(1), '\0'))
    fields.emplace_back(std::string_view(field));
  if (order.front() == helper_protocol::kScan && !fields.empty())
    return send_watches(leading_number<uint32_t>(fields[0]));
  if (order.front() != helper_protocol::kCall || fields.size() != kCallFields + 1) return ErrorCode::kBadMessage;
  const ReplayedCalls::Mount mount{
      .ticket = fields[0], .path = fields[1], .device_number = leading_number<uint32_t>(fields[2])};
  const auto kind = static_cast<ReplayCall::Kind>(leading_number<uint8_t>(fields[3]));
  return calls.make(mount, {.kind = kind,
                            .at = {fields[4], fields[5]},
                            .to = {fields[6], fields[7]},
                            .aside = fields[8],
                            .opens = InodeId(leading_number<uint64_t>(fields[9]))});
}

}  // namespace

// The descriptor of /dev/fuse would keep the connection open. To close another one of the lock's file would end the
// lock.
int run_inotify_helper() {
  ::prctl(PR_SET_NAME, helper_protocol::kHelperName);
  for (const int descriptor : further_descriptors()) {
    if (descriptor != helper_protocol::kLockDescriptor) ::close(descriptor);
  }
  ReplayedCalls calls;
  for (std::string order(helper_protocol::kMessageBytesMax, '\0');;) {
    const ssize_t got = ::recv(STDIN_FILENO, order.data(), order.size(), 0);
    if (got <= 0) return got == 0 ? 0 : 1;
    const Result<void> done = carry_out(std::string_view(order).substr(0, static_cast<size_t>(got)), calls);
    send_to_mount(helper_protocol::kEnd, done ? std::string() : done.error().message());
  }
}

}  // namespace cairn
