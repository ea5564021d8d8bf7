#include "fs/mirror/resync/resync_receiver.h"

#include <utility>

#include "common/base/error_words.h"
#include "common/namespace/mirror_fields.h"
#include "fs/mirror/file_attributes.h"
#include "fs/mirror/stream/stream_writer.h"

namespace cairn::mirror {

ResyncReceiver::ResyncReceiver(Site& site, Pipe& pipe, MirrorOp settings, uint64_t read_bytes_per_second)
    : site_(site),
      pipe_(pipe),
      settings_(std::move(settings)),
      read_bytes_per_second_(read_bytes_per_second),
      directories_{{.inode = site.directory()}} {}

Task<void> ResyncReceiver::stop() {
  if (files_) co_await files_->stop();
}

Task<Result<void>> ResyncReceiver::put(Record record) {
  Result<void> done = check_nothing_lost();
  const auto apply_one = [this]<class One>(One& one) {
    if constexpr (requires { this->apply(std::move(one)); }) {
      return apply(std::move(one));
    } else {
      return refuse();
    }
  };
  if (done) done = co_await std::visit(apply_one, record);
  co_return done;
}

Task<Result<void>> ResyncReceiver::refuse() {
  co_return Error(ErrorCode::kCorrupt, "the stream has a record that does not belong to a resync");
}

Result<void> ResyncReceiver::check_nothing_lost() {
  if (const std::optional<Error> loss = site_.fs().take_loss())
    return Error(loss->code, "writing the mirror: " + in_words(*loss));
  return site_.check_not_stopped();
}

Task<Result<void>> ResyncReceiver::make_durable() {
  const TimePoint deadline = site_.world().clock().now() + site_.options().client.request_timeout;
  const Result<void> synced = co_await site_.fs().sync_all(deadline);
  co_return synced ? check_nothing_lost() : Error(synced.code(), "writing the mirror: " + in_words(synced.error()));
}

Task<Result<void>> ResyncReceiver::apply(Begin begin) {
  work_.emplace(site_, begin.target);
  names_.emplace(site_, *work_);
  files_.emplace(site_, *work_, read_bytes_per_second_);
  MirrorOp op{.change = MirrorChange::kBegin,
              .round = {.target = begin.target,
                        .name = std::move(begin.name),
                        .is_final = begin.is_final,
                        .source = std::move(begin.source),
                        .position = begin.position,
                        .compares = true},
              .age_ms = begin.age_ms,
              .repaired_at = begin.repaired_at,
              .report = settings_.report};
  Result<void> done = co_await site_.apply(std::move(op));
  if (done && begin.position.size() > kRoundOrderBytes) done = co_await names_->resume();
  co_return done;
}

Task<Result<void>> ResyncReceiver::apply(Names names) {
  return names_->keep_only(directories_.back().inode, std::move(names), path_);
}

Task<Result<void>> ResyncReceiver::apply(Create create) {
  std::string path = path_of(create.name);
  is_in_file_ = create.type != FileType::kDirectory;
  const Result<FileReceiver> inode = co_await names_->provide(directories_.back().inode, std::move(create));
  if (!inode) co_return error_at(path, inode.error());
  Result<void> done;
  if (is_in_file_) {
    done = co_await files_->open(*inode, shortened(std::move(path)));
  } else {
    directories_.push_back({.inode = inode->inode(), .path_bytes = path_.size()});
    path_ = std::move(path);
  }
  co_return done;
}

Task<Result<void>> ResyncReceiver::apply(Link link) {
  const Result<void> linked = co_await names_->link(directories_.back().inode, link);
  co_return linked ? linked : error_at(path_of(link.name), linked.error());
}

Task<Result<void>> ResyncReceiver::apply(Hashes hashes) {
  co_await files_->compare(std::move(hashes));
  co_return Result<void>();
}

Task<Result<void>> ResyncReceiver::apply(Close close) {
  if (std::exchange(is_in_file_, false)) {
    Result<void> closed = co_await files_->close(std::move(close));
    co_return closed;
  }
  const Result<void> set = co_await set_attributes(site_.fs(), directories_.back().inode, std::move(close.attributes));
  if (!set) co_return error_at(path_, set.error());
  path_.resize(directories_.back().path_bytes);
  directories_.pop_back();
  co_return set;
}

Task<Result<void>> ResyncReceiver::apply(Ask /*ask*/) {
  Result<Wants> wants = co_await files_->end_batch();
  if (!wants) co_return wants.error();
  StreamWriter writer(site_.world(), pipe_);
  (void)co_await writer.put(std::move(*wants));  // a source that has ended may have left its reason
  co_await writer.stop();
  co_return Result<void>();
}

Task<Result<void>> ResyncReceiver::apply(Checkpoint checkpoint) {
  Result<void> done = co_await files_->complete_batch();
  if (done) done = co_await make_durable();
  MirrorOp op{.change = MirrorChange::kCheckpoint, .round = {.position = std::move(checkpoint.position)}};
  if (done) done = co_await site_.apply(std::move(op));
  co_return done;
}

// The last batch has ended with a checkpoint, so no record that needs the work directory is repeated.
Task<Result<void>> ResyncReceiver::apply(End end) {
  Result<void> done = co_await work_->remove();
  if (!done) co_return done;
  done = co_await set_attributes(site_.fs(), site_.directory(), std::move(end.top));
  if (!done) co_return error_at("", done.error());
  done = co_await make_durable();
  settings_.change = MirrorChange::kFinish;
  if (done) done = co_await site_.apply(settings_);
  co_return done;
}

}  // namespace cairn::mirror
