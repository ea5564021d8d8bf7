#include "fs/fuse/caches/directory_names.h"

#include <algorithm>

namespace cairn {

NameTimeout NameTimeout::with(const NameTimeout& other) const {
  return {.until = std::max(until, other.until),
          .applied = std::max(applied, other.applied),
          .renewed = std::max(renewed, other.renewed),
          .in_directory = std::max(in_directory, other.in_directory)};
}

DirectoryNames::Name& DirectoryNames::find_or_add(std::string_view name) {
  auto at = names_.lower_bound(name);
  if (at == names_.end() || at->first != name) at = names_.emplace_hint(at, name, Name());
  return at->second;
}

InodeId DirectoryNames::inode_of(std::string_view name) const {
  const auto found = names_.find(name);
  return found == names_.end() ? InodeId() : found->second.inode;
}

void DirectoryNames::append_inodes(std::vector<InodeId>& inodes) const {
  for (const auto& [text, name] : names_) {
    if (name.inode) inodes.push_back(name.inode);
  }
}

void DirectoryNames::set_inode(std::string_view name, InodeId inode) {
  find_or_add(name).inode = inode;
}

NameTimeout DirectoryNames::erase(std::string_view name, InodeId inode) {
  const auto found = names_.find(name);
  if (found == names_.end() || found->second.inode != inode) return {};
  found->second.inode = {};
  return found->second.is_target ? found->second.timeout : names_.extract(found).mapped().timeout;
}

void DirectoryNames::found_elsewhere(std::string_view name, TimePoint now, TimePoint applied) {
  std::erase_if(found_elsewhere_, [&](const Leaving& one) { return one.until <= now || one.name == name; });
  found_elsewhere_.push_back({.name = std::string(name), .inode = {}, .until = applied});
}

TimePoint DirectoryNames::kept_until(std::string_view name) const {
  const auto found = std::ranges::find(found_elsewhere_, name, &Leaving::name);
  return found == found_elsewhere_.end() ? TimePoint() : found->until;
}

void DirectoryNames::leaves(std::string_view name, TimePoint applied) {
  const TimePoint until = std::min(timeout_of(name).until, applied);
  leaving_ = {.name = std::string(name), .inode = inode_of(name), .until = until};
}

void DirectoryNames::forgotten(InodeId inode) {
  if (leaving_ && leaving_->inode == inode) leaving_.reset();
}

void DirectoryNames::may_be_target(std::string_view name, const NameTimeout& timeout) {
  extend(name, timeout);
  find_or_add(name).is_target = true;
}

void DirectoryNames::rename_ended(std::string_view name) {
  if (const auto found = names_.find(name); found != names_.end()) found->second.is_target = false;
  erase(name, InodeId());
}

void DirectoryNames::extend(std::string_view name, const NameTimeout& timeout) {
  NameTimeout& own = find_or_add(name).timeout;
  own = own.with(timeout);
  until_ = std::max(until_, timeout.until);
}

NameTimeout DirectoryNames::timeout_of(std::string_view name) const {
  const auto found = names_.find(name);
  const NameTimeout listed = found == names_.end() ? NameTimeout() : found->second.timeout;
  return leaving_ && leaving_->name == name ? listed.with({.until = leaving_->until}) : listed;
}

void DirectoryNames::expired(std::string_view name, const NameTimeout& seen) {
  const auto found = names_.find(name);
  if (timeout_of(name) != seen) return;
  if (found != names_.end()) found->second.timeout = {};
  if (leaving_ && leaving_->name == name) leaving_.reset();
}

void DirectoryNames::use_until(std::string_view name, TimePoint until) {
  if (const auto found = names_.find(name); found != names_.end()) found->second.used_until = until;
}

TimePoint DirectoryNames::used_until(std::string_view name) const {
  const auto found = names_.find(name);
  return found == names_.end() ? TimePoint() : std::max(found->second.used_until, found->second.timeout.until);
}

std::vector<std::string> DirectoryNames::timed(TimePoint now) const {
  std::vector<std::string> running;
  if (now >= until_) return running;
  if (leaving_ && now < leaving_->until) running.push_back(leaving_->name);
  for (const auto& [name, entry] : names_) {
    if (now < entry.timeout.in_directory) running.push_back(name);
  }
  return running;
}

void DirectoryNames::extend_unlisted(const NameTimeout& timeout) {
  unlisted_ = unlisted_.with(timeout);
  until_ = std::max(until_, timeout.until);
}

}  // namespace cairn
