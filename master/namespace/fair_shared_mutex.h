// FairSharedMutex: a reader-writer lock that does not let new readers starve a writer, as glibc's lock does.
// Thread-safe; not recursive, not even for readers.
#pragma once

#include <mutex>
#include <shared_mutex>

namespace cairn {

class FairSharedMutex {
 public:
  void lock() {
    std::lock_guard guard(entry_);  // held while waiting, so that later readers wait behind this writer
    mutex_.lock();
  }
  void unlock() { mutex_.unlock(); }
  void lock_shared() {
    std::lock_guard guard(entry_);
    mutex_.lock_shared();
  }
  void unlock_shared() { mutex_.unlock_shared(); }

 private:
  std::mutex entry_;
  std::shared_mutex mutex_;
};

}  // namespace cairn
