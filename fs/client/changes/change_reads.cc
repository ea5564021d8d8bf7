#include "fs/client/changes/change_reads.h"

#include <algorithm>
#include <utility>

#include "common/base/error_words.h"
#include "fs/client/data/temporary_errors.h"

namespace cairn {
namespace {
// A master accepts 1,024 requests per connection.
constexpr uint64_t kWaitingReadersMax = 256;
constexpr uint64_t kReadingReadersMax = 32;
constexpr uint32_t kReaderWaitMaxMs = 5000;  // the reader's process cannot be suspended meanwhile
constexpr Duration kReaderPollPause = std::chrono::seconds(2);
}  // namespace

ChangeReads::ChangeReads(World& world, MasterLink& master, Journal& journal, TaskGroup& tasks)
    : world_(world),
      master_(master),
      journal_(journal),
      tasks_(tasks),
      waiting_(world.executor(), kWaitingReadersMax),
      reading_(world.executor(), kReadingReadersMax) {}

// A reader's first page must come after the names that programs on this mount have just changed.
Task<Result<ReadChangesReply>> ChangeReads::read(ReadChangesRequest request) {
  if (request.wait_ms == 0) (void)co_await journal_.wait_told({}, world_.clock().now() + kMasterAttempt);
  request.wait_ms = std::min(request.wait_ms, kReaderWaitMaxMs);
  Result<Semaphore::Permit> permit = Semaphore::Permit();
  if (request.wait_ms == 0 || !waiting_.try_acquire(1, *permit)) {
    if (std::exchange(request.wait_ms, 0) != 0) (void)co_await tasks_.sleep_for(kReaderPollPause);
    permit = co_await reading_.acquire_until(1, world_.clock(), world_.clock().now() + kMasterAttempt);
    if (!permit) co_return Error(ErrorCode::kAgain, "too many readers use this mount");
  }
  const bool waits = request.wait_ms != 0;
  const TimePoint deadline = world_.clock().now() + std::chrono::milliseconds(request.wait_ms) + kMasterAttempt;
  Result<ReadChangesReply> reply = co_await master_.ask_session(std::move(request), deadline, waits);
  if (reply || !(is_masters_trouble(reply.code()) || reply.failed_with(ErrorCode::kSessionEnded))) co_return reply;
  co_return Error(ErrorCode::kAgain, "no master answers: " + in_words(reply.error()));
}

}  // namespace cairn
