// SharedFiles is a directory that the changer's mount changes, while the others read it. No call may see a state that
// was replaced before the call began. Each reading mount also stores into its own mapped file, next to the changer's
// data, and leaves the page unwritten. Readers hold only shared leases, so the changer needs nothing that they hold.
#pragma once

#include <deque>
#include <map>
#include <string>
#include <vector>

#include "tests/sim/kernel_history.h"
#include "tests/sim/silence/scene.h"

namespace cairn::silence {

class SharedFiles {
 public:
  explicit SharedFiles(Scene& scene);

  // ---- on the changer's kernel
  Task<void> prepare();
  Task<void> change_forever();
  // After sync_stores(): a store may only be missing if its write-back has failed.
  Task<void> check_stores(size_t mount);

  // ---- on a reader's kernel
  Task<void> open_mapping(size_t mount);
  Task<void> read_forever(size_t mount);
  Task<void> store(size_t mount);
  Task<void> sync_stores(size_t mount);

  // Chooses the kinds of the next changes. With all kinds, no lease would survive a silence.
  void draw_habits() { change_kinds_ = scene_.random->next_u64(); }
  bool has_stores(size_t mount) const { return readers_[mount].has_stores; }
  // Then the mount may have the page slot, whose recall is a need.
  bool may_write_pages(size_t mount) const { return has_stores(mount) && readers_[mount].is_overwritten; }
  void drop_files();

 private:
  struct File {
    Register content{0};  // the number of the write in its second cell
    Register mode{0644};
    bool may_be_removed = false;
  };
  struct Name {
    std::string path;
    Register inode{0};  // 0: absent
  };
  struct Reader {
    std::vector<SimKernel::FilePtr> open;
    SimKernel::FilePtr mapping;
    uint64_t stored = 0;  // the number of the last store into the first cell
    bool has_stores = false;
    // Calls under way. They exclude each other, because of Gap::kStoreUndoesWrite.
    bool is_storing = false, is_overwritten = false;
    bool stores_may_fail = false;
  };

  Task<void> replace(Name* name);
  Task<void> remove(Name* name);
  Task<void> overwrite(std::string path);
  Task<void> change_mode(Name* name);
  Task<void> stat(size_t mount, Name* name);
  Task<void> open_and_read(size_t mount, Name* name);
  Task<void> read(size_t mount, SimKernel::FilePtr file, bool was_open);
  Task<void> list(size_t mount);
  void finish(Register& changed, Register::Change change, int error);
  void expect(size_t mount, const std::string& what, Register& history, TimePoint began, uint64_t seen);

  Scene& scene_;
  std::deque<Name> names_;          // first the mapped files, by mount, which are never replaced
  std::map<uint64_t, File> files_;  // by inode
  std::vector<Reader> readers_;     // by mount
  uint64_t change_kinds_ = UINT64_MAX;
  uint64_t next_write_ = 0;
};

}  // namespace cairn::silence
