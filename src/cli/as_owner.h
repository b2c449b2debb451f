// Every command that opens a node's files is declared as `.run = as_owner<run_x>`. If root runs it
// on another user's node, it has only that user's access to files; see docs/design/runtime.md.
#pragma once
#include "cli/command.h"

namespace ginnel::cli {

// Errors: those of `body`, and kPermission if root cannot become the owner, or there are several.
Outcome run_as_owner(const Context& context, const Arguments& arguments,
                     const std::function<Outcome()>& body);

template <Outcome (*Run)(Context&, const Arguments&)>
Outcome as_owner(Context& context, const Arguments& arguments) {
  return run_as_owner(context, arguments, [&] { return Run(context, arguments); });
}

}  // namespace ginnel::cli
