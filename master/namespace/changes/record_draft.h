// RecordDraft builds one ChangeRecord. It copies the names and permissions of directories when a change refers to them,
// so later changes of the same command do not affect them. Not thread-safe; short-lived.
#pragma once

#include <cstddef>
#include <optional>
#include <unordered_map>

#include "master/namespace/changes/change_record.h"
#include "master/namespace/record_reader.h"

namespace cairn {

// Of a directory, from the root of the cluster. Two such paths fit into the answer to a reader.
inline constexpr size_t kListedPathBytesMax = 4096;
inline constexpr size_t kListedAclBytesMax = 32'768;  // of all directories on that path

class RecordDraft {
 public:
  // Adds the directory and its ancestors, unless the record has them. No value: a limit above is exceeded.
  std::optional<ChangeRecord::DirectoryNumber> number_of(const RecordReader& records, InodeId directory);
  // The same for a directory with the permissions that it had before the present change.
  std::optional<ChangeRecord::DirectoryNumber> number_of_earlier(const RecordReader& records,
                                                                 ChangeRecord::Directory directory);
  // Call this when any directory has moved, or may have other permissions.
  void doubt_directories() { ++generation_; }
  void add(ChangeRecord::Item item, ChangeRecord::Author author);

  bool ends_with_gap() const { return !record_.items.empty() && record_.items.back().kind == ChangeKind::kGap; }
  size_t estimated_bytes() const { return bytes_; }
  ChangeRecord take() && { return std::move(record_); }

 private:
  struct Entered {
    ChangeRecord::DirectoryNumber number = 0;
    uint64_t generation = 0;
    size_t path_bytes = 0, acl_bytes = 0;  // with its ancestors
  };
  Entered enter(ChangeRecord::Directory directory, const Entered& parent);

  ChangeRecord record_;
  std::unordered_map<InodeId, Entered> entered_;  // the newest entry of each directory
  uint64_t generation_ = 0;
  size_t bytes_ = 0;
};

// The directory as it is now, without a parent's number.
ChangeRecord::Directory listed_directory(const RecordReader& records, const InodeRecord& directory);

}  // namespace cairn
