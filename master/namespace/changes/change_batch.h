// ChangeBatch collects the changes of one command, and writes one record to each list that they concern. Add a change
// just after it was applied, and only if it can no longer be undone alone. Not thread-safe; short-lived.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "master/namespace/changes/record_draft.h"
#include "master/namespace/transaction.h"

namespace cairn {

class ChangeBatch {
 public:
  struct Sender {
    SessionId session;  // 0: the masters themselves
    std::string host, certificate;
    bool is_receiver = false;  // of a mirror
  };
  struct Place {
    InodeId directory;      // 0: none
    std::string_view name;  // as in ChangeRecord::Place
  };
  struct Change {
    ChangeKind kind = ChangeKind::kCreated;
    InodeId inode;
    FileType type = FileType::kRegular;
    Place place;
    Place from = {};
    InodeId replaced = {};
    bool with_content = false;
  };
  struct Snapshot {
    InodeId directory;
    std::string name;
  };

  ChangeBatch(Transaction& tx, Sender sender);

  // Applies to the changes that follow.
  void set_author(uint32_t uid, std::string_view program);
  // Call this before an operation that may change the inode's permissions.
  void note_permissions(InodeId inode);
  void add(const Change& change);
  // These go to the lists above and below their directories.
  void add_snapshots(const std::vector<Snapshot>& snapshots);
  // Call this after the last change.
  void write();

  const RecordReader& records() const { return tx_; }

 private:
  using Lists = std::vector<InodeId>;
  const Lists& lists_of(InodeId directory);
  Lists lists_of(const Place& place);
  bool is_on(InodeId directory) const;
  bool is_work_directory(const Place& place) const;
  bool changes_permissions(const Change& change) const;
  // A place with directory 0 is outside of this list.
  void add_to(InodeId list, const Change& change, Place place, Place from);
  void write(InodeId list, RecordDraft draft);

  Transaction& tx_;
  const Sender sender_;
  ChangeRecord::Author author_;
  ChangeRecord::Directory earlier_;           // from note_permissions()
  std::unordered_map<InodeId, Lists> lists_;  // that record the entries of a directory
  std::map<InodeId, RecordDraft> drafts_;     // by list
};

}  // namespace cairn
