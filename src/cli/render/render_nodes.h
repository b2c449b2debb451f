// Formats the lists of nodes and tokens as text.
#pragma once
#include "cli/render/render.h"
#include "local_api/doc/admin.h"

namespace ginnel::cli {

std::string render_nodes(const doc::Nodes& list, const Style& style);
std::string render_invites(const doc::Invites& list);
// "role=db,site=berlin"
std::string render_tags(const std::map<std::string, std::string>& tags);

}  // namespace ginnel::cli
