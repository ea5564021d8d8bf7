// StoreHealth knows whether a store still works. A failure of its disk is permanent.
//
// Event-loop thread only.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"

namespace cairn {

class StoreHealth {
 public:
  // For messages: `folder` is the data directory.
  explicit StoreHealth(std::string folder) : folder_(std::move(folder)) {}

  const std::string& folder() const { return folder_; }
  // kIo if the disk has failed, kCancelled if the store is being closed.
  Result<void> usable() const;
  bool failed() const { return failure_.has_value(); }
  const std::optional<Error>& failure() const { return failure_; }
  bool closing() const { return closing_; }

  void fail(const Error& error);
  // The same, but only for kIo, kReadOnly, kAccess, kPermission and kNotFound (a missing file).
  void fail_if_disk(const Error& error);
  void begin_close();
  // `wake` runs when the store fails, and when it begins to close. It must wake everything that waits for other
  // requests, to check usable() again.
  void on_end(std::function<void()> wake) { on_end_.push_back(std::move(wake)); }

  // Logs and reports a chunk that is damaged or unreadable. Ignores a shortage.
  void report_bad(ChunkId chunk, const Error& error);
  // For errors of reading a chunk's records: reports the chunk for kCorrupt; otherwise as fail_if_disk().
  void records_unreadable(ChunkId chunk, const Error& error);
  void on_bad_chunk(std::function<void(ChunkId, const Error&)> callback) { on_bad_chunk_ = std::move(callback); }

 private:
  void wake_all();

  const std::string folder_;
  std::optional<Error> failure_;
  bool closing_ = false;
  std::vector<std::function<void()>> on_end_;
  std::function<void(ChunkId, const Error&)> on_bad_chunk_;
};

}  // namespace cairn
