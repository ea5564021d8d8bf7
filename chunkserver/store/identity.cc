#include "chunkserver/store/identity.h"

#include <charconv>
#include <climits>
#include <fmt/format.h>

#include "common/base/crc32c.h"
#include "common/base/log.h"

namespace cairn {
namespace {

constexpr std::string_view kFile = "/IDENTITY";
constexpr std::string_view kIndexKey = "index ";
constexpr std::string_view kMagic = "cairn chunk store";
constexpr uint32_t kIndexFormat = 2;
constexpr uint32_t kCompressedFormat = 3;

uint32_t format_of(const StoreIdentity& identity) {
  if (identity.compressed) return kCompressedFormat;
  return identity.index.empty() ? 1 : kIndexFormat;
}

// Lines of "key value"; the last one is the checksum of all before it.
std::string text_of(const StoreIdentity& identity) {
  std::string text = fmt::format("{}\nformat {}\ncluster {:016x}\nserver {:016x}\nstore {:016x}\n", kMagic,
                                 format_of(identity), identity.cluster.value, identity.server.value, identity.store_id);
  if (!identity.index.empty()) text += fmt::format("{}{}\n", kIndexKey, identity.index);
  for (ServerId server : identity.formerly)
    text += fmt::format("formerly {:016x}\n", server.value);
  text += fmt::format("crc32c {:08x}\n", crc32c(text));
  return text;
}

std::optional<std::string_view> take_line(std::string_view& text) {
  size_t end = text.find('\n');
  if (end == std::string_view::npos) return std::nullopt;
  std::string_view line = text.substr(0, end);
  text.remove_prefix(end + 1);
  return line;
}

std::optional<uint64_t> take_number(std::string_view& text, std::string_view key, int base) {
  std::optional<std::string_view> line = take_line(text);
  if (!line || !line->starts_with(key) || line->size() <= key.size() + 1 || (*line)[key.size()] != ' ') return {};
  std::string_view digits = line->substr(key.size() + 1);
  uint64_t number = 0;
  auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), number, base);
  if (error != std::errc() || end != digits.data() + digits.size()) return {};
  return number;
}

bool has_right_checksum(std::string_view text) {
  const size_t last = text.rfind("crc32c ");
  if (last == std::string_view::npos) return false;
  std::string_view line = text.substr(last);
  return take_number(line, "crc32c", 16) == crc32c(text.substr(0, last));
}

// In so short a text, the checksum identifies a single changed bit. Returns false for other damage.
bool correct_one_bit(std::string& text) {
  if (text.size() > kBlockSizeBytes) return false;
  for (char& byte : text) {
    const char found = byte;
    for (int bit = 0; bit < CHAR_BIT; ++bit) {
      byte = static_cast<char>(found ^ (1 << bit));
      if (has_right_checksum(text)) return true;
    }
    byte = found;
  }
  return false;
}

}  // namespace

Result<std::optional<StoreIdentity>> read_identity(Disk& disk, const std::string& folder) {
  std::string path = folder + std::string(kFile);
  Result<bool> there = disk.exists(path);
  if (!there) return there.error();
  if (!*there) return std::optional<StoreIdentity>();
  Result<std::string> content = read_file(disk, path);
  if (!content) return content.error();
  Error damaged(
      ErrorCode::kCorrupt,
      path +
          " is damaged. To keep the chunks, write it again: see 'A chunkserver's IDENTITY is damaged' in recovery.md");
  const bool is_by_hand = content->contains("\ncrc32c none");
  if (!is_by_hand && !has_right_checksum(*content) && !correct_one_bit(*content)) return damaged;
  std::string_view text = *content;
  if (take_line(text) != kMagic) return damaged;
  std::optional<uint64_t> format = take_number(text, "format", 10);
  if (!format) return damaged;
  if (*format > kStoreFormat) {
    return Error(ErrorCode::kNotSupported, fmt::format("{} has format {}, but this program supports only up to {}",
                                                       folder, *format, kStoreFormat));
  }
  std::optional<uint64_t> cluster = take_number(text, "cluster", 16);
  std::optional<uint64_t> server = take_number(text, "server", 16);
  std::optional<uint64_t> store = take_number(text, "store", 16);
  if (!cluster || !server || !store) return damaged;
  StoreIdentity identity{
      .cluster = ClusterId(*cluster), .server = ServerId(*server), .store_id = *store, .formerly = {}};
  identity.compressed = *format == kCompressedFormat;
  if (*format == kIndexFormat || (identity.compressed && text.starts_with(kIndexKey))) {
    const std::string_view line = take_line(text).value_or("");
    if (!line.starts_with(kIndexKey) || line == kIndexKey) return damaged;
    identity.index = line.substr(kIndexKey.size());
  }
  while (std::optional<uint64_t> former = take_number(text, "formerly", 16))
    identity.formerly.emplace_back(*former);
  return std::optional(std::move(identity));
}

Result<void> write_identity(Disk& disk, const std::string& folder, const StoreIdentity& identity) {
  return write_file(disk, folder + std::string(kFile), text_of(identity));
}

void repair_identity(Disk& disk, const std::string& folder, const StoreIdentity& identity) {
  const Result<std::string> content = read_file(disk, folder + std::string(kFile));
  if (!content || has_right_checksum(*content)) return;
  const Result<void> written = write_identity(disk, folder, identity);
  log_warning("store.identity_repaired", "directory={} saved={}", folder, written.has_value());
}

Result<StoreIdentity> reconcile_identity(const std::string& folder, const StoreIdentity& found,
                                         const StoreIdentity& expected) {
  StoreIdentity out = found;
  if (found.cluster && expected.cluster && found.cluster != expected.cluster) {
    return Error(ErrorCode::kWrongCluster, fmt::format("{} belongs to cluster {}, not to {}", folder,
                                                       to_string(found.cluster), to_string(expected.cluster)));
  }
  if (!out.cluster) out.cluster = expected.cluster;
  if (expected.server && found.server != expected.server) hand_over(out, expected.server);
  return out;
}

void hand_over(StoreIdentity& identity, ServerId to) {
  std::erase(identity.formerly, identity.server);
  if (identity.server) identity.formerly.push_back(identity.server);
  std::erase(identity.formerly, to);
  if (identity.formerly.size() > kFormerServersMax) identity.formerly.erase(identity.formerly.begin());
  identity.server = to;
}

Result<void> leave_server(Disk& disk, const std::vector<std::string>& folders) {
  for (const std::string& folder : folders) {
    Result<std::optional<StoreIdentity>> identity = read_identity(disk, folder);
    if (!identity || !*identity) continue;  // its disk is missing or broken
    hand_over(**identity, ServerId());
    Result<void> written = write_identity(disk, folder, **identity);
    if (!written) return written;
  }
  return {};
}

}  // namespace cairn
