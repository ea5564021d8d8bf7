#include "fs/admin/changes/position_file.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/quantity.h"
#include "common/runtime/boot_clock.h"

namespace cairn {
namespace {

constexpr Duration kLazyStorePause = std::chrono::minutes(5);
constexpr size_t kListIdDigits = 16;
// Each position is padded to this, so that one write replaces the previous one.
constexpr size_t kPositionLineBytes = 80;

}  // namespace

std::string position_text(const WatchPosition& position) {
  const ChangePosition& place = position.place;
  return fmt::format("{:016x}-{}-{}-{}", place.list, place.record, place.item, position.directory.value);
}

std::optional<WatchPosition> parse_position(std::string_view text) {
  if (text.find('-') != kListIdDigits || std::ranges::count(text, '-') != 3) return std::nullopt;
  const auto next_part = [&text] {
    const std::string_view part = text.substr(0, text.find('-'));
    text.remove_prefix(std::min(part.size() + 1, text.size()));
    return part;
  };
  uint64_t list = 0;
  const std::string_view id = next_part();
  const bool is_hex = std::from_chars(id.begin(), id.end(), list, 16).ptr == id.end();
  const auto record = parse_decimal<uint64_t>(next_part());
  const auto item = parse_decimal<uint32_t>(next_part());
  const auto directory = parse_decimal<uint64_t>(next_part());
  if (!is_hex || list == 0 || !record || !item || !directory) return std::nullopt;
  return WatchPosition{{list, *record, *item}, InodeId(*directory)};
}

Result<PositionFile> PositionFile::open(const std::string& path) {
  OwnedFile file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0666));
  struct stat found{};
  if (!file || ::fstat(file.fd(), &found) != 0) return errno_error(path);
  if (!S_ISREG(found.st_mode)) return Error(ErrorCode::kInvalid, path + " is not a regular file");
  if (::flock(file.fd(), LOCK_EX | LOCK_NB) != 0)
    return errno == EWOULDBLOCK ? Error(ErrorCode::kBusy, "another 'cairn watch' uses " + path) : errno_error(path);
  std::array<char, kPositionLineBytes + 1> bytes{};
  const ssize_t length = ::pread(file.fd(), bytes.data(), bytes.size(), 0);
  if (length < 0) return errno_error(path);
  std::string_view text(bytes.data(), static_cast<size_t>(length));
  text = text.substr(0, text.find_last_not_of(" \t\r\n") + 1);
  const std::optional<WatchPosition> position = text.empty() ? WatchPosition() : parse_position(text);
  if (!position || static_cast<size_t>(length) > kPositionLineBytes)
    return Error(ErrorCode::kInvalid, path + " does not contain a position: name another file, or remove this one");
  return PositionFile(path, std::move(file), *position);
}

Result<void> PositionFile::store_lazily(const WatchPosition& position) {
  newest_ = position;
  return boot_time_now() < lazy_until_ ? Result<void>() : store(position);
}

Result<void> PositionFile::store(const WatchPosition& position) {
  newest_ = position;
  lazy_until_ = boot_time_now() + kLazyStorePause;
  if (position == position_) return {};
  const std::string line = fmt::format("{:<{}}\n", position_text(position), kPositionLineBytes - 1);
  errno = ENOSPC;  // for a short write
  if (::pwrite(file_.fd(), line.data(), line.size(), 0) != std::ssize(line) || ::fdatasync(file_.fd()) != 0)
    return errno_error(path_);
  position_ = position;
  return {};
}

}  // namespace cairn
