#include "fs/client/local_files.h"

#include <algorithm>
#include <utility>

namespace cairn {

namespace {
constexpr Duration kClosedPeriod = std::chrono::milliseconds(200);
constexpr size_t kClosedAtOnce = 4096;
// Limit for files with a deferred close. Repeated commands, such as `git status`, open the same few files again.
constexpr size_t kParkedMax = 256;
// Time until the kernel is asked to drop a deleted file. Unless a program uses the file, it usually does so
// immediately.
constexpr Duration kKeptByKernel = std::chrono::seconds(5);
}  // namespace

LocalFiles::LocalFiles(World& world, MasterLink& master, LeaseKeeper& leases, Inodes& inodes, View& view,
                       WriterShared& writers, ReaderShared& readers, TaskGroup& tasks)
    : world_(world),
      master_(master),
      leases_(leases),
      inodes_(inodes),
      view_(view),
      writers_(writers),
      readers_(readers),
      tasks_(tasks),
      told_closed_(world.executor()) {}

FileWriter& LocalFiles::writer(Inode& inode) {
  LocalFile& file = inodes_.file_of(inode);
  if (!file.writer) {
    inode.forget_only_chunk();
    file.writer = std::make_unique<FileWriter>(writers_, inode);
    inodes_.work_on(inode);
  }
  return *file.writer;
}

FileReader& LocalFiles::reader(Inode& inode) {
  LocalFile& file = inodes_.file_of(inode);
  if (!file.reader) {
    file.reader = std::make_unique<FileReader>(readers_, inode);
    inodes_.work_on(inode);
  }
  return *file.reader;
}

std::vector<Inode*> LocalFiles::written() const {
  std::vector<Inode*> found = inodes_.working();
  std::erase_if(found, [](const Inode* inode) { return !inode->file->writer; });
  return found;
}

std::vector<FileSystem::Unsynced> LocalFiles::unsynced() const {
  std::vector<FileSystem::Unsynced> out;
  for (const Inode* inode : written()) {
    if (inode->writer()->uncommitted()) out.push_back({inode->id(), inode->writer()->unsynced_bytes()});
  }
  return out;
}

// ---------------------------------------------------------------- open files at the masters

void LocalFiles::set_counted(Inode& inode, Counted counted) {
  Counted before = std::exchange(inode.counted, counted);
  if (before == counted) return;
  if (before == Counted::kParked) std::erase(parked_, inode.id());
  if (before == Counted::kWritten || before == Counted::kClosed) closed_.erase(inode.id());
  if (counted == Counted::kParked) parked_.push_back(inode.id());
  if (counted == Counted::kWritten || counted == Counted::kClosed) closed_.insert(inode.id());
  if (counted == Counted::kNo) inodes_.let_go(inode);
  inodes_.keep(inode);
}

void LocalFiles::counted(Inode& inode) {
  set_counted(inode, Counted::kOpen);
}

void LocalFiles::park(Inode& inode) {
  set_counted(inode, Counted::kParked);
  if (parked_.size() > kParkedMax) unpark(*inodes_.find(parked_.front()));
}

void LocalFiles::unpark(Inode& inode) {
  if (inode.counted == Counted::kParked || inode.counted == Counted::kWritten) set_counted(inode, Counted::kClosed);
}

void LocalFiles::not_opened(Inode& inode) {
  if (!inode.has_handles()) {
    set_counted(inode, Counted::kClosed);
  } else if (inode.counted == Counted::kNo) {
    set_counted(inode, Counted::kMaybe);
  }
}

void LocalFiles::report_begins(Inode& inode) {
  if (inode.counted == Counted::kNo) set_counted(inode, Counted::kMaybe);
}

void LocalFiles::report_failed(InodeId id) {
  Inode& inode = inodes_.get(id);
  if (!counted_open(inode)) not_opened(inode);
}

Task<void> LocalFiles::wait_closed(Inode& inode) {
  while (inode.close_on_its_way)
    co_await told_closed_.wait();
}

std::vector<InodeId> LocalFiles::open_inodes() {
  std::vector<InodeId> open;
  inodes_.each([this, &open](Inode& inode) {
    if (!inode.has_handles() && inode.opening == 0 && !counted_open(inode)) return;
    open.push_back(inode.id());
    if (!counted_open(inode)) counted(inode);  // from now on, so that its close is reported
  });
  std::ranges::sort(open);
  return open;
}

// The masters accept no commit for a file in the trash once no mount has the file open. Any file may be there by the
// time that the close arrives, also through a removal that this mount has already sent.
static bool may_report_close(const Inode& inode) {
  return inode.opening == 0 && !(inode.writer() && inode.writer()->uncommitted());
}

Task<void> LocalFiles::tell_closed() {
  bool more = false;
  for (;;) {
    Result<void> slept;
    if (!more) slept = co_await tasks_.sleep_for(kClosedPeriod);
    CloseRequest request;
    more = false;
    for (InodeId id : closed_) {
      more = request.inodes.size() == kClosedAtOnce;
      if (more) break;
      if (may_report_close(*inodes_.find(id))) request.inodes.push_back(id);
    }
    if (request.inodes.empty()) {
      if (!slept) co_return;
      continue;
    }
    std::vector<InodeId> telling = request.inodes;
    for (InodeId id : telling) {
      Inode& inode = *inodes_.find(id);
      inode.close_on_its_way = true;
      set_counted(inode, Counted::kNo);
    }
    auto reply = co_await master_.ask_until(std::move(request), world_.clock().now() + kMasterAttempt);
    for (InodeId id : telling) {
      Inode& inode = *inodes_.find(id);
      inode.close_on_its_way = false;
      if (!reply && inode.counted == Counted::kNo) not_opened(inode);
      inodes_.keep(inode);
      inodes_.let_go(inode);
    }
    told_closed_.notify_all();
    more = more && reply.has_value();
    if (!slept && !more) co_return;
  }
}

// ---------------------------------------------------------------- handles

void LocalFiles::opened(Inode& inode, bool write) {
  LocalFile& file = inodes_.file_of(inode);
  ++file.opens;
  file.forgotten = false;
  if (inode.attributes.nlink > 0 && file.removed != LocalFile::Removed::kNo) {  // it has returned from the trash
    file.removed = LocalFile::Removed::kNo;
    inodes_.keep(inode);
  }
  if (inode.counted != Counted::kNo && inode.counted != Counted::kMaybe) counted(inode);
  if (write) writer(inode).opened();
}

void LocalFiles::closed(Inode& inode, bool write) {
  LocalFile& file = *inode.file;
  --file.opens;
  if (write && file.writer->closed()) {
    if (!in_use(inode) && inode.attributes.nlink == 0 && known_here_only(inode)) {
      file.removed = LocalFile::Removed::kGone;
      file.writer->discard();
    } else {
      file.writer->last_close();
    }
  }
  if (in_use(inode)) return;
  if (file.reader && inode.attributes.size > kSmallFileBytesMax) file.reader->drop_fetched();
  // If its attributes were recalled, another mount may have deleted the file.
  bool named = inode.edition != 0 && inode.attributes.nlink > 0;
  bool again = named && !file.forgotten && leases_.shared(inode) && inode.counted == Counted::kOpen;
  if (again && write) {
    set_counted(inode, Counted::kWritten);  // rsync, for example, opens the file again to set its mode
  } else if (again) {
    park(inode);
  } else if (inode.counted != Counted::kNo || inode.attributes.nlink == 0) {
    set_counted(inode, Counted::kClosed);
  }
}

// ---------------------------------------------------------------- deleted files, and inodes in the kernel

bool LocalFiles::in_use(const Inode& inode) const {
  if (inode.opening > 0) return true;
  if (!inode.file) return false;
  const LocalFile& file = *inode.file;
  return file.opens > 0 || (file.removed == LocalFile::Removed::kKept && !file.forgotten);
}

void LocalFiles::removed(const Attributes& attributes, bool may_be_in_trash) {
  if (attributes.nlink > 0 || attributes.type == FileType::kDirectory) return;
  Inode* known = inodes_.find(attributes.inode);
  if (known) (void)inodes_.take_data_loss(*known);
  if (!view_.kernel() && (!known || !known->file)) return;
  Inode& inode = inodes_.open_file(attributes);
  if (may_be_in_trash) not_here_only(inode);
  (void)view_.learn(attributes, true);
  if (view_.kernel()) {
    inode.file->removed = LocalFile::Removed::kKept;
    // If another mount gave the file this name, this kernel may never have seen it. Then no FORGET follows.
    inode.file->forgotten = !view_.kernel()->knows(inode.id());
    counted(inode);
    inodes_.keep(inode);
    kept_.emplace_back(world_.clock().now() + kKeptByKernel, inode.id());
  }
  // An open that is still in flight may have been answered before the removal.
  if (!in_use(inode)) drop_removed(inode);
  if (inode.file->forgotten) inodes_.work_on(inode);
}

// For a deleted file that no program can reach.
void LocalFiles::drop_removed(Inode& inode) {
  inode.file->removed = LocalFile::Removed::kGone;
  if (inode.file->writer && inode.attributes.nlink == 0 && known_here_only(inode)) inode.file->writer->discard();
  if (counted_open(inode)) set_counted(inode, Counted::kClosed);
  inodes_.keep(inode);
}

void LocalFiles::restore(Inode& inode, const KeptInode& kept) {
  if ((kept.flags & KeptInode::kRemoved) != 0) {
    inodes_.file_of(inode).removed = LocalFile::Removed::kKept;
    kept_.emplace_back(world_.clock().now() + kKeptByKernel, inode.id());
  }
  if ((kept.flags & KeptInode::kCounted) != 0) set_counted(inode, in_use(inode) ? Counted::kOpen : Counted::kClosed);
  if ((kept.flags & KeptInode::kOpening) != 0 && (inode.has_handles() || !in_use(inode))) not_opened(inode);
}

void LocalFiles::forgotten(InodeId id) {
  Inode* inode = inodes_.find(id);
  if (!inode || !inode->file) return;
  LocalFile& file = *inode->file;
  file.forgotten = true;
  if (file.opens == 0) unpark(*inode);
  if (file.removed == LocalFile::Removed::kKept && !in_use(*inode)) drop_removed(*inode);
  if (file.opens == 0 && inode->uses == 0 && inode->opening == 0 && !file.writer) {
    if (file.reader) file.reader->drop_fetched();  // charges the rate limits
    inodes_.drop_file(*inode);
  } else {
    inodes_.work_on(*inode);  // drop_idle() deletes it later
  }
}

void LocalFiles::note_if_unknown_to_kernel(Inode& inode) {
  if (!inode.file || inode.file->opens > 0 || !view_.kernel() || view_.kernel()->knows(inode.id())) return;
  if (inode.file->removed == LocalFile::Removed::kKept) return forgotten(inode.id());
  inode.file->forgotten = true;
  inodes_.work_on(inode);
}

void LocalFiles::not_here_only(Inode& inode) {
  if (inode.file) inode.file->here_only = false;
}

// ---------------------------------------------------------------- in the background

Task<void> LocalFiles::drop_idle() {
  auto idle = [](const Inode& inode) {
    bool unused = inode.file->opens == 0 && inode.uses == 0 && inode.opening == 0 && inode.counted != Counted::kParked;
    if (inode.reader() && inode.reader()->has_fetched()) return false;
    return unused && (!inode.file->writer || inode.file->writer->idle());
  };
  std::vector<InodeId> found;
  for (const Inode* inode : inodes_.working()) {
    if (inode->reader()) inode->reader()->expire();
    if (idle(*inode)) found.push_back(inode->id());
  }
  for (InodeId id : found) {
    Inode* inode = inodes_.find(id);
    if (!inode || !inode->file || !idle(*inode)) continue;
    std::unique_ptr<FileWriter> writer = std::move(inode->file->writer);
    inode->file->reader.reset();
    if (inode->file->forgotten) inodes_.drop_file(*inode);
    Using use(*inode);
    if (writer) co_await writer->stop();
    writer.reset();
  }
}

void LocalFiles::drop_removed_in_kernel() {
  const TimePoint now = world_.clock().now();
  std::vector<InodeId> kept;
  while (!kept_.empty() && kept_.front().first <= now) {
    InodeId id = kept_.front().second;
    kept_.pop_front();
    const Inode* inode = inodes_.find(id);
    bool in_kernel = inode && inode->file && inode->file->removed == LocalFile::Removed::kKept;
    if (!in_kernel || inode->file->forgotten) continue;
    if (view_.kernel() && !view_.kernel()->knows(id)) {  // a previous process got the FORGET
      forgotten(id);
      continue;
    }
    kept_.emplace_back(now + kKeptByKernel, id);
    if (inode->file->opens == 0) kept.push_back(id);
  }
  if (!kept.empty() && view_.kernel()) tasks_.spawn(view_.kernel()->drop_removed(std::move(kept)));
}

// ---------------------------------------------------------------- the session has ended

void LocalFiles::lost() {
  parked_.clear();
  closed_.clear();
  std::vector<Inode*> files;
  inodes_.each([&files](Inode& inode) {
    inode.counted = Counted::kNo;
    if (inode.file) files.push_back(&inode);
  });
  for (Inode* inode : files) {
    LocalFile& file = *inode->file;
    if (file.writer) file.writer->lose(session_ended(ErrorCode::kIo));
    if (file.reader) file.reader->forget_layout();
    if (file.removed == LocalFile::Removed::kKept) file.removed = LocalFile::Removed::kNo;
    file.pages_given = file.here_only = false;
  }
  inodes_.each([this](Inode& inode) { inodes_.keep(inode); });
}

// Opens the files in the new session, if they still exist.
Task<void> LocalFiles::open_again() {
  std::vector<InodeId> open;
  inodes_.each([&open](const Inode& inode) {
    if (inode.opening > 0 || inode.has_handles()) open.push_back(inode.id());
  });
  std::ranges::sort(open);
  for (InodeId id : open) {
    auto reply = co_await master_.ask(OpenRequest{.inode = id});
    if (!reply) {
      report_failed(id);
      continue;
    }
    Inode* inode = inodes_.find(id);
    if (!inode || !inode->file) {  // it was closed meanwhile
      not_opened(inodes_.get(id));
      continue;
    }
    Using use(*inode);
    counted(*inode);
    view_.hear(reply->attributes, reply->lease);
    co_await view_.learn_and_forget_pages(reply->attributes);
    if (inode->opening == 0) not_opened(*inode);
  }
}

}  // namespace cairn
