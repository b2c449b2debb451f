// kv move and kv restore.
#pragma once
#include "cli/command.h"
#include "cli/document.h"

namespace ginnel::cli {

Command kv_move_command();
Command kv_restore_command();

// Moves the store to any other hub if it holds no keys, so that a network that does not use it can
// retire its first hub with one command. Returns false otherwise. See call_as_admin() for `body`.
Result<bool, Error> move_empty_store(Context& context, const Arguments& arguments,
                                     const Json& body);

}  // namespace ginnel::cli
