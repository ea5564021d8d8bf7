#include "master/consensus/master_folder.h"

#include <utility>

#include "common/base/bytes.h"
#include "common/base/crc32c.h"
#include "common/base/units.h"
#include "common/kv/folder.h"
#include "master/consensus/log_store.h"

namespace cairn {

namespace {
constexpr uint64_t kIdentityMagic = 0x314E44494D4E5243;  // "CRNMIDN1" in the file
constexpr uint32_t kIdentityVersion = 1;
constexpr uint64_t kFirstSegmentBytes = 64 * kKiB;  // so that creating a directory writes little

std::string identity_path(const std::string& folder) {
  return folder + "/identity";
}
std::string replacement_path(const std::string& folder) {
  return folder + "/replacement";
}
std::string origin_path(const std::string& folder) {
  return folder + "/state-origin";
}
}  // namespace

Result<void> check_never_used(Disk& disk, const std::string& folder) {
  Result<bool> used = disk.exists(folder + "/state");
  if (!used) return used.error();
  if (!*used) return {};
  return Error(ErrorCode::kCorrupt, folder + " has the data of a master, but " + identity_path(folder) +
                                        " is missing: put that file back. To give up the data, empty the directory");
}

Result<std::unique_ptr<FolderLock>> begin_master_folder(Disk& disk, const std::string& folder) {
  Result<void> made = make_durable_folder(disk, folder);
  if (!made) return made.error();
  Result<std::unique_ptr<FolderLock>> lock = disk.lock_folder(folder);
  if (!lock) return lock.error().in("locking master directory " + folder);
  Result<MasterIdentity> there = read_master_identity(disk, folder);
  if (there)
    return Error(ErrorCode::kExists, folder + " belongs to master " + to_string(there->master) + " of cluster " +
                                         to_string(there->cluster));
  if (there.code() != ErrorCode::kNotFound) return there.error();
  if (Result<void> unused = check_never_used(disk, folder); !unused) return unused.error();
  return lock;
}

Result<void> finish_master_folder(Disk& disk, const std::string& folder, const MasterIdentity& identity,
                                  std::span<const LogRecord> records) {
  const LogStoreOptions options{.folder = folder + "/log",
                                .cluster = identity.cluster,
                                .master = identity.master,
                                .segment_size_bytes = kFirstSegmentBytes};
  Result<void> cleared = disk.remove_tree(options.folder);
  if (!cleared) return cleared;
  RecoveredLog nothing;
  Result<std::unique_ptr<LogStore>> log = LogStore::open(disk, options, nothing);
  if (!log) return log.error();
  Result<void> written = (*log)->append(records);
  if (!written) return written;

  ByteWriter out;
  out.u64(kIdentityMagic);
  out.u32(kIdentityVersion);
  out.u64(identity.cluster.value);
  out.u64(identity.master.value);
  out.string(identity.address);
  out.u32(crc32c(out.str()));
  return write_file(disk, identity_path(folder), out.str());
}

Result<void> check_file_end(ByteReader& in, std::string_view bytes, const std::string& path) {
  const uint32_t crc = in.u32();
  Result<void> finished = in.finish(path);
  if (!finished) return finished;
  if (crc != crc32c(bytes.substr(0, bytes.size() - sizeof crc)))
    return Error(ErrorCode::kCorrupt, path + " is damaged (its checksum does not match)");
  return {};
}

Result<MasterIdentity> read_master_identity(Disk& disk, const std::string& folder) {
  const std::string path = identity_path(folder);
  Result<std::string> bytes = read_file(disk, path);
  if (!bytes) return bytes.error();
  ByteReader in(*bytes);
  uint64_t magic = in.u64();
  uint32_t version = in.u32();
  if (!in.ok() || magic != kIdentityMagic) return Error(ErrorCode::kCorrupt, path + " is not a master's identity file");
  if (version != kIdentityVersion) {
    return Error(ErrorCode::kNotSupported,
                 path + " has version " + std::to_string(version) + "; this cairn-master supports only version 1");
  }
  MasterIdentity identity;
  identity.cluster = ClusterId(in.u64());
  identity.master = MasterId(in.u64());
  identity.address = std::string(in.string());
  Result<void> intact = check_file_end(in, *bytes, path);
  if (!intact) return intact.error();
  return identity;
}

Result<MasterFolder> MasterFolder::open(Disk& disk, const std::string& folder, ClusterId cluster) {
  Result<bool> there = disk.exists(folder);
  if (!there) return there.error();
  if (!*there) return Error(ErrorCode::kNotFound, "this master directory does not exist: " + folder);
  Result<std::unique_ptr<FolderLock>> lock = disk.lock_folder(folder);
  if (!lock) return lock.error().in("locking master directory " + folder);
  Result<MasterIdentity> identity = read_master_identity(disk, folder);
  if (!identity && identity.code() == ErrorCode::kNotFound) {
    return Error(ErrorCode::kNotFound, folder + " is not the directory of a master: it has no identity file");
  }
  if (!identity) return identity.error();
  if (identity->cluster != cluster) {
    return Error(ErrorCode::kWrongCluster, folder + " belongs to cluster " + to_string(identity->cluster) +
                                               ", but this master is configured for " + to_string(cluster));
  }
  // The previous process may have created names without making them durable.
  Result<void> named = disk.sync_folder(folder);
  if (!named) return named.error();
  MasterFolder master_folder(disk, folder);
  master_folder.identity_ = std::move(*identity);
  master_folder.lock_ = std::move(*lock);
  return master_folder;
}

Result<std::optional<std::string>> MasterFolder::state_boot_id() const {
  Result<std::string> text = read_file(*disk_, origin_path(path_));
  if (!text && text.code() == ErrorCode::kNotFound) return std::optional<std::string>();
  if (!text) return text.error();
  return std::optional<std::string>(std::move(*text));
}

Result<void> MasterFolder::set_state_boot_id(std::string_view boot_id) {
  return write_file(*disk_, origin_path(path_), boot_id);
}

Result<void> MasterFolder::forget_state() {
  return remove_file(origin_path(path_));
}

Result<void> MasterFolder::remove_file(const std::string& path) {
  Result<bool> there = disk_->exists(path);
  if (!there) return there.error();
  if (!*there) return {};
  Result<void> removed = disk_->remove(path);
  if (!removed) return removed;
  return disk_->sync_folder(path_);
}

Result<std::optional<MasterFolder::Replacement>> MasterFolder::replacement() const {
  Result<std::string> bytes = read_file(*disk_, replacement_path(path_));
  if (bytes.failed_with(ErrorCode::kNotFound)) return std::optional<Replacement>();
  if (!bytes) return bytes.error();
  ByteReader in(*bytes);
  Replacement replacement{.index = in.u64(), .term = in.u64()};
  Result<void> intact = check_file_end(in, *bytes, replacement_path(path_));
  if (!intact) return intact.error();
  return std::optional<Replacement>(replacement);
}

Result<void> MasterFolder::set_replacement(Replacement replacement) {
  ByteWriter out;
  out.u64(replacement.index);
  out.u64(replacement.term);
  out.u32(crc32c(out.str()));
  return write_file(*disk_, replacement_path(path_), out.str());
}

Result<void> MasterFolder::replaced() {
  return remove_file(replacement_path(path_));
}

}  // namespace cairn
