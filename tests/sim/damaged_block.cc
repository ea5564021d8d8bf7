#include "tests/sim/damaged_block.h"

#include <map>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/sim/memory_store.h"

namespace cairn {
namespace {

using BlockRecords = std::map<std::string, std::string, std::less<>>;

std::string block_path(const std::string& folder) {
  return folder + "/damaged-block";
}

Error checksum_mismatch() {
  return {ErrorCode::kCorrupt, "block checksum mismatch"};
}

bool is_in_block(const BlockRecords& block, std::string_view key, std::string_view value) {
  const auto found = block.find(key);
  return found != block.end() && found->second == value;
}

class BlockIterator final : public KvIterator {
 public:
  BlockIterator(std::unique_ptr<KvIterator> all, BlockRecords block, bool skips)
      : all_(std::move(all)), block_(std::move(block)), skips_(skips) {}
  void seek(std::string_view key) override {
    const bool before_end = key <= block_.rbegin()->first;
    all_->seek(key);
    moved(before_end);
  }
  void next() override {
    const bool before_end = key() < block_.rbegin()->first;
    all_->next();
    moved(before_end);
  }
  bool valid() const override { return all_->valid() && (skips_ || !failed_); }
  std::string_view key() const override { return all_->key(); }
  std::string_view value() const override { return all_->value(); }
  Result<void> status() const override { return failed_ ? checksum_mismatch() : Result<void>(); }

 private:
  void moved(bool from_before_end) {
    failed_ |= from_before_end && (!all_->valid() || key() >= block_.begin()->first);
    while (all_->valid() && is_in_block(block_, key(), value()))
      all_->next();
  }

  const std::unique_ptr<KvIterator> all_;
  const BlockRecords block_;
  const bool skips_;
  bool failed_ = false;
};

class DamageableStore;
// An OpenKv is a plain function, so there is no other way to reach the store of a running program.
std::map<const Disk*, DamageableStore*>& open_stores() {
  static std::map<const Disk*, DamageableStore*> stores;
  return stores;
}

class DamageableStore final : public KvStore {
 public:
  DamageableStore(std::unique_ptr<KvStore> store, Disk& disk, std::string folder, BlockRecords block)
      : store_(std::move(store)), disk_(disk), folder_(std::move(folder)), block_(std::move(block)) {
    open_stores()[&disk_] = this;
  }
  ~DamageableStore() override {
    std::erase_if(open_stores(), [this](const auto& entry) { return entry.second == this; });
  }

  Result<std::string> get(std::string_view key) const override { return checked(key, store_->get(key)); }
  Result<std::string> get_cached(std::string_view key) const override { return checked(key, store_->get_cached(key)); }
  std::unique_ptr<KvIterator> iterate() const override { return iterator(false); }
  std::unique_ptr<KvIterator> iterate_past_damage() const override { return iterator(true); }
  Result<void> write(const WriteBatch& batch, bool sync) override {
    if (block_.empty()) return store_->write(batch, sync);
    if (writes_before_merge_ == 0) return checksum_mismatch();
    --writes_before_merge_;
    return store_->write(batch, sync);
  }
  Result<void> checkpoint(const std::string& target, const std::function<void()>& freeze) override {
    return block_.empty() ? store_->checkpoint(target, freeze) : checksum_mismatch();
  }
  uint64_t disk_bytes() const override { return store_->disk_bytes(); }

  bool damage(std::string_view from, size_t records, uint64_t writes_before_merge) {
    BlockRecords block;
    ByteWriter out;
    const std::unique_ptr<KvIterator> it = store_->iterate();
    for (it->seek(from); it->valid() && block.size() < records; it->next()) {
      block.emplace(it->key(), it->value());
      out.string(it->key());
      out.string(it->value());
    }
    if (block.empty() || !write_file(disk_, block_path(folder_), out.str())) return false;
    block_ = std::move(block);
    writes_before_merge_ = writes_before_merge;
    return true;
  }

 private:
  Result<std::string> checked(std::string_view key, Result<std::string> value) const {
    return value && is_in_block(block_, key, *value) ? checksum_mismatch() : value;
  }
  std::unique_ptr<KvIterator> iterator(bool skips) const {
    if (block_.empty()) return store_->iterate();
    return std::make_unique<BlockIterator>(store_->iterate(), block_, skips);
  }

  const std::unique_ptr<KvStore> store_;
  Disk& disk_;
  const std::string folder_;
  BlockRecords block_;
  uint64_t writes_before_merge_ = 0;
};

}  // namespace

Result<std::unique_ptr<KvStore>> open_damageable_store(Disk& disk, const std::string& folder) {
  Result<std::unique_ptr<KvStore>> store = open_memory_store(disk, folder);
  if (!store) return store;
  const std::string saved = read_file(disk, block_path(folder)).value_or("");
  BlockRecords block;
  for (ByteReader in(saved); in.ok() && !in.at_end();) {
    const std::string_view key = in.string();
    block.emplace(key, in.string());
  }
  return std::unique_ptr<KvStore>(std::make_unique<DamageableStore>(std::move(*store), disk, folder, std::move(block)));
}

std::vector<std::string> keys_in_store(Disk& disk) {
  std::vector<std::string> keys;
  const std::unique_ptr<KvIterator> it = open_stores().at(&disk)->iterate();
  for (it->seek(""); it->valid(); it->next())
    keys.emplace_back(it->key());
  return keys;
}

bool damage_block(Disk& disk, std::string_view from, size_t records, uint64_t writes_before_merge) {
  return open_stores().at(&disk)->damage(from, records, writes_before_merge);
}

bool has_damaged_block(Disk& disk, const std::string& folder) {
  return disk.exists(block_path(folder)).value_or(false);
}

void damage_checkpoints(Disk& disk, const std::string& master_folder) {
  const std::string folder = master_folder + "/checkpoints/";
  for (const std::string& name : disk.list(folder).value()) {
    // Finished checkpoints have a hyphen between their index and their term, both with 16 digits.
    if (name.find('-') == 16) CHECK(write_file(disk, folder + name + "/state/journal", "damaged").has_value());
  }
}

}  // namespace cairn
