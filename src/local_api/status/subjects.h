// The subject of a health problem is what is at fault. Alerts and listings group problems by it, so
// all nodes that notice one failure must arrive at the same text. See docs/design/runtime.md.
#pragma once
#include <set>
#include <string>

#include "base/address.h"
#include "base/problems.h"
#include "local_api/doc/status.h"

namespace ginnel {

inline constexpr const char* kMasterSubject = "the Master";
inline constexpr const char* kStoreSubject = "the key-value store";

// "hub NAME" or "node NAME".
std::string node_subject(const std::string& name, bool is_hub);
// Such as "routers a, b (10.1.0.0/24)". Long lists are abbreviated.
std::string router_subject(const std::set<std::string>& routers, const std::set<Prefix>& ranges);

// Without a subject, status_document() attributes the problem to this node.
// Without a severity, it has that of its code.
doc::Problem health_problem(const ProblemCode& code, const Error& error, std::string subject = "",
                            std::optional<Severity> severity = {});

}  // namespace ginnel
