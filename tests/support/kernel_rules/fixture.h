// KernelRules is the fixture of the tests of a kernel's rules. It is the FUSE server of a ScriptedKernel, and answers
// each request at once, unless the test holds it. An answer describes the server's state at the time when it is sent.
//
// Inodes below 10 are directories. All directories have the names in `names_`, and all files have `content_`.
#pragma once

#include <cstring>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <linux/fuse.h>
#include <map>
#include <memory>
#include <ostream>
#include <string>
#include <vector>

#include "tests/support/kernel_rules/scripted_kernel.h"

namespace cairn {

struct KernelUnderTest {
  std::string name;
  std::function<std::unique_ptr<ScriptedKernel>()> make;  // null if this machine cannot run it
  friend void PrintTo(const KernelUnderTest& kernel, std::ostream* out) { *out << kernel.name; }
};

class KernelRules : public testing::TestWithParam<KernelUnderTest> {
 protected:
  using enum Syscall::Kind;
  using Call = size_t;
  static constexpr uint64_t kPage = 4096;
  static constexpr uint64_t kX = 20;  // the inode of the file "x"

  struct Request {
    fuse_in_header head{};
    std::string body;

    template <class T>
    T as() const {
      T value{};
      std::memcpy(&value, body.data(), std::min(sizeof value, body.size()));
      return value;
    }
  };

  void SetUp() override;

  // ---- calls

  // Returns when the call has returned or sleeps.
  Call begin(const Syscall& call);
  // Waits for the call. The test fails if it never returns.
  SyscallResult finish(Call call);
  SyscallResult run(const Syscall& call) { return finish(begin(call)); }
  bool waits(Call call) const { return !kernel_->result(call); }

  SyscallResult stat(const std::string& path) { return run({.kind = kStat, .path = path}); }
  int open(const std::string& path, int flags = O_RDWR);
  std::string read(int file, uint64_t offset, uint64_t size);
  void store(int file, uint64_t offset, const std::string& data);

  // ---- notifications, as calls

  static Syscall drop_attributes(uint64_t inode) { return drop_pages(inode, -1); }
  static Syscall drop_pages(uint64_t inode, int64_t offset = 0, int64_t size = 0);
  static Syscall drop_name(uint64_t parent, const std::string& name, uint32_t flags = 0);
  // FUSE_NOTIFY_STORE of the last byte, from a bad address.
  static Syscall notice_of_size(uint64_t inode, uint64_t size);

  // ---- requests

  // Holds requests of this kind from now on.
  void hold(uint32_t opcode) { hold_ = opcode; }
  // Waits for a held request, and holds no further ones. The test must answer it.
  Request take_held();
  // Begins the call, and takes its first request of this kind.
  std::pair<Call, Request> begin_until(uint32_t opcode, const Syscall& call);
  void answer(const Request& request);
  void refuse(const Request& request, int error);
  size_t asked(uint32_t opcode) const;
  // The ranges of all WRITEs so far, as in "0+4096 8192+10".
  std::string writes() const;

  std::unique_ptr<ScriptedKernel> kernel_;
  bool can_expire_names_ = false;
  std::map<std::string, uint64_t> names_ = {{"d", 2}, {"e", 3}, {"x", kX}, {"y", 21}};
  uint64_t name_seconds_ = 3600;
  std::string content_ = std::string(10 * kPage, 'x');

 private:
  void serve(std::string_view message);
  void send_answer(const Request& request);
  void reply(const Request& request, int error, const std::string& body = {});
  fuse_attr attributes_of(uint64_t inode) const;
  std::string entry(uint64_t inode) const;

  uint32_t hold_ = 0;
  std::vector<Request> held_;
  std::vector<Request> seen_;
};

}  // namespace cairn
