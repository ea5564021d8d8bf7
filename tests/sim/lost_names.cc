#include "tests/sim/lost_names.h"

#include <algorithm>
#include <fmt/format.h>
#include <iterator>
#include <utility>

namespace cairn {

std::string path(const ModelName& name) {
  return "/d" + std::to_string(name.folder) + "/" + name.name;
}

bool may_be_there(InodeId inode, const Attributes& found) {
  return inode ? found.inode == inode : found.inode && found.size == 0;
}

void LostNames::freeze(const NameChange& change) {
  change.slot->frozen = true;
  for (const std::shared_ptr<ModelObject>& object : {change.before, change.after}) {
    if (object) object->frozen = true;
  }
}

void LostNames::lose(std::vector<NameChanges> made, std::vector<NameChanges> unanswered, std::vector<size_t> follows) {
  for (const NameChanges& changes : unanswered) {
    for (const NameChange& change : changes)
      change.slot->busy = false;
  }
  Lost lost{.made = std::move(made), .unanswered = std::move(unanswered), .follows = std::move(follows)};
  NameChanges all;
  for (const std::vector<NameChanges>* part : {&lost.made, &lost.unanswered}) {
    for (const NameChanges& changes : *part)
      std::ranges::copy(changes, std::back_inserter(all));
  }
  for (const NameChange& change : all) {
    // Busy: another worker is changing it. Frozen: so was one whose mount has died, too.
    if (change.slot->busy || change.slot->frozen) anything_may_be_at_.insert(change.slot);
  }
  for (const NameChange& change : all)
    freeze(change);
  if (!all.empty()) lost_.push_back(std::move(lost));
}

bool LostNames::meets(const NameChanges& changes) {
  if (std::ranges::none_of(changes, [](const NameChange& change) { return change.slot->frozen; })) return false;
  for (const NameChange& change : changes) {
    freeze(change);
    change.slot->busy = false;
    anything_may_be_at_.insert(change.slot);
  }
  return true;
}

Result<LostNames::Names> LostNames::resolve(const Found& found) {
  Names all;
  for (const Lost& lost : lost_) {
    std::optional<Names> names = names_that_are(lost, found);
    if (!names) {
      return Error(ErrorCode::kCorrupt,
                   "no number of a dead mount's changes explains the names:" + describe(lost, found));
    }
    all.merge(*names);
  }
  std::erase_if(all, [this](const auto& name) { return anything_may_be_at_.contains(name.first); });
  lost_.clear();
  anything_may_be_at_.clear();
  return all;
}

// The later changes that began before the first lost one, at `count`, had ended.
std::vector<size_t> LostNames::overtaking(const Lost& lost, size_t count) {
  std::vector<size_t> found;
  for (size_t i = count + 1; i < lost.follows.size(); ++i) {
    if (lost.follows[i] <= count) found.push_back(i);
  }
  return found;
}

// The object at each name if the first `count` changes have reached the masters. `also` has a bit for each change
// without a reply, and then one for each of overtaking().
LostNames::Names LostNames::names_after(const Lost& lost, size_t count, size_t also) {
  Names names;
  auto apply = [&names](const NameChanges& changes, bool done) {
    for (const NameChange& change : changes) {
      auto [known, is_new] = names.try_emplace(change.slot, change.before);
      if (done) known->second = change.after;
    }
  };
  const std::vector<size_t> others = overtaking(lost, count);
  for (size_t i = 0, bit = lost.unanswered.size(); i < lost.made.size(); ++i) {
    const bool may_overtake = std::ranges::binary_search(others, i);
    apply(lost.made[i], may_overtake ? (also >> bit++ & 1) != 0 : i < count);
  }
  for (size_t i = 0; i < lost.unanswered.size(); ++i)
    apply(lost.unanswered[i], (also >> i & 1) != 0);
  return names;
}

std::optional<LostNames::Names> LostNames::names_that_are(const Lost& lost, const Found& found) const {
  for (size_t count = lost.made.size() + 1; count-- > 0;) {
    const size_t uncertain = lost.unanswered.size() + overtaking(lost, count).size();
    for (size_t also = 0; also < size_t{1} << uncertain; ++also) {
      Names names = names_after(lost, count, also);
      bool same = std::ranges::all_of(names, [&](const auto& name) {
        const auto& [slot, object] = name;
        const Attributes& there = found.at(slot);
        if (anything_may_be_at_.contains(slot)) return true;
        return object ? may_be_there(object->inode, there) : !there.inode;
      });
      if (same) return names;
    }
  }
  return std::nullopt;
}

std::string LostNames::describe(const Lost& lost, const Found& found) {
  std::string text;
  auto add = [&](const NameChanges& changes) {
    for (const NameChange& change : changes) {
      text +=
          fmt::format(" {}: {} -> {},", path(*change.slot), to_string(change.before ? change.before->inode : InodeId{}),
                      to_string(change.after ? change.after->inode : InodeId{}));
    }
  };
  for (const NameChanges& changes : lost.made)
    add(changes);
  text += " not answered:";
  for (const NameChanges& changes : lost.unanswered)
    add(changes);
  text += " found:";
  for (const auto& [slot, attributes] : found)
    text += " " + path(*slot) + "=" + to_string(attributes.inode);
  return text;
}

}  // namespace cairn
