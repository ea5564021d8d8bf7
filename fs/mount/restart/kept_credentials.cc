#include "fs/mount/restart/kept_credentials.h"

#include <algorithm>
#include <string>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/bytes.h"
#include "common/base/crc32c.h"

namespace cairn {

namespace {
// The paths and contents as strings, then their checksum. A longer previous version leaves bytes after that.
std::string encode_pems(const TlsPems& pems) {
  ByteWriter out;
  for (const std::string* text :
       {&pems.files.ca, &pems.files.certificate, &pems.files.key, &pems.ca, &pems.certificate, &pems.key})
    out.string(*text);
  out.u32(crc32c(std::string_view(out.str())));
  return out.take();
}
}  // namespace

int create_kept_credentials() {
  return ::memfd_create("cairn-credentials", MFD_CLOEXEC);
}

void keep_credentials(int file, const TlsPems& pems) {
  const std::string bytes = encode_pems(pems);
  [[maybe_unused]] const ssize_t written = ::pwrite(file, bytes.data(), bytes.size(), 0);  // the reader checks
}

std::optional<TlsPems> kept_credentials(int file) {
  std::string bytes(static_cast<size_t>(std::max<off_t>(::lseek(file, 0, SEEK_END), 0)), '\0');
  if (::pread(file, bytes.data(), bytes.size(), 0) <= 0) return std::nullopt;
  ByteReader in(bytes);
  TlsPems pems;
  for (std::string* text :
       {&pems.files.ca, &pems.files.certificate, &pems.files.key, &pems.ca, &pems.certificate, &pems.key})
    *text = in.string();
  return bytes.starts_with(encode_pems(pems)) ? std::optional(std::move(pems)) : std::nullopt;
}

}  // namespace cairn
