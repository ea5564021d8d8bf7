#include "fs/mount/restart/process_lock.h"

#include <cerrno>
#include <sys/mman.h>

#include "common/base/check.h"
#include "fs/client/state/state_memory.h"

namespace cairn {

ProcessLock::ProcessLock(int memory)
    : mutex_(static_cast<pthread_mutex_t*>(::mmap(nullptr, sizeof(pthread_mutex_t), PROT_READ | PROT_WRITE, MAP_SHARED,
                                                  memory, StateMemory::kFreePageOffset))) {
  CHECK(mutex_ != MAP_FAILED);
}

ProcessLock::~ProcessLock() {
  if (mutex_) ::munmap(mutex_, sizeof(pthread_mutex_t));
}

void ProcessLock::take_for_life() {
  pthread_mutexattr_t how;
  ::pthread_mutexattr_init(&how);
  ::pthread_mutexattr_setpshared(&how, PTHREAD_PROCESS_SHARED);
  ::pthread_mutexattr_setrobust(&how, PTHREAD_MUTEX_ROBUST);
  CHECK(::pthread_mutex_init(mutex_, &how) == 0 && ::pthread_mutex_lock(mutex_) == 0);
  ::pthread_mutexattr_destroy(&how);
  mutex_ = nullptr;  // the kernel needs the mapping
}

bool ProcessLock::is_held() {
  const int failure = ::pthread_mutex_trylock(mutex_);
  if (failure == EOWNERDEAD) ::pthread_mutex_consistent(mutex_);
  if (failure == 0 || failure == EOWNERDEAD) ::pthread_mutex_unlock(mutex_);
  return failure == EBUSY;
}

}  // namespace cairn
