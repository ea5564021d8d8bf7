#include "master/core/log_backup.h"

#include <utility>

#include "common/base/bytes.h"
#include "master/core/command_codec.h"
#include "master/namespace/keys.h"
#include "master/proto/log_entry.h"

namespace cairn {

namespace {
constexpr auto kEntryKind = static_cast<keys::Kind>('L');
}

std::string LogBackupWriter::header(ClusterId cluster, int64_t wall_ns) {
  return writer_.header({.cluster = cluster, .wall_ns = wall_ns, .program = "cairn-master"});
}

Result<std::string> LogBackupWriter::add(const LogPart& part) {
  LogEntryBuilder builder;
  for (const LogPart::Entry& entry : part.entries) {
    Result<LogEntryView> view = decode_log_entry(entry.payload);
    if (!view) return view.error().in("log entry " + std::to_string(entry.index));
    for (const std::string_view command : view->commands) {
      if (!holds_secret(command)) builder.add(command);
    }
    ByteWriter value;
    value.u64(entry.term);
    value.string(builder.finish(view->fields));
    writer_.add(keys::prefix(kEntryKind, entry.index), value.str());
  }
  return writer_.page_full() ? writer_.page() : std::string();
}

Result<std::string> LogBackupWriter::end() {
  Result<std::string> last = writer_.page_empty() ? std::string() : writer_.page();
  if (last) *last += writer_.end();
  return last;
}

Result<LogEntry> decode_backup_entry(std::string_view key, std::string_view value) {
  if (key.size() != keys::prefix(kEntryKind, 0).size() || !key.starts_with(keys::prefix(kEntryKind)))
    return Error(ErrorCode::kCorrupt, "a backup of the log has a record with an invalid key");
  ByteReader in(value);
  const uint64_t term = in.u64();
  const std::string_view payload = in.string();
  if (Result<void> whole = in.finish("an entry in a backup of the log"); !whole) return whole.error();
  Result<LogEntryView> view = decode_log_entry(payload);
  if (!view) return view.error();
  LogEntry entry;
  entry.context = {.index = keys::first_id(key),
                   .term = term,
                   .log_time_ms = view->fields.log_time_ms,
                   .wall_ns = view->fields.wall_ns,
                   .seed = view->fields.seed};
  for (const std::string_view bytes : view->commands) {
    Result<Command> command = decode_command(bytes);
    if (!command) return command.error().in("log entry " + std::to_string(entry.context.index));
    entry.commands.push_back(std::move(*command));
  }
  return entry;
}

}  // namespace cairn
