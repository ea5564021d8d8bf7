#include "tests/support/sim_watchdog.h"

#include <cerrno>
#include <utility>

#include "common/base/check.h"
#include "fs/client/state/state_memory.h"

namespace cairn {

SimWatchdog::SimWatchdog(SimCluster& cluster, size_t mount, Fate fate)
    : cluster_(cluster), mount_(mount), node_(cluster.mount_node(mount)), fate_(std::move(fate)) {
  node_.may_die([this] { return dies(); });
}

void SimWatchdog::prepare(ClientOptions& options) {
  if (!file_) {
    Result<int> created = StateMemory::create(options.write_buffer_bytes);
    CHECK(created);
    file_ = OwnedFile(*created);
  }
  auto opened = StateMemory::open(file_.fd(), [this](uint64_t request) { return kernel().awaits(request); });
  CHECK(opened && (*opened)->damaged() == 0);
  memory_ = options.memory = std::move(*opened);
  options.restarts = {.count = static_cast<uint32_t>(restarts_), .reason = restarts_ > 0 ? "killed" : ""};
  lives_ = true;
}

void SimWatchdog::forget() {
  file_ = {};
  lives_ = false;
  restarts_ = 0;
  ++failures_;
}

bool SimWatchdog::dies() {
  if (!lives_ || !cluster_.kernel_node(mount_).program<SimKernel>() || !kernel().connected()) return false;
  const std::optional<Duration> pause = fate_();
  if (!pause) return false;
  lives_ = false;
  ++restarts_;
  memory()->detach();
  kernel().disconnect();
  cluster_.simulator().after(Duration::zero(), [this, failures = failures_] {
    if (failures == failures_) node_.crash(Crash::kProcess);
  });
  cluster_.simulator().after(*pause, [this, failures = failures_] {
    if (failures == failures_) cluster_.start_mount(mount_);
  });
  return true;
}

ssize_t SimWatchdog::receive(iovec* pieces, int count) {
  if (!node_.survives()) return -EAGAIN;
  const ssize_t got = kernel().receive(pieces, count);
  return got < 0 || node_.survives() ? got : -EAGAIN;
}

ssize_t SimWatchdog::send(const iovec* pieces, int count) {
  if (!node_.survives()) return -ENOENT;  // libfuse prints other errors
  const ssize_t sent = kernel().send(pieces, count);
  (void)node_.survives();
  return sent;
}

Task<int> SimWatchdog::notify(std::string message, std::shared_ptr<std::atomic<bool>> begun) {
  if (!node_.survives()) co_return -ENODEV;
  const int answer = co_await kernel().notify(std::move(message), std::move(begun));
  (void)node_.survives();
  co_return answer;
}

}  // namespace cairn
