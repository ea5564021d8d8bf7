#include "fs/mirror/service/standby.h"

#include <algorithm>
#include <utility>

#include "common/base/error_words.h"
#include "fs/mirror/service/standing.h"

namespace cairn::mirror {
namespace {

constexpr Duration kLookAtOwnRole = 1s;
constexpr uint64_t kAskOtherSiteMsMax = 30'000;  // each question is a login there

std::string why_writable_waits(const Site& site, const Result<Standings>& sites) {
  const std::string waits = "it is writable, so the service waits";
  if (!sites) return waits + "; " + reason_of(sites.error());
  if (!sites->are_both_writable()) return waits;
  if (sites->are_related()) return both_writable_warning(*sites);
  return waits + ". Neither site is a mirror yet. If this one is to become the copy, run " +
         site.command("pull", "--once") + " with the service's --from";
}

bool owes_final_state(const SiteInfo& info) {
  const MirrorRecord mirror = info.mirror.value_or(MirrorRecord());
  const MirrorPin* successor = info.pin_of(mirror.handed_to);
  return successor != nullptr && successor->confirmed != mirror.base;
}

class Standby {
 public:
  Standby(World& world, SiteOptions site, PullOptions options, TaskGroup& stopper,
          std::function<void(const std::string&)> waiting)
      : world_(world),
        site_options_(std::move(site)),
        options_(std::move(options)),
        stopper_(stopper),
        waiting_(std::move(waiting)) {
    options_.taking = Taking::kExisting;
  }

  Task<Result<void>> run() {
    for (;;) {
      const Result<std::unique_ptr<Site>> site =
          co_await Site::open(world_, site_options_, Site::Role::kReader, stopper_);
      if (!site && is_directory_gone(site.error())) co_return site.error();
      Result<void> done = site ? Result<void>() : site.error();
      if (site) {
        done = co_await wait_for_turn(**site);
        co_await (*site)->close();
        site_options_ = (*site)->options();
      }
      if (done) {
        Puller puller(world_, site_options_, options_, stopper_);
        done = co_await puller.run();
        site_options_ = puller.site_options();
        if (done) reason_.clear();
      }
      if (!done) {
        tell(reason_of(done.error()));
        (void)co_await stopper_.sleep_for(pause());
      }
      if (stopper_.stop_requested()) co_return Result<void>();
    }
  }

 private:
  Duration pause() const { return std::chrono::milliseconds(std::min(3 * options_.every_ms, kAskOtherSiteMsMax)); }

  void tell(const std::string& reason) {
    if (std::exchange(reason_, reason) != reason && waiting_ && !stopper_.stop_requested()) waiting_(reason);
  }

  // During a switchover, the other site lacks the final state at first. A pull would report that as a divergence.
  Task<Result<void>> wait_for_turn(Site& site) {
    for (TimePoint asked_at = world_.clock().now() - pause();;) {
      const Result<SiteInfo> info = co_await site.info();
      if (!info) co_return info.error();
      const MirrorPhase phase = info->phase();
      const bool is_demoted = phase == MirrorPhase::kDemoted;
      if (info->mirror && !is_demoted && phase != MirrorPhase::kDemoting) co_return Result<void>();
      if (world_.clock().now() >= asked_at + (is_demoted ? pause() / 3 : pause())) {
        const Result<Standings> sites = co_await watch_other_site(site, &*info, &options_);
        asked_at = world_.clock().now();
        if (is_demoted && (sites ? sites->other.source != info->name : !owes_final_state(*info)))
          co_return Result<void>();
        tell(info->mirror ? "it was demoted, so the service waits until the other site answers, and is promoted"
                          : why_writable_waits(site, sites));
      }
      const Result<void> slept = co_await site.sleep_for(kLookAtOwnRole);
      if (!slept) co_return slept;
    }
  }

  World& world_;
  SiteOptions site_options_;
  PullOptions options_;
  TaskGroup& stopper_;
  const std::function<void(const std::string&)> waiting_;
  std::string reason_;
};

}  // namespace

Task<Result<void>> stand_by(World& world, SiteOptions site, PullOptions options, TaskGroup& stopper,
                            std::function<void(const std::string&)> waiting) {
  Standby standby(world, std::move(site), std::move(options), stopper, std::move(waiting));
  Result<void> done = co_await standby.run();
  co_return done;
}

}  // namespace cairn::mirror
