// KernelRun: the calls of the applications, and the checks of their results.
#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <fmt/format.h>

#include "tests/sim/kernel_run.h"
#include "tests/sim/sleep_on.h"

namespace cairn {

namespace {
using namespace std::chrono_literals;
constexpr Duration kHappensWithin = 30s;  // a request without a reply
}  // namespace

// ---- calls

KernelRun::CallPtr KernelRun::begin(size_t mount, std::string what) {
  auto call = std::make_shared<Call>();
  call->number = next_call_++;
  call->mount = mount;
  call->what = fmt::format("{} on mount{}", what, mount);
  call->begin = now();
  call->may_be_old = may_have_old_pages(mount);
  calls_[call->number] = call;
  result_.count_call(what);
  tell("  " + std::to_string(call->number) + " begins: " + call->what);
  return call;
}

void KernelRun::add_use(Call& call, const FileUse& use) {
  for (const auto& [number, other] : calls_) {
    for (const FileUse& theirs : other->uses) {
      if (theirs.inode != use.inode) continue;
      call.met.push_back(theirs);
      other->met.push_back(use);
    }
  }
  call.uses.push_back(use);
}

void KernelRun::note_size(Call& call, const FilePtr& file) {
  call.put_away = SimKernel::put_away(file);
  call.is_crowded = std::ranges::any_of(calls_, [&](const auto& item) {
    const Call& other = *item.second;
    return other.mount == call.mount && other.what.starts_with("write") && now() > other.begin + 1s;
  });
}

void KernelRun::change(const CallPtr& call, Register& target, uint64_t value, std::vector<uint64_t> on_the_way) {
  call->changes.push_back({&target, target.begin(value, now(), std::move(on_the_way))});
}

bool KernelRun::end(const CallPtr& call, int error, std::initializer_list<int> refused, uint64_t made) {
  calls_.erase(call->number);
  call->may_be_old = call->may_be_old || may_have_old_pages(call->mount);
  result_.longest = std::max(result_.longest, now() - call->begin);
  tell(fmt::format("  {} ends: {} {}", call->number, call->what, error == 0 ? "" : std::strerror(error)));
  TimePoint horizon = call->begin;
  for (const auto& [number, other] : calls_) {
    if (call->restores_size && other->mount == call->mount)
      other->restored_from = std::min(other->restored_from, call->begin);
    horizon = std::min({horizon, other->begin, other->restored_from});
  }
  if (error == 0) names_changed(call);
  if (options_.names) horizon = std::min(horizon, told_until_);  // earlier values may come back
  // Its object disappeared with the session that had created it.
  bool went = options_.names && error == ENOENT && now() < may_fail_until_;
  bool refuses = went || std::ranges::find(refused, error) != refused.end();
  for (const Change& one : call->changes) {
    if (error == 0 && made != 0 && &one == &call->changes.front()) {
      one.target->acknowledge(one.change, now(), made);
      known_.insert(made);
    } else if (error == 0) {
      one.target->acknowledge(one.change, now());
    } else if (refuses) {
      one.target->refuse(one.change);
    } else {
      one.target->unsure(one.change, now() + kHappensWithin);
    }
    one.target->forget_before(horizon);
  }
  locks_.forget_before(horizon);
  for (const auto& step : call->after)
    step();
  if (error == 0 && call->file != 0) {
    std::string wrong = locks_.told_nothing(call->file, call->begin);
    if (!wrong.empty()) fail(fmt::format("call {} ({}): {}", call->number, call->what, wrong));
  }
  if (error == 0 || refuses) return true;
  bool of_locks = error == EIO && call->file != 0 && locks_.told(call->file);
  of_locks = of_locks || (error == EIO && call->file != 0 && call->handle <= mounted_[call->mount].last_fenced);
  ++result_.errors;
  if (!may_fail(error) && !of_locks) fail(call->what + ": " + std::strerror(error));
  return false;
}

// ---- results

KernelRun::FileHistoryPtr KernelRun::file_of(uint64_t inode) {
  auto found = files_.find(inode);
  return found == files_.end() ? nullptr : found->second;
}

void KernelRun::seen_name(const CallPtr& call, Slot& slot, int error, uint64_t inode) {
  if (error != 0 && error != ENOENT) return;
  uint64_t value = error == ENOENT ? 0 : inode;
  bool fresh = value != 0 && !known_.contains(value);
  if (slot.value.may_be(call->begin, now(), value, fresh)) {
    auto is = [value](uint64_t one) { return one == value; };
    if (fresh && slot.value.may_be(call->begin, now(), is)) known_.insert(value);
    names_seen(call, slot.value);
    return;
  }
  fail(fmt::format("call {} ({}), begun at {:.6f}, sees {} as {};{}", call->number, call->what,
                   std::chrono::duration<double>(call->begin.time_since_epoch()).count(), path(slot), value,
                   slot.value.describe()));
}

// ---- applications

std::string KernelRun::path(const Slot& slot) const {
  return "/d" + std::to_string(slot.folder) + "/" + slot.name;
}

Task<void> KernelRun::work(size_t number) {
  Worker& worker = workers_[number];
  SimNode& node = cluster_.kernel_node(worker.mount);
  while (worker.left > 0 && !failed()) {
    --worker.left;
    co_await close_fenced(worker);
    gather();
    Step step = next_step(worker);
    co_await (this->*step)(worker);
    if (worker.open.size() > kOpenFilesMax + 1) co_await do_close(worker);
    if (!random_->chance(1, 3)) continue;
    Duration most = random_->chance(1, 10) ? Duration(2s) : Duration(5ms);
    if (crowd_.at != Crowd::At::kNothing) most = 200us;
    if (crowd_.at == Crowd::At::kContent && random_->chance(1, 2)) most = 20ms;
    co_await sleep_on(node, some(most));
  }
  while (!worker.locked.empty() && !failed() && random_->chance(1, 2))
    co_await do_unlock(worker);
  while (!worker.open.empty() && !failed())
    co_await do_close(worker);
  worker.running = false;
}

Task<void> KernelRun::do_create(Worker& worker) {
  Slot& slot = any_slot();
  if (slot.stays()) co_return;
  ++slot.changing;
  bool folder = random_->chance(1, 8);
  CallPtr call = begin(worker.mount, (folder ? "mkdir " : "create ") + path(slot));
  call->after.push_back([&slot] { --slot.changing; });
  change(call, slot.value, Register::kUnknown);
  SimKernel& vfs = *kernel(worker.mount);
  if (folder) {
    int error = co_await vfs.mkdir(path(slot));
    if (error == EEXIST && !slot.value.may_be(call->begin, now(), [](uint64_t one) { return one != 0; }, true))
      fail(call->what + " fails with EEXIST;" + slot.value.describe());
    (void)end(call, error, {EEXIST});
    co_return;
  }
  Sys<FilePtr> made = co_await vfs.open(path(slot), O_RDWR | O_CREAT | O_EXCL);
  if (made.error == EEXIST && !slot.value.may_be(call->begin, now(), [](uint64_t one) { return one != 0; }, true))
    fail(call->what + " fails with EEXIST;" + slot.value.describe());
  uint64_t inode = made ? SimKernel::inode_of(made.value) : 0;
  if (made) files_.try_emplace(inode, std::make_shared<FileHistory>(inode));
  if (end(call, made.error, {EEXIST}, inode) && made) worker.open.push_back(made.value);
}

Task<void> KernelRun::do_open(Worker& worker) {
  if (worker.open.size() >= kOpenFilesMax) {
    co_await do_close(worker);
    co_return;
  }
  Slot& slot = any_slot();
  constexpr std::array<int, 8> kHow = {O_RDWR | O_CREAT, O_RDWR | O_CREAT, O_RDWR,   O_RDWR,
                                       O_RDONLY,         O_RDONLY,         O_WRONLY, O_RDWR | O_DIRECT};
  int flags = kHow[random_->below(kHow.size())];
  if (crowd_.at == Crowd::At::kContent && random_->chance(1, 2)) flags = O_RDWR | O_CREAT;
  if ((flags & O_CREAT) != 0 && slot.stays()) flags = O_RDWR;
  CallPtr call = begin(worker.mount, fmt::format("open {} {:o}", path(slot), flags));
  if ((flags & O_CREAT) != 0) {
    ++slot.changing;
    call->after.push_back([&slot] { --slot.changing; });
    change(call, slot.value, Register::kUnknown);
  }
  Sys<FilePtr> opened = co_await kernel(worker.mount)->open(path(slot), flags);
  uint64_t inode = opened ? SimKernel::inode_of(opened.value) : 0;
  if ((flags & O_CREAT) == 0) seen_name(call, slot, opened.error == EISDIR ? EIO : opened.error, inode);
  bool made = opened && SimKernel::created(opened.value);
  if (opened && !made && (flags & O_CREAT) != 0) {
    // It already existed: nothing was changed.
    call->changes.front().target->refuse(call->changes.front().change);
    call->changes.clear();
    seen_name(call, slot, 0, inode);
  }
  if (made) files_.try_emplace(inode, std::make_shared<FileHistory>(inode));
  if (end(call, opened.error, {ENOENT, EISDIR}, made ? inode : 0) && opened) worker.open.push_back(opened.value);
}

Task<void> KernelRun::do_close(Worker& worker) {
  if (!worker.open.empty()) co_await close_file(worker, random_->below(worker.open.size()));
}

// As the manual asks, a program opens its files again after a loss.
Task<void> KernelRun::close_fenced(Worker& worker) {
  while (!worker.open.empty() && SimKernel::handle_of(worker.open.front()) <= mounted_[worker.mount].last_fenced)
    co_await close_file(worker, 0);
}

Task<void> KernelRun::close_file(Worker& worker, size_t which) {
  FilePtr file = worker.open[which];
  worker.open.erase(worker.open.begin() + static_cast<ptrdiff_t>(which));
  uint64_t inode = SimKernel::inode_of(file);
  uint64_t number = number_of(worker.mount, file), process = process_of(worker);
  bool flushes = SimKernel::flushes(file);
  // Without a FLUSH, locks that the process has set through other descriptors stay until these are closed.
  const auto other = std::ranges::find_if(worker.locked, [&](const Locked& one) {
    return one.lock.kind == SimKernel::Lock::Kind::kProcess && one.file != file &&
           SimKernel::inode_of(one.file) == inode;
  });
  if (!flushes && other != worker.locked.end()) {
    const Locked all{other->file, {.kind = SimKernel::Lock::Kind::kProcess, .process = process, .type = F_UNLCK}};
    gaps_.always_avoid(Gap::kIgnoredClose);
    co_await unlock(worker, all);
  }
  CallPtr call = begin(worker.mount, "close inode " + std::to_string(inode));
  if (flushes) through(call, file);
  locks_.closing(inode, number, process, now());
  forget_locked(worker, file);
  int error = co_await kernel(worker.mount)->close(file, process);
  bool last = std::ranges::none_of(worker.open, [&](const FilePtr& one) { return SimKernel::inode_of(one) == inode; });
  locks_.closed(inode, number, flushes || last ? process : 0, now(), flushes);
  if (!end(call, error, {})) {
    if (FileHistoryPtr history = file_of(inode)) history->lost = true;
  }
}

Task<void> KernelRun::do_stat(Worker& worker) {
  FilePtr file = random_->chance(1, 4) ? any_open(worker) : nullptr;
  if (file) {
    CallPtr call = begin(worker.mount, "fstat inode " + std::to_string(SimKernel::inode_of(file)));
    Sys<SimKernel::Stat> stat = co_await kernel(worker.mount)->fstat(file);
    if (end(call, stat.error, {}) && stat) seen_attributes(call, stat.value);
    co_return;
  }
  Slot& slot = any_slot();
  CallPtr call = begin(worker.mount, "stat " + path(slot));
  Sys<SimKernel::Stat> stat = co_await kernel(worker.mount)->stat(path(slot));
  if (!end(call, stat.error, {ENOENT})) co_return;
  seen_name(call, slot, stat.error, stat.value.inode);
  if (stat) seen_attributes(call, stat.value);
}

Task<void> KernelRun::do_list(Worker& worker) {
  size_t folder = random_->below(slots_.back().folder + 1);
  CallPtr call = begin(worker.mount, "list /d" + std::to_string(folder));
  std::set<uint64_t> before = inodes_in(folder);
  Sys<SimKernel::Listing> listing = co_await kernel(worker.mount)->list("/d" + std::to_string(folder));
  if (!end(call, listing.error, {}) || !listing) co_return;
  std::set<uint64_t> inodes;
  for (const auto& [name, inode] : listing.value)
    inodes.insert(inode);
  // Under any name, because it may have been renamed in the meantime.
  for (uint64_t inode : inodes_in(folder)) {
    auto moved = moved_.find(inode);
    bool stayed = before.contains(inode) && (moved == moved_.end() || moved->second < call->begin);
    if (stayed && !inodes.contains(inode)) fail(fmt::format("{} does not see inode {}", call->what, inode));
  }
  for (Slot& slot : slots_) {
    if (slot.folder != folder) continue;
    bool there = false;
    for (const auto& [name, inode] : listing.value) {
      if (name != slot.name) continue;
      // A name may appear twice if another file got it in the meantime.
      auto other = [inode](uint64_t one) { return one != inode; };
      if (there && !slot.value.may_be(call->begin, now(), other, true)) fail(call->what + " sees " + name + " twice");
      there = true;
      seen_name(call, slot, 0, inode);
    }
    if (!there) seen_name(call, slot, ENOENT, 0);
  }
}

// The inodes that certainly have a name in the directory.
std::set<uint64_t> KernelRun::inodes_in(size_t folder) const {
  std::set<uint64_t> inodes;
  for (const Slot& slot : slots_) {
    std::optional<uint64_t> inode = slot.value.certain();
    if (slot.folder == folder && inode && *inode != 0) inodes.insert(*inode);
  }
  return inodes;
}

Task<void> KernelRun::do_remove(Worker& worker) {
  Slot& slot = any_slot();
  if (slot.stays()) co_return;
  ++slot.changing;
  CallPtr call = begin(worker.mount, "remove " + path(slot));
  call->after.push_back([&slot] { --slot.changing; });
  change(call, slot.value, 0);
  int error = co_await kernel(worker.mount)->unlink(path(slot));
  if (error == EISDIR) error = co_await kernel(worker.mount)->rmdir(path(slot));
  (void)end(call, error, {ENOENT, ENOTDIR, EISDIR, ENOTEMPTY});
  if (error == ENOENT) seen_name(call, slot, ENOENT, 0);
}

// No other call changes the two names in the meantime, so their new values are known.
Task<void> KernelRun::do_move(Worker& worker, bool link) {
  Slot& from = any_slot();
  Slot& to = crowd_.at == Crowd::At::kNames ? any_slot() : slots_[random_->below(slots_.size())];
  std::optional<uint64_t> inode = from.value.certain();
  if (&from == &to || from.exclusive || (!link && from.pinned > 0) || to.stays() || from.changing > 0 ||
      to.changing > 0 || !inode)
    co_return;
  if (*inode == 0 || !file_of(*inode)) co_return;
  std::optional<uint64_t> replaced = to.value.certain();
  if (!replaced || *replaced == *inode || (*replaced != 0 && !file_of(*replaced))) co_return;
  const FileUse use = use_of(FileUse::Kind::kSetAttributes, worker, *file_of(*inode), {});
  if (link && avoids(use)) co_return;
  to.exclusive = true;
  if (link) {
    ++from.pinned;
  } else {
    from.exclusive = true;
  }
  CallPtr call = begin(worker.mount, (link ? "link " : "rename ") + path(from) + " " + path(to));
  call->restores_size = link;
  if (link) add_use(*call, use);
  call->after.push_back([&from, &to, link] {
    to.exclusive = false;
    if (link) {
      --from.pinned;
    } else {
      from.exclusive = false;
    }
  });
  // An inode that takes another name's place in listings, or comes from another directory, may be missed by a
  // concurrent listing.
  if (link || *replaced != 0 || from.folder != to.folder) {
    moved_[*inode] = kNever;
    call->after.push_back([this, inode = *inode] { moved_[inode] = now(); });
  }
  int error = 0;
  if (link) {
    change(call, to.value, *inode);
    error = co_await kernel(worker.mount)->link(path(from), path(to));
  } else {
    change(call, from.value, 0);
    change(call, to.value, *inode);
    error = co_await kernel(worker.mount)->rename(path(from), path(to));
  }
  (void)end(call, error, {EEXIST});
  if (error == EEXIST && *replaced == 0) fail(call->what + " fails with EEXIST;" + to.value.describe());
}

Task<void> KernelRun::do_chmod(Worker& worker) {
  Slot& slot = any_slot();
  std::optional<uint64_t> inode = slot.value.certain();
  FileHistoryPtr file = inode ? file_of(*inode) : nullptr;
  if (!file || slot.exclusive || slot.changing > 0) co_return;
  const FileUse use = use_of(FileUse::Kind::kChmod, worker, *file, {});
  if (avoids(use)) co_return;
  ++slot.pinned;
  uint32_t mode = 0600 + static_cast<uint32_t>(random_->below(64));
  CallPtr call = begin(worker.mount, fmt::format("chmod {} {:o}", path(slot), mode));
  call->restores_size = true;
  add_use(*call, use);
  call->after.push_back([&slot] { --slot.pinned; });
  change(call, file->mode, mode);
  file->mode_changed = true;
  int error = co_await kernel(worker.mount)->chmod(path(slot), mode);
  (void)end(call, error, {});
}

Task<void> KernelRun::do_fsync(Worker& worker) {
  FilePtr file = any_open(worker);
  FileHistoryPtr history = file ? file_of(SimKernel::inode_of(file)) : nullptr;
  if (!history) co_return;
  CallPtr call = begin(worker.mount, "fsync inode " + std::to_string(history->inode));
  through(call, file);
  history->was_synced = true;
  int error = co_await kernel(worker.mount)->fsync(file);
  auto written = history->written.find(worker.mount);
  bool all = written != history->written.end() && written->second < call->begin;
  if (!end(call, error, {})) {
    history->lost = true;
  } else if (all) {
    history->written.erase(written);
  }
}

}  // namespace cairn
