#include "chunkserver/store/hard_disks/index_place.h"

#include <fmt/format.h>

#include "chunkserver/store/identity.h"
#include "chunkserver/store/index_age.h"
#include "common/base/error_words.h"
#include "common/base/log.h"
#include "common/kv/folder.h"

namespace cairn {
namespace {

// `from` and `to` are homes, as in index_home().
class IndexMove {
 public:
  IndexMove(Disk& disk, const StoreOptions& options, std::string from, std::string to, const OpenIndex& open)
      : disk_(disk), options_(options), from_(std::move(from)), to_(std::move(to)), open_(open) {}

  // Makes the new home usable. True: the old one has a copy of the index, which can go after the switch.
  Result<bool> prepare() {
    Result<void> step = finish_salvage(disk_, from_);
    if (!step) return step.error();
    const Result<bool> at_old = has_index(disk_, from_);
    const Result<bool> at_new = at_old ? has_index(disk_, to_) : at_old;
    if (!at_new) return at_new;
    if (!*at_old) {
      step = *at_new ? check_age(to_) : begin_empty();  // the operator has moved the index, or the store is new
      return step ? Result<bool>(false) : step.error();
    }
    const Result<bool> same = *at_new ? are_one_directory() : Result<bool>(false);
    if (!same || *same) return same ? Result<bool>(false) : same;
    const Result<uint64_t> start = prepare_starts();
    if (!start) return start.error();
    if (*at_new) step = check_is_replaceable(*start);
    if (!step) return step.error();
    step = copy();
    if (step) return true;
    (void)disk_.remove_tree(to_ + kMoving);
    return step.error();
  }

 private:
  static constexpr const char* kMoving = "/moving";

  Result<void> check_age(const std::string& home) const {
    const Result<std::unique_ptr<KvStore>> kv = open_(home + "/kv");
    if (!kv) return kv.error();
    WriteBatch unused;
    const Result<uint64_t> starts = count_start(disk_, options_.folder, home, **kv, unused);
    return starts ? Result<void>() : starts.error();
  }

  // Returns the number of the next start. STARTS may lag behind, which only an index in the data directory allows.
  Result<uint64_t> prepare_starts() const {
    const Result<std::unique_ptr<KvStore>> kv = open_(from_ + "/kv");
    if (!kv) return kv.error();
    WriteBatch unused;
    const Result<uint64_t> start = count_start(disk_, options_.folder, from_, **kv, unused);
    if (!start || *start == 1) return start;
    const Result<void> saved = save_starts(disk_, options_.folder, *start - 1);
    if (!saved) return saved.error();
    return count_start(disk_, options_.folder, to_, **kv, unused);
  }

  // The index at the new home may be the rest of an earlier move. But if this directory is a copy, it is the
  // original's.
  Result<void> check_is_replaceable(uint64_t start) const {
    const Result<std::unique_ptr<KvStore>> kv = open_(to_ + "/kv");
    const Result<uint64_t> starts = kv ? starts_of(**kv) : kv.error();
    if (!starts) return starts.error();
    if (*starts < start) return {};
    return Error(ErrorCode::kExists, to_ + " has a newer index, so this directory is an old copy");
  }

  Result<void> make_home() const {
    const Result<bool> has_parent = disk_.exists(parent_folder(to_));
    if (!has_parent) return has_parent.error();
    if (!*has_parent) return Error(ErrorCode::kNotFound, parent_folder(to_) + " does not exist");
    return make_durable_folder(disk_, to_);
  }

  Result<void> begin_empty() const {
    const Result<void> is_new = check_index_exists(disk_, options_.folder, from_);
    return is_new ? make_home() : is_new;
  }

  // Links, bind mounts and another spelling give a directory several names.
  Result<bool> are_one_directory() const {
    constexpr const char* kMark = "/kv/MARK";
    Result<void> step = disk_.remove_tree(to_ + kMark);
    if (step) step = write_file(disk_, from_ + kMark, "");
    if (!step) return step.error();
    Result<bool> same = disk_.exists(to_ + kMark);
    (void)disk_.remove(from_ + kMark);
    return same;
  }

  Result<void> copy() const {
    log_info("store.index_moves", "directory={} from={} to={}", quoted(options_.folder), quoted(from_), quoted(to_));
    Result<void> step = make_home();
    if (step) step = disk_.remove_tree(to_ + kMoving);
    if (step) step = disk_.make_folder(to_ + kMoving);
    if (!step) return step;
    const Result<std::vector<std::string>> names = disk_.list(from_ + "/kv");
    if (!names) return names.error();
    for (const std::string& name : *names) {
      if (step = copy_file(from_ + "/kv/" + name, to_ + kMoving + "/" + name); !step) return step;
    }
    step = disk_.sync_folder(to_ + kMoving);
    if (step) step = disk_.remove_tree(to_ + "/kv");
    if (step) step = disk_.rename(to_ + kMoving, to_ + "/kv");
    return step ? disk_.sync_folder(to_) : step;
  }

  // Leaves the space that all stores with an index there need to accept data.
  Result<void> copy_file(const std::string& from, const std::string& to) const {
    const Result<uint64_t> size = disk_.file_size(from);
    const Result<DiskSpace> space = size ? disk_.space(to_) : size.error();
    if (!space) return space.error();
    const uint64_t stores = to_ == options_.folder ? 1 : options_.indexes_beside;
    if (space->free_bytes < *size + stores * (options_.reserve_bytes + kChunkSizeBytes))
      return Error(ErrorCode::kNoSpace, to_ + " is too full");
    return copy_prefix(disk_, from, to, *size);
  }

  Disk& disk_;
  const StoreOptions& options_;
  const std::string from_;
  const std::string to_;
  const OpenIndex& open_;
};

}  // namespace

Result<void> place_index(Disk& disk, const StoreOptions& options, StoreIdentity& identity, const OpenIndex& open) {
  if (!options.indexes) return {};
  StoreIdentity moved = identity;
  moved.index = options.indexes->empty() ? "" : fmt::format("{}/{:016x}", *options.indexes, identity.store_id);
  if (moved.index == identity.index) return {};
  const std::string from = index_home(options.folder, identity);
  const std::string to = index_home(options.folder, moved);
  const Result<bool> copied = IndexMove(disk, options, from, to, open).prepare();
  if (!copied) {
    log_error("store.index_not_moved", "directory={} to={} error={}", quoted(options.folder), quoted(to),
              quoted(in_words(copied.error())));
    return {};
  }
  if (Result<void> switched = write_identity(disk, options.folder, moved); !switched) return switched;
  identity = std::move(moved);
  if (!*copied) return {};
  (void)disk.remove_tree(from + "/kv");  // a rest only takes space
  if (from != options.folder) (void)disk.remove(from);
  return {};
}

}  // namespace cairn
