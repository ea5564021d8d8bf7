#include "fs/mirror/resync/begin_resync.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "common/base/error_words.h"
#include "fs/mirror/service/roles.h"

namespace cairn::mirror {
namespace {

// A writable directory is more likely production at the wrong site than a copy.
Result<void> check_can_be_adopted(const Site& site, const SiteInfo& info, bool adopt) {
  if (!info.pins.empty() && std::ranges::all_of(info.pins, is_of_former_source)) {
    return Error(ErrorCode::kInvalid,
                 "it has taken over, so leave it as it is. Run 'cairn mirror failback --resync' on the directory of "
                 "its former source");
  }
  if (!info.pins.empty()) {
    return Error(ErrorCode::kInvalid,
                 fmt::format("it is the source of {}: run this command at that mirror. Only if the other site has "
                             "taken over, run {} here, with --from",
                             info.pins.front().mirror, site.command("failback", "--resync")));
  }
  if (adopt) return {};
  return Error(
      ErrorCode::kInvalid,
      "it is not a mirror. If it is the source, run this command at the other site. If that site has taken over, run " +
          site.command("failback", "--resync") +
          ". Only if it is a copy that "
          "may be overwritten, add --adopt");
}

Task<Result<void>> take_for_resync(Site& site, bool adopt) {
  const Result<SiteInfo> info = co_await site.info();
  if (!info) co_return info.error();
  Result<void> done;
  if (info->phase() != MirrorPhase::kWritable && info->phase() != MirrorPhase::kDemoting) {
    done = co_await site.apply({.change = MirrorChange::kTake, .force = true});
    co_return done;
  }
  done = check_can_be_adopted(site, *info, adopt);
  if (!done) co_return done;
  const Result<std::vector<std::string>> demoting = co_await begin_demotion(site);
  co_return demoting ? done : demoting.error();
}

}  // namespace

Task<Result<std::string>> begin_resync(Site& site, bool adopt, std::string source) {
  Result<void> done = co_await take_for_resync(site, adopt);
  if (!done) co_return done.error();
  const Result<SiteInfo> before = co_await site.info();
  if (!before) co_return before.error();
  const std::string name = timed_name("before-resync", before->now);
  MirrorOp op{.change = MirrorChange::kResync, .name = name, .round = {.source = std::move(source)}};
  done = co_await site.apply(std::move(op));
  if (!done && before->phase() == MirrorPhase::kDemoting) {
    const Result<void> undone = co_await site.apply({.change = MirrorChange::kPromote, .force = true});
    if (undone) co_return Error(done.code(), reason_of(done.error()) + ". The directory is writable again");
  }
  if (!done) co_return done.error();
  if (before->phase() == MirrorPhase::kResyncing) co_return "";
  const Result<SiteInfo> after = co_await site.info();
  const bool is_listed = after && !after->states.empty() && after->states.back().name.starts_with(name);
  co_return is_listed ? after->states.back().name : name;  // it may have got a number
}

}  // namespace cairn::mirror
