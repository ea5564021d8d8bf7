#include "fs/mirror/service/serve.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "common/base/error_words.h"
#include "fs/mirror/listing.h"
#include "fs/mirror/resync/resync_sender.h"
#include "fs/mirror/send/tree_sender.h"
#include "fs/mirror/service/divergence.h"
#include "fs/mirror/service/settings.h"
#include "fs/mirror/service/standing.h"
#include "fs/mirror/stream/stream_reader.h"
#include "fs/mirror/stream/stream_writer.h"
#include "fs/mirror/verify/check_sender.h"

namespace cairn::mirror {
namespace {

constexpr uint64_t kEveryMinMs = 1000;
constexpr uint64_t kLookAgainMs = 500;  // for a demotion, or a mirror's next state
constexpr uint64_t kVerifiedMsMax = 60'000;

// The answer to one Request.
class RoundOffer {
 public:
  // `rewritten_chunks`: those of the previous round, which it then updates.
  RoundOffer(Site& site, StreamWriter& writer, Request request, uint64_t& rewritten_chunks)
      : site_(site), writer_(writer), request_(std::move(request)), rewritten_chunks_(rewritten_chunks) {
    request_.report.pace_ms = std::min(request_.pace_ms * rewritten_chunks_, kTreeTimeMaxMs);
    request_.report.host.resize(std::min<size_t>(request_.report.host.size(), kMaxNameBytes));
  }

  Task<Result<void>> run() {
    Result<void> done = co_await refresh();
    if (!done) co_return done;
    const bool lacks_base = request_.base && info_.with_id(request_.base) == nullptr;
    if (lacks_base || (request_.target && info_.with_id(request_.target) == nullptr)) {
      done = co_await refuse(lacks_base);
      co_return done;
    }
    done = co_await pin(request_.base, request_.target);
    if (done && request_.wants_round && request_.base && !request_.target) done = co_await verify();
    if (!done) co_return done;
    Result<StateId> target = request_.wants_round ? request_.target : StateId();
    if (request_.wants_round && !request_.target) target = co_await wait_for_target();
    if (!target) co_return target.error();
    if (*target) {
      done = co_await send_round(*target);
    } else {
      done = co_await writer_.put(Idle{.is_final = is_final(info_.with_id(request_.base))});
    }
    co_return done;
  }

  // Any state can be the target, so another one replaces a target that is gone.
  Task<Result<void>> run_resync(Pipe& pipe, Resync resync) {
    Result<void> done = co_await refresh();
    if (done) done = co_await check_is_expected(resync);
    if (!done) co_return done;
    Result<StateId> id = info_.with_id(request_.target) != nullptr ? request_.target : StateId();
    request_.wants_new_state = true;
    if (!request_.target) request_.report.error.clear();  // an earlier refusal would stay a warning until the end
    done = co_await pin({}, *id);
    if (done && !*id) id = co_await wait_for_target();
    if (done && id) done = co_await pin({}, *id);
    if (!done || !id) co_return done ? id.error() : done.error();
    const MirrorState* target = info_.with_id(*id);
    const MirrorPin* pinned = info_.pin_of(request_.mirror);
    if (target == nullptr || pinned == nullptr)
      co_return Error(ErrorCode::kUnavailable, "it has no state to offer yet");
    Begin begin = begin_of(*target, *pinned);
    done = co_await send_resync(site_, writer_, pipe, resync, *target, std::move(begin));
    co_return done;
  }

 private:
  Task<Result<void>> refresh() {
    Result<SiteInfo> info = co_await site_.info();
    if (!info) co_return info.error();
    info_ = std::move(*info);
    co_return Result<void>();
  }

  // A resync removes everything that its source lacks. A directory keeps its name in a recovery of the metadata.
  Task<Result<void>> check_is_expected(Resync resync) {
    const bool is_known =
        resync.source.empty() ? info_.pin_of(request_.mirror) != nullptr : resync.source == info_.name;
    if (is_known && resync.is_confirmed) co_return Result<void>();
    const Result<Attributes> top = co_await attributes_of(site_.fs(), site_.directory());
    if (!top) co_return top.error();
    if (is_known && top->size != 0) co_return Result<void>();
    std::string problem = is_known ? "" : "is not known as the source of this mirror";
    if (top->size == 0) problem += is_known ? "is empty" : ", and is empty";
    co_return Error(ErrorCode::kConflict,
                    fmt::format("{} on {} {}, so the resync waits. Check --from. Only if that directory is to replace "
                                "the mirror's content, run 'cairn mirror resync {} --source {}' at the mirror",
                                site_.as_argument(), site_.options().client.host, problem, resync.place, info_.name));
  }

  Task<Result<void>> pin(StateId base, StateId target) {
    MirrorOp op{.change = MirrorChange::kPin,
                .peer = request_.mirror,
                .base = base,
                .round = {.target = target},
                .report = request_.report};
    Result<void> done = co_await site_.apply(std::move(op));
    if (done) done = co_await refresh();
    co_return done;
  }

  // The common state stays until the mirror has reverted to it.
  Task<Result<void>> refuse(bool lacks_base) {
    Refusal refusal{.reason = lacks_base ? Refusal::Reason::kNoBase : Refusal::Reason::kNoTarget};
    for (const StateId& state : request_.states) {
      if (lacks_base && info_.with_id(state) != nullptr) refusal.common = state;
    }
    if (lacks_base)
      request_.report.error =
          "this directory lacks its newest state, so it may have newer data: see 'cairn mirror status' there";
    Result<void> done;
    // While both sites are read-only, only this pin shows which one has the data that counts.
    const MirrorPin* kept = info_.pin_of(request_.mirror);
    if (info_.mirror && kept != nullptr && is_of_former_source(*kept)) request_.report.host.clear();
    const StateId common = refusal.common;
    if (lacks_base) explain_divergence(info_, request_.mirror, refusal);
    if (common || info_.pin_of(request_.mirror) != nullptr) done = co_await pin({}, common);
    if (done) done = co_await writer_.put(std::move(refusal));
    co_return done;
  }

  bool is_final(const MirrorState* state) const {
    return state != nullptr && info_.mirror && info_.mirror->handed_to == request_.mirror && info_.base() == state;
  }

  uint64_t interval_ms() const { return std::max({request_.every_ms, request_.report.pace_ms, kEveryMinMs}); }

  Task<Result<void>> verify() {
    const MirrorState* base = info_.with_id(request_.base);
    if (request_.verified_bytes_per_second == 0 || base == nullptr) co_return Result<void>();
    const uint64_t bytes = request_.verified_bytes_per_second * (std::min(interval_ms(), kVerifiedMsMax) / 1000);
    Result<void> done = co_await send_checks(site_, writer_, base->top, request_.cursor, bytes);
    if (done) done = co_await writer_.flush();
    if (done) done = co_await refresh();
    co_return done;
  }

  // A snapshot that the mirror has not confirmed is offered again. Otherwise each failed attempt would leave one.
  const MirrorState* unconfirmed() const {
    const MirrorPin* pin = info_.pin_of(request_.mirror);
    if (pin == nullptr || pin->epochs.empty() || pin->epochs.back() == pin->confirmed || request_.wants_new_state)
      return nullptr;
    const MirrorState* state = info_.with_epoch(pin->epochs.back());
    return state != nullptr && state->id != request_.base ? state : nullptr;
  }

  Task<Result<StateId>> take_state() {
    MirrorOp op{.change = MirrorChange::kTakeState, .peer = request_.mirror, .name = timed_name("mirror", info_.now)};
    Result<void> done = co_await site_.apply(std::move(op));
    if (done) done = co_await refresh();
    if (!done) co_return done.error();
    request_.wants_new_state = false;
    co_return unconfirmed() != nullptr ? unconfirmed()->id : StateId();
  }

  // A source that is itself a mirror passes on its newest state. No state: it has no newer one. Unless demoted, such a
  // source also waits for the interval, because the limit of --keep assumes one state per interval.
  // The wait uses this machine's timer, because the leader's clock may go back.
  Task<Result<StateId>> wait_for_target() {
    const TimePoint began = site_.world().clock().now();
    for (;;) {
      const MirrorState* base = info_.with_id(request_.base);
      const bool waits = base != nullptr && request_.every_ms != 0;
      const auto waited_ms = static_cast<uint64_t>((site_.world().clock().now() - began) / 1ms);
      const uint64_t age_ms = waits ? std::max(info_.age_ms(*base), waited_ms) : UINT64_MAX;
      if (info_.mirror) {
        if (info_.base() == nullptr && !info_.mirror->demoted)
          co_return Error(ErrorCode::kUnavailable, "it is itself a mirror, and has no complete state to pass on");
        const bool is_newer = info_.base() != nullptr && info_.base()->id != request_.base;
        // The base's age includes this site's lag. So it counts only when restarts keep cutting the wait short.
        const bool is_due = waited_ms >= interval_ms() || age_ms >= 2 * interval_ms() || info_.mirror->demoted;
        if (is_newer && is_due) co_return info_.base()->id;
        if (request_.every_ms == 0 || waited_ms >= interval_ms()) co_return StateId();
      } else if (unconfirmed() != nullptr) {
        co_return unconfirmed()->id;
      } else if (age_ms >= interval_ms()) {
        Result<StateId> taken = co_await take_state();
        co_return taken;
      }
      const uint64_t pause_ms = info_.mirror ? kLookAgainMs : std::min(kLookAgainMs, interval_ms() - age_ms);
      Result<void> done = co_await site_.sleep_for(std::chrono::milliseconds(pause_ms));
      if (done) done = writer_.state();
      if (done) done = co_await refresh();
      if (!done) co_return done.error();
    }
  }

  Begin begin_of(const MirrorState& target, const MirrorPin& pin) const {
    return {.source = info_.name,
            .age_ms = info_.age_ms(target),
            .is_final = is_final(&target),
            .repaired_at = pin.repaired_at,
            .resent = request_.base ? request_.resend : "",
            .position = request_.target == target.id ? request_.position : ""};
  }

  // Only the sender that has begun a round can complete it: another one has other inodes, and so other steps.
  Task<Result<void>> send_round(StateId id) {
    Result<void> done;
    if (info_.mirror && !request_.target) done = co_await pin(request_.base, id);
    if (!done) co_return done;
    const MirrorState* base = info_.with_id(request_.base);
    const MirrorState* target = info_.with_id(id);
    const MirrorPin* pin = info_.pin_of(request_.mirror);
    if (target == nullptr || pin == nullptr || (request_.base && base == nullptr))
      co_return Error(ErrorCode::kStale, "the snapshot was deleted");
    Begin begin = begin_of(*target, *pin);
    TreeSender sender(site_, writer_, base != nullptr ? std::optional(*base) : std::nullopt, *target, std::move(begin));
    if (request_.target && sender.first_position() != request_.position) {
      done = co_await refuse(false);
      co_return done;
    }
    done = co_await sender.run();
    rewritten_chunks_ = sender.rewritten_chunks();
    co_return done;
  }

  Site& site_;
  StreamWriter& writer_;
  Request request_;
  uint64_t& rewritten_chunks_;
  SiteInfo info_;
};

}  // namespace

Task<Result<void>> serve(Site& site, Pipe& pipe) {
  for (uint64_t rewritten_chunks = 0;;) {
    StreamReader reader(pipe);
    const Result<bool> opened = co_await reader.open();
    if (!opened || !*opened) co_return opened ? Result<void>() : opened.error();
    Result<Record> record = co_await reader.next();
    std::optional<Resync> resync;
    if (record && std::holds_alternative<Resync>(*record)) {
      resync = std::get<Resync>(*record);
      record = co_await reader.next();
    }
    if (!record) co_return record.error();
    if (auto* other = std::get_if<Standing>(&*record)) {
      Result<void> answered = co_await answer_other_site(site, pipe, std::move(*other));
      co_return answered;
    }
    if (auto* question = std::get_if<SettingsRequest>(&*record)) {
      const Result<void> answered = co_await answer_settings(site, pipe, std::move(*question));
      if (!answered) co_return answered;
      continue;
    }
    auto* request = std::get_if<Request>(&*record);
    if (request == nullptr) co_return Error(ErrorCode::kCorrupt, "the input is not from 'cairn mirror pull'");
    StreamWriter writer(site.world(), pipe, request->bytes_per_second);
    writer.keep_alive();
    RoundOffer offer(site, writer, std::move(*request), rewritten_chunks);
    Task<Result<void>> answer = resync ? offer.run_resync(pipe, *resync) : offer.run();
    const Result<void> answered = co_await std::move(answer);
    if (!answered) (void)co_await writer.put(Refusal{.message = reason_of(answered.error())});
    co_await writer.stop();
    if (!answered) co_return writer.state() ? answered : writer.state();
  }
}

Task<void> refuse_to_serve(World& world, Pipe& pipe, Error error) {
  StreamReader reader(pipe);
  const Result<bool> is_asked = co_await reader.open();
  if (!is_asked.value_or(false)) co_return;
  StreamWriter writer(world, pipe);
  (void)co_await writer.put(Refusal{.message = reason_of(error)});
  co_await writer.stop();
}

}  // namespace cairn::mirror
