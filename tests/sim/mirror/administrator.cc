#include "tests/sim/mirror/administrator.h"

#include <algorithm>
#include <utility>

#include "fs/mirror/resync/begin_resync.h"
#include "fs/mirror/service/forget.h"

namespace cairn::mirror {
namespace {

constexpr int kCommandAttempts = 30;
constexpr int kRefusalsMax = 2;  // the common state of the first one may expire

template <class Function, class... Arguments>
SimSite::Outcome begin_as_receiver(SimSite& site, Function function, Arguments... arguments) {
  return site.begin_command(Site::Role::kReceiver,
                            [=](Site& opened) { return outcome_of(function(opened, arguments...)); });
}

}  // namespace

void Administrator::repeat(PullingSite& site, const Job& job) {
  for (int attempt = 1;; ++attempt) {
    const SiteInfo info = site.read_info();
    if (!record_.ok() || (job.is_done && job.is_done(info))) return;
    record_.tell(job.name + " at " + site.name());
    const SimSite::Outcome outcome = job.begin(info);
    sites_.live_until("the end of " + job.name, [&] { return outcome->has_value() || !site.command_node().running(); });
    const Result<void> done = outcome->value_or(Error(ErrorCode::kCancelled, "it was killed"));
    if (done) return;
    record_.tell(job.name + ": " + done.error().message());
    const bool has_remedy = job.remedy && job.remedy(done.error());
    if (attempt == kCommandAttempts || (record_.options().faults == 0 && !has_remedy)) record_.must(job.name, done);
    if (!has_remedy) site.cluster().simulator().run_for(1s);
  }
}

bool Administrator::remove_outside_links(PullingSite& site, const Error& refusal) {
  if (!refusal.message().contains("hard links outside")) return false;
  sites_.stop_writer(site);
  (void)site.observe(remove_files(site.observer(), site.outside()));
  return true;
}

// The first attempt meets the writer.
void Administrator::demote(PullingSite& site) {
  const std::string successor = site.from->read_info().name;
  const auto begin = [&](const SiteInfo& info) {
    return begin_as_receiver(site, mirror::demote,
                             info.pins.size() > 1 || info.pin_of(successor) != nullptr ? successor : "");
  };
  repeat(site, {.name = "demote",
                .begin = begin,
                .is_done = [](const SiteInfo& info) { return info.base() != nullptr; },
                .remedy = [&](const Error& error) { return remove_outside_links(site, error); }});
  sites_.stop_writer(site);
}

void Administrator::promote(PullingSite& site, bool force) {
  const auto begin = [&](const SiteInfo& /*info*/) {
    return begin_as_receiver(site, mirror::promote, force, std::chrono::minutes(2), [] {});
  };
  sites_.allow_errors(true);
  repeat(site, {.name = "promote", .begin = begin, .is_done = [](const SiteInfo& info) { return !info.mirror; }});
  if (!site.stands_by) RunningSites::stop_service(site);
}

void Administrator::revert(PullingSite& site, const StateId& id, const IsDone& is_pointless) {
  const auto begin = [&](const SiteInfo& info) {
    const MirrorState* state = info.with_id(id);
    if (id && state == nullptr) record_.fail("the state for a revert is lost");
    return begin_as_receiver(site, mirror::revert, state != nullptr ? state->name : "");
  };
  const auto has_expired = [&](const Error& /*error*/) { return is_pointless && is_pointless(site.read_info()); };
  repeat(site, {.name = "revert", .begin = begin, .is_done = is_pointless, .remedy = has_expired});
}

void Administrator::resync(PullingSite& site, bool adopt) {
  if (site.service) sites_.allow_errors(true);
  const std::string source = site.from->read_info().name;
  repeat(site, {.name = "resync",
                .begin = [&](const SiteInfo& /*info*/) { return begin_as_receiver(site, begin_resync, adopt, source); },
                .remedy = [&](const Error& error) { return remove_outside_links(site, error); }});
}

void Administrator::forget(PullingSite& mirror, bool force) {
  const std::string name = mirror.read_info().name;
  const auto command = [name, force](Site& site) { return outcome_of(mirror::forget(site, name, force)); };
  PullingSite& source = *mirror.from;
  repeat(source, {.name = "forget",
                  .begin = [&](const SiteInfo& /*info*/) { return source.begin_command(Site::Role::kReader, command); },
                  .is_done = [&](const SiteInfo& info) { return info.pin_of(name) == nullptr; }});
}

void Administrator::fail_back(PullingSite& site, bool is_ordinary) {
  sites_.stop_writer(site);
  judge_.expect_set_aside(site);
  FailbackOptions options;
  const auto begin = [&](const SiteInfo& /*info*/) {
    return site.begin_failback(*site.from, sites_.pull_options(site, site.command_node()), options);
  };
  const auto add_if_advised = [&](const Error& error, const std::string& option, bool& is_given) {
    if (!error.message().contains(option) || std::exchange(is_given, true)) return false;
    if (is_ordinary) record_.fail("an ordinary failback: " + error.message());
    record_.count("advice: failback " + option);
    return true;
  };
  const auto remedy = [&](const Error& error) {
    if (PullingSite& source = *site.from; error.message().contains("first create a file in it"))
      return source.observe(source.observer().make_node(source.top(), "any", FileType::kRegular, 0644, 0, {}))
          .has_value();
    return remove_outside_links(site, error) || add_if_advised(error, "--force", options.force) ||
           add_if_advised(error, "--resync", options.resync);
  };
  repeat(site, {.name = "failback", .begin = begin, .remedy = remedy});
}

std::string Administrator::try_to_pull(PullingSite& site) {
  if (!site.service || site.stands_by || site.service_has_ended()) sites_.start_service(site);
  if (sites_.wait_for_round(site)) return {};
  const Result<void> end = site.service->value_or(Result<void>());
  RunningSites::stop_service(site);
  const std::string refusal = end ? "without an error" : end.error().message();
  record_.tell("pull at " + site.name() + " has ended: " + refusal);
  if (!end.failed_with(ErrorCode::kConflict)) record_.fail("pull has ended: " + refusal);
  return refusal;
}

void Administrator::make_follow(PullingSite& site) {
  // With a short --keep, an old state lasts only because the judge has read it. Found by seed 79000049.
  const bool may_expire = !sites_.keeps_history();
  for (int refusals = 1; record_.ok(); ++refusals) {
    const std::string refusal = try_to_pull(site);
    if (refusal.empty()) return;
    if (refusals > kRefusalsMax) return record_.fail("the advice does not help: " + refusal);
    judge_.expect_set_aside(site);
    const SiteInfo info = site.read_info();
    const auto named = std::ranges::find_if(info.states, [&refusal](const MirrorState& state) {
      return refusal.contains("'cairn mirror revert /top " + state.name + "'");
    });
    if (named != info.states.end()) {
      record_.count("advice: revert");
      const auto has_expired = [&](const SiteInfo& now) { return may_expire && now.with_id(named->id) == nullptr; };
      revert(site, named->id, has_expired);
      if (site.was_recovered() || has_expired(site.read_info())) continue;
      judge_.compare("a revert", site.read_tree(), judge_.original(site, named->id));
    } else if (refusal.contains("'cairn mirror resync /top'")) {
      record_.count("advice: resync");
      resync(site);
    } else if (!may_expire || !refusal.contains("'cairn mirror revert /top ")) {
      record_.fail("a refusal has no advice that can be followed: " + refusal);
    }
  }
}

}  // namespace cairn::mirror
