#include "chunkserver/store/data_folders.h"

#include <algorithm>
#include <utility>

#include "chunkserver/store/identity.h"
#include "chunkserver/store/index_age.h"
#include "common/base/bytes.h"
#include "common/base/crc32c.h"
#include "common/base/error_words.h"
#include "common/base/log.h"
#include "common/kv/folder.h"
#include "common/runtime/shortage.h"

namespace cairn {
namespace {

constexpr uint8_t kFormat = 1;

std::string list_in(const std::string& folder) {
  return folder + "/DIRECTORIES";
}

std::string encode(const std::vector<KnownFolder>& all) {
  ByteWriter out;
  out.u8(kFormat);
  out.varint(all.size());
  for (const KnownFolder& known : all) {
    out.u64(known.store_id);
    out.string(known.folder);
  }
  out.u32(crc32c(out.str()));
  return out.take();
}

Result<std::vector<KnownFolder>> decode(std::string_view bytes, const std::string& path) {
  ByteReader in(bytes);
  if (in.u8() != kFormat) return Error(ErrorCode::kNotSupported, path + " has an unsupported version");
  std::vector<KnownFolder> all;
  for (uint64_t left = in.varint(); left > 0 && in.ok(); --left) {
    KnownFolder known{.store_id = in.u64()};
    known.folder = std::string(in.string());
    all.push_back(std::move(known));
  }
  const uint32_t sum = in.u32();
  Result<void> finished = in.finish(path);
  if (!finished) return finished.error();
  if (sum != crc32c(bytes.substr(0, bytes.size() - sizeof sum))) return Error(ErrorCode::kCorrupt, path);
  return all;
}

constexpr const char* kLostIdentity =
    "has a chunkserver's data, but no IDENTITY file. To keep its chunks, write that file again: see \"A chunkserver's "
    "IDENTITY is damaged\" in recovery.md";

// Other programs have a log/, too.
bool has_store_files(Disk& disk, const std::string& folder) {
  const auto has = [&](const char* name) { return disk.exists(folder + name).value_or(false); };
  return has("/log") && (has("/DIRECTORIES") || has("/STATE"));
}

// What look_at() found in one directory.
struct Look {
  std::optional<std::string> wrong;  // why it cannot be used at all
  bool there = false;
  bool empty = false;
  bool lost_identity = false;
  bool is_store = false;  // it has an IDENTITY file, perhaps damaged: opening the store reports what is wrong
  uint64_t store_id = 0;
  std::vector<KnownFolder> known;
};

// Fails only during a shortage.
Result<Look> look_at(Disk& disk, const std::string& folder) {
  Look look;
  Result<bool> there = disk.exists(folder);
  if (is_shortage(there)) return there.error();
  if (!there) {
    look.wrong = in_words(there.error());
    return look;
  }
  look.there = *there;
  if (!look.there) return look;
  Result<std::optional<StoreIdentity>> identity = read_identity(disk, folder);
  if (is_shortage(identity)) return identity.error();
  look.is_store = !identity || identity->has_value();
  look.empty = !look.is_store && check_is_new(disk, folder).has_value();
  look.lost_identity = !look.is_store && !look.empty && has_store_files(disk, folder);
  if (!identity || !identity->has_value()) return look;
  look.store_id = (*identity)->store_id;
  // An index that is elsewhere may have a new path, so only opening the store can tell whether it is missing.
  const Result<void> index = (*identity)->index.empty() ? check_index_exists(disk, folder, folder) : Result<void>();
  if (is_shortage(index)) return index.error();
  if (!index) look.wrong = index.error().context;
  Result<std::string> bytes = read_file(disk, list_in(folder));
  if (is_shortage(bytes)) return bytes.error();
  if (bytes.failed_with(ErrorCode::kNotFound)) return look;  // written by release 0.1.0
  Result<std::vector<KnownFolder>> known = bytes ? decode(*bytes, list_in(folder)) : bytes.error();
  if (known) {
    look.known = std::move(*known);
  } else {
    log_warning("store.directories_unreadable", "directory={} error={}", quoted(folder),
                quoted(known.error().message()));
  }
  return look;
}

constexpr const char* kThenStart = ", and restart this server if it has no other directory";

std::string why_not(const std::string& folder, const Look& look, bool held_chunks, const FolderRules& rules) {
  if (rules.kept_out.contains(folder)) return rules.kept_out.at(folder);
  if (look.wrong) return *look.wrong;
  if (look.is_store) return {};
  if (held_chunks && look.lost_identity) return kLostIdentity;
  if (std::optional<std::string> place = rules.unmounted ? rules.unmounted(folder) : std::nullopt) {
    return "nothing is mounted at " + *place + ", but /etc/fstab has a disk for it. Mount it" + kThenStart;
  }
  if (held_chunks) {
    return std::string(!look.there  ? "does not exist"
                       : look.empty ? "is empty"
                                    : "has other content") +
           ", but contained chunks before. Mount its disk" + kThenStart +
           ". If a new disk replaces the old one: "
           "cairn-chunkserver --new-directory " +
           folder;
  }
  if (look.there || rules.make_missing) return {};
  return "does not exist. If it is on a separate disk, mount that disk; to create a new directory: install -d " +
         folder;
}

}  // namespace

Result<ChosenFolders> choose_data_folders(Disk& disk, const std::vector<std::string>& folders,
                                          const FolderRules& rules) {
  std::vector<Look> looks;
  std::vector<KnownFolder> known;
  for (const std::string& folder : folders) {
    Result<Look> look = look_at(disk, folder);
    if (!look) return look.error();
    looks.push_back(std::move(*look));
    known.insert(known.end(), looks.back().known.begin(), looks.back().known.end());
  }
  ChosenFolders chosen;
  for (size_t i = 0; i < folders.size(); ++i) {
    auto before = std::ranges::find(known, folders[i], &KnownFolder::folder);
    // A disk that is now mounted at another directory is not missing.
    const bool moved = before != known.end() && std::ranges::any_of(looks, [&](const Look& look) {
                         return look.store_id != 0 && look.store_id == before->store_id;
                       });
    const bool expected = before != known.end() && !moved;
    if (looks[i].store_id != 0) {
      chosen.known.push_back({looks[i].store_id, folders[i]});
    } else if (expected) {
      chosen.known.push_back(*before);
    }
    std::string why = why_not(folders[i], looks[i], expected, rules);
    if (why.empty()) {
      chosen.usable.push_back(folders[i]);
      continue;
    }
    log_error("store.directory_left_out", "directory={} why={}", quoted(folders[i]), quoted(why));
    chosen.left_out.push_back(folders[i] + ": " + why);
  }
  if (!chosen.usable.empty()) return chosen;
  std::string all;
  for (const std::string& one : chosen.left_out)
    all += (all.empty() ? "" : "; ") + one;
  return Error(ErrorCode::kNotFound, "no data directory can be used: " + all);
}

void remember_data_folders(Disk& disk, const std::vector<KnownFolder>& in_use, const std::vector<KnownFolder>& known) {
  std::vector<KnownFolder> all = in_use;
  for (const KnownFolder& one : known) {
    if (std::ranges::find(in_use, one.folder, &KnownFolder::folder) == in_use.end()) all.push_back(one);
  }
  const std::string wanted = encode(all);
  for (const KnownFolder& one : in_use) {
    Result<std::string> there = read_file(disk, list_in(one.folder));
    if (there && *there == wanted) continue;
    Result<void> written = write_file(disk, list_in(one.folder), wanted);
    if (written) continue;
    log_warning("store.directories_not_noted", "directory={} error={}", quoted(one.folder),
                quoted(written.error().message()));
  }
}

Result<void> prepare_data_folder(Disk& disk, const std::string& folder, uint64_t new_store_id) {
  Result<void> ready = make_durable_folder(disk, folder);
  if (!ready) return ready;
  Result<std::optional<StoreIdentity>> identity = read_identity(disk, folder);
  if (!identity) return identity.error();
  if (identity->has_value()) return Error(ErrorCode::kExists, folder + " is already a data directory");
  ready = check_is_new(disk, folder);
  if (ready) ready = write_identity(disk, folder, {.store_id = new_store_id});
  return ready;
}

Result<void> check_is_new(Disk& disk, const std::string& folder) {
  Result<std::vector<std::string>> names = disk.list(folder);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    // A first start that crashed may leave these.
    if (name == "lost+found" || name == "IDENTITY.new" || name.starts_with("STATE")) continue;
    if (has_store_files(disk, folder)) return Error(ErrorCode::kNotEmpty, folder + " " + kLostIdentity);
    return Error(ErrorCode::kNotEmpty,
                 folder + " contains '" + name + "' but no IDENTITY file: it is not a data directory of a chunkserver");
  }
  return {};
}

}  // namespace cairn
