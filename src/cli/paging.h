// The options and the footer that all listings share.
#pragma once
#include "cli/command.h"
#include "local_api/doc/omitted.h"

namespace ginnel::cli {

FlagGroup page_flags();
// Adds --search, --offset and --limit to a request target. Errors: kUsage.
Result<std::string, Error> paged_target(const Arguments& arguments, std::string target);
// Empty if nothing was omitted.
std::string page_footer(std::size_t shown, const std::optional<doc::Omitted>& omitted);

}  // namespace ginnel::cli
