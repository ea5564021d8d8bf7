#include "fs/mirror/service/pull.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "common/base/error_words.h"
#include "common/namespace/keep_rules.h"
#include "common/namespace/mirror_fields.h"
#include "common/runtime/backoff.h"
#include "fs/mirror/receive/receiver.h"
#include "fs/mirror/resync/resync_receiver.h"
#include "fs/mirror/resync/resync_sender.h"
#include "fs/mirror/service/divergence.h"
#include "fs/mirror/service/settings.h"
#include "fs/mirror/service/standing.h"
#include "fs/mirror/stream/stream_reader.h"
#include "fs/mirror/stream/stream_writer.h"
#include "fs/mirror/verify/check_receiver.h"

namespace cairn::mirror {
namespace {

constexpr Backoff kAttemptPauses(1s, 30s);
constexpr Duration kRoundTimeMin = 1s;  // whatever the source sends
constexpr Duration kOtherReceiverWait = std::chrono::seconds(30);
constexpr Duration kBetweenProgress = std::chrono::seconds(30);
constexpr int64_t kBetweenComparisonsNs = 600'000'000'000;  // a small tree would otherwise be read all the time
constexpr uint64_t kFasterInDoubt = 8;

uint64_t verification_rate(const MirrorCheck& check, int64_t now, uint64_t usual) {
  if (check.resend) return 0;
  if (check.doubted_at > check.verified_at) return (usual != 0 ? usual : kDefaultVerifiedRate) * kFasterInDoubt;
  const bool is_recent = now >= check.verified_at && now < check.verified_at + kBetweenComparisonsNs;
  return is_recent && check.cursor.empty() && check.difference.empty() ? 0 : usual;
}

// A service without --standby ends at a writable directory, so this is its only chance to warn both sites.
Task<Result<SiteInfo>> take_for_pull(Site& site, const PullOptions* options, bool is_first) {
  if (options->taking == Taking::kByForce) {
    const Result<void> forced = co_await site.apply({.change = MirrorChange::kTake, .force = true});
    if (!forced) co_return forced.error();
  }
  Result<SiteInfo> taken = co_await take(site, is_first && options->taking == Taking::kCreate, kOtherReceiverWait);
  if (!taken.failed_with(ErrorCode::kNotEmpty)) co_return taken;
  const Result<SiteInfo> info = co_await site.info();
  if (!info || info->pins.empty()) co_return taken;
  const Result<Standings> sites = co_await watch_other_site(site, &*info, options);
  const std::string warning = sites ? both_writable_warning(*sites) : "";
  co_return warning.empty() ? taken.error() : Error(ErrorCode::kNotEmpty, "it is not a mirror: " + warning);
}

// Without rules, the lock would be stored with `all`, which the service cannot use.
Result<void> check_lock_option(const PullOptions& options, const SiteInfo& info) {
  if (options.once && !options.keep && !info.keep)
    return Error(ErrorCode::kInvalid, fmt::format("--once --lock needs --keep, such as --keep {}", kDefaultKeep));
  return check_lock_length(options.lock_ms.value_or(0), info.lock_max_ms.value_or(0));
}

// The masters warn of a comparison that never reaches the end, so one that is switched off must lose its place.
// At a finding it must stay, because the next step decides whether that finding is gone.
Task<Result<void>> abandon_comparison(Site& site, MirrorCheck check) {
  if (check.cursor.empty() || !check.difference.empty() || check.doubted_at > check.verified_at)
    co_return Result<void>();
  check.cursor.clear();
  Result<void> done = co_await site.apply({.change = MirrorChange::kVerify, .check = std::move(check)});
  co_return done;
}

Resync resync_request(const Site& site, const SiteInfo& info, const PullOptions& options) {
  const MirrorRecord mirror = info.mirror.value_or(MirrorRecord());
  const std::string confirmed = mirror.round.value_or(MirrorRound()).source;
  return {.read_bytes_per_second = options.resync_bytes_per_second,
          .place = shortened(site.as_argument()),
          .source = confirmed.empty() ? mirror.source : confirmed,
          .is_confirmed = !confirmed.empty()};
}

// A slow link or a long comparison delays a Begin, so the age in it is only a lower bound. The source's clock tells the
// delay. It may be wrong, but no answer is older than its request.
uint64_t age_on_arrival_ms(const Begin& begin, int64_t now, Duration since_request) {
  const int64_t by_clocks_ns = now - std::max<int64_t>(begin.target.created, 0);
  const auto by_clocks_ms = static_cast<uint64_t>(std::max<int64_t>(by_clocks_ns, 0) / 1'000'000);
  if (by_clocks_ms <= begin.age_ms) return begin.age_ms;
  return std::min(by_clocks_ms, begin.age_ms + static_cast<uint64_t>(since_request / 1ms));
}

// The same round is resumed each time, so a change at the source helps only after this command.
std::string new_round_command(const Site& site, const SiteInfo& info) {
  const bool can_revert = info.base() != nullptr && info.phase() != MirrorPhase::kResyncing;
  return can_revert ? site.revert_command(info.base()) : site.command("resync");
}

// If the source is lost, the files of an unfinished first round are the only copy. Neither a directory that has taken
// its place, nor the source after a recovery from an older dump, may discard them.
Task<Result<void>> check_may_discard_round(Site& site, const SiteInfo* info, PullOptions options, size_t source) {
  const std::string sender = info->mirror.value_or(MirrorRecord()).round.value_or(MirrorRound()).source;
  if (info->base() != nullptr || sender.empty()) co_return Result<void>();
  options.sources = {options.sources[source % options.sources.size()]};
  const Result<Standings> sites = co_await ask_other_site(site, info, &options);
  if (!sites) {
    co_return Error(ErrorCode::kUnavailable,
                    "the source cannot continue the first round, and has not identified itself. Check --from");
  }
  const Standing& other = sites->other;
  if (other.name == sender && std::ranges::count(other.pins, info->name, &Standing::Pin::mirror) > 0)
    co_return Result<void>();
  co_return Error(ErrorCode::kConflict,
                  fmt::format("{} cannot continue this mirror's first round: it is another directory, or has forgotten "
                              "the mirror. Check --from. To follow it, run {}, and pull again. That keeps the files "
                              "that have arrived as a snapshot. To delete them instead, run {}",
                              place_of(other), site.command("resync"), site.revert_command(nullptr)));
}

Error with_space_advice(const Site& site, const SiteInfo& info, const Error& error) {
  const char* const remedy = error.code == ErrorCode::kQuota ? "Raise that quota" : "Make room at the mirror";
  return {error.code, fmt::format("{}. {}. Or free space at the source, and then run {}", reason_of(error), remedy,
                                  new_round_command(site, info))};
}

}  // namespace

Task<Result<void>> Puller::run() {
  for (;;) {
    const Outcome outcome = co_await attempt();
    last_ = outcome.next;
    if (stopper_.stop_requested())
      co_return options_.once ? Error(ErrorCode::kCancelled, "it was interrupted") : Result<void>();
    if (outcome.next == Next::kAgainNow) continue;
    if (outcome.next != Next::kAgainLater) co_return outcome.result;
    ++failures_;
    ++next_source_;
    if (options_.once && failures_ >= options_.sources.size()) co_return outcome.result;
    const auto rounds_of_sources = static_cast<uint32_t>(failures_ / options_.sources.size());
    (void)co_await stopper_.sleep_for(kAttemptPauses.after(rounds_of_sources));
  }
}

// Only the masters' record shows a promotion. Each error has other causes, too.
Task<Puller::Outcome> Puller::attempt() {
  Result<std::unique_ptr<Site>> site = co_await Site::open(world_, site_options_, Site::Role::kReceiver, stopper_);
  if (!site) {
    const Outcome outcome = is_directory_gone(site.error()) ? give_up(site.error()) : again_later(site.error());
    co_await note_failure(nullptr, outcome);
    co_return outcome;
  }
  Outcome outcome = co_await follow(**site);
  if (outcome.result.failed_with(ErrorCode::kInvalid) && taken_at_) {
    const Result<SiteInfo> info = co_await (*site)->info();
    if (info && info->phase() == MirrorPhase::kWritable) outcome = {.next = Next::kPromoted};
  }
  if (!outcome.result) co_await note_failure(site->get(), outcome);
  co_await (*site)->close();
  site_options_ = (*site)->options();
  co_return outcome;
}

Task<Puller::Outcome> Puller::follow(Site& site) {
  if (!taken_at_ && options_.lock_ms.value_or(0) > 0) {
    const Result<SiteInfo> before = co_await site.info();
    if (!before) co_return again_later(before.error());
    if (const Result<void> able = check_lock_option(options_, *before); !able) co_return give_up(able.error());
  }
  const Result<SiteInfo> info = co_await take_for_pull(site, &options_, !taken_at_);
  if (!info) {
    const bool is_refused = info.failed_with(ErrorCode::kInvalid) || info.failed_with(ErrorCode::kNotEmpty) ||
                            info.failed_with(ErrorCode::kReadOnly);
    co_return is_refused && !taken_at_ ? give_up(info.error()) : again_later(info.error());
  }
  if (!taken_at_) {
    taken_at_ = info->now;
    error_ = info->mirror.value_or(MirrorRecord()).report.error;
  }
  Result<void> done = co_await settle_keep(site, &*info);
  if (done && options_.verified_bytes_per_second == 0)
    done = co_await abandon_comparison(site, info->mirror.value_or(MirrorRecord()).check);
  if (!done) co_return again_later(done.error());
  Result<std::unique_ptr<SourceLink>> link = options_.sources[next_source_ % options_.sources.size()]();
  if (!link) co_return again_later(link.error());
  Outcome outcome = co_await pull_rounds(site, **link);
  const std::string trouble = co_await (*link)->close();
  if (outcome.link_failed && !trouble.empty())
    outcome.result = Error(outcome.result.code(), reason_of(outcome.result.error()) + ": " + trouble);
  co_return outcome;
}

// Also sends the attempt's first report. A later attempt does not undo a change that another command has made,
// unless the service cannot run with it.
Task<Result<void>> Puller::settle_keep(Site& site, const SiteInfo* info) {
  MirrorOp op{.change = MirrorChange::kReport, .report = report()};
  Result<void> usable;
  if (!options_.once)
    usable = info->keep ? check_kept_count(info->keep->rules, options_.every_ms) : check_default_keeps_history(*info);
  if (!usable && !options_.keep)
    co_return Error(usable.code(), (info->keep ? "the stored " : "") + reason_of(usable.error()));
  if (info->keep && usable && (keep_is_settled_ || !options_.keep)) {
    op.keep = info->keep->rules;
  } else if (options_.keep || !options_.once) {
    op.keep = options_.keep.value_or(default_keep_rules());
    op.stores_keep = !info->keep || info->keep->rules != op.keep;
    if (op.stores_keep && (!keep_is_settled_ || info->keep) && options_.keep_changes)
      options_.keep_changes(describe_keep_change(*info, op.keep));
  }
  const uint64_t stored_lock_ms = info->keep.value_or(MirrorKeep()).lock_ms;
  const uint64_t lock_ms = keep_is_settled_ ? stored_lock_ms : options_.lock_ms.value_or(stored_lock_ms);
  op.stores_keep = op.stores_keep || lock_ms != stored_lock_ms;
  if (op.stores_keep) op.lock_ms = lock_ms;
  Result<void> done = co_await site.apply(op);
  if (done) keep_is_settled_ = true;
  co_return done;
}

// The next request confirms a round, so that the source can delete the previous state.
Task<Puller::Outcome> Puller::pull_rounds(Site& site, Pipe& pipe) {
  for (Answer answer;;) {
    const Result<SiteInfo> info = co_await site.info();
    if (!info) co_return again_later(info.error());
    if (info->phase() == MirrorPhase::kWritable) co_return Outcome{.next = Next::kPromoted};
    if (info->phase() == MirrorPhase::kReverting) {
      const Result<std::string> reverted = co_await revert_taken(site, info->mirror->round->revert_to);
      if (!reverted) co_return again_later(reverted.error());
      continue;
    }
    const MirrorState* received = answer.had_round ? info->base() : nullptr;
    if (received != nullptr) co_await options_.received(received->name, read_bytes_);
    const bool is_enough = options_.once && received != nullptr && received->current_at >= taken_at_;
    if (!options_.once && (answer.had_round || answer.is_idle)) {
      const Outcome exchanged = co_await exchange_settings(site, pipe, &*info);
      if (!exchanged.result) co_return exchanged;
    }
    const TimePoint asked_at = world_.clock().now();
    StreamWriter writer(world_, pipe);
    if (info->phase() == MirrorPhase::kResyncing) (void)co_await writer.put(resync_request(site, *info, options_));
    (void)co_await writer.put(request_for(*info, !is_enough));  // a source that has ended may have left its reason
    co_await writer.stop();
    answer = co_await read_answer(site, pipe, &*info);
    if (answer.end) co_return *answer.end;
    if (is_enough || (options_.once && answer.is_idle)) {
      Outcome last = co_await exchange_settings(site, pipe, &*info);
      last.next = last.result ? Next::kUpToDate : Next::kGiveUp;
      if (last.link_failed && next_source_ + 1 < options_.sources.size()) last.next = Next::kAgainLater;
      co_return last;
    }
    if (options_.once) continue;
    const Result<void> slept = co_await stopper_.sleep_until(asked_at + kRoundTimeMin);
    if (!slept) co_return again_later(slept.error());
  }
}

// An error ends the attempt. Each attempt gets its data first, so even a lasting error stops no round.
Task<Puller::Outcome> Puller::exchange_settings(Site& site, Pipe& pipe, const SiteInfo* info) {
  Outcome outcome;
  if (!options_.with_settings || !allows(info->phase(), MirrorChange::kSettings)) co_return outcome;
  const Result<size_t> spared =
      co_await pull_settings(site, pipe, info, &outcome.link_failed, options_.settings_removed);
  if (!spared)
    outcome.result =
        Error(spared.code(), "the data has arrived, but the settings have not: " + reason_of(spared.error()));
  if (spared && options_.settings_spared) options_.settings_spared(*spared);
  if (spared && !std::exchange(error_, {}).empty())
    outcome.result = co_await site.apply({.change = MirrorChange::kReport, .report = report()});
  co_return outcome;
}

Task<Puller::Answer> Puller::read_answer(Site& site, Pipe& pipe, const SiteInfo* info) {
  const TimePoint asked_at = world_.clock().now();
  StreamReader reader(pipe);
  const Result<bool> opened = co_await reader.open();
  if (!opened) co_return Answer{.end = link_failure(opened.error())};
  if (!*opened) co_return Answer{.end = link_failure(Error(ErrorCode::kUnavailable, "the source has not answered"))};
  const MirrorState* base = info->base();
  CheckReceiver checks(site, base != nullptr ? base->top : InodeId(), info->mirror.value_or(MirrorRecord()).check);
  MirrorOp settings{.report = report(), .expires = true};
  Receiver receiver(site, *info, settings);
  std::optional<ResyncReceiver> resync;
  Result<void> done;
  Answer answer;
  for (bool is_last = false; done && !is_last;) {
    Result<Record> record = co_await reader.next();
    if (!record) {
      answer.end = link_failure(record.error());
      break;
    }
    is_last = ends_stream(*record);
    if (auto* begin = std::get_if<Begin>(&*record)) {
      answer.had_round = true;
      begin->age_ms = age_on_arrival_ms(*begin, world_.clock().wall().ns, world_.clock().now() - asked_at);
    }
    if (auto* refusal = std::get_if<Refusal>(&*record)) {
      if (answer.had_round || info->phase() == MirrorPhase::kResyncing) refusal->reason = Refusal::Reason::kFailure;
      answer.end = co_await obey(site, info, std::move(*refusal));
    } else if (const auto* idle = std::get_if<Idle>(&*record)) {
      if (base != nullptr && (idle->is_final || info->phase() == MirrorPhase::kFinal)) {
        done = co_await site.apply({.change = MirrorChange::kReport,
                                    .base = base->id,
                                    .round = {.is_final = idle->is_final},
                                    .report = report()});
      }
      answer.is_idle = true;
    } else if (std::holds_alternative<Request>(*record)) {
      done = Error(ErrorCode::kCorrupt, "the command of --from echoes its input: it must run 'cairn mirror serve'");
    } else if (resync) {
      note_progress(*record);
      done = co_await resync->put(std::move(*record));
    } else if (std::holds_alternative<Resync>(*record)) {
      if (info->phase() != MirrorPhase::kResyncing)
        done = Error(ErrorCode::kCorrupt, "the source has begun a resync unasked");
      settings.report.error.clear();  // a resync may run for days, and the source has answered now
      resync.emplace(site, pipe, settings, options_.resync_bytes_per_second);
    } else if (answer.had_round || base == nullptr) {
      done = answer.had_round ? Result<void>()
                              : Error(ErrorCode::kCorrupt, "the source compares a mirror that has no state");
      if (done) done = co_await receiver.put(std::move(*record));
    } else {
      const bool is_checked = std::holds_alternative<Checked>(*record);
      done = co_await checks.put(std::move(*record));
      if (is_checked) to_resend_.set_lost_in_comparison(checks.lost_paths());
    }
  }
  co_await receiver.stop();
  if (resync) co_await resync->stop();
  if (done.failed_with(ErrorCode::kQuota) || done.failed_with(ErrorCode::kNoSpace))
    done = with_space_advice(site, *info, done.error());
  if (!done) answer.end = again_later(done.error());
  if (answer.end && !receiver.lost_path().empty())
    answer.end = note_lost_file(site, receiver.lost_path(), answer.end->result.error());
  if (answer.end) co_return answer;
  if (answer.had_round) to_resend_.round_finished();
  failures_ = 0;
  read_bytes_ = reader.read_bytes();
  if (options_.with_settings && answer.is_idle) co_return answer;  // an error stays until the settings have arrived
  if (!std::exchange(error_, {}).empty() && !answer.had_round)
    done = co_await site.apply({.change = MirrorChange::kReport, .report = report()});
  if (!done) answer.end = again_later(done.error());
  co_return answer;
}

// Only the administrator may give up a complete state. Beside one, half of a round has no value.
Task<std::optional<Puller::Outcome>> Puller::obey(Site& site, const SiteInfo* info, Refusal refusal) {
  const MirrorRecord mirror = info->mirror.value_or(MirrorRecord());
  if (refusal.reason == Refusal::Reason::kNoBase) {
    Result<Standings> sites = Standings();  // a refusal does not name its sender
    if (!mirror.source.empty() && info->with_id(refusal.common) != nullptr)
      sites = co_await ask_other_site(site, info, &options_);
    co_return give_up(diverged(site, *info, refusal, sites ? sites->other.name : ""));
  }
  if (refusal.reason != Refusal::Reason::kNoTarget || !mirror.round) {
    std::string reason = "at the source: " + refusal.message;
    if (mirror.round && refusal.message.contains("input/output error"))  // a refusal has no error code
      reason += ". If that file is lost for good, restore or remove it there, and then run " +
                new_round_command(site, *info) + " at the mirror";
    co_return again_later({ErrorCode::kIo, std::move(reason)});
  }
  const Result<void> allowed = co_await check_may_discard_round(site, info, options_, next_source_);
  if (allowed.failed_with(ErrorCode::kUnavailable)) co_return again_later(allowed.error());
  if (!allowed) co_return give_up(allowed.error());
  const Result<std::string> reverted = co_await revert_taken(site, mirror.base);
  if (!reverted) co_return again_later(reverted.error());
  co_return std::nullopt;
}

void Puller::note_progress(const Record& record) {
  const auto* checkpoint = std::get_if<Checkpoint>(&record);
  if (checkpoint == nullptr || !options_.resync_advances || world_.clock().now() < progress_due_) return;
  progress_due_ = world_.clock().now() + kBetweenProgress;
  options_.resync_advances(resync_progress(checkpoint->position));
}

// The next attempt asks for other steps, so the source refuses to resume the round, and obey() undoes it.
Puller::Outcome Puller::note_lost_file(const Site& site, const std::string& path, const Error& error) {
  if (!to_resend_.add_lost_in_round(path))
    return again_later(
        {error.code, reason_of(error) + ". To fetch all lost data again, run " + site.command("resync")});
  return {.next = Next::kAgainNow,
          .result = Error(error.code, reason_of(error) + ", so the round begins again, and sends it in full")};
}

Request Puller::request_for(const SiteInfo& info, bool wants_round) const {
  const MirrorRecord mirror = info.mirror.value_or(MirrorRecord());
  const MirrorRound round = mirror.round.value_or(MirrorRound());
  const MirrorCheck& check = mirror.check;
  Request request{.mirror = info.name,
                  .base = info.base() != nullptr ? info.base()->id : StateId(),
                  .target = round.target,
                  .position = round.position,
                  .resend = to_resend_.paths(mirror),
                  .wants_round = wants_round,
                  .wants_new_state = mirror.reverted,
                  .every_ms = options_.once ? 0 : options_.every_ms,
                  .pace_ms = options_.pace_ms,
                  .bytes_per_second = options_.bytes_per_second,
                  .verified_bytes_per_second = verification_rate(check, info.now, options_.verified_bytes_per_second),
                  .cursor = check.cursor,
                  .report = report()};
  if (info.phase() == MirrorPhase::kResyncing) request.base = {};
  if (info.phase() == MirrorPhase::kFinal) {  // a source that has undone its demotion must say so soon
    request.every_ms = std::min<uint64_t>(request.every_ms, kRoundTimeMin / 1ms);
    request.pace_ms = 0;
  }
  for (size_t i = info.states.size() - std::min(info.states.size(), kOfferedStatesMax); i < info.states.size(); ++i)
    request.states.push_back(info.states[i].id);
  if (!check.damaged.empty()) {
    request.report.error = shortened("it differs from its source at " + check.damaged);
  } else if (!check.difference.empty() && error_.empty()) {
    request.report.error = shortened("it cannot be compared with its source: " + check.difference);
  }
  return request;
}

MirrorReport Puller::report() const {
  return {
      .max_lag_ms = options_.max_lag_ms, .host = site_options_.client.host.substr(0, kMaxNameBytes), .error = error_};
}

// The masters refuse the report if another command has taken the mirror.
Task<void> Puller::note_failure(Site* site, Outcome outcome) {
  if (stopper_.stop_requested()) co_return;
  const std::string reason = shortened(reason_of(outcome.result.error()));
  if (std::exchange(error_, reason) != reason && outcome.next != Next::kGiveUp && !options_.once)
    options_.failed(reason);
  if (site != nullptr) (void)co_await site->apply({.change = MirrorChange::kReport, .report = report()});
}

}  // namespace cairn::mirror
