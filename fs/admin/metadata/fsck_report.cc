#include "fs/admin/metadata/fsck_report.h"

#include <memory>
#include <utility>

#include "common/dump/dump_format.h"
#include "fs/admin/metadata/metadata_export.h"
#include "fs/admin/metadata/scratch_memory.h"

namespace cairn {

void FsckReport::add_note(Finding note) {
  ++notes;
  ++notes_of[note.what];
  findings.push_back(std::move(note));
}

Result<FsckReport> check_export(const std::string& path, ProgressLine& progress,
                                const std::optional<AnsweringServers>& answering) {
  constexpr uint64_t kPasses = 3;  // of check_metadata()
  uint64_t passes = 0;
  DumpHeader header;
  const RecordSource records = [&](const RecordVisit& visit) -> Result<void> {
    Result<DumpSummary> read = read_export(path, progress, visit, {.index = passes++, .count = kPasses});
    if (!read) return read.error();
    header = read->header;
    return {};
  };
  ScratchMemory tables;
  Result<CheckReport> checked = check_metadata(records, kFindingsMax, answering, &tables);
  if (!checked) return checked.error();
  return FsckReport{std::move(*checked), header.cluster};
}

}  // namespace cairn
