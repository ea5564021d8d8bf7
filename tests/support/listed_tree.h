// ListedTree: the names of a tree, as a reader of its list of changes would keep them. It refuses a change that does
// not fit the earlier ones, so it notices changes that are missing, repeated or out of order.
#pragma once

#include <map>
#include <set>
#include <string>

#include "common/proto/messages.h"
#include "master/namespace/machine.h"

namespace cairn {

class ListedTree {
 public:
  // Paths of directories end in '/'.
  using Names = std::map<std::string, InodeId>;

  // Returns what is wrong with the change, or nothing.
  std::string apply(const ListedChange& change);
  const Names& names() const { return names_; }
  // Describes a difference, or returns nothing. Ignores the contents of directories that have arrived with them.
  std::string compare(const Names& real) const;

 private:
  bool is_unknown(const std::string& path) const;
  std::string add(const std::string& path, const ListedChange& change);
  // Removes the name and all below it, and returns them with the path replaced by `to`.
  Names take(const std::string& path, const std::string& to);

  Names names_;
  std::set<InodeId> unlisted_;  // directories that have arrived with their content
};

ListedTree::Names walk_names(const Machine& machine, InodeId top);
// Reads the whole list of a tree that was empty when its list began, and compares the result with the tree. Returns
// what is wrong, or nothing.
std::string check_change_list(const Machine& machine, InodeId top);

}  // namespace cairn
