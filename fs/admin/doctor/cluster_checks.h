// Judges the examination of a cluster. Pure.
#pragma once

#include "fs/admin/doctor/diagnosis.h"
#include "fs/admin/doctor/examination.h"

namespace cairn {

void check_examination(const Examination& examination, Diagnosis& diagnosis);
// For a machine that knows no cluster.
void check_stored_certificates(const std::vector<StoredCertificate>& stored, WallTime now, Diagnosis& diagnosis);

}  // namespace cairn
