// ScriptedKernel is a kernel with one FUSE mount, whose server is a test (fixture.h). It is either the model
// (tests/sim/kernel_model_test.cc) or Linux (tests/system/linux_kernel.cc).
//
// One thread. Calls run beside the test, and no method waits for an answer of the test.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace cairn {

// Each kind uses the fields of its system call. Paths start at the mount's root.
struct Syscall {
  enum Kind {
    kStat,
    kOpen,
    kMkdir,
    kUnlink,
    kRename,
    kLink,
    kList,
    kMountOn,
    kChmod,
    kFstat,
    kSeekEnd,
    kClose,
    kRead,
    kWrite,
    kLoad,   // from a shared mapping; EFAULT stands for SIGBUS
    kStore,  // the same
    kFsync,
    kTruncate,
    kAllocate,
    kCopy,    // copy_file_range, to the same offset
    kNotify,  // the server writes `data` to the device; what its header announces beyond that is at a bad address
  };
  Kind kind = kStat;
  std::string path;
  std::string to;
  int file = -1;
  int to_file = -1;
  int flags = 0;  // of open or fallocate
  uint64_t offset = 0;
  uint64_t size = 0;
  std::string data;
};

struct SyscallResult {
  int error = 0;
  int file = -1;
  uint64_t inode = 0;
  uint64_t size = 0;  // of the file, or the number of bytes copied
  std::string data;
};

class ScriptedKernel {
 public:
  virtual ~ScriptedKernel() = default;

  // Whether it is at least Linux `major`.`minor`.
  virtual bool is_since(int major, int minor) const = 0;
  virtual bool is_model() const = 0;

  // Mounts. From then on, `serve` gets each request during settle().
  virtual void mount(std::function<void(std::string_view)> serve) = 0;
  virtual void answer(std::string_view message) = 0;

  // Returns the number of the call.
  virtual size_t begin(const Syscall& call) = 0;
  virtual std::optional<SyscallResult> result(size_t call) const = 0;
  // Runs until each call has returned or sleeps.
  virtual void settle() = 0;
  // Runs until the condition holds. Returns false if it never does.
  virtual bool run_until(const std::function<bool()>& condition) = 0;

  // Whether the filesystem of a kMountOn is still mounted.
  virtual bool is_mounted(const std::string& path) const = 0;
};

}  // namespace cairn
