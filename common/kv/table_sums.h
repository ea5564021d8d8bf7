// Checksums of a store's tables, calculated while the tables were written. A checkpoint links tables, and its owner
// needs their checksums to verify them later. With these, it does not have to read all tables first.
//
// They are in the file SUMS in the checkpoint's directory until they are taken. A store that is opened takes such a
// file from its own directory, and passes the checksums on to its checkpoints.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "common/base/result.h"
#include "common/runtime/disk.h"

namespace cairn {

struct TableSum {
  uint64_t size = 0;
  uint32_t crc = 0;  // CRC32C of the whole file

  bool operator==(const TableSum&) const = default;
};
using TableSums = std::map<std::string, TableSum>;  // by name

Result<void> put_table_sums(Disk& disk, const std::string& folder, const TableSums& sums);
// Returns the checksums and removes the file. Empty if the file does not exist or is damaged.
Result<TableSums> take_table_sums(Disk& disk, const std::string& folder);

}  // namespace cairn
