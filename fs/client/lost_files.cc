#include "fs/client/lost_files.h"

#include "fs/client/write/file_writer.h"

namespace cairn {

void LostFiles::add(const Inode& file, ErrorCode cause) {
  recent_until_ = clock_.now() + kKeptFor;
  const bool handle_reports = file.writer() && file.writer()->open();
  if (file.creator == 0 || file.losses.fails_sync() || handle_reports || file.attributes.nlink == 0) return;
  Losses& losses = by_thread_[file.creator];
  losses.files.insert(file.id());
  losses.until = recent_until_;
  // Other causes could hide the loss: after ESTALE, the kernel repeats the call.
  if (cause != ErrorCode::kNoSpace) losses.error = ErrorCode::kIo;
}

Result<void> LostFiles::check(uint32_t thread) {
  const auto found = by_thread_.find(thread);
  if (found == by_thread_.end()) return {};
  Losses& losses = found->second;
  for (std::set<InodeId>& files = losses.files; !files.empty(); files.erase(files.begin())) {
    const Inode* file = inodes_.find(*files.begin());
    if (file && file->losses.any()) return Error(losses.error, "files that this program has created were lost");
  }
  return {};
}

Result<void> LostFiles::report(uint32_t thread) {
  Result<void> intact = check(thread);
  by_thread_.erase(thread);
  return intact;
}

bool LostFiles::has_created(uint32_t thread, InodeId file) const {
  const Inode* record = inodes_.find(file);
  const auto found = by_thread_.find(thread);
  return (record && record->creator == thread) || (found != by_thread_.end() && found->second.others.contains(file));
}

void LostFiles::keep_creator(const Inode& file) {
  if (const auto found = by_thread_.find(file.creator); found != by_thread_.end())
    found->second.others.insert(file.id());
}

void LostFiles::expire() {
  std::erase_if(by_thread_, [this](const auto& thread) { return thread.second.until <= clock_.now(); });
}

}  // namespace cairn
