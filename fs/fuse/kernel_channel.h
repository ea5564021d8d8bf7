// KernelChannel is between /dev/fuse and libfuse, and sees every buffer in both directions. libfuse 3.14 lacks flags
// and notifications that newer kernels have and Cairn needs (docs/internals/design.md 3.1).
//
// It receives requests and passes them to libfuse. The data of a WRITE goes to a separate Buffer, which
// the handler takes without copying. The answer to INIT is completed before it is sent. Notifications bypass libfuse.
//
// Event-loop thread only. Must outlive the fuse_session.
#pragma once

#include <cstddef>
#include <cstdint>
#include <linux/fuse.h>
#include <memory>
#include <string>

#include "common/base/buffer.h"
#include "common/base/ids.h"
#include "common/base/result.h"
#include "fs/fuse/caches/notifications.h"
#include "fs/fuse/kept_requests.h"
#include "fs/fuse/kernel_device.h"
#include "fs/fuse/kernel_features.h"

struct fuse_conn_info;
struct fuse_session;
struct iovec;

namespace cairn {

class KernelChannel;
class Requests;

// The userdata of a fuse_session.
struct FuseContext {
  KernelChannel* channel = nullptr;
  Requests* requests = nullptr;
};

class KernelChannel final : public KernelNotifications {
 public:
  // `root`: the inode that is node 1 for the kernel. Only this class translates between the two. `max_background`: how
  // many requests the kernel may have waiting here.
  KernelChannel(KeptRequests& requests, KernelFeatures features, InodeId root, uint32_t max_background = 0);
  KernelChannel(const KernelChannel&) = delete;
  KernelChannel& operator=(const KernelChannel&) = delete;

  // Takes over the session's reads and writes. They go to `device` from now on, which must outlive the channel. `fd` is
  // the session's descriptor.
  Result<void> attach(fuse_session* session, int fd, KernelDevice& device);

  enum class Received {
    kRequest,
    kNothing,  // no request is waiting
    kEnded,    // unmounted, or aborted
  };
  // `got`: the result of KeptRequests::receive().
  Result<Received> accept(ssize_t got);
  // The inode that the kernel knows as FUSE_ROOT_ID.
  void set_root(InodeId root) { root_ = root; }

  // ---- for the mount's next process
  // The kernel's INIT, reduced to what was agreed. Valid once initialised().
  const std::string& agreed_init() const { return init_; }
  // Like accept(), for that message: libfuse accepts no request before it. The answer is dropped.
  void receive_init(std::string_view message);
  // Like accept(), for the next request of the previous process. False: none is left.
  bool receive_inherited();
  bool is_inherited() const { return is_inherited_; }  // the last request

  // The last request that was received; valid until the next one.
  const fuse_in_header& header() const { return requests_.header(); }
  std::byte* message() { return requests_.message().data(); }
  // Without the data of a WRITE.
  size_t message_bytes() const { return message_bytes_; }
  // The kernel's struct after the header. T must match the opcode.
  template <class T>
  const T& argument() const {
    return *reinterpret_cast<const T*>(requests_.message().data() + sizeof(fuse_in_header));
  }
  // False if the request certainly neither changes anything, nor opens a file for writing.
  bool may_change() const;
  // The data of the WRITE. Call it once.
  Buffer take_written() { return requests_.take_written(); }

  // Answers a request that libfuse has not got. False if the kernel no longer wants the answer.
  bool answer_without_effect(uint64_t request, int error, std::string_view body = {});

  // Requests the features that libfuse knows. complete_init_answer() adds the others.
  void agree(fuse_conn_info& connection) const;

  // The kernel has accepted the answer to INIT.
  bool initialised() const { return initialised_; }

  // The kernel leaves it to the mount to clear set-id bits, and tells it when to do so (since 5.12). Valid after INIT.
  bool kills_privileges() const { return (init_offered_ & FUSE_HANDLE_KILLPRIV_V2) != 0; }

  // The kernel enforces access control lists (since 4.9).
  bool keeps_acls() const { return (init_offered_ & FUSE_POSIX_ACL) != 0; }
  // Flags of the last SETXATTR: FUSE_SETXATTR_ACL_KILL_SGID.
  uint32_t setxattr_flags() const { return setxattr_flags_; }
  // The kernel sends these flags (since 5.13).
  bool has_setxattr_flags() const { return extended_setxattr_; }

  // The kernel checks the permission for chattr(1). It does since 5.13, whose protocol RHEL 8 has without the check.
  bool checks_flag_changes() const;
  // Refuses a kernel that would not keep its caches coherent. Valid after INIT.
  Result<void> check_version() const;
  // The members of KernelFeatures that users miss, and that the kernel has not offered, as "a,b". Valid after INIT.
  std::string missing_features() const;

  // See KernelFeatures::checks_setattr.
  bool checks_setattr() const { return checks_setattr_; }

  // Returns -ENOENT if the kernel does not know the inode or name.
  Task<int> notify(Notification what, std::shared_ptr<std::atomic<bool>> begun) override;
  bool expires_names() const override { return expires_names_; }

  // See KernelDevice::awaits().
  bool awaits(uint64_t request) const { return device_->awaits(request); }
  // See KernelDevice::about().
  std::string about(int thread, const char* file) const { return device_->about(thread, file); }
  // See KernelDevice::system_call().
  Task<Result<std::string>> system_call(int thread) const { return device_->system_call(thread); }
  uint32_t group_of(int thread) const { return device_->group_of(thread); }
  bool has_processes(uint32_t group) const { return device_ == nullptr || device_->has_processes(group); }

 private:
  static ssize_t read_hook(int fd, void* buffer, size_t size, void* userdata);
  static ssize_t write_hook(int fd, iovec* pieces, int count, void* userdata);
  // Rewrites the current request into one that libfuse knows.
  void translate();
  void translate_nodes();
  void mask_init_request();
  void take_setxattr_flags();
  void complete_init_answer(iovec* pieces, int count);

  KeptRequests& requests_;
  const KernelFeatures features_;
  InodeId root_;
  const uint32_t max_background_;
  KernelDevice* device_ = nullptr;
  size_t message_bytes_ = 0;
  std::string init_;
  bool repeats_init_ = false;
  uint64_t init_unique_ = 0;
  uint32_t init_offered_ = 0;
  uint32_t minor_ = 0;      // of the kernel's protocol
  uint32_t accepted2_ = 0;  // flags2 that are accepted in addition to libfuse's
  uint32_t setxattr_flags_ = 0;
  bool extended_setxattr_ = false;
  bool expires_names_ = false;
  bool is_inherited_ = false;
  bool checks_setattr_ = false;
  bool initialised_ = false;
};

}  // namespace cairn
