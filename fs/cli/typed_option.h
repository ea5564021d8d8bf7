// Options whose values are read by a function that returns a Result (typed_values.h).
#pragma once

#include <string>

#include <CLI/CLI.hpp>

namespace cairn {

// Stores the result of `parse` in `value`, which must outlive the parsing. An error becomes a usage error.
template <class Value, class Parse>
CLI::Option* add_typed_option(CLI::App& command, const std::string& name, Value& value, Parse parse,
                              const std::string& type, const std::string& help) {
  auto take = [name, &value, parse](const std::string& text) {
    auto parsed = parse(text);
    if (!parsed) throw CLI::ValidationError(name, parsed.error().context);
    value = *parsed;
  };
  return command.add_option_function<std::string>(name, take, help)->type_name(type);
}

}  // namespace cairn
