#include "gossip/drop_error.h"

#include "base/problem_ids.h"

namespace ginnel::gossip {

Error drop_error(swim::Drop reason, const std::string& operation) {
  const std::string prefix = operation.empty() ? "" : operation + ": ";
  switch (reason) {
    case swim::Drop::kTooLarge: return {Errc::kTooLarge, prefix + "too large", "reduce the size"};
    case swim::Drop::kEmpty: return {Errc::kUsage, prefix + "empty message", ""};
    case swim::Drop::kUnknownMember:
      return {Errc::kUnknownPeer, prefix + "no such member", hints::kListMembers};
    default: return {Errc::kWouldBlock, prefix + "too many pending operations", "try again"};
  }
}

Error metadata_unsupported_error(swim::AppProtocol app, std::string_view operation) {
  return {Errc::kWrongApp,
          std::string(operation) + ": this cluster runs app \"" + std::string(app_name(app)) +
              "\", which does not support shared data",
          hints::kUseGinnelApp};
}

}  // namespace ginnel::gossip
