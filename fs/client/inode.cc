#include "fs/client/inode.h"

#include <algorithm>

#include "fs/client/read/file_reader.h"
#include "fs/client/write/file_writer.h"

namespace cairn {

namespace {
// Limits for the cached extended attributes of one inode.
constexpr size_t kValuesMax = 4;
constexpr size_t kValueBytesMax = 512;
constexpr Duration kLocationLasts = std::chrono::minutes(30);  // its capability is valid for an hour
}  // namespace

LocalFile::LocalFile() = default;
LocalFile::~LocalFile() = default;

void Inode::heard_xattrs(uint64_t change, std::vector<std::string> names) {
  if (edition == 0 || attributes.change != change) return;
  if (!details) details = std::make_unique<Details>();
  details->xattrs_known = true;
  details->xattrs = std::move(names);
  details->values.clear();
}

const std::vector<std::string>* Inode::xattrs() const {
  return details && details->xattrs_known ? &details->xattrs : nullptr;
}

void Inode::heard_xattr(uint64_t change, const std::string& name, const std::string& value) {
  if (!xattrs() || attributes.change != change || value.size() > kValueBytesMax) return;
  if (details->values.size() >= kValuesMax) details->values.erase(details->values.begin());
  details->values.emplace_back(name, value);
}

const std::string* Inode::xattr(const std::string& name) const {
  if (!xattrs()) return nullptr;
  auto found = std::ranges::find(details->values, name, &std::pair<std::string, std::string>::first);
  return found == details->values.end() ? nullptr : &found->second;
}

void Inode::changed_xattr(const std::string& name, const std::string* value) {
  if (!details) details = std::make_unique<Details>();
  details->xattrs_known = true;
  std::erase(details->xattrs, name);
  std::erase_if(details->values, [&](const auto& known) { return known.first == name; });
  if (!value) return;
  details->xattrs.push_back(name);
  heard_xattr(attributes.change, name, *value);
}

void Inode::heard_target(std::string target) {
  if (edition == 0 || attributes.type != FileType::kSymlink) return;
  if (!details) details = std::make_unique<Details>();
  details->target = std::move(target);
}

void Inode::heard_only_chunk(const Attributes& of_answer, ChunkLocation chunk, TimePoint now) {
  if (edition == 0 || attributes.change != of_answer.change || in_journal || changing > 0 || writer()) return;
  if (!details) details = std::make_unique<Details>();
  details->chunk = std::make_unique<Details::OnlyChunk>(std::move(chunk), of_answer.data_change, now + kLocationLasts);
}

const ChunkLocation* Inode::only_chunk(TimePoint now) const {
  const Details::OnlyChunk* chunk = details ? details->chunk.get() : nullptr;
  return chunk && chunk->data_change == attributes.data_change && now < chunk->until ? &chunk->location : nullptr;
}

void Inode::forget_only_chunk() {
  if (details) details->chunk.reset();
}

const std::string* Inode::target() const {
  return details && !details->target.empty() ? &details->target : nullptr;
}

}  // namespace cairn
