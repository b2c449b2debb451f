#include "cli/tag_args.h"

#include "cli/command.h"

namespace ginnel::cli {

Result<swim::serf::Tags, Error> parse_tag_args(std::span<const std::string> args,
                                               std::string_view command) {
  swim::serf::Tags out;
  for (const std::string& arg : args) {
    const std::size_t equals = arg.find('=');
    if (equals == std::string::npos || equals == 0) {
      return Fail(usage(command, "\"" + arg + "\": tags must be KEY=VALUE"));
    }
    const std::string key = arg.substr(0, equals);
    if (!out.emplace(key, arg.substr(equals + 1)).second)
      return Fail(usage(command, "the tag " + key + " was specified more than once"));
  }
  return out;
}

}  // namespace ginnel::cli
