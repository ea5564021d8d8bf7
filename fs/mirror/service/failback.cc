#include "fs/mirror/service/failback.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "common/base/error_words.h"
#include "fs/mirror/resync/begin_resync.h"
#include "fs/mirror/service/settings.h"
#include "fs/mirror/service/standing.h"

namespace cairn::mirror {
namespace {

// Another mirror of either site; empty if they have none.
std::string third_site(const Standings& sites) {
  for (const Standing* site : {&sites.own, &sites.other}) {
    for (const Standing::Pin& pin : site->pins) {
      if (pin.mirror != sites.own.name && pin.mirror != sites.other.name) return pin.mirror;
    }
  }
  return {};
}

// The other site is a mirror, but neither of this site nor of one of its mirrors.
bool other_follows_third_site(const Standings& sites) {
  const std::string& source = sites.other.source;
  return !source.empty() && source != sites.own.name &&
         std::ranges::count(sites.own.pins, source, &Standing::Pin::mirror) == 0;
}

Result<void> check_other_is_source(const Standings& sites, bool force) {
  const std::string other = place_of(sites.other);
  if (sites.own.name == sites.other.name)
    return Error(ErrorCode::kInvalid, "--from leads to this directory itself, and must lead to the other site");
  if (sites.other.is_writable) return {};
  if (sites.own.has_received && sites.are_related() && other_follows_third_site(sites)) {
    if (force) return {};
    return Error(ErrorCode::kPermission,
                 fmt::format("{} is a mirror of {}, which may be in use. Check that before you start programs here. "
                             "Only if its data is to replace the data here, add --force",
                             other, sites.other.source));
  }
  if (sites.successor() == Standings::Successor::kOther && sites.other.source != sites.own.name) {
    return Error(ErrorCode::kInvalid, fmt::format("{} has taken over, but was demoted before this failback. Unless a "
                                                  "third site has taken over from it, run {}, and repeat the failback",
                                                  other, command_at(sites.other, "promote --force")));
  }
  if (!sites.own.is_writable) {
    return Error(ErrorCode::kInvalid, other +
                                          " is read-only, too. In a switchover, continue with 'cairn mirror promote'. "
                                          "Otherwise run 'cairn mirror promote --force' on the directory that the "
                                          "programs have used last, and then the failback at the other site");
  }
  if (!sites.are_related())
    return Error(ErrorCode::kInvalid, other + " is a mirror of another directory: check --from");
  if (const std::string third = third_site(sites); !third.empty()) {
    return Error(ErrorCode::kInvalid,
                 fmt::format("{} is a mirror, but another site, such as {}, may have taken over. Check that before you "
                             "start programs here, and use a --from that reaches the promoted site",
                             other, third));
  }
  return Error(ErrorCode::kInvalid,
               fmt::format("{} is a mirror, so this is the only writable site, and needs no failback. To change roles "
                           "without loss, run {}, and then {}. Only if this site has lost data that the mirror has, "
                           "run {} instead, and repeat the failback",
                           other, command_at(sites.own, "demote"), command_at(sites.other, "promote"),
                           command_at(sites.other, "promote --force")));
}

// A demoted directory needs no proof: its administrator, or an interrupted failback, has already given up its role.
Result<void> check_is_former_source(const SiteInfo& info, const Standings& sites) {
  const std::string other = place_of(sites.other);
  std::string problem;
  if (!sites.are_related()) {
    problem = fmt::format("nothing shows that {} was ever its mirror or its source: check --from", other);
  } else if (sites.successor() == Standings::Successor::kOwn) {
    problem = fmt::format("this site has taken over from {}, so the failback belongs there: run {}", other,
                          command_at(sites.other, "failback"));
    if (info.phase() == MirrorPhase::kDemoted)
      problem += ". Before that, to undo 'demote', run " + command_at(sites.own, "promote --force");
  } else if (info.mirror && !info.mirror->demoted) {
    problem =
        fmt::format("it is a mirror with a state that {} lacks, so it may have the only copy of newer data", other);
  } else if ((!info.mirror || sites.last_promoted() == Standings::Successor::kOwn) &&
             sites.successor() == Standings::Successor::kUnknown) {
    problem = fmt::format("nothing shows whether this site or {} was the last to take over", other);
  }
  if (problem.empty()) return {};
  return Error(ErrorCode::kPermission,
               problem + ". Only if the other site's data is to replace the data here, add --force");
}

bool needs_demotion(const SiteInfo& info) {
  return info.phase() == MirrorPhase::kWritable || info.phase() == MirrorPhase::kDemoting;
}

bool can_follow(const SiteInfo& info, const StateId& common) {
  if (needs_demotion(info)) return false;
  return info.phase() == MirrorPhase::kResyncing || info.base() == nullptr || info.base()->id == common;
}

Task<Result<std::vector<DirectorySettings>>> preview_settings(Site& site, const MirrorState* common,
                                                              const PullOptions* pull) {
  Result<std::vector<DirectorySettings>> lost = Error(ErrorCode::kNotFound, "the sites have no common state");
  for (const auto& connect : pull->sources) {
    if (lost || common == nullptr) break;
    const Result<std::unique_ptr<SourceLink>> link = connect();
    if (!link) {
      lost = link.error();
      continue;
    }
    lost = co_await settings_to_lose(site, **link, *common);
    (void)co_await (*link)->close();
  }
  co_return lost;
}

Task<Result<FailbackPlan>> plan_failback(Site& site, const SiteInfo* info, const PullOptions* pull,
                                         const FailbackOptions* options) {
  const Result<Standings> sites = co_await ask_other_site(site, info, pull);
  Result<void> allowed = sites ? check_other_is_source(*sites, options->force) : sites.error();
  if (!allowed) co_return allowed.error();
  FailbackPlan plan{.source = place_of(sites->other),
                    .source_name = sites->other.name,
                    .only_pulls = can_follow(*info, sites->other.common)};
  if (options->dry_run && pull->with_settings)
    plan.lost_settings = co_await preview_settings(site, info->with_id(sites->other.common), pull);
  const bool compares_with_stranger = info->phase() == MirrorPhase::kResyncing && !sites->are_related();
  if (plan.only_pulls && (options->force || !compares_with_stranger)) co_return plan;
  if (!options->force) allowed = check_is_former_source(*info, *sites);
  if (!allowed) co_return allowed.error();
  if (const MirrorState* common = info->with_id(sites->other.common)) {
    plan.common = *common;
    Result<OwnChanges> changes = co_await changes_since(site, info, *common);
    if (changes) plan.changes = std::move(*changes);
  } else if (sites->other.is_empty) {
    allowed = Error(ErrorCode::kConflict,
                    plan.source +
                        " is empty, and has no state in common with this directory: check --from, and the data there. "
                        "Only if it is to replace the data here, first create a file in it");
  } else if (!options->resync) {
    allowed = Error(ErrorCode::kNotFound,
                    fmt::format("it has no state in common with {}. Add --resync: that keeps the content here as a "
                                "snapshot, reads both trees, and fetches what differs",
                                plan.source));
  }
  if (allowed) allowed = site.check_not_stopped();
  if (!allowed) co_return allowed.error();
  co_return plan;
}

// Only a revert that begins at a whole state keeps it for good. If that one was interrupted, its snapshot follows the
// base.
Task<Result<std::string>> go_back_to(Site& site, const SiteInfo* info, MirrorState common) {
  const MirrorRecord mirror = info->mirror.value_or(MirrorRecord());
  const bool resumes = mirror.round && mirror.round->revert_to == common.epoch;
  Result<std::string> kept = std::string();
  if (mirror.round && !resumes) kept = co_await revert(site, info->base()->name);
  if (kept) kept = co_await revert(site, common.name);
  const auto next = std::ranges::upper_bound(info->states, mirror.base, {}, &MirrorState::epoch);
  if (kept && resumes && next != info->states.end()) kept = next->name;
  co_return kept;
}

Task<Result<std::string>> set_changes_aside(Site& site, const PullOptions* pull, const FailbackOptions* options) {
  const Result<SiteInfo> info = co_await site.info();
  if (!info) co_return info.error();
  const Result<FailbackPlan> plan = co_await plan_failback(site, &*info, pull, options);
  if (!plan) co_return Error(plan.code(), reason_of(plan.error()) + ". Nothing was changed");
  if (options->planned) options->planned(*plan);
  if (options->dry_run || plan->only_pulls) co_return std::string();
  if (needs_demotion(*info)) {
    // Without a successor: a mirror that got these changes as a final state could become a second source.
    const Result<Demotion> demoted = co_await demote_for(site, "");
    if (!demoted) co_return demoted.error();
    if (options->demoted) options->demoted(*demoted);
    // The other site learns of the new role now, because the revert may take long. The pull would report a failure.
    const Result<SiteInfo> now = co_await site.info();
    if (now) (void)co_await ask_other_site(site, &*now, pull);
  }
  Result<std::string> kept = std::string();
  if (plan->common) {
    kept = co_await go_back_to(site, &*info, *plan->common);
  } else {
    kept = co_await begin_resync(site, false, plan->source_name);
  }
  if (kept) co_return kept;
  MirrorOp warning{.change = MirrorChange::kReport,
                   .report = {.max_lag_ms = pull->max_lag_ms,
                              .error = shortened("its failback has stopped: " + reason_of(kept.error()))}};
  (void)co_await site.apply(std::move(warning));
  co_return Error(kept.code(),
                  reason_of(kept.error()) + ". The directory is read-only: repeat the failback to continue");
}

}  // namespace

Task<Result<std::string>> fail_back(World& world, SiteOptions site, PullOptions pull, FailbackOptions options,
                                    TaskGroup& stopper) {
  const Result<std::unique_ptr<Site>> opened = co_await Site::open(world, site, Site::Role::kReceiver, stopper);
  if (!opened) co_return opened.error();
  site = (*opened)->options();
  Result<std::string> kept = co_await set_changes_aside(**opened, &pull, &options);
  co_await (*opened)->close();
  if (!kept || options.dry_run) co_return kept;
  pull.once = true;
  pull.taking = Taking::kByForce;  // a service may have been faster; it continues afterwards
  Puller puller(world, std::move(site), std::move(pull), stopper);
  const Result<void> pulled = co_await puller.run();
  if (puller.was_promoted()) co_return Error(ErrorCode::kConflict, "another command has promoted it meanwhile");
  if (pulled) co_return kept;
  co_return Error(pulled.code(),
                  fmt::format("it is a mirror now{}, but is not up to date: {}. Repeat the failback",
                              kept->empty() ? "" : ", with its previous content in the snapshot " + *kept,
                              reason_of(pulled.error())));
}

}  // namespace cairn::mirror
