// ExportService: returns the metadata as a dump (common/dump), part by part. All parts show the same moment, because
// the export keeps a snapshot of the store while the cluster continues. Each part is created when it is requested, on a
// separate thread, which limits memory. Exports that are not continued for a while end.
//
// Loop thread only. Lives for one term.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "common/rpc/rpc_typed.h"
#include "common/runtime/task_group.h"
#include "master/core/core.h"
#include "master/core/dump_maker.h"
#include "master/core/method_table.h"

namespace cairn {

inline constexpr size_t kExportsMax = 4;  // each keeps old tables of the store
inline constexpr Duration kExportIdleMax = std::chrono::seconds(60);

class ExportService {
 public:
  ExportService(MasterCore& core, std::string program);
  void add_handlers(MethodTable& methods);

 private:
  struct Export {
    std::shared_ptr<DumpMaker> maker;  // shared with the pool
    uint64_t next = 0;  // number of the next part
    std::string last;   // the previous part, which may be requested again
    TimePoint asked{};
    bool busy = false;
  };
  Task<Result<Answer<ExportReply>>> part(ExportRequest request, RpcRequest rpc);
  Task<Result<std::shared_ptr<Export>>> begin(bool locks);
  void drop_idle();
  void drop_oldest_finished();
  Task<void> watch();

  MasterCore& core_;
  std::string program_;
  bool watching_ = false;
  std::map<uint64_t, std::shared_ptr<Export>> exports_;  // shared with the request that is being answered
  TaskGroup tasks_;
};

}  // namespace cairn
