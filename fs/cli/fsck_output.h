// The output of `cairn fsck`.
#pragma once

#include "fs/admin/metadata/fsck_report.h"

namespace cairn {

// Prints each error, one note of each kind (all of them with `all_notes`), and a summary; as JSON all findings.
void print_text(const FsckReport& report, bool repairing, bool all_notes);
void print_json(const FsckReport& report);

}  // namespace cairn
