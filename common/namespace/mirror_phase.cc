#include "common/namespace/mirror_phase.h"

#include <array>
#include <utility>

namespace cairn {

MirrorPhase phase_of(const MirrorRecord& mirror) {
  using enum MirrorPhase;
  if (mirror.round && mirror.round->compares) return kResyncing;
  if (mirror.round) return mirror.round->revert_from != 0 ? kReverting : kReceiving;
  if (mirror.demoted) return mirror.base != 0 ? kDemoted : kDemoting;
  if (mirror.base == 0) return kEmpty;
  return mirror.is_final ? kFinal : kFollowing;
}

MirrorPhase phase_of(const std::optional<MirrorRecord>& mirror) {
  return mirror ? phase_of(*mirror) : MirrorPhase::kWritable;
}

std::string_view name_of(MirrorPhase phase) {
  constexpr std::array kNames{"writable", "demoting",  "demoted",   "empty",    "following",
                              "final",    "receiving", "reverting", "resyncing"};
  return kNames.at(std::to_underlying(phase));
}

bool allows(MirrorPhase phase, MirrorChange change) {
  using enum MirrorPhase;
  const auto in = [phase](auto... phases) { return ((phase == phases) || ...); };
  switch (change) {
    case MirrorChange::kTake:
    case MirrorChange::kPin:
    case MirrorChange::kKeepState:
    case MirrorChange::kForget:
    case MirrorChange::kAccept:
      return true;
    case MirrorChange::kTakeState:
      return in(kWritable);
    case MirrorChange::kDemote:
      return in(kWritable, kDemoting);
    case MirrorChange::kHandOver:
      return in(kDemoting);
    case MirrorChange::kBegin:
      return in(kDemoted, kEmpty, kFollowing, kFinal, kReceiving, kResyncing);
    case MirrorChange::kRevert:
      return !in(kWritable, kDemoting);
    case MirrorChange::kCheckpoint:
    case MirrorChange::kFinish:
      return in(kReceiving, kReverting, kResyncing);
    case MirrorChange::kPromote:
      return in(kDemoting, kDemoted, kFollowing, kFinal);
    case MirrorChange::kSettings:
      return in(kDemoted, kEmpty, kFollowing, kFinal);
    case MirrorChange::kReport:
    case MirrorChange::kVerify:
    case MirrorChange::kResync:
      return !in(kWritable);
  }
  return false;
}

bool abandons_base(const MirrorRecord& mirror, uint64_t epoch) {
  if (!mirror.round || mirror.base == 0 || mirror.base == epoch) return false;
  return mirror.round->revert_from == 0 || mirror.round->revert_to == mirror.base;
}

// Each request of `pull` names its host.
bool is_of_former_source(const MirrorPin& pin) {
  return pin.confirmed != 0 && pin.report.host.empty();
}

std::string known_damage(const MirrorCheck& check) {
  if (!check.damaged.empty()) return "it differed from its source at " + check.damaged;
  return check.difference.empty() ? "" : "it could not be compared with its source (" + check.difference + ")";
}

}  // namespace cairn
