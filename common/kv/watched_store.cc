#include "common/kv/watched_store.h"

#include <utility>

#include "common/base/log.h"

namespace cairn {
namespace {

std::string damage_mark_in(const std::string& folder) {
  return folder + "/DAMAGED";
}

}  // namespace

bool is_marked_damaged(Disk& disk, const std::string& folder) {
  return disk.exists(damage_mark_in(folder)).value_or(false);
}

class WatchedStore::Iterator final : public KvIterator {
 public:
  explicit Iterator(const WatchedStore& store) : store_(store), iterator_(store.store_->iterate()) {}
  void seek(std::string_view key) override { iterator_->seek(key); }
  bool valid() const override { return iterator_->valid(); }
  void next() override { iterator_->next(); }
  std::string_view key() const override { return iterator_->key(); }
  std::string_view value() const override { return iterator_->value(); }
  Result<void> status() const override { return store_.watched(iterator_->status()); }

 private:
  const WatchedStore& store_;
  const std::unique_ptr<KvIterator> iterator_;
};

WatchedStore::WatchedStore(std::unique_ptr<KvStore> store, Disk& disk, std::string folder, std::string remedy,
                           OnDamage on_damage)
    : store_(std::move(store)),
      disk_(disk),
      folder_(std::move(folder)),
      remedy_(std::move(remedy)),
      on_damage_(std::move(on_damage)) {
  if (!is_marked_damaged(disk_, folder_)) return;
  damage_ = with_remedy("found before this start");
  log_error("kv.damaged", "error={}", quoted(damage_->context));
}

std::unique_ptr<KvIterator> WatchedStore::iterate() const {
  return std::make_unique<Iterator>(*this);
}

Result<void> WatchedStore::checkpoint(const std::string& target, const std::function<void()>& freeze) {
  if (std::optional<Error> known = damage()) return *known;
  return watched(store_->checkpoint(target, freeze));
}

std::optional<Error> WatchedStore::damage() const {
  std::scoped_lock lock(mutex_);
  return damage_;
}

Error WatchedStore::with_remedy(const std::string& what) const {
  return {ErrorCode::kCorrupt, folder_ + " is damaged (" + what + "). " + remedy_};
}

Error WatchedStore::found_damage(const Error& error) const {
  Error named = with_remedy(error.context);
  // Other threads wait until the mark exists: their errors may end the process.
  std::scoped_lock lock(mutex_);
  if (damage_) return named;
  damage_ = named;
  log_error("kv.damaged", "error={}", quoted(named.context));
  (void)write_file(disk_, damage_mark_in(folder_), "");  // without it, the next process meets the damage again
  if (on_damage_) on_damage_(named);
  return named;
}

}  // namespace cairn
