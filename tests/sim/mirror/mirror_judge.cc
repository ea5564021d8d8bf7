#include "tests/sim/mirror/mirror_judge.h"

#include <algorithm>
#include <fmt/core.h>

#include "tests/sim/mirror/site_masters.h"
#include "tests/sim/tree_model.h"

namespace cairn::mirror {
namespace {
constexpr int kSnapshotAttempts = 30;
}  // namespace

void MirrorJudge::compare(const std::string& what, const TreePicture& found, const TreePicture& expected) {
  if (found != expected) record_.fail(what + ": " + first_difference(found, expected));
  record_.count("compared " + what);
}

const TreePicture& MirrorJudge::original(BusySite& site, const StateId& id) {
  TreePicture& picture = originals_[{id.cluster, id.epoch, id.created}];
  if (!picture.empty()) return picture;
  const SiteInfo info = site.read_info();
  if (const MirrorState* state = info.with_id(id)) {
    picture = site.read_tree(state->top);
  } else {
    record_.fail(fmt::format("{} has lost the state with the epoch {}", site.name(), id.epoch));
  }
  return picture;
}

// Files that a recovery has lost may be unreadable, but only while the mirror warns.
void MirrorJudge::check_round(BusySite& mirror, BusySite& source, const std::string& snapshot,
                              const std::vector<KeepRule>& keep) {
  record_.tell(mirror.name() + " has received " + snapshot);
  const SiteInfo info = mirror.read_info();
  // A failback may have taken the mirror from the `pull` that waits for this check, and received a newer state.
  const bool is_overtaken = info.base() != nullptr && info.base()->name > snapshot;
  if (is_overtaken && keep.front().for_ms <= 1000 && !info.with_name(snapshot)) {
    record_.count("a round expired before its check");
    return;
  }
  const MirrorState state = record_.must("the received snapshot", info.with_name(snapshot));
  const MirrorCheck check = info.mirror.value_or(MirrorRecord()).check;
  TreePicture found = mirror.read_tree(state.top);
  TreePicture expected = original(source, state.id);
  const std::vector<std::string> lost = lost_files(found);
  if (check.doubted_at > check.verified_at || !check.difference.empty()) {
    for (const std::string& path : lost)
      found[path] = expected[path];
  }
  compare("a round", found, expected);
  if (!check.damaged.empty() && !mirror.was_recovered())
    record_.fail("the verification has found " + check.damaged + ": " + check.difference);
  if (!info.keep || info.keep->rules != keep) record_.fail(mirror.name() + " has not stored its --keep");
  if (lost.empty()) received(mirror).push_back(state.id);
}

void MirrorJudge::check_history(BusySite& site) {
  const SiteInfo info = site.read_info();
  for (const StateId& id : received(site)) {
    if (info.with_id(id) == nullptr)
      record_.fail(fmt::format("{} has deleted the state with the epoch {} despite --keep", site.name(), id.epoch));
  }
}

MirrorState MirrorJudge::take_snapshot(BusySite& site) {
  const std::string name = fmt::format("own-{}", set_aside_.size());
  for (int attempt = 1;; ++attempt) {
    (void)site.observe(change_trees(site.observer(), site.top(), SnapshotOp{.name = name}));
    const Result<MirrorState> state = site.read_info().with_name(name);
    if (state || !record_.ok() || attempt == kSnapshotAttempts) return record_.must("the judge's snapshot", state);
    site.cluster().simulator().run_for(2s);
  }
}

// A picture of the live tree could contain data that is not yet durable.
void MirrorJudge::expect_set_aside(BusySite& site) {
  const SiteInfo info = site.read_info();
  if (!record_.ok() || (info.mirror && info.base() == nullptr)) return;
  const MirrorState state = info.mirror ? *info.base() : take_snapshot(site);
  set_aside_.push_back({.site = &site, .first_epoch = state.epoch, .content = site.read_tree(state.top)});
}

void MirrorJudge::check_set_aside() {
  for (const SetAside& one : set_aside_) {
    const auto keeps_it = [&one](const MirrorState& state) {
      const bool lasts = state.arrived_at == 0 && !state.name.starts_with("own");
      return lasts && state.epoch >= one.first_epoch && one.site->read_tree(state.top) == one.content;
    };
    if (std::ranges::none_of(one.site->read_info().states, keeps_it))
      record_.fail(fmt::format("{} has not set aside its content of epoch {}", one.site->name(), one.first_epoch));
    record_.count("compared content that was set aside");
  }
}

// A run is too short for the warning about a pin that no mirror uses.
std::string MirrorJudge::warning_at(BusySite& site, size_t mirrors) {
  if (!record_.ok()) return {};
  size_t pins = 0;
  for (const MirrorStatus& status : record_.must("the status of " + site.name(), statuses_of_mirrors(site))) {
    if (!status.trouble.empty()) return site.name() + " warns: " + status.trouble;
    pins += status.receives ? 0 : 1;
  }
  return pins == mirrors ? "" : fmt::format("{} keeps states for {} mirrors, but has {}", site.name(), pins, mirrors);
}

TreePicture MirrorJudge::settings_at(BusySite& site) {
  TreePicture settings;
  if (!record_.ok()) return settings;
  const TreeInfoReply reply =
      record_.must("the settings at " + site.name(),
                   site.observe(ask_about_trees(site.observer(), site.top(), TreeInfoRequest{.subtrees = true})));
  for (const Subtree& tree : reply.subtrees) {
    const Amount quota = tree.limits.value_or(Limits()).hard;
    if (quota != Amount()) settings[tree.path] += fmt::format("bytes={} files={} ", quota.bytes, quota.files);
    if (tree.settings.trash_ms) settings[tree.path] += fmt::format("trash={}", *tree.settings.trash_ms);
  }
  return settings;
}

std::string MirrorJudge::difference_of_settings(BusySite& mirror, BusySite& source) {
  const TreePicture expected = settings_at(source);
  if (expected.empty()) return {};  // such a source removes none
  record_.count("compared settings");
  return first_difference(settings_at(mirror), expected);
}

}  // namespace cairn::mirror
