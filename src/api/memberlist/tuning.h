// Applies a program's Tuning to a preset.
//
//   if (auto done = apply(options.tuning, config); !done) return Fail(done.error());
#pragma once
#include <ginnel/error.h>
#include <ginnel/memberlist_tuning.h>

#include "proto/swim/config.h"

namespace ginnel::gossip {

// Errors: kUsage; its text names the wrong setting. Do not use the config after an error.
Result<void, Error> apply(const Tuning& tuning, swim::Config& config);

}  // namespace ginnel::gossip
