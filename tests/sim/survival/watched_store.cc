#include "tests/sim/survival/watched_store.h"

#include <optional>
#include <utility>

#include "chunkserver/store/key_layout.h"
#include "common/sim/memory_store.h"

namespace cairn::survival {

namespace {

// An OpenKv is a plain function, so there is no other way to pass it a watch.
std::map<std::pair<const Disk*, std::string>, StoreWatch*>& watches() {
  static std::map<std::pair<const Disk*, std::string>, StoreWatch*> all;
  return all;
}

Error disk_is_gone() {
  return {ErrorCode::kIo, "the disk was pulled out"};
}

class FailedIterator final : public KvIterator {
 public:
  void seek(std::string_view) override {}
  bool valid() const override { return false; }
  void next() override {}
  std::string_view key() const override { return {}; }
  std::string_view value() const override { return {}; }
  Result<void> status() const override { return disk_is_gone(); }
};

}  // namespace

class WatchedStore final : public KvStore {
 public:
  WatchedStore(std::unique_ptr<KvStore> store, StoreWatch& watch) : store_(std::move(store)), watch_(watch) {
    watch_.was_opened_ = true;
    watch_.versions_.clear();
    const std::string prefix = store_keys::prefix(store_keys::kChunkLetter);
    const std::unique_ptr<KvIterator> records = store_->iterate();
    for (records->seek(prefix); records->valid() && records->key().starts_with(prefix); records->next())
      note(records->key(), records->value());
  }

  Result<std::string> get(std::string_view key) const override {
    return watch_.failing_ ? disk_is_gone() : store_->get(key);
  }
  Result<std::string> get_cached(std::string_view key) const override {
    return watch_.failing_ ? disk_is_gone() : store_->get_cached(key);
  }
  std::unique_ptr<KvIterator> iterate() const override {
    return watch_.failing_ ? std::make_unique<FailedIterator>() : store_->iterate();
  }
  Result<void> write(const WriteBatch& batch, bool sync) override {
    const Result<void> written = store_->write(batch, sync);
    for (const WriteBatch::Change& change : batch.changes()) {
      if (written && change.key.starts_with(store_keys::kChunkLetter)) note(change.key, change.value);
    }
    return written;
  }
  Result<void> checkpoint(const std::string& target, const std::function<void()>& freeze) override {
    return store_->checkpoint(target, freeze);
  }
  uint64_t disk_bytes() const override { return store_->disk_bytes(); }

 private:
  void note(std::string_view key, std::optional<std::string_view> record) {
    const ChunkId chunk(store_keys::parse_number_key(key).value());
    if (!record) {
      watch_.changes_ += watch_.versions_.erase(chunk);
      return;
    }
    const uint64_t version = StoredChunkRecord::decode(*record).value().version;
    if (std::exchange(watch_.versions_[chunk], version) != version) ++watch_.changes_;
  }

  const std::unique_ptr<KvStore> store_;
  StoreWatch& watch_;
};

StoreWatch::StoreWatch(const Disk& disk, std::string folder, uint64_t& changes)
    : disk_(disk), folder_(std::move(folder)), changes_(changes) {
  watches()[{&disk_, folder_}] = this;
}

StoreWatch::~StoreWatch() {
  watches().erase({&disk_, folder_});
}

Result<std::unique_ptr<KvStore>> open_watched_store(Disk& disk, const std::string& folder) {
  Result<std::unique_ptr<KvStore>> store = open_memory_store(disk, folder);
  if (!store) return store;
  StoreWatch& watch = *watches().at({&disk, parent_folder(folder)});
  return std::unique_ptr<KvStore>(std::make_unique<WatchedStore>(std::move(*store), watch));
}

}  // namespace cairn::survival
