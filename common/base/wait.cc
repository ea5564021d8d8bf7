#include "common/base/wait.h"

#include <algorithm>
#include <array>
#include <functional>
#include <utility>

#include "common/base/bytes.h"

namespace cairn {

namespace {

struct WaitWords {
  std::string_view name;
  std::string_view text;
};

// By WaitKind.
constexpr auto kWaitWords = std::to_array<WaitWords>({
    {.name = "other", .text = "other"},
    {.name = "network", .text = "network"},
    {.name = "server", .text = "processing"},
    {.name = "other", .text = "other"},  // the number 3 is unused
    {.name = "no_answer", .text = "no answer"},
    {.name = "disk_queue", .text = "queue of disk"},
    {.name = "disk", .text = "disk"},
    {.name = "log", .text = "log sync"},
    {.name = "recall", .text = "recall from"},
    {.name = "leader", .text = "no master leads"},
    {.name = "reclaim", .text = "reports of mounts after an election"},
    {.name = "lock", .text = "file lock"},
    {.name = "memory", .text = "memory for changes, held up by"},
    {.name = "freeze", .text = "freeze for a snapshot or a quota"},
    {.name = "quota", .text = "share of a quota"},
    {.name = "rate_limit", .text = "rate limit"},
});

const WaitWords& words_of(WaitKind kind) {
  const size_t index = std::to_underlying(kind);
  return kWaitWords.at(index < kWaitWords.size() ? index : 0);
}

}  // namespace

std::string_view to_string(WaitKind kind) {
  return words_of(kind).name;
}

std::string describe(const Wait& wait) {
  std::string text = wait.server.empty() ? "" : wait.server + ": ";
  text += words_of(wait.kind).text;
  return wait.object.empty() ? text : text + " " + wait.object;
}

void add_wait(std::vector<Wait>& waits, Wait wait) {
  if (wait.time_us == 0) return;
  for (Wait& known : waits) {
    if (known.kind != wait.kind || known.server != wait.server || known.object != wait.object) continue;
    known.time_us += wait.time_us;
    return;
  }
  waits.push_back(std::move(wait));
}

void keep_longest(std::vector<Wait>& waits) {
  std::ranges::sort(waits, std::greater<>(), &Wait::time_us);
  if (waits.size() > kWaitsMax) waits.resize(kWaitsMax);
}

std::string encode_waits(const std::vector<Wait>& waits) {
  ByteWriter out;
  for (const Wait& wait : waits) {
    out.u8(std::to_underlying(wait.kind));
    out.u32(static_cast<uint32_t>(std::min<uint64_t>(wait.time_us, UINT32_MAX)));
    out.string(std::string_view(wait.server).substr(0, kWaitNameBytesMax));
    out.string(std::string_view(wait.object).substr(0, kWaitNameBytesMax));
  }
  return out.take();
}

std::vector<Wait> decode_waits(std::string_view bytes) {
  std::vector<Wait> waits;
  for (ByteReader in(bytes); !in.at_end() && waits.size() < kWaitsMax;) {
    Wait wait;
    wait.kind = static_cast<WaitKind>(in.u8());
    wait.time_us = in.u32();
    wait.server = in.string().substr(0, kWaitNameBytesMax);
    wait.object = in.string().substr(0, kWaitNameBytesMax);
    if (!in.ok()) break;
    waits.push_back(std::move(wait));
  }
  return waits;
}

}  // namespace cairn
