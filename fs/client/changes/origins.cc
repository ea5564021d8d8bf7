#include "fs/client/changes/origins.h"

#include <type_traits>
#include <utility>
#include <variant>

namespace cairn {

Origin Origins::of_request(RequestId request) const {
  const std::shared_ptr<OriginSource> source = source_.lock();
  return source && request != 0 ? source->caller_of(request) : Origin();
}

// The kernel's name is the newer one if another mount has renamed the file.
Origin Origins::with_name(Origin origin, InodeId inode) const {
  if (const Inode* known = inodes_.find(inode); known != nullptr && known->written_by) {
    origin.directory = known->written_by->directory;
    origin.name = known->written_by->name;
  }
  if (const std::shared_ptr<OriginSource> source = source_.lock()) source->set_name(origin, inode);
  return origin;
}

Origin Origins::of_writer(InodeId file) const {
  const Inode* inode = inodes_.find(file);
  return with_name(inode != nullptr && inode->written_by ? *inode->written_by : Origin(), file);
}

Origin Origins::of(const MetaOp& op, RequestId request) const {
  if (!is_on()) return {};
  const auto origin_of = [&]<class Op>(const Op& one) {
    if constexpr (std::is_same_v<Op, CommitOp>) {
      return of_writer(one.inode);
    } else if constexpr (std::is_same_v<Op, CloneRangeOp>) {
      return of_writer(one.target);
    } else if constexpr (std::is_same_v<Op, SetAttributesOp> || std::is_same_v<Op, SetXattrOp> ||
                         std::is_same_v<Op, RemoveXattrOp> || std::is_same_v<Op, SetGoalOp>) {
      const auto behalf = request == 0 ? behalf_.find(one.inode) : behalf_.end();
      return with_name(of_request(behalf == behalf_.end() ? request : behalf->second), one.inode);
    } else {
      return of_request(request);
    }
  };
  return std::visit(origin_of, op);
}

void Origins::opened(Inode& file, RequestId request, InodeId directory, const std::string& name) const {
  if (!is_on()) return file.written_by.reset();
  file.written_by = std::make_unique<Origin>(with_name(of_request(request), file.id()));
  if (!name.empty()) named(file.id(), directory, name);
}

void Origins::named(InodeId inode, InodeId directory, const std::string& name) const {
  const Inode* file = is_on() ? inodes_.find(inode) : nullptr;
  if (file == nullptr || !file->written_by) return;
  file->written_by->directory = directory;
  file->written_by->name = name;
}

}  // namespace cairn
