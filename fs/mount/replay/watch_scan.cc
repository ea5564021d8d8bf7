#include "fs/mount/replay/watch_scan.h"

#include <array>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <ranges>
#include <string>
#include <unistd.h>

#include "fs/fuse/leading_number.h"

namespace cairn {
namespace {

constexpr int kHexadecimal = 16;

// Returns the errno that has ended the listing, or 0.
int each_entry(const std::filesystem::path& directory, const auto& visit) {
  std::error_code failed;
  for (std::filesystem::directory_iterator entry(directory, failed), end; !failed && entry != end;
       entry.increment(failed))
    visit(entry->path());
  return failed.value();
}

bool is_watcher(const std::filesystem::path& descriptor) {
  std::array<char, 32> target{};
  const ssize_t bytes = ::readlink(descriptor.c_str(), target.data(), target.size());
  const std::string_view text(target.data(), bytes > 0 ? static_cast<size_t>(bytes) : 0);
  return text == "anon_inode:inotify";
}

}  // namespace

// A line is like "inotify wd:1 ino:2a sdev:4b mask:fce". The major number of a FUSE mount is 0.
void add_watches(std::string_view fdinfo, uint32_t device_minor, std::set<uint64_t>& inodes) {
  for (const auto part : std::views::split(fdinfo, '\n')) {
    const std::string_view line(part);
    const auto number_after = [line](std::string_view key) {
      const size_t at = line.find(key);
      return at == std::string_view::npos ? 0 : leading_number<uint64_t>(line.substr(at + key.size()), kHexadecimal);
    };
    if (number_after(" sdev:") == device_minor && number_after(" ino:") != 0) inodes.insert(number_after(" ino:"));
  }
}

// Other errors than a shortage are normal, because processes come and go.
Result<std::set<uint64_t>> scan_watches(uint32_t device_minor) {
  std::set<uint64_t> inodes;
  int shortage = 0;
  const auto check = [&shortage](int error) {
    if (error == EMFILE || error == ENFILE || error == ENOMEM) shortage = error;
  };
  check(each_entry("/proc", [&](const std::filesystem::path& process) {
    if (leading_number<uint32_t>(process.filename().native()) == 0) return;
    check(each_entry(process / "fd", [&](const std::filesystem::path& descriptor) {
      if (!is_watcher(descriptor)) return;
      std::ifstream file(process / "fdinfo" / descriptor.filename());
      if (!file) check(errno);
      for (std::string line; std::getline(file, line);)
        add_watches(line, device_minor, inodes);
    }));
  }));
  if (shortage != 0) return errno_error("the search for watches in /proc", {shortage, std::generic_category()});
  return inodes;
}

}  // namespace cairn
