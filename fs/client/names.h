// Names caches names in directories, absent names and whole listings. The kernel looks up each name before it creates
// it, and programs read unchanged trees repeatedly. The cache saves a round trip each time.
//
// It does not know about leases. Before using an answer, callers must check that the directory's lease is held. They
// may only add names that came with a lease, and must remove recalled ones before they invalidate them in the kernel.
//
// Event-loop thread only; no I/O. Limited to about `entries_max` names: the least recently used directories are
// dropped.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/runtime/clock.h"
#include "fs/client/file_system.h"
#include "fs/client/inodes.h"

namespace cairn {

class Names {
 public:
  Names(Inodes& inodes, uint64_t entries_max) : inodes_(inodes), entries_max_(entries_max) {}

  // This mount has created the directory, so it is known to be empty.
  void made_directory(const Attributes& directory);
  // The answer to a lookup, under the directory's lease. `directory`: its attributes in the same answer, to detect late
  // ones. Inode 0: the name does not exist.
  void looked_up(const Attributes& directory, const std::string& name, InodeId inode);
  // Changes by this mount. `directory`: its attributes afterwards.
  void added(const Attributes& directory, const std::string& name, InodeId inode);
  void removed(const Attributes& directory, const std::string& name);
  // Inode 0: the name certainly does not exist. No value: unknown.
  std::optional<InodeId> find(InodeId directory, const std::string& name);
  // Stores a name that came with its inode's attributes, under the inode's lease. Removing a name also changes the
  // inode, which recalls that lease. So the name is valid as long as these attributes are, even if other names in the
  // directory change or its own lease is not held.
  void placed(InodeId directory, const std::string& name, const Attributes& inode);
  // Another session uses the directory now. If all names were known, changed_since() later makes them complete again.
  void lent(InodeId directory);
  // The directory's Attributes::change when all names were known. 0: they were not.
  uint64_t known_at(InodeId directory) const;
  void changed_since(const Attributes& directory, const std::vector<std::string>& names);
  // The inode of a name that the other placed() has stored, if its attributes are still valid. No value: unknown.
  std::optional<InodeId> placed(InodeId directory, const std::string& name);

  // The last few files that lookups have found, also without a lease. The kernel looks a name up before it removes it.
  void saw(InodeId directory, std::string name, InodeId file);
  InodeId last_seen(InodeId directory, const std::string& name) const;  // 0: none

  // The inodes of about `count` known names. Each call continues where the previous one has stopped, and after the last
  // name begins again. Its time does not depend on the size of the directory.
  std::vector<InodeId> next_inodes(InodeId directory, size_t count);

  // ---- own changes in flight: other mounts may already see them, so do not answer these names from the cache
  using Change = std::multiset<std::pair<InodeId, std::string>>::iterator;
  Change begin_change(InodeId directory, const std::string& name) { return changing_.insert({directory, name}); }
  void end_change(Change change) { changing_.erase(change); }
  bool changing(InodeId directory, const std::string& name) const { return changing_.contains({directory, name}); }

  // ---- listings
  // A page from the master with the entries after `cookie` (0: from the start), under the directory's lease.
  void listed(uint64_t cookie, const ReadDirectoryReply& page);
  // If the whole listing is known: at most `count_max` entries after `cookie`, without attributes.
  std::optional<FileSystem::Listing> page(InodeId directory, uint64_t cookie, uint32_t count_max);
  bool is_listed(InodeId directory) const;
  // If the whole listing is known: at most `count` entries of this type that follow `inode` in it (0: from the start).
  // In a large directory, it finds `inode` only near the previous one.
  std::vector<InodeId> files_after(InodeId directory, InodeId inode, size_t count, FileType type = FileType::kRegular);
  // How to look up an unknown name in a directory with `entries` entries. After several lookups, it costs no more to
  // list the whole directory: with attributes (kAll), or only the names if other mounts also change them (kAllNames).
  // `tenure`: of the directory's exclusive lease; 0 without it. `round_trip`: of a lookup.
  enum class Ask { kOne, kAll, kAllNames };
  Ask ask(InodeId directory, uint64_t entries, uint64_t tenure = 0, Duration round_trip = {});
  // Call this when the directory is held exclusively, but a change there needs the masters, because the inode is not.
  // They grant the leases of unused inodes with a listing. Returns whether it costs no more than such changes have cost
  // so far; once per tenure of the directory's lease.
  bool worth_taking(InodeId directory, uint64_t entries, uint64_t tenure);

  // ---- invalidation
  void forget(InodeId directory, const std::string& name);  // also the directory's listing
  void forget_listing(InodeId directory);
  void forget(InodeId directory);
  void clear();

  size_t size() const { return names_; }

 private:
  struct Listed {
    std::string name;
    InodeId inode;
    FileType type = FileType::kRegular;
    uint64_t cookie = 0;
  };
  struct Seen {
    InodeId directory;
    std::string name;
    InodeId file;
  };
  struct Name {
    bool certain = true;   // valid under the directory's lease; otherwise it may exist or not
    InodeId inode;         // 0: the name does not exist
    uint64_t edition = 0;  // valid under the inode's lease, while this is its cache generation; 0: not
    uint64_t generation = 0;  // Directory::generation when `certain` was set
  };
  struct Directory {
    bool certain(const Name& name) const { return name.certain && name.generation == generation; }

    uint64_t generation = 0;  // names of earlier generations are not valid under the directory's lease
    uint64_t change = 0;    // the newest Attributes::change that came with names
    bool complete = false;  // names that are not in `names` do not exist
    bool lent = false;      // was complete at `lent_at`, but other sessions may have changed it since
    uint64_t lent_at = 0;
    bool by_turns = false;  // lent() was called before
    std::unordered_map<std::string, Name> names;
    size_t next_bucket = 0;  // of `names`, for next_inodes()
    // Sorted by cookie. If `listed`, complete and valid; otherwise the pages received so far, while `listing_goes_on`.
    std::vector<Listed> listing;
    size_t position = 0;  // in `listing`, of the last inode that files_after() found
    bool listed = false;
    bool listing_goes_on = false;
    uint64_t listing_change = 0;
    uint64_t last_cookie = 0;
    InodeId parent;
    uint64_t used = 0;
    uint32_t asked = 0;       // single lookups
    bool was_listed = false;  // by ask(). If it is not complete now, other mounts change it
    uint64_t listed_in = 0;   // the last tenure in which ask() chose a listing for a turn
    uint32_t changed = 0;     // see worth_taking()
    uint64_t changed_in = 0;  // the tenure in which `changed` was counted
  };

  Directory& directory_of(InodeId inode);
  void set_name(Directory& directory, const std::string& name, Name value);
  void erase_name(Directory& directory, const std::string& name);
  void drop_listing(Directory& directory);
  void drop_names(Directory& directory);
  void make_room();

  Inodes& inodes_;
  uint64_t entries_max_;
  std::unordered_map<InodeId, Directory> directories_;
  std::multiset<std::pair<InodeId, std::string>> changing_;
  std::deque<Seen> seen_;  // the newest first
  size_t names_ = 0;    // in all directories, plus the entries of listings
  uint64_t clock_ = 0;  // for `used`
};

}  // namespace cairn
