#include "fs/admin/files/goal_text.h"

#include <algorithm>
#include <fmt/format.h>

#include "common/base/quantity.h"
#include "common/coding/code.h"

namespace cairn {

namespace {

std::optional<ColdGoal> split_goal(std::string_view text) {
  const size_t at = std::min(text.find('@'), text.size());
  const std::string_view form = text.substr(0, at);
  const auto code = std::ranges::find(kCodes, form, &Code::name);
  const int copies = parse_decimal<int>(form).value_or(0);
  if ((code == kCodes.end() && (copies < 1 || copies > kMaxGoal)) || at + 1 == text.size()) return std::nullopt;
  return ColdGoal{code == kCodes.end() ? static_cast<uint8_t>(copies) : code->number,
                  std::string(text.substr(std::min(at + 1, text.size())))};
}

std::string with_label(std::string form, const std::string& label) {
  return label.empty() ? form : form + "@" + label;
}

}  // namespace

Result<FileGoal> parse_goal(std::string_view text) {
  std::optional<ColdGoal> goal = split_goal(text);
  if (!goal) {
    return Error(ErrorCode::kInvalid,
                 fmt::format("'{}' is not a valid goal: use 1 to {}, optionally with a label, as in "
                             "3@flash, or the code 4+2",
                             text, kMaxGoal));
  }
  if (code_of(goal->form)) return FileGoal{.cold = std::move(goal)};
  return FileGoal{.copies = goal->form.copies(), .label = std::move(goal->label)};
}

Result<ColdGoal> parse_cold_goal(std::string_view text) {
  std::optional<ColdGoal> goal = text == "none" ? ColdGoal() : split_goal(text);
  if (goal) return std::move(*goal);
  return Error(ErrorCode::kInvalid, fmt::format("'{}' is not a valid cold goal: use 4+2 or 1 to {}, optionally with a "
                                                "label, as in 4+2@disk, or none",
                                                text, kMaxGoal));
}

std::string to_string(const ColdGoal& goal) {
  return goal.form.is_set() ? with_label(name_of_cold_goal(goal.form), goal.label) : "none";
}

std::string describe_goal(const FileGoal& goal) {
  std::string text =
      fmt::format("goal {}, at least {}", with_label(std::to_string(goal.copies), goal.label), goal.min_copies);
  if (goal.cold && goal.cold->form.is_set()) text += ", " + to_string(*goal.cold) + " when cold";
  return text;
}

FileGoal goal_of(const InfoReply& info) {
  return {.copies = info.attributes.goal.copies(),
          .label = info.label,
          .min_copies = info.attributes.min_copies,
          .cold = ColdGoal{info.cold_goal.with_label(0), info.cold_label}};
}

std::string describe_missing_cold_goal(const FileGoal& file, const FileGoal& directory, std::string_view path) {
  const ColdGoal wanted = directory.cold.value_or(ColdGoal());
  if (!wanted.form.is_set() || file.cold.value_or(ColdGoal()).form.is_set()) return {};
  return fmt::format(
      "{0} lacks the cold goal of its directory, which only new files inherit; unless that is intended, "
      "'cairn goal set -r {0} --cold {1}' sets it",
      path, to_string(wanted));
}

}  // namespace cairn
