#include "fs/mirror/resync/resync_sender.h"

#include <algorithm>
#include <fmt/core.h>
#include <unordered_set>
#include <utility>
#include <vector>

#include "common/base/bytes.h"
#include "common/base/sha256.h"
#include "common/namespace/mirror_fields.h"
#include "common/namespace/snapshot_inodes.h"
#include "fs/mirror/file_attributes.h"
#include "fs/mirror/resync/batch_sender.h"
#include "fs/mirror/verify/snapshot_walk.h"

namespace cairn::mirror {
namespace {

constexpr int kOrderOfVisits = 1;  // increase it when a change of the walk gives visits other numbers

// Everything before this offset in the file of this visit is equal. The top is visit 0.
struct ResyncPosition {
  std::string order;  // see kRoundOrderBytes
  uint64_t visit = 0, offset = 0;

  std::string encoded() const {
    ByteWriter writer;
    writer.varint(visit);
    writer.varint(offset / kChunkSizeBytes);
    return visit == 0 ? order : order + writer.take();
  }
};

ResyncPosition where_to_resume(ClusterId cluster, uint64_t epoch, const Begin& begin) {
  const Sha256 hash = sha256({fmt::format("resync {} {} {} {}", kOrderOfVisits, cluster, epoch, begin.repaired_at)});
  ResyncPosition start{.order = {hash.begin(), hash.begin() + kRoundOrderBytes}};
  if (!begin.position.starts_with(start.order)) return start;
  ByteReader reader(std::string_view(begin.position).substr(kRoundOrderBytes));
  const ResyncPosition later{
      .order = start.order, .visit = reader.varint(), .offset = reader.varint() * kChunkSizeBytes};
  return reader.ok() ? later : start;
}

// A resumed description walks from the top again, but reads no data and sends nothing before its position.
class TreeDescription {
 public:
  TreeDescription(Site& site, BatchSender& output, InodeId top, ResyncPosition first)
      : site_(site), output_(output), walk_(site.fs(), top), first_(std::move(first)) {}

  Task<Result<End>> run() {
    for (;; ++visit_) {
      Result<std::optional<SnapshotWalk::Visit>> next = co_await walk_.next();
      Result<void> done = next ? site_.check_not_stopped() : next.error();
      if (done) done = co_await close_directories(*next ? (*next)->depth : 1);
      if (done && !*next) break;
      if (done) done = co_await describe(std::move(**next));
      if (!done) co_return done.error();
    }
    const Result<void> finished = co_await output_.finish(position(0));
    if (!finished) co_return finished.error();
    Result<FileAttributes> top = co_await read_attributes(site_.fs(), directories_.front().attributes);
    if (!top) co_return top.error();
    co_return End{.position = position(0), .top = std::move(*top)};
  }

 private:
  std::string position(uint64_t offset) const {
    return ResyncPosition{.order = first_.order, .visit = visit_, .offset = offset}.encoded();
  }

  Task<Result<void>> close_directories(size_t depth) {
    Result<void> done;
    for (; done && directories_.size() > depth; directories_.pop_back()) {
      if (opened_ < directories_.size()) continue;
      --opened_;
      done = co_await output_.add_close(directories_.back().attributes, directories_.back().name);
    }
    co_return done;
  }

  Task<Result<void>> describe(SnapshotWalk::Visit visit) {
    const Attributes inode = visit.attributes;
    const bool is_directory = inode.type == FileType::kDirectory;
    const uint64_t link_key = !is_directory && inode.nlink > 1 ? snapshot_file(inode.inode) : 0;
    const bool is_described = link_key != 0 && !linked_.insert(link_key).second;
    if (is_directory) directories_.push_back(visit);
    Result<void> done;
    if (visit_ < first_.visit) co_return done;
    if (visit_ > first_.visit) output_.mark(position(0));
    for (; done && opened_ < directories_.size(); ++opened_)
      done = co_await output_.add(Create{.name = directories_[opened_].name, .type = FileType::kDirectory});
    if (!done) co_return done;
    if (is_directory) {
      done = co_await list_names(inode.inode);
    } else if (is_described) {
      done = co_await output_.add(Link{.name = std::move(visit.name), .link_key = link_key});
    } else {
      Create create{.name = std::move(visit.name), .type = inode.type, .rdev = inode.rdev, .link_key = link_key};
      done = co_await describe_file(inode, std::move(create));
    }
    co_return done;
  }

  Task<Result<void>> list_names(InodeId directory) {
    Listing entries(site_.fs(), directory, Listing::With::kNames);
    for (Names names;;) {
      Result<std::optional<DirectoryEntry>> entry = co_await entries.next();
      if (!entry) co_return error_at(walk_.path(), entry.error());
      names.are_last = !*entry;
      if (*entry) names.names.push_back(std::move((*entry)->name));
      if (*entry && names.names.size() < kPathNamesMax) continue;
      const Result<void> added = co_await output_.add(std::exchange(names, {}));
      if (!added || !*entry) co_return added;
    }
  }

  Task<Result<void>> describe_file(Attributes file, Create create) {
    const std::string path = shortened(walk_.path());
    if (file.type == FileType::kSymlink) {
      Result<std::string> target = co_await site_.fs().read_link(file.inode);
      if (!target) co_return error_at(path, target.error());
      create.target = std::move(*target);
    }
    Result<void> done = co_await output_.add(std::move(create));
    uint64_t offset = visit_ == first_.visit ? first_.offset : 0;
    ChunkListing later_chunks(site_.fs(), file.inode, offset + kChunkSizeBytes, file.size);
    while (done && file.type == FileType::kRegular && offset < file.size) {
      const Result<std::optional<ChunkLocation>> next = co_await later_chunks.next();
      if (!next) co_return error_at(path, next.error());
      const uint64_t end = *next ? (*next)->index * kChunkSizeBytes : file.size;
      if (offset > 0) output_.mark(position(offset));
      done = co_await output_.add_hashes(file, std::exchange(offset, end), end, path);
    }
    if (done) done = co_await output_.add_close(file, path);
    co_return done;
  }

  Site& site_;
  BatchSender& output_;
  SnapshotWalk walk_;
  const ResyncPosition first_;
  uint64_t visit_ = 0;
  std::vector<SnapshotWalk::Visit> directories_;  // from the top to the present one
  size_t opened_ = 1;                             // the mirror knows so many of them
  std::unordered_set<uint64_t> linked_;           // the link keys so far
};

}  // namespace

std::string resync_progress(const std::string& position) {
  ByteReader reader(std::string_view(position).substr(std::min<size_t>(position.size(), kRoundOrderBytes)));
  const std::string files = fmt::format("files and directories done: {}", reader.varint());
  const uint64_t chunks = reader.varint();
  return chunks == 0 ? files : fmt::format("{}, and {} MiB of the next file", files, chunks * (kChunkSizeBytes / kMiB));
}

Task<Result<void>> send_resync(Site& site, StreamWriter& writer, Pipe& pipe, Resync resync, MirrorState target,
                               Begin begin) {
  const ResyncPosition first = where_to_resume(site.fs().cluster(), target.epoch, begin);
  begin.target = target.id;
  begin.name = target.name;
  begin.position = first.encoded();
  Result<void> done = co_await writer.put(Resync{resync.read_bytes_per_second});
  if (done) done = co_await writer.put(std::move(begin));
  if (done) done = co_await writer.flush();
  if (!done) co_return done;
  BatchSender output(site, writer, pipe, resync.read_bytes_per_second);
  TreeDescription description(site, output, target.top, first);
  Result<End> end = co_await description.run();
  co_await output.stop();
  if (!end) co_return end.error();
  done = co_await writer.put(std::move(*end));
  co_return done;
}

}  // namespace cairn::mirror
