// The query of `GET /v1/nodes`. See docs/reference/local-api.md.
#pragma once
#include "local_api/doc/admin.h"

namespace ginnel::daemon {

// Sorts `rows` by name, and applies the filters and the page in `target`. Errors: kUsage.
Result<doc::Nodes, Error> select_nodes(std::vector<doc::NodeRow> rows, std::string_view target);

}  // namespace ginnel::daemon
