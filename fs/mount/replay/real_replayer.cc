#include "fs/mount/replay/real_replayer.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/mman.h>
#include <unistd.h>
#include <utility>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/random.h"
#include "fs/client/state/state_memory.h"
#include "fs/mount/replay/helper_protocol.h"

namespace cairn {
namespace {

// The offset of any lock in [begin, end). This can only fail if the descriptor is invalid.
std::optional<off_t> locked_byte(int file, off_t begin, off_t end) {
  if (begin >= end) return std::nullopt;
  struct flock range{};
  range.l_type = F_WRLCK;
  range.l_start = begin;
  range.l_len = end - begin;
  CHECK(::fcntl(file, F_GETLK, &range) == 0);
  return range.l_type == F_UNLCK ? std::nullopt : std::optional(range.l_start);
}

std::string order_of(char letter, std::initializer_list<std::string_view> fields) {
  std::string order(1, letter);
  for (const std::string_view field : fields)
    order.append(field).push_back('\0');
  return order;
}

}  // namespace

RealReplayer::RealReplayer(RealWorld& world, std::string mountpoint, int memory)
    : mountpoint_(std::move(mountpoint)),
      ticket_(fmt::format("{:x}{:x}", world.random().next_u64(), world.random().next_u64())),
      own_lock_file_(memory < 0 ? ::memfd_create("cairn-replayer", MFD_CLOEXEC) : -1),
      lock_file_(memory < 0 ? own_lock_file_.fd() : memory),
      replayer_(world, lock_file_),
      scanner_(world, lock_file_) {
  if (memory >= 0) find_locks(1, off_t{UINT32_MAX});
}

// A replayer makes a call only after a process that lives has accepted its ticket, and it has its lock before that. So
// no replayer of an earlier process can begin a call without being found here.
void RealReplayer::find_locks(off_t begin, off_t end) {
  for (std::vector<std::pair<off_t, off_t>> ranges{{begin, end}}; !ranges.empty();) {
    const auto [from, to] = ranges.back();
    ranges.pop_back();
    const std::optional<off_t> byte = locked_byte(lock_file_, from, to);
    if (!byte) continue;
    known_.insert(static_cast<uint32_t>(*byte));
    ranges.emplace_back(from, *byte);
    ranges.emplace_back(*byte + 1, to);
  }
}

// A replayer first needs its id to take the lock. If anything is wrong with that lock, it gets no further.
bool RealReplayer::accept_ticket(std::string_view ticket, uint32_t process) {
  if (ticket == ticket_ + helper_protocol::kAsksForId) return true;
  if (ticket != ticket_ || !locked_byte(lock_file_, process, off_t{process} + 1)) return false;
  known_.insert(process);
  return true;
}

bool RealReplayer::is_replayer(uint32_t process) {
  if (!known_.contains(process)) return false;
  if (locked_byte(lock_file_, process, off_t{process} + 1)) return true;
  known_.erase(process);
  return false;
}

Task<Result<void>> RealReplayer::call(ReplayCall call) {
  const std::string kind = std::to_string(std::to_underlying(call.kind));
  std::string order = order_of(helper_protocol::kCall, {ticket_, mountpoint_, std::to_string(device_number_), kind,
                                                        call.at.directory, call.at.name, call.to.directory,
                                                        call.to.name, call.aside, std::to_string(call.opens.value)});
  const Result<std::string> done = co_await replayer_.ask(std::move(order));
  if (!done) co_return done.error();
  co_return Result<void>();
}

Task<Result<std::vector<InodeId>>> RealReplayer::find_watched() {
  std::string order = order_of(helper_protocol::kScan, {std::to_string(device_number_)});
  const Result<std::string> numbers = co_await scanner_.ask(std::move(order));
  if (!numbers) co_return numbers.error();
  std::string_view rest = *numbers;
  // For an ordinary user, other users' processes are always closed.
  const auto refused_process = take_from_record<uint64_t>(rest);
  if (refused_process != 0 && ::geteuid() == 0 && !std::exchange(has_logged_refusal_, true)) {
    log_warning("mount.inotify_hidden_watches", "pid={} reason={}", refused_process,
                quoted("CAP_SYS_PTRACE is missing, or a security policy hides this process and perhaps others. "
                       "If they watch this mount, use -o inotify=all"));
  }
  std::vector<InodeId> watched;
  while (!rest.empty())
    watched.emplace_back(take_from_record<uint64_t>(rest));
  co_return watched;
}

void RealReplayer::stop() {
  replayer_.stop();
  scanner_.stop();
}

}  // namespace cairn
