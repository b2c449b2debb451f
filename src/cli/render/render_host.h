// Formats `doctor` and `netcheck` results as text.
#pragma once
#include <string>

#include "cli/diagnostics/doctor.h"
#include "cli/diagnostics/netcheck.h"
#include "cli/render/render.h"

namespace ginnel::cli {

// Lists applied fixes, then one line per check with any suggested fix below it.
std::string render_checks(const diagnostics::Diagnosis& diagnosis, const Style& style);
std::string render_netcheck(const diagnostics::NetcheckReport& report);

}  // namespace ginnel::cli
