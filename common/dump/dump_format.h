// A metadata dump contains all metadata records of a cluster at one moment, in one file (docs/internals/formats.md,
// "Metadata dump"). The leader writes it page by page, `cairn metadata dump` saves it, and `cairn metadata import`
// and `cairn rescue` read it.
//
// Each checksum covers everything before it in the file. So readers notice if anything was cut off, left out, changed,
// or combined from two dumps. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/base/units.h"
#include "common/runtime/disk.h"

namespace cairn {

inline constexpr uint64_t kDumpPageBytes = 1 * kMiB;      // before compression; a page of this size is full
inline constexpr uint64_t kDumpPageMaxBytes = 16 * kMiB;  // readers refuse larger pages

struct DumpHeader {
  ClusterId cluster;
  uint64_t applied_index = 0;  // the last log entry that the dump includes
  uint64_t applied_term = 0;
  uint64_t log_time_ms = 0;
  int64_t wall_ns = 0;  // time of creation, in nanoseconds since 1970; for display
  std::string program;  // that created it
  bool operator==(const DumpHeader&) const = default;
};

// Returns the parts of the file in order: header(), then add() and page() as often as needed, then end().
class DumpWriter {
 public:
  std::string header(const DumpHeader& header);
  // Keys must ascend over the whole dump.
  void add(std::string_view key, std::string_view value);
  bool page_full() const { return raw_.size() >= kDumpPageBytes; }
  bool page_empty() const { return raw_.empty(); }
  // The records that were added since the last page. kTooBig if readers would refuse one of them.
  Result<std::string> page();
  std::string end();

 private:
  std::string sealed(std::string bytes);

  std::string raw_;
  uint32_t page_records_ = 0;
  uint32_t pages_ = 0;
  uint64_t records_ = 0, raw_bytes_ = 0;
  uint32_t crc_ = 0;  // of everything so far, without the checksums
};

struct DumpSummary {
  DumpHeader header;
  uint64_t pages = 0, records = 0, raw_bytes = 0, file_bytes = 0;
  // By the first byte of the key (docs/internals/formats.md, "Metadata records").
  std::map<char, uint64_t> records_of_kind;
};

// Returns up to `bytes` bytes at `offset`; fewer only at the end.
using DumpSource = std::function<Result<std::string>(uint64_t offset, size_t bytes)>;
// The file must outlive the result.
DumpSource file_source(File& file);
using DumpVisit = std::function<Result<void>(std::string_view key, std::string_view value)>;

// Reads and verifies the whole dump. kCorrupt: truncated, changed, or not a dump; kNotSupported: written by a newer
// version. `visit` gets records before the rest of the dump is verified. An error that it returns ends the reading.
Result<DumpSummary> read_dump(const DumpSource& source, const DumpVisit& visit = {});
Result<DumpSummary> read_dump(Disk& disk, const std::string& path, const DumpVisit& visit = {});
// Reads only the header.
Result<DumpHeader> read_dump_header(const DumpSource& source);

}  // namespace cairn
