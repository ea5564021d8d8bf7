// Writes the directory of a master whose cluster has many files (large_cluster.h). The records go to LevelDB in the
// order of their keys, which is about 1,000 times faster than creating the files through a mount.
#include <algorithm>
#include <cstdio>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>

#include "bench/scale/large_cluster.h"
#include "common/kv/leveldb_store.h"
#include "common/namespace/attribute_changes.h"
#include "common/runtime/real_world.h"
#include "master/consensus/restored_folder.h"
#include "master/namespace/chunk_table.h"
#include "master/namespace/machine.h"

namespace cairn {
namespace {

constexpr ClusterId kCluster{0x5CA1E};
constexpr int64_t kBeginNs = 1'700'000'000'000'000'000;
constexpr uint64_t kFirstCookie = 3;
constexpr size_t kBatchRecords = 4096;

template <class T>
T need(Result<T> result) {
  if (!result) throw std::runtime_error(result.error().message());
  if constexpr (!std::is_void_v<T>) return std::move(*result);
}

class Generator {
 public:
  // `empty` gets the records of the cluster without files.
  Generator(const LargeCluster& cluster, KvStore& empty, KvStore& store)
      : cluster_(cluster), machine_(need(Machine::open(empty))), store_(store) {}

  void write() {
    make_cluster();
    put(keys::cluster(), encode(machine_->cluster()));
    write_counters();
    write_chunks();
    write_names();
    write_cookies();
    write_inodes();
    for (uint64_t file = 0; file < cluster_.files; ++file) {
      put(keys::ref(LargeCluster::inode(file), 0),
          encode(ChunkRef{.chunk = LargeCluster::chunk(file), .allocated_bytes = LargeCluster::bytes(file)}));
    }
    for (ServerId server{1}; server.value <= cluster_.servers; ++server.value) {
      for (ChunkId chunk = cluster_.next_on(server, {}); chunk; chunk = cluster_.next_on(server, chunk))
        put(keys::server_chunk(server, chunk), {});
    }
    for (const ServerEntry& server : machine_->servers())
      put(keys::server(server.id), encode(server.server));
    need(store_.write(batch_, true));
  }

 private:
  void put(std::string_view key, std::string_view value) {
    batch_.put(key, value);
    if (++records_ % kBatchRecords != 0) return;
    need(store_.write(batch_, false));
    batch_.clear();
  }

  void make_cluster() {
    LogEntry entry{.context = {.index = 1, .term = 1, .wall_ns = kBeginNs}};
    entry.commands.emplace_back(MakeCluster{.cluster = kCluster});
    entry.commands.emplace_back(TendTrees{});
    for (ServerId server{1}; server.value <= cluster_.servers; ++server.value) {
      entry.commands.emplace_back(RegisterServer{
          .server = server, .address = cluster_.address(server), .domain = LargeCluster::domain(server)});
    }
    for (Reply& reply : need(machine_->apply(entry)))
      need(std::move(reply));
    root_ = need(machine_->inode(kRootInode, ReadMode::kMayBlock));
  }

  void write_counters() {
    CounterRecord counters = machine_->counters();
    counters.inodes += cluster_.files + cluster_.directories();
    counters.next_inode = LargeCluster::directory(cluster_.directories()).value;
    counters.next_chunk = cluster_.files + 1;
    counters.chunks = counters.healthy = cluster_.files;
    for (uint64_t file = 0; file < cluster_.files; ++file)
      counters.allocated_bytes += LargeCluster::bytes(file);
    put(keys::counters(), encode(counters));
  }

  void write_chunks() {
    ChunkRecord chunk{.state = ChunkState::kSealed,
                      .version = kFirstVersion,
                      .highest_version = kFirstVersion,
                      .refs = 1,
                      .goal = root_.attributes.goal,
                      .min_copies = root_.attributes.min_copies,
                      .sequence = 1};
    for (uint64_t file = 0; file < cluster_.files; ++file) {
      chunk.length = chunk.allocated_bytes = LargeCluster::bytes(file);
      chunk.owner = LargeCluster::inode(file);
      chunk.replicas.clear();
      for (const ServerId server : cluster_.holders(LargeCluster::chunk(file)))
        chunk.replicas.push_back({.server = server, .boots = 1});
      put(keys::chunk(LargeCluster::chunk(file)), encode(chunk));
    }
  }

  // Calls visit(parent, entries) for each directory, in the order of the inodes.
  void each_directory(auto visit) {
    std::vector<CookieRecord> entries;
    entries.reserve(cluster_.directories());
    for (uint64_t number = 0; number < cluster_.directories(); ++number) {
      entries.push_back(
          {.inode = LargeCluster::directory(number), .type = FileType::kDirectory, .name = std::to_string(number)});
    }
    visit(kRootInode, entries);
    for (uint64_t first = 0; first < cluster_.files; first += LargeCluster::kPerDirectory) {
      entries.clear();
      for (uint64_t file = first; file < first + LargeCluster::kPerDirectory; ++file)
        entries.push_back({.inode = LargeCluster::inode(file), .name = LargeCluster::name(file)});
      visit(LargeCluster::parent(first), entries);
    }
  }

  void write_names() {
    each_directory([this](InodeId parent, const std::vector<CookieRecord>& entries) {
      std::vector<std::pair<std::string, std::string>> records;
      for (const CookieRecord& entry : entries) {
        const DentryRecord dentry{.inode = entry.inode, .type = entry.type, .cookie = kFirstCookie + records.size()};
        records.emplace_back(keys::dentry(parent, entry.name), encode(dentry));
      }
      std::ranges::sort(records);
      for (const auto& [key, value] : records)
        put(key, value);
    });
  }

  void write_cookies() {
    each_directory([this](InodeId parent, const std::vector<CookieRecord>& entries) {
      for (uint64_t cookie = kFirstCookie; const CookieRecord& entry : entries)
        put(keys::cookie(parent, cookie++), encode(entry));
    });
  }

  InodeRecord make_inode(InodeId id, InodeId parent, FileType type) const {
    const CreateOp create{.type = type, .mode = 0755, .uid = 1000, .gid = 1000};
    const auto made = static_cast<int64_t>((id.value * 1'000'000) + (LargeCluster::noise(id.value) >> 44));
    return {.attributes = created(create, id, root_.attributes, kBeginNs + made), .parent = parent};
  }

  void write_inodes() {
    root_.attributes.size = cluster_.directories();
    root_.attributes.nlink += static_cast<uint32_t>(cluster_.directories());
    root_.next_cookie += cluster_.directories();
    put(keys::inode(kRootInode), encode(root_));
    for (uint64_t file = 0; file < cluster_.files; ++file) {
      if (file % LargeCluster::kPerDirectory == 0) {
        InodeRecord directory = make_inode(LargeCluster::parent(file), kRootInode, FileType::kDirectory);
        directory.names = {{kRootInode, kFirstCookie + (file / LargeCluster::kPerDirectory)}};
        directory.attributes.size = LargeCluster::kPerDirectory;
        directory.next_cookie += LargeCluster::kPerDirectory;
        put(keys::inode(LargeCluster::parent(file)), encode(directory));
      }
      InodeRecord inode = make_inode(LargeCluster::inode(file), LargeCluster::parent(file), FileType::kRegular);
      Attributes& attributes = inode.attributes;
      attributes.size = attributes.allocated_bytes = LargeCluster::bytes(file);
      attributes.mtime = attributes.ctime += static_cast<int64_t>(LargeCluster::noise(file) >> 44);
      inode.chunk_count = 1;
      put(keys::inode(LargeCluster::inode(file)), encode(inode));
    }
  }

  const LargeCluster cluster_;
  const std::unique_ptr<Machine> machine_;
  KvStore& store_;
  InodeRecord root_;
  WriteBatch batch_;
  uint64_t records_ = 0;
};

void generate(World& world, const LargeCluster& cluster, const RestoredFolder& restored) {
  Disk& disk = world.disk();
  const std::string scratch = restored.folder + ".scratch";
  {
    // Each buffer becomes a table that overlaps no other, so LevelDB merges nothing.
    const LevelDbOptions options{.write_buffer_bytes = 32 * kMiB, .compressed = true, .lost_with_machine = true};
    const auto empty = need(LevelDbStore::open(disk, scratch + "-empty"));
    const auto store = need(LevelDbStore::open(disk, scratch, options));
    Generator(cluster, *empty, *store).write();
    need(make_restored_folder(disk, restored, world.boot_id(), [&](const std::string& target, const auto& freeze) {
      return store->checkpoint(target, [&] { freeze(restored.index); });
    }));
  }
  need(disk.remove_tree(scratch + "-empty"));
  need(disk.remove_tree(scratch));
}

}  // namespace
}  // namespace cairn

int main(int argc, char** argv) try {
  CLI::App app("Write the directory of a master with many files", "scale_state");
  cairn::LargeCluster cluster;
  cairn::RestoredFolder restored{.cluster = cairn::kCluster, .master = cairn::MasterId(1), .index = 1, .term = 1};
  app.add_option("folder", restored.folder, "Directory of the master")->required();
  app.add_option("--address", restored.address, "HOST:PORT of the master")->required();
  app.add_option("--files", cluster.files, "A multiple of 1,000")->required();
  app.add_option("--servers", cluster.servers)->required()->check(CLI::Range(3, 10'000));
  app.add_option("--first-port", cluster.first_port, "Of the servers")->required();
  CLI11_PARSE(app, argc, argv);
  cairn::generate(*cairn::RealWorld::make({}), cluster, restored);
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "scale_state: %s\n", error.what());
  return 1;
}
