#include "chunkserver/store/parts/store_health.h"

#include "common/base/log.h"
#include "common/runtime/shortage.h"

namespace cairn {
namespace {

bool is_of_the_disk(ErrorCode code) {
  switch (code) {
    case ErrorCode::kIo:
    case ErrorCode::kReadOnly:
    case ErrorCode::kAccess:
    case ErrorCode::kPermission:
    case ErrorCode::kNotFound:
      return true;
    default:
      return false;
  }
}

}  // namespace

Result<void> StoreHealth::usable() const {
  if (failure_) return Error(ErrorCode::kIo, folder_ + " has failed: " + failure_->message());
  if (closing_) return Error(ErrorCode::kCancelled, folder_ + " is being closed");
  return {};
}

void StoreHealth::fail(const Error& error) {
  if (failure_) return;
  failure_ = error;
  log_error("store.failed", "directory={} error={}", folder_, quoted(error.message()));
  wake_all();
}

void StoreHealth::fail_if_disk(const Error& error) {
  if (is_of_the_disk(error.code)) fail(error);
}

void StoreHealth::begin_close() {
  closing_ = true;
  wake_all();
}

void StoreHealth::wake_all() {
  for (const std::function<void()>& wake : on_end_)
    wake();
}

void StoreHealth::report_bad(ChunkId chunk, const Error& error) {
  if (is_shortage(error)) return;
  log_error("store.bad_chunk", "chunk={} directory={} error={}", to_string(chunk), folder_, quoted(error.message()));
  if (on_bad_chunk_) on_bad_chunk_(chunk, error);
}

void StoreHealth::records_unreadable(ChunkId chunk, const Error& error) {
  fail_if_disk(error);
  if (error.code == ErrorCode::kCorrupt) report_bad(chunk, error);
}

}  // namespace cairn
