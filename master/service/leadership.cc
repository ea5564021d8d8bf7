#include "master/service/leadership.h"

#include <utility>

#include "master/core/method_table.h"
#include "master/core/request_group.h"
#include "master/events/events.h"
#include "master/service/control_service.h"
#include "master/service/export_service.h"
#include "master/service/finalizer.h"
#include "master/service/meta_service.h"
#include "master/sessions/sessions.h"

namespace cairn {

// Everything that exists only for one term. Each member may use those above it. Constructors start no jobs.
struct Leadership::Leader {
  Leader(Leadership& owner, MasterCore& core, const MasterSettings& settings)
      : kept(core, {.leases_max = settings.leases_max}, settings.session_grace, settings.footprints),
        sessions(core, kept),
        chunks(core, owner.connections_, kept.unheld, kept.nearness, settings.chunks),
        trees(core, kept, sessions, chunks, settings.snapshot_lock_max,
              [this](std::string text) { events.record_lack_of_space(std::move(text)); }),
        rights(core, kept.leases, kept.open_files),
        events(core, [this] { return chunks.overview().servers(); }),
        meta(core, kept, sessions, chunks, trees, rights, events, settings.inodes_max, settings.change_lists_bytes),
        certificates(core, sessions, *owner.server_, settings.certificate_warning),
        warnings(core, chunks.overview(), trees, settings.inodes_max),
        finalizer(core, chunks.overview(), events, settings.finalize_after),
        control(core, chunks, kept, sessions, trees, rights, certificates, warnings, finalizer, settings.program),
        exports(core, settings.program),
        requests(core.world().executor()) {
    control.on_revoked(owner.on_revoked_);
    meta.add_handlers(methods);
    control.add_handlers(methods);
    exports.add_handlers(methods);
    events.add_handlers(methods);
    finalizer.add_handlers(methods);
  }

  Sessions::Kept kept;
  Sessions sessions;
  Chunks chunks;
  Trees trees;
  ClientRights rights;
  Events events;
  MetaService meta;
  CertificateWatch certificates;
  WarningWatch warnings;
  Finalizer finalizer;
  ControlService control;
  ExportService exports;
  MethodTable methods;
  RequestGroup requests;
};

Leadership::Leadership(MasterCore& core, const MasterSettings& settings, std::function<void()> on_revoked)
    : core_(core),
      settings_(settings),
      on_revoked_(std::move(on_revoked)),
      connections_(core.world(), Hello{.cluster = core.cluster(), .program = "cairn-master"}) {}

Leadership::~Leadership() = default;

// A leader that is never started lists the methods. It also registers its metrics, so that followers export them, too.
void Leadership::add_handlers(RpcServer& server) {
  server_ = &server;
  const auto unstarted = std::make_unique<Leader>(*this, core_, settings_);
  const RpcHandler handler = [this](RpcRequest request) { return answer(std::move(request)); };
  for (const auto& [id, method] : unstarted->methods.entries())
    server.handle(id, std::string(method.name), handler, method.callers, method.describe);
}

void Leadership::begin_term() {
  CHECK(!leader_);
  leader_ = std::make_unique<Leader>(*this, core_, settings_);
  core_.set_serving(true);
  leader_->sessions.start([&events = leader_->events](std::string text) { events.record_need(std::move(text)); });
  leader_->chunks.start();
  leader_->trees.start();
  leader_->events.start();
  leader_->warnings.start();
  leader_->finalizer.start();
}

void Leadership::end_term() {
  core_.set_serving(false);
  leader_.reset();
}

Task<void> Leadership::stop() {
  co_await connections_.stop();
  co_await core_.wait_for_pools();
}

Task<Result<RpcMessage>> Leadership::answer(RpcRequest request) {
  if (!core_.leading()) co_return core_.not_leader();
  const MethodTable::Entry& method = leader_->methods.entries().at(request.method);
  const bool audited = method.describe != nullptr;
  std::optional<Result<RpcMessage>> reply = co_await leader_->requests.run(method.handler(std::move(request)));
  if (reply) co_return std::move(*reply);
  if (audited) co_return Error(ErrorCode::kUnavailable, "leadership was lost: the outcome is unknown");
  co_return core_.not_leader();
}

// This runs outside of any term, because changes of the group are audited, too, and may end one.
Task<Result<RpcMessage>> Leadership::run_audited(std::string name, RpcHandler handler, RpcRequest request) {
  const std::string words = co_await action_words(&core_, request.method, std::move(name), request.message);
  const std::string text = administrator_words(*request.connection) + " " + words;
  // After this request, another master leads.
  const bool record_first = core_.leading() && request.method == Method<TransferLeadershipRequest>::kId;
  if (record_first) co_await leader_->requests.run(leader_->events.record_transfer(text));
  Result<RpcMessage> result = co_await handler(std::move(request));
  if (result && !record_first && leader_) co_await leader_->requests.run(leader_->events.record_action(text));
  co_return result;
}

const Overview* Leadership::overview() const {
  return leader_ ? &leader_->chunks.overview() : nullptr;
}

std::optional<ExpiringCertificates> Leadership::expiring_certificates() const {
  if (!leader_) return std::nullopt;
  return leader_->certificates.expiring(leader_->chunks.overview().servers());
}

std::vector<Warning> Leadership::warnings() const {
  return leader_ ? leader_->warnings.warnings() : std::vector<Warning>();
}

void Leadership::look_at_mounts() {
  if (leader_) leader_->certificates.look_at_mounts();
}

}  // namespace cairn
