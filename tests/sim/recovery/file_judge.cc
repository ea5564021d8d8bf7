#include "tests/sim/recovery/file_judge.h"

#include <algorithm>
#include <array>
#include <fmt/core.h>
#include <ranges>
#include <span>
#include <utility>

#include "common/namespace/snapshot_inodes.h"

namespace cairn::recovery {

namespace {

using Cause = FileState::Cause;

constexpr int64_t kForever = INT64_MAX;
constexpr int64_t kSealedWithinNs = 2'000'000'000;  // after a close

bool is_set_aside(const std::string& path, InodeId original) {
  return path.starts_with("lost+found/inode-" + to_string(original) + ".index-");
}

bool existed_at(const JudgedFile& file, int64_t wall_ns) {
  return std::ranges::any_of(file.lives, [=](auto life) { return life.first <= wall_ns && wall_ns < life.second; });
}

void end_life(JudgedFile& file, int64_t wall_ns) {
  if (!file.lives.empty()) file.lives.back().second = std::min(file.lives.back().second, wall_ns);
}

std::span<const FileState> since_oldest(const JudgedFile& file) {
  return std::span(file.states).subspan(file.oldest);
}

// The number of cells at the beginning that are equal. Both contents continue with zeros.
size_t equal_cells(Content one, Content other) {
  const size_t size = std::max(one.size(), other.size());
  one.resize(size);
  other.resize(size);
  const auto first_difference = std::ranges::mismatch(one, other).in1;
  return first_difference == one.end() ? SIZE_MAX : static_cast<size_t>(first_difference - one.begin());
}

bool has_chunk(const JudgedFile& file, ChunkId chunk) {
  return chunk && std::ranges::count(file.states, chunk, &FileState::chunk) > 0;
}

// The last change whose outcome is known. Null if a later one has failed.
const FileState* last_change(const JudgedFile& file) {
  for (const FileState& state : file.states | std::views::reverse) {
    if (state.cause == Cause::kFailure) break;
    if (state.cause != Cause::kUnsyncedWrite && state.cause != Cause::kRead) return &state;
  }
  return nullptr;
}

}  // namespace

const char* name_of(Cause cause) {
  constexpr std::array kCauses = {"create", "write",  "unsynced write", "truncate",
                                  "clone",  "delete", "failure",        "read"};
  return kCauses.at(std::to_underlying(cause));
}

// ---------------------------------------------------------------- the users' changes

void FileJudge::create(InodeId inode, std::string path, FileState state) {
  files_[inode] = {.path = std::move(path), .lives = {{state.ended_ns, kForever}}};
  add_state(inode, std::move(state));
}

void FileJudge::freeze(InodeId inode, std::string path, InodeId source, FileState state) {
  const JudgedFile& original = files_.at(source);
  state.content = original.content();
  JudgedFile& file = files_[inode] = {.path = std::move(path), .lives = {{state.ended_ns, kForever}}};
  if (!original.is_known()) {
    file.states = original.states;
    state.cause = Cause::kFailure;
  }
  add_state(inode, std::move(state));
  file.is_mixed = !original.is_known();
  file.due = original.due;
  file.needs_late_parts = original.needs_late_parts;
  file.was_read = original.was_read;
}

void FileJudge::add_state(InodeId inode, FileState state) {
  JudgedFile& file = files_.at(inode);
  state.era = era_;
  // A user who changes a file gives up its lost writes, also in the files that shared its chunk.
  std::erase_if(kept_, [&](const auto& kept) { return has_chunk(file, kept.second.chunk); });
  if (state.cause == Cause::kDelete) {
    file.exists = false;
    end_life(file, state.begun_ns);
  }
  const bool cuts = state.cause == Cause::kTruncate || state.cause == Cause::kClone;
  if (cuts && !state.content.empty()) file.cut = std::min(file.cut, state.content.size());
  if (state.cause == Cause::kTruncate && !state.content.empty() && !file.content().empty())
    file.cut = std::min(file.cut, file.content().size());
  const bool adds_hole =
      file.has_tail && std::ranges::count(state.content | std::views::drop(file.content().size()), 0) > 0;
  if (adds_hole && gaps_.excuse(Gap::kOldDataInHole)) file.is_mixed = true;
  if (state.cause == Cause::kFailure) {
    file.is_mixed = true;
    if (state.content.size() < file.content().size()) file.due.reset();
  } else if (state.cause != Cause::kUnsyncedWrite) {
    if (state.content.empty()) file.is_mixed = file.has_tail = false;
    file.is_settled = file.was_read = true;
    file.due = state.data();
    file.needs_late_parts = false;
  }
  file.states.push_back(std::move(state));
}

void FileJudge::share_loss(InodeId clone, InodeId source) {
  if (!files_.at(source).due) files_.at(clone).due.reset();
  files_.at(clone).needs_late_parts = files_.at(source).needs_late_parts;
}

void FileJudge::close(InodeId inode, int64_t now_ns) {
  for (FileState& state : files_.at(inode).states)
    state.closed_ns = std::min(state.closed_ns, now_ns);
}

// ---------------------------------------------------------------- recoveries

void FileJudge::lose_masters() {
  const std::set<ChunkId> chunks = disks_.chunks_on(disks_.all());
  for (const ChunkId chunk : chunks) {
    if (era_ > 0 && was_bumped(chunk)) bumped_.insert(chunk);
  }
  for (const ChunkId chunk : chunks)
    version_at_loss_ = std::max(version_at_loss_, disks_.highest_version(chunk));
  for (const auto& [inode, file] : files_) {
    const FileState* last = last_change(file);
    if (!file.exists || !last || last->era != era_ || &file.states.back() != last) continue;
    if (last->data().newest != 0 && disks_.hold(disks_.all(), last->data())) kept_[inode] = last->data();
  }
}

std::set<InodeId> FileJudge::findable() const {
  std::set<InodeId> inodes;
  for (const auto& [inode, data] : kept_) {
    if (disks_.serve(disks_.present(), data)) inodes.insert(inode);
  }
  return inodes;
}

bool FileJudge::has_only_older_copy() const {
  return std::ranges::any_of(kept_ | std::views::values, [this](const Data& data) {
    const auto is_older = [&](const auto& piece) { return piece.version < disks_.highest_version(data.chunk); };
    return !disks_.hold(disks_.present(), data) && std::ranges::any_of(disks_.pieces_of(data.chunk), is_older);
  });
}

void FileJudge::restore(const RestoredMetadata& restored, const std::map<InodeId, std::string>& paths, int64_t now_ns) {
  rescued_.clear();
  for (auto& [inode, file] : files_) {
    end_life(file, restored.lost_ns);
    const bool existed = existed_at(file, restored.as_of_ns);
    const bool is_left_out = in_snapshot(inode) && !file.exists;
    if (existed && !is_left_out && !paths.contains(inode)) record_.fail("the recovery has lost " + describe(inode));
    choose_states(file, restored, existed);
    if (restored.is_rescue) expect_rescue(inode, file, restored);
    if (kept_.contains(inode) && disks_.serve(restored.reported, kept_.at(inode))) adopted_.insert(inode);
    file.exists = false;
  }
  for (const auto& [inode, path] : paths) {
    const auto original = std::ranges::find_if(files_, [&](const auto& one) { return is_set_aside(path, one.first); });
    if (!files_.contains(inode)) {
      // Otherwise its creation has failed, and it must be empty.
      JudgedFile found{.path = path, .states = {{.may_return = true}}, .is_settled = false};
      if (original != files_.end()) found.states = original->second.states;
      found.is_mixed = original != files_.end();
      files_[inode] = std::move(found);
    }
    JudgedFile& file = files_.at(inode);
    file.path = path;
    file.exists = true;
    file.lives.emplace_back(now_ns, kForever);
  }
  ++era_;
  has_old_sizes_ |= !restored.is_rescue || restored.findable.size() < kept_.size();
  era_began_ns_ = now_ns;
}

// Decides which states of the file the recovery may bring back.
void FileJudge::choose_states(JudgedFile& file, const RestoredMetadata& restored, bool existed) {
  size_t saved = 0;
  bool was_written_in_era = era_ == 0;
  for (size_t i = 0; existed && i < file.states.size() && file.states[i].ended_ns <= restored.as_of_ns; ++i) {
    saved = i;
    was_written_in_era |= file.states[i].era == era_ && file.states[i].cause == Cause::kWrite;
  }
  // A second rescue can bring back what the first recovery has missed.
  file.oldest = was_written_in_era ? saved : std::min(file.oldest, saved);
  const std::span<const FileState> states = since_oldest(file);

  for (size_t i = 0; i < file.states.size(); ++i) {
    FileState& state = file.states[i];
    const auto replaces = [&](const FileState& other) {
      return other.chunk && other.chunk == state.chunk && other.data().newest > state.data().newest &&
             (other.era == era_ || !bumped_.contains(other.chunk)) && disks_.serve(restored.reported, other.data());
    };
    state.may_return = i >= file.oldest && state.cause != Cause::kDelete && std::ranges::none_of(states, replaces);
  }
  const FileState& first = states.front();
  const auto is_equal = [&](const FileState& state) { return state.content == first.content; };
  const auto is_in_place = [&](const FileState& state) {
    return state.chunk == first.chunk || state.cause == Cause::kUnsyncedWrite;
  };
  // A clone or snapshot of an older copy follows its chunk.
  const bool may_follow = era_ > 0 && !first.content.empty() && std::ranges::any_of(states, [this](const auto& state) {
                            return state.cause == Cause::kClone && has_lost_writes(state.data());
                          });
  const bool has_failed = std::ranges::count(file.states, Cause::kFailure, &FileState::cause) > 0;
  // recovery.md: a rescue guesses the size. So the old tail can return next to this era's writes.
  const bool may_grow = restored.is_rescue && file.had_tail && std::ranges::any_of(states, [this](const auto& state) {
                          return state.era == era_ && state.cause != Cause::kRead;
                        });
  file.is_mixed = may_follow || may_grow || has_failed || (era_ > 0 && file.is_mixed);
  file.is_settled = existed && std::ranges::all_of(states, is_equal);
  file.was_read = false;
  const FileState* last = last_change(file);
  const bool is_due =
      existed && last && !file.is_mixed && (era_ == 0 || file.due) && std::ranges::all_of(states, is_in_place);
  if (!is_due) file.due.reset();
}

void FileJudge::expect_rescue(InodeId inode, const JudgedFile& file, const RestoredMetadata& restored) {
  const FileState* last = last_change(file);
  if (!last || !restored.findable.contains(inode)) return;
  const bool was_missed = !file.exists;
  if (!was_missed && (last->era != era_ || restored.as_of_ns < era_began_ns_)) return;
  size_t cells = last->content.size();
  const FileState* written = last;
  while (written->cause == Cause::kTruncate && !written->content.empty())
    cells = std::min(cells, (--written)->content.size());
  if (written->cause != Cause::kWrite) return;
  const bool was_open = std::ranges::any_of(file.states, [&](const FileState& state) {
    return state.begun_ns <= restored.as_of_ns && state.closed_ns >= restored.as_of_ns - kSealedWithinNs;
  });
  // A chunk that is cut before it is sealed may stay open.
  const auto cuts_open_chunk = [&](const FileState& write, const FileState& next) {
    return next.cause == Cause::kTruncate && write.closed_ns >= next.begun_ns - kSealedWithinNs &&
           next.begun_ns <= restored.as_of_ns;
  };
  const bool stayed_open = std::ranges::adjacent_find(file.states, cuts_open_chunk) != file.states.end();
  const bool may_end_at_cut = was_open || stayed_open || !disks_.has_copy(last->data());
  const size_t uncut_cells = may_end_at_cut ? std::min(cells, file.cut) : cells;
  rescued_.push_back({inode, static_cast<size_t>(written - file.states.data()), cells, uncut_cells});
}

void FileJudge::check_rescued(const std::map<InodeId, Content>& read) {
  for (const Rescued& rescued : std::exchange(rescued_, {})) {
    const auto has_data = [&](const auto& found, size_t cells) {
      if (found.first != rescued.inode && !is_set_aside(files_.at(found.first).path, rescued.inode)) return false;
      return std::ranges::any_of(files_.at(rescued.inode).states | std::views::drop(rescued.state), [&](auto& state) {
        return state.cause != Cause::kRead && equal_cells(state.content, found.second) >= cells;
      });
    };
    const auto is_found = [&](size_t cells) {
      return std::ranges::any_of(read, [&](const auto& found) { return has_data(found, cells); });
    };
    if (!is_found(rescued.cells) && !(is_found(rescued.uncut_cells) && gaps_.excuse(Gap::kWritesPastTruncation)))
      record_.fail("the rescue has not found the last write of " + describe(rescued.inode));
    record_.count("files whose last write a rescue had to find");
  }
}

void FileJudge::accept(const Machine& machine) {
  for (const auto& [inode, data] : kept_) {
    const JudgedFile& file = files_.at(inode);
    if (!file.exists || !file.is_known() || file.states.back().chunk != data.chunk) continue;
    // A late replica may have become the chunk since the last read.
    const ChunkRecord chunk = machine.chunk_uncached(data.chunk).value_or(ChunkRecord());
    const bool is_in_use = disks_.serve_version(disks_.all(), data, chunk.version);
    if (!file.was_read || is_in_use || !disks_.serve(disks_.present(), data)) continue;
    // The older copy was written, recovered or cloned. Or parts do not show whether they have later writes.
    const bool may_give_up =
        was_bumped(data.chunk) || bumped_.contains(data.chunk) || chunk.shared || !disks_.has_copy(data);
    if (!may_give_up || !gaps_.excuse(Gap::kNewerDataGivenUp))
      record_.fail("the acceptance has given up newer data on a running chunkserver: " + describe(inode));
  }
  is_accepted_ = true;
  kept_.clear();
  adopted_.clear();
  for (auto& [inode, file] : files_) {
    file.needs_late_parts = lacks_parts(file, machine);
    // A file that was deleted or truncated returns only with the data that the disks still have.
    if (!file.needs_late_parts) continue;
    const uint64_t recorded = machine.chunk_uncached(file.due->chunk).value_or(ChunkRecord()).version;
    if (!disks_.hold(disks_.all(), *file.due, file.due->newest == 0 ? recorded : 0)) file.due.reset();
  }
}

// A lost chunk can be cloned, and a short one read from its first part.
bool FileJudge::lacks_parts(const JudgedFile& file, const Machine& machine) const {
  if (!file.due || !file.due->chunk || disks_.has_copy(*file.due)) return false;
  const Result<ChunkRecord> chunk = machine.chunk_uncached(file.due->chunk);
  return !file.was_read || (chunk && !chunk->redundancy().is_readable());
}

bool FileJudge::lacks_parts(const Machine& machine) const {
  return std::ranges::any_of(files_ | std::views::values,
                             [&](const JudgedFile& file) { return file.exists && lacks_parts(file, machine); });
}

// ---------------------------------------------------------------- checks

// A state can return with another size. Its cells past `cut` may be missing.
bool FileJudge::may_show(const JudgedFile& file, const Content& content, size_t cut) const {
  const auto size_of = [](const FileState& state) { return state.content.size(); };
  const auto [shortest, longest] = std::ranges::minmax(since_oldest(file) | std::views::transform(size_of));
  if (content.size() < shortest || content.size() > longest) return false;
  return std::ranges::any_of(file.states, [&](const FileState& state) {
    const size_t equal = std::min(content.size(), equal_cells(state.content, content));
    const bool rest_is_zeros = std::ranges::all_of(content | std::views::drop(equal), [](Stamp s) { return s == 0; });
    return state.may_return && rest_is_zeros && equal >= std::min(content.size(), cut);
  });
}

bool FileJudge::has_own_cells(const JudgedFile& file, const Content& content) const {
  std::set<std::pair<size_t, Stamp>> cells;
  for (const auto& [inode, other] : files_) {
    for (const FileState& state : other.states) {
      if (&other != &file && !has_chunk(file, state.chunk)) continue;
      for (size_t place = 0; place < state.content.size(); ++place)
        cells.emplace(place, state.content[place]);
    }
  }
  for (size_t place = 0; place < content.size(); ++place) {
    if (content[place] != 0 && !cells.contains({place, content[place]})) return false;
  }
  return true;
}

bool FileJudge::has_lost_writes(Data data) const {
  for (const auto& [inode, file] : files_) {
    for (const FileState& state : file.states) {
      const bool is_of_chunk = state.chunk == data.chunk || state.cause == Cause::kUnsyncedWrite;
      if (is_of_chunk && state.era < era_ && has_chunk(file, data.chunk) && state.data().newest > data.newest)
        return true;
    }
  }
  return false;
}

void FileJudge::check_read(InodeId inode, const Content& content, const FileChunk& chunk, int64_t now_ns) {
  JudgedFile& file = files_.at(inode);
  const bool is_right = file.is_mixed ? has_own_cells(file, content)
                        : file.is_settled
                            ? content == file.content()
                            : may_show(file, content, SIZE_MAX) ||
                                  (may_show(file, content, file.cut) && gaps_.excuse(Gap::kWritesPastTruncation));
  if (!is_right) return record_.fail(fmt::format("a read gives {} for {}", text_of(content), describe(inode)));
  gaps_.count_read(!file.is_mixed);
  file.was_read = true;
  file.version = chunk.chunk.version;
  const auto is_longer = [&](const DiskContents::Piece& piece) {
    return piece.version == file.version && piece.content.size() > content.size();
  };
  if (has_old_sizes_ && chunk.id && chunk.limit == UINT32_MAX && !was_bumped(chunk.id))
    file.has_tail |= std::ranges::any_of(disks_.pieces_of(chunk.id), is_longer);
  file.had_tail |= file.has_tail;
  if (file.is_mixed || file.is_settled) return;
  if (content != file.content()) record_.count("files that have lost changes in a recovery");
  if (!content.empty()) file.cut = std::min(file.cut, content.size());
  file.states.push_back({.cause = Cause::kRead,
                         .content = content,
                         .chunk = chunk.id,
                         .begun_ns = now_ns,
                         .ended_ns = now_ns,
                         .era = era_});
  file.is_settled = true;
  // An empty file can be read without its chunk, and a short one from the parts that a deletion has left.
  const bool is_whole = chunk.chunk.is_coded() ? disks_.serve_version(disks_.all(), {chunk.id}, file.version)
                                               : disks_.hold(disks_.all(), {chunk.id});
  if (!content.empty() && (!chunk.id || is_whole)) file.due = file.states.back().data();
}

void FileJudge::check_unreadable(InodeId inode) {
  const JudgedFile& file = files_.at(inode);
  record_.count("files that stay lost");
  if (!file.due || !file.due->chunk) return;
  const bool needs_lost_disk = !disks_.serve(disks_.present(), *file.due) &&
                               std::ranges::any_of(disks_.pieces_of(file.due->chunk), [this](const auto& piece) {
                                 return !disks_.present().contains(piece.disk);
                               });
  if (!needs_lost_disk && !(file.needs_late_parts && gaps_.excuse(Gap::kLateParts)))
    record_.fail("the file stays lost: " + describe(inode));
}

void FileJudge::check_disks() {
  for (const auto& [inode, data] : kept_) {
    if (disks_.hold(disks_.all(), data)) continue;
    const bool is_overtaken = !adopted_.contains(inode) && (was_bumped(data.chunk) || bumped_.contains(data.chunk));
    if (is_overtaken && gaps_.excuse(Gap::kNewerDataGivenUp)) continue;
    record_.fail("the newest data was deleted: " + describe(inode));
  }
  // A late replica replaces a chunk that has no copy.
  for (auto& [inode, file] : files_) {
    const Data shown = file.states.back().data();
    if (era_ == 0 || !file.exists || !file.is_known() || !shown.chunk || !has_lost_writes(shown)) continue;
    if (!disks_.serve_version(disks_.present(), {shown.chunk}, file.version)) file.is_mixed = true;
  }
}

std::string FileJudge::describe(InodeId inode) const {
  const JudgedFile& file = files_.at(inode);
  std::string text = fmt::format("{} (inode {})", file.path, inode.value);
  std::set<ChunkId> chunks;
  for (const FileState& state : since_oldest(file)) {
    text += fmt::format("\n    era {}: {} {} in chunk {}{}", state.era, name_of(state.cause), text_of(state.content),
                        to_string(state.chunk), state.may_return ? ", may return" : "");
    if (state.chunk) chunks.insert(state.chunk);
  }
  for (const ChunkId chunk : chunks)
    text += "\n    " + disks_.describe(chunk);
  return text;
}

}  // namespace cairn::recovery
