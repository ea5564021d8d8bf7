#include "chunkserver/agent/disk_facts.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cstdio>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <fstream>
#include <iterator>
#include <string_view>

#include "common/proto/disk_state.h"
#include "common/runtime/storage_below.h"

namespace cairn {

namespace {

// Empty if the name is not safe in a command line.
std::string ask_smartctl(const std::string& device) {
  std::string output;
  if (!std::ranges::all_of(device, [](unsigned char c) { return std::isalnum(c) || c == '-'; })) return output;
  std::FILE* pipe = ::popen(("smartctl --health /dev/" + device + " 2>/dev/null").c_str(), "re");
  if (pipe == nullptr) return output;
  std::array<char, 4096> part{};
  while (size_t size = std::fread(part.data(), 1, part.size(), pipe))
    output.append(part.data(), size);
  ::pclose(pipe);
  return output;
}

// `text` begins with the verdict. A SCSI disk names the cause there. For NVMe, each cause has a line below it.
bool is_only_temperature(std::string_view text) {
  if (text.starts_with("warning - specified temperature exceeded")) return true;
  constexpr std::string_view kNvme = "failed!\n- temperature is above or below threshold\n";
  return text.starts_with(kNvme) && !text.substr(kNvme.size()).starts_with("- ");
}

}  // namespace

std::string smart_health(const std::string& output) {
  for (std::string_view before : {"self-assessment test result: ", "SMART Health Status: "}) {
    const size_t at = output.find(before);
    if (at == std::string::npos) continue;
    std::string text = output.substr(at + before.size());
    std::ranges::transform(text, text.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
    if (is_only_temperature(text)) return kSmartTemperature;
    text = text.substr(0, text.find('\n'));
    return text == "ok" ? "passed" : text;
  }
  return {};
}

// storage_below() names an NVMe disk after its first namespace, which need not exist. All report the same health.
std::string DiskHealth::block_device(const std::string& disk) const {
  std::error_code failed;
  if (!disk.starts_with("nvme") || std::filesystem::exists(block_ / disk, failed)) return disk;
  const std::string stem = disk.substr(0, disk.rfind('n') + 1);
  std::filesystem::directory_iterator device(block_, failed);
  for (; !failed && device != std::filesystem::directory_iterator(); device.increment(failed)) {
    if (std::string name = device->path().filename(); name.starts_with(stem)) return name;
  }
  return disk;
}

std::string DiskHealth::description(const std::string& device) const {
  std::string model = text_in_sysfs(block_ / device / "device/model");
  model.erase(model.find_last_not_of(' ') + 1);
  return model.empty() ? device : device + ", " + model;
}

std::string DiskHealth::verdict(const std::string& device) {
  std::ifstream report(reports_ / device);
  const std::string now =
      smart_health(report ? std::string(std::istreambuf_iterator<char>(report), {}) : ask_smartctl(device));
  const std::string key = description(device);
  const std::scoped_lock lock(mutex_);
  std::string& bad = bad_[key];
  const SmartVerdict kind = smart_verdict(now);
  if (kind != SmartVerdict::kUnknown) bad = kind == SmartVerdict::kPassed ? "" : now;
  return bad.empty() ? now : bad;
}

DiskFacts DiskHealth::facts(const std::vector<std::string>& of_data, const std::vector<std::string>& of_index) {
  if (of_data.empty()) return {};
  std::vector<std::string> devices;
  for (const std::string& disk : of_data)
    devices.push_back(block_device(disk));
  const std::string name = devices.size() == 1 ? description(devices[0]) : fmt::to_string(fmt::join(devices, " + "));
  for (const std::string& disk : of_index) {
    if (std::ranges::count(of_data, disk) == 0) devices.push_back(block_device(disk));
  }
  if (devices.size() == 1) return {name, verdict(devices[0])};

  std::map<SmartVerdict, std::vector<std::string>> by_kind;
  for (size_t i = 0; i < devices.size(); ++i) {
    std::string text = verdict(devices[i]);
    if (i >= of_data.size() && smart_verdict(text) == SmartVerdict::kFailing) text.insert(0, kSmartOfIndex);
    by_kind[smart_verdict(text)].push_back(fmt::format("{} on {}", text.empty() ? "unknown" : text, devices[i]));
  }
  const auto& [worst, texts] = *by_kind.rbegin();
  if (worst == SmartVerdict::kPassed) return {name, "passed"};
  if (worst == SmartVerdict::kUnknown && by_kind.size() == 1) return {name, ""};
  return {name, fmt::to_string(fmt::join(texts, ", "))};
}

}  // namespace cairn
