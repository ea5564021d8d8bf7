#include "tests/sim/rules/file_calls.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "fs/client/client.h"
#include "tests/sim/tree_model.h"

namespace cairn::rule_sim {

namespace {
Witness directory_witness(uint64_t place) {
  return {Witness::Kind::kDirectory, directory_of(place)};
}

// The file has at least so many cells.
size_t cells_min(const File& file) {
  size_t cells = file.cells_max;
  while (cells > 0 && std::ranges::count(file.history.possible(kFirstCell + cells - 1), 0) > 0)
    --cells;
  return cells;
}
}  // namespace

std::string cell_content(size_t file, size_t cell, uint64_t value) {
  std::string content = fmt::format("{} in cell {} of file {} ", value, cell, file);
  content.resize(kCellBytes, static_cast<char>('a' + value % 26));
  return value == 0 ? std::string(kCellBytes, '\0') : content;
}

std::string FileCalls::place_text(uint64_t place) const {
  return scene_.rules.now().path(directory_of(place)) + '/' + file_name(place);
}

// If the file's place is not sure, the file may be gone, and all its changes with it.
void FileCalls::end_change(const Call& call, File& file, const Result<void>& done, Verdict verdict) {
  using enum FileHistory::Outcome;
  if (!file.has_sure_place()) {
    verdict.refusals.insert({ErrorCode::kStale, ErrorCode::kNotFound});
    scene_.may_lose(file, call.mount, call.began);
    // It may be in the trash, and the lost data of a removed file causes no error.
    if (file.trash_of && std::ranges::count(file.history.possible(kPlace), 0) > 0)
      file.history.reported(call.mount, file.witness());
  }
  if (done && scene_.mounts[call.mount].is_late) verdict.may_pass = true;
  scene_.end(call, done, verdict, file.witness());
  // A request that is repeated may be refused after its first attempt has had its effect.
  file.history.end(done ? kAccepted : verdict.may_pass ? kUnknown : kRefused, scene_.order);
  file.user.reset();
}

// ---------------------------------------------------------------- content

Verdict FileCalls::content_verdict(const Call& call, const File& file, size_t cells, const Result<void>& done) const {
  Verdict verdict;
  bool may_be_removed = false;
  for (const uint64_t place : file.history.possible(kPlace)) {
    if (place == 0) {  // no rule applies to a removed file that is still open
      verdict.may_pass = may_be_removed = true;
      continue;
    }
    for (const Rules* rules : scene_.rules.since(call.rules_mark)) {
      const auto add = [&](Need of_root, Need of_others) {
        if (file.owner == 0) verdict.add(rules->refusals(call.mount, directory_of(place), of_root));
        if (file.owner != 0 || file.may_be_mapped)
          verdict.add(rules->refusals(call.mount, directory_of(place), of_others));
      };
      if (cells <= file.cells_max) add(Need::kOverwrite, Need::kChange);
      if (cells > cells_min(file)) add(Need::kGrow, Need::kAdd);
    }
  }
  if (!verdict.may_pass && file.squashed.contains(call.mount))
    verdict.may_pass = done ? scene_.gaps.excuse(Gap::kRootMovesIntoExport) : !scene_.gaps.is_strict();
  // If a removed file's directory is gone, too, any of the mount's exports may count.
  const bool is_refused = done.failed_with(ErrorCode::kReadOnly) || done.failed_with(ErrorCode::kAccess);
  if (!may_be_removed || !is_refused || scene_.mounts[call.mount].suspected.contains(file.witness())) return verdict;
  for (size_t other = 0; other < kFirstInner && !verdict.refusals.contains(done.code()); ++other) {
    const Refusals refusals = scene_.rules.now().refusals(call.mount, other, Need::kOverwrite);
    if (refusals.contains(done.code()) && scene_.gaps.excuse(Gap::kRemovedFileRefused))
      verdict.refusals.insert(done.code());
  }
  return verdict;
}

Task<void> FileCalls::write(size_t mount, File* file) {
  Random& random = *scene_.random;
  const size_t end_now = cells_min(*file);
  const size_t first = std::min(random.chance(1, 2) ? end_now : random.below(end_now + 1), kCellsMax - 1);
  const size_t end = std::min(first + 1 + random.below(3), kCellsMax);
  const Call call = scene_.begin(mount, fmt::format("write file {}, cells {} to {}", file->number, first, end - 1));
  file->user = mount;
  std::string data;
  for (size_t cell = first; cell < end; ++cell) {
    file->history.begin(mount, kFirstCell + cell, call.began, {file->witness()}, call.began);
    data += cell_content(file->number, cell, call.began);
  }
  const size_t cells_before = std::exchange(file->cells_max, std::max(file->cells_max, end));
  auto& handles = scene_.mounts[mount].handles;
  Result<void> done;
  if (!handles.contains(file->number)) {
    (void)co_await scene_.look_up(mount, file);
    const auto opened = co_await scene_.fs(mount).open(file->inode, {.read = true, .write = true});
    if (opened) handles[file->number] = opened->handle;
    done = outcome_of(opened);
  }
  const bool is_open = done.has_value();
  if (is_open) done = co_await scene_.fs(mount).write(handles[file->number], first * kCellBytes, Buffer::copy_of(data));
  scene_.apply_dangers();
  const size_t cells_after = std::exchange(file->cells_max, cells_before);
  const Verdict verdict = content_verdict(call, *file, end, done);
  if (done || verdict.may_pass) file->cells_max = cells_after;  // end_change judges whether it was right to accept
  end_change(call, *file, done, verdict);
  // Such an error may be a refusal, but also the report of a loss.
  if (is_open && !done && scene_.mounts[mount].suspected.contains(file->witness()))
    file->history.reported(mount, file->witness());
}

Task<void> FileCalls::close(size_t mount, File* file) {
  const auto handle = scene_.mounts[mount].handles.extract(file->number);
  if (!handle) co_return;
  const Call call = scene_.begin(mount, fmt::format("close file {}", file->number));
  file->user = mount;
  const Result<void> done = co_await scene_.fs(mount).flush(handle.mapped());
  co_await scene_.fs(mount).release(handle.mapped());
  scene_.apply_dangers();
  scene_.end(call, done, {.may_pass = true}, file->witness());
  file->user.reset();
}

Task<void> FileCalls::truncate(size_t mount, File* file) {
  const size_t cells = scene_.random->below(cells_min(*file) + 1);
  const Call call = scene_.begin(mount, fmt::format("truncate file {} to {} cells", file->number, cells));
  file->user = mount;
  for (size_t cell = cells; cell < file->cells_max; ++cell)
    file->history.begin(mount, kFirstCell + cell, 0, {file->witness()}, call.began);
  (void)co_await scene_.look_up(mount, file);
  const auto set = co_await scene_.fs(mount).set_attributes(file->inode, {.size = cells * kCellBytes});
  scene_.apply_dangers();
  end_change(call, *file, outcome_of(set), content_verdict(call, *file, cells, outcome_of(set)));
}

Task<void> FileCalls::set_xattr(size_t mount, File* file) {
  const Call call = scene_.begin(mount, fmt::format("setxattr file {}", file->number));
  file->user = mount;
  file->history.begin(mount, kXattr, call.began, {file->witness()}, call.began);
  (void)co_await scene_.look_up(mount, file);
  const Result<void> done =
      co_await scene_.fs(mount).set_xattr(file->inode, kXattrName, std::to_string(call.began), false, false);
  scene_.apply_dangers();
  end_change(call, *file, done, content_verdict(call, *file, 0, done));
}

// ---------------------------------------------------------------- names

void FileCalls::begin_move(const Call& call, File& file, uint64_t to) {
  std::set<Witness> witnesses;
  for (const uint64_t place : {file.place(), to}) {
    if (place != 0) witnesses.insert(directory_witness(place));
  }
  if (to != 0) witnesses.insert(file.witness());
  file.user = call.mount;
  file.history.begin(call.mount, kPlace, to, std::move(witnesses), call.began);
}

Task<void> FileCalls::create(size_t mount, size_t directory) {
  File& file = scene_.files.emplace_back(File{.number = scene_.files.size()});
  const uint64_t place = new_place(directory);
  const Call call = scene_.begin(mount, fmt::format("create file {} as {}", file.number, place_text(place)));
  file.creator = mount;
  file.first_directory = directory;
  file.creation_mark = call.rules_mark;
  begin_move(call, file, place);
  FileSystem& fs = scene_.fs(mount);
  Result<Entry> made = co_await fs.lookup(scene_.directories[directory], file_name(place));
  if (made) made = co_await fs.create(scene_.directories[directory], file_name(place), 0644, {});
  if (made) {
    file.inode = made->attributes.inode;
    file.owner = made->attributes.uid;
    const auto handle = fs.opened_by_create(file.inode, {.read = true, .write = true});
    if (handle) scene_.mounts[mount].handles[file.number] = *handle;
  }
  scene_.apply_dangers();
  const Verdict verdict = scene_.verdict(call, [&](const Rules& rules) {
    Refusals refusals = rules.refusals(mount, directory, Need::kAdd);
    const bool is_squashed = rules.export_for(mount, directory) == Export::kSquashed;
    if (made && is_squashed != (file.owner != 0)) refusals.insert(ErrorCode::kAccess);  // not with this owner
    return refusals;
  });
  end_change(call, file, outcome_of(made), verdict);
}

Task<Result<void>> FileCalls::rename(size_t mount, File* file, uint64_t to) {
  FileSystem& fs = scene_.fs(mount);
  const uint64_t from = file->place();
  const InodeId parent = scene_.directories[directory_of(from)], new_parent = scene_.directories[directory_of(to)];
  Result<void> done = co_await scene_.look_up(mount, file);
  if (!done) co_return done;
  const Result<Entry> target = co_await fs.lookup(new_parent, file_name(to));
  if (!target) co_return target.error();
  const RequestId request = ++requests_;
  done = co_await fs.rename(parent, file_name(from), new_parent, file_name(to), 0, {}, request);
  (void)fs.answering(request);
  co_return done;
}

Task<void> FileCalls::move(size_t mount, File* file, size_t directory) {
  const uint64_t from = file->place();
  const bool changes_box = box_of(directory) != box_of(directory_of(from));
  const auto begins_to_squash = [&](const Rules* rules) {
    const auto squashes = [&](size_t one) { return rules->export_for(mount, one) == Export::kSquashed; };
    return squashes(directory) && !squashes(directory_of(from));
  };
  const bool rules_change = scene_.export_changes + scene_.box_moves > 0;
  if (changes_box && rules_change && scene_.gaps.avoids(Gap::kLossBesideExportChange)) co_return;
  if (begins_to_squash(&scene_.rules.now()) && scene_.gaps.avoids(Gap::kRootMovesIntoExport)) co_return;
  const uint64_t to = new_place(directory);
  const Call call =
      scene_.begin(mount, fmt::format("rename file {} from {} to {}", file->number, place_text(from), place_text(to)));
  begin_move(call, *file, to);
  const bool expects_one_user = static_cast<Client&>(scene_.fs(mount)).master.knows_actor();
  if (changes_box) file->moves[mount] = {.directory = directory, .rules_mark = call.rules_mark};
  const Result<void> done = co_await rename(mount, file, to);
  // A mount learns only with its next renewal that its exports map users in different ways.
  if (std::ranges::any_of(scene_.rules.since(call.rules_mark), begins_to_squash)) {
    uint64_t& since = file->squashed.try_emplace(mount, call.began).first->second;
    if (expects_one_user) since = 0;
  }
  if (changes_box) file->moves[mount].has_ended = true;
  scene_.apply_dangers();
  const auto refusals = [&](const Rules& rules) {
    return rules.refusals_of_file_move(mount, directory_of(from), directory);
  };
  end_change(call, *file, done, scene_.verdict(call, refusals));
  if (done && changes_box) scene_.count("moves of files between boxes");
}

// The lost data of a removed file causes no error.
void FileCalls::begin_removal(const Call& call, File& file) {
  file.history.reported(call.mount, file.witness());
  file.trash_of.reset();
  begin_move(call, file, 0);
}

void FileCalls::end_removal(const Call& call, File& file, uint64_t from) {
  const auto has_trash = [from](const Rules* rules) { return rules->has_trash(directory_of(from)); };
  if (std::ranges::all_of(scene_.rules.since(call.rules_mark), has_trash)) file.trash_of = directory_of(from);
  file.removal_mark = call.rules_mark;
}

// A new leader ignores the open handle of a mount that may not see the file.
bool FileCalls::avoids_removal(const File& file) {
  for (size_t mount = 0; mount < kMounts && scene_.may_have_new_leader; ++mount) {
    const auto hides = [&](const Rules* rules) {
      return !rules->refusals(mount, directory_of(file.place()), Need::kSee).empty();
    };
    const bool is_open = scene_.mounts[mount].handles.contains(file.number);
    if (is_open && std::ranges::any_of(scene_.rules.since(file.creation_mark), hides))
      return scene_.gaps.avoids(Gap::kRemovedFileIgnored);
  }
  return false;
}

Task<void> FileCalls::replace(size_t mount, File* file, File* replaced) {
  if (avoids_removal(*replaced)) co_return;
  const uint64_t from = file->place(), to = replaced->place();
  const Call call = scene_.begin(mount, fmt::format("rename file {} from {} over file {} at {}", file->number,
                                                    place_text(from), replaced->number, place_text(to)));
  begin_move(call, *file, to);
  begin_removal(call, *replaced);
  Result<void> done = co_await scene_.look_up(mount, replaced);
  if (done) done = co_await rename(mount, file, to);
  scene_.apply_dangers();
  Verdict verdict =
      scene_.verdict(call, [&](const Rules& rules) { return rules.refusals(mount, directory_of(to), Need::kChange); });
  const bool has_target = replaced->has_sure_place();
  if (!has_target) verdict.refusals.insert({ErrorCode::kStale, ErrorCode::kNotFound});
  end_change(call, *file, done, verdict);
  using enum FileHistory::Outcome;
  replaced->history.end(done && has_target ? kAccepted : verdict.may_pass ? kUnknown : kRefused, scene_.order);
  replaced->user.reset();
  end_removal(call, *replaced, to);
  // The new file's data becomes durable first.
  if (done && has_target) scene_.check(call.what, file->history.synced(mount, file->witness(), call.began, kFirstCell));
  if (!done && scene_.mounts[mount].suspected.contains(file->witness())) file->history.reported(mount, file->witness());
}

Task<void> FileCalls::remove(size_t mount, File* file) {
  if (avoids_removal(*file)) co_return;
  FileSystem& fs = scene_.fs(mount);
  const uint64_t from = file->place();
  const Call call = scene_.begin(mount, fmt::format("unlink file {} at {}", file->number, place_text(from)));
  begin_removal(call, *file);
  const RequestId request = ++requests_;
  Result<void> done = co_await scene_.look_up(mount, file);
  if (done) done = co_await fs.unlink(scene_.directories[directory_of(from)], file_name(from), {}, request);
  (void)fs.answering(request);
  scene_.apply_dangers();
  const auto refusals = [&](const Rules& rules) { return rules.refusals(mount, directory_of(from), Need::kChange); };
  end_change(call, *file, done, scene_.verdict(call, refusals));
  end_removal(call, *file, from);
}

bool FileCalls::can_restore(const File& file) {
  return file.trash_of && file.place() == 0 && file.history.has_sure_change(kPlace);
}

Task<void> FileCalls::restore(size_t mount, File* file) {
  const size_t directory = *file->trash_of;
  const InodeId parent = scene_.directories[directory];
  const uint64_t place = new_place(directory);
  const Call call = scene_.begin(mount, fmt::format("restore file {} as {}", file->number, place_text(place)));
  begin_move(call, *file, place);
  const RestoreTrashOp op{.inode = file->inode, .new_parent = parent, .new_name = file_name(place)};
  const Result<MutationReply> restored = co_await change_trees(scene_.fs(mount), parent, op);
  scene_.apply_dangers();
  Verdict verdict;
  for (const Rules* rules : scene_.rules.since(call.rules_mark)) {
    verdict.add(rules->refusals(mount, directory, Need::kAdd));
    if (!rules->has_administrator(mount)) verdict.refusals.insert(ErrorCode::kPermission);
  }
  // The masters decide about the trash when the mount reports the removal.
  for (const Rules* rules : scene_.rules.since(file->removal_mark)) {
    if (!rules->has_trash(directory)) verdict.refusals.insert(ErrorCode::kNotFound);
  }
  end_change(call, *file, outcome_of(restored), verdict);
  if (restored) scene_.count("restored files");
}

// ---------------------------------------------------------------- syncs

Task<Result<void>> FileCalls::sync_file(Call call, File* file, bool* is_open) {
  FileSystem& fs = scene_.fs(call.mount);
  const auto& handles = scene_.mounts[call.mount].handles;
  const bool data_only = scene_.random->chance(1, 3);
  if (handles.contains(file->number)) {
    const Result<void> done = co_await fs.fsync(handles.at(file->number), data_only);
    co_return done;
  }
  (void)co_await scene_.look_up(call.mount, file);
  const auto opened = co_await fs.open(file->inode, {.read = true});
  *is_open = opened.has_value();
  if (!opened) co_return opened.error();
  const Result<void> done = co_await fs.fsync(opened->handle, data_only);
  co_await fs.release(opened->handle);
  co_return done;
}

Task<void> FileCalls::sync(size_t mount, Witness witness) {
  using enum Witness::Kind;
  File* const file = witness.kind == kFile ? &scene_.files[witness.number] : nullptr;
  const Call call =
      scene_.begin(mount, file                         ? fmt::format("fsync file {}", file->number)
                          : witness.kind == kDirectory ? "fsync " + scene_.rules.now().path(witness.number)
                                                       : "cairn sync");
  Result<void> done;
  bool is_open = true;
  if (file) {
    file->user = mount;
    done = co_await sync_file(call, file, &is_open);
    file->user.reset();
  } else if (witness.kind == kDirectory) {
    done = co_await scene_.fs(mount).fsync_directory(scene_.directories[witness.number]);
  } else {
    done = co_await scene_.fs(mount).sync_mount(kNever);
  }
  scene_.apply_dangers();
  if (!is_open) {
    const auto refusals = [&](const Rules& rules) {
      return file->has_sure_place() ? rules.refusals(mount, directory_of(file->place()), Need::kSee)
                                    : Refusals{ErrorCode::kStale};
    };
    co_return scene_.end(call, done, scene_.verdict(call, refusals), witness);
  }
  scene_.end(call, done, {.may_pass = true}, witness);
  for (File& one : scene_.files) {
    if (!done) one.history.reported(mount, witness);
    if (done)
      scene_.check(fmt::format("{}: file {}", call.what, one.number), one.history.synced(mount, witness, call.began));
  }
  auto& suspected = scene_.mounts[mount].suspected;
  if (done && suspected.contains(witness) && suspected[witness] < call.began) suspected.erase(witness);
}

}  // namespace cairn::rule_sim
