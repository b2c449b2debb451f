// The `--allow` option of serve, recv and reply.
#pragma once
#include <vector>

#include "apps/allow_list.h"
#include "cli/command.h"

namespace ginnel::cli {

inline constexpr Flag kAllowFlag{
    .name = "--allow",
    .value = "PEER",
    .description = "allow only this peer (name or Id); may be repeated",
    .default_value = "all peers",
    .repeatable = true};

// Parses `--allow`. Unknown names only produce a warning, since the peer may join later. Errors:
// kUnknownPeer (a name in another network), and daemon call errors.
Result<std::vector<PeerSpec>, Error> allowed_peers(Context& context, const Arguments& arguments);

}  // namespace ginnel::cli
