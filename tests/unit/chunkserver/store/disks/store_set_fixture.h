// A StoreSet of directories in memory, one of which can be made to fail.
#pragma once

#include "chunkserver/store/disks/store_set.h"
#include "tests/unit/chunkserver/store/parts_fixture.h"

namespace cairn {

// A MemoryDisk on which one directory can be made to fail.
class OneFolderFails final : public Disk {
 public:
  explicit OneFolderFails(Disk& disk) : disk_(disk) {}
  void fail(std::string prefix) { prefix_ = std::move(prefix); }
  void report_space(const std::string& folder, DiskSpace space) { spaces_[folder] = space; }

  Result<std::unique_ptr<File>> open(const std::string& path, OpenFlags flags) override {
    if (bad(path)) return failure(path);
    Result<std::unique_ptr<File>> file = disk_.open(path, flags);
    if (!file) return file.error();
    return std::unique_ptr<File>(std::make_unique<Watched>(*this, path, std::move(*file)));
  }
  Result<bool> exists(const std::string& path) override {
    if (bad(path)) return failure(path);
    return disk_.exists(path);
  }
  Result<uint64_t> file_size(const std::string& path) override { return disk_.file_size(path); }
  Result<std::vector<std::string>> list(const std::string& folder) override { return disk_.list(folder); }
  Result<void> make_folder(const std::string& path) override { return disk_.make_folder(path); }
  Result<void> remove(const std::string& path) override { return disk_.remove(path); }
  Result<void> remove_tree(const std::string& path) override { return disk_.remove_tree(path); }
  Result<void> rename(const std::string& from, const std::string& to) override { return disk_.rename(from, to); }
  Result<void> link(const std::string& from, const std::string& to) override { return disk_.link(from, to); }
  Result<void> sync_folder(const std::string& folder) override { return disk_.sync_folder(folder); }
  Result<DiskSpace> space(const std::string& folder) override {
    auto found = spaces_.find(folder);
    return found == spaces_.end() ? disk_.space(folder) : found->second;
  }
  Result<std::unique_ptr<FolderLock>> lock_folder(const std::string& folder) override {
    return disk_.lock_folder(folder);
  }

 private:
  bool bad(const std::string& path) const { return !prefix_.empty() && path.starts_with(prefix_); }
  static Error failure(const std::string& path) { return Error(ErrorCode::kIo, path + ": this disk has failed"); }

  class Watched final : public File {
   public:
    Watched(OneFolderFails& disk, std::string path, std::unique_ptr<File> file)
        : disk_(disk), path_(std::move(path)), file_(std::move(file)) {}
    Result<size_t> read(uint64_t offset, std::span<std::byte> out) override { return file_->read(offset, out); }
    Result<size_t> read_cached(uint64_t offset, std::span<std::byte> out) override {
      return file_->read_cached(offset, out);
    }
    Result<void> write(uint64_t offset, std::span<const std::byte> data) override {
      if (disk_.bad(path_)) return failure(path_);
      return file_->write(offset, data);
    }
    Result<void> write_gather(uint64_t offset, std::span<const std::span<const std::byte>> pieces) override {
      if (disk_.bad(path_)) return failure(path_);
      return file_->write_gather(offset, pieces);
    }
    Result<void> sync() override {
      if (disk_.bad(path_)) return failure(path_);
      return file_->sync();
    }
    Result<void> truncate(uint64_t size) override { return file_->truncate(size); }
    Result<void> allocate(uint64_t offset, uint64_t size) override { return file_->allocate(offset, size); }
    Result<void> punch_hole(uint64_t offset, uint64_t size) override { return file_->punch_hole(offset, size); }
    Result<uint64_t> size() override { return file_->size(); }

   private:
    OneFolderFails& disk_;
    std::string path_;
    std::unique_ptr<File> file_;
  };

  Disk& disk_;
  std::string prefix_;
  std::map<std::string, DiskSpace> spaces_;
};

class StoreSetTest : public testing::Test {
 protected:
  ~StoreSetTest() override {
    world.drop_everything();
    set.reset();
  }
  Result<void> open(StoreIdentity identity = kTestIdentity, int folders = 3) {
    std::vector<StoreOptions> options;
    for (int i = 1; i <= folders; ++i) {
      options.push_back({.folder = "/d" + std::to_string(i),
                         .open_kv = open_memory_store,
                         .segment_size_bytes = kMiB,
                         .reserve_bytes = 0});
    }
    Result<std::unique_ptr<ChunkStore>> opened = world.wait(StoreSet::open_set(world, options, identity));
    if (!opened) return opened.error();
    set = std::move(*opened);
    set->on_bad_chunk([this](ChunkId chunk, const Error&) { bad.push_back(chunk); });
    return {};
  }
  Result<WriteResult> write(ChunkId chunk, uint64_t sequence, Buffer data, uint64_t version = 1) {
    ChunkWrite write{.chunk = chunk, .version = version, .sequence = sequence};
    write.length = static_cast<uint32_t>(data.size());
    write.checksums = piece_checksums(0, data.span());
    write.data = std::move(data);
    return world.wait(set->write(std::move(write), world.now() + 1s));
  }
  std::string read(ChunkId chunk, uint32_t length) {
    Result<ReadResult> got = world.wait(set->read(chunk, 1, 0, length));
    if (!got) return got.error().message();
    return StoreUnderTest::checked(*got, 0, length).value();
  }
  MemoryDisk memory;
  OneFolderFails disk{memory};
  LocalWorld world{disk, 5};
  std::unique_ptr<ChunkStore> set;
  std::vector<ChunkId> bad;
};

}  // namespace cairn
