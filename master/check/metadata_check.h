// Checks the records of a metadata state against each other: names, inodes, chunks and the lists of them, sessions,
// chunkservers, snapshots, the trash, accounts and totals. Each problem becomes a Finding, with a repair
// (ops/repair.cc) if there is a safe one.
//
// Pure: reads the records of one moment several times, in order. Needs 48 bytes of `tables` per inode and 32 per
// chunk. Lists at most `findings_max` errors and as many notes. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory_resource>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "master/namespace/command.h"
#include "master/namespace/records.h"

namespace cairn {

struct Finding {
  enum class Weight : uint8_t {
    kNote,  // the records are correct, or nothing depends on the difference
    kError,
  };
  Weight weight = Weight::kError;
  std::string what;  // for scripts, such as "link-count"
  std::string text;  // for users
  // The place: an inode, or a name in the directory `inode`. 0: not in the tree.
  InodeId inode;
  std::string name;
  std::string path;  // of this place, as far as it is known
  std::optional<RepairMetadata> repair;
  std::string remedy;  // what the repair does, for users
  // Set by the caller that tries the repair.
  bool repaired = false;
  std::string why_not;  // the reason if it failed

  bool is_error() const { return weight == Weight::kError; }
};

struct CheckReport {
  std::vector<Finding> findings;             // the first errors, and the first notes
  uint64_t errors = 0, notes = 0;            // all of them, including those not listed,
  uint64_t repairable = 0;                   // and how many of them have a repair
  std::map<std::string, uint64_t> notes_of;  // by Finding::what
  uint64_t records = 0;
  uint64_t directories = 0;
  CounterRecord counted;  // the actual totals
  ClusterRecord cluster;
  std::vector<std::pair<ServerId, ServerRecord>> servers;
};

using RecordVisit = std::function<Result<void>(std::string_view key, std::string_view value)>;
// Passes all records of one moment to `visit`, in ascending order of their keys. Passes the same records each time.
using RecordSource = std::function<Result<void>(const RecordVisit& visit)>;

// The chunkservers that are up, with their labels. The records do not contain this; without it the check assumes that
// all of them are up.
using AnsweringServers = std::map<ServerId, std::vector<std::string>>;

inline constexpr size_t kFindingsMax = 10'000;

// kNotFound: the records contain no cluster.
Result<CheckReport> check_metadata(const RecordSource& records, size_t findings_max = kFindingsMax,
                                   const std::optional<AnsweringServers>& answering = std::nullopt,
                                   std::pmr::memory_resource* tables = std::pmr::get_default_resource());

}  // namespace cairn
