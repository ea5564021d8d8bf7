// Judges the examination of a cluster. Pure.
#pragma once

#include "fs/admin/doctor/diagnosis.h"
#include "fs/admin/doctor/examination.h"

namespace cairn {

void check_examination(const Examination& examination, Diagnosis& diagnosis);

}  // namespace cairn
