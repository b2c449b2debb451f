// Reads the input files that are named on the command line.
#pragma once
#include <ginnel/error.h>

#include <string>

#include "cli/context.h"

namespace ginnel::cli {

// Reads all of `file`, which may be a pipe or "-" for standard input. Errors: kFile (also for more
// than `bytes_max` bytes), kPermission, kCancelled.
Result<std::string, Error> read_input(const Context& context, const std::string& file,
                                      std::size_t bytes_max = std::size_t{1} << 20);

}  // namespace ginnel::cli
