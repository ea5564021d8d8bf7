#include "fs/mount/gate/gate_device.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <tuple>
#include <unistd.h>
#include <utility>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/sha256.h"
#include "common/base/units.h"
#include "fs/client/state/state_memory.h"
#include "fs/fuse/kernel_device.h"
#include "fs/mount/gate/gate_answers.h"
#include "fs/mount/gate/gate_kernel.h"
#include "fs/mount/gate/gate_loop.h"

namespace cairn {

// A part of the format of the StateMemory, outside its transactions. A new one is all zeros.
struct GateDevice::Kept {
  // The kernel copies the beginning of each request to here. `head.len` becomes 0 when the request is dealt with.
  fuse_in_header head;
  fuse_write_in io;        // a READ has the same layout
  uint64_t waiting_write;  // its number; 0: none
  uint32_t waiting_bytes;
  uint32_t written_page;  // by the last WRITE
  uint32_t dirty_page;    // 1 + its index; 0: none
  uint32_t has_failed;    // the kernel may still have an error for `syncfs`
  uint32_t has_lost;      // and that error may be about a loss
};

namespace {

// The pages are far from each other, so that they never share a folio. They are also far from both ends, where blkid
// and LVM read.
constexpr size_t kGateBytes = 64 * kMiB;
constexpr std::array<size_t, 2> kGatePageOffsets{16 * kMiB, 48 * kMiB};
constexpr size_t kKeptGateOffset = 1024;  // in the memory's free page, behind the ProcessLock
constexpr uint64_t kGateFileNode = 2;

size_t page_bytes() {
  return static_cast<size_t>(::getpagesize());
}

std::string_view gate_zeros(size_t bytes) {
  static const std::string zeros(kGateRequestBytesMax, '\0');
  return std::string_view(zeros).substr(0, bytes);
}

// The NFS server identifies an export by the UUID that blkid finds on its device. Without one, it takes the device's
// number, which the next boot may give to another mount. This is the superblock of an external journal of ext4, which
// no program tries to mount.
std::string gate_label(std::string_view mountpoint) {
  constexpr size_t kSuperblockAt = 1024, kMagicAt = 56, kFeaturesAt = 96, kUuidAt = 104, kNameAt = 120;
  constexpr size_t kUuidBytes = 16;
  constexpr char kIsJournal = 8;
  std::string block(kNameAt, '\0');
  block.replace(kMagicAt, 2, "\x53\xef");
  block[kFeaturesAt] = kIsJournal;
  std::copy_n(sha256({"cairn gate ", mountpoint}).begin(), kUuidBytes, block.begin() + kUuidAt);
  return std::string(kSuperblockAt, '\0') + block + "cairn";
}

fuse_attr gate_attributes(uint64_t node) {
  fuse_attr attributes{};
  attributes.ino = node;
  attributes.nlink = 1;
  attributes.size = kGateBytes;
  attributes.mode = node == kGateFileNode ? S_IFREG | 0600 : S_IFDIR | 0700;
  return attributes;
}

void* map_kept_gate(int memory) {
  const int flags = memory < 0 ? MAP_PRIVATE | MAP_ANONYMOUS : MAP_SHARED;
  void* page = ::mmap(nullptr, page_bytes(), PROT_READ | PROT_WRITE, flags, memory, StateMemory::kFreePageOffset);
  CHECK(page != MAP_FAILED);
  return static_cast<char*>(page) + kKeptGateOffset;
}

}  // namespace

GateDevice::GateDevice(RealWorld& world, int memory, std::string_view mountpoint)
    : world_(world), kept_(static_cast<Kept*>(map_kept_gate(memory))), label_(gate_label(mountpoint)) {}

GateDevice::~GateDevice() {
  watch_.reset();
  std::ignore = ::write(abort_.fd(), "1", 1);
  if (pages_ != nullptr) ::munmap(pages_, kGateBytes);
  device_ = {};
  files_.close();
  ::munmap(reinterpret_cast<char*>(kept_) - kKeptGateOffset, page_bytes());
}

Task<Result<std::unique_ptr<GateDevice>>> GateDevice::create(RealWorld& world, int memory, std::string mountpoint) {
  Result<GateFilesystem> filesystem = mount_gate_filesystem();
  if (!filesystem) co_return filesystem.error();
  auto gate = std::make_unique<GateDevice>(world, memory, mountpoint);
  gate->files_.connection = filesystem->connection.release();
  gate->abort_ = std::move(filesystem->abort);
  gate->start_serving();
  auto attach = [own = gate.get(), root = &filesystem->root]() -> Result<void> {
    Result<OwnedFile> envelope = attach_loop_device(std::move(*root), own->abort_.fd());
    if (!envelope) return envelope.error();
    own->files_.envelope = envelope->release();
    own->device_ = own->files_.contents().device;
    Result<void> done = check_gate_kernel(own->device_.fd());
    if (done) done = own->map_pages();
    if (done && !(own->lock_page(0) && own->lock_page(1))) done = errno_error("locking two pages in memory");
    return done;
  };
  const std::unique_ptr<BlockingPool> pool = world.make_pool("gate", 1);
  const Result<void> attached = co_await pool->run(attach);
  if (!attached) co_return attached.error();
  co_return gate;
}

// Opening the device again would wait for a `sync` that waits for this process.
Result<std::unique_ptr<GateDevice>> GateDevice::inherit(RealWorld& world, int memory, std::string_view mountpoint,
                                                        GateFiles files) {
  auto gate = std::make_unique<GateDevice>(world, memory, mountpoint);
  gate->files_ = files;
  GateFiles::Contents contents = files.contents();
  gate->device_ = std::move(contents.device);
  gate->abort_ = std::move(contents.abort);
  pollfd state{.fd = files.connection, .events = 0, .revents = 0};
  if (!gate->device_ || ::poll(&state, 1, 0) != 0) return Error(ErrorCode::kNotFound, "it was aborted");
  if (Result<void> mapped = gate->map_pages(); !mapped) return mapped.error();
  for (uint32_t page = 0; page < kGatePageOffsets.size(); ++page) {
    unsigned char is_cached = 0;  // otherwise locking would wait for a READ
    ::mincore(gate->pages_ + kGatePageOffsets[page], page_bytes(), &is_cached);
    if ((is_cached & 1) != 0) gate->lock_page(page);
  }
  if (gate->kept_->head.len != 0) gate->handle_request();
  gate->start_serving();
  return gate;
}

Result<void> GateDevice::map_pages() {
  void* mapped = ::mmap(nullptr, kGateBytes, PROT_READ, MAP_SHARED, device_.fd(), 0);
  if (mapped == MAP_FAILED) return errno_error("mapping the loop device");
  pages_ = static_cast<char*>(mapped);
  ::madvise(pages_, kGateBytes, MADV_RANDOM);
  ::madvise(pages_, kGateBytes, MADV_DONTFORK);
  ::madvise(pages_, kGateBytes, MADV_DONTDUMP);
  return {};
}

bool GateDevice::lock_page(uint32_t page) const {
  return ::mlock(pages_ + kGatePageOffsets[page], page_bytes()) == 0;
}

// ---------------------------------------------------------------- the pages

bool GateDevice::is_dirty() const {
  return kept_->dirty_page != 0;
}

uint64_t GateDevice::waiting_write() const {
  return kept_->waiting_write;
}

void GateDevice::make_dirty() {
  if (is_dirty() || !watch_) return;
  const uint32_t page = 1 - kept_->written_page % 2;
  const std::string_view zeros = gate_zeros(page_bytes());
  if (::pwrite(device_.fd(), zeros.data(), zeros.size(), static_cast<off_t>(kGatePageOffsets[page])) < 0) {
    log_error("mount.gate_failed", "error={}", quoted(errno_error("writing to the loop device").message()));
    std::ignore = ::write(abort_.fd(), "1", 1);
  }
  kept_->dirty_page = 1 + page;
  lock_page(page);
}

void GateDevice::write_back() {
  ::sync_file_range(device_.fd(), 0, 0, SYNC_FILE_RANGE_WRITE);
}

void GateDevice::answer_write(uint64_t write, Outcome outcome) {
  if (write != waiting_write()) return;  // the previous process had answered it
  if (outcome == Outcome::kLost) kept_->has_lost = 1;
  if (outcome != Outcome::kDurable) {
    kept_->has_failed = 1;
  } else if (kept_->has_lost == 0 && std::exchange(kept_->has_failed, 0) != 0) {
    // Takes the error that the periodic write-back or a `sync` has left. No page in this range is ever written.
    ::sync_file_range(device_.fd(), 0, 1, SYNC_FILE_RANGE_WAIT_BEFORE);
  }
  const fuse_write_out written{.size = kept_->waiting_bytes, .padding = 0};
  answer(kept_->waiting_write, outcome == Outcome::kDurable ? 0 : EIO, as_body(written));
  kept_->waiting_write = 0;
}

// ---------------------------------------------------------------- the connection

void GateDevice::start_serving() {
  watch_ = world_.watch_readable(files_.connection, [this] { receive(); });
}

void GateDevice::listen(Listener listener) {
  listener_ = std::move(listener);
  if (waiting_write() != 0) listener_.write_waits();
}

void GateDevice::receive() {
  static std::array<char, kGateRequestBytesMax> rest;
  const std::array<iovec, 2> pieces{{{kept_, sizeof kept_->head + sizeof kept_->io}, {rest.data(), rest.size()}}};
  while (::readv(files_.connection, pieces.data(), pieces.size()) > 0)
    handle_request();
  if (errno != ENODEV && errno != ECONNABORTED) return;
  watch_.reset();
  kept_->dirty_page = 0;
  if (listener_.aborted) listener_.aborted();
}

// The previous process may have handled the request already. The kernel ignores a second answer.
void GateDevice::handle_request() {
  const fuse_in_header head = kept_->head;
  switch (head.opcode) {
    case FUSE_INIT:
      answer(head.unique, 0, as_body(gate_init_answer()));
      break;
    case FUSE_LOOKUP: {
      fuse_entry_out entry{};
      entry.nodeid = kGateFileNode;
      entry.entry_valid = entry.attr_valid = UINT32_MAX;
      entry.attr = gate_attributes(kGateFileNode);
      answer(head.unique, 0, as_body(entry));
      break;
    }
    case FUSE_GETATTR: {
      fuse_attr_out found{};
      found.attr_valid = UINT32_MAX;
      found.attr = gate_attributes(head.nodeid);
      answer(head.unique, 0, as_body(found));
      break;
    }
    case FUSE_OPEN: {
      fuse_open_out opened{};
      opened.open_flags = FOPEN_DIRECT_IO;
      answer(head.unique, 0, as_body(opened));
      break;
    }
    case FUSE_READ:
      answer(head.unique, 0, content(kept_->io.offset, kept_->io.size));
      break;
    case FUSE_WRITE:
      note_write();
      break;
    default:
      if (has_answer(head.opcode)) answer(head.unique, ENOSYS);
  }
  kept_->head.len = 0;
  if (head.opcode == FUSE_WRITE && listener_.write_waits) listener_.write_waits();
}

std::string GateDevice::content(uint64_t offset, uint32_t bytes) const {
  std::string data(gate_zeros(bytes));
  if (offset < label_.size()) label_.copy(data.data(), data.size(), offset);
  return data;
}

void GateDevice::note_write() {
  for (uint32_t page = 0; page < kGatePageOffsets.size(); ++page) {
    if (kept_->io.offset != kGatePageOffsets[page]) continue;
    kept_->written_page = page;
    if (kept_->dirty_page == 1 + page) kept_->dirty_page = 0;
  }
  kept_->waiting_bytes = kept_->io.size;
  kept_->waiting_write = kept_->head.unique;
}

void GateDevice::answer(uint64_t request, int error, std::string_view body) const {
  send_gate_answer(files_.connection, request, error, body);
}

}  // namespace cairn
