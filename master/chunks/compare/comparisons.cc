#include "master/chunks/compare/comparisons.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/runtime/backoff.h"

namespace cairn {

namespace {
constexpr Backoff kComparePauses(100ms, 30s);               // after failures
constexpr Duration kPauseLogged = std::chrono::seconds(1);  // shorter trouble is normal after a server's restart
}  // namespace

void Comparisons::begin(ServerId server, bool proven) {
  LiveServer& live = *room_.servers.find(server);
  live.ask_again = live.reported = false;
  live.proven = proven;
  if (!proven) live.compared = kNever;
  tasks_.spawn(run({.server = server, .incarnation = live.incarnation}, proven, ++newest_[server]));
}

Task<void> Comparisons::run(ChunkPass pass, bool proven, uint64_t number) {
  const auto matters = [&] {
    const LiveServer* live = room_.servers.find(pass.server);
    return live && live->incarnation == pass.incarnation && newest_[pass.server] == number;
  };
  bool checked = false;
  Backoff pauses = kComparePauses;
  while (matters() && !pass.ended) {
    Result<void> done(ErrorCode::kUnavailable);
    if (!checked) {
      done = co_await pages_.check_newest(pass.server);
      checked = done.has_value();
      pass.ended = checked && proven;
    } else if (room_.servers.alive(pass.server)) {
      const Semaphore::Permit turn = co_await turns_.acquire(1);
      if (!matters()) co_return;
      done = co_await pages_.compare_next(&pass);
    }
    if (done) {
      pauses.reset();
    } else if (matters()) {
      if (pauses.peek() >= kPauseLogged && room_.servers.alive(pass.server))
        room_.chunk_log.failed("master.report_not_settled", done.error(), "server={}", pass.server);
      (void)co_await tasks_.sleep_for(pauses.next());
    }
  }
  if (matters()) finish(pass, proven);
}

void Comparisons::finish(ChunkPass& pass, bool proven) {
  if (!proven) {
    log_info("master.report", "server={} chunks={} missing={} garbage={} moved={}", pass.server, pass.chunks,
             pass.missing, pass.garbage, pass.moved);
  }
  LiveServer& live = *room_.servers.find(pass.server);
  live.reported = live.proven = true;
  if (live.compared == kNever) live.compared = room_.now();
  // This comes last, because it may ask for another report.
  if (room_.core.machine().restore()) restored_.note_unknown(pass.server, std::move(pass.unknown));
  room_.work.notify_all();
}

}  // namespace cairn
