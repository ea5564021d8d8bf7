// WatchedStore passes all calls to another KvStore, and notices when one meets damage (kCorrupt). It then logs that
// once, adds the remedy to each such error, and leaves the file DAMAGED in the store's directory for the next process.
// Intact records stay readable. A damaged store makes no checkpoints, because they would replace intact ones.
//
// Threads as in KvStore. Iterators must not outlive the store. The Disk must outlive it.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "common/kv/kv_store.h"
#include "common/runtime/disk.h"

namespace cairn {

// Whether a WatchedStore has found damage in this directory. Blocking.
bool is_marked_damaged(Disk& disk, const std::string& folder);

class WatchedStore final : public KvStore {
 public:
  using OnDamage = std::function<void(const Error&)>;
  // `on_damage` may be empty. It is called at most once, on the thread that meets the damage, before that call returns.
  // It is not called for damage that an earlier process has found. Blocking.
  WatchedStore(std::unique_ptr<KvStore> store, Disk& disk, std::string folder, std::string remedy,
               OnDamage on_damage = {});

  Result<std::string> get(std::string_view key) const override { return watched(store_->get(key)); }
  Result<std::string> get_cached(std::string_view key) const override { return watched(store_->get_cached(key)); }
  std::unique_ptr<KvIterator> iterate() const override;
  std::unique_ptr<KvIterator> iterate_past_damage() const override { return store_->iterate_past_damage(); }
  Result<void> write(const WriteBatch& batch, bool sync) override { return watched(store_->write(batch, sync)); }
  Result<void> checkpoint(const std::string& target, const std::function<void()>& freeze) override;
  Result<void> compact(std::string_view from, std::string_view to) override {
    return watched(store_->compact(from, to));
  }
  uint64_t disk_bytes() const override { return store_->disk_bytes(); }

  // The first damage, with the remedy.
  std::optional<Error> damage() const;
  // Records damage in the store's files. Returns the error with the remedy.
  Error found_damage(const Error& error) const;

 private:
  class Iterator;

  template <class T>
  Result<T> watched(Result<T> result) const {
    if (result.failed_with(ErrorCode::kCorrupt)) return found_damage(result.error());
    return result;
  }
  Error with_remedy(const std::string& what) const;

  const std::unique_ptr<KvStore> store_;
  Disk& disk_;
  const std::string folder_;
  const std::string remedy_;
  const OnDamage on_damage_;
  mutable std::mutex mutex_;
  mutable std::optional<Error> damage_;  // guarded by mutex_
};

}  // namespace cairn
