#include <utility>

#include "common/base/error_detail.h"
#include "fs/client/client.h"

namespace cairn::ops {

namespace {
constexpr size_t kListingUnknownPart = 16;  // a cached listing may lack the attributes of 1 in so many entries

std::optional<FileSystem::Listing> known_listing(Client& client, InodeId id, uint64_t cookie, uint32_t count_max,
                                                 bool plus) {
  Inode* directory = client.inodes.find(id);
  if (!directory || directory->changing > 0 || !client.leases.usable(*directory)) return std::nullopt;
  std::optional<FileSystem::Listing> page = client.names.page(id, cookie, count_max);
  if (!page) return std::nullopt;
  size_t unknown = 0;
  for (DirectoryEntry& entry : page->entries) {
    if (!plus) break;
    if (const Attributes* attributes = client.view.known(entry.inode)) {
      entry.attributes = client.view.seen(*attributes);
    } else {
      ++unknown;
    }
  }
  // One request for all attributes is faster than one for each entry that lacks them.
  if (unknown > 1 + page->entries.size() / kListingUnknownPart) return std::nullopt;
  client.leases.used(*directory);
  if (directory->edition != 0) client.view.note_read(client.view.seen(directory->attributes), false);
  page->valid_for = client.view.left(*directory);
  return page;
}
}  // namespace

Task<Result<FileSystem::Listing>> read_directory(Client& client, InodeId directory, uint64_t cookie, uint32_t count_max,
                                                 bool plus) {
  client.snapshot_reads.note(directory);
  if (client.tree_ahead.expects(directory)) co_await client.tree_ahead.enter(directory, TreeAhead::Visit::kListing);
  std::optional<FileSystem::Listing> known = known_listing(client, directory, cookie, count_max, plus);
  if (known) co_return std::move(*known);
  Result<FileSystem::Listing> listing = co_await ask_listing(client, directory, cookie, count_max, plus);
  if (listing && cookie == 0) client.tree_ahead.note_listed(directory, TreeAhead::Visit::kListing);
  const Inode* inode = client.inodes.find(directory);
  if (listing && inode) client.view.note_read(client.view.seen(inode->attributes), false);
  co_return listing;
}

Task<Result<FileSystem::Listing>> ask_listing(Client& client, InodeId directory, uint64_t cookie, uint32_t count_max,
                                              bool plus) {
  const ReadDirectoryRequest request{.directory = directory,
                                     .cookie = cookie,
                                     .count_max = count_max,
                                     .plus = plus,
                                     .chunks = plus && client.small_files.wants_layouts()};
  auto reply = co_await client.master.ask(request);
  if (!reply) co_return reply.error();
  bool leased = client.leases.granted(directory, reply->lease);
  if (directory == client.subdir) {
    // A backup would take the hidden files for deleted ones.
    if (reply->filtered && client.subdir_was_exported)
      co_return with_detail({ErrorCode::kStale, "the mounted directory is no longer exported"}, NotExported{});
    client.subdir_was_exported = !reply->filtered;
  }
  if (leased) client.names.listed(cookie, *reply);
  client.view.hear(reply->directory, reply->lease);
  Lease of_entries = reply->lease;
  of_entries.duration_ms = 1;
  FileSystem::Listing listing{.entries = std::move(reply->entries),
                              .end = reply->end,
                              .parent = reply->parent,
                              .last_cookie = reply->last_cookie};
  // Process all entries before the first co_await: the leases belong to the session that sent the request.
  const TimePoint now = client.world.clock().now();
  for (DirectoryEntry& entry : listing.entries) {
    of_entries.exclusive = entry.exclusive;
    std::optional<ChunkLocation> chunk = std::exchange(entry.only_chunk, std::nullopt);
    if (!entry.attributes || !client.view.hear(*entry.attributes, entry.leased ? of_entries : Lease{})) continue;
    client.names.placed(directory, entry.name, *entry.attributes);
    if (chunk) client.inodes.get(entry.inode).heard_only_chunk(*entry.attributes, std::move(*chunk), now);
  }
  for (DirectoryEntry& entry : listing.entries) {
    if (!entry.attributes) continue;
    co_await client.view.learn_and_forget_pages(*entry.attributes);
    entry.attributes = client.view.seen(*entry.attributes);
    // Without a lease, leave the attributes out: if the inode gets one later, the kernel would trust them for as long
    // as that one lasts.
    bool mounted = !client.options.mountpoint.empty();
    if (mounted && client.view.left_of(*entry.attributes) == Duration::zero()) entry.attributes.reset();
  }
  listing.valid_for = leased ? client.view.left(directory) : Duration::zero();
  co_return listing;
}

Task<void> list_all(Client& client, InodeId directory, bool plus) {
  constexpr uint32_t kPage = 1000;
  uint64_t cookie = 0;
  for (bool end = false; !end;) {
    Result<FileSystem::Listing> page = co_await ask_listing(client, directory, cookie, kPage, plus);
    if (!page || page->entries.empty()) co_return;
    end = page->end;
    cookie = page->entries.back().cookie;
  }
}

}  // namespace cairn::ops
