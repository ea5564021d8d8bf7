#include "fs/mirror/service/files_to_resend.h"

#include "common/namespace/mirror_fields.h"

namespace cairn::mirror {
namespace {

// False if the path is in the list already, or does not fit.
bool add_resent_path(std::string& paths, const std::string& path, size_t bytes_max) {
  std::string more = paths.empty() ? path : paths + '\0' + path;
  if (more.size() > bytes_max || ('\0' + paths + '\0').contains('\0' + path + '\0')) return false;
  paths = std::move(more);
  return true;
}

}  // namespace

bool FilesToResend::add_lost_in_round(const std::string& path) {
  return add_resent_path(in_round_, path, kMirrorTextBytesMax / 2);
}

// The source resumes a round only with the same paths.
std::string FilesToResend::paths(const MirrorRecord& mirror) const {
  if (in_round_.empty() && mirror.round) return mirror.round->resent;
  std::string all = in_round_;
  if (!mirror.check.resend) return all;
  add_resent_path(all, mirror.check.damaged, kMirrorTextBytesMax);
  for (const std::string& path : in_comparison_)
    add_resent_path(all, path, kMirrorTextBytesMax);
  return all;
}

}  // namespace cairn::mirror
