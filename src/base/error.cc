#include <ginnel/error.h>

#include <array>

#include "base/exit_code.h"

namespace ginnel {
namespace {

struct ErrcInfo {
  Errc code;
  std::string_view name;
  int exit;
};

constexpr std::array kErrcTable = {
    ErrcInfo{Errc::kUsage, "E_USAGE", kExitUsage},
    ErrcInfo{Errc::kFile, "E_FILE", kExitUsage},
    ErrcInfo{Errc::kNotRunning, "E_NOT_RUNNING", kExitNotRunning},
    ErrcInfo{Errc::kPermission, "E_PERMISSION", kExitPermission},
    ErrcInfo{Errc::kTokenMalformed, "E_TOKEN_MALFORMED", kExitPermission},
    ErrcInfo{Errc::kTokenInvalid, "E_TOKEN_INVALID", kExitPermission},
    ErrcInfo{Errc::kTokenUsed, "E_TOKEN_USED", kExitPermission},
    ErrcInfo{Errc::kTokenExpired, "E_TOKEN_EXPIRED", kExitPermission},
    ErrcInfo{Errc::kTokenRevoked, "E_TOKEN_REVOKED", kExitPermission},
    ErrcInfo{Errc::kKeyUnreadable, "E_KEY_UNREADABLE", kExitPermission},
    ErrcInfo{Errc::kKeyFileMode, "E_KEY_FILE_MODE", kExitPermission},
    ErrcInfo{Errc::kSharedSecret, "E_SHARED_SECRET", kExitFailed},
    ErrcInfo{Errc::kSecretWeak, "E_SECRET_WEAK", kExitConfig},
    ErrcInfo{Errc::kUnknownPeer, "E_UNKNOWN_PEER", kExitNotFound},
    ErrcInfo{Errc::kUnknownKey, "E_UNKNOWN_KEY", kExitNotFound},
    ErrcInfo{Errc::kConflict, "E_CONFLICT", kExitFailed},
    ErrcInfo{Errc::kHubUnreachable, "E_HUB_UNREACHABLE", kExitUnreachable},
    ErrcInfo{Errc::kUnreachable, "E_UNREACHABLE", kExitUnreachable},
    ErrcInfo{Errc::kNoSubscriber, "E_NO_SUBSCRIBER", kExitUnreachable},
    ErrcInfo{Errc::kTimeout, "E_TIMEOUT", kExitUnreachable},
    ErrcInfo{Errc::kConfigSyntax, "E_CONFIG_SYNTAX", kExitConfig},
    ErrcInfo{Errc::kConfigKey, "E_CONFIG_KEY", kExitConfig},
    ErrcInfo{Errc::kConfigValue, "E_CONFIG_VALUE", kExitConfig},
    ErrcInfo{Errc::kNoQuorum, "E_NO_QUORUM", kExitNoQuorum},
    ErrcInfo{Errc::kNotMaster, "E_NOT_MASTER", kExitNoQuorum},
    ErrcInfo{Errc::kPortBusy, "E_PORT_BUSY", kExitFailed},
    ErrcInfo{Errc::kAddressInUse, "E_ADDRESS_IN_USE", kExitFailed},
    ErrcInfo{Errc::kNameClash, "E_NAME_CLASH", kExitFailed},
    ErrcInfo{Errc::kNotAHub, "E_NOT_A_HUB", kExitFailed},
    ErrcInfo{Errc::kAlreadyRunning, "E_ALREADY_RUNNING", kExitFailed},
    ErrcInfo{Errc::kNameTaken, "E_NAME_TAKEN", kExitFailed},
    ErrcInfo{Errc::kWrongApp, "E_WRONG_APP", kExitFailed},
    ErrcInfo{Errc::kReplyFailed, "E_REPLY_FAILED", kExitFailed},
    ErrcInfo{Errc::kDenied, "E_DENIED", kExitFailed},
    ErrcInfo{Errc::kExists, "E_EXISTS", kExitFailed},
    ErrcInfo{Errc::kWrongNetwork, "E_WRONG_NETWORK", kExitPermission},
    ErrcInfo{Errc::kHubName, "E_HUB_NAME", kExitUnreachable},
    ErrcInfo{Errc::kClock, "E_CLOCK", kExitUnreachable},
    ErrcInfo{Errc::kHandshake, "E_HANDSHAKE", kExitUnreachable},
    ErrcInfo{Errc::kCertificate, "E_CERTIFICATE", kExitPermission},
    ErrcInfo{Errc::kRevoked, "E_REVOKED", kExitPermission},
    ErrcInfo{Errc::kDuplicateIdentity, "E_DUPLICATE_IDENTITY", kExitPermission},
    ErrcInfo{Errc::kVersion, "E_VERSION", kExitFailed},
    ErrcInfo{Errc::kNotServed, "E_NOT_SERVED", kExitUnreachable},
    ErrcInfo{Errc::kRefused, "E_REFUSED", kExitUnreachable},
    ErrcInfo{Errc::kWouldBlock, "E_WOULD_BLOCK", kExitFailed},
    ErrcInfo{Errc::kTooLarge, "E_TOO_LARGE", kExitFailed},
    ErrcInfo{Errc::kClosed, "E_CLOSED", kExitFailed},
    ErrcInfo{Errc::kCancelled, "E_CANCELLED", kExitFailed},
    ErrcInfo{Errc::kNotJoined, "E_NOT_JOINED", kExitFailed},
    ErrcInfo{Errc::kNoTun, "E_NO_TUN", kExitFailed},
    ErrcInfo{Errc::kLimit, "E_LIMIT", kExitFailed},
    ErrcInfo{Errc::kUnavailable, "E_UNAVAILABLE", kExitUnreachable},
    ErrcInfo{Errc::kOutcomeUnknown, "E_OUTCOME_UNKNOWN", kExitOutcomeUnknown},
    ErrcInfo{Errc::kFenced, "E_FENCED", kExitFailed},
    ErrcInfo{Errc::kInternal, "E_INTERNAL", kExitFailed},
};

constexpr const ErrcInfo& find_errc_info(Errc code) {
  for (const ErrcInfo& info : kErrcTable) {
    if (info.code == code) return info;
  }
  return kErrcTable.back();
}

}  // namespace

std::string_view code_name(Errc code) { return find_errc_info(code).name; }
int exit_code(Errc code) { return find_errc_info(code).exit; }

BadResult::BadResult(Error error)
    : std::runtime_error(std::string(code_name(error.code)) + ": " + error.text +
                         (error.hint.empty() ? "" : " (hint: " + error.hint + ")")),
      error_(std::move(error)) {}

}  // namespace ginnel
