#include "fs/mirror/verify/check_receiver.h"

#include <utility>

#include "common/base/error_words.h"
#include "fs/mirror/file_attributes.h"
#include "fs/mirror/listing.h"
#include "fs/mirror/lost_chunks.h"
#include "fs/mirror/verify/hashes.h"

namespace cairn::mirror {

namespace {
constexpr size_t kLostPathsMax = 500;  // more would hardly fit into one request
}  // namespace

Task<Result<void>> CheckReceiver::put(Record record) {
  Result<void> done = site_.check_not_stopped();
  if (auto* checked = std::get_if<Checked>(&record); checked != nullptr && done)
    done = co_await store(std::move(*checked));
  if (!done) co_return done;
  if (finding_) {
    if (looks_for_losses_) co_await look_for_loss(std::move(record));
  } else if (auto* step = std::get_if<Path>(&record)) {
    done = co_await cursor_.move(std::move(*step));
    if (!done.failed_with(ErrorCode::kNotFound)) co_return done;
    finding_ = Finding{.words = "it is missing", .path = path()};
  } else if (auto* check = std::get_if<Check>(&record)) {
    const bool reaches_end = check->type != FileType::kRegular || check->end == check->size;
    Result<std::optional<Finding>> found = co_await compare(std::move(*check));
    if (!found) co_return found.error();
    finding_ = std::move(*found);
    if (finding_) {
      finding_->path = path();
      looks_for_losses_ = finding_->can_be_resent;
    } else if (reaches_end && !check_.damaged.empty() && check_.damaged == shortened(path())) {
      damage_is_gone_ = true;
    }
  }
  co_return Result<void>();
}

// A cluster rarely loses only one file, and one round can send many. This reads no data, because each read of a lost
// chunk would take long to fail. A later comparison finds whatever this misses.
Task<void> CheckReceiver::look_for_loss(Record record) {
  if (auto* step = std::get_if<Path>(&record)) {
    const Result<void> moved = co_await cursor_.move(std::move(*step));
    looks_for_losses_ = static_cast<bool>(moved);
    co_return;
  }
  const auto* check = std::get_if<Check>(&record);
  if (check == nullptr || cursor_.last().type != FileType::kRegular) co_return;
  const Result<bool> is_lost = co_await has_lost_chunk(site_.fs(), cursor_.last().inode, check->offset, check->end);
  looks_for_losses_ = is_lost && lost_paths_.size() < kLostPathsMax;
  if (is_lost.value_or(false)) lost_paths_.push_back(path());
}

Task<Result<std::optional<CheckReceiver::Finding>>> CheckReceiver::compare(Check check) {
  const Result<Attributes> inode = co_await attributes_of(site_.fs(), cursor_.last().inode);
  if (!inode) co_return inode.error();
  if (inode->type != check.type) co_return Finding{.words = "it has another type"};
  const bool is_directory = check.type == FileType::kDirectory;
  if (inode->size != check.size)
    co_return Finding{.words = is_directory ? "it has other entries" : "its size differs",
                      .can_be_resent = !is_directory};
  const Result<std::string> attributes = co_await hash_attributes(site_.fs(), *inode);
  if (!attributes) co_return attributes.error();
  if (*attributes != check.attributes_hash) co_return Finding{.words = "its attributes differ", .can_be_resent = true};
  const Result<DataHash> data = co_await hash_data(site_.fs(), *inode, check.offset, check.end, UINT64_MAX);
  if (!data) {
    Finding finding = co_await explain_failed_read(std::move(check), data.error());
    co_return finding;
  }
  if (data->hash != check.data_hash) co_return Finding{.words = "its data differs", .can_be_resent = true};
  co_return std::nullopt;
}

// Chunkservers that are only down must not make the source send a large file again.
Task<CheckReceiver::Finding> CheckReceiver::explain_failed_read(Check check, Error error) {
  const Result<bool> is_lost = co_await has_ruined_chunk(site_, cursor_.last().inode, check.offset, check.end);
  if (is_lost.value_or(false))
    co_return Finding{.words = "the mirror's cluster has lost its data", .can_be_resent = true};
  co_return Finding{.words = reason_of(error_at(cursor_.path(), error)) + "; if the mirror's chunkservers are up, " +
                             site_.command("resync") + " there fetches it again",
                    .is_obstacle = true};
}

// A path is sent again only once. If it still differs, sending does not help. A known difference stays until the
// comparison has passed it, because the next answer may be shorter than the one that found it. After an obstacle, the
// next answer must be as long.
Task<Result<void>> CheckReceiver::store(Checked checked) {
  const bool has_obstacle = finding_ ? finding_->is_obstacle : !checked.obstacle.empty();
  MirrorOp op{.change = MirrorChange::kVerify,
              .check = check_,
              .completes = !finding_ && !has_obstacle && checked.cursor.empty()};
  MirrorCheck& check = op.check;
  if (damage_is_gone_ || op.completes || check.damaged.empty())
    check = {.cursor = check_.cursor, .doubted_at = check_.doubted_at};
  if (has_obstacle) {
    check.cursor = std::move(checked.again);
    if (check.damaged.empty()) check.difference = shortened(finding_ ? finding_->words : checked.obstacle);
  } else if (finding_) {
    check.damaged = shortened(finding_->path);
    check.resend = finding_->can_be_resent && check.damaged == finding_->path && check_.damaged != finding_->path;
    const std::string remedy = check.resend ? "the next round sends it again" : "run " + site_.command("resync");
    check.difference = shortened(finding_->words + "; " + remedy);
  } else {
    check.cursor = std::move(checked.cursor);
  }
  return site_.apply(std::move(op));
}

}  // namespace cairn::mirror
