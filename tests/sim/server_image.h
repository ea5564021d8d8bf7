// ServerImage is a copy of a simulated chunkserver's data directory, like a snapshot of its disk. If the server is
// running, the copy has what killing its process would leave. A plain value.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "common/runtime/disk.h"

namespace cairn {

class ServerImage {
 public:
  ServerImage() = default;  // of an empty directory
  explicit ServerImage(Disk& disk);

  // Replaces the data directory, durably. The server must not be running.
  void write_to(Disk& disk) const;

 private:
  static constexpr const char* kFolder = "/data";

  struct SparseFile {
    uint64_t size = 0;
    std::map<uint64_t, std::string> pieces;  // by offset; the rest is zeros
  };
  static SparseFile read_sparse(Disk& disk, const std::string& path);

  std::set<std::string> folders_ = {kFolder};
  std::map<std::string, SparseFile> files_;
};

}  // namespace cairn
