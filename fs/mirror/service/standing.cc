#include "fs/mirror/service/standing.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "common/base/error_words.h"
#include "common/namespace/mirror_fields.h"
#include "fs/mirror/listing.h"
#include "fs/mirror/service/own_changes.h"
#include "fs/mirror/stream/stream_reader.h"
#include "fs/mirror/stream/stream_writer.h"

namespace cairn::mirror {
namespace {

const Standing::Pin* pin_for(const Standing& site, const Standing& peer) {
  const auto found = std::ranges::find(site.pins, peer.name, &Standing::Pin::mirror);
  return found == site.pins.end() ? nullptr : &*found;
}

// An old dump can bring back a promotion after which the roles have changed again. The peer has then released that
// state.
bool has_taken_over(const Standing& site, const Standing& peer) {
  const Standing::Pin* pin = pin_for(site, peer);
  if (pin == nullptr || !pin->is_of_former_source) return false;
  if (!pin->was_recovered) return true;
  const Standing::Pin* kept = pin_for(peer, site);
  return kept != nullptr && std::ranges::find_first_of(pin->states, kept->states) != pin->states.end();
}

// With a third site, a source can itself be promoted while its mirror is away. No pin shows which promotion was later.
bool may_be_promoted_too(const Standing& source, const Standing& mirror) {
  const Standing::Pin* pin = pin_for(source, mirror);
  return source.is_writable && source.has_received && (pin == nullptr || !pin->has_later_state);
}

// 0: all its snapshots are its own.
uint64_t last_received_epoch(const Site& site, const SiteInfo& info) {
  const auto found = std::find_if(info.states.rbegin(), info.states.rend(), [&site](const MirrorState& state) {
    return state.id.cluster != site.fs().cluster() || state.id.epoch != state.epoch;
  });
  return found == info.states.rend() ? 0 : found->epoch;
}

// If the received states were deleted, a younger pin may be the only trace of a promotion.
bool has_later_state(const SiteInfo& info, const MirrorPin& pin, uint64_t received) {
  const MirrorState* newest = pin.epochs.empty() ? nullptr : info.with_epoch(pin.epochs.back());
  if (newest == nullptr) return false;
  if (received != 0) return newest->epoch > received;
  return std::ranges::none_of(info.pins, [newest](const MirrorPin& one) { return one.since > newest->current_at; });
}

Standing standing_of(const Site& site, const SiteInfo& info) {
  const uint64_t received = last_received_epoch(site, info);
  Standing standing{.name = info.name,
                    .place = shortened(site.as_argument()),
                    .host = site.options().client.host.substr(0, kMaxNameBytes),
                    .is_writable = !info.mirror,
                    .source = info.mirror ? info.mirror->source : "",
                    .has_received = received != 0 || info.keep.has_value()};
  for (const MirrorPin& pin : info.pins) {
    standing.pins.push_back({.mirror = pin.mirror,
                             .is_of_former_source = is_of_former_source(pin),
                             .was_recovered = pin.repaired_at != 0,
                             .has_later_state = has_later_state(info, pin, received)});
    for (const uint64_t epoch : pin.epochs) {
      if (const MirrorState* state = info.with_epoch(epoch)) standing.pins.back().states.push_back(state->id);
    }
  }
  for (size_t i = info.states.size() - std::min(info.states.size(), kOfferedStatesMax); i < info.states.size(); ++i)
    standing.states.push_back(info.states[i].id);
  return standing;
}

// A schedule may have taken more snapshots since the pinned ones than `states` can hold.
StateId newest_common_state(const SiteInfo& info, const Standings& sites) {
  const Standing::Pin* pin = pin_for(sites.other, sites.own);
  std::vector<StateId> offered = pin != nullptr ? pin->states : std::vector<StateId>();
  offered.insert(offered.end(), sites.other.states.begin(), sites.other.states.end());
  const auto found = std::find_if(offered.rbegin(), offered.rend(),
                                  [&info](const StateId& id) { return info.with_id(id) != nullptr; });
  return found == offered.rend() ? StateId() : *found;
}

Task<Standing::Changed> look_for_changes(Site& site, const MirrorState* common) {
  if (common == nullptr) co_return Standing::Changed::kUnknown;
  const Result<bool> changed = co_await has_changed_since(site, *common);
  if (!changed) co_return Standing::Changed::kUnknown;
  co_return *changed ? Standing::Changed::kYes : Standing::Changed::kNo;
}

std::string which_have_changed(const Standings& sites) {
  using enum Standing::Changed;
  const Standing::Changed own = sites.own.changed;
  const Standing::Changed other = sites.other.changed;
  if (own == kUnknown || other == kUnknown) return "both may have changed";
  if (own == other) return own == kYes ? "both have changed" : "neither has changed yet";
  return "only " + place_of(own == kYes ? sites.own : sites.other) + " has changed";
}

// Creates no pin, so `forget` ends the warning. `has_yielded`: the other site asks as a mirror. Like a pull,
// that ends the proof of this site's promotion, because the other one may be promoted next.
Task<Result<void>> store_warning(Site& site, Standings sites, bool has_yielded) {
  const Result<SiteInfo> info = co_await site.info();
  if (!info) co_return info.error();
  const MirrorPin* pin = info->pin_of(sites.other.name);
  const std::string warning = info->mirror ? "" : both_writable_warning(sites).substr(0, kMirrorTextBytesMax);
  if (pin == nullptr) co_return Result<void>();
  MirrorOp op{.change = MirrorChange::kPin, .peer = pin->mirror, .report = pin->report};
  if (!warning.empty() || op.report.error.starts_with(kBothWritable)) op.report.error = warning;
  if (is_of_former_source(*pin) && has_yielded) op.report.host = sites.other.host;
  if (op.report.error == pin->report.error && op.report.host == pin->report.host) co_return Result<void>();
  Result<void> done = co_await site.apply(std::move(op));
  co_return done;
}

Task<Result<void>> send_standing(Site& site, RecordSink& sink, Standing other) {
  const Result<SiteInfo> info = co_await site.info();
  if (!info) co_return info.error();
  Standings sites{.own = standing_of(site, *info), .other = std::move(other)};
  const Result<Attributes> top = co_await attributes_of(site.fs(), site.directory());
  if (!top) co_return top.error();
  sites.own.is_empty = top->size == 0;
  sites.own.states.clear();
  sites.own.common = newest_common_state(*info, sites);
  if (sites.other.warns) sites.own.changed = co_await look_for_changes(site, info->with_id(sites.own.common));
  Result<void> done;
  if (sites.other.warns || !sites.are_both_writable())
    done = co_await store_warning(site, sites, sites.own.is_writable && !sites.other.is_writable);
  if (done) done = co_await sink.put(std::move(sites.own));
  co_return done;
}

Task<Result<Standing>> exchange_over(World& world, SourceLink& link, Standing own) {
  StreamWriter writer(world, link);
  (void)co_await writer.put(std::move(own));  // a command that has ended may have left its reason
  co_await writer.stop();
  StreamReader reader(link);
  const Result<bool> opened = co_await reader.open();
  Result<Record> record = Error(ErrorCode::kUnavailable, "it cannot be reached");
  if (!opened) record = opened.error();
  if (opened && *opened) record = co_await reader.next();
  const std::string trouble = co_await link.close();
  if (!record) co_return Error(record.code(), reason_of(record.error()) + (trouble.empty() ? "" : ": " + trouble));
  if (auto* other = std::get_if<Standing>(&*record)) co_return std::move(*other);
  const auto* refusal = std::get_if<Refusal>(&*record);
  co_return Error(ErrorCode::kIo,
                  refusal != nullptr ? refusal->message : "the answer is not from 'cairn mirror serve'");
}

Task<Result<Standings>> exchange_standings(Site& site, Standing own, const PullOptions* options) {
  std::string reasons;
  for (const auto& connect : options->sources) {
    const Result<std::unique_ptr<SourceLink>> link = connect();
    Result<Standing> other = link ? Result<Standing>(Standing()) : link.error();
    if (link) other = co_await exchange_over(site.world(), **link, own);
    if (const Result<void> running = site.check_not_stopped(); !running) co_return running.error();
    if (other) co_return Standings{.own = std::move(own), .other = std::move(*other)};
    reasons += (reasons.empty() ? "" : "; ") + reason_of(other.error());
  }
  co_return Error(ErrorCode::kUnavailable, "asking the other site: " + reasons);
}

}  // namespace

Standings::Successor Standings::last_promoted() const {
  const bool is_own = has_taken_over(own, other);
  if (is_own == has_taken_over(other, own)) return Successor::kUnknown;
  return is_own ? Successor::kOwn : Successor::kOther;
}

Standings::Successor Standings::successor() const {
  const Successor last = last_promoted();
  const bool doubtful = last == Successor::kOwn ? may_be_promoted_too(other, own) : may_be_promoted_too(own, other);
  return doubtful ? Successor::kUnknown : last;
}

bool Standings::are_related() const {
  return own.common || other.common || own.source == other.name || other.source == own.name ||
         pin_for(own, other) != nullptr || pin_for(other, own) != nullptr;
}

std::string place_of(const Standing& site) {
  return site.place + " on " + site.host;
}

std::string command_at(const Standing& site, const std::string& words) {
  return fmt::format("'cairn mirror {} {}' on {}", words, site.place, site.host);
}

std::string both_writable_warning(const Standings& sites) {
  if (!sites.are_both_writable() || !sites.are_related()) return {};
  const std::string problem =
      fmt::format("{}, and {} (as of their last contact)", kBothWritable, which_have_changed(sites));
  if (sites.successor() == Standings::Successor::kUnknown) {
    return fmt::format("{}. Choose the site whose changes you set aside, stop its programs, and run either {} or {}",
                       problem, command_at(sites.own, "failback --force"), command_at(sites.other, "failback --force"));
  }
  const bool is_own = sites.successor() == Standings::Successor::kOwn;
  const Standing& promoted = is_own ? sites.own : sites.other;
  const Standing& former = is_own ? sites.other : sites.own;
  if (promoted.changed == Standing::Changed::kNo && former.changed == Standing::Changed::kYes) {
    return fmt::format(
        "{}. {} was promoted, but nothing writes there. To undo the promotion, run {}. To keep it, stop the programs "
        "of its former source, and run {}",
        problem, place_of(promoted), command_at(promoted, "failback --force"), command_at(former, "failback"));
  }
  return fmt::format(
      "{}. {} has taken over. Unless that was a mistake, stop the programs of its former source, and run {}", problem,
      place_of(promoted), command_at(former, "failback"));
}

Task<Result<Standings>> ask_other_site(Site& site, const SiteInfo* info, const PullOptions* options) {
  Standing own = standing_of(site, *info);
  if (info->phase() == MirrorPhase::kDemoting) own.is_writable = true;  // the inspection may still undo the demotion
  return exchange_standings(site, std::move(own), options);
}

// Only the first answer names the state since which this site must look for changes.
Task<Result<Standings>> watch_other_site(Site& site, const SiteInfo* info, const PullOptions* options) {
  Result<Standings> sites = co_await ask_other_site(site, info, options);
  if (sites && sites->are_both_writable()) {
    Standing own = sites->own;
    own.warns = true;
    own.changed = co_await look_for_changes(site, info->with_id(sites->other.common));
    sites = co_await exchange_standings(site, std::move(own), options);
  }
  if (!sites) co_return sites;
  const Result<void> stored = co_await store_warning(site, *sites, false);
  if (!stored) co_return stored.error();
  co_return sites;
}

Task<Result<void>> answer_other_site(Site& site, Pipe& pipe, Standing other) {
  StreamWriter writer(site.world(), pipe);
  writer.keep_alive();
  Result<void> done = co_await send_standing(site, writer, std::move(other));
  if (!done) (void)co_await writer.put(Refusal{.message = reason_of(done.error())});
  co_await writer.stop();
  co_return done;
}

}  // namespace cairn::mirror
