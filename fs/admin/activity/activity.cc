#include "fs/admin/activity/activity.h"

#include <map>

#include "common/base/quantity.h"
#include "fs/admin/activity/errno_names.h"
#include "fs/admin/cluster/ask_masters.h"
#include "fs/admin/trees/owners.h"

namespace cairn {

namespace {

constexpr size_t kCallerNamesMax = 10'000;

void name_users(Activity& activity) {
  for (LoadRow& row : activity.users)
    row.name = caller_name(parse_decimal<uint32_t>(row.name).value_or(kUnknownUser));
}

}  // namespace

Task<Result<ActivityReply>> cluster_activity(RealWorld& world, Cluster cluster, bool details) {
  Result<ActivityReply> reply =
      co_await ask_masters(world, std::move(cluster), ActivityRequest{.details = details}, kAskLimit);
  if (reply) name_users(reply->activity);
  co_return reply;
}

Result<ActivityReply> mount_activity(const MountedDirectory& directory, const std::string& path) {
  Result<ActivityReply> reply = directory.activity();
  if (!reply) return reply;
  Activity& activity = reply->activity;
  name_users(activity);
  for (std::vector<LoadRow>* rows : {&activity.directories, &activity.files}) {
    for (LoadRow& row : *rows)
      row.name = below_path(path, row.name);
  }
  for (CallRecord& call : activity.slowest)
    call.path = below_path(path, call.path);
  return reply;
}

std::string below_path(const std::string& directory, const std::string& path) {
  std::string top = without_trailing_slashes(directory);
  if (path == ".") return top;
  return path.starts_with("./") ? top + path.substr(top == "/" ? 2 : 1) : path;
}

std::string caller_name(uint32_t uid) {
  if (uid == kUnknownUser) return "?";
  static std::map<uint32_t, std::string> names;
  if (names.size() >= kCallerNamesMax) names.clear();
  const auto [known, is_new] = names.try_emplace(uid);
  if (is_new) known->second = user_name(uid);
  return known->second;
}

std::string result_name(const CallRecord& call) {
  return call.error == 0 ? "ok" : errno_name(call.error);
}

}  // namespace cairn
