// Derives the default node name from the host name.
#pragma once
#include <ginnel/error.h>

#include <string>
#include <string_view>

namespace ginnel::setup {

// Sanitizes the first label of `host`. Fails with kUsage if the result is unlikely to be unique:
// placeholders such as `localhost`, IP addresses, and names that are mostly non-ASCII.
Result<std::string, Error> derive_node_name(std::string_view host);
// Applies derive_node_name() to this host.
Result<std::string, Error> default_node_name();

}  // namespace ginnel::setup
