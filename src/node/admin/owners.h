// Queries about owners that an admin's commands and the enroll role share.
#pragma once
#include "proto/records/authority.h"

namespace ginnel::node {

// The owner in each invitation, client and change of ownership, so with duplicates and empty names.
std::vector<records::Owner> named_owners(const records::Authority& authority);

}  // namespace ginnel::node
