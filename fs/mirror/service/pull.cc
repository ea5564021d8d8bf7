#include "fs/mirror/service/pull.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "common/base/error_words.h"
#include "common/namespace/mirror_fields.h"
#include "common/runtime/backoff.h"
#include "fs/mirror/receive/receiver.h"
#include "fs/mirror/stream/stream_reader.h"
#include "fs/mirror/stream/stream_writer.h"
#include "fs/mirror/verify/check_receiver.h"

namespace cairn::mirror {
namespace {

constexpr Backoff kAttemptPauses(1s, 30s);
constexpr Duration kRoundTimeMin = 1s;  // whatever the source sends
constexpr Duration kOtherReceiverWait = std::chrono::seconds(30);
constexpr int64_t kBetweenComparisonsNs = 600'000'000'000;  // a small tree would otherwise be read all the time
constexpr uint64_t kFasterInDoubt = 8;

uint64_t verification_rate(const MirrorCheck& check, int64_t now, uint64_t usual) {
  if (check.resend) return 0;
  if (check.doubted_at > check.verified_at) return (usual != 0 ? usual : kDefaultVerifiedRate) * kFasterInDoubt;
  const bool is_recent = now >= check.verified_at && now < check.verified_at + kBetweenComparisonsNs;
  return is_recent && check.cursor.empty() && check.difference.empty() ? 0 : usual;
}

std::string with_path(const std::string& paths, const std::string& path) {
  if (('\0' + paths + '\0').contains('\0' + path + '\0')) return paths;
  return paths.empty() ? path : paths + '\0' + path;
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

Error diverged(const Site& site, const MirrorState* common) {
  const std::string problem = "the source does not have this mirror's newest state";
  if (common == nullptr) {
    return {ErrorCode::kConflict, fmt::format("{}, nor any other of its states. Check that it serves the right "
                                              "directory. To copy everything again, run {}",
                                              problem, site.revert_command(nullptr))};
  }
  return {ErrorCode::kConflict, fmt::format("{}. Their last common state is {}. To go back there, run {}. That keeps "
                                            "the present content as a snapshot",
                                            problem, common->name, site.revert_command(common))};
}

}  // namespace

Task<Result<void>> Puller::run() {
  for (;;) {
    const Result<void> done = co_await attempt();
    if (stopper_.stop_requested())
      co_return options_.once ? Error(ErrorCode::kCancelled, "it was interrupted") : Result<void>();
    if (done || is_over_) co_return done;
    if (std::exchange(has_remedy_, false)) continue;
    ++failures_;
    ++next_source_;
    if (options_.once && failures_ >= options_.sources.size()) co_return done;
    const auto rounds_of_sources = static_cast<uint32_t>(failures_ / options_.sources.size());
    (void)co_await stopper_.sleep_for(kAttemptPauses.after(rounds_of_sources));
  }
}

Task<Result<void>> Puller::attempt() {
  Result<std::unique_ptr<Site>> site = co_await Site::open(world_, site_options_, Site::Role::kReceiver, stopper_);
  if (!site) {
    is_over_ = site.failed_with(ErrorCode::kStale) || site.failed_with(ErrorCode::kNotFound) ||
               site.failed_with(ErrorCode::kNotDirectory) || site.failed_with(ErrorCode::kInvalid);
    co_await note_failure(nullptr, site.error());
    co_return site.error();
  }
  site_options_ = (*site)->options();
  Result<void> done = co_await follow(**site);
  if (done.failed_with(ErrorCode::kInvalid) && has_taken_) {
    const Result<SiteInfo> info = co_await (*site)->info();
    was_promoted_ = info && !info->mirror;
    if (was_promoted_) done = Result<void>();
  }
  if (!done) co_await note_failure(site->get(), done.error());
  co_await (*site)->close();
  co_return done;
}

Task<Result<void>> Puller::follow(Site& site) {
  const Result<SiteInfo> info = co_await take(site, !has_taken_, kOtherReceiverWait);
  if (!info) {
    is_over_ = info.failed_with(ErrorCode::kInvalid) || info.failed_with(ErrorCode::kNotEmpty) ||
               info.failed_with(ErrorCode::kReadOnly);
    was_promoted_ = is_over_ && has_taken_;
    co_return was_promoted_ ? Result<void>() : info.error();
  }
  if (!std::exchange(has_taken_, true)) {
    started_at_ = info->now;
    error_ = info->mirror.value_or(MirrorRecord()).report.error;
  }
  Result<void> done = co_await site.apply({.change = MirrorChange::kReport, .report = report()});
  if (done && options_.verified_bytes_per_second == 0)
    done = co_await abandon_comparison(site, info->mirror.value_or(MirrorRecord()).check);
  if (!done) co_return done;
  Result<std::unique_ptr<SourceLink>> link = options_.sources[next_source_ % options_.sources.size()]();
  if (!link) co_return link.error();
  link_failed_ = false;
  done = co_await pull_rounds(site, **link);
  const std::string trouble = co_await (*link)->close();
  if (!done && link_failed_ && !trouble.empty()) co_return Error(done.code(), reason_of(done.error()) + ": " + trouble);
  co_return done;
}

// The next request confirms a round, so that the source can delete the previous state.
Task<Result<void>> Puller::pull_rounds(Site& site, Pipe& pipe) {
  for (bool has_received = false;;) {
    const Result<SiteInfo> info = co_await site.info();
    if (!info) co_return info.error();
    was_promoted_ = !info->mirror;
    if (was_promoted_) co_return Result<void>();
    if (const std::optional<MirrorRound>& round = info->mirror->round; round && round->revert_from != 0) {
      const Result<std::string> reverted = co_await revert_taken(site, round->revert_to);
      if (!reverted) co_return reverted.error();
      continue;
    }
    if (has_received && info->base() != nullptr) {
      co_await options_.received(info->base()->name, read_bytes_);
      is_up_to_date_ = options_.once && info->base()->current_at >= started_at_;
    }
    const TimePoint asked_at = world_.clock().now();
    StreamWriter writer(world_, pipe);
    (void)co_await writer.put(request_for(*info));  // a source that has ended may have left its reason
    co_await writer.stop();
    const Result<bool> had_round = co_await read_answer(site, pipe, &*info);
    if (!had_round) co_return had_round.error();
    has_received = *had_round;
    if (is_up_to_date_) co_return Result<void>();
    if (options_.once) continue;
    const Result<void> slept = co_await stopper_.sleep_until(asked_at + kRoundTimeMin);
    if (!slept) co_return slept;
  }
}

Task<Result<bool>> Puller::read_answer(Site& site, Pipe& pipe, const SiteInfo* info) {
  StreamReader reader(pipe);
  const Result<bool> opened = co_await reader.open();
  link_failed_ = !opened || !*opened;
  if (link_failed_) co_return opened ? Error(ErrorCode::kUnavailable, "the source has not answered") : opened.error();
  const MirrorState* base = info->base();
  CheckReceiver checks(site, base != nullptr ? base->top : InodeId(), info->mirror.value_or(MirrorRecord()).check);
  Receiver receiver(site, *info, {.report = report(), .expires = true, .keep = options_.keep});
  Result<void> done;
  bool in_round = false;
  for (bool is_last = false; done && !is_last;) {
    Result<Record> record = co_await reader.next();
    link_failed_ = !record;
    if (!record) {
      done = record.error();
      break;
    }
    is_last = ends_stream(*record);
    in_round = in_round || std::holds_alternative<Begin>(*record);
    if (auto* refusal = std::get_if<Refusal>(&*record)) {
      if (in_round) refusal->reason = Refusal::Reason::kFailure;
      done = co_await obey(site, info, std::move(*refusal));
    } else if (const auto* idle = std::get_if<Idle>(&*record)) {
      if (base != nullptr && (idle->is_final || info->mirror->is_final)) {
        done = co_await site.apply({.change = MirrorChange::kReport,
                                    .base = base->id,
                                    .round = {.is_final = idle->is_final},
                                    .report = report()});
      }
      is_up_to_date_ = options_.once;
    } else if (in_round || base == nullptr) {
      done = in_round ? Result<void>() : Error(ErrorCode::kCorrupt, "the source compares a mirror that has no state");
      if (done) done = co_await receiver.put(std::move(*record));
    } else {
      const bool is_checked = std::holds_alternative<Checked>(*record);
      done = co_await checks.put(std::move(*record));
      if (is_checked) also_damaged_ = checks.lost_paths();
    }
  }
  co_await receiver.stop();
  if (!done && !receiver.lost_path().empty()) co_return note_lost_file(site, receiver.lost_path(), done.error());
  if (!done) co_return done.error();
  if (in_round) lost_paths_.clear();
  failures_ = 0;
  read_bytes_ = reader.read_bytes();
  if (!std::exchange(error_, {}).empty() && !in_round)
    done = co_await site.apply({.change = MirrorChange::kReport, .report = report()});
  if (!done) co_return done.error();
  co_return in_round;
}

// Only the administrator may give up a complete state. Half of a round has no value.
Task<Result<void>> Puller::obey(Site& site, const SiteInfo* info, Refusal refusal) {
  const MirrorRecord mirror = info->mirror.value_or(MirrorRecord());
  if (refusal.reason == Refusal::Reason::kNoBase) {
    is_over_ = true;
    co_return diverged(site, info->with_id(refusal.common));
  }
  if (refusal.reason != Refusal::Reason::kNoTarget || !mirror.round)
    co_return Error(ErrorCode::kIo, "at the source: " + refusal.message);
  const Result<std::string> reverted = co_await revert_taken(site, mirror.base);
  co_return reverted ? Result<void>() : reverted.error();
}

// The next attempt asks for other steps, so the source refuses to resume the round, and obey() undoes it.
Error Puller::note_lost_file(const Site& site, const std::string& path, const Error& error) {
  const std::string paths = with_path(lost_paths_, path);
  if (paths == lost_paths_ || paths.size() > kMirrorTextBytesMax / 2)
    return {error.code, reason_of(error) + ". To copy everything again, run " + site.revert_command(nullptr)};
  lost_paths_ = paths;
  has_remedy_ = true;
  return {error.code, reason_of(error) + ", so the round begins again, and sends it in full"};
}

std::string Puller::paths_to_resend(const MirrorRecord& mirror) const {
  if (lost_paths_.empty() && mirror.round) return mirror.round->resent;
  std::string paths = lost_paths_;
  if (!mirror.check.resend) return paths;
  const auto add_if_it_fits = [&paths](const std::string& path) {
    if (std::string more = with_path(paths, path); more.size() <= kMirrorTextBytesMax) paths = std::move(more);
  };
  add_if_it_fits(mirror.check.damaged);
  std::ranges::for_each(also_damaged_, add_if_it_fits);
  return paths;
}

Request Puller::request_for(const SiteInfo& info) const {
  const MirrorRecord mirror = info.mirror.value_or(MirrorRecord());
  const MirrorRound round = mirror.round.value_or(MirrorRound());
  const MirrorCheck& check = mirror.check;
  Request request{.mirror = info.name,
                  .base = info.base() != nullptr ? info.base()->id : StateId(),
                  .target = round.target,
                  .position = round.position,
                  .resend = paths_to_resend(mirror),
                  .wants_round = !is_up_to_date_,
                  .wants_new_state = mirror.reverted,
                  .every_ms = options_.once ? 0 : options_.every_ms,
                  .pace_ms = options_.pace_ms,
                  .bytes_per_second = options_.bytes_per_second,
                  .verified_bytes_per_second = verification_rate(check, info.now, options_.verified_bytes_per_second),
                  .cursor = check.cursor,
                  .report = report()};
  if (mirror.is_final) {  // a source that has undone its demotion must say so soon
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
Task<void> Puller::note_failure(Site* site, Error error) {
  if (stopper_.stop_requested()) co_return;
  const std::string reason = shortened(reason_of(error));
  if (std::exchange(error_, reason) != reason && !is_over_ && !options_.once) options_.failed(reason);
  if (site != nullptr) (void)co_await site->apply({.change = MirrorChange::kReport, .report = report()});
}

}  // namespace cairn::mirror
