// DiskModel decides in which order a hard disk with 7,200 rpm and one arm serves its requests, and how long each takes.
// bench/README.md describes the model. Changing it makes new figures incomparable with earlier ones.
//
// Pure: time arrives as an argument, in seconds. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <optional>

namespace cairn::bench {

enum class Operation { kRead, kWrite, kFlush };

struct Request {
  Operation operation = Operation::kRead;
  int64_t offset = 0;
  int64_t size_bytes = 0;
  double arrival_seconds = 0;
  void* caller = nullptr;  // opaque to the model; null if the request is already answered
};

struct Counters {
  int64_t accesses = 0;  // requests that needed a seek or a rotation
  int64_t flushes = 0;   // only those that followed a write
  int64_t read_bytes = 0;
  int64_t written_bytes = 0;
  double busy_seconds = 0;
};

class DiskModel {
 public:
  struct Service {
    Request request;
    double duration_seconds = 0;
  };

  // Queues the request. Returns true for a write that fits into the cache: answer it immediately.
  bool submit(Request request) {
    bool cached = false;
    if (request.operation == Operation::kWrite) {
      unwritten_bytes_ += request.size_bytes;
      cached = unwritten_bytes_ <= kWriteCacheBytes && queue_.size() < kCachedRequestsMax;
    }
    if (cached) request.caller = nullptr;
    queue_.push_back(request);
    return cached;
  }

  // Takes the next request from the queue, which must not be empty.
  Service serve(double now_seconds) {
    const size_t depth = std::min(queue_.size(), kQueueDepthMax);
    const auto next = queue_.begin() + static_cast<ptrdiff_t>(choose(now_seconds));
    const Request request = *next;
    queue_.erase(next);
    const double duration_seconds = request.operation == Operation::kFlush ? flush() : transfer(request, depth);
    counters_.busy_seconds += duration_seconds;
    return {request, duration_seconds};
  }

  bool idle() const { return queue_.empty(); }
  const Counters& counters() const { return counters_; }

 private:
  static constexpr double kBytesPerSecond = 200e6;
  static constexpr double kNearAccessSeconds = 0.005;
  static constexpr double kSeekSeconds = 0.007;   // added to a far access, divided by the queue's depth
  static constexpr double kFlushSeconds = 0.004;  // half a rotation
  static constexpr double kOverdueSeconds = 0.5;
  static constexpr double kInterruptionPeriodSeconds = 0.1;  // how often overdue requests may interrupt a stream
  static constexpr int64_t kSkipBytesMax = 1 << 20;          // the head passes over such a gap without an access
  static constexpr int64_t kNearBytesMax = 8 << 20;
  static constexpr int64_t kReadCacheBytes = 2 << 20;
  static constexpr int64_t kWriteCacheBytes = 64 << 20;
  static constexpr size_t kCachedRequestsMax = 4096;  // bounds the search in choose()
  static constexpr size_t kQueueDepthMax = 32;        // SATA's native command queuing

  // Offsets before the head wrap around to large values, so the arm sweeps in one direction.
  uint64_t distance_ahead(const Request& request) const { return static_cast<uint64_t>(request.offset - head_); }
  bool is_sequential(const Request& request) const { return distance_ahead(request) <= kSkipBytesMax; }

  bool is_in_read_cache(const Request& request) const {
    return request.operation == Operation::kRead && request.offset >= std::max(read_start_, head_ - kReadCacheBytes) &&
           request.offset + request.size_bytes <= head_;
  }

  // Prefers requests that leave the arm where it is, then the oldest if it is overdue, then the nearest one ahead.
  size_t choose(double now_seconds) {
    std::optional<size_t> nearest;
    bool after_write = false;
    for (size_t index = 0; index < queue_.size(); ++index) {
      const Request& request = queue_[index];
      if (request.operation == Operation::kFlush) {
        if (!after_write) return index;
        continue;
      }
      if (is_in_read_cache(request)) return index;
      after_write |= request.operation == Operation::kWrite;
      if (!nearest || distance_ahead(request) < distance_ahead(queue_[*nearest])) nearest = index;
    }
    if (now_seconds - queue_.front().arrival_seconds <= kOverdueSeconds) return *nearest;
    const bool may_interrupt = now_seconds - last_overdue_seconds_ > kInterruptionPeriodSeconds;
    if (is_sequential(queue_[*nearest]) && !may_interrupt) return *nearest;
    last_overdue_seconds_ = now_seconds;
    return 0;
  }

  // flush(), transfer() and move_head() return their duration in seconds.
  double flush() {
    if (!needs_flush_) return 0;
    needs_flush_ = false;
    ++counters_.flushes;
    return kFlushSeconds;
  }

  double transfer(const Request& request, size_t depth) {
    const bool writes = request.operation == Operation::kWrite;
    (writes ? counters_.written_bytes : counters_.read_bytes) += request.size_bytes;
    if (is_in_read_cache(request)) return 0;
    const double positioning_seconds = move_head(request, depth);
    head_ = request.offset + request.size_bytes;
    if (writes) {
      unwritten_bytes_ -= request.size_bytes;
      needs_flush_ = true;
      read_start_ = head_;
    }
    return positioning_seconds + static_cast<double>(request.size_bytes) / kBytesPerSecond;
  }

  double move_head(const Request& request, size_t depth) {
    if (is_sequential(request)) return static_cast<double>(distance_ahead(request)) / kBytesPerSecond;
    ++counters_.accesses;
    read_start_ = request.offset;
    const bool is_near = std::abs(request.offset - head_) <= kNearBytesMax;
    return kNearAccessSeconds + (is_near ? 0 : kSeekSeconds / static_cast<double>(depth));
  }

  std::deque<Request> queue_;  // in the order of arrival
  int64_t head_ = 0;
  int64_t read_start_ = 0;  // the head has read or skipped everything from here to head_
  int64_t unwritten_bytes_ = 0;
  bool needs_flush_ = false;
  double last_overdue_seconds_ = 0;
  Counters counters_;
};

}  // namespace cairn::bench
