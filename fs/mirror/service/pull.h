// Puller is `cairn mirror pull`: it keeps a directory a few seconds behind its source. After any failure it begins
// again with a new session and the next source, from the last checkpoint that the masters have.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "fs/mirror/service/roles.h"
#include "fs/mirror/site.h"
#include "fs/mirror/stream/pipe.h"
#include "fs/mirror/stream/records.h"

namespace cairn::mirror {

inline constexpr uint64_t kDefaultVerifiedRate = 16 * kMiB;

// A connection to `cairn mirror serve`.
class SourceLink : public Pipe {
 public:
  // Ends it. Returns what is known about a failure of the connection itself; empty: nothing.
  virtual Task<std::string> close() = 0;
};

struct PullOptions {
  std::vector<std::function<Result<std::unique_ptr<SourceLink>>()>> sources;  // of the same directory
  uint64_t every_ms = 10'000;
  uint64_t pace_ms = 50;  // for each rewritten chunk
  uint64_t max_lag_ms = kDefaultMaxLagMs;
  uint64_t bytes_per_second = 0;  // 0: no limit
  uint64_t verified_bytes_per_second = kDefaultVerifiedRate;
  std::vector<KeepRule> keep;
  bool once = false;  // end at a state from after the start, or when each source has failed
  // After each round, with the name of the new snapshot and the size of the stream.
  std::function<Task<void>(std::string, uint64_t)> received;
  std::function<void(const std::string&)> failed;  // with the reason, unless it repeats the last one
};

class Puller {
 public:
  Puller(World& world, SiteOptions site, PullOptions options, TaskGroup& stopper)
      : world_(world), site_options_(std::move(site)), options_(std::move(options)), stopper_(stopper) {}

  // Succeeds when the mirror was promoted, or `stopper` is asked to stop. Fails only if trying again cannot help.
  Task<Result<void>> run();
  bool was_promoted() const { return was_promoted_; }

 private:
  // These set `is_over_` if no further attempt may follow.
  Task<Result<void>> attempt();
  Task<Result<void>> follow(Site& site);
  Task<Result<void>> pull_rounds(Site& site, Pipe& pipe);
  // False: there was no round.
  Task<Result<bool>> read_answer(Site& site, Pipe& pipe, const SiteInfo* info);
  Task<Result<void>> obey(Site& site, const SiteInfo* info, Refusal refusal);

  Error note_lost_file(const Site& site, const std::string& path, const Error& error);
  std::string paths_to_resend(const MirrorRecord& mirror) const;
  Request request_for(const SiteInfo& info) const;
  MirrorReport report() const;
  Task<void> note_failure(Site* site, Error error);

  World& world_;
  SiteOptions site_options_;
  const PullOptions options_;
  TaskGroup& stopper_;
  size_t failures_ = 0;  // since the last answer
  size_t next_source_ = 0;
  std::string error_;
  std::string lost_paths_;  // as MirrorRound::resent: of files that have stopped the present round
  // Lost files that the comparison has seen after MirrorCheck::damaged.
  std::vector<std::string> also_damaged_;
  bool has_taken_ = false;  // in any attempt
  bool is_over_ = false;
  bool has_remedy_ = false;  // for the last error, so the next attempt follows immediately
  bool was_promoted_ = false;
  bool link_failed_ = false;    // the last error is from the connection
  bool is_up_to_date_ = false;  // with `once`
  int64_t started_at_ = 0;      // by the masters' clock
  uint64_t read_bytes_ = 0;     // of the last answer
};

}  // namespace cairn::mirror
