// The internal structures of a MemoryDisk, guarded by its lock.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/sim/memory_content.h"
#include "common/sim/memory_disk.h"

namespace cairn {

struct MemoryDisk::Node {
  uint64_t id = 0;
  bool folder = false;
  std::map<std::string, NodePtr> names;          // of a directory
  std::map<std::string, NodePtr> durable_names;  // of a directory
  MemoryContent content;                         // of a file
  uint64_t links = 0;                            // current number of names
  uint64_t open_files = 0;
  uint64_t counted_bytes = 0;  // included in used_bytes_
  uint64_t crashes = 0;        // MemoryDisk::crashes_ after the last crash that reached it
  bool locked = false;
  std::map<uint64_t, uint64_t> fetched;  // ranges of File::fetch(), as end and begin: reading them costs no time
};

// One operation on names, durable as a whole or not at all. Without a node, the name is removed.
struct MemoryDisk::NameChange {
  struct Entry {
    NodePtr folder;
    std::string name;
    NodePtr node;
  };
  std::vector<Entry> entries;
};

struct MemoryDisk::Place {
  NodePtr folder;
  std::string name;
  NodePtr node;  // null if the name does not exist
};

}  // namespace cairn
