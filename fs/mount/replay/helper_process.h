// HelperProcess starts a helper (helper_protocol.h) when it is needed, and again after it has died.
//
// Event-loop thread only. It must outlive its tasks.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <sys/types.h>
#include <vector>

#include "common/runtime/owned_file.h"
#include "common/runtime/real_world.h"
#include "common/runtime/sync.h"

namespace cairn {

class HelperProcess {
 public:
  // `lock_file` still belongs to the caller.
  HelperProcess(RealWorld& world, int lock_file) : world_(world), lock_file_(lock_file), changed_(world.executor()) {}

  // One at a time. Returns the parts of the answer, joined.
  Task<Result<std::string>> ask(std::string order);
  // Ends the helper for good. It first finishes the call that it makes.
  void stop();

 private:
  Result<void> start();
  void receive();
  void close();

  RealWorld& world_;
  const int lock_file_;
  OwnedFile socket_;
  std::unique_ptr<RealWorld::Watch> watch_;
  std::vector<pid_t> children_;  // that were not waited for yet
  std::string parts_;
  std::optional<Result<void>> outcome_;
  bool is_stopped_ = false;
  Condition changed_;
};

}  // namespace cairn
