// BoundedCalls waits only a limited time for functions that may hang on the mount. Each runs on its own thread. A call
// for a key whose function still runs waits for that one, so hanging threads do not pile up.
//
// Any thread. It must not be destroyed while a function runs.
#pragma once

#include <chrono>
#include <functional>
#include <future>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>

namespace cairn::csi_driver {

template <class T>
class BoundedCalls {
 public:
  // No value: the function has not returned in time.
  std::optional<T> run(const std::string& key, std::chrono::milliseconds wait, std::function<T()> function) {
    std::unique_lock guard(mutex_);
    auto [running, is_new] = running_.try_emplace(key);
    if (is_new) {
      std::packaged_task<T()> task([this, key, function = std::move(function)] {
        T value = function();
        const std::lock_guard ending(mutex_);
        running_.erase(key);
        return value;
      });
      running->second = task.get_future().share();
      std::thread(std::move(task)).detach();
    }
    const std::shared_future<T> result = running->second;
    guard.unlock();
    if (result.wait_for(wait) != std::future_status::ready) return std::nullopt;
    return result.get();
  }

 private:
  std::mutex mutex_;
  std::map<std::string, std::shared_future<T>> running_;
};

}  // namespace cairn::csi_driver
