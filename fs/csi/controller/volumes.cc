#include "fs/csi/controller/volumes.h"

#include <algorithm>
#include <cstdio>
#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>

#include <boost/json/parse.hpp>

#include "common/base/random.h"
#include "fs/admin/changes/change_lists.h"
#include "fs/admin/json/json_text.h"
#include "fs/admin/rates/rates.h"
#include "fs/admin/run_on_loop.h"
#include "fs/admin/trees/clones.h"
#include "fs/admin/trees/quotas.h"
#include "fs/csi/controller/volume_directory.h"

namespace cairn::csi_driver {
namespace {

constexpr uint64_t kDefaultBytes = uint64_t{1} << 30;

// What a repeated call must match, apart from the size.
std::string request_text(const NewVolume& wanted) {
  boost::json::object parameters;
  for (const auto& [key, value] : wanted.parameters) {
    if (!is_added_by_kubernetes(key)) parameters[key] = value;
  }
  return json_text(boost::json::object{{"name", wanted.name},
                                       {"parameters", std::move(parameters)},
                                       {"snapshot", wanted.from_snapshot},
                                       {"volume", wanted.from_volume}});
}

Result<uint64_t> match_existing(const MountedDirectory& volume, const NewVolume& wanted) {
  const Result<std::optional<std::string>> request = read_xattr(volume, kRequestXattr);
  Result<uint64_t> bytes = request ? size_of(volume) : request.error();
  if (!bytes) return bytes;
  if (*request == request_text(wanted) && *bytes >= wanted.size.least &&
      (wanted.size.most == 0 || *bytes <= wanted.size.most))
    return bytes;
  return Error(ErrorCode::kExists, "the volume '" + wanted.name + "' exists with another size, source or parameters");
}

// Clones may exceed a quota, so the size is checked here.
Result<uint64_t> choose_size(SizeRange size, uint64_t source_bytes) {
  uint64_t bytes = size.least;
  if (bytes == 0) bytes = source_bytes != 0 ? source_bytes : kDefaultBytes;
  if (size.most != 0) bytes = std::min(bytes, size.most);
  if (bytes >= source_bytes) return bytes;
  return Error(ErrorCode::kRange, fmt::format("request at least the {} bytes of the source", source_bytes));
}

Result<void> set_goal(const std::string& path, const FileGoal& goal) {
  const Result<GoalTarget> target = find_goal_target(path, true, nullptr);
  if (!target) return target.error();
  Result<void> changed;
  const ReportGoalSet report = [&changed](const GoalTarget&, const Result<size_t>& count) {
    if (!count) changed = count.error().in("the class's parameter 'goal'");
    if (count.failed_with(ErrorCode::kNotFound))
      changed = Error(ErrorCode::kInvalid, changed.error().context);  // a label
  };
  const Result<void> opened = run_on_loop(set_goals, std::vector{*target}, goal, report, ShowProgress());
  return opened ? changed : opened;
}

// Setting a clone's goal visits all its files, which is not necessary if the source was created with that goal.
bool has_same_goal(const VolumeContent& source, const NewVolume& wanted) {
  const Result<MountedDirectory> from = MountedDirectory::open(source.path, nullptr);
  const Result<std::optional<std::string>> request = from ? read_xattr(*from, kRequestXattr) : from.error();
  boost::system::error_code error;
  const boost::json::value parsed = boost::json::parse(request && *request ? **request : "", error);
  const boost::json::value* goal = parsed.find_pointer("/parameters/goal", error);
  return goal && goal->is_string() && goal->get_string() == wanted.parameters.at("goal");
}

Result<FileGoal> goal_at(const std::string& path) {
  const Result<MountedFile> file = find_file(path, "", {.follow = true});
  if (!file) return file.error();
  return run_on_loop(get_goal, *file);
}

// A clone needs as many copies for fsync as an empty volume, even if the goal of its source has lowered that number. An
// administrator may also have changed the source's goal since its creation.
Result<void> set_goal_of_clone(const std::string& volume, FileGoal goal, bool created_alike) {
  const std::string data = volume + '/' + kDataName;
  const Result<FileGoal> inherited = goal_at(volume);
  const Result<FileGoal> cloned = inherited ? goal_at(data) : inherited.error();
  if (!cloned) return cloned.error();
  if (goal.copies == 0) {  // a code
    goal.copies = inherited->copies;
    goal.label = inherited->label;
  }
  goal.min_copies = std::min(goal.copies, std::max(inherited->min_copies, cloned->min_copies));
  const bool has_enough = cloned->copies >= goal.copies && cloned->min_copies >= goal.min_copies;
  return created_alike && has_enough ? Result<void>() : set_goal(data, goal);
}

Result<void> create_empty(const MountedDirectory& volume) {
  const int fd = volume.descriptor();
  // Pods run as any user. The directories above keep other users of the cluster out.
  const bool made = ::mkdirat(fd, kDataName, 0700) == 0 && ::fchmodat(fd, kDataName, 0777, 0) == 0;
  return made ? Result<void>() : errno_error("creating the volume's directory");
}

Result<void> create_clone(const MountedDirectory& volume, const std::string& path, const VolumeContent& source) {
  const Result<MountedDirectory> from = MountedDirectory::open(source.path, nullptr);
  const Result<std::optional<std::string>> group = from ? read_xattr(*from, kGroupXattr) : from.error();
  if (!group) return group.error();
  Result<void> done = clone_tree(source.path + '/' + kDataName, path + '/' + kDataName, nullptr);
  return done && *group ? write_xattr(volume, kGroupXattr, **group) : done;
}

}  // namespace

Result<VolumeContent> Volumes::find_source(const NewVolume& wanted) const {
  if (!wanted.from_snapshot.empty()) return snapshots_.content_of(wanted.from_snapshot);
  if (wanted.from_volume.empty()) return VolumeContent();
  if (is_static(wanted.from_volume))
    return Error(ErrorCode::kInvalid, "a static volume cannot be a source: use 'cairn clone -r'");
  const Result<MountedDirectory> volume = layout_.open_volume(wanted.from_volume);
  const Result<uint64_t> bytes = volume ? size_of(*volume) : volume.error();
  if (!bytes) return bytes.error();
  return VolumeContent{.path = layout_.path_of(wanted.from_volume), .bytes = *bytes};
}

// Each attempt has its own temporary name. The Reaper removes what a failure leaves.
Result<uint64_t> Volumes::build(const std::string& volume, const NewVolume& wanted, const ClassParameters& parameters) {
  const Result<VolumeContent> source = find_source(wanted);
  Result<uint64_t> bytes = source ? choose_size(wanted.size, source->bytes) : source.error();
  if (!bytes) return bytes;
  const std::string name = fmt::format("{}{:016x}", kNewPrefix, make_system_random()->next_id());
  const std::string relative = parameters.tenant + '/' + name;
  const Result<OperationLocks::Lock> in_use = locks_.take({relative});
  const Result<MountedDirectory> tenant = in_use ? layout_.open_or_create(parameters.tenant) : in_use.error();
  if (!tenant) return tenant.error();
  const Result<MountedDirectory> directory =
      create_volume_directory(*tenant, name, {.bytes = *bytes, .files = parameters.files}, parameters.trash_ms);
  if (!directory) return directory.error();

  const std::string path = layout_.path_of(relative);
  Result<void> done = write_xattr(*directory, kRequestXattr, request_text(wanted));
  if (done) done = source->path.empty() ? create_empty(*directory) : create_clone(*directory, path, *source);
  if (done && parameters.goal) {
    done = source->path.empty() ? set_goal(path + '/' + kDataName, *parameters.goal)
                                : set_goal_of_clone(path, *parameters.goal, has_same_goal(*source, wanted));
  }
  if (done && parameters.rate.any())
    done = set_rate(*directory, parameters.rate.bytes_per_second, parameters.rate.changes_per_second);
  if (done && parameters.changes_ms != 0) done = turn_changes_on(*directory, parameters.changes_ms, 0);
  if (done) done = directory->sync();
  // A second controller may have begun to delete the source.
  if (const Result<VolumeContent> still = done ? find_source(wanted) : done.error(); !still) return still.error();
  done = rename_durably(*tenant, name, std::filesystem::path(volume).filename());
  return done ? bytes : done.error();
}

Result<SizedVolume> Volumes::create(const NewVolume& wanted) {
  const Result<ClassParameters> parameters = parse_class_parameters(wanted.parameters);
  if (!parameters) return parameters.error();
  const std::string volume = parameters->tenant + '/' + plain_name(wanted.name);
  const std::string source = wanted.from_snapshot + wanted.from_volume;
  const Result<OperationLocks::Lock> lock = locks_.take({volume, source.empty() ? volume : source});
  if (!lock) return lock.error();
  const Result<MountedDirectory> existing = layout_.open_volume(volume);
  if (!existing && !existing.failed_with(ErrorCode::kNotFound)) return existing.error();
  const Result<uint64_t> bytes = existing ? match_existing(*existing, wanted) : build(volume, wanted, *parameters);
  if (!bytes) return bytes.error();
  return SizedVolume{.id = volume, .bytes = *bytes};
}

Result<uint64_t> Volumes::expand(const std::string& volume, SizeRange size) {
  if (is_static(volume)) return Error(ErrorCode::kInvalid, "set the size of a static volume with 'cairn quota set'");
  const Result<OperationLocks::Lock> lock = locks_.take({volume});
  const Result<MountedDirectory> directory = lock ? layout_.open_volume(volume) : lock.error();
  Result<uint64_t> bytes = directory ? size_of(*directory) : directory.error();
  if (!bytes) return bytes;
  if (size.most != 0 && *bytes > size.most)
    return Error(ErrorCode::kRange, fmt::format("the volume has {} bytes, and cannot shrink", *bytes));
  const uint64_t wanted = size.least != 0 ? size.least : size.most;
  if (*bytes >= wanted) return bytes;
  const Result<AccountInfo> quota = set_quota(*directory, {}, {.bytes = wanted});
  if (!quota) return quota.error();
  return wanted;
}

// The directory stays in its parent, because it could not leave a namespace that has a quota.
Result<void> Volumes::remove(const std::string& volume) {
  const Result<OperationLocks::Lock> lock = locks_.take({volume});
  const Result<MountedDirectory> directory = lock ? layout_.open_volume(volume) : lock.error();
  if (directory.failed_with(ErrorCode::kNotFound)) return {};
  const Result<uint64_t> inode = directory ? inode_of(*directory) : directory.error();
  const std::filesystem::path path = volume;
  const Result<MountedDirectory> tenant = inode ? layout_.open(path.parent_path()) : inode.error();
  if (!tenant) return tenant.error();
  return rename_durably(*tenant, path.filename(), deleted_name(*inode));
}

}  // namespace cairn::csi_driver
