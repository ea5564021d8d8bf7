// SlowServers finds chunkservers that respond much more slowly than the others, for whatever reason. The mount avoids
// them for a while. After a late read, reads ask other replicas first. After late writes, chunks that are being written
// also continue without the server. That can cost a copy, so a late read is not enough for it.
//
// Pure: time arrives as an argument. Event-loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "common/runtime/clock.h"

namespace cairn {

class SlowServers {
 public:
  // Whether an answer took noticeably long, and many times as long as another.
  static bool much_longer(Duration took, Duration other);

  // ---- Reads: another replica can be asked.
  void read(const std::string& address, Duration took, uint64_t bytes);
  // How long to wait for an answer before asking another replica.
  Duration patience(uint64_t bytes) const;

  // ---- Writes and syncs: every replica must answer.
  // `queued`: how long the mount's own data in flight may delay the request. The server is not to blame for that.
  void asked(const std::string& address, TimePoint at, Duration queued = {});
  // `well`: it succeeded. `alone`: the server did not have to wait for others in a chain.
  void answered(const std::string& address, TimePoint asked, TimePoint now, bool well, bool alone = true);
  bool waits() const;  // whether any server still has to answer
  // Servers that have not answered a request from this time or before.
  std::vector<std::string> owing_since(TimePoint time) const;
  // The server's recent times were due to its queue.
  void excuse(const std::string& address) { servers_[address].answers = 0; }
  // Servers that delay all others. Either an answer has been due for long, while others have answered requests at least
  // as recent in much less time. Or the server has repeatedly taken many times as long as the others.
  std::vector<std::string> laggards(TimePoint now) const;
  // An answer has been due for long, or a chain was very slow, and no other answer shows which server is responsible.
  bool in_doubt(TimePoint now) const;

  // ---- Results.
  // The server delays writes. Reads avoid it, too.
  void mark(const std::string& address, TimePoint now);
  bool slow(const std::string& address, TimePoint now) const;
  void mark_for_reads(const std::string& address, TimePoint now) { servers_[address].for_reads.begin(now); }
  bool slow_for_reads(const std::string& address, TimePoint now) const;
  // Call when a server returns after a failure: its old times no longer apply.
  void forget(const std::string& address) { servers_.erase(address); }

 private:
  // A time in which a server is avoided. It doubles if the server is slow again soon after it.
  struct Pause {
    TimePoint until{};
    Duration length{};
    // Returns false if the previous pause has not ended.
    bool begin(TimePoint now);
  };
  struct Server {
    Duration usual{};  // average time of a read
    uint32_t reads = 0;
    std::multimap<TimePoint, Duration> owed;  // requests without an answer: `at` and `queued` of asked()
    TimePoint newest_answered{};    // start time of the newest request that was answered
    Duration newest_took{};         // how long that one took
    Duration usual_answer{};        // average time of recent writes and syncs
    uint32_t answers = 0;           // since the last mark(); counts up to kAnswersNeeded
    Pause for_all;
    Pause for_reads;
  };
  static bool overdue(const Server& server, TimePoint now);

  // Whether it usually takes much longer than another server that was asked as recently.
  bool drags(const Server& server) const;

  std::map<std::string, Server> servers_;
  // Chains: the shortest recent time, and when one last took many times as long.
  Duration quickest_row_{};
  TimePoint doubted_at_{};
};

}  // namespace cairn
