// Error codes for all of Cairn, and their errno values.
//
// Codes are stable: their numbers are sent over the network, and stored in the log with replies. So a number is never
// reused. Unknown numbers are treated as kIo.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

namespace cairn {

enum class ErrorCode : uint16_t {
  // Results of file operations, with the errno that an application gets.
  kNotFound = 1,       // ENOENT
  kExists = 2,         // EEXIST
  kNotDirectory = 3,   // ENOTDIR
  kIsDirectory = 4,    // EISDIR
  kNotEmpty = 5,       // ENOTEMPTY
  kNameTooLong = 6,    // ENAMETOOLONG
  kInvalid = 7,        // EINVAL
  kNoSpace = 8,        // ENOSPC
  kAccess = 9,         // EACCES
  kPermission = 10,    // EPERM
  kTooManyLinks = 11,  // EMLINK
  kCrossDevice = 12,   // EXDEV
  kLoop = 13,          // ELOOP
  kStale = 14,         // ESTALE
  kIo = 15,            // EIO
  kNoData = 16,        // ENODATA
  kRange = 17,         // ERANGE
  kTooBig = 18,        // E2BIG
  kFileTooBig = 19,    // EFBIG
  kReadOnly = 20,      // EROFS
  kBusy = 21,          // EBUSY
  kNotSupported = 22,  // EOPNOTSUPP
  kInterrupted = 23,   // EINTR
  kQuota = 24,         // EDQUOT
  kDeadlock = 25,      // EDEADLK
  kAgain = 26,         // EAGAIN
  kBadHandle = 27,     // EBADF
  kNoMemory = 28,      // ENOMEM
  kNoLocks = 29,       // ENOLCK
  kBeyondEnd = 30,     // ENXIO: lseek finds nothing at or after the offset

  // Errors between servers, and in the runtime. Applications get EIO.
  kTimeout = 100,         // a deadline passed; the outcome is unknown
  kUnavailable = 101,     // no answer, or the connection broke; the outcome is unknown
  kCancelled = 102,       // the waiting side is shutting down
  kNotLeader = 103,       // another master leads; its detail is an OtherLeader, if the leader is known
  kSessionEnded = 104,    // the master no longer knows the session; its locks and leases are lost
  kProtocol = 105,        // no common version of the protocol
  kBadMessage = 106,      // the message cannot be decoded
  kCorrupt = 107,         // a checksum does not match, on disk or in transit
  kOldVersion = 108,      // the request names an older version of the chunk than the server has
  kNewVersion = 109,      // the request names a newer version of the chunk than the server has
  kMissingWrites = 110,   // the replica does not have all writes up to the requested sequence number
  kWrongCluster = 111,    // the other side belongs to another cluster
  kUnauthorized = 112,    // the capability is missing, invalid or expired, or the role may not send this request
  kTooFewReplicas = 113,  // fewer than min_copies chunkservers are available
  kNotCached = 114,       // the answer is not in memory, and the caller must not wait for the disk
  kConflict = 115,        // a compare-and-swap in the log found another value
  kOverload = 116,        // a limit on memory or concurrent requests is reached; try again
  kWait = 117,            // the session has nothing to wait for, or waits for too many locks already
};

// Short stable name ("not_found"), for logs and JSON.
std::string_view to_string(ErrorCode code);

// The errno that an application gets for this code.
int to_errno(ErrorCode code);

// The code for the errno of a system call. Unknown ones become kIo.
ErrorCode from_errno(int error_number);

// A code from the network or from disk. Unknown numbers become kIo.
ErrorCode error_code_from_wire(uint16_t number);

struct ErrorDetail;  // error_detail.h

// Owns an ErrorDetail, or nothing; a copy has its own. Unlike std::shared_ptr, it takes one word, and adds little code
// to each function that handles a Result.
class OwnedDetail {
 public:
  OwnedDetail() = default;
  explicit OwnedDetail(ErrorDetail detail);
  OwnedDetail(const OwnedDetail& other) : detail_(other.detail_ ? copy(*other.detail_) : nullptr) {}
  OwnedDetail(OwnedDetail&& other) noexcept : detail_(other.detail_) { other.detail_ = nullptr; }
  OwnedDetail& operator=(OwnedDetail other) noexcept {
    std::swap(detail_, other.detail_);
    return *this;
  }
  ~OwnedDetail() {
    if (detail_) destroy(detail_);
  }

  const ErrorDetail* get() const { return detail_; }

 private:
  static const ErrorDetail* copy(const ErrorDetail& detail);
  static void destroy(const ErrorDetail* detail) noexcept;
  const ErrorDetail* detail_ = nullptr;
};

// An error is a stable code and a short context, such as the file concerned. The context is only for people: code that
// needs more than the code for a decision uses the detail (error_detail.h), which few errors have.
struct Error {
  ErrorCode code;
  std::string context;
  OwnedDetail detail;

  Error(ErrorCode code_in, std::string context_in = {}) : code(code_in), context(std::move(context_in)) {}

  // The same error and detail, with the caller's action in front of the context: "opening x: disk full".
  Error in(std::string_view doing) const;
  // "no_space: opening x"
  std::string message() const;
  int as_errno() const { return to_errno(code); }
};

// The error of the system call that just failed, from errno.
Error errno_error(std::string_view what);
// The same for std::filesystem.
Error errno_error(std::string_view what, std::error_code code);

}  // namespace cairn
