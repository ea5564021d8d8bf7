// steady_writer FILE        keeps FILE open, locked and mapped, and appends a synced record every 10 ms. Prints each
//                           error, and once per second the number of records and the longest pause in that second.
// steady_writer FILE check  checks all records, and that another process has the lock.
#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <thread>
#include <unistd.h>

namespace {

using Clock = std::chrono::steady_clock;

constexpr off_t kMappedBytes = 4096;  // they begin with the number of records
constexpr ssize_t kRecordBytes = sizeof(int64_t);

bool expect(bool good, const char* what) {
  if (!good) std::printf("error %s: %s\n", what, std::strerror(errno));
  return good;
}

bool has_record(int fd, int64_t number) {
  int64_t stored = -1;
  return ::pread(fd, &stored, kRecordBytes, kMappedBytes + number * kRecordBytes) == kRecordBytes && stored == number;
}

int check(int fd) {
  int64_t count = 0;
  bool good =
      expect(::flock(fd, LOCK_SH | LOCK_NB) != 0, "the lock is free") &&
      expect(::pread(fd, &count, kRecordBytes, 0) == kRecordBytes && count > 0, "reading the number of records");
  for (int64_t number = 0; good && number < count; ++number)
    good = expect(has_record(fd, number), "checking a record");
  return good ? 0 : 1;
}

int write_forever(int fd) {
  if (!expect(::flock(fd, LOCK_EX) == 0 && ::ftruncate(fd, kMappedBytes) == 0, "locking")) return 1;
  void* page = ::mmap(nullptr, kMappedBytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (!expect(page != MAP_FAILED, "mapping")) return 1;
  Clock::time_point reported = Clock::now();
  std::chrono::duration<double> longest{};
  for (int64_t number = 0;;) {
    const Clock::time_point began = Clock::now();
    const bool written =
        expect(::pwrite(fd, &number, kRecordBytes, kMappedBytes + number * kRecordBytes) == kRecordBytes, "writing");
    std::this_thread::sleep_for(std::chrono::milliseconds(written ? 10 : 500));  // most faults meet unsynced data
    if (written && expect(::fsync(fd) == 0, "syncing") && expect(has_record(fd, number), "reading"))
      *static_cast<volatile int64_t*>(page) = ++number;
    longest = std::max<decltype(longest)>(longest, Clock::now() - began);
    if (Clock::now() < reported + std::chrono::seconds(1)) continue;
    std::printf("records %lld pause %.3f\n", static_cast<long long>(number), longest.count());
    reported = Clock::now();
    longest = {};
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 2) return 2;
  ::setlinebuf(stdout);
  const int fd = ::open(argv[1], argc > 2 ? O_RDONLY : O_RDWR | O_CREAT, 0644);
  if (!expect(fd >= 0, "opening")) return 1;
  return argc > 2 ? check(fd) : write_forever(fd);
}
