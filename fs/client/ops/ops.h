// The operations of a mount, one file for each or for a few similar ones, with the same names as in
// master/namespace/ops. file_system.h describes what they do. Client forwards each call to one of them.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "fs/client/author.h"
#include "fs/client/data/deadline.h"
#include "fs/client/file_system.h"

namespace cairn {
class Client;
}

namespace cairn::ops {

using HandleId = FileSystem::HandleId;
using StillWanted = FileSystem::StillWanted;

// lookup.cc
Task<Result<Entry>> lookup(Client& client, InodeId parent, std::string name);
Task<Result<Entry>> lookup_again(Client& client, InodeId parent, std::string name);
// create.cc
Task<Result<Entry>> create(Client& client, InodeId parent, std::string name, uint32_t mode, Caller caller);
Task<Result<Entry>> create_unnamed(Client& client, InodeId parent, uint32_t mode, Caller caller);
Task<Result<Entry>> make_node(Client& client, InodeId parent, std::string name, FileType type, uint32_t mode,
                              uint32_t rdev, Caller caller);
Task<Result<Entry>> make_symlink(Client& client, InodeId parent, std::string name, std::string target, Caller caller);
// link.cc
Task<Result<Entry>> link(Client& client, InodeId inode, InodeId new_parent, std::string new_name, RequestId request);
// remove.cc
Task<Result<void>> unlink(Client& client, InodeId parent, std::string name, Remover by, RequestId request);
Task<Result<void>> remove_directory(Client& client, InodeId parent, std::string name, Remover by, RequestId request);
// rename.cc
Task<Result<void>> rename(Client& client, InodeId parent, std::string name, InodeId new_parent, std::string new_name,
                          uint32_t flags, Remover by, RequestId request);
// command.cc
Task<Result<std::string>> command(Client& client, InodeId directory, User user, uint16_t method, std::string message,
                                  RequestId request);
// read_link.cc
Task<Result<std::string>> read_link(Client& client, InodeId inode);
// read_directory.cc
Task<Result<FileSystem::Listing>> read_directory(Client& client, InodeId directory, uint64_t cookie, uint32_t count_max,
                                                 bool plus);
// Likewise, but always asks the masters, and does not count as a read of the directory.
Task<Result<FileSystem::Listing>> ask_listing(Client& client, InodeId directory, uint64_t cookie, uint32_t count_max,
                                              bool plus);
// Lists the whole directory, to learn all names, and with `plus` also to get attributes and leases.
Task<void> list_all(Client& client, InodeId directory, bool plus);
// get_attributes.cc
Task<Result<AttributesView>> get_attributes(Client& client, InodeId inode);
// set_attributes.cc
Task<Result<AttributesView>> set_attributes(Client& client, InodeId inode, FileSystem::Changes changes);
// xattr.cc
Task<Result<std::string>> get_xattr(Client& client, InodeId inode, std::string name);
Task<Result<std::vector<std::string>>> list_xattr(Client& client, InodeId inode);
Task<Result<void>> set_xattr(Client& client, SetXattrOp op, RequestId request);
Task<Result<void>> remove_xattr(Client& client, RemoveXattrOp op, RequestId request);

// open.cc
Task<Result<FileSystem::Opened>> open(Client& client, InodeId inode, OpenFlagsFs flags, RequestId request);
// Prepares an open for reading that is likely to follow, so that it needs no request. Leaves a deferred close.
Task<void> open_early(Client& client, Inode& inode);
// Reports to the masters that the inode is open here. Until now, only the lease has protected its last name.
Task<void> tell_open(Client& client, Inode& inode);
Result<HandleId> opened_by_create(Client& client, InodeId inode, OpenFlagsFs flags);
Task<void> release(Client& client, HandleId handle);
// read.cc
Task<Result<Payload>> read(Client& client, HandleId handle, uint64_t offset, uint32_t size, RequestId request);
Task<Result<Warmed>> warm(Client& client, HandleId handle, uint64_t offset, WallTime began);
Task<Result<uint64_t>> seek(Client& client, HandleId handle, uint64_t offset, bool data);
Task<Result<std::vector<ChunkLocation>>> layout(Client& client, InodeId inode, uint64_t first, uint32_t count);
Task<Result<FileSystem::ChunkRanges>> data_ranges(Client& client, HandleId handle, uint64_t index);
// write.cc
Task<Result<Attributes>> prepare_write(Client& client, HandleId handle, StillWanted wanted);
Task<Result<void>> write(Client& client, HandleId handle, uint64_t offset, Buffer data, StillWanted wanted,
                         RequestId request);
Task<Result<void>> write_for_copy(Client& client, Author by, uint64_t offset, Buffer data, StillWanted wanted);
Task<Result<void>> write_pages(Client& client, HandleId handle, uint64_t offset, Buffer data, RequestId request);
Task<Result<uint64_t>> append(Client& client, HandleId handle, Buffer data, StillWanted wanted, RequestId request);
// allocate.cc
Task<Result<void>> change_range(Client& client, HandleId handle, FileSystem::RangeChange change, uint64_t offset,
                                uint64_t length, bool keep_size, StillWanted wanted, RequestId request);
// clone.cc
Task<Result<uint64_t>> copy_range(Client& client, HandleId from, uint64_t from_offset, HandleId to, uint64_t to_offset,
                                  uint64_t length, StillWanted wanted, RequestId request);
// sync.cc
Task<Result<void>> flush(Client& client, HandleId handle, RequestId request);
Task<Result<void>> fsync(Client& client, HandleId handle, bool data_only, RequestId request, StillWanted wanted = {});
Task<Result<void>> fsync_directory(Client& client, InodeId directory, RequestId request);
Task<Result<void>> sync_all(Client& client, Deadline deadline);
Task<void> write_mappings(Client& client);
Task<Result<void>> sync_mount(Client& client, TimePoint deadline);
Task<Result<void>> report_losses(Client& client);
Task<Result<void>> sync_tree(Client& client, InodeId directory);
Task<Result<void>> drain(Client& client, TimePoint deadline);
// save_withheld.cc
// Saves the oldest loss of the WithheldFiles, or gives it up if the mount may write nowhere. One call at a time.
Task<void> save_withheld(Client& client);
// locks.cc
Task<Result<void>> set_lock(Client& client, HandleId handle, FileLock lock, std::shared_ptr<LockWait> wait,
                            RequestId request);
Task<Result<std::optional<FileLock>>> test_lock(Client& client, HandleId handle, FileLock lock);
Task<void> release_locks(Client& client, HandleId handle, uint64_t owner);
// Takes the exclusive lease, so that FileLocks can decide about the inode's locks.
Task<void> take_lease_for_locks(Client& client, InodeId inode);

}  // namespace cairn::ops
