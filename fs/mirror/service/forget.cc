#include "fs/mirror/service/forget.h"

#include <fmt/core.h>
#include <set>

#include "common/namespace/mirror_fields.h"

namespace cairn::mirror {
namespace {

// `serve` notices the end of `pull` within two signs of life, and the session of a killed one ends after 10 s.
constexpr Duration kServeEndsWithin = 20s;
constexpr Duration kLookForServeAgain = 250ms;
constexpr size_t kStatesOfStoppedPullMax = 2;  // its last confirmation may still be under way

Task<Result<MirrorPin>> wait_until_unused(Site& site, std::string name, bool force) {
  const TimePoint deadline = site.world().clock().now() + kServeEndsWithin;
  for (std::set<uint64_t> confirmed;;) {
    const Result<SiteInfo> info = co_await site.info();
    if (!info) co_return info.error();
    const MirrorPin* pin = info->pin_of(name);
    if (pin == nullptr)
      co_return Error(ErrorCode::kNotFound,
                      "it has no mirror with this name: see the column PEER of " + site.command("status"));
    if (!force && pin->report.error.starts_with(kBothWritable))
      co_return Error(ErrorCode::kBusy, "both sites are writable, and their failback needs this snapshot: see " +
                                            site.command("status") + ". To separate them for good, add --force");
    if (force || !pin->session || is_of_former_source(*pin)) co_return *pin;
    confirmed.insert(pin->confirmed);
    if (confirmed.size() > kStatesOfStoppedPullMax || site.world().clock().now() >= deadline) {
      co_return Error(ErrorCode::kBusy,
                      fmt::format("the mirror {} is still connected, so nothing was changed. Check the name, and stop "
                                  "'cairn mirror pull' on {}. If that site is lost for good, add --force",
                                  name, pin->report.host));
    }
    const Result<void> slept = co_await site.sleep_for(kLookForServeAgain);
    if (!slept) co_return slept.error();
  }
}

}  // namespace

Task<Result<MirrorPin>> forget(Site& site, std::string name, bool force) {
  Result<MirrorPin> pin = co_await wait_until_unused(site, name, force);
  if (!pin) co_return pin;
  const Result<void> done = co_await site.apply({.change = MirrorChange::kForget, .peer = name});
  if (!done) co_return done.error();
  co_return pin;
}

Task<Result<void>> accept_damage(Site& site) {
  return site.apply({.change = MirrorChange::kAccept});
}

}  // namespace cairn::mirror
