// DumpMaker: creates a metadata dump (common/dump) from a consistent view of the state, page by page.
//
// Blocking; used by one thread at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/base/result.h"
#include "common/dump/dump_format.h"
#include "common/kv/kv_store.h"

namespace cairn {

class DumpMaker {
 public:
  // `locks`: include file locks.
  DumpMaker(std::unique_ptr<KvIterator> records, std::string program, int64_t wall_ns, bool locks = false);
  // Returns the next part of the file, beginning with the header. Empty after the end.
  Result<std::string> next();
  // Writes all parts to a file, without a sync.
  Result<void> write_to(Disk& disk, const std::string& path);
  bool ended() const { return state_ == State::kEnded; }

 private:
  enum class State { kHeader, kPages, kEnd, kEnded };
  Result<std::string> header();
  Result<std::string> page();
  std::unique_ptr<KvIterator> records_;
  std::string program_;
  int64_t wall_ns_;
  bool locks_;
  DumpWriter writer_;
  State state_ = State::kHeader;
};

}  // namespace cairn
