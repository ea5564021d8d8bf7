#define FUSE_USE_VERSION 314

#include "fs/fuse/reply.h"

#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <linux/fuse.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/namespace/snapshot_inodes.h"
#include "fs/fuse/caches/directory_moves.h"
#include "fs/fuse/caches/rename_races.h"
#include "fs/fuse/callers/own_users.h"

namespace cairn {

namespace {

// stdio and cp use this as their buffer size. More would save requests, but make small reads read too much.
constexpr uint32_t kPreferredIoBytes = 64 * kKiB;

double seconds_of(Duration duration) {
  return std::chrono::duration<double>(duration).count();
}

timespec to_timespec(FileTime time) {
  constexpr int64_t kSecond = 1'000'000'000;
  int64_t seconds = time / kSecond;
  int64_t rest = time % kSecond;
  if (rest < 0) {  // before 1970
    --seconds;
    rest += kSecond;
  }
  return {.tv_sec = seconds, .tv_nsec = rest};
}

}  // namespace

uint32_t file_type_bits(FileType type) {
  switch (type) {
    case FileType::kRegular:
      return S_IFREG;
    case FileType::kDirectory:
      return S_IFDIR;
    case FileType::kSymlink:
      return S_IFLNK;
    case FileType::kFifo:
      return S_IFIFO;
    case FileType::kSocket:
      return S_IFSOCK;
    case FileType::kCharDevice:
      return S_IFCHR;
    case FileType::kBlockDevice:
      return S_IFBLK;
  }
  return S_IFREG;  // not reached: decoding refuses unknown types
}

struct stat to_stat(const Attributes& attributes) {
  struct stat out{};
  out.st_ino = shown_number(attributes.inode, attributes.shown_slot);
  out.st_mode = file_type_bits(attributes.type) | (attributes.mode & 07777);
  out.st_nlink = attributes.nlink;
  out.st_uid = own_users().inside(attributes.uid);
  out.st_gid = own_groups().inside(attributes.gid);
  out.st_rdev = attributes.rdev;
  out.st_size = static_cast<off_t>(attributes.size);
  out.st_blksize = kPreferredIoBytes;
  out.st_blocks = static_cast<blkcnt_t>((attributes.allocated_bytes + 511) / 512);
  out.st_atim = to_timespec(attributes.atime);
  out.st_mtim = to_timespec(attributes.mtime);
  out.st_ctim = to_timespec(attributes.ctime);
  return out;
}

fuse_entry_param to_entry_param(const Attributes& attributes, EntryTimes times) {
  fuse_entry_param param{};
  param.ino = attributes.inode.value;
  param.entry_timeout = seconds_of(times.name);
  param.attr = to_stat(attributes);
  param.attr_timeout = seconds_of(times.attributes);
  return param;
}

void RequestGate::copy_name(Reply& reply) {
  reply.name_ = std::make_unique<std::string>(reply.what_.call.name);
  reply.what_.call.name = reply.name_->c_str();
}

void RequestGate::enter(Reply& reply) {
  bytes_ += reply.what_.bytes;
  replies_.push_back(reply);
}

void RequestGate::leave(Reply& reply) {
  CHECK(requests() > 0 && bytes_ >= reply.what_.bytes);
  bytes_ -= reply.what_.bytes;
  if (reply.was_limited_) limited_bytes_ -= reply.what_.bytes;
  replies_.erase(replies_.iterator_to(reply));
  if (reply.given_up_ && when_ended_late_) when_ended_late_(reply.number());
  report_if_open();
}

void RequestGate::report_if_open() {
  if (when_open_ && !full()) std::exchange(when_open_, nullptr)();
}

const Reply* RequestGate::find(RequestId number) const {
  const auto found =
      std::find_if(replies_.rbegin(), replies_.rend(), [number](const Reply& one) { return one.number() == number; });
  return found == replies_.rend() ? nullptr : &*found;
}

void RequestGate::interrupted(uint64_t number) {
  auto found = std::ranges::find_if(replies_, [=](const Reply& reply) { return reply.what_.number == number; });
  if (found == replies_.end() || !found->wanted()) return;
  if (found->when_interrupted_) {
    std::exchange(found->when_interrupted_, nullptr)();
    return;
  }
  found->interrupted_ = true;
  if (when_doubtful_) when_doubtful_();
}

std::vector<Reply*> RequestGate::doubtful() {
  std::vector<Reply*> out;
  for (Reply& reply : replies_) {
    if (reply.wanted() && (reply.interrupted_ || reply.may_end())) out.push_back(&reply);
  }
  return out;
}

bool RequestGate::has_write_from(TimePoint time) const {
  return std::ranges::any_of(replies_, [time](const Reply& reply) {
    return reply.wanted() && reply.call().opcode == FUSE_WRITE && reply.started_ <= time;
  });
}

std::vector<const Reply*> RequestGate::waiting_since(TimePoint time) const {
  std::vector<const Reply*> out;
  for (const Reply& reply : replies_) {
    if (reply.wanted() && !reply.interrupted_ && reply.started_ < time) out.push_back(&reply);
  }
  return out;
}

Reply::Reply(const Request& request, RequestGate& gate, const Clock& clock)
    : what_(request), gate_(&gate), clock_(&clock), started_(clock.now()) {
  gate_->enter(*this);
}

Reply::Reply(Reply&& other) noexcept
    : what_(other.what_),
      gate_(std::exchange(other.gate_, nullptr)),
      clock_(other.clock_),
      started_(other.started_),
      interrupted_(other.interrupted_),
      exit_wait_(other.exit_wait_),
      can_be_repeated_(other.can_be_repeated_),
      given_up_(other.given_up_),
      was_limited_(other.was_limited_),
      limited_since_(other.limited_since_),
      when_interrupted_(std::move(other.when_interrupted_)),
      before_giving_up_(std::move(other.before_giving_up_)),
      name_(std::move(other.name_)) {
  other.what_.request = nullptr;
  if (!gate_) return;
  gate_->replies_.insert(gate_->replies_.iterator_to(other), *this);
  gate_->replies_.erase(gate_->replies_.iterator_to(other));
}

Reply::~Reply() {
  if (!gate_) return;
  if (wanted()) fuse_reply_err(take(EIO), EIO);
  if (what_.moves) what_.moves->change_ends(what_.caller);
  gate_->leave(*this);
}

void Reply::when_interrupted(std::function<void()> callback) {
  if (!wanted()) return;
  if (std::exchange(interrupted_, false)) {
    callback();
  } else {
    when_interrupted_ = std::move(callback);
  }
}

void Reply::caller_may_end(Duration exit_wait) {
  if (!wanted()) return;
  exit_wait_ = exit_wait;
  if (gate_->when_doubtful_) gate_->when_doubtful_();
}

void Reply::limit_begins() {
  limited_since_ = clock_->now();
  if (!std::exchange(was_limited_, true)) gate_->limited_bytes_ += what_.bytes;
  gate_->report_if_open();
}

void Reply::limit_ends() {
  what_.call.limited += clock_->now() - std::exchange(limited_since_, std::nullopt).value();
}

bool Reply::tries_again() const {
  return gate_->stale_.may_try_again(caller(), clock_->now());
}

bool Reply::tries_name_again(int tag) const {
  if (caller() != 0 || tag == 0) return gate_->stale_.tries_again(caller(), started_);
  return gate_->stale_tags_.tries_again(0, started_) || gate_->stale_tags_.tries_again(tag, started_);
}

void Reply::give_up() {
  given_up_ = true;
  if (before_giving_up_) before_giving_up_();
  fuse_reply_err(take(EINTR), EINTR);
  if (gate_->when_given_up_) gate_->when_given_up_(number());
}

void Reply::leave_to_caller(size_t bytes) {
  fuse_reply_none(take(0, bytes));
}

fuse_req* Reply::take(int error_number, size_t bytes) {
  CHECK(wanted());  // otherwise it is answered twice
  if (what_.may_change && gate_->before_change_returns_) gate_->before_change_returns_();
  const TimePoint now = clock_->now();
  gate_->stale_.answered(started_, now);
  if (what_.seconds) what_.seconds->observe(seconds_of(now - started_));
  if (what_.activity)
    what_.activity->ended(what_.call, now - started_, now, error_number, static_cast<uint32_t>(bytes));
  return std::exchange(what_.request, nullptr);
}

// libfuse returns 0 or -errno. -ENOENT: the request no longer exists in the kernel.
bool Reply::error(int error_number) {
  if (wanted() && error_number == ESTALE) {
    gate_->stale_.told(caller(), clock_->now());
    const uint64_t node = what_.call.inode.value;
    const int tag = node >= kFirstStandIn ? static_cast<int>(node % kStandInTags) : 0;
    if (caller() == 0) gate_->stale_tags_.told(tag, clock_->now());
  }
  return wanted() && fuse_reply_err(take(error_number), error_number) == 0;
}

bool Reply::error(const Error& error) {
  return this->error(error.as_errno());
}

bool Reply::result(const Result<void>& result) {
  return result ? error(0) : error(result.error());
}

bool Reply::entry(const Attributes& attributes, EntryTimes times, bool is_root) {
  fuse_entry_param param = to_entry_param(attributes, times);
  if (is_root) param.ino = FUSE_ROOT_ID;
  return wanted() && fuse_reply_entry(take(attributes.inode ? 0 : ENOENT), &param) == 0;
}

bool Reply::stand_in(const Attributes& attributes, int tag) {
  fuse_entry_param param = to_entry_param(attributes, {});
  param.ino = kFirstStandIn | (number() * kStandInTags + static_cast<uint64_t>(tag));
  return wanted() && fuse_reply_entry(take(), &param) == 0;
}

bool Reply::created(const Attributes& attributes, EntryTimes times, const fuse_file_info& file) {
  fuse_entry_param param = to_entry_param(attributes, times);
  return wanted() && fuse_reply_create(take(), &param, &file) == 0;
}

bool Reply::opened(const fuse_file_info& file) {
  if (wanted()) gate_->stale_.opened(caller());
  return wanted() && fuse_reply_open(take(), &file) == 0;
}

bool Reply::attributes(const AttributesView& view) {
  struct stat attributes = to_stat(view.attributes);
  return wanted() && fuse_reply_attr(take(), &attributes, seconds_of(view.valid_for)) == 0;
}

bool Reply::data(const Result<Payload>& payload) {
  if (!payload) return error(payload.error());
  if (payload->size() == 1) return bytes(payload->front().view());
  std::vector<iovec> pieces;
  pieces.reserve(payload->size());
  for (const Buffer& piece : *payload) {
    if (!piece.empty()) pieces.push_back({const_cast<std::byte*>(piece.data()), piece.size()});
  }
  // writev() accepts at most 1,024 pieces, including the header.
  if (pieces.size() >= 1024) {
    Buffer whole = flatten(*payload);
    return bytes(whole.view());
  }
  return wanted() &&
         fuse_reply_iov(take(0, payload_size(*payload)), pieces.data(), static_cast<int>(pieces.size())) == 0;
}

bool Reply::written(size_t bytes) {
  return wanted() && fuse_reply_write(take(0, bytes), bytes) == 0;
}

bool Reply::link_target(const Result<std::string>& target) {
  if (!target) return error(target.error());
  return wanted() && fuse_reply_readlink(take(), target->c_str()) == 0;
}

bool Reply::bytes(std::string_view bytes) {
  return wanted() && fuse_reply_buf(take(0, bytes.size()), bytes.data(), bytes.size()) == 0;
}

bool Reply::offset(uint64_t offset) {
  return wanted() && fuse_reply_lseek(take(), static_cast<off_t>(offset)) == 0;
}

bool Reply::xattr_size(size_t bytes) {
  return wanted() && fuse_reply_xattr(take(), bytes) == 0;
}

bool Reply::ioctl(const void* out, size_t bytes) {
  return wanted() && fuse_reply_ioctl(take(), 0, out, bytes) == 0;
}

bool Reply::lock(const Result<std::optional<FileLock>>& tested) {
  if (!tested) return error(tested.error());
  struct flock out{};
  out.l_type = F_UNLCK;
  if (const std::optional<FileLock>& in_the_way = *tested) {
    out.l_type = in_the_way->mode == LockMode::kExclusive ? F_WRLCK : F_RDLCK;
    out.l_whence = SEEK_SET;
    out.l_start = static_cast<off_t>(in_the_way->start);
    // Length 0 means to the end of the file.
    if (in_the_way->end != kLockRangeEnd) out.l_len = static_cast<off_t>(in_the_way->end - in_the_way->start + 1);
    out.l_pid = static_cast<pid_t>(in_the_way->pid);
  }
  return wanted() && fuse_reply_lock(take(), &out) == 0;
}

bool Reply::stat_fs(const Result<StatFsReply>& space) {
  if (!space) return error(space.error());
  struct statvfs out{};
  out.f_bsize = kPreferredIoBytes;
  out.f_frsize = kBlockSizeBytes;
  out.f_blocks = space->total_bytes / kBlockSizeBytes;
  out.f_bfree = out.f_bavail = space->free_bytes / kBlockSizeBytes;
  out.f_files = space->inodes + space->inodes_free;
  out.f_ffree = out.f_favail = space->inodes_free;
  out.f_namemax = kMaxNameBytes;
  return wanted() && fuse_reply_statfs(take(), &out) == 0;
}

}  // namespace cairn
