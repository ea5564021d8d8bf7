// One record of a list of changes: what one command has changed in the list's tree (docs/internals/formats.md, "Lists
// of changes"). Plain values; no thread or lifetime rules.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/proto/messages.h"

namespace cairn {

struct ChangeRecord {
  // An index in `directories`, plus 1. 0: none.
  using DirectoryNumber = uint32_t;

  // A directory as it was at the time of a change. It has several entries if the command has moved or changed it.
  struct Directory {
    InodeId inode;
    DirectoryNumber parent = 0;  // an earlier entry; 0 for the root
    std::string name;
    uint32_t mode = 0, uid = 0, gid = 0;
    std::string acl;  // PosixAcl::encode(); empty: none
    bool operator==(const Directory&) const = default;
  };
  struct Place {
    DirectoryNumber directory = 0;  // 0: outside of the list's tree
    std::string name;               // empty: unknown
  };
  struct Author {
    uint32_t uid = kUnknownUser;
    std::string program;
    bool operator==(const Author&) const = default;
  };
  // A snapshot has its directory as the inode and in `place`, with the snapshot's name. A gap has its reason as the
  // name.
  struct Item {
    ChangeKind kind = ChangeKind::kGap;
    FileType type = FileType::kDirectory;
    bool with_content = false;
    uint32_t author = 0;  // index in `authors`
    InodeId inode;
    InodeId replaced;
    Place place;
    // kMoved: the previous place. kAttributes, if a directory has got other permissions: the directory as it was
    // before.
    Place from;
  };
  struct Times {
    uint64_t log_ms = 0;
    int64_t wall_ns = 0;
  };

  Times times;
  SessionId session;
  std::string host, certificate;
  std::vector<Author> authors;
  std::vector<Directory> directories;
  std::vector<Item> items;
};

std::string encode(const ChangeRecord& record);
// kCorrupt if the bytes cannot be decoded. After a success, all indexes are valid.
Result<void> decode(std::string_view bytes, ChangeRecord& record);
// Reads only the beginning of a record. The result has no meaning if the record is damaged.
ChangeRecord::Times times_of_record(std::string_view bytes);

}  // namespace cairn
