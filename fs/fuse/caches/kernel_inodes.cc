#include "fs/fuse/caches/kernel_inodes.h"

#include <algorithm>

namespace cairn {

KernelInodes::KernelInodes(const Clock& clock, Duration conflict_time, InodeId root, KernelPages pages)
    : clock_(clock),
      conflict_time_(conflict_time),
      pages_(pages),
      busy_trees_([this](InodeId directory) { return parent_of(directory); }) {
  set_root(root);
}

void KernelInodes::keep_in(StateMemory& memory) {
  std::vector<StateMemory::Found<KeptKernelInode>> all = memory.take<KeptKernelInode>();
  inodes_.reserve(all.size());
  for (auto& [record, kept, tail, data] : all) {
    KernelInode& inode = find_or_add(InodeId(kept.inode));
    inode.restore(kept, tail);
    inode.record_ = std::move(record);
    if (&inode != root_) uses_.push_back(inode);
  }
  for (KernelInode& inode : uses_) {
    inode.unlisted_until_ = all_names_until_;
    if (DirectoryNames* names = names_in(inode.parent_)) names->set_inode(inode.name_, inode.id_);
  }
  memory_ = &memory;
}

LateAnswer KernelInodes::late_answer(uint64_t size, InodeId directory) {
  const TimePoint until = clock_.now() + KernelInode::kTakenWithin;
  if (memory_) memory_->note_late_answer(until);
  return {.size = size, .until = until, .directory = directory};
}

void KernelInodes::set_root(InodeId root) {
  if (root_) {
    root_->forgotten();
    drop_if_unused(*root_);
  }
  root_ = &find_or_add(root);
  root_->lookups_ = 1;
  root_->type_ = FileType::kDirectory;
  root_->permissions_told({});  // the kernel creates the root before it asks
}

KernelInode& KernelInodes::find_or_add(InodeId inode) {
  if (KernelInode* known = find(inode)) return *known;
  return *inodes_.emplace(inode, std::make_unique<KernelInode>(*this, inode)).first->second;
}

InodeId KernelInodes::parent_of(InodeId directory) {
  const KernelInode* known = find(directory);
  return known != nullptr && known != root_ ? known->parent_ : InodeId();
}

InodeRef KernelInodes::get(InodeId inode) {
  return InodeRef(find_or_add(inode));
}

KernelInode* KernelInodes::find(InodeId inode) {
  auto found = inodes_.find(inode);
  return found == inodes_.end() ? nullptr : found->second.get();
}

KernelInode* KernelInodes::find(const KernelInode::Place& place) {
  const DirectoryNames* names = names_in(place.directory);
  return names ? find(names->inode_of(place.name)) : nullptr;
}

DirectoryNames* KernelInodes::names_in(InodeId directory) {
  KernelInode* known = find(directory);
  return known && known->directory_ ? &known->directory_->names : nullptr;
}

void KernelInodes::looked_up(KernelInode& inode, FileType type) {
  if (&inode == root_) return;
  if (inode.lookups_++ == 0) {
    inode.type_ = type;
    uses_.push_back(inode);
  } else {
    used(inode);
  }
}

void KernelInodes::used(KernelInode& inode) {
  if (inode.lookups_ == 0 || &inode == root_) return;
  uses_.splice(uses_.end(), uses_, uses_.iterator_to(inode));
}

bool KernelInodes::forget(InodeId inode, uint64_t count) {
  KernelInode* known = find(inode);
  if (!known || known == root_ || known->lookups_ == 0) return false;
  if (known->lookups_ > count) {
    known->lookups_ -= count;
    known->keep();
    return false;
  }
  uses_.erase(uses_.iterator_to(*known));
  known->forgotten();
  drop_if_unused(*known);
  return true;
}

void KernelInodes::released(KernelInode& inode) {
  inode.traffic_.reset();
  if (inode.others_ && inode.others_->last() <= clock_.now()) inode.others_.reset();
  drop_if_unused(inode);
}

void KernelInodes::drop_if_unused(KernelInode& inode) {
  if (inode.lookups_ > 0 || inode.references_ > 0 || inode.others_) return;
  inodes_.erase(inode.id());
}

void KernelInodes::noted_until(const KernelInode& inode, TimePoint until) {
  const TimePoint now = clock_.now();
  noted_.emplace_back(until, inode.id_);
  while (!noted_.empty() && (noted_.front().first <= now || noted_.size() > kNotedMax)) {
    auto [by, id] = noted_.front();
    noted_.pop_front();
    KernelInode* old = find(id);
    if (!old || !old->others_ || old->others_->last() > by) continue;
    old->others_->names_until = old->others_->content_until = old->others_->owner_until = {};
    if (old->references_ == 0) released(*old);
  }
}

std::vector<InodeId> KernelInodes::all() const {
  std::vector<InodeId> out = {root_->id_};
  out.reserve(uses_.size() + 1);
  for (const KernelInode& inode : uses_)
    out.push_back(inode.id_);
  return out;
}

std::vector<InodeId> KernelInodes::least_used(size_t count) {
  std::vector<InodeId> out;
  for (size_t left = std::min(count, uses_.size()); left > 0; --left) {
    out.push_back(uses_.front().id_);
    used(uses_.front());
  }
  return out;
}

bool KernelInodes::attributes_changed_since(InodeId inode, Moment moment) const {
  return std::max(all_changed_, attributes_changed_[place_of(inode)]) > moment;
}

void KernelInodes::renamed(const KernelInode::Place& from, const KernelInode::Place& to, bool exchanged) {
  const auto timeout_of = [this](const KernelInode::Place& place) {
    const DirectoryNames* names = names_in(place.directory);
    return names ? names->timeout_of(place.name) : NameTimeout();
  };
  // name_may_move() has prepared these.
  const NameTimeout at_from = timeout_of(from), at_to = timeout_of(to);
  KernelInode *moved = find(from), *other = find(to);
  const auto arrive = [this](KernelInode& inode, const KernelInode::Place& place, const NameTimeout& timeout) {
    inode.set_place(place.directory, place.name);
    if (DirectoryNames* names = names_in(place.directory)) names->extend(place.name, timeout);
  };
  if (DirectoryNames* names = exchanged ? nullptr : names_in(from.directory))
    names->leaves(from.name, clock_.now() + KernelInode::kTakenWithin);
  if (moved) moved->remove_place(from.directory, from.name);
  if (other && exchanged) other->remove_place(to.directory, to.name);
  // A replaced file keeps its latest name, for traces.
  if (other && !exchanged) names_in(to.directory)->erase(to.name, other->id());
  if (moved) arrive(*moved, to, at_to);
  if (other && exchanged) arrive(*other, from, at_from);
}

// Removes the names that only name_may_move() has added.
void KernelInodes::rename_ended(const KernelInode::Place& from, const KernelInode::Place& to) {
  for (const KernelInode::Place* place : {&from, &to}) {
    if (DirectoryNames* names = names_in(place->directory)) names->rename_ended(place->name);
  }
}

KernelInodes::RecallOfAll::RecallOfAll(KernelInodes& all) : all_(all) {
  ++all_.all_recalled_;
  all_.all_changed_ = ++all_.moment_;
}

}  // namespace cairn
