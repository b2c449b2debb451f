// The admin operations on the store: kv move, kv restore and kv put --reset-fence.
#pragma once
#include <set>

#include "cli/admin_call.h"

namespace ginnel::cli {

Command kv_move_command();
Command kv_restore_command();

// Moves the store to any hub whose Id is not in `retiring` if it holds no keys, so that a network
// that does not use it can retire its first hub with one command. Returns false otherwise.
Result<bool, Error> move_empty_store(Context& context, const Arguments& arguments,
                                     AdminClient& admin, const std::set<std::string>& retiring);

// Resets the fencing token of the key in `arguments`, unless that was written after `request_id`
// was created. Returns the revision.
Result<std::uint64_t, Error> lower_fence(Context& context, const Arguments& arguments,
                                         std::uint64_t fence, const std::string& request_id);

}  // namespace ginnel::cli
