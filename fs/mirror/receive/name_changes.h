// NameChanges applies the records that change names to the live tree of a mirror. Each of them can be repeated, because
// it looks at the live name first.
//
// Event-loop thread only.
#pragma once

#include <string>

#include "fs/mirror/receive/base_cursor.h"
#include "fs/mirror/receive/file_receiver.h"
#include "fs/mirror/receive/work_directory.h"
#include "fs/mirror/site.h"

namespace cairn::mirror {

class NameChanges {
 public:
  // All arguments must outlive it. `cursor` has the current path.
  NameChanges(Site& site, const SiteInfo& info, const BaseCursor& cursor, WorkDirectory& work)
      : site_(site), fs_(site.fs()), info_(info), cursor_(cursor), work_(work) {}

  Task<Result<void>> leave(Leave leave);
  Task<Result<void>> attach(InodeId directory, std::string name);
  struct Created {
    InodeId inode;
    FileSystem::HandleId handle = 0;  // of a regular file that did not exist yet
  };
  Task<Result<Created>> create(InodeId directory, Create create);
  Task<Result<void>> link(InodeId directory, Link link);
  // The name must be free.
  static Task<Result<Created>> make(FileSystem& fs, InodeId directory, std::string name, const Create* create);

 private:
  Task<Result<Created>> find_or_make(InodeId directory, std::string name, const Create* create);

  Site& site_;
  FileSystem& fs_;
  const SiteInfo& info_;
  const BaseCursor& cursor_;
  WorkDirectory& work_;
};

}  // namespace cairn::mirror
