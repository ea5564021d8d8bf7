#include "common/base/error.h"

#include <array>
#include <cerrno>

#include "common/base/error_detail.h"

namespace cairn {
namespace {

struct CodeInfo {
  ErrorCode code;
  std::string_view name;
  int error_number;
};

// One row per code, ordered by number.
constexpr auto kCodes = std::to_array<CodeInfo>({
    {ErrorCode::kNotFound, "not_found", ENOENT},
    {ErrorCode::kExists, "exists", EEXIST},
    {ErrorCode::kNotDirectory, "not_directory", ENOTDIR},
    {ErrorCode::kIsDirectory, "is_directory", EISDIR},
    {ErrorCode::kNotEmpty, "not_empty", ENOTEMPTY},
    {ErrorCode::kNameTooLong, "name_too_long", ENAMETOOLONG},
    {ErrorCode::kInvalid, "invalid", EINVAL},
    {ErrorCode::kNoSpace, "no_space", ENOSPC},
    {ErrorCode::kAccess, "access", EACCES},
    {ErrorCode::kPermission, "permission", EPERM},
    {ErrorCode::kTooManyLinks, "too_many_links", EMLINK},
    {ErrorCode::kCrossDevice, "cross_device", EXDEV},
    {ErrorCode::kLoop, "loop", ELOOP},
    {ErrorCode::kStale, "stale", ESTALE},
    {ErrorCode::kIo, "io", EIO},
    {ErrorCode::kNoData, "no_data", ENODATA},
    {ErrorCode::kRange, "range", ERANGE},
    {ErrorCode::kTooBig, "too_big", E2BIG},
    {ErrorCode::kFileTooBig, "file_too_big", EFBIG},
    {ErrorCode::kReadOnly, "read_only", EROFS},
    {ErrorCode::kBusy, "busy", EBUSY},
    {ErrorCode::kNotSupported, "not_supported", EOPNOTSUPP},
    {ErrorCode::kInterrupted, "interrupted", EINTR},
    {ErrorCode::kQuota, "quota", EDQUOT},
    {ErrorCode::kDeadlock, "deadlock", EDEADLK},
    {ErrorCode::kAgain, "again", EAGAIN},
    {ErrorCode::kBadHandle, "bad_handle", EBADF},
    {ErrorCode::kNoMemory, "no_memory", ENOMEM},
    {ErrorCode::kNoLocks, "no_locks", ENOLCK},
    {ErrorCode::kBeyondEnd, "beyond_end", ENXIO},
    {ErrorCode::kTimeout, "timeout", EIO},
    {ErrorCode::kUnavailable, "unavailable", EIO},
    {ErrorCode::kCancelled, "cancelled", EIO},
    {ErrorCode::kNotLeader, "not_leader", EIO},
    {ErrorCode::kSessionEnded, "session_ended", EIO},
    {ErrorCode::kProtocol, "protocol", EIO},
    {ErrorCode::kBadMessage, "bad_message", EIO},
    {ErrorCode::kCorrupt, "corrupt", EIO},
    {ErrorCode::kOldVersion, "old_version", EIO},
    {ErrorCode::kNewVersion, "new_version", EIO},
    {ErrorCode::kMissingWrites, "missing_writes", EIO},
    {ErrorCode::kWrongCluster, "wrong_cluster", EIO},
    {ErrorCode::kUnauthorized, "unauthorized", EIO},
    {ErrorCode::kTooFewReplicas, "too_few_replicas", EIO},
    {ErrorCode::kNotCached, "not_cached", EIO},
    {ErrorCode::kConflict, "conflict", EIO},
    {ErrorCode::kOverload, "overload", EIO},
    {ErrorCode::kWait, "wait", EIO},
});

const CodeInfo* find_code(ErrorCode code) {
  for (const CodeInfo& info : kCodes) {
    if (info.code == code) return &info;
  }
  return nullptr;
}

}  // namespace

std::string_view to_string(ErrorCode code) {
  const CodeInfo* info = find_code(code);
  return info ? info->name : "unknown";
}

int to_errno(ErrorCode code) {
  const CodeInfo* info = find_code(code);
  return info ? info->error_number : EIO;
}

ErrorCode from_errno(int error_number) {
  if (error_number == EIO) return ErrorCode::kIo;  // several codes map to EIO; this is the general one
  if (error_number == EMFILE || error_number == ENFILE || error_number == ENOBUFS || error_number == ENOMEM)
    return ErrorCode::kOverload;  // a shortage passes, and must not look like damage
  for (const CodeInfo& info : kCodes) {
    if (info.error_number == error_number) return info.code;
  }
  switch (error_number) {
    case ETIMEDOUT:
      return ErrorCode::kTimeout;
    case ECONNREFUSED:
    case ECONNRESET:
    case ECONNABORTED:
    case EPIPE:
    case EHOSTUNREACH:
    case ENETUNREACH:
    case ENETDOWN:
    case ENOTCONN:
      return ErrorCode::kUnavailable;
    case ECANCELED:
      return ErrorCode::kCancelled;
    case EADDRINUSE:
    case ETXTBSY:
      return ErrorCode::kBusy;
    case ENOSYS:
      return ErrorCode::kNotSupported;
    case EBADMSG:
      return ErrorCode::kCorrupt;
    default:
      return ErrorCode::kIo;
  }
}

ErrorCode error_code_from_wire(uint16_t number) {
  auto code = static_cast<ErrorCode>(number);
  return find_code(code) ? code : ErrorCode::kIo;
}

OwnedDetail::OwnedDetail(ErrorDetail detail) : detail_(new ErrorDetail(std::move(detail))) {}

const ErrorDetail* OwnedDetail::copy(const ErrorDetail& detail) {
  return new ErrorDetail(detail);
}

void OwnedDetail::destroy(const ErrorDetail* detail) noexcept {
  delete detail;
}

Error Error::in(std::string_view doing) const {
  std::string text(doing);
  if (!context.empty()) text.append(": ").append(context);
  Error error(code, std::move(text));
  error.detail = detail;
  return error;
}

std::string Error::message() const {
  std::string text(to_string(code));
  if (!context.empty()) text.append(": ").append(context);
  return text;
}

Error errno_error(std::string_view what) {
  return errno_error(what, {errno, std::generic_category()});
}

Error errno_error(std::string_view what, std::error_code code) {
  return {from_errno(code.value()), std::string(what) + ": " + code.message()};
}

}  // namespace cairn
