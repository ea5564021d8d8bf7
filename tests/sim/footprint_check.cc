#include "tests/sim/footprint_check.h"

#include <chrono>
#include <fmt/format.h>
#include <optional>

#include "fs/client/client.h"

namespace cairn {

namespace {
// What the mount relies on, and the footprint lacks; null: nothing.
const char* outside_footprint(const Client& client, const Inode& inode, const Footprint& footprint) {
  const bool trusts = inode.lease.stage == HeldState::Stage::kHeld || inode.lease.stage == HeldState::Stage::kReturning;
  if (!footprint.has(inode.id(), HoldKind::kAny)) {
    if (trusts) return "a lease";
    if (inode.has_handles() && client.files.counted_open(inode)) return "a handle";
  }
  if (footprint.has(inode.id(), HoldKind::kExclusive)) return nullptr;
  return trusts && inode.lease.tenure != 0 ? "the exclusive lease" : nullptr;
}
}  // namespace

FootprintOptions footprints_of(uint64_t seed, const WorkloadOptions& options) {
  const uint64_t drawn = make_seeded_random(seed ^ 0xf007)->below(options.elections ? 3 : 4);
  if (drawn == 3) return {};
  return {.shift = static_cast<uint8_t>(drawn), .shrink_period_ms = 500};
}

// Null while no running master has applied all that another one had.
const Machine* FootprintCheck::newest_state() {
  const Machine* newest = nullptr;
  for (size_t i = 0; i < cluster_.masters(); ++i) {
    MasterServer* server = cluster_.master_server(i);
    if (server == nullptr || !server->open() || server->machine().applied_index() < applied_) continue;
    newest = &server->machine();
    applied_ = newest->applied_index();
  }
  return newest;
}

std::string FootprintCheck::check() {
  const Machine* machine = newest_state();
  std::string failure;
  for (size_t mount = 0; machine != nullptr && mount < cluster_.mounts(); ++mount) {
    auto* client = static_cast<Client*>(cluster_.file_system(mount));
    if (client == nullptr || client->master.suspended()) continue;
    const std::optional<std::string> record = machine->footprint(client->session());
    if (!record) continue;
    const Footprint footprint = Footprint::decode(*record, shift_).value();
    client->inodes.each([&](const Inode& inode) {
      const char* outside = outside_footprint(*client, inode, footprint);
      // No other mount can reach an inode that is only in this mount's journal, or is gone.
      if (outside != nullptr && machine->get_attributes(inode.id(), ReadMode::kMayBlock))
        failure = fmt::format("mount{} has {} of inode {} outside of its footprint", mount, outside, inode.id().value);
    });
  }
  return failure;
}

}  // namespace cairn
