// Configuration reload: applies the keys that can change at run time and lists those that need a
// restart. Performs no I/O.
#pragma once
#include <string>
#include <vector>

#include "config/load.h"

namespace ginnel::config {

struct ReloadPlan {
  std::vector<std::string> changed;  // applied keys, in schema order
  std::vector<std::string> restart;  // changed keys that need a restart
};

// `file` must have no problems. Keys in `restart` keep their old value in `running`, so a second
// call reports them again.
ReloadPlan apply_reload(LoadedConfig& running, const LoadedConfig& file);

}  // namespace ginnel::config
