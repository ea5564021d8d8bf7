#include "tests/sim/rules/rule_model.h"

#include <algorithm>
#include <utility>

namespace cairn::rule_sim {

namespace {
void add_export_refusals(Refusals& refusals, Export applied, bool changes) {
  // A directory that only leads to an export is read-only.
  if (applied == Export::kNone) refusals.insert({ErrorCode::kStale, ErrorCode::kNotFound, ErrorCode::kReadOnly});
  if (applied == Export::kReadOnly && changes) refusals.insert(ErrorCode::kReadOnly);
}

Export own_export(const DirectoryRules& directory, size_t mount) {
  return directory.exports[mount] != Export::kNone ? directory.exports[mount] : directory.exports[kNetwork];
}
}  // namespace

Rules::Rules() {
  directories[kRoot].exports[kNetwork] = Export::kWritable;
  for (size_t zone = 0; zone < kZones; ++zone)
    directories[kFirstZone + zone].name = static_cast<char>('a' + zone);
  directories[kFirstZone + 2].parent = kFirstZone;
  for (size_t box = kFirstBox; box < kFirstInner; ++box) {
    directories[box].parent = kFirstZone + box % kZones;
    directories[box].name = "box" + std::to_string(box);
    directories[inner_of(box)].parent = box;
  }
}

std::vector<size_t> Rules::way_up(size_t directory) const {
  std::vector<size_t> way{directory};
  while (way.back() != kRoot)
    way.push_back(directories[way.back()].parent);
  return way;
}

bool Rules::contains(size_t top, size_t directory) const {
  return directory == top || (directory != kRoot && contains(top, directories[directory].parent));
}

std::string Rules::path(size_t directory, size_t top) const {
  return directory == top ? "" : path(directories[directory].parent, top) + '/' + directories[directory].name;
}

Export Rules::export_for(size_t mount, size_t directory) const {
  if (mount == 0) return Export::kWritable;
  const Export own = own_export(directories[directory], mount);
  return own != Export::kNone || directory == kRoot ? own : export_for(mount, directories[directory].parent);
}

bool Rules::has_administrator(size_t mount) const {
  const auto squashes = [mount](const DirectoryRules& one) { return own_export(one, mount) == Export::kSquashed; };
  return mount == 0 || std::ranges::none_of(directories, squashes);
}

bool Rules::has_trash(size_t directory) const {
  const DirectoryRules& own = directories[directory];
  return own.trash ? *own.trash : directory != kRoot && has_trash(own.parent);
}

Refusals Rules::refusals(size_t mount, size_t directory, Need need) const {
  Refusals found;
  const Export applied = export_for(mount, directory);
  add_export_refusals(found, applied, need != Need::kSee);
  if (need == Need::kSee) return found;
  if (applied == Export::kSquashed && (need == Need::kOverwrite || need == Need::kGrow))
    found.insert(ErrorCode::kAccess);
  for (const size_t above : way_up(directory)) {
    const DirectoryRules& rules = directories[above];
    if (rules.claim.value_or(mount) != mount) found.insert(ErrorCode::kReadOnly);
    if (rules.quota == Quota::kFull && (need == Need::kAdd || need == Need::kGrow)) found.insert(ErrorCode::kQuota);
  }
  return found;
}

Refusals Rules::refusals_of_file_move(size_t mount, size_t from, size_t to) const {
  Refusals found = refusals(mount, from, Need::kChange);
  found.merge(refusals(mount, to, Need::kChange));
  for (const size_t above : way_up(to)) {
    if (directories[above].quota == Quota::kFull && !contains(above, from)) found.insert(ErrorCode::kQuota);
  }
  return found;
}

Refusals Rules::refusals_of_box_move(size_t mount, size_t box, size_t from, size_t to) const {
  Refusals found = refusals(mount, from, Need::kChange);
  found.merge(refusals(mount, to, Need::kChange));
  if (mount != 0 && own_export(directories[box], mount) == Export::kReadOnly) found.insert(ErrorCode::kReadOnly);
  for (size_t zone = kFirstZone; zone < kFirstBox; ++zone) {
    if (directories[zone].quota != Quota::kNone && contains(zone, from) != contains(zone, to))
      found.insert(ErrorCode::kCrossDevice);
  }
  return found;
}

Refusals Rules::refusals_of_command(size_t mount, size_t directory) const {
  Refusals found;
  add_export_refusals(found, export_for(mount, directory), true);
  if (!has_administrator(mount)) found.insert(ErrorCode::kPermission);
  return found;
}

void Verdict::add(const Refusals& more) {
  may_pass = may_pass || more.empty();
  refusals.insert(more.begin(), more.end());
}

uint64_t RuleHistory::begin(Edit edit) {
  running_[++commands_] = std::move(edit);
  publish();
  return commands_;
}

void RuleHistory::end(uint64_t command, bool has_effect) {
  if (has_effect) running_.at(command)(now_);
  running_.erase(command);
  publish();
}

void RuleHistory::publish() {
  mark_ = all_.size();
  all_.push_back(now_);
  for (const auto& [command, edit] : running_) {
    const size_t end = all_.size();
    for (size_t i = mark_; i < end; ++i) {
      Rules changed = all_[i];
      edit(changed);
      all_.push_back(changed);
    }
  }
}

std::vector<const Rules*> RuleHistory::since(size_t mark) const {
  std::vector<const Rules*> found;
  for (size_t i = mark; i < all_.size(); ++i)
    found.push_back(&all_[i]);
  return found;
}

bool RuleHistory::export_varies(size_t mark, size_t mount, size_t directory) const {
  const auto differs = [&](const Rules* one) {
    return one->export_for(mount, directory) != now_.export_for(mount, directory);
  };
  return std::ranges::any_of(since(mark), differs);
}

}  // namespace cairn::rule_sim
