// ChangePrinter prints the changes of `cairn watch`, one per line (docs/watch.md).
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "common/proto/messages.h"

namespace cairn {

class ChangePrinter {
 public:
  // `directory`: the watched one.
  ChangePrinter(bool json, InodeId directory) : json_(json), directory_(directory) {}

  // Does not flush standard output.
  void print(const ReadChangesReply& page);

 private:
  void print_text(const ListedChange& change, const ChangeAuthor& author);
  void print_object(const ListedChange& change, const ChangeAuthor& author, uint64_t list);
  const std::string& name_of(uint32_t uid);

  const bool json_;
  const InodeId directory_;
  std::map<uint32_t, std::string> users_;
};

}  // namespace cairn
