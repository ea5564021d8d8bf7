#include "master/service/export_service.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"

namespace cairn {

ExportService::ExportService(MasterCore& core, std::string program)
    : core_(core),
      program_(std::move(program)),
      tasks_(core.world().executor(), core.world().clock()) {}

void ExportService::add_handlers(MethodTable& methods) {
  methods.add(this, &ExportService::part);
}

void ExportService::drop_idle() {
  const TimePoint now = core_.world().clock().now();
  std::erase_if(exports_, [now](const auto& entry) {
    return !entry.second->busy && now >= entry.second->asked + kExportIdleMax;
  });
}

// A finished export stays only in case its last part was lost.
void ExportService::drop_oldest_finished() {
  const auto asked = [](const auto& entry) {
    const Export& one = *entry.second;
    return !one.busy && one.maker->ended() ? one.asked : TimePoint::max();
  };
  const auto oldest = std::ranges::min_element(exports_, {}, asked);
  if (asked(*oldest) != TimePoint::max()) exports_.erase(oldest);
}

Task<void> ExportService::watch() {
  watching_ = true;
  while (!exports_.empty()) {
    (void)co_await tasks_.sleep_for(kExportIdleMax / 4);
    drop_idle();
  }
  watching_ = false;
}

Task<Result<std::shared_ptr<ExportService::Export>>> ExportService::begin(bool locks) {
  // The dump must include everything that was acknowledged before.
  Result<void> current = co_await core_.log().read_barrier();
  if (!current) co_return current.error();
  drop_idle();
  if (exports_.size() >= kExportsMax) drop_oldest_finished();
  if (exports_.size() >= kExportsMax)
    co_return Error(ErrorCode::kOverload, "too many metadata dumps are in progress: try again later");
  auto made = std::make_shared<Export>();
  made->busy = true;
  uint64_t id = core_.world().random().next_id();
  exports_[id] = made;
  const int64_t wall_ns = core_.world().clock().wall().ns;
  Machine* machine = &core_.machine();
  Result<std::unique_ptr<DumpMaker>> maker = co_await core_.pools().exports->run(
      [machine, wall_ns, program = program_, locks]() -> Result<std::unique_ptr<DumpMaker>> {
        return std::make_unique<DumpMaker>(machine->records(), program, wall_ns, locks);
      });
  if (!maker) {
    exports_.erase(id);
    co_return maker.error();
  }
  made->maker = std::move(*maker);
  if (!watching_) tasks_.spawn(watch());
  log_info("master.export", "export={} index={}", id, core_.machine().applied_index());
  co_return made;
}

Task<Result<Answer<ExportReply>>> ExportService::part(ExportRequest request, RpcRequest) {
  std::shared_ptr<Export> found;
  if (request.export_id == 0) {
    Result<std::shared_ptr<Export>> begun = co_await begin(request.locks);
    if (!begun) co_return begun.error();
    found = std::move(*begun);
  } else {
    drop_idle();
    auto known = exports_.find(request.export_id);
    if (known == exports_.end()) co_return Error(ErrorCode::kStale, "this metadata dump has expired: start a new one");
    found = known->second;
    if (found->busy)
      co_return Error(ErrorCode::kOverload, "the previous part of the metadata dump is still being prepared");
    found->busy = true;
  }
  Answer<ExportReply> answer;
  if (request.part == found->next) {
    Result<std::string> made = co_await core_.pools().exports->run([maker = found->maker] { return maker->next(); });
    found->busy = false;
    if (!made) co_return made.error();
    found->last = std::move(*made);
    ++found->next;
  } else if (request.part + 1 != found->next) {
    found->busy = false;
    co_return Error(ErrorCode::kInvalid, "unexpected part " + std::to_string(request.part) + " of a metadata dump");
  }
  found->busy = false;
  found->asked = core_.world().clock().now();
  for (const auto& [id, known] : exports_) {
    if (known == found) answer.reply.export_id = id;
  }
  answer.reply.last = found->maker->ended();
  answer.payload = {Buffer::copy_of(found->last)};
  co_return answer;
}

}  // namespace cairn
