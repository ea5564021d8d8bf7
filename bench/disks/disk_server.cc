// A FUSE filesystem that serves an image with the timing of a hard disk (disk_model.h). disk.py builds and starts it.
//
//   disk_server IMAGE MOUNTPOINT
//
// MOUNTPOINT/disk is the image, for a loop device with direct I/O. MOUNTPOINT/counters reports the disk's work so far,
// as JSON. A flush only takes time: the image is never synced. The program ends when it is unmounted.

#define FUSE_USE_VERSION 35

#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <mutex>
#include <sstream>
#include <string>
#include <string_view>
#include <thread>
#include <unistd.h>
#include <vector>

#include "bench/disks/disk_model.h"

namespace cairn::bench {
namespace {

constexpr fuse_ino_t kDiskInode = 2;
constexpr fuse_ino_t kCountersInode = 3;
constexpr double kAttributeTimeoutSeconds = 1e6;  // attributes never change
constexpr unsigned kBackgroundRequestsMax = 128;  // FUSE's default of 12 would shorten the disk's queue

double now_seconds() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

// Drive answers requests when the model has served them. FUSE's thread submits them, and its own thread plays the arm.
class Drive {
 public:
  explicit Drive(int image)
      : image_(image),
        size_bytes_(::lseek(image, 0, SEEK_END)),
        arm_([this](const std::stop_token& stop) { run_arm(stop); }) {}

  off_t size_bytes() const { return size_bytes_; }

  void read(fuse_req_t caller, off_t offset, size_t size) { submit(caller, Operation::kRead, offset, size); }
  void flush(fuse_req_t caller) { submit(caller, Operation::kFlush, 0, 0); }

  // The image gets the data immediately, so the order in which the model serves requests cannot change its contents.
  void write(fuse_req_t caller, off_t offset, std::string_view data) {
    if (::pwrite(image_, data.data(), data.size(), offset) == std::ssize(data)) {
      submit(caller, Operation::kWrite, offset, data.size());
    } else {
      fuse_reply_err(caller, EIO);
    }
  }

  std::string counters_as_json() {
    const std::scoped_lock lock(mutex_);
    const Counters& counters = model_.counters();
    std::ostringstream json;
    json << R"({"accesses": )" << counters.accesses << R"(, "flushes": )" << counters.flushes << R"(, "moved_bytes": )"
         << counters.read_bytes + counters.written_bytes << R"(, "busy_seconds": )" << std::fixed
         << counters.busy_seconds << "}\n";
    return json.str();
  }

 private:
  void submit(fuse_req_t caller, Operation operation, off_t offset, size_t size) {
    std::unique_lock lock(mutex_);
    const bool cached = model_.submit({operation, offset, static_cast<int64_t>(size), now_seconds(), caller});
    lock.unlock();
    has_work_.notify_one();
    if (cached) fuse_reply_write(caller, size);
  }

  void run_arm(const std::stop_token& stop) {
    double done_seconds = 0;
    while (!stop.stop_requested()) {
      std::unique_lock lock(mutex_);
      if (!has_work_.wait(lock, stop, [this] { return !model_.idle(); })) return;
      const auto [request, duration_seconds] = model_.serve(now_seconds());
      lock.unlock();
      // Count from the model's time, not the clock's, so that late wake-ups do not add up on a busy machine.
      done_seconds = std::max(done_seconds, request.arrival_seconds) + duration_seconds;
      std::this_thread::sleep_for(std::chrono::duration<double>(done_seconds - now_seconds()));
      if (request.caller != nullptr) answer(request);
    }
  }

  void answer(const Request& request) {
    auto* const caller = static_cast<fuse_req_t>(request.caller);
    const auto size = static_cast<size_t>(request.size_bytes);
    if (request.operation == Operation::kFlush) {
      fuse_reply_err(caller, 0);
    } else if (request.operation == Operation::kWrite) {
      fuse_reply_write(caller, size);
    } else {
      if (buffer_.size() < size) buffer_.resize(size);
      const ssize_t length = ::pread(image_, buffer_.data(), size, request.offset);
      if (length < 0) {
        fuse_reply_err(caller, EIO);
      } else {
        fuse_reply_buf(caller, buffer_.data(), static_cast<size_t>(length));
      }
    }
  }

  const int image_;
  const off_t size_bytes_;
  std::mutex mutex_;  // guards model_
  std::condition_variable_any has_work_;
  DiskModel model_;
  std::vector<char> buffer_;  // the arm's thread only
  std::jthread arm_;          // last, because it uses the other members
};

Drive& drive_of(fuse_req_t request) {
  return *static_cast<Drive*>(fuse_req_userdata(request));
}

struct stat attributes_of(fuse_req_t request, fuse_ino_t inode) {
  struct stat attributes{};
  attributes.st_ino = inode;
  attributes.st_nlink = 1;
  attributes.st_mode = inode == FUSE_ROOT_ID ? S_IFDIR | 0700 : S_IFREG | 0600;
  attributes.st_size = inode == kDiskInode ? drive_of(request).size_bytes() : 0;
  return attributes;
}

void on_init(void*, fuse_conn_info* connection) {
  connection->max_background = kBackgroundRequestsMax;
  connection->congestion_threshold = kBackgroundRequestsMax;
}

void on_lookup(fuse_req_t request, fuse_ino_t, const char* name) {
  fuse_entry_param entry{};  // inode 0 means that the name does not exist
  if (std::string_view(name) == "disk") entry.ino = kDiskInode;
  if (std::string_view(name) == "counters") entry.ino = kCountersInode;
  entry.attr = attributes_of(request, entry.ino);
  entry.attr_timeout = kAttributeTimeoutSeconds;
  entry.entry_timeout = kAttributeTimeoutSeconds;
  fuse_reply_entry(request, &entry);
}

void on_getattr(fuse_req_t request, fuse_ino_t inode, fuse_file_info*) {
  const struct stat attributes = attributes_of(request, inode);
  fuse_reply_attr(request, &attributes, kAttributeTimeoutSeconds);
}

void on_open(fuse_req_t request, fuse_ino_t inode, fuse_file_info* file) {
  file->direct_io = inode == kCountersInode;
  fuse_reply_open(request, file);
}

void on_read(fuse_req_t request, fuse_ino_t inode, size_t size, off_t offset, fuse_file_info*) {
  if (inode == kDiskInode) {
    drive_of(request).read(request, offset, size);
    return;
  }
  // The counters change between reads, so only the first read returns any.
  const std::string json = offset == 0 ? drive_of(request).counters_as_json() : "";
  fuse_reply_buf(request, json.data(), std::min(json.size(), size));
}

void on_write(fuse_req_t request, fuse_ino_t inode, const char* data, size_t size, off_t offset, fuse_file_info*) {
  if (inode == kDiskInode) {
    drive_of(request).write(request, offset, {data, size});
  } else {
    fuse_reply_err(request, EPERM);
  }
}

void on_fsync(fuse_req_t request, fuse_ino_t, int, fuse_file_info*) {
  drive_of(request).flush(request);
}

bool serve(Drive& drive, char* program, const char* mountpoint) {
  fuse_lowlevel_ops operations{};
  operations.init = on_init;
  operations.lookup = on_lookup;
  operations.getattr = on_getattr;
  operations.open = on_open;
  operations.read = on_read;
  operations.write = on_write;
  operations.fsync = on_fsync;
  fuse_args arguments = FUSE_ARGS_INIT(1, &program);
  fuse_session* session = fuse_session_new(&arguments, &operations, sizeof operations, &drive);
  return session != nullptr && fuse_session_mount(session, mountpoint) == 0 && fuse_session_loop(session) == 0;
}

}  // namespace
}  // namespace cairn::bench

int main(int argc, char** argv) {
  if (argc != 3) {
    std::fputs("usage: disk_server IMAGE MOUNTPOINT\n", stderr);
    return 2;
  }
  const int image = ::open(argv[1], O_RDWR);
  if (image < 0) {
    std::perror(argv[1]);
    return 1;
  }
  cairn::bench::Drive drive(image);
  return cairn::bench::serve(drive, argv[0], argv[2]) ? 0 : 1;
}
