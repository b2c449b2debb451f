// The subject of a health problem is what is at fault. Alerts and listings group problems by it, so
// all nodes that notice one failure must arrive at the same text. See docs/design/runtime.md.
#pragma once
#include <set>
#include <string>

#include "base/address.h"
#include "local_api/doc/status.h"

namespace ginnel {

inline constexpr const char* kMasterSubject = "the Master";
inline constexpr const char* kStoreSubject = "the key-value store";

// "hub NAME" or "node NAME".
std::string node_subject(const std::string& name, bool is_hub);
// Such as "routers a, b (10.1.0.0/24)". Long lists are abbreviated.
std::string router_subject(const std::set<std::string>& routers, const std::set<Prefix>& ranges);

// Without a subject, status_document() attributes the problem to this node.
doc::Problem health_warning(std::string_view code, const Error& error, std::string subject = "");
doc::Problem health_error(std::string_view code, const Error& error, std::string subject = "");

}  // namespace ginnel
