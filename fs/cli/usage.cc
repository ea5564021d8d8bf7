// `cairn help`, and messages for a wrong command line. They name the mistake and the nearest known word.
#include <algorithm>
#include <cstdio>
#include <fmt/core.h>
#include <fmt/ranges.h>
#include <memory>
#include <vector>

#include "common/base/edit_distance.h"
#include "common/base/printable.h"
#include "common/base/quantity.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"

namespace cairn {

namespace {

// Shows the arguments that main() takes before CLI11 sees them.
class HelpFormatter : public CLI::Formatter {
 public:
  std::string make_usage(const CLI::App* command, std::string name) const override {
    std::string usage = Formatter::make_usage(command, std::move(name));
    if (command->get_name() == "trace") usage.insert(usage.find_last_not_of('\n') + 1, " [-- COMMAND...]");
    return usage;
  }
};

constexpr size_t kShortFormMin = 3;  // letters

// Finds the known word that is nearest to a mistyped one.
class Suggestion {
 public:
  explicit Suggestion(std::string_view word)
      : word_(word), limit_(std::min(suggestion_distance_max(word) + 1, word.size())) {}

  // `penalty`: for words that belong elsewhere on the command line.
  void consider(std::string_view known, std::string shown, size_t penalty = 0) {
    const bool is_short_form = word_.size() >= kShortFormMin && known.starts_with(word_);
    size_t distance = std::min<size_t>(edit_distance(word_, known), is_short_form ? 1 : SIZE_MAX) + penalty;
    // People seldom mistype the first letter, and 'export' does not mean 'import'.
    if (!known.starts_with(word_.substr(0, 1))) ++distance;
    if (distance >= limit_) return;
    limit_ = distance;
    shown_ = std::move(shown);
  }
  // Empty if no known word is near.
  std::string text() const { return shown_.empty() ? "" : fmt::format("; did you mean '{}'?", shown_); }

 private:
  std::string_view word_;
  size_t limit_;
  std::string shown_;
};

std::string unknown_command(const CLI::App& parent, const std::string& word) {
  Suggestion suggestion(word);
  std::vector<std::string> names;
  for (const CLI::App* command : commands_of(parent)) {
    names.push_back(command->get_name());
    suggestion.consider(names.back(), names.back());
    for (const CLI::App* below : commands_of(*command))
      suggestion.consider(below->get_name(), names.back() + " " + below->get_name(), 1);
  }
  std::string text = suggestion.text();
  if (text.empty() && !names.empty()) text = fmt::format("; the commands are: {}", fmt::join(names, ", "));
  return fmt::format("unknown command '{}'{}", word, text);
}

std::string unknown_option(const CLI::App& command, const std::string& word) {
  const std::string name = word.substr(std::min(word.find_first_not_of('-'), word.size()));
  const std::string typed = name.substr(0, name.find('='));
  Suggestion suggestion(typed);
  for (const CLI::Option* option : command.get_options()) {
    if (option->get_group().empty()) continue;
    for (const std::string& known : option->get_lnames())
      suggestion.consider(known, option->get_name());
  }
  return fmt::format("unknown option '{}'{}", word.substr(0, word.find('=')), suggestion.text());
}

// The first required argument that was not given, with its description.
std::string missing_argument(const CLI::App& command) {
  for (const CLI::Option* option : command.get_options()) {
    if (option->get_required() && option->count() == 0)
      return option->get_name() + " is missing: " + option->get_description();
  }
  return "an argument is missing";
}

std::string unexpected_arguments(const std::vector<std::string>& words) {
  const std::string amount = "1" + (words.empty() ? "" : words.front());
  const bool unit = amount.find_first_of("0123456789", 1) == amount.npos && amount.size() > 1 &&
                    (parse_typed_bytes(amount) || parse_typed_duration_ms(amount));
  return fmt::format("unexpected argument '{}'{}", fmt::join(words, " "),
                     unit ? "; write a number and its unit without a space, or in quotes" : "");
}

int show_help(const CLI::App& app, const std::vector<std::string>& words) {
  const CLI::App* command = &app;
  std::string path = app.get_name();
  for (const std::string& word : words) {
    const std::vector<const CLI::App*> found =
        command->get_subcommands([&word](const CLI::App* below) { return below->check_name(word); });
    if (found.empty()) return complain("help: " + unknown_command(*command, word), kExitUsage);
    command = found.front();
    path += " " + command->get_name();
  }
  const std::string text = command->get_formatter()->make_help(command, path, CLI::AppFormatMode::Normal);
  std::fputs(text.c_str(), stdout);
  return kExitOk;
}

}  // namespace

std::shared_ptr<CLI::FormatterBase> make_help_formatter() {
  return std::make_shared<HelpFormatter>();
}

std::string explain_usage(const CLI::App* app, const CLI::Error& error) {
  std::string path = app->get_name();
  const CLI::App* command = app;
  std::vector<std::string> unknown = app->remaining();
  while (unknown.empty() && !command->get_subcommands().empty()) {
    command = command->get_subcommands().front();
    path += " " + command->get_name();
    unknown = command->remaining();
  }
  for (std::string& word : unknown)
    std::erase(word, '\0');  // from keep_words_literal()
  const bool missing = dynamic_cast<const CLI::RequiredError*>(&error) != nullptr;
  const bool unexpected = dynamic_cast<const CLI::ExtrasError*>(&error) != nullptr;
  const bool has_commands = !commands_of(*command).empty();
  const auto option = std::ranges::find_if(unknown, [](const std::string& word) { return word.starts_with('-'); });
  std::string what = error.what();
  if (missing || unexpected) {
    if (has_commands && !unknown.empty() && option != unknown.begin()) {
      what = unknown_command(*command, unknown.front());
    } else if (option != unknown.end()) {
      what = unknown_option(*command, *option);
    } else if (has_commands) {
      std::vector<std::string> names;
      std::ranges::transform(commands_of(*command), std::back_inserter(names), &CLI::App::get_name);
      what = fmt::format("a command is missing: {}", fmt::join(names, ", "));
    } else {
      what = missing ? missing_argument(*command) : unexpected_arguments(unknown);
    }
  }
  return fmt::format("{0}: {1}\nTry '{0} --help'.\n", path, printable(what));
}

void add_help_command(CLI::App& app, Action& action) {
  auto words = std::make_shared<std::vector<std::string>>();
  CLI::App* command = app.add_subcommand("help", "Show the help of a command");
  command->add_option("command", *words, "The command, such as 'server drain' (default: a list of all commands)");
  set_action(*command, action, [words, &app] { return show_help(app, *words); });
}

}  // namespace cairn
