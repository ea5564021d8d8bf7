// Types shared by the sources of SimKernel.
#pragma once

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <set>

#include "tests/support/sim_kernel.h"

namespace cairn {

struct SimKernel::Page {
  uint64_t index = 0;
  bool in_cache = true;
  bool up_to_date = false;
  bool locked = false;
  bool dirty = false;             // by a store through a mapping
  bool write_back = false;        // its WRITE is in progress, or waits for a truncation
  bool written_past_end = false;  // by a write() that has not raised the size yet
  std::array<char, kSimPageBytes> data{};
};

struct SimKernel::Dentry {
  std::string name;
  InodePtr inode;  // null: a negative entry
  TimePoint until{};
  bool timed = false;  // it was given a validity time, so it survives its last use
};

struct SimKernel::Inode : std::enable_shared_from_this<SimKernel::Inode> {
  Inode(SimKernel& kernel_in, uint64_t number_in, Executor& executor)
      : kernel(kernel_in),
        number(number_in),
        lock(std::make_shared<RwLock>(executor)),
        one_at_a_time(std::make_shared<RwLock>(executor)),
        moved(executor) {}
  Inode(const Inode&) = delete;
  Inode& operator=(const Inode&) = delete;
  ~Inode() { kernel.evicted(*this); }

  bool directory() const { return (attributes.mode & 0170000) == 0040000; }
  bool open() const { return opens > 0; }

  SimKernel& kernel;
  const uint64_t number;
  uint64_t lookups = 0;
  uint64_t opens = 0;
  uint64_t truncating_opens = 0;  // without an answer that the caller has seen
  fuse_attr attributes{};
  TimePoint attributes_until{};
  uint64_t version = 0;
  uint64_t put_away = 0;  // replies with attributes that arrived too late
  uint64_t size = 0;
  bool size_unstable = false;             // a change of it is in progress
  uint64_t grown_to = 0;                  // by notices and writes, since the last answer to a truncation
  bool growth_undone = false;             // by that truncation; until the kernel takes another size from the mount
  std::shared_ptr<RwLock> lock;           // shared with its holders
  std::shared_ptr<RwLock> one_at_a_time;  // for directories without parallel_dirops; also shared with its holders
  // Directories only.
  std::map<std::string, DentryPtr> names;
  std::set<std::string> looked_up;                    // lookups in progress
  std::string mounted;                                // the path under which another filesystem was mounted here
  std::optional<std::map<std::string, bool>> events;  // see last_events(); no value: it is not watched
  // A directory has only one name.
  std::weak_ptr<Inode> parent;
  std::weak_ptr<Dentry> dentry;
  // Files only.
  std::map<uint64_t, PagePtr> pages;
  std::vector<std::weak_ptr<File>> writers;  // handles that can write back dirty pages
  bool no_write = false;                     // FUSE_NOWRITE: write-backs wait, during a truncation
  uint32_t write_backs = 0;                  // that were sent
  std::pair<uint64_t, uint64_t> zeroing;     // the range that an answered fallocate() has yet to clear in the pages
  Condition moved;                           // a page was unlocked, or `looked_up` has changed
};

struct SimKernel::File {
  InodePtr inode;
  uint64_t handle = 0;
  uint32_t open_flags = 0;  // FOPEN_*
  int flags = 0;            // O_*
  uint64_t serial = 0;
  bool created = false;
  bool closed = false;
  bool flocked = false;
  uint32_t write_backs = 0;  // under way; as in Linux, they delay its RELEASE
};

struct SimKernel::Answer {
  int error = 0;
  std::string body;

  template <class T>
  T as(size_t at = 0) const {
    T out{};
    if (body.size() > at) std::memcpy(&out, body.data() + at, std::min(sizeof out, body.size() - at));
    return out;
  }
};

struct SimKernel::Pending {
  uint64_t unique = 0;
  uint32_t opcode = 0;
  std::string message;
  OnReply on_reply;                         // called within the process's write to the device
  std::shared_ptr<Promise<bool>> answered;  // null: nothing waits; shared with the timer that wakes the caller
  std::shared_ptr<Answer> answer;           // shared with the caller
  bool interrupted = false;                 // before the process has read the request
};

inline uint64_t sim_page_of(uint64_t offset) {
  return offset / kSimPageBytes;
}

template <class T>
std::string bytes_of(const T& value) {
  return std::string(reinterpret_cast<const char*>(&value), sizeof value);
}

inline std::string with_name(std::string body, const std::string& name) {
  return body + name + '\0';
}

}  // namespace cairn
