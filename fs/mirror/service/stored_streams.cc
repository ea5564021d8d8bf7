#include "fs/mirror/service/stored_streams.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "common/base/error_words.h"
#include "common/base/quantity.h"
#include "fs/mirror/receive/receiver.h"
#include "fs/mirror/send/tree_sender.h"
#include "fs/mirror/service/roles.h"
#include "fs/mirror/stream/stream_reader.h"
#include "fs/mirror/stream/stream_writer.h"

namespace cairn::mirror {
namespace {

constexpr Duration kEarlierReceiverWait = std::chrono::seconds(30);  // the session of a killed one ends after 10 s

// No value at the end of the input, unless this is its `first` stream.
Task<Result<std::optional<Begin>>> read_begin(StreamReader& reader, bool first) {
  const Result<bool> opened = co_await reader.open();
  if (!opened) co_return opened.error();
  if (!*opened && first) co_return Error(ErrorCode::kCorrupt, "the input is empty");
  if (!*opened) co_return std::nullopt;
  Result<Record> record = co_await reader.next();
  if (!record) co_return record.error();
  if (auto* begin = std::get_if<Begin>(&*record)) co_return std::move(*begin);
  co_return Error(ErrorCode::kCorrupt, "the stream contains no snapshot");
}

// Without a sink, it only reads the records.
Task<Result<void>> pass_round(StreamReader& reader, RecordSink* sink) {
  for (;;) {
    Result<Record> record = co_await reader.next();
    if (!record) co_return record.error();
    if (const auto* refusal = std::get_if<Refusal>(&*record))
      co_return Error(ErrorCode::kIo, "the stream is incomplete, because its sender has failed: " + refusal->message);
    const bool is_last = ends_stream(*record);
    Result<void> done;
    if (sink != nullptr) done = co_await sink->put(std::move(*record));
    if (!done || is_last) co_return done;
  }
}

// The masters check this, too, but do not know the remedy.
Result<void> check_fits(const Site& site, const SiteInfo& info, const Begin& begin) {
  const MirrorState* base = info.base();
  if (base != nullptr && base->id == begin.target)
    return Error(ErrorCode::kExists, fmt::format("it has this state already, as the snapshot '{}'", base->name));
  if (const MirrorState* same = info.with_id(begin.target); same != nullptr && !info.mirror) {
    return Error(ErrorCode::kExists, fmt::format("it is not a mirror, and has this state already, as the snapshot "
                                                 "'{}'. Check the directory, or see 'cairn snapshot restore --help'",
                                                 same->name));
  }
  if (begin.base == (base != nullptr ? base->id : StateId())) return {};
  if (const MirrorState* same = info.with_id(begin.target); same != nullptr && base != nullptr) {
    return Error(ErrorCode::kExists, fmt::format("it has this state already, as the snapshot '{}'. Continue with the "
                                                 "stream that begins at '{}'",
                                                 same->name, base->name));
  }
  if (!begin.base)
    return Error(ErrorCode::kConflict,
                 "the stream has a whole snapshot, which needs a new directory. Or send only the "
                 "difference, with --since");
  if (const MirrorState* older = info.with_id(begin.base); older != nullptr && info.mirror) {
    return Error(ErrorCode::kConflict,
                 fmt::format("the stream begins at '{}', which is not the newest state. To go back there, run {}",
                             older->name, site.revert_command(older)));
  }
  if (info.with_id(begin.base) != nullptr)
    return Error(ErrorCode::kConflict,
                 "it is not a mirror, and may be in use. To make it read-only so that streams can replace its content, "
                 "stop its programs, and run " +
                     site.command("demote"));
  return Error(ErrorCode::kConflict,
               fmt::format("the stream begins at {} from the cluster {}, which this directory does not have",
                           base_in_words(begin), begin.base.cluster));
}

Task<Result<std::string>> receive_round(Site& site, StreamReader& reader, Begin begin) {
  Result<SiteInfo> info = co_await site.info();
  Result<void> done = info ? check_fits(site, *info, begin) : info.error();
  if (done) info = co_await take(site, true, kEarlierReceiverWait);
  if (!done || !info) co_return done ? info.error() : done.error();
  // The stream has the age at which it was written, and may have been stored for years.
  begin.age_ms = std::max(begin.age_ms, info->age_ms({.current_at = std::max<int64_t>(begin.target.created, 0)}));
  // A stored stream names no source. Without that name, `promote` would keep no state for a failback.
  if (info->mirror && begin.source.empty() && begin.base.cluster == begin.target.cluster)
    begin.source = info->mirror->source;
  Receiver receiver(site, *info, {.report = info->mirror.value_or(MirrorRecord()).report});
  done = co_await receiver.put(std::move(begin));
  const bool has_begun = done.has_value();
  if (done) done = co_await pass_round(reader, &receiver);
  co_await receiver.stop();
  if (done.failed_with(ErrorCode::kConflict) && !has_begun && info->mirror && info->mirror->round)
    co_return Error(done.code(), "another round is unfinished: complete it, or discard it with " +
                                     site.revert_command(info->base()));
  if (!done && has_begun) {
    co_return Error(done.code(),
                    fmt::format("{}. The snapshots are unchanged, but the directory is between two states: "
                                "receive the stream again, or run {}",
                                reason_of(done.error()), site.revert_command(info->base())));
  }
  if (done) info = co_await site.info();
  if (!done || !info) co_return done ? info.error() : done.error();
  co_return info->base() != nullptr ? info->base()->name : "";
}

}  // namespace

std::string base_in_words(const Begin& begin) {
  const std::string snapshot = begin.base_name.empty() ? "a snapshot" : "the snapshot " + begin.base_name;
  return snapshot + " of " + utc_text(begin.base.created);
}

Task<Result<uint64_t>> send_snapshot(Site& site, Pipe& pipe, std::string snapshot, std::string since) {
  const Result<SiteInfo> info = co_await site.info();
  const Result<MirrorState> target = info ? info->with_name(snapshot) : info.error();
  if (!target) co_return target.error();
  std::optional<MirrorState> base;
  if (!since.empty()) {
    const Result<MirrorState> named = info->with_name(since);
    if (!named) co_return named.error();
    if (named->id == target->id) co_return Error(ErrorCode::kInvalid, "--since names the same state");
    base = *named;
  }
  StreamWriter writer(site.world(), pipe);
  TreeSender sender(site, writer, base, *target, {.age_ms = info->age_ms(*target)});
  const Result<void> sent = co_await sender.run();
  if (!sent) (void)co_await writer.put(Refusal{.message = reason_of(sent.error())});
  co_await writer.stop();
  if (!sent) co_return writer.state() ? sent.error() : writer.state().error();
  co_return writer.sent_bytes();
}

Task<Result<void>> receive_streams(Site& site, Pipe& pipe, std::function<void(const std::string&)> received) {
  for (bool first = true;; first = false) {
    StreamReader reader(pipe);
    Result<std::optional<Begin>> begin = co_await read_begin(reader, first);
    if (!begin || !*begin) co_return begin ? Result<void>() : begin.error();
    const Result<std::string> name = co_await receive_round(site, reader, std::move(**begin));
    if (!name) co_return name.error();
    received(*name);
  }
}

Task<Result<void>> check_streams(Pipe& pipe, std::function<void(const Begin&, uint64_t)> checked) {
  for (bool first = true;; first = false) {
    StreamReader reader(pipe);
    const Result<std::optional<Begin>> begin = co_await read_begin(reader, first);
    if (!begin || !*begin) co_return begin ? Result<void>() : begin.error();
    const Result<void> whole = co_await pass_round(reader, nullptr);
    if (!whole) co_return whole;
    checked(**begin, reader.read_bytes());
  }
}

}  // namespace cairn::mirror
