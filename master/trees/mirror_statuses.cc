#include "master/trees/mirror_statuses.h"

#include <algorithm>
#include <fmt/core.h>
#include <functional>
#include <string>
#include <tuple>
#include <utility>

#include "common/base/quantity.h"
#include "common/base/shell_word.h"
#include "common/namespace/mirror_fields.h"
#include "common/namespace/mirror_phase.h"
#include "common/namespace/mirror_status_limit.h"
#include "master/namespace/mirror/mirror_reads.h"
#include "master/namespace/mirror/mirror_states.h"

namespace cairn {
namespace {

constexpr size_t kLeftoverDirectoriesMax = 20;
constexpr int64_t kClockErrorMaxNs = 60'000'000'000;
constexpr uint64_t kComparisonMsMax = 30ULL * 24 * 3600 * 1000;

bool is_late(const MirrorStatus& status) {
  return status.report.max_lag_ms != 0 && status.lag_ms > status.report.max_lag_ms;
}

// The masters do not know where the directory is mounted, so the command uses no mount.
std::string command_for(const MirrorStatus& status, const std::string& leader, const std::string& verb) {
  return fmt::format("'cairn mirror {} --master {} {}'", verb, shell_word(leader), shell_word(status.path));
}

std::string remedy_at_mirror(const MirrorStatus& status, MirrorPhase phase, const std::string& leader) {
  switch (phase) {
    case MirrorPhase::kDemoting:
      return "the command that made it read-only has not finished. If it was interrupted, run it again";
    case MirrorPhase::kDemoted:
      return "it was demoted, and has received nothing since. Check that the other site was promoted, and that 'cairn "
             "mirror pull' runs here";
    case MirrorPhase::kFinal:
      return "its source was demoted. To take over, keep 'cairn mirror pull' running, and run " +
             command_for(status, leader, "promote");
    default:
      return status.in_round ? "a round is under way, or 'cairn mirror pull' has stopped"
                             : "check that 'cairn mirror pull' runs";
  }
}

// What follows the mirror's name in a warning; empty if it is neither late nor failing.
std::string lag_words(const MirrorStatus& status, const std::string& usual_remedy) {
  if (!is_late(status) && status.report.error.empty()) return {};
  const std::string lag = human_duration_ms(status.lag_ms);
  const std::string late = status.state.empty() ? " has had no complete state for " + lag : " is " + lag + " behind";
  if (!status.report.error.empty()) return late + ": " + status.report.error;
  if (status.report.pace_ms < status.report.max_lag_ms / 2) return late + ": " + usual_remedy;
  return fmt::format("{}: programs rewrite parts of so many chunks that rounds are {} apart (--pace)", late,
                     human_duration_ms(status.report.pace_ms));
}

// Empty unless a comparison is under way, and none has reached the end for a long time.
std::string slow_comparison_warning(const std::string& name, const MirrorRecord& mirror, int64_t now) {
  const int64_t since = std::max(mirror.since, mirror.check.verified_at);
  const auto ms = static_cast<uint64_t>(std::max<int64_t>(now - since, 0) / 1'000'000);
  if (mirror.check.cursor.empty() || ms <= kComparisonMsMax) return {};
  return name + " was not fully compared with its source for " + human_duration_ms(ms) + ": raise --verify-rate";
}

// Advice for the earlier findings would make the resync begin again.
std::string trouble_of_resync(const RecordReader& records, const MirrorStatus& status, const MirrorRecord& record) {
  const auto session = records.find<SessionRecord>(keys::session(record.round.value_or(MirrorRound()).session));
  const bool runs = session && !session->ended;
  const std::string remedy = runs ? "a resync is under way, and 'cairn mirror pull' prints its progress"
                                  : "a resync is unfinished, so check that 'cairn mirror pull' runs";
  const std::string late = lag_words(status, remedy);
  const std::string& damaged = record.check.damaged;
  if (runs && late.empty() && damaged.empty()) return {};
  return "the mirror " + status.path + (late.empty() ? ": " + remedy : late) +
         (damaged.empty() ? "" : ". Its last whole state differs at " + damaged);
}

std::string trouble_of_mirror(const MirrorStatus& status, const MirrorRecord& record, int64_t now,
                              const std::string& leader) {
  const MirrorCheck& check = record.check;
  const std::string mirror = "the mirror " + status.path;
  if (!check.damaged.empty())
    return fmt::format("{} differs from its source: {}: {}", mirror, check.damaged, check.difference);
  const std::string remedy = remedy_at_mirror(status, phase_of(record), leader);
  if (const std::string late = lag_words(status, remedy); !late.empty()) return mirror + late;
  if (!check.difference.empty()) return mirror + " cannot be compared with its source: " + check.difference;
  if (status.report.max_lag_ms == 0) return {};
  if (check.doubted_at <= check.verified_at) return slow_comparison_warning(mirror, record, now);
  return mirror + " is not yet compared with its source, since the metadata of one of them was repaired or recovered";
}

MirrorStatus status_at(const RecordReader& records, InodeId directory, uint64_t epoch, int64_t since, int64_t now) {
  MirrorStatus status{.directory = directory, .path = path_for_mirrors(records, directory)};
  status.phase = name_of(phase_of(records.trees.find(directory)->mirror));
  if (const SnapshotRecord* snapshot = snapshot_with_epoch(records, *records.trees.find(directory), epoch)) {
    status.state = snapshot->name;
    since = state_of(records, {}, *snapshot).current_at;
  }
  if (since - now > kClockErrorMaxNs) {
    status.trouble = fmt::format("the lag of the mirror at {} is unknown: the leader's clock has gone back by {}",
                                 status.path, human_duration_ms(static_cast<uint64_t>(since - now) / 1'000'000));
  }
  status.lag_ms = static_cast<uint64_t>(std::max<int64_t>(now - since, 0) / 1'000'000);
  return status;
}

MirrorStatus status_of_mirror(const RecordReader& records, InodeId directory, const MirrorRecord& mirror, int64_t now,
                              const std::string& leader) {
  MirrorStatus status = status_at(records, directory, mirror.base, mirror.since, now);
  status.receives = true;
  status.keep = records.trees.find(directory)->keep;
  status.peer = mirror.source.empty() && mirror.round ? mirror.round->source : mirror.source;
  status.report = mirror.report;
  status.in_round = mirror.round.has_value();
  status.is_final = mirror.is_final;
  status.demoted = mirror.demoted;
  if (mirror.check.doubted_at <= mirror.check.verified_at) status.verified_at = mirror.check.verified_at;
  std::string trouble = phase_of(mirror) == MirrorPhase::kResyncing ? trouble_of_resync(records, status, mirror)
                                                                    : trouble_of_mirror(status, mirror, now, leader);
  if (!trouble.empty()) status.trouble = std::move(trouble);
  return status;
}

// A silent mirror may have been promoted. So this never suggests `forget`, which deletes the base of the failback.
MirrorStatus status_of_source(const RecordReader& records, InodeId directory, const MirrorPin& pin, int64_t now,
                              const std::string& leader) {
  MirrorStatus status = status_at(records, directory, pin.confirmed, pin.since, now);
  status.peer = pin.mirror;
  status.report = pin.report;
  const bool is_writable = !records.trees.find(directory)->mirror;
  if (pin.report.error.starts_with(kBothWritable)) {
    if (is_writable) status.trouble = status.path + ": " + pin.report.error;
    return status;
  }
  const bool took_over = is_writable && is_of_former_source(pin);
  std::string remedy = "check that 'cairn mirror pull' runs at the other site";
  if (took_over)
    remedy =
        "this directory has taken over. When that site is back, run 'cairn mirror failback' on the directory there";
  const std::string late = lag_words(status, remedy);
  if (late.empty()) return status;
  status.trouble = fmt::format("the mirror {} of {}{}", pin.mirror, status.path, late);
  if (is_late(status) && !status.state.empty())
    status.trouble += fmt::format(". The snapshot {} keeps old data for it", status.state);
  if (is_late(status) && is_writable && !took_over) {
    status.trouble += ". If that site was promoted, stop the programs here, and run " +
                      command_for(status, leader, "failback") + " with a --from that reaches that site";
  }
  return status;
}

MirrorStatus with_damage(MirrorStatus status, const MirrorPin& pin, const std::string& leader) {
  if (pin.damage.empty()) return status;
  status.trouble += fmt::format(
      "{}{} was promoted although {}. Check its files, restore damaged ones from the former source or a backup, and "
      "then run {}",
      status.trouble.empty() ? "" : ". Also, ", status.path, pin.damage, command_for(status, leader, "accept"));
  return status;
}

}  // namespace

std::vector<MirrorStatus> read_mirror_statuses(const RecordReader& records, ClusterId cluster, int64_t now,
                                               const std::string& leader) {
  std::vector<MirrorStatus> all;
  records.trees.each([&](InodeId directory, const TreeRecord& tree) {
    if (tree.mirror) all.push_back(status_of_mirror(records, directory, *tree.mirror, now, leader));
    for (const MirrorPin& pin : tree.pins)
      all.push_back(with_damage(status_of_source(records, directory, pin, now, leader), pin, leader));
  });
  for (MirrorStatus& status : all)
    status.name = mirror_name(cluster, status.directory);
  std::ranges::sort(all, {}, [](const MirrorStatus& status) {
    return std::tuple(status.trouble.empty(), std::string_view(status.path), !status.receives,
                      std::string_view(status.peer));
  });
  if (all.size() > kMirrorStatusesMax) all.resize(kMirrorStatusesMax);
  return all;
}

std::vector<LeftoverStates> read_leftover_states(const RecordReader& records, uint64_t log_time_ms) {
  std::vector<LeftoverStates> all;
  records.trees.each([&](InodeId directory, const TreeRecord& tree) {
    if (tree.mirror) return;
    LeftoverStates states;
    for (const uint64_t epoch : tree.epochs) {
      const SnapshotRecord* snapshot = snapshot_with_epoch(records, tree, epoch);
      if (snapshot == nullptr || snapshot->life != SnapshotLife::kExpiring || !check_not_pinned(tree, epoch)) continue;
      ++states.count;
      states.locked += snapshot->lock.left_ms(log_time_ms) > 0 ? 1 : 0;
      states.kept_bytes += snapshot->kept_bytes;
    }
    if (states.count == 0) return;
    states.path = path_for_mirrors(records, directory);
    all.push_back(std::move(states));
  });
  std::ranges::sort(all, std::greater(), &LeftoverStates::kept_bytes);
  if (all.size() > kLeftoverDirectoriesMax) all.resize(kLeftoverDirectoriesMax);
  return all;
}

}  // namespace cairn
