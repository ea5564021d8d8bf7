#include "fs/admin/doctor/tool_output.h"

#include <algorithm>
#include <cstdio>
#include <fstream>
#include <memory>

#include "common/base/units.h"

namespace cairn {

std::string tool_output(const char* command) {
  const std::string quiet = std::string(command) + " 2>/dev/null";
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> pipe(::popen(quiet.c_str(), "re"), ::pclose);
  std::string text(pipe ? 16 * kMiB : 0, '\0');
  if (pipe) text.resize(std::fread(text.data(), 1, text.size(), pipe.get()));
  return text;
}

std::string file_end(const std::string& path, size_t bytes) {
  std::ifstream file(path, std::ios::ate);
  const std::streamoff skipped = std::max<std::streamoff>(file.tellg() - static_cast<std::streamoff>(bytes), 0);
  file.clear();  // files in /proc have no end
  file.seekg(skipped);
  std::string text(bytes, '\0');
  file.read(text.data(), static_cast<std::streamsize>(bytes));
  text.resize(static_cast<size_t>(file.gcount()));
  if (skipped > 0) text.erase(0, std::min(text.find('\n'), text.size() - 1) + 1);
  return text;
}

}  // namespace cairn
