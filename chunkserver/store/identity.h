// The file IDENTITY of a data directory: its cluster, server and store, and its format (docs/internals/formats.md).
// Blocking.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "chunkserver/store/chunk_store.h"
#include "common/runtime/disk.h"

namespace cairn {

// A directory has the lowest format that it needs, so that older releases still open it: 2 if its index is elsewhere,
// and 3 if it may have compressed segments.
inline constexpr uint32_t kStoreFormat = 3;

// The directory that contains the index (kv/) of this data directory.
inline std::string index_home(const std::string& folder, const StoreIdentity& identity) {
  return identity.index.empty() ? folder : identity.index;
}

// Returns nothing if the file or the directory does not exist. kCorrupt; kNotSupported for a newer format. Corrects
// one changed bit, and accepts "crc32c none" from an administrator.
Result<std::optional<StoreIdentity>> read_identity(Disk& disk, const std::string& folder);
// Replaces the file atomically and durably.
Result<void> write_identity(Disk& disk, const std::string& folder, const StoreIdentity& identity);
// Writes the result of read_identity() back if the file lacks the right checksum.
void repair_identity(Disk& disk, const std::string& folder, const StoreIdentity& identity);
// Checks the directory's identity against the expected one (zero: any) and completes it. kWrongCluster names both
// clusters. A directory that belongs to another server of the cluster is on a disk that was moved, and is assigned to
// this server.
Result<StoreIdentity> reconcile_identity(const std::string& folder, const StoreIdentity& found,
                                         const StoreIdentity& expected);

inline constexpr size_t kFormerServersMax = 8;
// Assigns the directory to server `to` (zero: to none), and adds the previous server to `formerly`.
void hand_over(StoreIdentity& identity, ServerId to);
// Detaches directories from their server, which runs elsewhere: the next start registers them as a new server. Close
// their stores first.
Result<void> leave_server(Disk& disk, const std::vector<std::string>& folders);

}  // namespace cairn
