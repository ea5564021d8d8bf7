// HookedStore lets a test act between the moment when a job takes its view and the job's first read.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <utility>

#include "common/kv/kv_store.h"

namespace cairn {

class HookedStore final : public KvStore {
 public:
  // Wraps `store` in place.
  static HookedStore& wrap(std::unique_ptr<KvStore>& store) {
    auto hooked = std::make_unique<HookedStore>();
    HookedStore& wrapper = *hooked;
    wrapper.store_ = std::exchange(store, std::move(hooked));
    return wrapper;
  }
  // `hook` runs once, on the job's thread.
  void after_next_view(std::function<void()> hook) {
    const std::scoped_lock lock(mutex_);
    hook_ = std::move(hook);
  }

  std::unique_ptr<KvIterator> iterate() const override {
    std::unique_ptr<KvIterator> view = store_->iterate();
    std::unique_lock lock(mutex_);
    const std::function<void()> hook = std::exchange(hook_, nullptr);
    lock.unlock();
    if (hook) hook();
    return view;
  }
  Result<std::string> get(std::string_view key) const override { return store_->get(key); }
  Result<std::string> get_cached(std::string_view key) const override { return store_->get_cached(key); }
  Result<void> write(const WriteBatch& batch, bool sync) override { return store_->write(batch, sync); }
  Result<void> checkpoint(const std::string& target, const std::function<void()>& freeze) override {
    return store_->checkpoint(target, freeze);
  }
  Result<void> compact(std::string_view from, std::string_view to) override { return store_->compact(from, to); }
  uint64_t disk_bytes() const override { return store_->disk_bytes(); }

 private:
  std::unique_ptr<KvStore> store_;
  mutable std::mutex mutex_;
  mutable std::function<void()> hook_;
};

}  // namespace cairn
