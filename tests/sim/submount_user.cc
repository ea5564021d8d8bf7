#include "tests/sim/submount_user.h"

#include <string>

#include "tests/sim/sleep_on.h"

namespace cairn {

namespace {
constexpr char kSubmountParent[] = "/home";
constexpr char kSubmountPoint[] = "/home/private";
}  // namespace

Task<int> make_mountpoint(SimKernel* first, SimKernel* second) {
  int error = co_await first->mkdir(kSubmountParent);
  if (error == 0) error = co_await first->mkdir(kSubmountPoint);
  if (error != 0) co_return error;
  const Sys<SimKernel::Stat> seen = co_await second->stat(kSubmountPoint);
  co_return seen.error;
}

// Errors do not matter here.
Task<void> use_submount(SimNode* node, std::unique_ptr<Random> random, std::function<bool()> busy) {
  SimKernel* kernel = node->program<SimKernel>();
  const std::string neighbor = std::string(kSubmountParent) + "/other";
  for (bool mounted = false; busy();) {
    co_await sleep_on(*node, std::chrono::milliseconds(random->below(400)));
    if (!mounted) {
      const int error = co_await kernel->mount_on(kSubmountPoint);
      mounted = error == 0;
    }
    switch (random->below(24)) {
      case 0:
        (void)co_await kernel->rmdir(kSubmountParent);  // it is not empty
        break;
      case 1:
        (void)co_await kernel->rename(kSubmountParent, std::string(kSubmountPoint) + "/inside");
        break;
      case 2:
        (void)co_await kernel->mkdir(neighbor);
        (void)co_await kernel->rmdir(neighbor);
        break;
      default:
        (void)co_await kernel->stat(kSubmountPoint);
    }
  }
}

}  // namespace cairn
