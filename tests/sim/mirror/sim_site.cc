#include "tests/sim/mirror/sim_site.h"

#include "fs/mirror/service/serve.h"
#include "fs/mirror/service/standby.h"
#include "tests/sim/tree_model.h"

namespace cairn::mirror {
namespace {

constexpr int kObserverAttempts = 10;

template <class Attempt>
auto patiently(Simulator& simulator, Attempt attempt) {
  auto result = attempt();
  for (int i = 1; !result && i < kObserverAttempts; ++i) {
    simulator.run_for(2s);
    result = attempt();
  }
  return result;
}

}  // namespace

SimSite::SimSite(Simulator& simulator, const std::string& name, SimClusterOptions options)
    : name_(name),
      cluster_(simulator, name + "-", std::move(options)),
      pull_node_(simulator.add_node(name + "-pull")),
      serve_node_(simulator.add_node(name + "-serve")),
      command_node_(simulator.add_node(name + "-command")) {}

SimSite::~SimSite() {
  for (SimNode* node : {&pull_node_, &serve_node_, &command_node_})
    kill(*node);
}

void SimSite::kill(SimNode& node) {
  if (node.running()) node.crash(Crash::kProcess);
}

Result<void> SimSite::start() {
  if (!cluster_.start()) return Error(ErrorCode::kTimeout, "the cluster did not start");
  const Result<Entry> top = observe(observer().make_directory(kRootInode, "top", 0755, {}));
  const Result<Entry> outside = top ? observe(observer().make_directory(kRootInode, "outside", 0755, {})) : top;
  if (!outside) return outside.error();
  top_ = top->attributes.inode;
  outside_ = outside->attributes.inode;
  return observe(observer().sync_all(kNever));
}

Result<SiteInfo> SimSite::info() {
  Result<MirrorInfoReply> reply = patiently(
      cluster_.simulator(), [this] { return observe(ask_about_trees(observer(), top_, MirrorInfoRequest{})); });
  if (!reply) return reply.error();
  return SiteInfo{std::move(*reply)};
}

Result<TreePicture> SimSite::picture(InodeId directory, bool marks_lost) {
  return patiently(cluster_.simulator(), [&] { return observe(picture_of(observer(), directory, marks_lost)); });
}

SiteOptions SimSite::site_options(const SimNode& node) {
  return {.client = {.masters = cluster_.addresses(), .host = node.name(), .program = "cairn-sim"}, .path = "/top"};
}

Task<Result<void>> SimSite::run_command(SimNode* node, Site::Role role, Command command) {
  TaskGroup stopper(node->executor(), node->clock());
  const Result<std::unique_ptr<Site>> site = co_await Site::open(*node, site_options(*node), role, stopper);
  if (!site) co_return site.error();
  Result<void> done = co_await command(**site);
  co_await (*site)->close();
  co_return done;
}

SimSite::Outcome SimSite::begin_command(Site::Role role, Command command) {
  auto outcome = std::make_shared<Outcome::element_type>();
  kill(command_node_);
  command_node_.start();
  command_node_.spawn(keep_result(run_command(&command_node_, role, std::move(command)), outcome));
  return outcome;
}

Result<void> SimSite::wait_for(const Outcome& outcome) {
  cluster_.simulator().run_until([&] { return outcome->has_value(); }, kWaitMax);
  return outcome->value_or(Error(ErrorCode::kTimeout, "a command does not end"));
}

Task<Result<void>> SimSite::run_pull(PullOptions options) {
  TaskGroup stopper(pull_node_.executor(), pull_node_.clock());
  Puller puller(pull_node_, site_options(pull_node_), std::move(options), stopper);
  Result<void> done = co_await puller.run();
  co_return done;
}

SimSite::Outcome SimSite::begin_pull(SimSite& source, PullOptions options) {
  auto outcome = std::make_shared<Outcome::element_type>();
  options.sources.emplace_back([this, &source] { return source.connect(pull_node_); });
  kill(pull_node_);
  pull_node_.start();
  pull_node_.spawn(keep_result(run_pull(std::move(options)), outcome));
  return outcome;
}

Task<Result<void>> SimSite::run_standby(PullOptions options) {
  TaskGroup stopper(pull_node_.executor(), pull_node_.clock());
  Result<void> done = co_await stand_by(pull_node_, site_options(pull_node_), std::move(options), stopper);
  co_return done;
}

SimSite::Outcome SimSite::begin_standby(SimSite& source, PullOptions options) {
  auto outcome = std::make_shared<Outcome::element_type>();
  options.sources.emplace_back([this, &source] { return source.connect(pull_node_); });
  kill(pull_node_);
  pull_node_.start();
  pull_node_.spawn(keep_result(run_standby(std::move(options)), outcome));
  return outcome;
}

Task<Result<void>> SimSite::run_failback(PullOptions pull, FailbackOptions options) {
  TaskGroup stopper(command_node_.executor(), command_node_.clock());
  Result<void> done = co_await outcome_of(
      fail_back(command_node_, site_options(command_node_), std::move(pull), std::move(options), stopper));
  co_return done;
}

SimSite::Outcome SimSite::begin_failback(SimSite& source, PullOptions pull, FailbackOptions options) {
  auto outcome = std::make_shared<Outcome::element_type>();
  pull.sources.emplace_back([this, &source] { return source.connect(command_node_); });
  kill(command_node_);
  command_node_.start();
  command_node_.spawn(keep_result(run_failback(std::move(pull), std::move(options)), outcome));
  return outcome;
}

Task<void> SimSite::run_serve(std::unique_ptr<WireEnd> pipe) {
  Command command = [&pipe](Site& site) { return serve(site, *pipe); };
  (void)co_await run_command(&serve_node_, Site::Role::kReader, std::move(command));
  co_await pipe->close();
}

Result<std::unique_ptr<SourceLink>> SimSite::connect(World& world) {
  if (!is_reachable_) return Error(ErrorCode::kUnavailable, "the source cannot be reached");
  wire_ = std::make_shared<Wire>();
  cluster_.simulator().after(10ms, [this, wire = wire_] {
    if (!serve_node_.running()) serve_node_.start();
    serve_node_.spawn(run_serve(std::make_unique<WireEnd>(serve_node_, wire, 1)));
  });
  return std::unique_ptr<SourceLink>(std::make_unique<WireEnd>(world, wire_, 0));
}

void SimSite::set_reachable(bool reachable) {
  is_reachable_ = reachable;
  if (!reachable) wire_->is_closed = true;
}

}  // namespace cairn::mirror
