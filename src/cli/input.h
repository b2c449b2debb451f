// Reads the input files that are named on the command line.
#pragma once
#include <ginnel/error.h>

#include <optional>
#include <string>

#include "cli/context.h"

namespace ginnel::cli {

// Reads all of `file`, which may be a pipe or "-" for standard input. Errors: kFile (also for a
// long file), kTooLarge (standard input), kPermission, kCancelled.
Result<std::string, Error> read_input(const Context& context, const std::string& file,
                                      std::size_t bytes_max = std::size_t{1} << 20);
// Returns an argument DATA, or all of standard input for "-", up to the size of a message.
Result<std::string, Error> read_data(const Context& context, const std::string& argument);
// Returns the next line of standard input, within the same limit, or nullopt at its end.
Result<std::optional<std::string>, Error> read_line(const Context& context);

}  // namespace ginnel::cli
