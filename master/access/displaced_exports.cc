#include "master/access/displaced_exports.h"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "common/base/shell_word.h"
#include "common/proto/warnings.h"
#include "master/access/client_access.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/directory_at.h"

namespace cairn {
namespace {

constexpr size_t kDisplacedWarningsMax = 5;

bool grants_more(const ExportRule& other, const ExportRule& rule) {
  return is_narrower(&other, &rule) || (rule.rate.any() && !other.rate.any());
}

// The rule that applies to the client in the first directory of `way`, which leads up to the root.
std::optional<ExportRule> rule_at_start(const ExportRules& rules, const std::vector<InodeId>& way,
                                        const ClientName& client) {
  const std::map<InodeId, ExportRule> closest = closest_rules(rules, client);
  const auto first = std::ranges::find_if(way, [&closest](InodeId above) { return closest.contains(above); });
  return first == way.end() ? std::nullopt : std::optional(closest.at(*first));
}

// The export that now gives a client of `rule` more rights at its path. An export of the new directory to the same
// client is the administrator's decision, whatever it allows.
std::optional<ExportRule> wider_export_at_path(const RecordReader& records, const ExportRules& rules,
                                               const ExportRule& rule) {
  const InodeId present = directory_at(records, kRootInode, rule.path);
  if (!present || present == rule.directory) return std::nullopt;
  std::vector<InodeId> way;
  records.each_above(present, [&way](InodeId above) {
    way.push_back(above);
    return true;
  });
  ExportRules on_way;
  for (const ExportRule& other : rules) {
    if (other.directory == present && other.client == rule.client) return std::nullopt;
    if (std::ranges::count(way, other.directory) > 0) on_way.push_back(other);
  }
  for (const ExportRule& other : on_way) {
    if (!grants_more(other, rule)) continue;
    const std::optional<ClientName> client = client_of_both(rule.client, other.client);
    if (client && rule_at_start(on_way, way, *client) == other) return other;
  }
  return std::nullopt;
}

// Those of `cairn export add`.
std::string options_of_export(const ExportRule& rule) {
  std::string options = "--client " + shell_word(rule.client);
  if (rule.read_only) options += " --read-only";
  if (rule.squash == ExportRule::Squash::kRoot) options += " --root-squash";
  if (rule.squash != ExportRule::Squash::kNobody) options += fmt::format(" --as {}:{}", rule.uid, rule.gid);
  for (const uint32_t group : rule.groups)
    options += fmt::format(",{}", group);
  if (rule.rate.bytes_per_second != 0) options += fmt::format(" --bytes-per-second {}", rule.rate.bytes_per_second);
  if (rule.rate.changes_per_second != 0)
    options += fmt::format(" --changes-per-second {}", rule.rate.changes_per_second);
  return options;
}

Warning warn_of_displaced(const RecordReader& records, const ExportRule& rule, const ExportRule& wider) {
  const bool exists = find_directory(records, rule.directory).has_value();
  const std::string path = shell_word(rule.path);
  const std::string accept =
      exists ? "add the export again, with the same options, at the path that 'cairn export list' shows"
             : fmt::format("run 'cairn export remove {} --client {}'", path, shell_word(rule.client));
  return make_warning(
      WarningCode::kExportDisplaced,
      fmt::format("the export of {} to {} has {} with its directory. Another directory has that path "
                  "now, where the wider export of {} to {} applies",
                  rule.path, rule.client, exists ? "moved away" : "ended", wider.path, wider.client),
      fmt::format("if the new directory succeeds the old one, give {} the same rights there, with 'cairn "
                  "export add {} {}'. If it is unrelated, that could open it too far: then {}",
                  rule.client, path, options_of_export(rule), accept));
}

std::vector<Warning> find_displaced_exports(const RecordReader& records, const ExportRules& rules) {
  std::vector<Warning> warnings;
  std::set<std::pair<std::string, std::string>> found;  // each replacement of a directory can leave a rule behind
  for (const ExportRule& rule : rules) {
    if (!grants_more(open_to_all(), rule)) continue;
    const std::optional<ExportRule> wider = wider_export_at_path(records, rules, rule);
    if (wider && found.emplace(rule.path, rule.client).second && found.size() <= kDisplacedWarningsMax)
      warnings.push_back(warn_of_displaced(records, rule, *wider));
  }
  if (found.size() > kDisplacedWarningsMax) {
    warnings.push_back(make_warning(WarningCode::kExportDisplaced,
                                    fmt::format("other directories have taken the paths of {} more exports",
                                                found.size() - kDisplacedWarningsMax)));
  }
  return warnings;
}

}  // namespace

Task<std::vector<Warning>> displaced_export_warnings(MasterCore* core) {
  const std::shared_ptr<const ExportRules> rules = core->machine().exports();
  if (!rules) co_return std::vector<Warning>();
  auto ask = [rules](Machine& machine, ReadMode mode) {
    return machine.read(mode, [&rules](const RecordReader& records) -> Result<std::vector<Warning>> {
      return find_displaced_exports(records, *rules);
    });
  };
  const Result<std::vector<Warning>> found = co_await core->read(std::move(ask));
  co_return found.value_or(std::vector<Warning>());
}

}  // namespace cairn
