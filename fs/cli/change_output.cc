#include "fs/cli/change_output.h"

#include <array>
#include <string_view>
#include <utility>

#include <boost/json.hpp>

#include "common/base/shell_word.h"
#include "fs/admin/changes/position_file.h"
#include "fs/admin/trees/owners.h"
#include "fs/cli/output.h"
#include "fs/cli/typed_values.h"

namespace cairn {
namespace {

const char* kind_word(ChangeKind kind) {
  constexpr std::array kWords{"created", "removed", "moved", "written", "closed", "attributes", "snapshot", "gap"};
  return kWords.at(std::to_underlying(kind) - std::to_underlying(ChangeKind::kCreated));
}

const char* listed_type_word(FileType type) {
  constexpr std::array kWords{"file", "directory", "symlink", "fifo", "socket", "char_device", "block_device"};
  return kWords.at(std::to_underlying(type) - std::to_underlying(FileType::kRegular));
}

boost::json::value text_or_null(const std::string& text) {
  return text.empty() ? boost::json::value() : boost::json::value(text);
}

// Quoted if necessary, so that a name cannot imitate the other parts of the line.
std::string subject_text(const ListedChange& change) {
  const char* slash = change.type == FileType::kDirectory ? "/" : "";
  const std::string path = shell_word(change.path + slash);
  if (change.kind == ChangeKind::kSnapshot) return shell_word(change.text) + " of " + path;
  if (change.kind == ChangeKind::kMoved) return shell_word(change.from + slash) + " -> " + path;
  if (change.name_unknown && !change.text.empty()) return shell_word(change.text) + " (present name)";
  if (change.name_unknown) return fmt::format("(inode {} in {})", change.inode.value, shell_word(change.path + '/'));
  if (!change.with_content) return path;
  return path + (change.type == FileType::kDirectory ? " (tree)" : " (with data)");
}

}  // namespace

const std::string& ChangePrinter::name_of(uint32_t uid) {
  const auto [known, is_new] = users_.try_emplace(uid);
  if (is_new && uid != kUnknownUser) known->second = user_name(uid);
  return known->second;
}

void ChangePrinter::print_text(const ListedChange& change, const ChangeAuthor& author) {
  const std::string time = local_time_text(change.time);
  if (change.kind == ChangeKind::kGap) {
    print_line("{} gap: {}", time, change.text);
    return;
  }
  std::string by;
  if (author.session)
    by = fmt::format(" {}@{}", author.uid == kUnknownUser ? "?" : name_of(author.uid), shell_word(author.host));
  if (!author.program.empty()) by += " (" + shell_word(author.program) + ')';
  if (!author.certificate.empty() && author.certificate != author.host)
    by += " [" + shell_word(author.certificate) + ']';
  print_line("{} {} {}{}", time, kind_word(change.kind), subject_text(change), by);
}

void ChangePrinter::print_object(const ListedChange& change, const ChangeAuthor& author, uint64_t list) {
  boost::json::object line;
  line.reserve(16);
  line["position"] = position_text({{list, change.record, change.item}, directory_});
  line["time"] = utc_text(change.time);
  line["kind"] = kind_word(change.kind);
  if (change.kind == ChangeKind::kGap) {
    line["reason"] = change.text;
    print_json(std::move(line));
    return;
  }
  line["path"] = text_or_null(change.name_unknown ? change.text : change.path);
  if (change.name_unknown) line["directory"] = change.path;
  if (change.kind == ChangeKind::kMoved) line["from"] = change.from;
  if (change.kind == ChangeKind::kSnapshot) line["snapshot"] = change.text;
  if (change.with_content) line[change.type == FileType::kDirectory ? "tree" : "with_data"] = true;
  if (change.replaced) line["replaced"] = change.replaced.value;
  line["type"] = listed_type_word(change.type);
  line["inode"] = change.inode.value;
  line["uid"] = author.uid == kUnknownUser ? boost::json::value() : boost::json::value(author.uid);
  line["user"] = text_or_null(name_of(author.uid));
  line["program"] = text_or_null(author.program);
  line["host"] = text_or_null(author.host);
  line["certificate"] = text_or_null(author.certificate);
  print_json(std::move(line));
}

void ChangePrinter::print(const ReadChangesReply& page) {
  for (const ListedChange& change : page.changes) {
    const ChangeAuthor& author = page.authors.at(change.author);
    if (json_) {
      print_object(change, author, page.next.list);
    } else {
      print_text(change, author);
    }
  }
}

}  // namespace cairn
