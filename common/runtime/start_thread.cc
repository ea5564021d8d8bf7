#include "common/runtime/start_thread.h"

#include <csignal>
#include <pthread.h>
#include <system_error>
#include <utility>

namespace cairn {

std::optional<std::thread> start_thread(const std::string& name, size_t number, std::function<void()> work) {
  constexpr size_t kNameBytesMax = 15;
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);  // the thread inherits this mask
  std::optional<std::thread> thread;
  try {
    thread.emplace(std::move(work));
    const std::string suffix = "-" + std::to_string(number);
    pthread_setname_np(thread->native_handle(), (name.substr(0, kNameBytesMax - suffix.size()) + suffix).c_str());
  } catch (const std::system_error&) {
    thread.reset();
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return thread;
}

}  // namespace cairn
