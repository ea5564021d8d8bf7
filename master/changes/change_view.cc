#include "master/changes/change_view.h"

#include <algorithm>
#include <utility>

#include "master/namespace/changes/record_draft.h"

namespace cairn {
namespace {

// A change of the watched directory itself, or of one above it. After a move, the directory may have been outside of
// the list's tree for a while, so the reader must list it again. So must a reader that has known an earlier
// directory at this path.
std::optional<ListedChange> show_own(const ChangeRecord::Item& item, ListedChange change, bool is_shown) {
  const bool has_moved = item.kind == ChangeKind::kMoved || item.with_content;
  if (!is_shown && !(has_moved && item.place.directory != 0)) return std::nullopt;
  change.path = ".";
  change.replaced = {};
  if (item.kind == ChangeKind::kCreated) change.with_content = true;
  if (!has_moved) return change;
  change.with_content = item.place.directory != 0;
  change.kind = change.with_content ? ChangeKind::kCreated : ChangeKind::kRemoved;
  return change;
}

}  // namespace

ChangeView::ChangeView(const Machine& machine, const std::vector<InodeId>& above, const ReadChangesRequest& request,
                       const ExportedTops& exports)
    : machine_(machine), above_(above), rights_(request, exports), exports_(exports) {
  for (size_t i = 0; i < above.size(); ++i)
    heights_.emplace(above[i], i);
}

std::optional<size_t> ChangeView::height_of(InodeId directory) const {
  const auto found = heights_.find(directory);
  return found == heights_.end() ? std::nullopt : std::optional(found->second);
}

// ---------------------------------------------------------------- permissions

std::optional<uint32_t> ChangeView::refused_user() {
  if (rights_.is_admin()) return std::nullopt;
  const Now& present = now(above_.front());
  return present.exists && !present.may_list ? std::optional(present.reader) : std::nullopt;
}

bool ChangeView::opens(const ChangeRecord::Item& item) {
  if (item.kind != ChangeKind::kAttributes || item.from.directory == 0) return false;
  const ReaderRights& rights = seen_[item.from.directory].rights;
  const ChangeRecord::Directory& before = record_->directories[item.from.directory - 1];
  if (height_of(item.inode) > 0U) return !rights.may_pass(before) && now(item.inode).may_pass;
  return !rights.may_list(before) && now(item.inode).may_list;
}

const ChangeView::Now& ChangeView::now(InodeId directory) {
  if (const auto known = now_.find(directory); known != now_.end()) return known->second;
  const Result<Now> read = machine_.read(ReadMode::kMayBlock, [&](const RecordReader& records) -> Result<Now> {
    const std::optional<InodeRecord> inode = records.inode(directory);
    if (!inode || inode->attributes.nlink == 0) return Now();
    const ChangeRecord::Directory listed = listed_directory(records, *inode);
    const ReaderRights rights = rights_.in(records, directory);
    return Now{true, rights.may_list(listed), rights.may_pass(listed), inode->parent, rights.uid()};
  });
  if (!read) failure_ = read.error();
  return now_[directory] = read.value_or(Now());
}

// The reader has opened the watched directory, so the way there needs no check. But this directory may have been moved
// elsewhere. A cycle in damaged records ends at a directory that is still marked as unreachable.
bool ChangeView::may_reach_now(InodeId directory) {
  std::vector<InodeId> way;
  bool reaches = true;
  for (InodeId id = directory; !height_of(id); id = now(id).parent) {
    const auto [known, is_new] = reachable_.try_emplace(id, false);
    if (is_new) way.push_back(id);
    if (is_new && now(id).may_pass) continue;
    reaches = known->second;
    break;
  }
  for (const InodeId id : way)
    reachable_[id] = reaches;
  return reaches;
}

// A directory above the watched one hides nothing if it is still closed now: the reader evidently has a way around it,
// such as a bind mount.
ChangeView::Seen ChangeView::judge(const ChangeRecord::Directory& directory, const Seen& parent) {
  Seen seen = parent;
  const ReaderRights& rights = seen.rights = parent.rights.entering(directory.inode);
  seen.exported = parent.exported || !exports_ || exports_->contains(directory.inode);
  seen.inside = parent.inside || directory.inode == above_.front();
  if (parent.inside) seen.path += directory.name + '/';
  if (seen.inside && !seen.exported) seen.allowed = false;
  if (rights.is_admin() || !seen.allowed) return seen;
  if (!seen.inside) {
    seen.allowed = rights.may_pass(directory) || (height_of(directory.inode) && !now(directory.inode).may_pass);
    return seen;
  }
  const Now present = now(directory.inode);
  seen.allowed =
      rights.may_list(directory) && (!present.exists || (present.may_list && may_reach_now(directory.inode)));
  seen.is_removed = parent.is_removed || !present.exists;
  seen.own_only = parent.own_only || (!present.exists && !rights.owns(directory));
  return seen;
}

void ChangeView::enter(const ChangeRecord& record) {
  record_ = &record;
  seen_.assign(1, Seen{rights_});
  for (const ChangeRecord::Directory& directory : record.directories)
    seen_.push_back(judge(directory, seen_[directory.parent]));
}

// ---------------------------------------------------------------- changes

// Without a name, it is the path of the directory.
std::optional<std::string> ChangeView::path_of(const ChangeRecord::Place& place, const ChangeRecord::Item& item) const {
  const Seen& seen = seen_[place.directory];
  const bool is_own = seen.rights.is_author(record_->authors[item.author].uid);
  if (!seen.inside || !seen.allowed || (seen.own_only && !is_own)) return std::nullopt;
  if (!place.name.empty()) return seen.path + place.name;
  return seen.path.empty() ? "." : seen.path.substr(0, seen.path.size() - 1);
}

std::optional<ListedChange> ChangeView::show(const ChangeRecord::Item& item) {
  ListedChange change{.kind = item.kind,
                      .type = item.type,
                      .inode = item.inode,
                      .replaced = item.replaced,
                      .with_content = item.with_content};
  if (item.kind == ChangeKind::kGap) return ListedChange{.kind = item.kind, .path = ".", .text = item.place.name};
  if (item.kind == ChangeKind::kSnapshot) return show_snapshot(item, std::move(change));
  const bool is_opened = opens(item);
  if (is_opened) {
    change.kind = ChangeKind::kCreated;
    change.with_content = true;
  }
  if (const std::optional<size_t> height = height_of(item.inode)) {
    change.inode = above_.front();
    return show_own(item, std::move(change), *height == 0 || is_opened);
  }
  if (item.kind == ChangeKind::kMoved) return show_move(item, std::move(change));
  std::optional<std::string> path = path_of(item.place, item);
  if (!path) return std::nullopt;
  change.path = std::move(*path);
  change.directory = directory_of(item.place);
  change.name_unknown = item.place.name.empty();
  return change;
}

// A move across the border of what the reader sees never shows its other half. In a removed directory, the reader may
// have missed the entries of what has left it.
std::optional<ListedChange> ChangeView::show_move(const ChangeRecord::Item& item, ListedChange change) const {
  std::optional<std::string> to = path_of(item.place, item);
  std::optional<std::string> from = path_of(item.from, item);
  if (to && from && (!seen_[item.from.directory].is_removed || seen_[item.place.directory].is_removed)) {
    change.path = std::move(*to);
    change.from = std::move(*from);
    change.from_directory = directory_of(item.from);
  } else if (to) {
    change.kind = ChangeKind::kCreated;
    change.with_content = true;
    change.path = std::move(*to);
  } else if (from) {
    change.kind = ChangeKind::kRemoved;
    change.replaced = {};
    change.path = std::move(*from);
  } else {
    return std::nullopt;
  }
  change.directory = directory_of(to ? item.place : item.from);
  return change;
}

// A snapshot above the watched directory has a path like "../..".
std::optional<ListedChange> ChangeView::show_snapshot(const ChangeRecord::Item& item, ListedChange change) {
  constexpr size_t kHeightMax = kListedPathBytesMax / 2;
  change.text = item.place.name;
  const std::optional<size_t> height = height_of(item.inode);
  if (!height) {
    std::optional<std::string> path = path_of({item.place.directory, {}}, item);
    if (!path) return std::nullopt;
    change.path = std::move(*path);
    return change;
  }
  const auto is_top = [this](InodeId directory) { return !exports_ || exports_->contains(directory); };
  const bool exported = std::any_of(above_.begin() + static_cast<ptrdiff_t>(*height), above_.end(), is_top);
  if (!exported || *height > kHeightMax || !(rights_.is_admin() || now(item.inode).may_list)) return std::nullopt;
  change.path = *height == 0 ? "." : "..";
  for (size_t i = 1; i < *height; ++i)
    change.path += "/..";
  return change;
}

}  // namespace cairn
