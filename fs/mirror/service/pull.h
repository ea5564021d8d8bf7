// Puller is `cairn mirror pull`: it keeps a directory a few seconds behind its source. After any failure it begins
// again with a new session and the next source, from the last checkpoint that the masters have.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "fs/mirror/service/files_to_resend.h"
#include "fs/mirror/service/history.h"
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

// How `pull` gets the mirror. Only the first may make an empty directory one, and only the last waits for no other
// command.
enum class Taking : uint8_t { kCreate, kExisting, kByForce };

struct PullOptions {
  std::vector<std::function<Result<std::unique_ptr<SourceLink>>()>> sources;  // of the same directory
  uint64_t every_ms = 10'000;
  uint64_t pace_ms = 50;  // for each rewritten chunk
  uint64_t max_lag_ms = kDefaultMaxLagMs;
  uint64_t bytes_per_second = 0;  // 0: no limit
  uint64_t verified_bytes_per_second = kDefaultVerifiedRate;
  uint64_t resync_bytes_per_second = 0;       // that each site reads; 0: no limit
  std::optional<std::vector<KeepRule>> keep;  // no value: the stored rules, or else the default; with `once`, all stay
  std::optional<uint64_t> lock_ms;            // no value: the stored one, or else no locks
  bool with_settings = false;                 // see settings.h
  bool once = false;                          // end at a state from after the start, or when each source has failed
  Taking taking = Taking::kCreate;
  std::function<void(const std::string&)> resync_advances;  // with its progress in words; may be empty
  // After each round, with the name of the new snapshot and the size of the stream.
  std::function<Task<void>(std::string, uint64_t)> received;
  std::function<void(const std::string&)> failed;       // with the reason, unless it repeats the last one
  std::function<void(const KeepChange&)> keep_changes;  // before the change; may be empty
  std::function<void(size_t)> settings_spared;          // after pull_settings(), with its result; may be empty
  std::function<void(const DirectorySettings&)> settings_removed;  // as in pull_settings()
};

class Puller {
 public:
  Puller(World& world, SiteOptions site, PullOptions options, TaskGroup& stopper)
      : world_(world), site_options_(std::move(site)), options_(std::move(options)), stopper_(stopper) {}

  // Succeeds when the mirror was promoted, or `stopper` is asked to stop. Fails only if trying again cannot help.
  Task<Result<void>> run();
  bool was_promoted() const { return last_ == Next::kPromoted; }
  const SiteOptions& site_options() const { return site_options_; }  // as Site::options() after the last attempt

 private:
  enum class Next : uint8_t { kPromoted, kUpToDate, kAgainNow, kAgainLater, kGiveUp };
  // How an attempt has ended.
  struct Outcome {
    Next next = Next::kAgainLater;
    Result<void> result = {};
    bool link_failed = false;  // the error is from the connection
  };
  struct Answer {
    bool had_round = false;
    bool is_idle = false;             // the source has nothing to send
    std::optional<Outcome> end = {};  // the attempt cannot continue
  };
  static Outcome again_later(Error error) { return {.next = Next::kAgainLater, .result = std::move(error)}; }
  static Outcome give_up(Error error) { return {.next = Next::kGiveUp, .result = std::move(error)}; }
  static Outcome link_failure(Error error) { return {.result = std::move(error), .link_failed = true}; }

  Task<Outcome> attempt();
  Task<Outcome> follow(Site& site);
  Task<Result<void>> settle_keep(Site& site, const SiteInfo* info);
  Task<Outcome> pull_rounds(Site& site, Pipe& pipe);
  Task<Outcome> exchange_settings(Site& site, Pipe& pipe, const SiteInfo* info);
  Task<Answer> read_answer(Site& site, Pipe& pipe, const SiteInfo* info);
  // No value: the attempt continues.
  Task<std::optional<Outcome>> obey(Site& site, const SiteInfo* info, Refusal refusal);

  void note_progress(const Record& record);
  Outcome note_lost_file(const Site& site, const std::string& path, const Error& error);
  Request request_for(const SiteInfo& info, bool wants_round) const;
  MirrorReport report() const;
  Task<void> note_failure(Site* site, Outcome outcome);

  World& world_;
  SiteOptions site_options_;
  const PullOptions options_;
  TaskGroup& stopper_;
  size_t failures_ = 0;  // since the last answer
  size_t next_source_ = 0;
  std::string error_;
  FilesToResend to_resend_;
  bool keep_is_settled_ = false;  // by an earlier attempt
  TimePoint progress_due_;
  Next last_ = Next::kAgainNow;
  std::optional<int64_t> taken_at_;  // when an attempt first took the mirror, by the masters' clock
  uint64_t read_bytes_ = 0;          // of the last answer
};

}  // namespace cairn::mirror
