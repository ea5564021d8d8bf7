#include "chunkserver/program.h"
#include "common/runtime/written_output.h"

int main(int argc, char** argv) {
  const int status = cairn::run_chunkserver_program(argc, argv);
  return cairn::close_standard_output("cairn-chunkserver") || status != 0 ? status : 1;
}
