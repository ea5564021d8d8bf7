#include "fs/admin/changes/file_names.h"

#include <dirent.h>
#include <fcntl.h>
#include <memory>
#include <sys/stat.h>
#include <unistd.h>

namespace cairn {
namespace {

constexpr size_t kRememberedNamesMax = 1'000'000;

std::unordered_map<InodeId, std::string> names_by_inode(int directory) {
  std::unordered_map<InodeId, std::string> names;
  const int own = ::openat(directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const std::unique_ptr<DIR, int (*)(DIR*)> listing(own < 0 ? nullptr : ::fdopendir(own), ::closedir);
  if (!listing && own >= 0) ::close(own);
  while (const dirent* entry = listing ? ::readdir(listing.get()) : nullptr)
    names.emplace(InodeId{entry->d_ino}, static_cast<const char*>(entry->d_name));
  return names;
}

bool is_name_of(int directory, const std::string& name, InodeId file) {
  struct statx found{};
  return ::statx(directory, name.c_str(), AT_SYMLINK_NOFOLLOW | AT_STATX_DONT_SYNC, STATX_INO, &found) == 0 &&
         found.stx_ino == file.value;
}

}  // namespace

std::string FileNames::name_in(int directory, Listing& listing, InodeId file) {
  const auto known = listing.names.find(file);
  const bool is_valid = known != listing.names.end() && is_name_of(directory, known->second, file);
  if (!is_valid && listing.page != page_) {
    listing = {.names = names_by_inode(directory), .page = page_};
    names_ += listing.names.size();
  }
  const auto found = listing.names.find(file);
  return found == listing.names.end() ? std::string() : found->second;
}

void FileNames::complete(const MountedDirectory& top, std::vector<ListedChange>& page) {
  ++page_;
  if (names_ > kRememberedNamesMax) {
    listings_.clear();
    names_ = 0;
  }
  for (ListedChange& change : page) {
    if (!change.name_unknown) continue;
    const Result<MountedDirectory> directory = top.below(change.path);
    const std::string name = directory ? name_in(directory->descriptor(), listings_[change.path], change.inode) : "";
    if (name.empty()) continue;
    change.text = change.path == "." ? name : change.path + '/' + name;
  }
}

}  // namespace cairn
