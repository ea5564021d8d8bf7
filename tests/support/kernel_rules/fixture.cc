#include "tests/support/kernel_rules/fixture.h"

#include <algorithm>
#include <cerrno>

namespace cairn {

namespace {

template <class T>
std::string as_message(const T& value) {
  return std::string(reinterpret_cast<const char*>(&value), sizeof value);
}

Syscall notification_of(int code, const std::string& body, uint32_t missing_bytes = 0) {
  const fuse_out_header head{.len = static_cast<uint32_t>(sizeof head + body.size() + missing_bytes), .error = code};
  return {.kind = Syscall::kNotify, .data = as_message(head) + body};
}

}  // namespace

void KernelRules::SetUp() {
  kernel_ = GetParam().make();
  if (!kernel_) GTEST_SKIP() << "the rules assume pages of 4 KiB";
  kernel_->mount([this](std::string_view message) { serve(message); });
  ASSERT_FALSE(HasFatalFailure());
  ASSERT_TRUE(kernel_->run_until([&] { return asked(FUSE_INIT) == 1; }));
  kernel_->settle();
}

// ---- calls

KernelRules::Call KernelRules::begin(const Syscall& call) {
  const Call begun = kernel_->begin(call);
  kernel_->settle();
  return begun;
}

SyscallResult KernelRules::finish(Call call) {
  EXPECT_TRUE(kernel_->run_until([&] { return !waits(call); })) << "call " << call << " does not return";
  kernel_->settle();
  return kernel_->result(call).value_or(SyscallResult{.error = ETIMEDOUT});
}

int KernelRules::open(const std::string& path, int flags) {
  const SyscallResult opened = run({.kind = kOpen, .path = path, .flags = flags});
  EXPECT_EQ(0, opened.error) << path;
  return opened.file;
}

std::string KernelRules::read(int file, uint64_t offset, uint64_t size) {
  return run({.kind = kRead, .file = file, .offset = offset, .size = size}).data;
}

void KernelRules::store(int file, uint64_t offset, const std::string& data) {
  EXPECT_EQ(0, run({.kind = kStore, .file = file, .offset = offset, .data = data}).error);
}

// ---- notifications

Syscall KernelRules::drop_pages(uint64_t inode, int64_t offset, int64_t size) {
  const fuse_notify_inval_inode_out what{.ino = inode, .off = offset, .len = size};
  return notification_of(FUSE_NOTIFY_INVAL_INODE, as_message(what));
}

Syscall KernelRules::drop_name(uint64_t parent, const std::string& name, uint32_t flags) {
  const fuse_notify_inval_entry_out what{
      .parent = parent, .namelen = static_cast<uint32_t>(name.size()), .flags = flags};
  return notification_of(FUSE_NOTIFY_INVAL_ENTRY, as_message(what) + name + '\0');
}

Syscall KernelRules::notice_of_size(uint64_t inode, uint64_t size) {
  const fuse_notify_store_out what{.nodeid = inode, .offset = size - 1, .size = 1};
  return notification_of(FUSE_NOTIFY_STORE, as_message(what), 1);
}

// ---- requests

KernelRules::Request KernelRules::take_held() {
  const bool came = kernel_->run_until([&] { return !held_.empty(); });
  EXPECT_EQ(1u, held_.size()) << "requests with opcode " << hold_;
  hold_ = 0;
  return came ? std::exchange(held_, {}).front() : Request{};
}

std::pair<KernelRules::Call, KernelRules::Request> KernelRules::begin_until(uint32_t opcode, const Syscall& call) {
  hold(opcode);
  const Call begun = begin(call);
  return {begun, take_held()};
}

void KernelRules::answer(const Request& request) {
  send_answer(request);
  kernel_->settle();
}

void KernelRules::refuse(const Request& request, int error) {
  reply(request, error);
  kernel_->settle();
}

size_t KernelRules::asked(uint32_t opcode) const {
  return static_cast<size_t>(std::ranges::count(seen_, opcode, [](const Request& one) { return one.head.opcode; }));
}

std::string KernelRules::writes() const {
  std::string text;
  for (const Request& request : seen_) {
    if (request.head.opcode != FUSE_WRITE) continue;
    const auto write = request.as<fuse_write_in>();
    text += (text.empty() ? "" : " ") + std::to_string(write.offset) + "+" + std::to_string(write.size);
  }
  return text;
}

void KernelRules::serve(std::string_view message) {
  Request request{.body = std::string(message.substr(sizeof(fuse_in_header)))};
  std::memcpy(&request.head, message.data(), sizeof request.head);
  seen_.push_back(request);
  if (request.head.opcode == hold_) {
    held_.push_back(request);
  } else {
    send_answer(request);
  }
}

void KernelRules::send_answer(const Request& request) {
  const std::string opened = as_message(fuse_open_out{.fh = 1, .open_flags = FOPEN_KEEP_CACHE});
  const auto extend = [&](uint64_t end) { content_.resize(std::max<uint64_t>(content_.size(), end)); };
  switch (request.head.opcode) {
    case 0:  // take_held() has failed
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
    case FUSE_INTERRUPT:
      return;
    case FUSE_INIT: {
      can_expire_names_ = (request.as<fuse_init_in>().flags2 & (FUSE_HAS_EXPIRE_ONLY >> 32)) != 0;
      fuse_init_out out{.major = 7, .minor = 38, .max_readahead = kPage, .max_write = 1 << 20, .max_pages = 256};
      out.flags = FUSE_ASYNC_READ | FUSE_ASYNC_DIO | FUSE_BIG_WRITES | FUSE_MAX_PAGES | FUSE_EXPLICIT_INVAL_DATA |
                  FUSE_PARALLEL_DIROPS | FUSE_ATOMIC_O_TRUNC | FUSE_DO_READDIRPLUS | FUSE_POSIX_LOCKS |
                  FUSE_FLOCK_LOCKS;
      return reply(request, 0, as_message(out));
    }
    case FUSE_LOOKUP: {
      const auto found = names_.find(request.body.c_str());
      return found == names_.end() ? reply(request, ENOENT) : reply(request, 0, entry(found->second));
    }
    case FUSE_SETATTR:
      if (const auto set = request.as<fuse_setattr_in>(); (set.valid & FATTR_SIZE) != 0) content_.resize(set.size);
      [[fallthrough]];
    case FUSE_GETATTR:
      return reply(request, 0,
                   as_message(fuse_attr_out{.attr_valid = 3600, .attr = attributes_of(request.head.nodeid)}));
    case FUSE_OPEN:
    case FUSE_OPENDIR:
      return reply(request, 0, opened);
    case FUSE_CREATE:
      return reply(request, 0, entry(50) + opened);
    case FUSE_MKDIR:
      return reply(request, 0, entry(5));
    case FUSE_LINK:
      return reply(request, 0, entry(request.as<fuse_link_in>().oldnodeid));
    case FUSE_READ: {
      const auto read = request.as<fuse_read_in>();
      return reply(request, 0, content_.substr(std::min<uint64_t>(read.offset, content_.size()), read.size));
    }
    case FUSE_WRITE: {
      const auto write = request.as<fuse_write_in>();
      extend(write.offset + write.size);
      content_.replace(write.offset, write.size, request.body, sizeof write);
      return reply(request, 0, as_message(fuse_write_out{.size = write.size}));
    }
    case FUSE_FALLOCATE:
      if (const auto range = request.as<fuse_fallocate_in>(); range.mode == 0) extend(range.offset + range.length);
      return reply(request, 0);
    case FUSE_COPY_FILE_RANGE: {
      const auto size = static_cast<uint32_t>(request.as<fuse_copy_file_range_in>().len);
      return reply(request, 0, as_message(fuse_write_out{.size = size}));
    }
    case FUSE_UNLINK:
    case FUSE_RENAME:
    case FUSE_READDIRPLUS:
    case FUSE_FSYNC:
    case FUSE_FLUSH:
    case FUSE_RELEASE:
    case FUSE_RELEASEDIR:
      return reply(request, 0);
    default:
      return reply(request, ENOSYS);
  }
}

void KernelRules::reply(const Request& request, int error, const std::string& body) {
  const fuse_out_header head{
      .len = static_cast<uint32_t>(sizeof head + body.size()), .error = -error, .unique = request.head.unique};
  kernel_->answer(as_message(head) + body);
}

fuse_attr KernelRules::attributes_of(uint64_t inode) const {
  if (inode < 10) return {.ino = inode, .mode = 0040755, .nlink = 1};
  return {.ino = inode, .size = content_.size(), .mode = 0100644, .nlink = 1};
}

std::string KernelRules::entry(uint64_t inode) const {
  return as_message(
      fuse_entry_out{.nodeid = inode, .entry_valid = name_seconds_, .attr_valid = 3600, .attr = attributes_of(inode)});
}

}  // namespace cairn
