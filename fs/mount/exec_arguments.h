// The arguments of a program, as execve(2) and posix_spawn(3) take them.
#pragma once

#include <string>
#include <vector>

namespace cairn {

// Valid as long as `arguments`.
inline std::vector<char*> argument_pointers(std::vector<std::string>& arguments) {
  std::vector<char*> pointers;
  pointers.reserve(arguments.size() + 1);
  for (std::string& argument : arguments)
    pointers.push_back(argument.data());
  pointers.push_back(nullptr);
  return pointers;
}

}  // namespace cairn
