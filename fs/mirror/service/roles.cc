#include "fs/mirror/service/roles.h"

#include <algorithm>
#include <fmt/core.h>
#include <map>
#include <ranges>
#include <utility>

#include "common/base/error_words.h"
#include "common/base/quantity.h"
#include "common/namespace/mirror_fields.h"
#include "fs/mirror/receive/receiver.h"
#include "fs/mirror/send/tree_sender.h"
#include "fs/mirror/service/promotion_notes.h"
#include "fs/mirror/verify/snapshot_walk.h"

namespace cairn::mirror {
namespace {

constexpr Duration kLookAgain = 250ms;
constexpr Duration kSourceAnswersWithin = 4s;
constexpr size_t kNamedPathsMax = 10;

Task<Result<SiteInfo>> take_by_force(Site& site) {
  const Result<void> taken = co_await site.apply({.change = MirrorChange::kTake, .force = true});
  if (!taken) co_return taken.error();
  Result<SiteInfo> info = co_await site.info();
  co_return info;
}

// After a failover, a writable directory is in use at one site, and outdated at the other. The masters' words ignore
// that.
Task<Error> explain_writable(Site& site, Error error) {
  const Result<SiteInfo> info = co_await site.info();
  if (!info) co_return Error(error.code, "it is not a mirror");
  if (info->pins.empty()) {
    co_return Error(error.code,
                    "it is not a mirror, and a new mirror needs an empty directory without snapshots. Only if it is an "
                    "unused copy of the source, as from rsync, first run " +
                        site.command("resync", "--adopt"));
  }
  if (std::ranges::all_of(info->pins, is_of_former_source)) {
    co_return Error(error.code,
                    "it is not a mirror, because it was promoted. Leave it as it is. When the former source is back, "
                    "run 'cairn mirror failback' on the directory there");
  }
  co_return Error(
      error.code,
      "it is not a mirror, but the source of one. If the other site has taken over, stop the programs here, and run " +
          site.command("failback") + " with a --from that reaches that site");
}

Task<Result<void>> remove_everything(Site& site) {
  Result<void> done = co_await empty_directory(site, site.directory(), ".");
  if (done) done = co_await site.fs().sync_all(site.world().clock().now() + site.options().client.request_timeout);
  if (const std::optional<Error> loss = site.fs().take_loss()) done = *loss;
  if (done) done = co_await site.apply({.change = MirrorChange::kFinish});
  co_return done;
}

Result<void> check_can_be_promoted(const Site& site, const SiteInfo& info, bool force) {
  if (!info.mirror && !std::ranges::all_of(info.pins, is_of_former_source)) {
    return Error(ErrorCode::kInvalid,
                 "it is not a mirror, but the source of one. If the other site has taken over, the data here is "
                 "outdated: start no programs, and first run " +
                     site.command("failback"));
  }
  if (!info.mirror) return Error(ErrorCode::kInvalid, "it is not a mirror, but writable already");
  if (info.mirror->demoted && !force)
    return Error(ErrorCode::kInvalid,
                 "it was demoted, and has received nothing since. To undo that, make sure that no "
                 "mirror was promoted, and add --force");
  if (info.base() != nullptr || info.mirror->demoted || !force) return {};
  if (info.phase() == MirrorPhase::kResyncing && !info.states.empty()) {
    return Error(
        ErrorCode::kInvalid,
        "it has no complete state, because its resync is unfinished. To promote its earlier content, which may "
        "be an incomplete copy, first run " +
            site.revert_command(&info.states.back()));
  }
  const uint64_t half_a_round = info.mirror->round.value_or(MirrorRound()).revert_from;
  for (const MirrorState& state : std::views::reverse(info.states)) {
    if (state.epoch == half_a_round) continue;
    return Error(
        ErrorCode::kInvalid,
        "it was emptied, and has received no complete state since. To promote its newest snapshot, first run " +
            site.revert_command(&state));
  }
  return Error(ErrorCode::kInvalid,
               fmt::format("it has no complete state, because its first round is unfinished. Nothing was changed. If "
                           "the source is lost, copy the files that have arrived; some may be incomplete. To "
                           "delete them all, run {}, and remove the directory",
                           site.revert_command(nullptr)));
}

Error unconfirmed_final_state(const MirrorRecord& mirror) {
  const std::string cause = mirror.report.error.empty() ? "" : " (" + mirror.report.error + ")";
  const char* const remedy =
      mirror.is_final ? "The mirror has that state, but the source may have undone 'demote'. Keep 'cairn mirror pull' "
                        "running here, without --once"
                      : "Run 'cairn mirror demote' there, and keep 'cairn mirror pull' running here. Only the mirror "
                        "that 'demote' names gets that state: to name this one, undo 'demote', and repeat it";
  return {ErrorCode::kTimeout,
          fmt::format("the source has not confirmed its final state{}. {}. If the source is lost, add --force", cause,
                      remedy)};
}

std::string damage_warning(const Site& site, const SiteInfo& info, const MirrorCheck& check) {
  const std::string damage = known_damage(check);
  if (damage.empty() && check.doubted_at <= check.verified_at) return {};
  if (damage.empty())
    return "it was not fully compared with its source since the metadata of one of them was repaired or recovered";
  const std::string warning = damage +
                              ", and the comparison stopped there. Check its files, and restore damaged ones from the "
                              "former source or a backup";
  return !info.mirror->source.empty() ? warning + ". Then end this warning with " + site.command("accept") : warning;
}

// A source can undo its demotion. So a final state counts only when the source confirms it during this call. Each
// confirmation changes the state's `current_at`. The first one may have been under way before, so this needs two.
Task<Result<void>> wait_for_final_state(Site& site, Duration patience, std::function<void()> waiting) {
  const TimePoint began = site.world().clock().now();
  MirrorState seen;
  for (int confirmations = 0;;) {
    const Result<SiteInfo> info = co_await site.info();
    Result<void> done = info ? check_can_be_promoted(site, *info, false) : info.error();
    if (!done) co_return done;
    const MirrorRecord mirror = info->mirror.value_or(MirrorRecord());
    const MirrorState* state = info->phase() == MirrorPhase::kFinal ? info->base() : nullptr;
    const bool is_confirmed = state != nullptr && state->epoch == seen.epoch && state->current_at != seen.current_at;
    if (is_confirmed && ++confirmations == 2) co_return done;
    if (state != nullptr) seen = *state;
    if (mirror.report.max_lag_ms == 0)
      co_return Error(ErrorCode::kInvalid, "no 'cairn mirror pull' can bring it a final state: add --force");
    const Duration waited = site.world().clock().now() - began;
    if (state == nullptr || waited >= kSourceAnswersWithin) {
      if (waited >= patience) co_return unconfirmed_final_state(mirror);
      waiting();
    }
    done = co_await site.sleep_for(kLookAgain);
    if (!done) co_return site.check_not_stopped();
  }
}

// A round would write outside the tree through such a file.
Task<Result<std::vector<std::string>>> inspect_for_demotion(Site& site) {
  struct Linked {
    uint32_t unseen_names = 0;
    std::string path;
  };
  std::map<InodeId, Linked> linked;
  std::vector<std::string> with_snapshots;
  SnapshotWalk walk(site.fs(), site.directory());
  for (;;) {
    const Result<std::optional<SnapshotWalk::Visit>> next = co_await walk.next();
    if (const Result<void> running = site.check_not_stopped(); !running || !next)
      co_return running ? next.error() : running.error();
    if (!*next) break;
    const Attributes& inode = (*next)->attributes;
    if (inode.has_snapshots && (*next)->depth > 0) with_snapshots.push_back(walk.path());
    if (inode.type == FileType::kDirectory || inode.nlink < 2) continue;
    const auto [file, is_new] = linked.try_emplace(inode.inode);
    if (is_new) file->second = {.unseen_names = inode.nlink, .path = walk.path()};
    if (--file->second.unseen_names == 0) linked.erase(file);
  }
  if (linked.empty()) co_return with_snapshots;
  std::string paths;
  size_t named = 0;
  for (auto file = linked.begin(); file != linked.end() && named++ < kNamedPathsMax; ++file)
    paths += (paths.empty() ? "" : ", ") + file->second.path;
  co_return Error(
      ErrorCode::kInvalid,
      fmt::format("a mirror would also change hard links outside the directory. Remove those links, or replace "
                  "these files by copies ({} in all): {}",
                  linked.size(), paths));
}

Result<std::string> choose_successor(const SiteInfo& info, const std::string& to) {
  if (to.empty() && info.pins.size() <= 1) return info.pins.empty() ? "" : info.pins.front().mirror;
  if (info.pin_of(to) != nullptr) return to;
  std::string names;
  for (const MirrorPin& pin : info.pins)
    names += (names.empty() ? "" : ", ") + pin.mirror + (pin.report.host.empty() ? "" : " on " + pin.report.host);
  if (names.empty()) return Error(ErrorCode::kNotFound, "it has no mirror: leave out --to");
  return Error(ErrorCode::kInvalid, "choose the mirror that becomes the source with --to: " + names);
}

}  // namespace

Task<Result<SiteInfo>> take(Site& site, bool create, Duration patience) {
  const TimePoint deadline = site.world().clock().now() + patience;
  for (;;) {
    const Result<void> taken = co_await site.apply({.change = MirrorChange::kTake, .create = create});
    if (taken) break;
    if (taken.failed_with(ErrorCode::kNotEmpty)) {
      Error explained = co_await explain_writable(site, taken.error());
      co_return explained;
    }
    if (!taken.failed_with(ErrorCode::kBusy) || site.world().clock().now() >= deadline) co_return taken.error();
    const Result<void> slept = co_await site.sleep_for(1s);
    if (!slept) co_return slept.error();
  }
  Result<SiteInfo> info = co_await site.info();
  co_return info;
}

Task<Result<std::string>> revert_taken(Site& site, uint64_t epoch) {
  Result<SiteInfo> info = co_await site.info();
  if (!info) co_return info.error();
  const bool was_whole = info->base() != nullptr && !info->mirror->round;
  const bool keeps_base = info->base() != nullptr && abandons_base(*info->mirror, epoch);
  const std::string kept_base = keeps_base ? info->base()->name : "";
  MirrorOp op{
      .change = MirrorChange::kRevert, .name = timed_name("before-revert", info->now), .round = {.revert_to = epoch}};
  Result<void> done = co_await site.apply(std::move(op));
  if (done) info = co_await site.info();
  if (!done || !info) co_return done ? info.error() : done.error();
  const MirrorRound round = info->mirror.value_or(MirrorRecord()).round.value_or(MirrorRound());
  const MirrorState* from = info->with_epoch(round.revert_from);
  const MirrorState* to = info->with_epoch(epoch);
  if (from == nullptr || round.session != site.fs().session() || (epoch != 0 && to == nullptr))
    co_return Error(ErrorCode::kConflict, "the revert was interrupted: run it again");
  if (to == nullptr) {
    done = co_await remove_everything(site);
  } else {
    Receiver receiver(site, *info, {});
    TreeSender sender(site, receiver, *from, *to, {});
    sender.clone_with([&receiver](InodeId source) { return receiver.clone(source); });
    done = co_await sender.run();
    co_await receiver.stop();
  }
  if (!done) co_return done.error();
  co_return was_whole ? from->name : kept_base;
}

Task<Result<std::string>> revert(Site& site, std::string snapshot) {
  Result<SiteInfo> info = co_await site.info();
  if (!info) co_return info.error();
  if (!info->mirror)
    co_return Error(ErrorCode::kInvalid,
                    "it is not a mirror. For a writable directory, see 'cairn snapshot restore --help'");
  const Result<MirrorState> state = snapshot.empty() ? MirrorState() : info->with_name(snapshot);
  if (state) info = co_await take_by_force(site);
  if (!state || !info) co_return state ? info.error() : state.error();
  Result<std::string> kept = co_await revert_taken(site, state->epoch);
  co_return kept;
}

Task<Result<Promotion>> promote(Site& site, bool force, Duration patience, std::function<void()> waiting) {
  Result<void> done;
  if (!force) done = co_await wait_for_final_state(site, patience, std::move(waiting));
  if (!done) co_return done.error();
  Result<SiteInfo> info = co_await site.info();
  done = info ? check_can_be_promoted(site, *info, force) : info.error();
  if (done) info = co_await take_by_force(site);
  if (done) done = info ? check_can_be_promoted(site, *info, force) : info.error();
  if (!done) co_return done.error();
  const MirrorRecord mirror = info->mirror.value_or(MirrorRecord());
  Promotion promotion{.handed_to = mirror.handed_to, .warning = damage_warning(site, *info, mirror.check)};
  if (const MirrorState* base = info->base()) {
    promotion.state = *base;
    promotion.age_ms = info->age_ms(*base);
  }
  if (!force && mirror.check.damaged.empty() && !mirror.check.difference.empty()) {
    co_return Error(ErrorCode::kConflict,
                    "it cannot be compared with its source: " + mirror.check.difference +
                        ". Unless that passes soon, first undo 'demote', with 'cairn mirror promote --force' at the "
                        "source. --force here may put an unreadable file into use");
  }
  if (!force && promotion.warning.empty() && mirror.check.verified_at == 0)
    promotion.warning =
        "it was never fully compared with its source, so a file that this site has lost may be unnoticed. Keep the "
        "other site's snapshots until its column VERIFIED shows a time";
  if (!force && !mirror.report.error.empty())
    promotion.warning +=
        (promotion.warning.empty() ? "" : ". Also, ") + ("its last pull has failed: " + mirror.report.error);
  if (mirror.round && force) {
    const Result<std::string> reverted = co_await revert_taken(site, mirror.base);
    if (!reverted) {
      co_return Error(reverted.code(), fmt::format("undoing the unfinished round: {}. 'cairn snapshot restore' can "
                                                   "instead clone the snapshot {} to a new directory",
                                                   reason_of(reverted.error()), promotion.state.name));
    }
  }
  done = co_await site.apply({.change = MirrorChange::kPromote, .force = force});
  if (!done) co_return done.error();
  promotion.notes = co_await promotion_notes(site, &*info);
  co_return promotion;
}

Task<Result<Demotion>> demote(Site& site, std::string to) {
  Result<SiteInfo> info = co_await site.info();
  const Result<std::string> successor = info ? choose_successor(*info, to) : info.error();
  if (!successor) co_return successor.error();
  const MirrorPin* pin = info->pin_of(*successor);
  const bool is_former_source = pin != nullptr && is_of_former_source(*pin);
  if (is_former_source && to.empty() && !info->mirror && pin->report.error.starts_with(kBothWritable)) {
    co_return Error(
        ErrorCode::kConflict,
        fmt::format("a switchover needs a failback first: {}. To make this directory read-only anyway, add --to {}",
                    pin->report.error, pin->mirror));
  }
  Result<Demotion> done = co_await demote_for(site, *successor);
  if (done) done->may_be_writable = is_former_source;
  co_return done;
}

// No mirror can get a final state before the inspection has passed. So a refusal can safely undo the demotion.
Task<Result<std::vector<std::string>>> begin_demotion(Site& site) {
  Result<void> done =
      co_await site.apply({.change = MirrorChange::kDemote, .report = {.max_lag_ms = kDefaultMaxLagMs}});
  if (!done) co_return done.error();
  Result<std::vector<std::string>> with_snapshots = co_await inspect_for_demotion(site);
  if (!with_snapshots) {
    done = co_await site.apply({.change = MirrorChange::kPromote, .force = true});
    const char* const state = done ? ". The directory is writable again" : ". The directory stays read-only";
    co_return Error(with_snapshots.code(), reason_of(with_snapshots.error()) + state);
  }
  co_return with_snapshots;
}

Task<Result<Demotion>> demote_for(Site& site, std::string successor) {
  Result<SiteInfo> info = co_await site.info();
  if (!info) co_return info.error();
  Result<std::vector<std::string>> with_snapshots = co_await begin_demotion(site);
  if (!with_snapshots) co_return with_snapshots.error();
  MirrorOp op{.change = MirrorChange::kHandOver, .peer = successor, .name = timed_name("final", info->now)};
  const Result<void> done = co_await site.apply(std::move(op));
  if (done) info = co_await site.info();
  if (!done || !info) co_return done ? info.error() : done.error();
  co_return Demotion{.state = info->base() != nullptr ? info->base()->name : "",
                     .mirror = successor,
                     .with_snapshots = std::move(*with_snapshots)};
}

}  // namespace cairn::mirror
