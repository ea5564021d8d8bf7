#include "common/runtime/blocking_pool.h"

namespace cairn {

Future<void> BlockingPool::start(const std::shared_ptr<Work>& work) {
  Future<void> future = work->promise.emplace(executor()).future();
  submit([work] { work->run(); }, [work] { work->promise->set({}); });
  return future;
}

}  // namespace cairn
