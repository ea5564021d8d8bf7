// RpcClient: chooses the connection of each call.
#include <algorithm>
#include <utility>

#include "common/rpc/client_core.h"
#include "common/rpc/rpc.h"

namespace cairn {

namespace {

// After this error of a lane that could not connect. Another attempt would only delay the news that the server is down.
bool may_use_main(ErrorCode code) {
  return code != ErrorCode::kUnavailable && code != ErrorCode::kTimeout && code != ErrorCode::kCancelled;
}

Task<void> stop_all(std::vector<std::shared_ptr<ClientCore>> cores) {
  for (const std::shared_ptr<ClientCore>& core : cores)
    core->cancel_calls();
  for (const std::shared_ptr<ClientCore>& core : cores)
    co_await core->stop();
}

}  // namespace

RpcClient::RpcClient(World& world, Address address, RpcClientOptions options)
    : core_(std::make_shared<ClientCore>(world, std::move(address), std::move(options))) {
  core_->look_up_early();
}

RpcClient::~RpcClient() {
  core_->abandon();
  for (const std::shared_ptr<ClientCore>& lane : lanes_)
    lane->abandon();
}

const std::vector<std::shared_ptr<ClientCore>>& RpcClient::lanes() {
  if (lanes_.empty()) lanes_ = core_->make_lanes();
  return lanes_;
}

Duration RpcClient::round_trip() const {
  Duration quickest = core_->round_trip();
  for (const std::shared_ptr<ClientCore>& lane : lanes_)
    quickest = std::min(quickest, lane->round_trip());
  return quickest == Duration::max() ? Duration::zero() : quickest;
}

uint64_t RpcClient::retransmissions() const {
  return core_->retransmissions();
}

TimePoint RpcClient::looked_up_at() const {
  TimePoint latest = core_->looked_up_at();
  for (const std::shared_ptr<ClientCore>& lane : lanes_)
    latest = std::max(latest, lane->looked_up_at());
  return latest;
}

void RpcClient::open_lanes() {
  for (const std::shared_ptr<ClientCore>& lane : lanes())
    lane->connect();
}

Task<Result<RpcMessage>> RpcClient::call(MethodId method, RpcMessage request, CallOptions options) {
  std::shared_ptr<ClientCore> main = core_;  // this object may be destroyed during the call
  std::shared_ptr<ClientCore> lane = options.lane && !lanes().empty() ? lanes_[*options.lane % lanes_.size()] : nullptr;
  if (lane && !options.in_order && !lane->connected()) {
    lane->connect();
    lane = nullptr;
  }
  if (lane) {
    PendingCall call(std::move(lane), method, std::move(request), options);
    call.core->submit(call);
    co_await call;
    if (call.written_at != 0 || !may_use_main(call.result->code())) co_return std::move(*call.result);
    request = std::move(call.request);
  }
  PendingCall call(std::move(main), method, std::move(request), options);
  call.core->submit(call);
  co_await call;
  co_return std::move(*call.result);
}

void RpcClient::post(MethodId method, RpcMessage request) {
  core_->post(method, std::move(request));
}

const Address& RpcClient::address() const {
  return core_->address();
}
bool RpcClient::connected() const {
  return core_->connected();
}
void RpcClient::set_cluster(ClusterId cluster) {
  core_->set_cluster(cluster);
  for (const std::shared_ptr<ClientCore>& lane : lanes_)
    lane->set_cluster(cluster);
}
void RpcClient::on_disconnect(std::function<void()> callback) {
  core_->on_disconnect(std::move(callback));
}
void RpcClient::drop(const std::string& why) {
  core_->drop(why);
  for (const std::shared_ptr<ClientCore>& lane : lanes_)
    lane->drop(why);
}
const Hello* RpcClient::server_hello() const {
  return core_->server_hello();
}
Task<void> RpcClient::stop() {
  std::vector<std::shared_ptr<ClientCore>> cores = lanes_;
  cores.push_back(core_);
  return stop_all(std::move(cores));
}

}  // namespace cairn
