#include "master/consensus/checkpoint_exchange.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/base/units.h"
#include "master/consensus/raft_message.h"

namespace cairn {

namespace {
constexpr uint32_t kPartBytes = 256 * kKiB;  // on a slow link, the leader's heartbeats wait behind a part
constexpr Duration kAskTimeout = std::chrono::seconds(10);
constexpr Duration kPinned = std::chrono::seconds(60);  // how long a checkpoint stays after the last request
constexpr Duration kFetchAgain = 1s;
constexpr Duration kOfferFresh = std::chrono::seconds(2);  // the leader repeats its offer with each heartbeat
}  // namespace

CheckpointExchange::CheckpointExchange(Clock& clock, MasterIdentity self, Peers* peers, const RaftSteps& steps,
                                       SnapshotStore& store, BlockingPool& files, Fetched fetched)
    : clock_(clock),
      self_(std::move(self)),
      peers_(peers),
      steps_(steps),
      store_(store),
      files_(files),
      fetched_(std::move(fetched)),
      fetch_mutex_(files.executor()),
      tasks_(files.executor(), clock) {}

// ---------------------------------------------------------------- from the leader

void CheckpointExchange::on_offer(MasterId leader, const std::string& address, bool needed) {
  offer_term_ = steps_.term();
  offered_ = clock_.now();
  if (needed && peers_ != nullptr && fetch_mutex_.free() > 0) tasks_.spawn(fetch(leader, address));
}

// A leader that offered a checkpoint in this term found that the logs differ at or before its first entry. So this
// master has acknowledged nothing after that, unless the leader has sent entries since.
bool CheckpointExchange::still_lacks(LogIndex index) const {
  return !steps_.leading() && offer_term_ == steps_.term() && clock_.now() - offered_ < kOfferFresh &&
         steps_.committed() < index && steps_.follower_match() < index;
}

Task<void> CheckpointExchange::fetch(MasterId from, std::string address) {
  Semaphore::Permit permit = co_await fetch_mutex_.lock();
  if (stopped()) co_return;
  Result<Checkpoint> checkpoint = co_await fetch_manifest(from, address);
  Result<void> fetched = checkpoint ? Result<void>() : Result<void>(checkpoint.error());
  if (fetched) {
    // This master may have caught up in the meantime.
    if (checkpoint->meta.index <= steps_.committed()) co_return;
    log_info("checkpoint.fetching", "from={} index={} files={}", address, checkpoint->meta.index,
             checkpoint->files.size());
    fetched = co_await fetch_files(from, address, *checkpoint);
  }
  if (stopped() || fetched.failed_with(ErrorCode::kCancelled)) co_return;
  if (fetched) {
    co_await fetched_(*checkpoint);
    co_return;
  }
  log_warning("checkpoint.fetch_failed", "from={} error={}", address, quoted(fetched.error().message()));
  // Limit the number of attempts: the leader repeats its offer with each heartbeat.
  [[maybe_unused]] Result<void> slept = co_await tasks_.sleep_for(kFetchAgain);
}

Task<Result<Checkpoint>> CheckpointExchange::fetch_manifest(MasterId from, std::string address) {
  std::string question = encode_checkpoint_question({.cluster = self_.cluster, .to = from, .part = false});
  Result<std::string> manifest = co_await peers_->ask(from, address, std::move(question), clock_.now() + kAskTimeout);
  if (!manifest) co_return manifest.error();
  co_return store_.decode_manifest(*manifest, "the checkpoint of " + address);
}

Task<Result<void>> CheckpointExchange::fetch_files(MasterId from, std::string address, Checkpoint checkpoint) {
  SnapshotStore& store = store_;
  Result<void> done = co_await files_.run([&store, checkpoint] { return store.begin_incoming(checkpoint); });
  if (!done) co_return done;
  for (const CheckpointFile& file : checkpoint.files) {
    Result<uint64_t> there = co_await files_.run([&store, name = file.name] { return store.incoming_bytes(name); });
    if (!there) co_return there.error();
    // Data from an earlier attempt is verified at the end. Empty files are written, too, so that they exist.
    uint64_t offset = std::min(*there, file.size);
    do {
      if (stopped()) co_return ErrorCode::kCancelled;
      CheckpointQuestion question{.cluster = self_.cluster,
                                  .to = from,
                                  .part = true,
                                  .index = checkpoint.meta.index,
                                  .term = checkpoint.meta.term,
                                  .file = file.name,
                                  .offset = offset,
                                  .length = static_cast<uint32_t>(std::min<uint64_t>(kPartBytes, file.size - offset))};
      Result<std::string> part;
      if (question.length > 0)
        part = co_await peers_->ask(from, address, encode_checkpoint_question(question), clock_.now() + kAskTimeout);
      if (!part) co_return part.error();
      if (part->size() != question.length)
        co_return Error(ErrorCode::kBadMessage,
                        address + " returned a part of " + file.name + " with the wrong length");
      uint64_t at = offset;
      offset += part->size();
      done = co_await files_.run([&store, name = file.name, at, bytes = std::move(*part)]() -> Result<void> {
        return store.write_incoming(name, at, bytes);
      });
      if (!done) co_return done;
    } while (offset < file.size);
  }
  done = co_await files_.run([&store, checkpoint] { return store.check_incoming(checkpoint); });
  co_return done;
}

// ---------------------------------------------------------------- to others

Task<Result<std::string>> CheckpointExchange::serve(std::string bytes) {
  if (stopped()) co_return ErrorCode::kCancelled;
  Result<CheckpointQuestion> question = decode_checkpoint_question(bytes);
  if (!question) co_return question.error();
  if (question->cluster != self_.cluster || question->to != self_.master)
    co_return Error(ErrorCode::kWrongCluster,
                    "this is master " + to_string(self_.master) + " of cluster " + to_string(self_.cluster));
  if (!question->part) {
    std::optional<Checkpoint> newest = store_.newest();
    if (!newest) co_return Error(ErrorCode::kNotFound, "this master has no checkpoint yet");
    pinned_ = newest->meta.index;
    pinned_until_ = clock_.now() + kPinned;
    co_return store_.encode_manifest(*newest);
  }
  if (question->index == pinned_) pinned_until_ = clock_.now() + kPinned;
  Result<std::string> part = co_await files_.run([&store = store_, question = *question] {
    return store.read_part(question.index, question.term, question.file, question.offset, question.length);
  });
  co_return part;
}

}  // namespace cairn
