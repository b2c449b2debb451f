// Summarizes the problems of many nodes, so that each cause appears once.
#pragma once
#include "local_api/doc/admin.h"

namespace ginnel::daemon {

// Groups the problems of `rows` by subject. Those that concern only their own node are grouped by
// text instead. Errors come first, and then the groups with the most nodes, except that no peer can
// crowd out the others.
std::vector<doc::ProblemGroup> group_problems(const std::vector<const doc::NodeRow*>& rows);

}  // namespace ginnel::daemon
