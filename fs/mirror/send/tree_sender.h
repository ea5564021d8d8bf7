// TreeSender makes the records of a round, from one snapshot of a directory to another, which may also be an older one.
//
// It first sends the entries that no longer exist. After those, no name collides and no move makes a cycle, so the
// changed inodes can follow in any order. New inodes follow their directory.
//
// Event-loop thread only. Sends one round.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <unordered_set>
#include <vector>

#include "fs/mirror/listing.h"
#include "fs/mirror/send/round_output.h"

namespace cairn::mirror {

class TreeSender {
 public:
  // `begin`: the round's first record. The sender fills in its states, and may reset its position.
  TreeSender(Site& site, RecordSink& sink, std::optional<MirrorState> base, MirrorState target, Begin begin);

  // For a receiver in the same cluster: `clone` replaces the open file's data by that of a file in the target.
  void clone_with(std::function<Task<Result<void>>(InodeId)> clone) { clone_ = std::move(clone); }

  const std::string& first_position() const { return begin_.position; }
  // Errors name the path.
  Task<Result<void>> run();
  uint64_t rewritten_chunks() const { return rewritten_chunks_; }  // see FileSender

 private:
  // A directory of the target whose new entries are being sent.
  struct Level {
    Attributes attributes;
    std::string name;             // empty: it is old
    std::optional<PlaceId> twin;  // itself in the base, or the directory that had its path
    Listing entries;
    bool is_open = false;  // the receiver knows it; not while a resumed round skips steps
  };

  InodeId in_target(uint64_t file) const;
  Task<Result<void>> find_changes();
  Task<Result<void>> find_resent(std::string path);
  Task<Result<void>> send_leaves(uint64_t directory, PlaceId place);
  Task<Result<void>> send_old(uint64_t file, PlaceId place);
  Task<Result<void>> send_old_file(Attributes newer, PlaceId place);
  Task<Result<void>> send_levels();
  Task<Result<void>> send_entry(DirectoryEntry entry);
  Task<Result<void>> send_new_file(DirectoryEntry entry);
  // The place and the attributes of the base's inode with the same path, if it has the same type.
  Task<Result<std::optional<std::pair<PlaceId, Attributes>>>> find_twin(const DirectoryEntry* entry);
  // Begins a step, and opens the directories that it needs. False: the receiver has it already.
  Task<Result<bool>> begin_step();
  Task<Result<void>> send_data_and_close(std::optional<Attributes> older, Attributes newer, bool has_new_data);
  std::string path_of_levels(const std::string& name) const;

  Site& site_;
  const std::optional<MirrorState> base_;
  const MirrorState target_;
  Begin begin_;
  std::function<Task<Result<void>>(InodeId)> clone_;
  ChangedInodes changes_;
  BasePlaces places_;
  RoundOutput output_;
  std::map<uint64_t, PlaceId> changed_;              // by snapshot_file()
  std::map<uint64_t, std::vector<uint64_t>> added_;  // the cookies of each changed directory's new entries
  std::unordered_set<uint64_t> resent_;              // files of the base whose data the receiver lacks
  std::unordered_set<uint64_t> linked_;              // new files with several names that are already sent
  std::vector<Level> levels_;
  uint64_t rewritten_chunks_ = 0;
};

}  // namespace cairn::mirror
