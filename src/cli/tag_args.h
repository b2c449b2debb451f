// Parses KEY=VALUE arguments such as "role=web".
#pragma once
#include <ginnel/error.h>

#include <span>
#include <string>
#include <string_view>

#include "proto/swim/serf/tags.h"

namespace ginnel::cli {

// Errors: kUsage (also for a repeated key), with a hint pointing to the help for `command`.
Result<swim::serf::Tags, Error> parse_tag_args(std::span<const std::string> args,
                                               std::string_view command);

}  // namespace ginnel::cli
