#include "common/runtime/boot_id.h"

#include <bit>
#include <cstdlib>
#include <fstream>
#include <sys/mman.h>
#include <sys/utsname.h>
#include <sys/vfs.h>

#include "common/runtime/owned_file.h"

namespace cairn {
namespace {

// All memfds are in one filesystem, which gets its id at boot. Older kernels have none, or one that may not be random.
// 0: unknown.
uint64_t id_of_memfd_filesystem() {
  constexpr int kFirstLinux = 6;
  utsname kernel{};
  if (::uname(&kernel) != 0 || std::strtol(kernel.release, nullptr, 10) < kFirstLinux) return 0;
  const OwnedFile file(::memfd_create("cairn-machine", MFD_CLOEXEC));
  struct statfs filesystem{};
  return file && ::fstatfs(file.fd(), &filesystem) == 0 ? std::bit_cast<uint64_t>(filesystem.f_fsid) : 0;
}

}  // namespace

std::string read_machine_id(const std::string& boot_id, const char* mounts) {
  std::ifstream file(mounts);
  for (std::string line; std::getline(file, line);) {
    if (!line.contains("/.lxc-boot-id /proc/sys/kernel/random/boot_id ")) continue;
    if (const uint64_t id = id_of_memfd_filesystem(); id != 0) return "kernel-" + std::to_string(id);
  }
  return boot_id;
}

std::string read_boot_id(Random& random, const char* path) {
  std::ifstream file(path);
  std::string id;
  if (std::getline(file, id) && !id.empty()) return id;
  return "unknown-" + std::to_string(random.next_id());
}

}  // namespace cairn
