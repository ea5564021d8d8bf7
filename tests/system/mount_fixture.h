// MountFixture runs memory_mount on a temporary directory, for tests with real system calls. A separate process cleans
// up however the test ends, even if it is killed or a call hangs, because no signal can reach the test then.
#pragma once

#include <cerrno>
#include <chrono>
#include <cstring>
#include <dirent.h>
#include <functional>
#include <gtest/gtest.h>
#include <optional>
#include <set>
#include <string>
#include <sys/stat.h>
#include <vector>

#include "fs/mount/mount_registry.h"
#include "tests/support/patience.h"

namespace cairn {

class MountFixture : public ::testing::Test {
 protected:
  void SetUp() override;
  void TearDown() override;

  // Mounts; the options are memory_mount's.
  void mount(const std::vector<std::string>& options = {});
  // Runs memory_mount on any mountpoint. Returns its exit status, and its output in `said`.
  int run_mount_program(const std::string& mountpoint, const std::vector<std::string>& options, std::string* said);

  std::string path(const std::string& name) const { return mountpoint_ + "/" + name; }
  // Returns true if the process has ended in time.
  static bool wait_for_end(pid_t pid, std::chrono::milliseconds limit = kTestPatience);
  bool mounted() const;
  std::string log_text() const;
  bool logged(const std::string& text) const { return log_text().contains(text); }
  // Returns an option for mount(). Until let_go(), that mount's process cannot finish, and "user.stop-loop" blocks.
  std::string hold() const;
  void let_go() const;

  std::string folder_;
  int watchdog_ = -1;  // a pipe: cleans up if it is closed without a message, or open for too long
  std::string mountpoint_;
  MountRecord record_;  // after mount()
};

// Each test runs twice: with all features of the kernel, and without the newer ones.
class FuseFiles : public MountFixture, public ::testing::WithParamInterface<bool> {
 protected:
  void SetUp() override {
    MountFixture::SetUp();
    if (!HasFatalFailure()) mount_with({});
  }
  void mount_with(std::vector<std::string> options) {
    if (GetParam()) options.push_back("old_kernel");
    mount(options);
  }
};

// Write and read whole files with plain system calls. Errors fail the test.
void write_file_at(const std::string& path, std::string_view content);
std::string read_file_at(const std::string& path);
// Polls until the condition is true. Returns false if kTestPatience passes first.
bool eventually(const std::function<bool()>& condition);
// Runs `work` in a child process. Returns true if `work` did.
bool in_child(const std::function<bool()>& work);

inline struct stat stat_of(const std::string& path) {
  struct stat out{};
  EXPECT_EQ(0, ::lstat(path.c_str(), &out)) << path << ": " << std::strerror(errno);
  return out;
}

inline std::string pattern(size_t size, unsigned seed) {
  std::string text(size, '\0');
  for (size_t i = 0; i < size; ++i)
    text[i] = static_cast<char>((i * 2654435761u + seed * 97u) >> 13);
  return text;
}

// Returns errno for a call that should fail, 0 if it succeeded.
template <class T>
int error_of(T result) {
  return result == static_cast<T>(-1) ? errno : 0;
}

inline std::set<std::string> names_in(const std::string& folder) {
  std::set<std::string> names;
  DIR* open = ::opendir(folder.c_str());
  EXPECT_NE(nullptr, open) << std::strerror(errno);
  while (dirent* entry = ::readdir(open))
    EXPECT_TRUE(names.insert(entry->d_name).second) << entry->d_name << " twice";
  ::closedir(open);
  return names;
}

}  // namespace cairn
