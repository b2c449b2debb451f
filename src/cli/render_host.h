// Formats `doctor` and `netcheck` results as text.
#pragma once
#include <string>

#include "cli/render.h"
#include "daemon/diagnostics/doctor.h"
#include "daemon/diagnostics/netcheck.h"

namespace ginnel::cli {

// Lists applied fixes, then one line per check with any suggested fix below it.
std::string render_checks(const diagnostics::Diagnosis& diagnosis, const Style& style);
std::string render_netcheck(const diagnostics::NetcheckReport& report);

}  // namespace ginnel::cli
