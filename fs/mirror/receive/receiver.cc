#include "fs/mirror/receive/receiver.h"

#include <algorithm>
#include <utility>

#include "common/base/error_words.h"
#include "fs/mirror/file_attributes.h"
#include "fs/mirror/lost_chunks.h"

namespace cairn::mirror {
namespace {

// Closing a file waits for the chunkservers, and for a new chunk if the file is old.
constexpr uint64_t kClosingFilesMax = 64;

bool is_reverting(const SiteInfo& info, SessionId session) {
  return info.mirror && info.mirror->round && info.mirror->round->revert_from != 0 &&
         info.mirror->round->session == session;
}

// The snapshot with the live tree's inodes; null if there is none.
const MirrorState* base_of(const SiteInfo& info, bool reverts) {
  return reverts && info.mirror && info.mirror->round ? info.with_epoch(info.mirror->round->revert_from) : info.base();
}

std::string joined(const std::string& path, const std::string& name) {
  return path.empty() || name.empty() ? path + name : path + '/' + name;
}

}  // namespace

Receiver::Receiver(Site& site, SiteInfo info, MirrorOp settings)
    : site_(site),
      info_(std::move(info)),
      settings_(std::move(settings)),
      reverts_(is_reverting(info_, site.fs().session())),
      cursor_(site.fs(), base_of(info_, reverts_) != nullptr ? base_of(info_, reverts_)->top : InodeId()),
      closing_(site.world().executor(), kClosingFilesMax),
      tasks_(site.world().executor(), site.world().clock()) {}

Task<void> Receiver::stop() {
  co_await tasks_.stop();
  if (file_) co_await file_->release();
}

Task<Result<void>> Receiver::put(Record record) {
  Result<void> done = check_nothing_failed();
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

Task<Result<void>> Receiver::refuse() {
  co_return Error(ErrorCode::kCorrupt, "the stream contains no snapshot");
}

Result<void> Receiver::check_nothing_failed() {
  if (failure_) return *failure_;
  if (const std::optional<Error> loss = site_.fs().take_loss()) {
    failure_ = Error(loss->code, "writing the mirror: " + in_words(*loss));
    return *failure_;
  }
  return site_.check_not_stopped();
}

Result<void> Receiver::named(const Result<void>& result, const std::string& name) const {
  return result ? result : error_at(joined(path_, name), result.error());
}

// ---------------------------------------------------------------- the round

// The old work directory of an unfinished round may be part of a revert's base, so a revert needs another name.
Task<Result<void>> Receiver::apply(Begin begin) {
  work_.emplace(site_, reverts_ ? begin.base : begin.target);
  names_.emplace(site_, info_, cursor_, *work_);
  position_ = begin.position;
  if (reverts_) co_return Result<void>();
  suspects_damage_ = info_.phase() == MirrorPhase::kReceiving || !begin.resent.empty();
  const MirrorState* base = info_.base();
  if (begin.base != (base != nullptr ? base->id : StateId()))
    co_return Error(ErrorCode::kConflict, "the stream does not begin at the mirror's newest state");
  MirrorOp op{.change = MirrorChange::kBegin,
              .base = begin.base,
              .round = {.target = begin.target,
                        .name = std::move(begin.name),
                        .is_final = begin.is_final,
                        .source = std::move(begin.source),
                        .resent = std::move(begin.resent),
                        .position = position_},
              .age_ms = begin.age_ms,
              .repaired_at = begin.repaired_at,
              .report = settings_.report};
  Result<void> begun = co_await site_.apply(std::move(op));
  co_return begun;
}

Task<Result<void>> Receiver::make_durable() {
  (void)co_await closing_.acquire(kClosingFilesMax);
  Result<void> done = check_nothing_failed();
  if (!done) co_return done;
  const TimePoint deadline = site_.world().clock().now() + site_.options().client.request_timeout;
  done = co_await site_.fs().sync_all(deadline);
  if (!done) co_return Error(done.code(), "writing the mirror: " + in_words(done.error()));
  has_unsynced_leaves_ = false;
  co_return check_nothing_failed();
}

Task<Result<void>> Receiver::apply(Checkpoint checkpoint) {
  position_ = std::move(checkpoint.position);
  Result<void> done = co_await make_durable();
  if (done) done = co_await site_.apply({.change = MirrorChange::kCheckpoint, .round = {.position = position_}});
  co_return done;
}

// No record that needs the work directory may be repeated once its removal has begun. Until then, the directories
// that have left their paths still exist, with their settings.
Task<Result<void>> Receiver::apply(End end) {
  const Result<InodeId> work = co_await work_->find();
  Result<void> done = work ? Result<void>() : work.error();
  if (done && *work) done = co_await apply(Checkpoint{std::move(end.position)});
  const MirrorState* base = base_of(info_, reverts_);
  if (done && *work && base != nullptr) done = co_await site_.report_replaced(base->epoch);
  if (done) done = co_await work_->remove();
  if (!done) co_return done;
  done = co_await set_attributes(site_.fs(), site_.directory(), std::move(end.top));
  if (!done) co_return error_at("", done.error());
  done = co_await make_durable();
  settings_.change = MirrorChange::kFinish;
  if (done) done = co_await site_.apply(settings_);
  co_return done;
}

// ---------------------------------------------------------------- names

Task<Result<void>> Receiver::apply(Path path) {
  const Result<void> moved = co_await cursor_.move(std::move(path));
  co_return moved ? moved : error_at(cursor_.path(), moved.error());
}

Task<Result<void>> Receiver::apply(Leave leave) {
  has_unsynced_leaves_ = true;
  const Result<void> left = co_await names_->leave(leave);
  co_return left ? left : error_at(cursor_.path(), left.error());
}

// If a Leave were lost, a Create would take the old inode for its own. So all of them become durable first.
Task<Result<void>> Receiver::apply(Select select) {
  Result<void> done;
  if (has_unsynced_leaves_) done = co_await apply(Checkpoint{position_});
  if (!done) co_return done;
  path_ = shortened(cursor_.path());
  if (select.type != cursor_.last().type)
    co_return named(Error(ErrorCode::kCorrupt, "the mirror has another type of file there"), "");
  const InodeId inode = cursor_.is_at_top() ? site_.directory() : info_.live(cursor_.last().inode);
  if (select.type == FileType::kDirectory) {
    directories_.push_back({.inode = inode});
    co_return done;
  }
  file_.emplace(site_.fs(), inode, 0);
  file_name_.clear();
  file_has_old_data_ = !select.empties;
  checked_to_ = 0;
  if (select.empties) done = co_await file_->empty();
  co_return named(done, "");
}

Task<Result<void>> Receiver::apply(Attach attach) {
  const Result<void> attached = co_await names_->attach(directories_.back().inode, attach.name);
  co_return named(attached, attach.name);
}

Task<Result<void>> Receiver::apply(Link link) {
  const Result<void> linked = co_await names_->link(directories_.back().inode, link);
  co_return named(linked, link.name);
}

Task<Result<void>> Receiver::apply(Create create) {
  if (create.copies && cursor_.last().type != FileType::kRegular)
    co_return named(Error(ErrorCode::kCorrupt, "its previous version is not a file"), create.name);
  const Result<NameChanges::Created> created = co_await names_->create(directories_.back().inode, create);
  if (!created) co_return named(created.error(), create.name);
  if (create.type == FileType::kDirectory) {
    directories_.push_back({.inode = created->inode, .path_bytes = path_.size()});
    path_ += (path_.empty() ? "" : "/") + create.name;
    co_return Result<void>();
  }
  file_.emplace(site_.fs(), created->inode, created->handle);
  file_name_ = std::move(create.name);
  file_has_old_data_ = create.copies || created->handle == 0;  // no handle: an earlier attempt made it
  checked_to_ = 0;
  Result<void> done;
  if (create.copies) done = co_await file_->copy(cursor_.last().inode);
  co_return named(done, file_name_);
}

// ---------------------------------------------------------------- data and attributes

// Without this check, a write to a lost chunk fails only after a minute, with the same error as in an outage.
Task<Result<void>> Receiver::check_not_lost(uint64_t offset, uint64_t end) {
  if (!file_has_old_data_ || end <= checked_to_) co_return Result<void>();
  offset = std::max(offset, checked_to_);
  Task<Result<bool>> question = suspects_damage_ ? has_ruined_chunk(site_, file_->inode(), offset, end)
                                                 : has_lost_chunk(site_.fs(), file_->inode(), offset, end);
  const Result<bool> is_lost = co_await std::move(question);
  if (!is_lost) co_return is_lost.error();
  checked_to_ = (end + kChunkSizeBytes - 1) / kChunkSizeBytes * kChunkSizeBytes;
  if (!*is_lost) co_return Result<void>();
  lost_path_ = cursor_.is_at_top() ? "." : cursor_.path();
  co_return Error(ErrorCode::kIo, "the mirror's cluster has lost data of this file");
}

Task<Result<void>> Receiver::apply(Data data) {
  Result<void> done = co_await check_not_lost(data.offset, data.offset + data.bytes.size());
  if (done) done = co_await file_->write(std::move(data));
  co_return named(done, file_name_);
}

Task<Result<void>> Receiver::apply(Hole hole) {
  Result<void> done = co_await check_not_lost(hole.offset, hole.offset + hole.length);
  if (done) done = co_await file_->punch(hole);
  co_return named(done, file_name_);
}

Task<Result<void>> Receiver::apply(Close close) {
  Result<void> done;
  if (!file_) {
    done = co_await close_directory(std::move(close.attributes));
    co_return done;
  }
  done = co_await file_->cut_copy(close.attributes.size);
  if (!done) co_return named(done, file_name_);
  Semaphore::Permit turn = co_await closing_.acquire(1);
  const FileReceiver file = *file_;
  file_.reset();
  tasks_.spawn(close_file(file, std::move(close.attributes), shortened(joined(path_, file_name_)), std::move(turn)));
  co_return done;
}

// End sets the attributes of the top, when the work directory is gone.
Task<Result<void>> Receiver::close_directory(FileAttributes attributes) {
  const Directory directory = directories_.back();
  directories_.pop_back();
  Result<void> done;
  if (directory.inode != site_.directory())
    done = co_await set_attributes(site_.fs(), directory.inode, std::move(attributes));
  done = named(done, "");
  path_.resize(directory.path_bytes);
  co_return done;
}

Task<void> Receiver::close_file(FileReceiver file, FileAttributes attributes, std::string path,
                                Semaphore::Permit /*turn*/) {
  const Result<void> closed = co_await file.close(std::move(attributes));
  if (!closed && !failure_) failure_ = error_at(path, closed.error());
}

}  // namespace cairn::mirror
