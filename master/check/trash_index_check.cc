#include "master/check/trash_index_check.h"

#include "master/namespace/trees/trash_index.h"

namespace cairn {

void TrashIndexCheck::read(keys::Kind kind, std::string_view key, std::string_view value) {
  if (kind == keys::Kind::kTrash) read_entry(key, value);
  if (kind == keys::Kind::kTrashPlace) read_place(key, value);
  if (kind == keys::Kind::kTrashAge) ages_ -= mixed(key);
}

void TrashIndexCheck::read_entry(std::string_view key, std::string_view value) {
  const uint64_t id = keys::second_id(key);
  const TrashedInode* inode = objects_.trashed.find(id);
  TrashRecord entry;
  if (!inode || inode->due_ms != keys::first_id(key) || !decode(value, entry)) return;
  const bool directory = objects_.inodes.find(id)->type == FileType::kDirectory;
  ages_ += mixed(keys::trash_age(entry.removed_index, directory, InodeId{id}));
  entries_ += mixed(inode->parent, id);
}

void TrashIndexCheck::read_place(std::string_view key, std::string_view value) {
  const InodeId directory{keys::first_id(key)};
  const uint64_t id = keys::second_id(key);
  TrashPlace place;
  if (!decode(value, place)) misplaced_ = true;
  if (place.removed) entries_ -= mixed(directory.value, id);
  if (directory != kRootInode && directory != kLostDirectories) children_ -= mixed(directory.value);
  if (place.children == 0) return;
  children_ += place.children * mixed(id);
  const CountedInode* inode = objects_.inodes.find(id);
  const bool exists = inode && inode->type == FileType::kDirectory;
  if (directory != (exists ? InodeId{inode->parent} : kLostDirectories)) misplaced_ = true;
}

}  // namespace cairn
