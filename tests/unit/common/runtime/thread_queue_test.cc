#include "common/runtime/thread_queue.h"

#include <atomic>
#include <gtest/gtest.h>
#include <thread>

#include "common/runtime/real_world.h"

namespace cairn {
namespace {

using Queue = ThreadQueue<std::unique_ptr<int>>;
constexpr int kItems = 20'000;
constexpr int kLimit = 8;

Task<int> produce(std::shared_ptr<Queue> queue, const std::atomic<int>* taken) {
  int pushed = 0;
  for (bool open = true; open && pushed < kItems; ++pushed) {
    open = co_await queue->push(std::make_unique<int>(pushed), 1);
    if (open) EXPECT_LT(pushed - *taken, kLimit);
  }
  queue->close();
  co_return pushed;
}

Task<int> consume(std::shared_ptr<Queue> queue, int most, std::atomic<int>* taken) {
  while (*taken < most) {
    const std::optional<std::unique_ptr<int>> item = co_await queue->pop();
    if (!item) break;
    EXPECT_EQ(**item, (*taken)++);
  }
  queue->close();
  co_return *taken;
}

// Returns the numbers of pushed and of taken items.
std::pair<int, int> pass(int most) {
  const std::unique_ptr<RealWorld> consumer = RealWorld::make({});
  std::unique_ptr<RealWorld> producer;
  std::shared_ptr<Queue> queue;
  std::atomic<bool> ready = false;
  std::atomic<int> taken = 0;
  int pushed = 0;
  std::thread thread([&] {
    producer = RealWorld::make({});
    queue = std::make_shared<Queue>(producer->executor(), consumer->executor(), kLimit);
    ready = true;
    ready.notify_one();
    pushed = producer->run(produce(queue, &taken));
  });
  ready.wait(false);
  consumer->run(consume(queue, most, &taken));
  thread.join();
  return {pushed, taken};
}

TEST(ThreadQueue, PassesAllItemsInOrderWithinItsLimit) {
  EXPECT_EQ(pass(kItems + 1), std::pair(kItems, kItems));
}

TEST(ThreadQueue, ClosingItEndsTheProducersWait) {
  const auto [pushed, taken] = pass(100);
  EXPECT_EQ(taken, 100);
  EXPECT_LE(pushed, taken + kLimit + 1);
}

}  // namespace
}  // namespace cairn
