#include "fs/mount/restart/succession.h"

#include <algorithm>
#include <charconv>
#include <fmt/format.h>
#include <map>
#include <poll.h>
#include <ranges>

namespace cairn {

namespace {
constexpr Duration kStarted = std::chrono::seconds(2);  // a process that crashes earlier has failed to start
constexpr std::string_view kReason = "reason=";         // the last key: its value may contain commas
}  // namespace

MountFiles MountFiles::take(std::vector<OwnedFile> files, uint32_t device_number) {
  files.resize(6);
  return {.device = files[0].release(),
          .memory = files[1].release(),
          .control = {files[2].release(), files[3].release()},
          .device_number = device_number,
          .gate = {.connection = files[4].release(), .envelope = files[5].release()}};
}

bool MountFiles::connected() const {
  pollfd state{.fd = device, .events = 0, .revents = 0};
  return device >= 0 && ::poll(&state, 1, 0) == 0;
}

void MountFiles::close() {
  for (int fd : all())
    OwnedFile{fd} = {};
  *this = {};
}

std::vector<int> Succession::descriptors() const {
  const std::array own = files.all();
  std::vector<int> all(own.begin(), own.end());
  all.insert(all.end(), {previous_program, requester, keeper, credentials, mount_namespace});
  std::erase(all, -1);
  return all;
}

std::string to_text(const Succession& succession) {
  const MountFiles& files = succession.files;
  return fmt::format(
      "device={},memory={},abort={},waiting={},minor={},planned={:d},own_fault={:d},failed_starts={},since_ns={},"
      "session={},previous_program={},requester={},keeper={},credentials={},gate={},envelope={},namespace={},{}{}",
      files.device, files.memory, files.control[0], files.control[1], files.device_number, succession.planned,
      succession.own_fault, succession.failed_starts, succession.since.time_since_epoch().count(),
      static_cast<int64_t>(succession.session.value), succession.previous_program, succession.requester,
      succession.keeper, succession.credentials, files.gate.connection, files.gate.envelope, succession.mount_namespace,
      kReason, succession.reason);
}

Result<Succession> parse_succession(std::string_view text) {
  const size_t reason = std::min(text.find(kReason), text.size());
  std::map<std::string_view, int64_t> numbers;
  for (auto part : text.substr(0, reason) | std::views::split(',')) {
    const std::string_view pair(part);
    const size_t equals = pair.find('=');
    if (equals != pair.npos)
      std::from_chars(&pair[equals] + 1, std::to_address(pair.end()), numbers[pair.substr(0, equals)]);
  }
  auto file = [&numbers](std::string_view key) { return numbers.contains(key) ? static_cast<int>(numbers[key]) : -1; };
  if (file("memory") < 0) return Error(ErrorCode::kInvalid, "--take-over is only for the watchdog of a mount");
  return Succession{.files = {.device = file("device"),
                              .memory = file("memory"),
                              .control = {file("abort"), file("waiting")},
                              .device_number = static_cast<uint32_t>(numbers["minor"]),
                              .gate = {.connection = file("gate"), .envelope = file("envelope")}},
                    .reason = std::string(text.substr(std::min(reason + kReason.size(), text.size()))),
                    .planned = numbers["planned"] != 0,
                    .own_fault = numbers["own_fault"] != 0,
                    .failed_starts = static_cast<uint32_t>(numbers["failed_starts"]),
                    .since = TimePoint(Duration(numbers["since_ns"])),
                    .session = SessionId(static_cast<uint64_t>(numbers["session"])),
                    .previous_program = file("previous_program"),
                    .requester = file("requester"),
                    .keeper = file("keeper"),
                    .credentials = file("credentials"),
                    .mount_namespace = file("namespace")};
}

uint32_t count_failed_starts(uint32_t before, const Death& death) {
  const bool failed = !death.was_ready || (death.own_fault && death.worked < kStarted);
  return failed ? before + 1 : 0;
}

Duration pause_before_start(uint32_t failed_starts) {
  if (failed_starts >= Succession::kFailedStartsTrusted) return std::chrono::seconds(5);
  return std::chrono::milliseconds(failed_starts == 0 ? 0 : 50 << failed_starts);
}

}  // namespace cairn
