// Kernel entropy, read once per node to seed its Rng. Thread-safe.
#pragma once
#include <ginnel/error.h>

#include "base/rng.h"

namespace ginnel::io {

// Reads 32 bytes from the kernel, which may block during early boot. Fails with kInternal if the
// call is unavailable.
Result<Rng::Key, Error> entropy();

}  // namespace ginnel::io
