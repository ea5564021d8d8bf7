// Users create, write, truncate, clone, delete and read files on two mounts, change their goals, and take snapshots.
// They make one change at a time, and pass each result to the judge.
//
// One thread. Its functions run the simulation.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/recovery/scene.h"

namespace cairn::recovery {

class Users {
 public:
  static constexpr size_t kMounts = 2;

  explicit Users(Scene& scene) : scene_(scene) {}

  void prepare();
  void create();
  void change();
  // Overwrites the beginning of a file without `fsync`.
  void write_unsynced();
  // Writes to a file that has this chunk, and closes the file. Returns the new data.
  std::optional<Data> write_to(ChunkId chunk);
  void take_snapshot();
  void delete_snapshots();
  void close_all();
  void kill_mount(size_t mount);
  // The data of a file that was changed lately.
  std::optional<Data> recent_data();

  // The paths of all files, except in snapshots that were deleted or had failed.
  std::map<InodeId, std::string> list_files();
  // Deletes those snapshots.
  void delete_returned_snapshots();
  // Reads all files in parallel. Returns the readable ones.
  std::map<InodeId, Content> read_all();
  // For a cluster without faults: deletes the files that have lost their data, and writes to all others.
  void tidy_up();

 private:
  struct Handle {
    size_t mount = 0;
    FileSystem::HandleId id = 0;
  };
  using Cause = FileState::Cause;

  FileSystem& fs(size_t mount) { return *scene_.cluster.file_system(mount); }
  template <class T>
  Result<T> on(size_t mount, Task<Result<T>> task) {
    return scene_.run(scene_.cluster.mount_node(mount), std::move(task));
  }
  const JudgedFile& file(InodeId inode) const { return scene_.judge.files().at(inode); }
  std::vector<InodeId> changeable() const;
  FileChunk chunk_of(InodeId inode);
  std::map<std::string, InodeId> list(const std::string& path);

  bool has_waiting_writer(InodeId inode);
  InodeId create_empty();
  // Makes the file's content known if that is possible.
  bool settle(InodeId inode);
  std::map<InodeId, Result<Content>> read(const std::vector<InodeId>& inodes);
  Result<Handle> open(InodeId inode);
  void close(InodeId inode);
  // Adds the state to the file's history, or else a failure.
  bool note(InodeId inode, FileState state, const Result<void>& done);
  bool write(InodeId inode, size_t first, size_t cells, bool syncs = true);
  bool write_somewhere(InodeId inode);
  bool truncate(InodeId inode, size_t cells);
  void clone(InodeId source, InodeId target);
  void remove(InodeId inode);
  void set_goal(InodeId inode);
  void delete_snapshot(const std::string& name);

  Scene& scene_;
  InodeId top_;
  std::map<InodeId, Handle> handles_;
  std::set<std::string> snapshots_;
  std::vector<InodeId> written_;  // in order
  Stamp last_stamp_ = 0;
  size_t last_name_ = 0;
};

}  // namespace cairn::recovery
