#include "common/runtime/io_threads.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>

#include "common/runtime/resource_limits.h"
#include "common/runtime/start_thread.h"

namespace cairn {

// A loop belongs to the thread that creates it.
IoThreads::IoThreads(size_t count) {
  // A loop has four descriptors, and its connections need more. This also raises the limit.
  constexpr uint64_t kFilesPerThread = 32;
  if (count > 0) count = std::min<size_t>(count, usable_files() / kFilesPerThread);
  for (size_t number = 0; number < count; ++number) {
    auto one = std::make_unique<Thread>();
    auto ready = std::make_shared<std::atomic<bool>>(false);
    std::optional<std::thread> started = start_thread("io", number, [&own = *one, ready] {
      own.loop = std::make_shared<AsioLoop>(LoopOptions{});
      *ready = true;
      ready->notify_one();
      own.loop->run([&own] { return own.ends; });
    });
    if (!started) return;
    ready->wait(false);
    one->thread = std::move(*started);
    threads_.push_back(std::move(one));
  }
}

IoThreads::~IoThreads() {
  for (const std::unique_ptr<Thread>& one : threads_)
    one->loop->post([&own = *one] { own.ends = true; });
  for (const std::unique_ptr<Thread>& one : threads_)
    one->thread.join();
}

std::shared_ptr<AsioLoop> IoThreads::take() {
  if (threads_.empty()) return nullptr;
  return (*std::ranges::min_element(threads_, {}, [](const auto& one) { return one->loop.use_count(); }))->loop;
}

}  // namespace cairn
