// ChangeView decides which recorded changes one reader sees, and with which paths (docs/watch.md, "Permissions").
//
// An ordinary user sees the entries of a directory only if that user could list it, and all directories on the way from
// the watched one, both at the time of the change and now.
//
// Blocks. Not thread-safe. Use it for one page, because it remembers the present permissions.
#pragma once

#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "master/changes/reader_rights.h"
#include "master/namespace/changes/change_record.h"
#include "master/namespace/machine.h"

namespace cairn {

class ChangeView {
 public:
  // `above`: as in ReadStart. All arguments must outlive the view.
  ChangeView(const Machine& machine, const std::vector<InodeId>& above, const ReadChangesRequest& request,
             const ExportedTops& exports);

  // The user that the reader acts as, if the watched directory exists and that user may not list it now.
  std::optional<uint32_t> refused_user();
  // Call this before show(). The record must live until the next call.
  void enter(const ChangeRecord& record);
  // Without its time, position and author. No value: the reader does not see it.
  std::optional<ListedChange> show(const ChangeRecord::Item& item);
  // An error of the store. If it is set, the answers so far are void.
  const std::optional<Error>& failure() const { return failure_; }

 private:
  // Of an entry in the record's table of directories.
  struct Seen {
    ReaderRights rights;  // by the export that contained it then
    bool exported = false;
    bool inside = false;      // it is the watched directory, or below it
    bool allowed = true;      // outside: the user could pass it; inside: the user sees its entries
    bool own_only = false;    // only the user's own changes, because it or one above was removed
    bool is_removed = false;  // it, or one above it; only for ordinary users
    std::string path = {};    // inside: with a final '/', or empty for the watched directory
  };
  struct Now {
    bool exists = false, may_list = false, may_pass = false;
    InodeId parent;
    uint32_t reader = 0;  // the user that the reader acts as there
  };

  Seen judge(const ChangeRecord::Directory& directory, const Seen& parent);
  // Whether the change may have opened a directory whose entries the reader has missed.
  bool opens(const ChangeRecord::Item& item);
  const Now& now(InodeId directory);
  bool may_reach_now(InodeId directory);
  // How far above the watched directory it is now.
  std::optional<size_t> height_of(InodeId directory) const;
  std::optional<std::string> path_of(const ChangeRecord::Place& place, const ChangeRecord::Item& item) const;
  InodeId directory_of(const ChangeRecord::Place& place) const {
    return record_->directories[place.directory - 1].inode;
  }
  std::optional<ListedChange> show_snapshot(const ChangeRecord::Item& item, ListedChange change);
  std::optional<ListedChange> show_move(const ChangeRecord::Item& item, ListedChange change) const;

  const Machine& machine_;
  const std::vector<InodeId>& above_;
  const ReaderRights rights_;  // outside of all exports
  const ExportedTops& exports_;
  std::unordered_map<InodeId, size_t> heights_;
  std::unordered_map<InodeId, Now> now_;
  std::unordered_map<InodeId, bool> reachable_;
  const ChangeRecord* record_ = nullptr;
  std::vector<Seen> seen_;  // by DirectoryNumber
  std::optional<Error> failure_;
};

}  // namespace cairn
