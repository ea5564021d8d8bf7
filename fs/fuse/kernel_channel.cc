#define FUSE_USE_VERSION 314

#include "fs/fuse/kernel_channel.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <sys/uio.h>
#include <utility>

#include "common/base/check.h"
#include "fs/fuse/callers/own_users.h"

namespace cairn {

namespace {
// From <linux/fuse.h> of later kernels.
constexpr uint32_t kCopyFileRange64 = 53;  // FUSE_COPY_FILE_RANGE_64, 6.18
// The answer to FUSE_COPY_FILE_RANGE has 32 bits, so one call copies at most this much. Kernels since 2025 apply this
// limit themselves.
constexpr uint64_t kCopyMaxBytes = 0xFFFF'F000;
// Minor versions of the protocol:
constexpr uint32_t kMinorOfLinux5_10 = 32;
constexpr uint32_t kMinorOfLinux5_16 = 35;
constexpr uint32_t kMinorOfLinux6_16 = 44;
constexpr uint32_t kMinorOfLinux6_18 = 45;
// Each piece of a writev(2) takes one of these places. libfuse asks for max_write divided by the size of a page.
constexpr uint16_t kRequestPagesMin = 256;
constexpr int32_t kNotifyPrune = 9;     // FUSE_NOTIFY_PRUNE, 6.18
struct NotifyPruneOut {                 // fuse_notify_prune_out; node ids follow
  uint32_t count = 0;
  uint32_t padding = 0;
  uint64_t spare = 0;
};
// Bits of flags2:
constexpr uint32_t kDirectIoAllowMmap2 = 1U << 4;  // FUSE_DIRECT_IO_ALLOW_MMAP (1 << 36), 6.6
constexpr uint32_t kAllowIdmap2 = 1U << 8;         // FUSE_ALLOW_IDMAP (1 << 40), 6.12
constexpr uint32_t kHasExpireOnly2 = FUSE_HAS_EXPIRE_ONLY >> 32;
}  // namespace

KernelChannel::KernelChannel(KeptRequests& requests, KernelFeatures features, InodeId root, uint32_t max_background)
    : requests_(requests), features_(features), root_(root), max_background_(max_background) {}

Result<void> KernelChannel::attach(fuse_session* session, int fd, KernelDevice& device) {
  device_ = &device;
  static constexpr fuse_custom_io kHooks{.writev = write_hook, .read = read_hook};
  int failed = fuse_session_custom_io(session, &kHooks, fd);
  if (failed != 0) return Error(from_errno(-failed), "fuse_session_custom_io");
  return {};
}

Result<KernelChannel::Received> KernelChannel::accept(ssize_t got) {
  if (got < 0) {
    // ENOENT: the request was interrupted before it could be read.
    if (got == -EAGAIN || got == -EINTR || got == -ENOENT) return Received::kNothing;
    if (got == -ENODEV || got == -ENOTCONN || got == -ECONNABORTED) return Received::kEnded;
    if (got == -EBADMSG) return Error(ErrorCode::kIo, "malformed request from /dev/fuse");
    errno = static_cast<int>(-got);
    return errno_error("reading /dev/fuse");
  }
  translate();
  return Received::kRequest;
}

void KernelChannel::receive_init(std::string_view message) {
  requests_.pretend(message);
  repeats_init_ = true;
  translate();
}

bool KernelChannel::receive_inherited() {
  is_inherited_ = requests_.next_inherited();
  if (is_inherited_) translate();
  return is_inherited_;
}

void KernelChannel::translate() {
  message_bytes_ = requests_.message().size();
  if (header().opcode == FUSE_INIT) mask_init_request();
  if (header().opcode == FUSE_SETXATTR && extended_setxattr_) take_setxattr_flags();
  if (header().opcode == FUSE_COPY_FILE_RANGE) {
    auto* copy = reinterpret_cast<fuse_copy_file_range_in*>(message() + sizeof(fuse_in_header));
    copy->len = std::min<uint64_t>(copy->len, kCopyMaxBytes);
  }
  // This request is the same except for its answer. That has a 64-bit number where the older one has 32 bits and
  // padding, so the bytes are equal.
  if (header().opcode == kCopyFileRange64) reinterpret_cast<fuse_in_header*>(message())->opcode = FUSE_COPY_FILE_RANGE;
  translate_nodes();
  // TMPFILE has the same arguments and answer as CREATE, which libfuse knows. Its name is "/", which no file can have.
  if (header().opcode == FUSE_TMPFILE) reinterpret_cast<fuse_in_header*>(message())->opcode = FUSE_CREATE;
}

// From here on, node ids are inode numbers. Node ids of files in arguments (LINK) are never the root.
void KernelChannel::translate_nodes() {
  if (root_.value == FUSE_ROOT_ID) return;
  auto* head = reinterpret_cast<fuse_in_header*>(message());
  if (head->nodeid == FUSE_ROOT_ID) head->nodeid = root_.value;
  if (head->opcode != FUSE_RENAME && head->opcode != FUSE_RENAME2) return;
  // newdir is the first field of both requests' structs.
  if (message_bytes_ < sizeof(fuse_in_header) + sizeof(fuse_rename_in)) return;
  auto* rename = reinterpret_cast<fuse_rename_in*>(message() + sizeof(fuse_in_header));
  if (rename->newdir == FUSE_ROOT_ID) rename->newdir = root_.value;
}

// libfuse 3.14 knows only the shorter struct.
void KernelChannel::take_setxattr_flags() {
  constexpr size_t kAdded = sizeof(fuse_setxattr_in) - FUSE_COMPAT_SETXATTR_IN_SIZE;
  constexpr size_t kRest = sizeof(fuse_in_header) + sizeof(fuse_setxattr_in);
  CHECK(message_bytes_ >= kRest);
  setxattr_flags_ = argument<fuse_setxattr_in>().setxattr_flags;
  std::memmove(message() + kRest - kAdded, message() + kRest, message_bytes_ - kRest);
  message_bytes_ -= kAdded;
  reinterpret_cast<fuse_in_header*>(message())->len -= kAdded;
}

// Hides disabled features, so that libfuse and the mount see an older kernel.
void KernelChannel::mask_init_request() {
  CHECK(message_bytes_ >= sizeof(fuse_in_header) + 16);  // major, minor, max_readahead, flags
  auto* init = reinterpret_cast<fuse_init_in*>(message() + sizeof(fuse_in_header));
  uint32_t off = 0;
  if (!features_.kill_privileges) off |= FUSE_HANDLE_KILLPRIV_V2;
  if (!features_.acls || !own_users().whole()) off |= FUSE_POSIX_ACL;  // ACLs contain ids, which nothing translates
  if (!features_.readdirplus) off |= FUSE_DO_READDIRPLUS | FUSE_READDIRPLUS_AUTO;
  if (!features_.parallel_dirops) off |= FUSE_PARALLEL_DIROPS;
  if (!repeats_init_) init->flags &= ~off;
  constexpr size_t kWithFlags2 = sizeof(fuse_in_header) + offsetof(fuse_init_in, flags2) + sizeof(uint32_t);
  const bool extended = (init->flags & FUSE_INIT_EXT) != 0 && message_bytes_ >= kWithFlags2;
  if (extended && !features_.idmap) init->flags2 &= ~kAllowIdmap2;
  if (extended && !features_.expire_only) init->flags2 &= ~kHasExpireOnly2;
  const uint32_t flags2 = extended ? init->flags2 : 0;
  accepted2_ = flags2 & (kAllowIdmap2 | (features_.direct_mmap ? kDirectIoAllowMmap2 : 0));
  expires_names_ = (flags2 & kHasExpireOnly2) != 0;
  checks_setattr_ = features_.checks_setattr && init->minor >= kMinorOfLinux6_16;
  init_offered_ = init->flags;
  minor_ = init->minor;
  init_unique_ = header().unique;
  init_.assign(reinterpret_cast<const char*>(message()), message_bytes_);
}

bool KernelChannel::may_change() const {
  constexpr auto kHarmless = std::to_array<uint32_t>(
      {FUSE_LOOKUP, FUSE_GETATTR, FUSE_READ, FUSE_FLUSH, FUSE_RELEASE, FUSE_GETXATTR, FUSE_LISTXATTR, FUSE_READLINK,
       FUSE_OPENDIR, FUSE_READDIR, FUSE_READDIRPLUS, FUSE_RELEASEDIR, FUSE_STATFS, FUSE_LSEEK, FUSE_FSYNC,
       FUSE_FSYNCDIR, FUSE_GETLK, FUSE_SETLK, FUSE_SETLKW});
  if (header().opcode == FUSE_OPEN) return (argument<fuse_open_in>().flags & (O_ACCMODE | O_TRUNC)) != O_RDONLY;
  return !std::ranges::contains(kHarmless, header().opcode);
}

bool KernelChannel::checks_flag_changes() const {
  return minor_ >= kMinorOfLinux5_16;
}

// Before 5.8, an answer to GETATTR that is under way survives an invalidation, so the kernel keeps an old size.
Result<void> KernelChannel::check_version() const {
  if (minor_ >= kMinorOfLinux5_10) return {};
  return Error(ErrorCode::kNotSupported,
               "this kernel has FUSE 7." + std::to_string(minor_) +
                   ", and could show outdated files: mounts need Linux 5.10, or the kernel of RHEL 8.9, or later");
}

std::string KernelChannel::missing_features() const {
  std::string missing;
  const auto note = [&missing](const char* feature, bool offered) {
    if (!offered) missing.append(missing.empty() ? "" : ",").append(feature);
  };
  note("kill_privileges", kills_privileges());
  note("expire_only", expires_names_);
  note("direct_mmap", (accepted2_ & kDirectIoAllowMmap2) != 0);
  note("idmap", (accepted2_ & kAllowIdmap2) != 0);
  note("prune", features_.prune && minor_ >= kMinorOfLinux6_18);
  return missing;
}

void KernelChannel::agree(fuse_conn_info& connection) const {
  // No writeback cache: with it, a mount could not answer a recall in bounded time (docs/decisions/010).
  // EXPLICIT_INVAL_DATA instead of AUTO_INVAL_DATA: pages are dropped when the mount says so, not after each of its own
  // writes. Symlinks can be cached, because their targets never change.
  constexpr unsigned kWanted = FUSE_CAP_ASYNC_READ | FUSE_CAP_ASYNC_DIO | FUSE_CAP_ATOMIC_O_TRUNC |
                               FUSE_CAP_EXPORT_SUPPORT | FUSE_CAP_EXPLICIT_INVAL_DATA | FUSE_CAP_READDIRPLUS |
                               FUSE_CAP_READDIRPLUS_AUTO | FUSE_CAP_CACHE_SYMLINKS | FUSE_CAP_POSIX_LOCKS |
                               FUSE_CAP_FLOCK_LOCKS | FUSE_CAP_POSIX_ACL | FUSE_CAP_DONT_MASK | FUSE_CAP_IOCTL_DIR;
  connection.want = kWanted & connection.capable;
  // With ATOMIC_O_TRUNC, such a kernel would not clear set-id bits when an open truncates the file.
  if (!kills_privileges()) connection.want &= ~FUSE_CAP_ATOMIC_O_TRUNC;
  connection.max_write = kFuseMaxIoBytes;
  connection.max_read = kFuseMaxIoBytes;
  connection.max_background = max_background_;
  connection.congestion_threshold = max_background_ / 4 * 3;
  connection.time_gran = 1;
}

// Adds flags that libfuse 3.14 does not know or does not pass on.
void KernelChannel::complete_init_answer(iovec* pieces, int count) {
  auto* head = static_cast<fuse_out_header*>(pieces[0].iov_base);
  if (head->unique != init_unique_ || head->error != 0 || count < 2) return;
  CHECK(pieces[1].iov_len >= offsetof(fuse_init_out, flags) + sizeof(uint32_t));
  auto* answer = static_cast<fuse_init_out*>(pieces[1].iov_base);
  // A write by a caller without CAP_FSETID clears set-id bits. With this flag, the kernel marks such requests, instead
  // of asking for security.capability before each write.
  answer->flags |= init_offered_ & FUSE_HANDLE_KILLPRIV_V2;
  // A caller that sets an ACL and is not in the file's group clears the set-group-id bit. The flag marks such requests.
  answer->flags |= init_offered_ & FUSE_SETXATTR_EXT;
  extended_setxattr_ = (init_offered_ & FUSE_SETXATTR_EXT) != 0;
  // Without this flag, the kernel sends only one lookup or listing of a directory at a time.
  answer->flags |= init_offered_ & FUSE_PARALLEL_DIROPS;
  // Otherwise large pages would split small appends of many pieces, and another mount's append could land in between.
  if ((answer->flags & FUSE_MAX_PAGES) != 0) answer->max_pages = std::max(answer->max_pages, kRequestPagesMin);
  reinterpret_cast<fuse_init_in*>(init_.data() + sizeof(fuse_in_header))->flags &= answer->flags | FUSE_INIT_EXT;
  if (accepted2_ == 0 || pieces[1].iov_len < offsetof(fuse_init_out, flags2) + sizeof(uint32_t)) return;
  answer->flags |= FUSE_INIT_EXT;
  answer->flags2 |= accepted2_;
}

bool KernelChannel::answer_without_effect(uint64_t request, int error, std::string_view body) {
  fuse_out_header head{.len = static_cast<uint32_t>(sizeof head + body.size()), .error = -error, .unique = request};
  std::string bytes(body);
  const std::array<iovec, 2> pieces{{{&head, sizeof head}, {bytes.data(), bytes.size()}}};
  return requests_.answer(*device_, pieces.data(), body.empty() ? 1 : 2, /*without_effect=*/true) > 0;
}

// libfuse requires this hook, but RequestReader does the reading.
ssize_t KernelChannel::read_hook(int, void*, size_t, void*) {
  errno = EAGAIN;
  return -1;
}

ssize_t KernelChannel::write_hook(int, iovec* pieces, int count, void* userdata) {
  KernelChannel* channel = static_cast<FuseContext*>(userdata)->channel;
  bool init = !channel->initialised_ && channel->init_unique_ != 0;
  if (init) channel->complete_init_answer(pieces, count);
  const auto& head = *static_cast<const fuse_out_header*>(pieces[0].iov_base);
  ssize_t written = head.len;
  if (!init || !channel->repeats_init_) written = channel->requests_.answer(*channel->device_, pieces, count);
  if (init && written > 0) channel->initialised_ = true;
  if (written < 0) errno = static_cast<int>(-written);
  return written < 0 ? -1 : written;
}

namespace {

// A notification has the format of an answer to request 0, with the notification's code as the error.
template <class Body>
std::string notification(int32_t code, const Body& body, std::string_view rest = {}) {
  std::string message(sizeof(fuse_out_header), '\0');
  message.append(reinterpret_cast<const char*>(&body), sizeof body);
  message.append(rest);
  fuse_out_header head{.len = static_cast<uint32_t>(message.size()), .error = code, .unique = 0};
  std::memcpy(message.data(), &head, sizeof head);
  return message;
}

std::string message_of(const Notification& what) {
  switch (what.kind) {
    case Notification::Kind::kAttributes:
      return notification(FUSE_NOTIFY_INVAL_INODE,
                          fuse_notify_inval_inode_out{.ino = what.inode.value, .off = -1, .len = 0});
    case Notification::Kind::kPages:
      return notification(FUSE_NOTIFY_INVAL_INODE, fuse_notify_inval_inode_out{.ino = what.inode.value,
                                                                               .off = static_cast<int64_t>(what.offset),
                                                                               .len = static_cast<int64_t>(what.size)});
    case Notification::Kind::kInodes: {
      std::string ids;
      for (InodeId inode : what.inodes)
        ids.append(reinterpret_cast<const char*>(&inode.value), sizeof inode.value);
      return notification(kNotifyPrune, NotifyPruneOut{.count = static_cast<uint32_t>(what.inodes.size())}, ids);
    }
    case Notification::Kind::kSize: {
      // Storing the last byte extends the file. The byte itself is left out, because it could overwrite a newer one:
      // the kernel sets the size, and then fails with EFAULT.
      std::string message =
          notification(FUSE_NOTIFY_STORE,
                       fuse_notify_store_out{.nodeid = what.inode.value, .offset = what.size - 1, .size = 1}, "?");
      message.pop_back();
      return message;
    }
    case Notification::Kind::kEntry:
      break;
  }
  fuse_notify_inval_entry_out body{};
  body.parent = what.inode.value;
  body.namelen = static_cast<uint32_t>(what.name.size());
  body.flags = what.expire ? FUSE_EXPIRE_ONLY : 0;
  return notification(FUSE_NOTIFY_INVAL_ENTRY, body, {what.name.c_str(), what.name.size() + 1});
}

}  // namespace

Task<int> KernelChannel::notify(Notification what, std::shared_ptr<std::atomic<bool>> begun) {
  if (what.kind == Notification::Kind::kInodes && !features_.prune) co_return -EINVAL;
  CHECK(!what.expire || expires_names_);  // an older kernel would drop the name
  if (what.inode == root_) {
    what.inode = InodeId(FUSE_ROOT_ID);
  } else if (what.inode.value == FUSE_ROOT_ID) {
    co_return -ENOENT;  // outside of the mounted directory
  }
  int answer = co_await device_->notify(message_of(what), std::move(begun));
  co_return answer;
}

}  // namespace cairn
