// kv move and kv restore.
#pragma once
#include "cli/admin_call.h"

namespace ginnel::cli {

Command kv_move_command();
Command kv_restore_command();

// Moves the store to any other hub if it holds no keys, so that a network that does not use it can
// retire its first hub with one command. Returns false otherwise.
Result<bool, Error> move_empty_store(Context& context, const Arguments& arguments,
                                     AdminClient& admin);

}  // namespace ginnel::cli
