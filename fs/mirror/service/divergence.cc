#include "fs/mirror/service/divergence.h"

#include <algorithm>
#include <fmt/core.h>

#include "common/base/quantity.h"

namespace cairn::mirror {
namespace {

constexpr size_t kCauseBytesMax = 200;

// Neither number is enough alone: a clock can go back, and a recovery can repeat epochs.
bool is_later_state(const StateId& one, const StateId& other) {
  return one.cluster == other.cluster && one.epoch > other.epoch && one.created > other.created;
}

}  // namespace

void explain_divergence(const SiteInfo& source, const std::string& mirror, Refusal& refusal) {
  const MirrorPin* pin = source.pin_of(mirror);
  if (source.mirror && source.mirror->source == mirror) {
    refusal.message = fmt::format(
        "The source is itself a mirror of this directory, {}{}. Except in a switchover, keep the site with the later "
        "state",
        source.base() != nullptr ? "with a state of " + utc_text(source.base()->id.created) : "without a state",
        source.mirror->check.doubted_at > source.mirror->check.verified_at ? ", after a recovery or repair" : "");
    return;
  }
  if (pin == nullptr && std::ranges::any_of(source.pins, is_of_former_source)) {
    refusal.message =
        "That is normal after a failover to another mirror. To follow that one, use the last command of this message";
    return;
  }
  if (pin == nullptr) {
    refusal.message = "The source does not know this mirror, or has forgotten it";
    return;
  }
  const MirrorState* confirmed = source.with_epoch(pin->confirmed);
  if (confirmed != nullptr && !refusal.common) refusal.common = confirmed->id;
  if (pin->repaired_at != 0)
    refusal.message = "The source's metadata was recovered or repaired at " + utc_text(pin->repaired_at);
}

// Unless the mirror is known to be the older side, the first advice keeps its data.
Error diverged(const Site& site, const SiteInfo& info, const Refusal& refusal, const std::string& answering) {
  const MirrorState* common = info.with_id(refusal.common);
  const MirrorState base = info.base() != nullptr ? *info.base() : MirrorState();
  std::string text = fmt::format("the source does not have this mirror's newest state ({})", base.name);
  text += common != nullptr ? ". Their last common state is " + common->name : ", nor any other of its states";
  const std::string follow = fmt::format("run {}, and pull again. That keeps the newest state as a snapshot",
                                         common != nullptr ? site.revert_command(common) : site.command("resync"));
  if (base.name.starts_with("before-resync-"))
    return {ErrorCode::kConflict,
            text + ". That snapshot was taken here, so no source has it. To follow the source, " + follow};
  if (common != nullptr && !answering.empty() && info.mirror && answering != info.mirror->source) {
    return {ErrorCode::kConflict,
            fmt::format("{}. The newest state came from another source, {}. If {} is the right one, {}", text,
                        info.mirror->source, answering, follow)};
  }
  if (common == nullptr && is_later_state(refusal.common, base.id))
    return {
        ErrorCode::kConflict,
        text + ". The mirror has lost later states, as in a recovery of its metadata. To fetch only the differences, " +
            follow};
  if (!refusal.message.empty()) text += ". " + refusal.message.substr(0, kCauseBytesMax);
  if (common == nullptr) text += ". Check that the source serves the right directory";
  if (info.phase() == MirrorPhase::kDemoted) {
    if (std::ranges::any_of(info.pins, is_of_former_source)) {
      text += ". This site had taken over, and its former source has not failed back. To keep the data here, run " +
              site.command("promote", "--force") + ", and then 'cairn mirror failback' on the directory there";
    }
    return {ErrorCode::kConflict,
            fmt::format("{}. Only if the other site has taken over, run {} with the same --from. To do that in single "
                        "steps, {}",
                        text, site.command("failback", common != nullptr ? "" : "--resync"), follow)};
  }
  return {ErrorCode::kConflict,
          fmt::format("{}. If the source has lost changes, as in a recovery from an old dump, this mirror has newer "
                      "data. To keep it, stop the programs at the source, run {} here, and then run 'cairn mirror "
                      "failback' on the directory there. If instead the source has all the data that you need, {}",
                      text, site.command("promote", "--force"), follow)};
}

}  // namespace cairn::mirror
