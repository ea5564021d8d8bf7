#include "fs/fuse/callers/proc_file.h"

#include <fstream>
#include <sstream>
#include <utility>

namespace cairn {

std::string read_proc(int thread, const char* file) {
  std::ifstream in("/proc/" + (thread == 0 ? "self" : std::to_string(thread)) + "/" + file);
  std::ostringstream text;
  text << in.rdbuf();  // unlike an iterator, this does not throw if the process ends meanwhile
  return std::move(text).str();
}

}  // namespace cairn
