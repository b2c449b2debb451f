#pragma once
#include "cli/command.h"

namespace ginnel::cli {

// Connects the process's standard input and output to a TCP port, through the daemon.
Outcome run_netcat(Context& context, const Arguments& arguments, const std::string& host,
                   std::uint16_t port);

}  // namespace ginnel::cli
