// Hub backup and restore commands.
#pragma once
#include "cli/command.h"

namespace ginnel::cli {

std::vector<Command> backup_commands();
// Says that `holder` contains the root key or an admin key, if the node does.
void note_held_keys(const Context& context, const Arguments& arguments, const std::string& holder);

}  // namespace ginnel::cli
