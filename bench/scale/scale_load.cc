// Plays the chunkservers or mounts of a large cluster against real masters, or sends requests about its files.
// The scripts beside it run this program, and read the lines of JSON that it prints.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include "bench/scale/played_mount.h"
#include "bench/scale/played_server.h"
#include "bench/scale/requests.h"
#include "common/base/log.h"
#include "common/runtime/real_world.h"
#include "common/runtime/resource_limits.h"
#include "common/tls/tls_settings.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kOpenedAtOnce = 50;

void say(const std::string& line) {
  std::puts(line.c_str());
  std::fflush(stdout);
}

// Ends the process at once: played servers and mounts cannot be stopped.
[[noreturn]] void give_up(const Error& error) {
  std::fprintf(stderr, "scale_load: %s\n", error.message().c_str());
  std::_Exit(1);
}

// When all servers have registered, two of them lose a chunk. Prints how long the order to copy it takes. Without
// files, prints an empty line of JSON.
Task<int> play_servers(World& world, LargeCluster cluster, std::vector<Address> masters) {
  TaskGroup tasks(world.executor(), world.clock());
  const ChunkId lost{cluster.files == 0 ? 0 : 1 + world.random().below(cluster.files)};
  bool ordered = false;
  std::deque<PlayedServer> servers;
  for (ServerId id{1}; id.value <= cluster.servers; ++id.value) {
    servers.emplace_back(world, cluster, id, masters, [&](ChunkId chunk) { ordered |= chunk == lost; });
    if (const Result<void> started = servers.back().start(); !started) give_up(started.error());
  }
  while (!std::ranges::all_of(servers, &PlayedServer::registered))
    (void)co_await tasks.sleep_for(10ms);
  const TimePoint begun = world.clock().now();
  if (lost) {
    co_await servers[cluster.holders(lost)[0].value - 1].lose(lost);
    co_await servers[cluster.holders(lost)[1].value - 1].lose(lost);
    while (!ordered && world.clock().now() < begun + 60s)
      (void)co_await tasks.sleep_for(1ms);
  }
  say(lost ? fmt::format(R"({{"last_copy_ms": {}}})", (world.clock().now() - begun) / 1ms) : "{}");
  for (;;)
    (void)co_await tasks.sleep_for(1h);
}

Task<void> open_mount(PlayedMount* mount) {
  const Result<void> started = co_await mount->start();
  if (!started) give_up(started.error());
}

// When all sessions are open, prints once per second how many messages the mounts have got.
Task<int> play_mounts(World& world, std::vector<Address> masters, uint64_t count) {
  TaskGroup tasks(world.executor(), world.clock());
  std::deque<PlayedMount> mounts;
  while (mounts.size() < count) {
    TaskGroup opening(world.executor(), world.clock());
    for (uint64_t i = 0; i < kOpenedAtOnce && mounts.size() < count; ++i)
      opening.spawn(open_mount(&mounts.emplace_back(world, masters)));
    co_await opening.stop();
  }
  for (;;) {
    (void)co_await tasks.sleep_for(1s);
    uint64_t messages = 0;
    for (const PlayedMount& mount : mounts)
      messages += mount.messages();
    say(fmt::format(R"({{"messages": {}}})", messages));
  }
}

Task<int> measure(World& world, LargeCluster cluster, std::vector<Address> masters, RequestOptions options) {
  const Result<std::string> figures = co_await send_requests(world, cluster, std::move(masters), std::move(options));
  if (!figures) give_up(figures.error());
  say(*figures);
  co_return 0;
}

int run(int argc, char** argv) {
  CLI::App app("Play chunkservers or mounts, or send requests", "scale_load");
  std::string role;
  std::string tls_folder;
  std::vector<std::string> names;
  LargeCluster cluster;
  RequestOptions requests;
  uint64_t mounts = 0;
  app.add_option("role", role)
      ->required()
      ->check(CLI::IsMember({"servers", "mounts", "lookup", "create", "chmod", "status"}));
  app.add_option("--masters", names, "HOST:PORT,...")->required()->delimiter(',');
  app.add_option("--tls", tls_folder, "Directory with the role's certificate; without: no TLS");
  app.add_option("--files", cluster.files, "As for scale_state, like the next two");
  app.add_option("--servers", cluster.servers);
  app.add_option("--first-port", cluster.first_port);
  app.add_option("--mounts", mounts);
  app.add_option("--in-flight", requests.in_flight);
  app.add_option("--seconds", requests.seconds);
  app.add_option("--count", requests.count, "Stop after this many requests");
  app.add_option("--per-second", requests.per_second, "0: as many as possible");
  CLI11_PARSE(app, argc, argv);
  if (role != "mounts" && ((cluster.files == 0 && role != "servers") || cluster.servers < LargeCluster::kCopies))
    give_up(Error(ErrorCode::kInvalid, "give --files and --servers"));

  std::vector<Address> masters;
  for (const std::string& name : names) {
    Result<Address> address = parse_address(name);
    if (!address) give_up(address.error());
    masters.push_back(std::move(*address));
  }
  set_log_level(LogLevel::kError);
  (void)usable_files();  // raises the limit
  const std::unique_ptr<RealWorld> world = RealWorld::make({});
  if (!tls_folder.empty()) {
    const auto used =
        use_tls(*world, {.mode = "on"}, role == "servers" ? PeerRole::kChunkserver : PeerRole::kClient, {tls_folder});
    if (!used) give_up(used.error());
  }
  if (role == "servers") return world->run(play_servers(*world, cluster, masters));
  if (role == "mounts") return world->run(play_mounts(*world, masters, mounts));
  requests.kind = role;
  return world->run(measure(*world, cluster, masters, requests));
}

}  // namespace
}  // namespace cairn

int main(int argc, char** argv) try { return cairn::run(argc, argv); } catch (const std::exception& error) {
  std::fprintf(stderr, "scale_load: %s\n", error.what());
  return 1;
}
